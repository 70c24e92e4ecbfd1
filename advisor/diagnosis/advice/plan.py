"""The advice of a report: concurrency, QPS, burst, CPU and memory chosen together, with their predicted effect.

Findings decide whether settings help at all, and give the smallest step (`advise`). The laws size the settings for
every load (`capacity`), and where the simulator reproduces the worst load it finds smaller ones that are as good
(`search`).
"""

import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import reduce
from typing import TYPE_CHECKING

from msgspec.structs import replace

from advisor.diagnosis import causes
from advisor.diagnosis.advice.advise import make_advice, memory_advice, predict, with_patches
from advisor.diagnosis.advice.capacity import SETTINGS, Load, Sizing, is_small_gain, list_loads, size_for
from advisor.diagnosis.advice.concurrency import find_obstacle, lacks_capacity
from advisor.diagnosis.advice.explanation import (
    API_SERVER_IS_LIMIT,
    describe_next_limit,
    describe_risk,
    list_contributions,
)
from advisor.diagnosis.advice.limits import burst_advice, can_raise_qps
from advisor.diagnosis.advice.upgrade import advise_upgrade, assume_upgrade
from advisor.diagnosis.engine import Diagnosis, rule_for
from advisor.diagnosis.present import Present
from advisor.model.advice import Advice, Direction, KnobAdvice, Prediction, keep_setting
from advisor.model.finding import Finding, Severity
from advisor.model.formatting import format_kind, format_value
from advisor.model.inputs.placement import Placement
from advisor.model.inputs.policy import Policy
from advisor.model.signal import Window

if TYPE_CHECKING:
    from advisor.diagnosis.advice.simulated_predictions import SimulatedLoad
    from advisor.simulator.fitting.calibration import RandomSource
    from advisor.simulator.fitting.operating_point import OperatingPoint

_MIN_FULL_WRITES_PER_SECOND = 20.0
_SMALL_GAIN = "more reconcile workers would hardly shorten the wait"


@dataclass(frozen=True, slots=True)
class Operator:
    """What the advice needs besides diagnoses: how the operator is deployed, and loads that can be simulated."""

    args: tuple[str, ...]
    placement: Placement
    points: Mapping[Window, "OperatingPoint"]  # by the window of their episode
    random: "RandomSource"


def plan_changes(
    diagnoses: Sequence[Diagnosis], verdict: Diagnosis, present: Present, operator: Operator, policy: Policy
) -> tuple[Advice, tuple[Prediction, ...]]:
    """Return the advice for the whole observation, and its predicted effects."""
    step, basis = make_advice(diagnoses, verdict, policy, operator.args, operator.placement, present)
    step = assume_upgrade(step, basis)
    point = operator.points.get(basis.case.episode.window)
    if present.overrules:
        return step, ()
    loads = _list_tunable_loads(diagnoses, basis, Sizing.before(step))
    simulated = None
    if point is not None and (step.changes_settings or (loads and find_obstacle(basis) is None)):
        simulated = _simulate(point, step, basis, policy, operator.random)
    advice = step
    if loads and not policy.cautious:
        advice = _choose_together(
            step, basis, loads, simulated if simulated and simulated.can_forecast else None, policy
        )
    if not advice.changes_settings and _is_at_server_capacity(basis, point, policy):
        advice = replace(advice, is_settled=True, next_limit=API_SERVER_IS_LIMIT)
    advice, predictions = _predict(_keep_cheap_workers(advice, basis, policy), basis, simulated)
    advice = with_patches(advice, basis, operator.args, operator.placement)
    advice, predictions = advise_upgrade(advice, predictions, basis, policy)
    return replace(advice, risk=describe_risk(advice, basis.case, predictions)), predictions


def settle_findings(findings: Sequence[Finding], advice: Advice) -> tuple[Finding, ...]:
    """Turn warnings about capacity into information if they are all that is left, and no setting would gain much."""
    problems = [finding for finding in findings if finding.severity is not Severity.INFO]
    is_left = all(
        finding.severity is Severity.WARNING and rule_for(finding.code).is_about_capacity for finding in problems
    )
    if not (advice.is_settled and problems and is_left):
        return tuple(findings)
    first, *others = (
        replace(finding, severity=Severity.INFO, next_steps=(), until=None) if finding in problems else finding
        for finding in findings
    )
    return (replace(first, title="Other settings would gain little"), *others)


