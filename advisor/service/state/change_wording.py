"""The verdict on a change of settings in words, for its page, its notice and the log."""

from collections.abc import Sequence, Set
from typing import Final, NamedTuple

from advisor.analysis.comparing.comparison import DELAY
from advisor.analysis.comparing.predictions import MEAN_DELAY
from advisor.model.advice import Patch, Prediction
from advisor.model.formatting import capitalise, describe_quantity, format_value
from advisor.model.results.comparison import ChangePrediction, ChangeState, Outcome, PredictionResult
from advisor.model.signal import Unit
from advisor.report.forecast_wording import format_range
from advisor.report.report_wording import format_utc
from advisor.report.summary.entries import choose_patches
from advisor.report.summary.load_wording import format_load_delay, name_load
from advisor.service.state.change_log import Change

_WAITS: Final = ("ready_seconds_mean", "queue_wait_seconds_mean")
"""What users wait for, the most noticeable first; for changes that were stored without an operator delay."""
_DELAY_TITLE: Final = "operator delay"
VERDICTS: Final = {
    Outcome.BETTER: "better",
    Outcome.NO_CLEAR_CHANGE: "the same",
    Outcome.WORSE: "worse",
    Outcome.NOT_COMPARABLE: "not comparable",
    None: "waiting",
}
_UNMEASURED: Final = {
    ChangeState.OVERTAKEN: "Another change followed before a similar load was served.",
    ChangeState.NOT_MEASURED: "No similar load was served within a week.",
    ChangeState.SETTLING: "The verdict waits for a similar load that is served with the new settings.",
}


class Wait(NamedTuple):
    """How long users wait before and after a change, in seconds; None where unknown."""

    title: str
    before: float | None
    predicted: Prediction | None
    measured: float | None


def get_wait(change: Change) -> Wait:
    """Return the wait by which a change is judged: the operator delay, unless none was known before it."""
    predicted = change.predicted
    applying = () if predicted is None or predicted.reason else predicted.predictions
    forecasts = {prediction.quantity: prediction for prediction in reversed(applying)}
    compared = () if change.measured is None else change.measured.comparison.quantities
    quantities = {quantity.name: quantity for quantity in compared}
    if DELAY in quantities:
        return Wait(_DELAY_TITLE, quantities[DELAY].before, forecasts.get(MEAN_DELAY), quantities[DELAY].after)
    if predicted is not None and predicted.awaited is not None:
        return Wait(_DELAY_TITLE, predicted.awaited.typical_seconds, forecasts.get(MEAN_DELAY), None)

    known = {name for name, quantity in quantities.items() if None not in (quantity.before, quantity.after)}
    name = _choose_wait(predicted, known)
    forecast, quantity = forecasts.get(name), quantities.get(name)
    if quantity is None:
        return Wait(describe_quantity(name), None if forecast is None else forecast.now, forecast, None)
    after = None if change.outcome is Outcome.NOT_COMPARABLE else quantity.after
    return Wait(describe_quantity(name), quantity.before, forecast, after)


def _choose_wait(predicted: ChangePrediction | None, measured: Set[str]) -> str:
    """Return the name of a wait that was both predicted and measured, or else one of both; the advice's goal first."""
    goal = "" if predicted is None else predicted.goal
    forecast = set() if predicted is None else {prediction.quantity for prediction in predicted.predictions}
    names = [name for name in (goal, *_WAITS) if name in _WAITS]
    for choices in (measured & forecast, measured, forecast):
        for name in names:
            if name in choices:
                return name
    return _WAITS[-1]


def describe_forecast(prediction: Prediction) -> str:
    """Describe a forecast: an 80 % interval if simulated, a range, or an unproven best case."""
    then, low, high = (
        format_value(value, prediction.unit) for value in (prediction.then, prediction.low, prediction.high)
    )
    if prediction.is_range:
        return format_range(prediction.low, prediction.high)
    if prediction.is_best_case:
        return f"{then} at best, {prediction.condition}"
    return f"{then} (80 % interval: {low} to {high})" if prediction.simulated else f"{low} to {high} (calculated range)"


def explain_verdict(change: Change) -> str:
    """Explain a change's verdict, with the wait before and after it where both are known."""
    if change.measured is None:
        return _explain_missing_verdict(change)
    comparison, wait = change.measured.comparison, get_wait(change)
    # The summary's lead repeats the verdict.
    reason = comparison.summary.partition(": ")[2] or comparison.summary
    reason = capitalise(reason)
    if change.state is ChangeState.NOT_COMPARABLE:
        return f"{reason} A comparable load within a week of the change will decide."
    if change.state is ChangeState.OVERTAKEN:
        return f"{reason} Another change followed before a comparable load came."
    forecast = "" if wait.predicted is None else describe_forecast(wait.predicted)
    if comparison.delays:  # its reason has both delays
        return reason if wait.predicted is None else f"{reason} Predicted mean: {forecast}."
    if wait.before is None or wait.measured is None:
        return reason
    before, after = (format_value(seconds, Unit.SECONDS) for seconds in (wait.before, wait.measured))
    figure = f"The {wait.title} was {before} before the change and {after} after it"
    figure += "." if wait.predicted is None else f"; predicted: {forecast}."
    # Other reasons are about the same wait, per Pod or per reconcile, and a second figure for it would confuse.
    is_about_waits = reason.startswith(("Wait in the queue", "Queue wait", "Cluster ready time"))
    is_shown = {Outcome.BETTER: wait.measured < wait.before, Outcome.WORSE: wait.measured > wait.before}
    return figure if is_about_waits and is_shown.get(comparison.outcome, True) else f"{reason} {figure}"


def _explain_missing_verdict(change: Change) -> str:
    if change.predicted is None and change.state is ChangeState.SETTLING:
        return "The report before the change could not be read."
    awaited = None if change.predicted is None else change.predicted.awaited
    if awaited is None:
        return _UNMEASURED[change.state]
    when = format_utc(awaited.since, "%Y-%m-%d %H:%M")
    load = f"{name_load(awaited)}, on {when} UTC, with an operator delay of {format_load_delay(awaited)}"
    return f"{_UNMEASURED[change.state]} The busiest load before it was {load}."


def judge_forecast(change: Change) -> PredictionResult | None:
    """Return where the measured wait lies in its forecast; None if they were not compared."""
    prediction = get_wait(change).predicted
    checks = () if change.measured is None or prediction is None else change.measured.comparison.predictions
    results = (check.result for check in checks if prediction is not None and check.quantity == prediction.quantity)
    return next((result for result in results if result is not PredictionResult.NOT_CHECKED), None)


def explain_unchecked(change: Change) -> str:
    """Say why the measured wait cannot be held against its forecast; "" if it can, or if one of them is missing."""
    prediction = get_wait(change).predicted
    if change.measured is None or prediction is None or judge_forecast(change) is not None:
        return ""
    checks = (check for check in change.measured.comparison.predictions if check.quantity == prediction.quantity)
    return next((f"not checked: {check.reason}" for check in checks if check.reason), "not checked")


def format_patches(patches: Sequence[Patch]) -> str:
    """Return the preferred patches as text: a command, or a title with the lines below it."""
    return "\n".join(patch.command or f"# {patch.title}\n{patch.text.rstrip()}" for patch in choose_patches(patches))
