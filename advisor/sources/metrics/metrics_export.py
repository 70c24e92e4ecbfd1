"""Conversion of the exports of stores and dashboards to OpenMetrics lines.

The formats are JSON responses of Prometheus's API, Grafana's CSV, and ``promtool tsdb dump``.
"""

import csv
import re
from collections.abc import Iterable, Iterator
from datetime import datetime
from itertools import chain, repeat
from typing import Any, Final

import msgspec

from advisor.errors import InputFormatError
from advisor.sources.metrics.openmetrics_reader import QUOTED_NAME, parse_series_key
from advisor.sources.metrics.openmetrics_writer import series_key
from advisor.sources.text.json_text import list_json_documents
from advisor.sources.text.log_time import to_seconds, to_unix_seconds
from advisor.sources.text.text_stream import LineReader

_LARGEST_BYTES: Final = 256 << 20
_DUMPED: Final = re.compile(r'\{__name__="([a-zA-Z_:][a-zA-Z0-9_:]*)"(?:,\s*)?')
_EXPORT_HINT: Final = (
    "save the series themselves, not rate() or sum() of them, or use kuberay-advisor record --prometheus URL"
)


class _Answer(msgspec.Struct):
    """One series of a response; VictoriaMetrics's exports list the times separately."""

    metric: dict[str, str]
    values: list[Any] = []
    value: list[Any] = []
    timestamps: list[float] = []


def sample_lines(reader: LineReader) -> Iterator[bytes]:
    """Yield the whole lines of a file, converted if it is an export; an InputFormatError for an unusable export."""
    lines = reader.whole_lines()
    blanks, first = next(((number, line) for number, line in enumerate(lines) if line.strip()), (0, b""))
    all_lines = chain(repeat(b"", blanks), (first,) if first else (), lines)
    first = (first or reader.rest).strip()
    if _DUMPED.match(first.decode("utf-8", "replace")):
        return map(_name_first, all_lines)
    if first[:1] in (b"{", b"[") and not QUOTED_NAME.match(first):
        return _read_answers(_read_all(all_lines, reader), reader)
    if first.lstrip(b'"')[:4].lower() == b"time" and b"," in first:
        return _read_table(_read_all(all_lines, reader), reader)
    return all_lines


def _read_all(lines: Iterable[bytes], reader: LineReader) -> str:
    content = bytearray()
    for line in lines:
        content += line + b"\n"
        if len(content) > _LARGEST_BYTES:
            raise _refuse(reader, f"is an export of more than {_LARGEST_BYTES >> 20} MiB", "export a shorter time")
    content += reader.rest
    reader.rest = b""
    return content.decode("utf-8", "replace")


def _refuse(reader: LineReader, message: str, hint: str = _EXPORT_HINT) -> InputFormatError:
    return InputFormatError(message, where=str(reader.path), hint=hint)


def _name_first(line: bytes) -> bytes:
    return _DUMPED.sub(r"\1{", line.decode("utf-8", "replace"), count=1).encode()


def _read_answers(text: str, reader: LineReader) -> Iterator[bytes]:
    """Yield the samples of one or several JSON documents."""
    try:
        for document in list_json_documents(text):
            for series in _find_series(document):
                yield from _answer_lines(msgspec.convert(series, _Answer), reader)
    except (ValueError, RecursionError, TypeError) as error:
        raise _refuse(reader, f"is no answer of Prometheus's API: {error}") from error
    yield b"# EOF"


def _find_series(document: Any) -> list[Any]:
    """Return the series of a document: a response, its data, or a list of series."""
    match document:
        case {"data": dict(data)}:
            return _find_series(data)
        case {"result": list(series)} | list(series):
            return series
        case {"metric": dict()}:
            return [document]
    raise ValueError("it holds no series")


def _answer_lines(answer: _Answer, reader: LineReader) -> Iterator[bytes]:
    labels = dict(answer.metric)
    name = labels.pop("__name__", None)
    if name is None:
        raise _refuse(reader, f"has series without a name, such as {series_key('', sorted(labels.items()))[:80]}")
    key = series_key(name, sorted(labels.items()))
    pairs = zip(answer.timestamps, answer.values, strict=True) if answer.timestamps else answer.values or [answer.value]
    for time, value in pairs:
        yield f"{key} {float(value)!r} {float(time)!r}".encode()


def _read_table(text: str, reader: LineReader) -> Iterator[bytes]:
    """Yield the samples of a CSV table with a column for each series."""
    try:
        rows = iter(list(csv.reader(text.splitlines())))
    except csv.Error as error:
        raise _refuse(reader, f"is a damaged table: {error}") from error
    keys = [_DUMPED.sub(r"\1{", column, count=1) for column in next(rows)[1:]]
    unnamed = next((key for key in keys if parse_series_key(key) is None), None)
    if unnamed is not None or not keys:
        message = f"has a column {unnamed!r}, which names no series"
        raise _refuse(reader, message, "export with the legend Verbose and without formatting; or " + _EXPORT_HINT)
    for number, row in enumerate(rows, 2):
        try:
            time = _parse_time(row[0]) if row else 0.0
            samples = [(key, float(cell)) for key, cell in zip(keys, row[1:], strict=False) if cell.strip()]
        except ValueError as error:
            message = f"line {number} has a cell that is neither a time nor a plain number: {error}"
            raise _refuse(reader, message, "export without formatting; or " + _EXPORT_HINT) from error
        for key, value in samples:
            yield f"{key} {value!r} {time!r}".encode()
    yield b"# EOF"


def _parse_time(text: str) -> float:
    """Parse Unix time or an ISO time, which is UTC without a zone."""
    try:
        return to_seconds(float(text))[0]
    except ValueError:
        return to_unix_seconds(datetime.fromisoformat(text.strip()))
