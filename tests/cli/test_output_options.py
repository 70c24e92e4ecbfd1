"""Output files, progress and exit codes of ``analyze``."""

import json
import os
import signal
import stat
import subprocess
from pathlib import Path

import pytest

from advisor.analysis.inputs.loading import ignore_progress
from advisor.cli import main
from advisor.cli.output import delayed_progress
from advisor.errors import OutputError
from advisor.report.atomic_write import write_whole
from advisor.report.renderers import FORMS
from fakes.paths import ROOT
from fakes.waiting import HANG_SECONDS
from tests.cli.terminal import on_a_terminal, read_terminal
from tests.recorded_reports import report_on
from tests.report.forms import plain_report

EXAMPLE = ROOT / "advisor" / "examples" / "saturated-one-worker"
STANDBY = ROOT / "tests" / "data" / "recordings" / "standby-replica"


def run(*args: str) -> int:
    """Run ``analyze`` in this process and return its exit code."""
    with pytest.raises(SystemExit) as exit_request:
        main(["analyze", *args])
    code = exit_request.value.code
    assert isinstance(code, int)
    return code


@pytest.mark.parametrize("form", ["text", *FORMS])
@pytest.mark.long_except("markdown")
def test_a_report_goes_to_a_file(form: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert run("--recording", str(STANDBY), "--output", form) == 0
    printed = capsys.readouterr().out
    assert run("--recording", str(STANDBY), "--output", form, "--out", str(tmp_path / "report")) == 0
    assert capsys.readouterr() == ("", "")
    assert (tmp_path / "report").read_text(encoding="utf-8") == printed
    assert list(tmp_path.iterdir()) == [tmp_path / "report"]


def test_missing_output_folder_exits_with_2(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    target = tmp_path / "none" / "report.html"
    assert run("--recording", "/no/such/recording", "--out", str(target)) == 2
    assert f"--out: there is no folder {target.parent}." in capsys.readouterr().err
    assert list(tmp_path.iterdir()) == []


def test_folder_as_output_file_exits_with_2(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert run("--recording", str(EXAMPLE), "--out", str(tmp_path)) == 2
    assert "is a directory" in capsys.readouterr().err


def test_a_file_is_replaced_whole_and_keeps_its_mode(tmp_path: Path) -> None:
    file, link = tmp_path / "a", tmp_path / "b"
    file.write_text("old", encoding="utf-8")
    file.chmod(0o600)
    link.symlink_to(file)
    write_whole(link, "new")
    assert file.read_text(encoding="utf-8") == "new"
    assert stat.S_IMODE(file.stat().st_mode) == 0o600
    assert link.is_symlink()


def test_failed_write_keeps_the_old_file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    file = tmp_path / "a"
    file.write_text("old", encoding="utf-8")

    def full(*_: object, **__: object) -> None:
        raise OSError(28, "No space left on device")

    monkeypatch.setattr(Path, "replace", full)
    with pytest.raises(OutputError, match="No space left") as error:
        write_whole(file, "new")
    assert error.value.exit_code == 3
    assert file.read_text(encoding="utf-8") == "old"
    assert list(tmp_path.iterdir()) == [file]


def test_named_pipe_is_written_not_replaced(tmp_path: Path) -> None:
    pipe = tmp_path / "pipe"
    os.mkfifo(pipe)
    with subprocess.Popen(["cat", str(pipe)], stdout=subprocess.PIPE, text=True) as reader:
        write_whole(pipe, "text")
        assert reader.communicate()[0] == "text"
    assert stat.S_ISFIFO(pipe.stat().st_mode)


@pytest.mark.parametrize(
    ("recording", "severity", "code"),
    [(EXAMPLE, "critical", 1), (EXAMPLE, "warning", 1), (STANDBY, "critical", 0), (STANDBY, "warning", 1)],
)
@pytest.mark.long
def test_fail_on_exits_with_1_at_that_severity(
    recording: Path, severity: str, code: int, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run("--recording", str(recording), "--output", "json", "--fail-on", severity) == code
    assert json.loads(capsys.readouterr().out)["findings"]


def test_fail_on_info_is_refused() -> None:
    assert run("--recording", str(EXAMPLE), "--fail-on", "info") == 2


@pytest.mark.long
def test_text_file_has_pipe_width(tmp_path: Path) -> None:
    assert run("--recording", str(EXAMPLE), "--verbose", "--out", str(tmp_path / "a.txt")) == 0
    report = report_on(EXAMPLE)
    assert (tmp_path / "a.txt").read_text(encoding="utf-8") == plain_report(report, width=120, verbose=True)


PROGRESS = """
import time
from advisor.cli import output
output._PROGRESS_DELAY_SECONDS = {patience}
with output.delayed_progress("reading metrics") as tell:
    tell("reading the log")
    time.sleep({seconds})
"""


@pytest.mark.long
def test_quick_run_shows_no_progress() -> None:
    with on_a_terminal(PROGRESS.format(patience=HANG_SECONDS, seconds=0.0)) as (_, terminal):
        assert read_terminal(terminal) == ""


@pytest.mark.long
def test_slow_run_shows_progress() -> None:
    with on_a_terminal(PROGRESS.format(patience=0.0, seconds=HANG_SECONDS)) as (_, terminal):
        printed = b""
        while b"reading the log" not in printed:
            printed += (chunk := os.read(terminal, 65536))
            assert chunk


def test_no_progress_without_a_terminal(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("FORCE_COLOR", "1")
    with delayed_progress("reading") as progress:
        assert progress is ignore_progress


INTERRUPTED = f"""
import time
from advisor.cli.analyzing import analyze
from advisor.cli import main
from advisor.cli import output
output._PROGRESS_DELAY_SECONDS = 0.0
def slow(given, reporter, **_):
    reporter.update("reading metrics")
    time.sleep({HANG_SECONDS})
import sys
sys.modules["advisor.cli.analyzing.analyze"].open_source = slow
main(["analyze", "--recording", "{EXAMPLE}"])
"""


@pytest.mark.long
def test_an_interrupt_on_a_terminal_leaves_one_line() -> None:
    with on_a_terminal(INTERRUPTED) as (process, terminal):
        printed = b""
        while b"reading metrics" not in printed:
            printed += os.read(terminal, 65536)
        process.send_signal(signal.SIGINT)
        rest = read_terminal(terminal)
        assert process.wait() == 130
    lines = [line for line in rest.replace("\r", "\n").split("\n") if line.strip()]
    assert lines[-1] == "interrupted"
    assert "Traceback" not in rest
    assert "\x1b[?25h" in rest  # the cursor is back
