"""What scrapes show: whether the operator is down, fails to write, or is behind."""

import math

from advisor.delay.health import Health, Queue, Scrape
from tests.delay.tables import cases

KIND = "RayCluster"
HANDED_OUT = "workqueue_queue_duration_seconds_count"
LABELS = {"controller": "raycluster"}


def scrape(time, writes=0, reads=0, changes=0, **queue):
    return Scrape(time, {"raycluster": Queue(**{"handed_out": 7} | queue)}, writes, reads, changes)


def standby(time):
    return Scrape(time, {}, 0, 0, 0)


def watch(*scrapes):
    health = Health()
    for added in scrapes:
        health.add(added)
    return health


@cases(
    ("method", "code", "counts"),
    {
        "server error": ("POST", "503", (6, 0, 0)),
        "throttled": ("PUT", "429", (6, 0, 0)),
        "no answer": ("DELETE", "<error>", (6, 0, 0)),
        "success": ("PUT", "200", (0, 0, 0)),
        "invalid": ("PUT", "431", (0, 0, 0)),
        "failed read": ("GET", "500", (0, 0, 0)),
        "forbidden read": ("GET", "403", (0, 6, 0)),
        "forbidden update": ("PUT", "401", (0, 0, 6)),
        "forbidden deletion": ("DELETE", "403", (0, 0, 6)),
        "forbidden creation": ("POST", "403", (0, 0, 0)),
    },
)
def test_api_requests_are_counted_by_method_and_status(method, code, counts):
    found = Scrape.from_samples(0, [("rest_client_requests_total", {"method": method, "code": code}, 3)] * 2)
    assert (found.failed_writes, found.forbidden_reads, found.forbidden_changes) == counts


def test_queue_adds_up_its_valid_samples_and_knows_those_of_low_priority():
    low = LABELS | {"priority": "-100"}
    samples = [("workqueue_depth", LABELS | {"priority": "0"}, value) for value in (2, 0.5, -0.25, math.inf, math.nan)]
    samples += [("workqueue_depth", low, 3), (HANDED_OUT, low, 7), ("workqueue_depth", {"name": "rayjob"}, 0)]
    samples += [("workqueue_longest_running_processor_seconds", low, 4)]
    assert Scrape.from_samples(0, samples).queues == {
        "raycluster": Queue(5.5, 4, 3, 7, 0),
        "rayjob": Queue(0, 0, 0, 0, 0),
    }


def test_replica_that_has_handed_out_no_key_has_no_queues():
    assert not Scrape.from_samples(0, [("workqueue_depth", LABELS, 5)]).queues


@cases(
    ("wait_seconds", "mean_seconds", "running_seconds", "drained_at", "is_behind"),
    {
        "empty": (0, 0, 0, 150 - 4, False),
        "short queue": (2, 0, 0, 150 - 4 - 2 * 2, False),
        "almost behind": (3.5, 0, 0, 150 - 4 - 2 * 3.5, False),
        "behind": (5, 0, 0, 150 - 4 - 2 * 5, True),
        "short mean": (0, 3.5, 0, 150 - 4 - 2 * 3.5, False),
        "long mean": (0, 4, 0, 150 - 4 - 2 * 4, True),
        "short reconcile": (1, 0, 2, 150 - 2 - 4 - 2 * 1, False),
        "long reconcile": (0, 0, 4, 150 - 4 - 4, True),
        "mean and reconcile": (0, 3, 2, 150 - 2 - 4 - 2 * 3, False),
        "first keys still wait": (60, 0, 0, -math.inf, True),
    },
)
def test_steady_queue_is_behind_from_four_seconds_and_has_drained_two_waits_earlier(
    wait_seconds, mean_seconds, running_seconds, drained_at, is_behind
):
    queue = {"depth": 8 * wait_seconds, "longest_running_seconds": running_seconds}
    health = watch(
        *(
            scrape(time, handed_out=8 * time, waited_seconds=8 * time * mean_seconds, **queue)
            for time in range(102, 151, 8)
        )
    )
    assert health.get_drained_at(KIND) == drained_at
    assert health.shows_trouble(KIND, 150) == is_behind
    assert not health.shows_trouble("RayJob", 150)
    assert health.get_drained_at("RayJob") == -math.inf


@cases(("time", "is_behind"), {"too early": (103.5, False), "four seconds": (104, True)})
def test_stuck_key_counts_only_from_the_first_scrape(time, is_behind):
    assert watch(scrape(100, depth=1), scrape(time, depth=1)).shows_trouble(KIND, time) == is_behind


