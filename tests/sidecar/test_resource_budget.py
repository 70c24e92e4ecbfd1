import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.sidecar.process import CpuBudget, MemoryGuard, MemoryUse

MIB = 1 << 20


class TestCpuBudget:
    def test_cpu_burst_causes_no_pause(self) -> None:
        budget = CpuBudget()
        assert [budget.pause_seconds(0.1 * step, 0.1 * step) for step in range(20)] == [0.0] * 20
        assert budget.throttled_seconds == 0.0

    def test_long_run_cpu_use_equals_the_budget(self) -> None:
        budget = CpuBudget(0.05)
        now = cpu = 0.0
        while now < 600.0:
            pause = budget.pause_seconds(now, cpu)
            now += pause
            if not pause:  # 20 ms of work on one core
                now, cpu = now + 0.02, cpu + 0.02
        assert cpu == pytest.approx(0.05 * 600.0 + 2.0, rel=0.02)
        assert budget.throttled_seconds == pytest.approx(600.0 - cpu, rel=0.01)

    def test_a_pause_is_bounded(self) -> None:
        budget = CpuBudget()
        budget.pause_seconds(0.0, 0.0)
        assert budget.pause_seconds(1.0, 100.0) == 1.0

    def test_cpu_debt_is_bounded(self) -> None:
        budget = CpuBudget(0.05)
        budget.pause_seconds(0.0, 0.0)
        budget.pause_seconds(3600.0, 3600.0)
        assert budget.pause_seconds(3645.0, 3600.0) == 0.0

    def test_cpu_used_before_the_start_is_ignored(self) -> None:
        assert CpuBudget().pause_seconds(1000.0, 500.0) == 0.0

    @given(st.lists(st.tuples(st.floats(-10.0, 1e6), st.floats(-10.0, 1e6)), max_size=30))
    def test_pause_is_within_bounds_for_any_clock_values(self, looks: list[tuple[float, float]]) -> None:
        budget = CpuBudget()
        pauses = [budget.pause_seconds(now, cpu) for now, cpu in looks]
        assert all(0.0 <= pause <= 1.0 for pause in pauses)
        assert budget.throttled_seconds == pytest.approx(sum(pauses))


class TestMemoryGuard:
    def test_memory_below_the_limit_keeps_full_share(self) -> None:
        guard = MemoryGuard(100 * MIB)
        assert not any(guard.look(now, 99 * MIB) for now in range(1000))
        assert guard.share == 1.0

    def test_memory_at_the_limit_halves_the_share(self) -> None:
        guard = MemoryGuard(100 * MIB)
        changed = [now for now in range(300) if guard.look(now, 100 * MIB)]
        assert changed == [0, 30, 60, 90]
        assert guard.share == 1 / 16

    def test_share_grows_again_well_below_the_limit(self) -> None:
        guard = MemoryGuard(100 * MIB)
        guard.look(0.0, 100 * MIB)
        guard.look(30.0, 100 * MIB)
        assert not any(guard.look(now, 90 * MIB) for now in range(31, 2000))
        assert [now for now in range(2000, 4000) if guard.look(now, 50 * MIB)] == [2000, 2300]
        assert guard.share == 1.0

    def test_share_recovers_when_objects_are_freed_but_their_memory_stays_resident(self) -> None:
        guard, use = MemoryGuard(100 * MIB), MemoryUse()
        for now in range(2000):
            guard.look(now, use.estimate_bytes(120 * MIB, 1_000_000 if now < 200 else 500_000))
            assert now != 199 or guard.share == 1 / 16
        assert guard.share == 1.0


@pytest.mark.parametrize(
    ("resident", "blocks", "used"),
    [(100, 600, 60), (70, 600, 60), (50, 600, 50), (150, 600, 110), (150, 2000, 150)],
    ids=["freed", "partly returned", "all returned", "large buffers", "new peak"],
)
def test_memory_in_use_is_resident_memory_less_what_was_freed(resident: int, blocks: int, used: int) -> None:
    use = MemoryUse()
    assert use.estimate_bytes(100, 1000) == 100
    assert use.estimate_bytes(resident, blocks) == used
