"""The values for the backlog that is there now, and whether to restart for them."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.advice.loads.rulings import Effect, Ruling
from advisor.delay.work import Waiting
from advisor.model.advice import RecommendationState as State
from advisor.model.advice import Status
from advisor.model.inputs.policy import Policy
from tests.advice.backlogs import list_advised, make_backlog, recommend
from tests.advice.built_loads import list_figures
from tests.advice.trials import make_kept, occur

INHERITED = {"is_inherited": True}


def advise_workers(workers, **backlog):
    return list_advised(recommend(workers, make_backlog(workers, **backlog))).get("concurrency")


@pytest.mark.parametrize(
    ("workers", "backlog", "advised"),
    [
        pytest.param(1, {"arriving": 1.2}, 10, id="a small need gets a whole first step"),
        pytest.param(1, {"waiting_seconds": 30.0}, 10, id="so does a backlog that has only just begun"),
        pytest.param(1, {"arriving": 30.0}, 10, id="a large need gets no more before a trial"),
        pytest.param(4, {"arriving": 3.5, "waiting_seconds": 840.0}, 12, id="arrivals with room, and what waits"),
        pytest.param(10, {"arriving": 10.0}, 16, id="arrivals alone"),
        pytest.param(10, {"waiting_seconds": 2400.0}, 24, id="waiting work alone"),
        pytest.param(10, {"arriving": 90.0}, 32, id="a further step is bounded too"),
        pytest.param(10, {"arriving": 5.0, "waiting_seconds": 300.0}, None, id="the workers suffice"),
        pytest.param(4, {"arriving": 2.0, **INHERITED}, None, id="fewer than a first step suffice after a rollout"),
        pytest.param(10, {"work": {"waiting": (Waiting(2, 9000.0),)}}, None, id="two huge objects use two workers"),
        pytest.param(10, {"waiting_seconds": 2400.0, "work": {"polling_workers": 11.0}}, 16, id="polls only"),
        pytest.param(10, {"arriving": 20.0, "working_share": 0.25}, None, id="most time goes to the limiter"),
    ],
)
def test_workers_serve_what_arrives_with_room_and_what_waits_in_two_minutes(workers, backlog, advised):
    assert advise_workers(workers, **backlog) == advised


@given(st.integers(1, 40), st.floats(0.0, 100.0), st.floats(0.0, 50.0), st.floats(0.0, 5000.0))
def test_more_work_never_gets_fewer_workers(workers, arriving, more, waiting_seconds):
    less = advise_workers(workers, arriving=arriving, waiting_seconds=waiting_seconds) or workers
    assert (
        workers
        <= less
        <= (advise_workers(workers, arriving=arriving + more, waiting_seconds=waiting_seconds) or workers)
    )


@pytest.mark.parametrize(
    ("ruling", "advised"),
    [
        pytest.param(Ruling(Effect.USELESS, "retries"), None, id="failing retries"),
        pytest.param(Ruling(Effect.HARMFUL, "429"), None, id="a server that sheds load"),
        pytest.param(Ruling(Effect.USELESS, "slow", is_untried=True), 10, id="slow writes"),
        pytest.param(Ruling(Effect.HARMFUL, "slow", is_untried=True), 10, id="a queue, as earlier releases ruled"),
    ],
)
def test_findings_of_the_last_minutes_say_whether_workers_can_help(ruling, advised):
    assert advise_workers(2, arriving=4.0, effects={"concurrency": ruling}) == advised


@pytest.mark.parametrize(
    ("backlog", "limits"),
    [
        pytest.param({"used_qps": 1.0}, {}, id="both suffice"),
        pytest.param({"used_qps": 20.0, "arriving": 7.0}, {"qps": 300, "burst": 600}, id="ten times the Pods"),
        pytest.param({"used_qps": 20.0, "arriving": 0.0, "waiting_seconds": 9.0}, {}, id="the burst lets all pass"),
        pytest.param({"used_cores": 0.07, "arriving": 7.0}, {"cpu_cores": 1.0}, id="ten times the CPU time"),
        pytest.param({"used_cores": 0.07, "arriving": 1.4}, {"cpu_cores": 0.5}, id="idle workers need none"),
        pytest.param({"used_cores": 0.03, "arriving": 1.4}, {}, id="a need that is known gets no room"),
        pytest.param(
            {"used_cores": 0.03, "arriving": 0.0, "is_measured": False}, {"cpu_cores": 0.5}, id="a young one does"
        ),
        pytest.param({"used_cores": 0.07, "arriving": 7.0, "cpu_share": 0.1}, {"cpu_cores": 0.5}, id="nor do polls"),
    ],
)
def test_step_has_the_qps_and_cpu_that_its_work_needs(backlog, limits):
    backlog = make_backlog(1, cores=0.1, **{"arriving": 2.0, "used_cores": 0.001} | backlog)
    assert list_advised(recommend(1, backlog, cores=0.1)) == {"concurrency": 10, **limits}


@pytest.mark.parametrize(("used_cores", "cores"), [(0.005, None), (0.03, 0.5)])
def test_unknown_cpu_limit_is_named_only_if_the_default_of_the_chart_is_too_low(used_cores, cores):
    assert recommend(1, make_backlog(1, arriving=7.0, used_cores=used_cores)).advice.min_cpu_cores == cores


@pytest.mark.parametrize(("used_cores", "cores"), [(0.1, 0.5), (0.17, None)])
def test_unknown_cpu_limit_is_raised_alone_only_if_the_use_is_that_of_a_likely_limit(used_cores, cores):
    made = recommend(10, make_backlog(10, waiting_seconds=150.0, used_cores=used_cores))
    assert (made.advice.concurrency.moves, made.advice.min_cpu_cores) == (False, cores)


def test_cautious_step_stays_small():
    assert list_advised(recommend(1, make_backlog(1, arriving=7.0), policy=Policy(cautious=True))) == {"concurrency": 4}


@pytest.mark.parametrize(
    ("backlog", "state"),
    [
        pytest.param({"is_measured": False}, State.AWAITING, id="its two minutes are not over"),
        pytest.param({"clearing_seconds": 290.0}, State.AWAITING, id="it will be gone before another rollout"),
        pytest.param({"clearing_seconds": 310.0}, State.FIRST_STEP, id="it drains slowly"),
        pytest.param({}, State.FIRST_STEP, id="it does not drain"),
    ],
)
def test_second_step_follows_once_the_rollout_has_shown_its_effect(backlog, state):
    first = recommend(1, make_backlog(1, arriving=9.0))
    second = recommend(10, make_backlog(10, arriving=9.0, **INHERITED, **backlog), first)
    assert (second.state, second.awaits_backlog) == (state, state is State.AWAITING)
    assert second.needed == {"concurrency": 10 if state is State.AWAITING else 16}
    assert second.status is not Status.SUFFICES


def test_value_that_is_not_applied_yet_is_lowered_only_by_a_trial():
    first = recommend(4, make_backlog(4, waiting_seconds=1900.0))
    draining = recommend(4, make_backlog(4, waiting_seconds=100.0), first)
    mild = make_kept(occur(4, delay_seconds=11.0))
    over = recommend(4, None, draining, [mild])
    assert [made.needed["concurrency"] for made in (first, draining, over)] == [16, 16, 16]
    assert over.revision == first.revision
    assert recommend(4, None, over, [make_kept(occur(4, delay_seconds=2.0))]).needed == {}


def test_lasting_work_gets_values_before_it_is_late_only_if_it_is_rising():
    level = make_backlog(10, arriving=8.0, is_late=False)
    early = recommend(10, make_backlog(10, arriving=8.0, is_late=False, is_rising=True))
    assert (list_advised(recommend(10, level)), early.needed) == ({}, {"concurrency": 16})
    assert early.advice.timing == ""
    assert recommend(10, level, early).needed == early.needed
    assert recommend(10, None, early).needed == {}


def test_calculation_has_the_arriving_and_the_waiting_work():
    advice = recommend(4, make_backlog(4, arriving=3.5, waiting_seconds=840.0)).advice
    assert list_figures(advice.arithmetic) == [3.5, 840, 12]


def test_calculation_from_metrics_has_a_range_and_says_where_the_step_ends():
    backlog = make_backlog(2, arriving=3.5, waiting_seconds=840.0, work={"most_waiting_seconds": 2000.0})
    assert list_figures(recommend(2, backlog).advice.arithmetic) == [3.5, 840, 2000, 12, 10]


@pytest.mark.parametrize(
    ("backlog", "words"),
    [
        pytest.param({"waiting_seconds": 400.0, "clearing_seconds": 400.0}, "a restart is quicker", id="long"),
        pytest.param({"waiting_seconds": 50.0, "clearing_seconds": 50.0}, "waiting is about as quick", id="short"),
        pytest.param({"arriving": 2.0}, "Restart now", id="it grows"),
        pytest.param({"work": {"polling_workers": 5.0}}, "the polls of running objects", id="polls"),
    ],
)
def test_restart_is_advised_only_if_the_backlog_outlasts_it(backlog, words):
    assert words in recommend(1, make_backlog(1, **backlog)).advice.timing


@pytest.mark.parametrize(
    ("arriving", "has_priorities", "warns"), [(12.0, True, True), (8.0, True, False), (12.0, False, False)]
)
def test_restart_that_would_starve_the_waiting_objects_says_so(arriving, has_priorities, warns):
    advice = recommend(1, make_backlog(1, arriving=arriving, has_priorities=has_priorities)).advice
    assert ("behind all new ones" in advice.timing) is warns
