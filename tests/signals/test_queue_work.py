"""The work that metrics show, against a first-in-first-out queue whose true work is known."""

from collections import deque
from dataclasses import replace

import pytest

from advisor.model.signal import Window
from advisor.model.worker_time import WorkerTime
from advisor.signals.requests.queue_work import count_starved_keys, estimate_work
from tests.signals.builders import controller, histogram, observations

CREATION_SECONDS = 3.0
STATUS_SECONDS = 0.125
"""A power of two, so that sums of times are exact. It is also the step of the clock."""
SCRAPE_SECONDS = 15.0


def scrape_one_worker(arrivals, until):
    """Return the scrapes of one worker, and the time at which its queue was last not empty.

    `arrivals` has the seconds of work that each arriving key needs, by the time. A creation comes back for its status.
    """
    waiting, totals, rows = deque(), dict.fromkeys(("adds", "gets", "done", "work", "statuses"), 0.0), {}
    running_seconds = ends_at = last_waiting_at = 0.0
    for step in range(round(until / STATUS_SECONDS) + 1):
        now = step * STATUS_SECONDS
        new_keys = list(arrivals.get(now, ()))
        if running_seconds and now >= ends_at:
            totals["done"] += 1
            totals["work"] += running_seconds
            totals["statuses"] += running_seconds == STATUS_SECONDS
            if running_seconds == CREATION_SECONDS:
                new_keys.append(STATUS_SECONDS)
            running_seconds = 0.0
        waiting += new_keys
        totals["adds"] += len(new_keys)
        if waiting and not running_seconds:
            running_seconds = waiting.popleft()
            ends_at = now + running_seconds
            totals["gets"] += 1
        if waiting:
            last_waiting_at = now
        if now % SCRAPE_SECONDS == 0:
            rows[now] = {**totals, "depth": len(waiting), "active": bool(running_seconds), "workers": 1}
    return rows, last_waiting_at


def make_series(rows, name="raycluster", *, has_buckets=True):
    def read(column):
        return {time: row[column] for time, row in rows.items()}

    columns = {column: list(read(column).values()) for column in rows[0.0] if column != "statuses"}
    found = controller(name, list(rows), given=columns)
    if has_buckets:
        none = dict.fromkeys(rows, 0.0)
        bounds = {
            "0.1": none,
            "0.15": read("statuses"),
            "2.5": read("statuses"),
            "3": read("done"),
            "+Inf": read("done"),
        }
        metric = "controller_runtime_reconcile_time_seconds"
        found += histogram(metric, {"controller": name}, total=read("work"), count=read("done"), bounds=bounds)
    return found


def estimate(found, window, time=None):
    return estimate_work(observations(found).select_series(), window, time)


@pytest.mark.parametrize("now", [105.0, 180.0, 300.0])
def test_burst_drains_although_its_queue_stays_equally_long(now):
    rows, true_end = scrape_one_worker({15.0: [CREATION_SECONDS] * 120}, 600.0)
    work = estimate(make_series(rows), Window(15.0, now))
    assert work.waiting_count >= 119
    assert work.clearing_seconds == pytest.approx(true_end - now, rel=0.3)  # a bucket hides the exact time


def observe_burst_beside_initial_list(get_initial_keys, waiting_at_restart=0):
    """Return the series of a burst of 120 RayClusters at second 15, in a process that started five seconds earlier."""
    rows, _ = scrape_one_worker({15.0: [CREATION_SECONDS] * 120}, 180.0)
    rows = {time: row | {"initial": get_initial_keys(time) if time else 0} for time, row in rows.items()}
    rows[0.0]["depth"] = waiting_at_restart
    return replace(observations(make_series(rows)).select_series(), starts=(10.0,))


@pytest.mark.parametrize(
    ("waiting_at_restart", "long_count"),
    [pytest.param(0, 0, id="nothing waited at the restart"), pytest.param(50, 50, id="50 objects waited")],
)
def test_overtaken_keys_are_little_work_unless_they_waited_at_the_restart(waiting_at_restart, long_count):
    window = Window(15.0, 180.0)
    burst_alone = estimate_work(observe_burst_beside_initial_list(lambda _: 0), window)
    work = estimate_work(observe_burst_beside_initial_list(lambda _: 200, waiting_at_restart), window)
    assert work.waiting_count == burst_alone.waiting_count + 200
    assert work.waiting[0].objects == pytest.approx(burst_alone.waiting[0].objects + long_count)


def test_initial_list_that_is_being_served_is_priced_by_the_reconciles_that_are_seen():
    work = estimate_work(observe_burst_beside_initial_list(lambda time: 380 - time), Window(15.0, 180.0))
    assert work.waiting[0].objects > 200


@pytest.mark.parametrize("now", [90.0, 300.0, 600.0])
@pytest.mark.parametrize("has_buckets", [True, False])
def test_stream_that_needs_more_than_the_worker_has_no_end(has_buckets, now):
    rows, _ = scrape_one_worker({2.0 * number: [CREATION_SECONDS] for number in range(300)}, 600.0)
    work = estimate(make_series(rows, has_buckets=has_buckets), Window(max(0.0, now - 300.0), now))
    assert work.clearing_seconds is None
    assert work.arriving_workers > work.serving_workers


@pytest.mark.parametrize(("job_count", "expected"), [(0, "raycluster"), (200, "rayjob")])
def test_work_is_that_of_the_named_controller_only_while_keys_wait_for_it(job_count, expected):
    clusters, _ = scrape_one_worker({15.0: [CREATION_SECONDS] * 300}, 120.0)
    jobs, _ = scrape_one_worker({15.0: [1.0] * job_count}, 120.0)
    found = [*make_series(clusters), *make_series(jobs, "rayjob")]
    time = WorkerTime(controller="rayjob", workers=1.0, busy_workers=1.0)
    assert estimate(found, Window(15.0, 120.0), time).controller == expected


@pytest.mark.parametrize(
    ("initial_keys", "new_keys", "expected"),
    [
        pytest.param([55, 55, 55, 55], 20, 55, id="none is served"),
        pytest.param([55, 55, 58, 58], 20, 55, id="polls join the list"),
        pytest.param([55, 52, 48, 44], 20, 44, id="events raise a fifth"),
        pytest.param([55, 50, 45, 43], 20, 0, id="the list drains"),
        pytest.param([55, 0, 0, 55], 20, 0, id="two waves of polls"),
        pytest.param([55, 55, 55, 55], 0, 0, id="nothing overtakes it"),
    ],
)
def test_keys_starve_if_they_stay_in_the_initial_list_while_newer_keys_queue(initial_keys, new_keys, expected):
    times = [30.0, 60.0, 90.0, 120.0]
    found = controller("raycluster", times, initial=initial_keys, depth=[new_keys] * 4, active=[1] * 4)
    series = observations(found).select_series()
    assert count_starved_keys(series.pod_controller, started_at=0.0, now=120.0) == expected
