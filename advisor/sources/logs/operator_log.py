"""Parser of the operator's log: zap's JSON and console lines, and klog's text lines.

KubeRay writes the fields in a fixed order (ray-operator/main.go and the log constructors of its controllers): level,
time, logger, message, key, reconcile ID. Most lines matter only for these and repeat many times a reconcile. So a line
that begins like the previous one is compared, not parsed; other beginnings match one pattern; JSON is decoded only for
the remaining lines, and for those whose later fields matter.
"""

import json
import re
from collections.abc import Iterable, Iterator
from functools import lru_cache
from typing import Any, NamedTuple

from advisor.knowledge.logs import (
    ERROR_MESSAGE,
    EXPECTATION_FIELD,
    GROUP_EXPECTATION_TEXT,
    HEAD_EXPECTATION_TEXT,
    LAST_MESSAGES,
    LEADER_LOST_TEXT,
    LEASE_ACQUIRED_MESSAGE,
    LEASE_RENEW_FAILED_TEXT,
    LOGGER_TO_CONTROLLER,
    ORDERLY_STOP_PATTERN,
    POD_CREATED_MESSAGES,
    RECONCILE_ID_FIELD,
    REQUEUE_MESSAGE,
    REQUEUE_SECONDS_FIELD,
    SOURCE_STARTED_MESSAGE,
    THROTTLE_MESSAGES,
    VERBOSE_END_PREFIXES,
    VERBOSE_LEVEL,
    VERBOSE_REQUEUE_AFTER_PREFIX,
    VERBOSE_REQUEUE_MESSAGE,
    VERBOSE_START_MESSAGE,
    WORKERS_STARTED_COUNT_FIELD,
    WORKERS_STARTED_MESSAGE,
    is_conflict,
)
from advisor.model.inputs.source_data import LogRecord, Subject
from advisor.sources.logs.log_envelope import EnvelopeRemover
from advisor.sources.text.log_time import LogClock, parse_delay
from advisor.sources.text.masking import mask_secrets

BACKOFF = "requeue"
"""Detail of an end after which the key is requeued with backoff."""
ERROR_LEVELS = ("error", "dpanic", "panic", "fatal")
DELETION_MESSAGES = {"Deleting pod": ("Pod", "name"), "reconcileRayCluster": ("RayCluster", "delete Ray cluster")}
"""Deletions that KubeRay sends whether or not it has done so before, with the kind and the field of the name."""

_FRONT = re.compile(
    rb'\{"level":"(?P<level>[^"\\]*)","ts":"(?P<ts>[^"\\]*)","logger":"(?P<logger>[^"\\]*)","msg":"(?P<msg>[^"\\]*)",'
    rb'(?P<owner>"\w+": ?\{[^{}]*\}, ?"' + RECONCILE_ID_FIELD.encode() + rb'": ?"[^"\\]*")'
)
_KLOG = re.compile(r"[IWEF](\d{4}) (\d\d:\d\d:\d\d\.\d+) +\d+ [^\]\s]+\] (.*)", re.DOTALL)
"""A line in klog's format, which client-go used before KubeRay 1.3."""

_EXPECTATION = f'"{EXPECTATION_FIELD}":'.encode()
_EXPECTATION_LETTER = ord(EXPECTATION_FIELD[0])
"""An integer, which is several times faster to search for than a bytes object."""
_EXPECTATION_GROUP_FIELD = "worker group"
_HEAD_GROUP = "head"
_VERBOSE = f"Level({-VERBOSE_LEVEL})".encode()
_POD_DELETED_MESSAGES = ("Randomly deleting Pod", "Deleted worker Pod for RayCluster")
_THROTTLES = tuple((throttle, re.compile(throttle.pattern)) for throttle in THROTTLE_MESSAGES)
_THROTTLE_PREFIXES = tuple(throttle.prefix for throttle in THROTTLE_MESSAGES)
_SURROGATES = re.compile("[\ud800-\udfff]")
_MAX_NAME_CHARACTERS = 253
_SHOWN_CHARACTERS = 80
_CACHE_SIZE, _HEAD_CACHE_SIZE = 4096, 16
"""Cache sizes for owners and messages, and for the text before the time; a log has few at a time."""


class _Owner(NamedTuple):
    """Controller, key and reconcile of a log line."""

    controller: str = ""
    namespace: str = ""
    name: str = ""
    reconcile_id: str = ""


class _Meaning(NamedTuple):
    """Event that a log line reports."""

    subject: Subject = Subject.LINE
    delay_seconds: float | None = None
    detail: str = ""
    exact: bool = False


