"""Chooses concurrency, QPS, burst, CPU and memory together, and predicts their effect.

1. `make_advice` returns the *step*: a cautious change of each setting, from the findings alone. It also returns the
   *basis*: the diagnosis of the episode that the step is for.
2. `_get_bounds` turns the findings into a lowest and a highest value for each setting.
3. `search` finds the smallest sufficient values in the simulator. If the simulator cannot reproduce the load, as for
   facts or other operators, `capacity` calculates them with the operational laws.
"""

import math
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from functools import reduce
from itertools import islice
from typing import TYPE_CHECKING

from msgspec.structs import replace

from advisor.diagnosis import causes
from advisor.diagnosis.advice.advise import make_advice, memory_advice, predict, with_patches
from advisor.diagnosis.advice.capacity import SETTINGS, Load, Sizing, is_small_gain, list_loads, round_up, size_for
from advisor.diagnosis.advice.concurrency import find_obstacle, lacks_capacity
from advisor.diagnosis.advice.explanation import (
    API_SERVER_IS_LIMIT,
    describe_next_limit,
    describe_risk,
    list_contributions,
)
from advisor.diagnosis.advice.limits import burst_advice, can_raise_qps
from advisor.diagnosis.advice.search import search_settings
from advisor.diagnosis.advice.upgrade import advise_upgrade, assume_upgrade
from advisor.diagnosis.case import Case
from advisor.diagnosis.engine import Diagnosis, rule_for
from advisor.diagnosis.present import Present
from advisor.knowledge.defaults import CHART_CPU_LIMIT_CORES
from advisor.model.advice import Advice, Direction, KnobAdvice, Prediction, keep_setting, raise_setting
from advisor.model.finding import Finding, FindingCode, Severity
from advisor.model.formatting import format_kind, format_value
from advisor.model.inputs.placement import Placement
from advisor.model.inputs.policy import Policy
from advisor.model.signal import Window
from advisor.model.signals import EpisodeKind

if TYPE_CHECKING:
    from advisor.diagnosis.advice.simulated_predictions import SimulatedLoad
    from advisor.simulator.fitting.calibration import RandomSource
    from advisor.simulator.fitting.operating_point import OperatingPoint

_MIN_FULL_WRITES_PER_SECOND = 20.0
_WORSE_FACTOR = 2.0
"""Another episode needs settings of its own if its keys wait this many times as long as the simulated ones."""
_SMALL_GAIN = "more reconcile workers would hardly shorten the wait"


@dataclass(frozen=True, slots=True)
class Operator:
    """How the operator is deployed, and its loads in a form that can be simulated."""

    args: tuple[str, ...]
    placement: Placement
    list_points: Callable[[Window], Iterable["OperatingPoint"]]  # those of an episode, the most precise first
    random: "RandomSource"


def plan_changes(
    diagnoses: Sequence[Diagnosis], verdict: Diagnosis, present: Present, operator: Operator, policy: Policy
) -> tuple[Advice, tuple[Prediction, ...]]:
    """Return the advice for the whole observation, and its predicted effects."""
    step, basis = make_advice(diagnoses, verdict, policy, operator.args, operator.placement, present)
    step = assume_upgrade(step, basis)
    if present.overrules:
        return step, ()
    loads = _list_tunable_loads(diagnoses, basis, Sizing.before(step))
    simulated = _simulate(operator, step, basis, policy) if step.changes_settings or loads else None
    runs = simulated if simulated is not None and simulated.can_forecast else None
    advice = _choose_settings(step, basis, loads, runs, policy)
    if not advice.changes_settings and _is_at_server_capacity(basis, operator, policy):
        advice = replace(advice, is_settled=True, next_limit=API_SERVER_IS_LIMIT)
    advice, predictions = _predict(_keep_cheap_workers(advice, basis, policy), basis, simulated)
    advice = _explain(advice, predictions, loads, runs)
    advice = with_patches(advice, basis, operator.args, operator.placement)
    advice, predictions = advise_upgrade(advice, predictions, basis, policy, operator.placement)
    return replace(advice, risk=describe_risk(advice, basis.case, predictions)), predictions


