"""Finds the holders: the few objects that occupy a controller's workers while all other objects wait.

Suppose that the RayCluster controller has two workers, and two RayClusters each scale up to 500 worker Pods. KubeRay
creates the Pods of a worker group in one reconcile, one after the other. So each RayCluster holds a worker for minutes.
The log shows 100 s of reconciles for each of the two, and 1 s for the next busiest object. Together the two take more
than `thresholds.hot_key_share` of the workers' busy time, and each takes more than `_MIN_HOLDER_FACTOR` times as long
as the next object. So the incident names them, and says how far they are: "They create Pods: 310 of 500 and 312 of 500
are left."

If 50 such RayClusters were created together, the two would merely be the first to be served, and none is named.
"""

from collections.abc import Sequence
from typing import Final

from advisor.diagnosis.case import Case
from advisor.diagnosis.causes import MANY_WRITES, do_others_queue, is_scaling_up
from advisor.diagnosis.engine import Diagnosis, rule_for
from advisor.model.finding import Finding
from advisor.model.formatting import format_kind
from advisor.model.signals import KeyLoad
from advisor.model.worker_time import WorkerTime

_MAX_HOLDERS: Final = 8
"""At most this many objects are named as occupying the workers. If it takes more objects, none is named."""
_MIN_HOLDER_FACTOR: Final = 4.0
"""A group of objects is named as occupying the workers only if each of them takes at least this many times as much
worker time as the busiest object outside of the group. The same factor says which RayClusters are similar to a
scale-up: those whose missing Pods, times this factor, reach the Pods that the smallest scale-up of the group has,
created or still missing."""
_MAX_LISTED_COUNTS: Final = 3
"""For up to this many RayClusters, a sentence gives the missing Pods of each. For more, it gives only the sum. If the
incident is over, or the missing Pods of any are unknown, it gives the sum of the created Pods instead."""


def list_holders(diagnosis: Diagnosis, cause: Finding, time: WorkerTime | None) -> tuple[str, ...]:
    """Return the few objects that occupied the workers during an incident, each as "Kind namespace/name".

    ``time`` is the worker time of the controller for which the late jobs queued, or None if they did not queue. The
    result is empty if it is None, if the incident's ``cause`` is not about queue waits, or if no objects stand out.
    """
    if time is None or not rule_for(cause.code).is_about_waits:
        return ()
    holders = find_holders(diagnosis.case, time.controller)
    return tuple(f"{format_kind(key.controller)} {key.namespace}/{key.name}" for key in holders)


def find_holders(case: Case, controller_name: str) -> Sequence[KeyLoad]:
    """Return the few objects that occupy a controller's workers while other objects wait, the busiest first.

    The result is the smallest group of at most `_MAX_HOLDERS` objects that together take `thresholds.hot_key_share` of
    the workers' busy time, and each of which takes at least `_MIN_HOLDER_FACTOR` times as long as any object outside of
    the group. It is empty if there is no such group, if no other objects wait for a worker, or if the group may merely
    be the first of many similar objects to be served.

    The group may merely be the first if it has several RayClusters, or if the log shows no other object of the
    controller. It is then returned only if it consists of a few large scale-ups (`_is_few_large_scale_ups`).
    """
    controller = case.signals.controller(controller_name)
    if controller is None or not do_others_queue(case, controller):
        return ()
    keys = [key for key in case.signals.keys if key.controller == controller_name]  # the busiest first
    min_busy_seconds = case.thresholds.hot_key_share * controller.busy_worker_seconds.or_else(0.0)
    for count in range(1, min(_MAX_HOLDERS, len(keys)) + 1):
        holders = keys[:count]
        other_keys = keys[count:]
        is_far_ahead = not other_keys or holders[-1].busy_seconds >= _MIN_HOLDER_FACTOR * other_keys[0].busy_seconds
        has_most_time = sum(key.busy_seconds for key in holders) >= min_busy_seconds
        if not is_far_ahead or not has_most_time:
            continue

        # An object that has only waited so far has no line in the log. So in a burst of equal objects, the objects that
        # were served first stand out too, although they are no larger than the rest.
        is_several_rayclusters = count > 1 and controller_name == "raycluster"
        may_only_be_first = not other_keys or is_several_rayclusters
        if may_only_be_first and not _is_few_large_scale_ups(holders, case):
            return ()
        return holders
    return ()


