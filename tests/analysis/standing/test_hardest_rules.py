"""The limits at which a load is the same as a kept one, replaces it, or changes its capacity."""

import pytest

from advisor.advice.loads.kept import KeptLoad
from advisor.analysis.standing import hardest
from advisor.analysis.standing.sightings import Sighting
from advisor.model.advice import DAY_SECONDS, LoadKind
from advisor.model.incident import Arrivals, Category, Objective
from advisor.model.signal import Window
from tests.advice.built_loads import build_capacity, build_load
from tests.advice.server_rows import tabulate_bursts
from tests.analysis.rule_tables import table
from tests.analysis.standing.scenes import (
    MODEL,
    make_hard,
    make_occurrence,
    make_reader,
    make_writes,
)

READER = make_reader()
ONGOING = {"is_provisional": True}
CAPACITY = build_capacity(4.0)
PODS, STEADY = {"kind": LoadKind.PODS}, {"kind": LoadKind.STEADY}


def keep(*occurrences, model=MODEL, **fields):
    load = make_hard(*occurrences, **fields)
    return KeptLoad(load=load, modelled=load.occurrences[0], model=model)


def again(since=1000, seconds=100, **fields):
    return make_occurrence(since, since + seconds, **fields)


def sight(occurrence, flags=None, **fields):
    return Sighting(make_hard(occurrence, **fields), READER, **flags or {})


def list_results(picks):
    """Return for each load when its modelled occurrence began, and how often it has come."""
    return [(pick.modelled.since, pick.load.count) for pick in picks]


REPEAT, DROPPED, REMODELLED, REPLACES, BESIDE = [(0, 2)], [(0, 1)], [(1000, 2)], [(1000, 1)], [(0, 1), (1000, 1)]
WEEK_SECONDS = 7 * DAY_SECONDS


@table(
    "occurrence, load, results",
    {
        "1.5 times as large": (again(), {"size": 900}, REPEAT),
        "larger": (again(), {"size": 901}, REPLACES),
        "two thirds": (again(), {"size": 400}, REPEAT),
        "smaller": (again(), {"size": 399}, DROPPED),
        "smaller after a week": (again(WEEK_SECONDS), {"size": 399}, DROPPED),
        "smaller after more": (again(WEEK_SECONDS + 1), {"size": 399}, [(0, 1), (WEEK_SECONDS + 1, 1)]),
        "two thirds after more": (again(WEEK_SECONDS + 1), {"size": 400}, REPEAT),
        "twice the delay": (again(delay=80), {}, REPEAT),
        "more delay": (again(delay=81), {}, REMODELLED),
        "unknown delay": (again(delay=None, is_late=True), {}, REPEAT),
        "late with other settings": (again(workers=2), {}, REMODELLED),
        "timely in 230 s": (again(seconds=230, delay=1), {}, REPEAT),
        "timely in 231 s": (again(seconds=231, delay=1), {}, DROPPED),
        "late in 231 s": (again(seconds=231), {}, REPEAT),
        "other kind": (again(), {"kind": LoadKind.RAYCLUSTERS}, BESIDE),
        "uncounted": (again(), PODS, REPEAT),
        "uncounted and larger": (again(), PODS | {"size": 901}, BESIDE),
        "counted Pods": (again(), PODS | {"object_count": 500}, BESIDE),
        "clean-up": (again(), {"category": Category.CLEANUP}, BESIDE),
        "disturbed repeat": (again(delay=500, is_disturbed=True), {}, REPEAT),
        "disturbed and larger": (again(is_disturbed=True), {"size": 901}, DROPPED),
        "disturbed other kind": (again(is_disturbed=True), {"kind": LoadKind.RAYCLUSTERS}, DROPPED),
        "overlapping": (again(99), {}, [(0, 1)]),
        "touching": (again(100), {}, REPEAT),
        "touching before": (again(-100), {}, REPEAT),
        "well before": (again(-200), {}, REPEAT),
    },
)
def test_new_load_is_judged_beside_a_late_burst_of_600_in_100_s(occurrence, load, results):
    assert list_results(hardest.pick_hardest([keep()], [sight(occurrence, **load)])) == results


