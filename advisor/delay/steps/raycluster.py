"""Derives the next steps of a RayCluster by comparing the Pods of each group with the spec.

This follows rayClusterReconcile, reconcilePods and calculateStatus in KubeRay's raycluster_controller.go. The
differences are divided among up to three requests, which are timed separately:

- Pods that the spec has gained since the last status are a *scale-up*. But if the RayCluster is not ready and lacks
  other Pods too, they belong to its start (see `_count_scale_up_pods`).
- Other missing or failed Pods belong to the *start* while the RayCluster is not ready, and are a *repair* once it is.
- Pods that the spec no longer wants are a *clean-up*, as far as KubeRay deletes them (see `_list_shrinking`). The Pods
  of a group that was removed from the spec are usually ignored (see `_compare_groups`).

For example, a ready RayCluster had four workers, and its status still says four. One worker Pod has been lost, and the
spec now asks for six. Three Pods are missing: two are owed to a scale-up, and one to a repair.

In this module, ``latest`` is the latest version of the RayCluster object, and ``cluster`` holds its Pods.
"""

from collections.abc import Iterator, Sequence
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
    """How the Pods of one group differ from the group's spec.

    Attributes:
        missing_count: the Pods that have to be created. KubeRay counts a failed or terminating Pod until it is gone, so
            such a Pod is not missing yet.
        ended_count: the Pods that have ended for good, and that KubeRay has to delete.
        ended_at: the Unix time at which one of those Pods ended, the one that was reported last; None if unknown.
        unwanted_count: the live Pods that the autoscaler has named for deletion; in a suspended group, all live Pods.
        surplus_count: the live Pods beyond the spec's number that remain after the unwanted Pods are gone.
        terminating_pod: the name of one terminating Pod; "" if there is none.
        awaits_termination: the group has too few live Pods, and a terminating Pod has to go before it is replaced.
    """

    missing_count: int
    ended_count: int
    ended_at: float | None
    unwanted_count: int
    surplus_count: int
    terminating_pod: str
    awaits_termination: bool


def list_cluster_steps(latest: ObjectChange, cluster: Cluster, top: ObjectId, behaviour: Behaviour) -> Iterator[Owed]:
    """Yield the next steps of a RayCluster; nothing if it is ready and has the Pods that its spec asks for.

    A RayCluster that is being deleted needs the operator only if Redis has to be cleaned up: the RayCluster has
    KubeRay's finalizer for that, and the clean-up is not known to be switched off. A suspended RayCluster needs its
    remaining Pods deleted, even if the user has taken the suspension back while it was under way. A RayCluster that
    `stays_suspended` gets the step WAIT, with its team's mistake. Any other RayCluster has no steps if KubeRay does not
    scale it (see `is_scaled_by_operator`).

    The steps of the RayCluster's start count for the start of ``top``, which is the RayJob or RayService that owns the
    RayCluster, or else the RayCluster itself.
    """
    deletion = latest.deletion
    is_suspending = any(statement.about == "RayClusterSuspending" for statement in latest.statements)
    is_suspended = latest.details.is_suspended if latest.details else latest.state == "suspended"
    if deletion is not None:
        if _REDIS_FINALIZER in deletion.message and behaviour.cleans_up_redis is not False:
            yield _find_redis_step(latest, cluster, deletion.since)
    elif is_suspended:
        yield from _list_pod_removal(latest, cluster, get_spec_time(latest))
    elif is_suspending and cluster.pod_count:
        # The user has taken the suspension back while it was under way. KubeRay still deletes all Pods first.
        yield from _list_pod_removal(latest, cluster, None)
    elif stays_suspended(latest, behaviour):
        yield owe_start(OperatorStep.WAIT, top, latest)._replace(mistake=SUSPEND_REMOVED)
    else:
        yield from _list_scaling(latest, cluster, top, behaviour)


def stays_suspended(latest: ObjectChange, behaviour: Behaviour) -> bool:
    """Whether a RayCluster stays suspended because spec.suspend was removed, instead of being set to false.

    KubeRay 1.3 to 1.7 resume a RayCluster only on ``suspend: false``. For an unknown release, the answer is False.
    """
    return get_details(latest).is_suspend_removed and behaviour.resumes_without_field is False


