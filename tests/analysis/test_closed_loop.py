"""The stories, policies and scoring rules of the closed loop in `make regret`."""

import subprocess
from collections import Counter
from contextlib import closing
from dataclasses import replace

import pytest

from advisor.model.formatting import format_setting
from advisor.model.results.comparison import Outcome
from advisor.model.webhooks import PodWebhook
from advisor.signals.samples.series_names import SELECTION
from advisor.simulator.parameters import OperatorSettings
from advisor.simulator.workload import Arrival, Workload
from advisor.sources.metrics.webhook_samples import list_webhook_samples
from benchmarks.regret.admission import WEBHOOK_NAME, PriorityLevel, Webhook
from benchmarks.regret.closed_loop.engineer import Engineer, read_order
from benchmarks.regret.closed_loop.rules import follow_rule_of_thumb
from benchmarks.regret.closed_loop.run import LIMIT_SECONDS, Message, Reading, Rollout, Run, Sample, Trace
from benchmarks.regret.closed_loop.scoring import score_trace
from benchmarks.regret.closed_loop.service import ServedRun
from benchmarks.regret.closed_loop.stories import (
    QUIET_SECONDS,
    SHAPES,
    Story,
    add_quiet_beginning,
    draw_shape,
    draw_story,
    make_stream,
)
from benchmarks.regret.closed_loop.table import format_tables, judge_bars, judge_preparation
from benchmarks.regret.closed_loop.timeline import describe_trial
from benchmarks.regret.closed_loop.trial import ADVICE, EARLIER, THUMB, Trial, run_trial
from lab.estimated_ends import EstimatedEnd, list_estimated_ends
from lab.side_effects import sum_series

START = OperatorSettings(cpu_limit_cores=0.5)
ROOMY = Webhook(seats=64, seconds=1.0, timeout_seconds=10.0)
FEW_SEATS = Webhook(seats=2, seconds=1.0, timeout_seconds=3.0)
FAILS_OPEN = replace(FEW_SEATS, is_failing_open=True)
WEBHOOK_CALLS = "apiserver_admission_webhook_request_total"


def make_burst(webhook=ROOMY, count=300, **fields):
    """Return a story in which clusters of five Pods arrive at second 120."""
    workload = Workload(arrivals=tuple(Arrival(120.0, f"a/new-{number}", 4) for number in range(count)))
    return replace(draw_shape("growing-stream", 0), settings=START, webhook=webhook, workload=workload, **fields)


def make_trace(wait_seconds=100.0, workers=(10,), **failures):
    """Return a trace with a rollout each 100 s."""
    rollouts = (Rollout(100.0 * number, replace(START, concurrency=count)) for number, count in enumerate(workers, 1))
    sample = Sample(0.0, late_count=1, owed_turns=1, **failures)
    return Trace(wait_seconds=wait_seconds, rollouts=tuple(rollouts), samples=(sample,))


def make_trial(story, traces):
    return Trial(story, {policy: score_trace(story, trace) for policy, trace in traces.items()})


def run_with_workers(story, workers, seconds=300):
    """Return the trace, and the API server's metrics once all calls have ended."""
    run = Run(story, replace(START, concurrency=workers), is_observed=True)
    run.advance(seconds)
    return run.make_trace(), run.server.format_metrics(seconds + 60).decode()


def list_samples(get_turns):
    """Return 20 minutes of samples, in which all waiting requests are late."""
    return [Sample(seconds, get_turns(seconds), get_turns(seconds)) for seconds in range(0, 1200, 5)]


def list_workers(trace):
    return [rollout.settings.concurrency for rollout in trace.rollouts]


def test_45_seeds_have_each_shape_twice_with_the_watcher_and_once_without():
    counts = Counter((story.shape, story.has_watcher) for story in map(draw_story, range(7, 52)))
    assert counts == {(shape, has_watcher): 1 + has_watcher for shape in SHAPES for has_watcher in (False, True)}


@pytest.mark.parametrize("seed", range(len(SHAPES)))
@pytest.mark.long_except("4")
def test_story_is_late_with_its_starting_settings(seed):
    story = draw_story(seed)
    run = Run(story, story.settings)
    while not run.is_over and run.samples[-1].late_count < 3:
        run.advance(15)
    assert not run.is_over


def test_requests_that_still_wait_count_up_to_the_end():
    trace = follow_rule_of_thumb(make_burst(replace(ROOMY, seconds=9.0), count=100), rollout_seconds=LIMIT_SECONDS)
    assert trace.samples[-1].seconds == LIMIT_SECONDS
    assert trace.wait_seconds == pytest.approx(100 * (LIMIT_SECONDS - 120.0), rel=0.02)


