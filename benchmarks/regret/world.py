"""A drawn load in the simulator: what users wait with any settings, and what an advisor gets to see of it."""

from array import array
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from itertools import product
from pathlib import Path
from random import Random
from statistics import fmean
from typing import Final

import msgspec

from advisor.analysis.inputs.simulated_operator import DEFAULT_START, RecordingPlan, record_simulation
from advisor.model.inputs.source_data import LogRecord, ObjectChange, ReadNote, Selection, Series, SeriesStore, Setup
from advisor.model.signal import Window
from advisor.signals.samples.series_names import SELECTION, SERIES, Scope
from advisor.simulator.fitting.numerics import exponential
from advisor.simulator.fitting.process_fit import scale_cpu, spread_cpu
from advisor.simulator.parameters import Faults, OperatorSettings, WorldParameters
from advisor.simulator.run_result import RunResult
from advisor.simulator.simulation import simulate
from advisor.simulator.workload import Workload
from advisor.sources.files.workload_file import WorkloadFile
from advisor.sources.recordings.recording import RecordingSource
from benchmarks.regret.loads import DrawnLoad

LEVELS: Final = ("everything", "metrics alone", "every 30 s")
_QUIET_SECONDS: Final = 90.0
"""Observed before and after a load."""
_SPARSE_SECONDS: Final = 30.0
_GRID_WORKERS: Final = (2, 4, 8, 16, 32, 64)
_GRID_QPS: Final = (100.0, 400.0)
_GRID_CORES: Final = 4.0


class World:
    """Runs one drawn load. Another `noise` gives other response times from the same distributions."""

    def __init__(self, load: DrawnLoad, noise: int = 0) -> None:
        self.load = load
        self._seed = 1000 * load.seed + noise
        self._lead_seconds = _QUIET_SECONDS + Random(self._seed).uniform(0.0, _SPARSE_SECONDS)
        self._runs: dict[OperatorSettings, RunResult] = {}
        server, work_seconds = load.server, 1.0 / load.server.writes_per_second
        parameters = WorldParameters(
            request_seconds=dict.fromkeys(("POST", "PUT", "PATCH", "DELETE"), server.write_seconds - work_seconds),
            request_spread=(0.6, 0.8, 0.9, 1.0, 1.1, 1.6),
            server_work_seconds=work_seconds,
            pod_work_seconds=work_seconds,
            pod_start_seconds=server.pod_start_seconds,
            pod_start_spread=(0.7, 0.9, 1.0, 1.1, 1.3),
            watch_lag_seconds=0.001,
            watch_lag_spread=exponential(8),
            watch_share=0.5,
            read_seconds=0.001,
            dashboard_seconds=server.dashboard_seconds,
            faults=Faults(throttled_ratio=server.refused_ratio),
        )
        self._parameters = scale_cpu(spread_cpu(parameters), server.cpu_factor)

    def run(self, settings: OperatorSettings) -> RunResult:
        """Run the load until all of it is ready."""
        if settings not in self._runs:
            workload = self.load.workload
            self._runs[settings] = result = self._simulate(workload, settings)
            if (workload.arrivals or workload.scalings) and result.makespan_seconds is None:
                self._runs[settings] = self._simulate(replace(workload, duration_seconds=None), settings)
        return self._runs[settings]

    def run_period(self, settings: OperatorSettings, period: Window) -> RunResult:
        """Run only what is created or scaled in a period of the recording."""
        workload, begin = self.load.workload, DEFAULT_START + self._lead_seconds
        if self.load.polled:
            return self.run(settings)
        arrivals = tuple(item for item in workload.arrivals if begin + item.at_seconds in period)
        scalings = tuple(item for item in workload.scalings if begin + item.at_seconds in period)
        return self._simulate(replace(workload, arrivals=arrivals, scalings=scalings, duration_seconds=None), settings)

    def get_wait_seconds(self, settings: OperatorSettings) -> float:
        """Return the mean time until a new or scaled object is ready, plus the queue wait of a poll."""
        result = self.run(settings)
        times = (*result.ready_seconds, *result.scaled_seconds)
        polls = (result.controller(name) for name in self.load.polled)
        return fmean(times or (0.0,)) + max(
            (poll.queue_wait_seconds_mean or 0.0 for poll in polls if poll), default=0.0
        )

    def get_best_seconds(self) -> float:
        """Return the shortest wait of the grid and of the starting settings."""
        start = self.load.settings
        grid = (
            replace(start, concurrency=workers, qps=qps, burst=round(2.0 * qps), cpu_limit_cores=_GRID_CORES)
            for workers, qps in product(_GRID_WORKERS, _GRID_QPS)
        )
        return min(map(self.get_wait_seconds, (start, *grid)))

    def record(self, folder: Path) -> list["Evidence"]:
        """Record the load with its starting settings in a new folder; return the evidence of each level."""
        load = self.load
        seconds = self.run(load.settings).run_seconds
        is_cut = load.observed_share < 1.0 or bool(load.polled)
        seconds = load.observed_share * seconds if is_cut else seconds + _QUIET_SECONDS
        interval_seconds = 2.0 if seconds <= 300.0 else 6.0 if seconds <= 1200.0 else 15.0
        workload = replace(_delay(load.workload, self._lead_seconds), duration_seconds=self._lead_seconds + seconds)
        file = WorkloadFile(_unbounded(workload), self._parameters, load.settings, self._seed)
        record_simulation(file, folder, RecordingPlan(interval_seconds))
        source = RecordingSource(folder)
        store, setup = source.series(SELECTION), source.setup()
        sparse = (_thin(series) for series in store if _get_scope(series) is not Scope.CONTAINER)
        return [
            Evidence(store, setup, source),
            Evidence(store, setup),
            Evidence(SeriesStore(filter(len, sparse), origin=store.origin), msgspec.structs.replace(setup, end=None)),
        ]

    def _simulate(self, workload: Workload, settings: OperatorSettings) -> RunResult:
        if not (workload.arrivals or workload.scalings or workload.duration_seconds):
            workload = replace(workload, duration_seconds=_QUIET_SECONDS)
        return simulate(_unbounded(workload), settings, self._parameters, Random(self._seed))


