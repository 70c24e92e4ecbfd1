"""Start phases of RayClusters, and groups of unready ones by what they wait for."""

from collections.abc import Iterable
from dataclasses import replace
from typing import NamedTuple

from advisor.model.start import ClusterStart, PodStart, StartPhase, UnreadyGroup
from advisor.signals.objects.cluster_history import ClusterHistory
from advisor.signals.objects.log_signals import LogDigest
from advisor.signals.objects.start_phases import ClusterTimes, attribute_start, find_present_wait

_MAX_NAMES = 3


class _Wait(NamedTuple):
    phase: StartPhase
    is_head: bool = False
    has_pods: bool = False
    is_suspended: bool = False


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


def group_unready(clusters: Iterable[ClusterHistory], now: float, log: LogDigest | None) -> tuple[UnreadyGroup, ...]:
    """Group the RayClusters that are not ready, and are not seen to get ready later, by what they wait for."""
    members: dict[_Wait, list[_Member]] = {}
    for cluster in clusters:
        if not cluster.is_ready_after(now) and (found := _find_wait(cluster, now, log)):
            members.setdefault(found[0], []).append(found[1])
    groups = (_make_group(wait, group) for wait, group in members.items())
    return tuple(sorted(groups, key=lambda group: (group.is_suspended, -group.count, -group.seconds, group.names)))


def _find_wait(cluster: ClusterHistory, now: float, log: LogDigest | None) -> tuple[_Wait, _Member] | None:
    name = "/".join(cluster.name)
    since = cluster.find_unready_since(now)
    if since is None:
        if cluster.first_ready is not None or not cluster.is_suspended_at(now):
            return None
        return _Wait(StartPhase.ADMISSION, is_suspended=True), _Member(name, now - cluster.suspended[0][0])
    pods = [pod.get_start_at(now) for pod in cluster.pods if pod.there_since <= now < pod.left]
    phase, pod = find_present_wait(
        _make_times(cluster, ClusterTimes(created=since, end=now, is_ready=False), pods, log), pods
    )
    if pod is None and phase is not StartPhase.ADMISSION and not cluster.has_all_pods:
        return _Wait(StartPhase.POD_PENDING), _Member(name, now - since)
    if pod is None:
        return _Wait(phase, has_pods=bool(pods)), _Member(name, now - since)
    is_head = pod.is_head and phase is not StartPhase.ADMISSION
    return _Wait(phase, is_head, has_pods=True), _Member(name, now - since, now - max(since, pod.created))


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