def _is_few_large_scale_ups(holders: Sequence[KeyLoad], case: Case) -> bool:
    """Whether each of these RayClusters scales up by `MANY_WRITES` Pods or more, and few others are of a similar size.

    The size of a scale-up is the Pods that were created plus those that are still missing. Each of these RayClusters
    must also have got more Pods than it had reconciles. Another RayCluster is similar if its missing Pods, times
    `_MIN_HOLDER_FACTOR`, reach the size of the smallest of these scale-ups. If the holders and the similar RayClusters
    are more than `_MAX_HOLDERS`, the holders are just the first of a burst.
    """
    if not all(map(is_scaling_up, holders)):
        return False
    smallest_pod_count = min(key.pods_created + _count_missing_pods(key, case) for key in holders)
    if smallest_pod_count < MANY_WRITES:
        return False
    large_clusters = {_get_name(key) for key in holders}
    for name, worker_pods in case.signals.lacking_workers.items():
        if _MIN_HOLDER_FACTOR * worker_pods.missing_count >= smallest_pod_count:
            large_clusters.add(name)
    return len(large_clusters) <= _MAX_HOLDERS


def describe_work(holders: Sequence[KeyLoad], case: Case, *, is_over: bool) -> str:
    """Return a sentence that says what the objects that occupy the workers are doing. It follows their names.

    While the incident lasts, an example is "They create Pods: 310 of 500 and 312 of 500 are left." For more than
    `_MAX_LISTED_COUNTS` objects, the numbers are added up. If the incident is over, or the missing Pods of any object
    are unknown, the sentence gives the number of Pods created for all of them instead. The result is "" if there are no
    such objects, or if any of them is busy with something other than creating Pods. An object counts as creating Pods
    if it got more Pods than it had reconciles.
    """
    if not holders or not all(map(is_scaling_up, holders)):
        return ""
    is_single = len(holders) == 1
    created_pods = f"{sum(key.pods_created for key in holders):,} Pods, one after the other."
    if is_over:
        return f"It created {created_pods}" if is_single else f"They created {created_pods}"

    pods_left = _describe_pods_left(holders, case)
    if not pods_left:
        return f"It has created {created_pods}" if is_single else f"They have created {created_pods}"
    return f"It creates Pods: {pods_left} are left." if is_single else f"They create Pods: {pods_left} are left."


def _describe_pods_left(holders: Sequence[KeyLoad], case: Case) -> str:
    """Return how many worker Pods each RayCluster still lacks, as in "310 of 500 and 312 of 500".

    More than `_MAX_LISTED_COUNTS` RayClusters are added up, as in "1,200 of 2,000". Return "" if the number is unknown
    for any.
    """
    counts = []
    for key in holders:
        worker_pods = case.signals.lacking_workers.get(_get_name(key))
        if worker_pods is None:
            return ""
        counts.append((worker_pods.missing_count, worker_pods.wanted_count))
    if len(counts) > _MAX_LISTED_COUNTS:
        total_missing = sum(missing for missing, _ in counts)
        total_wanted = sum(wanted for _, wanted in counts)
        counts = [(total_missing, total_wanted)]

    phrases = [f"{missing:,} of {wanted:,}" for missing, wanted in counts]
    if len(phrases) == 1:
        return phrases[0]
    return f"{', '.join(phrases[:-1])} and {phrases[-1]}"


def _count_missing_pods(key: KeyLoad, case: Case) -> int:
    """Return how many worker Pods a RayCluster still lacks at the end of the episode; 0 if unknown."""
    worker_pods = case.signals.lacking_workers.get(_get_name(key))
    return 0 if worker_pods is None else worker_pods.missing_count


def _get_name(key: KeyLoad) -> tuple[str, str]:
    return key.namespace, key.name
