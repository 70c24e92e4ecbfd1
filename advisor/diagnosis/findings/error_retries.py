"""Reconciles fail and are retried."""

from advisor.diagnosis import causes
from advisor.diagnosis.candidates import EVEN, REMOTE, SLIGHT, Candidate, get_support, name_figures
from advisor.diagnosis.case import Case
from advisor.diagnosis.rule import Decision, Page, Rule, check, evidence, finding
from advisor.model.finding import Confidence, Evidence, Finding, FindingCode, Severity
from advisor.model.formatting import format_names
from advisor.model.reason import ReasonKind
from advisor.model.signals import ControllerSignals

_PAGE = Page(
    code=FindingCode.ERROR_RETRIES,
    title="Reconciles fail and are retried",
    decisions=(Decision("Reconciles fail and retry", "fix the error"),),
    meaning=(
        "A large part of the reconciles fails and is retried with a growing delay (5 ms doubling to 1000 s a key). "
        "While a key is in backoff it is in no gauge: depth is near zero and workers are idle, yet nothing moves."
    ),
    condition=(
        "A significant share of any controller's reconciles fails, not counting conflicts and errors that KubeRay "
        "uses as control flow. The log shows which errors are conflicts or control flow; conflicts also show as 409 "
        "on PUT and PATCH. Or a stated reason says that the operator's requests for an object are still refused."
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
_ALL_FAIL_RATIO = 0.95
_MAX_NAMED = 3
ERROR_LABEL = "most frequent error: "
"""Begins the evidence whose rest is text of the operator's log."""


def _examine(case: Case) -> Finding | None:
    signals, dominate = case.signals, bool(causes.errors_dominate(case))
    failing = [controller for controller in signals.controllers if _fails(case, controller)]
    if not signals.controllers or not (failing or dominate):
        return None
    worst = max(failing or signals.controllers, key=lambda controller: _rank_failures(case, controller))
    overall = case.failed_ratio or 0.0
    ratio = _get_failed_ratio(case, worst) if failing else overall
    from_log = signals.log.control_flow_errors.known
    whose = f" of {worst.controller}" if failing or len(signals.controllers) == 1 else ""
    others = [controller.controller for controller in failing if controller is not worst]
    # A small controller's failures do not outrank the keys that wait for another one.
    is_critical = ratio >= _CRITICAL_RATIO and (dominate or case.harm is Severity.INFO)
    control_flow = f"{signals.log.control_flow_errors.or_else(0.0):.0f} control flow"
    return finding(
        case,
        _PAGE,
        title=f"Reconciles{whose} fail and are retried",
        severity=Severity.CRITICAL if is_critical else Severity.WARNING,
        confidence=Confidence.HIGH if from_log or ratio >= _CRITICAL_RATIO else Confidence.MEDIUM,
        summary=(
            f"{ratio:.0%} of the reconciles{whose} fail and are retried with a growing delay."
            + (f" Those of {format_names(others, _MAX_NAMED)} fail as well." if others else "")
        ),
        shown=_list_evidence(case, worst, ratio, whose),
        checks=(
            check(
                "Are the errors conflicts or control flow?",
                f"{case.conflicts_text}, {control_flow if from_log else 'control flow is not known without the log'}",
                refuted=False if from_log else None,
                cause=FindingCode.WRITE_CONFLICTS,
            ),
        ),
        next_steps=(
            "fix the cause of the most frequent error; the operator then recovers by itself"
            if signals.log.commonest_error
            else f'read the errors{whose} in the operator\'s log ("Reconciler error"), or give that log to analyze',
        ),
        subject=worst.controller,
        lost_seconds=overall * max(signals.demand.unready_cluster_seconds.or_else(0.0), case.lost_seconds),
    )


def _get_failed_ratio(case: Case, controller: ControllerSignals) -> float:
    """Return the share of a controller's reconciles that failed, without control flow and conflicts.

    Conflicts are counted for the whole process. They are taken as this controller's, unless nothing of it succeeds:
    a retry after a conflict usually does.
    """
    ratio = controller.error_ratio_net.or_else(controller.error_ratio.or_else(0.0))
    reconciles, conflicts = controller.reconciles.value, case.conflicts
    if not reconciles:
        return ratio
    if ratio >= _ALL_FAIL_RATIO:
        conflicts -= max(0.0, (case.errors or 0.0) - ratio * reconciles)
    return max(0.0, ratio - max(0.0, conflicts) / reconciles)


def _fails(case: Case, controller: ControllerSignals) -> bool:
    """Whether many of a controller's reconciles fail, or all of however few: backoff makes them few."""
    limits = case.thresholds
    ratio, count = _get_failed_ratio(case, controller), case.count_reconciles(controller)
    if ratio < (causes.MAX_CONFLICT_RATIO if case.has_uncounted_conflicts else limits.error_ratio):
        return False
    count = controller.reconciles.value if count is None else count
    return count is None or ratio >= _ALL_FAIL_RATIO or ratio * count >= limits.fewest_errors - 0.5


def _rank_failures(case: Case, controller: ControllerSignals) -> tuple[float, float]:
    ratio = controller.error_ratio.or_else(0.0)
    return controller.errors_per_second.or_else(0.0), ratio * (case.count_reconciles(controller) or 1.0)


def _list_evidence(case: Case, worst: ControllerSignals, ratio: float, whose: str) -> tuple[Evidence, ...]:
    signals = case.signals
    count = case.count_reconciles(worst) if whose else None
    total = f" of {count:.0f}" if count else ""
    source = "operator log" if signals.log.control_flow_errors.known else "client series"
    shown = [
        Evidence(
            text=f"reconciles{whose} that failed, without known conflicts and control flow: {ratio:.0%}{total}",
            value=ratio,
            unit="ratio",
            origin=f"{worst.error_ratio.origin}, {source}",
        ),
        evidence(f"errors of {worst.controller}", worst.errors_per_second),
        evidence("writes refused (403, 422)", signals.client.refused_ratio),
        evidence("answers 5xx", signals.client.server_error_ratio),
    ]
    if signals.log.commonest_error:
        shown.append(Evidence(text=f"{ERROR_LABEL}{signals.log.commonest_error}", origin="operator log"))
    return tuple(shown)


def _suspect(case: Case) -> Candidate | None:
    if causes.errors_dominate(case) is not None:
        return None
    weight, reason = REMOTE if case.backlogged else SLIGHT, "how many reconciles fail is not known"
    if case.signals.external.timeouts_per_second.at_least(0.001):
        weight, reason = EVEN, "calls to other services fail"
    return Candidate(_PAGE.code, weight, reason, name_figures(case, "error_ratio"), get_support(weight))


RULE = Rule(
    _PAGE,
    _examine,
    past_title="reconciles failed and were retried",
    charted=("errors_per_second", "reconciles_per_second"),
    excludes=(FindingCode.WORKERS_SATURATED, FindingCode.HEALTHY),
    suspect=_suspect,
    causal_order=70,
    has_unrelated_waits=True,
    is_about_stuck_objects=True,
    dated_by=ReasonKind.OTHER,  # the errors may have begun late in an episode that they did not dominate
    keep_workers="failures dominate; more reconcile workers would only fail faster",
)
