"""RayJobs in SidecarMode whose submitter has ended before the operator saw their RayCluster ready.

The submitter is a container of the head Pod, and submits the job as soon as the head answers. KubeRay calls a
RayCluster ready only while all containers of all its Pods are ready, and an ended container never is. So if a job ends
while a worker still waits for a node, or while the operator is down, its RayJob stays Initializing
(ray-project/kuberay, issues 4199 and 4945). Every submitter ends, so only the states of the RayJob and its RayCluster
make that a fault.
"""

from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from msgspec import structs

from advisor.knowledge.deadlines import SUBMITTER_CONTAINER
from advisor.model.inputs.ray_state import RayReason
from advisor.model.inputs.source_data import ObjectChange, SubmitterEnd
from advisor.model.reason import ObjectId, ReasonKind, Statement, StatementSource
from advisor.reasons.component import Pattern, Stage
from advisor.reasons.components.rayjob import SIDECAR_LOG
from advisor.reasons.endings.evidence import JobResult, parse_result
from advisor.reasons.holds import HEAD_CONDITION, Hold
from advisor.reasons.matching import Match

_ONLY_SUBMITTER_UNREADY: Final = f"containers with unready status: [{SUBMITTER_CONTAINER}]"
_STAYS: Final = "its submitter ended before the operator saw the RayCluster ready, so the RayJob stays Initializing"
_DELETE: Final = (
    "The head Pod cannot be ready again, so delete the RayJob to free its RayCluster. This happens if a job ends "
    "before its workers are ready, or while the operator is late. K8sJobMode submits only to a ready RayCluster."
)
_PATTERN: Final = Pattern(
    ReasonKind.CLUSTER_NOT_READY,
    stage=Stage.HEAD,
    usual_seconds=10.0,  # for a status that the operator has just written, or for a restart of the submitter
    meaning=_STAYS,
    fix=f"Read the job's result in the submitter's log, which is deleted with the head Pod. {_DELETE}",
    commands=(SIDECAR_LOG,),
)
_OUTCOMES: Final = {
    JobResult.SUCCEEDED: "succeeded",
    JobResult.FAILED: "failed",
    JobResult.STOPPED: "was stopped",
}


class EarlySidecars:
    """Keeps the end of each RayCluster's sidecar: from its head Pod, or else from the RayCluster's condition."""

    def __init__(self) -> None:
        self._by_pod: dict[ObjectId, Hold] = {}
        self._by_condition: dict[ObjectId, Hold] = {}

    def add_change(self, change: ObjectChange) -> None:
        """Add one change of an object."""
        if change.kind == "RayCluster":
            cluster, ends, hold = change.id, self._by_condition, _read_condition(change)
        elif change.node_type == "head" and change.cluster:
            cluster = ObjectId("RayCluster", change.namespace, change.cluster)
            ends, hold = self._by_pod, _read_head(change)
        else:
            return
        if hold is None or change.event == "DELETED" or change.deletion is not None:
            ends.pop(cluster, None)
        else:
            ends[cluster] = hold

    def list_ends(self) -> Iterator[tuple[ObjectId, Hold]]:
        """Yield each RayCluster whose sidecar has ended, with the hold that applies if it has never been ready."""
        yield from (self._by_condition | self._by_pod).items()


def _read_condition(cluster: ObjectChange) -> Hold | None:
    for statement in cluster.statements:
        is_completed = statement.about == HEAD_CONDITION and statement.reason == "Completed"
        if is_completed and statement.message.startswith(_ONLY_SUBMITTER_UNREADY):
            match = _make_match(_PATTERN, cluster.name)
            return Hold(cluster.id, statement, match, statement.since or cluster.t, role="submitter")
    return None


def _read_head(head: ObjectChange) -> Hold | None:
    """If Ray's own container has ended, that is why the submitter has."""
    end = head.submitter_end
    if not end or head.ended_at or head.phase != "Running":
        return None
    pattern, statement = _PATTERN, _describe_end(end)
    quote = next((stated.message for stated in head.statements if stated.reason == RayReason.JOB_RESULT), "")
    if (result := parse_result(quote)) in _OUTCOMES:
        pattern = replace(pattern, meaning=f"the job {_OUTCOMES[result]} in Ray, but {_STAYS}", fix=_DELETE)
        statement = structs.replace(statement, message=f"{statement.message}\n{quote}")
    return Hold(head.id, statement, _make_match(pattern, head.cluster or ""), end.time, role="submitter")


def _describe_end(end: SubmitterEnd) -> Statement:
    message = f"terminated with {'an error' if end.has_failed else 'exit code 0'}"
    return Statement(source=StatementSource.CONTAINER, about=SUBMITTER_CONTAINER, message=message, since=end.time)


def _make_match(pattern: Pattern, cluster: str) -> Match:
    """The first value says which holds are one reason, whatever their quotes."""
    values = (("container", SUBMITTER_CONTAINER), ("cluster", cluster))
    return Match(ReasonKind.CLUSTER_NOT_READY, pattern, values=values)
