"""Watch plans that analyse in the test's own process, and keep their samples in memory."""

import threading
from array import array
from dataclasses import dataclass, field

from advisor.analysis import Options
from advisor.analysis.inputs.rollouts import NO_HISTORY
from advisor.model.inputs.source_data import LogRecord, ObjectChange, ReadNote, Selection, Series, SeriesStore, Setup
from advisor.model.signal import Window
from advisor.service.configuration.settings import Config, load_config
from advisor.service.scheduling.analysis_task import AnalysisResult, AnalysisTask, analyse_task
from advisor.service.scheduling.targets import AnalysisContext, WatchPlan, make_watch_plan
from advisor.service.store.errors import StoreWriteError
from advisor.sources.metrics.exposition_parser import Exposition

OPTIONS = Options()
GOING = threading.Event()


@dataclass
class MemoryHistory:
    """An in-memory sample history."""

    scrapes: list[tuple[str, float, Exposition]] = field(default_factory=list)
    spans: list[Window] = field(default_factory=list)
    error: Exception | None = None

    def keep(self, operator: str, time: float, exposition: Exposition) -> None:
        if self.error is not None:
            raise self.error
        self.scrapes.append((operator, time, exposition))

    def get_settings(self, operator):
        return NO_HISTORY

    def source(self, operator: str, span: Window) -> "Remembered":
        self.spans.append(span)
        return Remembered([(time, scrape) for name, time, scrape in self.scrapes if name == operator])


@dataclass
class Remembered:
    """A source that reads stored scrapes."""

    scrapes: list[tuple[float, Exposition]]
    kind: str = "history"
    notes: tuple[ReadNote, ...] = ()
    log_lines: int = 0

    def series(self, selection: Selection) -> SeriesStore:
        found: dict[object, Series] = {}
        for moment, exposition in self.scrapes:
            for sample in exposition.samples:
                key = (sample.name, sample.labels)
                one = found.setdefault(key, Series(sample.name, dict(sample.labels), array("d"), array("d")))
                one.times.append(moment)
                one.values.append(sample.value)
        return SeriesStore(found.values(), origin="history")

    def log(self) -> tuple[LogRecord, ...]:
        return ()

    def changes(self) -> tuple[ObjectChange, ...]:
        return ()

    def setup(self) -> Setup:
        return Setup()


def configured(*operators: dict[str, object]) -> Config:
    """Return the service's configuration for these operators."""
    return load_config(None, {}, {"operators": list(operators), "schedule.timeout": "30s"})


def run_inline(task: AnalysisTask, _seconds: float, _stop: threading.Event) -> AnalysisResult:
    """Analyse in this process, where the service would start a worker."""
    return analyse_task(task)


def make_inline_plan(
    config: Config, history: "MemoryHistory | None" = None, bases: "SnapshotRecorder | None" = None
) -> WatchPlan:
    """Build a watch plan that analyses in this process."""
    schedule = config.schedule
    context = AnalysisContext(OPTIONS, schedule.timeout_seconds, schedule.last_seconds, run_inline, snapshots=bases)
    return make_watch_plan(config.operators, context, history or MemoryHistory())


@dataclass
class SnapshotRecorder:
    """Records what-if snapshots."""

    bases: list[tuple[str, bytes | None, str]] = field(default_factory=list)

    def set_whatif_snapshot(self, operator: str, time: float, document: bytes | None, missing: str = "") -> None:
        """Record the snapshot; the first call fails with a full disk."""
        self.bases.append((operator, document, missing))
        assert time > 0.0
        if len(self.bases) == 1:
            raise StoreWriteError("the disk is full")
