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
from advisor.model.reason import ObjectId
from advisor.model.start import PodStart, describe_phase
from advisor.reasons.chains.snapshot import Snapshot, get_details, get_id
from advisor.reasons.chains.step import START_USUAL_SECONDS, Step, format_kubectl, make_operator_step
from advisor.reasons.holds import Hold
from advisor.reasons.ranking import find_best_hold
from advisor.signals.objects.pod_history import follow_start, is_deleting
from advisor.signals.objects.start_phases import ClusterTimes, find_present_wait

_HEAD_CONDITION: Final = "HeadPodReady"
_POD_FIX: Final = "Nothing states a reason. The Pod's Events and its log show how far it is."


def list_ray_pods(snapshot: Snapshot, cluster: ObjectId) -> list[ObjectChange]:
    """Return the head and the workers, without those that have ended by themselves or are being deleted."""
    pods = (pod for pod in snapshot.get_pods(cluster) if pod.node_type in ("head", "worker"))
    return [pod for pod in pods if pod.phase != "Succeeded" and not is_deleting(pod)]


def list_cluster_steps(snapshot: Snapshot, cluster: ObjectChange) -> Iterator[Step]:
    """Yield the steps of a RayCluster that exists and is not suspended."""
    subject = get_id(cluster)
    created = Step(LinkKind.CLUSTER, LinkState.DONE, "created", subject)
    pods, holds = list_ray_pods(snapshot, subject), snapshot.list_holds(cluster)
    own = [hold for hold in holds if hold.statement.about != _HEAD_CONDITION]
    if cluster.state is None and cluster.observed is None and not pods and not holds:
        yield created
        yield make_operator_step(snapshot, "it has not handled the RayCluster: there is no status", cluster)
        return
    if "Pod" in snapshot.unread and all(statement.reason != "HeadPodNotFound" for statement in cluster.statements):
        steps = list(_list_steps_by_status(cluster, [hold for hold in holds if hold not in own]))
    else:
        steps = list(_list_steps_by_pods(snapshot, cluster, pods, own))
    is_complete = all(step.state is LinkState.DONE for step in steps)
    lacks_state = is_complete and cluster.state != "ready"
    unplaced = [] if any(step.holds is own for step in steps) else own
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
    leaving = next(filter(is_deleting, snapshot.get_pods(get_id(cluster))), None)
    if leaving is None:
        return make_operator_step(snapshot, "all Pods are ready, but it has not written the state ready", *pods)
    return Step(
        LinkKind.CLUSTER,
        LinkState.WAITING,
        "not ready until an old Pod is deleted",
        get_id(leaving),
        since=leaving.statements[0].since,
        usual_seconds=START_USUAL_SECONDS,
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
    if any(statement.about == _HEAD_CONDITION for statement in cluster.statements):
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
    if heads:
        yield _make_pods_step(snapshot, LinkKind.HEAD, heads, "")
    else:
        yield _make_missing_step(snapshot, cluster, LinkKind.HEAD, "the head Pod", own)
    if workers:
        count = f"{sum(bool(pod.ready) for pod in workers)} of {max(wanted, len(workers))} ready"
        step = _make_pods_step(snapshot, LinkKind.WORKERS, workers, count)
        if len(workers) >= wanted or step.state is not LinkState.DONE:
            yield step
    if heads and len(workers) < wanted:
        missing = f"{wanted - len(workers)} of {wanted} worker Pods"
        yield _make_missing_step(snapshot, cluster, LinkKind.WORKERS, missing, own)
    elif wanted and not workers:
        yield Step(LinkKind.WORKERS, LinkState.NOT_REACHED, f"0 of {wanted} created")


def _make_missing_step(
    snapshot: Snapshot, cluster: ObjectChange, kind: LinkKind, missing: str, holds: Sequence[Hold]
) -> Step:
    if holds:
        return Step(kind, LinkState.WAITING, f"{missing} cannot be created", get_id(cluster), holds)
    if "Event" in snapshot.unread:
        missing += ", or it was refused: Events were not read"
    pods = snapshot.get_pods(get_id(cluster))
    return make_operator_step(snapshot, f"it has not created {missing}", cluster, *pods)


def _make_pods_step(snapshot: Snapshot, kind: LinkKind, pods: Sequence[ObjectChange], count: str) -> Step:
    """Return the step of a group of Pods, represented by the Pod with the most specific statement."""
    unready = [pod for pod in pods if not pod.ready]
    if not unready:
        exits = [f"earlier, {hold.statement.text}" for hold in snapshot.list_holds(*pods)[:1]]
        subject = get_id(pods[0]) if len(pods) == 1 else None
        return Step(kind, LinkState.DONE, "; ".join((count or "ready", *exits)), subject)
    holds = snapshot.list_holds(*unready)
    best = find_best_hold(holds, snapshot.now)
    pod = next(pod for pod in unready if best is None or pod.name == best.subject.name)
    return Step(
        kind,
        LinkState.WAITING,
        "; ".join(filter(None, (count, _describe_pod(pod, snapshot.now)))),
        get_id(pod),
        [hold for hold in holds if hold.subject.name == pod.name],
        since=pod.created_at,
        usual_seconds=START_USUAL_SECONDS,
        fix=_POD_FIX,
        command=format_kubectl("describe", get_id(pod)),
    )


def _describe_pod(pod: ObjectChange, now: float) -> str:
    stated = pod.pod_start or PodStart(created=pod.t, has_status=False)
    times = ClusterTimes(created=stated.created, end=now + 1.0, is_ready=False)
    phase, waited_for = find_present_wait(times, [follow_start(None, stated, pod, now)])
    return describe_phase(phase, is_head=pod.node_type == "head") if waited_for else "not ready"
