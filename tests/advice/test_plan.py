"""Choosing concurrency, QPS and resources together, without simulation."""

import dataclasses

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.advice.loads.findings import settle_findings
from advisor.diagnosis.present import diagnose_observation
from advisor.model.advice import Direction
from advisor.model.finding import FindingCode, Severity
from advisor.model.inputs.policy import Policy
from advisor.model.signal import Window
from advisor.model.signals import ApiServerSignals, Webhook
from tests.diagnosis.advising import get_changes, plan_for
from tests.diagnosis.builders import (
    budget,
    case,
    controller,
    demand,
    loaded_client,
    process,
    saturated,
    settings,
    signal,
)

CHART = process(cpu_cores=0.07, cpu_limit_cores=0.1, cpu_throttled_ratio=0.05)
LONG_WAITS = saturated(queue_wait_seconds_mean=60.0, oldest_wait_seconds_peak=100.0)
MEBIBYTE = 1024.0**2
QUICK_UPDATES = {"update_seconds_mean": signal("update_seconds_mean", 0.01)}


def plan(*cases, **policy):
    diagnoses, verdict, present = diagnose_observation(cases, None, ())
    others = [diagnosis for diagnosis in diagnoses if diagnosis is not verdict]
    advice, predictions = plan_for(verdict, Policy(**policy), others=others, present=present)
    return advice, {item.quantity: item for item in predictions}, settle_findings(present.findings, advice)


def objects(count, name="raycluster"):
    return demand(objects={name: signal("objects", float(count))})


def slow_server(queueing_seconds, *, wait_seconds=6.0, **given):
    """Eight reconcile workers whose writes take 300 ms."""
    times = dict.fromkeys(("request_seconds_mean", "api_seconds_mean", "write_api_seconds_mean"), 0.3)
    requests = loaded_client(**times, api_seconds=2000.0, queueing_seconds_mean=queueing_seconds, **given)
    busy = saturated(workers=8.0, queue_wait_seconds_mean=wait_seconds, oldest_wait_seconds_peak=wait_seconds)
    return case(busy, requests, budget(api_server=0.97, client_limiter=0.0))


def with_server(episode, write_seconds=None, **given):
    writes, unknown = signal("write_seconds_mean", write_seconds), signal("rejected_per_second", None)
    server = ApiServerSignals(write_seconds_mean=writes, rejected_per_second=unknown, **given)
    return dataclasses.replace(episode, signals=msgspec.structs.replace(episode.signals, api_server=server))


def test_workers_rise_with_the_qps_and_cpu_that_they_need():
    advice, predictions, _ = plan(case(LONG_WAITS, loaded_client(), CHART))
    changes = get_changes(advice)
    assert changes["concurrency"] == 10
    assert changes["qps"] == 200
    assert changes["burst"] == 2 * changes["qps"]
    assert changes["cpu_cores"] >= 1.0
    assert predictions[advice.goal].then < 0.15 * predictions[advice.goal].now
    assert advice.patches


def test_cautious_step_is_at_most_fourfold():
    advice, predictions, _ = plan(case(saturated(oldest_wait_seconds_peak=60.0), loaded_client()), cautious=True)
    assert get_changes(advice) == {"concurrency": 4}
    assert predictions[advice.goal].then == 1.5


def test_throttled_client_does_not_keep_a_single_worker():
    throttled = case(
        saturated(),
        loaded_client(),
        budget(client_limiter=0.5, cpu=0.0),
        settings(concurrency=1.0, qps=10.0, burst=20.0),
    )
    assert get_changes(plan(throttled)[0]).keys() == {"concurrency", "qps", "burst"}
    assert get_changes(plan(throttled, cautious=True)[0]).keys() == {"qps", "burst"}


def test_workers_that_only_wait_in_the_limiter_are_enough():
    throttled = case(
        saturated(workers=64.0),
        loaded_client(),
        budget(client_limiter=0.97, cpu=0.0),
        settings(concurrency=64.0, qps=20.0, burst=30.0),
    )
    assert get_changes(plan(throttled)[0]).keys() == {"qps", "burst"}


def test_limiter_of_unknown_size_keeps_the_workers():
    throttled = case(
        saturated(),
        loaded_client(),
        budget(client_limiter=0.5, cpu=0.0),
        settings(concurrency=1.0, qps=None, burst=None),
    )
    advice = plan(throttled)[0]
    assert (get_changes(advice), advice.qps.direction, advice.is_settled) == ({}, Direction.RAISE, False)


