"""Finds RayClusters that wait for something other than the operator, such as the scheduler, a node or an image.

The operator creates a RayCluster's Pods, and can then do nothing to make them start. Users still see a cluster that is
not ready, and may blame the operator. This finding tells them what the cluster really waits for.

The start of a RayCluster is divided into phases, such as scheduling and the image pull, and each phase has a usual
duration (`advisor.model.start`). The finding is made if fewer than `thresholds.idle_workers` reconcile workers are busy
on average, and a RayCluster is stuck in a phase for longer than usual. It is also made for a finished start of which
one unusually slow phase took at least `thresholds.elsewhere_share`. In both cases the wait must be at least
`thresholds.elsewhere_seconds`, and there is no finding if at least `thresholds.error_ratio` of the reconciles fail
(`_examine_timeline`). A wait for quota or for a node is never unusually long.

Suppose that the image of a RayCluster cannot be pulled, and that the cluster has waited for 300 s. That is longer than
usual for a failed pull, so the finding is a warning that names the cluster and tells the user to check the image's
name. Many such clusters make the finding critical, but a single one never does, however long it waits (`rate_blocked`).

A facts file, in which a user has written down figures, has no phases. There the finding is made if Pods or clusters
have been pending for at least `thresholds.elsewhere_seconds`, and nothing suggests that they wait for the operator. For
pending clusters, the queue wait must also be known (`_examine_facts`).
"""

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
        "The workers are mostly idle, and a RayCluster has been in one phase of its start for longer than usual. That "
        "is about one minute for a failure, two minutes for containers that run but are not ready, and ten minutes for "
        "a phase that can contain an image pull. A wait for quota or for a node never counts as unusually long. The "
        "finding is also made if a stated reason says that a Pod or an object still waits."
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

_GENERAL_INSTRUCTIONS = (
    "kubectl get pods --all-namespaces --field-selector=status.phase=Pending",
    "read the events of a pending Pod, and check node capacity and the node autoscaler",
)
"""What the user should do if Pods are slow to start, and the data does not show a more specific reason. That is so for
a facts file, and for a finished start whose slow phase has no instructions of its own. These instructions are not given
if RayClusters are observed to be still stuck."""
_INSTRUCTIONS_BY_PHASE = {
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
"""What the user should do if a RayCluster spends too long in a phase of its start. Not every phase has an entry.
Without an entry, a finished start gets the general instructions, and a cluster that is still stuck adds no
instruction."""
_MAX_NAMED_GROUPS = 4
"""RayClusters that wait for the same thing form a group. The finding describes at most this many groups, the stuck ones
first, and names the few clusters of each that have waited longest. It only counts the clusters of further groups.
Suspended clusters are left out."""


class _Explanation(NamedTuple):
    """The texts of the finding. They differ between RayClusters that are still stuck and starts that have finished."""

    summary: str
    figures: tuple[Evidence, ...]
    instructions: tuple[str, ...]
    subject: str


def _examine(case: Case) -> Finding | None:
    return _examine_facts(case) or _examine_timeline(case)


def _examine_facts(case: Case) -> Finding | None:
    """Return the finding if a facts file has Pods or clusters pending for `thresholds.elsewhere_seconds`; else None.

    A pending Pod already exists, so the operator has done its part. For pending Pods it is therefore enough that the
    queue wait is known to be short, or that no figure shows a delay in the operator. A pending cluster may still wait
    for the operator to create its Pods. So for pending clusters, the wait in the operator's work queue must be known,
    and short.

    The finding is always a warning with medium confidence. If both Pods and clusters qualify, it is about the Pods.
    """
    demand = case.signals.demand
    if not demand.pending_seconds.at_least(case.thresholds.elsewhere_seconds):
        return None

    does_operator_seem_quick = case.waiting_is_short or not case.shows_delay
    if demand.pods_pending.at_least(1.0) and does_operator_seem_quick:
        summary = "Pods exist and have been pending for long: the operator has created them, and cannot start them."
    elif demand.clusters_pending.at_least(1.0) and case.waiting_is_short:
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
        checks=(_check_queue_wait(case), _check_failures(case)),
        next_steps=_GENERAL_INSTRUCTIONS,
        lost_seconds=demand.pending_seconds.or_else(0.0),
    )


