"""When repeated corrections of one object are a loop, and when that loop ends."""

from dataclasses import replace

from advisor.delay.loops import Correction, LoopFinder, Repeat, Run
from advisor.delay.steps import OperatorStep
from tests.delay.changes import cluster
from tests.delay.tables import cases

KEY = cluster(0).id
REPLACING = Correction(OperatorStep.DELETE_FAILED_PODS, "replaces a Pod", min_rounds=3, max_pause_seconds=300)


def make_run(*times, **limits):
    run = Run(KEY, replace(REPLACING, **limits), Repeat(times[0]), None)
    for time in times[1:]:
        run.add(Repeat(time))
    return run


def make_finder(*times):
    finder = LoopFinder()
    for time in times:
        finder.add(KEY, REPLACING, Repeat(time), evidence=time)
    return finder


@cases(
    ("repeat", "figures"),
    {
        "within the round": (Repeat(144.5, made_at=0), (2, 3, 144.5)),
        "after the round": (Repeat(145), (3, 3, 145)),
        "made with the round": (Repeat(180, 4, made_at=138), (3, 6, 180)),
        "made before the round": (Repeat(180, made_at=137.5), (2, 3, 180)),
        "made with the run": (Repeat(180, made_at=98), (2, 3, 180)),
        "older than the run": (Repeat(180, made_at=97.5), (2, 2, 140)),
    },
)
def test_round_begins_only_when_the_result_of_the_last_round_is_corrected(repeat, figures):
    run = make_run(100, 140)
    run.add(repeat)
    assert (run.round_count, run.count, run.last) == figures


@cases(
    ("limits", "is_loop"),
    {
        "enough rounds": ({}, True),
        "more than enough rounds": ({"min_rounds": 2}, True),
        "too few rounds": ({"min_rounds": 4}, False),
        "long enough": ({"min_seconds": 16}, True),
        "too short": ({"min_seconds": 16.5}, False),
        "often enough": ({"min_count": 4}, True),
        "too seldom": ({"min_count": 5}, False),
        "fast enough": ({"min_per_second": 4 / 16}, True),
        "too slow": ({"min_per_second": 0.26}, False),
    },
)
def test_run_is_a_loop_once_it_reaches_every_minimum(limits, is_loop):
    assert make_run(100, 101, 108, 116, **limits).is_loop == is_loop


def test_correction_has_no_minimum_but_its_rounds_by_default():
    assert make_run(100, min_rounds=1).is_loop


@cases(
    ("times", "limits", "expires"),
    {
        "three rounds": ((100, 130, 180, 181), {}, 181 + 3 * 40),
        "two rounds": ((100, 130), {}, 130 + 3 * 30),
        "one round": ((100,), {}, 160),
        "fast": ((100, 110, 120), {}, 180),
        "capped": ((100, 300, 500), {}, 800),
        "silent evidence": ((100, 300, 500), {"silent_seconds": 400}, 900),
    },
)
def test_loop_expires_after_three_missing_rounds_within_its_limits(times, limits, expires):
    assert make_run(*times, **limits).expires == expires


def test_rates_of_a_loop_leave_out_its_latest_round():
    run = make_run(100)
    for repeat in (Repeat(101, 3, 7), Repeat(110, 6, 22), Repeat(120, 50, 50)):
        run.add(repeat)
    loop = run.make_loop("driver")
    assert (loop.count, loop.since, loop.last) == (60, 100, 120)
    assert (loop.per_second, loop.requests_per_second) == (10 / 20, 30 / 20)


def test_rates_are_those_of_the_latest_24_rounds():
    loop = make_run(0, 100, *range(180, 410, 10)).make_loop("driver")
    assert (loop.count, loop.per_second) == (25, 23 / 300)


@cases(("last", "loops"), {"longest pause": (440, [(100, 440)]), "longer pause": (440.5, [])})
def test_long_pause_begins_a_new_run(last, loops):
    assert [(run.since, run.evidence) for run in make_finder(100, 140, last).list_loops()] == loops


@cases(("times", "is_kept"), {"run": ((100, 140), False), "loop": ((100, 140, 180), True), "nothing": ((), False)})
def test_progress_resets_a_run_but_no_loop(times, is_kept):
    finder = make_finder(*times)
    finder.note_progress(KEY, REPLACING)
    assert (finder.get_run(KEY, REPLACING, 200) is not None) == is_kept


@cases(
    ("deleted_at", "expires"), {"later": (190, 190), "within the skew": (178, 178), "an earlier object": (177.5, 300)}
)
def test_deletion_ends_the_loop_of_its_own_object(deleted_at, expires):
    finder = make_finder(100, 140, 180)
    finder.end(KEY, deleted_at)
    assert [run.expires for run in finder.list_loops()] == [expires]


@cases(
    ("time", "loop_count", "has_run"),
    {
        "ongoing": (200, 1, True),
        "at the end": (300, 1, True),
        "ended": (300.5, 0, True),
        "after the longest pause": (480.5, 0, False),
    },
)
def test_ended_loops_and_runs_that_cannot_go_on_are_forgotten(time, loop_count, has_run):
    finder = make_finder(100, 140, 180)
    finder.forget_before(time)
    assert len(list(finder.list_loops())) == loop_count
    assert (finder.get_run(KEY, REPLACING, 180) is not None) == has_run
