"""Duration of each phase of a finished start, from the timestamps of its objects."""

from collections.abc import Iterator
from typing import Final

from advisor.delay.steps.owed import get_details
from advisor.model.inputs.source_data import ObjectChange
from advisor.model.start import StartPhase
from advisor.reasons.chains.cluster_links import list_ray_pods
from advisor.reasons.chains.snapshot import Snapshot
from advisor.signals.objects.start_phases import ClusterTimes, attribute_start

_SKEW_SECONDS: Final = 2.0
"""Times are whole seconds, and come from the clocks of several machines."""


def split_start(snapshot: Snapshot, top: ObjectChange) -> dict[str, float]:
    """Return the seconds of each phase in order, by the keys of `CHAIN_PHASES`; nothing if the end is unknown."""
    cluster = None if get_details(top).is_cluster_selected else snapshot.get_cluster(top)
    # A RayService outlives its RayClusters: its start is that of the present one.
    first = cluster if top.kind == "RayService" else top
    if first is None or first.created_at is None:
        return {}
    seconds: dict[str, float] = {}
    reached = first.created_at
    for phase, end in _list_phase_ends(snapshot, top, cluster):
        if end is not None and end > reached:
            seconds[phase] = seconds.get(phase, 0.0) + end - reached
            reached = end
    return seconds


def _list_phase_ends(
    snapshot: Snapshot, top: ObjectChange, cluster: ObjectChange | None
) -> Iterator[tuple[str, float | None]]:
    details = get_details(top)
    ready = None if cluster is None else _find_ready_time(snapshot, cluster)
    if ready is None and details.reached_at is None:
        return
    yield StartPhase.ADMISSION.value, _find_admission(snapshot, top)
    if cluster is None or cluster.created_at is None or ready is None:
        yield "undivided", None if details.is_cluster_selected else details.cluster_ready_at or details.reached_at
        yield "submission", details.reached_at
        return
    yield "before_cluster", cluster.created_at
    admitted = _find_admission(snapshot, cluster) or _find_admission(snapshot, top) or 0.0
    began = max(cluster.created_at, admitted)
    yield StartPhase.ADMISSION.value, began
    for phase, seconds in _split_cluster(snapshot, cluster, began, ready).items():
        began += seconds
        yield phase, began
    if top is not cluster:
        yield "submission" if top.kind == "RayJob" else "serve", details.reached_at


def _find_admission(snapshot: Snapshot, change: ObjectChange) -> float | None:
    workload = snapshot.get_workload(change)
    return None if workload is None else get_details(workload).reached_at


def _find_ready_time(snapshot: Snapshot, cluster: ObjectChange) -> float | None:
    """Return when it was first ready; before KubeRay 1.2, only its Pods show that."""
    times = (pod.pod_start.ready for pod in list_ray_pods(snapshot, cluster.id) if pod.pod_start)
    return get_details(cluster).reached_at or max(filter(None, times), default=None)


def _split_cluster(snapshot: Snapshot, cluster: ObjectChange, began: float, ready: float) -> dict[str, float]:
    """Return the phases of a RayCluster, if its Pods still have the times of its start."""
    starts = [pod.pod_start for pod in list_ray_pods(snapshot, cluster.id) if pod.pod_start]
    first = [start for start in starts if start.created <= ready]
    last_ready = max((start.ready or snapshot.now + _SKEW_SECONDS for start in first), default=0.0)
    # After a change of the spec, a long gap may be a suspension or a Pod that is gone, and not the operator's time.
    is_unchanged = cluster.generation == 1 and len(first) == len(starts)
    first_created = min((start.created for start in first), default=ready)
    has_gap = max(ready - last_ready, first_created - began) > 2 * _SKEW_SECONDS
    has_head = any(start.is_head for start in first)
    if not has_head or last_ready > ready + _SKEW_SECONDS or (has_gap and not is_unchanged):
        return {"undivided": ready - began}
    phases = attribute_start(ClusterTimes(created=began, end=ready), first)
    return {phase.value: seconds for phase, seconds in phases.items()}
