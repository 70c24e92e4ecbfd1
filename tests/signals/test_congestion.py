from array import array
from itertools import accumulate

import pytest

from advisor.model.inputs.source_data import Series
from advisor.model.signal import Window
from advisor.signals.metrics.congestion import measure_queueing_seconds
from advisor.signals.samples.curves import Curve

QUIET = [(1, 0.04)] * 3


def counter(increases):
    totals = array("d", accumulate(increases, initial=0.0))
    return [Curve(Series("counter", {}, array("d", range(len(totals))), totals))]


def measure(puts, posts=None, limiter_seconds=0.0, window=None):
    """Each interval is one second, with a number of requests and their mean time."""
    verbs = {"PUT": puts, "POST": posts or [(0, 0.0)] * len(puts)}
    durations = {verb: counter(count * seconds for count, seconds in rows) for verb, rows in verbs.items()}
    counts = {verb: counter(count for count, _ in rows) for verb, rows in verbs.items()}
    waits = {"PUT": counter(count * limiter_seconds * (count > 1) for count, _ in puts)}
    return measure_queueing_seconds(durations, waits, counts, window or Window(0.0, float(len(puts))))


def test_time_that_grows_with_requests_in_flight_is_queueing():
    assert measure([*QUIET, (40, 0.24), (40, 0.24)]) == pytest.approx(0.2)


def test_constant_latency_is_no_queueing():
    assert measure([(1, 0.6)] * 3 + [(20, 0.6)] * 2) == pytest.approx(0.0)


def test_slow_admission_of_pods_is_no_queueing():
    assert measure([*QUIET, (10, 0.04)], posts=[(0, 0.0)] * 3 + [(50, 0.3)]) == pytest.approx(0.0)


def test_limiter_wait_is_no_queueing():
    assert measure([*QUIET, (100, 0.54)], limiter_seconds=0.5) == pytest.approx(0.0)


@pytest.mark.parametrize("puts", [QUIET, [(40, 0.24)] * 3, [(1, 0.04), (0, 0.0), (40, 0.24)], [*QUIET, (25, 0.1)]])
def test_queueing_is_unknown_without_both_quiet_and_busy_times(puts):
    assert measure(puts) is None


def test_quiet_times_count_around_the_window_but_not_far_from_it():
    puts = [*QUIET, *[(40, 0.24)] * 40]
    assert measure(puts, window=Window(3.0, 10.0)) == pytest.approx(0.2)
    assert measure(puts, window=Window(35.0, 40.0)) is None


def test_queueing_is_unknown_without_request_times():
    assert measure_queueing_seconds({}, {}, {}, Window(0.0, 10.0)) is None
