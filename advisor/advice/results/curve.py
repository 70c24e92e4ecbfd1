"""Makes the curve for the chart that shows how the operator delay of one load depends on one setting.

The curve must pass through the published forecast, or the chart would contradict the text beside it. Only the
recommended value has such a forecast, since its interval takes many runs of the load's model. Each other value gets one
run, and the forecast is moved by the difference between that run and the run with the recommended value.

Suppose that 2 workers run now, that 16 are recommended with a forecast of 4 s, and that the curve gets points at 2, 4,
8 and 16. If the model gives 3 s with 16 workers and 10 s with 4, the point at 4 workers is 4 + (10 - 3) = 11 s. A value
with which the model is quicker scales the forecast instead, so that no point falls below zero: half of the model's 3 s
would give half of the forecast, 2 s.
"""

import math
from typing import Final

from msgspec.structs import replace

from advisor.advice.inputs import AdviceInputs
from advisor.advice.load_model import LoadModel
from advisor.advice.loads.rulings import Effect
from advisor.advice.results.explanation import list_changed_settings
from advisor.advice.search import list_values, round_up
from advisor.model.advice import (
    Advice,
    CurvePoint,
    DelayCurve,
    DelayForecast,
    HardLoad,
    MeasuredDelay,
)
from advisor.model.forecast_range import find_range
from advisor.model.setting_table import SIZING_SETTINGS, SettingName
from advisor.model.setting_values import Sizing

_MAX_LOWER_VALUES: Final = 2
"""How many of the search's values directly below the recommended one get a point. Values below both the current value
and the one with which the load was measured get none. The search has usually run the model with these values already,
so their points cost little."""
_MIN_POINTS: Final = 3
"""A curve with fewer points than this gets one more, unless the API server's capacity is known. That point is at the
first round value that is at least twice the curve's highest value."""


def make_curve(
    model: LoadModel, forecast: DelayForecast, chosen: Sizing, advice: Advice, inputs: AdviceInputs
) -> DelayCurve | None:
    """Return the predicted delay of a load for several values of one setting, with the others at their chosen values.

    The point at the chosen value is the `forecast`. There is no curve, and the result is None, in three cases:

    - The load is not one of the kept loads, but the present backlog, for example.
    - The setting has no limit now, or its current value is not known.
    - Nothing says how the delay depends on settings: the load was not simulated, no queue of it lacked workers, and it
      has not met the API server's capacity.
    """
    name = _select_setting(model, chosen, advice, inputs.present.sizing)
    has_model = bool(model.simulated or model.main_queue)
    if model.kept is None or not inputs.present.has_limit(name):
        return None
    if not has_model and model.kept.load.capacity is None:
        return None

    if chosen == inputs.present.sizing:
        forecast = _move_to_present_delay(forecast)
    other_names = [other for other in SIZING_SETTINGS if other != name]
    values = _list_charted_values(model, chosen, name, inputs)
    return DelayCurve(
        setting=name,
        load=inputs.loads.index(model.kept),
        current=inputs.present.get_limit(name),
        recommended=chosen.get(name),
        others={other: chosen.get(other) for other in other_names if chosen.get(other) < math.inf},
        points=tuple(_make_point(model, forecast, chosen, name, value) for value in values),
        allowed_seconds=model.allowed_seconds,
        is_simulated=forecast.is_simulated,
    )


def _move_to_present_delay(forecast: DelayForecast) -> DelayForecast:
    """Return a forecast for settings that stay, scaled to the delay that is published for them, often a measurement."""
    if not forecast.seconds:
        return forecast
    factor = forecast.now_seconds / forecast.seconds
    return replace(
        forecast,
        seconds=forecast.now_seconds,
        low_seconds=factor * forecast.low_seconds,
        high_seconds=factor * forecast.high_seconds,
    )


