"""Which times of an observation are taken as loads, and that none is taken twice."""

import pytest

from advisor.analysis.standing.sightings import LoadFinder, Seen, Sighting
from advisor.delay.measure import LateWait
from advisor.model.advice import LoadKind
from advisor.model.finding import FindingCode
from advisor.model.reason import ReasonKind
from advisor.model.signals import EpisodeKind
from tests.analysis.rule_tables import table
from tests.analysis.standing.scenes import (
    BUSY_WORKERS,
    SCRAPES,
    make_diagnosis,
    make_hard,
    make_occurrence,
    make_reader,
    make_scene,
)
from tests.diagnosis.builders import controller
from tests.diagnosis.incident_cases import stated

WORKING = (controller(busy_workers_mean=1.0),)
STATED = {
    "reasons": (stated(ReasonKind.WEBHOOK_UNREACHABLE, since=2000, last_seen="1970-01-01T00:35:00Z", object_count=50),)
}
FAILING = {"failures": [(2000, 2100, 900)]}


def find(*, seen=None, is_last=False, **given):
    """Return the sightings and the next `Seen`. Ordinary work counts as taken, unless ``seen`` says otherwise."""
    return LoadFinder(
        *make_scene(**{"figures": BUSY_WORKERS if "runs" in given else WORKING} | given), is_last=is_last
    ).list_sightings(Seen(**{"ordinary": 4000} | (seen or {})))


def list_times(sightings):
    return [(sighting.window.start, sighting.window.end) for sighting in sightings]


def test_nothing_is_seen_at_first_and_skipping_keeps_later_times():
    assert Seen() == Seen(incidents=0, bursts=0, ordinary=0, episodes=0)
    assert Seen(bursts=70).skip_to(50) == Seen(incidents=50, bursts=70, ordinary=50, episodes=50)


@pytest.mark.parametrize("is_provisional", [True, False])
def test_model_of_a_provisional_sighting_has_just_begun(is_provisional):
    sighting = Sighting(make_hard(make_occurrence(2000, 2300)), make_reader(), is_provisional)
    assert sighting.make_model(may_simulate=False).has_just_begun is is_provisional


@table(
    "is_provisional, until, is_ongoing",
    {
        "provisional at the end": (True, 4000, True),
        "ended earlier": (True, 3950, False),
        "final": (False, 4000, False),
    },
)
def test_sighting_is_ongoing_if_it_is_provisional_and_reaches_the_end(is_provisional, until, is_ongoing):
    reader = make_reader()
    assert Sighting(make_hard(make_occurrence(3000, until)), reader, is_provisional).is_ongoing is is_ongoing


@table(
    "run, given, is_taken",
    {
        "over": ((2000, 2100), {}, True),
        "ongoing for 599 s": ((3401, 4000), {}, False),
        "ongoing for 600 s": ((3400, 4000), {}, True),
        "ongoing for longer": ((3000, 4000), {}, True),
        "in the last analysis": ((3900, 4000), {"is_last": True}, True),
        "79 s beyond": ((2000, 2100), {"seen": {"incidents": 2021}}, False),
        "80 s beyond": ((2000, 2100), {"seen": {"incidents": 2020}}, True),
        "restart since": ((2040, 2070), {"seen": {"incidents": 2000}, "starts": [2010]}, True),
        "restart just then": ((2040, 2070), {"seen": {"incidents": 2000}, "starts": [2000]}, True),
        "restart before": ((2040, 2070), {"seen": {"incidents": 2000}, "starts": [1999]}, False),
        "restart as it begins": ((2030, 2070), {"seen": {"incidents": 2000}, "starts": [2030]}, False),
        "restart afterwards": ((2030, 2070), {"seen": {"incidents": 2000}, "starts": [2200]}, False),
        "ongoing after a restart": (
            (3970, 4000),
            {"seen": {"incidents": 3930}, "starts": [3940], "is_last": True},
            False,
        ),
    },
)
def test_run_is_taken_once_enough_of_it_is_known_and_new(run, given, is_taken):
    sightings, seen = find(runs=[run], **given)
    assert len(sightings) == is_taken
    assert (seen.incidents == run[1]) is is_taken


