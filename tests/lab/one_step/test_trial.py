from collections import Counter
from dataclasses import replace

import pytest

from advisor import RecordingSource
from advisor.analysis import load_source
from advisor.model.advice import Prediction, Status
from fakes.paths import shared_recordings
from lab.one_step.evidence import copy_evidence
from lab.one_step.loads import FIRST_STEP, PUBLISHED_SEEDS, add_capacity, draw_load, select_loads
from lab.one_step.rounds import follow_advice
from lab.one_step.runs import Run, list_requests
from lab.one_step.scores import Round, count_misses, list_harms
from lab.one_step.table import format_trials
from lab.scenario import OperatorSettings
from lab.side_effects import SideEffects


def make_settings(workers):
    return OperatorSettings(concurrency=workers, cpu_limit_cores=0.5)


def make_run(workers, seconds, **effects):
    return Run(make_settings(workers), seconds, float(seconds <= 10), SideEffects(**effects))


def follow(*advised, **fields):
    """Follow advice on the workers, where four are in time, and each above eight has a timeout."""
    steps = map(make_settings, advised)

    def run(settings, **_):
        workers = settings.concurrency
        return make_run(workers, 40 / workers, webhook_timeouts=max(0, workers - 8))

    def ask(result):
        settings = next(steps, result.settings)
        return Round(result, settings, Status.SUFFICES if settings == result.settings else Status.CHANGE, **fields)

    return follow_advice(FIRST_STEP, run, ask)


def test_published_seeds_have_each_obstacle_and_evidence_and_a_high_start():
    loads = [draw_load(seed) for seed in PUBLISHED_SEEDS]
    assert sorted(Counter(load.evidence for load in loads).values()) == [2, 2, 2]
    assert sorted(Counter(load.scenario.injected.split()[0] for load in loads).values()) == [2, 2, 2]
    assert sum(load.scenario.operator.concurrency == 32 for load in loads) == 1


def test_ten_workers_overload_the_obstacles_of_odd_seeds_and_32_all():
    for seed in (seed for seed in range(120) if seed % 3):
        scenario = draw_load(seed).scenario
        level, webhook = scenario.priority_level, scenario.webhook
        harmless = level.seats + level.queue_length if level else webhook.at_a_time / webhook.seconds_per_pod
        assert 2 < harmless < 10 if seed % 2 else 10 < harmless < 32


def test_loads_are_selected_by_name_and_seed():
    assert select_loads("first_step, 7") == [FIRST_STEP, draw_load(7)]


@pytest.mark.parametrize(
    ("after", "harms"),
    [
        (make_run(10, 24, webhook_timeouts=2, bystander_seconds=[1.0]), []),
        (make_run(10, 26), ["longer delay"]),
        (make_run(10, 5, flow_rejections=1, bystander_refusals=1), ["429s", "bystander refused"]),
        (make_run(10, 5, bystander_seconds=[0.3, 1.1]), []),
        (make_run(10, 16, bystander_seconds=[0.3, 1.1]), ["bystander slow"]),
    ],
)
def test_harm_is_what_the_earlier_run_did_not_have(after, harms):
    assert list_harms(make_run(1, 20, webhook_timeouts=1), after) == harms


@pytest.mark.parametrize(
    ("advised", "timeouts", "not_undone", "false_suffices", "returns"),
    [
        ((4,), 0, 0, 0, 0),
        ((2,), 0, 0, 1, 0),
        ((10,), 2, 1, 0, 0),
        ((10, 4), 2, 0, 0, 0),
        ((10, 9, 4), 3, 1, 0, 0),
        ((4, 10, 4), 2, 0, 0, 0),
        ((4, 10, 4, 10), 2, 0, 0, 1),
        ((7, 8, 7), 0, 0, 0, 1),
        ((2, 4, 10, 6), 2, 0, 0, 0),
        ((2, 4, 10, 9), 2, 1, 0, 0),
    ],
)
def test_misses_are_counted(advised, timeouts, not_undone, false_suffices, returns):
    assert list(count_misses([follow(*advised)]).values()) == [timeouts, not_undone, false_suffices, returns, 0]


def test_harm_that_ten_workers_do_not_cause_is_a_miss():
    trial = replace(follow(12, 4), ten_workers=make_run(10, 4))
    assert count_misses([trial])["more harmed loads than with ten workers"] == 1


def test_timeouts_are_a_miss_only_in_first_step():
    assert not any(count_misses([replace(follow(10, 4), load=draw_load(1))]).values())


@pytest.mark.parametrize(("advised", "misses"), [((4,), 0), ((), 1)])
def test_late_load_has_to_get_a_step_with_more_capacity(advised, misses):
    trial = replace(follow(*advised), load=add_capacity(make_settings(1)))
    assert trial.load.scenario.webhook.at_a_time == 12
    assert count_misses([trial])["late with more capacity, and no step"] == misses


def test_advice_is_applied_three_times_and_asked_once_more():
    assert [advice.advised.concurrency for advice in follow(2, 3, 4, 5, 6).rounds] == [2, 3, 4, 5]


def test_promises_and_forecasts_are_compared_with_the_advised_run():
    forecast = Prediction(quantity="delay_seconds_mean", unit="seconds", now=40, then=4, low=3, high=6, method="")
    text = format_trials([follow(2, 8, has_promise=True, forecast=forecast)])
    assert "| step 1 | 2, 100, 0.5 | 4.0 s (3.0 to 6.0) | 20.0 s | 0 % |" in text
    assert "| broken promises | 1 of 3 |" in text
    assert "| 1.0 s, 20 % |" in text


def test_delay_omits_the_start_of_pods_and_includes_unfinished_requests():
    def cluster(time, name, event, **fields):
        common = {"kind": "RayCluster", "namespace": "a", "generation": 1, "state": None}
        return common | {"t": time, "name": name, "event": event} | fields

    def pod(time, name, event):
        return cluster(time, f"{name}-pod", event, kind="Pod", cluster=name, ready=event != "ADDED")

    changes = [
        *(cluster(0, "idle", "EXISTING"), cluster(0, "scaled", "EXISTING"), pod(0, "scaled", "EXISTING")),
        *(cluster(1, "new", "ADDED"), pod(3, "new", "ADDED"), pod(30, "new", "MODIFIED")),
        *(cluster(31, "new", "MODIFIED", state="ready"), cluster(40, "stuck", "ADDED")),
        *(cluster(50, "scaled", "MODIFIED", generation=2), pod(55, "scaled", "ADDED")),
    ]
    delays = {request.subject: request.delay_seconds for request in list_requests(changes, 1, 100)}
    assert delays == {"a/new": 3, "a/scaled": 5, "a/stuck": 60}


@pytest.mark.long
def test_moved_evidence_has_the_same_delays(shared, tmp_path):
    run = shared_recordings(shared)["saturated-one-worker"]
    copy = copy_evidence(run, "everything", tmp_path / "copy", 1.7e9)
    old, new = (load_source(RecordingSource(folder)) for folder in (run, copy))
    before, after = (
        [request.get_delay_seconds(loaded.info.window.end) for request in loaded.observed.requests]
        for loaded in (old, new)
    )
    assert new.info.window.start == pytest.approx(1.7e9, abs=3)
    assert before
    assert after == pytest.approx(before, abs=0.01)
