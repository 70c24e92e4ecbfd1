"""Load on the operator: signals, and a trace that the simulator can repeat."""

from array import array
from collections.abc import Sequence
from dataclasses import dataclass, field
from itertools import pairwise
from statistics import fmean, median, quantiles

from advisor.model.inputs.demand_trace import ClusterTrace, DemandTrace, PodTimes
from advisor.model.inputs.source_data import ObjectChange, Series, SeriesStore
from advisor.model.signal import Quality, Signal, Unit, Window, unit_of
from advisor.model.signals import DemandSignals
from advisor.model.start import ClusterStart, StartPhase
from advisor.signals.objects.log_signals import LogDigest
from advisor.signals.objects.object_timeline import ObjectTimeline
from advisor.signals.samples.curves import Gauge
from advisor.signals.samples.instances import Instances
from advisor.signals.samples.series_names import OBJECT_SERIES, PROVISIONED
from advisor.signals.samples.signal_factory import SignalFactory

_TIMELINE = "object timeline"
_NO_TIMELINE = "no object timeline in the input"
_FROM_TIMELINE = (
    "clusters_created",
    "ready_seconds_mean",
    "ready_seconds_p95",
    "pods_created",
    "peak_pods_created_per_second",
    "sustained_pods_per_second",
    "largest_fanout_pods",
    "pending_pod_seconds",
    "missing_pod_cluster_seconds",
    "missing_pod_seconds_max",
    "drain_seconds",
    "stuck_clusters",
)
"""Signals that need object changes."""
_TOTALS = ("clusters_created", "pods_created", "drain_seconds")
"""Those of them that need every change of their window."""
_POD_WAITS = ("missing_pod_cluster_seconds", "missing_pod_seconds_max", "pending_pod_seconds")
"""Those that a late watch inflates: Pods seem to be missing or pending while the operator is idle again."""
_BLIND = "the watcher's watches were stale or behind in this time"
_DROPPED = "the watcher has dropped object changes of this time"
_RATE_SECONDS = 1.0
_MIN_SUSTAINED_PODS = 20
_SUSTAINED_SECONDS = 5.0
_SUSTAINED_FROM, _SUSTAINED_TO = 0.2, 0.9


