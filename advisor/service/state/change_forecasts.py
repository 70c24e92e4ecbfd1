"""What was expected of a change of settings, and whether its measurement can be held against that."""

from typing import Final, NamedTuple

from advisor.analysis.comparing.delays import is_similar, judge_delays
from advisor.analysis.comparing.predictions import locate_in_range
from advisor.analysis.options import ComparisonRules
from advisor.delay.work import MINUTE_SECONDS
from advisor.model.advice import PodForecast
from advisor.model.incident import LoadDelay
from advisor.model.results.comparison import Comparison, PredictionResult, Trend
from advisor.report.forecast_wording import format_pod_range
from advisor.report.summary.load_wording import format_load_delay
from advisor.service.state.change_log import Change
from advisor.service.state.change_wording import describe_forecast, explain_unchecked, get_wait, judge_forecast

RESULTS: Final = {
    PredictionResult.INSIDE: "as predicted",
    PredictionResult.BELOW: "below the forecast",
    PredictionResult.ABOVE: "above the forecast",
    PredictionResult.NOT_CHECKED: "not checked",
}
_RESULTS_BY_TREND: Final = {
    Trend.SAME: PredictionResult.INSIDE,
    Trend.BETTER: PredictionResult.BELOW,
    Trend.WORSE: PredictionResult.ABOVE,
}


class Expectation(NamedTuple):
    """A forecast in words, and how the measurement compares with it; the result is "" until there is one."""

    forecast: str
    result: str = ""


def check_expectation(change: Change, rules: ComparisonRules) -> Expectation:
    """Return the forecast of the figure that judges a change, or else any other forecast, or why there is none."""
    predicted, wait = change.predicted, get_wait(change)
    if predicted is None:
        return Expectation("not predicted")
    comparison = None if change.measured is None else change.measured.comparison
    has_trial = comparison is not None and comparison.trial is not None
    has_delay_forecast = predicted.restored_load is not None or wait.predicted is not None
    if predicted.pod_forecast is not None and (has_trial or not has_delay_forecast):
        return _check_pods(predicted.pod_forecast, comparison)
    if predicted.restored_load is not None:
        return _check_restored(predicted.restored_load, comparison, rules)
    if wait.predicted is None:
        return Expectation("not predicted" if predicted.had_recommendation else "no change was recommended")

    forecast, result = describe_forecast(wait.predicted), judge_forecast(change)
    if has_trial:
        forecast = f"{wait.title}: {forecast}"
    if result is None or wait.predicted.is_best_case:
        return Expectation(forecast, explain_unchecked(change))
    return Expectation(forecast, RESULTS[result])


def _check_pods(pods: PodForecast, comparison: Comparison | None) -> Expectation:
    forecast = f"{format_pod_range(pods)} Pods a minute"
    if comparison is None:
        return Expectation(forecast)
    if comparison.trial is None:
        return Expectation(forecast, "not checked: no backlog was measured across the restart")
    per_minute = MINUTE_SECONDS * comparison.trial.after.per_second
    return Expectation(forecast, RESULTS[locate_in_range(per_minute, pods.low_per_minute, pods.high_per_minute)])


def _check_restored(load: LoadDelay, comparison: Comparison | None, rules: ComparisonRules) -> Expectation:
    forecast = f"{format_load_delay(load)}, as earlier with these values"
    if comparison is None:
        return Expectation(forecast)
    if not comparison.delays or not is_similar(load, comparison.delays[0].after, rules):
        return Expectation(forecast, "not checked: that was another load")
    pairs = judge_delays([load], [comparison.delays[0].after], rules).pairs
    trend = pairs[0].trend if pairs else Trend.UNKNOWN
    return Expectation(forecast, RESULTS[_RESULTS_BY_TREND.get(trend, PredictionResult.NOT_CHECKED)])
