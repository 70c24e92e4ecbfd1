"""Facts from scrapes without times."""

import math
from collections.abc import Sequence
from typing import Any, Final, NamedTuple, TypeVar

import msgspec

from advisor.analysis.inputs.loading import reject_other_program
from advisor.errors import NothingToAnalyseError
from advisor.knowledge.recognition import ProfileChoice
from advisor.model.formatting import format_value
from advisor.model.inputs.facts import ClientFacts, ControllerFacts, DemandFacts, Facts, OperatorFacts, ProcessFacts
from advisor.model.inputs.source_data import ReadNote, Series, SeriesStore, Setup
from advisor.model.signal import Signal, Unit, Window
from advisor.model.signals import ApiServerSignals, ClientSignals, ControllerSignals, ProcessSignals
from advisor.signals.demand import TraceBuilder
from advisor.signals.metrics.api_server import ApiServerSeries
from advisor.signals.objects.log_signals import LogDigest
from advisor.signals.objects.object_timeline import ObjectTimeline
from advisor.signals.observations import Observations
from advisor.signals.operator_signals import OperatorSignals, SavedMetrics
from advisor.sources.metrics.api_server_metrics import SERVER_ALONE, SERVER_ALONE_HINT, is_api_server
from advisor.sources.metrics.cut_families import drop_cut_families, list_parts
from advisor.sources.metrics.pasted_metrics import LAST_GC, PastedScrape, SavedScrapes

_START: Final = "process_start_time_seconds"
_WORK: Final = "controller_runtime_reconcile_total", "rest_client_requests_total", "workqueue_adds_total"
"""Counters that show which of two scrapes of a process is the later one."""
_GC_PAUSE_SECONDS: Final = 130.0
"""Go collects garbage at least every two minutes; the rest is for the collection itself."""
_MAX_DURATION_RATIO: Final = 1.25
"""A duration counts as known if its bounds differ by at most this factor; rates are then right within an eighth."""
_NOMINAL_SECONDS: Final = 3600.0
"""Length of a window of unknown duration; no rates are computed in it."""
_SERVER_NOT_USED: Final = (
    "the API server's metrics are not used: that takes two scrapes of the same server, in files that keep their times"
)


class Span(msgspec.Struct, frozen=True, kw_only=True):
    """Time range of the signals' totals."""

    since_start: bool  # whether it begins with the process; else it is between two scrapes
    is_timed: bool  # whether its length is known; without it no rate is known


class ScrapeEvidence(NamedTuple):
    """The facts of scrape files."""

    source: str
    exact: Facts  # settings, and changes between two scrapes
    average: Facts  # averages since the process started; empty with two scrapes
    choice: ProfileChoice
    notes: tuple[ReadNote, ...]  # skipped lines, and the time that the figures are about
    api_server: ApiServerSignals | None = None
    saved_metrics: SavedMetrics | None = None


class _Scrape(NamedTuple):
    """A scrape, and the earliest and latest time at which it can have been made."""

    samples: PastedScrape
    earliest: float
    latest: float

    @property
    def started(self) -> float | None:
        """Unix time at which the process started."""
        return self.samples.value(_START)

    @property
    def work(self) -> float:
        """Work that the process has counted."""
        return sum(sample.value for sample in self.samples.samples if sample.name in _WORK)

    @property
    def error_count(self) -> float:
        """Reconciles of the process that have failed, by either of the two metrics that count them."""
        by_own_metric = by_result = 0.0
        for name, labels, value in self.samples.samples:
            if name == "controller_runtime_reconcile_errors_total":
                by_own_metric += value
            elif name == "controller_runtime_reconcile_total" and ("result", "error") in labels:
                by_result += value
        return max(by_own_metric, by_result)


