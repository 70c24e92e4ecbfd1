"""A link before it is judged, and the steps that all kinds of Ray objects share."""

import math
import shlex
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from advisor.model.chain import LinkKind, LinkState
from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import WORKLOAD_KIND, ObjectId, ReasonKind, StatementSource
from advisor.reasons.chains.snapshot import Snapshot, get_details, get_id
from advisor.reasons.holds import Hold

ANALYZE_COMMAND: Final = "kuberay-advisor analyze --kubernetes"
OPERATOR_USUAL_SECONDS: Final = 30.0
"""An operator that keeps up acts within a second or two; this is about the time that a restart takes."""
START_USUAL_SECONDS: Final = 600.0
"""Large images, runtime environments and models take minutes, and nothing is stated meanwhile."""
_OPERATOR_FIX: Final = (
    "The operator is down, behind, failing, or does not watch this namespace. The command below says which; it needs "
    "rights in the operator's namespace, so you may have to pass this on to whoever runs it."
)


@dataclass(frozen=True, slots=True)
class Step:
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


def format_kubectl(verb: str, subject: ObjectId, options: str = "") -> str:
    """Return a command about one object."""
    kind = "workloads.kueue.x-k8s.io" if subject.kind == WORKLOAD_KIND else subject.kind.lower()
    return shlex.join(("kubectl", verb, f"{kind}/{subject.name}", f"--namespace={subject.namespace}", *options.split()))


def get_last_change(*objects: ObjectChange) -> float | None:
    """Return the latest known time at which any of the objects was created, written or became ready."""
    times = [time for change in objects for time in (change.created_at or change.t, get_details(change).written_at)]
    times += [change.pod_start.ready for change in objects if change.pod_start]
    return max(filter(None, times), default=None)


def make_operator_step(snapshot: Snapshot, detail: str, *objects: ObjectChange) -> Step:
    """Return a step that has waited for the operator since the objects last changed."""
    return Step(
        LinkKind.OPERATOR,
        LinkState.WAITING,
        detail,
        holds=snapshot.operator_holds,
        since=get_last_change(*objects),
        usual_seconds=OPERATOR_USUAL_SECONDS,
        fix=_OPERATOR_FIX,
        command=ANALYZE_COMMAND,
    )


def is_suspended(snapshot: Snapshot, change: ObjectChange) -> bool:
    """Whether an object is suspended. A RayCluster's state stays "suspended" until its new Pods are ready."""
    if change.details:
        return change.details.is_suspended
    return (change.state or "").lower() == "suspended" and not snapshot.get_pods(get_id(change))


def find_queue_step(snapshot: Snapshot, change: ObjectChange) -> Step | None:
    """Return the step of an object that is suspended, or has a Workload of Kueue."""
    workload, queue = snapshot.get_workload(change), get_details(change).queue
    holds = snapshot.list_holds(workload) if workload else []
    if not holds and not is_suspended(snapshot, change):
        return Step(LinkKind.QUEUE, LinkState.DONE, "admitted", get_id(workload)) if workload else None
    subject, usual_seconds = get_id(workload or change), OPERATOR_USUAL_SECONDS
    command = format_kubectl("describe", subject)
    if holds:
        detail, fix = "Kueue has not admitted it", ""
    elif workload:
        detail = "Kueue has admitted it, but not resumed it" if get_details(workload).reached_at else "not admitted"
        fix = "Check that Kueue runs; the Workload's conditions say how far it is."
    elif not queue:
        detail, usual_seconds = "spec.suspend is true", 0.0
        fix = "Set spec.suspend to false, unless a queue or a person has suspended it on purpose."
    elif WORKLOAD_KIND in snapshot.unread:
        detail, fix = f"suspended in the queue {queue}", "Its Workload, which was not read, says why it waits."
        command = shlex.join(("kubectl", "get", "workloads.kueue.x-k8s.io", f"--namespace={change.namespace}"))
    else:
        detail = f"suspended in the queue {queue}, and it has no Workload"
        fix = f"Check that Kueue runs, manages this namespace, and has its integration for {change.kind}s turned on."
    return Step(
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


def find_object_step(snapshot: Snapshot, change: ObjectChange) -> Step | None:
    """Return the step of an object that is being deleted, is invalid, or that KubeRay has given up."""
    subject, holds = get_id(change), snapshot.list_holds(change)
    command = format_kubectl("describe", subject)
    for statement in change.statements:
        if statement.source is StatementSource.FINALIZER:
            holds = [hold for hold in holds if hold.statement == statement]
            return Step(LinkKind.OBJECT, LinkState.WAITING, "it is being deleted", subject, holds, command=command)
        if statement.reason == "InitializingTimeout":
            detail, fix = "KubeRay gave up its start", "Create the RayService again, and run why while it starts."
            return Step(
                LinkKind.OBJECT, LinkState.FAILED, detail, subject, message=statement.text, fix=fix, command=command
            )
    # An Event may be about an earlier spec; it is the only statement of KubeRay versions that write no status then.
    invalid = [
        hold
        for hold in holds
        if hold.match.kind is ReasonKind.INVALID_SPEC
        and (hold.statement.reason == "ValidationFailed" or hold.statement.reason.startswith("InvalidRay"))
    ]
    return Step(LinkKind.OBJECT, LinkState.WAITING, "KubeRay refuses it", subject, invalid) if invalid else None
