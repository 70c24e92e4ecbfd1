"""The classic queue's retry bucket limits a controller to ten a second."""

from advisor.diagnosis import causes
from advisor.diagnosis.candidates import EVEN, Candidate
from advisor.diagnosis.case import Case
from advisor.diagnosis.rule import Decision, Page, Rule, check, evidence, finding
from advisor.model.finding import Confidence, Finding, FindingCode

_PAGE = Page(
    code=FindingCode.QUEUE_LIMITER_BOUND,
    title="The queue's retry bucket is full",
    decisions=(Decision("Ten adds per second, idle workers", "fix the errors, or upgrade to 1.7"),),
    meaning=(
        "Up to KubeRay 1.6 rate-limited adds of a controller (retries after errors, plain requeues) pass one bucket of "
        "10 a second with a burst of 100, in addition to the growing delay of each key. When many keys fail or requeue "
        "together, only ten a second pass, whatever the workers do; no gauge shows the keys that wait."
    ),
    condition=(
        "On a queue that is not the priority queue, adds stay at ten a second while workers are idle, and at least "
        "that many adds are rate limited."
    ),
    refuted_by=(
        "The priority queue (KubeRay 1.7), which has no such bucket; delayed adds that are timers (RequeueAfter), "
        "which do not pass it; busy workers."
    ),
    what_to_do="Fix the reason why keys fail or are requeued, or upgrade to 1.7, which has no such bucket.",
    what_not_to_do="Do not raise concurrency, QPS or Burst: none of them changes this bucket.",
    rests_on=(
        "The classic queue's default limiter has a bucket of 10 a second and a burst of 100 (kubernetes/client-go, "
        "`util/workqueue/default_rate_limiters.go`); with the priority queue only the delay of each key is left "
        "(kubernetes-sigs/controller-runtime, `pkg/controller/controller.go`)."
    ),
    thresholds=("retry_bucket_tolerance", "idle_workers"),
)


def _examine(case: Case) -> Finding | None:
    controller = next(
        (controller for controller in case.signals.controllers if causes.retry_bucket_bound(case, controller)), None
    )
    if controller is None:
        return None
    classic = case.signals.queue == "classic"
    newer = "KubeRay 1.7" if case.signals.profile.is_kuberay else "a release with controller-runtime's priority queue"
    return finding(
        case,
        _PAGE,
        confidence=Confidence.HIGH if classic else Confidence.MEDIUM,
        summary=(
            f"Adds of {controller.controller} come at ten a second, the most that the queue's retry bucket allows."
        ),
        shown=(
            evidence("adds", controller.adds_per_second),
            evidence("delayed adds", controller.delayed_adds_per_second),
            evidence("errors", controller.error_ratio),
            evidence("reconcile workers busy", controller.utilisation),
        ),
        checks=(
            check("Is it the priority queue, which has no bucket?", f"the queue is {case.signals.queue}"),
            check(
                "Are the delayed adds timers?",
                evidence("results that ask for a timer", controller.requeue_after_ratio),
            ),
        ),
        next_steps=(f"fix the failures that fill the bucket, or upgrade to {newer}",),
        subject=controller.controller,
        lost_seconds=case.lost_seconds,
    )


def _suspect(case: Case) -> Candidate | None:
    name = next(
        (
            controller.controller
            for controller in case.signals.controllers
            if causes.retry_bucket_bound(case, controller) is None
        ),
        None,
    )
    if name is None:
        return None
    reason = f"{name} reconciles at the rate of the queue's retry bucket while reconcile workers are idle"
    figures = (f"controllers.{name}.retries_per_second", f"demand.objects.{name}", "demand.resync_seconds")
    return Candidate(_PAGE.code, EVEN, reason, figures)


RULE = Rule(
    _PAGE,
    _examine,
    past_title="the queue's retry limit delayed reconciles",
    charted=("errors_per_second", "reconciles_per_second"),
    excludes=(FindingCode.HEALTHY,),
    suspect=_suspect,
    causal_order=100,
    has_unrelated_waits=True,
    keep_workers="the queue's own retry bucket is the limit",
)
