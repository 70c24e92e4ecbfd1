"""Objects whose cause is gone, and that only wait for the operator's next retry.

A failed reconcile is retried after 5 ms, and after twice as long each further time, up to 1000 s
(kubernetes-sigs/controller-runtime, pkg/controller/controller.go). An event of the object ends that wait. A changed
annotation is one for every kind: it passes the predicates of RayClusters and RayServices, and RayJobs have none
(ray-project/kuberay, `SetupWithManager` in ray-operator/controllers/ray/*_controller.go, from 1.1 to 1.7). The delays
are only in the operator's memory, so a restart ends them all.
"""

import math
import re
from bisect import bisect_left, bisect_right, insort
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import Final

from msgspec import structs

from advisor.knowledge.defaults import FIRST_BACKOFF_SECONDS, MAX_BACKOFF_SECONDS
from advisor.model.formatting import format_clock, format_instant
from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import OPERATOR_KIND, ObjectId, ReasonKind, Statement, StatementSource
from advisor.reasons.holds import SKEW_SECONDS, Hold
from advisor.reasons.kinds import OUTAGES
from advisor.reasons.matching import match_statement

_MAX_DOUBLINGS: Final = 18
_FAILED_CREATION: Final = re.compile(r"Failed(?:To)?Create(?:Head|Worker)?(?P<kind>Pod|RayCluster)")
"""The reason of KubeRay's Event or condition."""
_NO_CLUSTER: Final = re.compile(r"RayClusterNotFound|cluster ?[sS]elector mode")
_MEANING: Final = "the cause has been gone since {resumed}, and the back-off ends by {due}"
_FIX: Final = (
    "{change}, so wait for the operator's next retry, at {due} at the latest. Or make it try "
    "now with this command, which only sets an annotation."
)
_ANNOTATE: Final = "kubectl annotate {} --overwrite kuberay-advisor/retry={{stamp}}"
_ONE_OBJECT: Final = _ANNOTATE.format("{kind} {name} --namespace {namespace}")
_ONE_NAMESPACE: Final = _ANNOTATE.format("{kind} --all --namespace {namespace}")
_ALL_NAMESPACES: Final = _ANNOTATE.format("{kind} --all --all-namespaces")


class Retries:
    """Follows the creations of Pods and RayClusters, which show when an outage is over."""

    def __init__(self) -> None:
        self._created: dict[tuple[str, str], list[float]] = {}  # sorted times, by kind and namespace
        self._selected: dict[ObjectId, ObjectId] = {}  # the RayCluster for which a RayJob waits
        self._clusters: dict[ObjectId, float] = {}  # with their creation
        self._started_at = -math.inf  # the operator's present process

    def add_start(self, time: float) -> None:
        """Note a start of the operator."""
        self._started_at = max(self._started_at, time)

    def add(self, change: ObjectChange) -> None:
        """Add one change."""
        self._follow_selection(change)
        if change.kind == OPERATOR_KIND and change.pod_start and change.pod_start.started:
            self.add_start(change.pod_start.started)
        if change.event not in ("ADDED", "EXISTING"):
            return
        is_by_operator = (change.kind == "Pod" and change.cluster) or (change.kind == "RayCluster" and change.owner)
        created = change.t if change.event == "ADDED" else change.created_at
        if is_by_operator and created is not None:
            insort(self._created.setdefault((change.kind, change.namespace), []), created)

    def _follow_selection(self, change: ObjectChange) -> None:
        exists, details = change.event != "DELETED", change.details
        if change.kind == "RayCluster":
            self._clusters.pop(change.id, None)
            if exists and change.created_at is not None:
                self._clusters[change.id] = change.created_at
        elif change.kind == "RayJob":
            self._selected.pop(change.id, None)
            if exists and details and details.is_cluster_selected and change.state == "Initializing":
                self._selected[change.id] = ObjectId("RayCluster", change.namespace, details.cluster)

    def mark(self, holds: Iterable[Hold], now: float) -> dict[Hold, Hold]:
        """Return what stands for each of the current holds whose cause is gone; some have expired with it."""
        by_object: dict[tuple[ObjectId, ReasonKind], list[Hold]] = {}
        early: dict[ObjectId, list[Hold]] = {}
        for hold in holds:
            if hold.subject in self._selected and _NO_CLUSTER.search(hold.statement.text):
                early.setdefault(hold.subject, []).append(hold)
            elif hold.match.kind in OUTAGES:
                by_object.setdefault((hold.subject, hold.match.kind), []).append(hold)
        outages: dict[tuple[ReasonKind, str], list[list[Hold]]] = {}
        for (_, kind), own in by_object.items():
            if created := _find_refused_kind(own):
                outages.setdefault((kind, created), []).append(own)
        marked = dict(pair for (_, created), objects in outages.items() for pair in self._mark(objects, created, now))
        return marked | dict(pair for job, own in early.items() for pair in self._mark_early_job(job, own, now))

    def _mark_early_job(self, job: ObjectId, holds: Sequence[Hold], now: float) -> Iterator[tuple[Hold, Hold]]:
        """Mark a RayJob that came before its RayCluster; one that it does not own does not wake it."""
        created_at = self._clusters.get(self._selected[job])
        if created_at is not None and (due := _find_next_retry(holds, created_at, now)) is not None:
            yield from ((hold, _describe(hold, "The RayCluster exists now", created_at, due, now)) for hold in holds)

    def _mark(self, objects: Sequence[Sequence[Hold]], created: str, now: float) -> Iterator[tuple[Hold, Hold]]:
        resumed = self._find_end([hold for own in objects for hold in own], created)
        if resumed is None:
            return
        for own in objects:
            failed_at = max(hold.statement.at or hold.first for hold in own)
            if failed_at < self._started_at:
                yield from ((hold, _end(hold, failed_at)) for hold in own)
            elif (due := _find_next_retry(own, resumed, now)) is not None:
                yield from (
                    (hold, _describe(hold, f"New {created}s are accepted again", resumed, due, now)) for hold in own
                )

    def _find_end(self, holds: Sequence[Hold], created: str) -> float | None:
        """Return the first creation after the last failure; None without one.

        If creations also succeeded between the failures, the cause spares some objects, and a later one proves nothing.
        """
        first = min(hold.first for hold in holds)
        last = max(hold.statement.at or hold.first for hold in holds)
        following = []
        for namespace in {hold.subject.namespace for hold in holds}:
            times = self._created.get((created, namespace), [])
            if bisect_right(times, first + SKEW_SECONDS) < bisect_left(times, last - SKEW_SECONDS):
                return None
            later = bisect_right(times, last + SKEW_SECONDS)
            following += times[later : later + 1]
        return min(following, default=None)

    def forget_before(self, time: float) -> None:
        """Drop the creations from before any failure that can still wait for its retry."""
        oldest = time - MAX_BACKOFF_SECONDS
        recent = {key: times[bisect_left(times, oldest) :] for key, times in self._created.items()}
        self._created = {key: times for key, times in recent.items() if times}


