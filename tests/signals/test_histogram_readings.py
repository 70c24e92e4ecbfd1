"""What the operator's histograms show: calls that time out, and long waits since its start."""

import pytest

from advisor.model.first_look import LongWaits
from advisor.model.inputs.source_data import Setup
from advisor.model.signal import Window
from advisor.signals.metrics.long_waits import count_long_waits
from tests.signals.builders import buckets, controller, histogram, observations, series, store

TIMES = (0.0, 60.0, 120.0)
BOUNDS = (0.1, 1.5, 1.75, 2.0, 2.5, 10.0, 15.0, float("inf"))
PROXY = ("--use-kubernetes-proxy",)
NO_PROXY = ("--qps=100",)


def observe(first_minute, second_minute=(), *, args=(), name="rayjob"):
    """Observe a controller, given the seconds of each of its reconciles in two minutes."""
    so_far = dict(zip(TIMES, ([], [*first_minute], [*first_minute, *second_minute]), strict=True))
    reconcile_times = histogram(
        "controller_runtime_reconcile_time_seconds",
        {"controller": name},
        total={time: sum(ended) for time, ended in so_far.items()},
        count={time: len(ended) for time, ended in so_far.items()},
        bounds={
            str(bound): {time: sum(seconds <= bound for seconds in ended) for time, ended in so_far.items()}
            for bound in BOUNDS
        },
    )
    workers = (line for own in ("raycluster", "rayjob") for line in controller(own, TIMES, workers=[1, 1, 1]))
    return observations([*reconcile_times, *workers], setup=Setup(args=args))


@pytest.mark.parametrize(
    ("reconciles", "args", "expected"),
    [
        pytest.param([2.01] * 25 + [0.03] * 200, NO_PROXY, True, id="most of the time, but few of the reconciles"),
        pytest.param([2.01] * 5 + [0.09] * 200, NO_PROXY, False, id="a small part of the time"),
        pytest.param([1.6] * 30, NO_PROXY, False, id="slow answers"),
        pytest.param([2.2] * 25, PROXY, False, id="slow answers through the proxy"),
        pytest.param([10.01] * 5, PROXY, True, id="timeout of the proxy"),
        pytest.param([10.01] * 5, NO_PROXY, False, id="too long for one call"),
        pytest.param([10.01] * 5, (), True, id="unknown arguments"),
        pytest.param([], NO_PROXY, False, id="idle"),
    ],
)
def test_reconciles_that_end_just_after_the_timeout_show_it(reconciles, args, expected):
    assert observe(reconciles, args=args).signals(Window(0.0, 60.0)).has_timed_out_reconciles is expected


def test_controller_that_calls_no_dashboard_has_no_timeouts():
    assert not observe([2.01] * 25, name="raycluster").signals(Window(0.0, 60.0)).has_timed_out_reconciles


def test_only_the_last_scrapes_say_whether_calls_still_time_out():
    hung, healthy = [2.01] * 25, [0.03] * 400
    assert observe(healthy, hung).do_calls_still_time_out()
    assert not observe(hung, healthy).do_calls_still_time_out()


def make_process(pod, started_at, *, short_count, all_count, name="rayjob"):
    counts = {"10": {0.0: short_count}, "+Inf": {0.0: all_count}, "text": {0.0: 1.0}}
    waits = buckets("workqueue_queue_duration_seconds", {"name": name, "pod": pod}, counts)
    return [*waits, series("process_start_time_seconds", {"pod": pod}, {0.0: started_at})]


def test_long_waits_are_those_of_the_leader_since_its_start():
    standby = make_process("standby", -50.0, short_count=0, all_count=0)
    leader = make_process("leader", -900.0, short_count=5000, all_count=5225)
    assert count_long_waits(store(*standby, *leader)) == LongWaits(count=225, since=-900.0)


def test_long_waits_are_unknown_without_the_buckets_of_rayjobs():
    assert count_long_waits(store(*make_process("a", 0.0, short_count=1, all_count=9, name="raycluster"))) is None
