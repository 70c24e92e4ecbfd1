"""The predicted delay of a load along the setting that limits it."""

import math
from typing import Final

from msgspec.structs import replace

from advisor.advice.inputs import AdviceInputs
from advisor.advice.load_model import LoadModel
from advisor.advice.loads.rulings import Effect
from advisor.advice.search import SETTINGS, Sizing, list_values, round_up
from advisor.model.advice import (
    Advice,
    CurvePoint,
    DelayCurve,
    DelayForecast,
    HardLoad,
    MeasuredDelay,
)

_LOWER_VALUES: Final = 2
"""Values below the recommended one that get a point. The search has mostly run them already."""


def make_curve(
    model: LoadModel, forecast: DelayForecast, chosen: Sizing, advice: Advice, inputs: AdviceInputs
) -> DelayCurve | None:
    """Return the curve of a kept load through its forecast; None if its model does not depend on the settings."""
    current = inputs.current
    changed = [name for name in SETTINGS if chosen.get(name) != current.get(name) != math.inf]
    short = [name for name in SETTINGS if model.load.rulings.get(name).effect is Effect.NEEDED]
    name = next(iter((*(part.setting for part in advice.contributions), *changed, *short)), "concurrency")
    has_model = bool(model.simulated or model.main_queue)
    if model.kept is None or current.get(name) == math.inf or not (has_model or model.kept.load.capacity):
        return None
    now, then = current.get(name), chosen.get(name)
    lowest = min(now, then, model.measured.get(name))
    values = {lowest, now, then, *list_values(name, lowest, then)[-1 - _LOWER_VALUES :]}
    if len(values) <= _LOWER_VALUES and inputs.capacity is None:
        values.add(round_up(name, 2.0 * max(values)))
    return DelayCurve(
        setting=name,
        load=inputs.loads.index(model.kept),
        current=now,
        recommended=then,
        others={other: chosen.get(other) for other in SETTINGS if other != name and chosen.get(other) < math.inf},
        points=tuple(_make_point(model, forecast, chosen, name, value) for value in sorted(values)),
        allowed_seconds=model.allowed_seconds,
        is_simulated=forecast.is_simulated,
    )


def _make_point(model: LoadModel, forecast: DelayForecast, chosen: Sizing, name: str, value: float) -> CurvePoint:
    """Move the forecast by the difference between two runs, since an interval of its own would take many."""
    sizing = chosen.with_value(name, value)
    own_seconds, chosen_seconds = model.get_delay_seconds(sizing), model.get_delay_seconds(chosen)
    added_seconds = max(0.0, own_seconds - chosen_seconds)
    share = own_seconds / chosen_seconds if own_seconds < chosen_seconds else 1.0
    seconds = share * forecast.seconds + added_seconds
    low, high = seconds, max(seconds, forecast.high_seconds)
    if forecast.is_simulated:
        low = share * forecast.low_seconds + added_seconds
        high = share * forecast.high_seconds + added_seconds
    is_met = forecast.meets_objective if sizing == chosen else model.get_outcome(sizing).strain <= 1.0
    return CurvePoint(
        value=value,
        seconds=seconds,
        low_seconds=low,
        high_seconds=high,
        meets_objective=is_met,
        is_unproven=model.is_unproven(sizing),
    )


def add_measured(curve: DelayCurve, load: HardLoad) -> DelayCurve:
    """Return a curve with the delays that its load has had."""
    measured = tuple(
        MeasuredDelay(
            value=value, seconds=seen.delay_seconds, time=seen.since, is_late=seen.is_late, settings=seen.settings
        )
        for seen in load.trials
        if seen.delay_seconds is not None and (value := seen.settings.get(curve.setting, 0.0)) > 0.0
    )
    return replace(curve, measured=measured)
