"""A link before it is judged, and the links that all kinds of Ray objects share."""

import math
import shlex
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Final

from advisor.delay.steps import Owed
from advisor.delay.steps.owed import get_details
from advisor.model.chain import LinkKind, LinkState
from advisor.model.formatting import format_names
from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import WORKLOAD_KIND, ObjectId, Owner, ReasonKind, StatementSource
from advisor.reasons.chains.snapshot import Snapshot
from advisor.reasons.component import Stage
from advisor.reasons.holds import Hold

ANALYZE_COMMAND: Final = "kuberay-advisor analyze --kubernetes"
OPERATOR_USUAL_SECONDS: Final = 30.0
"""An operator that keeps up acts within a second or two; this is about the time that a restart takes."""
START_USUAL_SECONDS: Final = 600.0
"""Large images, runtime environments and models take minutes, and nothing is stated meanwhile."""
_SCHEDULER_USUAL_SECONDS: Final = 30.0
"""A scheduler binds a Pod, or states why it cannot, within a second; this is about the time that a restart takes."""
_MAX_NAMED: Final = 3
_OPERATOR_FIX: Final = (
    "It is the operator's turn, and nothing that was read says why it has not acted. The command below shows whether "
    "it runs, keeps up and watches this namespace; it needs rights in the operator's namespace, so you may have to "
    "pass this on to whoever runs it."
)
_OPERATOR_CHECK: Final = f"`{ANALYZE_COMMAND}` shows whether the operator runs and keeps up"
_UNKNOWN_FIX: Final = f"That may be why, so look it up in your KubeRay's documentation. If not, {_OPERATOR_CHECK}."


@dataclass(frozen=True, slots=True)
class DraftLink:
    """One link. If it waits, ``holds`` may say why; without any, it blocks ``usual_seconds`` after ``since``."""

    kind: LinkKind
    state: LinkState
    detail: str
    subject: ObjectId | None = None
    holds: Sequence[Hold] = ()
    since: float | None = None
    usual_seconds: float = math.inf
    message: str = ""
    fix: str = ""
    command: str = ""
    looks_healthy: bool = True  # whether what was read is as in a healthy start, so that its wait may be called usual
    owner: Owner | None = None
    reason: ReasonKind | None = None  # if it follows from several statements, and not from one hold
    owed: Owed | None = None  # the operator step that it shows


def format_kubectl(verb: str, subject: ObjectId, options: str = "") -> str:
    """Return a command about one object."""
    kind = "workloads.kueue.x-k8s.io" if subject.kind == WORKLOAD_KIND else subject.kind.lower()
    return shlex.join(("kubectl", verb, f"{kind}/{subject.name}", f"--namespace={subject.namespace}", *options.split()))


def get_last_change(*objects: ObjectChange) -> float | None:
    """Return the latest known time at which any of the objects was created, written or became ready."""
    times = [time for change in objects for time in (change.created_at or change.t, get_details(change).written_at)]
    times += [change.pod_start.ready for change in objects if change.pod_start]
    return max(filter(None, times), default=None)


def make_operator_link(
    snapshot: Snapshot, detail: str, *objects: ObjectChange, since: float | None = None
) -> DraftLink:
    """Return a link that waits for the operator; by default, since the objects last changed.

    If they have something that is not understood, it is unknown whose turn it is.
    """
    since = since or get_last_change(*objects)
    is_late = since is not None and snapshot.now - since >= OPERATOR_USUAL_SECONDS
    if is_late and not snapshot.operator_holds and (unknown := find_unknown_link(snapshot, *objects)):
        return replace(unknown, detail=f"{detail.replace('it has', 'KubeRay has', 1)}; {unknown.detail}")
    return DraftLink(
        LinkKind.OPERATOR,
        LinkState.WAITING,
        detail,
        holds=snapshot.operator_holds,
        since=since,
        usual_seconds=OPERATOR_USUAL_SECONDS,
        fix=_OPERATOR_FIX,
        command=ANALYZE_COMMAND,
        owner=Owner.PLATFORM,
    )


