"""Nothing holds the operator back; kept only without any other problem."""

from advisor.diagnosis.candidates import (
    EVEN,
    Candidate,
    get_main_controller,
    name_figures,
)
from advisor.diagnosis.case import Case
from advisor.diagnosis.rule import Decision, Page, Role, Rule, evidence, finding
from advisor.model.finding import Confidence, Finding, FindingCode, Severity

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


def _examine(case: Case) -> Finding | None:
    if not case.waiting_is_short:
        return None
    busiest = max(case.signals.controllers, key=lambda controller: controller.busy_worker_seconds.or_else(0.0))
    return finding(
        case,
        _PAGE,
        severity=Severity.INFO,
        confidence=Confidence.HIGH if case.reconciles >= case.thresholds.fewest_reconciles else Confidence.MEDIUM,
        summary="Objects are reconciled without delay and nothing holds the operator back.",
        shown=(
            evidence("queue wait, mean", busiest.queue_wait_seconds_mean),
            evidence(f"reconcile workers of {busiest.controller} busy", busiest.utilisation),
            evidence("errors", busiest.error_ratio),
            evidence("time of one reconcile, mean", busiest.work_seconds_mean),
        ),
    )


def _suspect(case: Case) -> Candidate | None:
    """Likely if workers are mostly idle; a known short wait makes it a finding."""
    main = get_main_controller(case)
    if main is None or case.waiting_is_known or not main.utilisation.below(case.thresholds.target_utilisation):
        return None
    figures = name_figures(case, "queue_wait_seconds_mean", "depth_mean")
    return Candidate(_PAGE.code, EVEN, "reconcile workers are idle for much of the time", figures)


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
