"""Advice on the number of workers, from offered load and queue wait.

One flag sets the workers of all controllers that it reaches, so the controller that needs most decides. While keys wait
for a worker all workers are busy, so the offered load is at least the number of workers; the wait shrinks in proportion
to the workers as long as a reconcile takes the same time.
"""

import math

from advisor.diagnosis.causes import (
    calls_never_end,
    flag_reaches,
    is_congested,
    levelled_off,
    one_key_decides,
    retries_dominate,
    stuck_workers,
)
from advisor.diagnosis.engine import Diagnosis, rule_for
from advisor.knowledge.profile import Profile
from advisor.knowledge.profiles import KUBERAY
from advisor.model.advice import Direction, KnobAdvice, keep_setting, raise_setting
from advisor.model.finding import Severity
from advisor.model.formatting import format_signal
from advisor.model.inputs.policy import Policy
from advisor.model.signals import ControllerSignals


def offered_workers(controller: ControllerSignals, profile: Profile = KUBERAY) -> float | None:
    """Return the workers that the load keeps busy without queueing; None if unknown.

    A timer-driven load is a closed loop: each key comes back a fixed time after its reconcile, so a long wait means
    fewer arrivals. N keys = rate x (timer + wait + work); without the wait they offer N x work / (timer + work).
    """
    busy = controller.busy_workers_mean.value
    if busy is None:
        return None
    workers = controller.max_concurrent_reconciles.or_else(busy)
    offered = max(busy, workers) if controller.backlog_mean.at_least(1.0) else busy
    offered = max(offered, controller.adds_per_second.or_else(0.0) * controller.work_seconds_mean.or_else(0.0))
    program = profile.program(controller.controller)
    timer = program.requeue_seconds if program is not None else None
    rate, work = controller.reconciles_per_second.value, controller.work_seconds_mean.value
    if program is None or timer is None or not program.makes_external_calls or not rate or not work:
        return offered
    keys = rate * (timer + controller.queue_wait_seconds_mean.or_else(0.0) + work)
    return max(offered, keys * work / (timer + work))


def needed_workers(controller: ControllerSignals, policy: Policy, profile: Profile = KUBERAY) -> float | None:
    """Return the workers that reach the wait and utilisation targets; None if the load is unknown."""
    offered = offered_workers(controller, profile)
    if offered is None:
        return None
    need = offered / policy.target_utilisation
    workers = controller.max_concurrent_reconciles.or_else(1.0)
    if controller.backlog_peak.at_least(1.0):
        need = max(need, workers * controller.oldest_wait_seconds_peak.or_else(0.0) / policy.wait_target_seconds)
    return need


def concurrency_advice(verdict: Diagnosis, policy: Policy) -> KnobAdvice:
    """Return advice on the number of workers, from the verdict's episode."""
    current = verdict.case.signals.settings.concurrency.value
    lower = rule_for(verdict.primary.code).lower_workers
    if lower is not None:
        return lower(verdict.case, current, policy)
    held = _find_reason_to_keep(verdict)
    if held is not None:
        return keep_setting(current, held)
    if current is None:
        reason = "all reconcile workers are busy, but their number is not known"
        return raise_setting(None, None, reason)
    return _raise(verdict, current, policy)


def lacks_capacity(verdict: Diagnosis) -> bool:
    """Whether the first finding is one that higher settings fix."""
    rule = rule_for(verdict.primary.code)
    is_problem = verdict.primary.severity is not Severity.INFO and not verdict.refuses
    return is_problem and (rule.is_bottleneck or rule.is_latency(verdict.case))


def _find_reason_to_keep(verdict: Diagnosis) -> str | None:
    """Return why more workers alone would not help; None if they would."""
    rule = rule_for(verdict.primary.code)
    if not lacks_capacity(verdict) or rule.fixed_by not in ("concurrency", None):
        return rule.keep_workers or verdict.primary.summary
    rules = (rule_for(finding.code) for finding in verdict.findings if finding.severity is not Severity.INFO)
    short = (rule.keep_workers for rule in rules if rule.is_bottleneck and rule.forbids_more_workers)
    return find_obstacle(verdict) or next(short, None)