def derive_scrape_evidence(
    files: Sequence[SavedScrapes], setup: Setup, chosen: ProfileChoice | None = None
) -> ScrapeEvidence:
    """Return the facts of scrapes in any order; without a chosen profile it is recognised.

    Raises:
        NothingToAnalyseError: they are only of the API server, or of a program without controllers.
    """
    scrapes: list[_Scrape] = []
    servers: list[_Scrape] = []
    for file in files:
        for scrape in file.scrapes:
            dated = _date_scrape(scrape, file.written if scrape is file.scrapes[-1] else None)
            (servers if is_api_server(scrape.samples) else scrapes).append(dated)
    notes = [note for file in files for note in file.notes]
    where = ", ".join(file.name for file in files)
    if servers and not scrapes:
        raise NothingToAnalyseError(SERVER_ALONE, where=where, hint=SERVER_ALONE_HINT)
    api_server = _read_api_server(servers, where) if servers else None
    if servers and api_server is None:
        notes.append(ReadNote(where=where, message=_SERVER_NOT_USED))
    process, omissions = _select_comparable(scrapes)
    notes += (ReadNote(where=where, message=message) for message in omissions)
    first, last = process[0], process[-1]
    since_start = first.work == last.work
    duration = _estimate_duration(None if since_start else first, last)
    is_timed, seconds = duration is not None, duration or _NOMINAL_SECONDS
    store = _store([last] if since_start else process, seconds, where)
    observed = Observations(store, LogDigest(), ObjectTimeline(), setup, TraceBuilder(), chosen=chosen)
    reject_other_program(observed.seen, where)
    span = Span(since_start=since_start, is_timed=is_timed)
    signals = observed.signals(Window(0.0, seconds))
    facts = facts_of_signals(signals, span)
    notes += (
        ReadNote(where=where, message=_describe_free_workers(controller))
        for controller in signals.controllers
        if _has_free_workers(controller)
    )
    notes.append(ReadNote(where=where, message=_describe_span(span, seconds)))
    exact, average = (_settings(facts), facts) if since_start else (facts, Facts())
    saved = SavedMetrics(
        names=tuple(sorted({sample.name for sample in last.samples.samples})),
        error_count=last.error_count if since_start else last.error_count - first.error_count,
        answer_shares=_measure_answer_shares(signals.client),
    )
    return ScrapeEvidence(where, exact, average, observed.choice, tuple(notes), api_server, saved)


def _measure_answer_shares(client: ClientSignals) -> dict[str, float]:
    """Return each HTTP status's share of the API requests."""
    rates = {code: signal.or_else(0.0) for code, signal in client.requests_per_second_by_code.items()}
    total = sum(rates.values())
    return {code: rate / total for code, rate in rates.items()} if total else {}


def _read_api_server(scrapes: list[_Scrape], origin: str) -> ApiServerSignals | None:
    """Return the signals between two scrapes of one API server; its totals of weeks say nothing about now."""
    process = sorted(_select_process(scrapes), key=lambda scrape: scrape.earliest)
    seconds = _estimate_duration(process[0], process[-1])
    return None if seconds is None else ApiServerSeries(_store(process, seconds, origin)).signals(Window(0.0, seconds))


def _date_scrape(scrape: PastedScrape, written: float | None) -> _Scrape:
    """Find the time of a scrape: by its HTTP header, or by the process's clock and the file's time."""
    if scrape.answered is not None:
        return _Scrape(scrape, scrape.answered, scrape.answered)
    collected, started = scrape.value(LAST_GC) or 0.0, scrape.value(_START)
    earliest, latest = float("-inf"), float("inf")
    if started is not None and collected > started:
        earliest, latest = collected, collected + _GC_PAUSE_SECONDS
    elif started is not None:
        earliest = started
    if written is not None and earliest <= written <= latest:
        # A copied file may have a much later time; the process's clock shows that.
        return _Scrape(scrape, written, written)
    return _Scrape(scrape, earliest, latest)


def _select_process(scrapes: list[_Scrape]) -> list[_Scrape]:
    """Return the scrapes of the process with the most work, in order: its counters only grow."""
    by_start: dict[float | None, list[_Scrape]] = {}
    for scrape in scrapes:
        by_start.setdefault(scrape.started, []).append(scrape)
    busiest = max(by_start.values(), key=lambda group: max(scrape.work for scrape in group))
    return sorted(busiest, key=lambda scrape: scrape.work)


