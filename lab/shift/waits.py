"""Finds the waits of a shift in hindsight, from what the real operator did.

The product predicts from the state which step is owed. Here, a change from outside only begins a possible wait, and the
operator's last creation or deletion in answer to it ends the wait. If it reconciled and did nothing, there was none.
"""

import bisect
import math
from collections import defaultdict
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Final, Literal

import msgspec

from lab.ray_objects import PLURALS
from lab.shift.inputs import EXISTING, LogLine, Watched
from lab.shift.plan import Key

Category = Literal["start", "repair", "clean-up"]
OBJECTIVE_SECONDS: Final[dict[Category, float]] = {"start": 10.0, "repair": 10.0, "clean-up": 120.0}
_SECONDS_PER_POD: Final = 0.1
_WATCH_LAG_SECONDS: Final = 2.0
"""The operator may have answered a change before the recorder gets it."""
_ENDED_STATES: Final = ("Complete", "Failed", "Retrying")
_POD_DELETIONS: Final = {"Deleting pod": "name", "Randomly deleting Pod": "with name"}
"""Messages of the operator's log, with the field that names the Pod."""


class Turn(msgspec.Struct):
    """A time in which the next step was the operator's."""

    since: float
    until: float


class Request(msgspec.Struct):
    """What the operator did for one change; a start has a second turn, from when its Pods were ready."""

    category: Category
    subject: str
    pod_count: int
    turns: list[Turn]

    @property
    def delay_seconds(self) -> float:
        return sum(turn.until - turn.since for turn in self.turns)

    @property
    def is_late(self) -> bool:
        return self.delay_seconds > OBJECTIVE_SECONDS[self.category] + _SECONDS_PER_POD * self.pod_count


class _OperatorLog:
    """When reconciles ended without an error, and which Pods the operator chose to delete."""

    def __init__(self, lines: Iterable[LogLine]) -> None:
        self.deleted_pods: set[str] = set()
        self._keys: dict[str, Key] = {}
        self._ends: dict[str, tuple[float, bool]] = {}
        for line in lines:
            with suppress(msgspec.DecodeError):  # a killed operator leaves half a line
                self._add(line.time, msgspec.json.decode(line.text))
        self._successes: dict[Key, list[float]] = defaultdict(list)
        for reconcile, key in self._keys.items():
            (time, has_failed), times = self._ends[reconcile], self._successes[key]
            if has_failed:
                # Those just before it only prepared the step that fails, or had not seen the change yet.
                del times[bisect.bisect(times, time - 2.0 * _WATCH_LAG_SECONDS) :]
            else:
                times.append(time)

    def _add(self, time: float, fields: dict[str, Any]) -> None:
        if (reconcile := fields.get("reconcileID")) is None:
            return
        self._ends[reconcile] = time, fields["msg"] == "Reconciler error"
        kind = fields["logger"].rpartition(".")[2]
        # Some lines repeat that field with a bare name.
        if isinstance(about := fields.get(kind), dict):
            self._keys.setdefault(reconcile, Key(kind, about["namespace"], about["name"]))
        if fields["msg"] in _POD_DELETIONS:
            self.deleted_pods.add(fields[_POD_DELETIONS[fields["msg"]]])

    def has_reconciled(self, key: Key, since: float, until: float) -> bool:
        times = self._successes[key]
        return bisect.bisect(times, since - _WATCH_LAG_SECONDS) < bisect.bisect(times, until)


class _Metadata(msgspec.Struct, rename="camel"):
    namespace: str
    name: str
    resource_version: str
    generation: int = 0
    deletion_timestamp: str = ""
    finalizers: list[str] = []
    owner_references: list[dict[str, Any]] = []


class _Group(msgspec.Struct):
    replicas: int


class _Spec(msgspec.Struct, rename="camel"):
    suspend: bool = False
    worker_group_specs: list[_Group] = []


class _Condition(msgspec.Struct):
    type: str
    status: str


class _Status(msgspec.Struct, rename="camel"):
    phase: str = ""
    state: str = ""
    job_deployment_status: str = ""
    conditions: list[_Condition] = []


