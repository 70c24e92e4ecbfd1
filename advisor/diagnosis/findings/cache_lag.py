"""Finds an operator that acts on an outdated cache: it skips worker groups, or creates objects twice.

After KubeRay has created or deleted a Pod, it skips that Pod's worker group until its cache shows the change. It waits
at most 30 s for a created Pod, but waits for a deleted Pod without a limit. A skipped group causes no error and no
retry. So the sign is a RayCluster that lacks Pods while the operator is idle.

Suppose that a Pod stays Terminating, and its RayCluster therefore lacks a Pod for 300 s. In that time, reconciles and
their waits in the queue take 10 s in all. Five other clusters are created, and `RAYCLUSTER_SETTLE_SECONDS` are allowed
for each of them. If that is 2 s, it leaves 300 - 10 - 5 x 2 = 280 s without an explanation, and
`thresholds.elsewhere_seconds` are enough for the finding. The confidence is high if the operator's log shows a group
that was skipped for `thresholds.blocked_group_seconds` or more, and medium otherwise.

That total counts only if a single cluster lacked a Pod for at least `thresholds.blocked_group_seconds`. It does not
count if `thresholds.error_ratio` or more of the reconciles fail. If the Pods were not observed, a skip of that length
in the log is enough by itself. `_find_skipped_groups` has the details.

An operator that does not wait for its cache has the opposite problem. It does not see an object that it has just
created, and creates the object again. `_find_surplus_creations` finds that case.
"""

from advisor.diagnosis import causes
from advisor.diagnosis.case import Case
from advisor.diagnosis.rule import Decision, Page, Rule, check, evidence, finding
from advisor.knowledge.defaults import RAYCLUSTER_SETTLE_SECONDS
from advisor.model.finding import Confidence, Evidence, Finding, FindingCode
from advisor.model.start import StartPhase, UnreadyGroup

_PAGE = Page(
    code=FindingCode.CACHE_LAG,
    title="Worker groups are skipped until the operator's cache catches up",
    decisions=(Decision("Operator idle, Pods missing", "look for Terminating Pods"),),
    meaning=(
        "The operator remembers each Pod that it created or deleted until its cache shows it. While such an "
        "expectation is unmet the worker group is skipped: no error, no retry, workers idle. A delete has no time-out: "
        "a Pod that stays Terminating blocks its group for as long as it lasts."
    ),
    condition=(
        "The log shows a group skipped for longer than a create's 30 s time-out while clusters differ from their spec "
        "and none of their Pods is pending. Without a log: one cluster lacks Pods for long while the operator is idle "
        "and free of errors. Short lags of many clusters do not add up."
    ),
    refuted_by="Pods that exist and are not ready, clusters without any Pod, failed reconciles, or busy workers.",
    what_to_do=(
        "Find Pods stuck Terminating (finalizers, lost nodes) and free them. The next try comes with the next event, "
        "or at the 300 s resync."
    ),
    what_not_to_do="Do not tune the operator, and do not restart it before the stuck Pod is understood.",
    rests_on=(
        "A created Pod counts as seen when the cache has it or after 30 s, a deleted one only when it has left the "
        "cache (ray-project/kuberay, `ray-operator/controllers/ray/expectations/scale_expectations.go`)."
    ),
    thresholds=(
        "blocked_group_seconds",
        "surplus_ratio",
        "elsewhere_seconds",
        "idle_workers",
        "error_ratio",
        "fewest_errors",
    ),
)


def _examine(case: Case) -> Finding | None:
    return _find_skipped_groups(case) or _find_surplus_creations(case)


