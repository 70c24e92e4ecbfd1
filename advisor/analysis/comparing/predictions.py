"""Checks the predictions of a report against the figures of a later one."""

import math
from collections.abc import Iterator
from typing import Final

from advisor.analysis.comparing.report_pair import ReportPair
from advisor.model.advice import Advice, KnobAdvice, Prediction
from advisor.model.formatting import get_setting_name
from advisor.model.inputs.settings import Settings
from advisor.model.results.comparison import DelayChange, PredictionCheck, PredictionResult
from advisor.model.setting_table import SettingName
from advisor.model.setting_values import SettingValues

_FIGURES: Final = {
    "queue_wait_seconds_mean": "controllers.{controller}.queue_wait_seconds_mean",
    "oldest_wait_seconds": "controllers.{controller}.oldest_wait_seconds_peak",
    "api_requests_per_second": "client.requests_per_second",
    "cpu_cores": "process.cpu_cores",
    "ready_seconds_mean": "demand.ready_seconds_mean",
    "drain_seconds": "demand.drain_seconds",
    "limiter_wait_seconds_mean": "client.limiter_wait_seconds_mean",
}
"""The figure that each predicted quantity is compared with."""
MEAN_DELAY: Final = "delay_seconds_mean"
"""The predicted quantity that is compared with a load instead."""
_SAME_LOAD_FACTOR: Final = 1.5
"""A prediction names no load, but the delay that it starts from. It includes ordinary requests beside a burst."""


def check_predictions(
    pair: ReportPair, obstacle: str, *, is_paced: bool = False, loads: DelayChange | None = None
) -> tuple[PredictionCheck, ...]:
    """Compare each prediction with the measured value; ``obstacle`` says why the figures do not allow that.

    ``loads`` is the pair of similar loads that decides. A calculated prediction also holds between the old and the
    advised settings, since its interval includes no gain.
    """
    predictions = pair.before.report.predictions
    is_exact = any(prediction.simulated for prediction in predictions)
    deviations = "; ".join(list_deviations(pair.before.report.advice, pair.after.report.settings, is_exact=is_exact))
    checks = []
    for prediction in predictions:
        if prediction.quantity == MEAN_DELAY:
            measured, missing = _find_mean_delay(prediction, loads)
            reason = deviations or missing
        else:
            measured, missing = _find_figure(prediction, pair, is_paced=is_paced)
            reason = obstacle or deviations or missing
        checks.append(_check(prediction, measured, reason))
    return tuple(checks)


def _find_mean_delay(prediction: Prediction, loads: DelayChange | None) -> tuple[float | None, str]:
    """Return the measured mean delay, or why the prediction cannot be checked."""
    if loads is None or loads.before.mean_seconds is None or not loads.after.is_complete:
        return None, "no requests of a similar load were measured"
    shorter, longer = sorted((prediction.now, loads.before.mean_seconds))
    if longer > _SAME_LOAD_FACTOR * shorter:
        return None, "it is about another load than the compared one"
    return loads.after.mean_seconds, ""


def _find_figure(prediction: Prediction, pair: ReportPair, *, is_paced: bool) -> tuple[float | None, str]:
    """Return the figure of the later report, and the reason if the prediction cannot be checked with it."""
    name = _FIGURES.get(prediction.quantity, prediction.quantity).format(controller=pair.controller)
    measured = pair.after.figure(name)
    if is_paced and prediction.quantity == "drain_seconds":  # it would only reflect the length of the observation
        return measured, "the load arrived over time, not as a burst"
    if measured is None:
        return None, f"not measured after: {pair.after.get_missing_reason(name)}"
    return measured, ""


def locate_in_range(measured: float, low: float, high: float) -> PredictionResult:
    """Return where a measured value lies in a predicted range."""
    if measured < low:
        return PredictionResult.BELOW
    return PredictionResult.ABOVE if measured > high else PredictionResult.INSIDE


def _check(prediction: Prediction, measured: float | None, reason: str) -> PredictionCheck:
    if reason or measured is None:
        result = PredictionResult.NOT_CHECKED
    else:
        result = locate_in_range(measured, prediction.low, prediction.high)
    return PredictionCheck(
        quantity=prediction.quantity,
        unit=prediction.unit,
        low=prediction.low,
        high=prediction.high,
        then=prediction.then,
        measured=measured,
        result=result,
        reason=reason,
        is_best_case=prediction.is_best_case,
    )


def list_deviations(advice: Advice, settings: Settings, *, is_exact: bool = False) -> Iterator[str]:
    """Describe each setting that differs from the advice.

    Without ``is_exact``, a value between the old and the advised one counts as advised.
    """
    advice = advice.after_upgrade()
    after = settings.values
    changed = {name: knob for name, knob in advice.knobs() if knob.should_change}
    if advice.min_cpu_cores:
        changed.pop(SettingName.CPU, None)  # it was unknown, so nothing shows whether it has changed
    advised = [(knob, after.get(name)) for name, knob in changed.items()]
    if advised and all(value is not None and value == knob.current for knob, value in advised):
        yield "none of the advised values was set"
    for name, knob in advice.knobs():
        text = _describe_deviation(name, knob, after, is_exact=is_exact)
        if text:
            yield f"{get_setting_name(name)} {text}"


def _describe_deviation(name: str, knob: KnobAdvice, after: SettingValues, *, is_exact: bool) -> str:
    actual = after.get(name)
    if knob.value is None:
        return ""
    if actual is None:
        # A limit that was not known before is no part of the forecast either.
        is_forecast = knob.should_change and knob.current is not None
        return f"is not known after the change (advised: {knob.value:g})" if is_forecast else ""
    accepted = [knob.value]
    if not is_exact and knob.current is not None:
        accepted.append(knob.current)
    limits = [SettingValues({name: value}).get_limit(name) for value in accepted]
    if name == SettingName.CPU and knob.current is None:
        limits.append(math.inf)  # the advised limit was a minimum
    if min(limits) <= after.get_limit(name) <= max(limits):
        return ""
    return f"is {actual:g} instead of the advised {knob.value:g}"
