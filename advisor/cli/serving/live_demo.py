"""Runs the service with simulated operators, whose history it replays first."""

import gc
import threading
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace

from advisor.analysis import Options
from advisor.analysis.fleet import describe_failure
from advisor.cli.serving.demo_sidecar import DemoSidecar
from advisor.errors import AdvisorError
from advisor.model.inputs.policy import Policy
from advisor.model.report import Report
from advisor.model.setting_table import FLAG_SETTINGS
from advisor.service.configuration.operators import OperatorSpec
from advisor.service.configuration.settings import Config, load_config
from advisor.service.demo.demo_operator import (
    DemoOperator,
    WatchIntervals,
    make_new_operator,
    make_quiet_operator,
    make_story_operator,
    replay_history,
)
from advisor.service.demo.story import CLOSING_CHAPTER, Story
from advisor.service.scheduling.recorder import Recorder
from advisor.service.scheduling.standing_store import StandingStore
from advisor.service.scheduling.targets import AnalysisContext, OperatorTarget
from advisor.service.server import Advisor
from advisor.service.state.history import SampleHistory, StoreSink
from advisor.service.state.object_index import ObjectIndex
from advisor.service.store.store import Store
from advisor.signals.samples.series_names import SELECTION
from advisor.simulator.parameters import OperatorSettings
from advisor.sources.metrics.exposition_parser import Exposition
from advisor.sources.metrics.scraping import Clock
from advisor.sources.specs import ScrapeSpec, SidecarSpec

MAIN, QUIET, NEW = "kuberay", "kuberay-staging", "kuberay-new"
"""Names of the operator with faults, of the one whose burst is over, and of the one on its first day."""
_TIMEOUT_SECONDS = 60.0
_PAST_OPTIONS = Options(policy=Policy(most_simulated_pods=0))
"""Simulated advice would take most of the time needed to replay the past."""
_PERIODS_BEFORE = 3.0
"""Analyses of the closing chapter that are already in the past, so that its fault is found when the demo starts."""

_QUIET_SECONDS = 300.0
"""Length of the second operator's past, in which its burst has ended."""


@dataclass(frozen=True, slots=True)
class _FixedClock(Clock):
    """A clock that always returns the same time."""

    time: float

    def wall(self) -> float:
        """Return that time."""
        return self.time


class _ReplayClock(Clock):
    """The real clock, unless it stands at a time of the replayed past."""

    replayed_time: float | None = None

    def wall(self) -> float:
        """Return Unix seconds."""
        replayed_time = self.replayed_time
        return super().wall() if replayed_time is None else replayed_time


def make_operator_spec(operator: DemoOperator, intervals: WatchIntervals) -> OperatorSpec:
    """Return the service's configuration of an operator: address and settings."""
    sidecar, interval = operator.sidecar, f"{intervals.scrape_seconds:g}s"
    return OperatorSpec(
        name=operator.name,
        scrape=ScrapeSpec(urls=(operator.url,), interval=interval) if sidecar is None else None,
        sidecar=None if sidecar is None else SidecarSpec(url=sidecar.url, interval=interval),
        version=operator.version,
        args=operator.args,
    )


