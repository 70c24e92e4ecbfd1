"""Makes a report of an observation, the same way for every source."""

import dataclasses
from collections.abc import Iterator, Sequence
from functools import partial
from random import Random
from typing import TYPE_CHECKING

import msgspec

from advisor.advice.loads.capacity import bucket_demand_per_second, offered_workers
from advisor.advice.plan import Operator, plan_changes, settle_findings
from advisor.analysis.inputs.loading import LoadedInput, Observation, Progress, Source, ignore_progress, load_source
from advisor.analysis.options import Options
from advisor.delay.measure import CALM_SECONDS, Measure
from advisor.diagnosis.case import Case
from advisor.diagnosis.present import diagnose_observation
from advisor.model.advice import Status
from advisor.model.formatting import format_signal
from advisor.model.incident import Incident, LoadDelay
from advisor.model.inputs.policy import Policy
from advisor.model.report import EpisodeReport, Figure, MissingFigure, ProfileUsed, Report
from advisor.model.signal import Quality, Signal, Window
from advisor.model.signals import UNSTATED, ControllerSignals, Episode, EpisodeKind, PriorityDepth, VerbSignals
from advisor.report.summary.headline import make_headline
from advisor.signals.facts.facts_signals import FactsObservation
from advisor.signals.objects.bug_signs import find_report_bugs
from advisor.signals.operator_signals import OperatorSignals

if TYPE_CHECKING:
    from advisor.simulator.fitting.operating_point import OperatingPoint

_CLUSTER_FIGURES = frozenset(
    f"demand.{name}"
    for name in (
        "clusters_created",
        "largest_fanout_pods",
        "missing_pod_cluster_seconds",
        "missing_pod_seconds_max",
        "pending_pod_seconds",
        "ready_seconds_mean",
        "ready_seconds_p95",
        "stuck_clusters",
        "unready_cluster_seconds",
        "unready_clusters_peak",
    )
)
"""Reports on other operators do not list these as missing."""
_LONG_SECONDS = 3600.0
"""Up to this length, the service's default for one analysis, a user asks about one load and not about a platform."""
_TAIL_SECONDS = 1200.0
"""A finding that the figures have not shown for this long is over: a failed reconcile is retried within 1000 s."""
_TAIL_SCRAPES = 10
_MIN_SAMPLED_SECONDS = 300.0
"""Of a long incident that is over, the samples must have this much; of a short one, half. It is also the
usual time between two analyses."""
_MARGIN_SECONDS = 600.0
"""Time for new nodes and their image pulls."""


def collect_figures(signals: OperatorSignals, policy: Policy) -> tuple[dict[str, Figure], tuple[MissingFigure, ...]]:
    """Return known signals and derived figures by name, and the missing ones with their reasons."""
    figures: dict[str, Figure] = {}
    absent: list[MissingFigure] = []
    for name, signal in _walk(signals, ""):
        if signal.value is None:
            if signal.missing != UNSTATED and (signals.profile.is_kuberay or name not in _CLUSTER_FIGURES):
                absent.append(MissingFigure(name=name, reason=signal.missing or ""))
        elif signal.is_rough:
            absent.append(MissingFigure(name=name, reason=f"its bounds are too far apart: {format_signal(signal)}"))
        else:
            figures[name] = Figure(
                value=signal.value,
                unit=signal.unit.value,
                quality=signal.quality.value,
                origin=signal.origin,
                low=signal.low,
                high=signal.high,
            )
    figures.update(_derive_figures(signals, policy))
    return figures, tuple(absent)


def _walk(value: object, name: str) -> Iterator[tuple[str, Signal]]:
    """Yield every signal below a value with its dotted name."""
    if isinstance(value, Signal):
        yield name, value
    elif isinstance(value, dict):
        for key, item in value.items():
            yield from _walk(item, f"{name}.{key}")
    elif isinstance(value, tuple):
        for item in value:
            yield from _walk(item, f"{name}.{_item_name(item)}")
    elif isinstance(value, msgspec.Struct):
        for field, key in zip(value.__struct_fields__, value.__struct_encode_fields__, strict=True):
            yield from _walk(getattr(value, field), f"{name}.{key}" if name else key)


def _item_name(item: object) -> str:
    match item:
        case ControllerSignals():
            return item.controller
        case VerbSignals():
            return item.verb
        case PriorityDepth():
            return item.priority or "none"
        case _:
            return ""


