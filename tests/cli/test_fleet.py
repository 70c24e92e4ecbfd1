"""``analyze --fleet``: options, output, exit codes and Ctrl-C."""

import json
import os
import signal
import subprocess
import sys
from pathlib import Path
from typing import Any

import click
import pytest

from advisor.analysis import Options
from advisor.analysis.engines.base import ENGINES
from advisor.analysis.fleet import REPORT_FORMS
from advisor.cli.analyzing.fleet_command import FleetRequest, run_fleet
from advisor.cli.options import fleet_options as fleetoptions
from advisor.cli.options import option_types
from advisor.cli.options.fleet_options import FleetOptions, fleet_options
from advisor.sources.fleet_file import FleetEntry
from fakes.paths import ROOT
from fakes.waiting import until
from tests.analysis.fleet_examples import CALM, SATURATED, InlineEngine, facts, make_fleet
from tests.cli.terminal import on_a_terminal, read_terminal
from tests.messages import Mentions
from tests.support import run


@pytest.fixture(autouse=True)
def engines(monkeypatch: pytest.MonkeyPatch) -> list[tuple[str, int | None, InlineEngine]]:
    """Analyse operators in this process, and record each requested engine."""
    created: list[tuple[str, int | None, InlineEngine]] = []

    def named(name: str, *, workers: int | None = None) -> InlineEngine:
        created.append((name, workers, InlineEngine()))
        return created[-1][2]

    monkeypatch.setattr("advisor.cli.analyzing.fleet_command.get_engine", named)
    return created


def make_request(
    entries: tuple[FleetEntry, ...], folder: Path | None, form: str = "text", **other: Any
) -> FleetRequest:
    how = FleetOptions(Path("fleet.yaml"), **{key: other.pop(key) for key in ("jobs", "fresh") if key in other})
    return FleetRequest(entries, folder, form, Options(), how, **other)


def parse_options(*args: str) -> FleetOptions | None:
    @click.command()
    @fleet_options
    def command(fleet: FleetOptions | None) -> FleetOptions | None:
        return fleet

    return command.main(list(args), standalone_mode=False)


def test_options_are_parsed_into_fleet_options() -> None:
    assert parse_options() is None
    assert parse_options("--fleet", "f.yaml") == FleetOptions(Path("f.yaml"), None, 120.0, False, None, "local")
    given = ("--jobs", "8", "--timeout", "5m", "--fresh", "--report-form", "html", "--engine", "ray")
    assert parse_options("--all", *given) == FleetOptions(None, 8, 300.0, True, "html", "ray")


@pytest.mark.parametrize(
    ("args", "message"),
    [
        (("--fleet", "a", "--all"), "--fleet and --all exclude each other."),
        (("--jobs", "2"), "--jobs belongs to --fleet FILE or --all."),
        (("--timeout", "2m"), "--timeout belongs to"),
        (("--fresh",), "--fresh belongs to"),
        (("--report-form", "html"), "--report-form belongs to"),
        (("--engine", "ray"), "--engine belongs to"),
        (("--fleet", "a", "--jobs", "0"), "not in the range"),
        (("--fleet", "a", "--timeout", "long"), "'long' is no duration"),
    ],
)
def test_conflicting_options_are_refused(args: tuple[str, ...], message: str) -> None:
    with pytest.raises(click.UsageError) as error:
        parse_options(*args)
    assert message in error.value.message


def test_option_choices_match_engines_and_report_formats() -> None:
    assert option_types.ENGINES == ENGINES
    assert set(fleetoptions._FORMS) == set(REPORT_FORMS)


@pytest.mark.parametrize(
    ("folder", "form", "message"), [(None, "text", "--out DIR"), (Path(), "html", "The summary is")]
)
def test_fleet_needs_output_folder_and_summary_format(folder: Path | None, form: str, message: str) -> None:
    with pytest.raises(click.UsageError, match=message):
        run_fleet(make_request((), folder, form))


