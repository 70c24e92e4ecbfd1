"""Reconstruction of a load from rates and means, without records of single objects.

Samples are rebuilt as for a report (`rebuilt_load`). Facts have only rates and means, as have snapshots of earlier
releases. A batch that they describe is taken as it is. Otherwise the load is clusters of one size, created at an even
pace (`even_load`). Missing figures are never guessed: then there is no load.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from random import Random
from typing import Final, NamedTuple

import msgspec

from advisor.analysis.inputs.loading import LoadedInput
from advisor.analysis.inputs.operating_points import MeasuredPoint, require_kuberay
from advisor.analysis.options import Options
from advisor.diagnosis.case import Case
from advisor.errors import NothingToAnalyseError
from advisor.knowledge.defaults import DEFAULT_RESYNC_SECONDS
from advisor.model.formatting import format_value
from advisor.model.signal import Window
from advisor.model.signals import ControllerSignals, Episode, EpisodeKind
from advisor.signals.metrics.activity import Activity
from advisor.signals.observations import Observations
from advisor.signals.operator_signals import OperatorSignals
from advisor.signals.samples.curves import select_scrapes
from advisor.simulator.fitting.even_load import MAX_OBJECTS, LoadFigures, fit_even_load, make_batch
from advisor.simulator.fitting.operating_point import MeasuredFigures, OperatingPoint, get_settings
from advisor.simulator.fitting.rebuilt_load import rebuild_point
from advisor.simulator.fitting.reduced_load import list_sizes
from advisor.simulator.parameters import OperatorSettings
from advisor.simulator.workload import Arrival, Scaling, Workload


@dataclass(frozen=True, slots=True)
class FigureLabels:
    """Names of figures in the terms of one kind of source."""

    subject: str  # start of the error message that lists missing figures
    hint: str  # how to provide the missing figures
    workers: str
    qps: str
    api_seconds: str
    calls_of_item: str  # API requests for one object of a batch
    reconciles: str
    reconcile_seconds: str
    calls: str
    or_batch: str  # alternative to the previous three figures
    has_episodes: bool  # whether the figures describe one load episode of several

    def note(self, workload: Workload, start_seconds: float, seconds: float) -> str:
        """Describe how the load was reconstructed, for the result's notes."""
        if not self.has_episodes:
            return f"load and times follow from the facts file's rates and means: {_describe_workload(workload)}"
        start, length = format_value(start_seconds, "seconds"), format_value(seconds, "seconds")
        return (
            "no single object was seen, so the load is rebuilt from the metrics of the load episode that "
            f"lost most time (from {start}, {length} long): {_describe_workload(workload)}"
        )


def _describe_workload(workload: Workload) -> str:
    changes: tuple[Arrival | Scaling, ...] = (*workload.arrivals, *workload.scalings)
    if not changes:
        return "nothing is created"
    times, sizes = [change.at_seconds for change in changes], list_sizes(workload)
    seconds = max(times) - min(times)
    pace = f"over {format_value(seconds, 'seconds')}" if seconds else "all at the same time"
    what = f"{len(changes)} {'cluster' if workload.arrivals else 'scale-up'}{'' if len(changes) == 1 else 's'}"
    size = f"{min(sizes)} to {max(sizes)}" if min(sizes) < max(sizes) else str(sizes[0])
    return f"{what} with {size} worker{'' if size == '1' else 's'}{' each' if len(changes) > 1 else ''}, {pace}"


FACTS_LABELS = FigureLabels(
    subject="the facts carry",
    hint="add these facts, describe the load with --workload, or record the operator",
    workers="controllers.raycluster.max_concurrent_reconciles",
    qps="client.qps or operator.version",
    api_seconds="client.request_seconds_mean with client.limiter_wait_seconds_mean below it",
    calls_of_item="demand.api_calls_per_item",
    reconciles="controllers.raycluster.reconciles_per_second",
    reconcile_seconds="controllers.raycluster.reconcile_seconds_mean",
    calls="controllers.raycluster.api_calls_per_reconcile",
    or_batch=" (or demand.items_in_burst with demand.api_calls_per_item)",
    has_episodes=False,
)

