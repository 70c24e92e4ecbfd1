"""What earlier changes of an operator's settings mean for the next recommendation and its predictions.

The advisor changes nothing itself, so a user's rollout is the only experiment that it gets. It learns two things there.

A change that made things worse sets a *ceiling*, so that the same values are not recommended again. Suppose that going
from 8 to 32 workers did worse. If 16 workers or more are wanted later, the concurrency is held at 8. (Settings act by
their ratios, so 16 is halfway between 8 and 32.) The ceiling ends when a later rollout of such values does better, or
when the change is forgotten (`ChangeRules.memory_seconds`). A change that also installed another release sets no
ceiling. `Limits.for_values` and `AdviceInputs.valid_changes` have the details.

The errors of earlier predictions correct the next one. Suppose that a delay turned out three times as long as
predicted. One noisy run should not count in full, so the correction is the geometric mean of the errors and of one
extra error of 1. The next predicted delay is thus multiplied by the square root of 3 x 1, which is about 1.7. Only
times are corrected, only the newest `_MAX_CORRECTING_CHANGES` errors count, and each error counts as at most
`_MAX_ERROR_FACTOR` (`_calculate_factor`).
"""

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from msgspec.structs import replace

from advisor.advice.patches import Target, add_patches
from advisor.advice.values import keep_settings
from advisor.model.advice import Advice, Direction, KnobAdvice, Patch, Prediction
from advisor.model.formatting import format_change, format_instant
from advisor.model.inputs.change import RELEASE, ChangedSetting, format_changed, get_new_values, get_old_values
from advisor.model.results.comparison import (
    ChangePrediction,
    Comparison,
    Outcome,
    PredictionCheck,
    PredictionResult,
)
from advisor.model.setting_table import RESOURCE_LIMITS, SettingName
from advisor.model.setting_values import SettingValues
from advisor.model.signal import Unit

_MAX_CORRECTING_CHANGES: Final = 5
"""Only this many of the newest changes with a checked prediction correct the next prediction. They are counted for each
quantity, and among the changes that were predicted by the same method (simulator or formulas). The weight of one change
among so many is about the simulator's own error on real runs, which is 15%."""
_MAX_ERROR_FACTOR: Final = 4.0
"""One change counts as at most this many times slower or quicker than predicted. The bound applies after
`_NOISE_SECONDS` has been added to both times for noise. A larger error usually means that the load was different, not
that the model is wrong."""
_NOISE_SECONDS: Final = 0.1
"""This is added to the measured and to the predicted time before they are divided. Otherwise 40 ms instead of 10 ms
would count as an error of a factor of four, although people do not notice so small a difference."""


class MeasuredChange(NamedTuple):
    """An earlier change of the operator's settings, with what was predicted for it and what it did."""

    time: float  # Unix time
    settings: Sequence[ChangedSetting]
    predicted: ChangePrediction | None  # None if nothing was predicted for this change
    comparison: Comparison  # of the time before the change with the time after it


class HarmfulChange(NamedTuple):
    """The last change of the operator's settings, if it did harm."""

    time: float  # Unix time at which it took effect
    settings: Sequence[ChangedSetting]
    # True if the ongoing problem began with this change. False if the change was only measured to do worse than the
    # settings before it, and the latest comparison still shows a longer delay and a late load.
    is_blamed: bool

    def list_lowered(self) -> set[str]:
        """Return the names of the settings that the change lowered, if only these can have done the harm.

        The result is empty if the change also installed another release, or raised the concurrency, QPS or Burst, since
        that may have done the harm instead. A higher CPU or memory limit harms nothing. Turning the client limiter off
        counts as raising QPS, and turning it on as lowering QPS.

        >>> settings = [ChangedSetting("qps", 100.0, 20.0), ChangedSetting("cpu_cores", 0.5, 2.0)]
        >>> HarmfulChange(time=0.0, settings=settings, is_blamed=True).list_lowered()
        {'qps'}
        """
        lowered = set(get_old_values(self.settings).select_above(get_new_values(self.settings)))
        others = {changed.setting for changed in self.settings} - lowered
        return lowered if others <= set(RESOURCE_LIMITS) else set()