class PastService:
    """Scrapes and analyses operators at past times; calls `seen` with name, Unix time and report.

    Each what-if snapshot replaces the one before, so one is taken only if the time `is_recent`. At earlier times, an
    operator is analysed only if `is_due` returns True for it. Its advice is simulated only if `is_simulated` does.
    """

    def __init__(
        self,
        store: Store,
        sink: StoreSink,
        intervals: WatchIntervals,
        seen: Callable[[str, float, Report], None] = lambda _operator, _time, _report: None,
        *,
        is_recent: Callable[[float], bool] = lambda _time: False,
        is_due: Callable[[DemoOperator], bool] = lambda _operator: True,
        is_simulated: Callable[[DemoOperator], bool] = lambda _operator: False,
        objects: ObjectIndex | None = None,
        standings: StandingStore | None = None,
        recorder: Recorder | None = None,
    ) -> None:
        self._store = store
        self._history = SampleHistory(store)
        self._sink = sink
        self._recorder = recorder or Recorder(store, sink)
        self._intervals = intervals
        self._last_seconds = _config(0, intervals).schedule.last_seconds
        self._is_due = is_due
        self._is_simulated = is_simulated
        self._seen = seen
        self._objects = objects
        self._standings = standings
        self._is_recent = is_recent

    def keep(self, operator: DemoOperator, time: float, exposition: Exposition | None) -> None:
        """Store one scrape, or pass it to the operator's sidecar; None is one that got no answer."""
        if operator.sidecar is not None:
            operator.sidecar.read(time, exposition)
        elif exposition is not None:
            self._history.keep(operator.name, time, exposition)

    def analyse(self, operator: DemoOperator, time: float) -> None:
        """Analyse an operator as of a Unix time, and store the result."""
        snapshots = self._store if self._is_recent(time) else None
        context = AnalysisContext(
            Options() if self._is_simulated(operator) else _PAST_OPTIONS,
            _TIMEOUT_SECONDS,
            self._last_seconds,
            clock=_FixedClock(time),
            snapshots=snapshots,
            get_settings=self._history.get_settings,
            objects=None if snapshots is None else self._objects,
            installations=self._sink.changes.installations,
            get_changes=self._sink.changes.recall,
            standings=self._standings,
            get_incidents=self._store.record.recall,
        )
        if operator.sidecar is not None:
            self._history.keep(operator.name, time, operator.sidecar.scrape())
        if snapshots is None and not self._is_due(operator):
            return
        history = operator.sidecar or self._history
        target = OperatorTarget(make_operator_spec(operator, self._intervals), context, history)
        self._recorder.read(target, threading.Event())
        try:
            report = target.analyse(threading.Event())
        except AdvisorError as error:
            self._sink.failure(operator.name, time, describe_failure(error))
            return
        self._recorder.add_report(target, time, report, threading.Event())
        self._seen(operator.name, time, report)


def get_advised_settings(store: Store, operator: str) -> OperatorSettings | None:
    """Return the settings that the last report advises, or None without a change."""
    try:
        last = store.latest(operator)
    except AdvisorError:
        return None
    if last is None:
        return None
    knobs = [getattr(last.verdict, name) for name in FLAG_SETTINGS]
    values = [knob.current if knob.value is None else knob.value for knob in knobs]
    if None in values or values == [knob.current for knob in knobs]:
        return None
    concurrency, qps, burst = values
    return OperatorSettings(concurrency=round(concurrency), qps=float(qps), burst=round(burst))


def make_main_operator(story: Story, start: float, store: Store, intervals: WatchIntervals) -> DemoOperator:
    """Make the operator that goes through the story and takes the service's advice, with a sidecar."""
    operator = DemoOperator(MAIN, make_story_operator(story, start, lambda: get_advised_settings(store, MAIN)))
    operator.sidecar = DemoSidecar(operator, intervals)
    return operator


