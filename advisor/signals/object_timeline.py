"""Object timeline: when RayClusters and Pods were created, ready and deleted."""

import math
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import NamedTuple

from advisor.model.signal import Window
from advisor.model.source_data import ObjectChange
from advisor.model.start import ClusterStart, PodStart
from advisor.signals.interval_index import IntervalIndex
from advisor.signals.log_signals import LogDigest
from advisor.signals.start_phases import ClusterTimes, attribute_start


@dataclass(slots=True)
class ClusterHistory:
    """One RayCluster, with the times at which it differed from its spec."""

    created: float | None = None
    began: float | None = None
    """When its first start began; None if it had been ready before the observation."""
    first_ready: float | None = None
    unready_since: float | None = None
    unready: list[tuple[float, float]] = field(default_factory=list)
    deleted: float | None = None
    admitted: float | None = None  # when it ceased to be suspended, before it was first complete
    complete: float | None = None  # when it first had all workers, which a suspended one has not
    suspended: bool = False
    desired_workers: int = 0  # of its first start

    def follow_start(self, change: ObjectChange) -> None:
        """Note when the cluster was admitted and complete for the first time."""
        if self.complete is not None:
            return
        if self.began is None:
            self.began = change.t if change.event == "ADDED" else None if change.state == "ready" else change.created_at
        if self.suspended and change.state != "suspended":
            self.admitted = change.t
        self.desired_workers = change.desired or 0
        self.suspended = change.state == "suspended"
        if change.state == "ready" and _is_as_requested(change):
            self.complete = change.t

    def changing_times(self) -> tuple[float, float]:
        """Return the first and the last time at which it was created, became ready or was not ready."""
        times = [time for span in self.unready for time in span]
        times += [time for time in (self.created, self.first_ready, self.unready_since) if time is not None]
        if not times:
            return math.inf, math.inf
        return min(times), max(times) if self.unready_since is None else math.inf


@dataclass(slots=True)
class _PodHistory:
    cluster: str
    namespace: str
    is_head: bool
    created: float | None
    seen: float
    ready_at: float | None = None
    deleted: float | None = None
    running_at: float | None = None
    times: PodStart | None = None

    def start_times(self) -> PodStart:
        """Return the times of the Pod's start, as seen if its status was not recorded."""
        if self.times is not None:
            return self.times
        created = self.seen if self.created is None else self.created
        return PodStart(
            created=created,
            started=self.running_at,
            ready=self.ready_at,
            is_head=self.is_head,
            has_status=False,
        )

    def starting_times(self) -> tuple[float, float]:
        """Return from when until when the Pod was starting."""
        return min(self.seen, self.start_times().created), self.pending_until(math.inf)

    def pending_until(self, end: float) -> float:
        """Return when the Pod became ready or was deleted, else ``end``."""
        return next((time for time in (self.ready_at, self.deleted) if time is not None), end)


class _Index(NamedTuple):
    """Objects by the time at which a window needs them, and their number at the end."""

    clusters: IntervalIndex
    pods: IntervalIndex
    counts: dict[str, int]


