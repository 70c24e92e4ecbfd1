"""The stored real shift as a source that can have gaps, a restarted watcher and stalled watches.

The real sidecar reads the shift once for each time at which a watcher starts, and its answers are played back.
"""

import threading
from array import array
from bisect import bisect_left, bisect_right
from collections import defaultdict
from contextlib import closing, nullcontext
from dataclasses import dataclass, replace
from functools import cache
from typing import Final

import msgspec

from advisor.analysis import load_source
from advisor.analysis.inputs.prometheus_source import get_time_range
from advisor.errors import InputNotFoundError
from advisor.model.inputs.source_data import LogRecord, ObjectChange, Series, SeriesStore, Setup
from advisor.model.measurements import Measurements
from advisor.model.signal import Window
from advisor.service.configuration.operators import OperatorSpec
from advisor.service.record.windows import list_gaps
from advisor.service.scheduling import targets
from advisor.sources.net.endpoint import ScrapeAccess
from advisor.sources.recordings.sidecar import RecentRequests, parse_sidecar_url, read_requests
from advisor.sources.specs import PrometheusSpec, SidecarSpec
from fakes.paths import ROOT
from lab.shift.driver import read_shift
from lab.shift.exports import thin_scrapes
from lab.shift.replayed_sidecar import ReplayedSidecar, parse_scrape
from tests.service.record.recording import NAME, limit_files

_FOLDER: Final = ROOT / "tests" / "data" / "shift"
SHIFT: Final = read_shift(_FOLDER)
STEP_SECONDS: Final = 15
START: Final = round(SHIFT.start)
END: Final = START + round(SHIFT.end - SHIFT.start)
_UNUSED_URL: Final = "http://127.0.0.1:1"


@dataclass(frozen=True, eq=False)
class _Watcher:
    """What a watcher has answered at each step, and the raw lines of all its time."""

    answers: dict[int, tuple[RecentRequests, int]]  # for all its time, with the number of finished requests
    measured: dict[int, Measurements]
    log: list[LogRecord]
    changes: list[ObjectChange]


@cache
def _record_watcher(start: int) -> _Watcher:
    answers, measured = {}, {}
    with closing(ReplayedSidecar(_FOLDER / "inputs", start=None if start == START else start)) as sidecar:
        endpoint, held = parse_sidecar_url(sidecar.url), sidecar.held
        for now in range(start, END + 1):
            sidecar.advance(now)
            if (now - START) % STEP_SECONDS == 0 and (answer := read_requests(endpoint, ScrapeAccess())):
                unfinished = read_requests(endpoint, ScrapeAccess(), now + 1).requests
                answers[now] = answer, len(answer.requests) - len(unfinished)
                measured[now] = held.measurements()
        return _Watcher(answers, measured, list(held.log()), list(held.changes()))


@cache
def _read_series() -> list[Series]:
    points = defaultdict(list)
    for scrape in thin_scrapes(_FOLDER / "inputs"):
        if scrape.target == "operator":
            points["up", (("instance", "127.0.0.1:8080"),)].append((scrape.time, float(scrape.text is not None)))
        for sample in parse_scrape(scrape.text).samples if scrape.text else ():
            points[sample.name, sample.labels].append((scrape.time, sample.value))
    return [Series(name, dict(labels), *zip(*rows, strict=True)) for (name, labels), rows in points.items()]


@dataclass(frozen=True)
class _Samples:
    """The shift's samples in some windows."""

    windows: tuple[Window, ...]
    kind, notes, log_lines = "prometheus", (), 0

    def series(self, selection):
        parts = (
            self._cut(series) for series in _read_series() if series.name in {*selection.names, *selection.aggregated}
        )
        return SeriesStore((part for part in parts if len(part)), origin="shift")

    def _cut(self, series):
        part = Series(series.name, series.labels, array("d"), array("d"))
        for window in self.windows:
            kept = slice(bisect_left(series.times, window.start), bisect_right(series.times, window.end))
            part.times.extend(series.times[kept])
            part.values.extend(series.values[kept])
        return part

    def log(self):
        return ()

    changes = log

    def setup(self):
        return Setup()


