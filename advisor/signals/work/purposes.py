"""What a reconcile was for, by the state of its object at that time: the log does not say what queued a key."""

import math
from bisect import bisect_right
from operator import itemgetter
from typing import Final

from advisor.model.inputs.source_data import ObjectChange
from advisor.model.inputs.work import Key, Purpose, WorkRow

KINDS: Final = frozenset({"RayCluster", "RayJob", "RayService"})
_RESTING_STATES: Final = ("complete", "failed", "suspended", "validationfailed")
_ECHO_SECONDS: Final = 60.0
"""For this long, reconciles still belong to the change that has settled, or to a new RayService. Assumed."""
_TIME: Final = itemgetter(0)


class Purposes:
    """Follows what each Ray object needs of the operator; times are Unix seconds."""

    def __init__(self) -> None:
        self._needs: dict[Key, list[tuple[float, Purpose]]] = {}
        self._polled: dict[str, list[tuple[float, int]]] = {}  # of each controller whose objects are seen

    def add_change(self, change: ObjectChange) -> None:
        """Add the next change of any object."""
        if change.kind not in KINDS:
            return
        key, need = Key(change.kind.lower(), change.namespace, change.name), _find_need(change)
        polled = self._polled.setdefault(key.controller, [(-math.inf, 0)])
        before = self._needs[key][-1][1] if key in self._needs else Purpose.CHANGES
        if need is before:
            return
        is_listed = change.event == "EXISTING" and key not in self._needs
        self._needs.setdefault(key, []).append((-math.inf if is_listed else change.t, need))
        if step := (need is Purpose.POLLS) - (before is Purpose.POLLS):
            polled.append((change.t, polled[-1][1] + step))

    def find(self, row: WorkRow) -> Purpose:
        """Return the purpose of reconciles that are neither retries nor those of a hot key."""
        if row.pods_created:
            return Purpose.CHANGES
        if row.key.controller not in self._polled:
            return Purpose.UNKNOWN
        needs = self._needs.get(row.key, ())
        count = bisect_right(needs, row.first_line, key=_TIME)
        if not count:
            return Purpose.CHANGES
        since, need = needs[count - 1]
        may_follow_change = need is Purpose.RESYNCS or row.key.controller == "rayservice"
        return Purpose.CHANGES if may_follow_change and row.first_line - since < _ECHO_SECONDS else need

    def count_polled(self, time: float) -> dict[str, int]:
        """Return the running objects of each controller that has some."""
        counts = {name: steps[bisect_right(steps, time, key=_TIME) - 1][1] for name, steps in self._polled.items()}
        return {name: count for name, count in counts.items() if count}

    def forget_past(self) -> None:
        """Keep only the present state."""
        self._needs = {key: needs[-1:] for key, needs in self._needs.items() if needs[-1][1] is not Purpose.CHANGES}
        self._polled = {name: [(-math.inf, steps[-1][1])] for name, steps in self._polled.items()}


def _find_need(change: ObjectChange) -> Purpose:
    state = (change.state or "").lower()
    if change.event == "DELETED" or change.deletion is not None:
        return Purpose.CHANGES
    if change.kind == "RayCluster":
        is_whole = state == "ready" and (change.ready_workers or 0) == (change.desired or 0)
        return Purpose.RESYNCS if is_whole or state == "suspended" else Purpose.CHANGES
    if state == "running" or change.kind == "RayService":  # which is polled in any state
        return Purpose.POLLS
    return Purpose.RESYNCS if state in _RESTING_STATES else Purpose.CHANGES
