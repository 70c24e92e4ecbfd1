"""Follows each request through the changes of Ray objects and Pods, and notes when it is the operator's turn.

The steps are those of KubeRay's controllers (ray-project/kuberay, ray-operator/controllers/ray):

1. A RayJob or RayService gets its RayCluster, and that gets its Pods. This is the operator's turn.
2. The Pods start. This is the turn of the scheduler, the kubelet and Ray.
3. The RayCluster's status becomes ready, and a RayJob leaves Initializing. This is the operator's turn again.

A request never goes back a step: Pods that fail and are replaced are their owner's problem. It is nobody's turn while
an object is suspended, or refused for a reason that its owner must fix. Where the data lacks a step, the request is
dropped, not estimated.
"""

import enum
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Final

from advisor.model.incident import Request, RequestKind
from advisor.model.inputs.source_data import ObjectChange, RayDetails
from advisor.model.reason import RAY_KINDS, StatementSource
from advisor.signals.objects.pod_history import is_deleting

_Name = tuple[str, str]
"""Namespace and name."""

_OWN_FINALIZERS: Final = ("ray.io/rayjob-finalizer", "ray.io/rayservice-finalizer")
"""The finalizer of a fault-tolerant RayCluster is not among them: it waits for the Job that cleans up Redis."""
_STARTING_JOB_STATES: Final = (None, "", "Initializing", "Suspended")


class _Step(enum.Enum):
    CREATION = enum.auto()
    POD_START = enum.auto()
    STATUS = enum.auto()


@dataclass(slots=True, eq=False)
class _Open:
    """A request that is not finished."""

    kind: RequestKind
    subject: str
    step: _Step = _Step.CREATION
    pod_count: int = 0
    owed_pods: int = 0  # of a scale-up
    turns: tuple[tuple[float, float], ...] = ()
    waiting_since: float | None = None
    is_refused: bool = False  # the RayJob or RayService itself
    is_paused: bool = False  # likewise
    cluster: _Name | None = None  # of a RayJob or RayService

    def set_turn(self, now: float, *, is_operators: bool) -> None:
        """Begin or end a turn of the operator."""
        if is_operators and self.waiting_since is None:
            self.waiting_since = now
        elif not is_operators and self.waiting_since is not None:
            self.turns += ((self.waiting_since, max(now, self.waiting_since)),)
            self.waiting_since = None

    def forgive(self) -> None:
        """Drop the present turn, which has turned out not to be the operator's."""
        self.waiting_since = None

    def freeze(self) -> Request:
        """Return it as a value."""
        return Request(
            kind=self.kind,
            subject=self.subject,
            pod_count=self.pod_count,
            turns=self.turns,
            waiting_since=self.waiting_since,
        )


@dataclass(slots=True)
class _Cluster:
    """A RayCluster and its Pods, which may be seen first: each kind has a watch of its own."""

    exists: bool = False
    wanted_pods: int = 0
    is_size_known: bool = True  # otherwise it wants at least its head
    is_ready: bool = False
    is_refused: bool = False
    pods: dict[str, bool] = field(default_factory=dict)  # whether each one is ready
    start: _Open | None = None  # its own first start, or that of its RayJob or RayService
    scale_ups: tuple[_Open, ...] = ()


