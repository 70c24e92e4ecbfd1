"""What reports add to recorded incidents, and the notices of those."""

from dataclasses import replace as replace_field

import pytest
from msgspec.structs import replace

from advisor.advice.values import keep_settings
from advisor.model.finding import FindingCode, Severity
from advisor.model.reason import Owner
from advisor.model.report import Timeline, TimelineSeries
from advisor.model.signal import Window
from advisor.service.mcp.tools import call_tool
from advisor.service.record.intervals import MAX_INTERVALS
from advisor.service.state.freshness import Health, get_platform_health
from advisor.service.state.notices import NotifyRules
from advisor.service.state.service_state import Service
from advisor.service.web.mcp_endpoint import StoredOperators
from fakes.reports import example
from tests.service.record.explained_incidents import BEGIN, Watched, incident, make_report
from tests.service.web.pages import page

SATURATED = "workers-saturated"


def test_incident_has_one_notice_at_its_begin_and_one_with_its_cost_at_its_end():
    watched, over = Watched(), incident(last=900, is_over=True, count=90)
    growing = [make_report(incident(last=last, count=last // 10)) for last in (20, 300, 600)]
    assert watched.analyse(*growing) == [("new", SATURATED)]
    assert watched.analyse(make_report(over), make_report(over), make_report())[1:] == [("resolved", SATURATED)]
    assert replace(watched.notices[1].incident, phases=()) == over
    assert "90 RayJobs waited 40 s" in watched.notices[1].summary


def test_incident_that_begins_after_the_last_answered_scrape_is_announced_with_its_cause():
    last_scrape = example().data_until - BEGIN
    unscraped = incident(since=last_scrape + 15, last=last_scrape + 60)
    assert Watched().analyse(make_report(unscraped)) == [("new", SATURATED)]


def test_cause_that_is_found_later_sends_no_further_notice_but_stands_in_the_history():
    watched = Watched()
    reports = make_report(incident(cause=None)), make_report(incident()), make_report(incident(is_over=True))
    assert watched.analyse(*reports) == [("new", "insufficient-data"), ("resolved", "insufficient-data")]
    assert [known["cause"] for known in watched.list_incidents()] == [SATURATED]


def test_proven_cause_stays_when_its_samples_have_left_the_window():
    watched = Watched()
    watched.analyse(make_report(incident()), make_report(incident(last=80, is_over=True, cause=None)))
    assert [known["cause"] for known in watched.list_incidents()] == [SATURATED]
    assert "workers were busy" in watched.notices[1].summary


def test_state_is_ok_after_an_incident_whose_cause_stays_open():
    watched = Watched()
    watched.analyse(make_report(incident(cause=None)), make_report(incident(is_over=True, cause=None)))
    assert get_platform_health(watched.world.store.status("eu"), is_outdated=False) is Health.OK
    watched.analyse(make_report(code=FindingCode.INSUFFICIENT_DATA))
    assert get_platform_health(watched.world.store.status("eu"), is_outdated=False) is Health.UNKNOWN


def test_present_phase_follows_the_advice_and_keeps_it_when_it_is_over():
    watched, no_change = Watched(), {"advice": keep_settings({"concurrency": 10.0}, ""), "recommendation": None}

    def advise(found, waiting_count=5, **changed):
        known = watched.world.store.record.get_incident(1)
        phases = known.incident.phases if known else ()
        watched.analyse(make_report(replace(found, phases=phases, waiting_count=waiting_count), **changed))
        return watched.world.store.record.get_incident(1).explanation.next_step

    first = advise(incident())
    assert "--reconcile-concurrency from" in first
    assert "--reconcile-concurrency from" not in advise(incident(last=80), **no_change)
    assert advise(incident(last=140)) == first
    calm = replace(example().source, window=Window(BEGIN, BEGIN + 170))
    assert advise(incident(last=145), waiting_count=0, source=calm, **no_change) == first
    for path in ("/", "/operators/eu", "/incidents/1"):  # pages show the present action instead
        assert "--reconcile-concurrency from" not in page(watched.world, path).text
    assert advise(incident(last=145, is_over=True), waiting_count=0, **no_change) == first


def test_incident_that_is_over_and_explained_is_fixed():
    watched, slow = Watched(), FindingCode.API_SERVER_SLOW
    watched.analyse(make_report(incident(cause=slow)), make_report(incident(is_over=True, cause=slow)))
    record = watched.world.store.record
    before = record.get_incident(1), record.get_details(1)
    watched.analyse(replace(make_report(incident(last=25, is_over=True, count=3)), timeline=make_timeline(0, 9.0)))
    assert (record.get_incident(1), record.get_details(1)) == before


def make_timeline(start, depth):
    line = TimelineSeries(controller="raycluster", quantity="depth_peak", unit="count", values=(depth,) * 300)
    return Timeline(bounds=tuple(BEGIN + start + 10.0 * index for index in range(301)), series=(line,))


def test_timeline_of_a_long_incident_joins_those_of_its_reports_with_their_gap():
    watched = Watched()
    for start, depth in ((0, 1.0), (4000, 2.0)):
        watched.analyse(replace(make_report(incident(last=start + 3000)), timeline=make_timeline(start, depth)))
    timeline = watched.world.store.record.get_details(1).timeline
    assert (timeline.bounds[0], timeline.bounds[-1]) == (BEGIN, BEGIN + 7000)
    assert list(dict.fromkeys(timeline.series[0].values)) == [1.0, None, 2.0]
    assert len(timeline.bounds) < MAX_INTERVALS


def test_second_cause_within_an_incident_gets_no_notice_of_its_own():
    watched, part = Watched(), incident(last=300, is_over=True, cause=FindingCode.API_SERVER_SLOW)
    sent = watched.analyse(make_report(incident()), make_report(incident(last=900, is_over=True)))
    assert watched.analyse(make_report(part), is_measured=False) == sent


def test_each_incident_is_announced_whatever_the_cooldown():
    watched, first = Watched(), incident(is_over=True)
    reports = [make_report(incident()), make_report(first), make_report(first, incident(since=600, last=620))]
    assert [kind for kind, _ in watched.analyse(*reports)] == ["new", "resolved", "new"]
    assert [known["since"] for known in watched.list_incidents()] == [BEGIN + 600, BEGIN]


def test_missed_incident_gets_one_notice_unless_the_history_was_empty():
    over = make_report(incident(last=90, is_over=True))
    assert Watched().analyse(make_report(incident(is_over=True))) == []
    assert Watched().analyse(make_report(), over, over, make_report()) == [("past", SATURATED)]


def test_restart_of_the_service_neither_repeats_nor_loses_a_notice():
    watched = Watched()
    watched.analyse(make_report(incident()))
    watched.restart()
    reports = make_report(incident(last=80)), make_report(incident(last=80, is_over=True))
    assert watched.analyse(*reports) == [("new", SATURATED), ("resolved", SATURATED)]


def test_report_without_the_incident_does_not_end_it():
    watched = Watched()
    assert watched.analyse(make_report(incident()), make_report()) == [("new", SATURATED)]
    status = watched.world.client().get("/api/v1/operators/eu").json
    assert (status["platform_state"], status["incident"]["id"]) == ("critical", 1)
    agent = StoredOperators(Service(watched.world.store, tuple, lambda: watched.time))
    assert "critical, an incident since" in call_tool(agent, "list_operators", {})


def test_report_that_measures_nothing_ends_no_incident():
    blind = replace(make_report(code=FindingCode.INSUFFICIENT_DATA), delay=None)
    assert Watched().analyse(make_report(incident()), blind, make_report(incident(last=200))) == [("new", SATURATED)]


def test_incident_takes_over_the_notice_of_its_cause():
    failing = FindingCode.ERROR_RETRIES
    alone = make_report(code=failing, severity=Severity.CRITICAL)
    reports = alone, make_report(incident(cause=failing)), make_report(incident(cause=failing, is_over=True)), alone
    assert Watched().analyse(*reports, make_report()) == [("new", failing), ("resolved", failing)]


@pytest.mark.parametrize("changed", [{"severities": ()}, {"owners": (Owner.WORKLOAD,)}])
def test_incidents_are_critical_and_the_platforms(changed):
    assert Watched(replace_field(NotifyRules(), **changed)).analyse(make_report(incident())) == []


def test_page_and_metrics_show_the_ongoing_incident():
    watched = Watched()
    watched.analyse(make_report(incident()))
    watched.world.now = watched.time
    client = watched.world.client()
    assert "/incidents/1" in client.get("/operators/eu").text
    metric = 'kuberay_advisor_incident_start_timestamp_seconds{cause="workers-saturated",operator="eu"}'
    assert metric in client.get("/metrics").text
