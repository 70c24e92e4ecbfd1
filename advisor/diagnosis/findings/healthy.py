"""Gives the all-clear: objects are known not to wait noticeably in any work queue.

This rule looks only at the queue wait. The engine drops the all-clear if another rule finds a problem, and withholds it
while the weights of the possible causes that would refute it add up to `engine._SERIOUS_DOUBT` or more (`engine` has an
exception).

Suppose that RayClusters wait 0.01 s in the queue on average, and that no object has waited for
`thresholds.wait_target_seconds`. The mean is below `thresholds.wait_warning_seconds`, from which a wait is a warning,
so the finding is made. Its confidence is high if at least `thresholds.fewest_reconciles` reconciles were seen in all
controllers together, and medium otherwise. Longer waits do not prevent the finding if they were only for the operator's
start, as in a short rollout.

If the queue wait of any controller is unknown, idle workers are not enough for the all-clear. Other figures must then
show that no object can have waited long, for example because none was queued (`Case.waiting_is_known`).

The text claims no more than was seen. For example, a saved scrape with only the queue metrics of RayClusters gets the
title "No queue holds raycluster back" instead of "Nothing holds the operator back".
"""

from advisor.diagnosis.candidates import EVEN, Candidate, get_main_controller, name_figures
from advisor.diagnosis.case import Case
from advisor.diagnosis.rule import Decision, Page, Role, Rule, evidence, finding
from advisor.model.finding import Confidence, Finding, FindingCode, Severity
from advisor.model.formatting import format_signal
from advisor.model.signals import ControllerSignals

_PAGE = Page(
    code=FindingCode.HEALTHY,
    title="Nothing holds the operator back",
    decisions=(Decision("Nothing waits"),),
    meaning="Keys are processed without delay, reconciles succeed, and the operator has room.",
    condition=(
        "No other finding of warning or above, and a queue wait that is known and below what people notice. Saved "
        "scrapes must also show that the queue is short, since their mean wait leaves out the keys that still wait."
    ),
    refuted_by="Any other finding; a standby; too few samples; queued keys or failures that no figure accounts for.",
    what_to_do="Keep the settings.",
    what_not_to_do="Do not tune settings that delay nothing.",
    rests_on=(
        "A key waits only while no worker is free or another worker has it (kubernetes-sigs/controller-runtime, "
        "`pkg/controller/priorityqueue/priorityqueue.go`), so more workers change nothing where keys do not wait."
    ),
    thresholds=("wait_warning_seconds", "wait_target_seconds", "fewest_reconciles"),
)

_KUBERAY_CONTROLLERS = ("raycluster", "rayjob", "rayservice")
_MAX_SELDOM_PER_SECOND = 0.05
"""Below this rate of reconciles, a controller is probably not overloaded, even if the time of a reconcile is unknown.
Each reconcile would have to take 20 s to keep one worker busy, which is assumed to be rare.

Such a rate only makes a healthy operator a possibility, and never gives the all-clear. A rate of exactly 0 does not
count, and neither does any rate if the time of a reconcile is known (`_describe_sign_of_health`).
"""
_MIN_MENTIONED_ERROR_RATIO = 0.01
"""If at least this share of one controller's reconciles return an error, the all-clear has a sentence that says why the
errors do no harm. Only the controller with the highest share gets that sentence. A reader would otherwise wonder about
the errors. The limit has no effect on whether the all-clear is given."""
_UNKNOWN_RANK = -1.0
"""Stands for an unknown wait or error ratio where the controller with the highest value is chosen. It is below 0, so a
controller whose value is known to be 0 is chosen before a controller whose value is unknown."""