def _examine_timeline(case: Case) -> Finding | None:
    """Return the finding if the observed RayClusters are stuck, or started slowly, for a reason outside the operator.

    If there are both stuck clusters and slow starts that have finished, the text describes the stuck clusters. The
    result is None if there are neither. It is also None if the operator may be to blame: at least
    `thresholds.idle_workers` reconcile workers are busy on average in all controllers together, at least
    `thresholds.error_ratio` of the reconciles fail (`causes.errors_dominate`), or there is no figure of any controller.

    The finding is critical if many clusters are stuck for long (`rate_blocked`). Otherwise it is a warning, as it
    always is for finished starts alone.
    """
    demand = case.signals.demand
    window = case.signals.window
    are_workers_busy = case.busy_workers >= case.thresholds.idle_workers
    if are_workers_busy or causes.errors_dominate(case) or not case.signals.controllers:
        return None

    stuck_groups = [group for group in demand.unready.groups if _is_stuck_elsewhere(case, group)]
    slow_starts = [start for start in demand.slow_starts if _was_slow_elsewhere(case, start)]
    if stuck_groups:
        explanation = _explain_unready_clusters(case)
    elif slow_starts:
        explanation = _explain_slow_starts(slow_starts)
    else:
        return None

    waited_seconds = sum(group.sum_seconds_within(window.seconds) for group in stuck_groups)
    waited_seconds += sum(min(start.seconds, window.seconds) for start in slow_starts)
    stuck_count = sum(group.count for group in stuck_groups)
    longest_stuck_seconds = max((group.seconds for group in stuck_groups), default=0.0)
    unready_peak = evidence("clusters not ready at the same time, peak", demand.unready_clusters_peak)
    return finding(
        case,
        _PAGE,
        severity=rate_blocked(stuck_count, longest_stuck_seconds),
        summary=f"{explanation.summary} The operator was idle." if case.idle else explanation.summary,
        shown=(*explanation.figures, unready_peak),
        checks=(_check_queue_wait(case), _check_failures(case)),
        next_steps=explanation.instructions,
        subject=explanation.subject,
        lost_seconds=max(0.0, waited_seconds - case.operator_seconds),
        since=window.end - longest_stuck_seconds if stuck_groups else None,
    )


def _is_stuck_elsewhere(case: Case, group: UnreadyGroup) -> bool:
    """Whether a group of RayClusters that wait for the same thing is stuck for a reason outside the operator.

    The clusters must have been in their present phase of the start for longer than usual, and at least one of them must
    have been not ready for `thresholds.elsewhere_seconds` or more. They must also wait for a Pod that exists, or have
    no Pod at all although the operator is idle. Clusters whose status says that the operator failed to create a Pod
    never count.
    """
    if not group.is_stuck or group.is_refused:
        return False
    if group.seconds < case.thresholds.elsewhere_seconds:
        return False
    is_waiting_for_existing_pod = bool(group.pod_seconds)
    if is_waiting_for_existing_pod:
        return True
    return case.idle and not group.has_pods


def _was_slow_elsewhere(case: Case, start: ClusterStart) -> bool:
    """Whether an unusually slow phase elsewhere took `thresholds.elsewhere_seconds`, and much of a finished start.

    The phase must take `thresholds.elsewhere_share` of the start. If that is a half, an image pull of 700 s counts in a
    start of 1,000 s, but not in a start of 2,000 s.
    """
    thresholds = case.thresholds
    min_seconds = max(thresholds.elsewhere_seconds, thresholds.elsewhere_share * start.seconds)
    return _get_slow_phase_seconds(start) >= min_seconds


def _get_slow_phase_seconds(start: ClusterStart) -> float:
    """Return the duration of a start's longest unusually slow phase outside the operator; 0 if it has no such phase."""
    return 0.0 if start.slow_phase is None else start.phases[start.slow_phase]


def _explain_unready_clusters(case: Case) -> _Explanation:
    """Say which RayClusters are not ready, and what they wait for. At least one of them is stuck.

    Clusters that are not ready but not stuck yet are listed too. Suspended clusters are left out, because they wait on
    purpose. Clusters that wait for the same thing form a group. Only the first `_MAX_NAMED_GROUPS` groups are
    described, the stuck ones first, and the clusters of further groups are only counted.
    """
    demand = case.signals.demand
    groups = [group for group in demand.unready.groups if not group.is_suspended]
    named_groups = groups[:_MAX_NAMED_GROUPS]
    unready = UnreadyClusters(total=demand.unready.total, groups=tuple(groups))

    is_last_episode = case.signals.window.end >= case.whole.window.end
    if is_last_episode:
        verb = "is" if unready.count == 1 else "are"
        state = f"{verb} not ready at the end"
    else:
        state = "did not get ready"
    waits = [f"{group.describe_names()}: {group.describe_wait()}." for group in named_groups]
    unnamed_count = sum(group.count for group in groups[_MAX_NAMED_GROUPS:])
    if unnamed_count:
        waits.append(f"Other waits: {unnamed_count:,}.")

    instructions = [_make_describe_command(named_groups[0])]
    for group in named_groups:
        instructions += _INSTRUCTIONS_BY_PHASE.get(group.phase, ())
    distinct_instructions = tuple(dict.fromkeys(instructions))
    return _Explanation(
        summary=f"{unready.describe_count()} {state}. {' '.join(waits)}",
        figures=(evidence("clusters not ready for longer than a usual start", demand.stuck_clusters),),
        instructions=distinct_instructions,
        subject=" ".join(name for group in named_groups for name in group.names),
    )


