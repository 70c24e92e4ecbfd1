"""Gives each request a key that stays the same when the watcher restarts.

The service must count a request once, even if the watcher restarts and finds the request again. So the key is not the
time at which the watcher saw the request. It is a timestamp in the Ray object itself: that of the write which asked for
the request (see `_find_asking_time`). Only if the object has no such timestamp is the watcher's own time used.

For example, a RayJob is created at 100 s. A watcher that sees the creation gives the start the key "100.000", and so
does a watcher that finds the RayJob at 190 s. Kubernetes' timestamps have only whole seconds, so two requests can have
the same time. If a RayCluster's first two repairs both have the time 500 s, their keys are "500.000" and "500.000+1".
The suffix is not stored anywhere, so a watcher that restarts during the second repair gives it the key "500.000".
"""

import math
from collections.abc import Iterable

from advisor.delay.state import Family
from advisor.delay.steps.owed import Owed, get_details, get_spec_time
from advisor.delay.steps.rayjob import UNSUBMITTED_STATES
from advisor.model.incident import Category, RequestKind
from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import ObjectId


class RequestKeys:
    """Makes the keys of requests, and remembers enough of each family's earlier keys to avoid a duplicate."""

    def __init__(self) -> None:
        # For each family, and in it for each kind of object and category of request: the latest time that a key has
        # used, and the number of keys so far.
        self._issued: dict[ObjectId, dict[tuple[str, Category], tuple[float, int]]] = {}

    def make_key(self, top: ObjectId, family: Family | None, owed: Owed, now: float) -> str:
        """Return the key of a new request whose first step is ``owed``, such as "100.000".

        The key is a Unix time from the object, or ``now`` if the object has no suitable timestamp. If that time is not
        later than the time of an earlier key for the same kind of object and category in this family, the number of
        those earlier keys is appended, as in "100.000+1".
        """
        subject = owed.actor
        if family is not None and family.owner is not None and owed.subject == top:
            subject = family.owner
        clusters = () if family is None else family.list_clusters()
        time = _find_asking_time(subject, owed, clusters) or now

        issued = self._issued.setdefault(top, {})
        latest_time, key_count = issued.get((subject.kind, owed.category), (-math.inf, 0))
        issued[subject.kind, owed.category] = (max(time, latest_time), key_count + 1)
        return f"{time:.3f}" if time > latest_time else f"{time:.3f}+{key_count}"

    def list_tops(self) -> list[ObjectId]:
        """Return the top object of each family whose keys are remembered."""
        return list(self._issued)

    def forget(self, top: ObjectId) -> None:
        """Forget the earlier keys of a family, if it has any."""
        self._issued.pop(top, None)


def _find_asking_time(subject: ObjectChange, owed: Owed, clusters: Iterable[ObjectChange]) -> float | None:
    """Return the time of the write that asked for a request; None if the object ``subject`` does not show it.

    For a start that `_is_dated_by_creation` selects, that is the creation of the object, however often its spec is
    edited during the start. A scale-up is never such a start. For a scale-up, a repair or a clean-up of an object that
    is being deleted, it is the deletion. Nobody asks for a repair, so any other repair gets the time of the object's
    last status. In all other cases it is the last write of the spec.
    """
    is_start = owed.category is Category.START and owed.kind is not RequestKind.SCALE_UP
    if is_start and _is_dated_by_creation(subject, clusters):
        return subject.created_at
    if subject.deletion is not None and not is_start:
        return subject.deletion.since
    if owed.category is Category.REPAIR:
        return get_details(subject).status_written_at
    return get_spec_time(subject)


def _is_dated_by_creation(subject: ObjectChange, clusters: Iterable[ObjectChange]) -> bool:
    """Whether the key of an object's start has to use the object's creation, and not the last write of its spec.

    That is so for a RayCluster that has no state yet, and for a RayService none of whose RayClusters was ever ready.

    For a RayJob, it is so only if the job is not submitted yet, and its spec was written after its RayCluster was
    created. Such a write is an edit during the start. A write that resumes a suspended RayJob asks for a new start
    instead, and the RayCluster of that start is newer than the write.
    """
    if subject.kind == "RayJob":
        is_edited = any((cluster.created_at or math.inf) < (get_spec_time(subject) or 0.0) for cluster in clusters)
        return is_edited and subject.state in UNSUBMITTED_STATES
    if subject.kind == "RayService":
        return all(get_details(cluster).reached_at is None for cluster in clusters)
    return not subject.state
