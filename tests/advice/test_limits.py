import msgspec
import pytest

from advisor.advice.loads.queues import estimate_bucket_demand_per_second
from advisor.advice.results.resources import advise_burst
from advisor.model.advice import Direction, KnobAdvice, raise_setting
from advisor.model.finding import FindingCode, Severity
from advisor.model.inputs.policy import Policy
from tests.diagnosis.advising import advise
from tests.diagnosis.builders import (
    Given,
    a_finding,
    case,
    classic_client,
    client,
    controller,
    demand,
    loaded_client,
    make_diagnosis,
    saturated,
    settings,
    signals,
)

POLICY = Policy()
THROTTLED = a_finding(FindingCode.CLIENT_THROTTLED, Severity.CRITICAL)


def policy(**values: float) -> Policy:
    return msgspec.structs.replace(POLICY, **values)


def throttled_qps(
    *, current: float | None, workers: float | None, seconds: float | None, version: str = "1.7.0", **options: Given
) -> KnobAdvice:
    """Return the QPS advice for a throttled client."""
    known = settings(version=version, concurrency=workers, qps=current)
    episode = case(controller(), client(write_api_seconds_mean=seconds), known)
    return advise(make_diagnosis(THROTTLED, of=episode), options.get("policy", POLICY)).qps


def test_bucket_demand_is_workers_over_write_time() -> None:
    busy = signals(settings(concurrency=16.0), client(write_api_seconds_mean=0.02))
    assert estimate_bucket_demand_per_second(busy) == pytest.approx(800.0)
    assert estimate_bucket_demand_per_second(signals(settings(concurrency=16.0), classic_client())) is None
    assert (
        estimate_bucket_demand_per_second(signals(settings(concurrency=16.0), client(write_api_seconds_mean=0.0)))
        is None
    )
    assert estimate_bucket_demand_per_second(signals(settings(concurrency=None))) is None


def test_an_unknown_qps_gives_a_direction_only() -> None:
    advice = throttled_qps(current=None, workers=4.0, seconds=0.02)
    assert (advice.direction, advice.value) == (Direction.RAISE, None)
    assert "arguments" in advice.reason


@pytest.mark.parametrize(
    ("known", "requests", "reason"),
    [
        (settings(qps=-1.0, burst=0.0), client(), "is off"),
        (settings(version="1.4.0", qps=-1.0, burst=0.0), classic_client(), "is off"),
        (settings(), client(), "do not wait"),
        (settings(version="1.6.1"), classic_client(), "is inferred"),
        (settings(version="1.6.1", qps=None, burst=None), classic_client(), "is inferred"),
    ],
)
def test_a_limiter_that_does_not_bind_is_kept(known: object, requests: object, reason: str) -> None:
    diagnosis = make_diagnosis(a_finding(FindingCode.HOT_KEY), of=case(controller(), known, requests))
    qps = advise(diagnosis).qps
    burst = advise(diagnosis).burst
    for knob in (qps, burst):
        assert knob.direction is Direction.KEEP
        assert knob.value == knob.current
        assert reason in knob.reason


def test_info_finding_keeps_qps() -> None:
    note = a_finding(FindingCode.CLIENT_THROTTLED, Severity.INFO)
    diagnosis = make_diagnosis(a_finding(FindingCode.HEALTHY, Severity.INFO), note)
    assert advise(diagnosis).qps.direction is Direction.KEEP


SATURATED = a_finding(FindingCode.WORKERS_SATURATED, Severity.CRITICAL)


@pytest.mark.parametrize(
    ("fanout", "value", "reason"),
    [
        (None, 200.0, "2 x"),
        (150.0, 200.0, "2 x"),
        (350.5, 351.0, "largest fan-out"),
        (9000.0, 1000.0, "largest fan-out"),
    ],
)
def test_burst_is_twice_qps_or_largest_fanout_with_a_cap(fanout: float | None, value: float, reason: str) -> None:
    advice = advise_burst_at(100.0, burst=30.0, fanout=fanout)
    assert (advice.direction, advice.value) == (Direction.RAISE, value)
    assert advice.reason.startswith(reason)


def test_burst_bounds_are_configurable() -> None:
    assert advise_burst_at(100.0, burst=30.0, fanout=None, burst_of_qps=3.0).value == 300.0
    assert advise_burst_at(100.0, burst=30.0, fanout=9000.0, largest_burst_of_qps=5.0).value == 500.0