def _select_setting(model: LoadModel, chosen: Sizing, advice: Advice, current: Sizing) -> SettingName:
    """Return the name of the setting for the chart's horizontal axis.

    If settings change, it is the one that contributes most to the gain, or else the first that changes. If none change,
    it is the first that a finding shows to be too low for the load. Without such a finding it is "concurrency". "First"
    means in the order concurrency, QPS, CPU limit. A setting whose current value is unknown or no limit does not count
    as changing.
    """
    if advice.contributions:
        return SettingName(advice.contributions[0].setting)
    if changed_names := list_changed_settings(current, chosen):
        return changed_names[0]
    for name in SIZING_SETTINGS:
        if model.load.rulings.get(name).effect is Effect.NEEDED:
            return name
    return SettingName.CONCURRENCY


def _list_charted_values(model: LoadModel, chosen: Sizing, name: SettingName, inputs: AdviceInputs) -> list[float]:
    """Return the values of a setting that get a point on the curve, in rising order.

    They are the current value, the chosen value, the value with which the load was measured if that is lower than both,
    and the `_MAX_LOWER_VALUES` round values of the search directly below the chosen value, as far as these are above
    the lowest of the others. So a step from 32 down to 8 has no value in between.

    If these values are fewer than `_MIN_POINTS`, the first round value that is at least twice the highest is added,
    unless the API server's capacity is known. Only one value is added, even if there are then still too few.
    """
    current_value = inputs.present.get_limit(name)
    chosen_value = chosen.get(name)
    lowest_value = min(current_value, chosen_value, model.measured.get(name))
    values_up_to_chosen = list_values(name, lowest_value, chosen_value)
    values = {lowest_value, current_value, chosen_value, *values_up_to_chosen[-1 - _MAX_LOWER_VALUES :]}
    if len(values) < _MIN_POINTS and inputs.capacity is None:
        values.add(round_up(name, 2.0 * max(values)))
    return sorted(values)


def _make_point(
    model: LoadModel, forecast: DelayForecast, chosen: Sizing, name: SettingName, value: float
) -> CurvePoint:
    """Return the predicted delay with one setting at `value`, and all other settings as chosen.

    The point is the `forecast`, moved by what the model says about the two settings. If the model is 7 s slower with
    `value` than with the chosen value, 7 s are added to the forecast. If the model needs half the time, the forecast is
    halved. The interval of a simulated forecast is moved in the same way. The range of a forecast from formulas begins
    at the point, and ends at the forecast's upper end if that is higher. If a simulated forecast lies beyond the
    measured range, the points there have the range of `find_range`.
    """
    sizing = chosen.with_value(name, value)
    seconds_with_value = model.get_delay_seconds(sizing)
    seconds_with_chosen = model.get_delay_seconds(chosen)
    added_seconds = max(0.0, seconds_with_value - seconds_with_chosen)
    factor = seconds_with_value / seconds_with_chosen if seconds_with_value < seconds_with_chosen else 1.0

    seconds = factor * forecast.seconds + added_seconds
    if forecast.is_simulated and forecast.condition and model.is_unproven(sizing):
        low_seconds, high_seconds = find_range(forecast.now_seconds, seconds)
    elif forecast.is_simulated:
        low_seconds = factor * forecast.low_seconds + added_seconds
        high_seconds = factor * forecast.high_seconds + added_seconds
    else:
        low_seconds = seconds
        high_seconds = max(seconds, forecast.high_seconds)

    if sizing == chosen:
        meets_objective = forecast.meets_objective
    else:
        meets_objective = model.get_outcome(sizing).strain <= 1.0
    return CurvePoint(
        value=value,
        seconds=seconds,
        low_seconds=low_seconds,
        high_seconds=high_seconds,
        meets_objective=meets_objective,
        is_unproven=model.is_unproven(sizing),
    )


def add_measured(curve: DelayCurve, load: HardLoad) -> DelayCurve:
    """Return the curve with the delays that were measured for its load, which the chart shows beside the predictions.

    Each trial of the load (a time at which the load came and nothing disturbed it) gives one measured point. A trial is
    left out if its delay is unknown, or if the curve's setting was unknown or turned off at that time.
    """
    measured = []
    for trial in load.trials:
        value = trial.settings.get(curve.setting, 0.0)
        if trial.delay_seconds is not None and value > 0.0:
            point = MeasuredDelay(
                value=value,
                seconds=trial.delay_seconds,
                time=trial.since,
                is_late=trial.is_late,
                settings=trial.settings,
            )
            measured.append(point)
    return replace(curve, measured=tuple(measured))
