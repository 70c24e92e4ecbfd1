"""The status of a recommendation, its loads, and when and why it last changed."""

import pytest
from msgspec.structs import replace

from advisor.advice.changes import HarmfulChange
from advisor.advice.decision import Previous, advise
from advisor.advice.results.choice import Choice, SizingMethod
from advisor.advice.results.recommendation import Proposal, assign_revision, make_recommendation
from advisor.advice.values import get_values, list_moves
from advisor.model.advice import DAY_SECONDS, DelayForecast, Status
from advisor.model.advice import RecommendationState as State
from advisor.model.incident import Objective
from advisor.model.inputs.change import ChangedSetting
from advisor.model.setting_values import SettingValues
from tests.advice.built_loads import (
    PRESENT,
    build_advice,
    build_capacity,
    build_inputs,
    build_kept,
    build_load,
    build_target,
)
from tests.advice.trials import occur

NOW = 10 * DAY_SECONDS
KEEP, FOUR, EIGHT, FEWER = build_advice(), *(build_advice(concurrency=workers) for workers in (4.0, 8.0, 1.0))
MISSES = DelayForecast(
    now_seconds=40.0, seconds=5.0, low_seconds=4.0, high_seconds=6.0, meets_objective=False, is_simulated=True
)
MEETS = replace(MISSES, meets_objective=True)
UNPROVEN = replace(MEETS, condition="if writes stay quick")
HARM = HarmfulChange(0.0, [ChangedSetting("concurrency", 1.0, 2.0)], is_blamed=True)


def in_time(workers, day=0.0):
    return occur(workers, day=day, delay_seconds=1.0)


def keep(*occurrences, **fields):
    return build_kept(build_load(), *occurrences, **fields)


LATE, SERVED, UNTRIED = keep(occur(2)), keep(in_time(2, 1)), keep(occur(1, day=2))
DOUBTFUL = keep(replace(in_time(2, 3), is_doubtful=True))
FIXED = keep(occur(2), in_time(8, 1))


def recommend(advice, *loads, delays=(), state=State.STEADY, method=SizingMethod.SEARCH, needed=None, **given):
    """Return the recommendation for some loads; ``delays`` are the forecasts of the first ones."""
    by_name = {known.name: delay for known, delay in zip(loads, delays, strict=False)}
    choice = Choice(advice=advice, predictions=(), delays=by_name, headroom=None, method=method)
    needed = get_values(list_moves(advice)) if needed is None else needed
    return make_recommendation(Proposal(state, advice, choice), needed, build_inputs(*loads, now=NOW, **given))


@pytest.mark.parametrize(
    ("advice", "loads", "given", "status", "is_met"),
    [
        pytest.param(KEEP, [SERVED], {}, Status.SUFFICES, True, id="in time"),
        pytest.param(KEEP, [SERVED], {"delays": [MISSES]}, Status.SUFFICES, True, id="whatever a model says"),
        pytest.param(KEEP, [], {}, Status.UNKNOWN, None, id="no load"),
        pytest.param(KEEP, [SERVED, DOUBTFUL], {}, Status.UNKNOWN, None, id="a doubtful one"),
        pytest.param(KEEP, [SERVED], {"state": State.HELD}, Status.UNKNOWN, True, id="values are held back"),
        pytest.param(KEEP, [SERVED], {"state": State.LATE, "is_behind": True}, Status.UNKNOWN, None, id="late now"),
        pytest.param(KEEP, [LATE, SERVED], {"delays": [MEETS]}, Status.NEAREST, False, id="measured to be late"),
        pytest.param(KEEP, [LATE], {"state": State.LATE}, Status.NEAREST, False, id="and late now"),
        pytest.param(KEEP, [UNTRIED], {"delays": [MISSES]}, Status.NEAREST, False, id="predicted to be late"),
        pytest.param(KEEP, [UNTRIED], {"delays": [MEETS]}, Status.SUFFICES, True, id="predicted to be in time"),
        pytest.param(build_advice(qps=None), [LATE], {}, Status.PENDING, None, id="no value can be given"),
        pytest.param(EIGHT, [LATE], {"delays": [MEETS]}, Status.CHANGE, True, id="a forecast"),
        pytest.param(EIGHT, [LATE], {"delays": [UNPROVEN]}, Status.CHANGE, None, id="an unproven one"),
        pytest.param(
            EIGHT, [FIXED], {"method": SizingMethod.MEASURED}, Status.CHANGE, True, id="values that have served"
        ),
        pytest.param(EIGHT, [FIXED], {}, Status.CHANGE, None, id="values from a search"),
        pytest.param(FOUR, [FIXED], {"method": SizingMethod.MEASURED}, Status.CHANGE, None, id="lower values"),
        pytest.param(FEWER, [SERVED], {}, Status.CHANGE, None, id="no trial vouches for fewer workers"),
    ],
)
def test_status_and_whether_the_loads_meet_the_objective(advice, loads, given, status, is_met):
    made = recommend(advice, *loads, **given)
    assert (made.status, made.meets_objective) == (status, is_met)


