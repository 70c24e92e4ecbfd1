"""In-memory history of object changes, and the current state of every object."""

import math
import threading
from collections import deque
from collections.abc import Callable, Iterator
from operator import itemgetter
from typing import Final

import msgspec

from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import OPERATOR_KIND, RAY_KINDS, WORKLOAD_KIND, Statement
from advisor.simulator.queueing.informer import Change, ChangeType
from advisor.sources.kubernetes.kinds import ObservedObject, StartLookup, as_object_change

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

    def as_change(self) -> Change[ObservedObject]:
        """Convert the entry to an informer's change."""
        if self.type is ChangeType.DELETE:
            return Change(self.type, self.observed, None)
        return Change(self.type, None, self.observed, self.is_initial_list)


class ObjectRing:
    """Thread-safe history of object changes; the last change of an existing object is never dropped."""

    def __init__(self, most: int = 20_000) -> None:
        self._most = most
        self._entries: deque[_Entry] = deque()
        self._limit, self._weight = most, 0
        # By kind and namespace, then by name, so that no key is built for each object.
        self._latest: dict[tuple[str, str], dict[str, _Entry]] = {}
        self._lock = threading.Lock()

    def resize(self, share: float) -> None:
        """Limit the history to a share of its usual size."""
        with self._lock:
            self._limit = max(1, round(self._most * share))
            self._shrink()

    def _shrink(self) -> None:
        while self._weight > self._limit:
            self._weight -= self._entries.popleft().weight

    def add(self, time: float, change: Change[ObservedObject]) -> None:
        """Add a change with its Unix time; ignores kinds that the analysis does not use."""
        observed = change.new or change.old
        if observed is None or observed.kind not in RECORDED_KINDS:
            return
        entry, group = _Entry(time, change.type, observed, change.is_initial_list), (observed.kind, observed.namespace)
        with self._lock:
            self._entries.append(entry)
            self._weight += entry.weight
            self._shrink()
            by_name = self._latest.setdefault(group, {})
            by_name[observed.name] = entry
            if change.new is None:
                del by_name[observed.name]
            if not by_name:
                del self._latest[group]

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
        """Yield the changes in order; objects without one come first, as EXISTING."""
        with self._lock:
            recent = list(self._entries)
            latest = [entry for by_name in self._latest.values() for entry in by_name.values()]
        served = set(map(id, recent))
        unchanged = [
            _Entry(entry.time, ChangeType.CREATE, entry.observed, is_initial_list=True)
            for entry in latest
            if id(entry) not in served
        ]
        del served, latest
        lines = list(_add_event_lines(unchanged + recent, get_events))
        lines.reverse()
        lines.sort(key=itemgetter(0))
        for time, entry in lines:
            lookup = None if get_events is None else _limit_events(get_events, time)
            if (change := as_object_change(time, entry.as_change(), get_start, lookup)) is not None:
                yield change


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