def _derive_figures(signals: OperatorSignals, policy: Policy) -> Iterator[tuple[str, Figure]]:
    busiest = max(signals.controllers, key=lambda controller: controller.busy_worker_seconds.or_else(0.0), default=None)
    yield from _needed_qps(signals)
    if busiest is None:
        return
    offered = offered_workers(busiest, signals.profile)
    if offered is not None:
        origin = f"offered load of {busiest.controller} / target"
        yield _estimate("needed_workers", offered / policy.target_utilisation, "count", origin)
    if busiest.reconciles_per_second.value is not None:
        origin = busiest.reconciles_per_second.origin
        yield _estimate("throughput_per_second", busiest.reconciles_per_second.value, "per_second", origin)
    workers, work = busiest.max_concurrent_reconciles.value, busiest.work_seconds_mean.value
    if workers and work is not None:
        yield from _drain(signals, busiest, workers, work)
    demand, qps = bucket_demand_per_second(signals), signals.settings.qps.value
    if demand is not None:
        yield _estimate("bucket_demand_per_second", demand, "per_second", "workers / time of a write at the API server")
        if qps is not None and qps > 0 and workers:
            wait = max(0.0, workers / qps - workers / demand)
            yield _estimate("limiter_wait_seconds", wait, "seconds", "max(0, workers / QPS - time of a write)")


def _drain(
    signals: OperatorSignals, busiest: ControllerSignals, workers: float, work: float
) -> Iterator[tuple[str, Figure]]:
    """Estimate the minimum time for a batch, as limited by workers and by the client limiter."""
    demand, qps, burst = signals.demand, signals.settings.qps.value, signals.settings.burst.value
    items, calls = demand.items_in_burst.value, demand.api_calls_per_item.value
    if items is None:
        backlog = busiest.backlog_peak.value
        if backlog is not None:
            text = "backlog peak x time of one reconcile / workers"
            yield _estimate("drain_seconds", backlog * work / workers, "seconds", text)
        return
    bounds = [(items * work / workers, "items x time of one reconcile / workers")]
    if calls is not None and qps is not None and qps > 0:
        bounds.append((max(0.0, items * calls - (burst or 0.0)) / qps, "(items x calls per item - Burst) / QPS"))
    seconds, text = max(bounds)
    yield _estimate("drain_seconds", seconds, "seconds", text)


def _needed_qps(signals: OperatorSignals) -> Iterator[tuple[str, Figure]]:
    """Estimate the minimum QPS that the load needs, without headroom."""
    demand = signals.demand
    needs = []
    for controller in signals.controllers:
        calls, period = controller.api_calls_per_reconcile.value, demand.resync_seconds.value
        if calls is None:
            continue
        objects = demand.objects.get(controller.controller)
        periodic = objects.or_else(0.0) / period if objects is not None and period else 0.0
        needs.append(max(controller.adds_per_second.or_else(0.0), periodic) * calls)
    if needs:
        yield _estimate("needed_qps", max(needs), "per_second", "arrival rate x calls per reconcile, without headroom")


def _estimate(name: str, value: float, unit: str, origin: str) -> tuple[str, Figure]:
    return name, Figure(value=value, unit=unit, quality=Quality.ESTIMATED.value, origin=origin)


def analyse(source: Source, options: Options, progress: Progress = ignore_progress) -> Report:
    """Analyse a source of samples.

    Raises:
        InputError: the source cannot be read.
        NothingToAnalyseError: it has fewer than two scrapes of any operator series.
    """
    return make_report(load_source(source, progress), options)


def make_report(loaded: LoadedInput, options: Options) -> Report:
    """Make the report of an observation. For a long one, the advice is the recommendation for its hardest loads."""
    if loaded.observed.scrapes is None or loaded.info.window.seconds <= _LONG_SECONDS:
        return make_own_report(loaded, options)
    # Imported here: other reports are faster without.
    from advisor.analysis.standing.publishing import publish
    from advisor.analysis.standing.recommending import Standing, recommend, without_simulation

    own = make_own_report(loaded, without_simulation(options))
    proposed, _ = recommend(own, loaded, Standing(), options)
    assert proposed.recommendation is not None
    if proposed.recommendation.status is Status.PENDING:
        return make_own_report(loaded, options)  # no later analysis follows, so a first estimate is better than none
    going_back = msgspec.structs.replace(proposed, advice=own.advice, predictions=())
    return publish(proposed, proposed if own.change is None else going_back, None)


