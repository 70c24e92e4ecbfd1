"""The cause of an incident fits the worker time of the controller for which its requests waited."""

from random import Random

import pytest
from msgspec.structs import replace

from advisor.diagnosis.time_wording import describe_room, describe_time
from advisor.model.incident import RequestCount, RequestKind
from advisor.model.inputs.work import Purpose
from advisor.model.signals import ApiServerSignals
from advisor.model.worker_time import TimeShare, WorkerTime
from advisor.report.summary.incident_wording import describe_incident
from advisor.signals.metrics.time_budget import bound_places
from advisor.signals.operator_signals import ControllerWork
from advisor.signals.work.account import list_poll_loads
from tests.diagnosis import builders
from tests.diagnosis.incident_cases import BEFORE, DURING, ONGOING, busy, calm, judge, polling, with_signals, writing


def explain(*cases, kind=RequestKind.RAYJOB, **changed):
    (incident,) = judge(cases, replace(ONGOING, kinds=(RequestCount(kind, 9),), **changed)).incidents
    return incident


def test_polls_that_fill_the_workers_are_the_cause_even_if_writes_have_slowed():
    slow = builders.loaded_client(write_api_seconds_mean=0.5, write_requests_per_second=2.0)
    usual = builders.client(write_api_seconds_mean=0.02, write_requests_per_second=2.0)
    incident = explain(calm(BEFORE, usual), polling(slow))
    sentence = "The polls of 600 running RayJobs needed at least 4.0 reconcile workers, at 20 ms each; there was 1."
    assert (incident.cause, incident.account) == ("workers-saturated", sentence)
    assert describe_incident(incident, 200.0).endswith(sentence)
    assert incident.worker_time.get("polls") == TimeShare("polls", 0.8, 0.9)


@pytest.mark.parametrize(
    ("poll_seconds", "hanging_count", "cause"),
    [(0.02, 0, "workers-saturated"), (1.5, 0, "external-call-slow"), (0.05, 3, "external-call-slow")],
)
def test_dashboards_are_the_cause_only_if_they_are_slow(poll_seconds, hanging_count, cause):
    keys = [builders.key(f"job-{n}", 0.2, 10, busy_seconds=20.0) for n in range(hanging_count)]
    keys = [replace(key, controller="rayjob") for key in (*keys, builders.key("quick", 0.01, 30, busy_seconds=0.6))]
    assert explain(polling(*keys, poll_seconds=poll_seconds)).cause == cause


def test_slow_dashboards_do_not_explain_requests_of_another_controller():
    clusters = builders.saturated(window=DURING, backlog_mean=3.0)
    case = polling(clusters, builders.loaded_client(api_seconds=45.0), poll_seconds=1.5, workers=8.0)
    assert explain(case).cause == "external-call-slow"
    incident = explain(case, kind=RequestKind.SCALE_UP)
    assert (incident.cause, incident.worker_time.controller) == ("workers-saturated", "raycluster")


@pytest.mark.parametrize(("failing", "cause"), [((DURING,), "error-retries"), ((BEFORE,), None)])
def test_short_queue_does_not_explain_a_long_delay(failing, cause):
    case = polling(queue_wait_seconds_mean=1.3, oldest_wait_seconds_peak=2.0)
    incident = explain(with_signals(case, failing_writes=failing), delay_seconds=100.0)
    assert (incident.cause, incident.worker_time, "5xx" in incident.account) == (cause, None, cause is not None)


@pytest.mark.parametrize(("before", "cause"), [((0.02, 0.5), "workers-saturated"), ((1.5, 0.03), "api-server-slow")])
def test_burst_behind_an_unchanged_webhook_is_no_slower_server(before, cause):
    assert explain(calm(BEFORE, writing(*before)), busy(client=writing(2.0, 0.5))).cause == cause


@pytest.mark.parametrize("seed", range(25))
def test_ranges_contain_the_true_shares_whatever_other_callers_add(seed):
    random = Random(seed)
    own = {part: 100.0 * random.random() ** 3 for part in ("api_server", "client_limiter", "cpu", "external")}
    pooled, total = {part: seconds + 50.0 * random.random() ** 3 for part, seconds in own.items()}, sum(own.values())
    client = builders.client(api_seconds=pooled["api_server"], limiter_wait_seconds=pooled["client_limiter"])
    for share in bound_places(total, total, client, builders.process(cpu_seconds=pooled["cpu"]), DURING):
        assert share.low - 0.001 <= own[share.part] / total <= share.high + 0.001


@pytest.mark.parametrize(("low", "high", "has_share"), [(0.9, 1.0, True), (0.16, 0.79, False), (0.1, 0.2, False)])
def test_sentence_has_only_certain_shares(low, high, has_share):
    time = WorkerTime(controller="rayjob", workers=1.0, busy_workers=1.0, places=(TimeShare("api_server", low, high),))
    assert ("%" in describe_time(time)) == has_share


@pytest.mark.parametrize("count", [5, 600], ids=["few polls", "polls fill the workers"])
@pytest.mark.parametrize(("api_seconds", "is_named"), [(70.0, True), (10.0, False)])
def test_webhook_is_named_if_it_can_matter_to_the_late_controller(count, api_seconds, is_named):
    server = ApiServerSignals(
        write_seconds_mean=builders.signal("write_seconds_mean", 0.5),
        rejected_per_second=builders.signal("rejected_per_second", 0.0),
        slowest_webhook="verify",
        webhook_seconds_mean=builders.signal("call_seconds", 0.5),
        webhook_share=builders.signal("share", 0.9),
    )
    case = polling(builders.loaded_client(api_seconds=api_seconds, write_api_seconds_mean=0.5), count=count)
    assert ("webhook verify" in explain(with_signals(case, api_server=server)).account) == is_named


@pytest.mark.parametrize(
    ("workers", "ending"), [(2.0, "there is room for at most about 150 more."), (0.9, "no room for more."), (16.0, "")]
)
def test_room_is_given_in_running_jobs_once_polls_matter(workers, ending):
    (load,) = list_poll_loads(polling(count=120).signals)
    room = describe_room([replace(load, workers=workers)])
    assert room.endswith(ending)
    assert bool(room) == bool(ending)


@pytest.mark.parametrize(
    ("purpose", "cause"), [(Purpose.HOT_KEY, "workers-saturated"), (Purpose.CHANGES, "api-server-slow")]
)
def test_slow_writes_are_not_the_cause_if_one_object_takes_most_of_the_time(purpose, cause):
    slow = builders.loaded_client(write_api_seconds_mean=0.5, write_requests_per_second=2.0)
    usual = builders.client(write_api_seconds_mean=0.02, write_requests_per_second=2.0)
    clusters = builders.saturated("raycluster", window=DURING, workers=1.0)
    work = ControllerWork(seconds={purpose: 84.0}, reconciles=100.0)
    case = with_signals(builders.case(clusters, slow, window=DURING), work={"raycluster": work})
    assert explain(calm(BEFORE, usual), case).cause == cause
