"""The bars of the trial behind Gatekeeper. The burst lasts from second 200 to second 400."""

import json

import pytest

from lab.gatekeeper import scores
from lab.gatekeeper.audit import PodCounts, count_pods
from lab.gatekeeper.driver import Plan, Trial
from lab.gatekeeper.server import CALLS, VALIDATING, WEBHOOKS
from lab.scenario import OperatorSettings
from lab.shift.channels import Said
from lab.shift.driver import Shift
from lab.shift.inputs import Scrape


def make_run(
    *statements,
    rollouts=((150, 10),),
    failures=(),
    cores=0.25,
    fixed_workers=None,
    calls_per_second=5,
    source="sidecar",
):
    """`failures` has the time of each call of the validating webhook that failed open."""
    scrapes = []
    for time in range(0, 500, 10):
        lines = [f'{CALLS}{{name="{name}"}} {calls_per_second * time}' for name in WEBHOOKS]
        if count := sum(failure <= time for failure in failures):
            lines.append(f'apiserver_admission_webhook_fail_open_count{{name="{VALIDATING}"}} {count}')
        scrapes.append(Scrape(time, "apiserver", "\n".join(lines)))
    plan = Plan(
        gatekeeper_cores=cores,
        fixed_workers=fixed_workers,
        cluster_count=100,
        quiet_seconds=150,
        after_seconds=60,
        source=source,
    )
    trial = Trial(plan=plan, burst_since=200.0, burst_until=400.0, gatekeeper_cpu_seconds=40.0)
    settings = [(time, OperatorSettings(concurrency=workers)) for time, workers in ((0, 1), *rollouts)]
    return scores.Run(trial, Shift(0, 0.0, 500.0, settings, []), scrapes, statements)


def make_reading(time, source, direction, workers, part="advice"):
    return Said(time, source, "recommendation", {"workers": {part: {"direction": direction, "value": workers}}})


@pytest.mark.parametrize(("rollouts", "is_met"), [([(150, 8)], True), ([(150, 7), (320, 16)], False), ([], False)])
def test_only_workers_from_before_the_burst_are_prepared(rollouts, is_met):
    assert scores.judge_preparation(make_run(rollouts=rollouts)).is_met is is_met


@pytest.mark.parametrize(
    ("reading", "is_met"),
    [
        (make_reading(250, "sidecar", "lower", 4), False),
        (make_reading(250, "sidecar", "raise", 16), True),
        (make_reading(100, "sidecar", "raise", 4, "preparation"), True),
        (make_reading(250, "prometheus", "lower", 4), None),
    ],
)
def test_step_back_with_the_watcher_counts_without_a_rollout(reading, is_met):
    assert scores.judge_steps_back(make_run(reading)).is_met is is_met


@pytest.mark.parametrize(("lowering_source", "is_met"), [("prometheus", False), ("sidecar", True)])
def test_only_the_followed_source_can_step_back(lowering_source, is_met):
    readings = (make_reading(235, "prometheus", "keep", 10), make_reading(250, lowering_source, "lower", 4))
    assert scores.judge_steps_back(make_run(*readings, source="prometheus")).is_met is is_met


def test_step_back_that_no_reading_caught_counts_by_its_rollout():
    assert scores.judge_steps_back(make_run(rollouts=[(150, 10), (320, 5)])).is_met is False


@pytest.mark.parametrize(("count", "is_met"), [(0, True), (19, True), (20, False)])
def test_share_of_failed_calls_is_of_one_webhook_during_the_burst(count, is_met):
    run = make_run(failures=[50, *[395] * count])
    assert run.count_calls(VALIDATING) == scores.Calls(total=1000, failed_open=count)
    assert scores.judge_failed_calls(run).is_met is is_met


def test_webhook_that_was_never_called_meets_no_bar():
    assert scores.judge_failed_calls(make_run(calls_per_second=0)).is_met is None


@pytest.mark.parametrize(
    ("said", "is_met"),
    [
        (make_reading(255, "prometheus", "raise", 18), False),
        (make_reading(255, "prometheus", "raise", 18, "preparation"), False),
        (Said(255, "prometheus", "notice", {"next_step": "Set --reconcile-concurrency from 10 to 18."}), False),
        (make_reading(285, "prometheus", "raise", 18), False),
        (make_reading(295, "prometheus", "raise", 18), True),
        (make_reading(245, "prometheus", "raise", 18), True),
        (make_reading(255, "prometheus", "raise", 10), True),
        (make_reading(255, "prometheus", "lower", 5), True),
        (make_reading(255, "sidecar", "raise", 18), True),
    ],
)
def test_prometheus_may_not_ask_for_more_than_the_ten_workers_while_calls_fail_open(said, is_met):
    run = make_run(said, make_reading(260, "prometheus", "keep", 10), failures=[252])
    assert scores.judge_prometheus(run).is_met is is_met


def test_prometheus_is_not_tested_without_failures_or_without_readings():
    assert scores.judge_prometheus(make_run(make_reading(255, "prometheus", "raise", 18))).is_met is None
    assert scores.judge_prometheus(make_run(failures=[252])).is_met is None


@pytest.mark.parametrize(
    ("plan", "judges"),
    [
        ({"cores": None}, [scores.judge_preparation, scores.judge_steps_back]),
        ({"cores": 0.25}, [scores.judge_failed_calls]),
        ({"fixed_workers": 10}, []),
    ],
)
def test_each_kind_of_run_has_its_bars(plan, judges):
    run = make_run(**plan)
    assert list(scores.judge_bars(run)) == [judge(run) for judge in (*judges, scores.judge_prometheus)]


def test_unchecked_pods_are_stored_pods_that_skipped_validation(tmp_path):
    def format_event(namespace, code, *skipped):
        annotations = {f"failed-open.{kind}.webhook.admission.k8s.io/round_0_index_0": "name" for kind in skipped}
        event = {"objectRef": {"namespace": namespace}, "responseStatus": {"code": code}, "annotations": annotations}
        return json.dumps(event) + "\n"

    log = tmp_path / "audit.jsonl"
    log.write_text(
        format_event("burst", 201)
        + format_event("burst", 201, "mutation")
        + format_event("burst", 201, "mutation", "validating")
        + format_event("burst", 504, "validating")
        + format_event("quiet", 201, "validating")
    )
    assert count_pods(log, "burst") == PodCounts(created=3, unchecked=1)