class ObjectTimeline:
    """Timeline of objects: add changes in order of time, then read windows."""

    def __init__(self) -> None:
        self._clusters: dict[tuple[str, str], ClusterHistory] = {}
        self._every_cluster: list[tuple[tuple[str, str], ClusterHistory]] = []
        self._pods: dict[tuple[str, str], _PodHistory] = {}
        self._every_pod: list[_PodHistory] = []
        self._others: dict[str, set[tuple[str, str]]] = {}
        self._index: _Index | None = None
        self.changes = 0

    def add(self, change: ObjectChange) -> None:
        """Add one change; changes must be in order of time."""
        self.changes += 1
        self._index = None
        name = (change.namespace, change.name)
        if change.kind == "RayCluster":
            self._add_cluster(name, change)
        elif change.kind == "Pod":
            self._add_pod(name, change)
        elif change.event == "DELETED":
            self._others.setdefault(change.kind, set()).discard(name)
        else:
            self._others.setdefault(change.kind, set()).add(name)

    def _add_cluster(self, name: tuple[str, str], change: ObjectChange) -> None:
        cluster = self._clusters.get(name)
        if cluster is None or (change.event == "ADDED" and cluster.deleted is not None):
            cluster = self._clusters[name] = ClusterHistory()
            self._every_cluster.append((name, cluster))
        if change.event == "ADDED":
            cluster.created = change.t
        if change.event == "DELETED":
            cluster.deleted = change.t
            self._close(cluster, change.t)
            return
        cluster.follow_start(change)
        if _is_as_requested(change):
            self._close(cluster, change.t)
            if cluster.first_ready is None:
                cluster.first_ready = change.t
        elif cluster.unready_since is None:
            cluster.unready_since = change.t

    @staticmethod
    def _close(cluster: ClusterHistory, time: float) -> None:
        if cluster.unready_since is not None:
            cluster.unready.append((cluster.unready_since, time))
            cluster.unready_since = None

    def _add_pod(self, name: tuple[str, str], change: ObjectChange) -> None:
        pod = self._pods.get(name)
        if pod is None or (change.event == "ADDED" and pod.deleted is not None):
            created = change.t if change.event == "ADDED" else None
            is_head = change.node_type == "head"
            pod = self._pods[name] = _PodHistory(change.cluster or "", change.namespace, is_head, created, change.t)
            self._every_pod.append(pod)
        if change.ready and pod.ready_at is None:
            pod.ready_at = change.t
        if change.phase == "Running" and pod.running_at is None:
            pod.running_at = change.t
        pod.times = change.pod_start or pod.times
        if change.event == "DELETED":
            pod.deleted = change.t

    def _indexed(self) -> "_Index":
        if self._index is None:
            self._index = _Index(
                clusters=IntervalIndex(one.changing_times() for _, one in self._every_cluster),
                pods=IntervalIndex(one.starting_times() for one in self._every_pod),
                counts={
                    "RayCluster": sum(1 for one in self._clusters.values() if one.deleted is None),
                    "Pod": sum(1 for one in self._pods.values() if one.deleted is None),
                },
            )
        return self._index

    def _clusters_near(self, window: Window) -> Iterator[tuple[tuple[str, str], ClusterHistory]]:
        """Yield the RayClusters that were created, became ready or were not ready in the window, and a few others."""
        return (self._every_cluster[row] for row in self._indexed().clusters.rows_near(window))

    def _pods_near(self, window: Window) -> Iterator[_PodHistory]:
        """Yield the Pods that were starting in the window, and a few others."""
        return (self._every_pod[row] for row in self._indexed().pods.rows_near(window))

    def count(self, kind: str) -> int:
        """Return the number of objects of a kind at the end."""
        return self._indexed().counts.get(kind, len(self._others.get(kind, ())))

    def kinds(self) -> tuple[str, ...]:
        """Return the observed kinds."""
        found = set(self._others)
        if self._clusters:
            found.add("RayCluster")
        if self._pods:
            found.add("Pod")
        return tuple(sorted(found))

    def count_created(self, window: Window) -> int:
        """Return the number of RayClusters created in the window."""
        return sum(1 for _, one in self._clusters_near(window) if one.created is not None and one.created in window)

    def ready_seconds(self, window: Window) -> list[float]:
        """Return the seconds from creation to ready, of RayClusters first ready in the window."""
        return sorted(
            one.first_ready - one.created
            for _, one in self._clusters_near(window)
            if one.created is not None and one.first_ready is not None and one.first_ready in window
        )

    def starts(self, window: Window, log: LogDigest | None = None) -> list[ClusterStart]:
        """Return the start of each new RayCluster that was not ready yet at some time in the window.

        It lasts until the cluster was ready, also after the window, or else until the window's end.
        """
        found = {
            name: one
            for name, one in self._clusters_near(window)
            if one.began is not None
            and one.began <= window.end
            and (one.complete >= window.start if one.complete else not one.deleted)
        }
        ends = {name: one.complete or window.end for name, one in found.items()}
        pods: dict[tuple[str, str], list[PodStart]] = {name: [] for name in found}
        begins = [one.began or window.start for one in found.values()]
        for pod in self._pods_near(Window(min(begins, default=window.start), max(ends.values(), default=window.end))):
            name = (pod.namespace, pod.cluster)
            if name in pods and (start := pod.start_times()).created <= ends[name] <= (pod.deleted or math.inf):
                pods[name].append(start)
        return [_make_start(name, one, ends[name], pods[name], log) for name, one in found.items()]

    def _find_whole_unready_spans(self, window: Window) -> Iterator[tuple[tuple[str, str], float, float]]:
        """Yield the `unready_spans` at their full length; one that has not ended has an infinite end."""
        for name, cluster in self._clusters_near(window):
            open_span = () if cluster.unready_since is None else ((cluster.unready_since, math.inf),)
            for start, end in (*cluster.unready, *open_span):
                if window.overlap(start, end) > 0.0:
                    yield name, start, end

    def unready_spans(self, window: Window) -> list[tuple[tuple[str, str], float, float]]:
        """Return name, start and end of each time that a RayCluster differed from its spec."""
        return [
            (name, max(start, window.start), min(end, window.end))
            for name, start, end in self._find_whole_unready_spans(window)
        ]

    def drain_seconds(self, window: Window) -> float | None:
        """Return the time until all RayClusters that changed were ready.

        It counts those that were not ready at some time in the window, from the first creation or change, also outside
        the window. None if there is no such cluster, or one is still not ready.
        """
        spans = list(self._find_whole_unready_spans(window))
        last = max((end for _, _, end in spans), default=math.inf)
        return None if last == math.inf else last - min(start for _, start, _ in spans)

    def unready_peak(self, window: Window) -> int:
        """Return the largest number of RayClusters that were not ready at the same time."""
        edges = sorted(edge for _, start, end in self.unready_spans(window) for edge in ((start, 1), (end, -1)))
        now = peak = 0
        for _, step in edges:
            now += step
            peak = max(peak, now)
        return peak

    def list_created_pods(self, window: Window) -> dict[tuple[str, str], list[float]]:
        """Return the creation times of Pods in the window, by namespace and RayCluster."""
        result: dict[tuple[str, str], list[float]] = {}
        for pod in self._pods_near(window):
            if pod.created is not None and pod.created in window:
                result.setdefault((pod.namespace, pod.cluster), []).append(pod.created)
        return result

    def pending_pod_seconds(self, window: Window) -> float:
        """Return the total time that Pods existed and were not ready."""
        return sum(window.overlap(pod.seen, pod.pending_until(window.end)) for pod in self._pods_near(window))

    def waiting_for_pods(self, window: Window) -> dict[tuple[str, str], float]:
        """Return the time that unready RayClusters had a pending Pod, by cluster.

        During that time the cluster waits for the scheduler, an image or a node, not for the operator.
        """
        pending: dict[tuple[str, str], list[tuple[float, float]]] = {}
        for pod in self._pods_near(window):
            end = pod.pending_until(window.end)
            if window.overlap(pod.seen, end) > 0.0:
                pending.setdefault((pod.namespace, pod.cluster), []).append((pod.seen, end))
        waiting: dict[tuple[str, str], float] = {}
        for name, start, end in self.unready_spans(window):
            inside = Window(start, end)
            covered = _sum_covered_seconds(inside, pending.get(name, []))
            if covered > 0.0:
                waiting[name] = waiting.get(name, 0.0) + covered
        return waiting


