"""Turns configured operators into targets and scrapers.

An analysis keeps a core busy and needs memory. In a process of its own it does not slow pages down, and can be killed
at its time limit. Only samples that the service has stored itself are analysed in this process.
"""

import logging
import threading
from collections.abc import Callable, Sequence
from concurrent.futures import wait
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass, field, replace
from typing import Final, NamedTuple, Protocol

import msgspec

from advisor.analysis import Options, load_source
from advisor.analysis.comparing.blame import Installation
from advisor.analysis.comparing.change_history import ChangeHistory
from advisor.analysis.inputs.fleet_sources import find_entries
from advisor.analysis.inputs.loading import Source
from advisor.analysis.inputs.prometheus_source import get_time_range, open_prometheus
from advisor.analysis.inputs.recent_delay import Estimate, estimate_source
from advisor.analysis.inputs.rollouts import NO_HISTORY, SettingsHistory
from advisor.analysis.standing.collecting import Standing
from advisor.diagnosis.known_incidents import KnownIncident
from advisor.errors import AdvisorError, InputNotFoundError, NothingToAnalyseError
from advisor.model.report import Report
from advisor.model.signal import Window
from advisor.report.report_wording import format_utc
from advisor.service.background import run_in_background, run_in_worker
from advisor.service.configuration.operators import OperatorSpec
from advisor.service.scheduling.analysis_task import AnalysisResult, AnalysisTask, analyse_loaded, analyse_task
from advisor.service.scheduling.background_scraper import BackgroundScraper, Pace, ScrapeSelection
from advisor.service.scheduling.scheduler import Target
from advisor.service.scheduling.standing_store import StandingStore
from advisor.service.state.history import SampleHistory
from advisor.service.state.object_index import ObjectIndex
from advisor.service.state.service_state import find_outages
from advisor.service.store.errors import StoreWriteError
from advisor.service.store.store import Store
from advisor.signals.samples.series_names import SIDECAR_SELECTION
from advisor.sources.fleet_file import make_scrape_access, scrape_plan
from advisor.sources.metrics.scraping import DEFAULT_INTERVAL_SECONDS, Clock
from advisor.sources.recordings.sidecar import (
    RecentRequests,
    SidecarSource,
    find_leader,
    get_metrics_url,
    parse_sidecar_url,
    read_requests,
)
from advisor.sources.specs import PrometheusSpec, ScrapeSpec, SidecarSpec
from advisor.sources.text.log_time import parse_duration

_LOG: Final = logging.getLogger("advisor.web.targets")
_POLL_SECONDS: Final = 0.2
_GRACE_SECONDS: Final = 5.0
"""Allowance for the start and end of a worker process."""
_RETRY_SECONDS: Final = 30.0
"""Pause after a failed analysis that puts no load on a Prometheus or an API server."""
_QUICK_SECONDS: Final = 30.0
_MAX_SIDECAR_SAMPLES: Final = 850
"""Samples stored per scrape; the default series limit of a sidecar."""


RunAnalysis = Callable[[AnalysisTask, float, threading.Event], AnalysisResult]
"""Runs a task with a time limit in seconds, until the event is set."""


def run_in_process(task: AnalysisTask, seconds: float, stop: threading.Event) -> AnalysisResult:
    """Run a task in its own process, and kill it at the time limit.

    An AdvisorError says why there is no result: the task raised it or was stopped, or its process died or took too
    long.
    """
    # A waiting engine cannot be stopped, so it waits in a daemon thread. An abandoned one ends at its time limit or
    # with the service.
    future = run_in_background(lambda: run_in_worker(analyse_task, task, seconds), f"engine {task.spec.name}")
    while not stop.is_set():
        if wait([future], _POLL_SECONDS).done:
            return future.result()
    raise AdvisorError("stopped", where=task.spec.name)


@dataclass(frozen=True, slots=True)
class AnalysisContext:
    """Parameters that all analyses of a service share.

    `last_seconds` is the time range of stored samples. What-if snapshots are dropped without a store for them.
    """

    options: Options
    timeout_seconds: float
    last_seconds: float
    run: RunAnalysis = run_in_process
    clock: Clock = Clock()  # noqa: RUF009 - it has no state
    snapshots: Store | None = None
    get_settings: Callable[[str], SettingsHistory] = lambda _operator: NO_HISTORY
    get_changes: Callable[[str, float], ChangeHistory] = lambda _operator, _now: ChangeHistory()
    objects: ObjectIndex | None = None
    installations: dict[str, Installation] = field(default_factory=dict)
    """Receives how each operator runs."""
    check_seconds: float = 60.0
    """Time between two checks of an operator in a store."""
    standings: StandingStore | None = None
    is_quick: bool = False
    """Whether analyses simulate nothing, and leave the recommendation as it stands."""
    get_incidents: Callable[[str, Window], tuple[KnownIncident, ...]] = lambda _operator, _window: ()


