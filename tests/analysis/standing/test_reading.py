"""How the load in a window is described and modelled."""

import pytest

from advisor.model.incident import Category
from advisor.model.reason import Loop, ReasonKind
from advisor.model.signal import Window
from tests.analysis.rule_tables import table
from tests.analysis.standing.scenes import (
    make_diagnosis,
    make_hard,
    make_occurrence,
    make_reader,
    make_request,
    make_run,
)
from tests.diagnosis.builders import controller, key, saturated
from tests.diagnosis.incident_cases import stated

WINDOW = Window(2000.0, 2300.0)
BURST = [(2020, 2290)]
RUN = make_run(2000, 2300)
CLEANUP = Category.CLEANUP


def describe(run=None, **given):
    return make_reader(**given).describe(WINDOW, run).occurrences[0]


def make_loop(share, last=2300):
    """Build the reason that states a loop on RayJob team/a from second 2,000 on."""
    named = {"kind": "RayJob", "namespace": "team", "name": "a", "step": "", "action": "", "driver": ""}
    loop = Loop(count=99, since=2000, last=last, per_second=1, requests_per_second=1, busy_share=share, **named)
    return stated(ReasonKind.OTHER, loops=(loop,))


def queue(backlog):
    return saturated(backlog_mean=backlog)


@table(
    "loop, is_load",
    {
        "half": (make_loop(0.5), True),
        "more": (make_loop(0.51), False),
        "80% in half of the window": (make_loop(0.8, last=2150), True),
        "unknown": (make_loop(None), True),
    },
)
def test_window_is_no_load_if_loops_took_most_of_its_time(loop, is_load):
    assert (make_reader(reasons=[loop]).describe(WINDOW) is not None) is is_load


@table(
    "requests, run, result",
    {
        "timely requests in a run": ([make_request(seconds=2)] * 20, RUN, (False, 2)),
        "late requests": ([make_request(seconds=30)] * 20, None, (True, 30)),
        "only a run": ([], RUN, (True, 40)),
        "neither": ([], None, (False, None)),
    },
)
def test_requests_decide_whether_a_load_was_late_before_a_run_does(requests, run, result):
    occurrence = describe(run, requests=requests)
    assert (occurrence.is_late, occurrence.delay_seconds) == result
    assert not occurrence.is_doubtful


@table(
    "requests, median",
    {
        "large request": ([make_request(seconds=90, pod_count=500), *[make_request(pod_count=2)] * 10], 90),
        "exactly half": ([make_request(seconds=9, pod_count=1), make_request(seconds=1), make_request(seconds=2)], 2),
        "just above half": (
            [make_request(seconds=9, pod_count=2), make_request(seconds=1), make_request(seconds=2)],
            9,
        ),
        "beside clean-ups": ([make_request(seconds=3), *[make_request(seconds=50, category=CLEANUP)] * 3], 3),
        "only clean-ups": ([make_request(seconds=1.23456, category=CLEANUP)], 1.235),
    },
)
def test_delay_is_the_median_by_pods(requests, median):
    assert describe(requests=requests).delay_seconds == median


def make_served(oldest=None, mean_wait=None, longest=None, mean_reconcile=None):
    values = {
        "oldest_wait_seconds_peak": oldest,
        "queue_wait_seconds_mean": mean_wait,
        "longest_running_seconds": longest,
        "reconcile_seconds_mean": mean_reconcile,
    }
    return values


@pytest.mark.parametrize(("other_seconds", "is_doubtful"), [(1.0, True), (0.9, False), (2.0, True)])
@table(
    "served",
    {
        "2 x 4 + 1": make_served(oldest=4, mean_wait=1, longest=1, mean_reconcile=0.5),
        "2 x 2 x 1.5 + 3": make_served(mean_wait=1.5, mean_reconcile=3),
        "2 x 4.5": make_served(oldest=4.5),
    },
)
def test_burst_is_doubtful_if_the_waits_of_all_controllers_add_up_to_the_objective(served, other_seconds, is_doubtful):
    figures = [controller(**served), controller("rayjob", **make_served(longest=other_seconds))]
    assert describe(bursts=BURST, figures=figures).is_doubtful is is_doubtful


