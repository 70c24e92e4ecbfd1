"""Finds controllers whose reconciles fail and are retried.

After a failed reconcile, the operator pauses before it retries the object. This pause, the back-off, doubles with each
failure, from 5 ms up to 1,000 s. An object in back-off is in no queue and holds no worker, so the operator looks idle
although nothing moves.

Not every error is a real failure. A conflict (409) usually succeeds at the next try. KubeRay also returns some errors
only to be called again; these are "control flow", and only the log can tell them from failures. Both kinds are
subtracted, and the finding is made if at least `thresholds.error_ratio` of the reconciles still fail, in one controller
or in all together. Fewer than `thresholds.fewest_errors` failures are usually taken for chance (`_is_failing`).

Suppose that 100 of a controller's 200 reconciles return an error. The log shows that 10 of the errors are control flow
and 30 are conflicts. That leaves 60 failures, or 30%. If `thresholds.error_ratio` is 20%, the finding is a warning.
From `_MIN_CRITICAL_RATIO` on it would be critical, unless objects wait in a work queue long enough for a warning, and
less than `thresholds.error_ratio` of all controllers' reconciles fail (`_examine`).
"""

from advisor.diagnosis import causes
from advisor.diagnosis.candidates import EVEN, LIKELY, REMOTE, SLIGHT, Candidate, get_support, name_figures
from advisor.diagnosis.case import Case
from advisor.diagnosis.rule import Decision, Page, Rule, check, evidence, finding
from advisor.model.finding import Check, Confidence, Evidence, Finding, FindingCode, Severity
from advisor.model.formatting import format_names
from advisor.model.reason import ReasonKind
from advisor.model.signals import ControllerSignals
from advisor.reasons.kinds import PAGES
from advisor.reasons.matching import find_quoted_message
from advisor.signals.objects.log_signals import generalise_error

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

_MIN_CRITICAL_RATIO = 0.5
"""From this share of failed reconciles, the finding has high confidence even without a log, and can be critical (it is
not if objects wait in a queue long enough for a warning, while less than `thresholds.error_ratio` of all controllers'
reconciles fail). A retry then fails at least as often as it succeeds, so the pauses between the retries keep
growing."""
_MIN_ALL_FAIL_RATIO = 0.95
"""From this share of failed reconciles, all reconciles of a controller are taken to fail. Fewer than
`thresholds.fewest_errors` failures are then enough for the finding, and conflicts are charged to the other controllers
first. Assumed: rates and rounded figures can show slightly less than 100% even then."""
_MAX_NAMED_CONTROLLERS = 3
ERROR_LABEL = "most frequent error: "
"""The start of a line of evidence, which an error message from the operator's log follows. That message is untrusted
text, and the MCP server finds it by this label in order to quote it."""
_READ_ERRORS = (
    'read the errors in the operator\'s log ("Reconciler error"); if an admission webhook fails, they name it'
)
FAILING_WRITES = "The API server answered many of the operator's writes with 5xx, or not at all."