def is_scaled_by_operator(latest: ObjectChange, cluster: Cluster, behaviour: Behaviour) -> bool | None:
    """Whether KubeRay still creates and deletes a RayCluster's Pods; None if that depends on its unknown release.

    KubeRay looks at the head first, and goes on to the workers only if there is exactly one head Pod, or if it creates
    the missing head. It does not replace the head of a RayCluster that has been ready if an annotation forbids that.
    KubeRay 1.5 also does not replace it if a RayJob owns the RayCluster.

    A head Pod that has failed or is terminating still counts as a head. Without any head, the answer is always True if
    the RayCluster was never ready, if its state is "suspended", or if the data lacks some of its Pods.
    """
    head_count = cluster.head_count
    if head_count:
        return head_count == 1
    details = get_details(latest)
    needs_first_head = details.reached_at is None or latest.state == "suspended"
    may_have_unseen_head = cluster.unseen_count != 0
    if needs_first_head or may_have_unseen_head:
        return True
    if details.is_head_final:
        return False
    is_owned_by_job = (latest.owner or "").startswith("RayJob/")
    return behaviour.replaces_job_head if is_owned_by_job else True


def count_wanted_pods(latest: ObjectChange) -> int:
    """Return the number of Pods, including the head, that a RayCluster should have when it is not suspended.

    The number of workers comes from the spec. If the data lacks the spec, it comes from the status, or else is 0.
    """
    worker_count = get_details(latest).workers
    if worker_count is None:
        worker_count = latest.desired or 0
    return 1 + worker_count


def _list_scaling(latest: ObjectChange, cluster: Cluster, top: ObjectId, behaviour: Behaviour) -> Sequence[Owed]:
    """Return the steps that bring the Pods of an active RayCluster in line with its spec.

    There are none if KubeRay does not scale this RayCluster, for example because it has two heads. The steps are marked
    as uncertain if that depends on an unknown release, or if the data lacks the spec of a ready RayCluster.
    """
    is_scaled = is_scaled_by_operator(latest, cluster, behaviour)
    if is_scaled is False:
        return ()
    differences = _compare_groups(latest, cluster)
    steps = (*_list_growth(latest, cluster, top, differences), *_list_shrinking(latest, differences, behaviour))
    # Without the spec, only the status says how many Pods are wanted. But the status is written after the operator has
    # acted. So during a scale-down, for example, the Pods that the operator has just deleted would seem to be missing.
    is_size_known = bool(latest.details) or latest.state != "ready"
    if is_scaled and is_size_known:
        return steps
    return [step._replace(is_certain=False) for step in steps]


def _list_pod_removal(latest: ObjectChange, cluster: Cluster, due_at: float | None) -> Iterator[Owed]:
    """Yield the step that deletes all Pods of a RayCluster; nothing if every Pod is already terminating or gone."""
    pod_count = sum(len(group.created) - len(group.terminating) for group in cluster.groups.values())
    if pod_count:
        yield owe_cleanup(OperatorStep.DELETE_PODS, latest, due_at)._replace(pod_count=pod_count)


def _find_redis_step(latest: ObjectChange, cluster: Cluster, deleted_at: float | None) -> Owed:
    """Return the next step in the deletion of a RayCluster whose data in Redis has to be cleaned up.

    KubeRay deletes the Pods (DELETE_PODS), and waits until the head is gone (WAIT). Then it creates a Job that empties
    Redis (CLEAN_UP_REDIS), and waits for that Job's Pod (WAIT). Once that Pod has ended, KubeRay removes its finalizer
    (CLEAN_UP_REDIS again).
    """
    cleanup_pods = cluster.groups.get(REDIS_CLEANUP)
    if cleanup_pods is not None and cleanup_pods.created:
        return owe_cleanup(OperatorStep.CLEAN_UP_REDIS if cleanup_pods.ended else OperatorStep.WAIT, latest)
    removal = next(_list_pod_removal(latest, cluster, deleted_at), None)
    if removal is not None:
        return removal
    return owe_cleanup(OperatorStep.WAIT if cluster.head_count else OperatorStep.CLEAN_UP_REDIS, latest)


def _compare_groups(latest: ObjectChange, cluster: Cluster) -> list[_Difference]:
    """Return for each group of a RayCluster how its Pods differ from its spec.

    If the data lacks the spec's groups, the group of a worker Pod, or some of the Pods, the groups cannot be compared
    separately. The list then has a single entry, which compares all Pods together with the RayCluster's total size.
    Otherwise the list has one entry for each group of the spec, and the Pods of a group that the spec no longer has are
    ignored.
    """
    scaling = get_details(latest).scaling
    groups = cluster.groups
    if scaling is not None and ALL_WORKERS not in groups and not cluster.unseen_count:
        differences = []
        for index, spec in enumerate(scaling.groups):
            group = groups.get(HEAD_GROUP if index == 0 else spec.name)
            differences.append(_compare(spec, [] if group is None else [group]))
        return differences
    to_delete = () if scaling is None else tuple(name for spec in scaling.groups for name in spec.to_delete)
    whole_spec = NodeGroup(name=ALL_WORKERS, pods=count_wanted_pods(latest) - cluster.unseen_count, to_delete=to_delete)
    return [_compare(whole_spec, list(groups.values()))]


