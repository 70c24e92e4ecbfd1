"""Puts loads into words, so that reasons, reports, pages and notices all call a load by the same name.

>>> settings = {"concurrency": 1.0, "qps": 100.0}
>>> night = Occurrence(since=1_769_824_800, until=1_769_825_000, settings=settings, is_late=True, delay_seconds=45.0)
>>> burst = HardLoad(kind=LoadKind.RAYJOBS, size=700.0, object_count=60, occurrences=(night,))
>>> describe_occurrence(burst, night)
'a burst of 60 RayJobs at 2026-01-31 02:00 UTC, when requests waited 45 s (concurrency 1, QPS 100)'
"""

from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Final

from advisor.model.advice import HardLoad, LoadKind, Occurrence
from advisor.model.formatting import format_setting, format_value, get_setting_name
from advisor.model.incident import Category
from advisor.model.setting_table import SIZING_SETTINGS
from advisor.model.signal import Unit

_BURST_OBJECTS: Final = {
    LoadKind.RAYJOBS: "RayJobs",
    LoadKind.RAYSERVICES: "RayServices",
    LoadKind.RAYCLUSTERS: "RayClusters",
    LoadKind.PODS: "Pods",
}
_OTHER_LOAD_NAMES: Final = {
    LoadKind.HELD_WORKERS: "a few objects that occupy the reconcile workers",
    LoadKind.SLOW_API_SERVER: "the usual work with a slow API server",
    LoadKind.STEADY: "the usual work",
}


def name_load(load: HardLoad) -> str:
    """Return a name for a load that fits into a sentence, such as "a burst of 60 RayJobs" or "the usual work".

    A repair and a clean-up are named as such, whatever the kind of the load is. A burst whose objects were not counted
    is named by its size. Objects that came one after another are "a stream", since far more of those can be in time.

    >>> for category in (Category.REPAIR, Category.CLEANUP, Category.START):
    ...     print(name_load(HardLoad(kind=LoadKind.PODS, category=category, size=300.0, occurrences=())))
    the replacement of 300 lost Pods
    a clean-up of 300 Pods and other objects
    a burst of 300 new Pods and other objects
    """
    if load.category is Category.REPAIR:
        return f"the replacement of {load.object_count or load.size:,.0f} lost Pods"
    if load.category is Category.CLEANUP:
        return f"a clean-up of {load.size:,.0f} Pods and other objects"
    if load.kind not in _BURST_OBJECTS:
        return _OTHER_LOAD_NAMES[load.kind]
    if load.object_count is None:
        return f"a burst of {load.size:,.0f} new Pods and other objects"
    shape = "stream" if load.is_stream else "burst"
    return f"a {shape} of {load.object_count:,} {_BURST_OBJECTS[load.kind]}"


def format_time(time: float) -> str:
    """Format a Unix time to the minute, such as "2026-01-31 02:00 UTC"."""
    return f"{datetime.fromtimestamp(time, tz=UTC):%Y-%m-%d %H:%M} UTC"


def format_values(values: Mapping[str, float]) -> str:
    """List concurrency, QPS and CPU limit, such as "concurrency 1, QPS 100, CPU limit 0.1 cores".

    Other settings are not shown, and neither is a setting that ``values`` lack.
    """
    shown_names = [name for name in SIZING_SETTINGS if name in values]
    return ", ".join(f"{get_setting_name(name)} {format_setting(name, values[name])}" for name in shown_names)


def describe_occurrence(load: HardLoad, occurrence: Occurrence) -> str:
    """Say which load came at what time, how long its requests waited, and which settings the operator had.

    The wait is left out if it is unknown. The settings are left out if none of concurrency, QPS and CPU limit is known.
    """
    text = f"{name_load(load)} at {format_time(occurrence.since)}"
    if occurrence.delay_seconds is not None:
        text += f", when requests waited {format_value(occurrence.delay_seconds, Unit.SECONDS)}"
    shown_settings = format_values(occurrence.settings)
    if shown_settings:
        text += f" ({shown_settings})"
    return text