def find_unknown_link(snapshot: Snapshot, *objects: ObjectChange) -> DraftLink | None:
    """Return a link that names the unknown fields, conditions and Events of an object, or that Events are unread."""
    owners = [change for change in objects if change.kind != "Pod"]
    for change in owners:
        unknown = [hold.statement for hold in snapshot.list_holds(change) if not hold.match.is_known]
        names = [*get_details(change).unknown, *(f"{stated.source} {stated.reason}" for stated in unknown)]
        if names:
            return DraftLink(
                LinkKind.OBJECT,
                LinkState.UNKNOWN,
                f"not understood: {format_names(list(dict.fromkeys(names)), _MAX_NAMED)}",
                change.id,
                message=unknown[-1].text if unknown else "",
                fix=_UNKNOWN_FIX,
                command=format_kubectl("describe", change.id),
            )
    if not owners or "Event" not in snapshot.unread:
        return None
    subject = owners[0].id
    fix = f"Its Events say whether something was refused. If not, {_OPERATOR_CHECK}."
    command = format_kubectl("describe", subject)
    return DraftLink(LinkKind.OBJECT, LinkState.UNKNOWN, "Events were not read", subject, fix=fix, command=command)


def list_explaining_holds(snapshot: Snapshot, change: ObjectChange) -> list[Hold]:
    """Return the holds of a Ray object that may explain a missing operator step: known ones, apart from its queue's."""
    holds = snapshot.list_holds(change)
    drivers = {hold.match.kind for hold in holds if hold.loop and hold.role}  # shown with the Pods that they cost
    holds = [hold for hold in holds if not hold.loop and hold.match.kind not in drivers]
    return [hold for hold in holds if hold.match.is_known and not _is_about_queue(hold)]


def _is_about_queue(hold: Hold) -> bool:
    return hold.match.stage is Stage.QUEUE and not hold.statement.subject


def make_pod_link(snapshot: Snapshot, kind: LinkKind, detail: str, pod: ObjectChange) -> DraftLink:
    """Return the link of a Pod that is not ready; its wait is usual only if nothing shows or may hide a fault."""
    subject, holds = pod.id, snapshot.list_holds(pod)
    command = format_kubectl("describe", subject)
    link = DraftLink(
        kind,
        LinkState.WAITING,
        detail,
        subject,
        holds,
        snapshot.get_first_due(pod),
        START_USUAL_SECONDS,
        command=command,
    )
    if ended := next((statement for statement in pod.statements if statement.exit_code is not None), None):
        options = f"--container={ended.about} {'--previous' if ended.count else '--tail=50'}"
        fix, command = "A container has ended: read its log.", format_kubectl("logs", subject, options)
        return replace(link, message=ended.text, fix=fix, command=command, looks_healthy=False)
    if "Event" in snapshot.unread:
        return replace(link, fix="The Pod's Events, which were not read, may say why.", looks_healthy=False)
    if not holds and pod.phase == "Pending" and pod.pod_start is not None and pod.pod_start.scheduled is None:
        fix = "No scheduler has looked at the Pod. Check that its scheduler runs and keeps up, and any nodeName."
        return replace(link, usual_seconds=_SCHEDULER_USUAL_SECONDS, fix=fix, owner=Owner.PLATFORM)
    lead = "" if holds else "Nothing that was read states a reason. "
    return replace(link, fix=f"{lead}The Pod's Events and its log show how far it is.")


def is_suspended(snapshot: Snapshot, change: ObjectChange) -> bool:
    """Whether an object is suspended. A RayCluster's state stays "suspended" until its new Pods are ready."""
    if change.details:
        return change.details.is_suspended or snapshot.stays_suspended(change)
    return (change.state or "").lower() == "suspended" and not snapshot.get_pods(change.id)


