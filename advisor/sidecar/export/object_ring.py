"""In-memory history of object changes, and the current state of every object."""

import math
import threading
from collections.abc import Callable, Hashable, Iterable, Iterator
from operator import attrgetter, itemgetter
from typing import Final

import msgspec

from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import OPERATOR_KIND, RAY_KINDS, WORKLOAD_KIND, Loop, Statement
from advisor.sidecar.keys.shared_history import SharedHistory
from advisor.simulator.queueing.informer import Change, ChangeType
from advisor.sources.kubernetes.kinds import CLUSTER_LABEL, ObservedObject, StartLookup, as_object_change

RECORDED_KINDS: Final = RAY_KINDS | {"Pod", OPERATOR_KIND, WORKLOAD_KIND}
"""Kinds that an analysis uses."""
_CHARACTERS_PER_CHANGE: Final = 128

EventLookup = Callable[[ObservedObject], tuple[Statement, ...]]
"""Returns the Warning Events of an object."""


class _Entry(msgspec.Struct, frozen=True, gc=False):
    """A change without the version before it, which would double the memory."""

    time: float
    type: ChangeType
    observed: ObservedObject
    is_initial_list: bool = False

    @property
    def weight(self) -> int:
        """Size in units of a typical change; the messages of a stuck object can be larger than all other fields."""
        characters = sum(len(statement.message) for statement in self.observed.statements)
        characters += len(self.observed.details.work_message) if self.observed.details else 0
        return 1 + characters // _CHARACTERS_PER_CHANGE

    @property
    def key(self) -> tuple[str, str, str]:
        """Kind, namespace and name of its object; for a Pod, of its RayCluster."""
        observed = self.observed
        if observed.kind == "Pod":
            return "RayCluster", observed.namespace, observed.labels.get(CLUSTER_LABEL, "")
        return observed.kind, observed.namespace, observed.name

    def as_change(self) -> Change[ObservedObject]:
        """Convert the entry to an informer's change."""
        if self.type is ChangeType.DELETE:
            return Change(self.type, self.observed, None)
        return Change(self.type, None, self.observed, self.is_initial_list)