def test_failing_reconciles_get_no_more_workers_with_more_cpu():
    stopped = process(cpu_cores=0.1, cpu_limit_cores=0.1, cpu_throttled_ratio=0.9)
    failing = saturated(errors_per_second=1.5, error_ratio=0.45)
    advice = plan(case(failing, loaded_client(), stopped))[0]
    assert (advice.cpu_cores.moves, advice.concurrency.moves) == (True, False)


def test_fixed_qps_bounds_the_workers():
    old = settings(version="1.4.2", concurrency=1.0, qps=20.0, burst=30.0)
    few = loaded_client(requests_per_second=4.0, write_requests_per_second=4.0, post_requests_per_second=3.0)
    advice = plan(case(saturated(), few, old))[0]
    assert get_changes(advice) == {"concurrency": 10}
    assert "QPS" in advice.next_limit


def test_there_are_no_more_workers_than_objects():
    assert get_changes(plan(case(saturated(), loaded_client(), objects(5)))[0])["concurrency"] == 5


@pytest.mark.parametrize(
    ("name", "are_writes_slow", "workers"), [("rayjob", False, 128), ("rayjob", True, 10), ("raycluster", True, 10)]
)
def test_steady_polls_get_the_workers_that_they_need_and_writes_a_step(name, are_writes_slow, workers):
    steady = saturated(name, adds_per_second=10.0, work_seconds_mean=5.0, reconciles_per_second=0.2)
    api_time = {} if are_writes_slow else {"api_seconds": 0.0}
    few = loaded_client(
        requests_per_second=0.4, write_requests_per_second=0.4, post_requests_per_second=0.2, **api_time
    )
    assert get_changes(plan(case(steady, few))[0])["concurrency"] == workers


def test_stated_overload_is_sized_for_its_arrivals_however_short_the_wait():
    growing = saturated(adds_per_second=4.0, queue_wait_seconds_mean=1.2, oldest_wait_seconds_peak=None)
    assert get_changes(plan(case(growing, loaded_client(), scrapes=None))[0]) == {"concurrency": 4}


def test_polls_do_not_get_more_frequent_than_their_timer():
    polls = saturated("rayjob", queue_wait_seconds_mean=3.0, oldest_wait_seconds_peak=3.0)
    advice, predictions, _ = plan(case(polls, loaded_client(), objects(20, "rayjob")))
    assert get_changes(advice).keys() == {"concurrency"}
    assert predictions["api_requests_per_second"].then < 2 * 36.0
    assert predictions[advice.goal].controller == "rayjob"


def test_load_outside_the_verdict_counts():
    longest = case(saturated(backlog_mean=500.0), loaded_client(), objects(3))
    widest = case(saturated(), loaded_client(), objects(8))
    assert get_changes(plan(longest, widest)[0])["concurrency"] == 8


def test_load_with_earlier_settings_does_not_count():
    earlier = case(saturated(), loaded_client(), objects(8), settings(concurrency=1.0, qps=50.0))
    longest = case(saturated(backlog_mean=500.0), loaded_client(), objects(3))
    assert get_changes(plan(earlier, longest)[0])["concurrency"] == 3


def test_memory_rises_with_the_workers_if_it_is_tight():
    tight = process(memory_bytes=400 * MEBIBYTE, memory_limit_bytes=512 * MEBIBYTE)
    assert get_changes(plan(case(saturated(), loaded_client(), tight))[0])["memory_bytes"] > 512 * MEBIBYTE


def test_each_setting_has_its_contribution():
    advice, predictions, _ = plan(case(LONG_WAITS, loaded_client(), CHART))
    assert [part.setting for part in advice.contributions] == ["concurrency", "cpu_cores", "qps"]
    assert {part.with_seconds for part in advice.contributions} == {predictions[advice.goal].then}
    assert advice.contributions[0].without_seconds == pytest.approx(60.0)


def test_risk_has_the_values_to_go_back_to():
    risk = plan(case(LONG_WAITS, loaded_client(), CHART))[0].risk
    assert risk.rollback == {"concurrency": 1.0, "qps": 100.0, "burst": 200.0, "cpu_cores": 0.1}
    assert "queue wait" in risk.watch


def test_api_server_latency_without_queueing_raises_concurrency():
    advice, _, findings = plan(slow_server(0.0))
    assert findings[0].code is FindingCode.API_SERVER_SLOW
    assert get_changes(advice)["concurrency"] == 16


