"""Holds: statements about an object that match a known reason, and how long they apply."""

import math
from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Final, NamedTuple

from advisor.knowledge.reason_patterns import Match, match_statement
from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import OPERATOR_KIND, ReasonKind, Statement, StatementSource

FINISHED_STATES: Final = frozenset({"Complete", "Failed"})
"""States of a RayJob after which nothing waits."""
_OOM_SECONDS: Final = 600.0
"""How long an OOM kill counts as ongoing: the kubelet resets its back-off after this time."""
_CRASH_SECONDS: Final = 120.0
"""The same for other repeated exits of a container that runs again."""
_OF_OPERATOR: Final = {
    ReasonKind.CONTAINER_OOM_KILLED: ReasonKind.OPERATOR_OOM_KILLED,
    ReasonKind.CONTAINER_CRASHES: ReasonKind.OPERATOR_CRASHES,
}
_BEFORE_CONTAINERS: Final = frozenset({ReasonKind.VOLUME_FAILED, ReasonKind.SANDBOX_FAILED})


class ObjectId(NamedTuple):
    """Kind, namespace and name of an object."""

    kind: str
    namespace: str
    name: str


@dataclass(frozen=True, slots=True)
class Hold:
    """A statement that holds an object up, from ``first`` until it is withdrawn or ``expires``; Unix times."""

    subject: ObjectId  # the object that the statement is about
    statement: Statement
    match: Match
    first: float
    expires: float = math.inf
    is_head: bool = False

    def get_last(self, now: float) -> float:
        """Return when it was last stated: a state is stated for as long as it lasts."""
        is_state = self.expires == math.inf and self.statement.source not in (
            StatementSource.EVENT,
            StatementSource.LOG,
        )
        return now if is_state or self.statement.at is None else min(now, self.statement.at)

    def has_lasted(self, seconds: float, now: float) -> bool:
        """Whether it has been stated for at least that long."""
        end = now if self.expires == math.inf else self.get_last(now)
        return max(0.0, end - self.first) >= seconds

    def is_unusual(self, now: float) -> bool:
        """Whether it has lasted longer than it does in a healthy start."""
        return self.has_lasted(self.match.usual_seconds, now)


def list_holds(change: ObjectChange, operator_container: str | None = None) -> Iterator[Hold]:
    """Yield the holds of an object at the time of a change."""
    subject = ObjectId(change.kind, change.namespace, change.name)
    is_pod = change.kind in ("Pod", OPERATOR_KIND)
    for statement in _list_pod_statements(change) if is_pod else _list_ray_statements(change):
        match = match_statement(statement)
        if match is None:
            continue
        first = min(change.t, statement.since or change.t)
        hold = Hold(subject, statement, match, first, _get_expiry(change, statement), change.node_type == "head")
        if change.kind != OPERATOR_KIND:
            if not _is_single_exit(change, statement):
                yield hold
        elif _stops_operator(change, hold, operator_container):
            yield replace(hold, match=match._replace(kind=_OF_OPERATOR.get(match.kind, match.kind)))


def _list_pod_statements(pod: ObjectChange) -> Iterator[Statement]:
    """Yield a Pod's statements, without Events about a step that has succeeded since."""
    if pod.phase == "Succeeded" or any(stated.source is StatementSource.FINALIZER for stated in pod.statements):
        return
    start = pod.pod_start
    steps = () if start is None else (start.scheduled, start.sandbox, start.init_started, start.started)
    progress = math.inf if pod.ready else max(filter(None, steps), default=0.0)
    for statement in pod.statements:
        if statement.source is not StatementSource.EVENT or (statement.at or 0.0) > progress:
            yield statement


def _list_ray_statements(change: ObjectChange) -> Iterator[Statement]:
    """Yield the statements of a Ray object or a Workload; a RayJob's state is one, too."""
    sources = {statement.source for statement in change.statements}
    if change.state in FINISHED_STATES and StatementSource.FINALIZER not in sources:
        yield from (statement for statement in change.statements if statement.source is StatementSource.STATUS)
        return
    is_complete = change.state == "ready" and (change.ready_workers or 0) >= (change.desired or 0)
    is_settled = (change.ready or is_complete) and StatementSource.FINALIZER not in sources
    yield from (stated for stated in change.statements if stated.source is not StatementSource.EVENT or not is_settled)
    if change.state in ("Suspended", "Initializing") and StatementSource.STATUS not in sources:
        since = change.created_at if change.event == "EXISTING" else None
        yield Statement(source=StatementSource.STATUS, reason=change.state, since=since)


def _is_exit(statement: Statement) -> bool:
    """Whether a container has ended, and does not wait to be restarted."""
    return statement.source is StatementSource.CONTAINER and not statement.reason


def _is_single_exit(pod: ObjectChange, statement: Statement) -> bool:
    """Whether a container was restarted at most once, like a worker that the autoscaler has drained."""
    is_killed = statement.exit_reason == "OOMKilled"
    return _is_exit(statement) and statement.count <= 1 and not is_killed and pod.phase != "Failed"


def _get_expiry(change: ObjectChange, statement: Statement) -> float:
    at = statement.at or change.t
    if statement.source is StatementSource.STATUS and (change.state in FINISHED_STATES or change.phase == "Failed"):
        # A failed Pod of the operator stays for days beside the one that replaced it.
        return statement.since or at
    if not _is_exit(statement) or (change.phase == "Failed" and change.kind != OPERATOR_KIND):
        return math.inf
    if statement.exit_reason == "OOMKilled":
        return at + _OOM_SECONDS
    return at if _is_single_exit(change, statement) and change.ready else at + _CRASH_SECONDS


def _stops_operator(pod: ObjectChange, hold: Hold, container: str | None) -> bool:
    """Whether a hold of the operator's Pod is about the operator, and not about a sidecar beside it."""
    statement = hold.statement
    if statement.source is StatementSource.EVENT:
        # Without a status, it is a pasted Event, and nothing says that it is about another container.
        return hold.match.kind in _BEFORE_CONTAINERS or pod.pod_start is None
    if statement.source is not StatementSource.CONTAINER or pod.pod_start is None or pod.pod_start.initialized is None:
        return True
    return statement.about == container if container else "advisor" not in statement.about
