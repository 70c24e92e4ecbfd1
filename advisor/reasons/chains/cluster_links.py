"""The links of a RayCluster: its creation, its head and its workers.

KubeRay calls it ready when it has exactly the desired Pods and all are ready (ray-project/kuberay,
ray-operator/controllers/ray/raycluster_controller.go, calculateStatus). That state stays when a Pod fails later, so the
Pods decide here.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Final

from advisor.delay.steps import OperatorStep
from advisor.delay.steps.owed import get_details
from advisor.model.chain import LinkKind, LinkState
from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import ObjectId, StatementSource
from advisor.model.start import PodStart, describe_phase
from advisor.reasons.chains.draft_link import (
    ANALYZE_COMMAND,
    OPERATOR_USUAL_SECONDS,
    START_USUAL_SECONDS,
    DraftLink,
    format_kubectl,
    get_last_change,
    list_explaining_holds,
    make_pod_link,
)
from advisor.reasons.chains.owed_links import make_leaving_link, make_owed_link
from advisor.reasons.chains.snapshot import Snapshot
from advisor.reasons.component import Stage
from advisor.reasons.holds import HEAD_CONDITION, Hold
from advisor.reasons.ranking import find_best_hold
from advisor.signals.objects.pod_history import follow_start, is_deleting
from advisor.signals.objects.start_phases import ClusterTimes, find_present_wait

_SERVE_START_SECONDS: Final = 60.0
"""By then a worker that does not start Ray fails its liveness probe, too."""


def list_ray_pods(snapshot: Snapshot, cluster: ObjectId) -> list[ObjectChange]:
    """Return the head and the workers, without those that have ended by themselves or are being deleted."""
    pods = (pod for pod in snapshot.get_pods(cluster) if pod.node_type in ("head", "worker"))
    return [pod for pod in pods if pod.phase != "Succeeded" and not is_deleting(pod)]


def list_cluster_links(snapshot: Snapshot, cluster: ObjectChange) -> Iterator[DraftLink]:
    """Yield the links of a RayCluster that exists and is not suspended."""
    subject = cluster.id
    created = DraftLink(LinkKind.CLUSTER, LinkState.DONE, "created", subject)
    pods, holds = list_ray_pods(snapshot, subject), list_explaining_holds(snapshot, cluster)
    own = [hold for hold in holds if hold.statement.about != HEAD_CONDITION]
    is_new = cluster.state is None and cluster.observed is None and not pods and not holds
    # Without Pods in the data, only the lack of a status shows that none was created.
    if is_new and (owed := snapshot.find_owed(cluster, OperatorStep.CREATE_PODS, OperatorStep.WAIT)):
        yield created
        yield make_owed_link(snapshot, owed, "it has not handled the RayCluster: there is no status")
        return
    if snapshot.has_unread_pods(cluster):
        links = list(_list_links_by_status(cluster, [hold for hold in holds if hold not in own]))
    else:
        links = list(_list_links_by_pods(snapshot, cluster, pods, own))
    is_complete = all(link.state is LinkState.DONE for link in links)
    lacks_state = is_complete and cluster.state != "ready" and all(pod.ready for pod in pods)
    stated = [hold for hold in own if hold.statement.source is not StatementSource.SPEC]
    unplaced = [] if any(link.holds is own for link in links) else stated
    if unplaced and (lacks_state or any(not hold.match.is_symptom for hold in unplaced)):
        yield replace(created, state=LinkState.WAITING, detail="the operator fails to reconcile it", holds=unplaced)
        yield from links
        return
    yield created
    yield from links
    if lacks_state:
        yield _make_status_link(snapshot, cluster, pods)


def _make_status_link(snapshot: Snapshot, cluster: ObjectChange, pods: Sequence[ObjectChange]) -> DraftLink:
    """Return the link of a RayCluster whose Pods are ready while its state is not."""
    if owed := snapshot.find_owed(cluster, OperatorStep.REPORT_READY):
        return make_owed_link(snapshot, owed, "all Pods are ready, but the status does not say so yet", *pods)
    if (
        owed := snapshot.find_owed(cluster, OperatorStep.DELETE_PODS, OperatorStep.DELETE_FAILED_PODS)
    ) and owed.is_certain:
        return make_owed_link(snapshot, owed)
    if owed := snapshot.find_owed(cluster, OperatorStep.CREATE_PODS):
        return make_owed_link(snapshot, owed, "it has not created all Pods of each group", *pods)
    if leaving := _find_leaving_link(snapshot, cluster, LinkKind.CLUSTER, ("head", "worker")):
        return leaving
    wanted, workers = get_details(cluster).workers, sum(pod.node_type == "worker" for pod in pods)
    if wanted is None or workers <= wanted:
        return DraftLink(LinkKind.CLUSTER, LinkState.UNKNOWN, "its Pods are ready, but its state is not", cluster.id)
    fix = (
        "KubeRay calls it ready only with exactly the desired Pods, and with autoscaling it leaves their removal to "
        f"the autoscaler. Raise replicas, or delete a worker. Without autoscaling, `{ANALYZE_COMMAND}` shows more."
    )
    return DraftLink(
        LinkKind.WORKERS,
        LinkState.WAITING,
        f"it has {workers} worker Pod{'s' * (workers > 1)}, and its spec asks for {wanted}",
        cluster.id,
        since=get_last_change(cluster, *pods),
        usual_seconds=OPERATOR_USUAL_SECONDS,
        fix=fix,
        command=format_kubectl("describe", cluster.id),
        looks_healthy=False,
    )


def _find_leaving_link(
    snapshot: Snapshot, cluster: ObjectChange, kind: LinkKind, roles: Sequence[str]
) -> DraftLink | None:
    pods = (pod for pod in snapshot.get_pods(cluster.id) if pod.node_type in roles)
    return next((make_leaving_link(kind, pod) for pod in pods if pod.deletion), None)


def _list_links_by_status(cluster: ObjectChange, head_holds: Sequence[Hold]) -> Iterator[DraftLink]:
    """Yield head and workers as far as the RayCluster's status shows them."""
    subject, is_ready = cluster.id, cluster.state == "ready"
    waiting = DraftLink(
        LinkKind.HEAD,
        LinkState.WAITING,
        "the head is not ready, by the RayCluster's status",
        subject,
        head_holds,
        since=cluster.created_at,
        usual_seconds=START_USUAL_SECONDS,
        fix="Its Pods, which were not read, say why.",
        command=format_kubectl("describe", subject),
    )
    if any(statement.about == HEAD_CONDITION for statement in cluster.statements):
        yield waiting
    elif is_ready:
        yield DraftLink(LinkKind.HEAD, LinkState.DONE, "ready, by the RayCluster's status")
    else:
        yield DraftLink(LinkKind.HEAD, LinkState.UNKNOWN, "Pods were not read")
    if cluster.desired and cluster.ready_workers is None:  # omitted if 0, and before KubeRay 1.2
        yield DraftLink(LinkKind.WORKERS, LinkState.UNKNOWN, "Pods were not read")
    elif cluster.desired and cluster.ready_workers is not None:
        state = LinkState.DONE if cluster.ready_workers >= cluster.desired else LinkState.WAITING
        detail = f"{cluster.ready_workers} of {cluster.desired} ready, by the RayCluster's status"
        yield replace(waiting, kind=LinkKind.WORKERS, state=state, detail=detail, holds=())