class SourceHistory(Protocol):
    """Provides past data of operators."""

    def source(self, operator: str, span: Window) -> Source:
        """Return an operator's data in a time range."""
        ...


@dataclass(frozen=True, slots=True)
class OperatorTarget:
    """Target that is analysed from its own source, or from samples in `history`.

    If the operator no longer answers, the analysis fails instead of using old samples.
    """

    spec: OperatorSpec
    context: AnalysisContext
    history: SourceHistory | None = None
    scrapes: tuple[BackgroundScraper, ...] = ()
    """The scrapers that fill `history`."""

    @property
    def name(self) -> str:
        """Return the name of the operator."""
        return self.spec.name

    @property
    def limit_seconds(self) -> float:
        """Return the time limit of one analysis, with process start."""
        return self.context.timeout_seconds + (_GRACE_SECONDS if self.history is None else 0.0)

    @property
    def retry_seconds(self) -> float | None:
        """Return a short pause for the service's own store and for a sidecar, which may just have started."""
        return None if self.history is None and self.spec.sidecar is None else _RETRY_SECONDS

    @property
    def check_seconds(self) -> float:
        """Return the time between two checks of the operator delay: that between scrapes, or that for a store."""
        scraped = self.spec.scrape or self.spec.sidecar
        if scraped is None:
            return self.context.check_seconds
        return DEFAULT_INTERVAL_SECONDS if scraped.interval is None else parse_duration(scraped.interval)

    @property
    def data_until(self) -> float:
        """Return the present Unix time, or the end of the time range that the configuration fixes."""
        now = self.context.clock.wall()
        return now if self.spec.prometheus is None else min(now, get_time_range(self.spec.prometheus, now).end)

    def read_requests(self, since: float) -> RecentRequests | None:
        """Return a sidecar's requests since a Unix time; None if the source has none. Raises an InputError."""
        spec = self.spec.sidecar
        return None if spec is None else read_requests(parse_sidecar_url(spec.url), make_scrape_access(spec), since)

    def estimate(self, window: Window) -> Estimate | None:
        """Return the operator delay that the metrics of a time show; None without any. Raises an AdvisorError."""
        try:
            with self._open_metrics(window) as source:
                return estimate_source(source, self.spec.to_source().overrides, self.context.options.objective)
        except NothingToAnalyseError:
            return None

    def _open_metrics(self, window: Window) -> AbstractContextManager[Source]:
        if (sidecar := self.spec.sidecar) is not None:
            return SidecarSource(parse_sidecar_url(sidecar.url), make_scrape_access(sidecar), only_samples=True)
        if self.history is not None:
            return nullcontext(self.history.source(self.name, window))
        profile = self.spec.to_source().overrides.profile
        return open_prometheus(_select_time(self.spec.prometheus, window), window.end, profile)

    def analyse_past(self, window: Window, incidents: tuple[KnownIncident, ...], stop: threading.Event) -> Report:
        """Return the report of an earlier time in a Prometheus, without a forecast."""
        task = replace(self._make_past_task(window), is_quick=True, incidents=incidents)
        return self.context.run(task, self.context.timeout_seconds, stop).report

    def add_past_loads(self, window: Window, stop: threading.Event) -> bool:
        """Let the loads of an earlier time in a Prometheus count for the recommendation; False if it has none."""
        context, spec = self.context, self.spec.prometheus
        if context.standings is None or spec is None or window.start >= self.data_until - parse_duration(spec.last):
            return False  # the regular analysis has that time
        task = replace(self._make_past_task(window), standing=Standing())
        past = context.run(task, context.timeout_seconds, stop).standing
        if past is None or not past.loads:
            return False
        context.standings.add_past(self.name, past)
        return True

    def _get_span(self, now: float) -> Window:
        """Return the time that an analysis asks its source for."""
        spec = self.spec.prometheus
        return Window(now - self.context.last_seconds, now) if spec is None else get_time_range(spec, now)

    def _make_past_task(self, window: Window) -> AnalysisTask:
        spec = msgspec.structs.replace(self.spec, prometheus=_select_time(self.spec.prometheus, window))
        return AnalysisTask(spec, window.end, self.context.options, with_snapshot=False)

    def without_forecast(self) -> "OperatorTarget":
        """Return the same target for an analysis that runs no simulation, and for which a notice can wait."""
        seconds = min(self.context.timeout_seconds, _QUICK_SECONDS)
        return replace(self, context=replace(self.context, is_quick=True, snapshots=None, timeout_seconds=seconds))

    def analyse(self, stop: threading.Event) -> Report:
        """Analyse the operator, and store its hardest loads and a snapshot for what-if runs."""
        context, now = self.context, self.context.clock.wall()
        for outage in find_outages(scrape.state for scrape in self.scrapes).values():
            since = "" if outage.last_success is None else f" since {format_utc(outage.last_success)} UTC"
            raise InputNotFoundError(f"no data{since}: {outage.error}", where=outage.url, hint=outage.hint)
        has_store = context.snapshots is not None
        standing = None if context.standings is None else context.standings.get(self.name)
        settings, changes = context.get_settings(self.name), context.get_changes(self.name, now)
        task = AnalysisTask(self.spec, now, context.options, settings, has_store, standing, context.is_quick, changes)
        task = replace(task, incidents=context.get_incidents(self.name, self._get_span(now)))
        if context.standings is not None:
            task = replace(task, days=context.standings.list_days(self.name, now))
        result = self.run_task(task, stop)
        context.installations[self.name] = result.installation
        if context.standings is not None and result.standing is not None:
            if context.is_quick:
                context.standings.keep_server(self.name, result.standing.server)
            else:
                context.standings.keep(self.name, result.standing)
        if context.snapshots is not None:
            try:
                context.snapshots.set_whatif_snapshot(self.name, now, result.snapshot, result.missing)
            except StoreWriteError as error:
                _LOG.debug("%s: the what-if snapshot was not stored: %s", self.name, error)
        if context.objects is not None:
            context.objects.keep(self.name, result.objects)
        return result.report

    def run_task(self, task: AnalysisTask, stop: threading.Event) -> AnalysisResult:
        """Read the operator's source and analyse it, without storing anything."""
        if self.history is None:
            return self.context.run(task, self.context.timeout_seconds, stop)
        source = self.history.source(self.name, self._get_span(task.now))
        return analyse_loaded(load_source(source, overrides=self.spec.to_source().overrides), task)