@dataclass(frozen=True)
class _Recording(_Samples):
    """The samples with a watcher's log, objects and measurements up to a time."""

    watcher: _Watcher
    now: int
    stalls: tuple[Window, ...]  # that have begun
    kind = "sidecar"

    @property
    def _watched_until(self):
        return next((stall.start for stall in self.stalls if self.now in stall), self.now)

    def log(self):
        return [record for record in self.watcher.log if record.time <= self.now]

    def changes(self):
        until = self._watched_until
        return [change for change in self.watcher.changes if change.t <= until]

    def measurements(self):
        known = self.watcher.measured
        last = max((time for time in known if time <= self._watched_until), default=min(known))
        unwatched = tuple((stall.start, min(stall.end, self.now)) for stall in self.stalls)
        unfinished = known[last].unfinished if last == self.now else ()
        return msgspec.structs.replace(known[last], unfinished=unfinished, unwatched=unwatched)


@dataclass(frozen=True)
class Source:
    """A watcher, which is down in ``gaps`` and then starts anew, or a Prometheus, which has no samples then."""

    is_watcher: bool
    gaps: tuple[Window, ...] = ()
    stalls: tuple[Window, ...] = ()  # of the watches; a Prometheus does not answer

    def make_spec(self) -> OperatorSpec:
        """No series shows the QPS, so that of the throttled time is stated throughout, and gets a recommendation."""
        _, settings = SHIFT.settings[1]
        live = {"sidecar": SidecarSpec(url=_UNUSED_URL, interval="15s")}
        if not self.is_watcher:
            live = {"prometheus": PrometheusSpec(url=_UNUSED_URL, last="1h")}
        return OperatorSpec(
            name=NAME, version=settings.release, args=(f"--qps={settings.qps}", f"--burst={settings.burst}"), **live
        )

    def read_requests(self, now: int, since: float) -> RecentRequests | None:
        self._refuse_if_down(now)
        if not self.is_watcher or any(now in stall for stall in self.stalls):
            return None
        with limit_files(is_full=False):
            answers = _record_watcher(self._get_start(now)).answers
        if now not in answers:
            return None
        answer, known = answers[now][0], answers.get(since, (None, 0))[1]
        return msgspec.structs.replace(answer, requests=answer.requests[known:])

    def read_samples(self, now: int, window: Window) -> _Samples:
        self._refuse_if_down(now)
        start = self._get_start(now) if self.is_watcher else max(START, window.start)
        return _Samples(tuple(list_gaps(self.gaps, Window(start, min(now, window.end)))))

    def read_recording(self, now: int) -> _Recording:
        windows, start = self.read_samples(now, Window(START, now)).windows, self._get_start(now)
        stalls = tuple(stall for stall in self.stalls if stall.start <= now and stall.end > start)
        with limit_files(is_full=False):
            return _Recording(windows, _record_watcher(start), now, stalls)

    def _get_start(self, now: int) -> int:
        return max((gap.end for gap in self.gaps if gap.end < now), default=START)

    def _refuse_if_down(self, now: int) -> None:
        if any(now in window for window in (self.gaps if self.is_watcher else self.stalls)):
            raise InputNotFoundError("connection refused")


_RESULTS: dict[object, targets.AnalysisResult] = {}


def analyse(source: Source, now: int, task: targets.AnalysisTask, _seconds: float, _stop: threading.Event):
    """Analyse what a source has; runs share the analyses that have the same inputs."""
    if source.is_watcher:
        samples = source.read_recording(now)
    else:
        samples = source.read_samples(now, get_time_range(task.spec.prometheus, task.now))
    if (key := (samples, hash(repr(replace(task, days=()))))) not in _RESULTS:
        with limit_files(is_full=False):
            _RESULTS[key] = targets.analyse_loaded(
                load_source(samples, overrides=task.spec.to_source().overrides), task
            )
    return _RESULTS[key]


@dataclass(frozen=True)
class ShiftTarget(targets.OperatorTarget):
    """The product's target, which gets its data without HTTP."""

    source: Source | None = None

    def read_requests(self, since):
        return self.source.read_requests(self.context.clock.wall(), since)

    def _open_metrics(self, window):
        return nullcontext(self.source.read_samples(self.context.clock.wall(), window))
