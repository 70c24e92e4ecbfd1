"""What an advisor gets to see of a recording."""

import math
from array import array
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from itertools import takewhile
from pathlib import Path
from typing import Final

import msgspec

from advisor.analysis.inputs.simulated_operator import DEFAULT_START
from advisor.model.inputs.source_data import LogRecord, ObjectChange, ReadNote, Selection, Series, SeriesStore, Setup
from advisor.service.demo.ordinary_life import PodStatuses
from advisor.signals.samples.series_names import SELECTION, SERIES, Scope
from advisor.sources.recordings.recording import RecordingSource

LEVELS: Final = ("everything", "metrics alone", "every 30 s")
SPARSE_SECONDS: Final = 30.0


@dataclass(frozen=True, slots=True)
class Evidence:
    """A source with all or a part of a recording."""

    store: SeriesStore
    stated: Setup
    recording: RecordingSource | None = None  # for its log and object changes
    kind: str = "recording"
    notes: Sequence[ReadNote] = ()
    log_lines: int = 0
    until: float = math.inf

    def cut_at(self, until: float) -> "Evidence":
        """Return what was known before a Unix time."""
        store = SeriesStore(_select_scrapes(self.store, lambda time: time < until), origin=self.store.origin)
        return replace(self, store=store, stated=msgspec.structs.replace(self.stated, end=None), until=until)

    def series(self, _selection: Selection, /) -> SeriesStore:
        """Return the samples."""
        return self.store

    def log(self) -> Iterable[LogRecord]:
        """Return the log."""
        return takewhile(lambda record: record.time < self.until, self.recording.log()) if self.recording else ()

    def changes(self) -> Iterable[ObjectChange]:
        """Return the object changes, with the statuses of Pods that wait for a node."""
        changes = self.recording.changes() if self.recording else ()
        return map(PodStatuses().add_status, takewhile(lambda change: change.t < self.until, changes))

    def setup(self) -> Setup:
        """Return version and arguments."""
        return self.stated


def read_evidence(folder: Path, level: str) -> Evidence:
    """Return one of `LEVELS` of a recording."""
    source = RecordingSource(folder)
    store, setup = source.series(SELECTION), source.setup()
    if level != LEVELS[-1]:
        return Evidence(store, setup, source if level == LEVELS[0] else None)
    own = (series for series in store if series.name not in SERIES or SERIES[series.name].scope is not Scope.CONTAINER)
    sparse = _select_scrapes(own, lambda time: (time - DEFAULT_START) % SPARSE_SECONDS == 0.0)
    return Evidence(SeriesStore(sparse, origin=store.origin), msgspec.structs.replace(setup, end=None))


def _select_scrapes(store: Iterable[Series], is_kept: Callable[[float], bool]) -> Iterable[Series]:
    for series in store:
        if kept := [index for index, time in enumerate(series.times) if is_kept(time)]:
            times, values = (array("d", (column[index] for index in kept)) for column in (series.times, series.values))
            yield Series(series.name, series.labels, times, values)