_PLAIN = _Meaning()
_MEANINGS = {
    **dict.fromkeys(POD_CREATED_MESSAGES, _Meaning(Subject.POD_CREATED)),
    **dict.fromkeys(_POD_DELETED_MESSAGES, _Meaning(Subject.POD_DELETED)),
    **{text: _Meaning(Subject.LAST_LINE, seconds) for text, seconds in LAST_MESSAGES.items()},
    SOURCE_STARTED_MESSAGE: _Meaning(Subject.SOURCE_STARTED),
}
# Old releases write these in lower case, followed by the lease's name.
_LEASE_ACQUIRED, _RENEW_FAILED = LEASE_ACQUIRED_MESSAGE.lower(), LEASE_RENEW_FAILED_TEXT.lower()
_ORDERLY_STOP = re.compile(ORDERLY_STOP_PATTERN)


def _first_wins(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    """Build a JSON object with the first of duplicate keys, which KubeRay writes on some errors."""
    result: dict[str, Any] = {}
    for key, value in pairs:
        result.setdefault(key, value)
    return result


_DECODER = json.JSONDecoder(object_pairs_hook=_first_wins)


def decode_fields(line: bytes) -> dict[str, Any]:
    """Decode a JSON line."""
    fields: dict[str, Any] = _DECODER.decode(line.decode("utf-8", "replace"))
    return fields


def as_text(value: object) -> str:
    """Return a text without lone surrogates, which cannot be encoded; "" for other types."""
    return _SURROGATES.sub("\N{REPLACEMENT CHARACTER}", value) if isinstance(value, str) else ""


def _owner(logger: object, fields: dict[str, Any]) -> _Owner:
    spec = LOGGER_TO_CONTROLLER.get(as_text(logger))
    if spec is None:
        return _Owner()
    key = fields.get(spec.key_field)
    named = key if isinstance(key, dict) else {}
    return _Owner(
        spec.controller,
        as_text(named.get("namespace")),
        as_text(named.get("name")),
        as_text(fields.get(RECONCILE_ID_FIELD)),
    )


@lru_cache(_CACHE_SIZE)
def _front_owner(logger: bytes, members: bytes) -> _Owner:
    """Decode the owner from the fields at the beginning of a line."""
    return _owner(logger.decode("utf-8", "replace"), decode_fields(b"{" + members + b"}"))


@lru_cache(_CACHE_SIZE)
def _meaning_by_message(level: bytes, message: bytes) -> _Meaning | None:
    """Classify a line by level and message; None where later fields decide."""
    text = message.decode("utf-8", "replace")
    if level == _VERBOSE:
        return _verbose_meaning(text)
    if text in (ERROR_MESSAGE, REQUEUE_MESSAGE, WORKERS_STARTED_MESSAGE) or text.startswith(_THROTTLE_PREFIXES):
        return None
    lowered = text.lower()
    if lowered.startswith(_RENEW_FAILED) or text in DELETION_MESSAGES:
        return None
    return _Meaning(Subject.LEADER_ACQUIRED) if lowered.startswith(_LEASE_ACQUIRED) else _MEANINGS.get(text, _PLAIN)


def _verbose_meaning(message: str) -> _Meaning:
    """Classify the verbose messages at the start and end of a reconcile."""
    if message == VERBOSE_START_MESSAGE:
        return _Meaning(Subject.START, exact=True)
    if message.startswith(VERBOSE_REQUEUE_AFTER_PREFIX):
        return _Meaning(Subject.END, parse_delay(message.removeprefix(VERBOSE_REQUEUE_AFTER_PREFIX)), exact=True)
    if message == VERBOSE_REQUEUE_MESSAGE:
        return _Meaning(Subject.END, detail=BACKOFF, exact=True)
    return _Meaning(Subject.END, exact=True) if message.startswith(VERBOSE_END_PREFIXES) else _PLAIN


def _meaning_by_fields(message: str, fields: dict[str, Any]) -> _Meaning:
    error = as_text(fields.get("error"))
    if message == ERROR_MESSAGE:
        return _Meaning(Subject.CONFLICT if is_conflict(error) else Subject.ERROR, detail=error)
    if message == REQUEUE_MESSAGE:
        return _Meaning(Subject.END, parse_delay(fields.get(REQUEUE_SECONDS_FIELD)))
    if message.startswith(_THROTTLE_PREFIXES):
        return _throttle(message, fields)
    if message == WORKERS_STARTED_MESSAGE:
        return _Meaning(Subject.WORKERS_STARTED, detail=str(fields.get(WORKERS_STARTED_COUNT_FIELD, "")))
    if error == LEADER_LOST_TEXT or message.lower().startswith(_RENEW_FAILED):
        is_orderly = _ORDERLY_STOP.search(f"{message} {error} {as_text(fields.get('err'))}")
        return _PLAIN if is_orderly else _Meaning(Subject.LEADER_LOST)
    return _deletion(message, fields) or _expectation(as_text(fields.get(EXPECTATION_FIELD)), fields)


def _deletion(message: str, fields: dict[str, Any]) -> _Meaning | None:
    kind, field = DELETION_MESSAGES.get(message, ("", ""))
    name = kind and as_text(fields.get(field))[:_MAX_NAME_CHARACTERS]
    return _Meaning(Subject.POD_DELETED, detail=f"{kind}/{name}") if name else None


def _expectation(expectation: str, fields: dict[str, Any]) -> _Meaning:
    """Classify a wait until the cache shows earlier Pod changes."""
    if expectation.startswith(HEAD_EXPECTATION_TEXT):
        return _Meaning(Subject.EXPECTATION, detail=_HEAD_GROUP)
    if expectation.startswith(GROUP_EXPECTATION_TEXT):
        return _Meaning(Subject.EXPECTATION, detail=as_text(fields.get(_EXPECTATION_GROUP_FIELD)))
    return _PLAIN


def _throttle(message: str, fields: dict[str, Any]) -> _Meaning:
    """Classify a wait in the client's limiter."""
    for throttle, pattern in _THROTTLES:
        if not message.startswith(throttle.prefix):
            continue
        if throttle.fields:
            delay, verb, url = (fields.get(throttle.fields[index]) for index in (0, 2, 3))
        else:
            match = pattern.match(message)
            delay, verb, url = match.group("delay", "verb", "url") if match else (None, "", "")
        seconds = parse_delay(delay)
        if seconds is not None:
            return _Meaning(Subject.THROTTLED, seconds, f"{as_text(verb)} {as_text(url)}")
    return _PLAIN


class _Shape(NamedTuple):
    """Bytes that the lines of one reconcile share.

    ``meanings`` holds the event by the bytes from the end of the time to the end of the message.
    """

    head: bytes = b""
    head_bytes: int = 0
    stamp_end: int = 0
    message_at: int = 0
    after: bytes = b""
    owner: _Owner = _Owner()
    meanings: dict[bytes, _Meaning] = {}  # noqa: RUF012 - the initial shape, which is never changed


class LogParser:
    """Parses log lines, and counts them in ``lines`` and ``unreadable``.

    Without ``repeats``, only the first and last of consecutive plain lines of one reconcile give a record, which
    suffices for its duration.
    """

    def __init__(self, *, repeats: bool = True) -> None:
        self.lines = 0
        self.unreadable = 0
        self._first_unreadable = b""
        self._envelopes = EnvelopeRemover()
        self._repeats = repeats
        self._clock = LogClock()
        self._shape = _Shape()
        self._meanings: dict[bytes, dict[bytes, _Meaning]] = {}
        self._repeated: tuple[bytes, tuple[LogRecord]] | None = None

    @property
    def problem(self) -> str:
        """`reason` if most lines are unreadable; "" otherwise."""
        return self.reason if 2 * self.unreadable > self.lines else ""

    @property
    def reason(self) -> str:
        """Why lines were skipped, with the first one."""
        first = mask_secrets(self._first_unreadable.decode("utf-8", "replace"))[:_SHOWN_CHARACTERS]
        return f"no lines of an operator's log, the first is {first!a}"

    def records(self, lines: Iterable[bytes]) -> Iterator[LogRecord]:
        """Yield the records of readable lines (JSON or klog's, with a time), and count the others."""
        head, head_bytes, stamp_end, message_at, after, _, meanings = self._shape
        after_bytes, last = len(after), b""
        for line in self._envelopes.remove(lines):
            end = line.find(b'"', message_at)
            meaning = meanings.get(line[stamp_end:end]) if line[end : end + after_bytes] == after else None
            if line[:head_bytes] != head or (_EXPECTATION_LETTER in line and _EXPECTATION in line):
                meaning = None
            self.lines += 1
            if meaning is _PLAIN and not self._repeats:
                last = line
                continue
            if last:
                yield from self._parse_known(last, _PLAIN)
                last = b""
            if meaning is not None:
                yield from self._parse_known(line, meaning)
                continue
            yield from self._parse_unknown(line)
            head, head_bytes, stamp_end, message_at, after, _, meanings = self._shape
            after_bytes = len(after)
        if last:
            yield from self._parse_known(last, _PLAIN)

    def _parse_known(self, line: bytes, meaning: _Meaning) -> tuple[LogRecord, ...]:
        """Parse a line of the known shape."""
        try:
            return self._parse_by_shape(line, meaning)
        except (ValueError, OverflowError):
            # Its time has an unusual format.
            return self._parse_unknown(line)

    def _parse_by_shape(self, line: bytes, meaning: _Meaning) -> tuple[LogRecord]:
        """Parse a line of the known shape; a ValueError if its time cannot be read."""
        shape = self._shape
        stamp = line[shape.head_bytes : shape.stamp_end]
        is_plain = meaning is _PLAIN
        if is_plain and self._repeated is not None and stamp == self._repeated[0]:
            return self._repeated[1]
        record = (_make_record(self._clock.seconds(stamp.decode("utf-8", "replace")), shape.owner, meaning),)
        if is_plain:
            self._repeated = stamp, record
        return record

    def _parse_unknown(self, line: bytes) -> tuple[LogRecord, ...]:
        try:
            record = self._record(line)
        except (ValueError, OverflowError, RecursionError):
            self.unreadable += 1
            self._first_unreadable = self._first_unreadable or line
            return ()
        return () if record is None else (record,)

    def _record(self, line: bytes) -> LogRecord | None:
        match = _FRONT.match(line)
        if match is None:
            return self._other(line) if line.lstrip().startswith(b"{") else self._text_line(line)
        level, stamp, logger, message, members = match.groups()
        owner = _front_owner(logger, members)
        if not owner.name:
            return self._other(line)
        meaning = _meaning_by_message(level, message)
        if meaning is None or (_EXPECTATION_LETTER in line and _EXPECTATION in line):
            meaning = _meaning_by_fields(message.decode("utf-8", "replace"), decode_fields(line))
        elif level != _VERBOSE:
            self._remember(match, owner, meaning)
            (record,) = self._parse_by_shape(line, meaning)
            return record
        return _make_record(self._clock.seconds(stamp.decode("utf-8", "replace")), owner, meaning)

    def _remember(self, match: re.Match[bytes], owner: _Owner, meaning: _Meaning) -> None:
        """Cache the shape and the message of a line for similar lines."""
        stamp_at, stamp_end = match.span("ts")
        message_at, message_end = match.span("msg")
        line = match.string
        head = line[:stamp_at]
        # Keyed by the head, which includes the level that the event depends on.
        meanings = self._meanings.setdefault(head, {})
        if len(self._meanings) > _HEAD_CACHE_SIZE or len(meanings) > _CACHE_SIZE:
            self._meanings.clear()
            meanings = {}
        meanings[line[stamp_end:message_end]] = meaning
        self._shape = _Shape(head, stamp_at, stamp_end, message_at, line[message_end : match.end()], owner, meanings)
        self._repeated = None

    def _other(self, line: bytes) -> LogRecord | None:
        """Parse a JSON line with other fields or another field order, such as one about leader election."""
        fields = decode_fields(line)
        message, level = fields.get("msg"), as_text(fields.get("level"))
        if not isinstance(message, str):
            raise ValueError(line)
        meaning = _meaning_by_message(level.encode(), as_text(message).encode())
        if meaning is None or meaning is _PLAIN:
            meaning = _meaning_by_fields(message, fields)
        owner = _owner(fields.get("logger"), fields)
        if meaning is _PLAIN and not owner.name and level in ERROR_LEVELS:
            parts = (as_text(message), as_text(fields.get("error") or fields.get("err") or fields.get("panic")))
            meaning = _Meaning(Subject.FAILURE, detail=": ".join(filter(None, parts)))
        time = self._clock.seconds(fields.get("ts"))
        return _make_record(time, owner, meaning) if owner.name or meaning is not _PLAIN else None

    def _text_line(self, line: bytes) -> LogRecord:
        """Parse a text line in klog's format; a ValueError for other formats and lines without an event."""
        text = line.decode("utf-8", "replace")
        match = _KLOG.match(text)
        if match is None:
            raise ValueError(text)
        day, time, message = match.groups()
        meaning = _meaning_by_message(b"", message.encode())
        if meaning is None:
            meaning = _meaning_by_fields(message, {})
        if meaning is _PLAIN and text[0] in "EF":
            meaning = _Meaning(Subject.FAILURE, detail=message)
        if meaning is _PLAIN:
            raise ValueError(text)
        return _make_record(self._clock.seconds_without_year(day, time), _Owner(), meaning)


def _make_record(time: float, owner: _Owner, meaning: _Meaning) -> LogRecord:
    return LogRecord(
        time=time,
        subject=meaning.subject,
        controller=owner.controller,
        namespace=owner.namespace,
        name=owner.name,
        reconcile_id=owner.reconcile_id,
        delay_seconds=meaning.delay_seconds,
        detail=meaning.detail and mask_secrets(meaning.detail),
        exact=meaning.exact,
    )
