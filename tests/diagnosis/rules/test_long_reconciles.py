"""The limits that tell long reconciles at work from those that hang."""

from advisor.diagnosis.causes import long_reconciles
from tests.diagnosis.rules.tables import judge_controller, key, table, verb

UNFINISHED = {"reconciles_per_second": 0.0, "busy_workers_mean": 4.0}
HELD = {
    "busy_workers_mean": 4.0,
    "backlog_peak": 1.0,
    "longest_running_seconds": 15.0,
    "post_requests_per_second": 32.0,
    "request_seconds_mean": 0.5,
}


@table(
    "figures, stuck",
    {
        "nothing known": ({}, 4.0),
        "half create": ({"post_requests_per_second": 4.0, "request_seconds_mean": 0.5}, 4.0),
        "more than half create": ({"post_requests_per_second": 4.2, "request_seconds_mean": 0.5}, 0.0),
        "inferred time": ({"post_requests_per_second": 4.2, "inferred_write_seconds_mean": 0.5}, 0.0),
        "unknown time": ({"post_requests_per_second": 40.0}, 4.0),
        "unknown rate": ({"request_seconds_mean": 9.0}, 4.0),
        "caller of other services": (
            {"name": "rayjob", "post_requests_per_second": 40.0, "request_seconds_mean": 0.5},
            4.0,
        ),
        "one caller hangs": ({"name": "rayjob", "busy_workers_mean": 1.0}, 1.0),
        "creations and deletions": ({"verbs": (verb("POST", 3.0, 0.5), verb("DELETE", 3.0, 0.2))}, 0.0),
        "few creations and many updates": ({"verbs": (verb("POST", 3.0, 0.5), verb("PUT", 30.0, 0.5))}, 4.0),
        "verb without a time": ({"verbs": (verb("POST", 5.0, None),), "request_seconds_mean": 0.5}, 0.0),
        "verb without a rate": ({"verbs": (verb("POST", None, 9.0),)}, 4.0),
        "log shows most": ({"keys": (key(pods_created=11, busy_seconds=201.0),)}, 0.0),
        "log shows half": ({"keys": (key(pods_created=11, busy_seconds=200.0),)}, 4.0),
        "as many pods as reconciles": ({"keys": (key(pods_created=10, busy_seconds=400.0),)}, 4.0),
        "log of a later controller": ({"keys": (key(controller="rayjob", pods_created=11, busy_seconds=400.0),)}, 4.0),
        "log of an earlier controller": ({"name": "rayjob", "keys": (key(pods_created=11, busy_seconds=400.0),)}, 4.0),
    },
)
def test_workers_are_stuck_unless_more_than_half_of_them_write(figures, stuck):
    assert judge_controller(long_reconciles.count_stuck_workers, UNFINISHED | figures) == stuck


@table(
    "figures, expected",
    {
        "thirty requests": ({}, True),
        "fewer requests": ({"longest_running_seconds": 14.9}, False),
        "five seconds": ({"longest_running_seconds": 5.0, "request_seconds_mean": 0.1}, True),
        "less than five seconds": ({"longest_running_seconds": 4.9, "request_seconds_mean": 0.1}, False),
        "half of the wait": ({"oldest_wait_seconds_peak": 30.0}, True),
        "less than half of the wait": ({"oldest_wait_seconds_peak": 31.0}, False),
        "no backlog": ({"backlog_peak": 0.0}, False),
        "keys wait for themselves": ({"blocked_ratio": 0.5}, False),
        "keys seldom wait for themselves": ({"blocked_ratio": 0.49}, True),
        "workers hang": ({"post_requests_per_second": 1.0}, False),
    },
)
def test_workers_are_held_by_long_writing_reconciles_for_which_others_queue(figures, expected):
    assert judge_controller(long_reconciles.are_workers_held, HELD | figures) is expected