def find_queue_link(snapshot: Snapshot, change: ObjectChange, *, is_admitted: bool = False) -> DraftLink | None:
    """Return the link of an object that is suspended, or has a Workload; ``is_admitted`` by its owner's Workload."""
    workload, queue = snapshot.get_workload(change), get_details(change).queue
    holds = snapshot.list_holds(workload) if workload else []
    if not holds and not is_suspended(snapshot, change):
        return DraftLink(LinkKind.QUEUE, LinkState.DONE, "admitted", workload.id) if workload else None
    holds = holds or list(filter(_is_about_queue, snapshot.list_holds(change)))
    subject, usual_seconds = (workload or change).id, OPERATOR_USUAL_SECONDS
    command = format_kubectl("describe", subject)
    if get_details(change).is_idle:
        detail, usual_seconds, holds = "the autoscaler has suspended it, because it was idle", 0.0, []
        fix = "Set spec.idleSuspend to false to resume it."
    elif holds:
        detail, fix = "Kueue has not admitted it", ""
    elif workload and get_details(workload).unknown:
        detail = f"not understood in its Workload: {format_names(get_details(workload).unknown, _MAX_NAMED)}"
        fix = "The Workload's conditions say how far it is."
    elif workload:
        detail = "Kueue has admitted it, but not resumed it" if get_details(workload).reached_at else "not admitted"
        fix = "Check that Kueue runs; the Workload's conditions say how far it is."
    elif is_admitted:
        detail = "the RayCluster is suspended, although its owner's Workload is admitted"
        fix = "Find out who sets the RayCluster's spec.suspend; its managedFields name the writer."
    elif not queue:
        field = "spec.suspend or spec.rayClusterConfig.suspend" if change.kind == "RayService" else "spec.suspend"
        detail, usual_seconds = f"{field} is true", 0.0
        fix = f"Set {field} to false, unless a queue or a person has suspended it on purpose."
    elif WORKLOAD_KIND in snapshot.unread:
        detail, fix = f"suspended in the queue {queue}", "Its Workload, which was not read, says why it waits."
        command = shlex.join(("kubectl", "get", "workloads.kueue.x-k8s.io", f"--namespace={change.namespace}"))
    else:
        detail = f"suspended in the queue {queue}, and it has no Workload"
        fix = (
            "Kueue's log says if it fails to create one, as for a missing WorkloadPriorityClass. Otherwise check that "
            f"it runs, manages this namespace, and has its integration for {change.kind}s turned on."
        )
        fix = f"Its Events, which were not read, may say why. {fix}" if "Event" in snapshot.unread else fix
    return DraftLink(
        LinkKind.QUEUE,
        LinkState.WAITING,
        detail,
        subject,
        holds,
        since=get_last_change(change),
        usual_seconds=usual_seconds,
        fix=fix,
        command=command,
    )


def find_object_link(snapshot: Snapshot, change: ObjectChange) -> DraftLink | None:
    """Return the link of an object that is being deleted, is invalid, or that KubeRay has given up."""
    subject, holds = change.id, snapshot.list_holds(change)
    command = format_kubectl("describe", subject)
    for statement in change.statements:
        if statement.source is StatementSource.FINALIZER:
            holds = [hold for hold in holds if hold.statement == statement]
            detail = f"it is being deleted{statement.message and f', and waits for the finalizer {statement.message}'}"
            return DraftLink(LinkKind.OBJECT, LinkState.WAITING, detail, subject, holds, command=command)
        if statement.reason == "InitializingTimeout":
            detail, fix = "KubeRay gave up its start", "Create the RayService again, and run why while it starts."
            return DraftLink(
                LinkKind.OBJECT, LinkState.FAILED, detail, subject, message=statement.text, fix=fix, command=command
            )
    # An Event may be about an earlier spec; it is the only statement of KubeRay versions that write no status then.
    invalid = [
        hold
        for hold in holds
        if hold.match.kind is ReasonKind.INVALID_SPEC
        and (hold.statement.reason == "ValidationFailed" or hold.statement.reason.startswith("InvalidRay"))
    ]
    return DraftLink(LinkKind.OBJECT, LinkState.WAITING, "KubeRay refuses it", subject, invalid) if invalid else None
