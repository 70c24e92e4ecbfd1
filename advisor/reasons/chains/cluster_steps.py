"""The steps of a RayCluster: its creation, its head and its workers.

KubeRay calls it ready when it has exactly the desired Pods and all are ready (ray-project/kuberay,
ray-operator/controllers/ray/raycluster_controller.go, calculateStatus). That state stays when a Pod fails later, so the
Pods decide here.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Final

from advisor.model.chain import LinkKind, LinkState
from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import ObjectId, StatementSource
from advisor.model.start import PodStart, describe_phase
from advisor.reasons.chains.snapshot import Snapshot, get_details
from advisor.reasons.chains.step import (
    ANALYZE_COMMAND,
    START_USUAL_SECONDS,
    Step,
    format_kubectl,
    list_explaining_holds,
    make_operator_step,
    make_pod_step,
)
from advisor.reasons.component import Stage
from advisor.reasons.holds import HEAD_CONDITION, Hold, get_id
from advisor.reasons.ranking import find_best_hold
from advisor.signals.objects.pod_history import follow_start, is_deleting
from advisor.signals.objects.start_phases import ClusterTimes, find_present_wait

_DELETION_USUAL_SECONDS: Final = 60.0
"""After the end of its grace period."""
_SERVE_START_SECONDS: Final = 60.0
"""By then a worker that does not start Ray fails its liveness probe, too."""


def list_ray_pods(snapshot: Snapshot, cluster: ObjectId) -> list[ObjectChange]:
    """Return the head and the workers, without those that have ended by themselves or are being deleted."""
    pods = (pod for pod in snapshot.get_pods(cluster) if pod.node_type in ("head", "worker"))
    return [pod for pod in pods if pod.phase != "Succeeded" and not is_deleting(pod)]


def list_cluster_steps(snapshot: Snapshot, cluster: ObjectChange) -> Iterator[Step]:
    """Yield the steps of a RayCluster that exists and is not suspended."""
    subject = get_id(cluster)
    created = Step(LinkKind.CLUSTER, LinkState.DONE, "created", subject)
    pods, holds = list_ray_pods(snapshot, subject), list_explaining_holds(snapshot, cluster)
    own = [hold for hold in holds if hold.statement.about != HEAD_CONDITION]
    if cluster.state is None and cluster.observed is None and not pods and not holds:
        yield created
        yield make_operator_step(snapshot, "it has not handled the RayCluster: there is no status", cluster)
        return
    if "Pod" in snapshot.unread and all(statement.reason != "HeadPodNotFound" for statement in cluster.statements):
        steps = list(_list_steps_by_status(cluster, [hold for hold in holds if hold not in own]))
    else:
        steps = list(_list_steps_by_pods(snapshot, cluster, pods, own))
    is_complete = all(step.state is LinkState.DONE for step in steps)
    lacks_state = is_complete and cluster.state != "ready" and all(pod.ready for pod in pods)
    stated = [hold for hold in own if hold.statement.source is not StatementSource.SPEC]
    unplaced = [] if any(step.holds is own for step in steps) else stated
    if unplaced and (lacks_state or any(not hold.match.is_symptom for hold in unplaced)):
        yield replace(created, state=LinkState.WAITING, detail="the operator fails to reconcile it", holds=unplaced)
        yield from steps
        return
    yield created
    yield from steps
    if lacks_state:
        yield _make_status_step(snapshot, cluster, pods)


def _make_status_step(snapshot: Snapshot, cluster: ObjectChange, pods: Sequence[ObjectChange]) -> Step:
    """Return the step of a RayCluster whose Pods are ready while its state is not."""
    if leaving := _find_leaving_step(snapshot, cluster, LinkKind.CLUSTER, ("head", "worker")):
        return leaving
    step = make_operator_step(snapshot, "all Pods are ready, but it has not written the state ready", cluster, *pods)
    wanted, scaling = get_details(cluster).workers, get_details(cluster).scaling
    workers = sum(pod.node_type == "worker" for pod in pods)
    if wanted is None or workers <= wanted:
        return step
    detail = f"it has {workers} worker Pod{'s' * (workers > 1)}, and its spec asks for {wanted}"
    if scaling is not None and not scaling.has_autoscaler:
        return make_operator_step(
            snapshot, f"it has not deleted surplus Pods: the RayCluster {detail[3:]}", cluster, *pods
        )
    fix = (
        "KubeRay calls it ready only with exactly the desired Pods, and with autoscaling it leaves their removal to "
        f"the autoscaler. Raise replicas, or delete a worker. Without autoscaling, `{ANALYZE_COMMAND}` shows more."
    )
    subject = get_id(cluster)
    command = format_kubectl("describe", subject)
    return replace(
        step,
        kind=LinkKind.WORKERS,
        state=LinkState.WAITING,
        detail=detail,
        subject=subject,
        holds=(),
        fix=fix,
        command=command,
        looks_healthy=False,
        owner=None,
    )


def _find_leaving_step(snapshot: Snapshot, cluster: ObjectChange, kind: LinkKind, roles: Sequence[str]) -> Step | None:
    """Return the step of a Pod that is being deleted: KubeRay counts it until it is gone."""
    pods = (pod for pod in snapshot.get_pods(get_id(cluster)) if pod.node_type in roles)
    leaving = next(filter(is_deleting, pods), None)
    if leaving is None:
        return None
    return Step(
        kind,
        LinkState.WAITING,
        "KubeRay waits until an old Pod is deleted",
        get_id(leaving),
        since=leaving.statements[0].since,
        usual_seconds=_DELETION_USUAL_SECONDS,
        message="; ".join(statement.text for statement in leaving.statements[1:2]),
        fix="Check the Pod's finalizers, and that its node is up.",
        command=format_kubectl("describe", get_id(leaving)),
    )


def _list_steps_by_status(cluster: ObjectChange, head_holds: Sequence[Hold]) -> Iterator[Step]:
    """Yield head and workers as far as the RayCluster's status shows them."""
    subject, is_ready = get_id(cluster), cluster.state == "ready"
    waiting = Step(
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
        yield Step(LinkKind.HEAD, LinkState.DONE, "ready, by the RayCluster's status")
    else:
        yield Step(LinkKind.HEAD, LinkState.UNKNOWN, "Pods were not read")
    if cluster.desired and cluster.ready_workers is None:  # omitted if 0, and before KubeRay 1.2
        yield Step(LinkKind.WORKERS, LinkState.UNKNOWN, "Pods were not read")
    elif cluster.desired and cluster.ready_workers is not None:
        state = LinkState.DONE if cluster.ready_workers >= cluster.desired else LinkState.WAITING
        detail = f"{cluster.ready_workers} of {cluster.desired} ready, by the RayCluster's status"
        yield replace(waiting, kind=LinkKind.WORKERS, state=state, detail=detail, holds=())


def _list_steps_by_pods(
    snapshot: Snapshot, cluster: ObjectChange, pods: Sequence[ObjectChange], own: Sequence[Hold]
) -> Iterator[Step]:
    """Yield head and workers; what is stated about the RayCluster explains a missing Pod."""
    heads, workers = ([pod for pod in pods if pod.node_type == role] for role in ("head", "worker"))
    wanted = get_details(cluster).workers
    wanted = (cluster.desired or 0) if wanted is None else wanted
    loops = {hold.role: hold for hold in snapshot.list_holds(cluster) if hold.loop}
    if "head" in loops:
        yield _make_loop_step(LinkKind.HEAD, loops["head"])
    elif len(heads) > 1:
        yield _make_extra_heads_step(cluster, heads)
    elif heads:
        yield _make_pods_step(snapshot, LinkKind.HEAD, heads, "")
    else:
        yield _make_missing_step(snapshot, cluster, LinkKind.HEAD, "the head Pod", own)
    if "worker" in loops:
        yield _make_loop_step(LinkKind.WORKERS, loops["worker"])
        return
    if workers:
        step = _make_workers_step(snapshot, cluster, workers, wanted)
        if len(workers) >= wanted or step.state is not LinkState.DONE:
            yield step
    if len(heads) == 1 and len(workers) < wanted:
        missing = f"{wanted - len(workers)} of {wanted} worker Pods"
        yield _make_missing_step(snapshot, cluster, LinkKind.WORKERS, missing, own)
    elif wanted and not workers:
        yield Step(LinkKind.WORKERS, LinkState.NOT_REACHED, f"0 of {wanted} created")


def _make_loop_step(kind: LinkKind, hold: Hold) -> Step:
    return Step(kind, LinkState.WAITING, "replaced again and again", hold.subject, [hold])


def _make_extra_heads_step(cluster: ObjectChange, heads: Sequence[ObjectChange]) -> Step:
    return Step(
        LinkKind.HEAD,
        LinkState.BLOCKED,
        f"it has {len(heads)} head Pods",
        get_id(cluster),
        message=", ".join(pod.name for pod in heads),
        fix="Delete the extra head Pods: KubeRay does not, and creates no workers until then.",
        command=format_kubectl("describe", get_id(heads[-1])),
    )


def _make_workers_step(snapshot: Snapshot, cluster: ObjectChange, workers: Sequence[ObjectChange], wanted: int) -> Step:
    """Return the step of the workers that exist; for those of a RayService, KubeRay's probe also waits for Serve."""
    count = f"{sum(bool(pod.ready) for pod in workers)} of {max(wanted, len(workers))} ready"
    is_served = (cluster.owner or "").startswith("RayService/") and "Event" not in snapshot.unread
    others = [pod for pod in workers if not (is_served and _awaits_replica(snapshot, pod))]
    if len(others) < len(workers):
        count += f"; {len(workers) - len(others)} running, and ready only with a Serve replica"
    return _make_pods_step(snapshot, LinkKind.WORKERS, others, count)


def _awaits_replica(snapshot: Snapshot, pod: ObjectChange) -> bool:
    started = pod.pod_start.started if pod.pod_start else None
    if pod.ready or pod.phase != "Running" or started is None or snapshot.now - started < _SERVE_START_SECONDS:
        return False
    has_ended = any(statement.exit_code is not None for statement in pod.statements)
    return not has_ended and all(hold.match.stage is Stage.READINESS for hold in snapshot.list_holds(pod))


def _make_missing_step(
    snapshot: Snapshot, cluster: ObjectChange, kind: LinkKind, missing: str, holds: Sequence[Hold]
) -> Step:
    subject, details = get_id(cluster), get_details(cluster)
    if holds:
        return Step(kind, LinkState.WAITING, f"{missing} cannot be created", subject, holds)
    if kind is LinkKind.HEAD and details.is_head_final and details.reached_at is not None:
        detail = "the head Pod was lost, and an annotation keeps KubeRay from replacing it"
        fix = "The Events say what removed the head. Submit the RayJob again."
        return Step(kind, LinkState.BLOCKED, detail, subject, fix=fix, command=format_kubectl("describe", subject))
    if leaving := _find_leaving_step(snapshot, cluster, kind, ("head" if kind is LinkKind.HEAD else "worker",)):
        return leaving
    return make_operator_step(snapshot, f"it has not created {missing}", cluster, *snapshot.get_pods(subject))


def _make_pods_step(snapshot: Snapshot, kind: LinkKind, pods: Sequence[ObjectChange], count: str) -> Step:
    """Return the step of a group of Pods, represented by the Pod with the most specific statement."""
    unready = [pod for pod in pods if not pod.ready]
    if not unready:
        exits = [f"earlier, {hold.statement.text}" for hold in snapshot.list_holds(*pods)[:1]]
        subject = get_id(pods[0]) if len(pods) == 1 else None
        return Step(kind, LinkState.DONE, "; ".join((count or "ready", *exits)), subject)
    best = find_best_hold(snapshot.list_holds(*unready), snapshot.now)
    pod = next(pod for pod in unready if best is None or pod.name == best.subject.name)
    return make_pod_step(snapshot, kind, "; ".join(filter(None, (count, _describe_pod(pod, snapshot.now)))), pod)


def _describe_pod(pod: ObjectChange, now: float) -> str:
    stated = pod.pod_start or PodStart(created=pod.t, has_status=False)
    times = ClusterTimes(created=stated.created, end=now + 1.0, is_ready=False)
    phase, waited_for = find_present_wait(times, [follow_start(None, stated, pod, now)])
    return describe_phase(phase, is_head=pod.node_type == "head") if waited_for else "not ready"
