"""Gives chosen values their reasons, predictions and patches."""

import enum
import math
from collections.abc import Mapping, Sequence
from typing import Final

import msgspec
from msgspec.structs import replace

from advisor.advice.changes import (
    Ceiling,
    find_ceilings,
    find_factors,
    scale_prediction,
)
from advisor.advice.inputs import AdviceInputs
from advisor.advice.load_model import DELAY, QUEUE_WAIT, Effects, LoadModel
from advisor.advice.loads.load import Load
from advisor.advice.loads.rulings import Effect
from advisor.advice.patches import Target, add_patches
from advisor.advice.results.arithmetic import explain_step_back, explain_value
from advisor.advice.results.backlog_wording import advise_timing, explain_needed_workers, explain_staying
from advisor.advice.results.curve import make_curve
from advisor.advice.results.explanation import (
    API_SERVER_IS_LIMIT,
    describe_full_server,
    describe_next_limit,
    describe_risk,
    list_contributions,
    make_knob,
)
from advisor.advice.results.resources import advise_burst, advise_memory, advise_memory_after_kill
from advisor.advice.results.upgrade import upgrade_for_qps
from advisor.advice.search import SETTINGS, Sizing
from advisor.advice.values import (
    list_moves,
    lowers_workers,
)
from advisor.model.advice import (
    Advice,
    DelayCurve,
    DelayForecast,
    Direction,
    KnobAdvice,
    Prediction,
    keep_setting,
)

_HAS_SERVED: Final = "such a load has been in time with this value"


class SizingMethod(enum.StrEnum):
    """How values were chosen; `choosing.py` explains each."""

    CAPACITY = "capacity"
    MEASURED = "measured"
    FIRST_STEP = "first-step"
    WAIT = "wait"
    SEARCH = "search"
    TRY = "try"


class Choice(msgspec.Struct, frozen=True, kw_only=True):
    """The values for the kept loads, and their forecast. It is stored as JSON, so new fields need a default."""

    basis: str = ""  # a digest of all that it follows from
    advice: Advice
    predictions: tuple[Prediction, ...]  # for the load that leads the reasons; empty if nothing changes
    delays: dict[str, DelayForecast]  # by the name of the load
    headroom: float | None  # the factor by which the loads can grow until one misses the objective
    calibration: dict[str, float] = {}
    curve: DelayCurve | None = None
    subject: str = ""  # as in `Load`
    has_reasons: bool = False  # whether a load says why the settings stay; otherwise the findings do
    method: SizingMethod = SizingMethod.SEARCH


def make_choice(
    models: Sequence[LoadModel],
    sized: Sequence[LoadModel],
    chosen: Sizing,
    ceilings: Mapping[str, Ceiling],
    inputs: AdviceInputs,
    method: SizingMethod,
) -> Choice:
    """Explain and predict the chosen settings; ``sized`` are the loads that they were chosen for."""
    current, episode = inputs.current, LoadModel(inputs.findings.episode, inputs)
    short = (model for model in (*sized, *models) if model.load.can_size or model.was_late)
    late = (model for model in (*sized, *models) if model.is_late_now and (model in sized or inputs.capacity))
    tried = (model for model in sized if method is SizingMethod.TRY and model.deserves_try)
    leading = next(iter((*tried, *late, *short, *sized, *models)), episode)
    has_forecast = leading in sized and not leading.is_unfinished
    if inputs.backlog is not None and method is SizingMethod.FIRST_STEP and not has_forecast:
        leading = LoadModel(inputs.backlog.load, inputs)
    advice = _make_knobs(leading.load, chosen, ceilings, inputs)
    if method is SizingMethod.MEASURED:
        moved = ((name, knob) for name, knob in advice.knobs() if name in SETTINGS and knob.moves and knob.current)
        advice = replace(advice, **{name: replace(knob, reason=_HAS_SERVED) for name, knob in moved})
    chosen = Sizing.after(advice)
    effects = {model: model.predict(current, chosen) for model in models}
    predictions, notes, forecast = effects.get(leading, Effects((), (), None))
    is_raised = chosen != current and not lowers_workers(advice)
    if not is_raised:
        predictions, notes = (), ()
    factors = find_factors(predictions, inputs.changes)
    predictions = tuple(scale_prediction(made, factors.get(made.quantity)) for made in predictions)
    forecasts = {model: made.forecast for model, made in effects.items() if made.forecast is not None}
    if forecast is not None and DELAY in factors:
        delay = next(made for made in predictions if made.quantity == DELAY)
        forecast = forecasts[leading] = replace(
            forecast, seconds=delay.then, low_seconds=delay.low, high_seconds=delay.high
        )
    advice = replace(_explain(advice, predictions, leading, inputs.target), actions=notes)
    advice = upgrade_for_qps(_explain_values(advice, predictions, leading, inputs), inputs.target)
    is_for_backlog = method is SizingMethod.FIRST_STEP or leading.measured != current
    if inputs.backlog is not None and is_for_backlog and advice.concurrency.direction is Direction.RAISE:
        advice = replace(advice, arithmetic=explain_needed_workers(inputs.backlog, chosen, inputs))
    # The usual work never uses many workers, which makes no forecast for a burst less sure.
    is_unproven = any(made.condition for model, made in forecasts.items() if model.is_burst or not model.is_served_now)
    headrooms = [made.headroom for made in forecasts.values() if made.headroom]
    return Choice(
        advice=replace(advice, risk=describe_risk(advice, leading.load, predictions)),
        predictions=predictions,
        delays={model.kept.name: made for model, made in forecasts.items() if model.kept is not None},
        headroom=None if is_unproven else min(headrooms, default=None),
        calibration=factors,
        curve=None if forecast is None else make_curve(leading, forecast, chosen, advice, inputs),
        subject=leading.load.subject,
        has_reasons=leading is not episode and (leading in sized or leading.load.can_size),
        method=method,
    )