@table(
    "kept, new, results",
    {
        "steady work is never counted": (keep(**STEADY), sight(again(), **STEADY), [(0, 1)]),
        "uncounted is no steady work": (keep(**STEADY), sight(again(), **PODS), BESIDE),
        "steady work is not uncounted": (keep(**PODS), sight(again(), **STEADY), BESIDE),
        "clean-ups": (keep(category=Category.CLEANUP), sight(again(), category=Category.CLEANUP), REPEAT),
        "unknown modelled delay": (keep(again(0, delay=None, is_late=True)), sight(again(delay=900)), REPEAT),
        "late after timely": (keep(again(0, delay=1)), sight(again()), REMODELLED),
        "late since the capacity rose": (keep(capacity_rose_at=500), sight(again()), REMODELLED),
        "timely since then": (keep(capacity_rose_at=500), sight(again(delay=1)), REPEAT),
        "modelled as it rose": (keep(again(500), capacity_rose_at=500), sight(again()), [(500, 2)]),
        "its own beginning": (keep(again(0), again(950), count=5), sight(again(), size=5000), [(1000, 5)]),
        "came recently": (keep(again(0), again(WEEK_SECONDS)), sight(again(WEEK_SECONDS + 900), size=100), DROPPED),
        "slower than a later burst": (keep(again(500)), sight(again(seconds=231, delay=1)), [(500, 1)]),
    },
)
def test_kept_load_stands_for_a_new_one_unless_its_model_cannot(kept, new, results):
    assert list_results(hardest.pick_hardest([kept], [new])) == results


def test_four_loads_are_kept_late_ones_by_delay_and_the_others_by_size():
    drawn = [(1, 900), (20, 200), (2, 800), (30, 100), (3, 700)]
    kinds = [kind for kind in LoadKind if kind is not LoadKind.PODS]
    sightings = [
        sight(again(delay=delay), size=size, kind=kind) for (delay, size), kind in zip(drawn, kinds, strict=False)
    ]
    assert [pick.load.size for pick in hardest.pick_hardest([], sightings)] == [100, 200, 900, 800]


@table(
    "earlier, latest, is_earlier_kept",
    {
        "same result": (again(200), again(), False),
        "other settings": (again(200, workers=2), again(), True),
        "late then timely": (again(200), again(delay=1), True),
        "timely then late": (again(200, delay=1), again(), True),
        "timely beginning": (again(950, delay=1), again(), False),
        "late beginning": (again(950), again(delay=1), True),
        "earlier disturbed": (again(200, is_disturbed=True), again(delay=1), False),
        "latest disturbed": (again(200), again(is_disturbed=True), True),
    },
)
def test_load_keeps_its_last_late_and_last_timely_trial_for_each_setting(earlier, latest, is_earlier_kept):
    (pick,) = hardest.pick_hardest([keep(again(0, workers=9), earlier)], [sight(latest)])
    assert (earlier in pick.load.occurrences) is is_earlier_kept
    assert pick.load.occurrences[-1] == latest


@table(
    "count, worst, workers",
    {
        "eight": (8, 5, [1, 2, 3, 4, 5, 6, 7, 8]),
        "nine with an old worst": (9, 1, [1, 3, 4, 5, 6, 7, 8, 9]),
        "nine with a recent worst": (9, 5, [3, 4, 5, 6, 7, 8, 9]),
    },
)
def test_load_keeps_its_worst_and_its_seven_latest_occurrences(count, worst, workers):
    *earlier, latest = (again(1000 * n, workers=n, delay=40 if n == worst else 1) for n in range(1, count + 1))
    (pick,) = hardest.pick_hardest([keep(*earlier)], [sight(latest)])
    assert sorted(occurrence.settings["concurrency"] for occurrence in pick.load.occurrences) == workers


QUICK = again(0, writes=make_writes())


@table(
    "kept, new, flags, is_disturbed",
    {
        "same size": ({}, {}, {}, True),
        "smaller": ({}, {"size": 300}, {}, False),
        "smaller so far": ({}, {"size": 300}, ONGOING, True),
        "larger already": ({}, {"size": 1000}, ONGOING, False),
        "no burst": (STEADY, STEADY, {}, False),
        "after steady work": (STEADY, {}, {}, False),
    },
)
def test_slow_writes_disturb_a_burst_only_beside_one_of_its_size(kept, new, flags, is_disturbed):
    kept_loads = [keep(again(0, delay=1), size=1, **STEADY), keep(QUICK, **kept)]
    slow = again(3900, delay=500, writes=make_writes(seconds=0.1))
    picks = hardest.pick_hardest(kept_loads, [sight(slow, flags, **new)])
    assert any(slow in pick.load.trials for pick in picks) is not is_disturbed


