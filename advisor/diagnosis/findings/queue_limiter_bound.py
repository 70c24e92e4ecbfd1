"""Finds a controller whose retries are held back by the work queue's own rate limit of ten a second.

Up to KubeRay 1.6, every retry of a controller passes one token bucket, the retry bucket. It holds 100 tokens, and gets
ten new tokens a second. This is not the client's rate limiter, and no flag of KubeRay changes it. An object that waits
for a token is in no metric, and the reconcile workers are idle.

Suppose that 1,000 objects fail together. The first 100 are retried immediately, and the last after 900 / 10 = 90 s. In
that time, ten objects a second are added to the queue. So the finding is made if the rate of adds is within
`thresholds.retry_bucket_tolerance` of the bucket's rate, the adds are retries, and the workers are often idle
(`causes.is_retry_bucket_bound`). It is not made for a priority queue, or if on average at least one object waits for a
worker. If a facts file states another rate for the bucket, the adds are compared with that rate instead.
"""

from advisor.diagnosis import causes
from advisor.diagnosis.candidates import EVEN, Candidate
from advisor.diagnosis.case import Case
from advisor.diagnosis.rule import Decision, Page, Rule, check, evidence, finding
from advisor.knowledge.defaults import RETRY_BUCKET_PER_SECOND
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
    """Return a warning for the first controller that is proven to be held to the limit on retries; otherwise None.

    Only the classic work queue has this limit. So the confidence is medium if the kind of queue is unknown, and high
    for the classic queue. If a facts file states another rate for the limit, that rate takes the place of
    `RETRY_BUCKET_PER_SECOND`.
    """
    limited_controllers = (
        controller for controller in case.signals.controllers if causes.is_retry_bucket_bound(case, controller)
    )
    controller = next(limited_controllers, None)
    if controller is None:
        return None
    bucket_rate = controller.retry_qps.value or RETRY_BUCKET_PER_SECOND
    is_classic_queue = case.signals.queue == "classic"
    if case.signals.profile.is_kuberay:
        newer_release = "KubeRay 1.7"
    else:
        newer_release = "a release with controller-runtime's priority queue"
    return finding(
        case,
        _PAGE,
        confidence=Confidence.HIGH if is_classic_queue else Confidence.MEDIUM,
        summary=(
            f"Adds of {controller.controller} come at {bucket_rate:g} a second, "
            "the most that the queue's retry bucket allows."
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
        next_steps=(f"fix the failures that fill the bucket, or upgrade to {newer_release}",),
        subject=controller.controller,
        lost_seconds=case.lost_seconds,
    )


def _suspect(case: Case) -> Candidate | None:
    """Return the work queue's limit on retries as a possible cause, if the figures leave it open.

    That happens if a controller is very close to that limit and has idle workers, but it is unknown whether retries or
    timers cause its reconciles. It never happens for KubeRay's own controllers, for which the limit is ruled out unless
    it is proven. The first such controller is named, with the weight EVEN. The result is None if the limit is proven or
    ruled out for every controller.
    """
    for controller in case.signals.controllers:
        is_left_open = causes.is_retry_bucket_bound(case, controller) is None
        if is_left_open:
            name = controller.controller
            reason = f"{name} reconciles at the rate of the queue's retry bucket while reconcile workers are idle"
            deciding_figures = (
                f"controllers.{name}.retries_per_second",
                f"demand.objects.{name}",
                "demand.resync_seconds",
            )
            return Candidate(_PAGE.code, EVEN, reason, deciding_figures)
    return None


RULE = Rule(
    _PAGE,
    _examine,
    past_title="the queue's retry limit delayed reconciles",
    charted=("errors_per_second", "reconciles_per_second"),
    excludes=(FindingCode.HEALTHY,),
    suspect=_suspect,
    causal_order=100,
    has_unrelated_waits=True,
    is_beyond_settings=True,
    keep_workers="the queue's own retry bucket is the limit",
)