def test_provisional_loads_are_those_of_all_runs_that_were_not_taken():
    runs = [(2000, 2100), (3900, 4000)]
    sightings = LoadFinder(*make_scene(runs=runs, figures=BUSY_WORKERS), is_last=False).list_provisional(
        Seen(incidents=2100)
    )
    assert list_times(sightings) == [(3900, 4000)]
    assert sightings[0].is_provisional


BURST = (1990, 2080)
DOUBTFUL = {"failures": [(2060, 2070, 1)], "starts": [2050]}


@table(
    "burst, given, is_taken",
    {
        "with the data's begin": ((1000, 1090), {}, False),
        "90 s before the end": ((3820, 3910), {}, True),
        "60 s before the end": ((3820, 3940), {}, False),
        "in the last analysis": ((3820, 4000), {"is_last": True}, True),
        "begins where the last ended": (BURST, {"seen": {"bursts": 1990}}, True),
        "begins before that": (BURST, {"seen": {"bursts": 1991}}, False),
        "start 10 s before": (BURST, {"starts": [1980]}, True),
        "start 9 s before": (BURST, {"starts": [1981]}, False),
        "no leader yet": (BURST, {"starts": [1975], "lease_seconds": 17}, False),
        "start 9 s after": (BURST, {"starts": [2089]}, False),
        "start 10 s after": (BURST, {"starts": [2090]}, True),
        "doubtful at a start": (BURST, DOUBTFUL, True),
        "doubtful in a run": (BURST, DOUBTFUL | {"runs": [(2050, 2080)]}, False),
        "79 s after an outage": (BURST, DOUBTFUL | {"episodes": [make_diagnosis(1800, 1911, is_outage=True)]}, False),
        "80 s after an outage": (BURST, DOUBTFUL | {"episodes": [make_diagnosis(1800, 1910, is_outage=True)]}, True),
    },
)
def test_complete_burst_without_trouble_is_a_load_of_its_own(burst, given, is_taken):
    sightings, seen = find(bursts=[burst], **given)
    assert (seen.bursts == burst[1]) is is_taken
    assert list_times(sighting for sighting in sightings if not sighting.load.worst.is_late) == [burst] * is_taken


def test_burst_has_the_writes_of_ten_minutes_on_each_side_that_has_enough():
    sightings, _ = find(bursts=[BURST, (3910, 4000)], is_last=True)
    assert [[writes.count for writes in sighting.around] for sighting in sightings] == [[600, 600], [600]]


def test_two_bursts_in_one_episode_are_one_load():
    sightings, _ = find(bursts=[(1990, 2050), (2110, 2170)], episodes=[make_diagnosis(2020, 2140)])
    assert list_times(sightings) == [(2020, 2140)]


def queued(*episode):
    return make_diagnosis(*episode, figures=BUSY_WORKERS)


STARTUP = queued(2000, 2200, EpisodeKind.STARTUP)


@table(
    "episode, given, times",
    {
        "over": (queued(2000, 2200), {}, [(2000, 2200)]),
        "no queue": (make_diagnosis(2000, 2200), {}, []),
        "a start": (STARTUP, {}, []),
        "a start that decides": (STARTUP, {"decisive": STARTUP}, [(2000, 2200)]),
        "ongoing for 599 s": (queued(3401, 4000), {}, []),
        "ongoing for 600 s": (queued(3400, 4000), {}, [(3400, 4000)]),
        "in the last analysis": (queued(3900, 4000), {"is_last": True}, [(3900, 4000)]),
        "short rest": (queued(2000, 2200), {"seen": {"episodes": 2100}}, []),
        "long rest": (queued(2000, 3000), {"seen": {"bursts": 2100}}, [(2100, 3000)]),
        "run in it": (queued(2000, 3000), {"runs": [(2500, 2510)], "figures": ()}, []),
        "run before the rest": (
            queued(2000, 3000),
            {"runs": [(2000, 2100)], "seen": {"incidents": 2100}},
            [(2100, 3000)],
        ),
    },
)
def test_episode_with_a_queue_is_a_load_when_it_is_complete_or_long(episode, given, times):
    sightings, seen = find(episodes=[make_diagnosis(1000, 1100), episode], **given)
    assert list_times(sightings) == times
    assert (seen.episodes == episode.case.episode.window.end) is bool(times)


