"""The critical path of a RayCluster's start: which phase took the time until it was ready."""

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from advisor.model.inputs.source_data import LogRecord, Subject
from advisor.model.start import PodStart, StartPhase

_UNLOGGED_WRITE_SECONDS = 1.0
"""Longest duration of the last status write if no log shows when its reconcile began."""


class _Span(NamedTuple):
    start: float
    end: float
    phase: StartPhase
    pod: PodStart | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterTimes:
    """Unix times of a RayCluster's start; None where unknown.

    ``end`` is when it was ready, or when the observation ended. ``admitted`` is when it ceased to be suspended, such as
    by Kueue; ``reconciled`` when its first reconcile began, ``last_reconciled`` when the one began that found it ready.
    ``refused`` has the first and the last time that a ResourceQuota refused one of its Pods. ``lacks_pods`` says that
    some were not created until the end.
    """

    created: float
    end: float
    admitted: float | None = None
    reconciled: float | None = None
    last_reconciled: float | None = None
    refused: tuple[float, float] | None = None
    lacks_pods: bool = False
    is_ready: bool = True


def is_quota_refusal(record: LogRecord) -> bool:
    """Whether a reconcile failed at a ResourceQuota.

    The words are those of kubernetes/apiserver, pkg/admission/plugin/resourcequota/controller.go.
    """
    return record.subject is Subject.ERROR and "exceeded quota" in record.detail


def attribute_start(cluster: ClusterTimes, pods: Sequence[PodStart]) -> dict[StartPhase, float]:
    """Return the seconds of each phase on the path to the end; their sum is the whole time.

    The path ends with the Pod that became ready last, or is not ready yet. Ray's workers wait for the head in an init
    container (ray-project/kuberay, ray-operator/controllers/ray/common/pod.go): that time counts as what the head did.
    """
    seconds: dict[StartPhase, float] = {}
    for span in _clip_path(cluster, pods):
        seconds[span.phase] = seconds.get(span.phase, 0.0) + span.end - span.start
    return seconds


def find_present_wait(cluster: ClusterTimes, pods: Sequence[PodStart]) -> tuple[StartPhase, PodStart | None]:
    """Return the phase that a start is in at its ``end``, and the Pod that it waits for, if any."""
    phase, pod, _ = find_present_step(cluster, pods)
    return phase, pod


def find_present_step(cluster: ClusterTimes, pods: Sequence[PodStart]) -> tuple[StartPhase, PodStart | None, float]:
    """Return the present phase, its Pod, and for how many seconds the start has been in that phase."""
    spans = list(_clip_path(cluster, pods))
    if not spans:
        return StartPhase.OPERATOR_QUEUE, None, 0.0
    last = spans[-1]
    began = max((span.end for span in spans if span.phase is not last.phase), default=cluster.created)
    return last.phase, last.pod, cluster.end - began


def _clip_path(cluster: ClusterTimes, pods: Sequence[PodStart]) -> Iterator[_Span]:
    """Yield the spans of the path without gaps and overlaps, from creation to end."""
    reached = cluster.created
    for span in _make_path(cluster, pods):
        end = min(span.end, cluster.end)
        if end > reached:
            yield _Span(reached, end, span.phase, span.pod)
            reached = end
    # The last Pod's change puts the key into the queue again.
    write_began = _find_write_begin(cluster, reached)
    if write_began > reached:
        yield _Span(reached, write_began, StartPhase.OPERATOR_QUEUE)
    if cluster.end > write_began:
        yield _Span(write_began, cluster.end, StartPhase.STATUS_WRITE)


def _find_write_begin(cluster: ClusterTimes, pods_ready: float) -> float:
    """Return when the reconcile began that wrote the status "ready"; the end if there was none."""
    if not cluster.is_ready:
        return cluster.end
    if cluster.last_reconciled is not None and cluster.last_reconciled >= pods_ready:
        return min(cluster.last_reconciled, cluster.end)
    return max(pods_ready, cluster.end - _UNLOGGED_WRITE_SECONDS)