def _select_comparable(scrapes: list[_Scrape]) -> tuple[list[_Scrape], list[str]]:
    """Return the scrapes of one process that have the same metrics, in order, and what was left out.

    Between a whole and a cut scrape, a missing counter would seem to start from zero or to stand still.
    """
    process = _select_process(scrapes)
    parts = [list_parts(scrape.samples.samples) for scrape in process]
    fullest = max(reversed(parts), key=len)
    whole = [scrape for scrape, own in zip(process, parts, strict=True) if own == fullest]
    others = sum(scrape.started not in (None, process[0].started) for scrape in scrapes)
    counts = {"of another process": others, "that lack metrics of the others": len(scrapes) - len(whole) - others}
    return whole, [f"scrapes left out {why}: {count}" for why, count in counts.items() if count]


def _estimate_duration(first: _Scrape | None, last: _Scrape) -> float | None:
    """Return the seconds up to the last scrape; None if their bounds are too far apart."""
    shortest, longest = _bound_duration(first, last)
    return (shortest + longest) / 2.0 if 0.0 < longest <= _MAX_DURATION_RATIO * shortest else None


def _bound_duration(first: _Scrape | None, last: _Scrape) -> tuple[float, float]:
    """Return the shortest and the longest possible duration up to the last scrape, in seconds."""
    if first is None:
        begin = last.started
        return (0.0, float("inf")) if begin is None else (max(0.0, last.earliest - begin), last.latest - begin)
    return max(0.0, last.earliest - first.latest), last.latest - first.earliest


def _store(scrapes: Sequence[_Scrape], seconds: float, origin: str) -> SeriesStore:
    """Make series over one window; with a single scrape all counters begin at zero."""
    single = len(scrapes) == 1
    times = [seconds] if single else [seconds * index / (len(scrapes) - 1) for index in range(len(scrapes))]
    by_key: dict[tuple[str, tuple[tuple[str, str], ...]], Series] = {}
    if single:
        # An artificial scrape at the start of the process.
        begin = by_key[_START, (("instance", ""),)] = Series(_START, {"instance": ""})
        begin.times.append(0.0)
        begin.values.append(0.0)
    for time, scrape in zip(times, scrapes, strict=True):
        for name, labels, value in drop_cut_families(scrape.samples.samples):
            series = by_key.setdefault((name, labels), Series(name, dict(labels)))
            series.times.append(time)
            series.values.append(0.0 if name == _START else value)
    return SeriesStore(by_key.values(), origin=origin)


def _settings(facts: Facts) -> Facts:
    """Return what a single scrape shows exactly: settings and current values."""
    return Facts(
        operator=facts.operator,
        controllers={
            name: ControllerFacts(max_concurrent_reconciles=controller.max_concurrent_reconciles)
            for name, controller in facts.controllers.items()
        },
        client=ClientFacts(qps=facts.client.qps, burst=facts.client.burst),
        process=msgspec.structs.replace(facts.process, cpu_cores=None, cpu_throttled_ratio=None),
        demand=facts.demand,
    )


def _describe_span(span: Span, seconds: float) -> str:
    """Say which time the figures are about, and how to get better ones."""
    if not span.since_start:
        return (
            f"figures are of the {format_value(seconds, 'seconds')} between the first scrape and the last"
            if span.is_timed
            else "how long it was from the first scrape to the last is not known, so no rate is: "
            "scrape with `curl --include`, which prints the time"
        )
    length = "its whole life, of unknown length (`curl --include` prints the time)"
    if span.is_timed:
        length = f"the {format_value(seconds, 'seconds')} since the process started"
    return (
        f"one scrape: totals are averages over {length}, gauges are of now; "
        "a second scrape a minute later says what is going on now: give both files"
    )


_Part = TypeVar("_Part", bound=msgspec.Struct)

_BUSIER: Final = 2.0
"""Ratio of present to average busy workers from which the average does not describe the present."""
_MAX_BUSIER: Final = 10.0
_RATES: Final = ("per_second", "cpu_cores", "in_flight")


