"""One step of advice for drawn loads, beside ten workers and generous settings."""

import contextlib
import shlex
import shutil
import statistics
import subprocess
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import msgspec
from msgspec.structs import replace

from advisor import Options, RecordingSource, analyse
from advisor.analysis import load_source
from advisor.model.advice import Prediction
from advisor.model.incident import Category
from advisor.model.report import Report
from benchmarks.regret.loads import DrawnLoad
from benchmarks.regret.scoring import is_close
from tests.lab.binaries import Toolbox
from tests.lab.drawn_scenario import make_scenario
from tests.lab.laboratory import Laboratory
from tests.lab.operator import Operator
from tests.lab.prometheus import run_prometheus
from tests.lab.reporting import row, table
from tests.lab.runner import PROGRAM, run_scenario
from tests.lab.scenario import OperatorSettings, Scenario
from tests.lab.trials import Record, apply_advice, measure_once

SEEDS: Final = range(2400, 2412)
"""One load of each shape."""
EVIDENCE: Final = ("everything", "metrics alone", "Prometheus")
"""What the advisor gets, by the seed in turn."""
_GENEROUS: Final = {"concurrency": 20, "qps": 300.0, "burst": 600, "cpu_limit_cores": 1.0}
_SCRAPE_SECONDS: Final = 30.0
_REPORT: Final = "prometheus-report.json"


@dataclass(frozen=True, slots=True)
class Result:
    """What users waited for one load, in seconds, with each of the settings."""

    load: str
    evidence: str
    start: OperatorSettings
    advised: OperatorSettings
    before_seconds: float
    after_seconds: float
    ten_workers_seconds: float
    generous_seconds: float
    forecast: Prediction | None
    measured_seconds: float | None  # of the forecast's quantity
    delay: Prediction | None = None  # the forecast of the mean operator delay
    delay_seconds: float | None = None  # from the object changes of the advised run

    @property
    def best_seconds(self) -> float:
        """The shortest wait of all four runs."""
        return min(self.before_seconds, self.after_seconds, self.ten_workers_seconds, self.generous_seconds)


def follow_advice(load: DrawnLoad, out: Path, record: Record, record_with_prometheus: Record) -> Result:
    """Run a load with its own, the advised and two other settings, reusing the runs in ``out``."""
    scenario, evidence = make_scenario(load), EVIDENCE[load.seed % len(EVIDENCE)]
    start = scenario.operator

    def get_folder(settings: OperatorSettings) -> Path:
        return out / f"c{settings.concurrency}-q{settings.qps:g}-b{settings.burst}-cpu{settings.cpu_limit_cores}"

    def measure(settings: OperatorSettings) -> dict[str, Any]:
        is_watched = settings == start and evidence == "Prometheus"
        run = record_with_prometheus if is_watched else record
        return measure_once(replace(scenario, operator=settings), get_folder(settings), run)

    measure(start)
    report = _get_report(get_folder(start), evidence)
    advised = apply_advice(start, report.advice)
    quantity = "queue_wait_seconds_mean" if load.polled else "ready_seconds_mean"  # as the lab measures them
    forecast = next((item for item in report.predictions if item.quantity == quantity and item.simulated), None)
    tried = (start, advised, replace(start, concurrency=10), replace(start, **_GENEROUS))
    waits = [_get_wait_seconds(measure(settings), load.polled) for settings in tried]
    figures = measure(advised)
    figures = figures.get(forecast.controller, figures) if forecast else {}
    seconds = forecast and figures.get(forecast.quantity)
    delay = next(
        (made for made in report.predictions if made.quantity == "delay_seconds_mean" and made.simulated), None
    )
    return Result(
        load.name, evidence, start, advised, *waits, forecast, seconds, delay, _measure_delay(get_folder(advised))
    )


def _measure_delay(folder: Path) -> float | None:
    loaded = load_source(RecordingSource(folder))
    starts = (request for request in loaded.observed.requests if request.category is Category.START)
    delays = [request.get_delay_seconds(loaded.info.window.end) for request in starts]
    return statistics.fmean(delays) if delays else None


def _get_report(folder: Path, evidence: str) -> Report:
    if evidence == "Prometheus":
        return msgspec.json.decode((folder / _REPORT).read_bytes(), type=Report)
    if evidence == "metrics alone":
        ignored = shutil.ignore_patterns("objects.*", "operator.*")
        folder = shutil.copytree(folder, folder.with_name("metrics-alone"), ignore=ignored, dirs_exist_ok=True)
    return analyse(RecordingSource(folder), Options())


