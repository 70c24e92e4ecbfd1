"""Adds to the links of a start what only Ray states, and what does not end after it."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from advisor.delay.steps.owed import get_details
from advisor.model.chain import LinkKind, LinkState
from advisor.model.formatting import format_age
from advisor.model.inputs.ray_state import RayReason
from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import FINISHED_STATES, StatementSource
from advisor.reasons.chains.draft_link import DraftLink, format_kubectl, make_operator_link
from advisor.reasons.chains.scale_links import ScaleUp, get_ray_statement
from advisor.reasons.chains.snapshot import Snapshot
from advisor.reasons.components.rayjob import SUBMITTER_TIMEOUT
from advisor.reasons.demand import describe_totals

_ENDED_JOB_STATES: Final = ("SUCCEEDED", "FAILED", "STOPPED")
_EXIT_USUAL_SECONDS: Final = 60.0


def add_running_links(snapshot: Snapshot, top: ObjectChange, links: Sequence[DraftLink]) -> list[DraftLink]:
    """Return the links of an object with those of its scale-up, and of its end."""
    cluster = snapshot.get_cluster(top)
    if top.state in FINISHED_STATES:
        return [*_add_submitter_error(snapshot, top, links), *_list_kept_cluster(snapshot, top, cluster)]
    links = list(links)
    place = next(
        (n for n, link in enumerate(links, 1) if (link.kind, link.state) == (LinkKind.HEAD, LinkState.DONE)), 0
    )
    heads = [pod for pod in snapshot.get_pods(cluster.id) if pod.node_type == "head"] if cluster else []
    if cluster is None or not place or not heads:
        return links
    if ending := _find_ending_link(snapshot, top, cluster):
        return [*links, ending]
    scale_up = ScaleUp(snapshot, top, cluster, heads[-1])
    own, later = list(scale_up.list_links()), links[place:]
    if all(link.state is LinkState.DONE for link in (*links, *own)) and not get_ray_statement(
        cluster, RayReason.STATUS
    ):
        own.insert(0, DraftLink(LinkKind.DEMAND, LinkState.UNKNOWN, "whether Ray's work waits was not read"))
    if any(link.kind is LinkKind.OPERATOR for link in own):
        later = [link for link in later if link.kind is not LinkKind.OPERATOR]
    elif get_ray_statement(cluster, RayReason.NO_POD):
        later = [
            replace(link, since=scale_up.requested_at) if link.kind is LinkKind.OPERATOR else link for link in later
        ]
    return [*links[:place], *own, *later]


def _add_submitter_error(snapshot: Snapshot, job: ObjectChange, links: Sequence[DraftLink]) -> list[DraftLink]:
    """Give a failed submission the error in the submitter's log."""
    holds = snapshot.list_holds(*snapshot.get_pods(job.id))
    errors = [hold for hold in holds if hold.statement.source is StatementSource.CONTAINER_LOG]
    return [replace(link, holds=errors) if errors and link.kind is LinkKind.SUBMITTER else link for link in links]


def _describe_held(snapshot: Snapshot, cluster: ObjectChange) -> str:
    """Describe what a RayCluster's Pods hold; "" without any."""
    scaling, pods = get_details(cluster).scaling, snapshot.get_pods(cluster.id)
    count = sum(pod.phase == "Running" for pod in pods)
    is_whole = scaling is not None and count == sum(group.pods for group in scaling.groups)
    totals = describe_totals((group, group.pods) for group in scaling.groups) if scaling and is_whole else ""
    return f"{count} Pod{'' if count == 1 else 's'}" + (f" ({totals})" if totals else "") if count else ""


def _list_kept_cluster(snapshot: Snapshot, job: ObjectChange, cluster: ObjectChange | None) -> list[DraftLink]:
    """Return a link for the RayCluster of a RayJob that has ended, if it still runs and no deletion is due."""
    details = get_details(job)
    if cluster is None or details.is_cluster_selected or not (held := _describe_held(snapshot, cluster)):
        return []
    if any(owed.is_certain for owed in snapshot.list_due(job)):
        return []
    age = "" if details.ended_at is None else f" for {format_age(snapshot.now - details.ended_at)} so far"
    due_at = min((owed.due_at for owed in snapshot.list_owed(job) if owed.due_at), default=None)
    plan = f"its clean-up is due in {format_age(due_at - snapshot.now)}" if due_at else "see shutdownAfterJobFinishes"
    return [DraftLink(LinkKind.CLEANUP, LinkState.DONE, f"kept{age}: {held}; {plan}", cluster.id)]


def _find_ending_link(snapshot: Snapshot, job: ObjectChange, cluster: ObjectChange) -> DraftLink | None:
    """Return the link of a RayJob that runs on although its job has ended.

    KubeRay ends it only when the submitter has ended too; from 1.4 on after five minutes at the latest
    (ray-project/kuberay, ray-operator/controllers/ray/rayjob_controller.go).
    """
    details, logged = get_details(job), get_ray_statement(cluster, RayReason.JOB_ENDED)
    if job.state != "Running" or not (logged or details.work_state in _ENDED_JOB_STATES):
        return None
    held = "" if details.is_cluster_selected else _describe_held(snapshot, cluster)
    idle = f", with {held} idle" if held else ""
    operator = make_operator_link(snapshot, f"the job has ended, but the RayJob runs on{idle}", job)
    if logged is not None and details.work_state not in _ENDED_JOB_STATES:
        fix = (
            "The operator is down or behind, or cannot reach Ray's dashboard; the command below says which. From "
            f"{SUBMITTER_TIMEOUT}, KubeRay 1.5 and later mark the RayJob Failed, whatever its result in Ray."
        )
        return replace(operator, since=logged.at or operator.since, message=logged.message, fix=fix)
    operator = replace(operator, since=details.ended_at or operator.since, usual_seconds=_EXIT_USUAL_SECONDS)
    submitters = snapshot.get_pods(job.id)
    if details.submission_mode in ("HTTPMode", "InteractiveMode") or (
        submitters and submitters[-1].phase == "Succeeded"
    ):
        return operator
    return replace(
        operator,
        kind=LinkKind.CLEANUP,
        subject=submitters[-1].id if submitters else None,
        holds=(),
        fix="KubeRay waits until the submitter has ended. A sidecar in its Pod, or a `ray job logs` that hangs, "
        "keeps it running; KubeRay 1.4 and later wait for five minutes at most.",
        command=format_kubectl("describe", (submitters[-1] if submitters else job).id),
    )
