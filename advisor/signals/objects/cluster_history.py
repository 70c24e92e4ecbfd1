"""One RayCluster over time: when it differed from its spec, by its status and its Pods.

The status alone misleads (ray-project/kuberay, ray-operator/controllers/ray: `calculateStatus` in
raycluster_controller.go, and utils/consistency.go):

- It is written only if state, worker counts, endpoints, head or conditions change. After any other change of the spec,
  such as the autoscaler's clearing of ``workersToDelete``, ``observedGeneration`` stays behind.
- The state "ready" stays when the head fails, and "suspended" stays after the resumption until all Pods are ready.
- ``readyWorkerReplicas`` exists from 1.2 on, and is omitted when it is 0.
"""

import enum
import math
from bisect import bisect_right
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import groupby
from operator import attrgetter, itemgetter
from typing import NamedTuple

from advisor.model.inputs.source_data import ObjectChange
from advisor.signals.objects.pod_history import PodHistory, is_deleting
from advisor.signals.operator_signals import LackingWorkers

_FAILURE_CONDITION = "ReplicaFailure"


class WorkerCount(enum.Enum):
    """What shows how many workers of a RayCluster are ready."""

    STATUS = enum.auto()
    PODS = enum.auto()
    UNKNOWN = enum.auto()


class _Status(NamedTuple):
    time: float
    state: str | None
    desired: int | None
    ready_workers: int
    generation: int
    is_behind: bool  # the status is of an earlier generation


class _PodStep(NamedTuple):
    """A change in the numbers of a RayCluster's Pods."""

    time: float
    is_head: bool
    present: int = 0
    unready: int = 0