class _Object(msgspec.Struct):
    metadata: _Metadata
    spec: _Spec = msgspec.field(default_factory=_Spec)
    status: _Status = msgspec.field(default_factory=_Status)

    @property
    def owner(self) -> Key | None:
        owners = self.metadata.owner_references
        return Key(owners[0]["kind"], self.metadata.namespace, owners[0]["name"]) if owners else None

    @property
    def is_ready(self) -> bool:
        return self.status.state == "ready" or _Condition("Ready", "True") in self.status.conditions


@dataclass(slots=True)
class _Wait:
    """The latest request of an object and its children."""

    request: Request
    awaited: Key | None
    """The object whose next successful reconcile shows that nothing is left to do."""
    changed_at: float
    has_effect: bool = False


class _Waits:
    """Pairs changes from outside with the operator's answers, for each object that has no owner."""

    def __init__(self, log: _OperatorLog) -> None:
        self.requests: list[Request] = []
        self._log = log
        self._latest: dict[Key, _Wait] = {}

    def add_cause(self, root: Key, time: float, category: Category, changed: Key) -> None:
        """Begin a wait, unless the object still waits for something similar."""
        wait = self._latest.get(root)
        is_similar = wait is not None and (wait.request.category == "clean-up") == (category == "clean-up")
        if (
            wait is not None
            and is_similar
            and (self._is_open(wait, time) or time < wait.changed_at + _WATCH_LAG_SECONDS)
        ):
            wait.awaited, wait.changed_at = changed, time
            return
        self.close(root, time)
        self._latest[root] = _Wait(Request(category, f"{root.kind} {root.path}", 0, [Turn(time, time)]), changed, time)

    def add_effect(self, root: Key, time: float, awaited: Key | None = None, pod_count: int = 0) -> None:
        if (wait := self._latest.get(root)) is not None:
            wait.request.turns[-1].until = wait.changed_at = time
            wait.request.pod_count += pod_count
            wait.awaited, wait.has_effect = awaited, True

    def add_creation(self, root: Key, time: float, cluster: Key, pod_count: int) -> None:
        """What is created right after a clean-up, as for a retry, is a start of its own."""
        if (wait := self._latest.get(root)) is not None and wait.request.category == "clean-up":
            self.add_cause(root, wait.changed_at, "start", cluster)
        self.add_effect(root, time, cluster, pod_count)

    def add_scale_down(self, root: Key, time: float, cluster: Key) -> None:
        """A deletion that remained after the last creation is a clean-up of its own."""
        if (wait := self._latest.get(root)) is not None and wait.request.category != "clean-up":
            self.add_cause(root, wait.changed_at, "clean-up", cluster)
        self.add_effect(root, time, cluster, 1)

    def add_last_turn(self, root: Key, since: float, until: float) -> None:
        if (wait := self._latest.get(root)) is not None:
            wait.request.turns.append(Turn(max(since, wait.request.turns[-1].until), until))
            self.add_effect(root, until)

    def close(self, root: Key, time: float) -> None:
        """End the latest request; if the operator has not got through with it, it has waited until now."""
        if (wait := self._latest.get(root)) is None:
            return
        if self._is_open(wait, time):
            self.add_effect(root, time)
        if self._latest.pop(root).has_effect:
            self.requests.append(wait.request)

    def close_all(self, time: float) -> None:
        for root in list(self._latest):
            self.close(root, time)

    def _is_open(self, wait: _Wait, time: float) -> bool:
        return wait.awaited is not None and not self._log.has_reconciled(wait.awaited, wait.changed_at, time)


