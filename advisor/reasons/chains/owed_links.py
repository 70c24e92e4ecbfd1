"""Words the operator steps that are owed; `advisor.delay.steps` decides which they are, and since when."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Final

from advisor.delay.steps import OperatorStep, Owed
from advisor.model.chain import LinkKind, LinkState
from advisor.model.inputs.source_data import ObjectChange
from advisor.reasons.chains.draft_link import (
    DraftLink,
    find_object_link,
    format_kubectl,
    is_suspended,
    list_explaining_holds,
    make_operator_link,
)
from advisor.reasons.chains.snapshot import Snapshot

_DELETION_USUAL_SECONDS: Final = 60.0
"""After the end of its grace period."""
_UNDONE: Final = {
    OperatorStep.UPDATE: "handled the change of the {kind}'s spec",
    OperatorStep.DELETE_FAILED_PODS: "replaced the Pods that have ended",
    OperatorStep.DELETE_PODS: "deleted {count} surplus Pod{s}",
    OperatorStep.SUSPEND: "suspended the {kind}",
    OperatorStep.END_JOB: "ended the RayJob, whose head Pod is lost",
    OperatorStep.DELETE_CLUSTER: "deleted the RayCluster",
    OperatorStep.DELETE_JOB: "deleted the finished RayJob",
    OperatorStep.REMOVE_FINALIZER: "removed its finalizer",
}
"""The operator steps that have no fixed place in a start."""
_UNDONE_IN_TIME: Final = {
    OperatorStep.SUSPEND: "removed the workers of the finished RayJob",
    OperatorStep.END_JOB: "ended the RayJob, whose deadline has passed",
}


def make_owed_link(snapshot: Snapshot, owed: Owed, detail: str = "", *others: ObjectChange) -> DraftLink:
    """Return the link of an owed operator step.

    Without a due time, it counts from the last change of its actor or others.
    """
    pods = snapshot.get_pods(owed.actor.id)
    if leaving := next((pod for pod in pods if pod.name == owed.terminating_pod), None):
        link = make_leaving_link(LinkKind.HEAD if leaving.node_type == "head" else LinkKind.WORKERS, leaving)
    else:
        link = make_operator_link(snapshot, detail or _describe(owed), owed.actor, *others, since=owed.due_at)
    return replace(link, owed=owed)


def make_leaving_link(kind: LinkKind, pod: ObjectChange) -> DraftLink:
    """Return the link of a Pod that is being deleted: KubeRay counts it until it is gone."""
    return DraftLink(
        kind,
        LinkState.WAITING,
        "KubeRay waits until an old Pod is deleted",
        pod.id,
        since=pod.statements[0].since,
        usual_seconds=_DELETION_USUAL_SECONDS,
        message="; ".join(statement.text for statement in pod.statements[1:2]),
        fix="Check the Pod's finalizers, and that its node is up.",
        command=format_kubectl("describe", pod.id),
    )


def add_owed_links(snapshot: Snapshot, top: ObjectChange, links: Sequence[DraftLink]) -> list[DraftLink]:
    """Add what is due and has no link yet. What ends the object's run comes first: the other waits end with it."""
    before, after = list[DraftLink](), list[DraftLink]()
    for owed in _list_due(snapshot, top):
        if any(link.owed == owed for link in links):
            continue
        link = make_owed_link(snapshot, owed)
        holds = list_explaining_holds(snapshot, owed.actor)
        if refusals := [hold for hold in holds if hold.statement.reason.startswith(("FailedToDelete", "FailedDelete"))]:
            link = DraftLink(
                LinkKind.CLEANUP, LinkState.WAITING, "the operator's deletion fails", owed.actor.id, refusals
            )
        is_ending = top.deletion or is_suspended(snapshot, top) or (owed.step is OperatorStep.END_JOB and owed.is_timed)
        (before if is_ending else after).append(link)
    return [*before, *links, *after]


def _list_due(snapshot: Snapshot, top: ObjectChange) -> Iterator[Owed]:
    cluster = None if top.kind == "RayCluster" else snapshot.get_cluster(top)
    for actor in filter(None, (top, cluster)):
        if find_object_link(snapshot, actor) is not None:  # invalid, given up or being deleted
            yield from filter(None, [snapshot.find_owed(actor, OperatorStep.REMOVE_FINALIZER)])
            return
        yield from (owed for owed in snapshot.list_due(actor) if owed.is_certain and owed.step in _UNDONE)


def _describe(owed: Owed) -> str:
    undone = (_UNDONE | _UNDONE_IN_TIME if owed.is_timed else _UNDONE)[owed.step]
    return "it has not " + undone.format(kind=owed.actor.kind, count=owed.pod_count, s="s" * (owed.pod_count != 1))