def find_obstacle(verdict: Diagnosis, *, is_simulated: bool = False) -> str | None:
    """Return why more workers would not help even with more QPS and CPU; None if they would.

    A simulation has the API server's queue, and so shows by itself how many workers it leaves room for.
    """
    stuck = max((stuck_workers(controller) for controller in verdict.case.signals.controllers), default=0.0)
    if stuck >= 1.0:
        return f"reconciles that never end block {stuck:.0f} of the reconcile workers; more would be blocked as well"
    if calls_never_end(verdict.case):
        return "calls to others time out; more reconcile workers would wait for them as well"
    level = next(
        (
            controller
            for controller in verdict.case.signals.controllers
            if levelled_off(controller, verdict.case.thresholds)
        ),
        None,
    )
    if level is not None:
        return f"by the measured points {level.controller} gets no more done with more reconcile workers"
    for finding in verdict.findings:
        rule = rule_for(finding.code)
        is_overcome = rule.is_bottleneck or rule.is_latency(verdict.case)
        if rule.forbids_more_workers and not is_overcome and finding.severity is not Severity.INFO:
            return rule.keep_workers or finding.summary
    if is_congested(verdict.case) and not is_simulated:
        return "requests already queue at the API server; more reconcile workers would queue there as well"
    # Workers are reported as short only without these two, but QPS and CPU also with them.
    if rule_for(verdict.primary.code).fixed_by in ("limiter", "cpu"):
        if retries_dominate(verdict.case):
            return "much of the work is retries; more reconcile workers would only fail faster"
        if one_key_decides(verdict.case):
            return "one object takes the time, and it is never reconciled twice at the same time"
    return None


def _raise(verdict: Diagnosis, current: float, policy: Policy) -> KnobAdvice:
    signals = verdict.case.signals
    needs = [
        (need, controller)
        for controller in signals.controllers
        if (need := needed_workers(controller, policy, signals.profile)) is not None
    ]
    reached = [(need, controller) for need, controller in needs if flag_reaches(signals, controller.controller)]
    if not reached and needs:
        return keep_setting(
            current, f"the flag does not reach the reconcile workers of {needs[0][1].controller} in this release"
        )
    if not reached:
        reason = "objects wait, but the busy time of the reconcile workers is not known"
        return KnobAdvice(direction=Direction.NO_NUMBER, current=current, value=None, reason=reason)
    need, neediest = max(reached, key=lambda pair: pair[0])
    controller = neediest.controller
    if (keys := signals.demand.objects.get(controller)) is not None and keys.value:
        need = min(need, keys.value)  # more workers than keys are idle
    current = neediest.max_concurrent_reconciles.or_else(current)
    wanted = math.ceil(need - 1e-9)
    bound = math.floor(current * policy.largest_step)
    worth = _get_worthwhile_workers(neediest, current, policy)
    value = float(min(wanted, bound, worth))
    if value <= current:
        reason = f"{controller} has enough reconcile workers for its load"
        if worth < wanted:
            reason = f"{controller} waits so briefly that one more reconcile worker would hardly help"
        others = [controller.controller for _, controller in needs if not flag_reaches(signals, controller.controller)]
        if others:
            reason += f"; the flag does not reach {', '.join(others)} in this release"
        return keep_setting(current, reason)
    reason = _describe_shortage(neediest, policy)
    if worth < min(wanted, bound):
        reason += f"; beyond {worth:.0f} one more would hardly shorten the wait"
    elif wanted > bound:
        reason += (
            f"; the load needs about {wanted}, but at most {policy.largest_step:g} x in one step, then measure again"
        )
    return raise_setting(current, value, reason)


def _describe_shortage(controller: ControllerSignals, policy: Policy) -> str:
    """Say which target a controller misses, by what was measured."""
    name, longest = controller.controller, controller.oldest_wait_seconds_peak
    if longest.at_least(policy.wait_target_seconds):
        target = f"the target of {policy.wait_target_seconds:g} s"
        return f"the longest wait of {name} is {format_signal(longest)}, above {target}"
    return f"the load of {name} keeps its reconcile workers more than {policy.target_utilisation:.0%} busy"


def _get_worthwhile_workers(controller: ControllerSignals, current: float, policy: Policy) -> float:
    """Return the workers beyond which one more hardly shortens the longest wait.

    The wait is proportional to 1 / workers, so each further worker gains less than the one before.
    """
    wait = controller.oldest_wait_seconds_peak.value
    if not wait:
        return math.inf
    smallest = policy.smallest_gain_ratio * policy.wait_target_seconds
    workers = current
    while workers < current * policy.largest_step and wait * current / (workers * (workers + 1.0)) >= smallest:
        workers += 1.0
    return math.inf if workers >= current * policy.largest_step else workers