def settle_findings(findings: Sequence[Finding], advice: Advice) -> tuple[Finding, ...]:
    """Lower capacity warnings to information if no setting would help much.

    Nothing changes if there is any other warning, or a critical finding.
    """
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
    """Return the loads that higher settings would speed up.

    The basis' own loads come first, ordered by their wait. Other episodes count only if they had the same settings.
    """
    if not lacks_capacity(basis):
        return []
    own = sorted(list_loads([basis.case], current), key=lambda load: -load.controller.waiting_key_seconds.or_else(0.0))
    others = [
        diagnosis.case
        for diagnosis in diagnoses
        if diagnosis is not basis
        and lacks_capacity(diagnosis)
        and not _is_resync(diagnosis)
        and find_obstacle(diagnosis) is None
        and diagnosis.case.signals.settings == basis.case.signals.settings
    ]
    return [*own, *list_loads(others, current)] if own else []


def _simulate(operator: Operator, step: Advice, basis: Diagnosis, policy: Policy) -> "SimulatedLoad | None":
    if basis.case.scrapes is None or not policy.most_simulated_pods:
        return None
    # Imported here: most reports simulate nothing, and are faster without.
    from advisor.diagnosis.advice.simulated_predictions import simulate_load

    def get_burst(qps: float) -> float | None:
        return _advise_burst(step, raise_setting(step.qps.current, qps, ""), basis, policy).value

    points = operator.list_points(basis.case.episode.window)
    return simulate_load(points, Sizing.before(step), get_burst, policy, operator.random)


def _choose_settings(
    step: Advice, basis: Diagnosis, loads: Sequence[Load], runs: "SimulatedLoad | None", policy: Policy
) -> Advice:
    """Return the advice with the smallest sufficient settings within the bounds."""
    current = Sizing.before(step)
    if current.concurrency == math.inf or (step.qps.direction is Direction.RAISE and step.qps.value is None):
        return step  # nothing can be sized around a limit of unknown size
    obstacle = find_obstacle(basis, is_simulated=runs is not None)
    lowest, highest = _get_bounds(step, basis, loads, policy, is_simulated=runs is not None)
    if highest == current:
        return step
    if runs is not None:
        others = [load for load in loads if not _is_covered(load, runs, loads[0])]
        chosen = search_settings(runs, _size_by_laws(others, lowest, highest, policy), highest, policy)
    elif _is_resync(basis):
        return _apply(step, current, basis, (), policy, rule_for(FindingCode.RESYNC_LOAD).keep_workers)
    elif loads:
        chosen = _size_by_laws(loads, lowest, highest, policy)
    else:
        chosen = current if _is_harmless(basis.case) else highest
    if chosen == Sizing.after(step) and not loads:
        return step
    reason = obstacle or (_SMALL_GAIN if loads or chosen == current else step.concurrency.reason)
    advice = _apply(step, chosen, basis, loads, policy, reason)
    if not loads or (chosen == current and obstacle is not None):
        return advice
    writes_per_second = None if runs is None else runs.get_capacity_if_reached(chosen)
    return replace(
        advice,
        next_limit=describe_next_limit(loads[0], chosen, highest, writes_per_second),
        is_settled=not advice.changes_settings,
        min_cpu_cores=_find_needed_cores(loads[0], chosen, runs, policy) if advice.changes_settings else None,
    )


def _get_bounds(
    step: Advice, basis: Diagnosis, loads: Sequence[Load], policy: Policy, *, is_simulated: bool
) -> tuple[Sizing, Sizing]:
    """Return the lowest and the highest values to advise.

    The lowest are the present values, except that a limit which the operator reaches starts at the step's value if
    the simulator cannot test it. The highest are the step's if the policy is cautious or no load lacks capacity.
    """
    current = Sizing.before(step)
    stepped = Sizing.after(step).at_least(current)
    is_qps_free = can_raise_qps(basis, policy)
    lowest = Sizing(
        current.concurrency,
        stepped.qps if causes.limiter_bound(basis.case) and not (is_simulated and is_qps_free) else current.qps,
        stepped.cpu_cores if causes.cpu_bound(basis.case) and not is_simulated else current.cpu_cores,
    )
    if policy.cautious or not loads:
        return lowest, stepped
    steady = max(math.ceil(load.get_steady_speedup(policy) * load.usage["concurrency"]) for load in loads)
    ceilings = Sizing(max(policy.max_workers, steady), policy.max_qps, policy.max_cpu_cores)
    highest = ceilings.at_least(Sizing(*(policy.largest_step * current.get(name) for name in SETTINGS)))
    if find_obstacle(basis, is_simulated=is_simulated) is not None:
        highest = highest.with_value("concurrency", current.concurrency)
    return lowest, highest if is_qps_free else highest.with_value("qps", lowest.qps)


