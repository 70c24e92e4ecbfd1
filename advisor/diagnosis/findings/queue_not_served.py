"""Keys are in a queue from which no worker takes any."""

from advisor.diagnosis.case import Case
from advisor.diagnosis.rule import Decision, Page, Rule, check, evidence, finding
from advisor.model.finding import Confidence, Finding, FindingCode
from advisor.model.formatting import format_names

_PAGE = Page(
    code=FindingCode.QUEUE_NOT_SERVED,
    title="Objects are in a queue that nothing serves",
    decisions=(Decision("Keys wait, no reconcile ever runs", "find out why its workers did not start"),),
    meaning=(
        "Events fill a controller's queue, but its workers do not run: they wait for a cache that does not sync, or "
        "the controller is switched off. This is harmless in the first seconds after a start, and for a feature that "
        "nobody uses."
    ),
    condition="Keys are in the queue, no reconcile runs, and none has ended in the whole observation.",
    refuted_by="A running or finished reconcile of that controller.",
    what_to_do=(
        "Look for the controller's `Starting workers` line in the log, and for errors before it: a missing CRD or "
        "permission stops a cache from syncing."
    ),
    what_not_to_do="Do not raise concurrency: none of the present workers is busy.",
    rests_on=(
        "A controller starts its event sources, waits for their caches, and only then starts its workers "
        "(kubernetes-sigs/controller-runtime, `pkg/internal/controller/controller.go`)."
    ),
)
_MAX_NAMED = 3


def _examine(case: Case) -> Finding | None:
    if not case.unserved:
        return None
    names = format_names([controller.controller for controller in case.unserved], _MAX_NAMED)
    return finding(
        case,
        _PAGE,
        title=f"Nothing serves the queue of {names}",
        confidence=Confidence.MEDIUM,
        summary=(
            f"Nothing takes the objects of {names} from the queue: "
            "that controller has not started, is switched off, or is a standby."
        ),
        shown=tuple(
            evidence(f"objects of {controller.controller} waiting", controller.depth_mean)
            for controller in case.unserved[:_MAX_NAMED]
        ),
        checks=(check("Are its reconcile workers busy instead?", "no reconcile runs, and none has ended"),),
        next_steps=(
            f"if {names} should run, look in the log for errors before it starts: a missing CRD or permission",
        ),
        subject=case.unserved[0].controller,
    )


RULE = Rule(
    _PAGE,
    _examine,
    past_title="nothing served a queue",
    yields_to_bottleneck=True,
    has_unrelated_waits=True,
    keep_workers="no reconcile worker of that queue runs, whatever their number",
)
