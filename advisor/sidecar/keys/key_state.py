"""The embedded operator's reconcile, and the state that it keeps for each key.

A reconcile reads the cached objects and what KubeRay's log said of the key, so changes may be merged or repeated. Times
are Unix seconds, passed as arguments.
"""

import math
import threading
from collections import Counter, defaultdict, deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from statistics import fmean
from typing import Final, Protocol

from advisor.model.inputs.source_data import LogRecord, Subject
from advisor.model.start import PodStart, StartPhase
from advisor.sidecar.keys.cluster_starts import StartProgress, count_ready_workers
from advisor.sidecar.keys.generation_lag import GenerationLag
from advisor.sidecar.keys.pod_expectations import BlockReason, PodExpectations
from advisor.sidecar.keys.ready_times import ReadyTime
from advisor.sidecar.runtime.metrics import HistogramSnapshot
from advisor.sidecar.views import Reconcile
from advisor.signals.objects.start_phases import is_quota_refusal
from advisor.simulator.queueing.metrics import DurationHistogram
from advisor.simulator.queueing.types import to_ns
from advisor.sources.kubernetes.kinds import ObservedObject

NOTED_SUBJECTS: Final = frozenset({Subject.POD_CREATED, Subject.EXPECTATION, Subject.ERROR})
"""Log records that `KeyState.add_record` takes."""
_CLUSTER: Final = "raycluster"
START_BOUNDS_NS: Final = tuple(to_ns(seconds) for seconds in (5, 30, 120, 600))
_START_REQUEUE_SECONDS: Final = 10.0
"""An image pull or a quota's refusal changes the phase without a change of an object."""
_LONGEST_START_REQUEUE_SECONDS: Final = 120.0
_START_REQUEUE_SHARE: Final = 0.1
"""Share of its age after which a start is due again, so that thousands of stuck ones cost little."""
_SHORTEST_LAG_SECONDS: Final = 5.0
_READY_WINDOW_SECONDS: Final = 600.0
_MAX_READY_TIMES: Final = 2000


class ObjectCache(Protocol):
    """The objects that a reconcile reads."""

    def get(self, controller: str, key: str) -> ObservedObject | None:
        """Return the object of a controller's key, None if it is deleted."""
        ...

    def list_pods(self, key: str) -> Sequence[ObservedObject]:
        """Return the Pods with the label of a RayCluster."""
        ...

    def list_clusters(self, key: str) -> Sequence[ObservedObject]:
        """Return the RayClusters of the RayJob or RayService with a key."""
        ...

    def get_start(self, pod: ObservedObject) -> PodStart | None:
        """Return the times of a Pod's start."""
        ...


@dataclass(frozen=True, slots=True, kw_only=True)
class KeyStateView:
    """The state of all keys, without what the available sources cannot show.

    Attributes:
        lag_seconds: age of the oldest unhandled spec, by controller.
        ready_seconds_per_pod: mean over the keys that became ready in the last ten minutes, by controller.
        start_seconds: the phases of the starts that ended.
        starting: number of starts under way, by present phase.
        untracked: how often there was no room for a key.
    """

    blocked_keys: dict[BlockReason, int] = field(default_factory=dict)
    lag_seconds: dict[str, float] = field(default_factory=dict)
    ready_seconds_per_pod: dict[str, float] = field(default_factory=dict)
    start_seconds: dict[StartPhase, HistogramSnapshot] = field(default_factory=dict)
    starting: dict[StartPhase, int] = field(default_factory=dict)
    untracked: int = 0


@dataclass(slots=True)
class _Key:
    """All that is known of one key; ``seen`` is its object at the last reconcile."""

    seen: ObservedObject | None = None
    lag: GenerationLag = field(default_factory=GenerationLag)
    ready: ReadyTime = field(default_factory=ReadyTime)
    expectations: PodExpectations = field(default_factory=PodExpectations)
    start: StartProgress | None = field(default_factory=StartProgress)