class LiveDemo:
    """The service with three simulated operators, on loopback and in memory; `flags` are further settings of it."""

    def __init__(
        self, port: int, story: Story, intervals: WatchIntervals, flags: Mapping[str, object] | None = None
    ) -> None:
        self._intervals = intervals
        self._story = story
        self._config = _config(port, intervals, flags)
        self._clock = _ReplayClock()
        self._advisor = Advisor(self._config, self._clock, self._describe)
        now = time.time()
        start = now - story.get_begin(story.get_number(CLOSING_CHAPTER)) - _PERIODS_BEFORE * intervals.analysis_seconds
        self._main = make_main_operator(story, start, self._advisor.store, intervals)
        # The short history is replayed last, since the other operator is not scraped meanwhile.
        self._starts = {
            self._main: start,
            DemoOperator(QUIET, make_quiet_operator(now - _QUIET_SECONDS)): now - _QUIET_SECONDS,
        }
        self._operators = tuple(self._starts)
        self._scraped_at: dict[str, float] = {}
        self._applied_specs: tuple[OperatorSpec, ...] = ()

    @property
    def address(self) -> str:
        """Address of the pages."""
        return self._advisor.address

    @property
    def seconds(self) -> float:
        """Seconds since the start of the story."""
        return self._main.seconds

    def _describe(self) -> str:
        """Say what is happening to the main operator, for the banner of each page."""
        story = f"The operator {MAIN} is in {self._story.describe(self.seconds)}"
        if self._clock.replayed_time is None:
            return story
        return f"The last minutes are being replayed quickly. {story}"

    def begin(
        self,
        stop: threading.Event,
        on_serving: Callable[[], None] = lambda: None,
        on_report: Callable[[str], None] = lambda _operator: None,
    ) -> None:
        """Replay the past, and then follow the clock. Pages are served from the first report on."""

        def show_report(name: str, past: float, _report: Report) -> None:
            is_first = self._clock.replayed_time is None
            # By the real clock, the pages would call each replayed report outdated.
            self._clock.replayed_time = max(past, self._clock.replayed_time or past)
            if is_first:
                self._advisor.start_serving()
                on_serving()
            on_report(name)

        for operator in self._operators:
            operator.serve()
        self._advisor.announce([make_operator_spec(operator, self._intervals) for operator in self._operators])
        service = PastService(
            self._advisor.store,
            self._advisor.sink,
            self._intervals,
            show_report,
            is_recent=lambda past: past >= time.time() - self._intervals.analysis_seconds,
            is_due=self._is_due,
            is_simulated=lambda _operator: True,
            objects=self._advisor.objects,
            standings=self._advisor.standings,
            recorder=self._advisor.recorder,
        )
        # Garbage collection would take a tenth of the time and free little.
        gc.disable()
        try:
            # On a slow machine, the main operator's report goes out of date while the other one is replayed.
            for operator in (*self._operators, self._main):
                replay_history(operator, service, self._intervals, self._starts[operator], time.time, stop)
        finally:
            gc.enable()
        if stop.is_set():
            return
        for operator, start in self._starts.items():
            operator.play(time.time() - start)
            operator.go_live()
        self._add_new_operator()
        self._clock.replayed_time = None
        self.tick()
        self._advisor.start_watching()

    def _add_new_operator(self) -> None:
        """Add an operator without a past, so that a visitor sees the first minutes of an installation."""
        operator = DemoOperator(NEW, make_new_operator(time.time()))
        operator.sidecar = DemoSidecar(operator, self._intervals)
        self._operators += (operator,)
        operator.serve()
        operator.go_live()

    def _is_due(self, operator: DemoOperator) -> bool:
        """Whether to analyse at this time of the past; with all analyses the start would take twice as long."""
        return operator is not self._main or self._story.is_decisive(self.seconds, self._intervals.analysis_seconds)

    def tick(self) -> None:
        """Advance the operators to the present, and pass changed settings to the service.

        No series has QPS and Burst, so the service gets them by a configuration reload, as in production.
        """
        for operator in self._operators:
            operator.catch_up()
            self._read_sidecar(operator)
        specs = tuple(make_operator_spec(operator, self._intervals) for operator in self._operators)
        if specs != self._applied_specs:
            self._applied_specs = specs
            self._advisor.apply(replace(self._config, operators=specs))

    def _read_sidecar(self, operator: DemoOperator) -> None:
        """Let the operator's sidecar read what is new, with a scrape at each interval."""
        if operator.sidecar is None:
            return
        now, exposition = time.time(), None
        if now - self._scraped_at.get(operator.name, 0.0) >= self._intervals.scrape_seconds:
            self._scraped_at[operator.name], exposition = now, operator.answer(SELECTION)
        operator.sidecar.read(now, exposition)

    def end(self) -> None:
        """Stop the service first, or it would report failed scrapes."""
        self._advisor.stop()
        for operator in self._operators:
            operator.end()


def _config(port: int, intervals: WatchIntervals, flags: Mapping[str, object] | None = None) -> Config:
    """Return the service's configuration, without file and environment."""
    config = load_config(None, {}, {**(flags or {}), "listen.port": port})
    schedule = replace(config.schedule, interval_seconds=intervals.analysis_seconds, jitter_ratio=0.0)
    return replace(config, store=replace(config.store, path=None), schedule=schedule)
