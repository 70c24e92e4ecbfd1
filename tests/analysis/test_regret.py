"""A sample of `make regret` with small drawn loads, and the rules by which it scores.

A test that takes its situation from a seed first asserts that situation, since a change of the draws may lose it.
"""

from contextlib import closing
from dataclasses import replace
from itertools import product
from unittest.mock import patch

import pytest
from msgspec.structs import replace as replace_fields

from advisor import Options, analyse
from advisor.analysis.pipeline import follow_operator
from advisor.model.results.comparison import Outcome as Verdict
from advisor.report.summary.action_wording import describe_action
from advisor.simulator.parameters import OperatorSettings
from advisor.simulator.workload import Arrival, Workload
from benchmarks.regret.admission import PriorityLevel, Webhook
from benchmarks.regret.changing.following import follow_story
from benchmarks.regret.changing.stories import Change, draw_story
from benchmarks.regret.evidence import LEVELS, SPARSE_SECONDS
from benchmarks.regret.follower import Answer, Follower, Forecast, Question, apply_patch
from benchmarks.regret.loads import PLATFORM_SHAPES, SMALL, DrawnLoad, Server, draw_platform, draw_trial
from benchmarks.regret.scoring import (
    GRID_QPS,
    GRID_WORKERS,
    has_good_settings,
    is_good,
    list_harms,
    make_baselines,
    make_grid_settings,
    score_answers,
)
from benchmarks.regret.table import format_tables
from benchmarks.regret.trial import ADVICE, follow_advice, get_level, run_trial
from benchmarks.regret.world import World

KNOWN_MISSES = {
    "5-jobs": ["not fixed in one", "not fixed in three"],
    "6-services": ["not fixed in one", "not fixed in three", "broken promise", "false suffices"],
    "14-weak-scale-ups": ["not fixed in one", "not fixed in three"],
}
SERVER = Server(0.05, 2000.0, 0.0, dashboard_seconds=0.1, pod_start_seconds=0.05, cpu_factor=1.0)
WEAK_SERVER = replace(SERVER, writes_per_second=40.0)
START = OperatorSettings(cpu_limit_cores=0.1)
GENEROUS = make_baselines(START)["generous"]
WEBHOOK = Webhook(seats=3, seconds=0.3, timeout_seconds=2.0)


def make_world(count, workers, server=SERVER, settings=START, *, folder=None, admission=None):
    workload = Workload(arrivals=tuple(Arrival(0.0, f"a/new-{index}", workers) for index in range(count)))
    return World(DrawnLoad(1, "burst", workload, settings, server, 1.0, admission=admission), folder=folder)


def with_workers(count, **claims):
    return Answer(settings=replace(GENEROUS, concurrency=count), **claims)


def score(world, *answers):
    return score_answers(world, ADVICE, LEVELS[0], answers)


def test_generous_settings_slow_others_on_a_weak_server_for_no_gain():
    world = make_world(32, 8, WEAK_SERVER, OperatorSettings(concurrency=4))
    assert "slows others for no gain" in list_harms(world, GENEROUS)


@pytest.mark.parametrize(("workers", "harms"), [(6, ()), (12, ("slows others for no gain",))])
def test_slowing_others_is_harm_only_if_half_the_workers_do_as_well(workers, harms):
    world = make_world(40, 8, admission=Webhook(seats=3, seconds=1.5, timeout_seconds=10.0))
    settings = with_workers(workers).settings
    assert world.run(settings).overloaded_seconds >= world.run(START).overloaded_seconds + 10.0
    assert list_harms(world, settings) == harms


@pytest.mark.parametrize("admission", [WEBHOOK, PriorityLevel(seats=3, seconds=0.05, queue_length=20)])
@pytest.mark.long
def test_limited_admission_fails_only_with_many_workers(admission):
    world = make_world(40, 2, admission=admission)
    undone = score(world, with_workers(32), with_workers(3))
    assert "timeouts or 429s" in undone.steps[0].harms
    assert (undone.is_harmed, undone.stays_harmed) == (True, False)
    assert score(world, with_workers(32), with_workers(32)).stays_harmed