def _examine(case: Case) -> Finding | None:
    """Return the finding if many reconciles fail, in one controller or in all controllers together; otherwise None.

    Many means at least `thresholds.error_ratio`; `_is_failing` and `causes.errors_dominate` have the details. The
    finding is about the failing controller with the most errors per second. If only the sum over several controllers
    has too many failures, the texts give the share of all reconciles, and title and summary name no controller.

    The finding is critical if at least `_MIN_CRITICAL_RATIO` of that controller's reconciles fail, and otherwise a
    warning. If no single controller has too many failures, the share of all reconciles decides instead. But suppose
    that only a small controller fails, so that `causes.errors_dominate` does not hold for the whole operator, while
    objects wait noticeably in any work queue. The finding is then only a warning, so that it does not outrank the cause
    of that wait.
    """
    signals = case.signals
    are_failures_widespread = bool(causes.errors_dominate(case))
    failing_controllers = [controller for controller in signals.controllers if _is_failing(case, controller)]
    has_many_failures = bool(failing_controllers) or are_failures_widespread
    if not signals.controllers or not has_many_failures:
        return None

    worst = max(failing_controllers or signals.controllers, key=lambda controller: _measure_errors(case, controller))
    overall_ratio = case.failed_ratio or 0.0
    failed_ratio = _estimate_failed_ratio(case, worst) if failing_controllers else overall_ratio
    do_most_fail = failed_ratio >= _MIN_CRITICAL_RATIO
    may_outrank_waits = are_failures_widespread or case.harm is Severity.INFO
    is_critical = do_most_fail and may_outrank_waits
    has_log = signals.log.control_flow_errors.known

    # If only the sum over several controllers has too many failures, the texts do not blame any one of them.
    is_about_one_controller = bool(failing_controllers) or len(signals.controllers) == 1
    of_controller = f" of {worst.controller}" if is_about_one_controller else ""
    summary = f"{failed_ratio:.0%} of the reconciles{of_controller} fail and are retried with a growing delay."
    other_names = [controller.controller for controller in failing_controllers if controller is not worst]
    if other_names:
        summary += f" Those of {format_names(other_names, _MAX_NAMED_CONTROLLERS)} fail as well."
    ask_for_log = (
        f'read the errors{of_controller} in the operator\'s log ("Reconciler error"), or give that log to analyze'
    )

    return finding(
        case,
        _PAGE,
        title=f"Reconciles{of_controller} fail and are retried",
        severity=Severity.CRITICAL if is_critical else Severity.WARNING,
        confidence=Confidence.HIGH if has_log or do_most_fail else Confidence.MEDIUM,
        summary=summary,
        shown=_list_evidence(case, worst, failed_ratio, is_about_one_controller=is_about_one_controller),
        checks=(_check_harmless_errors(case),),
        next_steps=(_describe_fix(case) or ask_for_log,),
        subject=worst.controller,
        lost_seconds=overall_ratio * case.lost_seconds,
    )


def _describe_fix(case: Case) -> str:
    """Say what to do about the most frequent error in the operator's log; "" if no error is known.

    A standard error such as a timeout, or a refusal by the client's limiter, does not lead a report that has this
    finding. So these are explained here.
    """
    message = case.signals.log.commonest_error
    if not message:
        return ""
    match = find_quoted_message(message)
    if match is None or not (match.pattern.is_generic or match.kind is ReasonKind.CLIENT_LIMITED):
        return "fix the cause of the most frequent error; the operator then recovers by itself"
    words = match.pattern if match.pattern.is_generic else PAGES[match.kind]
    return f"fix the most frequent error: {words.meaning}. {words.fix.removesuffix('.')}"


def _is_failing(case: Case, controller: ControllerSignals) -> bool:
    """Whether at least `thresholds.error_ratio` of a controller's reconciles fail, and too many to be chance.

    The number of failures must reach `thresholds.fewest_errors`, or be unknown. If at least `_MIN_ALL_FAIL_RATIO` of
    the reconciles fail, even one failure is enough: the pauses between retries keep growing, so an object that always
    fails is seldom reconciled.

    If at least `thresholds.conflict_ratio` of the updates end in a conflict and the conflicts cannot be counted,
    `causes.MAX_CONFLICT_RATIO` of the reconciles must fail instead of `thresholds.error_ratio`. Conflicts alone can
    explain up to that share.

    The share of failures is that of `_estimate_failed_ratio`, which leaves out harmless errors such as counted
    conflicts. If the controller's errors are unknown, the answer is False.
    """
    failed_ratio = _estimate_failed_ratio(case, controller)
    min_ratio = causes.MAX_CONFLICT_RATIO if case.has_uncounted_conflicts else case.thresholds.error_ratio
    if failed_ratio < min_ratio:
        return False
    if failed_ratio >= _MIN_ALL_FAIL_RATIO:
        return True

    reconcile_count = case.count_reconciles(controller)
    if reconcile_count is None:
        reconcile_count = controller.reconciles.value
    if reconcile_count is None:
        return True
    return round(failed_ratio * reconcile_count) >= case.thresholds.fewest_errors


