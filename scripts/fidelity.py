"""Write docs/validation/fidelity.md: forecasts of the simulator compared with recordings of a real operator.

Run ``python -m scripts.fidelity FOLDER ...`` from the root of the repository. The folders hold the recordings that
are not in tests/data/forecasts.
"""

import re
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from fnmatch import fnmatch
from functools import cache
from itertools import combinations
from pathlib import Path
from random import Random
from statistics import median
from typing import Final

from advisor.analysis.inputs.loading import load_source
from advisor.analysis.inputs.operating_points import get_operating_point, make_rows
from advisor.model.inputs.source_data import Selection, SeriesStore
from advisor.model.results.comparison import BacktestRow
from advisor.report.documents.backtest import NOISE_SECONDS, drop_noise, make_backtest_document, summarise_rows
from advisor.report.rendering.markdown_renderer import render_markdown
from advisor.report.rendering.markdown_text import markdown_table
from advisor.signals.metrics.client import LIMITER, REQUEST_DURATION
from advisor.simulator.fitting.calibration import calibrate
from advisor.simulator.fitting.operating_point import MeasuredFigures, OperatingPoint
from advisor.simulator.forecast import QUANTITIES, forecast, make_forecast_task
from advisor.sources.recordings.recording import RecordingSource
from scripts.printed_delays import format_pairs, list_pairs

_ROOT: Final = Path(__file__).resolve().parent.parent
PAGE = _ROOT / "docs" / "validation" / "fidelity.md"
TABLES_PAGE = _ROOT / "benchmarks" / "results" / "fidelity.md"
RECORDINGS: Final = _ROOT / "tests" / "data" / "forecasts"
_DRAWS = 16
_WORST = 0.30
_RUNS: Final = ("-run1", "-run2", "-run3")
_REPEAT: Final = re.compile(r"-(run|repeat)\d$")

_TABLES_HEAD = """# Forecasts compared with each recording

`make fidelity` writes these tables. [Accuracy of forecasts](../../docs/validation/fidelity.md)
has the method and the summary.
"""
_HEAD = """# Accuracy of forecasts

This page compares forecasts with recordings of a real KubeRay operator and a real API server, which share two cores.

## The delay that a report prints

Each test uses a pair of recordings of the same load with different settings. A report on the first recording predicts
the mean [operator delay](../incidents.md) for the settings of the second, of which it knows nothing else. The goal is a
median error of at most 20% or 1 s, for pairs whose objects arrived at the same pace and whose second recording lies
inside the first one's [measured range](../recommendation.md#forecasts-beyond-the-measured-range) of parallel writes.
The baseline, "the laws", is the set of formulas that a report uses when it cannot simulate.

{delays}

The script that made these recordings creates one object after another, so a busy API server slows the arrivals down.
Two runs count as having the same arrivals if creating all objects took as long in both, within 20% or 1 s. A forecast
beyond the measured range holds only if writes stay as quick as they were. They often did not, because this small API
server is full with about four workers.

## The simulator's other figures

For this test, the simulator is calibrated on one or two recordings, and then predicts the other recordings. Of those,
it gets only the settings and the load: the time and size of each new cluster. `kuberay-advisor backtest` makes
[the same tables](../../benchmarks/results/fidelity.md) from your recordings.

The goal is a median error of at most 10%, a worst error of at most 30% above the noise of equal runs, and 80% intervals
that hold 75 to 90% of the measured figures. Figures below 0.2 s (5 ms for limiter waits) do not count, and this summary
leaves out forecasts of the calibration recordings themselves.

{summary}

**Forecasts that depend on an assumed capacity miss the goal.** If a recording shows no queue at the API server, nothing
in it says how much more the server can handle. The simulated server then has no limit, and the forecast says so.
Record again after the change, and calibrate on both.

The held-out recordings have other loads and API server latencies. No constant was fitted to them, but
`classic-200x3` informed the rule for the request time before KubeRay 1.7.

## Noise of equal runs

Differences between two runs with the same load and settings. "Worst above noise" subtracts the median from each error.

{noise}

`make fidelity` writes this page. The recordings named `classic-*`, `defaults-*`, `sizing-*` and `workers-*` are in
`tests/data/forecasts`. To renew one, run `make lab-run SCENARIO=NAME` on an idle machine, then
`python -m scripts.cut_recording lab-recordings/NAME TARGET --without-log`.
"""
_ASSUMED: Final = "Depending on an assumed API server capacity"
_FROM_DEFAULTS: Final = "What users wait for, from the chart's defaults"
_OTHERS: Final = "All others"
_SUMMARY_HEADS: Final = ("forecasts", "figures", "median error", "worst", "worst above noise", "within the interval")


