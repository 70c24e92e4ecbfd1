"""The cache lags behind, so worker groups are skipped without an error."""

from advisor.diagnosis import causes
from advisor.diagnosis.case import Case
from advisor.diagnosis.rule import Decision, Page, Rule, check, evidence, finding
from advisor.knowledge.defaults import RAYCLUSTER_SETTLE_SECONDS
from advisor.model.finding import Confidence, Finding, FindingCode
from advisor.model.start import StartPhase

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
    return _skipped_groups(case) or _surplus(case)


def _surplus(case: Case) -> Finding | None:
    """Find objects that were created twice because a stale cache did not show them.

    Needs the number of creations for each item, since events are created as well.
    """
    demand, client = case.signals.demand, case.signals.client
    items, seconds = demand.items_in_burst.value, demand.drain_seconds.value
    rate = client.requests_per_second_by_code.get("201")
    calls = demand.api_calls_per_item.value
    if not items or not seconds or not calls or rate is None or case.backlogged:
        return None
    wanted = items * calls
    created = rate.or_else(0.0) * seconds
    if created <= (1.0 + case.thresholds.surplus_ratio) * wanted:
        return None
    return finding(
        case,
        _PAGE,
        title="More objects were created than requested",
        confidence=Confidence.MEDIUM,
        summary=(
            f"{created:.0f} objects were created where {wanted:.0f} were requested: the operator's cache did not show "
            "yet what it had just created."
        ),
        shown=(
            evidence("creations", rate),
            evidence("items requested", demand.items_in_burst),
            evidence("time they took", demand.drain_seconds),
        ),
        checks=(check("Are these events or retries?", "conflicts and errors are not what is counted", refuted=None),),
        next_steps=(
            "upgrade: from KubeRay 1.3 on scale expectations wait for the cache"
            if case.signals.profile.is_kuberay
            else "look whether the operator waits until its cache shows what it has just created",
        ),
        lost_seconds=case.lost_seconds,
    )


def _skipped_groups(case: Case) -> Finding | None:
    limits, demand, log = case.thresholds, case.signals.demand, case.signals.log
    if case.busy_workers >= limits.idle_workers:
        return None
    lacking = demand.missing_pod_cluster_seconds
    settling = RAYCLUSTER_SETTLE_SECONDS * demand.clusters_created.or_else(0.0)
    from_log = log.blocked_seconds_peak.at_least(limits.blocked_group_seconds)
    # A RayCluster without any Pod has none that the cache could lack, and a quota's refusal has its own cause.
    unrelated = sum(
        group.sum_seconds_within(case.signals.window.seconds)
        for group in demand.unready.groups
        if not (from_log or group.is_suspended or group.pod_seconds)
        and (not group.has_pods or group.phase is StartPhase.ADMISSION)
    )
    lost = max(0.0, lacking.or_else(0.0) - case.operator_seconds - settling - unrelated)
    failing = causes.errors_dominate(case)
    # Each start and each scale-up lacks Pods for a moment, which adds up on a busy platform.
    is_each_short = demand.missing_pod_seconds_max.below(limits.blocked_group_seconds)
    is_long = lost >= limits.elsewhere_seconds and not is_each_short
    from_objects = is_long and not failing and bool(case.signals.controllers)
    if not from_objects and not (from_log and not lacking.known):
        return None
    return finding(
        case,
        _PAGE,
        confidence=Confidence.HIGH if from_log else Confidence.MEDIUM,
        summary=(
            "Clusters lack Pods although the operator is idle and free of errors: it waits until its cache shows Pods "
            "that it created or deleted, and skips their groups until then."
        ),
        shown=(
            evidence("groups skipped for longer than a create can take to be seen", log.blocked_groups),
            evidence("longest time a group was skipped", log.blocked_seconds_peak),
            evidence("time of clusters that differ from their spec without a pending Pod, summed", lacking),
            evidence("longest time that one cluster lacked a Pod", demand.missing_pod_seconds_max),
            evidence("clusters that differ from their spec at the same time, peak", demand.unready_clusters_peak),
        ),
        checks=(
            check("Do pending Pods explain the wait?", evidence("Pods pending", demand.pending_pod_seconds)),
            check(
                "Do many reconciles fail?",
                case.failures,
                refuted=False if failing is False else None,
                cause=FindingCode.ERROR_RETRIES,
            ),
        ),
        next_steps=(
            "look for Terminating Pods, then at their finalizers and nodes",
            "kubectl get pods --all-namespaces",
        ),
        lost_seconds=lost,
    )


RULE = Rule(
    _PAGE,
    _examine,
    past_title="worker groups were skipped until the operator's cache caught up",
    yields_to_bottleneck=True,
    has_unrelated_waits=True,
    keep_workers="the operator is idle and waits for its cache to show Pods",
)
