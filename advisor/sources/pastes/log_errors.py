"""Passes the errors and waits in an operator's log to a `Judge`."""

import re
from collections.abc import Iterable, Iterator
from datetime import UTC, datetime
from functools import lru_cache
from typing import Any, Final, NamedTuple

from msgspec import structs

from advisor.knowledge.logs import ERROR_MESSAGE, RECONCILE_ID_FIELD
from advisor.model.inputs.source_data import LogRecord, Subject
from advisor.model.reason import ObjectId, ReasonKind, Statement, StatementSource
from advisor.reasons.components.operator import CANCELED, DISCOVERY
from advisor.reasons.endings.evidence import Ending
from advisor.reasons.holds import RETRY_SECONDS
from advisor.reasons.judge import Judge
from advisor.reasons.matching import Match, explain_harmless, list_explained_kinds, match_statement
from advisor.sources.kubernetes.objects.statuses import cut_message
from advisor.sources.logs.logged_states import LoggedStates, find_cause
from advisor.sources.logs.operator_log import ERROR_LEVELS, as_text
from advisor.sources.pastes.cancellations import Cancellations, GivenUp
from advisor.sources.pastes.log_lines import KlogTime, read_fields
from advisor.sources.pastes.logged_endings import add_earlier_status, read_logged_ending
from advisor.sources.pastes.loose_messages import sounds_like_error
from advisor.sources.text.log_time import LogClock

ROUTINE: Final = "usual for a moment while an object or a new Pod starts"
_CONTROLLER: Final = re.compile(r"ray(?:cluster|job|service|cronjob)", re.IGNORECASE)
_KEY_FIELDS: Final = ("NamespacedName", "ServiceName", "cluster name", "name")
"""Where releases before 1.1 name the object."""
_EMPTY_MESSAGES: Final = (ERROR_MESSAGE, "Reconciliation error", "Error reconcile resources")
"""Generic messages that add nothing to the field ``error``."""
_LOGGED_EVENT: Final = re.compile(r"(?:events\s+)?(?:Normal|Warning)")
"""Before 1.0 the operator also logged its Events, at debug level."""
_RECONCILE_START: Final = re.compile(r"reconciling (?:RayCluster|RayJob|RayService|the cluster component)", re.I)
"""The first line of a reconcile before KubeRay 1.1, which had no reconcile IDs."""
_WAITING_STATES: Final = ("", "New", "Initializing")
_FROM_PARSER: Final = frozenset({Subject.ERROR, Subject.FAILURE, Subject.LEADER_LOST})
_SAME_RECONCILE_SECONDS: Final = 0.1
_HARMLESS_SECONDS: Final = 300.0
"""A retry settles a harmless error within seconds."""
_MIN_LASTING_LINES: Final = 5
_DELETED: Final = re.compile(r"(?:instance|resource) not found")
_API_GROUP: Final = re.compile(r"\A[a-z0-9.-]{1,253}\Z")
_STATING_FIELD: Final = re.compile(r"^(?!old).*(?:reason|message)$", re.IGNORECASE)


class _Key(NamedTuple):
    controller: str = ""
    namespace: str = ""
    name: str = ""


class _Stated(NamedTuple):
    """The latest error of a key."""

    reconcile_id: str
    time: float
    match: Match


class ErrorRun(NamedTuple):
    """Errors of one object that are harmless one by one, without a success in between; Unix times."""

    name: str
    meaning: str
    text: str
    first: float
    last: float
    line_count: int
    reconcile_ids: set[str]  # from that of the last error on


