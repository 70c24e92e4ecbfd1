"""The limits by which a few objects count as occupying the workers, and the counts of their Pods."""

from advisor.diagnosis.holders import describe_work, find_holders
from advisor.signals.operator_signals import LackingWorkers
from tests.diagnosis.rules.tables import key, sparse_case, table


def scale_ups(count, pods=30):
    return [key(f"c{n}", pods_created=pods) for n in range(count)]


def lacking(*counts):
    return {("team", f"c{n}"): LackingWorkers(count, 500) for n, count in enumerate(counts)}


@table(
    "seconds, count",
    {
        "one at both limits": ((40.0, 10.0), 1),
        "less than half": ((39.0, 0.5), 0),
        "not far ahead": ((40.0, 10.1), 0),
        "two": ((30.0, 12.0, 3.0, 0.1), 2),
        "second not far ahead": ((30.0, 12.0, 3.1, 3.0), 0),
        "eight": ((*[8.0] * 8, 1.0), 8),
        "nine": ((*[8.0] * 9, 1.0), 0),
    },
)
def test_holders_take_half_of_the_time_and_four_times_as_much_as_the_next(seconds, count):
    keys = tuple(key(f"j{n}", controller="rayjob", busy_seconds=time) for n, time in enumerate(seconds))
    others = (key(busy_seconds=99.0), key(controller="rayservice", busy_seconds=99.0))
    case = sparse_case(name="rayjob", backlog_peak=5.0, busy_worker_seconds=80.0, keys=(*others, *keys))
    assert len(find_holders(case, "rayjob")) == count


@table(
    "keys, missing, count",
    {
        "thirty pods": (scale_ups(1), (), 1),
        "fewer pods": (scale_ups(1, 29), (), 0),
        "thirty with the missing pods": (scale_ups(1, 20), (10,), 1),
        "many reconciles": ([key(pods_created=40, reconciles=40)], (), 0),
        "one small ahead of another": ([key(), key("b", busy_seconds=1.0)], (), 1),
        "two small ahead of another": ([*scale_ups(2, 11), key(busy_seconds=1.0)], (), 0),
        "eight similar": (scale_ups(1, 40), (0, *[10] * 7), 1),
        "nine similar": (scale_ups(1, 40), (0, *[10] * 8), 0),
        "nine larger": (scale_ups(1, 40), (0, *[99] * 8), 0),
        "nine smaller": (scale_ups(1, 40), (0, *[9] * 8), 1),
    },
)
def test_first_rayclusters_are_holders_only_as_a_few_large_scale_ups(keys, missing, count):
    case = sparse_case(backlog_peak=5.0, busy_worker_seconds=20.0, keys=tuple(keys), lacking_workers=lacking(*missing))
    assert len(find_holders(case, "raycluster")) == count


@table(
    "count, missing, is_over, fact",
    {
        "one": (1, (7,), False, "It creates Pods: 7 of 500 are"),
        "three": (3, (7, 8, 9), False, "They create Pods: 7 of 500, 8 of 500 and 9 of 500 are"),
        "four": (4, (7, 8, 9, 10), False, ": 34 of 2,000 are"),
        "one unknown": (1, (), False, "It has created 30 "),
        "second unknown": (2, (7,), False, "They have created 60 "),
        "one over": (1, (7,), True, "It created 30 "),
        "two over": (2, (7, 8), True, "They created 60 "),
    },
)
def test_work_lists_the_missing_pods_of_up_to_three_holders(count, missing, is_over, fact):
    assert fact in describe_work(scale_ups(count), sparse_case(lacking_workers=lacking(*missing)), is_over=is_over)