class DemandSeries:
    """Object timeline and ``kuberay_*`` counts."""

    def __init__(
        self,
        store: SeriesStore,
        timeline: ObjectTimeline,
        instances: Instances,
        log: LogDigest | None = None,
        unwatched: tuple[tuple[float, float], ...] = (),
    ) -> None:
        self._unwatched = unwatched
        self._log = log
        self._origin = store.origin
        self._timeline = timeline
        self._signals: dict[Window, DemandSignals] = {}
        self._info = {kind: instances.count_objects(store.get(name)) for kind, name in OBJECT_SERIES.items()}
        self._unprovisioned = instances.count_objects(map(_select_unprovisioned, store.get(PROVISIONED)))

    @property
    def object_counts(self) -> tuple[Gauge, ...]:
        """The number of Ray objects over time, for each kind."""
        return tuple(self._info.values())

    def starts(self, window: Window) -> list[ClusterStart]:
        """Return the starts of the RayClusters created in a window."""
        return self._timeline.starts(window, self._log)

    def count_created_pods(self, window: Window) -> float | None:
        """Return the Pods that were created in a window; None unless all of its object changes were seen in time."""
        is_unwatched = any(window.overlap(*span) > 0.0 for span in self._unwatched)
        if not self._timeline.changes or window.start < self._timeline.complete_since or is_unwatched:
            return None
        return sum(map(len, self._timeline.list_created_pods(window).values()))

    def signals(self, window: Window) -> DemandSignals:
        """Return all demand signals of one window."""
        if window not in self._signals:
            self._signals[window] = self._compute(window)
        return self._signals[window]

    def _compute(self, window: Window) -> DemandSignals:
        counts = SignalFactory(window, self._origin)
        if self._timeline.changes:
            make = SignalFactory(window, _TIMELINE)
            signals = {**self._read_creations(make), **self._read_unready(make)}
            if window.start < self._timeline.complete_since:
                signals |= {name: make.make(None, unit_of(name), "", reason=_DROPPED) for name in _TOTALS}
            if any(window.overlap(*span) > 0.0 for span in self._unwatched):
                signals |= {name: make.make(None, unit_of(name), "", reason=_BLIND) for name in _POD_WAITS}
        else:
            make, mean = counts, self._unprovisioned.mean(window)
            text = f'{PROVISIONED}{{condition="false"}}'
            signals = {
                **{name: make.make(None, unit_of(name), "", reason=_NO_TIMELINE) for name in _FROM_TIMELINE},
                **make.make_all(
                    Quality.ESTIMATED,
                    unready_cluster_seconds=(None if mean is None else mean * window.seconds, f"integral of {text}"),
                ),
                **make.make_all(unready_clusters_peak=(self._unprovisioned.peak(window), f"max of {text}")),
            }
        # Figures that only a facts file can contain.
        for name in ("resync_seconds", "items_in_burst", "api_calls_per_item"):
            signals[name] = make.missing(unit_of(name))
        if (wait := self._timeline.find_longest_scale_up_seconds(window)) is not None:
            text = "longest time from a request for more workers until their Pods existed"
            signals["scale_up_wait_seconds_max"] = make.make(wait, Unit.SECONDS, text)
        finished = [start for start in self.starts(window) if start.is_ready]
        return DemandSignals(
            objects=self._objects(counts),
            start_seconds=_average_phases(finished, make),
            slow_starts=tuple(start for start in finished if start.slow_phase is not None),
            unready=self._timeline.find_unready(window.end, self._log),
            **signals,
        )

    def _objects(self, make: SignalFactory) -> dict[str, Signal]:
        objects = {}
        for kind, gauge in self._info.items():
            last = gauge.last(make.window)
            if last is not None:
                objects[kind.lower()] = make.make(last, Unit.COUNT, f"number of {OBJECT_SERIES[kind]} series")
        from_timeline = SignalFactory(make.window, _TIMELINE)
        for kind in self._timeline.kinds():
            count = float(self._timeline.count(kind))
            objects.setdefault(kind.lower(), from_timeline.make(count, Unit.COUNT, f"{kind} objects at the end"))
        return objects

    def _read_creations(self, make: SignalFactory) -> dict[str, Signal]:
        """Return the signals of created clusters and Pods."""
        timeline, window = self._timeline, make.window
        ready = timeline.ready_seconds(window)
        pods = timeline.list_created_pods(window)
        times = sorted(time for group in pods.values() for time in group)
        no_ready, text = "no RayCluster became ready in the window", "creation to ready of RayClusters"
        p95 = ready[min(len(ready) - 1, int(0.95 * len(ready)))] if ready else None
        return {
            "ready_seconds_mean": make.mean(
                sum(ready), float(len(ready)), f"{text}, mean", reason="" if ready else no_ready
            ),
            "ready_seconds_p95": make.make(p95, Unit.SECONDS, f"{text}, 0.95 quantile", reason=no_ready),
            "drain_seconds": make.make(
                timeline.drain_seconds(window),
                Unit.SECONDS,
                "first creation or change of a RayCluster until the last one was ready",
                reason="no RayCluster was created or changed, or one is not ready yet",
            ),
            "sustained_pods_per_second": make.make(
                _sustained_rate(times),
                Unit.PER_SECOND,
                "rate of Pod creations from the first fifth to the last tenth of them",
                quality=Quality.ESTIMATED,
                reason=f"fewer than {_MIN_SUSTAINED_PODS} Pods, or all within {_SUSTAINED_SECONDS:.0f} s",
            ),
            **make.make_all(
                clusters_created=(float(timeline.count_created(window)), "RayClusters created"),
                pods_created=(float(len(times)), "Pods created"),
                peak_pods_created_per_second=(_peak_rate(times), "most Pods created within a second"),
                largest_fanout_pods=(
                    float(max((len(group) for group in pods.values()), default=0)),
                    "most Pods created for one RayCluster",
                ),
            ),
        }

    def _read_unready(self, make: SignalFactory) -> dict[str, Signal]:
        """Return the signals of clusters that differ from their spec, and of pending Pods."""
        timeline, window = self._timeline, make.window
        text = "time of RayClusters that differ from their spec"
        return make.make_all(
            unready_cluster_seconds=(timeline.unready_seconds(window), text),
            unready_clusters_peak=(float(timeline.unready_peak(window)), "most RayClusters not ready at the same time"),
            pending_pod_seconds=(timeline.pending_pod_seconds(window), "time of Pods that existed and were not ready"),
            missing_pod_cluster_seconds=(timeline.missing_pod_seconds(window), f"{text} without a pending Pod"),
            missing_pod_seconds_max=(
                timeline.find_longest_missing_pod_seconds(window),
                "longest time that one RayCluster lacked a Pod without a stated failure",
            ),
            stuck_clusters=(
                float(timeline.count_stuck(window.end, self._log)),
                "RayClusters at the end that have been in one phase of their start for longer than usual",
            ),
        )


