"""Connects analyses to the store: stored samples as a source, and results."""

import logging
import threading
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any, Final

import msgspec
from msgspec.structs import replace

from advisor.analysis.comparing.setting_changes import ChangeRules
from advisor.analysis.fleet import summarise_report
from advisor.analysis.inputs.rollouts import NO_HISTORY, SettingsHistory
from advisor.model.inputs.change import ChangedSetting
from advisor.model.inputs.source_data import (
    PROGRAM_SERIES,
    LogRecord,
    ObjectChange,
    ReadNote,
    Selection,
    SeriesStore,
    Setup,
)
from advisor.model.report import Report
from advisor.model.results.fleet import FleetFailure, FleetVerdict
from advisor.model.setting_table import SETTINGS
from advisor.model.signal import Window
from advisor.report.rendering.json_report import render_json
from advisor.report.rendering.markup import printable
from advisor.service.record.follower import Entry
from advisor.service.record.values import RecordedIncident
from advisor.service.state.change_log import Change, ChangeLog, find_last_with_settings, shows_settings
from advisor.service.state.freshness import Health, Outdated
from advisor.service.state.incident_notices import (
    describe_phase,
    describe_turn,
    needs_harm_notice,
    needs_phase_notice,
    summarise_missed,
)
from advisor.service.state.notice_wording import describe_verdict
from advisor.service.state.notices import Notice, NoticeKind, Notifier, SentNotice, add_server_failures, is_notice_key
from advisor.service.store.errors import StoreReadError, StoreWriteError
from advisor.service.store.recorded.tables import SavedIncident
from advisor.service.store.store import Store
from advisor.sources.metrics.exposition_parser import Exposition
from advisor.sources.text.masking import mask_result

_LOG: Final = logging.getLogger(__name__)


class StoredSource:
    """Stored samples of one operator; has no log or objects."""

    kind = "history"
    log_lines = 0

    def __init__(self, store: Store, operator: str, span: Window) -> None:
        self._store = store
        self._operator = operator
        self._span = span
        self.notes: Sequence[ReadNote] = ()

    def series(self, selection: Selection) -> SeriesStore:
        """Return the selected samples."""
        wanted = selection.names | selection.aggregated.keys() | {PROGRAM_SERIES}
        stored = self._store.series(self._operator, self._span)
        return SeriesStore(
            (series for series in stored if series.name in wanted), origin=f"history of {self._operator}"
        )

    def log(self) -> Iterable[LogRecord]:
        """Return no log records."""
        return ()

    def changes(self) -> Iterable[ObjectChange]:
        """Return no object changes."""
        return ()

    def setup(self) -> Setup:
        """Return an empty setup."""
        return Setup()


class SampleHistory:
    """Stores scraped samples and reads them back."""

    def __init__(self, store: Store) -> None:
        self._store = store
        self.not_kept: dict[str, str] = {}
        """Last storage error by operator, until a scrape is stored again."""

    def keep(self, operator: str, time: float, exposition: Exposition) -> None:
        """Store a scrape, or raise a StoreWriteError."""
        samples = ((sample.name, sample.labels, sample.value) for sample in exposition.samples)
        try:
            self._store.add_samples(operator, time, samples)
        except StoreWriteError as error:
            self.not_kept[operator] = str(error)
            raise
        self.not_kept.pop(operator, None)

    def source(self, operator: str, span: Window) -> StoredSource:
        """Return an operator's samples as a source."""
        return StoredSource(self._store, operator, span)

    def get_settings(self, operator: str) -> SettingsHistory:
        """Return what earlier reports show of an operator's settings; nothing if they cannot be read."""
        try:
            last = find_last_with_settings(self._store, operator)
            rows = self._store.changes(operator, limit=len(SETTINGS) + 1)  # a row for each setting, and for the release
        except StoreReadError:
            return NO_HISTORY
        knobs = () if last is None else last.verdict.knobs()
        values = {name: knob.current for name, knob in knobs if knob.current is not None}
        changed_at = rows[0].time if rows else None
        changed = [
            ChangedSetting(row.setting, row.before, row.after)
            for row in rows
            if row.time == changed_at and row.before is not None and row.after is not None
        ]
        return SettingsHistory(values, changed_at, None if last is None else last.verdict.version, changed)