def _find_skipped_groups(case: Case) -> Finding | None:
    """Return the finding if an idle operator leaves RayClusters without their Pods; otherwise None.

    If at least `thresholds.idle_workers` reconcile workers are busy on average in all controllers together, the result
    is None, because the operator may simply not have reached the clusters yet. If the RayClusters and their Pods were
    observed, they decide, even against the log (`_do_missing_pods_show_skips`). If they were not observed, the log
    decides: it must show a worker group that was skipped for at least `thresholds.blocked_group_seconds`, and that is
    enough even if many reconciles fail.

    The finding is always a warning. Its confidence is high if the log shows such a skip, and medium otherwise. The
    summary calls the operator free of errors only if the figures rule out that many reconciles fail.
    """
    demand = case.signals.demand
    are_workers_busy = case.busy_workers >= case.thresholds.idle_workers
    if are_workers_busy:
        return None

    is_skip_logged = case.signals.log.blocked_seconds_peak.at_least(case.thresholds.blocked_group_seconds)
    unexplained_seconds = _estimate_unexplained_seconds(case, is_skip_logged=is_skip_logged)
    were_pods_observed = demand.missing_pod_cluster_seconds.known
    are_groups_skipped = (
        _do_missing_pods_show_skips(case, unexplained_seconds) if were_pods_observed else is_skip_logged
    )
    if not are_groups_skipped:
        return None

    are_failures_excluded = causes.errors_dominate(case) is False
    operator_state = "idle and free of errors" if are_failures_excluded else "idle"
    return finding(
        case,
        _PAGE,
        confidence=Confidence.HIGH if is_skip_logged else Confidence.MEDIUM,
        summary=(
            f"Clusters lack Pods although the operator is {operator_state}: it waits until its cache shows Pods "
            "that it created or deleted, and skips their groups until then."
        ),
        shown=_list_evidence_of_skips(case, is_skip_logged=is_skip_logged),
        checks=(
            check("Do pending Pods explain the wait?", evidence("Pods pending", demand.pending_pod_seconds)),
            check(
                "Do many reconciles fail?",
                case.failures,
                refuted=False if are_failures_excluded else None,
                cause=FindingCode.ERROR_RETRIES,
            ),
        ),
        next_steps=(
            "look for Terminating Pods, then at their finalizers and nodes",
            "kubectl get pods --all-namespaces",
        ),
        lost_seconds=unexplained_seconds,
    )


def _do_missing_pods_show_skips(case: Case, unexplained_seconds: float) -> bool:
    """Whether RayClusters lacked Pods for so long that the operator must have skipped their worker groups.

    The time without an explanation must add up to at least `thresholds.elsewhere_seconds`. But every start and every
    scale-up lacks Pods for a moment, and on a busy platform these moments add up too. So the answer is False if no
    single cluster lacked a Pod for `thresholds.blocked_group_seconds`; if the longest lack is unknown, the total is
    enough. The answer is also False if at least `thresholds.error_ratio` of the reconciles fail
    (`causes.errors_dominate`), or if there is no figure of any controller.
    """
    thresholds = case.thresholds
    is_total_long = unexplained_seconds >= thresholds.elsewhere_seconds
    is_each_lack_short = case.signals.demand.missing_pod_seconds_max.below(thresholds.blocked_group_seconds)
    if not is_total_long or is_each_lack_short:
        return False
    if causes.errors_dominate(case):
        return False
    return bool(case.signals.controllers)


def _estimate_unexplained_seconds(case: Case, *, is_skip_logged: bool) -> float:
    """Return the total time for which RayClusters lacked Pods, less the time that has another explanation; at least 0.

    Three things are subtracted: the time of all reconciles and of their waits in the queue, `RAYCLUSTER_SETTLE_SECONDS`
    for each new cluster, and the waits of clusters that have no Pod at all or whose Pods a quota refuses. If the log
    shows a worker group that was skipped for at least `thresholds.blocked_group_seconds` (`is_skip_logged`), the cache
    is known to be a cause, and the waits of those clusters are not subtracted. The other two things are subtracted in
    any case.
    """
    demand = case.signals.demand
    lacking_seconds = demand.missing_pod_cluster_seconds.or_else(0.0)
    settling_seconds = RAYCLUSTER_SETTLE_SECONDS * demand.clusters_created.or_else(0.0)
    other_wait_seconds = 0.0
    if not is_skip_logged:
        other_groups = filter(_lacks_pods_for_another_reason, demand.unready.groups)
        other_wait_seconds = sum(group.sum_seconds_within(case.signals.window.seconds) for group in other_groups)
    return max(0.0, lacking_seconds - case.operator_seconds - settling_seconds - other_wait_seconds)


