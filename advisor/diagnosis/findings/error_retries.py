"""Reconciles fail and are retried."""

from advisor.diagnosis import causes
from advisor.diagnosis.candidates import (
    EVEN,
    REMOTE,
    SLIGHT,
    Candidate,
    name_figures,
)
from advisor.diagnosis.case import Case
from advisor.diagnosis.rule import Decision, Page, Rule, check, evidence, finding
from advisor.model.finding import Confidence, Evidence, Finding, FindingCode, Severity

_PAGE = Page(
    code=FindingCode.ERROR_RETRIES,
    title="Reconciles fail and are retried",
    decisions=(Decision("Reconciles fail and retry", "fix the error"),),
    meaning=(
        "A large part of the reconciles fails and is retried with a growing delay (5 ms doubling to 1000 s a key). "
        "While a key is in backoff it is in no gauge: depth is near zero and workers are idle, yet nothing moves."
    ),
    condition=(
        "A significant share of reconciles fails, not counting conflicts and errors that KubeRay uses as control "
        "flow. The log shows which errors are conflicts or control flow; conflicts also show as 409 on PUT and "
        "PATCH. Or a stated reason says that the operator's requests for an object are still refused."
    ),
    refuted_by="Errors that are conflicts (another finding) or control flow; fewer failures than chance explains.",
    what_to_do=(
        "Read the most frequent error and fix its cause: a quota, an admission webhook, a missing permission, a "
        "namespace that is being deleted."
    ),
    what_not_to_do="Do not raise concurrency or QPS: failures would only come faster.",
    rests_on=(
        "The delay of a key doubles with each failure, from 5 ms up to 1000 s (kubernetes-sigs/controller-runtime, "
        '`pkg/controller/controller.go`). KubeRay also returns errors to run again, such as "delete 2 unhealthy '
        'worker Pods" (ray-project/kuberay, `ray-operator/controllers/ray/raycluster_controller.go`).'
    ),
    thresholds=("error_ratio", "fewest_errors"),
)
_CRITICAL_RATIO = 0.5
ERROR_LABEL = "most frequent error: "
"""Begins the evidence whose rest is text of the operator's log."""


def _examine(case: Case) -> Finding | None:
    ratio = case.failed_ratio
    if ratio is None or not causes.errors_dominate(case):
        return None
    signals = case.signals
    worst = max(signals.controllers, key=lambda controller: controller.errors_per_second.or_else(0.0))
    unready = signals.demand.unready_cluster_seconds.or_else(0.0)
    from_log = signals.log.control_flow_errors.known
    shown = [
        Evidence(
            text=f"reconciles that failed, conflicts and control flow left out: {ratio:.0%} of {case.reconciles:.0f}",
            value=ratio,
            unit="ratio",
            origin=f"{worst.error_ratio.origin}, {'operator log' if from_log else 'client series'}",
        ),
        evidence("errors", worst.errors_per_second),
        evidence("writes refused (403, 422)", signals.client.refused_ratio),
        evidence("answers 5xx", signals.client.server_error_ratio),
    ]
    if signals.log.commonest_error:
        shown.append(Evidence(text=f"{ERROR_LABEL}{signals.log.commonest_error}", origin="operator log"))
    return finding(
        case,
        _PAGE,
        severity=Severity.CRITICAL if ratio >= _CRITICAL_RATIO else Severity.WARNING,
        confidence=Confidence.HIGH if from_log or ratio >= _CRITICAL_RATIO else Confidence.MEDIUM,
        summary=(f"{ratio:.0%} of the reconciles of {worst.controller} fail and are retried with a growing delay."),
        shown=tuple(shown),
        checks=(
            check(
                "Are the errors conflicts or control flow?",
                f"{case.conflicts:.0f} conflicts, {signals.log.control_flow_errors.or_else(0.0):.0f} control flow"
                + ("" if from_log else " (no log: control flow is not known)"),
                refuted=False if from_log else None,
            ),
        ),
        next_steps=("fix the cause of the most frequent error; the operator then recovers by itself",),
        subject=worst.controller,
        lost_seconds=ratio * max(unready, case.lost_seconds),
    )


def _suspect(case: Case) -> Candidate | None:
    if causes.errors_dominate(case) is not None:
        return None
    weight, reason = REMOTE if case.backlogged else SLIGHT, "how many reconciles fail is not known"
    if case.signals.external.timeouts_per_second.at_least(0.001):
        weight, reason = EVEN, "calls to other services fail"
    return Candidate(_PAGE.code, weight, reason, name_figures(case, "error_ratio"))


RULE = Rule(
    _PAGE,
    _examine,
    past_title="reconciles failed and were retried",
    excludes=(FindingCode.WORKERS_SATURATED, FindingCode.HEALTHY),
    suspect=_suspect,
    causal_order=70,
    has_unrelated_waits=True,
    is_about_stuck_objects=True,
    keep_workers="failures dominate; more reconcile workers would only fail faster",
)