SAMPLES_LABELS = FigureLabels(
    subject="the samples carry",
    hint="give settings that no metric shows with --version and --args; for the rest, scrape the operator "
    "itself while clusters are created, record it with --objects, or describe the load with --workload",
    workers="workers of raycluster (controller_runtime_max_concurrent_reconciles)",
    qps="QPS (no metric shows it: give --version and --args)",
    api_seconds="time of a request (rest_client_request_duration_seconds, or workqueue_work_duration_seconds and "
    "rest_client_requests_total)",
    calls_of_item="requests of an item",
    reconciles="reconciles of raycluster (controller_runtime_reconcile_total)",
    reconcile_seconds="time of a reconcile (controller_runtime_reconcile_time_seconds)",
    calls="requests of a reconcile (rest_client_requests_total, or rest_client_request_duration_seconds)",
    or_batch="",
    has_episodes=True,
)

_MAIN: Final = "raycluster"


class ObservedRates(msgspec.Struct, frozen=True, kw_only=True):
    """Rates and means of one load episode."""

    signals: OperatorSignals
    window: Window
    start_seconds: float  # start of the episode, from the start of the observation
    grown: int  # increase in the number of RayClusters; 0 if unknown
    # Whether the figures come from a facts file, which states no duration.
    is_from_facts: bool = msgspec.field(name="is_told")
    activity: Activity | None = None  # of samples
    calm_ready_seconds: float | None = None  # time until ready without queue waits, where samples show it

    @property
    def words(self) -> FigureLabels:
        """Return the labels for the source of the figures."""
        return FACTS_LABELS if self.is_from_facts else SAMPLES_LABELS


def observe_rates(name: str, loaded: LoadedInput) -> ObservedRates:
    """Collect the rates and means of the busiest load episode; runs no simulation.

    Raises:
        NothingToAnalyseError: the operator is not KubeRay, was idle, or required figures are missing.
    """
    require_kuberay(name, loaded)
    episode = _busiest(loaded)
    if episode is None:
        raise NothingToAnalyseError(
            "the operator was idle while it was observed, or busy for moments only, so there is no load to run",
            where=name,
            hint="observe it while clusters are created, and for longer, or describe the load with --workload",
        )
    signals, start, grown = loaded.observed.signals(episode.window), loaded.info.window.start, 0
    if start < episode.window.start:
        before = loaded.observed.signals(Window(start, episode.window.start))
        grown = max(0, count_objects(signals) - count_objects(before))
    rates = ObservedRates(
        signals=signals,
        window=episode.window,
        start_seconds=episode.window.start - start,
        grown=grown,
        is_from_facts=loaded.observed.scrapes is None,
    )
    check_figures(name, signals, rates.words)
    if not isinstance(observed := loaded.observed, Observations):
        return rates
    activity = observed.activity.read(select_scrapes(observed.scrapes, episode.window))
    calm_seconds = activity and observed.activity.measure_calm_ready_seconds(observed.scrapes)
    return msgspec.structs.replace(rates, activity=activity, calm_ready_seconds=calm_seconds)


def check_figures(name: str, signals: OperatorSignals, words: FigureLabels) -> tuple[ControllerSignals, float]:
    """Return the RayCluster controller and request time if all required figures exist.

    Raises:
        NothingToAnalyseError: required figures are missing.
    """
    main, api_seconds = signals.controller(_MAIN), get_api_seconds(signals)
    lacking = list(_find_missing(signals, main, api_seconds, words))
    if lacking or api_seconds is None or main is None:
        raise NothingToAnalyseError(
            f"{words.subject} no load that could be run: missing {', '.join(lacking)}", where=name, hint=words.hint
        )
    return main, api_seconds


def get_settings_in_force(signals: OperatorSignals) -> OperatorSettings:
    """Return the operator's current settings, preferring the controller's reported concurrency."""
    main = signals.controller(_MAIN)
    workers = None if main is None else main.max_concurrent_reconciles.value or main.configured_concurrency.value
    settings = get_settings(signals)
    return settings if workers is None else replace(settings, concurrency=int(workers))


