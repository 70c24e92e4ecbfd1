"""Changes of settings: detected in reports, measured by later ones.

All state is in the store, so a restart of the service loses nothing.
"""

import logging
import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import groupby
from typing import Final

import msgspec
from msgspec.structs import replace

from advisor.advice.changes import MeasuredChange
from advisor.analysis.comparing.blame import Installation, list_patches_back
from advisor.analysis.comparing.change_history import ChangeHistory, LastChange, add_earlier_loads, can_show_change
from advisor.analysis.comparing.setting_changes import (
    ChangeRules,
    get_change_state,
    is_final,
    is_settled,
    list_changed,
    make_change_baseline,
    measure_change,
    remember_loads,
)
from advisor.analysis.fleet import summarise_report
from advisor.model.advice import Recommendation
from advisor.model.incident import LoadDelay
from advisor.model.inputs.change import RELEASE, ChangedSetting, Rollout, format_changed, get_old_values
from advisor.model.inputs.settings import Settings
from advisor.model.report import Report
from advisor.model.results.comparison import ChangeBasis, ChangeMeasurement, ChangePrediction, ChangeState, Outcome
from advisor.model.results.fleet import FleetVerdict
from advisor.model.setting_table import LIMITER_SETTINGS
from advisor.service.state.service_state import decode_report, read_recommendation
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
_STATED_SETTINGS: Final = frozenset({*LIMITER_SETTINGS, RELEASE})
"""No metric of the operator shows these. Without a sidecar users state them, before or after the rollout."""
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
    def rollout(self) -> float | None:
        """The Unix time of the operator's restart; None if none was seen."""
        return None if self.predicted is None else self.predicted.rollout

    @property
    def since(self) -> float:
        """The Unix time from which its settings are known to hold."""
        return self.rollout or self.time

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
    """Whether a report can show a change."""
    return can_show_change(verdict.concurrency.current, verdict.finding)


def find_last_with_settings(store: Store, operator: str, until: float | None = None) -> ReportRow | None:
    """Return the last report that shows an operator's settings, or its last one if no recent report does."""
    rows = store.reports(operator, until=until, limit=_MAX_WITHOUT_SETTINGS + 1)
    return next((row for row in rows if shows_settings(row.verdict)), rows[0] if rows else None)


def _to_rows(changed: Sequence[ChangedSetting]) -> list[tuple[str, float | str, float | str]]:
    def to_stored(value: float | str) -> float | str:
        return f"{_TEXT_PREFIX}{value}" if isinstance(value, str) else value

    return [(row.setting, to_stored(row.before), to_stored(row.after)) for row in changed]


class _StoredLoads(msgspec.Struct):
    """The only part of a stored report that each following one needs."""

    load_delays: tuple[LoadDelay, ...] = ()