def _make_describe_command(group: UnreadyGroup) -> str:
    """Return a `kubectl describe` command for the RayCluster of a group that has waited longest.

    If the cluster waits for a Pod that exists, the command describes the cluster's Pods. Otherwise it describes the
    RayCluster itself.
    """
    namespace, _, name = group.names[0].partition("/")
    target = ("pods", f"--selector=ray.io/cluster={name}") if group.pod_seconds else (f"raycluster/{name}",)
    return shlex.join(("kubectl", "describe", *target, f"--namespace={namespace}"))


def _explain_slow_starts(starts: list[ClusterStart]) -> _Explanation:
    """Describe RayClusters that got ready, but spent unusually long in one phase outside the operator.

    The text names the cluster whose slow phase was the longest, and that phase. The other clusters are only counted.
    """
    slowest = max(starts, key=_get_slow_phase_seconds)
    phase = slowest.slow_phase or StartPhase.POD_PENDING
    phase_seconds = _get_slow_phase_seconds(slowest)
    start_time = format_value(slowest.seconds, Unit.SECONDS)
    summary = (
        f"RayCluster {slowest.namespace}/{slowest.name} took {start_time} to get ready; "
        f"the longest phase outside of the operator: {START_PHASES[phase]}."
    )
    if len(starts) > 1:
        summary += f" Further RayClusters with an unusually slow start: {len(starts) - 1:,}."
    phase_figure = Evidence(
        text=f"until it was ready: {START_PHASES[phase]}: {format_value(phase_seconds, Unit.SECONDS)}",
        value=phase_seconds,
        unit=Unit.SECONDS.value,
        origin="object timeline",
    )
    return _Explanation(
        summary=summary,
        figures=(phase_figure,),
        instructions=_INSTRUCTIONS_BY_PHASE.get(phase, _GENERAL_INSTRUCTIONS),
        subject="",
    )


def _check_queue_wait(case: Case) -> Check:
    """Return the check that objects do not wait in the operator's work queue instead.

    The check never refutes the finding. With samples of the metrics it always passes. For any other input, such as a
    facts file, it passes if the queue wait is known, and is left unanswered otherwise.
    """
    question = "Do objects wait for the operator?"
    has_samples = case.scrapes is not None
    if has_samples:
        answer = f"they waited {case.backlog_key_seconds:.1f} s in all, {case.busy_workers:.2g} reconcile workers busy"
        return check(question, answer)
    if case.waiting_is_known:
        return check(question, "their wait is short")
    return check(question, "their wait is not known", refuted=None)


def _check_failures(case: Case) -> Check:
    """Return the check that failing reconciles are not the reason why RayClusters are not ready.

    The check never refutes the finding. It is left unanswered if the share of failed reconciles is unknown. It is also
    left unanswered if some reconciles fail and a RayCluster has no Pod at all, because those few failures may be the
    refusals of that cluster's Pods. Conflicts, and errors that only ask for another reconcile, are no failures here. In
    all other cases the check passes.
    """
    has_cluster_without_pods = any(not group.has_pods for group in case.signals.demand.unready.groups)
    may_pods_be_refused = bool(case.true_errors) and has_cluster_without_pods
    is_unanswered = may_pods_be_refused or case.failed_ratio is None
    return check(
        "Do many reconciles fail?",
        case.failures,
        refuted=None if is_unanswered else False,
        cause=FindingCode.ERROR_RETRIES,
    )


def _suspect(case: Case) -> Candidate | None:
    """Return a bottleneck outside the operator as a likely cause if Pods or clusters are pending; otherwise None.

    The result is also None if objects are known to wait in the operator's work queue long enough for a warning. And it
    is None if both that wait and the time for which objects have been pending are known, because `_examine` can then
    decide.
    """
    demand = case.signals.demand
    pending_count = max(demand.clusters_pending.or_else(0.0), demand.pods_pending.or_else(0.0))
    is_queue_wait_long = case.waiting_is_known and not case.waiting_is_short
    can_figures_decide = case.waiting_is_known and demand.pending_seconds.known
    if not pending_count or is_queue_wait_long or can_figures_decide:
        return None
    reason = f"objects exist and are pending ({pending_count:.0f}), which the operator cannot change"
    deciding_figures = ("demand.pending_seconds", *name_figures(case, "queue_wait_seconds_mean"))
    return Candidate(_PAGE.code, LIKELY, reason, deciding_figures)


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
    is_beyond_settings=True,
    keep_workers="clusters wait for something other than the operator",
)