def _compare(spec: NodeGroup, groups: Sequence[PodGroup]) -> _Difference:
    """Return how the Pods of ``groups``, taken together, differ from one spec.

    If the spec asks for three Pods, and one Pod runs while another has failed, then one Pod is missing and one has
    ended. The failed Pod becomes missing only when it is gone.
    """
    existing_count = 0
    ended_count = 0
    terminating_count = 0
    named_count = 0  # the live Pods that the autoscaler has listed in workersToDelete
    ended_at = None
    terminating_pod = ""
    for group in groups:
        existing_count += len(group.created)
        ended_count += len(group.ended)
        terminating_count += len(group.terminating)
        for name in spec.to_delete:
            if group.is_alive(name):
                named_count += 1
        if group.ended:
            ended_at = next(reversed(group.ended.values()))
        if group.terminating:
            terminating_pod = next(reversed(group.terminating))
    alive_count = existing_count - ended_count - terminating_count
    unwanted_count = alive_count if spec.is_suspended else named_count
    return _Difference(
        missing_count=max(0, spec.pods - existing_count),
        ended_count=ended_count,
        ended_at=ended_at,
        unwanted_count=unwanted_count,
        surplus_count=max(0, alive_count - unwanted_count - max(0, spec.pods)),
        terminating_pod=terminating_pod,
        awaits_termination=terminating_count > 0 and alive_count < spec.pods,
    )


def _find_terminating_pod(differences: Sequence[_Difference]) -> str:
    """Return the name of one terminating Pod if every one of these groups has such a Pod; otherwise "".

    KubeRay scales each group by itself. So if one group has no terminating Pod, the operator can go on with that group.
    Without any group, the result is "" too.
    """
    # A group without a terminating Pod has the name "", which sorts before all others.
    return min((difference.terminating_pod for difference in differences), default="")


def _list_growth(
    latest: ObjectChange, cluster: Cluster, top: ObjectId, differences: Sequence[_Difference]
) -> Iterator[Owed]:
    """Yield up to two steps that get a RayCluster its Pods: that of a scale-up, and that of its start or repair.

    The second step belongs to the start of ``top`` while the RayCluster is not ready, and to a repair once it is. It is
    the first of these that applies: delete the failed Pods, create the missing Pods, report the RayCluster as ready, or
    wait for the Pods.

    A ready RayCluster gets the waiting step only if a terminating Pod has to go before it is replaced, and no scale-up
    is owed. Nothing is yielded for a ready RayCluster that has no missing, failed or such terminating Pod.
    """
    is_starting = latest.state != "ready"
    missing_count = sum(group.missing_count for group in differences)
    ended_count = sum(group.ended_count for group in differences)
    awaiting_groups = [group for group in differences if group.awaits_termination]
    if not (is_starting or missing_count or ended_count or awaiting_groups):
        return

    # The steps below are copies of this waiting step, each with its own details.
    if is_starting:
        waiting = owe_start(OperatorStep.WAIT, top, latest, get_spec_time(latest))
    else:
        waiting = Owed(OperatorStep.WAIT, RequestKind.SCALE_UP, Category.REPAIR, latest.id, latest)
    blocking_pod = _find_terminating_pod([group for group in differences if group.missing_count or group.ended_count])
    if not blocking_pod and cluster.head_count:
        # With the upgrade strategy Recreate, all groups wait until the old head is gone. The strategy is not checked
        # here, so a terminating head is named with any strategy.
        blocking_pod = next(iter(cluster.groups[HEAD_GROUP].terminating), "")

    scale_up_count = _count_scale_up_pods(latest, cluster, differences, missing_count)
    if scale_up_count:
        yield Owed(
            OperatorStep.CREATE_PODS,
            RequestKind.SCALE_UP,
            Category.START,
            subject=latest.id,
            actor=latest,
            due_at=get_spec_time(latest),
            pod_count=scale_up_count,
            terminating_pod=blocking_pod,
        )

    other_missing_count = missing_count - scale_up_count
    # With neither a spec nor a status in the data, the number of workers is unknown, so more Pods may still be owed.
    is_size_unknown = not latest.details and not _has_status(latest)
    if ended_count:
        yield waiting._replace(
            step=OperatorStep.DELETE_FAILED_PODS,
            due_at=min((group.ended_at for group in differences if group.ended_at), default=None),
            pod_count=ended_count + other_missing_count,
            terminating_pod=blocking_pod,
        )
    elif other_missing_count > 0 or is_size_unknown:
        # A status shows that a reconcile has already created the Pods. So unless the RayCluster is being resumed, a
        # missing Pod was lost afterwards, and no object says when.
        were_pods_lost = _has_status(latest) and latest.state != "suspended"
        yield waiting._replace(
            step=OperatorStep.CREATE_PODS,
            due_at=None if were_pods_lost else waiting.due_at,
            pod_count=other_missing_count,
            terminating_pod=blocking_pod,
        )
    elif is_starting and _has_all_pods_ready(latest, cluster):
        due_at = max(cluster.ready_at, waiting.due_at or 0.0) if cluster.ready_at else cluster.ready_at
        yield waiting._replace(step=OperatorStep.REPORT_READY, due_at=due_at)
    elif is_starting or (awaiting_groups and not scale_up_count):
        yield waiting._replace(terminating_pod=_find_terminating_pod(awaiting_groups))