def _estimate_failed_ratio(case: Case, controller: ControllerSignals) -> float:
    """Return the share of a controller's reconciles that really failed; 0 if its errors are unknown.

    Errors that only ask for another reconcile are left out if the log shows them. Conflicts (409) are left out too.
    Conflicts are counted only for the whole operator, so all of them are subtracted from this controller's errors. For
    example, 100 errors in 200 reconciles with 30 conflicts give 35%. If the number of reconciles is unknown or 0, no
    conflict is subtracted. The result is never below 0.

    A retry after a conflict usually succeeds. So if at least `_MIN_ALL_FAIL_RATIO` of this controller's reconciles fail
    before conflicts are subtracted, the conflicts probably belong to other controllers. Only the conflicts that exceed
    the other controllers' errors are subtracted then.
    """
    error_ratio = controller.error_ratio_net.or_else(controller.error_ratio.or_else(0.0))
    reconcile_count = controller.reconciles.value
    if not reconcile_count:
        return error_ratio

    conflict_count = case.conflicts
    if error_ratio >= _MIN_ALL_FAIL_RATIO:
        all_errors = case.errors or 0.0
        errors_of_others = max(0.0, all_errors - error_ratio * reconcile_count)
        conflict_count -= errors_of_others
    conflict_ratio = max(0.0, conflict_count) / reconcile_count
    return max(0.0, error_ratio - conflict_ratio)


def _measure_errors(case: Case, controller: ControllerSignals) -> tuple[float, float]:
    """Return a sort key that is largest for the controller with the most errors.

    The errors per second decide, and an unknown rate counts as 0. If the rates are equal, as in a single saved scrape,
    the number of errors decides. If the number of reconciles is unknown too, the share of errors takes the place of
    their number.
    """
    reconcile_count = case.count_reconciles(controller) or 1.0
    error_count = controller.error_ratio.or_else(0.0) * reconcile_count
    return controller.errors_per_second.or_else(0.0), error_count


def _list_evidence(
    case: Case, worst: ControllerSignals, failed_ratio: float, *, is_about_one_controller: bool
) -> tuple[Evidence, ...]:
    signals = case.signals
    of_controller = f" of {worst.controller}" if is_about_one_controller else ""
    text = f"reconciles{of_controller} that failed, apart from conflicts and requeues: {failed_ratio:.0%}"
    reconcile_count = case.count_reconciles(worst)
    if is_about_one_controller and reconcile_count:
        text += f" of {reconcile_count:.0f}"
    conflicts_origin = "operator log" if signals.log.control_flow_errors.known else "client series"
    return (
        Evidence(text=text, value=failed_ratio, unit="ratio", origin=f"{worst.error_ratio.origin}, {conflicts_origin}"),
        evidence(f"errors of {worst.controller}", worst.errors_per_second),
        evidence("writes refused (403, 422)", signals.client.refused_ratio),
        evidence("answers 5xx", signals.client.server_error_ratio),
        *_quote_commonest_error(case),
    )


def _quote_commonest_error(case: Case) -> tuple[Evidence, ...]:
    """Return one line of evidence with the most frequent error in the operator's log; empty if no error is known."""
    message = case.signals.log.commonest_error
    if not message:
        return ()
    return (Evidence(text=f"{ERROR_LABEL}{generalise_error(message)}", origin="operator log"),)


def _check_harmless_errors(case: Case) -> Check:
    """Return the check that the errors are not merely conflicts, or errors that only ask for another reconcile.

    Only the operator's log shows the second kind. So the check is left unanswered without a log, and passes with one.
    """
    question = "Are the errors only conflicts or requeues?"
    control_flow_errors = case.signals.log.control_flow_errors.value
    if control_flow_errors is None:
        answer = f"{case.conflicts_text}, requeues are not known without the log"
        return check(question, answer, refuted=None, cause=FindingCode.WRITE_CONFLICTS)
    answer = f"{case.conflicts_text}, {control_flow_errors:.0f} requeues"
    return check(question, answer, cause=FindingCode.WRITE_CONFLICTS)


