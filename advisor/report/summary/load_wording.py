"""The standing recommendation and its loads in words, the same for reports, pages and notices."""

from collections.abc import Mapping
from typing import Final

from advisor.model.advice import HardLoad, LoadKind, Occurrence, Recommendation, Status
from advisor.model.formatting import format_setting, format_value, get_setting_name
from advisor.model.signal import Unit
from advisor.report.report_wording import format_setting_changes, format_utc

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
    if load.kind not in _BURSTS:
        return _OTHERS[load.kind]
    if load.object_count is None:
        return f"a burst of {load.size:,.0f} new Pods and other objects"
    return f"a burst of {load.object_count:,} {_BURSTS[load.kind]}"


def format_time(time: float) -> str:
    """Format a Unix time to the minute."""
    return f"{format_utc(time, '%Y-%m-%d %H:%M')} UTC"


def format_values(values: Mapping[str, float]) -> str:
    """List the settings that matter most, as in "concurrency 1, qps 100, cpu 0.1 cores"."""
    shown = (name for name in _SHOWN_SETTINGS if name in values)
    return ", ".join(f"{get_setting_name(name)} {format_setting(name, values[name])}" for name in shown)


def describe_occurrence(load: HardLoad, seen: Occurrence) -> str:
    """Say which load came when, and how long its requests waited under which settings."""
    text = f"{name_load(load)} at {format_time(seen.since)}"
    if seen.delay_seconds is not None:
        text += f", when requests waited {format_value(seen.delay_seconds, Unit.SECONDS)}"
    return f"{text} ({format_values(seen.settings)})" if seen.settings else text


def describe_status(recommendation: Recommendation) -> str:
    """Say what a recommendation asks for, and whether that meets the objective."""
    count, advice = len(recommendation.loads), recommendation.advice
    loads = "the hardest load" if count == 1 else f"the {count} hardest loads"
    match recommendation.status:
        case Status.CHANGE:
            changes = format_setting_changes(advice)
            steps = [*([advice.upgrade.summary] if advice.upgrade else []), *([f"set {changes}"] if changes else [])]
            step = ", and ".join(steps) or "go back to the earlier release"
            effects = {True: f" That meets the objective on {loads}.", False: f" That comes nearest on {loads}."}
            effect = "" if recommendation.meets_objective is None else effects[recommendation.meets_objective]
            return f"{step[0].upper()}{step[1:]}.{effect}"
        case Status.SUFFICES:
            return f"Change nothing: the present settings suffice for {loads}."
        case Status.NEAREST:
            return f"Change nothing: the present settings miss the objective, but no others come nearer on {loads}."
        case Status.PENDING:
            return "A load has missed the objective. Values follow once one is seen whole, or has lasted ten minutes."
        case Status.UNKNOWN:
            return "Change nothing: no load has been seen so far."


def describe_headroom(recommendation: Recommendation) -> str:
    """Say how much more load the recommended settings will bear; "" if that is not known."""
    factor = recommendation.headroom
    if factor is None or not recommendation.meets_objective:
        return ""
    settings = "These settings" if recommendation.status is Status.CHANGE else "The present settings"
    if factor <= 1.0:
        return f"{settings} leave no room for larger loads."
    return f"{settings} will bear about {factor:.2g} times these loads."


def describe_standing(recommendation: Recommendation) -> str:
    """Say since when a recommendation stands, and why it last changed."""
    return f"It has stood since {format_time(recommendation.since)}. {recommendation.why}"
