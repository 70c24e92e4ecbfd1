"""The service on simulated operators in virtual time: what is ongoing, what is over, and rollouts."""

from dataclasses import replace
from functools import partial

import pytest

from advisor.cli.serving.past_service import PastService
from advisor.model.finding import FindingCode, Severity
from advisor.service.demo.demo_operator import DemoOperator, WatchIntervals, make_story_operator, replay_history
from advisor.service.demo.story import START, Chapter, Story
from advisor.service.mcp.tools import call_tool
from advisor.service.state.history import StoreSink
from advisor.service.state.notices import NoticeKind, Notifier, NotifyRules
from advisor.service.state.service_state import ScrapeState, Service
from advisor.service.web.mcp_endpoint import StoredOperators
from advisor.simulator.parameters import OperatorSettings
from fakes.service.running_service import NOW, World
from tests.service.web.api_answers import read_metrics
from tests.service.web.pages import page

CALM = Chapter(name="", title="", expected=FindingCode.HEALTHY, clusters_per_second=0.0, pause_seconds=0.0)
BURST = replace(CALM, seconds=26.0, clusters_per_second=5.0)


def watch(*chapters, analysis_seconds=30.0):
    """Return the service at the end of the chapters, and its notices."""
    story, notices = Story([replace(chapters[0], settings=START), *chapters[1:]]), []
    world, start = World(), NOW - story.seconds
    notifier = Notifier(NotifyRules(), service_url="https://advisor.example/")
    intervals = WatchIntervals(scrape_seconds=5.0, analysis_seconds=analysis_seconds)
    service = PastService(world.store, StoreSink(world.store, notifier, notices.extend), intervals)
    operator = DemoOperator("prod/eu", make_story_operator(story, start, lambda: None))
    operator.serve()
    try:
        replay_history(operator, service, intervals, start, NOW - 1.0)
        service.analyse(operator, NOW)
    finally:
        operator.end()
    return world, notices


@pytest.fixture(scope="module", params=[0.0, 0.4], ids=["idle", "always-busy"])
def past_burst(request):
    calm = replace(CALM, clusters_per_second=request.param)
    return watch(replace(calm, seconds=90.0), BURST, replace(calm, seconds=180.0))


@pytest.mark.long
def test_operator_is_ok_after_a_burst(past_burst):
    world, _ = past_burst
    verdict = world.store.latest("prod/eu").verdict
    assert (verdict.severity, verdict.severity_now) == (Severity.CRITICAL, Severity.INFO)
    assert verdict.queue_wait_seconds > 5.0
    assert (verdict.queue_wait_seconds_now or 0.0) < 0.5
    listed = page(world, "/").text
    assert "1 OK" in listed
    assert "keeps up now" in listed
    assert "set concurrency 1 " in listed
    assert world.client().get("/api/v1/operators/prod/eu").json["state"] == "ok"


@pytest.mark.long
def test_metrics_show_that_a_burst_is_over(past_burst):
    samples = read_metrics(past_burst[0])
    labels = ("critical", "prod/eu", "workers-saturated")
    assert samples["kuberay_advisor_finding", *labels] == 0.0
    assert NOW - 180.0 < samples["kuberay_advisor_finding_end_timestamp_seconds", *labels] < NOW - 60.0
    assert samples["kuberay_advisor_operator_state", "ok", "prod/eu"] == 1.0
    assert samples["kuberay_advisor_operator_state", "critical", "prod/eu"] == 0.0


@pytest.mark.long
def test_agents_read_that_a_burst_is_over(past_burst):
    world, _ = past_burst
    call = partial(call_tool, StoredOperators(Service(world.store, tuple, lambda: NOW)))
    assert "OK now, critical workers-saturated was over by" in call("list_operators", {})
    assert "State: WAS CRITICAL" in call("diagnose", {})