@dataclass(frozen=True)
class Table:
    """A set of forecasts with the same calibration."""

    title: str
    about: str
    calibrated_on: tuple[str, ...]
    targets: str
    but_not: str = "nothing"
    why: str = ""
    hides_requests: bool = False  # whether to calibrate without the series that KubeRay up to 1.6 does not expose
    is_held_out: bool = False  # held-out recordings have several runs, each calibrated and forecast separately


_SHORT_BURST: Final = (
    "The burst shows the API server under load for about a second, so its capacity is a rough estimate. Once it is "
    "saturated, Pods start late and cause many short reconciles, which lower the mean queue wait."
)
_NO_QUEUE: Final = "shows no queue at the API server, so the forecast assumes that there is none."
DEFAULTS: Final = tuple(
    f"defaults-{load}"
    for load in (
        "80x3",
        "60x2",
        "6x50",
        "12x30-qps10",
        "20x5-qps10",
        "admission",
        "congested",
        "1.6",
        "jobs",
        "services",
    )
)
"""Recordings at the chart's defaults; those of the same load with other settings have the name and ``-c...``."""
_DEFAULTS_TABLE: Final = Table(
    "From the chart's defaults",
    "One reconcile worker and 0.1 cores. The forecast gets only the other settings, as in a report, and is of the time "
    "until ready, or of the queue wait of RayJobs and RayServices. The CPU model "
    "was fitted to these single runs, so other loads and servers will be off by more.",
    DEFAULTS,
    "",
    why="One reconcile worker shows nothing of the API server's capacity, and that of this one varies with the load of "
    "its machine.",
)
TABLES = (
    Table(
        "Held out: KubeRay 1.6, a higher QPS with one worker",
        "120 clusters; QPS 20 and burst 30 are raised to 100 and 200.",
        ("classic-120x4",),
        "classic-120x4-c*",
        is_held_out=True,
    ),
    Table(
        "Held out: KubeRay 1.6, a higher QPS with 2 workers",
        "200 clusters; QPS 20 and burst 30 are raised to 100 and 200.",
        ("classic-200x3",),
        "classic-200x3-c*",
        is_held_out=True,
    ),
    Table(
        "Held out: KubeRay 1.6, a higher QPS with 6 workers",
        "QPS 20 is raised to 40 and to 100, which saturates the API server.",
        ("classic-60x5",),
        "classic-60x5-c*",
        is_held_out=True,
    ),
    Table(
        "Held out: KubeRay 1.8, from one worker",
        "Four workers saturate the API server.",
        ("workers-70x5",),
        "workers-70x5-c*",
        why=f"The first run with one worker {_NO_QUEUE}",
        is_held_out=True,
    ),
    Table(
        "Held out: KubeRay 1.8, from one worker, with slower requests",
        "Equal runs differ by up to a quarter with four workers, and by a half with eight, which saturate the server.",
        ("workers-90x4",),
        "workers-90x4-c*",
        why=f"Each of the first two runs with one worker {_NO_QUEUE}",
        is_held_out=True,
    ),
    Table(
        "Held out: KubeRay 1.8, from two points",
        "",
        ("workers-70x5", "workers-70x5-c10-q100"),
        "workers-70x5-c[24]-*",
        is_held_out=True,
    ),
    Table(
        "From one worker, up to four times as many",
        "What a user has before the first change.",
        ("grid-1.7.0-c1-q100",),
        "grid-1.7.0-c*",
        "-c16-",
        "The wait is a mean over all reconciles, and chance decides how many of the short last ones still fall into "
        "the observation: equal runs have 104 to 144 reconciles.",
    ),
    Table(
        "From one worker, sixteen times as many",
        "The capacity of the API server comes from the half second in which the clusters were created.",
        ("grid-1.7.0-c1-q100",),
        "grid-1.7.0-c16-*",
    ),
    Table(
        "From one worker, ten times as many",
        "",
        ("saturated-one-worker",),
        "after-ten-workers",
        why=f"The run with one worker {_NO_QUEUE}",
    ),
    Table(
        "From two points",
        "What a user has after one change.",
        ("grid-1.7.0-c1-q100", "grid-1.7.0-c16-q100"),
        "grid-1.7.0-c*",
        why="With sixteen workers neither QPS 100 nor none is a limit, so the two runs are equal; they differ "
        "by a quarter in makespan, and the simulator is calibrated on the slower one.",
    ),
    Table(
        "The classic queue, from two points",
        "KubeRay 1.6.1 has no series of request times: the delay of a request follows from the busy time.",
        ("grid-1.6.1-c1-q100", "grid-1.6.1-c16-q100"),
        "grid-1.6.1-*",
    ),
    Table(
        "Before and after a change",
        "A hundred clusters with one worker and with ten.",
        ("saturated-one-worker", "after-ten-workers"),
        "saturated-one-worker|after-ten-workers",
    ),
    Table(
        "Another shape: a steady pace",
        "Calibrated on bursts of 50 clusters with 8 workers; predicted are clusters with 4 workers, one by one.",
        ("grid-1.7.0-c1-q100", "grid-1.7.0-c16-q100"),
        "paced-*",
    ),
    Table(
        "Another shape: other bursts on the same server",
        "Calibrated on a hundred clusters with 5 workers; predicted are throttled clients, a CPU quota, a small burst.",
        ("saturated-one-worker", "after-ten-workers"),
        "verbose-log|throttled-client|throttled-one-worker|cpu-limited",
        why="Which clusters are ready early depends on whether their second pass comes a few milliseconds too soon.",
    ),
    Table("A throttled client, from itself", "", ("throttled-client",), "throttled-client"),
    Table("A throttled worker, from itself", "", ("throttled-one-worker",), "throttled-one-worker"),
    Table(
        "A throttled client on the classic queue, from itself",
        "",
        ("throttled-classic-queue",),
        "throttled-classic-queue",
    ),
    *(
        Table(
            f"KubeRay 1.6, a higher QPS with {workers} workers",
            "Calibrated on a throttled operator with QPS 20 that does not expose the limiter's wait; predicted is 100.",
            (before,),
            after,
            why=_SHORT_BURST,
        )
        for workers, before, after in (
            (2, "classic-100x3", "classic-100x3-c2-q100"),
            (8, "classic-100x3-c8-q20", "classic-100x3-c8-q100"),
            (16, "classic-40x8", "classic-40x8-c16-q100"),
        )
    ),
    Table(
        "KubeRay 1.6, a lower QPS",
        "",
        ("classic-100x3-c2-q100", "classic-100x3-c8-q100"),
        "classic-100x3|classic-100x3-c8-q20",
    ),
    *(
        Table(
            f"Another QPS where the limiter's wait is not exposed, from {workers} workers",
            "Calibrated on a throttled operator without its series of request times and limiter waits, as with KubeRay "
            "up to 1.6; predicted are other QPS with as many workers.",
            (f"grid-1.7.0-c{workers}-q25",),
            f"grid-1.7.0-c{workers}-q*",
            "-q25",
            _SHORT_BURST,
            hides_requests=True,
        )
        for workers in (4, 16)
    ),
    Table("KubeRay 1.8, from one worker to ten", "", ("grid-1.8.0-c1-q100",), "grid-1.8.0-c10-q100"),
    Table(
        "KubeRay 1.8, from two points",
        "",
        ("grid-1.8.0-c1-q100", "grid-1.8.0-c10-q100"),
        "grid-1.8.0-*",
    ),
    Table(
        "KubeRay 1.8, its benchmark from one worker to four",
        "",
        ("sizing-100x3",),
        "sizing-100x3-c4-q100",
    ),
    Table(
        "KubeRay 1.8, its benchmark from two points",
        "Calibrated on 100 clusters; predicted are other workers, and 1,000 clusters.",
        ("sizing-100x3", "sizing-100x3-c10-q100"),
        "sizing-100x3-c4-q100|sizing-1000x3*",
    ),
    *(
        Table(f"KubeRay 1.8, {name}, from itself", "", (recording,), recording)
        for name, recording in (
            ("one worker", "saturated-one-worker-1.8.0"),
            ("a throttled client", "throttled-client-1.8.0"),
            ("a slow API server", "api-server-slow-1.8.0"),
        )
    ),
    Table(
        "A hot key, from itself",
        "One cluster scaled to 500 workers.",
        ("hot-key-big-scale-up",),
        "hot-key-big-scale-up",
    ),
    Table("A slow API server, from itself", "", ("api-server-slow",), "api-server-slow"),
)