def get_api_seconds(signals: OperatorSignals) -> float | None:
    """Return the mean API request time without the client's rate limiter."""
    client = signals.client
    known = (client.write_api_seconds_mean, client.api_seconds_mean, client.inferred_write_seconds_mean)
    return next((signal.value for signal in known if signal.known), None) or None


def _is_limiter_hidden(signals: OperatorSignals) -> bool:
    """Return whether a request's time follows from busy workers alone, and requests are fast enough to be limited.

    Each kind has its own token bucket, so at less than QPS over all kinds none of them can run empty for long.
    """
    client, qps = signals.client, signals.settings.qps.value
    is_inferred = not client.write_api_seconds_mean.known and not client.api_seconds_mean.known
    return is_inferred and qps is not None and qps > 0.0 and client.requests_per_second.at_least(qps)


def _find_missing(
    signals: OperatorSignals, main: ControllerSignals | None, api_seconds: float | None, labels: FigureLabels
) -> Iterator[str]:
    if main is None or not (main.max_concurrent_reconciles.known or main.configured_concurrency.known):
        yield labels.workers
    if not signals.settings.qps.known:
        yield labels.qps
    if api_seconds is None:
        yield labels.api_seconds
    elif _is_limiter_hidden(signals):
        yield "the client limiter's wait, which may be most of the time of a request (KubeRay shows it from 1.7 on)"
    if signals.demand.items_in_burst.known:
        if not signals.demand.api_calls_per_item.known:
            yield labels.calls_of_item
        return
    needed = {
        labels.reconciles: main is not None and main.reconciles_per_second.value,
        labels.reconcile_seconds: main is not None and main.reconcile_seconds_mean.value,
        labels.calls: main is not None and get_calls_per_reconcile(signals, main),
    }
    missing = [name for name, value in needed.items() if not value]
    if missing:
        yield from (*missing[:-1], f"{missing[-1]}{labels.or_batch}")


def get_calls_per_reconcile(signals: OperatorSignals, main: ControllerSignals) -> float | None:
    """Return API requests per reconcile.

    If no source states it, reconcile time divided by request time (with limiter wait) estimates it. The operator's
    writes per reconcile are an upper bound, because they include events and lease renewals.
    """
    if main.api_calls_per_reconcile.known:
        return main.api_calls_per_reconcile.value
    client, rate = signals.client, main.reconciles_per_second.value
    writes, request = client.write_requests_per_second.value, client.write_api_seconds_mean.value
    estimates = []
    if writes is not None and rate:
        estimates.append(writes / rate)
    if request and main.reconcile_seconds_mean.value is not None:
        estimates.append(main.reconcile_seconds_mean.value / (request + client.limiter_wait_seconds_mean.or_else(0.0)))
    return min(estimates, default=None)


def _busiest(loaded: LoadedInput) -> Episode | None:
    options, observed = Options(), loaded.observed
    whole = observed.signals(loaded.info.window)

    def lost_seconds(episode: Episode) -> float:
        signals = observed.signals(episode.window)
        case = Case(signals=signals, whole=whole, episode=episode, scrapes=None, thresholds=options.thresholds)
        return case.lost_seconds

    loads = [episode for episode in observed.episodes(options.cut_rules) if episode.kind is EpisodeKind.LOAD]
    return max(loads, key=lost_seconds, default=None)


def count_objects(signals: OperatorSignals) -> int:
    """Return the number of RayClusters."""
    count = signals.demand.objects.get(_MAIN)
    return 0 if count is None else int(count.or_else(0.0))


_MAX_SECONDS = 3600.0
_FACTS_RECONCILES = 600.0
"""Reconciles to simulate for a facts file, which states no duration."""
_MAX_RECONCILES = 3000.0


class FittedPoint(NamedTuple):
    """An operating point, with a note on how it was reconstructed from rates; "" if it was measured."""

    loaded: MeasuredPoint
    note: str = ""


def fit_point_to_input(name: str, loaded: LoadedInput) -> FittedPoint:
    """Reconstruct the operating point of the load episode that lost most time."""
    return fit_point_to_rates(name, observe_rates(name, loaded))


