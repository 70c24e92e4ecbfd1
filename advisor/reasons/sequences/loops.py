"""Turns loops into holds: one ongoing fault, although each single step succeeds."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any, Final

from msgspec import structs

from advisor.delay.loops import Run
from advisor.model.inputs.source_data import LogRecord, ObjectChange
from advisor.model.reason import RAY_KINDS, ObjectId, Statement
from advisor.reasons.holds import Hold
from advisor.reasons.sequences.deletions import RepeatedDeletions
from advisor.reasons.sequences.drivers import Driver
from advisor.reasons.sequences.lost_pods import LostPods
from advisor.reasons.sequences.undone_writes import UndoneWrites

_MAX_LABEL_CHARACTERS: Final = 120


class Loops:
    """Passes objects and log records to the readers of corrective steps."""

    def __init__(self) -> None:
        self.pods, self.deletions, self._writes = LostPods(), RepeatedDeletions(), UndoneWrites()

    def add_change(self, change: ObjectChange) -> None:
        """Add one change of an object."""
        self.deletions.add_change(change)
        if change.kind == "Pod":
            self.pods.add_pod(change)
        elif change.kind in RAY_KINDS:
            has_new_spec = self._writes.add_change(change)
            if change.kind == "RayCluster":
                self.pods.add_cluster(change, has_new_spec=has_new_spec)

    def add_error(self, key: ObjectId, record: LogRecord) -> None:
        """Add an error of a reconcile."""
        self.pods.add_error(key, record)
        self.deletions.add_error(key, record)

    def add_events(
        self, cluster: ObjectChange, events: Sequence[Statement], pods: Sequence[ObjectChange] | None
    ) -> None:
        """Add all Events of a RayCluster and of its Pods that are gone, in place of a watch; None for unread Pods."""
        self.pods.add_statements(cluster, events)
        if pods is not None:
            self.pods.add_present_pods(cluster, pods)
        self._writes.add_events(cluster, events)

    def list_holds(self, now: float) -> Iterator[Hold]:
        """Yield a hold for each key and action with a loop, also one that has ended; the best evidence speaks."""
        found: tuple[tuple[Run[Any], Driver], ...]
        found = (*self.pods.list_loops(), *self.deletions.list_loops(), *self._writes.list_loops())
        holds: dict[tuple[ObjectId, str], Hold] = {}
        for run, driver in sorted(found, key=lambda pair: (now >= pair[0].expires, not pair[1].label)):
            holds.setdefault((run.key, run.correction.action), _make_hold(run, driver))
        return iter(holds.values())

    def forget_before(self, time: float) -> None:
        """Drop what has been over since before a time."""
        for reader in (self.pods, self.deletions, self._writes):
            reader.forget_before(time)


def _make_hold(run: Run[Any], driver: Driver) -> Hold:
    """Return the hold of a loop; what is usual or a symptom once is neither when it repeats."""
    pattern = replace(driver.match.pattern, usual_seconds=0.0, is_symptom=False, is_routine=False)
    statement, match = structs.replace(driver.statement, at=run.last), driver.match._replace(pattern=pattern)
    loop = structs.replace(run.make_loop(driver.label[:_MAX_LABEL_CHARACTERS]), is_lower_bound=driver.is_listed)
    return Hold(run.key, statement, match, run.since, run.expires, driver.role, loop)