def _list_tunable_loads(diagnoses: Sequence[Diagnosis], basis: Diagnosis, current: Sizing) -> list[Load]:
    """Return the loads that lack capacity with the basis' settings, its own longest wait first."""
    if not lacks_capacity(basis):
        return []
    own = sorted(list_loads([basis.case], current), key=lambda load: -load.controller.waiting_key_seconds.or_else(0.0))
    others = [
        diagnosis.case
        for diagnosis in diagnoses
        if diagnosis is not basis
        and lacks_capacity(diagnosis)
        and find_obstacle(diagnosis) is None
        and diagnosis.case.signals.settings == basis.case.signals.settings
    ]
    return [*own, *list_loads(others, current)] if own else []


def _simulate(
    point: "OperatingPoint", step: Advice, basis: Diagnosis, policy: Policy, random: "RandomSource"
) -> "SimulatedLoad | None":
    # Imported here: most reports simulate nothing, and are faster without.
    from advisor.diagnosis.advice.simulated_predictions import simulate_load

    def get_burst(qps: float) -> float | None:
        if qps == step.qps.value:
            return step.burst.value
        return burst_advice(basis, _raise_to(step.qps, qps, ""), policy).value

    return simulate_load(point, Sizing.before(step), get_burst, policy, random)


def _get_bounds(step: Advice, basis: Diagnosis, policy: Policy) -> tuple[Sizing, Sizing]:
    """Return the lowest and the highest values to advise; a limit that is proven to bind gets at least its step."""
    current, stepped = Sizing.before(step), Sizing.after(step)
    lowest = Sizing(
        current.concurrency,
        stepped.qps if causes.limiter_bound(basis.case) else current.qps,
        stepped.cpu_cores if causes.cpu_bound(basis.case) else current.cpu_cores,
    )
    ceilings = Sizing(policy.max_workers, policy.max_qps, policy.max_cpu_cores)
    highest = ceilings.at_least(Sizing(*(policy.largest_step * current.get(name) for name in SETTINGS)))
    if find_obstacle(basis) is not None:
        highest = highest.with_value("concurrency", current.concurrency)
    if not can_raise_qps(basis, policy):
        highest = highest.with_value("qps", lowest.qps)
    return lowest, highest.at_least(lowest)


def _choose_together(
    step: Advice, basis: Diagnosis, loads: Sequence[Load], simulated: "SimulatedLoad | None", policy: Policy
) -> Advice:
    main, current = loads[0], loads[0].current
    lowest, highest = _get_bounds(step, basis, policy)
    if current.concurrency == math.inf or (step.qps.direction is Direction.RAISE and step.qps.value is None):
        return step  # nothing can be sized around a limit of unknown size
    sizings = [(load, size_for(load, highest, policy)) for load in loads]
    is_restarted = lowest != current
    worthwhile = [
        (load, sizing)
        for load, sizing in sizings
        if is_restarted
        or load.is_overloaded
        or not load.wait_seconds
        or not is_small_gain(load.wait_seconds, load.wait_seconds / load.get_speedup(sizing), policy)
    ]
    chosen = reduce(Sizing.at_least, (sizing for _, sizing in worthwhile), lowest)
    get_seconds: Callable[[Sizing], float] | None = None
    writes_per_second = None
    if simulated is None:
        if wait_seconds := main.controller.queue_wait_seconds_mean.value:
            get_seconds = lambda sizing: wait_seconds / main.get_speedup(sizing)  # noqa: E731
    else:
        from advisor.diagnosis.advice.search import search_settings

        others = (sizing for load, sizing in worthwhile if not simulated.covers(load, basis.case))
        proposed = reduce(Sizing.at_least, (sizing for _, sizing in sizings), lowest)
        chosen = search_settings(simulated, reduce(Sizing.at_least, others, lowest), proposed, policy)
        get_seconds = simulated.get_goal_seconds
        writes_per_second = simulated.get_capacity_if_reached(chosen)
    advice = _apply(step, chosen, basis, main, policy)
    if chosen == current and find_obstacle(basis) is not None:
        return advice
    return replace(
        advice,
        contributions=() if get_seconds is None else tuple(list_contributions(current, chosen, get_seconds)),
        next_limit=describe_next_limit(main, chosen, highest, writes_per_second),
        is_settled=not advice.changes_settings,
    )