def make_advice(choice: Choice, inputs: AdviceInputs) -> Advice:
    """Join the choice for the loads with what each analysis sees anew: memory, actions, and a load in progress."""
    findings, advice, subject = inputs.findings, choice.advice, choice.subject
    episode = findings.episode
    if not list_moves(advice):
        if not (choice.has_reasons and (episode.can_size or episode.queued_seconds)):
            advice = _make_knobs(episode, inputs.current, _list_unfounded(inputs), inputs)
            advice, subject = replace(advice, next_limit=choice.advice.next_limit), episode.subject
        advice = replace(advice, concurrency=_lower_workers(advice.concurrency, inputs))
        if inputs.backlog is not None and (reason := explain_staying(inputs.backlog)):
            advice = replace(advice, concurrency=keep_setting(advice.concurrency.current, reason))
    advice = replace(advice, timing=advise_timing(Sizing.after(advice), inputs))
    # A new Pod shows no settings while it waits for the lease.
    unseen = {name: replace(knob, current=None) for name, knob in advice.knobs() if name not in inputs.present}
    advice = replace(advice, **unseen)
    memory = _advise_memory(advice, inputs)
    advice = replace(advice, memory_bytes=memory, actions=(*findings.actions, *advice.actions))
    if advice.risk is not None and memory.moves and memory.current is not None:
        advice = replace(
            advice, risk=replace(advice.risk, rollback=advice.risk.rollback | {"memory_bytes": memory.current})
        )
    if episode.is_at_server_capacity and not advice.changes_settings:
        limit = API_SERVER_IS_LIMIT if inputs.capacity is None else describe_full_server(inputs.capacity)
        advice = replace(advice, is_settled=True, next_limit=limit)
    return add_patches(advice, inputs.target, subject)


def _list_unfounded(inputs: AdviceInputs) -> dict[str, Ceiling]:
    """Return the settings that the findings call for, although their waits are no load: those after an outage, say."""
    episode = inputs.findings.episode
    if not episode.can_size:
        return {}
    names = (name for name in SETTINGS if episode.rulings.get(name).may_help)
    return {name: Ceiling(inputs.current.get(name), "no load calls for another value") for name in names}


def _make_knobs(load: Load, chosen: Sizing, ceilings: Mapping[str, Ceiling], inputs: AdviceInputs) -> Advice:
    """Return the advice on the sized settings, with the reasons of one load."""
    knobs, measured = {}, Sizing.from_settings(load.settings)
    for name in SETTINGS:
        now, ruling = inputs.current.get(name), load.rulings.get(name)
        knobs[name] = knob = make_knob(name, ruling, load, chosen, inputs.target)
        was_raised = ruling.effect is Effect.NEEDED and measured.get(name) < now
        if name in ceilings and chosen.get(name) < now < math.inf:
            knobs[name] = replace(knob, direction=Direction.LOWER, reason=ceilings[name].reason)
        elif not knob.moves and name in ceilings:
            knobs[name] = keep_setting(knob.current, ceilings[name].reason)
        elif not knob.moves and was_raised and knob.current:
            knobs[name] = keep_setting(knob.current, f"it has been raised from {measured.get(name):g} since that load")
    fanout_pods = max((known.model.largest_fanout_pods for known in inputs.loads), default=0.0)
    cpu = knobs["cpu_cores"]
    return Advice(
        concurrency=knobs["concurrency"],
        qps=knobs["qps"],
        burst=advise_burst(inputs.present.get("burst"), knobs["qps"], fanout_pods, inputs.policy),
        cpu_cores=cpu,
        memory_bytes=keep_setting(None, ""),
        min_cpu_cores=cpu.value if cpu.moves and cpu.current is None else None,
    )


