import msgspec
import pytest

from advisor.diagnosis.advice.limits import bucket_demand_per_second, burst_advice, qps_advice
from advisor.model.advice import Direction, KnobAdvice
from advisor.model.finding import FindingCode, Severity
from advisor.model.inputs.policy import Policy
from tests.diagnosis.builders import (
    Given,
    a_finding,
    case,
    classic_client,
    client,
    controller,
    demand,
    make_diagnosis,
    settings,
    signals,
)

POLICY = Policy()
THROTTLED = a_finding(FindingCode.CLIENT_THROTTLED, Severity.CRITICAL)
KEPT = KnobAdvice(direction=Direction.KEEP, current=4.0, value=4.0, reason="")


def policy(**values: float) -> Policy:
    return msgspec.structs.replace(POLICY, **values)


def raise_advice(current: float, value: float) -> KnobAdvice:
    return KnobAdvice(direction=Direction.RAISE, current=current, value=value, reason="")


def throttled_qps(
    *, current: float | None, workers: float | None, seconds: float | None, version: str = "1.7.0", **options: Given
) -> KnobAdvice:
    """Return the QPS advice for a throttled client."""
    known = settings(version=version, concurrency=workers, qps=current)
    episode = case(controller(), client(write_api_seconds_mean=seconds), known)
    return qps_advice(make_diagnosis(THROTTLED, of=episode), KEPT, options.get("policy", POLICY))


def test_bucket_demand_is_workers_over_write_time() -> None:
    busy = signals(settings(concurrency=16.0), client(write_api_seconds_mean=0.02))
    assert bucket_demand_per_second(busy) == pytest.approx(800.0)
    assert bucket_demand_per_second(signals(settings(concurrency=16.0), classic_client())) is None
    assert bucket_demand_per_second(signals(settings(concurrency=16.0), client(write_api_seconds_mean=0.0))) is None
    assert bucket_demand_per_second(signals(settings(concurrency=None))) is None


@pytest.mark.parametrize(
    ("current", "workers", "seconds", "value"),
    [
        (5.0, 1.0, 0.02, 65.0),  # 50/s x 1.3
        (20.0, 16.0, 0.02, 100.0),  # up to KubeRay's own default
        (100.0, 64.0, 0.02, 400.0),  # at most fourfold
        (27.0, 64.0, 0.02, 108.0),  # at most fourfold, not rounded beyond it
        (100.0, 2.0, 0.02, 130.0),  # 100/s x 1.3
        (100.0, 2.1, 0.02, 140.0),  # 136.5 rounded up
        (100.0, 1.0, 0.02, 110.0),  # less than now: the smallest step up
        (60.0, 4.0, None, 240.0),  # unknown time of a write
    ],
)
def test_throttled_qps_rises_to_demand_within_step_or_default(
    current: float, workers: float, seconds: float | None, value: float
) -> None:
    advice = throttled_qps(current=current, workers=workers, seconds=seconds)
    assert (advice.direction, advice.current, advice.value) == (Direction.RAISE, current, value)
    assert advice.reason


def test_qps_headroom_and_step_are_configurable() -> None:
    assert throttled_qps(current=5.0, workers=1.0, seconds=0.02, policy=policy(qps_headroom=1.0)).value == 50.0
    assert throttled_qps(current=100.0, workers=99.0, seconds=0.02, policy=policy(largest_step=2.0)).value == 200.0


def test_qps_reason_names_demand_or_step() -> None:
    assert " 50/s " in throttled_qps(current=5.0, workers=1.0, seconds=0.02).reason
    assert "in one step" in throttled_qps(current=100.0, workers=99.0, seconds=0.02).reason


def test_an_unknown_qps_gives_a_direction_only() -> None:
    advice = throttled_qps(current=None, workers=4.0, seconds=0.02)
    assert (advice.direction, advice.value) == (Direction.RAISE, None)
    assert "arguments" in advice.reason


def test_a_release_without_the_flag_gives_a_direction_only() -> None:
    """An operator before 1.5 exits when given --qps."""
    advice = throttled_qps(current=20.0, workers=4.0, seconds=None, version="1.3.0")
    assert (advice.direction, advice.value) == (Direction.RAISE, None)
    assert "fixed in KubeRay 1.3.0" in advice.reason
    assert "1.5" in advice.reason


@pytest.mark.parametrize("version", ["1.7.0", "9.9", "1.4.0"])
def test_qps_rises_to_100_unless_release_lacks_the_flag(version: str) -> None:
    known = settings(version=version, concurrency=16.0, qps=20.0)
    episode = case(controller(), client(write_api_seconds_mean=0.02), known)
    advice = qps_advice(make_diagnosis(THROTTLED, of=episode), KEPT, POLICY)
    assert advice.value == (None if version == "1.4.0" else 100.0)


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
    qps = qps_advice(diagnosis, KEPT, POLICY)
    burst = burst_advice(diagnosis, qps, POLICY)
    for knob in (qps, burst):
        assert knob.direction is Direction.KEEP
        assert knob.value == knob.current
        assert reason in knob.reason


def test_info_finding_keeps_qps() -> None:
    note = a_finding(FindingCode.CLIENT_THROTTLED, Severity.INFO)
    diagnosis = make_diagnosis(a_finding(FindingCode.HEALTHY, Severity.INFO), note)
    assert qps_advice(diagnosis, KEPT, POLICY).direction is Direction.KEEP


SATURATED = a_finding(FindingCode.WORKERS_SATURATED, Severity.CRITICAL)