def _has_status(latest: ObjectChange) -> bool:
    """Whether the operator has written a RayCluster's status: its size, its observed generation or the state ready."""
    return latest.desired is not None or latest.observed is not None or latest.state == "ready"


def _count_scale_up_pods(
    latest: ObjectChange, cluster: Cluster, differences: Sequence[_Difference], missing_count: int
) -> int:
    """Return how many of a RayCluster's missing Pods belong to a scale-up: the spec has them, but the status not yet.

    If the spec asks for six workers, the status says four, and three Pods are missing, the result is 2. The result is 0
    for a RayCluster that has no status yet, or that is being resumed. It is also 0 if the RayCluster is not ready and
    lacks other Pods too, because its start then simply waits for the new Pods as well.

    The result is never more than ``missing_count``. Up to that limit, it is at least `Cluster.scale_up_pod_count`, even
    if the status has the new size already. While the status has not observed the latest spec, the Pods that other
    groups have to lose are added, since an edit may have moved workers from one group to another.
    """
    if not missing_count or not _has_status(latest) or latest.state == "suspended":
        return 0
    wanted_worker_count = count_wanted_pods(latest) - 1
    added_count = wanted_worker_count - (latest.desired or 0)
    if latest.observed != latest.generation:
        # One edit may have grown one group and shrunk another, so that the totals hide the growth.
        added_count += sum(group.unwanted_count + group.surplus_count for group in differences)
    added_count = min(missing_count, max(added_count, cluster.scale_up_pod_count))
    is_part_of_start = latest.state != "ready" and added_count != missing_count
    return 0 if is_part_of_start else added_count


def _has_all_pods_ready(latest: ObjectChange, cluster: Cluster) -> bool:
    """Whether a RayCluster has exactly as many Pods as it wants, and all are known to be ready and not terminating."""
    if cluster.unseen_count:
        return False
    if any(group.unready or group.terminating for group in cluster.groups.values()):
        return False
    return cluster.pod_count == count_wanted_pods(latest)


def _list_shrinking(latest: ObjectChange, differences: Sequence[_Difference], behaviour: Behaviour) -> Iterator[Owed]:
    """Yield the step that deletes the Pods of a scale-down; nothing if the operator has no Pod to delete.

    KubeRay always deletes the Pods that the autoscaler has named, and those of a suspended group. It deletes other
    surplus Pods only if the RayCluster has no autoscaler, or if ENABLE_RANDOM_POD_DELETE is set. If there are only such
    surplus Pods, and it is not known whether KubeRay deletes them, the step is marked as uncertain. The answer is
    unknown in two cases: the data lacks the spec's groups, or the RayCluster has an autoscaler and the value of the
    variable is unknown.

    The ``pod_count`` of the step includes the surplus Pods, unless KubeRay is known not to delete them.
    """
    oversized_groups = [group for group in differences if group.unwanted_count or group.surplus_count]
    if not oversized_groups:
        return
    scaling = get_details(latest).scaling
    if scaling is None:
        deletes_surplus = None
    elif scaling.has_autoscaler:
        deletes_surplus = behaviour.deletes_surplus
    else:
        deletes_surplus = True
    unwanted_count = sum(group.unwanted_count for group in oversized_groups)
    if not unwanted_count and deletes_surplus is False:
        return
    surplus_count = 0 if deletes_surplus is False else sum(group.surplus_count for group in oversized_groups)
    is_certain = bool(unwanted_count or deletes_surplus)
    owed = owe_cleanup(OperatorStep.DELETE_PODS, latest, get_spec_time(latest), is_certain=is_certain)
    yield owed._replace(
        pod_count=unwanted_count + surplus_count, terminating_pod=_find_terminating_pod(oversized_groups)
    )