def _list_links_by_pods(
    snapshot: Snapshot, cluster: ObjectChange, pods: Sequence[ObjectChange], own: Sequence[Hold]
) -> Iterator[DraftLink]:
    """Yield head and workers; what is stated about the RayCluster explains a missing Pod."""
    heads, workers = ([pod for pod in pods if pod.node_type == role] for role in ("head", "worker"))
    wanted = get_details(cluster).workers
    wanted = (cluster.desired or 0) if wanted is None else wanted
    loops = {hold.role: hold for hold in snapshot.list_holds(cluster) if hold.loop}
    if "head" in loops:
        yield _make_loop_link(LinkKind.HEAD, loops["head"])
    elif len(heads) > 1:
        yield _make_extra_heads_link(cluster, heads)
    elif heads:
        yield _make_pods_link(snapshot, LinkKind.HEAD, heads, "")
    else:
        yield _make_missing_link(snapshot, cluster, LinkKind.HEAD, "the head Pod", own)
    if "worker" in loops:
        yield _make_loop_link(LinkKind.WORKERS, loops["worker"])
        return
    if workers:
        link = _make_workers_link(snapshot, cluster, workers, wanted)
        if len(workers) >= wanted or link.state is not LinkState.DONE:
            yield link
    if len(heads) == 1 and len(workers) < wanted:
        missing = f"{wanted - len(workers)} of {wanted} worker Pods"
        yield _make_missing_link(snapshot, cluster, LinkKind.WORKERS, missing, own)
    elif wanted and not workers:
        yield DraftLink(LinkKind.WORKERS, LinkState.NOT_REACHED, f"0 of {wanted} created")


def _make_loop_link(kind: LinkKind, hold: Hold) -> DraftLink:
    return DraftLink(kind, LinkState.WAITING, "replaced again and again", hold.subject, [hold])


