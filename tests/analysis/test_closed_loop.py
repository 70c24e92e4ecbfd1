"""The stories, policies and scoring rules of the closed loop in `make regret`."""

from collections import Counter
from dataclasses import replace

import pytest

from advisor.simulator.parameters import OperatorSettings
from advisor.simulator.workload import Arrival, Workload
from benchmarks.regret.admission import Webhook
from benchmarks.regret.closed_loop import rules
from benchmarks.regret.closed_loop.backlog import EstimatedEnd, find_silence, list_estimated_ends
from benchmarks.regret.closed_loop.run import LIMIT_SECONDS, Reading, Run, Sample, Trace
from benchmarks.regret.closed_loop.scoring import Outcome, find_least_settings, list_excesses, list_harms
from benchmarks.regret.closed_loop.service import Engineer
from benchmarks.regret.closed_loop.stories import SHAPES, draw_story
from benchmarks.regret.closed_loop.table import format_tables, judge_bars
from benchmarks.regret.closed_loop.timeline import describe_trial
from benchmarks.regret.closed_loop.trial import ADVICE, POLICIES, Trial, run_trial

START = OperatorSettings(cpu_limit_cores=0.5)
ROOMY = Webhook(seats=64, seconds=1.0, timeout_seconds=10.0)
FEW_SEATS = Webhook(seats=2, seconds=1.0, timeout_seconds=3.0)


def make_burst(webhook=ROOMY, count=300, **fields):
    """Return a story in which clusters of five Pods arrive at second 120."""
    workload = Workload(arrivals=tuple(Arrival(120.0, f"a/new-{number}", 4) for number in range(count)))
    return replace(draw_story(0), settings=START, webhook=webhook, workload=workload, **fields)


def make_trace(wait_seconds, timeouts=0, in_time_ratio=0.0, crowded_seconds=0.0):
    return Trace(
        wait_seconds=wait_seconds,
        in_time_ratio=in_time_ratio,
        crowded_seconds=crowded_seconds,
        last_settings=START,
        rollouts=(),
        samples=(Sample(0.0, late_count=1, owed_turns=1, timeouts=timeouts),),
    )


def list_samples(get_turns):
    """Return 20 minutes of samples, in which all waiting requests are late."""
    return [Sample(seconds, get_turns(seconds), get_turns(seconds)) for seconds in range(0, 1200, 5)]


def list_workers(trace):
    return [rollout.settings.concurrency for rollout in trace.rollouts]


def test_thirty_seeds_have_each_shape_twice_with_the_watcher_and_once_without():
    counts = Counter((story.shape, story.has_watcher) for story in map(draw_story, range(7, 37)))
    assert counts == {(shape, has_watcher): 1 + has_watcher for shape in SHAPES for has_watcher in (False, True)}


@pytest.mark.parametrize("seed", range(len(SHAPES)))
def test_story_is_late_with_its_starting_settings(seed):
    story = draw_story(seed)
    run = Run(story, story.settings)
    while not run.is_over and run.samples[-1].late_count < 3:
        run.advance(15)
    assert not run.is_over


def test_requests_that_still_wait_count_up_to_the_end():
    trace = rules.keep_settings(make_burst(replace(ROOMY, seconds=9.0), count=100), START)
    assert trace.samples[-1].seconds == LIMIT_SECONDS
    assert trace.wait_seconds == pytest.approx(100 * (LIMIT_SECONDS - 120.0), rel=0.02)


def test_rollout_changes_the_cpu_limit():
    story, owed_turns = make_burst(replace(ROOMY, seconds=0.01), cpu_factor=4.0), []
    for cores in (0.1, 2.0):
        run = Run(story, replace(START, cpu_limit_cores=0.1))
        run.advance(120)
        run.roll_out(replace(START, concurrency=10, cpu_limit_cores=cores))
        run.advance(60)
        owed_turns.append(run.samples[-1].owed_turns)
    assert owed_turns[0] > 100
    assert owed_turns[1] == 0


def test_later_webhook_ends_the_timeouts():
    trace = rules.keep_settings(make_burst(FEW_SEATS, later_webhook=(180.0, ROOMY)), replace(START, concurrency=10))
    assert 0 < next(sample.timeouts for sample in trace.samples if sample.seconds == 180) == trace.timeouts


@pytest.mark.parametrize(("webhook", "workers"), [(ROOMY, [32]), (FEW_SEATS, [32, 1])])
def test_generous_values_are_undone_after_a_timeout(webhook, workers):
    assert list_workers(rules.set_generous_values(make_burst(webhook), begin_seconds=255.0)) == workers


@pytest.mark.parametrize(("webhook", "workers"), [(ROOMY, [2, 4, 8]), (FEW_SEATS, [2, 4, 2])])
def test_doubling_is_undone_if_it_gains_nothing(webhook, workers):
    assert list_workers(rules.double_workers(make_burst(webhook, count=400), begin_seconds=255.0))[:3] == workers


def test_engineer_applies_the_present_values_after_two_minutes_of_asking():
    engineer = Engineer()
    asked = {0: {"concurrency": 2}, 60: {}, 75: {"concurrency": 4}, 180: {"concurrency": 4}, 195: {"cpu_cores": 2.0}}
    decisions = [engineer.decide(Reading(seconds=seconds, values=values), START) for seconds, values in asked.items()]
    assert decisions == [None, None, None, None, replace(START, cpu_limit_cores=2.0)]


@pytest.mark.parametrize(
    ("true_seconds", "estimated_seconds", "is_right"),
    [(360, 240, True), (360, 540, True), (360, 230, False), (360, 550, False), (20, 80, True), (20, None, False)],
)
def test_end_is_right_within_a_factor_or_a_minute(true_seconds, estimated_seconds, is_right):
    assert EstimatedEnd(0.0, true_seconds, estimated_seconds).is_right is is_right


