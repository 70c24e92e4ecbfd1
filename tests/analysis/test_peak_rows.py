"""The advisor finds a webhook that is full at the peaks of a load, but not one that is merely slow for a while."""

from random import Random

import pytest

from advisor import Options
from advisor.advice.server.capacity import find_capacity
from advisor.advice.server.table import EMPTY_TABLE, add_rows
from advisor.analysis.server_rows import RowReader
from tests.signals.client_requests import PAUSE_SECONDS, Interval, observe_client

SEAT_COUNT = 4
JUDGING_SECONDS = 1.5
FULL_COUNT = round(SEAT_COUNT * PAUSE_SECONDS / JUDGING_SECONDS)
USUAL = Interval(24, JUDGING_SECONDS)
PEAK = Interval(FULL_COUNT, 2.0 * JUDGING_SECONDS)


def measure_capacity(intervals):
    rows = RowReader(observe_client(intervals), Options()).list_new_rows(EMPTY_TABLE)
    return find_capacity(add_rows(EMPTY_TABLE, rows, now=0.0).rows, max_write_seconds=1.0)


def find(peak=PEAK, usual=USUAL, peak_count=3, last=()):
    """Return the capacity in a load whose peaks are two minutes apart, and which ends with the ``last`` intervals."""
    return measure_capacity([*[usual] * 7, peak] * peak_count + list(last))


def test_peaks_show_how_many_pods_the_webhook_judges_at_a_time():
    capacity = find(last=[USUAL])
    assert capacity.served_writes == pytest.approx(SEAT_COUNT, rel=0.02)
    assert capacity.after.parallel == pytest.approx(2 * SEAT_COUNT, rel=0.02)


def test_worst_peak_is_returned_with_its_time():
    capacity = find(last=[USUAL, PEAK._replace(pod_seconds=3.5), USUAL])
    assert (capacity.after.seconds, capacity.time) == (pytest.approx(3.5, rel=0.01), 26 * PAUSE_SECONDS)


def test_pods_that_time_out_at_a_peak_are_not_served():
    capacity = find(PEAK._replace(pod_count=FULL_COUNT + 8, failed_count=8))
    assert round(capacity.served_writes) == SEAT_COUNT


@pytest.mark.parametrize(
    "load",
    [
        pytest.param({"peak": PEAK._replace(pod_seconds=JUDGING_SECONDS)}, id="the webhook has room"),
        pytest.param({"peak": PEAK._replace(pod_seconds=1.4 * JUDGING_SECONDS)}, id="the queue is short"),
        pytest.param({"peak_count": 2}, id="two peaks may be chance"),
        pytest.param({"peak": PEAK._replace(pod_count=USUAL.pod_count)}, id="slow at the usual rate"),
        pytest.param({"last": [Interval(2 * FULL_COUNT, JUDGING_SECONDS)]}, id="twice as many got through quickly"),
        pytest.param({"usual": Interval(5, JUDGING_SECONDS)}, id="the few quick Pods may be of another kind"),
        pytest.param({"peak": PEAK._replace(update_seconds=1.9, other_count=0)}, id="updates were slow"),
        pytest.param({"usual": Interval(6, 1.0), "peak": Interval(10, 1.5)}, id="one Pod at a time"),
        pytest.param({"peak": USUAL, "last": [PEAK] * 8}, id="slower for good while the load grows"),
    ],
)
def test_other_slow_pods_are_no_capacity(load):
    assert find(**load) is None


@pytest.mark.long
def test_webhook_whose_time_varies_by_itself_is_hardly_ever_taken_for_a_full_one():
    random = Random(7)

    def draw_ten_minutes():
        return [Interval(random.randint(15, 45), random.choice((1.2, 1.2, 1.2, 1.3, 2.5))) for _ in range(40)]

    found = [measure_capacity(draw_ten_minutes()) for _ in range(100)]
    assert sum(capacity is not None for capacity in found) <= 1


@pytest.mark.parametrize("failed_share", [0.01, 0.04, 0.12])
@pytest.mark.long
def test_calls_that_time_out_at_random_are_hardly_ever_taken_for_an_overload(failed_share):
    random = Random(7)

    def draw_interval():
        count = random.randint(8, 40)
        failed_count = sum(random.random() < failed_share for _ in range(count))
        return Interval(count, 1.2 + 1.8 * failed_count / count, failed_count=failed_count)

    found = [measure_capacity([draw_interval() for _ in range(40)]) for _ in range(40)]
    assert sum(capacity is not None for capacity in found) <= 2