@pytest.mark.long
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


@pytest.mark.long
def test_later_webhook_ends_the_timeouts():
    trace = follow_rule_of_thumb(make_burst(FEW_SEATS, later_webhook=(180.0, ROOMY)), rollout_seconds=60)
    assert 0 < next(sample.timeouts for sample in trace.samples if sample.seconds == 180) == trace.timeouts


@pytest.mark.parametrize(("workers", "is_overloaded"), [(5, False), (10, True)])
def test_overloaded_webhook_that_fails_open_admits_pods_unchecked(workers, is_overloaded):
    trace, metrics = run_with_workers(make_burst(FAILS_OPEN, count=20), workers)
    assert (trace.unchecked_pods > 0) is is_overloaded
    assert sum_series(metrics, "apiserver_admission_webhook_fail_open_count") == trace.unchecked_pods
    assert sum_series(metrics, WEBHOOK_CALLS, rejected="false") == 20 * 5


def test_webhook_for_every_write_also_judges_events_and_updates():
    _, metrics = run_with_workers(make_burst(replace(ROOMY, is_for_every_write=True), count=10), workers=10)
    assert sum_series(metrics, WEBHOOK_CALLS, operation="CREATE") > 10 * (5 + 1)  # the Pods and the Service
    assert sum_series(metrics, WEBHOOK_CALLS, operation="UPDATE") >= 10


def test_webhook_configuration_has_the_samples_of_a_real_watcher():
    webhook = PodWebhook(name=WEBHOOK_NAME, is_mutating=False, timeout_seconds=3.0, is_failing_open=True)
    samples = Run(make_burst(FAILS_OPEN), START).server.list_configuration_samples(0.0)
    assert samples == list_webhook_samples([webhook])
    assert {sample.name for sample in samples} <= SELECTION.names


def test_random_hangs_fail_calls_and_are_no_timeouts():
    trace, metrics = run_with_workers(make_burst(replace(ROOMY, hang_ratio=0.2), count=60), workers=10)
    failed_ratio = sum_series(metrics, WEBHOOK_CALLS, rejected="true") / sum_series(metrics, WEBHOOK_CALLS)
    assert failed_ratio == pytest.approx(0.2, abs=0.06)
    assert trace.timeouts == 0


@pytest.mark.parametrize(("workers", "is_overloaded"), [(3, False), (10, True)])
def test_priority_level_rejects_while_the_webhook_holds_its_seats(workers, is_overloaded):
    level = PriorityLevel(seats=3, seconds=0.0, queue_length=2)
    trace, metrics = run_with_workers(make_burst(count=20, level=level), workers)
    assert (trace.rejections > 0) is is_overloaded
    assert sum_series(metrics, "apiserver_flowcontrol_rejected_requests_total") == trace.rejections


def test_rule_of_thumb_raises_a_low_qps_and_the_cpu_limit_in_one_rollout():
    story = replace(make_burst(count=5), settings=replace(START, qps=5.0, burst=10))
    thumb = OperatorSettings(concurrency=10, qps=100.0, burst=200, cpu_limit_cores=1.0)
    assert follow_rule_of_thumb(story, rollout_seconds=255).rollouts == (Rollout(255, thumb),)


@pytest.mark.parametrize("cores", [0.1, 0.5, 2.0])
def test_order_of_a_notice_is_read_with_its_units(cores):
    text = f"Set --qps from 20 to 5 and the operator's CPU limit to {format_setting('cpu_cores', cores)}."
    assert read_order(text) == {"qps": 5.0, "cpu_cores": cores}


@pytest.mark.parametrize(
    ("recommended", "recommended_later", "workers"),
    [
        pytest.param({}, {}, 10, id="only the notice asks"),
        pytest.param({}, {"concurrency": 3}, 3, id="a newer recommendation replaces it"),
        pytest.param({"concurrency": 10}, {}, None, id="it repeats a recommendation that is withdrawn"),
    ],
)
def test_engineer_obeys_a_notice(recommended, recommended_later, workers):
    engineer = Engineer(reaction_seconds=300)
    notice = Message("change", "worse", "Go back: set --reconcile-concurrency to 10.")
    assert engineer.decide(Reading(seconds=0, values=recommended, notices=(notice,)), START) is None
    settings = engineer.decide(Reading(seconds=300, values=recommended_later), START)
    assert (settings and settings.concurrency) == workers


