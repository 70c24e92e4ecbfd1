"""One Pod over time: its first start, and the times at which it was not ready."""

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Protocol

from msgspec.structs import replace

from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import Statement, StatementSource
from advisor.model.start import PodStart, StartPhase

_ENDED_PHASES = frozenset({"Failed", "Succeeded"})
_OBSTACLES = {
    "SchedulingGated": StartPhase.ADMISSION,
    "ErrImagePull": StartPhase.IMAGE_PULL_FAILURE,
    "ImagePullBackOff": StartPhase.IMAGE_PULL_FAILURE,
    "ErrImageNeverPull": StartPhase.IMAGE_PULL_FAILURE,
    "InvalidImageName": StartPhase.IMAGE_PULL_FAILURE,
    "CreateContainerConfigError": StartPhase.CONTAINER_CREATION,
    "CreateContainerError": StartPhase.CONTAINER_CREATION,
    "RunContainerError": StartPhase.CONTAINER_RESTARTS,
    "CrashLoopBackOff": StartPhase.CONTAINER_RESTARTS,
}
"""By the reason that a Pod's status states (kubernetes/kubernetes, pkg/kubelet: images/types.go, kuberuntime)."""


class PodState(Protocol):
    """What a recorded and a watched Pod have in common."""

    @property
    def phase(self) -> str | None:
        """Pending, Running, Succeeded or Failed."""

    @property
    def statements(self) -> Sequence[Statement]:
        """What is stated about it."""


def is_deleting(change: ObjectChange) -> bool:
    """Whether an object's deletion has begun or is over."""
    return change.event == "DELETED" or change.deletion is not None


def _shows_answer(pod: ObjectChange) -> bool:
    """Whether a scheduler has placed a Pod, or has said why it does not."""
    if pod.pod_start is None or not pod.pod_start.has_status:
        return pod.event != "ADDED"  # without a status, any change can be its binding
    is_stated = any(statement.reason != "SchedulingGated" for statement in pod.statements)
    return is_stated or pod.pod_start.scheduled is not None


def follow_start(known: PodStart | None, stated: PodStart, pod: PodState, now: float) -> PodStart:
    """Return a Pod's first start, from what was known and what its status states now.

    A status has only the latest times, which a restart or the Pod's end overwrites; here each step keeps its first.
    """
    if known is not None and known.ready is not None:
        is_pull_late = stated.has_pull and not known.has_pull
        return replace(known, has_pull=True, sandbox=stated.sandbox or known.sandbox) if is_pull_late else known
    obstacle = _find_obstacle(known, stated, pod)
    if known is None:
        return replace(stated, obstacle=obstacle, obstacle_since=_get_last_step(stated)) if obstacle else stated
    start = replace(
        known,
        scheduled=known.scheduled or stated.scheduled,
        sandbox=min(filter(None, (known.sandbox, stated.sandbox)), default=None),
        init_started=known.init_started or stated.init_started,
        initialized=known.initialized or stated.initialized,
        started=known.started or stated.started,
        # A busy kubelet reports seconds after the time that it states, and the operator cannot act before.
        ready=None if stated.ready is None else max(stated.ready, now),
        has_pull=known.has_pull or stated.has_pull,
    )
    if known.obstacle is StartPhase.ADMISSION and obstacle is not StartPhase.ADMISSION:
        start = replace(start, admitted=min(now, stated.scheduled or now), obstacle=None, obstacle_since=None)
    last_step = _get_last_step(start)
    is_same = obstacle is known.obstacle and (
        obstacle is StartPhase.CONTAINER_RESTARTS or (known.obstacle_since or 0.0) >= last_step
    )
    if obstacle is None or is_same:
        return start
    return replace(start, obstacle=obstacle, obstacle_since=max(now, last_step))


def _find_obstacle(known: PodStart | None, stated: PodStart, pod: PodState) -> StartPhase | None:
    """Return what holds a Pod; where no statements were kept, its times still show a restart."""
    if stated.ready is not None:
        return None
    for statement in pod.statements:
        if statement.source is not StatementSource.EVENT and statement.reason in _OBSTACLES:
            return _OBSTACLES[statement.reason]
    has_failed = any(statement.exit_code is not None for statement in pod.statements)
    # In the phase Running every container has been created, so one that does not run has ended.
    has_ended = pod.phase == "Running" and stated.started is None
    has_restarted = known is not None and known.started not in (None, stated.started)
    return StartPhase.CONTAINER_RESTARTS if has_failed or has_ended or has_restarted else None


