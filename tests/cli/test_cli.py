import contextlib
import json
import os
import pty
import shutil
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

import pytest

import advisor
from advisor.cli import entry
from advisor.diagnosis.findings import RULES
from advisor.knowledge import METRICS
from advisor.report.documents.reference_text import render_finding_page
from fakes.paths import ROOT
from tests.messages import Mentions
from tests.support import UNSIMULATED_FLAG, Golden, run

EXAMPLE = ROOT / "advisor" / "examples" / "saturated-one-worker"


def command(args: Sequence[str]) -> list[str]:
    return [sys.executable, "-c", "from advisor.cli import main; main()", *args]


@pytest.mark.long
def test_analyze_prints_the_report(capsys: pytest.CaptureFixture[str], golden: Golden) -> None:
    assert run("analyze", "--recording", str(EXAMPLE)) == 0
    printed = capsys.readouterr()
    golden.check("report/saturated-one-worker.txt", printed.out)
    assert printed.err == ""


@pytest.mark.long
def test_verbose_adds_origins(capsys: pytest.CaptureFixture[str], golden: Golden) -> None:
    assert run("analyze", "--recording", str(EXAMPLE), "--verbose") == 0
    golden.check("report/saturated-one-worker-verbose.txt", capsys.readouterr().out)


@pytest.mark.long
def test_json_output_is_one_report_document(capsys: pytest.CaptureFixture[str]) -> None:
    assert run("analyze", "--recording", str(EXAMPLE), "--output", "json") == 0
    document = json.loads(capsys.readouterr().out)
    assert document["schema"] == "kuberay-advisor/report/v1"
    assert document["findings"][0]["code"] == "workers-saturated"


@pytest.mark.long
def test_set_option_changes_the_advice(capsys: pytest.CaptureFixture[str]) -> None:
    cautious = ("--cautious", "--set", "policy.largest_step=3")
    assert run("analyze", "--recording", str(EXAMPLE), "--output", "json", *cautious) == 0
    assert json.loads(capsys.readouterr().out)["advice"]["concurrency"]["value"] == 3


@pytest.mark.parametrize(
    ("args", "code", "error"),
    [
        (("analyze", "--recording", "/no/such/folder"), 3, "error: /no/such/folder: no such file or folder\n"),
        (
            ("analyze",),
            2,
            "Give one input: --kubernetes, --prometheus URL, --scrape URL, --sidecar URL, or files",
        ),
        (("analyze", "--recording", str(EXAMPLE), "--set", "a.b=1"), 2, "error: --set a.b=1 ... section 'a'"),
        (("explain", "xyz"), 2, "error: explain: ... 'xyz'\nhint: ... api-server-slow"),
        (("metrics", "nothing"), 2, "error: metrics: 'nothing' is not in the catalogue\n"),
        (("nothing",), 2, "No such command 'nothing'"),
    ],
)
@pytest.mark.long
def test_errors_go_to_stderr_with_their_exit_code(
    args: tuple[str, ...], code: int, error: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(*args) == code
    printed = capsys.readouterr()
    assert printed.err == Mentions(error)
    assert printed.out == ""


def test_recording_without_operator_exits_with_4(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    path = tmp_path / "other.om"
    path.write_text("a 1 1\na 1 2\n# EOF\n", encoding="utf-8")
    assert run("analyze", "--recording", str(path)) == 4
    assert capsys.readouterr().err == Mentions("hint: ... /metrics")


@pytest.mark.long
def test_truncated_file_is_analysed_with_a_note(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    shutil.copytree(EXAMPLE, tmp_path / "cut")
    metrics = tmp_path / "cut" / "metrics.om.gz"
    metrics.write_bytes(metrics.read_bytes()[:-2000])
    assert run("analyze", "--recording", str(tmp_path / "cut")) == 0
    out = capsys.readouterr().out
    assert "workers-saturated" in out
    assert "metrics.om.gz: cut off after line" in out


def test_explain_lists_all_findings(capsys: pytest.CaptureFixture[str]) -> None:
    assert run("explain") == 0
    lines = capsys.readouterr().out.splitlines()
    assert [line.split(maxsplit=1) for line in lines] == [[rule.code.value, rule.title] for rule in RULES]


def test_explain_prints_a_page(capsys: pytest.CaptureFixture[str]) -> None:
    assert run("explain", "hot-key") == 0
    (rule,) = (rule for rule in RULES if rule.code == "hot-key")
    assert capsys.readouterr().out == render_finding_page(rule)


def test_metrics_lists_the_catalogue(capsys: pytest.CaptureFixture[str]) -> None:
    assert run("metrics") == 0
    names = [line.split()[0] for line in capsys.readouterr().out.splitlines()]
    assert names == [metric.name for metric in METRICS]


def test_metrics_shows_one_metric_by_name(capsys: pytest.CaptureFixture[str], golden: Golden) -> None:
    assert run("metrics", "workqueue_queue_duration_seconds_bucket") == 0
    golden.check("cli/metric.txt", capsys.readouterr().out)


def test_metrics_output_can_be_json(capsys: pytest.CaptureFixture[str]) -> None:
    assert run("metrics", "workqueue_depth", "--output", "json") == 0
    (metric,) = json.loads(capsys.readouterr().out)
    assert metric["name"] == "workqueue_depth"


def test_version_names_program_and_version(capsys: pytest.CaptureFixture[str]) -> None:
    assert run("--version") == 0
    assert capsys.readouterr().out == f"kuberay-advisor, version {advisor.__version__}\n"


@pytest.mark.long
def test_an_interrupt_ends_with_130(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    def interrupted(*_: object, **__: object) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr("advisor.cli.analyzing.analyze.make_report", interrupted)
    assert run("analyze", "--recording", str(EXAMPLE)) == entry.INTERRUPTED == 130
    assert capsys.readouterr().err.strip() == "interrupted"


def on_a_terminal(args: Sequence[str], **environment: str) -> str:
    """Return the program's output when stdout is a terminal."""
    parent, child = pty.openpty()
    process = subprocess.Popen(
        command(args), stdout=child, stderr=subprocess.DEVNULL, env={**os.environ, "TERM": "xterm", **environment}
    )
    os.close(child)
    printed = b""
    # Reading fails once the program has exited and all output is read.
    with contextlib.suppress(OSError):
        while chunk := os.read(parent, 65536):
            printed += chunk
    os.close(parent)
    assert process.wait() == 0
    return printed.decode()


@pytest.mark.parametrize(("environment", "coloured"), [({}, True), ({"NO_COLOR": "1"}, False)])
@pytest.mark.long
def test_terminals_get_colour_unless_refused(*, environment: dict[str, str], coloured: bool) -> None:
    printed = on_a_terminal(["analyze", "--recording", str(EXAMPLE), UNSIMULATED_FLAG], **environment)
    assert "workers-saturated" in printed
    assert ("\x1b[1;31m" in printed) == coloured


@pytest.mark.long
def test_explain_is_rendered_on_a_terminal() -> None:
    printed = on_a_terminal(["explain", "hot-key"])
    assert "hot-key" in printed
    assert "## When it is found" not in printed
