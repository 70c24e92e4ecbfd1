"""How long a new spec of an object waits until KubeRay handles it."""

import math
from typing import Final

from advisor.sidecar.keys.ready_times import first_seen
from advisor.sources.kubernetes.kinds import ObservedObject

_SKEW_SECONDS: Final = 0.5
"""The operator may get a watch event earlier than the sidecar."""
_SETTLED_STATES: Final = frozenset({"ready", "suspended"})
_FINAL_STATES: Final = frozenset({"Complete", "Failed", "ValidationFailed"})


class GenerationLag:
    """The lag of one key; ``since`` is the Unix time at which it began, None without a lag.

    It ends when the status has the new generation, or when a reconcile ends that began after the change: KubeRay does
    not write a status if only the observed generation would change, and a RayJob's status has none.
    """

    __slots__ = ("_changed", "handled", "since")

    def __init__(self) -> None:
        self.since: float | None = None
        self.handled = -math.inf
        """Start time of KubeRay's last finished reconcile of the key."""
        self._changed = 0.0

    def reconcile(self, now: float, before: ObservedObject | None, found: ObservedObject) -> None:
        """Compare the cached object with that of the last reconcile."""
        if before is None:
            self.since = self._changed = now if found.observed_generation else first_seen(now, found.created)
        elif found.generation > before.generation:
            self._changed = now
            self.since = now if self.since is None else self.since
        if _has_caught_up(before, found) or self.handled >= self._changed - _SKEW_SECONDS:
            self.since = None
        elif self.since is not None and self.handled >= self.since - _SKEW_SECONDS:
            self.since = self._changed


def _has_caught_up(before: ObservedObject | None, current: ObservedObject) -> bool:
    """Whether the status was written after the last change of the spec."""
    if current.kind == "RayCluster" and before is None and current.state in _SETTLED_STATES:
        return True  # its observed generation may have been behind for days, with nothing left to do
    if current.kind != "RayJob":
        return current.generation <= (current.observed_generation or 0)
    if before is None:
        return bool(current.state)
    return current.state in _FINAL_STATES or (current.generation == before.generation and current.state != before.state)
