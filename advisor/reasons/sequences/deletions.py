"""Objects that the operator deletes in one reconcile after another, as its log shows."""

import math
from collections.abc import Iterator
from typing import Final, NamedTuple

from advisor.delay.loops import Correction, LoopFinder, Repeat, Run
from advisor.delay.steps.owed import OperatorStep
from advisor.model.inputs.source_data import LogRecord, ObjectChange
from advisor.model.reason import ObjectId, StatementSource
from advisor.reasons.sequences.drivers import OLD_CLUSTERS, OLD_NAMES, Driver, make_driver

USUAL_DELETION_SECONDS: Final = 90.0
"""Three times a Pod's default grace period, during which its deletion is repeated as a matter of course."""
REDIS_FINALIZER: Final = "ray.io/gcs-ft-redis-cleanup-finalizer"
REDIS_CLEANUP_SECONDS: Final = 300.0
"""The deadline of the Job for which that finalizer waits."""
_MAX_PAUSE_SECONDS: Final = 75.0
_CORRECTIONS: Final = {
    kind: Correction(step, action, 3, _MAX_PAUSE_SECONDS, USUAL_DELETION_SECONDS, min_count=30, min_per_second=rate)
    for kind, step, action, rate in (
        # Autoscaler v2 leaves its last names in workersToDelete. They cause no reconcile, so only their cost counts.
        ("RayCluster", OperatorStep.DELETE_PODS, "deletes the same Pods", 1.0),
        ("RayService", OperatorStep.DELETE_CLUSTER, "deletes the same RayClusters", 0.0),
    )
}
_GRACE_SECONDS: Final = 30.0
"""An object that goes within this time explains no repetitions, and is forgotten immediately."""


class _Termination(NamedTuple):
    """Why an object stays after its deletion, and between which Unix times."""

    finalizers: str = ""
    since: float = -math.inf
    until: float = -math.inf


class RepeatedDeletions:
    """Follows the deletions of each key. One of something new is progress."""

    def __init__(self) -> None:
        self._finder = LoopFinder[LogRecord]()  # with the first deletion of the latest reconcile
        self._terminations: dict[ObjectId, _Termination] = {}  # also those that are over, while a run may need them

    def add_deletion(self, key: ObjectId, record: LogRecord) -> None:
        """Add a logged deletion."""
        if (correction := _CORRECTIONS.get(key.kind)) is None:
            return
        run = self._finder.get_run(key, correction, record.time)
        first = run.evidence if run and run.evidence.reconcile_id == record.reconcile_id else record
        # A RayService lists its RayClusters in any order, so another name says nothing there.
        if run and first.detail != run.evidence.detail and key.kind == "RayCluster":
            self._finder.note_progress(key, correction)
        count = record.count or 1
        self._finder.add(key, correction, Repeat(record.time, count, count), first)

    def add_error(self, key: ObjectId, record: LogRecord) -> None:
        """Add a failed reconcile: a deletion that may have failed is rightly tried again."""
        correction = _CORRECTIONS.get(key.kind)
        run = correction and self._finder.get_run(key, correction, record.time)
        if run and run.evidence.reconcile_id == record.reconcile_id:
            self._finder.note_progress(key, run.correction)

    def add_change(self, change: ObjectChange) -> None:
        """Add a change of a Ray object or a Pod."""
        if change.event == "DELETED":
            self._finder.end(change.id, change.t)
            known = self._terminations.pop(change.id, None)
            if known is not None and change.t - known.since > _GRACE_SECONDS:
                self._terminations[change.id] = known._replace(until=change.t)
        elif change.statements and change.statements[0].source is StatementSource.FINALIZER:
            stated = change.statements[0]
            known = self._terminations.get(change.id) or _Termination(since=min(change.t, stated.since or math.inf))
            self._terminations[change.id] = _Termination(stated.message or known.finalizers, known.since, math.inf)

    def list_loops(self) -> Iterator[tuple[Run[LogRecord], Driver]]:
        """Yield each loop with its driver; not for the time in which a worker drains, or Redis is cleaned up."""
        for run in self._finder.list_loops():
            kind, _, name = run.evidence.detail.partition("/")
            finalizers, _, gone_at = self._terminations.get(ObjectId(kind, run.key.namespace, name), _Termination())
            message = f"each reconcile deletes {kind} {name} again"
            if kind == "Pod":
                if run.last - gone_at >= USUAL_DELETION_SECONDS:
                    yield run, make_driver(OLD_NAMES, message, "workersToDelete")
            elif finalizers != REDIS_FINALIZER or run.last - run.since > REDIS_CLEANUP_SECONDS:
                message += f"; it waits for the finalizer {finalizers}" if finalizers else ""
                yield run, make_driver(OLD_CLUSTERS, message, f"finalizer {finalizers}".rstrip())

    def forget_before(self, time: float) -> None:
        """Drop the deletions that no later one can continue."""
        self._finder.forget_before(time)
        oldest = time - USUAL_DELETION_SECONDS - _MAX_PAUSE_SECONDS
        self._terminations = {name: known for name, known in self._terminations.items() if known.until >= oldest}
