"""Verdicts, advice and forecasts on the releases before 1.6: ``python -m lab.older_releases``."""

import os
import signal
import subprocess
import sys
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Final

import click
from msgspec.structs import replace

from advisor.errors import AdvisorError
from advisor.model.advice import Prediction
from fakes.processes import LabError
from lab.binaries import KUBERAY_RELEASES, BuildError, toolbox
from lab.laboratory import laboratory
from lab.reporting import rewrite
from lab.runner import run_scenario
from lab.scenario import OperatorSettings, Scenario, ScenarioError, load_scenario
from lab.suite import Run, judge
from lab.trials import Record, apply_advice, measure_once

RELEASES: Final = ("1.2.2", "1.4.2", "1.5.1")
SCENARIOS: Final = ("short-healthy", "short-saturated", "short-throttled", "short-refused")
_DOCUMENT: Final = Path(__file__).with_name("trials.md")
_REFUSAL: Final = "injected fault"
_READY: Final = "ready_seconds_mean"


@dataclass(frozen=True, slots=True)
class Trial:
    """A scenario's run, and its rerun if the advice changes any setting."""

    scenario: Scenario
    run: Run
    advised: OperatorSettings
    advised_run: Run | None

    @property
    def forecast(self) -> Prediction | None:
        """The forecast of the mean time until a RayCluster is ready."""
        return next((found for found in self.run.report.predictions if found.quantity == _READY), None)

    @property
    def is_inside(self) -> bool:
        """Whether the time with the advice lies in the forecast's interval."""
        forecast, after = self.forecast, self.advised_run
        return forecast is not None and after is not None and forecast.low <= after.measured[_READY] <= forecast.high

    def list_faults(self) -> Iterator[str]:
        """Yield faults in the verdict, the log analysis and the advice."""
        yield from self.run.faults
        report = self.run.report
        if any(rule.status for rule in self.scenario.faults.rules) and _REFUSAL not in repr(report.findings):
            yield "does not quote the refusal from the log"
        if not report.keys:
            yield "finds no object in the log"
        if any(knob.moves for knob in (report.advice.qps, report.advice.burst)) and not _has_qps(
            self.scenario.operator
        ):
            yield "advises a flag that the release lacks"
        if self.advised_run is None and self.run.finding == "client-throttled":
            yield "advises nothing against the limiter"
        if self.advised_run is not None and self.advised_run.measured[_READY] >= self.run.measured[_READY]:
            yield "the advice did not help"


def _has_qps(settings: OperatorSettings) -> bool:
    return KUBERAY_RELEASES.index(settings.release) >= KUBERAY_RELEASES.index("1.5.1")


def try_scenario(name: str, out: Path, record: Record) -> Trial:
    """Run a scenario, and again with its advice.

    Runs that ``out`` already has are only analysed.
    """

    def run(scenario: Scenario, folder: Path) -> Run:
        return judge(name, scenario, folder, measure_once(scenario, folder, record))

    scenario = load_scenario(name)
    first = run(scenario, out / name)
    advised = apply_advice(scenario.operator, first.report.advice)
    if advised == scenario.operator or _READY not in first.measured:
        return Trial(scenario, first, advised, None)
    folder = out / f"{name}-advised-{advised.release}-c{advised.concurrency}-q{advised.qps:g}-b{advised.burst}"
    return Trial(scenario, first, advised, run(replace(scenario, operator=advised, expected=None), folder))


def format_row(trial: Trial) -> str:
    before, after, forecast = trial.scenario.operator, trial.advised, trial.forecast
    changes = [
        f"{name} {getattr(before, name)} to {getattr(after, name)}".replace(".0 ", " ").removesuffix(".0")
        for name in ("release", "concurrency", "qps")
        if getattr(before, name) != getattr(after, name)
    ]
    times = ["", "", ""]
    if trial.advised_run is not None:
        expected = "none" if forecast is None else f"{forecast.then:.1f} ({forecast.low:.1f} to {forecast.high:.1f})"
        times = [f"{trial.run.measured[_READY]:.1f}", expected, f"{trial.advised_run.measured[_READY]:.1f}"]
    name = trial.run.scenario.removesuffix(f"-{before.release}")
    cells = (before.release, name, trial.run.finding, ", ".join(changes) or "keep", *times)
    return f"| {' | '.join(cells)} | {'; '.join(trial.list_faults()) or 'yes'} |"


def format_results(trials: Sequence[Trial], failures: Sequence[str]) -> str:
    """Return the totals and the table; ``failures`` are scenarios that aborted."""
    right = sum(not any(trial.list_faults()) for trial in trials)
    forecasts = [trial for trial in trials if trial.forecast and trial.advised_run]
    inside = sum(trial.is_inside for trial in forecasts)
    lines = (
        f"One run each, on {os.cpu_count()} cores.",
        f"Right: {right} of {len(trials)}. Results inside the forecast's interval: {inside} of {len(forecasts)}.",
        *(f"Not completed: {name}." for name in failures),
        "",
        "| KubeRay | scenario | main finding | advice | before (s) | forecast (s) | with the advice (s) | right |",
        f"|{' --- |' * 8}",
        *map(format_row, trials),
    )
    return "".join(f"{line}\n" for line in lines)


@click.command()
@click.argument("scenarios", nargs=-1)
@click.option("--out", type=click.Path(path_type=Path), default=Path("lab-recordings/older"), show_default=True)
def main(scenarios: tuple[str, ...], out: Path) -> None:
    """Run some scenarios; or all, and then write lab/trials.md after each."""
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    trials: list[Trial] = []
    failures: list[str] = []
    with laboratory(toolbox(), partial(click.echo, err=True)) as lab:
        for name in scenarios or [f"{scenario}-{release}" for release in RELEASES for scenario in SCENARIOS]:
            try:
                trials.append(try_scenario(name, out, partial(run_scenario, lab)))
                click.echo(format_row(trials[-1]))
            except (LabError, ScenarioError, AdvisorError, subprocess.SubprocessError) as error:
                failures.append(name)
                click.echo(f"{name}: {error}", err=True)
            if trials and not scenarios:
                rewrite(_DOCUMENT, format_results(trials, failures), "older releases")
    sys.exit(1 if failures or any(any(trial.list_faults()) for trial in trials) else 0)


if __name__ == "__main__":
    try:
        main()
    except (BuildError, LabError) as problem:
        sys.exit(f"lab: {problem}")
