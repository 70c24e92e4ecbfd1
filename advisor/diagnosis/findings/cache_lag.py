"""The cache lags behind, so worker groups are skipped without an error."""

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

    if case.signals.profile.is_kuberay:
        next_step = "upgrade: from KubeRay 1.3 on scale expectations wait for the cache"
    else:
        next_step = "look whether the operator waits until its cache shows what it has just created"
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
        next_steps=(next_step,),
        lost_seconds=case.lost_seconds,
    )


def _estimate_unexplained_seconds(case: Case, *, is_in_log: bool) -> float:
    """Return the time for which clusters lacked Pods, less what the operator's work and other waits explain."""
    demand = case.signals.demand
    settling_seconds = RAYCLUSTER_SETTLE_SECONDS * demand.clusters_created.or_else(0.0)
    # Where the log names the cache, no other explanation is looked for.
    other_waits = () if is_in_log else filter(_lacks_pods_for_another_reason, demand.unready.groups)
    other_seconds = sum(group.sum_seconds_within(case.signals.window.seconds) for group in other_waits)
    lacking_seconds = demand.missing_pod_cluster_seconds.or_else(0.0)
    return max(0.0, lacking_seconds - case.operator_seconds - settling_seconds - other_seconds)


def _lacks_pods_for_another_reason(group: UnreadyGroup) -> bool:
    """Whether RayClusters have no Pod that the cache could lack, or a quota refuses their Pods."""
    is_counted_as_lacking = not group.is_suspended and not group.pod_seconds
    return is_counted_as_lacking and (not group.has_pods or group.phase is StartPhase.ADMISSION)


def _skipped_groups(case: Case) -> Finding | None:
    limits, demand, log = case.thresholds, case.signals.demand, case.signals.log
    if case.busy_workers >= limits.idle_workers:
        return None
    lacking = demand.missing_pod_cluster_seconds
    is_in_log = log.blocked_seconds_peak.at_least(limits.blocked_group_seconds)
    lost_seconds = _estimate_unexplained_seconds(case, is_in_log=is_in_log)
    failing = causes.errors_dominate(case)

    if lacking.known:
        # Each start and each scale-up lacks Pods for a moment, which adds up on a busy platform.
        is_each_short = demand.missing_pod_seconds_max.below(limits.blocked_group_seconds)
        is_long = lost_seconds >= limits.elsewhere_seconds and not is_each_short
        is_found = is_long and not failing and bool(case.signals.controllers)
    else:
        is_found = is_in_log
    if not is_found:
        return None
    named = Evidence(text=f"group that was skipped longest: {log.longest_blocked_group}", origin="operator log")
    return finding(
        case,
        _PAGE,
        confidence=Confidence.HIGH if is_in_log else Confidence.MEDIUM,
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
            *((named,) if is_in_log and log.longest_blocked_group else ()),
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
        lost_seconds=lost_seconds,
    )


RULE = Rule(
    _PAGE,
    _examine,
    past_title="worker groups were skipped until the operator's cache caught up",
    yields_to_bottleneck=True,
    has_unrelated_waits=True,
    keep_workers="the operator is idle and waits for its cache to show Pods",
)