@pytest.mark.parametrize(
    ("surprises", "counted"), [((), [400, 500]), ((420,), [500]), ((450,), []), ((700,), [400, 500])]
)
def test_only_readings_of_an_undisturbed_drain_count(surprises, counted):
    samples = list_samples(lambda seconds: max(0, 300 - abs(seconds - 300)))  # peaks at 300 s, and is gone at 600 s
    readings = [Reading(seconds=seconds, clears_seconds=650.0) for seconds in (200, 400, 500, 800)]
    expected = [EstimatedEnd(seconds, 600 - seconds, 650 - seconds) for seconds in counted]
    assert list(list_estimated_ends(samples, readings, surprises)) == expected


def test_a_few_turns_that_come_and_go_are_no_backlog_that_drains():
    samples = list_samples(lambda seconds: max(0, 9 - seconds // 60))
    assert not list(list_estimated_ends(samples, [Reading(seconds=200)], ()))


@pytest.mark.parametrize(
    ("get_turns", "get_sufficient_turns", "values_at", "silence_seconds"),
    [
        pytest.param(lambda seconds: seconds, lambda _: 0, (), 315, id="grows"),
        pytest.param(lambda seconds: seconds, lambda _: 0, (300,), 615, id="values begin the five minutes anew"),
        pytest.param(lambda seconds: seconds, lambda seconds: seconds, (), None, id="no settings could stop it"),
        pytest.param(
            lambda seconds: min(seconds, 315),
            lambda seconds: max(0, min(seconds, 300 - 10 * (seconds - 300))),
            (),
            None,
            id="settings could stop it only at the end",
        ),
        pytest.param(lambda seconds: 1200 - seconds, lambda _: 0, (), None, id="drains"),
        pytest.param(lambda seconds: 100 if seconds > 600 else 5, lambda _: 0, (), None, id="a burst comes"),
    ],
)
def test_silence_counts_while_a_backlog_grows_needlessly(get_turns, get_sufficient_turns, values_at, silence_seconds):
    readings = [Reading(seconds=now, values={"qps": 9} if now in values_at else {}) for now in range(0, 1200, 15)]
    sufficient = list_samples(get_sufficient_turns)
    assert find_silence(list_samples(get_turns), readings, lambda _: sufficient) == silence_seconds


def test_sufficient_settings_are_rolled_out_when_the_silence_began():
    readings = [Reading(seconds=now, values={"qps": 9} if now <= 300 else {}) for now in range(0, 1200, 15)]
    rollout_seconds = set()

    def run_sufficient(seconds):
        rollout_seconds.add(seconds)
        return list_samples(lambda _: 0)

    find_silence(list_samples(lambda seconds: seconds), readings, run_sufficient)
    assert rollout_seconds == {315}


def test_least_settings_come_near_the_best_waits_without_a_timeout():
    def run_fixed(settings):
        rate = min(settings.concurrency, 6.5, 12.0 * settings.cpu_limit_cores)
        return make_trace(1000.0 / rate, timeouts=int(settings.concurrency > 12))

    least = find_least_settings(run_fixed, START)
    assert (least.concurrency, least.cpu_limit_cores) == (6, 0.5)


@pytest.mark.parametrize(("workers", "harms"), [(6, ()), (8, ("slows others for no gain",)), (7, ("timeouts",))])
def test_slowing_others_is_harm_only_for_no_gain(workers, harms):
    def run_fixed(settings):
        count = settings.concurrency
        return make_trace(1000.0 / min(count, 4), timeouts=int(count == 7), crowded_seconds=60.0 * (count > 4))

    assert list_harms(run_fixed, START, replace(START, concurrency=workers)) == harms


@pytest.mark.parametrize(
    ("least_workers", "workers", "cores", "excesses"),
    [(2, 10, 0.5, ()), (2, 11, 0.5, ("too many workers",)), (8, 16, 0.5, ()), (8, 8, 1.0, ("too much CPU",))],
)
def test_twice_the_least_ten_workers_and_the_starting_cpu_are_no_excess(least_workers, workers, cores, excesses):
    least = OperatorSettings(concurrency=least_workers, cpu_limit_cores=0.1)
    assert list_excesses(START, least, OperatorSettings(concurrency=workers, cpu_limit_cores=cores)) == excesses


@pytest.mark.parametrize(
    ("wait_seconds", "verdicts"), [(90, [True, True]), (140, [False, True]), (160, [False, False])]
)
def test_waits_are_judged_against_the_baselines_but_generous(wait_seconds, verdicts):
    waits = dict(zip(POLICIES, (wait_seconds, 300.0, 100.0, 200.0, 10.0), strict=True))
    trial = Trial(draw_story(0), START, {name: Outcome(make_trace(waits[name]), (), ()) for name in POLICIES})
    assert [bar.is_met for bar in judge_bars([trial])][:2] == verdicts
    assert "10 workers: 0.03 h" in format_tables([trial])


@pytest.mark.untraced
@pytest.mark.parametrize("has_watcher", [True, False])
@pytest.mark.long_except("True")
def test_service_notices_a_burst_and_gets_more_workers(tmp_path, has_watcher):
    trial = run_trial(make_burst(count=100, has_watcher=has_watcher), tmp_path, [ADVICE])
    trace = trial.outcomes[ADVICE].trace
    assert 120 < trace.notice_seconds < 300
    assert list_workers(trace)[0] > 1
    assert any("ROLLOUT" in line for line in describe_trial(trial, timelines=[ADVICE]))
    assert [bar.is_met for bar in judge_bars([trial])][:3] == [None, None, None]