def _size_by_laws(loads: Sequence[Load], lowest: Sizing, highest: Sizing, policy: Policy) -> Sizing:
    """Calculate settings that suffice for all loads.

    A load with a small gain is not worth a restart, so it counts only if a setting changes anyway.
    """
    sizings = ((load, size_for(load, highest, policy)) for load in loads)
    worthwhile = (
        sizing
        for load, sizing in sizings
        if lowest != load.current
        or load.is_overloaded
        or not load.wait_seconds
        or not is_small_gain(load.wait_seconds, load.wait_seconds / load.get_speedup(sizing), policy)
    )
    return reduce(Sizing.at_least, worthwhile, lowest)


def _is_covered(load: Load, runs: "SimulatedLoad", worst: Load) -> bool:
    """Whether the simulated load can stand for another load.

    It can if it includes that controller, and the other load does not wait much longer.
    """
    is_worse = load.case is not worst.case and load.wait_seconds > _WORSE_FACTOR * worst.wait_seconds
    return runs.has_controller(load.controller.controller) and not is_worse


def _is_resync(diagnosis: Diagnosis) -> bool:
    """Whether an episode is a start or a resync, which settings are not sized for."""
    is_named = any(finding.code is FindingCode.RESYNC_LOAD for finding in diagnosis.findings)
    return diagnosis.case.scrapes is not None and (is_named or diagnosis.case.episode.kind is EpisodeKind.STARTUP)


def _is_harmless(case: Case) -> bool:
    """Whether a reached limit delays nobody: waits are short, and nothing is created."""
    is_passive = case.signals.client.post_requests_per_second.value == 0.0
    return case.scrapes is not None and case.waiting_is_short and is_passive


def _find_needed_cores(main: Load, chosen: Sizing, runs: "SimulatedLoad | None", policy: Policy) -> float | None:
    """Return the CPU limit that the chosen settings need.

    None if the present limit is known, since it then gets advice of its own, or if the chart's default is enough.
    """
    signals, used_cores = main.case.signals, main.usage["cpu_cores"]
    # A container without a limit is never throttled.
    is_known = signals.process.cpu_limit_cores.known or signals.process.cpu_throttled_ratio.value == 0.0
    if not signals.profile.is_kuberay or is_known or not used_cores:
        return None
    if runs is None:
        speedup = min(main.get_speedup(chosen), main.max_rate_factor)
        cores = round_up("cpu_cores", used_cores * speedup / policy.cpu_headroom)
    else:
        bounds = (chosen.with_value("cpu_cores", limit) for limit in (CHART_CPU_LIMIT_CORES, policy.max_cpu_cores))
        cores = search_settings(runs, next(bounds), next(bounds), policy).cpu_cores
    return cores if cores > CHART_CPU_LIMIT_CORES else None


def _apply(
    step: Advice, chosen: Sizing, basis: Diagnosis, loads: Sequence[Load], policy: Policy, why_kept: str
) -> Advice:
    """Return the advice with the chosen values, and a reason for each."""
    current, case = Sizing.before(step), basis.case
    concurrency = step.concurrency
    if chosen.concurrency > current.concurrency and loads:
        main = loads[0].controller
        seconds = main.queue_wait_seconds_mean.value
        waited = "wait" if seconds is None else f"wait {format_value(seconds, 'seconds')} on average"
        is_step = policy.cautious and chosen.concurrency == concurrency.value
        reason = concurrency.reason if is_step else f"{format_kind(main.controller)}s {waited}"
        concurrency = raise_setting(concurrency.current, chosen.concurrency, reason)
    elif concurrency.direction is not Direction.LOWER:
        concurrency = keep_setting(concurrency.current, why_kept)
    workers = f"{chosen.concurrency:g} reconcile worker{'' if chosen.concurrency == 1 else 's'}"
    qps, cpu = (
        knob if not knob.moves else keep_setting(knob.current, f"a higher value would gain little with {workers}")
        for knob in (step.qps, step.cpu_cores)
    )
    if chosen.qps > current.qps:
        waits = "requests wait" if causes.limiter_bound(case) else f"{workers} would wait"
        qps = raise_setting(step.qps.current, chosen.qps, f"{waits} in the client limiter at {current.qps:g}")
    if chosen.cpu_cores > current.cpu_cores:
        needs = f"{workers} need{'s' if chosen.concurrency == 1 else ''} more CPU than the limit allows"
        throttled = f"{step.cpu_cores.reason}; sized for {workers}"
        cpu = raise_setting(step.cpu_cores.current, chosen.cpu_cores, throttled if causes.cpu_bound(case) else needs)
    return replace(
        step,
        concurrency=concurrency,
        qps=qps,
        burst=_advise_burst(step, qps, basis, policy),
        cpu_cores=cpu,
        memory_bytes=memory_advice(basis, policy, has_more_workers=chosen.concurrency > current.concurrency),
    )