def list_repeated_changes(
    present: SettingValues, wanted: SettingValues, changes: Sequence[MeasuredChange]
) -> Iterator[MeasuredChange]:
    """Yield the earlier changes that did worse, and that the `wanted` values would repeat.

    The values repeat a change if they go at least halfway, by ratio, in every setting of that change. So if going from
    8 to 32 workers did worse, 16 workers repeat that, and 12 do not.

    `wanted` has only the settings that are to change; the others are taken from `present`. `changes` has the newest
    first. A change does not count if it also installed another release, or if a later one repeated it and did better.
    """
    values_after = present.with_values(wanted)
    for change in _list_worse_changes(changes):
        shares_a_setting = bool(get_old_values(change.settings).keys() & wanted.keys())
        if shares_a_setting and _is_repeated_by(change, values_after):
            yield change


def describe_worse_change(change: MeasuredChange) -> str:
    """Give a change as a reason, as in "concurrency 8 -> 32 did worse here on 2026-01-05"."""
    date = format_instant(change.time)[:10]
    return f"{format_changed(change.settings)} did worse here on {date}"


def advise_going_back(
    present: SettingValues,
    settings: Sequence[ChangedSetting],
    target: Target,
    subject: str,
    exceptions: Mapping[SettingName, KnobAdvice] | None = None,
) -> Advice:
    """Return the advice to undo a change, with its patches.

    Each of the changed `settings` goes back to its old value, and all other settings keep their `present` value. If the
    change installed another release, the first patch says in words to install the old release again. `subject` is the
    controller whose workers the patches set, for operators with a flag for each controller; "" means all controllers.
    The `exceptions` are settings that get another value than their old one.
    """
    old, new = get_old_values(settings), get_new_values(settings)
    raised = new.select_above(old)
    reason = "its value before the change"
    knobs = {}
    for name in old:
        direction = Direction.LOWER if name in raised else Direction.RAISE
        knobs[name] = KnobAdvice(direction=direction, current=new[name], value=old[name], reason=reason)
    knobs.update((exceptions or {}).items())
    advice = replace(keep_settings(present, "undo the change first, and see what remains"), **knobs)
    if not present.is_known(SettingName.CPU):
        advice = replace(advice, min_cpu_cores=advice.cpu_cores.value)
    advice = add_patches(advice, target, subject)

    old_releases = [changed.before for changed in settings if changed.setting == RELEASE]
    for release in old_releases:
        # A patch of the image alone would not be enough, because RBAC roles and arguments differ between releases.
        text = f"install release {release} again, with its own chart or manifests\n"
        patch = Patch(
            kind="words", title="with `helm rollback`, or by reverting the commit", text=text, is_preferred=True
        )
        advice = replace(advice, patches=(patch, *advice.patches))
    return advice


def find_factors(predictions: Iterable[Prediction], changes: Sequence[MeasuredChange]) -> dict[str, float]:
    """Return, by predicted quantity, the factor by which the errors of earlier predictions correct the new prediction.

    A factor above 1 means that earlier changes left longer waits than predicted. A quantity whose factor is 1 is left
    out, so the result is empty if no earlier prediction has been checked.
    """
    factors = {prediction.quantity: _calculate_factor(prediction, changes) for prediction in predictions}
    return {quantity: factor for quantity, factor in factors.items() if factor != 1.0}


def _list_worse_changes(changes: Sequence[MeasuredChange]) -> Iterator[MeasuredChange]:
    """Yield the changes that did worse, except those that a later change repeated with a better result.

    A later change repeats a change if it sets every setting of that change, each at least halfway to the same value
    (`_is_repeated_by`). A worse change that installed another release is always yielded. `changes` has the newest
    first, and so has the result.
    """
    for index, change in enumerate(changes):
        if change.comparison.outcome is not Outcome.WORSE:
            continue
        later_gains = (later for later in changes[:index] if later.comparison.outcome is Outcome.BETTER)
        was_refuted = any(_is_repeated_by(change, get_new_values(later.settings)) for later in later_gains)
        if not was_refuted:
            yield change


def _is_repeated_by(change: MeasuredChange, values: SettingValues) -> bool:
    """Whether `values` go at least halfway from the old to the new value in every setting of a change.

    The result is False if `values` lacks one of these settings. It is also False if the change installed another
    release, since the release may then have caused the change's result.
    """
    old, new = get_old_values(change.settings), get_new_values(change.settings)
    has_changed_release = len(old) < len(change.settings)
    if not old or has_changed_release or not all(map(values.is_known, old)):
        return False
    return all(_goes_halfway(values.get_limit(name), old.get_limit(name), new.get_limit(name)) for name in old)