@dataclass(frozen=True, slots=True)
class Evidence:
    """A source with all or a part of a recording."""

    store: SeriesStore
    stated: Setup
    recording: RecordingSource | None = None  # for its log and object changes
    kind: str = "recording"
    notes: Sequence[ReadNote] = ()
    log_lines: int = 0

    def series(self, _selection: Selection, /) -> SeriesStore:
        """Return the samples."""
        return self.store

    def log(self) -> Iterable[LogRecord]:
        """Return the log."""
        return self.recording.log() if self.recording else ()

    def changes(self) -> Iterable[ObjectChange]:
        """Return the object changes."""
        return self.recording.changes() if self.recording else ()

    def setup(self) -> Setup:
        """Return version and arguments."""
        return self.stated


def _unbounded(workload: Workload) -> Workload:
    return replace(workload, limit_seconds=86_400.0)


def _delay(workload: Workload, seconds: float) -> Workload:
    return replace(
        workload,
        arrivals=tuple(replace(item, at_seconds=item.at_seconds + seconds) for item in workload.arrivals),
        scalings=tuple(replace(item, at_seconds=item.at_seconds + seconds) for item in workload.scalings),
        restarts=tuple(replace(item, at_seconds=item.at_seconds + seconds) for item in workload.restarts),
        writers=tuple(
            replace(item, from_seconds=item.from_seconds + seconds, to_seconds=item.to_seconds + seconds)
            for item in workload.writers
        ),
    )


def _get_scope(series: Series) -> Scope | None:
    return SERIES[series.name].scope if series.name in SERIES else None


def _thin(series: Series) -> Series:
    kept = [index for index, time in enumerate(series.times) if (time - DEFAULT_START) % _SPARSE_SECONDS == 0.0]
    times, values = (array("d", (column[index] for index in kept)) for column in (series.times, series.values))
    return Series(series.name, series.labels, times, values)