def _average_phases(starts: Sequence[ClusterStart], make: SignalFactory) -> dict[str, Signal]:
    """Return the mean seconds of each phase of the starts, without phases that never occurred."""
    sums = {phase: sum(start.phases.get(phase, 0.0) for start in starts) for phase in StartPhase}
    origin = f"mean of {len(starts)} new RayClusters that got ready, on the path to the last Pod"
    return {
        phase.value: make.make(seconds / len(starts), Unit.SECONDS, origin)
        for phase, seconds in sums.items()
        if seconds
    }


def _select_unprovisioned(series: Series) -> Series:
    """Return the series if it counts objects without the condition, else one of zeros."""
    if series.labels.get("condition") == "false":
        return series
    return Series(series.name, series.labels, series.times, array("d", bytes(8 * len(series))))


def _peak_rate(times: list[float]) -> float:
    """Return the largest number of events within one second."""
    best = first = 0
    for last, time in enumerate(times):
        while time - times[first] > _RATE_SECONDS:
            first += 1
        best = max(best, last - first + 1)
    return best / _RATE_SECONDS


def _sustained_rate(times: list[float]) -> float | None:
    """Return the rate in the middle of a long series of events, without initial burst and tail."""
    if len(times) < _MIN_SUSTAINED_PODS or times[-1] - times[0] < _SUSTAINED_SECONDS:
        return None
    first, last = int(_SUSTAINED_FROM * len(times)), int(_SUSTAINED_TO * len(times))
    seconds = times[last] - times[first]
    return (last - first) / seconds if seconds > 0 else None


# After a longer pause the next Pod of a cluster belongs to another reconcile.
_LONGEST_INTERVAL_SECONDS = 30.0
_QUANTILES = 16


@dataclass(slots=True)
class _Cluster:
    created: float | None
    seen: float
    first_workers: int | None = None
    workers: int | None = None
    ready: float | None = None
    deleted: float | None = None
    scaled: list[tuple[float, int]] = field(default_factory=list)
    settled: list[float] = field(default_factory=list)
    generation: int | None = None
    spec_changed: float | None = None
    last_pod: float | None = None  # creation of its latest Pod
    status_seconds: float | None = None  # from `last_pod` to its next change
    ready_workers: set[str] = field(default_factory=set)  # by its Pods, for releases without readyWorkerReplicas


@dataclass(slots=True)
class _Pod:
    cluster: tuple[str, str]
    created: float | None
    seen: float
    bound: float | None = None
    ready: float | None = None