def _goes_halfway(value: float, before: float, after: float) -> bool:
    """Whether a value goes at least halfway from a setting's value `before` a change to its value `after` the change.

    Settings act by their ratios, so halfway is the geometric mean:

    >>> [workers for workers in (12, 15, 16, 32, 64) if _goes_halfway(workers, before=8, after=32)]
    [16, 32, 64]

    A value beyond `after` also counts. If one side is infinite, only `after` or a value beyond it counts.
    """
    halfway = after if math.inf in (before, after) else math.sqrt(before * after)
    return value >= halfway if after > before else value <= halfway


def _calculate_factor(prediction: Prediction, changes: Iterable[MeasuredChange]) -> float:
    """Return the factor that corrects a prediction, to two decimals; 1 if no such prediction was checked before.

    The factor is the geometric mean of the ratios measured / predicted of the newest `_MAX_CORRECTING_CHANGES` changes
    that have one, and of one extra ratio of 1. The extra ratio damps the error of a single run: one ratio alone gives
    its square root. Each ratio is bounded by `_MAX_ERROR_FACTOR`. Only times have a ratio, and only if both predictions
    came from the simulator or both from formulas (`_calculate_log_error`).
    """
    log_errors = [_calculate_log_error(prediction, change) for change in changes]
    newest_errors = [error for error in log_errors if error is not None][:_MAX_CORRECTING_CHANGES]
    return round(math.exp(sum(newest_errors) / (len(newest_errors) + 1)), 2)


def _calculate_log_error(prediction: Prediction, change: MeasuredChange) -> float | None:
    """Return log(measured / predicted) of an earlier change, for the quantity that `prediction` is about.

    The predicted time is taken without the factor that corrected it then, and `_NOISE_SECONDS` is added to both times.
    The ratio is kept between 1 / `_MAX_ERROR_FACTOR` and `_MAX_ERROR_FACTOR`. The result is None if the quantity is not
    a time, if the change's prediction of it is missing or was never checked, or if one prediction was simulated and the
    other came from formulas.
    """
    predicted = change.predicted
    quantity = prediction.quantity
    if predicted is None or prediction.unit != Unit.SECONDS:
        return None
    has_same_method = any(
        earlier.quantity == quantity and earlier.simulated == prediction.simulated for earlier in predicted.predictions
    )
    check = _find_check(change.comparison, quantity)
    if not has_same_method or check is None or check.measured is None:
        return None
    # The published prediction was itself corrected by a factor. The error must be that of the uncorrected model, since
    # the new factor is applied to an uncorrected prediction too.
    uncorrected_seconds = check.then / predicted.calibration.get(quantity, 1.0)
    ratio = (check.measured + _NOISE_SECONDS) / (uncorrected_seconds + _NOISE_SECONDS)
    bounded_ratio = min(_MAX_ERROR_FACTOR, max(1.0 / _MAX_ERROR_FACTOR, ratio))
    return math.log(bounded_ratio)


def _find_check(comparison: Comparison, quantity: str) -> PredictionCheck | None:
    """Return how the prediction of a quantity compared with the measurement; None if it could not be checked."""
    for check in comparison.predictions:
        if check.result is not PredictionResult.NOT_CHECKED and check.quantity == quantity:
            return check
    return None


def scale_prediction(prediction: Prediction, factor: float | None) -> Prediction:
    """Return a prediction that is multiplied by a correcting factor; with None as the factor, the prediction itself.

    A simulated prediction is multiplied together with its whole interval. A prediction from formulas keeps the upper
    end of its range, because that end stands for "no gain", and its other values cannot pass that end. So with a factor
    of 2, a calculated 30 s in a range of 30 s to 40 s becomes 40 s:

    >>> calculated = Prediction(quantity="wait", unit="s", now=40.0, then=30.0, low=30.0, high=40.0, method="formulas")
    >>> scale_prediction(calculated, 2.0).then
    40.0
    """
    if factor is None:
        return prediction
    high = prediction.high * factor if prediction.simulated else prediction.high
    then = min(high, prediction.then * factor)
    low = min(high, prediction.low * factor)
    method = f"{prediction.method}; corrected by measured changes of this operator ({format_change(factor)})"
    return replace(prediction, then=then, low=low, high=high, method=method)
