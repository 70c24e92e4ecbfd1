"""Words a forecast, the same for reports, commit messages, pages, what-if results and agents.

>>> forecast = DelayForecast(
...     now_seconds=38.9, seconds=2.2, low_seconds=2.0, high_seconds=8.0, meets_objective=True, is_simulated=True,
...     condition="if writes stay at 60 ms",
... )
>>> describe_change(forecast)
'goes from about 39 s to between 2 and 8 s'
"""

from typing import Final

from advisor.model.advice import DelayForecast, PodForecast
from advisor.model.forecast_range import MAX_SPAN, MINUTES_FROM_SECONDS, round_range
from advisor.model.readiness import Capability, Readiness

_UNPROVEN: Final = "So many parallel writes were never measured here, and a full API server would gain less."
BURST_ERROR_FACTOR: Final = 2.0
"""How far the range of a calculated burst reaches to each side. Real bursts took up to 1.8 times their forecast."""


def format_roughly(seconds: float) -> str:
    """Format a time with two digits, as in "about 39 s"."""
    unit_seconds, unit = _choose_unit(seconds)
    rounded = float(f"{seconds / unit_seconds:.2g}")
    return f"about {round(rounded, 3):g} {unit}"


def format_range(low_seconds: float, high_seconds: float) -> str:
    """Format a range in round figures, as in "between 2 and 8 s"."""
    low, high = round_range(low_seconds, high_seconds)
    unit_seconds, unit = _choose_unit(low)
    return f"between {low / unit_seconds:g} and {high / unit_seconds:g} {unit}"


def _choose_unit(seconds: float) -> tuple[float, str]:
    return (60.0, "min") if seconds >= MINUTES_FROM_SECONDS else (1.0, "s")


def format_forecast(forecast: DelayForecast) -> str:
    """Format the delay with the new values. Only a simulation inside the measured range gives a single figure."""
    is_proven = forecast.is_simulated and not forecast.condition
    if is_proven or forecast.low_seconds == forecast.high_seconds:
        return format_roughly(forecast.seconds)
    return format_range(forecast.low_seconds, forecast.high_seconds)


def describe_change(forecast: DelayForecast) -> str:
    """Give the delay without and with the new values, as a part of a sentence."""
    before, after = format_roughly(forecast.now_seconds), format_forecast(forecast)
    return f"stays at {before}" if before == after else f"goes from {before} to {after}"


def describe_delay(forecast: DelayForecast, load: str) -> str:
    """Give the forecast for a named load, as a sentence without its full stop."""
    return f"The mean operator delay of {load} {describe_change(forecast)}"


def describe_doubt(forecast: DelayForecast) -> str:
    """Say in one sentence how sure a forecast is; "" if it has no range."""
    if forecast.low_seconds == forecast.high_seconds:
        return ""
    if forecast.condition:
        return _UNPROVEN
    if forecast.is_simulated:
        return f"Four of five simulated runs lie {format_range(forecast.low_seconds, forecast.high_seconds)}."
    return "That range is calculated, not simulated."


def format_pod_rate(per_minute: float) -> str:
    """Format Pods a minute with two digits, as in "about 210"."""
    rounded = float(f"{per_minute:.2g}")
    return f"about {rounded:,g}"


def format_pod_range(forecast: PodForecast) -> str:
    """Format the Pods a minute with the new values, as in "between 500 and 2,000"."""
    return f"between {forecast.low_per_minute:,g} and {forecast.high_per_minute:,g}"


def describe_pods(forecast: PodForecast) -> str:
    """Give the forecast for a backlog in one sentence."""
    before, after = format_pod_rate(forecast.now_per_minute), format_pod_range(forecast)
    return f"During the backlog, the operator goes from {before} to {after} Pods a minute."


def name_burst(readiness: Readiness) -> str:
    """Name the burst for which a quiet operator is prepared."""
    return f"a possible burst of {readiness.burst_count:,} {readiness.costs.kind}s"


def make_burst_forecast(readiness: Readiness, capability: Capability) -> DelayForecast:
    """Return the delay of that burst with other settings, as a range."""
    seconds = low = high = capability.delay_seconds
    if seconds != readiness.present.delay_seconds:
        # The upper end is the one that users plan with, so the rounding must not lower it.
        _, high = round_range(seconds, BURST_ERROR_FACTOR * seconds)
        _, low = round_range(high / MAX_SPAN, high / MAX_SPAN)
    return DelayForecast(
        now_seconds=readiness.present.delay_seconds,
        seconds=seconds,
        low_seconds=low,
        high_seconds=high,
        meets_objective=capability.meets_objective,
        is_simulated=False,
    )