def _make_extra_heads_link(cluster: ObjectChange, heads: Sequence[ObjectChange]) -> DraftLink:
    return DraftLink(
        LinkKind.HEAD,
        LinkState.BLOCKED,
        f"it has {len(heads)} head Pods",
        cluster.id,
        message=", ".join(pod.name for pod in heads),
        fix="Delete the extra head Pods: KubeRay does not, and creates no workers until then.",
        command=format_kubectl("describe", heads[-1].id),
    )


def _make_workers_link(
    snapshot: Snapshot, cluster: ObjectChange, workers: Sequence[ObjectChange], wanted: int
) -> DraftLink:
    """Return the link of the workers that exist; for those of a RayService, KubeRay's probe also waits for Serve."""
    count = f"{sum(bool(pod.ready) for pod in workers)} of {max(wanted, len(workers))} ready"
    is_served = (cluster.owner or "").startswith("RayService/") and "Event" not in snapshot.unread
    others = [pod for pod in workers if not (is_served and _awaits_replica(snapshot, pod))]
    if len(others) < len(workers):
        count += f"; {len(workers) - len(others)} running, and ready only with a Serve replica"
    return _make_pods_link(snapshot, LinkKind.WORKERS, others, count)


def _awaits_replica(snapshot: Snapshot, pod: ObjectChange) -> bool:
    started = pod.pod_start.started if pod.pod_start else None
    if pod.ready or pod.phase != "Running" or started is None or snapshot.now - started < _SERVE_START_SECONDS:
        return False
    has_ended = any(statement.exit_code is not None for statement in pod.statements)
    return not has_ended and all(hold.match.stage is Stage.READINESS for hold in snapshot.list_holds(pod))


def _make_missing_link(
    snapshot: Snapshot, cluster: ObjectChange, kind: LinkKind, missing: str, holds: Sequence[Hold]
) -> DraftLink:
    subject, details = cluster.id, get_details(cluster)
    if holds:
        return DraftLink(kind, LinkState.WAITING, f"{missing} cannot be created", subject, holds)
    if kind is LinkKind.HEAD and (leaving := _find_leaving_link(snapshot, cluster, kind, ("head",))):
        return leaving
    is_scaled = snapshot.is_scaled(cluster)
    if kind is LinkKind.HEAD and is_scaled is False:
        cause = "an annotation" if details.is_head_final else "its release"
        detail = f"the head Pod was lost, and {cause} keeps KubeRay from replacing it"
        fix = "The Events say what removed the head. Submit the RayJob again."
        return DraftLink(kind, LinkState.BLOCKED, detail, subject, fix=fix, command=format_kubectl("describe", subject))
    if owed := snapshot.find_owed(cluster, OperatorStep.CREATE_PODS, OperatorStep.DELETE_FAILED_PODS):
        doubt = "; KubeRay 1.5 never replaces that of a RayJob" if is_scaled is None else ""
        return make_owed_link(snapshot, owed, f"it has not created {missing}{doubt}", *snapshot.get_pods(subject))
    unknown = DraftLink(
        kind, LinkState.UNKNOWN, f"it lacks {missing}, and the data does not show whose turn it is", subject
    )
    return _find_leaving_link(snapshot, cluster, kind, ("head", "worker")) or unknown


def _make_pods_link(snapshot: Snapshot, kind: LinkKind, pods: Sequence[ObjectChange], count: str) -> DraftLink:
    """Return the link of a group of Pods, represented by the Pod with the most specific statement."""
    unready = [pod for pod in pods if not pod.ready]
    if not unready:
        exits = [f"earlier, {hold.statement.text}" for hold in snapshot.list_holds(*pods)[:1]]
        subject = pods[0].id if len(pods) == 1 else None
        return DraftLink(kind, LinkState.DONE, "; ".join((count or "ready", *exits)), subject)
    best = find_best_hold(snapshot.list_holds(*unready), snapshot.now)
    pod = next(pod for pod in unready if best is None or pod.name == best.subject.name)
    return make_pod_link(snapshot, kind, "; ".join(filter(None, (count, _describe_pod(pod, snapshot.now)))), pod)


def _describe_pod(pod: ObjectChange, now: float) -> str:
    stated = pod.pod_start or PodStart(created=pod.t, has_status=False)
    times = ClusterTimes(created=stated.created, end=now + 1.0, is_ready=False)
    phase, waited_for = find_present_wait(times, [follow_start(None, stated, pod, now)])
    return describe_phase(phase, is_head=pod.node_type == "head") if waited_for else "not ready"
