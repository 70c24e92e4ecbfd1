"""Start phases of RayClusters, and groups of unready ones by what they wait for."""

from collections.abc import Iterable
from dataclasses import replace
from typing import NamedTuple

from advisor.model.start import (
    MIN_USUAL_START_SECONDS,
    OPERATOR_PHASES,
    USUAL_PHASE_SECONDS,
    ClusterStart,
    PodStart,
    StartPhase,
    UnreadyGroup,
)
from advisor.signals.objects.cluster_history import ClusterHistory
from advisor.signals.objects.log_signals import LogDigest
from advisor.signals.objects.start_phases import ClusterTimes, attribute_start, find_present_step

_MAX_NAMES = 3
_SPREAD_FACTOR = 2.0
"""One healthy start in twenty takes longer than the usual one, but not twice as long."""


class _Wait(NamedTuple):
    phase: StartPhase
    is_head: bool = False
    has_pods: bool = False
    is_suspended: bool = False
    is_stuck: bool = False
    is_refused: bool = False


class _Member(NamedTuple):
    name: str
    seconds: float
    pod_seconds: float = 0.0


def make_start(cluster: ClusterHistory, began: float, now: float, log: LogDigest | None) -> ClusterStart:
    """Return a RayCluster's first start, until ``now`` if it is never seen ready."""
    is_ready = cluster.first_ready is not None
    end = now if cluster.first_ready is None else cluster.first_ready
    pods = [pod.get_start() for pod in cluster.pods if pod.get_start().created <= end < pod.left]
    times = _make_times(cluster, ClusterTimes(created=began, end=end, is_ready=is_ready), pods, log)
    namespace, name = cluster.name
    return ClusterStart(
        namespace=namespace, name=name, seconds=end - began, is_ready=is_ready, phases=attribute_start(times, pods)
    )


class ClusterWaits:
    """What each RayCluster that is not ready waits for at one time."""

    def __init__(
        self, clusters: Iterable[ClusterHistory], now: float, log: LogDigest | None, usual_start_seconds: float
    ) -> None:
        self._now = now
        found = ((cluster, _find_wait(cluster, now, log, usual_start_seconds)) for cluster in clusters)
        self._waits = [(cluster, *wait) for cluster, wait in found if wait is not None]

    def count_stuck(self) -> int:
        """Return the number of those that have been in one phase for longer than usual."""
        return sum(wait.is_stuck for _, wait, _ in self._waits)

    def group_lasting(self) -> tuple[UnreadyGroup, ...]:
        """Group those that are not seen to get ready later by their wait, and by whether it is unusually long."""
        members: dict[_Wait, list[_Member]] = {}
        for cluster, wait, member in self._waits:
            if not cluster.is_ready_after(self._now):
                members.setdefault(wait, []).append(member)
        return tuple(sorted((_make_group(wait, group) for wait, group in members.items()), key=_rank_group))


def _rank_group(group: UnreadyGroup) -> tuple[object, ...]:
    return not group.is_stuck, group.is_suspended, -group.count, -group.seconds, group.names


def _find_wait(
    cluster: ClusterHistory, now: float, log: LogDigest | None, usual_start_seconds: float
) -> tuple[_Wait, _Member] | None:
    name = "/".join(cluster.name)
    since = cluster.find_unready_since(now)
    if since is None:
        if cluster.first_ready is not None or not cluster.is_suspended_at(now):
            return None
        return _Wait(StartPhase.ADMISSION, is_suspended=True), _Member(name, now - cluster.suspended[0][0])
    present = [pod for pod in cluster.pods if pod.there_since <= now < pod.left]
    pods = [pod.get_start_at(now) for pod in present]
    times = _make_times(cluster, ClusterTimes(created=since, end=now, is_ready=False), pods, log)
    phase, pod, phase_seconds = find_present_step(times, pods)
    has_pods = bool(pods)
    if pod is None and phase is not StartPhase.ADMISSION and not cluster.has_all_pods:
        phase, has_pods = StartPhase.POD_PENDING, False
    is_unanswered = any(start is pod and not history.is_answered for start, history in zip(pods, present, strict=True))
    usual_seconds = _get_usual_seconds(phase, pod, usual_start_seconds, is_unanswered=is_unanswered)
    wait = _Wait(
        phase,
        is_head=pod is not None and pod.is_head and phase is not StartPhase.ADMISSION,
        has_pods=has_pods,
        is_stuck=phase_seconds > usual_seconds,
        is_refused=pod is None and cluster.is_refused_between(now, now),
    )
    return wait, _Member(name, now - since, 0.0 if pod is None else now - max(since, pod.created))


def _get_usual_seconds(
    phase: StartPhase, pod: PodStart | None, usual_start_seconds: float, *, is_unanswered: bool
) -> float:
    """Return for how long a healthy start can be in a phase; longer where whole starts are seen to take longer."""
    if phase is StartPhase.ADMISSION:
        return USUAL_PHASE_SECONDS[phase]
    # A scheduler that runs answers within seconds, also if no node fits.
    is_failing = is_unanswered or (pod is not None and pod.obstacle is phase)
    if is_failing or phase in OPERATOR_PHASES:
        return MIN_USUAL_START_SECONDS
    return max(USUAL_PHASE_SECONDS[phase], _SPREAD_FACTOR * usual_start_seconds)


def _make_times(
    cluster: ClusterHistory, span: ClusterTimes, pods: list[PodStart], log: LogDigest | None
) -> ClusterTimes:
    """Add what a RayCluster's history and the log show to the begin and end of a wait."""
    times = replace(
        span,
        admitted=cluster.find_admission(span.end),
        lacks_pods=not span.is_ready and cluster.has_all_pods and len(pods) <= cluster.get_desired_workers(span.end),
    )
    return times if log is None else log.complete_start(*cluster.name, times)


def _make_group(wait: _Wait, members: list[_Member]) -> UnreadyGroup:
    members.sort(key=lambda member: (-member.seconds, member.name))
    return UnreadyGroup(
        **wait._asdict(),
        count=len(members),
        names=tuple(member.name for member in members[:_MAX_NAMES]),
        seconds=members[0].seconds,
        pod_seconds=max(member.pod_seconds for member in members),
    )