def test_sufficient_burst_is_kept() -> None:
    advice = advise_burst_at(100.0, burst=500.0, fanout=300.0)
    assert (advice.direction, advice.value) == (Direction.KEEP, 500.0)


@pytest.mark.parametrize(
    ("ratio", "direction"), [(0.0, Direction.RAISE), (0.009, Direction.RAISE), (0.01, Direction.KEEP)]
)
def test_qps_and_burst_are_kept_if_api_server_returns_429(ratio: float, direction: Direction) -> None:
    busy = client(write_api_seconds_mean=0.02, requests_per_second=20.0, too_many_requests_ratio=ratio)
    diagnosis = make_diagnosis(THROTTLED, of=case(controller(), busy, settings(concurrency=4.0, qps=20.0, burst=40.0)))
    qps = advise(diagnosis).qps
    burst = advise(diagnosis).burst
    assert (qps.direction, burst.direction) == (direction, direction)
    assert ("429" in qps.reason) == ("429" in burst.reason) == (direction is Direction.KEEP)


def test_few_429_responses_do_not_forbid_a_raise() -> None:
    rare = client(write_api_seconds_mean=0.02, requests_per_second=1.0, too_many_requests_ratio=0.04)
    episode = case(controller(), rare, settings(concurrency=4.0, qps=20.0))
    assert advise(make_diagnosis(THROTTLED, of=episode)).qps.direction is Direction.RAISE


def advise_burst_at(qps: float, *, burst: float | None, fanout: float | None, **values: float) -> KnobAdvice:
    """Return the Burst advice when QPS is raised to ``qps``."""
    return advise_burst(burst, raise_setting(20.0, qps, ""), fanout or 0.0, policy(**values))


def test_unknown_settings_give_burst_a_direction_only() -> None:
    assert advise_burst_at(100.0, burst=None, fanout=None).value is None
    advice = advise_burst(30.0, raise_setting(None, None, ""), 0.0, POLICY)
    assert (advice.direction, advice.value) == (Direction.RAISE, None)


@pytest.mark.parametrize(("current", "step", "value"), [(5.0, 4.0, 20.0), (20.0, 4.0, 100.0), (20.0, 2.0, 50.0)])
def test_throttled_qps_without_a_backlog_rises_by_one_step(current: float, step: float, value: float) -> None:
    advice = throttled_qps(current=current, workers=4.0, seconds=0.02, policy=policy(largest_step=step))
    assert (advice.direction, advice.current, advice.value) == (Direction.RAISE, current, value)


@pytest.mark.parametrize("version", ["1.3.0", "1.4.0"])
def test_a_release_without_the_flag_gives_a_direction_only(version: str) -> None:
    """An operator before 1.5 exits when given --qps."""
    advice = throttled_qps(current=20.0, workers=4.0, seconds=None, version=version)
    assert (advice.direction, advice.value) == (Direction.RAISE, None)
    assert version in advice.reason


def advise_qps_with_workers(pods_per_second: float, qps: float | None, version: str = "1.7.0", **values: float):
    """Return the QPS advice for a saturated worker that creates Pods at this rate."""
    requests = loaded_client(write_requests_per_second=pods_per_second, post_requests_per_second=pods_per_second)
    known = settings(version=version, concurrency=1.0, qps=qps)
    episode = case(saturated(), requests, known, demand(sustained_pods_per_second=pods_per_second))
    return advise(make_diagnosis(SATURATED, of=episode), policy(**values)).qps


def test_qps_rises_with_the_workers_only_if_they_would_fill_the_bucket() -> None:
    assert advise_qps_with_workers(40.0, 100.0).direction is Direction.RAISE
    assert advise_qps_with_workers(4.0, 100.0).direction is Direction.KEEP
    assert advise_qps_with_workers(4.0, 100.0, bucket_full_ratio=0.04).direction is Direction.RAISE


@pytest.mark.parametrize(("qps", "version"), [(None, "1.7.0"), (-1.0, "1.7.0"), (100.0, "1.3.0")])
def test_qps_that_is_unknown_off_or_fixed_does_not_rise_with_the_workers(qps: float | None, version: str) -> None:
    assert advise_qps_with_workers(40.0, qps, version).direction is Direction.KEEP
