from random import Random

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.simulator.parameters import OperatorSettings
from advisor.simulator.world.virtual_time import CpuQuota
from fakes.simulator.parts import AGAIN, SECOND_NS, Parts, Steps, exponential_ns
from tests.simulator.oracles.closed_forms import quota_waits_ns

PERIOD_NS = SECOND_NS // 10
CORES = st.sampled_from([0.05, 0.5, 1.0, 4.0])
# Pairs of (gap since the previous piece, work), in milliseconds.
STEPS = st.lists(st.tuples(st.integers(0, 95), st.integers(1, 500)), min_size=1, max_size=40)


@pytest.mark.parametrize("cores", [0.1, 0.5, 1.5])
def test_steady_overload_waits_as_the_quota_formula_says(cores: float) -> None:
    work_ns, every_ns, pieces = 20_000_000, 10_000_000, 500
    cpu = CpuQuota(cores)
    waits_ns = sum(cpu.finish_ns(i * every_ns, work_ns) - i * every_ns - work_ns for i in range(pieces))
    assert waits_ns == quota_waits_ns(pieces, every_ns, work_ns, round(cores * PERIOD_NS), PERIOD_NS)
    assert cpu.throttled_ns == waits_ns
    assert cpu.used_ns == pieces * work_ns


def test_work_below_the_quota_never_waits() -> None:
    cpu = CpuQuota(0.5)
    assert all(cpu.finish_ns(i * 10_000_000, 5_000_000) == i * 10_000_000 + 5_000_000 for i in range(1000))
    assert cpu.throttled_ns == 0


@given(CORES, STEPS)
def test_no_interval_gets_more_than_the_quota(cores: float, steps: list[tuple[int, int]]) -> None:
    pieces = run_pieces(CpuQuota(cores), steps)
    share_ns = round(cores * PERIOD_NS)
    for first, (start_ns, _, _) in enumerate(pieces):
        through_ns = 0
        for _, work_ns, end_ns in pieces[first:]:
            through_ns += work_ns
            # A piece that ends on a period boundary uses none of the next period.
            assert through_ns <= share_ns * ((end_ns - 1) // PERIOD_NS - start_ns // PERIOD_NS + 1)


@given(CORES, STEPS)
def test_work_takes_at_least_its_cpu_time(cores: float, steps: list[tuple[int, int]]) -> None:
    cpu = CpuQuota(cores)
    waits_ns = [end_ns - start_ns - work_ns for start_ns, work_ns, end_ns in run_pieces(cpu, steps)]
    assert min(waits_ns) >= 0
    assert sum(waits_ns) == cpu.throttled_ns


def run_pieces(cpu: CpuQuota, steps: list[tuple[int, int]]) -> list[tuple[int, int, int]]:
    """Return the start, work and end of each piece, in nanoseconds."""
    now_ns = 0
    pieces = []
    for gap_ms, work_ms in steps:
        now_ns += gap_ms * 1_000_000
        pieces.append((now_ns, work_ms * 1_000_000, cpu.finish_ns(now_ns, work_ms * 1_000_000)))
    return pieces


@pytest.mark.parametrize(("workers", "cores"), [(1, 0.2), (4, 0.3), (4, 2.0)])
@pytest.mark.long_except("4-0.3")
def test_cpu_use_is_minimum_of_quota_and_demand(workers: int, cores: float) -> None:
    work_seconds, rest_seconds, run_seconds = 0.01, 0.02, 100.0
    random = Random(4)
    parts = Parts(OperatorSettings(concurrency=workers, qps=-1.0, cpu_limit_cores=cores))

    def steps() -> Steps:
        yield exponential_ns(random, rest_seconds)
        return AGAIN

    controller = parts.closed_loop(steps, reconcile_cpu_seconds=work_seconds)
    parts.run(run_seconds)
    wanted = workers * work_seconds / (work_seconds + rest_seconds)
    used_ns = parts.cpu.spent_ns(parts.engine.now_ns)
    assert used_ns <= cores * (parts.engine.now_ns + PERIOD_NS)
    assert used_ns / parts.engine.now_ns == pytest.approx(min(cores, wanted), rel=0.02)
    assert controller.cpu_ns >= controller.loop.metrics.reconcile_time.count * round(work_seconds * SECOND_NS)