@pytest.mark.parametrize("kind", [EpisodeKind.LOAD, EpisodeKind.STARTUP])
@table(
    "window, start, is_load",
    {
        "a minute on both sides": ((1940, 2060), 2000, False),
        "from the new process's first scrape": ((2010, 2040), 2000, False),
        "queue from before": ((1930, 2060), 2000, True),
        "queue that stays": ((1990, 2070), 2000, True),
        "start before the data": ((1000, 1040), 995, True),
    },
)
def test_queue_of_an_ordinary_restart_is_no_load_now_or_later(kind, window, start, is_load):
    episode = queued(*window, kind)
    sightings, seen = find(episodes=[episode], decisive=episode, starts=[start])
    assert list_times(sightings) == [window] * is_load
    assert seen.episodes == window[1]


@table(
    "since, given, times",
    {
        "latest of equal ones": (0, {}, [(3400, 3700)]),
        "ends 80 s before the data": (3620, {}, [(3620, 3920)]),
        "ends 79 s before it": (3621, {}, []),
        "after a burst": (3400, {"bursts": [(3400, 3490)], "seen": {"bursts": 4000}}, [(3570, 3870)]),
        "after a late wait": (
            3400,
            {"late": [LateWait(3400, 3500, 100, 10, is_waiting=False)], "seen": {"incidents": 4000}},
            [(3580, 3880)],
        ),
        "after a start": (3400, {"starts": [3500]}, [(3590, 3890)]),
        "before a start": (3400, {"starts": [3710]}, [(3400, 3700)]),
        "gap": (3000, {"scrapes": [time for time in SCRAPES if not 3100 < time < 3500]}, [(3580, 3880)]),
        "idle": (3620, {"figures": [controller(busy_workers_mean=0.049)]}, []),
    },
)
def test_ordinary_work_is_five_minutes_apart_from_all_else(since, given, times):
    sightings, _ = find(**given | {"seen": {"ordinary": since} | given.get("seen", {})})
    assert list_times(sightings) == times


@table(
    "given, loads",
    {
        "busy workers": ({}, [(LoadKind.STEADY, FindingCode.WORKERS_SATURATED)]),
        "stated failure": (STATED, []),
        "failing writes": (FAILING, []),
        "beyond settings": ({"figures": ()}, []),
    },
)
def test_late_work_without_a_burst_has_the_kind_of_its_cause_if_settings_matter(given, loads):
    sightings, _ = find(runs=[(2000, 2100)], **given)
    assert [(one.load.kind, one.load.cause) for one in sightings] == loads


@table(
    "given, has_failed",
    {
        "setting too low": ({}, False),
        "stated failure": (STATED, True),
        "failing writes": (FAILING, True),
    },
)
def test_late_burst_has_failed_unless_settings_may_help(given, has_failed):
    (sighting,), _ = find(runs=[(2000, 2100)], bursts=[BURST], **given)
    assert sighting.has_failed is has_failed


@table(
    "outages, times",
    {
        "after 80 s": ([(2080, 2500)], (1990, 2080)),
        "after 70 s": ([(2070, 2500)], (1990, 2410)),
        "the first in the run": ([(1500, 1600), (2200, 2250), (2350, 2500)], (1990, 2200)),
        "after the run": ([(2450, 2500)], (1990, 2410)),
    },
)
def test_run_that_an_outage_spoilt_is_taken_up_to_that_outage(outages, times):
    sightings, _ = find(runs=[(2000, 2400)], bursts=[(1990, 2410)] * 2, outages=outages)
    assert list_times(sightings) == [times]