def make_own_report(loaded: LoadedInput, options: Options) -> Report:
    """Make a report in three steps: signals of each episode, diagnosis, and advice for the episode of the verdict."""
    observed = loaded.observed
    measure = None if isinstance(observed, FactsObservation) else observed.measure_delay(options.objective)
    earlier, incidents = _divide_incidents(measure, loaded.info.window)
    cases, tail = _make_cases(observed, loaded.info.window, incidents, options)
    requests = () if isinstance(observed, FactsObservation) else observed.requests
    operator = Operator(loaded.args, loaded.placement, partial(_list_points, loaded, cases), Random, requests)
    diagnoses, verdict, present = diagnose_observation(
        cases, tail, loaded.reasons, loaded.all_clear, measure=measure, incidents=incidents
    )
    advice, predictions = plan_changes(diagnoses, verdict, present, operator, options.policy, options.objective)
    present = dataclasses.replace(present, findings=settle_findings(present.findings, advice))
    signals, profile = verdict.case.signals, loaded.observed.choice.profile
    figures, absent = collect_figures(signals, options.policy)
    if verdict.case.scrapes is None:  # nobody counted the reconciles of the nominal hour
        figures = {name: figure for name, figure in figures.items() if not name.endswith(".reconciles")}
    is_open = present.findings[0].code is verdict.primary.code and present.reason is None and not present.is_all_clear
    report = Report(
        operator=loaded.operator,
        verdict="",
        source=loaded.info,
        findings=present.findings,
        advice=advice,
        predictions=predictions,
        figures=figures,
        missing=absent,
        episodes=tuple(
            EpisodeReport(
                episode=diagnosis.case.episode,
                findings=findings,
                lost_seconds=diagnosis.case.lost_seconds,
                is_verdict=diagnosis is verdict,
            )
            for diagnosis, findings in zip(diagnoses, present.by_episode, strict=True)
        ),
        settings=signals.settings,
        keys=tuple(key for key in signals.keys if key.name),  # keys from facts have neither a name nor counts
        namespaces=signals.namespaces,
        starts=loaded.starts,
        unready=verdict.case.whole.demand.unready,
        timeline=loaded.timeline,
        profile=ProfileUsed(name=profile.name, title=profile.title, why=loaded.observed.choice.why),
        candidates=verdict.candidates if is_open else (),
        ask=verdict.questions if is_open else (),
        reasons=present.reasons,
        chains=loaded.chains,
        state=present.state,
        delay=None if measure is None else measure.delay,
        incidents=(*earlier, *present.incidents),
        load_delays=_list_load_delays(observed, verdict.case.episode, options),
    )
    report = msgspec.structs.replace(report, known_bugs=find_report_bugs(report, loaded.signs, loaded.args))
    report = msgspec.structs.replace(report, verdict=make_headline(report))
    if any(part.episode.is_rollout for part in report.episodes):
        from advisor.analysis.inputs.rollouts import name_last_rollout  # facts need none of its imports

        return name_last_rollout(report, loaded, options.comparison)
    return report


def _list_load_delays(observed: Observation, episode: Episode, options: Options) -> tuple[LoadDelay, ...]:
    if isinstance(observed, FactsObservation):
        return ()
    return observed.list_load_delays(options.objective, episode.window)


def _divide_incidents(measure: Measure | None, whole: Window) -> tuple[list[Incident], list[Incident]]:
    """Return the incidents that have just ended before the observation, and those whose cause its samples can show.

    The first are from before a rollout. A service that has announced one needs its end.
    """
    earlier, sampled = list[Incident](), list[Incident]()
    for incident in () if measure is None else measure.find_incidents():
        sampled_seconds = incident.last_late - whole.start
        needed_seconds = min(_MIN_SAMPLED_SECONDS, (incident.last_late - incident.since) / 2.0)
        is_waiting = incident.waiting_count > 0 or incident.last_late >= whole.end
        goes_on = incident.until is None and (is_waiting or sampled_seconds >= CALM_SECONDS)
        if goes_on or sampled_seconds >= needed_seconds:
            sampled.append(incident)
        elif whole.end - incident.last_late < _MIN_SAMPLED_SECONDS:
            earlier.append(msgspec.structs.replace(incident, until=incident.last_late))
    return earlier, sampled


def _make_cases(
    observed: Observation, whole: Window, incidents: Sequence[Incident], options: Options
) -> tuple[list[Case], Case | None]:
    """Make a case of each episode, and one of the last episode's tail if that is shorter than the episode."""
    everything, scrapes = observed.signals(whole), observed.scrapes

    def make_case(episode: Episode) -> Case:
        signals = everything if episode.window == whole else observed.signals(episode.window)
        return Case(signals, everything, episode, None if scrapes is None else len(scrapes), options.thresholds)

    if isinstance(observed, FactsObservation):
        return [make_case(episode) for episode in observed.episodes(options.cut_rules)], None
    windows = [Window(incident.since, incident.last_late) for incident in incidents]
    cases = [make_case(episode) for episode in observed.episodes(options.cut_rules, windows)]
    last = cases[-1].episode
    start = min(last.window.end - _TAIL_SECONDS, observed.scrapes[-_TAIL_SCRAPES:][0])
    if start <= last.window.start:
        return cases, None
    return cases, make_case(Episode(last.kind, Window(start, last.window.end), last.reason))


def _list_points(loaded: LoadedInput, cases: Sequence[Case], episode: Window) -> Iterator["OperatingPoint"]:
    """Yield the operating points of an episode, with the quiet time around it in which its objects become ready."""
    if loaded.observed.scrapes is None:
        return
    # Imported here: facts have no load to run, and their reports are faster without the import.
    from advisor.analysis.operating_points import list_points

    quiet = [case.episode.window for case in cases if case.episode.kind is EpisodeKind.QUIET]
    start = next((window.start for window in quiet if window.end == episode.start), episode.start)
    end = next((window.end for window in quiet if window.start == episode.end), episode.end)
    around = Window(max(start, episode.start - _MARGIN_SECONDS), min(end, episode.end + _MARGIN_SECONDS))
    yield from (measured.point for measured in list_points(loaded.operator, loaded, around))
