"""Object timeline: when RayClusters and Pods were created, ready and deleted."""

import math
from bisect import bisect_left, bisect_right
from collections import Counter
from collections.abc import Iterator
from itertools import accumulate
from operator import attrgetter
from typing import NamedTuple

from msgspec.structs import replace

from advisor.knowledge.deadlines import SUBMITTER_MODES
from advisor.model.inputs.source_data import ObjectChange
from advisor.model.signal import Window
from advisor.model.start import MIN_USUAL_START_SECONDS, ClusterStart, UnreadyClusters
from advisor.signals.objects.cluster_history import ClusterHistory, WorkerCount
from advisor.signals.objects.log_signals import LogDigest
from advisor.signals.objects.pod_history import PodHistory
from advisor.signals.objects.unready_clusters import ClusterWaits, make_start
from advisor.signals.objects.writers import find_main_writer
from advisor.signals.operator_signals import LackingWorkers
from advisor.signals.samples.interval_index import IntervalIndex
from advisor.signals.work.hotspots import JobClusters

_USUAL_START_QUANTILE = 0.95


class _Index(NamedTuple):
    """Derived from all changes: objects indexed by the period in which they changed, and their counts."""

    clusters: IntervalIndex
    pods: IntervalIndex
    counts: dict[str, int]  # at the end
    appeared: list[float]  # sorted times of RayClusters
    deleted: list[float]
    usual_start_seconds: float
    scale_ups: list[tuple[float, float]]
    scale_up_index: IntervalIndex
    # Filled on demand, since the windows of an analysis share clusters and ends:
    finished_starts: dict[tuple[int, LogDigest | None], ClusterStart]  # by the identity of the cluster
    waits: dict[tuple[float, LogDigest | None], ClusterWaits]