def test_key_that_has_left_the_queue_is_served_whatever_the_count_says():
    health = watch(scrape(100, depth=50), scrape(110), scrape(120))
    assert (health.get_drained_at(KIND), health.shows_trouble(KIND, 120)) == (116, False)


@cases(
    ("before", "after", "is_behind"),
    {
        "others wait throughout": ((20, 10), (20, 9), True),
        "none of them was served": ((10, 10), (10, 10), True),
        "they drain": ((10, 10), (9, 9), False),
        "they grow": ((9, 9), (10, 10), False),
        "others came later": ((10, 10), (20, 9), False),
        "they came later": ((20, 0), (20, 10), False),
        "they are gone": ((20, 10), (20, 0), False),
    },
)
def test_keys_that_overtake_those_of_low_priority_are_no_progress(before, after, is_behind):
    first = scrape(100, depth=before[0], low_priority_depth=before[1])
    second = scrape(110, depth=after[0], low_priority_depth=after[1], handed_out=107)
    assert watch(first, second).shows_trouble(KIND, 110) == is_behind


@cases(
    ("scrapes", "now", "since"),
    {
        "no scrape": ([], 100, None),
        "three assumed intervals": ([scrape(100)], 190, 100),
        "more than three assumed intervals": ([scrape(100)], 190.5, None),
        "three intervals": ([scrape(100), scrape(110)], 140, 100),
        "more than three intervals": ([scrape(100), scrape(110)], 140.5, None),
        "standby": ([scrape(100), standby(110)], 110, None),
        "new leader": ([standby(100), scrape(110)], 110, 110),
        "counter reset": ([scrape(100), scrape(110, handed_out=6)], 110, 110),
        "counter rises": ([scrape(100), scrape(110, handed_out=8)], 110, 100),
        "gap": ([scrape(100), scrape(500)], 500, 100),
        "repeated time": ([scrape(100), standby(100)], 100, 100),
        "earlier time": ([scrape(100), standby(90)], 100, 100),
    },
)
def test_process_works_from_its_first_scrape_until_three_intervals_are_silent(scrapes, now, since):
    health = watch(*scrapes)
    assert health.get_working_since(now) == since
    assert health.shows_trouble(KIND, now) == (since is None)


@cases(
    ("later", "failed_at"),
    {
        "new failed write": ([scrape(110, 3, 2, 2), scrape(120, 3, 2, 2)], 110),
        "counters reset": ([scrape(110, 1, 1, 3)], -math.inf),
        "only changes refused": ([scrape(110, 2, 2, 3)], -math.inf),
        "only reads refused": ([scrape(110, 2, 3, 2)], -math.inf),
        "fewer changes refused": ([scrape(110, 2, 3, 1)], -math.inf),
        "both refused": ([scrape(110, 2, 3, 3)], 110),
        "a minute apart": ([scrape(110, 2, 3, 2), scrape(170, 2, 3, 3)], 170),
        "further apart": ([scrape(110, 2, 3, 2), scrape(170.5, 2, 3, 3)], -math.inf),
    },
)
def test_refused_change_is_a_failure_only_within_a_minute_of_a_refused_read(later, failed_at):
    assert watch(scrape(100, 2, 2, 2), *later).failed_at == failed_at


@cases(
    ("scrapes", "since", "has_kept_up"),
    {
        "covered": ([scrape(110), scrape(140)], 100.5, True),
        "from the first scrape": ([scrape(110), scrape(140)], 100, False),
        "before the first scrape": ([scrape(110), scrape(140)], 99, False),
        "gap": ([scrape(105), scrape(140)], 101, False),
        "restart": ([scrape(120), scrape(140, handed_out=1)], 101, False),
        "down now": ([scrape(105)], 101, False),
        "failed before": ([scrape(120, 1), scrape(140, 1)], 120.5, True),
        "failed at the begin": ([scrape(120, 1), scrape(140, 1)], 120, False),
        "slow meanwhile": ([scrape(120, longest_running_seconds=5), scrape(140)], 110, False),
    },
)
def test_operator_has_kept_up_if_unbroken_scrapes_show_no_trouble(scrapes, since, has_kept_up):
    health = watch(scrape(100), *scrapes)
    assert health.has_kept_up(KIND, since, 140) == has_kept_up
    assert not health.has_kept_up("RayJob", since, 140)
