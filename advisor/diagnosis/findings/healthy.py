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
    condition="No other finding of warning or above, and a queue wait that is known and below what people notice.",
    refuted_by="Any other finding; a standby; too few samples.",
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
_NOTICEABLE_ERROR_RATIO = 0.01


def _examine(case: Case) -> Finding | None:
    if not case.waiting_is_short:
        return None
    controllers = case.signals.controllers
    busiest = max(controllers, key=lambda controller: _get_work(case, controller))
    slowest = max(controllers, key=lambda controller: controller.queue_wait_seconds_mean.or_else(-1.0))
    failing = max(controllers, key=lambda controller: (controller.error_ratio.or_else(-1.0), controller is busiest))
    count = sum(case.count_reconciles(controller) or 0.0 for controller in controllers) if case.is_excerpt else None
    is_enough = (case.reconciles if count is None else count) >= case.thresholds.fewest_reconciles
    unseen, obstacle = _list_unseen_controllers(case), "Nothing"
    summary = "Objects are reconciled without delay."
    if case.waited_for_start(slowest) and slowest.queue_wait_seconds_mean.at_least(
        case.thresholds.wait_warning_seconds
    ):
        summary += f" Those of {slowest.controller} waited only for that controller to start."
    if count == 0.0:
        summary = f"No object waits, and no controller {'in the input ' if unseen else ''}has had anything to do."
    elif not failing.error_ratio.known and case.failed_ratio is None:
        obstacle = "No queue"
        summary += " Whether reconciles fail is not known."
    elif failing.error_ratio.at_least(_NOTICEABLE_ERROR_RATIO):
        summary += f" {_explain_errors(case, failing)}"
    if unseen:
        summary += f" The input has no figure of {' or '.join(unseen)}."
    seen = " or ".join(controller.controller for controller in controllers) if unseen else "the operator"
    return finding(
        case,
        _PAGE,
        title=f"{obstacle} holds {seen} back",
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


def _list_unseen_controllers(case: Case) -> list[str]:
    """Return the controllers that every KubeRay runs, and that a filtered scrape lacks."""
    signals = case.signals
    if not (case.is_excerpt and signals.profile.is_kuberay):
        return []
    return [name for name in _KUBERAY_CONTROLLERS if signals.controller(name) is None]


def _explain_errors(case: Case, controller: ControllerSignals) -> str:
    """Say why the errors of a controller are no finding."""
    errors, real = case.errors or 0.0, case.true_errors or 0.0
    why = "mostly conflicts or requests to run again" if real < errors / 2.0 else "too few to hold it back"
    share = format_signal(controller.error_ratio)
    return f"The errors of {controller.controller} ({share} of its reconciles) are {why}."


def _get_work(case: Case, controller: ControllerSignals) -> tuple[float, float]:
    """Return a controller's busy seconds, also those by its count of reconciles if no rate is known."""
    counted = (case.count_reconciles(controller) or 0.0) * controller.work_seconds_mean.or_else(0.0)
    return controller.busy_worker_seconds.or_else(0.0), counted


def _suspect(case: Case) -> Candidate | None:
    """Likely if workers are mostly idle or have hardly any keys; a known short wait makes it a finding."""
    main = get_main_controller(case)
    if main is None or case.waiting_is_known:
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