class ChangeLog:
    """Records changes of settings and measures their effect; `rules` may be replaced.

    Its methods raise the store's errors.
    """

    def __init__(self, store: Store, rules: ChangeRules) -> None:
        self._store = store
        self.rules = rules
        self.installations: dict[str, Installation] = {}
        """How each operator runs, by its last analysis."""
        self.published: dict[str, Recommendation] = {}
        """That of each operator's last report, without its loads; on a full disk, memory has to do."""

    def get_published(self, operator: str) -> Recommendation | None:
        """Return the recommendation of an operator's last report; None if that has none, or cannot be read."""
        if operator in self.published:
            return self.published[operator]
        try:
            return read_recommendation(self._store, operator)
        except StoreReadError as error:
            _LOG.warning("%s: its last recommendation cannot be read: %s", operator, error)
            return None

    def record(self, operator: str, time: float, report: Report, last: ReportRow) -> list[Change]:
        """Record the change since the last report, if any; return the changes whose outcome that settles."""
        self._record_undone(operator, time, last)
        changed = list_changed(last.verdict, summarise_report(report))
        if not changed:
            return []
        previous = self._find_newest(operator, time)
        if previous is not None and previous.time > last.time and previous.changed == changed:
            return []  # the last report could not be stored, so the same change was found again
        _LOG.info("%s: changed: %s", operator, format_changed(changed))
        rollout = self._find_rollout(operator, time)
        if previous is not None and rollout is not None and _is_same_rollout(previous, changed, rollout):
            self._add_to(operator, previous, changed, rollout)
            return []
        if previous is not None and rollout is not None and rollout <= previous.since:
            rollout = None  # that restart was the previous change; a limit can change without one
        baseline = self._make_baseline(
            last, report, changed, rollout, -math.inf if previous is None else previous.since
        )
        self._store.add_changes(operator, time, _to_rows(changed), _encode(baseline))
        if previous is not None and baseline is not None:
            # This report may be the first to show the last load that ran with the previous settings.
            self._measure(operator, previous, baseline.time, baseline.report, baseline.before)
        newest, *earlier = list_changes(self._store, operator, time, self.rules, limit=2)
        was_waiting = previous is not None and previous.outcome is None
        return [*(earlier if was_waiting else ()), *(() if newest.outcome is None else (newest,))]

    def _record_undone(self, operator: str, time: float, last: ReportRow) -> None:
        """Record the rollouts that were undone before any report showed them; they get no verdict."""
        sampled = self.installations.get(operator, Installation()).rollouts
        undone = _select_undone([rollout for rollout in sampled if rollout.time > last.time])
        newest = self._find_newest(operator, time) if undone else None
        for rollout in undone:
            if newest is None or rollout.time > newest.time:
                _LOG.info("%s: changed: %s", operator, format_changed(rollout.settings))
                self._store.add_changes(operator, rollout.time, _to_rows(rollout.settings))

    def _find_newest(self, operator: str, time: float) -> Change | None:
        return next(iter(list_changes(self._store, operator, time, self.rules, limit=1)), None)

    def _find_rollout(self, operator: str, time: float) -> float | None:
        """Return the Unix time of the operator's last rollout, if it is recent."""
        start = self.get_last_rollout(operator)
        return start if start is not None and abs(time - start) <= self.rules.onset_seconds else None

    def _add_to(self, operator: str, change: Change, changed: Sequence[ChangedSetting], rollout: float) -> None:
        """Add settings to a change that an earlier report showed only in part."""
        self._store.add_changes(operator, change.time, _to_rows(changed))
        if (baseline := _read_baseline(change)) is not None:
            self._store.set_outcome(change.id, _encode(replace(baseline, rollout=rollout)), None)

    def _make_baseline(
        self, last: ReportRow, report: Report, changed: Sequence[ChangedSetting], rollout: float | None, since: float
    ) -> ChangeBasis | None:
        """Return the last report before a change, with the loads of the old settings, which held from `since` on.

        `report` is the first one after it. None means that the report before cannot be read.
        """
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
        old_values = get_old_values(changed)
        # A load may have come between the last report and the rollout.
        missed = [load for load in report.load_delays if rollout is not None and since <= load.since < rollout]
        known = [load for load in (*before.load_delays, *missed) if load.ran_with(old_values)]
        before = replace(before, load_delays=remember_loads((), known, row.time, self.rules))
        return replace(make_change_baseline(before, row.id, row.time, _get_present_settings(report)), rollout=rollout)

    def recall(self, operator: str, time: float) -> ChangeHistory:
        """Return what the next analysis needs to know of an operator's changes; nothing if they cannot be read."""
        published = self.get_published(operator)
        try:
            row = find_last_with_settings(self._store, operator)
            document = None if row is None else self._store.document(row.id)
            changes = list_changes(self._store, operator, time, self.rules, limit=_MAX_REMEMBERED)
        except StoreReadError as error:
            _LOG.warning("%s: its changes of settings cannot be read: %s", operator, error)
            return ChangeHistory(recommendation=published)
        measured = tuple(
            MeasuredChange(change.time, change.changed, change.predicted, change.measured.comparison)
            for change in changes
            if change.measured is not None and time - change.time <= self.rules.memory_seconds
        )
        last, newest = decode_json(document or b"", Report), next(map(_make_last_change, changes), None)
        return ChangeHistory(
            now=time, rules=self.rules, last=last, newest=newest, measured=measured, recommendation=published
        )

    def add_earlier_loads(self, operator: str, time: float, report: Report, last: ReportRow) -> Report:
        """Return a report with the delays of all loads since the last change, by which the next one is judged."""
        try:
            stored = decode_json(self._store.document(last.id) or b"", _StoredLoads) or _StoredLoads()
        except StoreReadError:  # the store has counted it, and the change log can do without
            stored = _StoredLoads()
        change = self._find_newest(operator, time)
        return add_earlier_loads(report, stored.load_delays, -math.inf if change is None else change.since, self.rules)

    def get_last_rollout(self, operator: str) -> float | None:
        """Return the Unix time of the last rollout that an operator's last analysis has seen."""
        return self.installations.get(operator, Installation()).rolled_out_at

    def mixes_settings(self, operator: str, report: Report) -> bool:
        """Whether a report mixes figures from before and after a rollout; it does until enough scrapes follow."""
        rollout = self.get_last_rollout(operator)
        is_by_figures = report.change is None and not report.findings[0].is_stated
        return is_by_figures and rollout is not None and rollout > report.source.window.start

    def measure(self, operator: str, time: float, number: int, report: Report) -> list[Change]:
        """Compare a stored report with the one before the last change; return that change if its verdict is new."""
        change = self._find_newest(operator, time)
        if change is None or not self._measure(operator, change, time, number, report):
            return []
        return list_changes(self._store, operator, time, self.rules, limit=1)

    def _measure(self, operator: str, change: Change, time: float, number: int, report: Report) -> bool:
        """Store what a report shows of a change's effect, and return whether that is a new verdict."""
        stored = None if change.measured is None else change.measured.comparison
        is_awaited = not is_final(stored) and time - change.time <= self.rules.watch_seconds
        # A lower memory limit can serve one load well, and then end the operator.
        is_blamed_anew = report.change is not None and change.outcome is not Outcome.WORSE
        baseline = _read_baseline(change) if is_awaited or is_blamed_anew else None
        comparison = None if baseline is None else measure_change(baseline.before, report, change.since, self.rules)
        if comparison is None or not is_settled(comparison):
            return False
        measured = ChangeMeasurement(report=number, time=time, comparison=comparison)
        if comparison.outcome is Outcome.WORSE:
            back = list_patches_back(report, change.changed, self.installations.get(operator, Installation()))
            measured = replace(measured, patches_back=back)
        self._store.set_outcome(change.id, None, msgspec.json.encode(measured))
        return comparison.outcome is not change.outcome


