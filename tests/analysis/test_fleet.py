"""Analysing a fleet: results, resuming and failures."""

import json
import os
import sys
from collections.abc import Callable, Generator, Sequence
from pathlib import Path
from typing import TypeVar

import jsonschema
import msgspec
import pytest

from advisor.analysis import Options, load_facts, make_report, override
from advisor.analysis import fleet as fleet_module
from advisor.analysis.engines.base import TaskOutcome, get_engine, run_task
from advisor.analysis.engines.local import LocalEngine
from advisor.analysis.fleet import (
    FleetInterruptedError,
    FleetRun,
    FleetTask,
    analyse_fleet,
    analyse_task,
    describe_failure,
    sort_by_severity,
)
from advisor.errors import AdvisorError, InputFormatError, InputNotFoundError, OutputError
from advisor.model.advice import Direction
from advisor.model.finding import FindingCode, Severity
from advisor.model.results.fleet import Fleet, FleetKnob, FleetOperator, FleetVerdict
from advisor.report.rendering.json_report import render_json
from advisor.sources.files.facts import read_facts
from advisor.sources.fleet_file import FleetEntry, ScrapeSpec
from fakes.paths import ROOT
from fakes.waiting import HANG_SECONDS
from tests.analysis.engines.fake_ray import FakeRay
from tests.analysis.fleet_examples import CALM, SATURATED, InlineEngine, facts, make_fleet, make_fleet_plan
from tests.messages import Mentions

_Task = TypeVar("_Task")
_Result = TypeVar("_Result")

RECORDINGS = ROOT / "tests" / "data" / "recordings"


def list_analysed_names(engine: InlineEngine) -> list[str]:
    return [task.entry.name for task in engine.tasks if isinstance(task, FleetTask)]


def read_fleet_json(folder: Path) -> Fleet:
    return msgspec.json.decode((folder / "fleet.json").read_bytes(), type=Fleet)


def strip_times(run: FleetRun) -> Fleet:
    """Return the fleet with its timestamps set to zero."""
    operators = tuple(msgspec.structs.replace(operator, finished=0.0) for operator in run.fleet.operators)
    return msgspec.structs.replace(run.fleet, began=0.0, made=0.0, operators=operators)


def test_each_operator_gets_a_report_and_a_row_worst_first(tmp_path: Path) -> None:
    out = tmp_path / "out"
    entries = make_fleet(tmp_path)
    run = analyse_fleet(make_fleet_plan(entries, out), InlineEngine())
    assert [operator.name for operator in run.fleet.operators] == ["needier", "needy", "calm", "gone"]
    alone = make_report(load_facts(read_facts(tmp_path / "needy.facts.yaml")), Options())
    alone = msgspec.structs.replace(alone, operator="needy")
    assert (out / "needy.json").read_text(encoding="utf-8") == render_json(alone)
    assert sorted(path.name for path in out.iterdir()) == ["calm.json", "fleet.json", "needier.json", "needy.json"]
    needy = run.fleet.operators[1].verdict
    assert needy is not None
    assert (needy.finding, needy.severity) == (FindingCode.WORKERS_SATURATED, Severity.CRITICAL)
    assert needy.concurrency == FleetKnob(direction=Direction.RAISE, current=1.0, value=10.0)
    assert (needy.qps.value, needy.burst.value, needy.version) == (100.0, 200.0, "1.7.0")
    assert (needy.queue_wait_seconds, needy.data_until) == (6.0, None)
    assert needy.lost_seconds > 0.0
    assert read_fleet_json(out) == run.fleet
    assert run.reused == 0


@pytest.mark.long
def test_the_result_fits_its_schema(tmp_path: Path) -> None:
    analyse_fleet(make_fleet_plan(make_fleet(tmp_path), tmp_path / "out"), InlineEngine())
    schema = json.loads((ROOT / "advisor" / "schemas" / "fleet-v1.schema.json").read_text(encoding="utf-8"))
    jsonschema.validate(json.loads((tmp_path / "out" / "fleet.json").read_text(encoding="utf-8")), schema)


