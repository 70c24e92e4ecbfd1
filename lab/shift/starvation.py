"""Finds the running jobs and services that the operator has passed over, in hindsight and from its whole log.

This knows nothing of priorities. A queue that is only long gives each object one turn in a round. So if an object has
had no turn for a minute while another one of its kind had several, it was passed over.
"""

import bisect
import itertools
from collections import defaultdict
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Any, Final

import msgspec

from lab.shift.inputs import LogLine, Watched
from lab.shift.plan import Key

MIN_STARVED_SECONDS: Final = 60.0
_MIN_OTHER_TURNS: Final = 4
"""One round can have two turns of an object that changes, and the wait for it can reach into a second round."""
_STATE_FIELDS: Final = {"RayJob": "jobDeploymentStatus", "RayService": "serviceStatus"}


class Starved(msgspec.Struct, frozen=True):
    """A time in which a running object got no turn from a running operator, in Unix seconds."""

    subject: str
    since: float
    until: float


class _Turns:
    """When each RayJob and RayService was reconciled, and when the operator's processes began to work."""

    def __init__(self, lines: Iterable[LogLine]) -> None:
        self._times: dict[Key, list[float]] = defaultdict(list)
        self._reconciles: dict[str, tuple[Key, float]] = {}
        self._failures: set[tuple[Key, float]] = set()
        self._starts: list[float] = []
        for line in lines:
            with suppress(msgspec.DecodeError):  # a killed operator leaves half a line
                self._add(line.time, msgspec.json.decode(line.text))

    def _add(self, time: float, fields: dict[str, Any]) -> None:
        kind, reconcile = fields.get("logger", "").rpartition(".")[2], fields.get("reconcileID", "")
        if kind not in _STATE_FIELDS:
            return
        if fields["msg"] == "Starting workers":
            self._starts.append(time)
        if reconcile and reconcile not in self._reconciles and isinstance(about := fields.get(kind), dict):
            key = Key(kind, about["namespace"], about["name"])
            self._reconciles[reconcile] = key, time
            self._times[key].append(time)
        if fields["msg"] == "Reconciler error" and reconcile in self._reconciles:
            self._failures.add(self._reconciles[reconcile])

    def list_long_pauses(self, key: Key, since: float, until: float) -> Iterator[tuple[float, float]]:
        """Yield the pauses that no back-off explains. A new process begins a new pause."""
        inside = sorted(time for time in (*self._times[key], *self._starts) if since < time < until)
        for begin, end in itertools.pairwise((since, *inside, until)):
            if end - begin >= MIN_STARVED_SECONDS and (key, begin) not in self._failures:
                yield begin, end

    def has_preferred_others(self, kind: str, since: float, until: float) -> bool:
        """Whether some object had several turns in a pause, and still got one after the pause's first minute."""
        for key, times in self._times.items():
            first, last = bisect.bisect(times, since), bisect.bisect(times, until)
            has_several_turns = key.kind == kind and last - first >= _MIN_OTHER_TURNS
            if has_several_turns and times[last - 1] >= since + MIN_STARVED_SECONDS:
                return True
        return False


def _list_running_times(events: Iterable[Watched], end: float) -> Iterator[tuple[Key, float, float]]:
    running_since: dict[Key, float] = {}
    for event in events:
        if event.kind not in _STATE_FIELDS or event.time > end:
            continue
        body = msgspec.json.decode(event.object)
        key = Key(event.kind, body["metadata"]["namespace"], body["metadata"]["name"])
        if event.type != "DELETED" and body.get("status", {}).get(_STATE_FIELDS[event.kind]) == "Running":
            running_since.setdefault(key, event.time)
        elif key in running_since:
            yield key, running_since.pop(key), event.time
    yield from ((key, since, end) for key, since in running_since.items())


def list_starved(events: Iterable[Watched], lines: Iterable[LogLine], end: float) -> Iterator[Starved]:
    """Yield each time in which an object starved; one that still starves at the end has done so until then."""
    turns = _Turns(lines)
    for key, running_since, running_until in _list_running_times(events, end):
        for since, until in turns.list_long_pauses(key, running_since, running_until):
            if turns.has_preferred_others(key.kind, since, until):
                yield Starved(f"{key.kind} {key.path}", since, until)
