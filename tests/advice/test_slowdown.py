"""An API server has become slower only if no queue of the operator's own Pods explains the time that they take."""

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from advisor.advice.server.rows import Pressure
from advisor.advice.server.slowdown import find_slowdown
from advisor.model.advice import DAY_SECONDS
from tests.advice.server_rows import ROW_SECONDS, make_pods, make_row, make_table


def take(seconds, parallel, **fields):
    return make_pods(parallel, parallel / seconds, **fields)


CALM = make_row(take(0.1, parallel=0.5), workers=10, pressure=Pressure.CALM)
SLOW = take(3.0, parallel=10)


@pytest.mark.parametrize(
    ("history", "quick_seconds"),
    [
        pytest.param([CALM, SLOW], 0.1, id="thirty times slower"),
        pytest.param([CALM, take(1.0, parallel=10)], None, id="ten Pods may queue for one seat"),
        pytest.param([take(0.4, parallel=10), take(1.0, parallel=10)], 0.4, id="as many Pods were quicker"),
        pytest.param([take(0.6, parallel=10), take(1.0, parallel=10)], None, id="but not by far"),
        pytest.param([take(0.1, parallel=1), take(0.5, parallel=1)], 0.1, id="one worker never queues"),
        pytest.param([CALM, take(0.4, parallel=10), SLOW], 0.4, id="the last quick Pods count"),
        pytest.param([take(0.4, parallel=10), SLOW, take(3.0, parallel=32)], 0.4, id="more workers end no fault"),
        pytest.param([CALM, SLOW, CALM], None, id="it is over"),
        pytest.param([SLOW, SLOW], None, id="it has always been slow"),
        pytest.param([CALM, replace(SLOW, is_distorted=True)], None, id="the operator's own limits"),
        pytest.param([CALM, replace(SLOW, failed_count=100)], None, id="pauses before retries"),
        pytest.param([take(0.1, parallel=10, failed_count=900), SLOW], None, id="quick rejections"),
        pytest.param([], None, id="no Pods"),
    ],
)
def test_slowdown_is_found_only_beyond_any_queue(history, quick_seconds):
    slowdown = find_slowdown(make_table(*history).rows)
    assert (slowdown and slowdown.quick_seconds) == pytest.approx(quick_seconds)


def test_slowdown_says_when_the_pods_were_last_quick():
    slowdown = find_slowdown(make_table(CALM, CALM, SLOW).rows)
    assert (slowdown.quick_until, slowdown.time, slowdown.seconds) == (2 * ROW_SECONDS, 3 * ROW_SECONDS, 3.0)


def test_server_that_has_been_slow_for_a_day_is_the_usual_one():
    assert find_slowdown(make_table(CALM, SLOW, pause_seconds=DAY_SECONDS).rows) is None


@given(st.integers(1, 32), st.floats(0.02, 2.0), st.lists(st.integers(1, 64), min_size=2, max_size=5))
def test_no_number_of_workers_makes_an_unchanged_server_look_slowed(seats, seconds, workers):
    history = [make_pods(count, min(count, seats) / seconds) for count in workers]
    assert find_slowdown(make_table(*history).rows) is None
