"""Nothing holds the operator back; kept only without any other problem."""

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
_SELDOM_PER_SECOND = 0.05
"""Reconciles so seldom that they would have to take 20 s each to keep one worker busy. Assumed to be rare."""
_NOTICEABLE_ERROR_RATIO = 0.01
"""Errors that a reader would wonder about beside an all-clear. It decides only whether they get a sentence."""


def _examine(case: Case) -> Finding | None:
    if not case.waiting_is_short:
        return None
    controllers = case.signals.controllers
    busiest = max(controllers, key=lambda controller: _get_work(case, controller))
    # A known 0 comes before an unknown figure.
    slowest = max(controllers, key=lambda controller: controller.queue_wait_seconds_mean.or_else(-1.0))
    failing = max(controllers, key=lambda controller: (controller.error_ratio.or_else(-1.0), controller is busiest))
    title, summary = _describe(case, slowest, failing)
    is_enough = _count_reconciles(case) >= case.thresholds.fewest_reconciles
    return finding(
        case,
        _PAGE,
        title=title,
        severity=Severity.INFO,
        confidence=Confidence.HIGH if is_enough else Confidence.MEDIUM,
        summary=summary,
        shown=(
            evidence(f"queue wait of {slowest.controller}, mean", slowest.queue_wait_seconds_mean),
            evidence(f"reconcile workers of {busiest.controller} busy", busiest.utilisation),
            evidence(f"failed reconciles of {failing.controller}", failing.error_ratio),
            evidence(f"time of one {busiest.controller} reconcile, mean", busiest.work_seconds_mean),
        ),
    )


def _count_reconciles(case: Case) -> float:
    if case.is_excerpt:
        return sum(case.count_reconciles(controller) or 0.0 for controller in case.signals.controllers)
    return case.reconciles


def _describe(case: Case, slowest: ControllerSignals, failing: ControllerSignals) -> tuple[str, str]:
    """Return a title and a summary that claim no more than was seen."""
    unseen = _list_unseen_controllers(case)
    obstacle, subject = "Nothing", "the operator"
    sentences = ["Objects are reconciled without delay."]

    is_wait_long = slowest.queue_wait_seconds_mean.at_least(case.thresholds.wait_warning_seconds)
    if is_wait_long and case.waited_for_start(slowest):
        sentences.append(f"Those of {slowest.controller} waited only for that controller to start.")

    if case.is_excerpt and _count_reconciles(case) == 0.0:
        nobody = "no controller in the input" if unseen else "no controller"
        sentences = [f"No object waits, and {nobody} has had anything to do."]
    elif not failing.error_ratio.known and case.failed_ratio is None:
        obstacle = "No queue"
        sentences.append("Whether reconciles fail is not known.")
    elif failing.error_ratio.at_least(_NOTICEABLE_ERROR_RATIO):
        sentences.append(_explain_errors(case, failing))

    if unseen:
        subject = " or ".join(controller.controller for controller in case.signals.controllers)
        sentences.append(f"The input has no figure of {' or '.join(unseen)}.")
    return f"{obstacle} holds {subject} back", " ".join(sentences)


def _list_unseen_controllers(case: Case) -> list[str]:
    """Return the controllers that every KubeRay runs, and that a filtered scrape lacks."""
    signals = case.signals
    if not (case.is_excerpt and signals.profile.is_kuberay):
        return []
    return [name for name in _KUBERAY_CONTROLLERS if signals.controller(name) is None]


def _explain_errors(case: Case, controller: ControllerSignals) -> str:
    """Say why the errors of a controller are no finding."""
    errors, real = case.errors or 0.0, case.true_errors or 0.0
    why = "mostly conflicts or requeues" if real < errors / 2.0 else "too few to hold it back"
    share = format_signal(controller.error_ratio)
    return f"The errors of {controller.controller} ({share} of its reconciles) are {why}."


def _get_work(case: Case, controller: ControllerSignals) -> tuple[float, float]:
    """Return a controller's busy seconds, also those by its count of reconciles if no rate is known."""
    counted = (case.count_reconciles(controller) or 0.0) * controller.work_seconds_mean.or_else(0.0)
    return controller.busy_worker_seconds.or_else(0.0), counted


def _suspect(case: Case) -> Candidate | None:
    """Likely if workers are mostly idle or have hardly any keys; a known short wait makes it a finding."""
    main = get_main_controller(case)
    if main is None or case.waiting_is_known or any(map(case.has_unmeasured_queue, case.served)):
        return None
    if main.utilisation.below(case.thresholds.target_utilisation):
        reason = f"reconcile workers of {main.controller} are idle for much of the time"
    elif case.shows_delay or case.signals.process.restarts.at_least(1.0):
        return None
    elif case.cannot_queue(main):
        reason = f"{main.controller} has too few objects for one to wait for another"
    elif 0.0 < main.reconciles_per_second.or_else(0.0) < _SELDOM_PER_SECOND and not main.work_seconds_mean.known:
        reason = f"{main.controller} seldom has anything to do"
    else:
        return None
    return Candidate(_PAGE.code, EVEN, reason, name_figures(case, "queue_wait_seconds_mean", "depth_mean"))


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