def _apply(step: Advice, chosen: Sizing, basis: Diagnosis, main: Load, policy: Policy) -> Advice:
    """Return the advice with the chosen values, and a reason for each."""
    current, case = main.current, basis.case
    concurrency = keep_setting(step.concurrency.current, find_obstacle(basis) or _SMALL_GAIN)
    if chosen.concurrency > current.concurrency:
        seconds = main.controller.queue_wait_seconds_mean.value
        waited = "wait" if seconds is None else f"wait {format_value(seconds, 'seconds')} on average"
        concurrency = _raise_to(
            step.concurrency, chosen.concurrency, f"{format_kind(main.controller.controller)}s {waited}"
        )
    workers = f"{chosen.concurrency:g} reconcile worker{'' if chosen.concurrency == 1 else 's'}"
    qps, cpu = (
        knob if not knob.moves else keep_setting(knob.current, f"enough for {workers}")
        for knob in (step.qps, step.cpu_cores)
    )
    if chosen.qps > current.qps:
        waits = "requests wait" if causes.limiter_bound(case) else f"{workers} would wait"
        qps = _raise_to(step.qps, chosen.qps, f"{waits} in the client limiter at {current.qps:g}")
    if chosen.cpu_cores > current.cpu_cores:
        needs = f"{workers} need{'s' if chosen.concurrency == 1 else ''} more CPU than the limit allows"
        throttled = f"{step.cpu_cores.reason}; sized for {workers}"
        cpu = _raise_to(step.cpu_cores, chosen.cpu_cores, throttled if causes.cpu_bound(case) else needs)
    return replace(
        step,
        concurrency=concurrency,
        qps=qps,
        burst=step.burst if qps.value == step.qps.value else burst_advice(basis, qps, policy),
        cpu_cores=cpu,
        memory_bytes=memory_advice(basis, policy, has_more_workers=concurrency.moves),
    )


def _raise_to(knob: KnobAdvice, value: float, reason: str) -> KnobAdvice:
    return KnobAdvice(direction=Direction.RAISE, current=knob.current, value=value, reason=reason)


def _keep_cheap_workers(advice: Advice, basis: Diagnosis, policy: Policy) -> Advice:
    """Keep idle workers up to the number that a burst may get, so that a quiet time does not undo its advice."""
    knob = advice.concurrency
    is_idle = knob.direction is Direction.LOWER and basis.primary.severity is Severity.INFO
    if policy.cautious or not is_idle or (knob.current or 0.0) > policy.max_workers:
        return advice
    return replace(
        advice, concurrency=keep_setting(knob.current, "idle reconcile workers cost nothing, and a burst needs them")
    )


def _is_at_server_capacity(basis: Diagnosis, point: "OperatingPoint | None", policy: Policy) -> bool:
    """Whether the operator keeps the API server busy, which answers every request."""
    is_shown = causes.is_congested(basis.case) or (point is not None and point.measured.queueing_seconds is not None)
    is_limit = basis.primary.severity is not Severity.INFO and rule_for(basis.primary.code).is_about_capacity
    is_healthy = not causes.requests_refused(basis.case, policy.refused_ratio) and not causes.calls_never_end(
        basis.case
    )
    # A server that so few writes slow down has a problem of its own.
    is_loaded = basis.case.signals.client.write_requests_per_second.at_least(_MIN_FULL_WRITES_PER_SECOND)
    return is_shown and is_limit and is_healthy and is_loaded and not causes.limiter_bound(basis.case)


def _predict(
    advice: Advice, basis: Diagnosis, simulated: "SimulatedLoad | None"
) -> tuple[Advice, tuple[Prediction, ...]]:
    """Return the advice with its goal and assumptions, and its predicted effects."""
    if not advice.changes_settings:
        return advice, ()
    if simulated is None:
        predictions = predict(basis, advice)
        has_goal = any(prediction.quantity == "queue_wait_seconds_mean" for prediction in predictions)
        return replace(advice, goal="queue_wait_seconds_mean" if has_goal else ""), predictions
    from advisor.simulator.fitting.calibration import UNKNOWN_REQUEST_SECONDS, describe_assumed_capacity

    if not simulated.can_forecast:
        return replace(advice, actions=(*advice.actions, UNKNOWN_REQUEST_SECONDS)), ()
    made = simulated.forecast(Sizing.after(advice))
    notes = (describe_assumed_capacity(simulated.calibration.world),) if made.assumes_capacity else ()
    advice = replace(advice, goal=simulated.goal, actions=(*advice.actions, *notes))
    return advice, tuple(_start_from_figures(prediction, basis) for prediction in simulated.list_predictions(made))


def _start_from_figures(prediction: Prediction, basis: Diagnosis) -> Prediction:
    """Give a predicted wait the present of the report; the simulated load has quiet time, which lowers the means."""
    signals = basis.case.signals
    waits = {"limiter_wait_seconds_mean": signals.client.limiter_wait_seconds_mean.value}
    if (controller := signals.controller(prediction.controller)) is not None:
        waits["queue_wait_seconds_mean"] = controller.queue_wait_seconds_mean.value
    return replace(prediction, now=waits.get(prediction.quantity) or prediction.now)