class RequestTracker:
    """Add object changes in order of time; its memory grows only with the objects that exist.

    ``is_refused`` says whether a Ray object states a refusal that its owner must fix.
    """

    def __init__(self, is_refused: Callable[[ObjectChange], bool]) -> None:
        self._is_refused = is_refused
        self._clusters: dict[_Name, _Cluster] = {}
        self._owners: dict[str, _Open] = {}  # starts of RayJobs and RayServices, by subject
        self._deletions: dict[str, _Open] = {}
        self._open: dict[_Open, None] = {}
        self._finished: list[Request] = []
        self.follows_all_kinds = True
        """Whether the data has what it takes to follow each of its Ray objects."""
        self.has_seen_pods = False
        """Whether Pods are watched; otherwise every start would seem to wait for them."""

    def add(self, change: ObjectChange) -> list[Request]:
        """Add one change, and return the requests that it finishes."""
        if change.kind == "Pod":
            self._add_pod(change)
        elif change.kind in RAY_KINDS and not change.details:
            self._add_without_details(change)
        elif change.kind in RAY_KINDS and change.details and not change.details.other_manager:
            subject = f"{change.kind} {change.namespace}/{change.name}"
            if change.kind == "RayCluster":
                self._add_cluster(subject, change, change.details)
            else:
                self._add_owner(subject, change, change.details)
                self._follow_deletion(subject, change)
        finished, self._finished = self._finished, []
        return finished

    def list_open(self) -> Iterator[Request]:
        """Yield the requests that are not finished, also those that wait for others than the operator."""
        if self.has_seen_pods:
            yield from (request.freeze() for request in self._open)

    def _begin(self, kind: RequestKind, subject: str) -> _Open:
        request = _Open(kind, subject)
        self._open[request] = None
        return request

    def _finish(self, request: _Open, now: float) -> None:
        request.set_turn(now, is_operators=False)
        if request.turns:
            self._finished.append(request.freeze())
        self._drop(request)

    def _drop(self, request: _Open) -> None:
        self._open.pop(request, None)
        if self._owners.get(request.subject) is request:
            del self._owners[request.subject]
        cluster = None if request.cluster is None else self._clusters.get(request.cluster)
        if cluster is not None and cluster.start is request:
            cluster.start = None
        elif cluster is not None:
            cluster.scale_ups = tuple(other for other in cluster.scale_ups if other is not request)

    def _add_owner(self, subject: str, change: ObjectChange, details: RayDetails) -> None:
        """Follow the start of a RayJob or RayService."""
        request = self._owners.get(subject)
        if request is None and _is_new_owner(change, details):
            request = self._owners[subject] = self._begin(RequestKind(change.kind.lower()), subject)
        if request is None:
            return
        request.is_paused = details.is_suspended
        request.is_refused = self._is_refused(change)
        if request.is_refused:
            request.forgive()
        has_left_start = change.kind == "RayJob" and change.state not in _STARTING_JOB_STATES
        # With a selector the operator creates nothing, and the RayCluster's state is not this request's.
        has_selected = details.is_cluster_selected and bool(change.state)
        if is_deleting(change) or has_left_start or has_selected:
            self._finish(request, change.t)
        elif request.cluster is None and (cluster := self._find_cluster(change.namespace, details)) is not None:
            self._take_over(request, cluster, change.t)
        else:
            self._advance(request, change.t)

    def _find_cluster(self, namespace: str, details: RayDetails) -> _Cluster | None:
        """Return the RayCluster that a status names, if it exists."""
        cluster = self._clusters.get((namespace, details.cluster))
        return cluster if cluster is not None and cluster.exists else None

    def _take_over(self, request: _Open, cluster: _Cluster, now: float) -> None:
        """Continue the start of a RayCluster that was seen before its owner, whose watch was behind."""
        start = cluster.start
        if start is None or start.kind is not RequestKind.RAYCLUSTER:
            self._drop(request)  # that start is over, and has been counted
            return
        self._drop(start)
        request.step, request.pod_count, request.cluster = start.step, start.pod_count, start.cluster
        request.turns, request.waiting_since = start.turns, start.waiting_since
        cluster.start = request
        self._advance(request, now)

    def _follow_deletion(self, subject: str, change: ObjectChange) -> None:
        """Follow a deletion for as long as KubeRay's finalizer holds it."""
        is_held = change.event != "DELETED" and any(
            statement.source is StatementSource.FINALIZER and finalizer in statement.message
            for statement in change.statements
            for finalizer in _OWN_FINALIZERS
        )
        if is_held and subject not in self._deletions:
            self._deletions[subject] = self._begin(RequestKind.DELETION, subject)
            self._deletions[subject].set_turn(change.t, is_operators=True)
        elif not is_held and subject in self._deletions:
            self._finish(self._deletions.pop(subject), change.t)

    def _add_without_details(self, change: ObjectChange) -> None:
        """Follow a new RayCluster by its status alone, as in early recordings and the simulator's.

        The status has the number of workers only after the reconcile that created their Pods.
        """
        if change.kind != "RayCluster":
            self.follows_all_kinds = False  # nothing links a RayJob or RayService to its RayCluster
            return
        name = (change.namespace, change.name)
        cluster = self._clusters.setdefault(name, _Cluster())
        if is_deleting(change):
            self._remove_cluster(name, cluster, change.t)
            return
        if change.event == "ADDED" and not cluster.exists:
            cluster.start = self._begin(RequestKind.RAYCLUSTER, f"RayCluster {change.namespace}/{change.name}")
            cluster.start.cluster = name
        cluster.exists, cluster.is_ready = True, change.state == "ready"
        cluster.is_size_known = change.desired is not None or change.observed is not None or cluster.is_ready
        cluster.wanted_pods = 0 if change.state == "suspended" else 1 + (change.desired or 0)
        cluster.is_refused = self._is_refused(change)
        self._advance_all(cluster, change.t)

    def _add_cluster(self, subject: str, change: ObjectChange, details: RayDetails) -> None:
        name = (change.namespace, change.name)
        cluster = self._clusters.setdefault(name, _Cluster())
        if is_deleting(change):
            self._remove_cluster(name, cluster, change.t)
            return
        is_first, wanted_before = not cluster.exists, cluster.wanted_pods
        cluster.exists = True
        cluster.wanted_pods = 0 if details.is_suspended else 1 + (details.workers or 0)
        cluster.is_ready = change.state == "ready"
        cluster.is_refused = self._is_refused(change)
        if is_first:
            self._begin_start(subject, cluster, change, details)
        elif cluster.wanted_pods > wanted_before:
            self._begin_scale_up(subject, name, cluster, cluster.wanted_pods - wanted_before)
        self._advance_all(cluster, change.t)

    def _remove_cluster(self, name: _Name, cluster: _Cluster, now: float) -> None:
        for request in (*filter(None, (cluster.start,)), *cluster.scale_ups):
            self._finish(request, now)
        cluster.exists = False
        if not cluster.pods:
            del self._clusters[name]

    def _begin_start(self, subject: str, cluster: _Cluster, change: ObjectChange, details: RayDetails) -> None:
        """Continue the request of a new RayCluster's owner, or begin one of its own."""
        owner_kind, _, owner_name = (change.owner or "").partition("/")
        request = self._owners.get(f"{owner_kind} {change.namespace}/{owner_name}")
        is_new = change.event == "ADDED" or (details.reached_at is None and not cluster.is_ready and not cluster.pods)
        if not is_new:
            if request is not None and request.cluster is None:
                self._drop(request)  # its Pods were created before the observation
            return
        if request is None or request.cluster is not None:
            request = self._begin(RequestKind.RAYCLUSTER, subject)
        request.cluster, cluster.start = (change.namespace, change.name), request

    def _begin_scale_up(self, subject: str, name: _Name, cluster: _Cluster, added_pods: int) -> None:
        if cluster.start is not None and cluster.start.step is _Step.CREATION:
            return  # the first start still waits for its Pods, and now for these too
        # Counted by new Pods: data that begins in mid-watch lacks those that exist.
        owed_pods = min(added_pods, cluster.wanted_pods - len(cluster.pods))
        if owed_pods > 0:
            request = self._begin(RequestKind.SCALE_UP, subject)
            request.cluster, request.pod_count, request.owed_pods = name, owed_pods, owed_pods
            cluster.scale_ups += (request,)

    def _add_pod(self, change: ObjectChange) -> None:
        self.has_seen_pods = True
        if not change.cluster or change.node_type not in (None, "head", "worker"):
            return
        name = (change.namespace, change.cluster)
        cluster = self._clusters.setdefault(name, _Cluster())
        if is_deleting(change):
            cluster.pods.pop(change.name, None)
            if not (cluster.exists or cluster.pods):
                del self._clusters[name]
            return
        if change.name not in cluster.pods:
            self._count_pod(cluster, is_new=change.event == "ADDED")
        cluster.pods[change.name] = bool(change.ready)
        self._advance_all(cluster, change.t)

    def _count_pod(self, cluster: _Cluster, *, is_new: bool) -> None:
        if is_new:
            for oldest in cluster.scale_ups[:1]:  # a later scale-up gets its Pods afterwards
                oldest.owed_pods -= 1
        elif cluster.start is not None and cluster.start.step is _Step.CREATION:
            self._drop(cluster.start)  # the data lacks the Pod's creation

    def _advance_all(self, cluster: _Cluster, now: float) -> None:
        if cluster.start is not None:
            self._advance(cluster.start, now)
        for request in cluster.scale_ups:
            if cluster.is_refused:
                request.forgive()
            if min(request.owed_pods, cluster.wanted_pods - len(cluster.pods)) <= 0:
                self._finish(request, now)
            else:
                request.set_turn(now, is_operators=not cluster.is_refused)

    def _advance(self, request: _Open, now: float) -> None:
        """Move the start of a Ray object to the step that its RayCluster has reached."""
        cluster = None if request.cluster is None else self._clusters.get(request.cluster)
        if cluster is None:
            request.set_turn(now, is_operators=not (request.is_paused or request.is_refused))
            return
        if request.step is _Step.CREATION:
            request.pod_count = max(request.pod_count, cluster.wanted_pods)
            if cluster.is_ready and not cluster.pods:
                self._drop(request)  # Pods are not watched
                return
            if cluster.is_size_known and 0 < cluster.wanted_pods <= len(cluster.pods):
                request.step = _Step.POD_START
        if request.step is _Step.POD_START and cluster.is_ready:
            request.step = _Step.STATUS
        if request.step is _Step.STATUS and request.kind is not RequestKind.RAYJOB:
            self._finish(request, now)
            return
        if cluster.is_refused:
            request.forgive()
        is_held = request.is_paused or request.is_refused or cluster.is_refused
        request.set_turn(now, is_operators=not is_held and _needs_operator(request.step, cluster))


def _is_new_owner(change: ObjectChange, details: RayDetails) -> bool:
    """Whether a RayJob or RayService has just been created, or still waited for its first step at the data's begin."""
    if change.event == "EXISTING":
        return not change.state and not details.cluster
    return change.event == "ADDED"


def _needs_operator(step: _Step, cluster: _Cluster) -> bool:
    """Whether the next step of a start is the operator's."""
    if step is _Step.CREATION:
        return cluster.wanted_pods > 0
    # KubeRay calls a RayCluster ready only with exactly the Pods that it wants.
    return len(cluster.pods) == cluster.wanted_pods > 0 and all(cluster.pods.values())