class TraceBuilder:
    """Builds load traces: add object changes in order of time, then read windows."""

    def __init__(self) -> None:
        self._clusters: dict[tuple[str, str], _Cluster] = {}
        self._gone: list[tuple[tuple[str, str], _Cluster]] = []
        self._pods: dict[tuple[str, str], _Pod] = {}
        self._others: dict[str, list[tuple[float, str]]] = {"RayJob": [], "RayService": []}

    def add(self, change: ObjectChange) -> None:
        """Add one change."""
        name = (change.namespace, change.name)
        if change.kind == "RayCluster":
            self._add_cluster(name, change)
        elif change.kind == "Pod":
            self._add_pod(name, change)
        elif change.event == "ADDED" and change.kind in self._others:
            self._others[change.kind].append((change.t, "/".join(name)))

    def trace(self, window: Window) -> DemandTrace:
        """Return the load of one window; earlier objects count as existing."""
        owners = {key for group in self._others.values() for _, key in group}
        clusters = [
            _make_trace(name, cluster, window, owners)
            for name, cluster in (*self._gone, *self._clusters.items())
            if cluster.seen <= window.end and (cluster.deleted is None or cluster.deleted >= window.start)
        ]
        clusters.sort(
            key=lambda cluster: (-1.0 if cluster.created_seconds is None else cluster.created_seconds, cluster.key)
        )
        jobs, services = (
            tuple((time - window.start, key) for time, key in self._others[kind] if time in window)
            for kind in ("RayJob", "RayService")
        )
        return DemandTrace(
            start=window.start,
            seconds=window.seconds,
            clusters=tuple(clusters),
            pods=self._pod_start(window),
            jobs=jobs,
            services=services,
        )

    def first_demand(self, window: Window) -> float | None:
        """Return the Unix time of the first object created or scaled in a window; None without any."""
        clusters = [
            time
            for cluster in (*(gone for _, gone in self._gone), *self._clusters.values())
            for time in (cluster.created, *(scaled for scaled, _ in cluster.scaled))
            if time is not None
        ]
        others = [time for group in self._others.values() for time, _ in group]
        return min((time for time in (*clusters, *others) if time in window), default=None)

    def _add_cluster(self, name: tuple[str, str], change: ObjectChange) -> None:
        cluster = self._clusters.get(name)
        if cluster is None or change.event == "ADDED":
            if cluster is not None:
                self._gone.append((name, cluster))
            created = change.t if change.event == "ADDED" else None
            cluster = self._clusters[name] = _Cluster(created=created, seen=change.t)
        if change.event == "DELETED":
            cluster.deleted = change.t
            self._gone.append((name, self._clusters.pop(name)))
            return
        if cluster.last_pod is not None and cluster.status_seconds is None:
            cluster.status_seconds = change.t - cluster.last_pod
        if change.generation is not None and cluster.generation not in (None, change.generation):
            cluster.spec_changed = change.t
        cluster.generation = change.generation
        if change.desired is not None and change.desired != cluster.workers:
            if cluster.workers is None:
                cluster.first_workers = change.desired
            else:
                # The status shows the new size only after the operator has acted on it.
                cluster.scaled.append((cluster.spec_changed or change.t, change.desired))
            cluster.workers = change.desired
        ready_workers = len(cluster.ready_workers) if change.ready_workers is None else change.ready_workers
        is_whole = change.state == "ready" and ready_workers >= (change.desired or 0)
        is_current = (change.observed or 0) >= (change.generation or 0)
        if is_whole and is_current and cluster.spec_changed is not None:
            cluster.settled.append(change.t)
            cluster.spec_changed = None
        if is_whole and cluster.ready is None:
            cluster.ready = change.t

    def _add_pod(self, name: tuple[str, str], change: ObjectChange) -> None:
        pod = self._pods.get(name)
        if pod is None or change.event == "ADDED":
            created = change.t if change.event == "ADDED" else None
            cluster = (change.namespace, change.cluster or "")
            pod = self._pods[name] = _Pod(cluster=cluster, created=created, seen=change.t)
            if owner := self._clusters.get(cluster):
                owner.last_pod, owner.status_seconds = created, None
        elif change.event == "MODIFIED" and pod.bound is None:
            pod.bound = change.t
        if change.ready and pod.ready is None:
            pod.ready = change.t
        if change.node_type == "worker" and (owner := self._clusters.get(pod.cluster)):
            if change.ready and change.event != "DELETED":
                owner.ready_workers.add(change.name)
            else:
                owner.ready_workers.discard(change.name)

    def measure_status_seconds(self, window: Window) -> float | None:
        """Return the median time from a RayCluster's last new Pod to its next change; None without any."""
        statuses = [
            cluster.status_seconds
            for _, cluster in (*self._gone, *self._clusters.items())
            if cluster.status_seconds is not None and cluster.last_pod is not None and cluster.last_pod in window
        ]
        return median(statuses) if statuses else None

    def _pod_start(self, window: Window) -> PodTimes:
        pods = [pod for pod in self._pods.values() if pod.created is not None and pod.created in window]
        pods.sort(key=lambda pod: pod.created or 0.0)
        bound = [pod.bound - pod.created for pod in pods if pod.bound is not None and pod.created is not None]
        running = [pod.ready - pod.bound for pod in pods if pod.ready is not None and pod.bound is not None]
        by_cluster: dict[tuple[str, str], list[float]] = {}
        for pod in pods:
            by_cluster.setdefault(pod.cluster, []).append(pod.created or 0.0)
        intervals = [
            later - earlier
            for times in by_cluster.values()
            for earlier, later in pairwise(times)
            if later - earlier <= _LONGEST_INTERVAL_SECONDS
        ]
        return PodTimes(
            pods=len(pods),
            bound_seconds_mean=fmean(bound) if bound else None,
            running_seconds_mean=fmean(running) if running else None,
            pending_ratio=sum(pod.ready is None for pod in pods) / len(pods) if pods else 0.0,
            interval_seconds=median(intervals) if intervals else None,
            interval_quantiles=_quantiles(intervals),
            running_quantiles=_quantiles(running),
            created=tuple(("/".join(pod.cluster), pod.created - window.start) for pod in pods if pod.created),
            started=tuple(
                (pod.created - window.start, pod.bound - window.start, pod.ready - window.start)
                for pod in pods
                if pod.created and pod.bound and pod.ready
            ),
            status_seconds=self.measure_status_seconds(window),
        )


