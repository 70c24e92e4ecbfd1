"""Facts, log lines and scrapes as input, alone and combined."""

import io
import json
import subprocess
import sys
from pathlib import Path
from typing import Any, Final

import pytest

from advisor import RecordingSource, load_source
from tests.pastes import EXAMPLE, list_scrape_times, paste, save
from tests.support import UNSIMULATED_FLAG, run

BUSY: Final = list_scrape_times()[8]
LINE: Final = "Waited for 17.2s due to client-side throttling, not priority and fairness\n"


@pytest.fixture
def scrape(tmp_path: Path) -> str:
    """A file with a scrape of an operator that has a backlog."""
    return str(save(tmp_path / "metrics.txt", paste(BUSY), BUSY))


@pytest.fixture
def log(tmp_path: Path) -> str:
    """A file with one log line."""
    return str(save(tmp_path / "line.log", LINE, BUSY))


@pytest.fixture
def facts(tmp_path: Path) -> str:
    """A facts file for the same operator."""
    text = "controllers: {raycluster: {queue_wait_seconds_mean: 20, max_concurrent_reconciles: 8}}\n"
    return str(save(tmp_path / "ticket.facts.yaml", text, BUSY))


def report(capsys: pytest.CaptureFixture[str], *options: str) -> dict[str, Any]:
    assert run("analyze", "--output", "json", *options) == 0
    document = json.loads(capsys.readouterr().out)
    assert isinstance(document, dict)
    return document


def test_scrape_and_facts_are_combined(scrape: str, facts: str, capsys: pytest.CaptureFixture[str]) -> None:
    document = report(capsys, "--facts", facts, "--recording", scrape)
    assert document["findings"][0]["code"] == "workers-saturated"
    figures = document["figures"]
    assert figures["controllers.raycluster.max_concurrent_reconciles"]["value"] == 1.0
    assert "metrics.txt" in figures["controllers.raycluster.max_concurrent_reconciles"]["origin"]
    assert "ticket.facts.yaml" in figures["controllers.raycluster.queue_wait_seconds_mean"]["origin"]
    notes = "; ".join(note["message"] for note in document["source"]["notes"])
    assert "a second scrape" in notes
    assert "controllers.raycluster.max_concurrent_reconciles 1, not 8 as in ticket.facts.yaml" in notes


def test_a_log_line_is_evidence(log: str, facts: str, capsys: pytest.CaptureFixture[str]) -> None:
    for options in ((), ("--facts", facts), ("--args", "--qps=5")):
        figures = report(capsys, "--log", log, *options)["figures"]
        assert figures["log.throttle_wait_seconds_peak"]["value"] == 17.2
        assert "line.log" in figures["log.throttle_wait_seconds_peak"]["origin"]


@pytest.mark.parametrize(("group", "profile"), [("acid.zalan.do", "generic"), ("ray.io", "kuberay")])
def test_request_path_in_log_line_selects_the_profile(
    group: str, profile: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    line = f"{LINE.rstrip()}, request: GET:https://10.0.0.1:443/apis/{group}/v1/namespaces/a/things\n"
    document = report(capsys, "--log", str(save(tmp_path / "line.log", line, BUSY)))
    assert document["profile"]["name"] == profile


@pytest.mark.long
def test_log_option_adds_a_log_to_a_metrics_file(capsys: pytest.CaptureFixture[str]) -> None:
    log = EXAMPLE.parent / "operator.log.gz"
    metrics = ("--recording", str(EXAMPLE), UNSIMULATED_FLAG)
    assert report(capsys, *metrics)["source"]["log_lines"] == 0
    assert report(capsys, *metrics, "--log", str(log))["source"]["log_lines"] > 0


@pytest.mark.long
def test_scrape_is_read_from_stdin(scrape: str) -> None:
    command = (sys.executable, "-c", "from advisor.cli import main; main()", "analyze", "--recording", "-")
    with Path(scrape).open("rb") as metrics:
        done = subprocess.run(command, stdin=metrics, capture_output=True, text=True, check=True)
    assert "averages" in done.stdout


@pytest.mark.long
def test_facts_fill_only_what_the_recording_lacks(facts: str, capsys: pytest.CaptureFixture[str]) -> None:
    Path(facts).write_text(
        "controllers: {raycluster: {max_concurrent_reconciles: 8, api_calls_per_reconcile: 7}}\n"
        "demand: {pods_pending: 40}\n"
        "process: {cpu_limit_cores: 2}\n",
        encoding="utf-8",
    )
    document = report(capsys, "--recording", str(EXAMPLE), "--facts", facts, UNSIMULATED_FLAG)
    figures = {name: figure["value"] for name, figure in document["figures"].items()}
    assert figures["controllers.raycluster.max_concurrent_reconciles"] == 1.0
    assert figures["controllers.raycluster.api_calls_per_reconcile"] == 7.0
    assert (figures["demand.pods_pending"], figures["process.cpu_limit_cores"]) == (40.0, 2.0)
    assert document["settings"]["cpu_limit_cores"]["value"] == 2.0
    notes = "; ".join(note["message"] for note in document["source"]["notes"])
    assert "controllers.raycluster.max_concurrent_reconciles 1, not 8 as in facts" in notes
    alone = report(capsys, "--recording", str(EXAMPLE), UNSIMULATED_FLAG)
    assert [finding["code"] for finding in document["findings"]] == [finding["code"] for finding in alone["findings"]]


@pytest.mark.parametrize("option", ["--recording", "--log", "--facts"])
@pytest.mark.long_except("--recording")
def test_each_option_reads_every_form_like_a_plain_file(option, scrape, log, facts, capsys):
    for path in (scrape, log, facts):
        assert report(capsys, option, path) == report(capsys, path)


def test_files_are_recognised_in_any_order(scrape, log, facts, capsys):
    named = report(capsys, "--recording", scrape, "--log", log, "--facts", facts)
    assert named["source"]["kind"] == "facts and log and scrape"
    assert report(capsys, facts, scrape, log) == report(capsys, log, scrape, facts) == named


@pytest.mark.long
def test_recording_and_its_log_are_recognised(capsys):
    source = report(capsys, str(EXAMPLE.parent / "operator.log.gz"), str(EXAMPLE))["source"]
    assert (source["kind"], source["log_lines"] > 0, source["notes"]) == ("recording", True, [])


def test_standard_input_is_recognised_and_named(monkeypatch, capsys):
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(LINE.encode())))
    assert "[standard input]" in report(capsys, "-")["figures"]["log.throttle_wait_seconds_peak"]["origin"]


