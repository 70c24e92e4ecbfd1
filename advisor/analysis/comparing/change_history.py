"""What a service knows of an operator's changes before an analysis, and whether the last one did harm."""

import math
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from msgspec.structs import replace

from advisor.advice.changes import HarmfulChange, MeasuredChange
from advisor.analysis.comparing.blame import find_caused, get_own_severity, lead_with_change
from advisor.analysis.comparing.setting_changes import ChangeRules, judge_change, remember_loads
from advisor.knowledge.versions import is_other_release
from advisor.model.advice import Recommendation
from advisor.model.finding import FindingCode
from advisor.model.incident import LoadDelay
from advisor.model.inputs.change import (
    RELEASE,
    CausingChange,
    ChangedSetting,
    get_old_values,
    has_added_workers,
    list_changed_values,
)
from advisor.model.report import Report
from advisor.model.results.comparison import Outcome

_VERDICTS: Final = (Outcome.BETTER, Outcome.NO_CLEAR_CHANGE, Outcome.WORSE)
_FAILURES: Final = (FindingCode.MEMORY_LIMITED, FindingCode.CPU_LIMITED, FindingCode.OPERATOR_FAILS)


class LastChange(NamedTuple):
    """The newest change: the Unix times at which it was seen and took effect, and the report before it."""

    time: float
    since: float
    settings: tuple[ChangedSetting, ...]
    before: Report | None
    outcome: Outcome | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class ChangeHistory:
    """An operator's changes up to the Unix time ``now``; it can be pickled for another process."""

    now: float = 0.0
    rules: ChangeRules = field(default_factory=ChangeRules)
    last: Report | None = None  # the last one that shows the settings
    newest: LastChange | None = None
    measured: tuple[MeasuredChange, ...] = ()  # the newest first
    recommendation: Recommendation | None = None  # the last one that was published


def can_show_change(concurrency: float | None, finding: FindingCode) -> bool:
    """Whether a report can show a change. A new Pod exports no concurrency while it waits for the lease.

    An operator that crashes exports none either, but its limits may be the change that matters.
    """
    return concurrency is not None or finding in _FAILURES


def find_harm(report: Report, history: ChangeHistory, rollout: float | None) -> tuple[Report, HarmfulChange | None]:
    """Return the last change if it did harm, and the report, which that leads if its problem began with it.

    A longer delay alone is no reason to undo added workers. A webhook that hangs gives one too, and fewer workers would
    make it longer still. If the workers overload the API server, the step back lowers them (`advice/capacity_step.py`).
    """
    change = _find_last_change(report, history, rollout)
    if change is not None and change.before is not None and history.last is not None:
        known = add_earlier_loads(report, history.last.load_delays, change.since, history.rules)
        latest = judge_change(change.before, known, change.since, history.rules)
        report = _blame(report, change, history, has_risen=latest.has_risen)
        # The outcome is that of the first similar load. A later one may have been in time.
        is_still_late = latest.deciding is not None and latest.has_risen and latest.deciding.after.is_late
        has_done_worse = change.outcome is Outcome.WORSE and is_still_late
        if report.change is None and has_done_worse and not has_added_workers(change.settings):
            return report, HarmfulChange(change.since, change.settings, is_blamed=False)
    if report.change is None:
        return report, None
    return report, HarmfulChange(report.change.time, report.change.settings, is_blamed=True)


def add_earlier_loads(report: Report, earlier: Sequence[LoadDelay], since: float, rules: ChangeRules) -> Report:
    """Return a report with the loads since the last change, also those that have left its window."""
    known = [load for load in earlier if load.since >= since]
    new = [load for load in report.load_delays if load.since >= since]
    return replace(report, load_delays=remember_loads(known, new, report.data_until, rules))


def _find_last_change(report: Report, history: ChangeHistory, rollout: float | None) -> LastChange | None:
    """Return the change that this report is the first to show, or else the newest recorded one."""
    last, newest = history.last, history.newest
    if last is None or (_shows_settings(last) and not _shows_settings(report)):
        return None
    changed = list_changed_values(last.advice.present_values, report.advice.present_values)
    old, new = last.settings.version, report.settings.version
    if old and new and is_other_release(old, new):
        changed = (ChangedSetting(RELEASE, old, new), *changed)
    if not changed:
        return newest
    earliest = max(history.now - history.rules.onset_seconds, -math.inf if newest is None else newest.since)
    since = rollout if rollout is not None and rollout > earliest else history.now
    loads = (*last.load_delays, *(load for load in report.load_delays if earliest <= load.since < since))
    before = replace(last, load_delays=tuple(load for load in loads if load.ran_with(get_old_values(changed))))
    return LastChange(history.now, since, changed, before)


def _shows_settings(report: Report) -> bool:
    return can_show_change(report.advice.concurrency.current, report.findings[0].code)


def _blame(report: Report, change: LastChange, history: ChangeHistory, *, has_risen: bool) -> Report:
    """Return the report led by a change, if that is recent or was already blamed, and has caused its problem."""
    assert change.before is not None
    age_seconds, severity = history.now - change.time, get_own_severity(change.before)
    was_blamed = history.last is not None and history.last.change is not None
    if severity is None or (age_seconds > history.rules.onset_seconds and not was_blamed):
        return report
    has_delay_risen = has_risen if change.before.load_delays else None
    if change.outcome in _VERDICTS:
        has_delay_risen = change.outcome is Outcome.WORSE
    ran_well = age_seconds > history.rules.patience_seconds and not was_blamed
    suspect = CausingChange(time=change.since, settings=change.settings, severity_before=severity)
    finding = find_caused(report, suspect, has_delay_risen=has_delay_risen, ran_well=ran_well)
    return report if finding is None else lead_with_change(report, finding, suspect)