def _quantiles(values: list[float]) -> tuple[float, ...]:
    """Return evenly spaced quantiles without minimum and maximum, which depend on chance."""
    if len(values) < 2 * _QUANTILES:
        return ()
    return tuple(quantiles(values, n=_QUANTILES + 1, method="inclusive"))


def _make_trace(name: tuple[str, str], cluster: _Cluster, window: Window, owners: set[str]) -> ClusterTrace:
    key = "/".join(name)
    created = cluster.created if cluster.created is not None and cluster.created >= window.start else None
    return ClusterTrace(
        key=key,
        created_seconds=None if created is None else created - window.start,
        workers=next((count for time, count in reversed(cluster.scaled) if time < window.start), cluster.first_workers),
        ready_seconds=_since(cluster.ready, window),
        scaled=tuple((time - window.start, workers) for time, workers in cluster.scaled if time in window),
        settled_seconds=tuple(time - window.start for time in cluster.settled if time in window),
        deleted_seconds=_since(cluster.deleted, window),
        # KubeRay names a cluster after its owner, with one or two suffixes.
        is_owned=any(key.rsplit("-", suffixes)[0] in owners for suffixes in (1, 2)),
    )


def _since(time: float | None, window: Window) -> float | None:
    return time - window.start if time is not None and time in window else None
