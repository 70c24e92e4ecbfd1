import random
import re
from dataclasses import replace

import pytest

from advisor.model.advice import Advice, Direction, KnobAdvice
from advisor.model.policy import Policy
from advisor.recommend.simulated_predictions import SimulatedAdvice, simulate_advice
from advisor.simulator.operating_point import OperatingPoint
from advisor.simulator.parameters import OperatorSettings
from advisor.simulator.workload import Arrival, Existing, Workload
from tests.simulator.points import point, result_of

ONE = OperatorSettings(concurrency=1)
KEPT = KnobAdvice(direction=Direction.KEEP, current=1.0, value=1.0, reason="")


def raised(current: float, value: float | None) -> KnobAdvice:
    """Advice to raise a setting."""
    return KnobAdvice(direction=Direction.RAISE, current=current, value=value, reason="by rules")


def advice(concurrency: KnobAdvice = KEPT, qps: KnobAdvice = KEPT, burst: KnobAdvice = KEPT) -> Advice:
    """Advice on some settings."""
    return Advice(concurrency=concurrency, qps=qps, burst=burst, cpu_cores=KEPT, memory_bytes=KEPT)


def seen(at: OperatingPoint, given: Advice) -> SimulatedAdvice:
    """The foresight, which must be there."""
    found = simulate_advice(at, given, Policy(), random.Random)
    assert found is not None
    return found


def test_interval_for_more_workers_contains_the_true_ready_time() -> None:
    found = seen(point(ONE), advice(raised(1.0, 4.0)))
    truth = result_of(replace(ONE, concurrency=4))
    by_name = {one.quantity: one for one in found.predictions}
    ready = by_name["ready_seconds_mean"]
    assert ready.now == point(ONE).measured.ready_seconds_mean
    assert ready.low <= (truth.ready_seconds_mean or 0.0) <= ready.high
    assert by_name["drain_seconds"].then < 0.4 * by_name["drain_seconds"].now
    assert by_name["api_requests_per_second"].then > 2.0 * by_name["api_requests_per_second"].now
    assert by_name["cpu_cores"].then > by_name["cpu_cores"].now
    assert "limiter_wait_seconds_mean" not in by_name
    assert all(one.simulated and one.low <= one.then <= one.high for one in found.predictions)
    assert found.advice.concurrency.value == 4.0


def test_more_qps_shortens_limiter_wait_and_drain_time() -> None:
    throttled = point(OperatorSettings(concurrency=16, qps=10.0, burst=20))
    found = seen(throttled, advice(qps=raised(10.0, 40.0), burst=raised(20.0, 80.0)))
    by_name = {one.quantity: one for one in found.predictions}
    assert by_name["limiter_wait_seconds_mean"].then < 0.3 * by_name["limiter_wait_seconds_mean"].now
    assert by_name["drain_seconds"].then < 0.6 * by_name["drain_seconds"].now


def test_advice_drops_to_fewest_workers_with_the_same_effect() -> None:
    pair = Workload(arrivals=tuple(Arrival(0.0, f"team/rc-{index}", 20) for index in range(2)))
    found = seen(point(ONE, pair), advice(raised(1.0, 4.0)))
    assert found.advice.concurrency.value == 2.0
    assert re.fullmatch(r"by rules; .*simulation.* 2 .* 4", found.advice.concurrency.reason)


def test_no_change_gives_no_forecast() -> None:
    assert simulate_advice(point(ONE), advice(), Policy(), random.Random) is None
    assert simulate_advice(point(ONE), advice(raised(1.0, None)), Policy(), random.Random) is None


@pytest.mark.parametrize("figure", ["queue_wait_seconds_mean", "ready_seconds_mean"])
def test_no_forecast_if_simulator_cannot_reproduce_the_present(figure: str) -> None:
    at = point(ONE)
    strange = replace(at, measured=replace(at.measured, **{figure: 5.0 * getattr(at.measured, figure)}))
    assert simulate_advice(strange, advice(raised(1.0, 4.0)), Policy(), random.Random) is None


def test_empty_or_huge_load_is_not_simulated() -> None:
    at = point(ONE)
    empty = replace(at, workload=Workload(duration_seconds=10.0))
    huge = replace(at, workload=Workload(arrivals=(Arrival(0.0, "a/b", 20_000),)))
    standing = replace(at, workload=replace(at.workload, existing=(Existing("a/old", 20_000),)))
    for one in (empty, huge, standing):
        assert simulate_advice(one, advice(raised(1.0, 4.0)), Policy(), random.Random) is None


def test_simulation_can_be_turned_off() -> None:
    off = Policy(most_simulated_pods=0.0)
    assert simulate_advice(point(ONE), advice(raised(1.0, 4.0)), off, random.Random) is None
