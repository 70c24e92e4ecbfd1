"""Changes of settings: detected in reports, measured by later ones.

All state is in the store, so a restart of the service loses nothing.
"""

import logging
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import groupby
from typing import Final

import msgspec
from msgspec.structs import replace

from advisor.analysis.comparing.learning import MeasuredChange, apply_measured_changes
from advisor.analysis.comparing.rollback import (
    Installation,
    advise_going_back,
    find_caused,
    get_own_severity,
    lead_with_change,
)
from advisor.analysis.comparing.setting_changes import (
    ChangeRules,
    get_change_state,
    is_settled,
    list_changed,
    make_change_baseline,
    measure_change,
)
from advisor.analysis.fleet import summarise_report
from advisor.model.finding import FindingCode
from advisor.model.inputs.change import CausingChange, ChangedSetting, format_changed
from advisor.model.report import Report
from advisor.model.results.comparison import ChangeBasis, ChangeMeasurement, ChangePrediction, ChangeState, Outcome
from advisor.model.results.fleet import FleetVerdict
from advisor.service.state.service_state import decode_report
from advisor.service.store.errors import StoreReadError
from advisor.service.store.records import ChangeRow, ReportRow
from advisor.service.store.store import Store
from advisor.sources.text.json_text import decode_json

_LOG: Final = logging.getLogger("advisor.web.changes")
_MAX_SETTINGS: Final = 6
"""Maximum number of rows of one change: one for each setting, and the release."""
_MAX_REMEMBERED: Final = 20
_MAX_WITHOUT_SETTINGS: Final = 12
"""Reports of a rollout that may lie between the old and the new settings."""
_TEXT_PREFIX: Final = "v"
"""Precedes a stored release: SQLite would read "1.10" as a number."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Change:
    """Settings that changed between two reports; `id` is that of its first row.

    `time` is that of the first report with the new settings, `following` that of the next change.
    """

    id: int
    time: float
    settings: tuple[ChangeRow, ...]
    predicted: ChangePrediction | None
    measured: ChangeMeasurement | None
    state: ChangeState
    following: float | None

    @property
    def changed(self) -> tuple[ChangedSetting, ...]:
        """Its settings and release with their values."""
        return read_changed(self.settings)

    @property
    def description(self) -> str:
        """Its settings and release in words."""
        return format_changed(self.changed)

    @property
    def outcome(self) -> Outcome | None:
        """Its verdict; None while the first one is still to come."""
        if self.measured is not None:
            return self.measured.comparison.outcome
        return None if self.state is ChangeState.SETTLING and self.predicted is not None else Outcome.NOT_COMPARABLE


def read_changed(rows: Sequence[ChangeRow]) -> tuple[ChangedSetting, ...]:
    """Return the settings of one change's rows."""

    def read(value: float | str) -> float | str:
        return value.removeprefix(_TEXT_PREFIX) if isinstance(value, str) else value

    known = ((row.setting, row.before, row.after) for row in rows)
    return tuple(
        ChangedSetting(name, read(old), read(new)) for name, old, new in known if old is not None and new is not None
    )


def shows_settings(verdict: FleetVerdict) -> bool:
    """Whether a report can show a change. A new Pod exports no concurrency while it waits for the lease.

    An operator that crashes exports none either, but its limits may be the change that matters.
    """
    has_crashed = verdict.finding in (FindingCode.MEMORY_LIMITED, FindingCode.OPERATOR_FAILS)
    return verdict.concurrency.current is not None or has_crashed


def find_last_with_settings(store: Store, operator: str, until: float | None = None) -> ReportRow | None:
    """Return the last report that shows an operator's settings, or its last one if no recent report does."""
    rows = store.reports(operator, until=until, limit=_MAX_WITHOUT_SETTINGS + 1)
    return next((row for row in rows if shows_settings(row.verdict)), rows[0] if rows else None)


def _to_stored(value: float | str) -> float | str:
    return f"{_TEXT_PREFIX}{value}" if isinstance(value, str) else value