def _examine(case: Case) -> Finding | None:
    """Return the all-clear if objects are known to wait only briefly in every work queue; otherwise None.

    Waits for the operator's start do not count, however long they are (`Case.harm_of`). Failing reconciles do not
    prevent the result either; the engine drops the all-clear if another rule reports them.

    The evidence shows the longest mean queue wait and the highest share of errors of any controller. The share of busy
    workers and the time of a reconcile are those of the controller whose workers were busy for longest in total.
    """
    if not case.waiting_is_short:
        return None
    controllers = case.signals.controllers
    busiest = max(controllers, key=lambda controller: _measure_work(case, controller))
    slowest = max(controllers, key=lambda controller: controller.queue_wait_seconds_mean.or_else(_UNKNOWN_RANK))
    # If several controllers have the same error ratio, such as 0, the busiest controller's ratio is shown.
    most_failing = max(
        controllers, key=lambda controller: (controller.error_ratio.or_else(_UNKNOWN_RANK), controller is busiest)
    )
    title, summary = _make_title_and_summary(case, slowest, most_failing)
    has_enough_reconciles = _count_reconciles(case) >= case.thresholds.fewest_reconciles
    return finding(
        case,
        _PAGE,
        title=title,
        severity=Severity.INFO,
        confidence=Confidence.HIGH if has_enough_reconciles else Confidence.MEDIUM,
        summary=summary,
        shown=(
            evidence(f"queue wait of {slowest.controller}, mean", slowest.queue_wait_seconds_mean),
            evidence(f"reconcile workers of {busiest.controller} busy", busiest.utilisation),
            evidence(f"failed reconciles of {most_failing.controller}", most_failing.error_ratio),
            evidence(f"time of one {busiest.controller} reconcile, mean", busiest.work_seconds_mean),
        ),
    )


def _measure_work(case: Case, controller: ControllerSignals) -> tuple[float, float]:
    """Return a sort key that is largest for the busiest controller.

    The busy seconds of the workers decide, and unknown seconds count as 0. If they are equal, as in a single saved
    scrape, the number of reconciles times their mean duration decides.
    """
    reconcile_count = case.count_reconciles(controller) or 0.0
    reconciling_seconds = reconcile_count * controller.work_seconds_mean.or_else(0.0)
    return controller.busy_worker_seconds.or_else(0.0), reconciling_seconds


def _count_reconciles(case: Case) -> float:
    """Return the reconciles of all controllers; for saved scrapes or a log, the number that was counted in them."""
    if case.is_excerpt:
        return sum(case.count_reconciles(controller) or 0.0 for controller in case.signals.controllers)
    return case.reconciles


def _make_title_and_summary(case: Case, slowest: ControllerSignals, most_failing: ControllerSignals) -> tuple[str, str]:
    """Return the title and the summary of the all-clear, which claim no more than was seen.

    The usual title is "Nothing holds the operator back". If it is unknown whether reconciles fail, the title begins
    with "No queue" instead, unless a saved scrape or a log counts no reconcile at all. If a saved scrape or a log lacks
    any of KubeRay's controllers raycluster, rayjob and rayservice, the title names the controllers that were seen, as
    in "Nothing holds raycluster back". The summary explains figures that look alarming but do no harm.
    """
    unseen_names = _list_unseen_controllers(case)
    obstacle = "Nothing"
    sentences = ["Objects are reconciled without delay."]

    is_wait_long = slowest.queue_wait_seconds_mean.at_least(case.thresholds.wait_warning_seconds)
    if is_wait_long and case.waited_for_start(slowest):
        sentences.append(f"Those of {slowest.controller} waited only for that controller to start.")

    had_nothing_to_do = case.is_excerpt and _count_reconciles(case) == 0.0
    are_failures_unknown = not most_failing.error_ratio.known and case.failed_ratio is None
    if had_nothing_to_do:
        nobody = "no controller in the input" if unseen_names else "no controller"
        sentences = [f"No object waits, and {nobody} has had anything to do."]
    elif are_failures_unknown:
        obstacle = "No queue"
        sentences.append("Whether reconciles fail is not known.")
    elif most_failing.error_ratio.at_least(_MIN_MENTIONED_ERROR_RATIO):
        sentences.append(_explain_errors(case, most_failing))

    subject = "the operator"
    if unseen_names:
        subject = " or ".join(controller.controller for controller in case.signals.controllers)
        sentences.append(f"The input has no figure of {' or '.join(unseen_names)}.")
    return f"{obstacle} holds {subject} back", " ".join(sentences)


