"""Run scenarios, analyse them, and compare each verdict with the expected one."""

import json
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import msgspec

from advisor.analysis import Options, analyse
from advisor.analysis.comparing.comparison import compare_reports
from advisor.analysis.options import ComparisonRules
from advisor.model.report import Report
from advisor.model.results.comparison import Outcome, PredictionCheck, PredictionResult
from advisor.sources.recordings.recording import RecordingSource
from fakes.processes import LabError
from lab.laboratory import Laboratory
from lab.runner import run_scenario
from lab.scenario import Scenario, load_scenario
from lab.verdicts import Answer

LOOP: Final = "saturated-one-worker-1.8.0"
ADVISED: Final = f"{LOOP}-advised"
"""The rerun of ``LOOP`` with the advised concurrency."""
SUITE: Final = (
    LOOP,
    "throttled-client-1.8.0",
    "hot-key-annotation-writer-1.8.0",
    "api-server-slow-1.8.0",
    "errors-quota-refused-1.8.0",
    "restart-resync-1.8.0",
)
"""What ``make lab-test`` runs beside the closed loop. A part of the product that needs another adds it here."""


@dataclass(frozen=True, slots=True)
class Run:
    """One run of a scenario, with the product's report."""

    scenario: str
    folder: Path
    measured: dict[str, Any]
    report: Report
    faults: tuple[str, ...]
    """The report's deviations from the expected verdict; empty if none is expected."""

    @property
    def workers(self) -> int:
        return round(self.report.settings.concurrency.value or 0)

    @property
    def wait(self) -> float:
        """Mean queue wait during the load, in seconds."""
        return float(self.measured["raycluster"]["queue_wait_seconds_mean"])

    @property
    def finding(self) -> str:
        """The code of the first finding."""
        return self.report.findings[0].code.value

    @property
    def advice(self) -> str:
        """The directions of concurrency, QPS and burst."""
        return ", ".join(f"{name} {knob.direction.value}" for name, knob in self.report.advice.knobs()[:3])


def run_one(
    lab: Laboratory, name: str, out: Path, say: Callable[[str], None], *, concurrency: int | None = None
) -> Run:
    """Run and analyse a scenario, optionally with another concurrency."""
    scenario = load_scenario(name)
    if concurrency is not None:
        scenario = _with_concurrency(scenario, concurrency)
    say(f"{name}: {scenario.description}")
    measured = run_scenario(lab, scenario, out)
    run = judge(name, scenario, out, measured)
    say(f"{name}: {run.finding}; {run.advice}; {'; '.join(run.faults) or 'right'}")
    return run


def _with_concurrency(scenario: Scenario, concurrency: int) -> Scenario:
    operator = msgspec.structs.replace(scenario.operator, concurrency=concurrency)
    return msgspec.structs.replace(scenario, operator=operator, expected=None)


def judge(name: str, scenario: Scenario, folder: Path, measured: dict[str, Any]) -> Run:
    """Analyse a recording, and compare it with the scenario's expected verdict."""
    return check_recording(None if scenario.expected is None else scenario.expected.answer(), name, folder, measured)


def check_recording(answer: Answer | None, name: str, folder: Path, measured: dict[str, Any]) -> Run:
    """Analyse a recording, and compare it with the answer, if any."""
    report = analyse(RecordingSource(folder), Options())
    return Run(name, folder, measured, report, () if answer is None else tuple(answer.faults(report)))


def closed_loop(lab: Laboratory, out: Path, say: Callable[[str], None]) -> list[str]:
    """Rerun the saturated scenario with the advised concurrency, and compare.

    Returns:
        The faults; empty if the wait fell into the predicted interval.

    Raises:
        LabError: the first run is missing, or a component fails.
    """
    if not _is_complete(out / LOOP):
        raise LabError(f"{LOOP} left no recording in {out}")
    before = _read_run(out / LOOP)
    advised = before.report.advice.concurrency.value
    if advised is None:
        return [f"no concurrency is advised; {before.report.advice.concurrency.reason}"]
    after = run_one(lab, LOOP, out / ADVISED, say, concurrency=round(advised))
    loop = Loop.of(before, after)
    say(f"{ADVISED}: {loop.text}")
    return loop.faults


@dataclass(frozen=True, slots=True)
class Loop:
    """An advised change and its result; waits are in seconds."""

    workers_before: int
    workers_after: int
    wait_before: float
    wait_after: float
    check: PredictionCheck
    outcome: Outcome
    is_condition_broken: bool = False  # whether the forecast named quick writes as its condition, and they got slow

    @classmethod
    def of(cls, before: Run, after: Run) -> "Loop":
        comparison = compare_reports(before.report, after.report, ComparisonRules())
        check = next(
            prediction for prediction in comparison.predictions if prediction.quantity == "queue_wait_seconds_mean"
        )
        old, new = (run.report.figures["client.write_api_seconds_mean"].value for run in (before, after))
        is_broken = all(made.condition for made in before.report.predictions) and new >= 2.0 * old
        return cls(before.workers, after.workers, before.wait, after.wait, check, comparison.outcome, is_broken)

    @property
    def text(self) -> str:
        return (
            f"{self.workers_before} -> {self.workers_after} workers: {self.outcome.value}; mean wait "
            f"{self.wait_before:.2f} -> {self.wait_after:.2f} s in the load; predicted {self.check.then:.2f} "
            f"({self.check.low:.2f} to {self.check.high:.2f}) s, "
            f"measured {self.check.measured} s: {self.check.result.value}"
        )

    @property
    def faults(self) -> list[str]:
        """Deviations from the predicted improvement."""
        found = []
        if self.outcome is not Outcome.BETTER:
            found.append(f"the comparison says {self.outcome.value}, not better")
        is_excused = self.is_condition_broken and self.check.result is PredictionResult.ABOVE
        if self.check.result is not PredictionResult.INSIDE and not is_excused:
            found.append(f"the wait was predicted as {self.check.low:.2f} to {self.check.high:.2f} s; {self.text}")
        if self.wait_after >= self.wait_before:
            found.append(f"the wait did not fall; {self.text}")
        return found


def read_runs(out: Path) -> list[Run]:
    """Analyse all complete runs in ``out/run-N/SCENARIO`` again."""
    return [_read_run(folder) for folder in sorted(out.glob("run-*/*")) if _is_complete(folder)]


def _is_complete(folder: Path) -> bool:
    """Whether a run finished; ``expected.json`` is written last."""
    return (folder / "expected.json").is_file()


def _read_run(folder: Path) -> Run:
    """Read a saved run; the advised rerun has no expected verdict."""
    measured = json.loads((folder / "expected.json").read_text(encoding="utf-8"))["measured"]
    if folder.name == ADVISED:
        return check_recording(None, ADVISED, folder, measured)
    return judge(folder.name, load_scenario(folder.name), folder, measured)