UNUSABLE = {
    "missing": None,
    "empty": "",
    "letter": "Dear all,\nit is slow.\n",
    "wrong.yaml": "controllers: {raycluster: {utilisation: 7}}\n",
    "other.txt": "node_load1 3\n",
    "other.om": "node_load1 3 1\nnode_load1 3 2\n# EOF\n",
}


@pytest.mark.parametrize("name", UNUSABLE)
@pytest.mark.long_except("other.om")
def test_unusable_file_is_a_note_beside_another_and_an_error_alone(name, facts, tmp_path, capsys):
    path = tmp_path / name
    if UNUSABLE[name] is not None:
        path.write_text(UNUSABLE[name])
    document = report(capsys, str(path), facts)
    assert document["figures"]["controllers.raycluster.queue_wait_seconds_mean"]["value"] == 20.0
    assert [(note["where"].split(":")[0], note["message"][:8]) for note in document["source"]["notes"]] == [
        (name, "not used")
    ]
    assert run("analyze", str(path)) in (3, 4)
    assert name in capsys.readouterr().err


def test_other_samples_and_unusable_logs_beside_a_recording_are_notes(scrape, tmp_path, capsys):
    logs = [str(save(tmp_path / name, UNUSABLE["letter"], BUSY)) for name in ("a.log", "b.log")]
    files = (scrape, str(EXAMPLE), str(EXAMPLE.parent), "--log", logs[0], "--log", logs[1])
    source = report(capsys, *files, UNSIMULATED_FLAG)["source"]
    assert source["kind"] == "recording"
    assert {note["where"] for note in source["notes"]} >= {"metrics.txt", EXAMPLE.parent.name, "a.log"}


def test_error_does_not_name_the_copy_of_a_pipe(monkeypatch, capsys):
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(b"")))
    assert run("analyze", "-") == 3
    assert capsys.readouterr().err.startswith("error: standard input: ")


@pytest.mark.parametrize(
    ("setup", "is_given", "is_used"),
    [
        ({"has_live_log": True}, False, True),
        ({"deployment": "of-an-earlier-release"}, False, True),
        ({"deployment": "kuberay", "has_live_log": False}, False, False),
        ({"has_live_log": True}, True, False),
        ({}, False, False),
    ],
)
@pytest.mark.long_except("setup0-False-True")
def test_log_of_an_earlier_time_is_used_only_if_it_was_read_live(setup, is_given, is_used, tmp_path):
    (tmp_path / EXAMPLE.name).write_bytes(EXAMPLE.read_bytes())
    (tmp_path / "setup.json").write_text(json.dumps(setup))
    log, entry = (
        tmp_path / "operator.log",
        {"logger": "setup", "msg": "problem running manager", "error": "leader election lost"},
    )
    log.write_text(json.dumps({"level": "error", "ts": "2020-01-01T00:00:00Z", **entry}) + "\n")
    notes = load_source(RecordingSource(tmp_path, log if is_given else None)).info.notes
    assert [note.where for note in notes] == ([] if is_used else ["operator log"])


def test_files_are_read_without_a_temporary_folder(facts, tmp_path, monkeypatch, capsys):
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path / "missing"))
    assert report(capsys, facts)["source"]["kind"] == "facts"
