"""Rollouts of new settings: limits a repeated analysis to the time since the last, and names it in a single one.

What happened under earlier settings says nothing about the present ones, and its advice may have been applied.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import datetime
from typing import Final, NamedTuple

import msgspec

from advisor.analysis.comparing.blame import find_caused, find_phase_cause, get_own_severity, lead_with_change
from advisor.analysis.comparing.delays import has_always_risen
from advisor.analysis.inputs.loading import LoadedInput
from advisor.analysis.options import ComparisonRules
from advisor.knowledge.versions import is_other_release
from advisor.model.finding import Severity
from advisor.model.inputs.change import RELEASE, CausingChange, ChangedSetting, Rollout, list_changed_values
from advisor.model.report import Report
from advisor.model.signal import Window
from advisor.signals.observations import Observations
from advisor.signals.samples.curves import LONGEST_PAUSE
from advisor.signals.settings import get_measured_values

_MAX_DISTANCE_SECONDS: Final = 900.0
"""How far a process start may lie from the report that shows its settings: users update arguments separately."""


class SettingsHistory(NamedTuple):
    """The known settings of the last report, and the Unix time of the report that showed the last change."""

    values: Mapping[str, float]
    changed_at: float | None = None
    version: str | None = None
    changed: Sequence[ChangedSetting] = ()  # the settings of that last change


NO_HISTORY: Final = SettingsHistory({})


def get_last_rollout(loaded: LoadedInput) -> float | None:
    """Return the Unix time of the last process start that came with other settings, if any did."""
    return max(loaded.observed.rollouts, default=None) if isinstance(loaded.observed, Observations) else None


def list_rollouts(loaded: LoadedInput) -> list[Rollout]:
    """Return the rollouts and resizes in order. Each has only those of its settings that the samples show."""
    observed = loaded.observed
    assert isinstance(observed, Observations)
    stated_times = set(observed.rollouts) - {change.time for change in observed.sampled_rollouts}
    changes = (*observed.sampled_rollouts, *observed.resizes, *(Rollout(time, ()) for time in stated_times))
    return sorted(changes, key=lambda change: change.time)


def name_last_rollout(report: Report, loaded: LoadedInput, rules: ComparisonRules) -> Report:
    """Return a report that leads with the last rollout in its data, if its ongoing problem began with that."""
    observed, whole, state = loaded.observed, loaded.info.window, report.state
    if not isinstance(observed, Observations) or not observed.rollouts or state is None:
        return report
    time = observed.rollouts[-1]
    since = datetime.fromisoformat(state.since).timestamp()
    # Episodes begin and end at scrapes.
    slack_seconds = LONGEST_PAUSE * observed.usual_pause_seconds
    earlier = [
        part
        for part in report.episodes
        if part.episode.window.start < min(time, since) and part.episode.window.end <= time + slack_seconds
    ]
    if not earlier or time >= whole.end or not time - slack_seconds <= since <= time + _MAX_DISTANCE_SECONDS:
        return report
    old, new = (observed.settings(window).values for window in (Window(whole.start, time), Window(time, whole.end)))
    severity = get_own_severity(msgspec.structs.replace(report, findings=earlier[-1].findings))
    if severity is None:
        return report
    change = CausingChange(time=time, settings=list_changed_values(old, new), severity_before=severity)
    before = [load for load in report.load_delays if load.since < time]
    after = [load for load in report.load_delays if load.since >= time]
    has_delay_risen = has_always_risen(before, after, rules) if before else None
    finding = find_caused(report, change, has_delay_risen=has_delay_risen)
    return report if finding is None else lead_with_change(report, finding, change)


def name_change_of_phase(report: Report, loaded: LoadedInput) -> Report:
    """Return a report that leads with the last change in its data, if its incident's present phase began with that.

    A rollout with which a whole incident began is left to `name_last_rollout`, which compares the loads around it.
    """
    observed, incident = loaded.observed, report.ongoing_incident
    if not isinstance(observed, Observations) or incident is None or report.change is not None:
        return report
    last = next((change for change in reversed(list_rollouts(loaded)) if change.settings), None)
    if last is None:
        return report
    slack_seconds = LONGEST_PAUSE * observed.usual_pause_seconds
    is_in_incident = incident.since < last.time - slack_seconds
    if not is_in_incident and last not in observed.resizes:
        return report
    severity = Severity.CRITICAL if is_in_incident else _get_severity_before(report, last.time + slack_seconds)
    if severity is None:
        return report
    change = CausingChange(time=last.time, settings=last.settings, severity_before=severity)
    finding = find_phase_cause(report, change)
    return report if finding is None else lead_with_change(report, finding, change)


def _get_severity_before(report: Report, time: float) -> Severity | None:
    """Return the severity of the operator's own problems in the last episode that ended by a time, if that is known."""
    earlier = [part for part in report.episodes if part.episode.window.end <= time]
    return get_own_severity(msgspec.structs.replace(report, findings=earlier[-1].findings)) if earlier else None


def start_at_last_rollout(loaded: LoadedInput, history: SettingsHistory, min_scrapes: int) -> LoadedInput:
    """Return the input without the time before the last rollout that `min_scrapes` scrapes have followed.

    Its timeline stays whole, so that charts have the time between the last analysis and the rollout.
    """
    observed, whole = loaded.observed, loaded.info.window
    assert isinstance(observed, Observations)
    settings = observed.settings(whole)
    changed = list_changed_values(history.values, settings.values)
    if history.version and settings.version and is_other_release(history.version, settings.version):
        changed = (ChangedSetting(RELEASE, history.version, settings.version), *changed)
    rollouts = set(observed.rollouts)
    for change, seen_at in ((history.changed, history.changed_at), (changed, whole.end if changed else None)):
        if seen_at is not None and (start := _find_start_of_change(observed, change, seen_at)) is not None:
            rollouts.add(start)
    if not rollouts:
        return loaded
    recent = observed
    for start in sorted(rollouts):
        recent = recent.since_rollout(start, min_scrapes)
    info = msgspec.structs.replace(loaded.info, window=recent.whole() or whole)
    return replace(loaded, observed=recent, info=info, starts=recent.slowest_starts())


def _find_start_of_change(observed: Observations, changed: Sequence[ChangedSetting], seen_at: float) -> float | None:
    """Return the process start that brought a change, which a report showed at a Unix time; None if no start did.

    That is the nearest start, unless the samples show the new values before it. Such a start follows a crash, as when
    more workers run out of memory a minute after their rollout. A Pod that was resized has got its new limit without
    any start.
    """
    starts = [start for start in observed.starts if abs(start - seen_at) <= _MAX_DISTANCE_SECONDS]
    starts = [start for start in starts if not _has_run_with(observed, changed, before=start)]
    resizes = [resize.time for resize in observed.resizes]
    nearest = min((*starts, *resizes), key=lambda time: abs(time - seen_at), default=None)
    return nearest if nearest in starts else None


def _has_run_with(observed: Observations, changed: Sequence[ChangedSetting], *, before: float) -> bool:
    """Whether the last scrape before a Unix time shows one of the new values. A stated value has no time."""
    scrapes = [time for time in observed.answered_scrapes if time < before]
    if not scrapes:
        return False
    window = Window(scrapes[0], scrapes[-1])
    settings = observed.settings(window)
    shown: dict[str, float | str | None] = {**get_measured_values(settings)}
    if observed.pod_settings.get(window).version:
        shown[RELEASE] = settings.version
    return any(shown.get(setting.setting) == setting.after for setting in changed)