def _get_wait_seconds(measured: dict[str, Any], polled: Sequence[str]) -> float:
    """Return the mean time until a new or scaled cluster is ready, plus the queue wait of a poll."""
    new, scaled = measured.get("clusters_ready", 0), measured.get("clusters_scaled", 0)
    seconds = new * measured.get("ready_seconds_mean", 0.0) + scaled * measured.get("scaled_seconds_mean", 0.0)
    polls = (measured[controller]["queue_wait_seconds_mean"] for controller in polled)
    return seconds / max(1, new + scaled) + max(polls, default=0.0)


def run_with_prometheus(lab: Laboratory, scenario: Scenario, out: Path) -> None:
    """Run a scenario that a Prometheus scrapes every 30 s, and keep the report from that beside its recording."""
    reports: list[bytes] = []
    scenario = replace(scenario, before_seconds=2.2 * _SCRAPE_SECONDS, after_seconds=_SCRAPE_SECONDS + 2.0)
    run_scenario(lab, scenario, out, lambda operator: _watch(lab, scenario, operator, reports.append))
    (out / _REPORT).write_bytes(reports[0])


@contextlib.contextmanager
def _watch(lab: Laboratory, scenario: Scenario, operator: Operator, keep: Callable[[bytes], None]) -> Iterator[None]:
    target = {"targets": [operator.metrics.split("/")[2]], "labels": {"namespace": "kuberay"}}
    jobs = [{"job_name": "kuberay-operator", "static_configs": [target]}]
    shutil.rmtree(lab.folder / "prometheus", ignore_errors=True)
    tools = Toolbox({"prometheus": Path(shutil.which("prometheus") or "prometheus")})
    store, processes = run_prometheus(lab, tools, jobs, f"{_SCRAPE_SECONDS:g}s"), lab.plane.processes
    try:
        yield
        stated = ("--version", scenario.operator.release, f"--args={shlex.join(operator.args)}")
        command = (*PROGRAM, "analyze", "--prometheus", store, *stated, "--output", "json")
        keep(subprocess.run(command, capture_output=True, check=True, timeout=300).stdout)
    finally:
        processes.stop("prometheus")


def _describe(settings: OperatorSettings) -> str:
    return f"{settings.concurrency}, {settings.qps:g}, {settings.cpu_limit_cores or 'no limit'}"


def format_results(results: Sequence[Result]) -> str:
    """Return the table of all loads, and the totals."""
    heads = ("load", "evidence", "workers, QPS, cores", "advised", "at first", "after one step", "10 workers alone")
    lines = [*table(*heads, "generous", "forecast", "measured"), *map(_format_row, results), ""]
    close = sum(is_close(result.after_seconds, result.best_seconds) for result in results)
    behind = sum(not is_close(result.after_seconds, result.ten_workers_seconds) for result in results)
    lines.append(f"Within 25 % or 2 s of the best: {close} of {len(results)}. Further behind 10 workers: {behind}.")
    pairs = [(item.forecast, item.measured_seconds) for item in results if item.forecast and item.measured_seconds]
    if pairs:
        error = statistics.median(abs(made.then - seconds) / max(seconds, 0.2) for made, seconds in pairs)
        inside = sum(made.low <= seconds <= made.high for made, seconds in pairs)
        lines.append(f"Forecasts: median error {error * 100:.0f} %; {inside} of {len(pairs)} lie in their interval.")
    if delays := [(item.delay, item.delay_seconds) for item in results if item.delay and item.delay_seconds]:
        above, below = sum(real > made.high for made, real in delays), sum(real < made.low for made, real in delays)
        lines.append(f"Of {len(delays)} mean operator delays, {above} lie above their interval and {below} below.")
    return "\n".join([*lines, ""])


def _format_row(result: Result) -> str:
    forecast, made = result.forecast, ""
    if forecast is not None:
        name = "ready" if forecast.quantity == "ready_seconds_mean" else "queue"
        made = f"{name} {forecast.then:.2f} s ({forecast.low:.2f} to {forecast.high:.2f})"
    waits = (result.before_seconds, result.after_seconds, result.ten_workers_seconds, result.generous_seconds)
    return row(
        result.load,
        result.evidence,
        _describe(result.start),
        "no change" if result.advised == result.start else _describe(result.advised),
        *(f"{seconds:.1f} s" for seconds in waits),
        made,
        "" if result.measured_seconds is None else f"{result.measured_seconds:.2f} s",
    )