def fit_point_to_rates(name: str, seen: ObservedRates) -> FittedPoint:
    """Find the operating point that reproduces observed rates, by simulation."""
    words, seconds = seen.words, seen.window.seconds
    rebuilt = seen.activity and rebuild_point(name, seen.signals, seen.activity, seen.calm_ready_seconds, Random)
    point = rebuilt or fit_point(name, seen.signals, None if seen.is_from_facts else seconds, words, grown=seen.grown)
    return FittedPoint(MeasuredPoint(point, seen.window), words.note(point.workload, seen.start_seconds, seconds))


def fit_point(
    name: str, signals: OperatorSignals, seconds: float | None, words: FigureLabels, *, grown: int = 0
) -> OperatingPoint:
    """Find an operating point that reproduces rates and means.

    `seconds` is how long they were observed, None if unknown; `grown` the increase in the number of clusters, 0 if
    unknown.
    """
    main, api_seconds = check_figures(name, signals, words)
    settings, demand = get_settings_in_force(signals), signals.demand
    if demand.items_in_burst.known:
        workload = make_batch(demand.items_in_burst.or_else(0.0), demand.api_calls_per_item.or_else(0.0))
        measured = replace(_measure(signals, api_seconds), makespan_seconds=demand.drain_seconds.value)
        return OperatingPoint(name, settings, workload, measured, workload.tail_seconds)
    rates = _rates(signals, main, seconds, api_seconds, grown)
    workload = fit_even_load(rates, settings, Random)
    busy = _total(main.busy_workers_mean.value, rates.seconds)
    measured = replace(
        _measure(signals, api_seconds),
        busy_worker_seconds=rates.reconciles * rates.reconcile_seconds if busy is None else busy,
        reconciles=rates.reconciles,
        conflicts=_total(signals.client.conflicts_per_second.value, rates.seconds),
        cpu_seconds=_total(signals.process.cpu_cores.value, rates.seconds),
    )
    return OperatingPoint(name, settings, workload, measured, workload.tail_seconds)


def _rates(
    signals: OperatorSignals, main: ControllerSignals, seconds: float | None, api_seconds: float, grown: int
) -> LoadFigures:
    rate = main.reconciles_per_second.or_else(1.0)
    max_seconds = (_FACTS_RECONCILES if seconds is None else _MAX_RECONCILES) / rate
    duration = min(_MAX_SECONDS, max_seconds, max_seconds if seconds is None else seconds)
    return LoadFigures(
        seconds=duration,
        reconciles=rate * duration,
        requests=rate * duration * (get_calls_per_reconcile(signals, main) or 0.0),
        reconcile_seconds=main.reconcile_seconds_mean.or_else(0.0),
        api_seconds=api_seconds,
        wait_seconds=main.queue_wait_seconds_mean.value,
        objects=min(MAX_OBJECTS, count_objects(signals)),
        objects_are_old=seconds is None,
        grown=round(grown * duration / (seconds or duration)),
        resync_seconds=signals.demand.resync_seconds.value or DEFAULT_RESYNC_SECONDS,
    )


def _measure(signals: OperatorSignals, api_seconds: float) -> MeasuredFigures:
    client, main = signals.client, signals.controller(_MAIN)
    by_verb = tuple((verb.verb, verb.api_seconds_mean.value) for verb in client.verbs if verb.api_seconds_mean.value)
    if not by_verb and (client.write_api_seconds_mean.known or client.api_seconds_mean.known):
        by_verb = (("POST", api_seconds),)
    return MeasuredFigures(
        queue_wait_seconds_mean=None if main is None else main.queue_wait_seconds_mean.value,
        limiter_wait_seconds_mean=None if signals.settings.limiter_off else client.limiter_wait_seconds_mean.value,
        api_seconds_by_verb=by_verb,
        write_seconds=api_seconds,
        conflict_ratio=client.conflict_ratio.value,
        throttled_ratio=client.too_many_requests_ratio.value,
    )


def _total(per_second: float | None, seconds: float) -> float | None:
    return None if per_second is None else per_second * seconds
