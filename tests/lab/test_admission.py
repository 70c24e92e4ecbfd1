from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest

from lab.admission import ReviewQueue, limit_admission
from lab.api_only import API_ONLY
from lab.binaries import toolbox
from lab.scenario import PriorityLevel, Webhook
from lab.side_effects import create_trial_pod, sum_series, watch_side_effects


def test_reviews_queue_and_those_that_time_out_take_no_slot():
    queue = ReviewQueue(Webhook(seconds_per_pod=2, at_a_time=2, timeout_seconds=5))
    assert [queue.reserve(100) for _ in range(7)] == [2, 2, 4, 4, 6, 6, 6]
    assert queue.reserve(104) == 2


def test_series_are_summed_by_name_and_labels():
    text = '# TYPE a counter\na{x="1",y="1"} 2\na{x="2",y="1"} 3\na_sum{x="1"} 9\n'
    assert (sum_series(text, "a"), sum_series(text, "a", x="1"), sum_series(text, "b")) == (5, 2, 0)


@pytest.mark.release
@pytest.mark.timeout(300)
@pytest.mark.skipif(bool(toolbox().missing(API_ONLY)), reason="the lab is not built; make lab-build")
@pytest.mark.parametrize(
    ("webhook", "level"),
    [
        (Webhook(seconds_per_pod=0.7, at_a_time=1, timeout_seconds=2), None),
        (Webhook(seconds_per_pod=1, at_a_time=64), PriorityLevel(seats=2, queue_length=1)),
    ],
)
def test_counts_of_the_api_server_equal_the_refusals_of_a_service_account(plane, webhook, level):
    with (
        limit_admission(plane.cluster, webhook, level),
        watch_side_effects(plane, None) as effects,
        closing(plane.connect_bystander()) as client,
        ThreadPoolExecutor(8) as pool,
    ):
        refusals = list(pool.map(create_trial_pod, [client] * 8)).count(False)
    assert 0 < refusals < 8
    assert (effects.webhook_timeouts, effects.flow_rejections) == ((0, refusals) if level else (refusals, 0))