@dataclass(slots=True)
class ClusterHistory:
    """One RayCluster: add its changes, then `replay` them with its Pods."""

    name: tuple[str, str]
    seen: float
    has_all_pods: bool  # false if the data begins in mid-watch, and has only the Pods that changed
    created: float | None = None  # None if it was created before the observation
    began: float | None = None  # when its first start began; None if it had been ready before the observation
    ended: float | None = None  # when its deletion began
    deleted: float | None = None
    statuses: list[_Status] = field(default_factory=list)
    wanted_workers: list[tuple[float, int]] = field(default_factory=list)  # each change of the spec's number
    refused: list[tuple[float, float]] = field(default_factory=list)  # while its status says that a Pod is refused
    # These follow from `replay`; a span that has not ended has an infinite end.
    pods: Sequence[PodHistory] = ()
    first_ready: float | None = None
    unready: list[tuple[float, float]] = field(default_factory=list)
    suspended: list[tuple[float, float]] = field(default_factory=list)

    def add(self, change: ObjectChange) -> None:
        """Add its next change."""
        if change.event == "ADDED":
            self.created = self.began = change.t
        elif not self.statuses and change.state != "ready" and change.created_at is not None:
            self.began = min(change.created_at, change.t)
        if change.event == "DELETED":
            self.deleted = change.t
        if self.ended is None and is_deleting(change):
            self.ended = change.t
        if any(statement.about == _FAILURE_CONDITION for statement in change.statements):
            _open(self.refused, change.t)
        else:
            _close(self.refused, change.t)
        generation = change.generation or 0
        is_behind = change.observed is not None and change.observed < generation
        if change.details and (wanted := change.details.workers) is not None:
            if not self.wanted_workers and is_behind:  # a request from before the observation
                written = min(change.details.written_at or change.t, change.t)
                self.wanted_workers += [(written, change.desired or 0), (written, wanted)]
            elif not self.wanted_workers or self.wanted_workers[-1][1] != wanted:
                self.wanted_workers.append((change.t, wanted))
        status = _Status(change.t, change.state, change.desired, change.ready_workers or 0, generation, is_behind)
        if self.ended is None and (not self.statuses or self.statuses[-1][1:] != status[1:]):
            self.statuses.append(status)

    def replay(self, pods: Sequence[PodHistory], worker_count: WorkerCount) -> None:
        """Calculate when it was ready, not ready and suspended."""
        self.pods, self.first_ready, self.unready, self.suspended = pods, None, [], []
        replay, end = _Replay(self, worker_count), math.inf if self.ended is None else self.ended
        steps: list[_PodStep | _Status] = [*(step for pod in pods for step in _list_steps(pod)), *self.statuses]
        for time, simultaneous in groupby(sorted(steps, key=attrgetter("time")), attrgetter("time")):
            if time < end:
                replay.apply(time, simultaneous)
        _close(self.unready, end)
        _close(self.suspended, end)

    def changing_times(self) -> tuple[float, float]:
        """Return the first and the last time at which it was created, became ready, or was not ready or suspended."""
        times = [time for span in (*self.unready, *self.suspended) for time in span]
        times += [time for time in (self.created, self.first_ready) if time is not None]
        return (min(times), max(times)) if times else (math.inf, math.inf)

    def get_desired_workers(self, time: float) -> int:
        """Return the number of workers that its status asked for at a time."""
        known = bisect_right(self.statuses, time, key=attrgetter("time"))
        return (self.statuses[known - 1].desired or 0) if known else 0

    def find_lacking_workers(self, time: float) -> LackingWorkers | None:
        """Return the worker Pods that the operator has yet to create at a time; None if none are known to lack."""
        known = bisect_right(self.wanted_workers, time, key=itemgetter(0))
        if not (known and self.has_all_pods) or self.is_suspended_at(time):
            return None
        wanted = self.wanted_workers[known - 1][1]
        present = sum(not pod.is_head and pod.there_since <= time < pod.left for pod in self.pods)
        return LackingWorkers(wanted - present, wanted) if present < wanted else None

    def list_scale_ups(self) -> Iterator[tuple[float, float]]:
        """Yield when more workers were requested, and when their Pods existed or were no longer wanted."""
        if not self.has_all_pods or len(self.wanted_workers) < 2:
            return
        steps: list[tuple[float, int, int | None]] = [(time, 0, wanted) for time, wanted in self.wanted_workers]
        for pod in self.pods:
            steps += [] if pod.is_head or pod.left <= pod.seen else [(pod.there_since, 1, None), (pod.left, -1, None)]
        present, wanted, requests = 0, math.inf, list[tuple[float, float]]()
        for time, change, stated in sorted(steps, key=itemgetter(0)):
            present += change
            if stated is not None:
                requests += [(time, stated)] if stated > wanted and not self.is_suspended_at(time) else []
                wanted = stated
            yield from ((start, min(time, self.ended or time)) for start, n in requests if not present < n <= wanted)
            requests = [(start, n) for start, n in requests if present < n <= wanted]
        yield from ((start, self.ended or math.inf) for start, _ in requests)

    def find_admission(self, time: float) -> float | None:
        """Return its last resumption up to ``time``; ``time`` if it is suspended then, None if it never was."""
        ends = [min(end, time) for start, end in self.suspended if start <= time]
        if ends:
            return ends[-1]
        return self.seen if self.statuses and self.statuses[0].state == "suspended" else None

    def is_suspended_at(self, time: float) -> bool:
        """Whether it was suspended and had no Pods at a time."""
        return any(start <= time < end for start, end in self.suspended)

    def is_refused_between(self, start: float, end: float) -> bool:
        """Whether its status said, at any time between the two, that the operator failed to create a Pod."""
        return any(since <= end and start < until for since, until in self.refused)

    def get_running_start_seconds(self) -> float | None:
        """Return the time from its creation or admission until it was ready; None unless both were observed."""
        if self.created is None or self.first_ready is None:
            return None
        return self.first_ready - (self.find_admission(self.first_ready) or self.created)

    def is_ready_after(self, time: float) -> bool:
        """Whether the data shows that its wait at ``time`` ends with a ready RayCluster."""
        if self.first_ready is None or self.first_ready > time:
            return self.first_ready is not None
        return any(start <= time < end < (self.ended or math.inf) for start, end in self.unready)

    def find_unready_since(self, time: float) -> float | None:
        """Return when its wait at ``time`` began, which may be before the observation; None if it does not wait."""
        since = next((start for start, end in self.unready if start <= time < end), None)
        if since is None or since > self.seen or self.created is not None:
            return since
        if self.began is not None and self.statuses[0].state != "suspended":
            return min(since, self.began)
        # A Pod whose containers have never run has never been ready.
        starts = (pod.get_start() for pod in self.pods if pod.pending_until > time)
        return min((since, *(start.created for start in starts if start.started is None or self.began is not None)))


