"""A single analysis names the rollout that its problem began with; a repeated one leaves out the time before."""

from dataclasses import replace
from pathlib import Path

import pytest

from advisor.analysis import load_source, make_report
from advisor.analysis.inputs.rollouts import NO_HISTORY, start_at_last_rollout
from advisor.analysis.inputs.simulated_operator import RecordingPlan, record_simulation
from advisor.model.inputs.source_data import Setup
from advisor.report.summary import make_summary
from advisor.simulator.parameters import OperatorSettings, QueueKind, WorldParameters
from advisor.simulator.workload import Arrival, Restart, Workload
from advisor.sources.files.workload_file import WorkloadFile
from advisor.sources.recordings.recording import RecordingSource
from fakes.reports import UNSIMULATED

pytestmark = pytest.mark.long


@pytest.mark.parametrize(
    ("before", "after", "is_named"), [(8, 1, True), pytest.param(1, 2, False, marks=pytest.mark.release)]
)
def test_lowered_workers_lead_the_report_and_raised_ones_do_not(
    before: int, after: int, is_named: bool, tmp_path: Path
) -> None:
    settings = OperatorSettings(concurrency=before, queue=QueueKind.CLASSIC)
    workload = Workload(
        arrivals=tuple(Arrival(second / 2.0, f"team/c-{second}", 4) for second in range(400)),
        restarts=(Restart(100.0, 2.0, replace(settings, concurrency=after)),),
        duration_seconds=200.0,
    )
    world = WorldParameters(request_seconds=dict.fromkeys(("POST", "PUT", "PATCH", "DELETE"), 0.09))
    record_simulation(WorkloadFile(workload, world, settings, 1), tmp_path, RecordingPlan(interval_seconds=5.0))
    loaded = load_source(RecordingSource(tmp_path), overrides=Setup(args=(f"--reconcile-concurrency={after}",)))
    report = make_report(loaded, UNSIMULATED)
    summary = make_summary(report)
    assert summary.headline.startswith(f"Concurrency changed from {before} to {after}") == is_named
    assert ("Go back" in summary.next_step) == is_named


def test_fresh_rollout_does_not_bring_back_the_settings_from_before_the_last_one(tmp_path: Path) -> None:
    settings = OperatorSettings(concurrency=1, queue=QueueKind.CLASSIC)
    workload = Workload(
        arrivals=tuple(Arrival(second / 3.0, f"team/c-{second}", 4) for second in range(120)),
        restarts=(
            Restart(100.0, 2.0, replace(settings, concurrency=3)),
            Restart(192.0, 2.0, replace(settings, concurrency=4)),
        ),
        duration_seconds=200.0,
    )
    world = WorldParameters(request_seconds=dict.fromkeys(("POST", "PUT", "PATCH", "DELETE"), 0.09))
    record_simulation(WorkloadFile(workload, world, settings, 1), tmp_path, RecordingPlan(interval_seconds=5.0))
    whole = load_source(RecordingSource(tmp_path))
    assert make_report(whole, UNSIMULATED).settings.concurrency.value == 1
    recent = start_at_last_rollout(whole, NO_HISTORY, min_scrapes=5)
    assert make_report(recent, UNSIMULATED).settings.concurrency.value in (3, 4)
    assert recent.observed.rollouts == whole.observed.rollouts