class RecordingWithoutRequests(RecordingSource):
    """A recording without the client metrics that KubeRay exposes only from 1.7 on."""

    def series(self, selection: Selection) -> SeriesStore:
        """Read the selected samples, except request times and limiter waits."""
        hidden = (REQUEST_DURATION, LIMITER)
        return super().series(
            replace(selection, names=frozenset(name for name in selection.names if not name.startswith(hidden)))
        )


def make_pages(folders: Sequence[Path]) -> dict[Path, str]:
    """Return the text of the summary in the manual, and of the tables behind it."""
    paths = {path.name: path for folder in (RECORDINGS, *folders) for path in sorted(folder.iterdir())}

    @cache
    def point(name: str, *, hides_requests: bool = False) -> OperatingPoint:
        source = RecordingWithoutRequests if hides_requests else RecordingSource
        return get_operating_point(name, load_source(source(paths[name]))).point

    sections = []
    development: list[BacktestRow] = []
    held_out: list[BacktestRow] = []
    assumed: list[BacktestRow] = []
    for table in TABLES:
        sys.stderr.write(f"{table.title}\n")
        rows: list[BacktestRow] = []
        for run in _RUNS if table.is_held_out else ("",):
            known = [point(name + run, hides_requests=table.hides_requests) for name in table.calibrated_on]
            calibration = calibrate(known, Random)
            for name in list_targets(paths, table, run):
                made = forecast(make_forecast_task(point(name), calibration, _DRAWS), Random)
                found = list(make_rows(point(name), made))
                rows += found
                if name.removesuffix(run) not in table.calibrated_on:
                    (assumed if made.assumes_capacity else held_out if table.is_held_out else development).extend(found)
        sections.append(make_section(table, rows))
    repeated = {_REPEAT.sub("", name) for name in paths if _REPEAT.search(name)}
    noise = measure_noise([point(name) for name in paths if _REPEAT.sub("", name) == base] for base in repeated)
    from_defaults = [row for name in DEFAULTS for row in forecast_from_defaults(name, paths, point)]
    sections.insert(0, make_section(_DEFAULTS_TABLE, from_defaults))
    groups = {
        _FROM_DEFAULTS: from_defaults,
        "All with the load as it was measured": development + held_out + assumed,
        _ASSUMED: assumed,
        _OTHERS: development + held_out,
        "All others, held-out recordings only": held_out,
    }
    head = _HEAD.format(
        delays=format_pairs(list(list_pairs(paths))),
        summary=markdown_table(_SUMMARY_HEADS, ((name, *summarise(rows, noise)) for name, rows in groups.items())),
        noise=markdown_table(
            ("quantity", "pairs of runs", "median", "most"),
            ((name, str(len(ratios)), f"{median(ratios):.0%}", f"{max(ratios):.0%}") for name, ratios in noise.items()),
        ),
    )
    return {PAGE: head, TABLES_PAGE: "\n".join([_TABLES_HEAD, *sections])}


