"""Words a measured load and its operator delay."""

from advisor.model.formatting import format_age, format_value
from advisor.model.incident import LoadDelay, RequestKind
from advisor.model.signal import Unit
from advisor.report.summary.incident_wording import count_requests


def name_load(load: LoadDelay) -> str:
    """Name a load by its size, as in "60 RayJobs of 3 Pods within 9 s"."""
    if load.kind is None:
        return f"{format_value(load.count / max(load.seconds, 1.0), Unit.COUNT)} reconciles a second"
    if load.kind is RequestKind.SCALE_UP and load.pod_count is None:
        return f"a burst of {load.count:,} new Pods and other objects"
    size = f" of {load.pod_count} Pod{'' if load.pod_count == 1 else 's'}" if load.pod_count else ""
    # Metrics show a burst only at the next scrape, so its time is zero.
    pace = f"within {format_age(load.seconds)}" if load.seconds >= 1.0 else "at once"
    return f"{count_requests(load.count, load.kind)}{size} {pace}"


def format_load_delay(load: LoadDelay) -> str:
    """Format the delay of a load: a median, a range from metrics, or a minimum."""
    low = format_value(load.delay_seconds, Unit.SECONDS)
    high = low if load.high_seconds is None else format_value(load.high_seconds, Unit.SECONDS)
    delay = low if low == high else f"{low} to {high}"
    return delay if load.is_complete else f"at least {delay}"