@table(
    "failed_count, bursts, is_doubtful",
    {
        "one failure": (1, BURST, True),
        "no failure": (0, BURST, False),
        "no burst": (1, [], False),
    },
)
def test_burst_is_doubtful_if_a_creation_failed(failed_count, bursts, is_doubtful):
    assert describe(bursts=bursts, failures=[(2100, 2110, failed_count)]).is_doubtful is is_doubtful


@table(
    "run, outages, is_disturbed",
    {
        "run in an outage": (RUN, [(2100, 2200)], True),
        "no run": (None, [(2100, 2200)], False),
        "no outage": (RUN, [], False),
    },
)
def test_only_a_run_in_an_outage_is_disturbed(run, outages, is_disturbed):
    assert describe(run, outages=outages).is_disturbed is is_disturbed


@table("pod_count, share", {"a third": (100, 0.33), "at most all": (900, 1.0)})
def test_share_of_pods_among_the_writes_leaves_out_clean_ups(pod_count, share):
    requests = [make_request(pod_count=pod_count), make_request(pod_count=50, category=CLEANUP)]
    assert describe(requests=requests).writes.pod_share == share


@table(
    "bounds, queued_percent, is_core",
    {
        "91%": ((2100, 2200), 91, True),
        "begins before": ((1990, 2200), 99, False),
        "ends after": ((2100, 2310), 99, False),
    },
)
def test_model_is_made_from_the_episode_with_nearly_all_queueing(bounds, queued_percent, is_core):
    # The whole window has 3,000 s of queueing.
    backlog = 30 * queued_percent / Window(*bounds).seconds
    core = make_diagnosis(*bounds, figures=(queue(backlog),))
    reader = make_reader(episodes=[make_diagnosis(1000, 1100), core], figures=[queue(10.0)])
    assert reader.make_model(make_hard(), WINDOW, may_simulate=False).window == (Window(*bounds) if is_core else WINDOW)


@table(
    "category, delay, requests, is_cleanup",
    {
        "starts": (Category.START, 1, [], False),
        "timely by metrics": (CLEANUP, 1, [], True),
        "late by metrics": (CLEANUP, 40, [], False),
        "only clean-ups were late": (CLEANUP, 200, [make_request(seconds=200, category=CLEANUP)] * 20, True),
        "starts were late": (CLEANUP, 1, [make_request(seconds=40)] * 20, False),
    },
)
def test_clean_up_is_a_mere_one_unless_others_were_late(category, delay, requests, is_cleanup):
    load = make_hard(make_occurrence(delay=delay), category=category)
    assert make_reader(requests=requests).make_model(load, WINDOW, may_simulate=False).is_cleanup is is_cleanup


def test_three_objects_are_named():
    keys = tuple(key(name, share=0.1) for name in "abcd")
    assert make_reader(figures=keys).name_busiest(make_hard(), WINDOW).keys == keys[:3]


def test_window_is_near_the_end_within_one_scrape_interval():
    assert [make_reader().is_near_end(Window(3000, end)) for end in (3989, 3990, 4000)] == [False, True, True]


@table(
    "turns, belongs",
    {
        "ends before": ([(1990, 1999)], False),
        "ends at the start": ([(1990, 2000)], True),
        "begins before the end": ([(2299, 2310)], True),
        "begins at the end": ([(2300, 2310)], False),
        "begins later": ([(2301, 2310)], False),
        "only a short turn": ([(1900, 1950), (2100, 2101)], False),
        "never waited": ([], False),
    },
)
def test_request_belongs_to_the_window_of_its_longest_wait(turns, belongs):
    requests = [make_request(turns=()), make_request(turns=tuple(turns))]
    assert len(make_reader(requests=requests).list_requests(WINDOW)) == belongs


@table("outage_start, seconds", {"at the end": (2300, 10), "earlier": (2290, 100), "later": (2310, 100)})
def test_requests_are_cut_where_the_window_ends_with_an_outage(outage_start, seconds):
    reader = make_reader(requests=[make_request(2290, 100), make_request(2350)], outages=[(outage_start, 2400)])
    assert [request.get_delay_seconds(4000) for request in reader.list_requests(WINDOW)] == [seconds]


def test_request_that_began_in_a_loop_belongs_to_no_window():
    looping, other = make_request(turns=((2090, 2110), (2200, 2201))), make_request(2170)
    assert make_reader(requests=[looping, other], reasons=[make_loop(0.1, last=2100)]).list_requests(WINDOW) == [other]
