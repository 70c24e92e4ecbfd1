"""Clusters wait, but not for the operator."""

import shlex
from typing import NamedTuple

from advisor.diagnosis import causes
from advisor.diagnosis.candidates import LIKELY, Candidate, name_figures
from advisor.diagnosis.case import Case
from advisor.diagnosis.rule import Decision, Page, Rule, check, evidence, finding
from advisor.model.finding import Check, Confidence, Evidence, Finding, FindingCode
from advisor.model.formatting import format_value
from advisor.model.signal import Unit
from advisor.model.start import START_PHASES, ClusterStart, StartPhase, UnreadyClusters, UnreadyGroup
from advisor.reasons.ranking import rate_blocked

_PAGE = Page(
    code=FindingCode.BOTTLENECK_ELSEWHERE,
    title="Clusters wait for something other than the operator",
    decisions=(Decision("Operator idle, Pods pending", "check scheduler, nodes, images"),),
    meaning=(
        "Clusters are not ready, and the operator has little to do: their Pods wait for a queue, the scheduler, a node "
        "or an image, or their containers do not start or stay up. The finding names the RayClusters that do not get "
        "ready and what each is seen to wait for; if all got ready, it names the phase that made a start slow."
    ),
    condition=(
        "Each RayCluster is judged by how long it has been in its present phase, so any number of usual starts is no "
        "finding. Workers were mostly idle, and one RayCluster has been in a phase for longer than usual: one minute "
        "for a failure, for no Pod at all or for no answer of a scheduler, two minutes for containers that run but are "
        "not ready, and ten minutes for a phase that can contain an image pull. The last two grow where whole starts "
        "are seen to take longer. A wait for quota or for a node is never such a phase, and the number of unready "
        "clusters in the operator's metrics shows no age. Or a stated reason says that a Pod or an object still waits."
    ),
    refuted_by="A backlog or busy workers in the same time, or failed reconciles.",
    what_to_do=(
        "Describe the Pods of a RayCluster that the finding names: their events and container states have the reason. "
        "For slow starts, shorten the phase that it names."
    ),
    what_not_to_do="Do not tune the operator: no setting of it shortens this wait.",
    rests_on=(
        "A reconcile creates Pods and ends; it does not wait until they are scheduled or ready "
        "(ray-project/kuberay, `ray-operator/controllers/ray/raycluster_controller.go`). An example where Ray's "
        'autoscaler was the slow part: ray-project/ray, report "Autoscaler v2 cannot spin up 1000 workers".'
    ),
    thresholds=("elsewhere_seconds", "elsewhere_share", "idle_workers", "error_ratio", "fewest_errors"),
)


_STEPS = (
    "kubectl get pods --all-namespaces --field-selector=status.phase=Pending",
    "read the events of a pending Pod, and check node capacity and the node autoscaler",
)
_STEPS_BY_PHASE = {
    StartPhase.SCHEDULING: (
        "read the scheduler's reason in a Pod's events; if it has none, check that its scheduler runs",
        "only if no node has room: provide more nodes, or let the node autoscaler begin earlier",
    ),
    StartPhase.SANDBOX: ("look at the events of a Pod: volumes that attach slowly, or no free address",),
    StartPhase.IMAGE_PULL: (
        "pull the image to the nodes in advance (a DaemonSet, or an image cache)",
        "use a smaller image",
    ),
    StartPhase.IMAGE_PULL_FAILURE: ("check the image's name and tag, and the Pod's imagePullSecrets",),
    StartPhase.CONTAINER_CREATION: (
        "read in a Pod's events what its container waits for, such as its image, a Secret or a ConfigMap",
    ),
    StartPhase.INIT_CONTAINERS: ("look at the log of the init containers",),
    StartPhase.CONTAINER_START: ("look at the log of the Ray containers and at their readiness probes",),
    StartPhase.CONTAINER_RESTARTS: ("read why the container ended: its last state, and kubectl logs --previous",),
}
"""What shortens each phase of a start."""
_MAX_GROUPS = 4


