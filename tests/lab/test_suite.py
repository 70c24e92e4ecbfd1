import dataclasses
import json
import shutil
from pathlib import Path
from typing import Any, Final

import msgspec
import pytest

from advisor.model.results.comparison import Outcome, PredictionCheck, PredictionResult
from fakes.paths import ROOT
from fakes.processes import LabError
from lab.binaries import Toolbox
from lab.cgroup import NoContainer
from lab.control_plane import ControlPlane
from lab.laboratory import Laboratory
from lab.reporting import rewrite, tables
from lab.scenario import Expected, Scenario, load_scenario, names
from lab.suite import ADVISED, SUITE, Loop, Run, closed_loop, judge, read_runs

pytestmark = pytest.mark.untraced

EXAMPLE: Final = ROOT / "advisor" / "examples" / "saturated-one-worker"
RECORDINGS: Final = ROOT / "tests" / "data" / "recordings"
SATURATED: Final = ADVISED.removesuffix("-advised")
"""The scenario that the closed loop begins with."""
START: Final = 1795980691.555
CHECK: Final = PredictionCheck(
    quantity="queue_wait_seconds_mean",
    unit="seconds",
    low=1.5,
    high=3.0,
    then=2.0,
    measured=2.25,
    result=PredictionResult.INSIDE,
)
LOOP: Final = Loop(
    workers_before=1, workers_after=4, wait_before=8.0, wait_after=2.5, check=CHECK, outcome=Outcome.BETTER
)


@pytest.fixture(scope="module")
def throttled() -> Run:
    """A run with a throttled client, checked against its scenario."""
    name = "throttled-one-worker"
    return judge(name, load_scenario(name), RECORDINGS / name, {"raycluster": {"queue_wait_seconds_mean": 1.5}})