class LogErrors:
    """Reads the lines that state a failure; ``harmless`` has the first text and the count for each explanation.

    ``explaining`` has the first statement that is the likely cause of each kind of reason, if there is such a reason.
    ``lasting`` has the errors that have repeated for too long to be called harmless, by their explanation.
    ``first_failures`` has namespace, name and time of the errors in each object's first logged reconcile.

    Args:
        reference: Unix time near the log's, for lines without a year or a time.
    """

    def __init__(self, tracker: Judge, reference: float) -> None:
        self.entries = 0
        self.has_dates = False
        self.last_error = ""
        self.final_error = ""  # the last entry, if that is an error outside of a reconcile
        self.last_unknown = ""  # below error level, but with an error's field or words
        self.harmless: dict[str, tuple[str, int]] = {}
        self.lasting: dict[str, ErrorRun] = {}
        self.first_failures: set[tuple[str, str, float]] = set()
        self._first_reconciles: dict[_Key, str] = {}  # their IDs
        self.cancellations = Cancellations()
        self._discovery: ErrorRun | None = None  # since the operator's last start
        self._runs: dict[_Key, ErrorRun] = {}
        self.explaining: dict[ReasonKind, Statement] = {}
        self.groups: set[str] = set()  # the API groups of the controllers that name theirs
        self._states = LoggedStates()
        self._tracker = tracker
        self._clock = LogClock()
        self._time = self._clock.seconds(datetime.fromtimestamp(reference, UTC).isoformat())
        self._end: float | None = None
        self._keys: dict[str, _Key] = {}  # the latest of each controller
        self._stated: dict[_Key, _Stated] = {}
        self._endings: dict[tuple[_Key, str], tuple[LogRecord, Ending]] = {}  # by key and reconcile

    @property
    def end(self) -> float:
        """Unix time of the last line."""
        return self._time if self._end is None else self._end

    @property
    def given_up(self) -> GivenUp | None:
        """The canceled requests that no stop of the operator explains."""
        return self.cancellations.find_given_up(self.end)

    def scan(self, lines: Iterable[bytes]) -> Iterator[bytes]:
        """Yield all lines; those that cannot state a failure are not decoded."""
        for line in lines:
            is_plain = b'"reconcileID"' in line and b'"error"' not in line and line.startswith(b'{"level":"')
            is_plain = is_plain and not self._states.may_change(line)
            start = line.find(b'"msg":"') + len('"msg":"')
            is_notable = not is_plain or _is_notable(line[start : line.find(b'"', start)])
            if is_notable or (self._stated and b"JobDeploymentStatus" in line):
                self._add_entry(read_fields(line))
            else:
                self.entries += 1
                self.final_error = ""
            yield line

    def judge_states(self) -> Judge:
        """Return a judge of its own for the failures in the last logged status of each object."""
        judge = Judge()
        for record in self._states.list_failures():
            judge.add_error(structs.replace(record, detail=cut_message(record.detail)))
        return judge

    def add_record(self, record: LogRecord) -> None:
        """Add a record of the log's parser, which shows that a reconcile has followed an error."""
        if record.name and record.subject not in _FROM_PARSER:
            self._take_time(record.time)
            self._tracker.add_record(record)
            key = _Key(record.controller, record.namespace, record.name)
            self._first_reconciles.setdefault(key, record.reconcile_id)
            if key in self._runs and self._is_after_success(key, record):
                del self._runs[key]

    def _is_after_success(self, key: _Key, record: LogRecord) -> bool:
        """Whether a reconcile has ended without an error since a key's last one; it need not log its end."""
        run = self._runs[key]
        run.reconcile_ids.add(record.reconcile_id)
        return record.subject is Subject.END or len(run.reconcile_ids) > 2

    def _add_entry(self, fields: dict[str, Any]) -> None:
        message = _get_text(fields, "msg").strip()
        if not message:
            return
        self.entries += 1
        self._read_time(fields.get("ts"))
        self.cancellations.add_line(self._time, message)
        self.groups.update(_API_GROUP.findall(_get_text(fields, "controllerGroup")))
        key, reconcile_id = self._find_key(fields), _get_text(fields, RECONCILE_ID_FIELD)
        if key in self._stated and _shows_progress(fields, self._stated[key].match.kind):
            del self._stated[key]
            self._tracker.add_record(self._make_record(Subject.END, key, f"after {reconcile_id}"))
        if not reconcile_id and _RECONCILE_START.match(message):
            self._tracker.add_record(self._make_record(Subject.LINE, key, str(self._time)))
        error = _get_text(fields, "error", "err", "panic", "detail")
        if _LOGGED_EVENT.fullmatch(message):
            message = error = _get_text(fields, "message") or message
        text = error if message in (*_EMPTY_MESSAGES, error) and error else ": ".join(filter(None, (message, error)))
        statement = Statement(source=StatementSource.LOG, message=cut_message(text))
        level = _get_text(fields, "level").lower()
        match = match_statement(statement)
        record = self._make_record(Subject.ERROR, key, reconcile_id, statement.message)
        is_of_reconcile = bool(reconcile_id or key.name) or message in _EMPTY_MESSAGES
        is_fault = match is not None and not match.is_routine and (level in ERROR_LEVELS or match.stops_operator)
        self.final_error = statement.message if is_fault and not is_of_reconcile else ""
        if match is None or match.is_known:
            self.explaining = dict.fromkeys(list_explained_kinds(statement), statement) | self.explaining
        self._follow_ending(key, reconcile_id, fields)
        if match is None:
            self._add_harmless(key, record, explain_harmless(statement) or "", has_failed=message == ERROR_MESSAGE)
        elif match.has_failed and (ending := read_logged_ending(fields)):
            self._add_ending(key, record, match, ending)
        elif (level in ERROR_LEVELS and " " in text) or _is_failure(record.detail, match, level, has_error=bool(error)):
            self._add_error(record, match)
        elif not self._states.add(record, fields) and not match.is_known:
            unknown = statement.message if error else _find_alarming_text(statement.message, fields)
            self.last_unknown = unknown or self.last_unknown

    def _add_ending(self, key: _Key, record: LogRecord, match: Match, ending: Ending) -> None:
        """Pass on the line with which KubeRay fails a RayJob at a deadline."""
        ending = ending._replace(has_dashboard_failed=self._tracker.has_failed_call(record))
        self._endings[key, record.reconcile_id] = record, ending
        self._add_error(record, match)
        self._tracker.add_ending(record, ending)

    def _follow_ending(self, key: _Key, reconcile_id: str, fields: dict[str, Any]) -> None:
        """Add the status that such a failure replaces, which its reconcile logs next."""
        if "old JobStatus" in fields and (key, reconcile_id) in self._endings:
            record, ending = self._endings.pop((key, reconcile_id))
            self._tracker.add_ending(record, add_earlier_status(ending, fields))

    def _add_harmless(self, key: _Key, record: LogRecord, meaning: str, *, has_failed: bool) -> None:
        self._count_harmless(meaning, record.detail)
        if meaning == CANCELED:
            self.cancellations.add_canceled(record.time, record.detail)
        if meaning == DISCOVERY:
            self._extend_discovery(record)
        if has_failed and key.name:
            self._extend_run(key, record, meaning)
        if has_failed and key.name and key.controller == "raycluster":
            self._tracker.loops.add_error(ObjectId("RayCluster", key.namespace, key.name), record)
        if _DELETED.search(record.detail):
            self._states.forget(record)

    def _count_harmless(self, meaning: str, text: str) -> None:
        first, count = self.harmless.get(meaning, (text, 0))
        self.harmless[meaning] = first, count + 1

    def _extend_run(self, key: _Key, error: LogRecord, meaning: str) -> None:
        run = ErrorRun(key.name, meaning, error.detail, error.time, error.time, 1, {error.reconcile_id})
        before = self._runs.get(key)
        if before is not None and before.meaning == meaning and error.time - before.last <= RETRY_SECONDS:
            run = run._replace(first=before.first, line_count=before.line_count + 1)
        self._runs[key] = run
        if run.line_count >= _MIN_LASTING_LINES and run.last - run.first >= _HARMLESS_SECONDS:
            self.lasting[meaning] = run

    def _extend_discovery(self, wait: LogRecord) -> None:
        """Note a throttled discovery of APIs. Minutes of it without a new start are not one start's discovery."""
        run = self._discovery
        if run is None or self.cancellations.has_stop_after(run.last):
            run = ErrorRun("", DISCOVERY, wait.detail, wait.time, wait.time, 0, set())
        self._discovery = run._replace(last=wait.time, line_count=run.line_count + 1)
        if wait.time - run.first >= _HARMLESS_SECONDS:
            self.lasting[DISCOVERY] = self._discovery

    def _add_error(self, record: LogRecord, match: Match) -> None:
        """Pass an error on, unless it only repeats or follows from one that its reconcile has logged."""
        key = _Key(record.controller, record.namespace, record.name)
        before = self._stated.get(key)
        if before is not None and _adds_nothing(record, match, before):
            return
        self._stated[key] = _Stated(record.reconcile_id, record.time, match)
        if match.is_routine:
            self._count_harmless(ROUTINE, record.detail)
        elif match.kind is not ReasonKind.CLUSTER_NOT_READY:
            self.last_error = record.detail
        first_id = self._first_reconciles.setdefault(key, record.reconcile_id)
        is_plain_wait = match.kind is ReasonKind.CLUSTER_NOT_READY and match.is_vague
        if first_id and first_id == record.reconcile_id and not is_plain_wait:
            self.first_failures.add((key.namespace, key.name, record.time))
        if match.stops_operator and not key.name:
            self._tracker.add_record(self._make_record(Subject.FAILURE, _Key(), "", record.detail))
        else:
            self._tracker.add_error(record)

    def _make_record(self, subject: Subject, key: _Key, reconcile_id: str, detail: str = "") -> LogRecord:
        return LogRecord(time=self._time, subject=subject, reconcile_id=reconcile_id, detail=detail, **key._asdict())

    def _read_time(self, stamp: object) -> None:
        """Set the time of the current line; one without a readable time has that of the line before it."""
        try:
            if isinstance(stamp, KlogTime):
                self._take_time(self._clock.seconds_without_year(*stamp), is_dated=False)
            elif time := self._clock.seconds(stamp):
                self._take_time(time)
        except (ValueError, OverflowError):
            return

    def _take_time(self, time: float, *, is_dated: bool = True) -> None:
        self._time = time
        self.has_dates |= is_dated
        if self._end is None or time > self._end:
            self._end = time

    def _find_key(self, fields: dict[str, Any]) -> _Key:
        """Return the object that a line is about; old releases name it only in some lines of a reconcile."""
        if isinstance(about := fields.get("object"), dict):  # of a logged Event
            fields = {**about, "controllerKind": about.get("kind")}
        match = _CONTROLLER.search(_get_text(fields, "reconciler kind", "controllerKind", "logger", "controller"))
        if match is None:
            return _Key()
        controller = match[0].lower()
        latest = self._keys.get(controller, _Key(controller))
        own = (value for field, value in fields.items() if field.lower() == controller)
        for value in (*own, *map(fields.get, _KEY_FIELDS)):
            if isinstance(value, dict):
                value = f"{_get_text(value, 'namespace', 'Namespace')}/{_get_text(value, 'name', 'Name')}"  # noqa: PLW2901
            if isinstance(value, str) and (named := re.fullmatch(r"(?:([a-z0-9-]*)/)?([a-z0-9.-]+)", value)):
                namespace = named[1] or _get_text(fields, "namespace")
                latest = _Key(controller, namespace or (latest.namespace if latest.name == named[2] else ""), named[2])
                break
        self._keys[controller] = latest
        return latest