class KeyState:
    """Thread-safe state of every RayCluster, RayJob and RayService.

    Args:
        since: starts of RayClusters that were created earlier are not counted.

    Attributes:
        enqueue: asks for a reconcile of a controller's key; set by the operator that runs the reconciles.
    """

    def __init__(self, since: float = 0.0, max_keys_per_controller: int = 20_000) -> None:
        self.enqueue: Callable[[str, str], None] = lambda _controller, _key: None
        self._since = since
        self._max_keys = max_keys_per_controller
        self._lock = threading.Lock()
        self._keys: defaultdict[str, dict[str, _Key]] = defaultdict(dict)
        self._watched_since: dict[str, float] = {}
        self._has_log = False
        self._ready_times: deque[tuple[float, str, float]] = deque(maxlen=_MAX_READY_TIMES)
        self._starts = defaultdict[StartPhase, DurationHistogram](lambda: DurationHistogram(START_BOUNDS_NS))
        self._untracked = 0

    def reconcile(self, now: float, controller: str, key: str, cache: ObjectCache) -> float | None:
        """Work out the state of a key; return the seconds until it is due again, if ever."""
        current = cache.get(controller, key)
        with self._lock:
            self._watched_since.setdefault(controller, now)
            if current is None or current.deleting_since is not None:
                self._keys[controller].pop(key, None)
                return None
            state = self._track(controller, key)
            if state is None:
                return None
            if state.seen is not None and state.seen.uid != current.uid:
                state = self._keys[controller][key] = _Key()
            state.lag.reconcile(now, state.seen, current)
            if controller == _CLUSTER:
                pods = [pod for pod in cache.list_pods(key) if not _is_foreign(pod)]
                current = count_ready_workers(current, pods)
                due = min(state.expectations.reconcile(now, pods), self._follow_start(now, state, current, pods, cache))
                seconds_per_pod = state.ready.reconcile_cluster(now, state.seen, current)
            else:
                due = math.inf
                seconds_per_pod = state.ready.reconcile_owner(now, state.seen, current, cache.list_clusters)
            if seconds_per_pod is not None:
                self._ready_times.append((now, controller, seconds_per_pod))
            state.seen = current
        return None if due == math.inf else due - now

    def add_record(self, record: LogRecord) -> None:
        """Note a created Pod, a skipped group or a quota's refusal for the next reconcile."""
        key, time = f"{record.namespace}/{record.name}", record.time
        with self._lock:
            self._has_log = True
            is_watched = time >= self._watched_since.get(_CLUSTER, math.inf)
            if record.controller != _CLUSTER or not (is_watched or record.subject is Subject.EXPECTATION):
                return
            if (state := self._track(_CLUSTER, key)) is None:
                return
            if record.subject is Subject.EXPECTATION:
                state.expectations.add_skipped_group(time, record.detail)
            elif record.subject is Subject.POD_CREATED:
                state.expectations.add_created_pod(time)
            elif state.start is not None and is_quota_refusal(record):
                state.start.refused = (state.start.refused[0] if state.start.refused else time, time)
        if is_watched:
            self.enqueue(_CLUSTER, key)

    def add_reconcile(self, reconcile: Reconcile) -> None:
        """Note an ended reconcile of KubeRay, which handled all changes before its start."""
        with self._lock:
            self._has_log |= reconcile.controller == _CLUSTER
            state = self._keys.get(reconcile.controller, {}).get(reconcile.key)
            if state is None:
                return
            was_awaited = state.lag.since is not None or state.expectations.has_creates
            state.lag.handled = reconcile.began
            if state.start is not None:
                was_awaited |= state.start.is_untouched or state.start.ready_at is not None
                state.start.add_reconcile(reconcile.began)
            if not reconcile.failed:
                state.expectations.add_success(reconcile.began)
        if was_awaited:
            self.enqueue(reconcile.controller, reconcile.key)

    def forget_creates(self, key: str | None = None) -> None:
        """Stop waiting for the created Pods of one RayCluster, or of all: the watch may have missed them."""
        with self._lock:
            clusters = self._keys[_CLUSTER]
            for name in clusters.keys() if key is None else clusters.keys() & {key}:
                clusters[name].expectations.forget_creates()

    def view(self, now: float) -> KeyStateView:
        """Return the state at a time."""
        with self._lock:
            self._drop_unseen(now)
            clusters = self._keys[_CLUSTER].values()
            is_watched = _CLUSTER in self._watched_since
            blocked = Counter(
                cluster.expectations.get_reason(now) for cluster in clusters if cluster.seen or not is_watched
            )
            phases = Counter(cluster.start.phase for cluster in clusters if cluster.start is not None)
            is_known = {
                BlockReason.STUCK_TERMINATING: is_watched,
                BlockReason.CREATE_NOT_SEEN: is_watched and self._has_log,
                BlockReason.NOT_SATISFIED: self._has_log,
            }
            return KeyStateView(
                blocked_keys={reason: blocked[reason] for reason in BlockReason if is_known[reason]},
                lag_seconds={controller: self._find_lag_seconds(now, controller) for controller in self._watched_since},
                ready_seconds_per_pod=self._average_ready_times(now),
                start_seconds={phase: HistogramSnapshot.from_histogram(start) for phase, start in self._starts.items()},
                starting={phase: phases[phase] for phase in StartPhase if is_watched},
                untracked=self._untracked,
            )

    def _track(self, controller: str, key: str) -> _Key | None:
        """Return the state of a key, None if there is no room for it."""
        keys = self._keys[controller]
        if key not in keys:
            if len(keys) >= self._max_keys:
                self._untracked += 1
                return None
            keys[key] = _Key()
        return keys[key]

    def _follow_start(
        self, now: float, state: _Key, current: ObservedObject, pods: Sequence[ObservedObject], cache: ObjectCache
    ) -> float:
        """Update a RayCluster's first start; return when it is due again."""
        if state.start is None:
            return math.inf
        starts = [(pod, start) for pod in pods if pod.deleting_since is None and (start := cache.get_start(pod))]
        phases = state.start.reconcile(now, current, starts)
        if phases is None and state.start.is_untouched:  # a backlog costs nothing while it waits
            return math.inf
        if phases is None:
            by_age = 0.0 if state.start.ready_at else _START_REQUEUE_SHARE * (now - (current.created or now))
            return now + min(_LONGEST_START_REQUEUE_SECONDS, max(_START_REQUEUE_SECONDS, by_age))
        state.start = None
        if current.created is not None and current.created >= self._since:
            for phase, seconds in phases.items():
                self._starts[phase].observe(to_ns(seconds))
        return math.inf

    def _drop_unseen(self, now: float) -> None:
        """Drop unblocked keys that are known only from the log: without watches no deletion removes them."""
        clusters = self._keys[_CLUSTER]
        for key in [key for key, cluster in clusters.items() if cluster.seen is None]:
            if not clusters[key].expectations.has_skipped_groups(now):
                del clusters[key]

    def _find_lag_seconds(self, now: float, controller: str) -> float:
        lags = (now - key.lag.since for key in self._keys[controller].values() if key.lag.since is not None)
        return max((seconds for seconds in lags if seconds >= _SHORTEST_LAG_SECONDS), default=0.0)

    def _average_ready_times(self, now: float) -> dict[str, float]:
        by_controller = defaultdict[str, list[float]](list)
        for time, controller, seconds in self._ready_times:
            if time >= now - _READY_WINDOW_SECONDS:
                by_controller[controller].append(seconds)
        return {controller: fmean(seconds) for controller, seconds in by_controller.items()}


def _is_foreign(pod: ObservedObject) -> bool:
    """Whether something other than a RayCluster controls the Pod, such as a Job."""
    return any(owner.controller and owner.kind != "RayCluster" for owner in pod.owners)
