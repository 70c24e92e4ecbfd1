"""Finds a work queue that holds objects, but from which no reconcile worker ever takes one.

A controller starts to fill its queue before it starts its workers, and starts the workers only when its caches are
filled. If a missing CRD or permission keeps a cache from filling, the workers never start. The queue then looks like a
backlog, but more workers would not help.

Suppose that 12 RayJobs are in the queue, that no reconcile of a RayJob is running, and that none has ended in the whole
observation. The finding is then a warning with the title "Nothing serves the queue of rayjob". A single reconcile at
any time would show that the workers have started, and there would be no finding. `Case.unserved` has the condition.
"""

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

_MAX_NAMED_CONTROLLERS = 3


def _examine(case: Case) -> Finding | None:
    """Return one warning for all controllers that have queued objects and never reconcile; None if there is none.

    At least one object must be queued on average, and the queue must not be known to be empty at the end of the
    episode. No reconcile of the controller may have ended in the whole observation, and a measurement must show that
    none is running. The texts name at most `_MAX_NAMED_CONTROLLERS` controllers.
    """
    if not case.unserved:
        return None
    names = format_names([controller.controller for controller in case.unserved], _MAX_NAMED_CONTROLLERS)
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
            for controller in case.unserved[:_MAX_NAMED_CONTROLLERS]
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
