"""The limits by which one object counts as hot, and as the whole problem."""

from msgspec.structs import replace

from advisor.diagnosis.causes import hot_keys
from tests.diagnosis.rules.tables import key, sparse_case, table

BLOCKED = {"blocked_ratio": 0.5, "busy_workers_mean": 1.5, "longest_running_seconds": 5.0}
WAITING = {"backlog_peak": 1.0, "queue_wait_seconds_mean": 1.0, "waiting_key_seconds": 10.0}
HOT = {"keys": (key(hot_share=0.9),)}


@table(
    "figures, expected",
    {
        "blocked at all limits": (BLOCKED, True),
        "seldom blocked": (BLOCKED | {"blocked_ratio": 0.49}, False),
        "more busy workers": (BLOCKED | {"busy_workers_mean": 1.6}, False),
        "unknown busy workers": (BLOCKED | {"busy_workers_mean": None}, True),
        "short reconcile": (BLOCKED | {"longest_running_seconds": 4.9}, False),
        "log without a hot key": (BLOCKED | {"keys": (key(),)}, False),
        "hot key": (HOT, True),
        "others wait": (HOT | WAITING, False),
        "others wait briefly": (HOT | WAITING | {"queue_wait_seconds_mean": 0.9}, True),
        "no backlog": (HOT | WAITING | {"backlog_peak": 0.0}, True),
        "keys wait for themselves": (HOT | WAITING | {"blocked_ratio": 0.5}, True),
    },
)
def test_one_key_decides_if_it_is_hot_or_blocked_and_no_others_wait(figures, expected):
    assert hot_keys.one_key_decides(sparse_case(**figures)) is expected


@table(
    "keys, scrapes, name",
    {
        "no keys": ((), None, None),
        "hot at the limit": ((key(hot_share=0.5),), 50, "a"),
        "followed and not hot": ((key(hot_share=0.49, busy_share=0.9),), 50, None),
        "most hot reconciles": ((key(hot_share=0.9), key("b", hot_share=0.6, hot_reconciles=1)), 50, "b"),
        "unnamed beside samples": ((key("", busy_share=0.5),), 50, ""),
        "most of the total": ((key(busy_share=0.6), key("b")), None, "a"),
        "less than half of the total": ((key(busy_share=0.49),), None, None),
        "five a second": ((key(reconciles=500),), None, "a"),
        "six a second": ((key(reconciles=600),), None, "a"),
        "fewer a second": ((key(reconciles=499),), None, None),
        "half of the lines": ((key(reconciles=50, busy_seconds=0.0),), None, "a"),
        "fewer lines": ((key(reconciles=49, busy_seconds=0.0, busy_share=0.9),), None, None),
        "unnamed without durations": ((key("", reconciles=90, busy_seconds=0.0),), None, None),
    },
)
def test_key_is_hot_from_half_of_the_load_or_five_reconciles_a_second(keys, scrapes, name):
    hot_key = hot_keys.find_hot_key(sparse_case(keys=keys, scrapes=scrapes, reconciles=100.0))
    assert (hot_key and hot_key.name) == name


@table(
    "changed, seconds, rate",
    {
        "two minutes of an hour": ({}, 3600.0, 10.0),
        "spread over a minute": ({"last": 3.0}, 3600.0, 20.0),
        "spread over a short episode": ({"last": 3.0}, 30.0, 40.0),
        "unknown start": ({"since": None}, 3600.0, 0.5),
        "unknown end": ({"last": None}, 3600.0, 0.5),
        "no hot reconciles": ({"hot_reconciles": None}, 3600.0, 0.0),
        "pods explain all": ({"pods_created": 90}, 3600.0, 0.5),
        "pods explain more": ({"pods_created": 100}, 3600.0, 0.5),
        "pods explain less": ({"pods_created": 89}, 3600.0, 10.0),
    },
)
def test_rate_of_a_key_is_that_of_its_hot_time(changed, seconds, rate):
    load = replace(key(reconciles=1800, hot_reconciles=1200, since=0.0, last=120.0), **changed)
    assert hot_keys.get_key_rate(sparse_case(seconds=seconds), load) == rate
