"""The named figures of a report: its signals, and what follows from them."""

from collections.abc import Iterator
from typing import TYPE_CHECKING

import msgspec

from advisor.advice.loads.queues import estimate_bucket_demand_per_second, offered_workers
from advisor.model.formatting import format_signal
from advisor.model.inputs.policy import Policy
from advisor.model.report import Figure, MissingFigure
from advisor.model.signal import Quality, Signal
from advisor.model.signals import UNSTATED, ControllerSignals, PriorityDepth, VerbSignals
from advisor.signals.operator_signals import OperatorSignals

if TYPE_CHECKING:
    pass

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
    demand, qps = estimate_bucket_demand_per_second(signals), signals.settings.qps.value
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