def _make_start(
    name: tuple[str, str], cluster: ClusterHistory, end: float, pods: list[PodStart], log: LogDigest | None
) -> ClusterStart:
    is_ready = cluster.complete is not None
    times = ClusterTimes(
        created=cluster.began or 0.0,
        end=end,
        admitted=end if cluster.suspended else cluster.admitted,
        lacks_pods=not is_ready and len(pods) <= cluster.desired_workers,
    )
    phases = attribute_start(times if log is None else log.complete_start(*name, times), pods)
    return ClusterStart(namespace=name[0], name=name[1], seconds=end - times.created, is_ready=is_ready, phases=phases)


def _is_as_requested(change: ObjectChange) -> bool:
    """Whether the RayCluster matches its newest spec: ready with all workers, or suspended."""
    settled = change.state == "ready" and (change.ready_workers or 0) >= (change.desired or 0)
    current = change.observed is None or change.generation is None or change.observed >= change.generation
    return current and (settled or change.state == "suspended")


def _sum_covered_seconds(window: Window, spans: list[tuple[float, float]]) -> float:
    """Return the seconds of the window that at least one span covers."""
    total, reached = 0.0, window.start
    for start, end in sorted(spans):
        low, high = max(start, reached), min(end, window.end)
        if high > low:
            total += high - low
            reached = high
    return total