def is_outage(statement: Statement) -> bool:
    """Whether a statement says that a creation failed for a cause that refuses all alike."""
    match = match_statement(statement) if _FAILED_CREATION.fullmatch(statement.reason) else None
    return match is not None and match.kind in OUTAGES


def _find_refused_kind(holds: Iterable[Hold]) -> str | None:
    """Return the kind of object that the operator fails to create, if a statement names it."""
    found = (_FAILED_CREATION.fullmatch(hold.statement.reason) for hold in holds)
    return next((match["kind"] for match in found if match), None)


def _find_next_retry(holds: Sequence[Hold], resumed: float, now: float) -> float | None:
    """Return the latest time of one object's next retry; None if it must have had one since the cause went."""
    logged = next((hold for hold in holds if hold.statement.source is StatementSource.LOG), None)
    if logged is None:  # Events are rate-limited, so they do not show the last failure
        candidates = [resumed + MAX_BACKOFF_SECONDS]
    else:
        last = logged.statement.at or logged.first
        delay = FIRST_BACKOFF_SECONDS * 2 ** min(logged.statement.count - 1, _MAX_DOUBLINGS)
        is_whole_run = logged.first <= min(hold.first for hold in holds) + SKEW_SECONDS
        candidates = [last + min(delay, MAX_BACKOFF_SECONDS)] if is_whole_run else []
        candidates.append(last + MAX_BACKOFF_SECONDS)
    return next((time for time in candidates if time > now), None)


def _end(hold: Hold, failed_at: float) -> Hold:
    """Return a hold that ended with its last failure, although its object goes on stating it until it is reconciled."""
    return replace(hold, statement=structs.replace(hold.statement, at=failed_at), expires=failed_at)


def _describe(hold: Hold, change: str, resumed: float, due: float, now: float) -> Hold:
    """Return a hold that has the words for a retry in place of those for its cause."""
    values = (
        ("resumed", format_clock(format_instant(resumed), now)),
        ("due", format_clock(format_instant(due), now)),
        ("change", change),
        ("stamp", f"{now:.0f}"),
    )
    pattern = replace(hold.match.pattern, meaning=_MEANING, fix=_FIX, commands=(_ONE_OBJECT,), places={})
    return replace(hold, match=hold.match._replace(pattern=pattern, values=values), retry_by=due, resumed_at=resumed)


def join_retries(holds: Sequence[Hold]) -> Hold:
    """Return the hold that is retried last, with a command that reaches the objects of all."""
    last = max(holds, key=lambda hold: hold.retry_by or 0.0)
    if len(holds) == 1:
        return last
    command = _ONE_NAMESPACE if len({hold.subject.namespace for hold in holds}) == 1 else _ALL_NAMESPACES
    return replace(last, match=last.match._replace(pattern=replace(last.match.pattern, commands=(command,))))
