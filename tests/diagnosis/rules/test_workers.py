"""What measurements and figures say about the gain, the peak and the stuck part of a controller's workers."""

from advisor.diagnosis.causes import workers
from advisor.diagnosis.thresholds import Thresholds
from advisor.model.inputs.facts import ConcurrencyChange
from tests.diagnosis.builders import points
from tests.diagnosis.rules.tables import sparse_case, sparse_controller, table

ENDING = {"busy_workers_mean": 5.0, "reconciles_per_second": 4.0, "work_seconds_mean": 0.5}  # 2 of the 5 are explained


@table(
    "scaling, present, best",
    {
        "slower": (points(w4=10.0, w8=12.0, w16=9.0), 16.0, 8.0),
        "a tenth slower": (points(w8=10.0, w16=9.0), 16.0, None),
        "over a tenth slower": (points(w8=10.0, w16=8.9), 16.0, 8.0),
        "faster": (points(w8=12.0, w16=12.5), 16.0, None),
        "smaller of two best": (points(w4=12.0, w8=12.0, w16=9.0), 16.0, 4.0),
        "more than now": (points(w8=12.0, w16=9.0), 15.0, None),
        "fewer than now": (points(w8=12.0, w16=9.0), 20.0, 8.0),
        "unknown workers": (points(w8=12.0, w16=9.0), None, None),
    },
)
def test_fewer_workers_are_best_if_the_present_ones_are_over_a_tenth_slower(scaling, present, best):
    case = sparse_case(scaling=scaling, max_concurrent_reconciles=present)
    assert workers.best_workers(case.signals.controllers[0], case.thresholds) == best
    assert workers.more_workers_are_slower(case) is (best is not None)


@table(
    "figures, expected",
    {
        "nothing known": ({}, False),
        "large rise in vain": (
            {"concurrency_change": ConcurrencyChange(from_workers=4, to_workers=6, helped=False)},
            True,
        ),
        "larger rise in vain": (
            {"concurrency_change": ConcurrencyChange(from_workers=1, to_workers=2, helped=False)},
            True,
        ),
        "small rise in vain": (
            {"concurrency_change": ConcurrencyChange(from_workers=8, to_workers=11, helped=False)},
            False,
        ),
        "rise that helped": (
            {"concurrency_change": ConcurrencyChange(from_workers=4, to_workers=8, helped=True)},
            False,
        ),
        "at both limits": ({"scaling": points(w8=9.0, w12=10.0)}, True),
        "beyond both limits": ({"scaling": points(w4=11.0, w12=10.0)}, True),
        "gain": ({"scaling": points(w8=8.9, w12=10.0)}, False),
        "small difference in workers": ({"scaling": points(w9=10.0, w12=10.0)}, False),
    },
)
def test_throughput_levels_off_if_half_as_many_workers_again_gained_nothing(figures, expected):
    controller = sparse_controller(max_concurrent_reconciles=12.0, **figures)
    assert workers.levelled_off(controller, Thresholds()) is expected


@table(
    "version, name, expected",
    {
        "fixed workers": (None, "raycluster-mtls", False),
        "release that passes it": ("1.2.0", "rayjob", True),
        "release that does not": ("1.1.0", "rayjob", False),
        "unknown release": (None, "rayjob", True),
        "unknown controller": ("1.1.0", "widget", True),
    },
)
def test_flag_reaches_a_controller_unless_known_not_to(version, name, expected):
    assert workers.does_flag_reach(sparse_case(version=version).signals, name) is expected


@table(
    "peak, mean, expected",
    {
        "measured": (3.0, 2.0, 3.0),
        "missed by scrapes": (0.0, 0.5, 0.5),
        "unknown mean": (0.0, None, 0.0),
        "unknown peak": (None, 1.5, 6.0),
        "nothing known": (None, None, None),
    },
)
def test_peak_of_workers_is_at_least_the_mean_or_else_four_times_it(peak, mean, expected):
    controller = sparse_controller(active_workers_peak=peak, busy_workers_mean=mean)
    assert workers.peak_workers(controller, Thresholds()) == expected


@table(
    "figures, count",
    {
        "ten times the mean": (ENDING | {"longest_running_seconds": 5.0}, 3.0),
        "less than ten times the mean": (ENDING | {"longest_running_seconds": 4.9}, 0.0),
        "all explained": (ENDING | {"longest_running_seconds": 5.0, "busy_workers_mean": 1.0}, 0.0),
        "most unexplained": (ENDING, 3.0),
        "a quarter unexplained": (ENDING | {"busy_workers_mean": 8.0, "reconciles_per_second": 12.0}, 2.0),
        "less than a quarter unexplained": (ENDING | {"busy_workers_mean": 8.0, "reconciles_per_second": 12.5}, 0.0),
        "unknown rate and ten minutes": ({"busy_workers_mean": 5.0, "longest_running_seconds": 600.0}, 1.0),
        "unknown rate and less time": ({"busy_workers_mean": 5.0, "longest_running_seconds": 599.0}, 0.0),
        "none ends": ({"reconciles_per_second": 0.0, "busy_workers_mean": 5.0}, 5.0),
        "none ends for ten minutes": ({"reconciles_per_second": 0.0, "longest_running_seconds": 600.0}, 1.0),
        "none ends and none runs": ({"reconciles_per_second": 0.0}, 0.0),
        "unknown busy workers": ({"reconciles_per_second": 4.0, "longest_running_seconds": 600.0}, 0.0),
        "ten times the longest mean": (ENDING | {"work_seconds_mean": None, "longest_running_seconds": 12.5}, 1.0),
        "less than ten times the longest mean": (
            ENDING | {"work_seconds_mean": None, "longest_running_seconds": 12.4},
            0.0,
        ),
    },
)
def test_unfinished_workers_are_those_that_ended_reconciles_do_not_explain(figures, count):
    assert workers.count_unfinished_workers(sparse_controller(**figures)) == count