class StoreSink:
    """Stores entries of the record, reports and failures, tracks changes, and decides notices; logs storage errors.

    ``send`` is called in the transaction that stores what the notices are about.
    """

    def __init__(self, store: Store, notifier: Notifier, send: Callable[[Sequence[Notice]], None]) -> None:
        self._store = store
        self._notifier = notifier
        self._send = send
        self._lock = threading.Lock()
        self._notices = {name: msgspec.json.encode(sent) for name, sent in notifier.known.items()}
        self.changes = ChangeLog(store, ChangeRules())
        self._lost: set[str] = set()
        self.write_failures = 0
        self.not_kept: dict[str, str] = {}
        """Last storage error by operator, until a result is stored again."""

    def report(self, operator: str, time: float, report: Report, entry: Entry | None = None) -> bool:
        """Store a report, the entry that was read with it, and their notices; return whether the entry is stored."""
        return self._commit(operator, lambda: self._add_report(operator, time, report, entry))

    def add_entry(self, entry: Entry, time: float, past: Report | None = None) -> bool:
        """Store an entry and its notices, and return whether that worked; a ``past`` report only gives causes."""

        def add() -> list[Notice]:
            saved = self._store.record.save(entry)
            if past is not None:
                self._store.record.explain(entry.operator, past)
            return self._announce(saved, time, None)

        return self._commit(entry.operator, add, is_durable=bool(entry.incidents))

    def summarise_missed(self, operator: str, time: float) -> None:
        """Send one notice about the incidents that were over when they were first seen."""

        def summarise() -> Sequence[Notice]:
            record = self._store.record
            missed = record.list_missed(operator)
            for recorded in missed:
                record.put_incident(replace(recorded, awaits_summary=False))
            return self._notifier.follow_incident(summarise_missed(missed, time)) if missed else ()

        self._commit(operator, summarise)

    def _announce(self, saved: Iterable[SavedIncident], time: float, report: Report | None) -> list[Notice]:
        """Return the notices of the incidents that have begun, call for a further action, or have ended."""
        record, notices = self._store.record, list[Notice]()
        for unexplained, is_new in saved:
            recorded = (record.get_incident(unexplained.id) or unexplained).finalise_if_explained()
            incident = recorded.incident
            if is_new and incident.until is not None:
                # What happened before the history began was not missed.
                was_watched = bool(self._store.reports(recorded.operator, until=incident.until, limit=1))
                record.put_incident(replace(recorded, awaits_summary=was_watched))
            elif is_new or incident.until is not None:
                notice = describe_turn(recorded, time, report)
                notices += self._follow(replace(recorded, announced_as=notice.code), notice)
            elif needs_phase_notice(recorded):
                notices += self._follow(recorded, describe_phase(recorded, time, report))
            elif needs_harm_notice(recorded, time):
                notices += self._publish(
                    recorded, replace(describe_turn(recorded, time, report), kind=NoticeKind.WORSE)
                )
        return notices

    def _follow(self, recorded: RecordedIncident, notice: Notice) -> Sequence[Notice]:
        """Note that an incident's last phase is announced, and return its notice if that is wanted."""
        begins = (phase.since for phase in recorded.incident.phases[1:][-1:])
        return self._publish(replace(recorded, announced_phases=(*recorded.announced_phases, *begins)), notice)

    def _publish(self, recorded: RecordedIncident, notice: Notice) -> Sequence[Notice]:
        """Note that an incident's harms so far are announced, and return its notice if that is wanted."""
        _LOG.info("%s: incident %d: %s", recorded.operator, recorded.id, printable(notice.summary))
        counts = {harms.kind: harms.count for harms in recorded.incident.harms}
        self._store.record.put_incident(replace(recorded, announced_harms=counts, announced_at=notice.time))
        return self._notifier.follow_incident(notice)

    def _add_report(self, operator: str, time: float, report: Report, entry: Entry | None) -> list[Notice]:
        record = self._store.record
        saved = [] if entry is None else record.save(entry)
        record.explain(operator, report)
        previous = self.changes.get_published(operator)
        report, decided = self._keep(operator, time, report)
        notifier = self._notifier
        for change in decided:
            _LOG.info("%s: %s", operator, describe_verdict(report, change).summary)
        verdicts = [notice for change in decided for notice in notifier.announce(operator, time, report, change)]
        if report.recommendation is not None:
            self.changes.published[operator] = replace(report.recommendation, loads=(), days=())
            raises_limit = report.advice.memory_bytes.moves or report.recommendation.raises_cpu_for_probe
            is_needed = bool(report.recommendation.needed) or raises_limit
            if is_needed and report.recommendation.revision > (0 if previous is None else previous.revision):
                verdicts += notifier.recommend(operator, time, report)
        verdicts = [add_server_failures(notice, report) for notice in verdicts]
        notices = [add_server_failures(notice, report) for notice in self._announce(saved, time, report)]
        notices += notifier.follow_unchecked(operator, time, report)
        if not self.changes.mixes_settings(operator, report):
            # What only the analysis takes for an ongoing incident is announced as a finding.
            over = (incident for incident in report.incidents if incident.until is not None)
            ongoing = (recorded.incident for recorded in record.get_ongoing(operator).values())
            notices += notifier.report(operator, time, replace(report, incidents=(*over, *ongoing)))
        return notices + verdicts

    def has_failed(self, operator: str) -> bool:
        """Whether an operator's last analysis failed; raises a StoreReadError."""
        status = self._store.status(operator)
        return status is not None and status.failure is not None

    def contact(self, operator: str, time: float, outdated: Outdated | None) -> None:
        """Send a notice that an operator is lost, or that it is back if `outdated` is None."""
        if outdated is not None and operator not in self._lost:
            _LOG.warning("%s: state is unknown: %s", operator, printable(outdated.reason))
            self._lost.add(operator)
        elif outdated is None and operator in self._lost:
            _LOG.info("%s: its data arrive again", operator)
            self._lost.discard(operator)
        if (outdated is not None) != self._notifier.is_lost(operator):
            self._commit(operator, lambda: self._notifier.follow_contact(operator, time, outdated))

    def _commit(self, operator: str, add: Callable[[], Sequence[Notice]], *, is_durable: bool = True) -> bool:
        """Store something together with its notices, or neither; return which."""
        with self._lock:
            memories: tuple[dict[str, Any], ...] = (self._notifier.known, self._notices, self.changes.published)
            before = [{operator: memory[operator]} if operator in memory else {} for memory in memories]
            try:
                with self._store.transaction(is_durable=is_durable):
                    if notices := add():
                        self._send(notices)
                    sent = self._notifier.known.get(operator)
                    self._store_notices(operator, None if sent is None else msgspec.json.encode(sent))
            except (StoreReadError, StoreWriteError) as error:
                self._record_error(operator, error)
                for memory, earlier in zip(memories, before, strict=True):
                    memory.pop(operator, None)
                    memory.update(earlier)
                return False
            return True

    def _keep(self, operator: str, time: float, report: Report) -> tuple[Report, list[Change]]:
        """Store a report; return that, and the changes that got a verdict."""
        last, decided = None, []
        with self._tracking(operator):
            last, known = self._store.latest(operator), find_last_with_settings(self._store, operator)
            if known is not None and (shows_settings(summarise_report(report)) or not shows_settings(known.verdict)):
                decided += self.changes.record(operator, time, report, known)
                report = self.changes.add_earlier_loads(operator, time, report, known)
        verdict = summarise_report(report)
        try:
            number = self._store.add_report(operator, time, verdict, render_json(report).encode())
        except (StoreReadError, StoreWriteError) as error:
            self._record_error(operator, error)
            return report, decided
        self.not_kept.pop(operator, None)
        if last is None or _get_state(last.verdict) != _get_state(verdict):
            _LOG.info("%s: state is %s: %s", operator, _get_state(verdict), printable(verdict.verdict))
        with self._tracking(operator):
            decided += self.changes.measure(operator, time, number, report)
        return report, decided

    @contextmanager
    def _tracking(self, operator: str) -> Iterator[None]:
        """Keep an error in tracking changes from losing the report."""
        try:
            yield
        except StoreWriteError as error:
            self._record_error(operator, error)
        except StoreReadError as error:
            _LOG.warning("%s: its changes of settings cannot be tracked: %s", operator, error)

    def failure(self, operator: str, time: float, failure: FleetFailure) -> None:
        """Store a failed analysis."""
        try:
            self._store.add_failure(operator, time, failure)
        except StoreWriteError as error:
            self._record_error(operator, error)

    def forget(self) -> None:
        """Forget the notices and recommendations of operators that the store no longer has."""
        with self._lock:
            gone = {*self._notifier.known, *self.changes.published}.difference(self._store.operators())
            self._notifier.forget(gone)
            for name in gone:
                self._notices.pop(name, None)
                self.changes.published.pop(name, None)

    def _store_notices(self, operator: str, sent: bytes | None) -> None:
        """Store the sent notices if they changed; a failure is retried next time."""
        if sent == self._notices.get(operator):
            return
        try:
            self._store.set_sent_notices(operator, sent)
        except StoreWriteError as error:
            self._record_error(operator, error)
            return
        if sent is None:
            self._notices.pop(operator, None)
        else:
            self._notices[operator] = sent

    def _record_error(self, operator: str, error: StoreReadError | StoreWriteError) -> None:
        self.write_failures += 1
        self.not_kept[operator] = str(error)
        # Logs only at powers of two, so that a full disk does not fill the log.
        if self.write_failures & (self.write_failures - 1) == 0:
            _LOG.warning("%s: result not stored (%d storage errors so far): %s", operator, self.write_failures, error)


def _get_state(verdict: FleetVerdict) -> str:
    """Return the present state, with the finding of a problem."""
    if verdict.is_unknown:
        return Health.UNKNOWN.label
    health = Health.from_severity(verdict.severity_now)
    platform = Health.from_severity(verdict.platform_severity_now)
    return (
        health.label if health is Health.OK else f"{health.label} ({verdict.finding.value}; platform {platform.label})"
    )


_SENT: "msgspec.json.Decoder[dict[str, SentNotice]]" = msgspec.json.Decoder(dict[str, SentNotice])


def load_sent_notices(store: Store) -> dict[str, dict[str, SentNotice]]:
    """Load the sent notices for a notifier; unreadable ones are skipped."""
    known = {}
    for operator, data in store.get_sent_notices().items():
        try:
            known[operator] = {key: sent for key, sent in _SENT.decode(mask_result(data)).items() if is_notice_key(key)}
        except msgspec.MsgspecError as error:
            _LOG.warning("%s: its sent notices cannot be read, so some may be sent again: %s", operator, error)
    return known