def _select_undone(rollouts: Sequence[Rollout]) -> Sequence[Rollout]:
    """Return the first rollouts, up to the last one after which all settings are as they were."""
    before, after, count = dict[str, float | str](), dict[str, float | str](), 0
    for number, rollout in enumerate(rollouts, start=1):
        for changed in rollout.settings:
            before.setdefault(changed.setting, changed.before)
            after[changed.setting] = changed.after
        count = number if after == before else count
    return rollouts[:count]


def _get_present_settings(report: Report) -> Settings:
    """Return the settings at the end of a report's data; its own are those of its main episode."""
    settings, advice = report.settings, report.advice
    return replace(
        settings,
        concurrency=replace(settings.concurrency, value=advice.concurrency.current),
        qps=replace(settings.qps, value=advice.qps.current),
        burst=replace(settings.burst, value=advice.burst.current),
        cpu_limit_cores=replace(settings.cpu_limit_cores, value=advice.cpu_cores.current),
        memory_limit_bytes=replace(settings.memory_limit_bytes, value=advice.memory_bytes.current),
    )


def _is_same_rollout(change: Change, changed: Sequence[ChangedSetting], rollout: float) -> bool:
    """Whether newly seen settings belong to an earlier change, since the data showed one rollout in two steps."""
    known, new = {row.setting for row in change.changed}, {row.setting for row in changed}
    if known & new:
        return False
    if change.rollout is None:
        return known <= _STATED_SETTINGS and change.measured is None
    return change.rollout == rollout and (new <= _STATED_SETTINGS or change.measured is None)


def _make_last_change(change: Change) -> LastChange:
    baseline = _read_baseline(change)
    before = None if baseline is None else baseline.before
    return LastChange(change.time, change.since, change.changed, before, change.outcome)


def _read_baseline(change: Change) -> ChangeBasis | None:
    return decode_json(change.settings[0].predicted or b"", ChangeBasis)


def _encode(baseline: ChangeBasis | None) -> bytes | None:
    return None if baseline is None else msgspec.json.encode(baseline)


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
