"""Watches a simulated operator in virtual time, with the service's own analyses, record and store."""

import threading
from collections.abc import Callable
from dataclasses import dataclass

from advisor.analysis import Options
from advisor.analysis.fleet import describe_failure
from advisor.cli.serving.demo_sidecar import DemoSidecar
from advisor.errors import AdvisorError
from advisor.model.inputs.policy import Policy
from advisor.model.report import Report
from advisor.model.setting_table import FLAG_SETTINGS
from advisor.service.configuration.operators import OperatorSpec
from advisor.service.configuration.settings import load_config
from advisor.service.demo.demo_operator import (
    DemoOperator,
    WatchIntervals,
    make_story_operator,
)
from advisor.service.demo.story import MAIN, Story
from advisor.service.scheduling.recorder import Recorder
from advisor.service.scheduling.standing_store import StandingStore
from advisor.service.scheduling.targets import AnalysisContext, OperatorTarget
from advisor.service.state.history import SampleHistory, StoreSink
from advisor.service.store.store import Store
from advisor.simulator.parameters import OperatorSettings
from advisor.sources.metrics.exposition_parser import Exposition
from advisor.sources.metrics.scraping import Clock
from advisor.sources.specs import ScrapeSpec, SidecarSpec

_PAST_OPTIONS = Options(policy=Policy(most_simulated_pods=0))
"""Simulated advice would take most of the time needed to replay the past."""


@dataclass(slots=True)
class FixedClock(Clock):
    """A clock that stands at the time to which it was last set."""

    time: float

    def wall(self) -> float:
        """Return that time."""
        return self.time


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


def record_analysis(recorder: Recorder, target: OperatorTarget) -> Report:
    """Analyse an operator, and store the report together with a reading of its delay. Raises an AdvisorError."""
    never = threading.Event()
    report = target.analyse(never)
    recorder.add_report(target, target.context.clock.wall(), report, never)
    return report


class PastService:
    """Scrapes and analyses operators at past times; calls `seen` with name, Unix time and report.

    An operator is analysed only if `is_due` returns True for it. Its advice is simulated only if `is_simulated` does.
    """

    def __init__(
        self,
        store: Store,
        sink: StoreSink,
        intervals: WatchIntervals,
        seen: Callable[[str, float, Report], None] = lambda _operator, _time, _report: None,
        *,
        is_due: Callable[[DemoOperator], bool] = lambda _operator: True,
        is_simulated: Callable[[DemoOperator], bool] = lambda _operator: False,
        standings: StandingStore | None = None,
    ) -> None:
        self._store = store
        self._history = SampleHistory(store)
        self._sink = sink
        self._recorder = Recorder(store, sink)
        self._intervals = intervals
        self._schedule = load_config(None, {}, {}).schedule
        self._is_due = is_due
        self._is_simulated = is_simulated
        self._seen = seen
        self._standings = standings

    def keep(self, operator: DemoOperator, time: float, exposition: Exposition | None) -> None:
        """Store one scrape, or pass it to the operator's sidecar; None is one that got no answer."""
        if operator.sidecar is not None:
            operator.sidecar.read(time, exposition)
        elif exposition is not None:
            self._history.keep(operator.name, time, exposition)

    def analyse(self, operator: DemoOperator, time: float) -> None:
        """Analyse an operator as of a Unix time, and store the result."""
        context = AnalysisContext(
            Options() if self._is_simulated(operator) else _PAST_OPTIONS,
            self._schedule.timeout_seconds,
            self._schedule.last_seconds,
            clock=FixedClock(time),
            get_settings=self._history.get_settings,
            installations=self._sink.changes.installations,
            get_changes=self._sink.changes.recall,
            standings=self._standings,
            get_incidents=self._store.record.recall,
        )
        if operator.sidecar is not None:
            self._history.keep(operator.name, time, operator.sidecar.scrape())
        if not self._is_due(operator):
            return
        history = operator.sidecar or self._history
        target = OperatorTarget(make_operator_spec(operator, self._intervals), context, history)
        self._recorder.read(target, threading.Event())
        try:
            report = record_analysis(self._recorder, target)
        except AdvisorError as error:
            self._sink.failure(operator.name, time, describe_failure(error))
            return
        self._seen(operator.name, time, report)


def get_advised_settings(store: Store, operator: str, until: float | None = None) -> OperatorSettings | None:
    """Return the settings that the last report up to a Unix time advises, or None without a change."""
    try:
        reports = store.reports(operator, until=until, limit=1)
    except AdvisorError:
        return None
    if not reports:
        return None
    knobs = [getattr(reports[0].verdict, name) for name in FLAG_SETTINGS]
    values = [knob.current if knob.value is None else knob.value for knob in knobs]
    if None in values or values == [knob.current for knob in knobs]:
        return None
    concurrency, qps, burst = values
    return OperatorSettings(concurrency=round(concurrency), qps=float(qps), burst=round(burst))


def make_main_operator(story: Story, start: float, store: Store, intervals: WatchIntervals) -> DemoOperator:
    """Make the operator that goes through the story and takes the service's advice, with a sidecar."""

    def get_advised() -> OperatorSettings | None:
        return get_advised_settings(store, MAIN, until=start + operator.seconds)

    operator: DemoOperator = DemoOperator(MAIN, make_story_operator(story, start, get_advised))
    operator.sidecar = DemoSidecar(operator, intervals)
    return operator