def _adds_nothing(record: LogRecord, match: Match, before: _Stated) -> bool:
    """Whether an error only repeats or follows from the previous one of its key."""
    is_near = abs(record.time - before.time) < _SAME_RECONCILE_SECONDS
    if record.controller or before.match.kind is match.kind is ReasonKind.OTHER:
        is_same = before.reconcile_id == record.reconcile_id if record.reconcile_id else is_near
        return (is_same and match.rank >= before.match.rank) or (before.match.is_known and not match.is_known)
    # After "failing open", the API server logs the error of the same webhook again without those words.
    is_same_webhook = match.kind is ReasonKind.WEBHOOK_UNREACHABLE and match.values == before.match.values
    return is_near and is_same_webhook and match.rank > before.match.rank


def _is_failure(text: str, match: Match, level: str, *, has_error: bool) -> bool:
    """Whether a line below error level states a failure."""
    return match.is_known and (has_error or level == "warn" or match.is_logged_as_info or bool(find_cause(text)))


def _find_alarming_text(message: str, fields: dict[str, Any]) -> str:
    """Return the message, or a field for a reason or a message, if it sounds like an error; else ""."""
    stated = (as_text(value) for name, value in fields.items() if _STATING_FIELD.search(name))
    return next((text for text in (message, *stated) if " " in text and sounds_like_error(text)), "")


def _shows_progress(fields: dict[str, Any], kind: ReasonKind) -> bool:
    """Whether a line shows that a RayJob has passed the step at which it failed or waited."""
    state = _get_text(fields, "new JobDeploymentStatus", "newJobDeploymentStatus", "JobDeploymentStatus")
    if kind is ReasonKind.CLUSTER_NOT_READY:
        return state not in _WAITING_STATES
    return state == "Complete" or _get_text(fields, "new JobStatus", "newJobStatus") in ("RUNNING", "SUCCEEDED")


def _get_text(fields: dict[str, Any], *names: str) -> str:
    """Return the first of the fields that is a text."""
    return next(filter(None, (as_text(fields.get(name)) for name in names)), "")


@lru_cache(maxsize=4096)
def _is_notable(message: bytes) -> bool:
    """Whether the catalogue knows a message, as a reason or as harmless."""
    match = match_statement(Statement(source=StatementSource.LOG, message=message.decode("utf-8", "replace")))
    return match is None or match.is_known
