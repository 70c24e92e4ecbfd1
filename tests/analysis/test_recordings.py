"""Diagnoses of recordings of a real operator, against their expected verdicts."""

import gzip
import json
import shutil
import sys
from pathlib import Path

import pytest

from advisor.analysis import Options, analyse
from advisor.model.report import Report
from advisor.report.renderers import render
from advisor.report.rendering.json_report import render_json
from advisor.sources.recordings.recording import RecordingSource
from fakes.paths import shared_recordings
from fakes.reports import UNSIMULATED
from lab.scenario import load_scenario
from tests.analysis.contradictions import find_contradictions
from tests.analysis.keyed_recordings import recordings_with_verdict
from tests.recorded_reports import report_on
from tests.report import readability
from tests.report.verdict.contradictions import check_moment

ANSWER_FILES = ("expected.json",)
OPERATORS_OWN = ("version", "args", "start", "end")
"""Of setup.json, what an operator knows about itself; everything else may be part of the answer key."""


def table(rows: list[tuple[str, Report, list[str]]]) -> str:
    """Format one line per recording: finding, advice and faults."""
    lines = ["", f"{'recording':30} {'finding':22} {'concurrency':12} {'qps':10} {'burst':10} verdict"]
    for name, report, faults in rows:
        advice = report.advice
        lines.append(
            f"{name:30} {report.findings[0].code.value:22} {advice.concurrency.direction.value:12} "
            f"{advice.qps.direction.value:10} {advice.burst.direction.value:10} {'; '.join(faults) or 'right'}"
        )
    return "\n".join(lines)


@pytest.mark.long
def test_recordings_get_their_expected_verdicts(all_keyed: Path, capsys: pytest.CaptureFixture[str]) -> None:
    rows = [
        (folder.name, report, answer.faults(report))
        for folder, answer in recordings_with_verdict(all_keyed)
        for report in [report_on(folder)]
    ]
    right = sum(1 for *_, faults in rows if not faults)
    with capsys.disabled():
        sys.stdout.write(f"{table(rows)}\n{right} of {len(rows)} right\n")
    assert {name: faults for name, _, faults in rows if faults} == {}


@pytest.mark.long
def test_every_fourth_recording_gets_its_expected_verdict(shared: Path) -> None:
    some = list(recordings_with_verdict(shared))[::4]
    faults = {folder.name: answer.faults(report_on(folder)) for folder, answer in some}
    assert faults
    assert {name: found for name, found in faults.items() if found} == {}


def test_keys_decide_the_setting_that_their_recording_is_about(shared: Path) -> None:
    assert [folder.name for folder, answer in recordings_with_verdict(shared) if answer.leaves_subject_open] == []


@pytest.fixture(
    params=[
        "every fourth",
        pytest.param("with a verdict", marks=pytest.mark.long),
        pytest.param("others", marks=pytest.mark.release),
    ]
)
def reports(request: pytest.FixtureRequest, all_keyed: Path) -> dict[str, Report]:
    """Reports by the name of their recording. The others are mostly one load under many settings."""
    judged = [folder for folder, _ in recordings_with_verdict(all_keyed)]
    others = [folder for folder in shared_recordings(all_keyed).values() if folder not in judged]
    folders = {"every fourth": judged[::4], "with a verdict": judged, "others": others}
    return {folder.name: report_on(folder) for folder in folders[request.param]}


@pytest.mark.long
def test_default_reports_are_short_and_in_the_readers_words(reports: dict[str, Report]) -> None:
    faults = {name: readability.list_faults(report) for name, report in reports.items()}
    assert {name: found for name, found in faults.items() if found} == {}


@pytest.mark.long
def test_reports_do_not_contradict_themselves(reports: dict[str, Report]) -> None:
    faults = {name: find_contradictions(report) for name, report in reports.items()}
    assert {name: found for name, found in faults.items() if found} == {}


@pytest.mark.long
def test_rendered_reports_give_one_verdict(reports: dict[str, Report]) -> None:
    pages = {name: render(report, "markdown") for name, report in reports.items()}
    assert [found for name, text in pages.items() for found in check_moment({name: text})] == []


@pytest.mark.long
def test_healthy_operator_is_not_restarted_for_a_forecast_gain_below_a_second(shared: Path, tmp_path: Path) -> None:
    """Without the client's histograms, single runs differ by a second, but the forecast expects a third of that."""
    folder = shared_recordings(shared)["pods-stay-pending"]
    lines = gzip.decompress((folder / "metrics.om.gz").read_bytes()).splitlines(keepends=True)
    histograms = (b"rest_client_request_duration", b"rest_client_rate_limiter")
    (tmp_path / "metrics.om").write_bytes(b"".join(line for line in lines if not line.startswith(histograms)))
    shutil.copy(folder / "setup.json", tmp_path)
    assert not analyse(RecordingSource(tmp_path), Options()).advice.changes_settings


@pytest.mark.parametrize("left_out", ["operator.log.gz", "objects.jsonl.gz"])
@pytest.mark.untraced
@pytest.mark.long
def test_verdicts_hold_without_log_or_objects(shared: Path, tmp_path: Path, left_out: str) -> None:
    """Formulas do not know what the recorded machine can bear, so the answers are the scenarios', for any machine."""
    rows = []
    for folder, _ in recordings_with_verdict(shared):
        answer = load_scenario(folder.name).expected.answer()
        lean = tmp_path / folder.name
        shutil.copytree(folder, lean, ignore=shutil.ignore_patterns(left_out, "operator.stdout.log.gz"))
        report = analyse(RecordingSource(lean), UNSIMULATED)
        assert find_contradictions(report) == [], folder.name
        rows.append((folder.name, report, answer.faults(report)))
    assert {name: faults for name, _, faults in rows if faults} == {}, table(rows)


@pytest.mark.untraced
@pytest.mark.long
def test_the_answer_key_is_never_read(all_keyed: Path, tmp_path: Path, sample: slice) -> None:
    for number, (folder, _) in enumerate(list(recordings_with_verdict(all_keyed))[sample]):
        stripped = tmp_path / f"r{number}"
        shutil.copytree(folder, stripped, ignore=shutil.ignore_patterns(*ANSWER_FILES))
        setup = json.loads((folder / "setup.json").read_text(encoding="utf-8"))
        kept = {key: setup[key] for key in OPERATORS_OWN}
        (stripped / "setup.json").write_text(json.dumps(kept), encoding="utf-8")
        report = analyse(RecordingSource(stripped), Options())
        assert render_json(report) == render_json(report_on(folder)), folder.name


@pytest.mark.parametrize(
    ("name", "finding", "directions"),
    [
        ("throttled-one-worker", "client-throttled", ("raise", "raise", "raise")),
        ("standby-replica", "not-leader", ("no-number", "no-number", "no-number")),
        ("hot-key-big-scale-up", "hot-key", ("keep", "keep", "keep")),
    ],
)
@pytest.mark.long
def test_shipped_recordings_get_their_verdict_and_advice(
    data: Path, name: str, finding: str, directions: tuple[str, str, str]
) -> None:
    report = report_on(data / "recordings" / name)
    advice = report.advice
    assert report.findings[0].code.value == finding
    assert (advice.concurrency.direction, advice.qps.direction, advice.burst.direction) == directions
