"""Which loads are collected, and what a changed objective or setting does to them."""

import dataclasses

from advisor.advice.loads.kept import KeptLoad
from advisor.analysis.comparing.change_history import LastChange
from advisor.analysis.standing.collecting import Standing, add_provisional, collect_loads, follow_changes
from advisor.analysis.standing.sightings import LoadFinder, Seen
from advisor.model.incident import Objective
from advisor.model.inputs.change import ChangedSetting
from tests.analysis.rule_tables import table
from tests.analysis.standing.scenes import (
    BUSY_WORKERS,
    MODEL,
    OPTIONS,
    make_hard,
    make_loaded,
    make_occurrence,
    make_scene,
)

TIMELY_BURST = {"bursts": [(1990, 2080)]}
ORDINARY_TAKEN = Standing(seen=Seen(ordinary=4000))


def collect(standing, read_closely=None):
    loaded, diagnosed, _ = make_scene(**TIMELY_BURST)
    loaded = dataclasses.replace(loaded, read_closely=read_closely)
    return collect_loads(standing, LoadFinder(loaded, diagnosed, OPTIONS, is_last=True), loaded, OPTIONS)


def test_burst_is_collected_only_once():
    standing = collect(ORDINARY_TAKEN)
    assert [(kept.load.size, kept.load.count) for kept in standing.loads] == [(600, 1)]
    assert standing.seen == Seen(bursts=2080, ordinary=4000)
    assert collect(standing) == standing


def test_loads_of_coarse_samples_are_those_that_a_close_reading_confirms():
    assert not collect(ORDINARY_TAKEN, lambda _: make_loaded()).loads


@table("since, count", {"ends later": (2099, 1), "ends then": (2100, 0), "ended before": (2101, 0)})
def test_provisional_load_is_added_if_it_is_recent(since, count):
    finder = LoadFinder(*make_scene(runs=[(2000, 2100)], figures=BUSY_WORKERS), is_last=False)
    assert [kept.model.has_just_begun for kept in add_provisional(Standing(), finder, since)] == [True] * count


@table(
    "stored, is_late",
    {"none": (None, False), "the same": (Objective(), False), "another": (Objective(delay_seconds=60), True)},
)
def test_loads_are_judged_again_only_when_the_objective_has_changed(stored, is_late):
    occurrence = make_occurrence(delay=40, is_late=False)
    kept = KeptLoad(load=make_hard(occurrence), modelled=occurrence, model=MODEL)
    standing = follow_changes(Standing(loads=(kept,), objective=stored), make_loaded(), OPTIONS, None)
    assert (standing.loads[0].modelled.is_late, standing.objective) == (is_late, OPTIONS.objective)


def change(name, value, time=2000):
    return LastChange(time, time, (ChangedSetting(name, 1.0, value),), None)


STARTS = (1500, 2000, 3000)


@table(
    "stated, last_change, starts, skipped_to",
    {
        "first stated": ({}, None, STARTS, 0),
        "unchanged": ({"qps": 100}, None, STARTS, 0),
        "raised": ({"qps": 5}, None, STARTS, 3000),
        "lowered": ({"qps": 500}, None, STARTS, 3000),
        "no start": ({"qps": 5}, None, (), 0),
        "unknown now": ({"cpu_cores": 2}, None, STARTS, 0),
        "came and went": ({"qps": 100}, change("qps", 5), STARTS, 3000),
        "recorded at a start": ({"qps": 100}, change("qps", 100), STARTS, 2000),
        "recorded after a start": ({"qps": 100}, change("qps", 100, time=1999), STARTS, 1500),
        "recorded before all starts": ({"qps": 100}, change("qps", 100, time=1200), STARTS, 0),
        "measured setting": ({}, change("concurrency", 2), STARTS, 0),
    },
)
def test_loads_from_before_the_change_to_a_stated_qps_of_100_are_skipped(stated, last_change, starts, skipped_to):
    loaded = make_loaded(starts=starts)
    standing = follow_changes(Standing(stated=stated), loaded, OPTIONS, last_change)
    assert standing.seen == Seen().skip_to(skipped_to)
    assert standing.stated == stated | {"qps": 100, "burst": 200}
