"""The time and the parallelism of a burst's creations."""

from itertools import accumulate

import pytest

from advisor.model.advice import Writes
from tests.signals.builders import controller, every, histogram, observations, requests

PAUSE_SECONDS = 5.0


def measure(*intervals):
    """Each interval has the creations that succeeded, those that timed out, and the mean seconds of all."""

    def add_up(values):
        return every(PAUSE_SECONDS, 0, *accumulate(values))

    created = add_up(count for count, _, _ in intervals)
    durations = histogram(
        "rest_client_request_duration_seconds",
        {"verb": "POST"},
        total=add_up((count + failed) * seconds for count, failed, seconds in intervals),
        count=add_up(count + failed for count, failed, _ in intervals),
    )
    answers = requests("201", "POST", created), requests("500", "POST", add_up(failed for _, failed, _ in intervals))
    workers = controller(times=list(created), workers=[16] * len(created))
    return observations([*workers, *answers, *durations]).activity.measure_writes(list(created))


def test_quiet_ends_of_a_burst_do_not_count():
    writes = measure((5, 0, 0.1), (100, 0, 0.4), (5, 0, 0.1))
    assert writes == Writes(parallel=8.0, seconds=0.4, count=110, is_blurred=True)


def test_last_part_of_a_burst_does_not_stand_for_its_rate():
    writes = measure((60, 0, 0.25), (10, 0, 0.5), (65, 0, 0.6))
    assert (writes.seconds, writes.parallel) == (0.5, 6.5)


def test_writes_that_time_out_are_under_way_too_but_do_not_get_through():
    writes = measure((80, 20, 0.5))
    assert (writes.parallel, writes.per_second) == (10.0, pytest.approx(80 / PAUSE_SECONDS))


@pytest.mark.parametrize(
    ("counts", "is_blurred"), [((50, 50), True), ((30, 60, 30), False), ((29, 60, 30), True), ((60, 20, 40), True)]
)
def test_burst_is_blurred_unless_its_busiest_interval_lies_inside_it(counts, is_blurred):
    assert measure(*((count, 0, 0.4) for count in counts)).is_blurred is is_blurred


def test_a_few_creations_show_nothing():
    assert measure((5, 0, 0.1), (5, 0, 0.1)) is None