def _get_last_step(start: PodStart) -> float:
    times = (start.admitted, start.scheduled, start.sandbox, start.init_started, start.initialized, start.started)
    return max((start.created, *filter(None, times)))


@dataclass(slots=True)
class _Relapse:
    """A period in which a Pod was unready after it had been ready."""

    start: float
    end: float = math.inf
    obstacle: StartPhase | None = None


class PodHistory:
    """One Pod; ``left`` is when it ceased to count for its RayCluster: it ended, or its deletion began.

    Where the data begins in mid-watch, it exists from ``there_since`` on, and its state is known from ``known_since``.
    ``is_answered`` is false while nothing shows that a scheduler has looked at it.
    """

    __slots__ = (
        "_ready_status",
        "_relapses",
        "_running_at",
        "_start",
        "cluster",
        "created",
        "deleted",
        "is_answered",
        "is_head",
        "is_ray_node",
        "known_since",
        "left",
        "ready_at",
        "seen",
        "there_since",
    )

    def __init__(self, first: ObjectChange) -> None:
        self.cluster = (first.namespace, first.cluster or "")
        self.is_head = first.node_type == "head"
        self.is_ray_node = first.node_type in (None, "head", "worker")  # not the Job that cleans up Redis
        self.seen = first.t
        self.there_since = first.t if first.event == "ADDED" else -math.inf
        if first.event in ("MODIFIED", "DELETED") and first.pod_start is not None:
            self.there_since = min(first.pod_start.created, first.t)
        # The first lists of Pods and of RayClusters arrive in any order.
        self.known_since = -math.inf if first.event == "EXISTING" else first.t
        self.created = first.t if first.event == "ADDED" else None
        self.is_answered = False
        self.ready_at: float | None = None
        self.deleted: float | None = None
        self.left = math.inf
        self._running_at: float | None = None
        self._start: PodStart | None = None
        self._ready_status: PodStart | None = None
        self._relapses: tuple[_Relapse, ...] = ()

    def add(self, change: ObjectChange) -> None:
        """Add its next change."""
        if change.event == "DELETED":
            self.deleted = change.t
        if is_deleting(change) or change.phase in _ENDED_PHASES:
            self.left = min(self.left, change.t)
        if change.t >= self.left:
            return
        self.is_answered = self.is_answered or _shows_answer(change)
        if change.phase == "Running" and self._running_at is None:
            self._running_at = change.t
        if change.pod_start is not None:
            self._start = follow_start(self._start, change.pod_start, change, change.t)
        if change.ready:
            self._ready_status = change.pod_start
            if self.ready_at is None:
                self.ready_at = change.t
            elif self._relapses:
                self._relapses[-1].end = min(self._relapses[-1].end, change.t)
        elif self.ready_at is not None:
            self._add_relapse(change)

    def _add_relapse(self, change: ObjectChange) -> None:
        if not self._relapses or self._relapses[-1].end < math.inf:
            self._relapses += (_Relapse(change.t),)
        if change.pod_start is not None:
            relapse = self._relapses[-1]
            relapse.obstacle = _find_obstacle(self._ready_status, change.pod_start, change) or relapse.obstacle

    @property
    def pending_until(self) -> float:
        """When it first became ready or left; infinite if neither happened."""
        return self.left if self.ready_at is None else self.ready_at

    def get_start(self) -> PodStart:
        """Return the times of its first start; the observed times if its status was not recorded."""
        return self._start or PodStart(
            created=self.seen, started=self._running_at, ready=self.ready_at, is_head=self.is_head, has_status=False
        )

    def get_start_at(self, time: float) -> PodStart:
        """Return its start; if it was unready again at ``time``, a start that begins with that relapse."""
        start = self.get_start()
        for relapse in self._relapses:
            if relapse.start <= time < relapse.end:
                return replace(
                    start,
                    created=relapse.start,
                    started=start.started or relapse.start,
                    ready=None,
                    obstacle=relapse.obstacle,
                    obstacle_since=None,
                )
        return start

    def list_waits(self) -> Iterator[tuple[float, float]]:
        """Yield the times at which its RayCluster may have waited for it, also before its state is known."""
        if self.there_since < self.known_since:
            yield self.there_since, min(self.known_since, self.get_start().ready or math.inf)
        yield from self.list_unready_spans()

    def list_unready_spans(self) -> Iterator[tuple[float, float]]:
        """Yield start and end of each time that it was not ready."""
        if self.pending_until > self.seen:
            yield self.known_since, self.pending_until
        for relapse in self._relapses:
            yield relapse.start, min(relapse.end, self.left)