def facts_of_signals(signals: OperatorSignals, span: Span) -> Facts:
    """Return the facts of one window, without unknown figures.

    Gauges of a single scrape describe the present, totals since the start an average. If workers are much busier now
    than on average, average waits are omitted and rates are scaled to the present number of busy workers. Rates are
    omitted too if workers were hardly ever busy, since most of the totals is then not their work.
    """
    configured = signals.settings.concurrency.value
    filled = (_fill_active_workers(controller, configured) for controller in signals.controllers)
    signals = msgspec.structs.replace(signals, controllers=tuple(filled))
    is_busier = span.since_start and any(
        _is_busier_now(controller) and not _has_free_workers(controller) for controller in signals.controllers
    )
    factor = _get_busy_ratio(signals) if is_busier else 1.0
    rates = factor if span.is_timed and factor <= _MAX_BUSIER else None
    qps, burst = signals.settings.qps.value, signals.settings.burst.value
    return Facts(
        operator=OperatorFacts(
            version=signals.settings.version,
            queue=signals.queue,  # type: ignore[arg-type]
        ),
        controllers={
            controller.controller: _controller(controller, span, rates, is_busier=is_busier)
            for controller in signals.controllers
        },
        client=_make_part(ClientFacts, {**_client(signals.client), "qps": qps, "burst": burst}, rates),
        process=_make_part(ProcessFacts, _process(signals.process, span), rates),
        demand=DemandFacts(
            objects={
                kind: round(signal.value) for kind, signal in signals.demand.objects.items() if signal.value is not None
            }
        ),
    )


def _fill_active_workers(controller: ControllerSignals, configured: float | None) -> ControllerSignals:
    """Take all workers as active if their gauge is missing and more keys wait than there are workers."""
    workers = controller.max_concurrent_reconciles.value or configured or math.inf
    backlog = controller.depth_mean.or_else(0.0) - workers
    if controller.active_workers_peak.known or backlog < 1.0 or not controller.reconciles.value:
        return controller
    active, waiting = (Signal(unit=Unit.COUNT, value=value) for value in (workers, backlog))
    return msgspec.structs.replace(controller, active_workers_peak=active, backlog_mean=waiting)


def _is_busier_now(controller: ControllerSignals) -> bool:
    """Whether keys wait and many more workers are busy now than on average."""
    busy, now = controller.busy_workers_mean.or_else(0.0), controller.active_workers_peak.or_else(0.0)
    return controller.backlog_mean.at_least(1.0) and controller.busy_workers_mean.known and now > _BUSIER * busy


def _has_free_workers(controller: ControllerSignals) -> bool:
    """Whether keys are queued while workers that would take them immediately are free.

    Such a depth is that of an instant, or a wrong gauge. One free worker beside a long queue is between two keys.
    """
    workers, active = controller.max_concurrent_reconciles.value, controller.active_workers_peak.value
    backlog = controller.backlog_peak.or_else(0.0)
    if workers is None or active is None or backlog < 1.0 or not (active or controller.reconciles.value):
        return False
    free = workers - active
    return backlog <= free or (free >= 2.0 and free > active > 0.0)


def _describe_free_workers(controller: ControllerSignals) -> str:
    free = controller.max_concurrent_reconciles.or_else(0.0) - controller.active_workers_peak.or_else(0.0)
    return (
        f"the queue depth of {controller.controller} ({controller.depth_peak.or_else(0.0):.0f}) is not used: with "
        f"{free:.0f} of its workers free, it is no backlog"
    )


def _get_busy_ratio(signals: OperatorSignals) -> float:
    """Return the ratio of present to average busy workers."""
    before = sum(controller.busy_workers_mean.or_else(0.0) for controller in signals.controllers)
    now = sum(controller.active_workers_peak.or_else(0.0) for controller in signals.controllers)
    return now / before if before else math.inf