@pytest.mark.long
def test_burst_is_notified_when_it_begins_and_ends(past_burst):
    new, resolved = past_burst[1]
    assert (new.kind, resolved.kind) == (NoticeKind.NEW, NoticeKind.RESOLVED)
    assert "requests have waited" in new.summary
    assert "--reconcile-concurrency" in new.next_step
    assert "next such load" in resolved.next_step
    assert new.link == resolved.link == f"https://advisor.example/incidents/1?began={int(new.incident.since)}"


@pytest.mark.long
def test_overview_from_metrics_has_a_range_and_a_share_of_the_time(past_burst):
    text = page(past_burst[0], "/operators/prod/eu").text
    assert all(part in text for part in ("Time without delays", "at its worst", "from metrics: at most"))
    assert "median" not in text


@pytest.mark.long
def test_list_has_the_burst_above_the_observed_time(past_burst):
    seen = page(past_burst[0], "/")
    bars = [found["class"] for tag, found in seen.elements if tag == "rect"]
    assert (bars.count("critical"), bars.count("ok")) == (1, 1)


@pytest.mark.long
def test_incident_that_a_rollout_ends_keeps_its_cause_and_its_whole_length():
    fixed = replace(CALM, settings=OperatorSettings(concurrency=8), seconds=120.0)
    world, notices = watch(CALM, replace(BURST, seconds=60.0), fixed, analysis_seconds=45.0)
    (incident,) = world.store.list_incidents("prod/eu")
    assert [notice.kind for notice in notices if notice.incident] == [NoticeKind.NEW, NoticeKind.RESOLVED]
    assert incident.cause is FindingCode.WORKERS_SATURATED
    assert incident.until == pytest.approx(NOW - 120.0, abs=15.0)


@pytest.mark.long
def test_burst_between_two_analyses_is_notified_once_as_past():
    _, notices = watch(replace(CALM, seconds=330.0), BURST, replace(CALM, seconds=400.0), analysis_seconds=210.0)
    assert [notice.kind for notice in notices] == [NoticeKind.PAST]


@pytest.mark.parametrize("settings", [OperatorSettings(concurrency=2), OperatorSettings(qps=50.0, burst=100)])
@pytest.mark.long
def test_rollout_is_no_warning_and_advice_that_it_does_not_follow_stands(settings):
    world, _ = watch(CALM, BURST, CALM, CALM, replace(CALM, settings=settings), CALM, analysis_seconds=10.0)
    (changed_at,) = {change.time for change in world.store.changes("prod/eu")}
    assert changed_at <= NOW - 95.0
    assert {row.verdict.severity_now for row in world.store.reports("prod/eu", since=NOW - 125.0)} == {Severity.INFO}
    later = [row.verdict for row in world.store.reports("prod/eu", since=NOW - 95.0)]
    assert {verdict.severity for verdict in later} == {Severity.INFO}
    advised = next(row.verdict for row in world.store.reports("prod/eu") if row.time < NOW - 125.0).concurrency.value
    assert advised > settings.concurrency
    assert {(row.concurrency.current, row.concurrency.value) for row in later} == {(settings.concurrency, advised)}
    marks = [found for _, found in page(world, "/operators/prod/eu").elements if found.get("class") == "band change"]
    assert len(marks) == 1


@pytest.mark.parametrize("is_refused", [True, False], ids=["unreachable", "no-newer-data"])
def test_operator_without_current_data_has_no_finding_in_metrics(is_refused):
    world = World()
    world.analysed("eu", finding=FindingCode.HEALTHY, severity=Severity.INFO, findings=())
    client = world.client()
    assert 'kuberay_advisor_finding{code="healthy"' in client.get("/metrics").text
    if is_refused:
        world.scrapes = [ScrapeState(operator="eu", url="http://eu", failures=3, last_success=NOW - 60.0)]
    else:
        world.now += 3600.0
    text = client.get("/metrics").text
    assert "kuberay_advisor_finding{" not in text
    assert 'kuberay_advisor_operator_state{operator="eu",state="unknown"} 1.0' in text