class ChangeLog:
    """Records changes of settings and measures their effect; `rules` may be replaced.

    Its methods raise the store's errors.
    """

    def __init__(self, store: Store, rules: ChangeRules) -> None:
        self._store = store
        self.rules = rules
        self.installations: dict[str, Installation] = {}
        """How each operator runs, by its last analysis."""

    def record(self, operator: str, time: float, report: Report, last: ReportRow) -> list[Change]:
        """Record the change since the last report, if any; return the changes that can no longer be measured."""
        changed = list_changed(last.verdict, summarise_report(report))
        newest = list_changes(self._store, operator, time, self.rules, limit=1) if changed else []
        # If the last report could not be stored, the same change is found again.
        if not changed or any(change.time > last.time and change.changed == changed for change in newest):
            return []
        rows = [(row.setting, _to_stored(row.before), _to_stored(row.after)) for row in changed]
        self._store.add_changes(operator, time, rows, self._make_baseline(last, time, report))
        _LOG.info("%s: changed: %s", operator, format_changed(changed))
        undecided = {change.id for change in newest if change.outcome is None}
        return [
            change
            for change in list_changes(self._store, operator, time, self.rules, limit=2)[::-1]
            if change.id in undecided or (change.following is None and change.outcome is not None)
        ]

    def _make_baseline(self, last: ReportRow, time: float, report: Report) -> bytes | None:
        """Return the last report before the rollout, with its prediction for the new settings; None if unreadable."""
        start = self.installations.get(last.operator, Installation()).rolled_out_at
        rollout = start if start is not None and abs(time - start) <= self.rules.onset_seconds else None
        try:
            # QPS and burst are stated by hand, so the last reports may already show their effect.
            earlier = None if rollout is None else find_last_with_settings(self._store, last.operator, rollout)
            row = last if earlier is None or list_changed(earlier.verdict, last.verdict) else earlier
            document = self._store.document(row.id)
            before = None if document is None else decode_report(document)
        except (StoreReadError, msgspec.DecodeError) as error:
            _LOG.warning("%s: the prediction for a change of settings cannot be read: %s", last.operator, error)
            return None
        if before is None:
            return None
        baseline = make_change_baseline(before, row.id, row.time, report.settings)
        return msgspec.json.encode(replace(baseline, rollout=rollout))

    def revise(self, operator: str, time: float, report: Report, last: ReportRow) -> Report:
        """Blame the last change for the report's problem if it fits; otherwise apply what earlier changes showed."""
        installation = self.installations.get(operator, Installation())
        changes = list_changes(self._store, operator, time, self.rules, limit=_MAX_REMEMBERED)
        for change in changes[:1]:
            suspect = self._get_suspect(change, time, last.verdict)
            is_late = time - change.time > self.rules.patience_seconds and last.verdict.change is None
            ran_well = is_late or change.outcome in (Outcome.BETTER, Outcome.NO_CLEAR_CHANGE)
            if suspect is not None and (finding := find_caused(report, suspect, ran_well=ran_well)) is not None:
                return lead_with_change(report, finding, suspect, installation)
        measured = [
            MeasuredChange(change.time, change.changed, change.predicted, change.measured.comparison)
            for change in changes
            if change.measured is not None and time - change.time <= self.rules.memory_seconds
        ]
        return apply_measured_changes(report, measured, installation) if measured else report

    def mixes_settings(self, operator: str, report: Report) -> bool:
        """Whether a report mixes figures from before and after a rollout; it does until enough scrapes follow."""
        rollout = self.installations.get(operator, Installation()).rolled_out_at
        is_by_figures = report.change is None and not report.findings[0].is_stated
        return is_by_figures and rollout is not None and rollout > report.source.window.start

    def _get_suspect(self, change: Change, time: float, last: FleetVerdict) -> CausingChange | None:
        """Return the change as a possible cause if it is recent, or if the last report already blamed it."""
        if time - change.time > self.rules.onset_seconds and last.change is None:
            return None
        baseline = decode_json(change.settings[0].predicted or b"", ChangeBasis)
        if baseline is None or (severity := get_own_severity(baseline.before)) is None:
            return None
        return CausingChange(time=baseline.rollout or change.time, settings=change.changed, severity_before=severity)

    def measure(self, operator: str, time: float, number: int, report: Report) -> list[Change]:
        """Compare a stored report with the one before the last change; return that change if its verdict is new."""
        change = next(iter(list_changes(self._store, operator, time, self.rules, limit=1)), None)
        if change is None or time - change.time > self.rules.watch_seconds:
            return []
        stored = None if change.measured is None else change.measured.comparison
        is_final = is_settled(stored) and (report.change is None or change.outcome is Outcome.WORSE)
        if is_final or (baseline := decode_json(change.settings[0].predicted or b"", ChangeBasis)) is None:
            return []
        comparison = measure_change(baseline.before, report, change.time, self.rules)
        if comparison is None or comparison.outcome is change.outcome:
            return []
        if not is_settled(comparison) and (stored is not None or time < change.time + self.rules.patience_seconds):
            return []
        measured = ChangeMeasurement(report=number, time=time, comparison=comparison)
        if comparison.outcome is Outcome.WORSE:
            back = advise_going_back(report, change.changed, self.installations.get(operator, Installation()))
            measured = replace(measured, patches_back=back.patches)
        self._store.set_outcome(change.id, None, msgspec.json.encode(measured))
        return list_changes(self._store, operator, time, self.rules, limit=1)


def _group_by_time(rows: Sequence[ChangeRow]) -> Iterator[list[ChangeRow]]:
    """Group the rows of one change, which have the same time."""
    for _, group in groupby(rows, key=lambda row: row.time):
        yield list(group)[::-1]


def list_changes(
    store: Store, operator: str, now: float, rules: ChangeRules, *, before_id: int | None = None, limit: int = 50
) -> list[Change]:
    """Return an operator's changes, newest first; `before_id` selects the next page."""
    rows = store.changes(operator, before_id=before_id, limit=_MAX_SETTINGS * limit)
    groups = list(_group_by_time(rows))[:limit]
    following = None
    if before_id is not None:
        later = store.changes(operator, limit=1, before_id=before_id + 1)
        following = later[0].time if later and later[0].id == before_id else None
    times = [following, *(rows[0].time for rows in groups)]
    return [_make_change(rows, later, now, rules) for rows, later in zip(groups, times, strict=False)]


def _make_change(rows: Sequence[ChangeRow], following: float | None, now: float, rules: ChangeRules) -> Change:
    first = rows[0]
    measured = decode_json(first.measured or b"", ChangeMeasurement)
    return Change(
        id=first.id,
        time=first.time,
        settings=tuple(rows),
        predicted=decode_json(first.predicted or b"", ChangePrediction),
        measured=measured,
        state=get_change_state(None if measured is None else measured.comparison, first.time, following, now, rules),
        following=following,
    )
