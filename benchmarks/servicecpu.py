"""CPU time that the service spends on one operator, at its default intervals.

``python -m benchmarks.servicecpu [SHIFT [SOURCE]]``. Without a folder of a shift, it watches a calm simulated hour,
and one with a sweep every 12 minutes. Time is virtual; scrapes, checks and the analyses' processes are real.
The baseline is the same run in which every analysis searches for settings, as one of `analyze` does.
"""

import os
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from statistics import median

from advisor.service.background import run_in_worker
from advisor.service.configuration.operators import OperatorSpec
from advisor.service.demo.ordinary_life import Rates
from advisor.service.scheduling.analysis_task import AnalysisResult, AnalysisTask, analyse_task
from advisor.service.scheduling.targets import AnalysisContext, make_watch_plan
from advisor.service.store.store import Store
from advisor.simulator.workload import Workload
from advisor.sources.specs import PrometheusSpec, SidecarSpec
from fakes.prometheus.server import create_tsdb, running
from fakes.prometheus.tools import system_tool
from fakes.service.watching import NAME, STEP_SECONDS, Watcher, make_sweep, open_platform
from lab.shift.driver import read_shift
from lab.shift.exports import format_prometheus_samples
from lab.shift.replayed_sidecar import ReplayedSidecar

_HOUR_SECONDS = 3600
_SWEEP_SECONDS = 720


def _read_child_seconds() -> float:
    times = os.times()
    return times.children_user + times.children_system


@dataclass
class _Meter:
    """CPU seconds of the analyses' processes, and of the service's own."""

    always_searches: bool
    analyses: list[float] = field(default_factory=list)
    own_seconds: float = 0.0
    watched_seconds: float = 0.0

    def run(self, task: AnalysisTask, seconds: float, _stop: threading.Event) -> AnalysisResult:
        before = _read_child_seconds()
        result = run_in_worker(analyse_task, replace(task, standing=None) if self.always_searches else task, seconds)
        self.analyses.append(_read_child_seconds() - before)
        return result

    def watch(self, watcher: Watcher, spec: OperatorSpec, steps: Iterable[float]) -> None:
        # A sidecar answers from other threads of this process, while queries to a store run in other threads.
        read_clock: Callable[[], float] = time.process_time if spec.sidecar is None else time.thread_time
        context = AnalysisContext(watcher.options, 0.0, 0.0, clock=watcher.clock)
        scrapers = make_watch_plan([spec], context, watcher.history).scrapes
        for now in steps:
            watcher.clock.now, began = now, read_clock()
            for scraper in scrapers:
                scraper.once()
            watcher.act(spec)
            self.own_seconds += read_clock() - began
            self.watched_seconds += STEP_SECONDS

    @property
    def millicores(self) -> float:
        return 1000.0 * (self.own_seconds + sum(self.analyses)) / self.watched_seconds

    def describe(self) -> str:
        return (
            f"{self.millicores:5.1f} millicores in {self.watched_seconds / 60:.0f} min: {len(self.analyses)} analyses "
            f"of {median(self.analyses):.2f} s (median), at most {max(self.analyses):.2f} s; "
            f"scrapes, checks and storing {self.own_seconds:.1f} s"
        )


def _watch_simulated(meter: _Meter, *, has_sweeps: bool = True) -> None:
    with open_platform(has_sidecar=True, rates=Rates(), run=meter.run) as platform:
        sweeps = (
            job for begin in range(_SWEEP_SECONDS // 2, _HOUR_SECONDS, _SWEEP_SECONDS) for job in make_sweep(begin, 60)
        )
        platform.plan(Workload(arrivals=tuple(sweeps) if has_sweeps else ()))

        def list_steps() -> Iterator[float]:
            while platform.seconds < _HOUR_SECONDS:
                platform.step()
                yield platform.watcher.clock.now

        meter.watch(platform.watcher, platform.spec, list_steps())


@contextmanager
def _open_source(inputs: Path, source: str) -> Iterator[tuple[OperatorSpec, Callable[[float], None]]]:
    """Yield the configuration of a shift's operator, and a function that brings its source up to a time."""
    if source == "sidecar":
        with closing(ReplayedSidecar(inputs)) as sidecar:
            yield OperatorSpec(name=NAME, sidecar=SidecarSpec(url=sidecar.url, interval="15s")), sidecar.advance
        return
    with tempfile.TemporaryDirectory() as folder:
        create_tsdb(system_tool(), [format_prometheus_samples(inputs)], Path(folder))
        with running(system_tool(), Path(folder)) as url:
            yield OperatorSpec(name=NAME, prometheus=PrometheusSpec(url=url, last="1h")), lambda _now: None


def _watch_shift(meter: _Meter, folder: Path, source: str) -> None:
    shift = read_shift(folder)
    with _open_source(folder / "inputs", source) as (spec, advance), Store.open(None, now=shift.start) as store:

        def list_steps() -> Iterator[float]:
            for now in range(round(shift.start), round(shift.end)):
                advance(now)
                if now % STEP_SECONDS == 0:
                    yield now

        meter.watch(Watcher(store, meter.run), spec, list_steps())


def main() -> None:
    """Print the millicores of the service and of the baseline, and their ratio."""
    if not sys.argv[1:]:
        _watch_simulated(calm := _Meter(always_searches=False), has_sweeps=False)
        print(f"{'a calm operator':28}{calm.describe()}", flush=True)
    ours, baseline = _Meter(always_searches=False), _Meter(always_searches=True)
    for name, meter in (("the service", ours), ("a search in every analysis", baseline)):
        if sys.argv[1:]:
            _watch_shift(meter, Path(sys.argv[1]), next(iter(sys.argv[2:]), "sidecar"))
        else:
            _watch_simulated(meter)
        print(f"{name:28}{meter.describe()}", flush=True)
    print(f"ratio {ours.millicores / baseline.millicores:.2f}")


if __name__ == "__main__":
    main()