def _advise_burst(step: Advice, qps: KnobAdvice, basis: Diagnosis, policy: Policy) -> KnobAdvice:
    if qps.value == step.qps.value:
        return step.burst
    return burst_advice(basis, qps, policy) if qps.moves else keep_setting(step.burst.current, "follows QPS")


def _explain(
    advice: Advice, predictions: Sequence[Prediction], loads: Sequence[Load], runs: "SimulatedLoad | None"
) -> Advice:
    """Return the advice with what each setting contributes to its goal."""
    goal = next((prediction for prediction in predictions if prediction.quantity == advice.goal), None)
    if goal is None or not loads:
        return advice
    chosen = Sizing.after(advice)

    def get_seconds(sizing: Sizing) -> float:
        if runs is not None:
            return goal.then + runs.get_loss_seconds(sizing, chosen)
        return goal.then * loads[0].get_speedup(chosen) / loads[0].get_speedup(sizing)

    return replace(advice, contributions=tuple(list_contributions(Sizing.before(advice), chosen, get_seconds)))


def _keep_cheap_workers(advice: Advice, basis: Diagnosis, policy: Policy) -> Advice:
    """Do not lower a moderate number of idle workers: the next burst needs them."""
    knob = advice.concurrency
    is_idle = knob.direction is Direction.LOWER and basis.primary.severity is Severity.INFO
    if policy.cautious or not is_idle or (knob.current or 0.0) > policy.max_workers:
        return advice
    return replace(
        advice, concurrency=keep_setting(knob.current, "idle reconcile workers cost nothing, and a burst needs them")
    )


def _is_at_server_capacity(basis: Diagnosis, operator: Operator, policy: Policy) -> bool:
    """Whether a healthy API server is slow because the operator fully loads it."""
    is_limit = basis.primary.severity is not Severity.INFO and rule_for(basis.primary.code).is_about_capacity
    is_healthy = not causes.requests_refused(basis.case, policy.refused_ratio) and not causes.calls_never_end(
        basis.case
    )
    # A server that so few writes slow down has a problem of its own.
    is_loaded = basis.case.signals.client.write_requests_per_second.at_least(_MIN_FULL_WRITES_PER_SECOND)
    if not (is_limit and is_healthy and is_loaded) or causes.limiter_bound(basis.case):
        return False
    points = islice(operator.list_points(basis.case.episode.window), 1)
    return causes.is_congested(basis.case) or any(point.measured.queueing_seconds for point in points)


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
    from advisor.simulator.fitting.calibration_result import UNKNOWN_REQUEST_SECONDS, describe_assumed_capacity

    if not simulated.can_forecast:
        return replace(advice, actions=(*advice.actions, UNKNOWN_REQUEST_SECONDS)), ()
    made = simulated.forecast(Sizing.after(advice))
    notes = (describe_assumed_capacity(simulated.calibration.world),) if made.assumes_capacity else ()
    advice = replace(advice, goal=simulated.goal, actions=(*advice.actions, *notes))
    return advice, tuple(_start_from_figures(prediction, basis) for prediction in simulated.list_predictions(made))


def _start_from_figures(prediction: Prediction, basis: Diagnosis) -> Prediction:
    """Use the report's measured wait as a prediction's present value.

    The simulated load includes quiet time, so its own mean is lower than the one that the report shows.
    """
    signals = basis.case.signals
    waits = {"limiter_wait_seconds_mean": signals.client.limiter_wait_seconds_mean.value}
    if (controller := signals.controller(prediction.controller)) is not None:
        waits["queue_wait_seconds_mean"] = controller.queue_wait_seconds_mean.value
    return replace(prediction, now=waits.get(prediction.quantity) or prediction.now)