class ObjectTimeline:
    """Timeline of objects: add changes in order of time, then read windows."""

    def __init__(self, complete_since: float = 0.0) -> None:
        self.complete_since = complete_since
        """Of the changes before this Unix time, a watcher has kept only the last of each object."""
        self._clusters: dict[tuple[str, str], ClusterHistory] = {}
        self._every_cluster: list[ClusterHistory] = []
        self._pods: dict[tuple[str, str], PodHistory] = {}
        self._every_pod: list[PodHistory] = []
        self._others: dict[str, set[tuple[str, str]]] = {}
        self._writes: dict[tuple[str, str, str], Counter[str]] = {}
        self._has_ready_workers = False
        self._index: _Index | None = None
        self.changes = 0
        self._has_ray_objects = False
        self._has_submitters = False
        self.job_clusters = JobClusters()

    @property
    def may_have_submitters(self) -> bool:
        """False only if Ray objects were seen, and no RayJob among them has a submitter."""
        return self._has_submitters or not self._has_ray_objects

    def add(self, change: ObjectChange) -> None:
        """Add one change; changes must be in order of time."""
        self.changes += 1
        self._index = None
        self.job_clusters.add(change)
        name = (change.namespace, change.name)
        if change.event == "MODIFIED" and change.details and change.details.written_by:
            self._writes.setdefault((change.kind.lower(), *name), Counter())[change.details.written_by] += 1
        self._has_ray_objects |= change.kind in ("RayCluster", "RayJob", "RayService")
        if change.kind == "RayJob" and change.event != "DELETED":
            self._has_submitters |= not change.details or change.details.submission_mode in SUBMITTER_MODES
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
        if cluster is not None and cluster.deleted is None and change.event == "ADDED" and change.t > cluster.seen:
            cluster.add(replace(change, event="DELETED"))  # the data lacks the deletion
        if cluster is None or (change.event == "ADDED" and cluster.deleted is not None):
            cluster = self._clusters[name] = ClusterHistory(name, change.t, change.event != "MODIFIED")
            self._every_cluster.append(cluster)
        cluster.add(change)
        self._has_ready_workers |= change.ready_workers is not None

    def _add_pod(self, name: tuple[str, str], change: ObjectChange) -> None:
        pod = self._pods.get(name)
        if pod is None or (change.event == "ADDED" and pod.deleted is not None):
            pod = self._pods[name] = PodHistory(change)
            self._every_pod.append(pod)
        pod.add(change)

    def _replay_clusters(self) -> None:
        """Give each RayCluster its Pods; one that is created again under its name gets those that appear later."""
        by_cluster: dict[tuple[str, str], list[PodHistory]] = {}
        for pod in self._every_pod:
            if pod.is_ray_node:
                by_cluster.setdefault(pod.cluster, []).append(pod)
        by_pods = WorkerCount.PODS if self._pods else WorkerCount.UNKNOWN
        taken: dict[tuple[str, str], int] = {}
        for cluster in self._every_cluster:
            pods, first = by_cluster.get(cluster.name, []), taken.get(cluster.name, 0)
            end = math.inf if cluster.deleted is None else cluster.deleted
            last = taken[cluster.name] = bisect_left(pods, end, first, key=attrgetter("seen"))
            cluster.replay(pods[first:last], WorkerCount.STATUS if self._has_ready_workers else by_pods)

    def _indexed(self) -> _Index:
        if self._index is None:
            self._replay_clusters()
            clusters = self._every_cluster
            starts = sorted(seconds for cluster in clusters if (seconds := cluster.get_running_start_seconds()))
            usual = starts[int(_USUAL_START_QUANTILE * len(starts))] if starts else 0.0
            scale_ups = [span for cluster in clusters for span in cluster.list_scale_ups()]
            self._index = _Index(
                clusters=IntervalIndex(cluster.changing_times() for cluster in clusters),
                pods=IntervalIndex((pod.seen, pod.pending_until) for pod in self._every_pod),
                counts={
                    "RayCluster": sum(cluster.deleted is None for cluster in self._clusters.values()),
                    "Pod": sum(pod.deleted is None for pod in self._pods.values()),
                },
                appeared=sorted(cluster.seen for cluster in clusters),
                deleted=sorted(cluster.deleted for cluster in clusters if cluster.deleted is not None),
                usual_start_seconds=max(MIN_USUAL_START_SECONDS, usual),
                scale_ups=scale_ups,
                scale_up_index=IntervalIndex(scale_ups),
                finished_starts={},
                waits={},
            )
        return self._index

    def _clusters_near(self, window: Window) -> Iterator[ClusterHistory]:
        """Yield the RayClusters that were created, became ready or were not ready in the window, and a few others."""
        return (self._every_cluster[row] for row in self._indexed().clusters.rows_near(window))

    def _pods_near(self, window: Window) -> Iterator[PodHistory]:
        """Yield the Pods that were starting in the window, and a few others."""
        return (self._every_pod[row] for row in self._indexed().pods.rows_near(window))

    def count(self, kind: str) -> int:
        """Return the number of objects of a kind at the end."""
        return self._indexed().counts.get(kind, len(self._others.get(kind, ())))

    def find_writer(self, controller: str, namespace: str, name: str) -> str:
        """Return the field manager that made most changes of an object; "" without one."""
        return find_main_writer(self._writes.get((controller, namespace, name), {}))

    def kinds(self) -> tuple[str, ...]:
        """Return the observed kinds."""
        seen = (kind for kind, objects in (("RayCluster", self._clusters), ("Pod", self._pods)) if objects)
        return tuple(sorted({*self._others, *seen}))

    def count_created(self, window: Window) -> int:
        """Return the number of RayClusters created in the window."""
        return sum(cluster.created is not None and cluster.created in window for cluster in self._clusters_near(window))

    def ready_seconds(self, window: Window) -> list[float]:
        """Return the seconds from creation to ready, of RayClusters first ready in the window."""
        return sorted(
            cluster.first_ready - cluster.created
            for cluster in self._clusters_near(window)
            if cluster.created is not None and cluster.first_ready is not None and cluster.first_ready in window
        )

    def find_longest_scale_up_seconds(self, window: Window) -> float | None:
        """Return the longest wait from a request for workers to their Pods, up to the window's end."""
        index = self._indexed()
        spans = (index.scale_ups[row] for row in index.scale_up_index.rows_near(window))
        waits = (min(end, window.end) - start for start, end in spans if start <= window.end and end >= window.start)
        return max(waits, default=None)

    def find_lacking_workers(self, time: float) -> dict[tuple[str, str], LackingWorkers]:
        """Return the RayClusters that lack worker Pods at a time, by namespace and name."""
        clusters = (cluster for cluster in self._clusters_near(Window(time, time)) if cluster.find_unready_since(time))
        return {cluster.name: lacking for cluster in clusters if (lacking := cluster.find_lacking_workers(time))}

    def starts(self, window: Window, log: LogDigest | None = None) -> list[ClusterStart]:
        """Return the start of each new RayCluster that was not ready yet at some time in the window.

        It lasts until the cluster was ready, also after the window, or else until the window's end.
        """
        return [
            self._get_start(cluster, cluster.began, window.end, log)
            for cluster in self._clusters_near(window)
            if cluster.began is not None
            and max(cluster.began, cluster.seen) <= window.end
            and (cluster.ended is None if cluster.first_ready is None else cluster.first_ready >= window.start)
        ]

    def _get_start(self, cluster: ClusterHistory, began: float, now: float, log: LogDigest | None) -> ClusterStart:
        finished, key = self._indexed().finished_starts, (id(cluster), log)
        start = finished.get(key) or make_start(cluster, began, now, log)
        if start.is_ready:
            finished[key] = start
        return start

    def _get_waits(self, time: float, log: LogDigest | None) -> ClusterWaits:
        waits = self._indexed().waits
        if (time, log) not in waits:
            waits[time, log] = ClusterWaits(
                self._clusters_near(Window(time, time)), time, log, self.usual_start_seconds
            )
        return waits[time, log]

    @property
    def usual_start_seconds(self) -> float:
        """The time within which nearly all observed starts finished, and at least a minute."""
        return self._indexed().usual_start_seconds

    def count_stuck(self, time: float, log: LogDigest | None = None) -> int:
        """Return the number of RayClusters that have been in one phase for longer than usual at ``time``."""
        return self._get_waits(time, log).count_stuck()

    def find_unready(self, time: float, log: LogDigest | None = None) -> UnreadyClusters:
        """Return the RayClusters that are not ready at a time and are not seen to get ready later."""
        index = self._indexed()
        return UnreadyClusters(
            total=bisect_right(index.appeared, time) - bisect_right(index.deleted, time),
            groups=self._get_waits(time, log).group_lasting(),
        )

    def _find_whole_unready_spans(self, window: Window) -> Iterator[tuple[tuple[str, str], float, float]]:
        """Yield the `unready_spans` at their full length; one that has not ended has an infinite end."""
        for cluster in self._clusters_near(window):
            for start, end in cluster.unready:
                if window.overlap(start, end) > 0.0:
                    yield cluster.name, start, end

    def unready_spans(self, window: Window) -> list[tuple[tuple[str, str], float, float]]:
        """Return name, start and end of each time that a RayCluster differed from its spec."""
        return [
            (name, max(start, window.start), min(end, window.end))
            for name, start, end in self._find_whole_unready_spans(window)
        ]

    def unready_seconds(self, window: Window) -> float:
        """Return the total time that RayClusters differed from their spec."""
        return sum(end - start for _, start, end in self.unready_spans(window))

    def missing_pod_seconds(self, window: Window) -> float:
        """Return the part of `unready_seconds` in which a RayCluster did not wait for one of its Pods."""
        return max(0.0, self.unready_seconds(window) - sum(self.waiting_for_pods(window).values()))

    def find_longest_missing_pod_seconds(self, window: Window) -> float:
        """Return the longest time that one RayCluster lacked a Pod, with none starting and no refusal stated."""
        longest = 0.0
        for cluster in self._clusters_near(window):
            spans = [(start, min(end, window.end)) for start, end in cluster.unready if window.overlap(start, end)]
            of_pods = [span for pod in cluster.pods for span in pod.list_waits()] if spans else []
            for start, end in spans:
                for gap in _list_gaps(Window(start, end), of_pods):
                    if gap.end > window.start and not cluster.is_refused_between(gap.start, gap.end):
                        longest = max(longest, gap.seconds)
        return longest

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
        return max(accumulate((step for _, step in edges), initial=0))

    def list_created_pods(self, window: Window) -> dict[tuple[str, str], list[float]]:
        """Return the creation times of Pods in the window, by namespace and RayCluster."""
        result: dict[tuple[str, str], list[float]] = {}
        for pod in self._pods_near(window):
            if pod.created is not None and pod.created in window:
                result.setdefault(pod.cluster, []).append(pod.created)
        return result

    def pending_pod_seconds(self, window: Window) -> float:
        """Return the total time that Pods existed and had not been ready yet."""
        return sum(window.overlap(pod.seen, pod.pending_until) for pod in self._pods_near(window))

    def waiting_for_pods(self, window: Window) -> dict[tuple[str, str], float]:
        """Return the time that unready RayClusters had a Pod that was not ready, by cluster.

        During that time the cluster waits for the scheduler, an image, a node or a container, not for the operator.
        """
        waiting: dict[tuple[str, str], float] = {}
        for cluster in self._clusters_near(window):
            spans = [(start, end) for start, end in cluster.unready if window.overlap(start, end) > 0.0]
            of_pods = [span for pod in cluster.pods for span in pod.list_waits()] if spans else []
            for start, end in spans:
                if covered := _sum_covered_seconds(Window(max(start, window.start), min(end, window.end)), of_pods):
                    waiting[cluster.name] = waiting.get(cluster.name, 0.0) + covered
        return waiting


def _sum_covered_seconds(window: Window, spans: list[tuple[float, float]]) -> float:
    """Return the seconds of the window that at least one span covers."""
    return window.seconds - sum(gap.seconds for gap in _list_gaps(window, spans))


def _list_gaps(window: Window, spans: list[tuple[float, float]]) -> Iterator[Window]:
    """Yield the parts of the window that no span covers."""
    reached = window.start
    for start, end in (*sorted(spans), (window.end, window.end)):
        if reached < min(start, window.end):
            yield Window(reached, min(start, window.end))
        reached = max(reached, start, end)
