"""The next steps of a RayCluster (raycluster_controller.go: rayClusterReconcile, reconcilePods, calculateStatus)."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from advisor.delay.state import ALL_WORKERS, REDIS_CLEANUP, Cluster, PodGroup
from advisor.delay.steps.behaviour import Behaviour
from advisor.delay.steps.owed import OperatorStep, Owed, get_details, get_spec_time, owe_cleanup, owe_start
from advisor.model.incident import Category, RequestKind
from advisor.model.inputs.ray_state import HEAD_GROUP, NodeGroup
from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import ObjectId

_REDIS_FINALIZER: Final = "ray.io/gcs-ft-redis-cleanup-finalizer"
SUSPEND_REMOVED: Final = "spec.suspend was removed, and the condition RayClusterSuspended is still true"


class _Difference(NamedTuple):
    """How the Pods of a group differ from its spec. KubeRay counts a Pod until it is gone."""

    missing: int
    ended: int
    ended_at: float | None
    unwanted: int  # named by the autoscaler, or of a suspended group
    surplus: int  # besides those
    terminating_pod: str
    awaits_termination: bool  # before a Pod is replaced


def list_cluster_steps(latest: ObjectChange, cluster: Cluster, top: ObjectId, behaviour: Behaviour) -> Iterator[Owed]:
    """Yield the next steps of a RayCluster; its start is a part of the start of ``top``."""
    is_suspending = any(statement.about == "RayClusterSuspending" for statement in latest.statements)
    is_suspended = latest.details.is_suspended if latest.details else latest.state == "suspended"
    if latest.deletion is not None:
        if _REDIS_FINALIZER in latest.deletion.message and behaviour.cleans_up_redis is not False:
            yield _find_redis_step(latest, cluster, latest.deletion.since)
    elif is_suspended:
        yield from _list_removal(latest, cluster, get_spec_time(latest))
    elif is_suspending and cluster.pod_count:  # KubeRay finishes a suspension that was taken back
        yield from _list_removal(latest, cluster, None)
    elif stays_suspended(latest, behaviour):
        yield owe_start(OperatorStep.WAIT, top, latest)._replace(mistake=SUSPEND_REMOVED)
    elif (is_scaled := is_scaled_by_operator(latest, cluster, behaviour)) is not False:
        differences = _compare_groups(latest, cluster)
        steps = (*_list_growth(latest, cluster, top, differences), *_list_shrinking(latest, differences, behaviour))
        # Without the spec, only the status says how many Pods are wanted, and that follows the operator's work.
        is_certain = is_scaled and (latest.details or latest.state != "ready")
        yield from steps if is_certain else (step._replace(is_certain=False) for step in steps)


def stays_suspended(latest: ObjectChange, behaviour: Behaviour) -> bool:
    """Whether KubeRay waits for ``suspend: false`` in a RayCluster from which that field was removed."""
    return get_details(latest).is_suspend_removed and behaviour.resumes_without_field is False


def is_scaled_by_operator(latest: ObjectChange, cluster: Cluster, behaviour: Behaviour) -> bool | None:
    """Whether KubeRay goes on to the workers: not with two heads, nor without one that it does not replace."""
    details = get_details(latest)
    if cluster.head_count:
        return cluster.head_count == 1
    if details.reached_at is None or latest.state == "suspended" or cluster.unseen_count:
        return True
    if details.is_head_final:
        return False
    return behaviour.replaces_job_head if (latest.owner or "").startswith("RayJob/") else True


def count_wanted_pods(latest: ObjectChange) -> int:
    """Return the number of Pods that a RayCluster should have unless it is suspended, with its head."""
    workers = get_details(latest).workers
    return 1 + ((latest.desired or 0) if workers is None else workers)


def _list_removal(latest: ObjectChange, cluster: Cluster, due_at: float | None) -> Iterator[Owed]:
    if count := sum(len(group.created) - len(group.terminating) for group in cluster.groups.values()):
        yield owe_cleanup(OperatorStep.DELETE_PODS, latest, due_at)._replace(pod_count=count)


def _find_redis_step(latest: ObjectChange, cluster: Cluster, deleted_at: float | None) -> Owed:
    """Return the step of a deletion: KubeRay removes the Pods, runs a Job, and removes its finalizer after that."""
    cleanup = cluster.groups.get(REDIS_CLEANUP)
    if cleanup is not None and cleanup.created:
        return owe_cleanup(OperatorStep.CLEAN_UP_REDIS if cleanup.ended else OperatorStep.WAIT, latest)
    following = owe_cleanup(OperatorStep.WAIT if cluster.head_count else OperatorStep.CLEAN_UP_REDIS, latest)
    return next(_list_removal(latest, cluster, deleted_at), following)


def _compare_groups(latest: ObjectChange, cluster: Cluster) -> list[_Difference]:
    """Compare each group with its spec; all Pods as one group, if the data does not distinguish them."""
    scaling, groups = get_details(latest).scaling, cluster.groups
    if scaling is not None and ALL_WORKERS not in groups and not cluster.unseen_count:
        named = ((spec, spec.name if place else HEAD_GROUP) for place, spec in enumerate(scaling.groups))
        return [_compare(spec, [groups[name]] if name in groups else []) for spec, name in named]
    to_delete = tuple(name for spec in scaling.groups for name in spec.to_delete) if scaling else ()
    whole = NodeGroup(name=ALL_WORKERS, pods=count_wanted_pods(latest) - cluster.unseen_count, to_delete=to_delete)
    return [_compare(whole, list(groups.values()))]


def _compare(spec: NodeGroup, groups: Sequence[PodGroup]) -> _Difference:
    count = ended = terminating = named = 0
    ended_at, terminating_pod = None, ""
    for group in groups:
        count += len(group.created)
        ended += len(group.ended)
        terminating += len(group.terminating)
        named += sum(map(group.is_alive, spec.to_delete))
        ended_at = next(reversed(group.ended.values()), ended_at)
        terminating_pod = next(reversed(group.terminating), terminating_pod)
    alive = count - ended - terminating
    unwanted = alive if spec.is_suspended else named
    return _Difference(
        missing=max(0, spec.pods - count),
        ended=ended,
        ended_at=ended_at,
        unwanted=unwanted,
        surplus=max(0, alive - unwanted - max(0, spec.pods)),
        terminating_pod=terminating_pod,
        awaits_termination=bool(terminating) and alive < spec.pods,
    )


def _find_terminating_pod(differences: Iterable[_Difference]) -> str:
    """Return a terminating Pod if each of the groups has one; KubeRay scales each group by itself."""
    return min((difference.terminating_pod for difference in differences), default="")


def _list_growth(
    latest: ObjectChange, cluster: Cluster, top: ObjectId, differences: Sequence[_Difference]
) -> Iterator[Owed]:
    """Yield the step of a scale-up, and that of the start or, once the RayCluster has been ready, of a repair."""
    is_starting = latest.state != "ready"
    missing, ended = sum(group.missing for group in differences), sum(group.ended for group in differences)
    awaited = [group for group in differences if group.awaits_termination]
    if not (is_starting or missing or ended or awaited):
        return
    repair = Owed(OperatorStep.WAIT, RequestKind.SCALE_UP, Category.REPAIR, latest.id, latest)
    own = owe_start(OperatorStep.WAIT, top, latest, get_spec_time(latest)) if is_starting else repair
    pod = _find_terminating_pod(group for group in differences if group.missing or group.ended)
    if not pod and cluster.head_count:  # with the upgrade strategy Recreate, all groups wait for the old head
        pod = next(iter(cluster.groups[HEAD_GROUP].terminating), "")
    if added := _count_added(latest, cluster, differences, missing):
        scale_up = repair._replace(step=OperatorStep.CREATE_PODS, category=Category.START, due_at=get_spec_time(latest))
        yield scale_up._replace(pod_count=added, terminating_pod=pod)
    if ended:
        due_at = min(filter(None, (group.ended_at for group in differences)), default=None)
        count = ended + missing - added
        yield own._replace(step=OperatorStep.DELETE_FAILED_PODS, due_at=due_at, pod_count=count, terminating_pod=pod)
    elif missing > added or not (latest.details or _has_status(latest)):
        # Once a reconcile has succeeded, a Pod that is missing was lost, and no object says when.
        due_at = None if _has_status(latest) and latest.state != "suspended" else own.due_at
        yield own._replace(step=OperatorStep.CREATE_PODS, due_at=due_at, pod_count=missing - added, terminating_pod=pod)
    elif is_starting and _has_all_ready(latest, cluster):
        yield own._replace(
            step=OperatorStep.REPORT_READY, due_at=cluster.ready_at and max(cluster.ready_at, own.due_at or 0.0)
        )
    elif is_starting or (awaited and not added):
        yield own._replace(terminating_pod=_find_terminating_pod(awaited))


def _has_status(latest: ObjectChange) -> bool:
    return latest.desired is not None or latest.observed is not None or latest.state == "ready"


def _count_added(latest: ObjectChange, cluster: Cluster, differences: Sequence[_Difference], missing: int) -> int:
    """Return how many of the missing Pods are a scale-up: the spec has them, and the status does not yet."""
    if not missing or not _has_status(latest) or latest.state == "suspended":
        return 0
    added = count_wanted_pods(latest) - 1 - (latest.desired or 0)
    if latest.observed != latest.generation:  # one group may have grown while another has shrunk
        added += sum(group.unwanted + group.surplus for group in differences)
    added = min(missing, max(added, cluster.added_count))
    # A start that still waits for its own Pods now waits for these too.
    return added if latest.state == "ready" or added == missing else 0


def _has_all_ready(latest: ObjectChange, cluster: Cluster) -> bool:
    """Whether it has exactly the Pods that it wants, and all are ready."""
    is_waiting = cluster.unseen_count or any(group.unready or group.terminating for group in cluster.groups.values())
    return not is_waiting and cluster.pod_count == count_wanted_pods(latest)


def _list_shrinking(latest: ObjectChange, differences: Sequence[_Difference], behaviour: Behaviour) -> Iterator[Owed]:
    """Yield the step of a scale-down. By default, KubeRay leaves the choice of Pods to an autoscaler."""
    larger = [group for group in differences if group.unwanted or group.surplus]
    if not larger:
        return
    scaling = get_details(latest).scaling
    deletes_surplus = None if scaling is None else not scaling.has_autoscaler or behaviour.deletes_surplus
    unwanted = sum(group.unwanted for group in larger)
    if unwanted or deletes_surplus is not False:
        owed = owe_cleanup(
            OperatorStep.DELETE_PODS, latest, get_spec_time(latest), is_certain=bool(unwanted or deletes_surplus)
        )
        count = unwanted + sum(group.surplus for group in larger)
        yield owed._replace(pod_count=count, terminating_pod=_find_terminating_pod(larger))
