"""What earlier changes of an operator's settings mean for the advice and its forecast.

A rollout is the only experiment that the advisor gets. One that did worse sets a ceiling, so that the same advice is
not given again, until a later rollout of these values does better. The errors of earlier forecasts scale the next one,
damped so that a single noisy run changes little.
"""

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from msgspec.structs import replace

from advisor.advice.patches import Target, add_patches
from advisor.advice.values import (
    keep_settings,
    list_numbers,
    rank_value,
)
from advisor.model.advice import (
    Advice,
    Direction,
    KnobAdvice,
    Patch,
    Prediction,
)
from advisor.model.formatting import format_change, format_instant
from advisor.model.inputs.change import RELEASE, ChangedSetting, format_changed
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


class HarmfulChange(NamedTuple):
    """The last change, if it did harm; ``is_blamed`` means that the ongoing problem began with it."""

    time: float
    settings: Sequence[ChangedSetting]
    is_blamed: bool

    def list_lowered(self) -> set[str]:
        """Return the settings that it lowered; none if it can also have done harm by a release or a higher value."""
        lowered = {name for name, old, new in list_numbers(self.settings) if rank_value(new) < rank_value(old)}
        others = {changed.setting for changed in self.settings} - lowered
        return lowered if others <= {"cpu_cores", "memory_bytes"} else set()


class Ceiling(NamedTuple):
    """The highest value to advise for a setting, and the reason."""

    value: float
    reason: str


def find_ceilings(
    present: Mapping[str, float], wanted: Mapping[str, float], changes: Sequence[MeasuredChange]
) -> dict[str, Ceiling]:
    """Return the values before each change that did worse, and that the wanted values would repeat."""
    ceilings: dict[str, Ceiling] = {}
    for change in _list_worse(changes):
        before = get_old_values(change.settings)
        if before.keys() & wanted.keys() and _repeats({**present, **wanted}, change):
            reason = f"{format_changed(change.settings)} did worse here on {format_instant(change.time)[:10]}"
            ceilings |= {name: Ceiling(rank_value(value), reason) for name, value in before.items()}
    return ceilings


def get_old_values(settings: Iterable[ChangedSetting]) -> dict[str, float]:
    """Return the values before a change."""
    return {name: before for name, before, _ in list_numbers(settings)}


def get_new_values(settings: Iterable[ChangedSetting]) -> dict[str, float]:
    """Return the values after a change."""
    return {name: after for name, _, after in list_numbers(settings)}


def advise_going_back(
    present: Mapping[str, float], settings: Sequence[ChangedSetting], target: Target, subject: str
) -> Advice:
    """Return the advice that undoes a change and keeps everything else; ``subject`` is as in `add_patches`."""
    knobs = {}
    for name, before, after in list_numbers(settings):
        direction = Direction.LOWER if rank_value(before) < rank_value(after) else Direction.RAISE
        knobs[name] = KnobAdvice(direction=direction, current=after, value=before, reason="its value before the change")
    advice = replace(keep_settings(present, "undo the change first, and see what remains"), **knobs)
    advice = add_patches(advice, target, subject)
    for release in (changed.before for changed in settings if changed.setting == RELEASE):
        # Another image alone is not enough: roles and arguments differ between releases.
        text = f"install release {release} again, with its own chart or manifests\n"
        patch = Patch(
            kind="words", title="with `helm rollback`, or by reverting the commit", text=text, is_preferred=True
        )
        advice = replace(advice, patches=(patch, *advice.patches))
    return advice


def find_factors(predictions: Iterable[Prediction], changes: Sequence[MeasuredChange]) -> dict[str, float]:
    """Return by quantity the factor by which measured changes correct the predictions, where they do."""
    factors = {prediction.quantity: _get_factor(prediction, changes) for prediction in predictions}
    return {quantity: factor for quantity, factor in factors.items() if factor != 1.0}


def _list_worse(changes: Sequence[MeasuredChange]) -> Iterator[MeasuredChange]:
    """Yield the changes that did worse, except those that were repeated later and did better."""
    for place, change in enumerate(changes):
        if change.comparison.outcome is not Outcome.WORSE:
            continue
        later_gains = (later for later in changes[:place] if later.comparison.outcome is Outcome.BETTER)
        if not any(_repeats(get_new_values(later.settings), change) for later in later_gains):
            yield change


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
    checked = (check for check in change.comparison.predictions if check.result is not PredictionResult.NOT_CHECKED)
    check = next((check for check in checked if check.quantity == quantity), None)
    if not is_alike or check is None or check.measured is None:
        return None
    raw_seconds = check.then / predicted.calibration.get(quantity, 1.0)
    ratio = (check.measured + _NOISE_SECONDS) / (raw_seconds + _NOISE_SECONDS)
    return math.log(min(_MAX_ERROR_FACTOR, max(1.0 / _MAX_ERROR_FACTOR, ratio)))


def scale_prediction(prediction: Prediction, factor: float | None) -> Prediction:
    """Multiply a prediction by a factor. A calculated range keeps its upper end, which means "no gain"."""
    if factor is None:
        return prediction
    high = prediction.high * factor if prediction.simulated else prediction.high
    then, low = (min(high, value * factor) for value in (prediction.then, prediction.low))
    method = f"{prediction.method}; corrected by measured changes of this operator ({format_change(factor)})"
    return replace(prediction, then=then, low=low, high=high, method=method)
