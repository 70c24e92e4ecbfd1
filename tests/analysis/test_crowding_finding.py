"""The advisor finds a webhook that is full at the peaks of a load, but not one that is merely slow for a while."""

from random import Random

import pytest

from advisor.analysis.crowding_finding import find_crowding
from tests.signals.client_requests import PAUSE_SECONDS, Interval, observe_client

SEAT_COUNT = 4
JUDGING_SECONDS = 1.5
FULL_COUNT = round(SEAT_COUNT * PAUSE_SECONDS / JUDGING_SECONDS)
USUAL = Interval(24, JUDGING_SECONDS)
PEAK = Interval(FULL_COUNT, 2.0 * JUDGING_SECONDS)


def find(peak=PEAK, usual=USUAL, peak_count=3, last=()):
    """Return the crowding in a load whose peaks are two minutes apart, and which ends with the ``last`` intervals."""
    return find_crowding(observe_client([*[usual] * 7, peak] * peak_count + list(last)))


def test_peaks_show_how_many_pods_the_webhook_judges_at_a_time():
    crowding = find(last=[USUAL])
    assert crowding.slow.per_second * crowding.quick.seconds == pytest.approx(SEAT_COUNT)
    assert crowding.slow.parallel == pytest.approx(2 * SEAT_COUNT)


def test_worst_peak_is_returned_with_its_time():
    crowding = find(last=[USUAL, PEAK._replace(pod_seconds=3.5), USUAL])
    assert (crowding.slow.seconds, crowding.time) == (3.5, 26 * PAUSE_SECONDS)


def test_pods_that_time_out_at_a_peak_are_not_served():
    crowding = find(PEAK._replace(pod_count=FULL_COUNT + 8, failed_count=8))
    assert crowding.slow.per_second * crowding.quick.seconds == pytest.approx(SEAT_COUNT)


@pytest.mark.parametrize(
    "load",
    [
        pytest.param({"peak": PEAK._replace(pod_seconds=JUDGING_SECONDS)}, id="the webhook has room"),
        pytest.param({"peak": PEAK._replace(pod_seconds=1.4 * JUDGING_SECONDS)}, id="the queue is short"),
        pytest.param({"peak_count": 2}, id="two peaks may be chance"),
        pytest.param({"peak": PEAK._replace(pod_count=USUAL.pod_count)}, id="slow at the usual rate"),
        pytest.param({"last": [Interval(2 * FULL_COUNT, JUDGING_SECONDS)]}, id="twice as many got through quickly"),
        pytest.param({"usual": Interval(5, JUDGING_SECONDS)}, id="the few quick Pods may be of another kind"),
        pytest.param({"last": [Interval(FULL_COUNT, 3.5, update_seconds=1.9, other_count=0)]}, id="updates were slow"),
        pytest.param({"usual": Interval(6, 1.0), "peak": Interval(10, 1.5)}, id="one Pod at a time"),
        pytest.param({"peak": USUAL, "last": [PEAK] * 8}, id="slower for good while the load grows"),
        pytest.param({"last": [USUAL] * 40}, id="the peaks are over ten minutes old"),
    ],
)
def test_other_slow_pods_are_no_crowding(load):
    assert find(**load) is None


def test_webhook_whose_time_varies_by_itself_is_hardly_ever_taken_for_a_full_one():
    random = Random(7)

    def draw_ten_minutes():
        return [Interval(random.randint(15, 45), random.choice((1.2, 1.2, 1.2, 1.3, 2.5))) for _ in range(40)]

    found = [find_crowding(observe_client(draw_ten_minutes())) for _ in range(100)]
    assert sum(crowding is not None for crowding in found) <= 1
