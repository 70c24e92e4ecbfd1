"""Reconciles fail and are retried."""

from advisor.diagnosis import causes
from advisor.diagnosis.candidates import EVEN, LIKELY, REMOTE, SLIGHT, Candidate, get_support, name_figures
from advisor.diagnosis.case import Case
from advisor.diagnosis.rule import Decision, Page, Rule, check, evidence, finding
from advisor.model.finding import Check, Confidence, Evidence, Finding, FindingCode, Severity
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
"""Share of failed reconciles from which a retry more often fails than succeeds, so that the delays keep growing."""
_ALL_FAIL_RATIO = 0.95
"""Share of failed reconciles that means all of them, as rates and rounded figures show it. Assumed."""
_MAX_NAMED = 3
ERROR_LABEL = "most frequent error: "
"""Begins the evidence whose rest is text of the operator's log."""
FAILING_WRITES = "The API server answered many of the operator's writes with 5xx, or not at all."


def describe_failing_writes(case: Case) -> Finding:
    """Return the finding for requests that waited for failed writes, however many other reconciles succeeded."""
    signals = case.signals
    errors = [
        evidence(f"errors of {controller.controller}", controller.errors_per_second)
        for controller in signals.controllers
        if controller.errors_per_second.value
    ]
    if signals.log.commonest_error:
        errors.append(Evidence(text=f"{ERROR_LABEL}{signals.log.commonest_error}", origin="operator log"))
    return finding(
        case,
        _PAGE,
        confidence=Confidence.MEDIUM,
        summary="Objects wait for the retry of a failed write, and not for a reconcile worker.",
        shown=(evidence("answers 5xx", signals.client.server_error_ratio), *errors),
        next_steps=(
            'read the errors in the operator\'s log ("Reconciler error"); if an admission webhook fails, they name it',
            "kubectl get validatingwebhookconfigurations,mutatingwebhookconfigurations",
        ),
    )


def _examine(case: Case) -> Finding | None:
    signals = case.signals
    do_errors_dominate = bool(causes.errors_dominate(case))
    failing = [controller for controller in signals.controllers if _fails(case, controller)]
    if not signals.controllers or not (failing or do_errors_dominate):
        return None

    worst = max(failing or signals.controllers, key=lambda controller: _rank_failures(case, controller))
    overall_ratio = case.failed_ratio or 0.0
    ratio = _get_failed_ratio(case, worst) if failing else overall_ratio
    most_fail = ratio >= _CRITICAL_RATIO
    # A small controller's failures do not outrank the keys that wait for another one.
    is_critical = most_fail and (do_errors_dominate or case.harm is Severity.INFO)
    has_log = signals.log.control_flow_errors.known

    whose = f" of {worst.controller}" if failing or len(signals.controllers) == 1 else ""
    summary = f"{ratio:.0%} of the reconciles{whose} fail and are retried with a growing delay."
    if others := [controller.controller for controller in failing if controller is not worst]:
        summary += f" Those of {format_names(others, _MAX_NAMED)} fail as well."
    if signals.log.commonest_error:
        next_step = "fix the cause of the most frequent error; the operator then recovers by itself"
    else:
        next_step = f'read the errors{whose} in the operator\'s log ("Reconciler error"), or give that log to analyze'

    return finding(
        case,
        _PAGE,
        title=f"Reconciles{whose} fail and are retried",
        severity=Severity.CRITICAL if is_critical else Severity.WARNING,
        confidence=Confidence.HIGH if has_log or most_fail else Confidence.MEDIUM,
        summary=summary,
        shown=_list_evidence(case, worst, ratio, whose),
        checks=(_check_harmless_errors(case),),
        next_steps=(next_step,),
        subject=worst.controller,
        lost_seconds=overall_ratio * case.lost_seconds,
    )


def _check_harmless_errors(case: Case) -> Check:
    question, cause = "Are the errors only conflicts or requeues?", FindingCode.WRITE_CONFLICTS
    control_flow_errors = case.signals.log.control_flow_errors.value
    if control_flow_errors is None:
        answer = f"{case.conflicts_text}, requeues are not known without the log"
        return check(question, answer, refuted=None, cause=cause)
    return check(question, f"{case.conflicts_text}, {control_flow_errors:.0f} requeues", cause=cause)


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
        errors_of_others = max(0.0, (case.errors or 0.0) - ratio * reconciles)
        conflicts -= errors_of_others
    return max(0.0, ratio - max(0.0, conflicts) / reconciles)


def _fails(case: Case, controller: ControllerSignals) -> bool:
    """Whether many of a controller's reconciles fail, or all of however few: backoff makes them few."""
    ratio = _get_failed_ratio(case, controller)
    min_ratio = causes.MAX_CONFLICT_RATIO if case.has_uncounted_conflicts else case.thresholds.error_ratio
    if ratio < min_ratio:
        return False
    if ratio >= _ALL_FAIL_RATIO:
        return True

    count = case.count_reconciles(controller)
    if count is None:
        count = controller.reconciles.value
    return count is None or round(ratio * count) >= case.thresholds.fewest_errors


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
            text=f"reconciles{whose} that failed, apart from conflicts and requeues: {ratio:.0%}{total}",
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
    # Keys in back-off are in no queue, so a backlog speaks against failures.
    weight = REMOTE if case.backlogged else SLIGHT
    reason = "how many reconciles fail is not known"
    if failures := _describe_failures_of_unknown_share(case):
        weight, reason = LIKELY, failures
    elif case.has_external_timeouts:
        weight, reason = EVEN, "calls to other services fail"
    return Candidate(_PAGE.code, weight, reason, name_figures(case, "error_ratio"), get_support(weight))


def _describe_failures_of_unknown_share(case: Case) -> str:
    """Say what has failed, where the share of failed reconciles is unknown; "" if no figure shows failures."""
    if case.failed_ratio is not None:
        return ""
    client, saved = case.signals.client, case.signals.saved_metrics
    if saved is not None and saved.error_count >= case.thresholds.fewest_errors:
        return f"{saved.error_count:,.0f} reconciles have failed, out of an unknown number"
    failed_ratio = client.refused_ratio.or_else(0.0) + client.server_error_ratio.or_else(0.0)
    if failed_ratio >= case.thresholds.error_ratio:
        return f"{failed_ratio:.0%} of the API requests were refused or have failed"
    return ""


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
    keep_workers="reconciles fail; more reconcile workers would only fail faster",
)
