import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.simulator.world.virtual_time import CFS_PERIOD_NS, CpuQuota, EventLoop, ServerQueue

MS = 1_000_000


class TestEngine:
    def test_callbacks_run_by_time_then_by_scheduling_order(self) -> None:
        engine, seen = EventLoop(), list[str]()
        for at, name in ((5, "c"), (3, "a"), (5, "d"), (3, "b")):
            engine.at(at, seen.append, name)
        engine.run(10)
        assert seen == ["a", "b", "c", "d"]
        assert (engine.now_ns, engine.events) == (10, 4)

    def test_run_leaves_later_callbacks_pending(self) -> None:
        engine, seen = EventLoop(), list[str]()
        engine.at(5, seen.append, "a")
        engine.run(4)
        assert (seen, engine.now_ns) == ([], 4)
        engine.run(5)
        assert seen == ["a"]

    def test_stop_pauses_at_current_time_until_next_run(self) -> None:
        engine, seen = EventLoop(), list[str]()
        engine.at(3, lambda _: engine.stop())
        engine.at(3, seen.append, "a")
        engine.run(10)
        assert (seen, engine.now_ns) == ([], 3)
        engine.run(10)
        assert (seen, engine.now_ns) == (["a"], 10)

    def test_drop_cancels_callbacks_of_given_objects(self) -> None:
        engine = EventLoop()
        kept, lost = list[str](), list[str]()
        engine.at(1, lambda _: engine.drop([lost]))
        for at in (1, 2, 3):
            engine.at(at, lost.append, "x")
            engine.at(at, kept.append, "x")
        engine.run(10)
        assert (kept, lost) == (["x"] * 3, [])


class TestServiceLine:
    def test_work_is_served_in_order_and_idle_time_is_not_saved(self) -> None:
        line = ServerQueue()
        assert [line.finish_ns(at, 10) for at in (0, 0, 5, 100)] == [10, 20, 30, 110]
        assert (line.served, line.busy_ns) == (4, 40)


class TestCpuQuota:
    def test_work_never_waits_without_quota(self) -> None:
        cpu = CpuQuota(None)
        assert [cpu.finish_ns(0, 50 * MS) for _ in range(3)] == [50 * MS] * 3
        assert (cpu.used_ns, cpu.throttled_ns, cpu.periods, cpu.limit_cores) == (150 * MS, 0, 0, None)
        assert cpu.spent_ns(0) == 150 * MS

    def test_work_within_quota_runs_at_full_speed(self) -> None:
        cpu = CpuQuota(0.5)
        assert [cpu.finish_ns(10 * MS, 20 * MS) for _ in range(2)] == [30 * MS] * 2
        assert cpu.throttled_ns == 0

    def test_work_beyond_quota_waits_for_next_period(self) -> None:
        cpu = CpuQuota(0.1)
        assert cpu.finish_ns(0, 4 * MS) == 4 * MS
        assert cpu.finish_ns(2 * MS, 8 * MS) == 102 * MS
        assert (cpu.periods, cpu.throttled_periods) == (2, 1)
        # Six of its eight milliseconds were left from 2 ms on.
        assert cpu.stopped_ns == 92 * MS
        assert cpu.throttled_ns == 92 * MS

    def test_long_work_is_spread_over_periods(self) -> None:
        cpu = CpuQuota(0.1)
        assert cpu.finish_ns(0, 35 * MS) == 305 * MS
        assert (cpu.periods, cpu.throttled_periods, cpu.stopped_ns) == (4, 3, 270 * MS)
        assert cpu.finish_ns(50 * MS, 5 * MS) == 305 * MS
        assert cpu.finish_ns(50 * MS, 5 * MS) == 405 * MS

    def test_unused_quota_is_not_saved(self) -> None:
        cpu = CpuQuota(0.1)
        assert cpu.finish_ns(1000 * MS, 15 * MS) == 1105 * MS

    def test_spent_time_excludes_work_still_waiting(self) -> None:
        cpu = CpuQuota(0.1)
        cpu.finish_ns(0, 35 * MS)
        assert [cpu.spent_ns(at * MS) // MS for at in (50, 150, 250, 350)] == [10, 20, 30, 35]

    @given(
        st.floats(0.01, 3.0),
        st.lists(st.tuples(st.integers(0, 200 * MS), st.integers(0, 500 * MS)), max_size=40),
    )
    def test_usage_never_exceeds_quota(self, cores: float, pieces: list[tuple[int, int]]) -> None:
        cpu, now_ns, used_ns = CpuQuota(cores), 0, 0
        for pause_ns, work_ns in pieces:
            now_ns += pause_ns
            used_ns += work_ns
            end_ns = cpu.finish_ns(now_ns, work_ns)
            assert end_ns >= now_ns + work_ns
            assert used_ns <= (end_ns // CFS_PERIOD_NS + 1) * (cores * CFS_PERIOD_NS + 1)
        assert cpu.used_ns == used_ns
        assert cpu.throttled_periods <= cpu.periods
        assert cpu.stopped_ns <= cpu.throttled_periods * CFS_PERIOD_NS

    def test_saturated_throughput_equals_quota(self) -> None:
        cpu = CpuQuota(0.25)
        end_ns = 0
        for number in range(1000):
            end_ns = cpu.finish_ns(number * 5 * MS, 7 * MS)
        assert end_ns / 1e9 == pytest.approx(1000 * 0.007 / 0.25, rel=0.01)
