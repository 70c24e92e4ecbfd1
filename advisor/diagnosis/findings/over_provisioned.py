"""Far more workers than were ever busy."""

import math

from advisor.diagnosis import causes
from advisor.diagnosis.case import Case
from advisor.diagnosis.rule import Decision, Page, Role, Rule, check, evidence, finding
from advisor.model.advice import Direction, KnobAdvice, keep_setting
from advisor.model.finding import Confidence, Finding, FindingCode, Severity
from advisor.model.formatting import format_value
from advisor.model.inputs.policy import Policy

_PAGE = Page(
    code=FindingCode.OVER_PROVISIONED,
    title="Far more reconcile workers than were ever busy",
    decisions=(Decision("Most workers never used", concurrency="lower"),),
    meaning=(
        "The operator has many more workers than were ever busy. Idle workers cost next to nothing, but after a "
        "restart or an outage all of them call the API server at the same time."
    ),
    condition=(
        "Over the whole observation no key waited for a worker and only a small part of many workers was ever busy. "
        "A number that the advice gives is never reported: up to `policy.max_workers`, or what a load needed."
    ),
    refuted_by="A backlog, or a peak of busy workers near the number configured.",
    what_to_do=(
        "Lower concurrency to what the busiest observed time needs with headroom. That is advised only after a long "
        "observation that includes load, and never from saved scrapes, which show no peak."
    ),
    what_not_to_do="Do not lower it because of a quiet hour: the next rollout may need the workers.",
    rests_on=(
        "An idle worker is a goroutine that waits for a key (kubernetes-sigs/controller-runtime, "
        "`pkg/internal/controller/controller.go`): it costs nothing, and takes a key as soon as there is one."
    ),
    thresholds=(
        "over_provisioned_workers",
        "over_provisioned_ratio",
        "fewest_reconciles",
        "lowering_seconds",
        "peak_of_mean",
        "wait_warning_seconds",
    ),
)


def _examine(case: Case) -> Finding | None:
    limits = case.thresholds
    controllers = case.whole.controllers
    workers = max((controller.max_concurrent_reconciles.or_else(0.0) for controller in controllers), default=0.0)
    if workers < limits.over_provisioned_workers or case.harm is not Severity.INFO or case.is_excerpt:
        return None
    peaks = [causes.peak_workers(controller, limits) for controller in controllers]
    # A controller whose peak is unknown may have used every worker.
    peak = max(workers if seen is None else seen for seen in peaks)
    are_many_used = peak > limits.over_provisioned_ratio * workers
    has_long_wait = any(
        controller.queue_wait_seconds_mean.at_least(limits.wait_warning_seconds) for controller in controllers
    )
    # Only a count that is known can be too small.
    reconciles = sum(controller.reconciles.or_else(math.inf) for controller in controllers)
    if are_many_used or has_long_wait or reconciles < limits.fewest_reconciles:
        return None

    largest = [controller for controller in controllers if controller.max_concurrent_reconciles.value == workers]
    busiest = max(largest, key=lambda controller: controller.busy_workers_mean.or_else(0.0))
    used = f"at most {math.ceil(peak)} were seen busy"
    if not busiest.active_workers_peak.known:
        used = f"about {math.ceil(peak)} are busy at a peak, judging by the mean"
    return finding(
        case,
        _PAGE,
        severity=Severity.INFO,
        confidence=Confidence.MEDIUM,
        summary=f"Of {workers:.0f} reconcile workers {used}, and nothing waited for one.",
        shown=(
            evidence("reconcile workers", busiest.max_concurrent_reconciles),
            evidence("reconcile workers busy, peak at a scrape", busiest.active_workers_peak),
            evidence("reconcile workers busy, mean", busiest.busy_workers_mean),
            evidence("queue wait, mean", busiest.queue_wait_seconds_mean),
        ),
        checks=(
            check(
                "Did objects wait noticeably for a reconcile worker?",
                evidence("queue wait, mean over everything", busiest.queue_wait_seconds_mean),
            ),
        ),
        next_steps=("check that the observation covers the busiest time of the week before lowering",),
        subject=busiest.controller,
    )


def _lower_workers(case: Case, current: float | None, policy: Policy) -> KnobAdvice:
    peak = max(
        (causes.peak_workers(controller, case.thresholds) or 0.0 for controller in case.whole.controllers),
        default=0.0,
    )
    limits = case.thresholds
    if case.whole.window.seconds < limits.lowering_seconds or peak < 1.0:
        needed = format_value(limits.lowering_seconds, "seconds")
        return keep_setting(current, f"lowering it needs an observation of at least {needed} that includes load")
    value = max(policy.fewest_workers, float(math.ceil(peak * policy.lower_headroom)))
    if current is None or value >= current:
        return keep_setting(current, "the reconcile workers seen busy leave no room to lower it")
    reason = f"at most {peak:.0f} were seen busy; {value:.0f} leaves {policy.lower_headroom:g} x that"
    return KnobAdvice(direction=Direction.LOWER, current=current, value=value, reason=reason)


RULE = Rule(
    _PAGE,
    _examine,
    role=Role.ALL_CLEAR,
    refines=FindingCode.HEALTHY,
    fixed_by="concurrency",
    yields_to_bottleneck=True,
    lower_workers=_lower_workers,
    as_new_limit="nothing holds the operator back any more, and it has far more reconcile workers than it uses",
    no_alert=(
        "Idle workers cost almost nothing, so there is no urgent action; `KubeRayAdviceOpen` reports the advice."
    ),
)