def describe_failing_writes(case: Case) -> Finding:
    """Return the finding for a time in which jobs or clusters were late because the operator's writes failed.

    The caller has already decided that this is the cause. So the finding is returned even if most reconciles succeeded,
    and the usual limit (`thresholds.error_ratio`) is not reached. It is always a warning with medium confidence.
    """
    signals = case.signals
    error_rates = [
        evidence(f"errors of {controller.controller}", controller.errors_per_second)
        for controller in signals.controllers
        if controller.errors_per_second.value
    ]
    return finding(
        case,
        _PAGE,
        confidence=Confidence.MEDIUM,
        summary="Objects wait for the retry of a failed write, and not for a reconcile worker.",
        shown=(evidence("answers 5xx", signals.client.server_error_ratio), *error_rates, *_quote_commonest_error(case)),
        next_steps=(
            _describe_fix(case) or _READ_ERRORS,
            "kubectl get validatingwebhookconfigurations,mutatingwebhookconfigurations",
        ),
    )


def _suspect(case: Case) -> Candidate | None:
    """Return failing reconciles as a possible cause; None if the figures already prove it or rule it out.

    Only the failures of all controllers together can decide that (`causes.errors_dominate`). The weight is LIKELY if
    the share of failed reconciles is unknown and another figure shows many failures (`_describe_sign_of_failures`).
    Otherwise it is EVEN if calls to other services time out. Without such a sign, the weight is SLIGHT, or only REMOTE
    if objects wait for a worker. A failed object waits for its retry outside the work queue, so a backlog speaks
    against failures.
    """
    if causes.errors_dominate(case) is not None:
        return None
    sign_of_failures = _describe_sign_of_failures(case)
    if sign_of_failures:
        weight = LIKELY
        reason = sign_of_failures
    elif case.has_external_timeouts:
        weight = EVEN
        reason = "calls to other services fail"
    else:
        weight = REMOTE if case.backlogged else SLIGHT
        reason = "how many reconciles fail is not known"
    return Candidate(_PAGE.code, weight, reason, name_figures(case, "error_ratio"), get_support(weight))


def _describe_sign_of_failures(case: Case) -> str:
    """Say what suggests that many reconciles fail, although their share is unknown.

    The signs are at least `thresholds.fewest_errors` errors in a saved scrape that lacks the total of reconciles, or at
    least `thresholds.error_ratio` of API requests that were refused (403, 422) or failed (5xx), both added up. If both
    signs are there, only the first is named. The result is "" without such a sign, and also if the share is known.
    """
    if case.failed_ratio is not None:
        return ""
    saved_metrics = case.signals.saved_metrics
    if saved_metrics is not None and saved_metrics.error_count >= case.thresholds.fewest_errors:
        return f"{saved_metrics.error_count:,.0f} reconciles have failed, out of an unknown number"
    client = case.signals.client
    failed_request_ratio = client.refused_ratio.or_else(0.0) + client.server_error_ratio.or_else(0.0)
    if failed_request_ratio >= case.thresholds.error_ratio:
        return f"{failed_request_ratio:.0%} of the API requests were refused or have failed"
    return ""


def _find_onset(case: Case) -> float | None:
    """Return when the controller with most errors began to fail; None if it has failed throughout the episode."""
    worst = max(case.served, key=lambda controller: controller.errors_per_second.or_else(0.0), default=None)
    return None if worst is None else worst.errors_since


RULE = Rule(
    _PAGE,
    _examine,
    find_onset=_find_onset,
    past_title="reconciles failed and were retried",
    charted=("errors_per_second", "reconciles_per_second"),
    excludes=(FindingCode.WORKERS_SATURATED, FindingCode.HEALTHY),
    suspect=_suspect,
    causal_order=70,
    has_unrelated_waits=True,
    is_about_stuck_objects=True,
    # The errors may have begun late in the previous episode, where their share was too small for a finding. If an error
    # of no specific kind (unlike a quota's refusal, say) that still occurs was first seen before this episode, the
    # report gives that earlier time as the problem's start.
    dated_by=ReasonKind.OTHER,
    keep_workers="reconciles fail; more reconcile workers would only fail faster",
)