@pytest.mark.long
def test_recording_row_has_data_time_and_stated_settings(tmp_path: Path) -> None:
    path = RECORDINGS / "grid-c1-q100" / "metrics.om.gz"
    entry = FleetEntry(name="one", recording=str(path), version="1.6.1", args=("--qps=30", "--burst=40"))
    (operator,) = analyse_fleet(make_fleet_plan([entry], tmp_path), InlineEngine()).fleet.operators
    assert operator.verdict is not None
    assert operator.verdict.data_until == pytest.approx(1795982672.0, abs=2.0)
    assert (operator.verdict.version, operator.verdict.qps.current, operator.verdict.burst.current) == (
        "1.6.1",
        30.0,
        40.0,
    )


@pytest.mark.long
def test_every_engine_gives_identical_results(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    entries = [
        *make_fleet(tmp_path),
        FleetEntry(name="standby", recording=str(RECORDINGS / "standby-replica" / "metrics.om.gz")),
    ]
    monkeypatch.setitem(sys.modules, "ray", FakeRay(is_up=True))
    results, reports = [], []
    for name, engine in (("here", InlineEngine()), ("local", LocalEngine(2)), ("ray", get_engine("ray"))):
        out = tmp_path / name
        results.append(strip_times(analyse_fleet(make_fleet_plan(entries, out), engine)))
        reports.append({path.name: path.read_bytes() for path in out.glob("*.json") if path.name != "fleet.json"})
    assert results[0] == results[1] == results[2]
    assert reports[0] == reports[1] == reports[2]
    assert len(reports[0]) == 4


@pytest.mark.parametrize(
    ("form", "ending", "begin"),
    [("markdown", "md", "## CRITICAL"), ("html", "html", "<!"), ("text", "txt", "CRITICAL")],
)
def test_extra_report_format_is_written_beside_the_json(form: str, ending: str, begin: str, tmp_path: Path) -> None:
    entries = [facts(tmp_path, "needy", SATURATED)]
    out = tmp_path / "out"
    analyse_fleet(make_fleet_plan(entries, out, form=form), InlineEngine())
    assert (out / f"needy.{ending}").read_text(encoding="utf-8").startswith(begin)
    analyse_fleet(make_fleet_plan(entries, out), InlineEngine())
    assert sorted(path.name for path in out.iterdir()) == ["fleet.json", "needy.json"]


def test_second_run_repeats_only_failed_operators(tmp_path: Path) -> None:
    entries = make_fleet(tmp_path)
    first = analyse_fleet(make_fleet_plan(entries, tmp_path / "out"), InlineEngine(), clock=lambda: 1000.0)
    again = InlineEngine()
    second = analyse_fleet(make_fleet_plan(entries, tmp_path / "out"), again, clock=lambda: 2000.0)
    assert list_analysed_names(again) == ["gone"]
    assert second.reused == 3
    assert (second.fleet.began, second.fleet.made) == (1000.0, 2000.0)
    assert second.fleet.operators[:3] == first.fleet.operators[:3]
    assert [task.now for task in again.tasks if isinstance(task, FleetTask)] == [1000.0]


@pytest.mark.parametrize("change", ["facts", "options", "form", "told", "report", "fresh"])
@pytest.mark.long_except("told")
def test_changed_input_or_settings_are_analysed_again(change: str, tmp_path: Path) -> None:
    recording = RECORDINGS / "standby-replica" / "metrics.om.gz"
    entries = [facts(tmp_path, "calm", CALM), FleetEntry(name="standby", recording=str(recording))]
    out = tmp_path / "out"
    analyse_fleet(make_fleet_plan(entries, out), InlineEngine(), clock=lambda: 1000.0)
    wanted = ["calm"]
    other: dict[str, object] = {}
    options = override(Options(), ("thresholds.wait_target_seconds=7",))
    if change == "facts":
        facts(tmp_path, "calm", f"{CALM}# checked by somebody\n")
    elif change == "told":
        entries[1] = msgspec.structs.replace(entries[1], version="1.6.0")
        wanted = ["standby"]
    elif change == "report":
        (out / "calm.json").unlink()
    else:
        wanted = ["calm", "standby"]
        other[change] = {"options": options, "form": "text", "fresh": True}[change]
    engine = InlineEngine()
    run = analyse_fleet(make_fleet_plan(entries, out, **other), engine, clock=lambda: 2000.0)
    assert list_analysed_names(engine) == wanted
    assert run.fleet.began == (1000.0 if len(wanted) == 1 else 2000.0)


def test_removed_operator_has_no_row_but_keeps_its_report(tmp_path: Path) -> None:
    entries = make_fleet(tmp_path)
    analyse_fleet(make_fleet_plan(entries, tmp_path / "out"), InlineEngine())
    run = analyse_fleet(make_fleet_plan(entries[:1], tmp_path / "out"), InlineEngine())
    assert [operator.name for operator in run.fleet.operators] == ["calm"]
    assert (tmp_path / "out" / "needy.json").is_file()


def test_ctrl_c_keeps_what_is_finished(tmp_path: Path) -> None:
    plan = make_fleet_plan(make_fleet(tmp_path), tmp_path / "out")
    with pytest.raises(FleetInterruptedError) as error:
        analyse_fleet(plan, InlineEngine(after=2), clock=lambda: 1000.0)
    finished = error.value.finished.fleet
    assert [operator.name for operator in finished.operators] == ["needier", "gone"]
    assert finished.left == ("calm", "needy")
    assert read_fleet_json(plan.folder) == finished
    engine = InlineEngine()
    run = analyse_fleet(plan, engine, clock=lambda: 2000.0)
    assert list_analysed_names(engine) == ["calm", "needy", "gone"]
    assert (run.reused, run.fleet.began, run.fleet.left) == (1, 1000.0, ())
    uninterrupted = analyse_fleet(make_fleet_plan(plan.entries, tmp_path / "other"), InlineEngine())
    assert strip_times(run) == strip_times(uninterrupted)


def test_state_is_saved_during_the_run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(fleet_module, "_SAVE_SECONDS", 0.0)
    out = tmp_path / "out"
    seen: list[tuple[int, int]] = []

    def look() -> None:
        state = read_fleet_json(out)
        seen.append((len(state.operators), len(state.left)))

    analyse_fleet(make_fleet_plan(make_fleet(tmp_path), out), InlineEngine(between=look))
    assert seen == [(0, 4), (1, 3), (2, 2), (3, 1)]


def test_interrupted_fresh_run_drops_old_rows(tmp_path: Path) -> None:
    plan = make_fleet_plan(make_fleet(tmp_path), tmp_path / "out")
    analyse_fleet(plan, InlineEngine())
    with pytest.raises(FleetInterruptedError):
        analyse_fleet(make_fleet_plan(plan.entries, plan.folder, fresh=True), InlineEngine(after=1))
    assert [operator.name for operator in read_fleet_json(plan.folder).operators] == ["needier"]


@pytest.mark.parametrize("content", [b"{", b'{"schema": "kuberay-advisor/report/v1"}', b"\xff", b"[]"])
def test_a_state_that_cannot_be_read_is_not_overwritten(content: bytes, tmp_path: Path) -> None:
    (tmp_path / "fleet.json").write_bytes(content)
    plan = make_fleet_plan([facts(tmp_path, "calm", CALM)], tmp_path)
    with pytest.raises(InputFormatError, match=r"fleet.*--fresh"):
        analyse_fleet(plan, InlineEngine())
    assert (tmp_path / "fleet.json").read_bytes() == content
    assert analyse_fleet(make_fleet_plan(plan.entries, tmp_path, fresh=True), InlineEngine()).fleet.analysed()


def test_folder_in_place_of_state_file_is_an_error(tmp_path: Path) -> None:
    (tmp_path / "fleet.json").mkdir()
    with pytest.raises(InputNotFoundError, match=r"fleet\.json: cannot be read"):
        analyse_fleet(make_fleet_plan([], tmp_path), InlineEngine())


def test_file_in_place_of_output_folder_is_an_error(tmp_path: Path) -> None:
    (tmp_path / "out").write_text("mine", encoding="utf-8")
    with pytest.raises(OutputError, match="cannot be made"):
        analyse_fleet(make_fleet_plan(make_fleet(tmp_path), tmp_path / "out"), InlineEngine())


def test_a_failure_leaves_no_old_report(tmp_path: Path) -> None:
    entries = [facts(tmp_path, "calm", CALM)]
    out = tmp_path / "out"
    analyse_fleet(make_fleet_plan(entries, out, form="text"), InlineEngine())
    facts(tmp_path, "calm", "facts: none")
    run = analyse_fleet(make_fleet_plan(entries, out, form="text"), InlineEngine())
    ((_, failure),) = run.fleet.failed()
    assert failure.where == f"{tmp_path / 'calm.facts.yaml'}:1"
    assert "there is no key `facts`" in failure.error
    assert failure.hint.startswith("`kuberay-advisor docs formats facts-file`")
    assert failure.exit_code == 3
    assert [path.name for path in out.iterdir()] == ["fleet.json"]


def test_internal_error_becomes_a_failure_row(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def broken(entry: FleetEntry, now: float) -> object:
        raise ZeroDivisionError("division by zero")

    monkeypatch.setattr("advisor.analysis.fleet.load_entry", broken)
    ((_, failure),) = analyse_fleet(
        make_fleet_plan([facts(tmp_path, "a", CALM)], tmp_path), InlineEngine()
    ).fleet.failed()
    assert failure.error == Mentions("fault ... ZeroDivisionError: division by zero")
    assert failure.where.startswith("test_fleet.py:")
    assert failure.exit_code == 70
    elsewhere = describe_failure(RuntimeError("ray::_one()\n  File ...\nNameError: so\n"))
    assert (elsewhere.error, elsewhere.where) == (Mentions("fault ... RuntimeError: NameError: so"), "")


class LimitsFirstTask(LocalEngine):
    """Applies the time limit to the first task only.

    On a slow machine it would be too short for the others.
    """

    def attempt(self, function, tasks, seconds):
        assert len(set(seconds)) == 1
        return super().attempt(function, tasks, [seconds[0], *[HANG_SECONDS] * len(tasks[1:])])


@pytest.mark.long
def test_hanging_operator_times_out_without_affecting_others(tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "pipe")
    out = tmp_path / "out"
    out.mkdir()
    partials = [out / ".hangs.json.4711.partial", out / ".hangs.html.1.partial"]
    for path in (*partials, out / ".mine.partial", out / ".other.json.1.partial"):
        path.write_text("{", encoding="utf-8")
    entries = [
        FleetEntry(name="hangs", facts=str(tmp_path / "pipe")),
        facts(tmp_path, "calm", CALM),
        facts(tmp_path, "needy", SATURATED),
    ]
    run = analyse_fleet(make_fleet_plan(entries, out, limit_seconds=0.2), LimitsFirstTask(1))
    assert [operator.name for operator in run.fleet.operators] == ["needy", "calm", "hangs"]
    failure = run.fleet.operators[2].failure
    assert failure is not None
    assert (failure.error, failure.hint) == ("not finished within 0.2 s", "--timeout gives it longer")
    assert failure.exit_code == 3
    assert sorted(path.name for path in out.glob(".*")) == [".mine.partial", ".other.json.1.partial"]


class FailingEngine(InlineEngine):
    """Loses a worker on the first task and fails after the second."""

    def attempt(
        self, function: Callable[[_Task], _Result], tasks: Sequence[_Task], seconds: Sequence[float]
    ) -> Generator[tuple[int, TaskOutcome[_Result]]]:
        yield (
            0,
            TaskOutcome(error=AdvisorError("a worker process ended with signal 9", where="engine local", hint="so")),
        )
        yield 1, run_task(function, tasks[1])
        raise AdvisorError("the cluster is gone", where="engine ray")


def test_worker_death_and_engine_failure_keep_finished_results(tmp_path: Path) -> None:
    plan = make_fleet_plan(make_fleet(tmp_path), tmp_path / "out")
    with pytest.raises(AdvisorError, match=r"engine ray.*is gone"):
        analyse_fleet(plan, FailingEngine())
    state = read_fleet_json(plan.folder)
    assert [operator.name for operator in state.operators] == ["needy", "calm"]
    assert state.failed()[0][1].error == Mentions("worker process ... signal 9")
    assert state.left == ("gone", "needier")


def test_scrape_duration_is_added_to_the_time_limit(tmp_path: Path) -> None:
    scrape = ScrapeSpec(urls=("http://127.0.0.1:1/metrics",), duration="5m")
    entries = [facts(tmp_path, "calm", CALM), FleetEntry(name="live", scrape=scrape)]
    engine = InlineEngine(after=0)
    with pytest.raises(FleetInterruptedError):
        analyse_fleet(make_fleet_plan(entries, tmp_path, limit_seconds=60.0), engine)
    assert engine.seconds == [60.0, 360.0]


def test_report_missing_from_the_folder_is_a_failure(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """On Ray, the nodes must share the folder."""
    verdict = analyse_task(FleetTask(facts(tmp_path, "calm", CALM), 0.0, Options(), tmp_path))
    monkeypatch.setattr("advisor.analysis.fleet.analyse_task", lambda _: verdict)
    (operator,) = analyse_fleet(
        make_fleet_plan([facts(tmp_path, "calm", CALM)], tmp_path / "out"), InlineEngine()
    ).fleet.operators
    assert operator.failure is not None
    assert operator.failure.hint == Mentions("share ... folder")


def test_progress_counts_done_failed_and_left(tmp_path: Path) -> None:
    plan = make_fleet_plan(make_fleet(tmp_path), tmp_path / "out")
    progress: list[str] = []
    analyse_fleet(plan, InlineEngine(), progress.append)
    assert progress == [
        "operators: 0 done, 0 failed, 4 left",
        "operators: 1 done, 0 failed, 3 left",
        "operators: 1 done, 1 failed, 2 left",
        "operators: 2 done, 1 failed, 1 left",
        "operators: 3 done, 1 failed, 0 left",
    ]
    again: list[str] = []
    analyse_fleet(plan, InlineEngine(), again.append)
    assert again[0] == "operators: 3 done, 0 failed, 1 left"


def test_any_name_gets_its_own_report_file(tmp_path: Path) -> None:
    names = ("prod/eu", ".hidden", "fleet", "FLEET.x", "../up")
    entries = [msgspec.structs.replace(facts(tmp_path, "calm", CALM), name=name) for name in names]
    run = analyse_fleet(make_fleet_plan(entries, tmp_path / "out"), InlineEngine())
    assert {operator.name: operator.report for operator in run.fleet.operators} == {
        "prod/eu": "prod+eu.json",
        ".hidden": "%2Ehidden.json",
        "fleet": "%66leet.json",
        "FLEET.x": "FLEET.x.json",
        "../up": "%2E.+up.json",
    }
    assert len(list((tmp_path / "out").iterdir())) == 6


def test_sort_is_by_severity_then_lost_time_then_name(tmp_path: Path) -> None:
    verdict = analyse_task(FleetTask(facts(tmp_path, "a", CALM), 0.0, Options(), tmp_path))
    assert isinstance(verdict, FleetVerdict)
    operators = [
        FleetOperator(
            name=name,
            settings="",
            finished=0.0,
            verdict=msgspec.structs.replace(verdict, severity=severity, lost_seconds=lost),
        )
        for name, severity, lost in (
            ("a", Severity.INFO, 900.0),
            ("b", Severity.WARNING, 5.0),
            ("c", Severity.CRITICAL, 1.0),
            ("e", Severity.WARNING, 70.0),
            ("d", Severity.WARNING, 70.0),
        )
    ]
    assert [member.name for member in sort_by_severity(operators)] == ["c", "d", "e", "b", "a"]