@pytest.fixture(scope="module")
def out(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """An output folder with two suite runs, one closed loop included."""
    out = tmp_path_factory.mktemp("out")
    _write_run(out / "run-1" / "throttled-one-worker", RECORDINGS / "throttled-one-worker", 30.0, 2.0)
    _write_run(out / "run-2" / "throttled-one-worker", RECORDINGS / "throttled-one-worker", 33.0, 2.5)
    _write_run(out / "run-1" / "standby-replica", RECORDINGS / "standby-replica", None, None)
    _write_run(out / "run-1" / SATURATED, EXAMPLE, 27.0, 8.25)
    _write_run(out / "run-1" / ADVISED, RECORDINGS / "after-ten-workers", 17.0, 1.75)
    (out / "run-2" / "broken-off").mkdir()
    return out


@pytest.fixture(scope="module")
def runs(out: Path) -> list[Run]:
    return read_runs(out)


def _write_run(folder: Path, recording: Path, makespan: float | None, wait: float | None) -> None:
    shutil.copytree(recording, folder)
    measured: dict[str, Any] = {"load_start": START}
    if makespan is not None:
        measured["makespan_seconds"] = makespan
    if wait is not None:
        measured["raycluster"] = {"queue_wait_seconds_mean": wait}
    (folder / "expected.json").write_text(json.dumps({"measured": measured}), encoding="utf-8")


def expecting(**expected: Any) -> Scenario:
    """Return a scenario with this expected verdict."""
    scenario = load_scenario("throttled-one-worker")
    return msgspec.structs.replace(scenario, expected=msgspec.convert(expected, Expected))


class TestRun:
    def test_run_with_expected_verdict_has_no_faults(self, throttled: Run) -> None:
        assert throttled.faults == ()
        assert throttled.finding == "client-throttled"
        assert throttled.advice == "concurrency raise, qps raise, burst raise"
        assert throttled.workers == 1
        assert throttled.wait == 1.5

    def test_wrong_finding_warning_and_advice_are_each_a_fault(self) -> None:
        scenario = expecting(primary="hot-key", must_not=["client-throttled"], advice={"qps": "keep", "burst": "any"})
        run = judge("x", scenario, RECORDINGS / "throttled-one-worker", {})
        assert run.faults == (
            "says client-throttled first, not hot-key",
            "warns of client-throttled",
            "advises qps raise, not keep",
        )

    def test_accepted_alternative_is_no_fault(self) -> None:
        scenario = expecting(primary="hot-key", also_accept=["client-throttled"])
        assert judge("x", scenario, RECORDINGS / "throttled-one-worker", {}).faults == ()

    def test_scenario_without_expectation_has_no_faults(self) -> None:
        assert load_scenario("smoke").expected is None
        assert judge("smoke", load_scenario("smoke"), RECORDINGS / "standby-replica", {}).faults == ()

    def test_suite_has_only_scenarios_with_verdicts(self) -> None:
        assert set(SUITE) <= set(names())
        assert [name for name in SUITE if load_scenario(name).expected is None] == []
        assert SATURATED in SUITE
        assert ADVISED not in names()


class TestLoop:
    def test_successful_loop_is_summarised_without_faults(self) -> None:
        assert LOOP.text == (
            "1 -> 4 workers: better; mean wait 8.00 -> 2.50 s in the load; "
            "predicted 2.00 (1.50 to 3.00) s, measured 2.25 s: inside"
        )
        assert LOOP.faults == []

    def test_outcome_other_than_better_is_a_fault(self) -> None:
        loop = dataclasses.replace(LOOP, outcome=Outcome.NO_CLEAR_CHANGE)
        (fault,) = loop.faults
        assert Outcome.NO_CLEAR_CHANGE.value in fault

    @pytest.mark.parametrize("result", [PredictionResult.ABOVE, PredictionResult.BELOW, PredictionResult.NOT_CHECKED])
    def test_unconfirmed_forecast_is_a_fault(self, result: PredictionResult) -> None:
        loop = dataclasses.replace(LOOP, check=msgspec.structs.replace(CHECK, measured=None, result=result))
        (fault,) = loop.faults
        assert fault.endswith(f"1.50 to 3.00 s; {loop.text}")
        assert f"measured None s: {result.value}" in fault

    @pytest.mark.parametrize("after", [8.0, 9.5])
    def test_wait_that_did_not_fall_is_a_fault(self, after: float) -> None:
        loop = dataclasses.replace(LOOP, wait_after=after)
        (fault,) = loop.faults
        assert fault.endswith(f"not fall; {loop.text}")

    @pytest.mark.long
    def test_loop_is_built_from_two_runs(self, runs: list[Run]) -> None:
        before, after = (next(run for run in runs if run.scenario == name) for name in (SATURATED, ADVISED))
        loop = Loop.of(before, after)
        assert (loop.workers_before, loop.workers_after) == (1, 10)
        assert (loop.wait_before, loop.wait_after) == (8.25, 1.75)
        assert loop.outcome is Outcome.BETTER
        # Ten workers filled the API server, so the condition of the forecast did not hold.
        assert loop.check.quantity == "queue_wait_seconds_mean"
        assert loop.check.result is PredictionResult.ABOVE
        assert loop.faults == []
        assert len(dataclasses.replace(loop, is_condition_broken=False).faults) == 1


class TestClosedLoop:
    @pytest.fixture
    def lab(self, tmp_path: Path) -> Laboratory:
        """An unstarted laboratory; these loops return before running anything."""
        plane = ControlPlane(Toolbox({}), tmp_path)
        plane.cluster.close()
        return Laboratory(Toolbox({}), tmp_path, plane, NoContainer(), print)

    def test_missing_advice_is_a_fault_with_its_reason(self, lab: Laboratory, tmp_path: Path) -> None:
        _write_run(tmp_path / SATURATED, RECORDINGS / "standby-replica", 1.0, 1.0)
        messages: list[str] = []
        (fault,) = closed_loop(lab, tmp_path, messages.append)
        start = "no concurrency is advised; "
        assert fault.startswith(start)
        assert len(fault) > len(start)
        assert messages == []

    def test_missing_first_run_is_an_error(self, lab: Laboratory, tmp_path: Path) -> None:
        with pytest.raises(LabError, match=f"{SATURATED} left no recording"):
            closed_loop(lab, tmp_path, print)


class TestReports:
    @pytest.mark.long
    def test_runs_are_read_from_their_folders(self, runs: list[Run], out: Path) -> None:
        assert [str(run.folder.relative_to(out)) for run in runs] == [
            f"run-1/{SATURATED}",
            f"run-1/{ADVISED}",
            "run-1/standby-replica",
            "run-1/throttled-one-worker",
            "run-2/throttled-one-worker",
        ]
        assert [run.scenario for run in runs] == [run.folder.name for run in runs]
        assert [run.faults for run in runs] == [()] * 5
        assert runs[-1].measured["makespan_seconds"] == 33.0

    def test_empty_or_missing_folder_has_no_runs(self, tmp_path: Path) -> None:
        assert read_runs(tmp_path) == []
        assert read_runs(tmp_path / "missing") == []

    @pytest.fixture
    def text(self, runs: list[Run], tmp_path: Path) -> str:
        """All tables, with a reference recording for one scenario."""
        shutil.copytree(RECORDINGS / "throttled-one-worker", tmp_path / "shared" / "throttled-one-worker")
        key = {"primary": "hot-key", "also_accept": [], "must_not": [], "advice": {}}
        path = tmp_path / "shared" / "throttled-one-worker" / "expected.json"
        path.write_text(json.dumps(key), encoding="utf-8")
        return tables(runs, {path.parent.name: path.parent})

    @pytest.mark.long
    def test_tables_are_well_formed(self, text: str) -> None:
        found = []
        for block in text.split("\n\n"):
            lines = block.splitlines()
            if lines and lines[0].startswith("|"):
                found.append(len(lines) - 2)
                assert len({line.count("|") for line in lines}) == 1
                assert set(lines[1]) <= set("| -")
                assert all(line.startswith("| ") and line.endswith(" |") for line in lines)
        # Three scenarios, one loop.
        assert found == [3, 1]
        assert [line for line in text.splitlines() if line.startswith("#")] == [
            "### Verdicts, compared with the reference recordings",
            "### Effect of the advice",
        ]
        assert text.endswith("\n")

    @pytest.mark.long
    def test_tables_show_date_versions_verdicts_and_loop(self, text: str) -> None:
        lines = text.splitlines()
        assert lines[0] == "Runs of 2026-11-29: 5."
        assert lines[2].startswith("Machine: ")
        assert "Kubernetes v1." in lines[3]
        throttled = "client-throttled: concurrency raise, qps raise, burst raise"
        wrong = "says client-throttled first, not hot-key"
        assert f"| throttled-one-worker | 1.7.0 | 2 | {throttled} | 2 of 2 | {throttled} | {wrong} |" in lines
        standby = "not-leader: concurrency no-number, qps no-number, burst no-number"
        assert f"| standby-replica | 1.7.0 | 1 | {standby} | 1 of 1 | no such recording |  |" in lines
        assert any(line.startswith("| run-1 | 1 -> 10 | 8.25 -> 1.75 | ") for line in lines)

    def test_rewrite_replaces_only_text_between_marks(self, tmp_path: Path) -> None:
        path = tmp_path / "lab.md"
        before, after = "# The lab\n\n<!-- runs: begin -->\n", "<!-- runs: end -->\n\nMore — of it.\n"
        path.write_text(f"{before}old\n{after}", encoding="utf-8")
        for text in ("### New\n\n| a |\n", "### Newer\n", ""):
            rewrite(path, text)
            assert path.read_text(encoding="utf-8") == f"{before}{text}{after}"

    @pytest.mark.parametrize(("page", "section"), [("one_step/README.md", "one step"), ("trials.md", "older releases")])
    def test_page_has_each_mark_once_in_order(self, page: str, section: str) -> None:
        text = (ROOT / "lab" / page).read_text(encoding="utf-8")
        assert text.count(f"<!-- {section}: begin -->\n") == text.count(f"<!-- {section}: end -->\n") == 1
        assert text.index(f"<!-- {section}: begin -->") < text.index(f"<!-- {section}: end -->")