def test_engineer_applies_the_present_values_after_two_minutes_of_asking():
    engineer = Engineer(reaction_seconds=120)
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
    ("surprises", "counted"), [((), [400, 470]), ((405,), [470]), ((450,), []), ((700,), [400, 470])]
)
def test_only_readings_of_an_undisturbed_drain_with_over_two_minutes_left_count(surprises, counted):
    samples = list_samples(lambda seconds: max(0, 300 - abs(seconds - 300)))  # peaks at 300 s, and is gone at 600 s
    readings = [Reading(seconds=seconds, clears_seconds=650.0) for seconds in (200, 400, 470, 480, 800)]
    expected = [EstimatedEnd(seconds, 600 - seconds, 650 - seconds) for seconds in counted]
    assert list(list_estimated_ends(samples, readings, surprises)) == expected


def test_a_few_turns_that_come_and_go_are_no_backlog_that_drains():
    samples = list_samples(lambda seconds: max(0, 9 - seconds // 60))
    assert not list(list_estimated_ends(samples, [Reading(seconds=200)], ()))


@pytest.mark.parametrize(
    ("workers", "later_webhook", "settings"),
    [
        ((10, 5, 3), None, ()),
        ((10, 4, 10), None, ()),
        ((10, 4, 2, 10, 4), None, ("concurrency",)),
        ((10, 4, 8, 4), None, ("concurrency",)),
        ((10, 4, 8, 4), (350.0, FEW_SEATS), ()),
    ],
)
def test_value_is_taken_back_twice_only_behind_the_same_webhook(workers, later_webhook, settings):
    story = make_burst(later_webhook=later_webhook)
    assert score_trace(story, make_trace(workers=workers)).taken_back_twice == settings


@pytest.mark.parametrize(("unchecked_pods", "is_met"), [(10, True), (11, False)])
def test_unchecked_pods_are_judged_against_the_rule_only_with_the_watcher(unchecked_pods, is_met):
    thumb = make_trace(unchecked_pods=100)
    trials = [
        make_trial(make_burst(FAILS_OPEN), {ADVICE: make_trace(7200.0, unchecked_pods=unchecked_pods), THUMB: thumb}),
        make_trial(make_burst(FAILS_OPEN, has_watcher=False), {ADVICE: thumb, THUMB: thumb}),
    ]
    assert next(judge_bars(trials)).is_met is is_met
    assert "waits | 2.00 h | 0.03 h" in format_tables(trials)


@pytest.mark.parametrize(
    ("advice", "verdicts"),
    [
        (make_trace(109.0, timeouts=11), [True, True, True]),
        (make_trace(111.0), [False, True, True]),
        (make_trace(workers=(10, 5), timeouts=12), [True, False, False]),
    ],
)
def test_waits_restarts_and_timeouts_are_judged_only_where_no_webhook_fails_open(advice, verdicts):
    earlier = make_trace(100.0, timeouts=10)
    trials = [
        make_trial(make_burst(FEW_SEATS), {ADVICE: advice, EARLIER: earlier}),
        make_trial(make_burst(FAILS_OPEN), {ADVICE: make_trace(900.0), EARLIER: earlier}),
    ]
    assert [bar.is_met for bar in judge_bars(trials)][1:4] == verdicts


@pytest.mark.untraced
@pytest.mark.long
def test_scripted_rollout_gets_a_verdict_and_a_notice_names_the_webhook():
    with closing(ServedRun(Story(webhook=ROOMY, workload=make_stream(clusters_per_minute=24)))) as served:
        served.run_until(300)
        served.roll_out(concurrency=10)
        served.run_until(660)
        assert [change.outcome for change in served.list_changes()] == [Outcome.BETTER]
        assert any(WEBHOOK_NAME in notice.summary for notice in served.notices)


@pytest.mark.untraced
@pytest.mark.parametrize("has_watcher", [True, False])
@pytest.mark.long
def test_service_notices_a_burst_and_gets_more_workers(tmp_path, has_watcher):
    trial = run_trial(make_burst(count=100, has_watcher=has_watcher), tmp_path, [ADVICE])
    trace = trial.outcomes[ADVICE].trace
    assert 120 < trace.notice_seconds < 300
    assert list_workers(trace)[0] > 1
    assert any("ROLLOUT" in line for line in describe_trial(trial, timelines=[ADVICE]))
    assert [bar.is_met for bar in judge_bars([trial])][:3] == [None, None, None]


def test_quiet_beginning_is_in_time_and_only_postpones_the_load():
    story = make_burst(count=40, later_webhook=(130.0, FEW_SEATS))
    usual = follow_rule_of_thumb(story, rollout_seconds=0)
    postponed = follow_rule_of_thumb(add_quiet_beginning(story), rollout_seconds=0)
    assert postponed.late_seconds == usual.late_seconds + QUIET_SECONDS
    assert postponed.samples[-1].seconds == usual.samples[-1].seconds + QUIET_SECONDS


def test_engineer_applies_a_preparation_only_with_the_upgrade():
    engineer = Engineer(reaction_seconds=60, upgrade_seconds=300)
    readings = (Reading(seconds=seconds, preparation={"concurrency": 10}) for seconds in (15, 285, 300, 600))
    assert [engineer.decide(reading, START) for reading in readings] == [
        None,
        None,
        replace(START, concurrency=10),
        None,
    ]


def compare_waits(*seconds, webhook=ROOMY, has_watcher=True):
    """Return stories with a quiet beginning and these waits. With the rule of thumb, each has waits of 100 s."""
    story = add_quiet_beginning(make_burst(webhook, count=1, has_watcher=has_watcher))
    return [make_trial(story, {ADVICE: make_trace(own), THUMB: make_trace(100.0)}) for own in seconds]


@pytest.mark.parametrize("has_watcher", [True, False])
@pytest.mark.parametrize(
    ("seconds", "verdicts"),
    [((80.0, 150.0), [True, True]), ((80.0, 155.0), [False, True]), ((50.0, 200.0), [True, False])],
)
def test_waits_of_each_source_are_judged_by_their_mean_and_their_worst_where_nothing_fails_open(
    seconds, verdicts, has_watcher
):
    trials = compare_waits(*seconds, has_watcher=has_watcher)
    trials += compare_waits(900.0, webhook=FAILS_OPEN, has_watcher=has_watcher)
    of_waits = [bar.is_met for bar in judge_preparation(trials)][:4]
    assert of_waits == ([*verdicts, None, None] if has_watcher else [None, None, *verdicts])


@pytest.mark.parametrize(("with_watcher", "from_metrics", "is_met"), [(1, 19, True), (2, 19, False)])
def test_all_stories_together_may_have_as_many_unchecked_pods_as_with_the_rule(with_watcher, from_metrics, is_met):
    trials = []
    for has_watcher, count in ((True, with_watcher), (False, from_metrics)):
        traces = {ADVICE: make_trace(unchecked_pods=count), THUMB: make_trace(unchecked_pods=10)}
        trials.append(make_trial(make_burst(FAILS_OPEN, has_watcher=has_watcher), traces))
    *_, all_unchecked = judge_preparation(trials)
    assert all_unchecked.is_met is is_met


def test_failures_and_unchecked_pods_stand_beside_the_waits():
    advice = make_trace(900.0, timeouts=7, rejections=8, unchecked_pods=6)
    trial = make_trial(add_quiet_beginning(make_burst(FAILS_OPEN)), {ADVICE: advice, THUMB: make_trace()})
    tables = format_tables([trial])
    assert "| the advice | 0.25 h | 1 | 7 | 8 | 6 |" in tables
    assert "0.25 h; 7 timeouts; 8 rejections; 6 unchecked Pods" in tables


@pytest.mark.parametrize("has_watcher", [True, False])
def test_end_of_a_backlog_is_scored_only_with_the_watcher(has_watcher):
    (trial,) = compare_waits(100.0, has_watcher=has_watcher)
    outcome = replace(trial.outcomes[ADVICE], ends=(EstimatedEnd(0.0, 300.0, 300.0),))
    assert ("(1 of 1)" in format_tables([Trial(trial.story, {ADVICE: outcome})])) is has_watcher


@pytest.mark.untraced
@pytest.mark.long
def test_service_gets_its_preparation_applied_without_a_notice():
    with closing(ServedRun(add_quiet_beginning(make_burst(count=1)))) as served:
        served.follow_until(QUIET_SECONDS)
        trace = served.make_trace()
    assert trace.notice_seconds is None
    assert [rollout.seconds for rollout in trace.rollouts] == [QUIET_SECONDS]
    assert list_workers(trace)[0] >= 10


def test_earlier_advisor_runs_the_extracted_package(tmp_path, capfd):
    package = tmp_path / EARLIER / "advisor"
    package.mkdir(parents=True)
    (package / "__init__.py").write_text("raise SystemExit('the extracted package')")
    with pytest.raises(subprocess.CalledProcessError):
        run_trial(draw_story(0), tmp_path, [EARLIER])
    assert "the extracted package" in capfd.readouterr().err
