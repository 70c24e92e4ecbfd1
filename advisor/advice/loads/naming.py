"""Loads in words, the same for reasons, reports, pages and notices."""

from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Final

from advisor.model.advice import (
    HardLoad,
    LoadKind,
    Occurrence,
)
from advisor.model.formatting import format_setting, format_value, get_setting_name
from advisor.model.incident import Category
from advisor.model.signal import Unit

_BURSTS: Final = {
    LoadKind.RAYJOBS: "RayJobs",
    LoadKind.RAYSERVICES: "RayServices",
    LoadKind.RAYCLUSTERS: "RayClusters",
    LoadKind.PODS: "Pods",
}
_OTHERS: Final = {
    LoadKind.HELD_WORKERS: "a few objects that occupy the workers",
    LoadKind.SLOW_API_SERVER: "the usual work with a slow API server",
    LoadKind.STEADY: "the usual work",
}
_SHOWN_SETTINGS: Final = ("concurrency", "qps", "cpu_cores")


def name_load(load: HardLoad) -> str:
    """Name a load, as in "a burst of 60 RayJobs"."""
    if load.category is Category.REPAIR:
        return f"the replacement of {load.object_count or load.size:,.0f} lost Pods"
    if load.category is Category.CLEANUP:
        return f"a clean-up of {load.size:,.0f} Pods and other objects"
    if load.kind not in _BURSTS:
        return _OTHERS[load.kind]
    if load.object_count is None:
        return f"a burst of {load.size:,.0f} new Pods and other objects"
    return f"a burst of {load.object_count:,} {_BURSTS[load.kind]}"


def format_time(time: float) -> str:
    """Format a Unix time to the minute."""
    return f"{datetime.fromtimestamp(time, tz=UTC):%Y-%m-%d %H:%M} UTC"


def format_values(values: Mapping[str, float]) -> str:
    """List the settings that matter most, as in "concurrency 1, QPS 100, CPU limit 0.1 cores"."""
    shown = (name for name in _SHOWN_SETTINGS if name in values)
    return ", ".join(f"{get_setting_name(name)} {format_setting(name, values[name])}" for name in shown)


def describe_occurrence(load: HardLoad, seen: Occurrence) -> str:
    """Say which load came when, and how long its requests waited under which settings."""
    text = f"{name_load(load)} at {format_time(seen.since)}"
    if seen.delay_seconds is not None:
        text += f", when requests waited {format_value(seen.delay_seconds, Unit.SECONDS)}"
    return f"{text} ({format_values(seen.settings)})" if seen.settings else text