def forecast_from_defaults(
    name: str, recordings: Iterable[str], point: Callable[[str], OperatingPoint]
) -> Iterator[BacktestRow]:
    """Yield what users wait for with each other setting of a load, as a report on its first recording predicts it."""
    first = point(name)
    task = make_forecast_task(first, calibrate([first], Random), _DRAWS)
    for target in (point(other) for other in recordings if other.startswith(f"{name}-c")):
        polling = target.measured.polling
        controller = task.controller if polling is None else polling.controller
        made = forecast(replace(task, settings=target.settings, controller=controller), Random)
        goal = MeasuredFigures(ready_seconds_mean=target.measured.ready_seconds_mean)
        if polling is not None:
            goal = MeasuredFigures(queue_wait_seconds_mean=polling.queue_wait_seconds_mean)
        yield from make_rows(replace(target, measured=goal), made)


def list_targets(recordings: Iterable[str], table: Table, run: str) -> Iterator[str]:
    """Yield the names of the recordings to forecast."""
    for pattern in table.targets.split("|"):
        yield from (name for name in recordings if fnmatch(name, pattern + run) and table.but_not not in name)


def make_section(table: Table, rows: Sequence[BacktestRow]) -> str:
    """Return the section of a table, with its summary and missed forecasts."""
    failed = [row for row in drop_noise(rows) if abs(row.relative_error or 0.0) > _WORST or not row.holds]
    lines = [f"## {table.title}", ""]
    if table.about:
        lines += [table.about, ""]
    lines += [f"Calibrated on {' and '.join(table.calibrated_on)}. {summarise_rows(rows)}", ""]
    if failed:
        cells = ", ".join(f"{row.recording} {row.quantity} ({row.relative_error or 0.0:+.0%})" for row in failed)
        lines += [f"Off by more than {_WORST:.0%}, or outside the interval: {cells}. {table.why}".rstrip(), ""]
    table_text = render_markdown(make_backtest_document(rows)).rpartition("\n\n")[0]
    return "\n".join([*lines, table_text, ""])