@pytest.mark.parametrize(("advice", "seconds"), [(KEEP, 40.0), (EIGHT, 5.0)])
def test_delay_of_a_load_changes_only_with_the_settings(advice, seconds):
    (load,) = recommend(advice, LATE, delays=[MEETS]).loads
    assert (load.now_seconds, load.then_seconds) == (40.0, seconds)


@pytest.mark.parametrize(
    ("loads", "delays", "has_condition"),
    [
        pytest.param([LATE, SERVED], [UNPROVEN], True, id="the only open load"),
        pytest.param([LATE, UNTRIED], [UNPROVEN, UNPROVEN], True, id="all open loads"),
        pytest.param([LATE, UNTRIED], [UNPROVEN], False, id="another has no forecast"),
        pytest.param([LATE], [replace(UNPROVEN, meets_objective=False)], False, id="late even then"),
        pytest.param([SERVED], [UNPROVEN], False, id="measured to be in time"),
    ],
)
def test_condition_is_named_if_it_is_all_that_the_objective_depends_on(loads, delays, has_condition):
    assert recommend(EIGHT, *loads, delays=delays).condition == (UNPROVEN.condition if has_condition else "")


def test_unknown_limits_that_stay_are_assumed_not_to_bind():
    assert recommend(KEEP).assumes == ("cpu_cores",)
    assert recommend(build_advice({}, cpu_cores=1.0)).assumes == ("qps",)


def test_only_a_first_step_is_provisional():
    assert [state for state in State if recommend(EIGHT, state=state).is_provisional] == [State.FIRST_STEP]


FULL = keep(occur(2), capacity=build_capacity(1.0))


@pytest.mark.parametrize(
    ("advice", "loads", "since", "fact"),
    [
        pytest.param(FEWER, [FULL], 7.0, "capacity", id="the capacity for a step back"),
        pytest.param(KEEP, [FULL], 100.0, "40 s", id="otherwise its load"),
        pytest.param(FEWER, [LATE], 100.0, "40 s", id="a late load"),
        pytest.param(EIGHT, [LATE, UNTRIED], UNTRIED.modelled.until, "concurrency 1", id="the last late load"),
        pytest.param(EIGHT, [build_kept(build_load(has_just_begun=True))], 100.0, "backlog", id="a backlog"),
        pytest.param(EIGHT, [keep(in_time(8))], NOW, "would miss", id="one that would be late now"),
        pytest.param(EIGHT, [SERVED], NOW - 300.0, "No load", id="an offer"),
        pytest.param(KEEP, [keep(in_time(8))], NOW - 300.0, "No load", id="no change"),
    ],
)
def test_recommendation_dates_from_what_calls_for_it(advice, loads, since, fact):
    made = recommend(advice, *loads)
    assert made.since == since
    assert fact in made.why


def test_going_back_needs_the_old_values_beside_those_that_are_applied():
    last = recommend(build_advice(), needed=SettingValues(concurrency=2.0, qps=100.0))
    made = advise(build_inputs(LATE, now=NOW, harmful=HARM), Previous(last)).recommendation
    assert (made.needed, made.since, made.loads) == ({"concurrency": 1.0, "qps": 100.0}, NOW, (LATE.load,))


def follow(old_advice, advice, *loads, old=None, needed=None, **given):
    """Return what follows the third revision, which dates from second 1."""
    previous = replace(recommend(old_advice), **{"revision": 3, "since": 1.0, "why": "as before"} | (old or {}))
    new = recommend(advice, *loads, needed=needed, **given)
    return assign_revision(new, previous, build_inputs(*loads, now=NOW, **given))


@pytest.mark.parametrize(
    ("advice", "needed", "revision"), [(EIGHT, None, 1), (EIGHT, {}, 0), (KEEP, {"concurrency": 2.0}, 0)]
)
def test_first_recommendation_is_a_revision_only_if_it_asks_for_values(advice, needed, revision):
    assert assign_revision(recommend(advice, needed=needed), None, build_inputs()).revision == revision