def test_webhook_bounds_the_rate_of_pods():
    run = make_world(100, 2, admission=WEBHOOK).run(with_workers(10).settings)
    assert max(delay for _, delay in run.requests) == pytest.approx(300 * 0.3 / 3, rel=0.15)


@pytest.mark.long
def test_recording_names_the_webhook_that_timed_out(tmp_path):
    evidence = make_world(40, 2, settings=GENEROUS, admission=WEBHOOK).record(tmp_path)[0]
    assert any("failed calling webhook" in record.detail for record in evidence.log())


@pytest.mark.parametrize(("writes_per_second", "expected"), [(25.0, False), (200.0, True), (2000.0, True)])
@pytest.mark.long_except("2000.0-True")
def test_short_search_agrees_with_the_whole_grid(writes_per_second, expected):
    world = make_world(60, 3, replace(SERVER, writes_per_second=writes_per_second))
    cells = (make_grid_settings(START, *values) for values in product(GRID_WORKERS, GRID_QPS))
    assert any(is_good(world, settings) for settings in cells) is expected
    assert has_good_settings(world) is expected


@pytest.mark.parametrize(("workers", "expected"), [((4, 8, 16), False), ((16, 4, 4), False), ((16, 4, 8), True)])
def test_one_correction_is_no_back_and_forth(workers, expected):
    assert score(make_world(1, 1), *map(with_workers, workers)).goes_back_and_forth is expected


@pytest.mark.parametrize(("workers", "rounds", "rollouts"), [((2, 2, 3), 2, 1), ((2, 3, 4, 5, 6), 4, 3)])
@pytest.mark.long
def test_advice_is_followed_until_it_keeps_the_settings_or_three_times(tmp_path, workers, rounds, rollouts):
    world, answers = make_world(1, 1), map(with_workers, workers)
    followed = follow_advice(world, tmp_path, LEVELS[1], lambda _: next(answers))
    assert [question.settings.concurrency for question, _ in followed] == [1, *workers][:rounds]
    assert score(world, *(answer for _, answer in followed)).rollouts == rollouts


@pytest.mark.untraced
@pytest.mark.parametrize("level", LEVELS)
@pytest.mark.long
def test_follower_remembers_loads_and_the_verdict_on_a_change(tmp_path, level):
    world, answers = make_world(150, 3), map(with_workers, (10, 16, 16))
    with (
        closing(Follower()) as follower,
        patch("benchmarks.regret.follower.follow_operator", wraps=follow_operator) as spy,
    ):
        for question, _ in follow_advice(world, tmp_path, level, lambda _: next(answers)):
            follower.ask(question)
    past = spy.call_args.args[2]
    assert {item.settings["concurrency"] for kept in past.standing.loads for item in kept.load.occurrences} == {1, 10}
    assert [change.comparison.outcome for change in past.changes.measured] == [Verdict.BETTER]


def assert_late_load_gets_no_rollout(load, folder):
    world = World(load)
    assert not world.run(load.settings).meets_objective
    with closing(Follower()) as follower:
        ((question, answer),) = follow_advice(world, folder, LEVELS[0], follower.ask)
    assert (answer.settings, answer.status) == (question.settings, "nearest")


@pytest.mark.untraced
@pytest.mark.long
def test_no_rollout_is_advised_for_a_load_behind_a_qps_that_429s_forbid_to_raise(tmp_path):
    load = draw_trial(985576)
    arrivals = load.workload.arrivals
    pods_per_second = sum(1 + cluster.workers for cluster in arrivals) / arrivals[-1].at_seconds
    assert pods_per_second > load.settings.qps
    assert load.server.refused_ratio > 0.01
    assert_late_load_gets_no_rollout(load, tmp_path)


@pytest.mark.untraced
@pytest.mark.long
def test_no_rollout_is_advised_for_scale_ups_whose_workers_already_fill_the_server(tmp_path):
    """With more workers, the best case meets the objective, but has a longer mean delay."""
    load = draw_trial(799094)
    assert len(load.workload.scalings) > load.settings.concurrency
    assert load.settings.concurrency / load.server.write_seconds > load.server.writes_per_second
    assert_late_load_gets_no_rollout(load, tmp_path)