def measure_noise(equal_runs: Iterable[Sequence[OperatingPoint]]) -> dict[str, list[float]]:
    """Return the relative differences between equal runs by quantity."""
    ratios: dict[str, list[float]] = {}
    for points in equal_runs:
        for quantity in QUANTITIES:
            values = [getattr(point.measured, quantity, None) or 0.0 for point in points]
            for pair in combinations(values, 2):
                if min(pair) > NOISE_SECONDS.get(quantity, 0.0):
                    ratios.setdefault(quantity, []).append(max(pair) / min(pair) - 1.0)
    return ratios


def summarise(rows: Sequence[BacktestRow], noise: Mapping[str, Sequence[float]]) -> tuple[str, ...]:
    """Return the figures of one row of the summary."""
    rows = drop_noise(rows)
    errors = [abs(row.relative_error or 0.0) for row in rows]
    above = (error - median(noise.get(row.quantity, (0.0,))) for row, error in zip(rows, errors, strict=True))
    shares = (median(errors), max(errors), max(above), sum(row.holds for row in rows) / len(rows))
    return (str(len(rows)), *(f"{share:.0%}" for share in shares))


if __name__ == "__main__":
    for path, text in make_pages([Path(name) for name in sys.argv[1:]]).items():
        path.write_text(text, encoding="utf-8")