@table(
    "kept, has_capacity",
    {
        "a burst with many workers": (keep(QUICK, again(workers=32)), True),
        "a burst with one worker": (keep(again(workers=1)), False),
        "steady work": (keep(again(workers=32), **STEADY), False),
    },
)
def test_only_a_burst_that_had_the_workers_to_meet_the_capacity_repeats_it(kept, has_capacity):
    assert (hardest.add_capacity(kept, CAPACITY).load.capacity is not None) is has_capacity


@table("per_second, has_risen", {"more writes": (160, True), "as many writes": (30, False)})
def test_refuted_capacity_drops_the_trials_with_more_workers(per_second, has_risen):
    def write(since, workers, per_second, **fields):
        return again(since, workers=workers, writes=make_writes(workers, workers / per_second), **fields)

    earlier = (write(0, 2, 20), write(200, 4, 30), write(400, 16, 30))
    quick = write(1000, 4, per_second, delay=1)
    known = hardest.pick_hardest([keep(*earlier)], [sight(quick)], tabulate_bursts(*earlier, quick))[0].load
    assert known.capacity_rose_at == (1000 if has_risen else None)
    assert [trial.since for trial in known.trials if trial.is_late] == ([0, 200] if has_risen else [0, 200, 400])


def test_larger_load_inherits_when_the_capacity_rose_but_not_the_trials():
    (pick,) = hardest.pick_hardest([keep(capacity_rose_at=5)], [sight(again(), size=2000)])
    assert (pick.load.capacity_rose_at, pick.load.occurrences) == (5, (again(),))


@table(
    "last_workers, windows",
    {
        "same settings": (1, [(400, 1700)]),
        "other settings": (4, [(400, 1700), (4400, 5700)]),
    },
)
def test_new_load_is_read_again_with_ten_minutes_around_it_and_keeps_its_count(last_workers, windows):
    kept = [keep(again(0, delay=90), count=9, **STEADY)]
    coarse = [sight(again()), sight(again(3000, delay=1)), sight(again(5000, workers=last_workers, delay=1))]
    coarse_picks = hardest.pick_hardest(kept, coarse)
    assert hardest.list_close_windows(coarse_picks) == [Window(*window) for window in windows]
    picks = hardest.restore_counts(hardest.pick_hardest(kept, [sight(again(1090))]), coarse_picks)
    assert [(pick.modelled.since, pick.load.count) for pick in picks] == [(0, 9), (1090, 3)]


def test_joined_occurrences_are_counted_anew_unless_a_list_has_counted_more():
    assert list_results(hardest.join_loads([keep(again())], [keep()])) == [(0, 2)]
    assert list_results(hardest.join_loads([keep(again(), count=5)], [keep(count=3)])) == [(0, 5)]
    assert list_results(hardest.join_loads([keep(again(), size=100, count=5)], [keep()])) == [(0, 1)]


@pytest.mark.parametrize(("age_seconds", "count"), [(14 * DAY_SECONDS - 1, 1), (14 * DAY_SECONDS, 0)])
def test_load_is_forgotten_14_days_after_its_last_trial_ended(age_seconds, count):
    assert len(hardest.forget_old([keep(again(0), again(is_disturbed=True))], 100 + age_seconds)) == count


@table(
    "occurrence, model, is_late",
    {
        "at the limit": (again(delay=50), {}, False),
        "beyond it": (again(delay=51, is_late=False), {}, True),
        "slow requests": (again(delay=1, slow_seconds=51), {}, True),
        "allowance for Pods": (again(delay=51), {"pod_count": 20}, False),
        "clean-up": (again(delay=100), {"is_cleanup": True}, False),
        "unknown": (again(delay=None, is_late=True), {}, True),
    },
)
def test_load_is_judged_again_by_an_objective_of_50_s(occurrence, model, is_late):
    judged = hardest.judge_again(keep(occurrence, model=build_load(**model)), Objective(delay_seconds=50))
    assert (judged.load.worst.is_late, judged.modelled.is_late) == (is_late, is_late)


@pytest.mark.parametrize(("arrival_seconds", "count"), [(2, 2), (45, 2), (46, 1), (100, 1)])
def test_timely_load_is_a_trial_of_a_late_burst_only_at_a_similar_pace(arrival_seconds, count):
    late = keep(arrivals=Arrivals(count=60, seconds=10))
    timely = sight(again(workers=8, delay=1), arrivals=Arrivals(count=60, seconds=arrival_seconds))
    assert list_results(hardest.pick_hardest([late], [timely])) == [(0, count)]
