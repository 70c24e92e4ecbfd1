"""Follows Kueue's Workloads, to tell an object that waits in a queue from one that Kueue has admitted but not released.

A gated Pod or a suspended RayJob looks the same in both cases. An admitted Workload states nothing, so only its state
shows the difference. An elastic RayCluster gets a further Workload for each scale-up: it counts as admitted only while
none of its Workloads waits.
"""

import math

from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import WORKLOAD_ADMITTED, WORKLOAD_FINISHED, ObjectId


class Admissions:
    """The unfinished Workloads of each Ray object."""

    def __init__(self) -> None:
        self._admitted_at: dict[ObjectId, dict[str, float]] = {}  # Unix times by name; infinite while a Workload waits

    def add(self, owner: ObjectId, workload: ObjectChange) -> None:
        """Add one change of a Workload."""
        own = self._admitted_at.setdefault(owner, {})
        if workload.event == "DELETED" or workload.state == WORKLOAD_FINISHED:
            own.pop(workload.name, None)
        elif workload.state == WORKLOAD_ADMITTED:
            stated = workload.details.reached_at if workload.details else None
            own[workload.name] = stated or workload.t  # a row of a table does not say when
        else:
            own[workload.name] = math.inf
        if not own:
            del self._admitted_at[owner]

    def is_admitted_by(self, owners: tuple[ObjectId, ...], time: float) -> bool:
        """Whether a RayCluster or its owner has Workloads, and all of them were admitted by a Unix time."""
        times = [time for owner in owners for time in self._admitted_at.get(owner, {}).values()]
        return bool(times) and max(times) <= time