@pytest.mark.parametrize(("is_conditional", "misses"), [(False, ["wrong forecast"]), (True, [])])
def test_forecast_is_compared_with_its_load_in_any_round(is_conditional, misses):
    world = make_world(40, 2)
    begin = world.get_begin(2)
    forecast = Forecast(seconds=9.0, since=begin - 1.0, until=begin + 5.0, is_conditional=is_conditional)
    outcome = score(world, with_workers(32, forecast=forecast))
    assert outcome.steps[0].error.true_seconds == pytest.approx(world.run(GENEROUS).delay_seconds)
    assert outcome.list_misses() == misses


def test_each_shape_gets_each_level():
    assert len({(seed % len(PLATFORM_SHAPES), get_level(seed)) for seed in range(7, 52)}) == 45


@pytest.mark.long
def test_only_the_patch_is_applied(tmp_path):
    advice = analyse(make_world(60, 3).record(tmp_path)[0], Options()).advice
    patched = apply_patch(START, advice)
    assert patched.concurrency == advice.concurrency.value > 1
    assert patched.cpu_limit_cores == advice.cpu_cores.value > 0.1
    assert apply_patch(START, replace_fields(advice, patches=(), min_cpu_cores=4.0)) == START


@pytest.mark.untraced
@pytest.mark.parametrize(("seed", "level"), [(51, LEVELS[0]), (41, LEVELS[-1])], ids=["everything", "sparse scrapes"])
@pytest.mark.long
def test_next_step_is_the_step_back_after_timeouts_that_made_no_incident(tmp_path, seed, level):
    """A webhook loses so many seats that the calls of the present workers no longer fit into its timeout."""
    story, steps = draw_story(seed), []
    workers, shrunk = story.before.settings.concurrency, story.after.admission
    assert story.level == level
    assert story.before.admission.seats >= workers > shrunk.seats * shrunk.timeout_seconds / shrunk.seconds
    with closing(Follower()) as follower:
        for number, load in enumerate((story.before, story.after)):
            world = World(load)
            folder = world.record_round(tmp_path, story.before.settings, number, keeps_lines=True)
            where = {"folder": str(folder), "level": story.level, "calm_until": world.get_begin(number)}
            report = follower.make_report(Question(settings=story.before.settings, **where))
            steps.append(describe_action(report).changes_settings)
    assert (steps, report.incidents) == ([False, True], ())
    assert "overload" in describe_action(report).text
    assert report.advice.concurrency.value == workers / 2
    assert report.recommendation.capacity.workers == pytest.approx(story.after.admission.seats, abs=1)


def list_rounds(story, cache):
    """Return the rounds of a story in which the advice is followed."""
    with closing(Follower()) as follower:
        return follow_story(story, cache, follower.ask)


@pytest.mark.untraced
@pytest.mark.long
def test_cpu_limit_that_a_short_burst_reaches_is_no_capacity_of_the_server(tmp_path):
    """Of the advice for a sweep only the workers are applied, and the webhook has a seat for each of them."""
    story = draw_story(759024)
    assert (story.before.shape, story.change) == ("sweep", Change.PARTLY_APPLIED)
    first, partly, *_ = list_rounds(story, tmp_path)
    assert first.settings.concurrency < partly.settings.concurrency <= story.after.admission.seats
    assert partly.settings.cpu_limit_cores == first.settings.cpu_limit_cores < first.answer.settings.cpu_limit_cores
    assert partly.answer.settings.cpu_limit_cores > partly.settings.cpu_limit_cores


@pytest.mark.untraced
@pytest.mark.long
def test_slow_writes_call_for_no_step_back_while_the_cpu_limit_may_explain_them(tmp_path):
    """After a step to more workers, the CPU limit falls to that of the chart. Sparse scrapes do not show the limit."""
    story = draw_story(211148)
    assert (story.change, story.setting, story.level) == (Change.LOWERED, "cpu", LEVELS[-1])
    lowered = next(item for item in list_rounds(story, tmp_path) if item.is_after_change)
    assert lowered.settings.concurrency > story.before.settings.concurrency
    assert lowered.settings.cpu_limit_cores < story.before.settings.cpu_limit_cores
    assert lowered.answer.settings.concurrency == lowered.settings.concurrency
    assert not lowered.answer.says_nothing_helps