class _EventReader:
    """Divides watch events into changes from outside and the operator's effects."""

    def __init__(self, waits: _Waits, deleted_pods: set[str]) -> None:
        self._waits = waits
        self._deleted_pods = deleted_pods
        self._objects: dict[Key, _Object] = {}
        self._pods: dict[Key, set[str]] = defaultdict(set)
        self._last_ready: dict[Key, float] = defaultdict(float)

    def add(self, time: float, kind: str, event: str, new: _Object) -> None:
        key = Key(kind, new.metadata.namespace, new.metadata.name)
        old = self._objects.pop(key, new)
        if event != "DELETED":
            self._objects[key] = new
        if kind == "Pod":
            self._add_pod(time, event, old, new)
        elif new.owner is not None:
            self._add_child(time, event, key, new.owner)
        elif event != EXISTING:
            self._add_root(time, event, key, old, new)
        root = new.owner or key
        has_started = kind == "RayCluster" and root.kind != "RayJob" and new.is_ready and not old.is_ready
        if has_started or old.status.job_deployment_status != new.status.job_deployment_status == "Running":
            self._waits.add_last_turn(root, self._last_ready[root], time)

    def _add_root(self, time: float, event: str, key: Key, old: _Object, new: _Object) -> None:
        has_ended = old.status.job_deployment_status != new.status.job_deployment_status in _ENDED_STATES
        # Adding its finalizer, the operator also writes defaults into the spec.
        is_edited = (
            old.metadata.generation != new.metadata.generation and old.metadata.finalizers == new.metadata.finalizers
        )
        if event == "DELETED":
            if old.metadata.deletion_timestamp:
                self._waits.add_effect(key, time)
            self._waits.close(key, time)
        elif has_ended or (is_edited and self._asks_for_less(key, new)):
            self._waits.add_cause(key, time, "clean-up", key)
        elif is_edited or (event == "ADDED" and not new.spec.suspend):
            self._waits.add_cause(key, time, "start", key)

    def _asks_for_less(self, key: Key, obj: _Object) -> bool:
        workers = sum(group.replicas for group in obj.spec.worker_group_specs)
        return bool(obj.metadata.deletion_timestamp) or obj.spec.suspend or workers < len(self._pods[key])

    def _add_child(self, time: float, event: str, cluster: Key, root: Key) -> None:
        """A RayService deletes its old RayCluster by a timer of its own, so that is left out."""
        if event == "ADDED":
            self._waits.add_creation(root, time, cluster, 0)
        elif event == "DELETED" and root.kind == "RayJob":
            self._waits.add_effect(root, time)

    def _add_pod(self, time: float, event: str, old: _Object, new: _Object) -> None:
        cluster, name = new.owner, new.metadata.name
        if cluster is None or cluster not in self._objects:  # the garbage collector removes it
            return
        root, pods = self._objects[cluster].owner or cluster, self._pods[cluster]
        if event in (EXISTING, "ADDED"):
            pods.add(name)
        if event == "ADDED":
            self._waits.add_creation(root, time, cluster, 1)
        elif name in pods and (event == "DELETED" or new.metadata.deletion_timestamp or new.status.phase == "Failed"):
            pods.remove(name)
            if name in self._deleted_pods and new.status.phase != "Failed":
                self._waits.add_scale_down(root, time, cluster)
            else:
                self._waits.add_cause(root, time, "repair", cluster)
        elif new.is_ready and not old.is_ready:
            self._last_ready[root] = time


def _sort_events(events: Iterable[Watched], end: float) -> list[tuple[float, str, str, _Object]]:
    """Each kind has its own watch, so an effect may be recorded before its cause; etcd's revisions give the order."""
    decoded = [
        (event, msgspec.json.decode(event.object, type=_Object))
        for event in events
        if event.time <= end and event.kind in ("Pod", *PLURALS)
    ]
    decoded.sort(key=lambda pair: 0 if pair[0].type == EXISTING else int(pair[1].metadata.resource_version))
    rows, time = [], math.inf
    for event, obj in reversed(decoded):
        time = min(time, event.time)
        rows.append((time, event.kind, event.type, obj))
    return rows[::-1]


def list_requests(events: Iterable[Watched], lines: Iterable[LogLine], end: float) -> list[Request]:
    """Return all requests by their begin; those that still wait at the end have waited until then."""
    log = _OperatorLog(lines)
    waits = _Waits(log)
    reader = _EventReader(waits, log.deleted_pods)
    for row in _sort_events(events, end):
        reader.add(*row)
    waits.close_all(end)
    return sorted(waits.requests, key=lambda request: request.turns[0].since)