def _advise_memory(advice: Advice, inputs: AdviceInputs) -> KnobAdvice:
    episode, limit, target = inputs.findings.episode, inputs.present.get("memory_bytes"), inputs.target
    if inputs.findings.is_killed_for_memory:
        killed_at = episode.settings.memory_limit_bytes.value
        if limit and killed_at and limit > killed_at:
            return keep_setting(limit, "it has been raised since")
        return advise_memory_after_kill(limit, inputs.policy, is_kuberay=target.profile.is_kuberay)
    if not (ruling := episode.rulings.memory_bytes).may_help:
        return make_knob("memory_bytes", ruling, episode, inputs.current, target)
    has_more_workers = advice.concurrency.moves and advice.concurrency.direction is Direction.RAISE
    return advise_memory(limit, [episode], inputs.policy, has_more_workers=has_more_workers)


def _lower_workers(advice: KnobAdvice, inputs: AdviceInputs) -> KnobAdvice:
    """Return the advice of fewer workers where they did harm, or where no load uses a very large number."""
    current, policy = advice.current or math.inf, inputs.policy
    rulings = [load.rulings.concurrency for load in (inputs.findings.episode, *(kept.model for kept in inputs.loads))]
    for ruling in sorted(rulings, key=lambda ruling: ruling.lower_value or 0.0, reverse=True):
        if (value := ruling.lower_value) is None or value >= current:
            continue
        if ruling.effect is not Effect.HARMFUL:
            if any(other.lower_value is None for other in rulings):
                continue
            if current <= policy.max_workers and not policy.cautious:
                return keep_setting(advice.current, "idle reconcile workers cost nothing, and a burst needs them")
        if worse := find_ceilings(inputs.present, {"concurrency": value}, inputs.changes):
            return keep_setting(advice.current, worse["concurrency"].reason)
        return KnobAdvice(direction=Direction.LOWER, current=advice.current, value=value, reason=ruling.reason)
    return advice


def _explain_values(
    advice: Advice, predictions: Sequence[Prediction], leading: LoadModel, inputs: AdviceInputs
) -> Advice:
    """Return the advice with the calculation behind its values, and with a learnt capacity that bounds them."""
    capacity, chosen = inputs.capacity, Sizing.after(advice)
    if capacity is not None and 2.0 * chosen.concurrency > capacity.workers and not leading.only_polls:
        advice = replace(advice, next_limit=describe_full_server(capacity))
    if capacity is not None and lowers_workers(advice):
        return replace(advice, arithmetic=explain_step_back(capacity))
    delay = next((made for made in predictions if made.quantity == DELAY), None)
    return replace(advice, arithmetic=explain_value(leading, inputs.current, chosen, delay))


def _explain(advice: Advice, predictions: Sequence[Prediction], leading: LoadModel, target: Target) -> Advice:
    """Return the advice with its goal, what each setting contributes to that, and what limits the operator next."""
    current, chosen, queue = Sizing.from_settings(target.settings), Sizing.after(advice), leading.main_queue
    by_quantity = {prediction.quantity: prediction for prediction in predictions}
    if (goal := by_quantity.get(DELAY) or by_quantity.get(QUEUE_WAIT)) is not None:

        def get_seconds(sizing: Sizing) -> float:
            if leading.simulated is not None or goal.quantity == DELAY:
                return goal.then + leading.get_delay_seconds(sizing) - leading.get_delay_seconds(chosen)
            speedups = (leading.calculated.get_speedup(leading.queues[0], values) for values in (chosen, sizing))
            return goal.then * next(speedups) / next(speedups)

        advice = replace(advice, goal=goal.quantity, contributions=list_contributions(current, chosen, get_seconds))
    is_open = any(knob.should_change and knob.value is None for _, knob in advice.knobs())
    if leading.is_late_now:
        queue = queue or next(iter(leading.queues), None)
    has_values = not is_open and chosen.concurrency < math.inf
    needs_more = leading.is_late_now or (queue is not None and queue.is_short)
    if queue is None or not (needs_more and has_values):
        return advice
    if not (advice.changes_settings or leading.load.rulings.concurrency.may_help):
        return advice
    writes_per_second = None if leading.simulated is None else leading.simulated.get_capacity_if_reached(chosen)
    return replace(
        advice,
        next_limit=describe_next_limit(queue, leading.load, chosen, target, writes_per_second),
        is_settled=not advice.changes_settings and current == leading.measured,
    )