def _list_unseen_controllers(case: Case) -> list[str]:
    """Return which of raycluster, rayjob and rayservice are missing from a saved scrape or log of KubeRay.

    Every KubeRay runs these controllers, but people often filter a scrape before they share it. The list is empty for
    any other kind of input, and for other operators.
    """
    signals = case.signals
    if not case.is_excerpt or not signals.profile.is_kuberay:
        return []
    return [name for name in _KUBERAY_CONTROLLERS if signals.controller(name) is None]


def _explain_errors(case: Case, controller: ControllerSignals) -> str:
    """Say why a controller's errors do not prevent the all-clear.

    If more than half of the errors of all controllers together are conflicts or only ask for another reconcile, the
    sentence says so. Otherwise, and if the errors cannot be counted, it says that the errors are too few to matter.
    """
    error_count = case.errors or 0.0
    failure_count = case.true_errors or 0.0
    are_most_harmless = failure_count < error_count / 2.0
    explanation = "mostly conflicts or requeues" if are_most_harmless else "too few to hold it back"
    share = format_signal(controller.error_ratio)
    return f"The errors of {controller.controller} ({share} of its reconciles) are {explanation}."


def _suspect(case: Case) -> Candidate | None:
    """Return a healthy operator as a possibility, if the queue wait is unknown but another figure suggests health.

    The result is None if the queue wait is known, because `_examine` then decides. It is also None if objects are seen
    in a queue and nothing says how long they wait, or if no figure suggests health. Only the figures of the controller
    that most probably delays objects can suggest that, so the result is None without such a controller. The weight is
    always EVEN.
    """
    main_controller = get_main_controller(case)
    if main_controller is None or case.waiting_is_known:
        return None
    if any(case.has_unmeasured_queue(controller) for controller in case.served):
        return None
    reason = _describe_sign_of_health(case, main_controller)
    if not reason:
        return None
    return Candidate(_PAGE.code, EVEN, reason, name_figures(case, "queue_wait_seconds_mean", "depth_mean"))


def _describe_sign_of_health(case: Case, controller: ControllerSignals) -> str:
    """Say what suggests that a controller keeps up, although its queue wait is unknown; "" if nothing does.

    Workers that are less than `thresholds.target_utilisation` busy are always such a sign. Two weaker signs count only
    if no figure shows a delay and the operator has not restarted: too few objects to form a queue, or a rate of
    reconciles below `_MAX_SELDOM_PER_SECOND` while the time of a reconcile is unknown. A rate of exactly 0 is no such
    sign. Only the first sign that applies is named.
    """
    if controller.utilisation.below(case.thresholds.target_utilisation):
        return f"reconcile workers of {controller.controller} are idle for much of the time"
    if case.shows_delay or case.signals.process.restarts.at_least(1.0):
        return ""
    if case.cannot_queue(controller):
        return f"{controller.controller} has too few objects for one to wait for another"
    is_seldom_used = 0.0 < controller.reconciles_per_second.or_else(0.0) < _MAX_SELDOM_PER_SECOND
    if is_seldom_used and not controller.work_seconds_mean.known:
        return f"{controller.controller} seldom has anything to do"
    return ""


RULE = Rule(
    _PAGE,
    _examine,
    role=Role.ALL_CLEAR,
    suspect=_suspect,
    causal_order=150,
    yields_to_bottleneck=True,
    keep_workers="objects are reconciled without delay",
    as_new_limit="nothing holds the operator back any more",
    needs_attention=False,
    no_alert=("There is nothing to do."),
)