@pytest.mark.parametrize(
    ("old_advice", "advice", "given", "is_revised"),
    [
        pytest.param(KEEP, EIGHT, {}, True, id="new values"),
        pytest.param(FOUR, EIGHT, {}, True, id="higher values"),
        pytest.param(EIGHT, FOUR, {}, True, id="lower values"),
        pytest.param(EIGHT, KEEP, {}, True, id="withdrawn"),
        pytest.param(EIGHT, EIGHT, {"old": {"needed": {}}}, True, id="an offer becomes a need"),
        pytest.param(KEEP, FEWER, {"old": {"needed": {"concurrency": 1.0}}}, True, id="back to the needed workers"),
        pytest.param(EIGHT, EIGHT, {}, False, id="the same"),
        pytest.param(EIGHT, EIGHT, {"needed": {"concurrency": 8.0, "qps": 100.0}}, False, id="the same to do"),
        pytest.param(EIGHT, KEEP, {"needed": {"concurrency": 8.0}}, False, id="held"),
        pytest.param(EIGHT, KEEP, {"target": build_target(concurrency=8.0)}, False, id="applied"),
        pytest.param(KEEP, EIGHT, {"needed": {}}, False, id="an offer"),
        pytest.param(FEWER, build_advice(PRESENT | {"concurrency": 4.0}, concurrency=1.0), {}, False, id="still back"),
    ],
)
def test_revision_counts_only_what_the_user_has_to_act_on(old_advice, advice, given, is_revised):
    made = follow(old_advice, advice, LATE, **given)
    assert (made.revision, made.since, made.why != "as before") == ((4, NOW, True) if is_revised else (3, 1.0, False))


@pytest.mark.parametrize(
    ("old", "loads", "state", "since"),
    [
        pytest.param({"why": recommend(KEEP).why}, [LATE], State.LATE, 100.0, id="the first late load"),
        pytest.param({"why": recommend(KEEP).why}, [SERVED], State.STEADY, 1.0, id="still none"),
        pytest.param({"why": recommend(KEEP, UNTRIED).why}, [LATE], State.LATE, 1.0, id="another one"),
        pytest.param({"is_provisional": True}, [LATE], State.ADVISED, 100.0, id="the whole load is known"),
        pytest.param({"is_provisional": True}, [LATE], State.FIRST_STEP, 1.0, id="it goes on"),
    ],
)
def test_better_reason_replaces_the_old_one_without_a_revision(old, loads, state, since):
    previous = replace(recommend(KEEP), revision=3, since=1.0, **{"why": "as before"} | old)
    made = assign_revision(recommend(KEEP, *loads, state=state), previous, build_inputs(*loads))
    assert (made.revision, made.since) == (3, since)


@pytest.mark.parametrize(
    ("advice", "loads", "given", "fact"),
    [
        pytest.param(FOUR, [LATE], {"objective": Objective(delay_seconds=20.0)}, "objective has", id="the objective"),
        pytest.param(FOUR, [LATE], {}, "40 s", id="a load that is late"),
        pytest.param(FOUR, [UNTRIED], {}, "would miss", id="one that would be"),
        pytest.param(FEWER, [UNTRIED], {}, "40 s", id="fewer workers are no prediction"),
        pytest.param(FOUR, [UNTRIED], {"harmful": HARM}, "40 s", id="nor is harm"),
        pytest.param(KEEP, [SERVED], {}, "14 days", id="the late load is forgotten"),
        pytest.param(KEEP, [SERVED], {"old": {"is_provisional": True}}, "backlog", id="the backlog was no load"),
        pytest.param(KEEP, [LATE], {"old": {"is_provisional": True}}, "gain", id="no values help"),
        pytest.param(
            KEEP,
            [keep(occur(1), in_time(4, 1), in_time(3, 2), in_time(2, 3), occur(1, day=4))],
            {},
            "01-04",
            id="in time",
        ),
    ],
)
def test_revision_says_why_the_values_have_changed(advice, loads, given, fact):
    assert fact in follow(EIGHT, advice, *loads, **given).why


def test_withdrawal_names_no_run_with_higher_settings_than_the_present_ones():
    load = keep(occur(1), in_time(workers=2, day=1), in_time(workers=16, day=2))
    why = follow(EIGHT, KEEP, load).why
    assert why.startswith("The present settings suffice")
    assert "concurrency 2," in why


def test_backlog_stays_the_reason_after_the_rollout_while_no_late_load_is_kept():
    rolled_out = {"target": build_target(concurrency=8.0), "needed": {"concurrency": 8.0}}
    made = follow(EIGHT, KEEP, old={"is_provisional": True}, **rolled_out)
    assert (made.revision, made.since, made.why) == (3, 1.0, "as before")