class ObjectRing:
    """Thread-safe history of object changes; the last change of an existing object is never dropped."""

    def __init__(self, most: int = 20_000) -> None:
        self._most = most
        self._entries = SharedHistory[_Entry](attrgetter("key"), attrgetter("weight"))
        self._limit = most
        # By kind and namespace, then by name, so that no key is built for each object.
        self._latest: dict[tuple[str, str], dict[str, _Entry]] = {}
        self._dropped: dict[tuple[str, str], dict[str, _Entry]] = {}  # the state at the history's beginning
        self._loops: dict[Hashable, Hashable] = {}  # also those that have ended, while their history is shorter
        self._cut_at: dict[Hashable, float] = {}  # where the history of each loop begins
        self.dropped_until = 0.0
        """Unix time of the last change that was dropped, apart from those of loops."""
        self._lock = threading.Lock()

    def resize(self, share: float) -> None:
        """Limit the history to a share of its usual size."""
        with self._lock:
            self._limit = max(1, round(self._most * share))
            self._shrink()

    def set_loops(self, loops: Iterable[Loop]) -> None:
        """Name the present loops, whose changes are dropped first, with those of their Pods and their owner."""
        members: dict[Hashable, Hashable] = {}
        for loop in loops:
            if loop.kind == "RayCluster" and (cluster := self.get(loop.kind, f"{loop.namespace}/{loop.name}")):
                keys = [(obj.kind, loop.namespace, obj.name) for obj in cluster.owners]
                keys.append((loop.kind, loop.namespace, loop.name))
                members.update(dict.fromkeys(keys, keys[0]))
        with self._lock:
            self._cut_at = {loop: time for loop, time in self._cut_at.items() if time > self.dropped_until}
            self._loops = {key: loop for key, loop in self._loops.items() if self._is_apart(loop)} | members
            self._entries.set_loops(members)

    def _is_apart(self, loop: Hashable) -> bool:
        return loop in self._cut_at or self._entries.has_items(loop)

    def _shrink(self) -> None:
        for entry, loop in self._entries.shrink(self._limit):
            _apply(self._dropped, entry)
            if loop is None:
                self.dropped_until = entry.time
            else:
                self._cut_at[loop] = entry.time

    def add(self, time: float, change: Change[ObservedObject]) -> None:
        """Add a change with its Unix time; ignores kinds that the analysis does not use."""
        observed = change.new or change.old
        if observed is None or observed.kind not in RECORDED_KINDS:
            return
        entry = _Entry(time, change.type, observed, change.is_initial_list)
        with self._lock:
            self._entries.append(entry)
            self._shrink()
            _apply(self._latest, entry)

    def get(self, kind: str, key: str) -> ObservedObject | None:
        """Return the current version of the object with a ``namespace/name``, or None."""
        namespace, _, name = key.partition("/")
        with self._lock:
            entry = self._latest.get((kind, namespace), {}).get(name)
        return None if entry is None else entry.observed

    def list_objects(self) -> list[ObservedObject]:
        """Return the current version of every object."""
        with self._lock:
            return [entry.observed for by_name in self._latest.values() for entry in by_name.values()]

    def changes(
        self, get_start: StartLookup | None = None, get_events: EventLookup | None = None
    ) -> Iterator[ObjectChange]:
        """Yield the changes in order; the last dropped version of each object comes first, as EXISTING."""
        with self._lock:
            recent = list(self._entries)
            dropped = [entry for by_name in self._dropped.values() for entry in by_name.values()]
            begins = {key: self._cut_at[loop] for key, loop in self._loops.items() if loop in self._cut_at}
        # All objects of a loop begin together: a RayCluster without its Pods would seem to wait for them.
        unchanged = [
            _Entry(max(entry.time, begins.get(entry.key, 0.0)), ChangeType.CREATE, entry.observed, is_initial_list=True)
            for entry in dropped
        ]
        del dropped
        lines = list(_add_event_lines(unchanged + recent, get_events))
        lines.reverse()
        lines.sort(key=itemgetter(0))
        for time, entry in lines:
            lookup = None if get_events is None else _limit_events(get_events, time)
            if (change := as_object_change(time, entry.as_change(), get_start, lookup)) is not None:
                yield change


def _apply(state: dict[tuple[str, str], dict[str, _Entry]], entry: _Entry) -> None:
    observed = entry.observed
    by_name = state.setdefault((observed.kind, observed.namespace), {})
    by_name[observed.name] = entry
    if entry.type is ChangeType.DELETE:
        del by_name[observed.name]
    if not by_name:
        del state[observed.kind, observed.namespace]


def _add_event_lines(entries: list[_Entry], get_events: EventLookup | None) -> Iterator[tuple[float, _Entry]]:
    """Yield the time and entry of each line, the last entry first.

    An Event that began between two changes gets a line of its own. Events are looked up only now, so that their
    repetitions take no room in the history.
    """
    next_times: dict[tuple[str, str, str], float] = {}
    for entry in reversed(entries):
        observed = entry.observed
        if get_events is not None and (events := get_events(observed)):
            identity = (observed.kind, observed.namespace, observed.name)
            until, next_times[identity] = next_times.get(identity, math.inf), entry.time
            began = [event.since for event in events if event.since is not None and entry.time < event.since < until]
            if began and entry.type is not ChangeType.DELETE:
                yield max(began), _Entry(entry.time, ChangeType.UPDATE, observed)
        yield entry.time, entry


def _limit_events(get_events: EventLookup, until: float) -> EventLookup:
    return lambda observed: tuple(event for event in get_events(observed) if (event.since or 0.0) <= until)