def _split_creation(cluster: ClusterTimes, pods: Sequence[PodStart], end: float) -> Iterator[_Span]:
    """Yield the phases until the path's Pod was created."""
    created = cluster.created
    if cluster.admitted is not None:
        # The state can stay "suspended" until the cluster is ready; its first Pod shows that it was admitted.
        yield _Span(created, min((cluster.admitted, *(pod.created for pod in pods))), StartPhase.ADMISSION)
    # A reconcile of a suspended cluster creates no Pod.
    worked = (cluster.reconciled, *(cluster.refused or ()))
    begins = [time for time in worked if time is not None and time >= (cluster.admitted or created)]
    queued_until = min((end, *begins, *(pod.created for pod in pods)))
    yield _Span(created, queued_until, StartPhase.OPERATOR_QUEUE)
    if cluster.refused is not None and cluster.refused[0] < end:
        first, last = cluster.refused
        accepted = min((end, *(pod.created for pod in pods if pod.created > last)))
        yield _Span(queued_until, first, StartPhase.POD_CREATION)
        yield _Span(first, accepted, StartPhase.ADMISSION)
    yield _Span(queued_until, end, StartPhase.POD_CREATION)


def _make_path(cluster: ClusterTimes, pods: Sequence[PodStart]) -> Iterator[_Span]:
    """Yield the spans of the path in order."""
    last = max(pods, key=_rank_by_lateness, default=None)
    if last is None or cluster.lacks_pods:
        yield from _split_creation(cluster, pods, cluster.end)
        return
    yield from _split_creation(cluster, pods, last.created)
    head = next((pod for pod in pods if pod.is_head and pod is not last), None)
    for span in _split_pod(last, cluster.end):
        if span.phase is StartPhase.INIT_CONTAINERS and head is not None:
            for of_head in _split_pod(head, cluster.end):
                if of_head.end > span.start and of_head.start < span.end:
                    yield of_head._replace(end=min(of_head.end, span.end))
        yield span


def _rank_by_lateness(pod: PodStart) -> tuple[float, bool, bool, bool]:
    """Rank by the time of readiness; among unready Pods, unscheduled ones are latest, then held ones, then the head."""
    return math.inf if pod.ready is None else pod.ready, pod.scheduled is None, pod.obstacle is not None, pod.is_head


def _split_pod(pod: PodStart, end: float) -> Iterator[_Span]:
    """Yield the phases from a Pod's creation until it is ready, or until the end.

    An obstacle lasts until the Pod's next step; restarts last until it is ready.
    """
    spans = list(_split_steps(pod, end))
    since = spans[-1].start if pod.obstacle_since is None else pod.obstacle_since
    for span in spans:
        is_held = since < span.end and (since >= span.start or pod.obstacle is StartPhase.CONTAINER_RESTARTS)
        if pod.obstacle is not None and is_held:
            yield span._replace(end=max(span.start, since))
            yield span._replace(start=max(span.start, since), phase=pod.obstacle)
        else:
            yield span


def _split_steps(pod: PodStart, end: float) -> Iterator[_Span]:
    """Yield a span for each step that a Pod has made, and one for the step that it is at.

    Between two known times with an unknown one in between, it is unknown which phase took how long.
    """
    creation = StartPhase.IMAGE_PULL if pod.has_pull else StartPhase.CONTAINER_CREATION
    steps: list[tuple[float | None, StartPhase]] = []
    if pod.admitted is not None:
        steps += [(pod.admitted, StartPhase.ADMISSION)]
    steps += [(pod.scheduled, StartPhase.SCHEDULING), (pod.sandbox, StartPhase.SANDBOX)]
    if pod.init_started is not None:
        steps += [(pod.init_started, creation), (pod.initialized, StartPhase.INIT_CONTAINERS)]
    steps += [(pod.started, creation), (pod.ready, StartPhase.CONTAINER_START)]
    reached, missing = pod.created, None
    for time, phase in steps:
        if time is None:
            missing = missing or phase
        else:
            yield _Span(reached, time, StartPhase.POD_PENDING if missing else phase, pod)
            reached, missing = max(reached, time), None
    if missing is not None:
        yield _Span(reached, end, missing if pod.has_status else StartPhase.POD_PENDING, pod)