def _select_time(spec: PrometheusSpec | None, window: Window) -> PrometheusSpec:
    assert spec is not None
    return msgspec.structs.replace(spec, last=f"{window.seconds:.0f}s", until=window.end)


@dataclass(frozen=True, slots=True)
class StoreDiscovery:
    """Finds all operators in one Prometheus; its name prefixes theirs."""

    spec: OperatorSpec
    context: AnalysisContext

    @property
    def name(self) -> str:
        """Return the configured name, which prefixes the names of the operators."""
        return self.spec.name

    @property
    def limit_seconds(self) -> float:
        """Return the time limit of one search."""
        return self.context.timeout_seconds

    @property
    def retry_seconds(self) -> None:
        """Return None: pauses after failures grow as usual."""
        return

    def analyse(self, stop: threading.Event) -> tuple[Target, ...]:
        """Return the operators with samples in the time range."""
        store = self.spec.fleet
        assert store is not None
        entries = find_entries(store, self.spec.to_source().overrides, self.context.clock.wall())
        return tuple(
            OperatorTarget(
                OperatorSpec(
                    name=f"{self.name}/{entry.name}",
                    prometheus=entry.prometheus,
                    version=entry.version,
                    args=entry.args,
                    profile=entry.profile,
                ),
                self.context,
            )
            for entry in entries
        )


class WatchPlan(NamedTuple):
    """Everything that runs for the configured operators; each scraper needs a thread."""

    targets: tuple[Target, ...]
    scrapes: tuple[BackgroundScraper, ...]


def make_watch_plan(operators: Sequence[OperatorSpec], context: AnalysisContext, history: SampleHistory) -> WatchPlan:
    """Create targets and scrapers for the configured operators; a missing CA file raises an InputNotFoundError."""
    targets: list[Target] = []
    scrapes: list[BackgroundScraper] = []
    for spec in operators:
        if spec.fleet is not None:
            targets.append(StoreDiscovery(spec, context))
        elif spec.scrape is not None:
            scrapers = _make_scrapers(spec.name, spec.scrape, history, context.clock)
            targets.append(OperatorTarget(spec, context, history, scrapers))
            scrapes.extend(scrapers)
        else:
            targets.append(OperatorTarget(spec, context))
            if spec.sidecar is not None:
                scrapes.append(_make_sidecar_scraper(spec.name, spec.sidecar, history, context.clock))
    return WatchPlan(tuple(targets), tuple(scrapes))


def _make_scrapers(
    operator: str, spec: ScrapeSpec, history: SampleHistory, clock: Clock
) -> tuple[BackgroundScraper, ...]:
    endpoints, plan = scrape_plan(spec)
    access = make_scrape_access(spec)
    pace = Pace.PACED if plan.is_paced else Pace.STATED
    return tuple(
        BackgroundScraper(operator, endpoint, access, plan.interval, history=history, clock=clock, pace=pace)
        for endpoint in endpoints
    )


def _make_sidecar_scraper(operator: str, spec: SidecarSpec, history: SampleHistory, clock: Clock) -> BackgroundScraper:
    sidecar, access = parse_sidecar_url(spec.url), make_scrape_access(spec)
    return BackgroundScraper(
        operator,
        get_metrics_url(sidecar),
        access,
        parse_duration(spec.interval),
        history=history,
        clock=clock,
        wanted=ScrapeSelection(SIDECAR_SELECTION, _MAX_SIDECAR_SAMPLES),
        locate=lambda: get_metrics_url(find_leader(sidecar, access)),
        pace=Pace.FREE,
    )