@pytest.mark.parametrize(
    "episode",
    [
        slow_server(0.25),
        slow_server(None),
        slow_server(0.0, too_many_requests_ratio=0.2),
        with_server(slow_server(0.0), fairness_wait_seconds_mean=signal("wait_seconds", 0.2)),
        with_server(slow_server(None), writes_in_flight=signal("in_flight", 0.5), **QUICK_UPDATES),
        with_server(slow_server(None), write_seconds=0.01, writes_in_flight=signal("in_flight", 9.0), **QUICK_UPDATES),
    ],
    ids=["congestion", "unknown", "429", "fairness", "wait before the server", "quick writes of others"],
)
def test_slow_server_gets_no_more_workers_unless_it_is_latency(episode):
    advice, _, findings = plan(episode)
    assert (get_changes(advice), advice.risk, findings[0].severity) == ({}, None, Severity.CRITICAL)


def test_slow_webhook_is_named():
    webhook = {"slowest_webhook": "policy.example.com", "webhook_seconds_mean": signal("call_seconds", 0.27)}
    first = plan(with_server(slow_server(0.0), webhook_share=signal("share", 0.9), **webhook))[2][0]
    assert "policy.example.com" in first.summary
    assert "policy.example.com" in first.next_steps[0]


@pytest.mark.parametrize(("is_mutating", "words"), [(True, "add up"), (False, "at the same time")])
def test_several_webhooks_are_named_with_the_command_for_their_rules(is_mutating, words):
    names = ("a.example.com", "b.example.com", "c.example.com")
    webhooks = tuple(Webhook(name=name, is_mutating=is_mutating, seconds_mean=0.09) for name in names)
    given = {"slowest_webhook": names[0], "webhook_seconds_mean": signal("call_seconds", 0.09), "webhooks": webhooks}
    first = plan(with_server(slow_server(0.0), webhook_share=signal("share", 0.9), **given))[2][0]
    step, command = first.next_steps
    assert all(name in first.summary and name in step for name in names)
    assert words in first.summary
    assert "validatingwebhookconfigurations" in command


def test_rarely_called_webhook_is_not_blamed():
    webhook = {"slowest_webhook": "other.example.com", "webhook_seconds_mean": signal("call_seconds", 0.27)}
    first = plan(with_server(slow_server(0.0), webhook_share=signal("share", 0.01), **webhook))[2][0]
    assert "other.example.com" not in first.summary + first.next_steps[0]


def test_short_wait_at_a_fully_used_server_is_information():
    advice, _, findings = plan(slow_server(0.25, wait_seconds=2.0))
    assert advice.is_settled
    assert "API server" in advice.next_limit
    assert {finding.severity for finding in findings} == {Severity.INFO}


@pytest.mark.parametrize("figures", [{"too_many_requests_ratio": 0.2}, {"write_requests_per_second": 5.0}])
def test_server_that_refuses_requests_or_is_slowed_by_few_stays_a_warning(figures):
    advice, _, findings = plan(slow_server(0.25, wait_seconds=2.0, **figures))
    assert (advice.is_settled, findings[0].severity) == (False, Severity.WARNING)


def test_small_gain_is_not_advised():
    brief = saturated(workers=8.0, queue_wait_seconds_mean=1.1, oldest_wait_seconds_peak=1.5)
    advice, predictions, findings = plan(case(brief, loaded_client()))
    assert (get_changes(advice), predictions, advice.is_settled, findings[0].severity) == ({}, {}, True, Severity.INFO)


@pytest.mark.parametrize(("workers", "direction"), [(32.0, Direction.KEEP), (64.0, Direction.LOWER)])
def test_quiet_time_does_not_undo_the_advice_for_a_burst(workers, direction):
    hour = Window(0.0, 3600.0)
    assert plan(case(controller(workers=workers, window=hour), window=hour))[0].concurrency.direction is direction


@given(st.integers(1, 64), st.floats(1.0, 1000.0), st.floats(0.01, 30.0), st.sampled_from([-1.0, 20.0, 100.0]))
@pytest.mark.long
def test_lack_of_capacity_never_lowers_a_setting(workers, wait_seconds, work_seconds, qps):
    busy = saturated(
        workers=float(workers),
        queue_wait_seconds_mean=wait_seconds,
        work_seconds_mean=work_seconds,
        reconciles_per_second=workers / work_seconds,
    )
    advice, predictions, _ = plan(case(busy, loaded_client(), CHART, settings(concurrency=float(workers), qps=qps)))
    assert all(knob.value > knob.current > 0 for _, knob in advice.knobs() if knob.moves)
    assert all(item.low <= item.then <= item.high for item in predictions.values())