def test_fleet_file_is_analysed_with_set_and_fail_on(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    file = tmp_path / "fleet.yaml"
    lines = "".join(f"- {{name: {member.name}, facts: {member.facts}}}\n" for member in make_fleet(tmp_path))
    file.write_text(f"operators:\n{lines}", encoding="utf-8")
    given = ("--fleet", str(file), "--out", str(tmp_path / "out"), "--fail-on", "critical", "--output", "json")
    assert run("analyze", *given, "--set", "policy.target_utilisation=0.3") == 1
    document = json.loads(capsys.readouterr().out)
    needy = next(operator["verdict"] for operator in document["operators"] if operator["name"] == "needy")
    assert needy["concurrency"]["value"] > 2
    assert (tmp_path / "out" / "needy.json").is_file()


@pytest.mark.parametrize(
    ("args", "code", "message"),
    [
        (("--fleet", "f.yaml", "--recording", "a"), 2, "--fleet FILE goes without an input."),
        (("--fleet", "f.yaml", "--version", "1.7.0"), 2, "--fleet FILE goes without an input."),
        (("--fleet", "a", "--out", "/no/such/folder/out"), 2, "there is no folder /no/such/folder."),
        (("--all",), 2, "--all belongs to --prometheus URL."),
        (("--fleet", "/no/such/fleet.yaml", "--out", "out"), 3, "/no/such/fleet.yaml: cannot be read"),
    ],
)
def test_fleet_excludes_other_inputs(
    args: tuple[str, ...], code: int, message: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run("analyze", *args) == code
    assert message in " ".join(capsys.readouterr().err.split())


@pytest.mark.parametrize("form", ["text", "markdown", "json"])
def test_the_summary_is_printed(form: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert run_fleet(make_request(make_fleet(tmp_path), tmp_path / "out", form)) == 0
    printed = capsys.readouterr()
    assert printed.err == ""
    assert printed.out.index("needier") < printed.out.index("needy") < printed.out.index("calm")
    assert (printed.out == (tmp_path / "out" / "fleet.json").read_text(encoding="utf-8")) == (form == "json")


def test_a_terminal_gets_colour(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("FORCE_COLOR", "1")
    monkeypatch.setenv("TERM", "xterm")
    assert run_fleet(make_request(make_fleet(tmp_path), tmp_path / "out")) == 0
    assert "\x1b[1;31mcritical" in capsys.readouterr().out


def test_reused_results_are_noted_on_stderr(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], engines: list[tuple[str, int | None, InlineEngine]]
) -> None:
    entries = make_fleet(tmp_path)[:2]
    assert run_fleet(make_request(entries, tmp_path / "out", jobs=3)) == 0
    first = capsys.readouterr()
    assert run_fleet(make_request(entries, tmp_path / "out", jobs=3)) == 0
    again = capsys.readouterr()
    assert again.out.splitlines()[1:] == first.out.splitlines()[1:]
    assert again.err == Mentions("2 of 2 ... analysed before")
    assert again.err.endswith(" UTC; --fresh analyses them again\n")
    assert run_fleet(make_request(entries, tmp_path / "out", fresh=True)) == 0
    assert capsys.readouterr().err == ""
    assert [(name, jobs, len(engine.tasks)) for name, jobs, engine in engines] == [
        ("local", 3, 2),
        ("local", 3, 0),
        ("local", None, 2),
    ]


@pytest.mark.parametrize(
    ("texts", "fail_on", "code"),
    [
        ((CALM,), None, 0),
        ((CALM, SATURATED), None, 0),
        ((CALM, SATURATED), "warning", 1),
        ((CALM, SATURATED), "critical", 1),
        ((CALM,), "warning", 0),
        ((CALM, "facts: none"), "critical", 0),
        (("facts: none", "facts: none"), None, 3),
        (("facts: none",), "critical", 3),
    ],
)
def test_exit_code_follows_failures_and_fail_on(
    texts: tuple[str, ...], fail_on: str | None, code: int, tmp_path: Path
) -> None:
    entries = tuple(facts(tmp_path, f"op-{index}", text) for index, text in enumerate(texts))
    assert run_fleet(make_request(entries, tmp_path / "out", fail_on=fail_on)) == code


def test_ctrl_c_shows_what_is_finished(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("advisor.cli.analyzing.fleet_command.get_engine", lambda *_, **__: InlineEngine(after=1))
    assert run_fleet(make_request(make_fleet(tmp_path), tmp_path / "out")) == 130
    printed = capsys.readouterr()
    assert printed.err.splitlines() == [Mentions("interrupted: 1 of 4 ... without --fresh")]
    assert "Interrupted: 1 of 4" in printed.out
    assert "needier" in printed.out
    assert "calm" not in printed.out


_PROGRAM = """
import sys
from pathlib import Path
from advisor.analysis import Options
from advisor.cli.analyzing.fleet_command import FleetRequest, run_fleet
from advisor.cli.options.fleet_options import FleetOptions
from advisor.cli import output
from advisor.sources.fleet_file import read_fleet
output._PROGRESS_DELAY_SECONDS = 0.0
sys.modules["advisor.analysis.fleet"]._SAVE_SECONDS = 0.0
file, folder = Path(sys.argv[1]), Path(sys.argv[2])
sys.exit(run_fleet(FleetRequest(read_fleet(file), folder, "text", Options(), FleetOptions(file, jobs=2))))
"""


def hanging_fleet(folder: Path) -> Path:
    """Write a fleet file whose last two operators block on named pipes."""
    facts(folder, "calm", CALM)
    for name in ("two", "three"):
        os.mkfifo(folder / f"{name}.facts.yaml")
    path = folder / "fleet.yaml"
    lines = "".join(f"- {{name: {name}, facts: {name}.facts.yaml}}\n" for name in ("calm", "two", "three"))
    path.write_text(f"operators:\n{lines}", encoding="utf-8")
    return path


@pytest.mark.long
def test_interrupted_run_resumes_with_the_rest(tmp_path: Path) -> None:
    file, out = hanging_fleet(tmp_path), tmp_path / "out"
    command = [sys.executable, "-c", _PROGRAM, str(file), str(out)]
    environment = {**os.environ, "PYTHONPATH": str(ROOT)}
    pipes: dict[str, Any] = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True, "env": environment}
    with subprocess.Popen(command, **pipes) as process:
        until((out / "calm.json").is_file)
        until(lambda: "calm" not in json.loads((out / "fleet.json").read_bytes())["left"])
        process.send_signal(signal.SIGINT)
        printed, errors = process.communicate()
    assert process.returncode == 130
    assert errors.splitlines() == [Mentions("interrupted: 1 of 3 ... without --fresh")]
    assert "calm" in printed
    report = (out / "calm.json").stat().st_mtime_ns
    assert json.loads((out / "fleet.json").read_text(encoding="utf-8"))["left"] == ["two", "three"]
    for name in ("two", "three"):
        (tmp_path / f"{name}.facts.yaml").unlink()
        facts(tmp_path, name, SATURATED)
    done = subprocess.run(command, capture_output=True, text=True, env=environment, check=True)
    assert done.stderr == Mentions("1 of 3 ... analysed before")
    assert done.stdout.splitlines()[0].endswith(": 2 critical, 1 info")
    assert (out / "calm.json").stat().st_mtime_ns == report


@pytest.mark.long
def test_terminal_shows_progress_until_ctrl_c(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    file, out = hanging_fleet(tmp_path), tmp_path / "out"
    script = f"import sys; sys.argv = ['-c', {str(file)!r}, {str(out)!r}]{_PROGRAM}"
    with on_a_terminal(script) as (process, terminal):
        shown = b""
        while b"operators: 1 done, 0 failed, 2 left" not in shown:
            shown += os.read(terminal, 65536)
        process.send_signal(signal.SIGINT)
        rest = read_terminal(terminal)
        assert process.wait() == 130
    assert "interrupted: 1 of 3" in rest
    assert "Traceback" not in rest
