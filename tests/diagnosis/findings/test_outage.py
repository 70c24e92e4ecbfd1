"""An operator that was stopped for a while was down, whatever the figures across that time suggest."""

from pathlib import Path

import pytest

from advisor.analysis import Options, analyse
from advisor.analysis.inputs.simulated_operator import RecordingPlan, record_simulation
from advisor.model.finding import FindingCode, Severity
from advisor.model.inputs.source_data import Selection, Series, SeriesStore
from advisor.model.report import Report
from advisor.simulator.parameters import OperatorSettings, QueueKind, WorldParameters
from advisor.simulator.workload import Arrival, Existing, Restart, Workload
from advisor.sources.files.workload_file import WorkloadFile
from advisor.sources.recordings.recording import RecordingSource
from fakes.reports import UNSIMULATED

pytestmark = pytest.mark.long

START = RecordingPlan().start


def record(folder: Path, down_seconds: float, queue: QueueKind = QueueKind.PRIORITY) -> Path:
    """Record five minutes; two RayClusters are created ten seconds after the operator stops, if it does."""
    workload = Workload(
        existing=(Existing("team/old", 2),),
        arrivals=(Arrival(70.0, "team/a", 2), Arrival(71.0, "team/b", 2)),
        restarts=(Restart(60.0, down_seconds),) if down_seconds else (),
        duration_seconds=300.0,
    )
    file = WorkloadFile(workload, WorldParameters(), OperatorSettings(queue=queue), 1)
    record_simulation(file, folder, RecordingPlan(interval_seconds=5.0))
    return folder


def list_codes(report: Report) -> set[FindingCode]:
    return {finding.code for episode in report.episodes for finding in episode.findings}


@pytest.mark.parametrize("queue", QueueKind)
def test_operator_stopped_for_two_minutes_was_down(queue: QueueKind, tmp_path: Path) -> None:
    report = analyse(RecordingSource(record(tmp_path, 120.0, queue)), Options())
    first = report.findings[0]
    assert first.code is FindingCode.OPERATOR_FAILS
    assert first.until == pytest.approx(START + 180.0, abs=5.0)
    assert FindingCode.CACHE_LAG not in list_codes(report)
    assert not report.advice.changes_settings


def test_usual_restart_is_no_outage(tmp_path: Path) -> None:
    assert FindingCode.OPERATOR_FAILS not in list_codes(analyse(RecordingSource(record(tmp_path, 20.0)), Options()))


class UnscrapedSource(RecordingSource):
    """A recording whose scraper was away for two minutes."""

    def series(self, selection: Selection) -> SeriesStore:
        def cut(series: Series) -> Series:
            kept = [place for place, time in enumerate(series.times) if not 60.0 < time - START < 180.0]
            return Series(
                series.name,
                series.labels,
                *([column[place] for place in kept] for column in (series.times, series.values)),
            )

        return SeriesStore(map(cut, super().series(selection)), origin="cut")


def test_gap_in_which_pods_were_created_is_no_outage(tmp_path: Path) -> None:
    report = analyse(UnscrapedSource(record(tmp_path, 0.0)), Options())
    assert any("no samples" in note.message for note in report.source.notes)
    assert FindingCode.OPERATOR_FAILS not in list_codes(report)


@pytest.mark.parametrize(("count", "seconds", "goes_on"), [(5, 1260.0, True), (2, 600.0, False), (5, 2400.0, False)])
def test_repeated_restarts_are_a_warning_while_they_go_on(
    count: int, seconds: float, goes_on: bool, tmp_path: Path
) -> None:
    restarts = tuple(Restart(230.0 * number, 5.0) for number in range(1, count + 1))
    workload = Workload(existing=(Existing("team/old", 2),), restarts=restarts, duration_seconds=seconds)
    file = WorkloadFile(workload, WorldParameters(), OperatorSettings(), 1)
    record_simulation(file, tmp_path, RecordingPlan(interval_seconds=15.0))
    first = analyse(RecordingSource(tmp_path), Options()).findings[0]
    assert (first.title == "The operator keeps restarting" and first.until is None) == goes_on


def test_catching_up_after_an_outage_ends_with_its_incident(tmp_path: Path) -> None:
    arrivals = tuple(Arrival(60.0 + 2.0 * number, f"team/c{number}", 4) for number in range(230))
    workload = Workload(arrivals=arrivals, restarts=(Restart(60.0, 300.0),), duration_seconds=520.0)
    file = WorkloadFile(workload, WorldParameters(), OperatorSettings(), 1)
    record_simulation(file, tmp_path, RecordingPlan(interval_seconds=30.0))
    report = analyse(RecordingSource(tmp_path), UNSIMULATED)
    (incident,) = report.incidents
    later = [
        finding
        for episode in report.episodes
        if episode.episode.window.start > incident.since
        for finding in episode.findings
    ]
    assert incident.until is not None
    assert {finding.until for finding in later if finding.severity is Severity.WARNING} == {incident.until}