def advise_qps_with_workers(
    rate: float | None, qps: float | None, *, workers: KnobAdvice | None = None, version: str = "1.7.0"
) -> KnobAdvice:
    """Return the QPS advice when concurrency rises; ``rate`` is Pods per second."""
    episode = case(controller(), settings(version=version, qps=qps), demand(sustained_pods_per_second=rate))
    return qps_advice(make_diagnosis(SATURATED, of=episode), workers or raise_advice(1.0, 4.0), POLICY)


@pytest.mark.parametrize(
    ("rate", "qps", "value"),
    [(8.5, 10.0, 45.0), (10.0, 10.0, 55.0), (100.0, 100.0, 400.0), (30.0, 30.0, 120.0)],
)
def test_a_full_bucket_is_raised_along_with_the_workers(rate: float, qps: float, value: float) -> None:
    advice = advise_qps_with_workers(rate, qps)
    assert (advice.direction, advice.value) == (Direction.RAISE, value)
    assert f"{rate:g}/s" in advice.reason
    assert f"QPS {qps:g} " in advice.reason


@pytest.mark.parametrize(("rate", "qps"), [(8.4, 10.0), (None, 10.0), (10.0, None), (10.0, -1.0)])
def test_a_bucket_with_room_is_kept(rate: float | None, qps: float | None) -> None:
    assert advise_qps_with_workers(rate, qps).direction is Direction.KEEP


def test_bucket_full_ratio_is_configurable() -> None:
    episode = case(controller(), settings(qps=10.0), demand(sustained_pods_per_second=5.0))
    diagnosis = make_diagnosis(SATURATED, of=episode)
    assert qps_advice(diagnosis, raise_advice(1.0, 4.0), policy(bucket_full_ratio=0.5)).direction is Direction.RAISE


def test_qps_is_kept_without_a_known_raise_that_needs_it_or_a_flag() -> None:
    assert advise_qps_with_workers(10.0, 10.0, workers=KEPT).direction is Direction.KEEP
    unknown = KnobAdvice(direction=Direction.RAISE, current=None, value=None, reason="")
    assert advise_qps_with_workers(10.0, 10.0, workers=unknown).direction is Direction.KEEP
    assert advise_qps_with_workers(8.6, 12.0, version="1.3.0").direction is Direction.KEEP
    assert advise_qps_with_workers(20.0, 20.0, version="1.3.0").direction is Direction.KEEP
    little = policy(qps_headroom=0.5)
    episode = case(controller(), settings(qps=10.0), demand(sustained_pods_per_second=9.0))
    assert qps_advice(make_diagnosis(SATURATED, of=episode), raise_advice(4.0, 5.0), little).direction is Direction.KEEP


def advise_burst(qps: float, *, burst: float | None, fanout: float | None, **values: float) -> KnobAdvice:
    """Return the Burst advice when QPS is raised to ``qps``."""
    episode = case(controller(), settings(qps=20.0, burst=burst), demand(largest_fanout_pods=fanout))
    knob = KnobAdvice(direction=Direction.RAISE, current=20.0, value=qps, reason="")
    return burst_advice(make_diagnosis(THROTTLED, of=episode), knob, policy(**values))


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
    advice = advise_burst(100.0, burst=30.0, fanout=fanout)
    assert (advice.direction, advice.value) == (Direction.RAISE, value)
    assert advice.reason.startswith(reason)


def test_burst_bounds_are_configurable() -> None:
    assert advise_burst(100.0, burst=30.0, fanout=None, burst_of_qps=3.0).value == 300.0
    assert advise_burst(100.0, burst=30.0, fanout=9000.0, largest_burst_of_qps=5.0).value == 500.0


def test_sufficient_burst_is_kept() -> None:
    advice = advise_burst(100.0, burst=500.0, fanout=300.0)
    assert (advice.direction, advice.value) == (Direction.KEEP, 500.0)


def test_unknown_settings_give_a_direction_only() -> None:
    assert advise_burst(100.0, burst=None, fanout=None).value is None
    episode = case(controller(), settings(qps=None, burst=30.0))
    unknown = KnobAdvice(direction=Direction.RAISE, current=None, value=None, reason="")
    advice = burst_advice(make_diagnosis(THROTTLED, of=episode), unknown, POLICY)
    assert (advice.direction, advice.value) == (Direction.RAISE, None)


@pytest.mark.parametrize(
    ("ratio", "direction"), [(0.0, Direction.RAISE), (0.009, Direction.RAISE), (0.01, Direction.KEEP)]
)
def test_qps_and_burst_are_kept_if_api_server_returns_429(ratio: float, direction: Direction) -> None:
    busy = client(write_api_seconds_mean=0.02, requests_per_second=20.0, too_many_requests_ratio=ratio)
    diagnosis = make_diagnosis(THROTTLED, of=case(controller(), busy, settings(concurrency=4.0, qps=20.0, burst=40.0)))
    qps = qps_advice(diagnosis, KEPT, POLICY)
    burst = burst_advice(diagnosis, qps, POLICY)
    assert (qps.direction, burst.direction) == (direction, direction)
    assert ("429" in qps.reason) == ("429" in burst.reason) == (direction is Direction.KEEP)


def test_few_429_responses_do_not_forbid_a_raise() -> None:
    rare = client(write_api_seconds_mean=0.02, requests_per_second=1.0, too_many_requests_ratio=0.04)
    episode = case(controller(), rare, settings(concurrency=4.0, qps=20.0))
    assert qps_advice(make_diagnosis(THROTTLED, of=episode), KEPT, POLICY).direction is Direction.RAISE