def _controller(controller: ControllerSignals, span: Span, rates: float | None, *, is_busier: bool) -> ControllerFacts:
    count = controller.reconciles.value
    active: Signal | None = controller.busy_workers_mean
    if is_busier or rates is None or not controller.busy_workers_mean.known:
        # One sample of the gauge stands for the mean only while keys wait, or if no key was ever taken.
        active = (
            controller.active_workers_peak if is_busier or controller.depth_mean.at_least(1.0) or count == 0.0 else None
        )
        if active is not None and not is_busier:
            rates = None  # momentary workers divided by a mean rate would give a wrong reconcile time
    wait = None if is_busier else controller.queue_wait_seconds_mean
    errors = controller.error_ratio_net if controller.error_ratio_net.known else controller.error_ratio
    work = controller.work_seconds_mean if controller.work_seconds_mean.known else controller.reconcile_seconds_mean
    facts = _make_part(
        ControllerFacts,
        {
            "counted_reconciles": None if count is None else round(count),
            "max_concurrent_reconciles": controller.max_concurrent_reconciles,
            "active_workers_mean": active,
            "depth_mean": controller.depth_mean,
            "depth_max": None if span.since_start else controller.depth_peak,
            "depth_by_priority": {
                priority.priority: priority.mean.value
                for priority in controller.depth_by_priority
                if priority.mean.value is not None
            },
            "depth_trend_per_second": None if span.since_start else controller.depth_trend_per_second,
            "adds_per_second": None if is_busier else controller.adds_per_second,
            "reconciles_per_second": controller.reconciles_per_second,
            "queue_wait_seconds_mean": wait,
            "reconcile_seconds_mean": work,
            "reconcile_seconds_p99": controller.reconcile_seconds_p99,
            "longest_running_seconds": controller.longest_running_seconds,
            "error_ratio": errors,
            "terminal_error_ratio": controller.terminal_error_ratio,
            "requeue_after_ratio": controller.requeue_after_ratio,
            "retries_per_second": controller.delayed_adds_per_second,
        },
        rates,
    )
    if _has_free_workers(controller):
        facts = msgspec.structs.replace(facts, depth_mean=None, depth_max=None, depth_by_priority={})
    if controller.adds_per_second.value == 0.0:  # a rate of zero needs no duration
        facts = msgspec.structs.replace(facts, adds_per_second=0.0)
    return msgspec.structs.replace(facts, reconciles_per_second=0.0) if count == 0.0 else facts


def _client(client: ClientSignals) -> dict[str, Any]:
    codes = client.requests_per_second_by_code.items()
    return {
        "requests_per_second": client.requests_per_second,
        "requests_per_second_by_code": {code: signal.value for code, signal in codes if signal.value is not None},
        "write_requests_per_second": client.write_requests_per_second,
        "limiter_wait_seconds_mean": client.limiter_wait_seconds_mean,
        "limited_share": client.limited_share,
        "request_seconds_mean": client.request_seconds_mean,
        "conflict_ratio": client.conflict_ratio,
        "in_flight": client.in_flight,
    }


def _process(process: ProcessSignals, span: Span) -> dict[str, Any]:
    return {
        "cpu_cores": process.cpu_cores,
        "cpu_limit_cores": process.cpu_limit_cores,
        "cpu_throttled_ratio": process.cpu_throttled_ratio,
        "memory_bytes": process.memory_bytes,
        "memory_limit_bytes": process.memory_limit_bytes,
        "restarts": None if span.since_start or process.restarts.value is None else round(process.restarts.value),
        "leader": None if process.leader.value is None else process.leader.value > 0.5,
    }


def _make_part(kind: type[_Part], values: dict[str, Any], rates: float | None) -> _Part:
    """Return a part of the facts from known values; rates are scaled by ``rates``, or omitted for None."""
    known: dict[str, Any] = {
        name: value.value if isinstance(value, Signal) else value for name, value in values.items()
    }
    for name in [name for name in known if any(part in name for part in _RATES)]:
        value = known.pop(name)
        if rates is None or value is None:
            continue
        known[name] = (
            {code: rates * part for code, part in value.items()} if isinstance(value, dict) else rates * float(value)
        )
    return msgspec.convert({name: value for name, value in known.items() if value is not None}, kind)