def _lacks_pods_for_another_reason(group: UnreadyGroup) -> bool:
    """Whether a group of RayClusters lacks Pods for a reason other than the operator's cache.

    That is True if a quota refuses their Pods. It is also True if they have no Pod at all, because there is then no Pod
    that the cache could be missing. It is False for clusters that are suspended or wait for a pending Pod, even if one
    of these reasons applies too, because such clusters are not counted as lacking Pods in the first place.
    """
    is_counted_as_lacking = not group.is_suspended and not group.pod_seconds
    if not is_counted_as_lacking:
        return False
    return not group.has_pods or group.phase is StartPhase.ADMISSION


def _list_evidence_of_skips(case: Case, *, is_skip_logged: bool) -> tuple[Evidence, ...]:
    demand = case.signals.demand
    log = case.signals.log
    figures = [
        evidence("groups skipped for longer than a create can take to be seen", log.blocked_groups),
        evidence("longest time a group was skipped", log.blocked_seconds_peak),
        evidence(
            "time of clusters that differ from their spec without a pending Pod, summed",
            demand.missing_pod_cluster_seconds,
        ),
        evidence("longest time that one cluster lacked a Pod", demand.missing_pod_seconds_max),
        evidence("clusters that differ from their spec at the same time, peak", demand.unready_clusters_peak),
    ]
    if is_skip_logged and log.longest_blocked_group:
        text = f"group that was skipped longest: {log.longest_blocked_group}"
        figures.append(Evidence(text=text, origin="operator log"))
    return tuple(figures)


def _find_surplus_creations(case: Case) -> Finding | None:
    """Return the finding if the surplus of objects created for a batch exceeds `thresholds.surplus_ratio`; else None.

    Suppose that a batch of 100 items needs one creation for each item, and is done after 20 s. If the API server
    answered "201 Created" ten times a second, then 200 objects were created, where 100 were needed.

    The result is None if any of these four figures is unknown or 0: the items, the creations for each item, the
    duration of the batch, and the rate of 201 answers. In particular, one creation for each item is not assumed,
    because an operator also creates Events. The result is None as well if objects waited for a reconcile worker.
    """
    demand = case.signals.demand
    item_count = demand.items_in_burst.value
    calls_per_item = demand.api_calls_per_item.value
    batch_seconds = demand.drain_seconds.value
    creations_per_second = case.signals.client.requests_per_second_by_code.get("201")
    if not item_count or not calls_per_item or not batch_seconds:
        return None
    if creations_per_second is None or case.backlogged:
        return None

    needed_count = item_count * calls_per_item
    created_count = creations_per_second.or_else(0.0) * batch_seconds
    if created_count <= (1.0 + case.thresholds.surplus_ratio) * needed_count:
        return None

    if case.signals.profile.is_kuberay:
        instruction = "upgrade: from KubeRay 1.3 on scale expectations wait for the cache"
    else:
        instruction = "look whether the operator waits until its cache shows what it has just created"
    return finding(
        case,
        _PAGE,
        title="More objects were created than requested",
        confidence=Confidence.MEDIUM,
        summary=(
            f"{created_count:.0f} objects were created where {needed_count:.0f} were requested: "
            "the operator's cache did not show yet what it had just created."
        ),
        shown=(
            evidence("creations", creations_per_second),
            evidence("items requested", demand.items_in_burst),
            evidence("time they took", demand.drain_seconds),
        ),
        checks=(check("Are these events or retries?", "conflicts and errors are not what is counted", refuted=None),),
        next_steps=(instruction,),
        lost_seconds=case.lost_seconds,
    )


RULE = Rule(
    _PAGE,
    _examine,
    past_title="worker groups were skipped until the operator's cache caught up",
    yields_to_bottleneck=True,
    has_unrelated_waits=True,
    keep_workers="the operator is idle and waits for its cache to show Pods",
)