def _list_steps(pod: PodHistory) -> Iterator[_PodStep]:
    """Yield the changes that a Pod makes to its RayCluster's Pod counts."""
    if pod.left > pod.seen:
        yield _PodStep(pod.there_since, pod.is_head, present=1)
        for start, end in pod.list_unready_spans():
            yield _PodStep(start, pod.is_head, unready=1)
            yield _PodStep(end, pod.is_head, unready=-1)
        yield _PodStep(pod.left, pod.is_head, present=-1)


def _open(spans: list[tuple[float, float]], time: float) -> None:
    if not spans or spans[-1][1] < math.inf:
        spans.append((max(time, spans[-1][1]) if spans else time, math.inf))


def _close(spans: list[tuple[float, float]], time: float) -> None:
    if spans and spans[-1][1] == math.inf:
        spans[-1] = (spans[-1][0], time)


class _Replay:
    """Goes through the statuses and Pod changes of one RayCluster, and writes its spans."""

    def __init__(self, history: ClusterHistory, worker_count: WorkerCount) -> None:
        self._history = history
        is_unknown = worker_count is WorkerCount.PODS and not history.has_all_pods
        self._worker_count = WorkerCount.UNKNOWN if is_unknown else worker_count
        self._status: _Status | None = None
        self._spec_changed = history.seen
        self._has_new_workers = False  # since the spec changed
        self._heads = self._unready_heads = self._workers = self._unready_workers = 0

    def apply(self, now: float, steps: Iterable[_PodStep | _Status]) -> None:
        """Apply the changes of the next time."""
        for step in steps:
            if isinstance(step, _Status):
                self._apply_status(step)
            elif step.is_head:
                self._heads += step.present
                self._unready_heads += step.unready
            else:
                self._workers += step.present
                self._unready_workers += step.unready
                self._has_new_workers |= step.present > 0 and self._status is not None
        if self._status is not None:
            self._write_spans(self._status, now)

    def _apply_status(self, status: _Status) -> None:
        before, self._status = self._status, status
        if before is not None and status.generation != before.generation:
            self._spec_changed, self._has_new_workers = status.time, False
        if before is not None and before.is_behind and (status.desired or 0) != (before.desired or 0):
            # Only now is it known that the change of the spec asked for something.
            _open(self._history.unready, self._spec_changed)

    def _write_spans(self, status: _Status, now: float) -> None:
        history = self._history
        if status.state == "suspended" and not self._heads + self._workers:
            _close(history.unready, now)
            _open(history.suspended, now)
            return
        if history.suspended and history.suspended[-1][1] == math.inf:
            resumed = self._spec_changed if self._spec_changed > history.suspended[-1][0] else now
            _close(history.suspended, resumed)
            _open(history.unready, resumed)
        if status.is_behind and self._has_new_workers and self._workers > (status.desired or 0):
            _open(history.unready, self._spec_changed)  # a scale-up that no status shows yet
        elif status.state == "ready" and not self._unready_heads and self._has_all_workers(status):
            _close(history.unready, now)
            history.first_ready = now if history.first_ready is None else history.first_ready
        else:
            _open(history.unready, now)

    def _has_all_workers(self, status: _Status) -> bool:
        if self._worker_count is WorkerCount.UNKNOWN:
            return True
        by_pods = self._workers - self._unready_workers
        return (by_pods if self._worker_count is WorkerCount.PODS else status.ready_workers) >= (status.desired or 0)