class _Explanation(NamedTuple):
    summary: str
    shown: tuple[Evidence, ...]
    next_steps: tuple[str, ...]


def _examine(case: Case) -> Finding | None:
    return _examine_facts(case) or _examine_timeline(case)


def _examine_facts(case: Case) -> Finding | None:
    """Objects are pending by the facts, and keys do not wait, or Pods do, which the operator cannot start."""
    demand = case.signals.demand
    if not demand.pending_seconds.at_least(case.thresholds.elsewhere_seconds):
        return None
    if demand.pods_pending.at_least(1.0) and (case.waiting_is_short or not case.shows_delay):
        summary = "Pods exist and have been pending for long: the operator has created them, and cannot start them."
    elif demand.clusters_pending.at_least(1.0) and case.waiting_is_short:
        # A pending cluster may wait for the operator too, so the queue has to be known.
        summary = "Clusters have been pending for long, although objects do not wait in the operator's queue."
    else:
        return None
    return finding(
        case,
        _PAGE,
        confidence=Confidence.MEDIUM,
        summary=summary,
        shown=(
            evidence("clusters pending", demand.clusters_pending),
            evidence("Pods pending", demand.pods_pending),
            evidence("pending for", demand.pending_seconds),
        ),
        checks=_checks(case),
        next_steps=_STEPS,
        lost_seconds=demand.pending_seconds.or_else(0.0),
    )


def _examine_timeline(case: Case) -> Finding | None:
    limits, demand = case.thresholds, case.signals.demand
    if case.busy_workers >= limits.idle_workers or causes.errors_dominate(case) or not case.signals.controllers:
        return None
    stuck = [group for group in demand.unready.groups if _is_stuck_elsewhere(case, group)]
    slow = [start for start in demand.slow_starts if _was_slow_elsewhere(case, start)]
    if not stuck and not slow:
        return None

    if stuck:
        groups = [group for group in demand.unready.groups if not group.is_suspended]
        summary, shown, steps = _explain_unready(case, groups)
    else:
        groups = []
        summary, shown, steps = _explain_starts(slow)
    window_seconds = case.signals.window.seconds
    lost_seconds = sum(group.sum_seconds_within(window_seconds) for group in stuck)
    lost_seconds += sum(min(start.seconds, window_seconds) for start in slow)
    oldest_seconds = max((group.seconds for group in stuck), default=0.0)
    return finding(
        case,
        _PAGE,
        severity=rate_blocked(sum(group.count for group in stuck), oldest_seconds),
        summary=f"{summary} The operator was idle." if case.idle else summary,
        shown=(*shown, evidence("clusters not ready at the same time, peak", demand.unready_clusters_peak)),
        checks=_checks(case),
        next_steps=steps,
        subject=" ".join(name for group in groups[:_MAX_GROUPS] for name in group.names),
        lost_seconds=max(0.0, lost_seconds - case.operator_seconds),
        since=case.signals.window.end - oldest_seconds if stuck else None,
    )


def _is_stuck_elsewhere(case: Case, group: UnreadyGroup) -> bool:
    """Whether RayClusters are stuck at a Pod, or have none although the operator has nothing to do."""
    if not group.is_stuck or group.is_refused or group.seconds < case.thresholds.elsewhere_seconds:
        return False
    return bool(group.pod_seconds) or (case.idle and not group.has_pods)


def _was_slow_elsewhere(case: Case, start: ClusterStart) -> bool:
    """Whether the slow phase of a finished start was long, and most of that start."""
    limits = case.thresholds
    return _get_slow_seconds(start) >= max(limits.elsewhere_seconds, limits.elsewhere_share * start.seconds)


def _get_slow_seconds(start: ClusterStart) -> float:
    return 0.0 if start.slow_phase is None else start.phases[start.slow_phase]


