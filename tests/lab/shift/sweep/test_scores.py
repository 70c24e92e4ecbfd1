"""The plan and the scores of the sweep."""

import pytest

from lab.shift.channels import Said
from lab.shift.inputs import Scrape
from lab.shift.job_ends import JobEnd
from lab.shift.plan import ROLLOUT
from lab.shift.sweep.active_workers import compare_active_workers
from lab.shift.sweep.failed_jobs import Naming, score_failed_jobs
from lab.shift.sweep.plan import SWEEP_HAPPENING, draw_sweep

SHIFT_END = 600.0


def make_end(name, ray_result="SUCCEEDED", kuberay_result="Failed", time=100.0):
    return JobEnd(
        path=f"team/{name}",
        ray_result=ray_result,
        ray_ended_at=50.0,
        kuberay_result=kuberay_result,
        kuberay_ended_at=time,
        message="The RayJob submitter finished at noon" if kuberay_result == "Failed" else "",
    )


ENDS = [
    make_end("late"),
    make_end("punctual", kuberay_result="Complete"),
    make_end("broken-stream", ray_result="RUNNING"),
    make_end("last-second", time=SHIFT_END - 1.0),
]


@pytest.mark.parametrize(
    ("names", "is_met"),
    [(["late"], True), (["late", "last-second"], True), ([], False), (["late", "broken-stream"], False)],
)
def test_watcher_must_name_the_wrongly_failed_jobs_and_no_others(names, is_met):
    harms = [{"kind": "failed-job", "subject": f"RayJob team/{name}"} for name in names]
    score = score_failed_jobs(ENDS, [Said(SHIFT_END, "sidecar", "harms", harms)], SHIFT_END)
    assert (score.succeeded_count, score.failed_count, score.is_met) == (2, 1, is_met)
    assert score.baseline == Naming(right_count=1, false_count=1)


def test_shift_without_an_answer_of_the_watcher_has_no_score():
    assert score_failed_jobs([], [], SHIFT_END) is None


@pytest.mark.parametrize(("true", "seen", "is_met"), [(2.0, 2.4, True), (2.0, 2.6, False), (0.02, 0.1, True)])
def test_active_workers_may_be_off_by_a_quarter_or_by_a_tenth_of_a_worker(true, seen, is_met):
    series = 'controller_runtime_reconcile_time_seconds_sum{controller="rayjob"}'
    scrapes = [Scrape(time, "operator", f"{series} {true * time}\n") for time in (0.0, 100.0, 200.0)]
    said = [Said(50.0, "sidecar", "workers", {"rayjob": 10.0}), Said(150.0, "sidecar", "workers", {"rayjob": seen})]
    (mean,) = compare_active_workers(scrapes, said, since=100.0)
    assert (mean.true, mean.watcher, mean.is_met) == (pytest.approx(true), seen, is_met)


def test_prepared_operator_has_taken_over_before_the_sweep():
    plan = draw_sweep("prepared", 1, "1.8.0")
    times = {happening.name: happening.since for happening in plan.happenings}
    assert times[SWEEP_HAPPENING] - times[ROLLOUT] > plan.stock.operator_start_seconds + 30.0
