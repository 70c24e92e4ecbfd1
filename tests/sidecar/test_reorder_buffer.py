"""The reorder buffer releases items in the order of their own times."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.sidecar.shadow.observer import ReorderBuffer

TIMES = st.floats(0.0, 100.0)


def take_due(buffer: ReorderBuffer[str], now: float, behind_since: float | None = None) -> list[str]:
    return [item for _, item in buffer.due(now, behind_since)]


@pytest.fixture
def buffer() -> ReorderBuffer[str]:
    return ReorderBuffer(hold_seconds=1.0, longest_seconds=10.0, most=4)


class TestEmpty:
    def test_emptying_the_buffer_releases_all_items_and_resets_time(self, buffer: ReorderBuffer[str]) -> None:
        buffer.put(50.0, "old")
        assert take_due(buffer, 60.0) == ["old"]
        buffer.put(52.0, "b")
        buffer.put(51.0, "a")
        assert [item for _, item in buffer.empty()] == ["a", "b"]
        buffer.put(10.0, "new")
        assert take_due(buffer, 11.0) == ["new"]


class TestDue:
    def test_item_is_held_for_older_ones(self, buffer: ReorderBuffer[str]) -> None:
        buffer.put(5.0, "event")
        assert take_due(buffer, 5.9) == []
        buffer.put(4.8, "line")
        assert len(buffer) == 2
        assert take_due(buffer, 6.0) == ["line", "event"]
        assert len(buffer) == 0

    def test_items_of_one_time_keep_their_order(self, buffer: ReorderBuffer[str]) -> None:
        for item in ("z", "a", "m"):
            buffer.put(1.0, item)
        assert take_due(buffer, 9.0) == ["z", "a", "m"]

    def test_only_due_items_are_released(self, buffer: ReorderBuffer[str]) -> None:
        buffer.put(1.0, "a")
        buffer.put(2.0, "b")
        assert take_due(buffer, 2.5) == ["a"]
        assert take_due(buffer, 3.0) == ["b"]

    def test_too_late_item_is_released_at_the_current_time(self, buffer: ReorderBuffer[str]) -> None:
        buffer.put(5.0, "a")
        assert take_due(buffer, 6.0) == ["a"]
        buffer.put(3.0, "late")
        buffer.put(5.5, "b")
        assert list(buffer.due(7.0, None)) == [(5.0, "late"), (5.5, "b")]

    def test_overflow_releases_the_oldest_immediately(self, buffer: ReorderBuffer[str]) -> None:
        for number in range(6):
            buffer.put(float(number), str(number))
        assert take_due(buffer, 0.0) == ["0", "1"]
        assert len(buffer) == 4


class TestLogBehind:
    def test_items_wait_for_a_log_that_is_behind(self, buffer: ReorderBuffer[str]) -> None:
        buffer.put(5.0, "event")
        assert take_due(buffer, 9.0, behind_since=4.0) == []
        assert take_due(buffer, 9.0, behind_since=5.0) == ["event"]

    def test_wait_for_a_lagging_log_is_limited(self, buffer: ReorderBuffer[str]) -> None:
        buffer.put(5.0, "event")
        assert take_due(buffer, 14.9, behind_since=1.0) == []
        assert take_due(buffer, 15.0, behind_since=1.0) == ["event"]

    def test_nearly_caught_up_log_keeps_the_usual_hold(self, buffer: ReorderBuffer[str]) -> None:
        buffer.put(5.0, "event")
        assert take_due(buffer, 5.5, behind_since=5.4) == []

    @pytest.mark.parametrize(("behind_since", "settled"), [(None, 19.0), (15.0, 15.0), (19.9, 19.0), (3.0, 10.0)])
    def test_settled_time_follows_hold_and_log_lag(
        self, buffer: ReorderBuffer[str], behind_since: float | None, settled: float
    ) -> None:
        assert buffer.get_settled_time(20.0, behind_since) == settled


class TestAlways:
    @given(
        steps=st.lists(st.tuples(TIMES, TIMES, st.none() | TIMES, st.booleans()), max_size=40),
        most=st.integers(1, 8),
    )
    def test_any_input_is_released_once_and_in_order(
        self, steps: list[tuple[float, float, float | None, bool]], most: int
    ) -> None:
        buffer: ReorderBuffer[int] = ReorderBuffer(hold_seconds=1.0, longest_seconds=10.0, most=most)
        given_out: list[tuple[float, int]] = []
        for number, (time, now, behind_since, is_asked) in enumerate(steps):
            buffer.put(time, number)
            if is_asked:
                found = list(buffer.due(now, behind_since))
                given_out += found
                assert len(buffer) <= most
                assert len(buffer) + len(given_out) == number + 1
        given_out += buffer.due(1000.0, None)
        times = [time for time, _ in given_out]
        assert times == sorted(times)
        assert sorted(number for _, number in given_out) == list(range(len(steps)))
        assert all(time >= steps[number][0] for time, number in given_out)
