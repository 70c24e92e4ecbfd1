"""Finds an operator that has far more reconcile workers than were ever busy. This is a special case of the all-clear.

An idle worker costs almost nothing, so the finding is only information. But after a restart or an outage, all workers
call the API server at the same time. A quiet episode says nothing about the workers that a busy one needs, so the rule
looks at the whole observation.

Suppose that the operator has 64 workers, that at most 2 were ever seen busy, and that no object waited noticeably. The
finding needs at least `thresholds.over_provisioned_workers` workers, of which at most
`thresholds.over_provisioned_ratio` were busy. If these limits are 16 and a quarter, it is made. An analysis raises the
first limit above any number of workers that the advisor may itself recommend. If the observation lasted for at least
`thresholds.lowering_seconds`, the rule also proposes `policy.lower_headroom` times the peak. The recommendation does
not always follow that proposal (`advisor.advice.results.knobs`).

Saved scrapes and logs show no peak, and never get the finding. `_examine` has the other exceptions.
"""

import math

from advisor.diagnosis import causes
from advisor.diagnosis.case import Case
from advisor.diagnosis.rule import Decision, Page, Role, Rule, check, evidence, finding
from advisor.model.advice import Direction, KnobAdvice, keep_setting
from advisor.model.finding import Confidence, Finding, FindingCode, Severity
from advisor.model.formatting import format_value
from advisor.model.inputs.policy import Policy
from advisor.model.setting_table import SettingName
from advisor.model.signals import ControllerSignals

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
    """Return the finding if a controller has `thresholds.over_provisioned_workers`, and none ever used many of them.

    The peak of each controller over the whole observation (`_find_peak_workers`) is compared with the highest number of
    workers that any controller has. A share up to and including `thresholds.over_provisioned_ratio` gives the finding.
    An analysis raises the limit of `thresholds.over_provisioned_workers` above any number of workers that the advisor
    may itself recommend.

    With fewer workers or a higher peak, the result is None. It is also None if the queue wait of this episode is worth
    a warning (`Case.harm`), or if any controller's mean queue wait over the whole observation is
    `thresholds.wait_warning_seconds` or more. And it is None if all controllers together are known to have had fewer
    than `thresholds.fewest_reconciles` reconciles, or if the input is a saved scrape or a log, which shows no peak of
    busy workers.
    """
    thresholds = case.thresholds
    controllers = case.whole.controllers
    workers = max((controller.max_concurrent_reconciles.or_else(0.0) for controller in controllers), default=0.0)
    if workers < thresholds.over_provisioned_workers:
        return None
    if case.harm is not Severity.INFO or case.is_excerpt:
        return None

    peak_workers = _find_peak_workers(case, workers)
    are_many_used = peak_workers > thresholds.over_provisioned_ratio * workers
    has_long_wait = any(
        controller.queue_wait_seconds_mean.at_least(thresholds.wait_warning_seconds) for controller in controllers
    )
    # If the number of a controller's reconciles is unknown, it counts as infinite, and so does not prevent the finding.
    reconcile_count = sum(controller.reconciles.or_else(math.inf) for controller in controllers)
    has_too_few_reconciles = reconcile_count < thresholds.fewest_reconciles
    if are_many_used or has_long_wait or has_too_few_reconciles:
        return None

    largest = [controller for controller in controllers if controller.max_concurrent_reconciles.value == workers]
    busiest = max(largest, key=lambda controller: controller.busy_workers_mean.or_else(0.0))
    return _describe_unused_workers(case, busiest, workers, peak_workers)


def _find_peak_workers(case: Case, configured_workers: float) -> float:
    """Return the most workers that any controller had busy at the same time, over the whole observation.

    A measured peak counts for at least the controller's mean. If only the mean is known, the peak is taken to be
    `thresholds.peak_of_mean` times the mean.

    If nothing is known about one controller's busy workers, it may have used all of them. That controller therefore
    counts with `configured_workers`.
    """
    peaks = []
    for controller in case.whole.controllers:
        peak = causes.peak_workers(controller, case.thresholds)
        peaks.append(configured_workers if peak is None else peak)
    return max(peaks)


def _describe_unused_workers(case: Case, controller: ControllerSignals, workers: float, peak_workers: float) -> Finding:
    if controller.active_workers_peak.known:
        usage = f"at most {math.ceil(peak_workers)} were seen busy"
    else:
        usage = f"about {math.ceil(peak_workers)} are busy at a peak, judging by the mean"
    return finding(
        case,
        _PAGE,
        severity=Severity.INFO,
        confidence=Confidence.MEDIUM,
        summary=f"Of {workers:.0f} reconcile workers {usage}, and nothing waited for one.",
        shown=(
            evidence("reconcile workers", controller.max_concurrent_reconciles),
            evidence("reconcile workers busy, peak at a scrape", controller.active_workers_peak),
            evidence("reconcile workers busy, mean", controller.busy_workers_mean),
            evidence("queue wait, mean", controller.queue_wait_seconds_mean),
        ),
        checks=(
            check(
                "Did objects wait noticeably for a reconcile worker?",
                evidence("queue wait, mean over everything", controller.queue_wait_seconds_mean),
            ),
        ),
        next_steps=("check that the observation covers the busiest time of the week before lowering",),
        subject=controller.controller,
    )


def _lower_workers(case: Case, current_workers: float | None, policy: Policy) -> KnobAdvice:
    """Recommend `policy.lower_headroom` times the peak of busy workers, and at least `policy.fewest_workers`.

    The peak is the highest of any one controller over the whole observation, and the result is rounded up. If only a
    controller's mean is known, its peak is taken to be `thresholds.peak_of_mean` times that mean.

    The setting is kept if the observation is shorter than `thresholds.lowering_seconds`, or if the peak is below one
    worker: such an observation has probably missed the real load. It is also kept if the present number is unknown, or
    is not above the number that would be recommended.
    """
    thresholds = case.thresholds
    peaks = [causes.peak_workers(controller, thresholds) or 0.0 for controller in case.whole.controllers]
    peak_workers = max(peaks, default=0.0)
    is_observation_short = case.whole.window.seconds < thresholds.lowering_seconds
    if is_observation_short or peak_workers < 1.0:
        min_duration = format_value(thresholds.lowering_seconds, "seconds")
        reason = f"lowering it needs an observation of at least {min_duration} that includes load"
        return keep_setting(current_workers, reason)

    workers_with_headroom = float(math.ceil(peak_workers * policy.lower_headroom))
    new_workers = max(policy.fewest_workers, workers_with_headroom)
    if current_workers is None or new_workers >= current_workers:
        return keep_setting(current_workers, "the reconcile workers seen busy leave no room to lower it")
    reason = f"at most {peak_workers:.0f} were seen busy; {new_workers:.0f} leaves {policy.lower_headroom:g} x that"
    return KnobAdvice(direction=Direction.LOWER, current=current_workers, value=new_workers, reason=reason)


RULE = Rule(
    _PAGE,
    _examine,
    role=Role.ALL_CLEAR,
    refines=FindingCode.HEALTHY,
    fixed_by=SettingName.CONCURRENCY,
    yields_to_bottleneck=True,
    lower_workers=_lower_workers,
    as_new_limit="nothing holds the operator back any more, and it has far more reconcile workers than it uses",
    no_alert=(
        "Idle workers cost almost nothing, so there is no urgent action; `KubeRayAdviceOpen` reports the advice."
    ),
)