def _explain_unready(case: Case, groups: list[UnreadyGroup]) -> _Explanation:
    """Say which RayClusters do not get ready, and what each is seen to wait for."""
    unready = UnreadyClusters(total=case.signals.demand.unready.total, groups=tuple(groups))
    if case.signals.window.end >= case.whole.window.end:
        state = f"{'is' if unready.count == 1 else 'are'} not ready at the end"
    else:
        state = "did not get ready"
    shown = groups[:_MAX_GROUPS]
    waits = [f"{group.describe_names()}: {group.describe_wait()}." for group in shown]
    if rest := sum(group.count for group in groups[_MAX_GROUPS:]):
        waits.append(f"Other waits: {rest:,}.")
    namespace, _, name = shown[0].names[0].partition("/")
    what = ("pods", f"--selector=ray.io/cluster={name}") if shown[0].pod_seconds else (f"raycluster/{name}",)
    command = shlex.join(("kubectl", "describe", *what, f"--namespace={namespace}"))
    steps = (step for group in shown for step in _STEPS_BY_PHASE.get(group.phase, ()))
    return _Explanation(
        f"{unready.describe_count()} {state}. {' '.join(waits)}",
        (evidence("clusters not ready for longer than a usual start", case.signals.demand.stuck_clusters),),
        tuple(dict.fromkeys((command, *steps))),
    )


def _explain_starts(starts: list[ClusterStart]) -> _Explanation:
    """Name the slowest of the finished starts that took unusually long, and the phase that held it."""
    worst = max(starts, key=_get_slow_seconds)
    phase, seconds = worst.slow_phase or StartPhase.POD_PENDING, _get_slow_seconds(worst)
    others = f" Further RayClusters with an unusually slow start: {len(starts) - 1:,}." if starts[1:] else ""
    return _Explanation(
        f"RayCluster {worst.namespace}/{worst.name} took {format_value(worst.seconds, Unit.SECONDS)} to get ready; "
        f"the longest phase outside of the operator: {START_PHASES[phase]}.{others}",
        (
            Evidence(
                text=f"until it was ready: {START_PHASES[phase]}: {format_value(seconds, Unit.SECONDS)}",
                value=seconds,
                unit=Unit.SECONDS.value,
                origin="object timeline",
            ),
        ),
        _STEPS_BY_PHASE.get(phase, _STEPS),
    )


def _checks(case: Case) -> tuple[Check, ...]:
    may_be_refused = bool(case.true_errors) and any(not group.has_pods for group in case.signals.demand.unready.groups)
    is_known = case.scrapes is not None or case.waiting_is_known
    if case.scrapes is not None:
        waited = f"they waited {case.backlog_key_seconds:.1f} s in all, {case.busy_workers:.2g} reconcile workers busy"
    elif is_known:
        waited = "their wait is short"
    else:
        waited = "their wait is not known"
    return (
        check("Do objects wait for the operator?", waited, refuted=False if is_known else None),
        check(
            "Do many reconciles fail?",
            case.failures,
            refuted=None if may_be_refused or case.failed_ratio is None else False,
            cause=FindingCode.ERROR_RETRIES,
        ),
    )


def _suspect(case: Case) -> Candidate | None:
    demand = case.signals.demand
    waiting = max(demand.clusters_pending.or_else(0.0), demand.pods_pending.or_else(0.0))
    waits_for_operator = case.waiting_is_known and not case.waiting_is_short
    is_decided = case.waiting_is_known and demand.pending_seconds.known
    if not waiting or waits_for_operator or is_decided:
        return None
    reason = f"objects exist and are pending ({waiting:.0f}), which the operator cannot change"
    figures = ("demand.pending_seconds", *name_figures(case, "queue_wait_seconds_mean"))
    return Candidate(_PAGE.code, LIKELY, reason, figures)


RULE = Rule(
    _PAGE,
    _examine,
    past_title="clusters waited for something other than the operator",
    charted=(),
    excludes=(FindingCode.HEALTHY,),
    suspect=_suspect,
    causal_order=120,
    yields_to_bottleneck=True,
    has_unrelated_waits=True,
    is_about_stuck_objects=True,
    lists_unready_clusters=True,
    keep_workers="clusters wait for something other than the operator",
)