@pytest.mark.untraced
@pytest.mark.long
def test_unseen_cpu_limit_is_never_advised_below_an_earlier_advice(tmp_path):
    """A webhook gains seats, so that a second step follows. Sparse scrapes do not show the limit of the first."""
    story = draw_story(211205)
    assert (story.change, story.level) == (Change.CAPACITY_RISES, LEVELS[-1])
    rounds = list_rounds(story, tmp_path)
    steps = [item.answer.settings for item in rounds if item.answer.settings != item.settings]
    assert [settings.cpu_limit_cores for settings in steps] == [1.0, 1.0]


@pytest.mark.untraced
@pytest.mark.long
def test_sweep_is_sized_for_although_a_milder_incident_has_followed_it(tmp_path):
    """68 RayJobs arrive together. Their polls then make a few ordinary requests late, twice."""
    load = draw_platform(8465)
    assert [(job.kind, job.at_seconds) for job in load.workload.arrivals] == [("RayJob", 0.0)] * 68
    report = analyse(World(load).record(tmp_path)[0], Options())
    sweep, *milder = report.incidents
    assert [incident.request_count < sweep.request_count for incident in milder] == [True, True]
    assert apply_patch(load.settings, report.advice).cpu_limit_cores > load.settings.cpu_limit_cores


def test_kept_runs_are_read_instead_of_simulated(tmp_path):
    first = make_world(5, 1, folder=tmp_path).run(START)
    assert make_world(9, 1, folder=tmp_path).run(START) == first != make_world(9, 1).run(START)


def test_all_settings_meet_the_same_ordinary_life():
    load = draw_platform(PLATFORM_SHAPES.index("resync"), SMALL)
    few, many = (World(load).run(replace(load.settings, concurrency=workers)) for workers in (1, 8))
    assert not load.workload.arrivals
    assert len(few.requests) > 5
    assert sorted(begin for begin, _ in few.requests) == pytest.approx(
        sorted(begin for begin, _ in many.requests), abs=0.1
    )


def test_calling_late_settings_sufficient_misses_the_bars():
    outcome = score(make_world(60, 3), Answer(settings=START, status="suffices", meets_objective=True))
    assert outcome.list_misses() == ["not fixed in one", "not fixed in three", "broken promise", "false suffices"]
    tables = format_tables([outcome])
    assert (tables.count("**missed**"), tables.count("not measured")) == (4, 2)


@pytest.mark.untraced
@pytest.mark.long
def test_advice_for_small_loads_has_only_the_known_misses(tmp_path):
    loads = (draw_trial(seed, SMALL) for seed in range(len(PLATFORM_SHAPES)))
    advised = [outcome for load in loads for outcome in run_trial(load, tmp_path) if outcome.column == ADVICE]
    assert {outcome.load: misses for outcome in advised if (misses := outcome.list_misses())} == KNOWN_MISSES
    assert any(outcome.can_be_fixed and outcome.last_applied.is_good for outcome in advised)


@pytest.mark.untraced
@pytest.mark.parametrize(
    ("seed", "kind", "has_restart"),
    [
        pytest.param(333354, "scale-up", True, id="scale-ups come together with a restart"),
        pytest.param(333416, "RayCluster", True, id="new clusters come together with a restart"),
        pytest.param(333365, "RayJob", False, id="new jobs come between two scrapes"),
    ],
)
@pytest.mark.long
def test_sparse_metrics_do_not_vouch_for_a_late_burst(seed, kind, has_restart, tmp_path):
    load = draw_trial(seed)
    workload = load.workload
    burst = workload.scalings if kind == "scale-up" else [new for new in workload.arrivals if new.kind == kind]
    assert max(request.at_seconds for request in burst) < SPARSE_SECONDS
    assert any(restart.at_seconds == 0.0 for restart in workload.restarts) is has_restart
    (outcome,) = (outcome for outcome in run_trial(load, tmp_path) if outcome.column == ADVICE)
    assert outcome.level == LEVELS[-1]
    assert outcome.was_late
    assert "false suffices" not in outcome.list_misses()
