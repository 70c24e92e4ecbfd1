"""Extraction of KubeRay's log lines from the envelopes that other programs add.

kubectl, container runtimes, Loki, Grafana and cloud exports prefix a line, or wrap it in JSON or CSV.
Console and klog lines are rewritten as JSON lines if their time is known.
"""

import re
from collections.abc import Iterable, Iterator
from itertools import chain, islice
from tempfile import TemporaryFile
from typing import Any, Final

import msgspec

from advisor.sources.text.json_text import decode_json
from advisor.sources.text.text_stream import LineLimit, LineReader

_FRONT: Final = b'{"level":'
_FRONT_BYTES: Final = len(_FRONT)
_IN_CSV: Final = b'{""level"":'
_STAMP: Final = rb"\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(?:[.,]\d+)?(?:Z|[+-]\d\d:?\d\d)?"
_CONSOLE: Final = re.compile(
    rb"(" + _STAMP + rb"|\d+(?:\.\d+)?(?:e\+\d+)?)\t(debug|info|warn|error|dpanic|panic|fatal|level\(-\d+\))\t",
    re.IGNORECASE,
)
_KLOG: Final = re.compile(rb"\b[IWEF]\d{4} \d\d:\d\d:\d\d\.\d+ +\d+ [^\]\s]+\] ")
_KLOG_LEVELS: Final = {b"I": b"info", b"W": b"warn", b"E": b"error", b"F": b"fatal"}
_ANY_STAMP: Final = re.compile(_STAMP)
_PART: Final = re.compile(_STAMP + rb" std(?:out|err) P (.*)", re.DOTALL)
_LAST_PART: Final = re.compile(_STAMP + rb" std(?:out|err) F ")
_COLOUR: Final = re.compile(rb"\x1b\[[\d;]*m")
_STACK: Final = re.compile(rb"\s+\S+\.(?:go|s):\d+(?: .*)?|[\w.*()/-]+\.[\w.*()/\[\]-]+")
_ORDER: Final = re.compile(
    rb"(\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(?:\.\d+)?)|"
    rb'\\?"ts\\?": ?(\d+(?:\.\d+)?(?:e\+?\d+)?)|\b[IWEF](\d{4} \d\d:\d\d:\d\d\.\d+)'
)
_MAX_PARTS: Final = 2000
"""Container runtimes cut long lines into parts of 16 KiB; no real line has this many."""
_MAX_DEPTH: Final = 6
"""Levels of JSON around a line; Loki's answers have five."""

LOG_LIMIT = LineLimit(
    10_000_000, "keep the time that users complain about, for example: zcat FILE | grep '2026-01-31T1[0-2]' > CUT.log"
)
_FIRST_LINES = 1000
"""Number of lines from which the order is detected; large, as many lines may have the same time."""
_BLOCK_BYTES = 1 << 20


class EnvelopeRemover:
    """Removes envelopes; keeps the parts of a long line until its last one comes."""

    def __init__(self) -> None:
        self._parts: list[bytes] = []
        self._is_console = False

    def remove(self, lines: Iterable[bytes]) -> Iterator[bytes]:
        """Yield the operator's lines; others stay as they are."""
        for line in lines:
            if line[:_FRONT_BYTES] == _FRONT and not self._parts:
                yield line
            elif line.strip():
                yield from self._open(line)

    def _open(self, line: bytes) -> Iterable[bytes]:
        opened = self._open_json(line) if line[:1] == b"{" or line[:2] == b"[{" else None
        if opened is not None:
            return opened
        part = _PART.match(line)
        if part is not None:
            return self._keep(part[1])
        if self._parts:
            line = self._join(_LAST_PART.sub(b"", line, count=1))
        text = _strip_text(line)
        # The console format writes stack traces below an error.
        if text is line and self._is_console and _STACK.fullmatch(line):
            return ()
        self._is_console = _CONSOLE.match(line) is not None
        return (text,)

    def _open_json(self, line: bytes) -> Iterable[bytes] | None:
        """Return the lines within a JSON line; None if it is something else."""
        document = decode_json(line, object)
        if document is None:
            return None
        if isinstance(document, dict) and "msg" in document:
            return (line,)
        if isinstance(document, dict) and "stream" in document and isinstance(document.get("log"), str):
            text = document["log"].encode("utf-8", "replace")
            # Docker splits long lines; other programs leave out the line end of whole ones.
            if text[-1:] not in (b"\n", b"}") and (text[:1] == b"{" or self._parts):
                return self._keep(text)
            return (_strip_text(self._join(text).rstrip(b"\r\n")),)
        lines = [_strip_text(text.rstrip("\r\n").encode("utf-8", "replace")) for text in _texts(document, _MAX_DEPTH)]
        if not lines:
            return (line,)
        return reversed(lines) if is_newest_first(lines) else lines

    def _keep(self, part: bytes) -> tuple[()]:
        if len(self._parts) >= _MAX_PARTS:
            self._parts.clear()
        self._parts.append(part)
        return ()

    def _join(self, last: bytes) -> bytes:
        line = b"".join((*self._parts, last))
        self._parts.clear()
        return line


