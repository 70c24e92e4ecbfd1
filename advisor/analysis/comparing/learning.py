"""Corrects a report's advice and forecast by what earlier changes of the same operator did."""

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from msgspec.structs import replace

from advisor.analysis.comparing.rollback import Installation, list_numbers, make_advice, move_setting, rank_value
from advisor.model.advice import KnobAdvice, Prediction
from advisor.model.formatting import format_change, format_instant
from advisor.model.inputs.change import ChangedSetting, format_changed
from advisor.model.report import Report
from advisor.model.results.comparison import ChangePrediction, Comparison, Outcome, PredictionResult
from advisor.model.signal import Unit

_MAX_SAMPLES: Final = 5
"""With so many, the last change weighs a sixth: about the simulator's own error on real runs, which is 15 %."""
_MAX_ERROR_FACTOR: Final = 4.0
"""Limit of one sample's error; larger ones usually come from a different load, not from the model."""
_NOISE_SECONDS: Final = 0.1
"""Added to both times of a ratio, so that waits near zero give no large errors; people do not notice less."""


class MeasuredChange(NamedTuple):
    """An earlier change with its Unix time, prediction and effect."""

    time: float
    settings: Sequence[ChangedSetting]
    predicted: ChangePrediction | None
    comparison: Comparison


def apply_measured_changes(report: Report, changes: Sequence[MeasuredChange], installation: Installation) -> Report:
    """Drop advice that did worse before, and calibrate the forecast; `changes` are ordered newest first."""
    for change in _list_worse(changes):
        report = _avoid(report, change, installation)
    factors = {prediction.quantity: _get_factor(prediction, changes) for prediction in report.predictions}
    factors = {quantity: factor for quantity, factor in factors.items() if factor != 1.0}
    predictions = tuple(_scale(prediction, factors.get(prediction.quantity)) for prediction in report.predictions)
    return replace(report, predictions=predictions, calibration=factors)


def _list_worse(changes: Sequence[MeasuredChange]) -> Iterator[MeasuredChange]:
    """Yield the changes that did worse, except those that were repeated later and did better."""
    for place, change in enumerate(changes):
        if change.comparison.outcome is not Outcome.WORSE:
            continue
        later_gains = (later for later in changes[:place] if later.comparison.outcome is Outcome.BETTER)
        if not any(_repeats(_get_new_values(later), change) for later in later_gains):
            yield change


def _get_new_values(change: MeasuredChange) -> dict[str, float]:
    return {name: after for name, _, after in list_numbers(change.settings)}


def _repeats(values: Mapping[str, float | None], change: MeasuredChange) -> bool:
    """Whether `values` repeat a change in each of its settings. No values repeat a change of the release."""
    numbers = list(list_numbers(change.settings))
    if not numbers or len(numbers) < len(change.settings):
        return False
    return all(_goes_halfway(values.get(name), before, after) for name, before, after in numbers)


def _goes_halfway(value: float | None, before: float, after: float) -> bool:
    """Whether a value lies nearer to the new value of a change than to the old one, or beyond it."""
    if value is None:
        return False
    old, new, wanted = rank_value(before), rank_value(after), rank_value(value)
    # Settings act by their ratios, so 16 lies halfway between 8 and 32. With a limiter that is off, no value does.
    halfway = new if math.inf in (old, new) else math.sqrt(old * new)
    return wanted >= halfway if new > old else wanted <= halfway


def _avoid(report: Report, change: MeasuredChange, installation: Installation) -> Report:
    """Hold the advice at the values before a change, if it would repeat that change."""
    knobs: dict[str, KnobAdvice] = dict(report.advice.knobs())
    before = {name: value for name, value, _ in list_numbers(change.settings)}
    values = {name: knob.value for name, knob in knobs.items()}
    is_advised = any(knobs[name].moves for name in before)
    if not is_advised or not _repeats(values, change):
        return report
    reason = f"{format_changed(change.settings)} did worse here on {format_instant(change.time)[:10]}"
    knobs.update((name, move_setting(knobs[name].current, value, reason)) for name, value in before.items())
    advice = make_advice(report, knobs, installation)
    actions = (*report.advice.actions, f"the advice is limited, because {reason}")
    return replace(report, advice=replace(advice, actions=actions), predictions=())


def _get_factor(prediction: Prediction, changes: Iterable[MeasuredChange]) -> float:
    """Return the geometric mean of measured / predicted time. One extra sample of 1 damps single errors."""
    errors = [error for change in changes if (error := _get_log_error(prediction, change)) is not None][:_MAX_SAMPLES]
    return round(math.exp(sum(errors) / (len(errors) + 1)), 2)


def _get_log_error(prediction: Prediction, change: MeasuredChange) -> float | None:
    """Return log(measured / predicted) of a change, before calibration; None if it has no such prediction."""
    predicted, quantity = change.predicted, prediction.quantity
    if predicted is None or prediction.unit != Unit.SECONDS:
        return None
    is_alike = any((old.quantity, old.simulated) == (quantity, prediction.simulated) for old in predicted.predictions)
    check = next((check for check in change.comparison.predictions if check.quantity == quantity), None)
    if not is_alike or check is None or check.measured is None or check.result is PredictionResult.NOT_CHECKED:
        return None
    raw_seconds = check.then / predicted.calibration.get(quantity, 1.0)
    ratio = (check.measured + _NOISE_SECONDS) / (raw_seconds + _NOISE_SECONDS)
    return math.log(min(_MAX_ERROR_FACTOR, max(1.0 / _MAX_ERROR_FACTOR, ratio)))


def _scale(prediction: Prediction, factor: float | None) -> Prediction:
    """Multiply a prediction by a factor. A calculated range keeps its upper end, which means "no gain"."""
    if factor is None:
        return prediction
    high = prediction.high * factor if prediction.simulated else prediction.high
    then, low = (min(high, value * factor) for value in (prediction.then, prediction.low))
    method = f"{prediction.method}; corrected by measured changes of this operator ({format_change(factor)})"
    return replace(prediction, then=then, low=low, high=high, method=method)