def _texts(value: Any, depth: int) -> Iterator[str]:
    """Yield the log lines within a decoded JSON document."""
    if isinstance(value, str):
        if '"level"' in value or "\t" in value or "] " in value or value.endswith("\n"):
            yield value
    elif isinstance(value, dict) and "msg" in value:
        yield msgspec.json.encode(value).decode()
    elif depth and isinstance(value, dict | list):
        for item in value.values() if isinstance(value, dict) else value:
            yield from _texts(item, depth - 1)


def _strip_text(line: bytes) -> bytes:
    """Return the operator's line within a line of text."""
    start = line.find(_FRONT)
    if start >= 0:
        return line[start:]
    start = line.find(_IN_CSV)
    if start >= 0:
        return line[start : line.rfind(b"}") + 1].replace(b'""', b'"')
    if b"\x1b" in line:
        line = _COLOUR.sub(b"", line)
    console = _CONSOLE.search(line)
    if console is not None:
        return _rewrite_console(console[1], console[2], line[console.end() :])
    klog = _KLOG.search(line)
    if klog is None:
        return line
    # klog's own time has no year.
    stamp = _ANY_STAMP.search(line, 0, klog.start())
    if stamp is None:
        return line[klog.start() :]
    level = _KLOG_LEVELS[klog[0][:1]]
    return b'{"level":"%b","ts":%b,"msg":%b}' % (level, _quote(stamp[0]), _quote(line[klog.end() :]))


def _rewrite_console(stamp: bytes, level: bytes, rest: bytes) -> bytes:
    """Return a console line as KubeRay's JSON line, whose fields have a fixed order."""
    head, separator, fields = rest.partition(b"\t{")
    *names, message = head.split(b"\t")
    return b'{"level":"%b","ts":%b,"logger":%b,"msg":%b%b' % (
        level.lower().replace(b"level", b"Level"),
        _quote(stamp) if b"-" in stamp else stamp,
        _quote(names[0] if names else b""),
        _quote(message),
        b"," + fields if separator and fields != b"}" else b"}",
    )


def _quote(text: bytes) -> bytes:
    return msgspec.json.encode(text.decode("utf-8", "replace"))


def is_newest_first(lines: Iterable[bytes]) -> bool:
    """Whether the time decreases from line to line more often than it increases."""
    net_decreases = 0
    previous: tuple[int, bytes | float] | None = None
    for line in lines:
        match = _ORDER.search(line)
        if match is None or match.lastindex is None:
            continue
        kind, text = match.lastindex, match[match.lastindex]
        time = kind, float(text) if kind == 2 else text
        if previous is not None and previous[0] == kind:
            net_decreases += (time < previous) - (time > previous)
        previous = time
    return net_decreases > 0


def oldest_first(reader: LineReader) -> Iterator[bytes]:
    """Yield the whole lines of a log, the oldest first."""
    lines = reader.whole_lines()
    first = list(islice(lines, _FIRST_LINES))
    all_lines = chain(first, lines)
    yield from _reverse_lines(all_lines, reader) if is_newest_first(first) else all_lines


def _reverse_lines(lines: Iterable[bytes], reader: LineReader) -> Iterator[bytes]:
    """Yield the lines in reverse order, using a temporary file to bound memory."""
    with TemporaryFile() as spool:
        for line in lines:
            spool.write(line + b"\n")
        # The last line of the file is the oldest one, with or without a line end.
        spool.write(reader.rest)
        reader.rest = b""
        position, begun = spool.tell(), b""
        while position:
            size = min(_BLOCK_BYTES, position)
            position -= size
            spool.seek(position)
            begun, *whole = (spool.read(size) + begun).split(b"\n")
            yield from reversed(whole)
        yield begun
