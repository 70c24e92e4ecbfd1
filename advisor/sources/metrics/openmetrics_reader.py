"""Streaming reader of OpenMetrics text with timestamps (docs/formats.md).

It keeps only the selected series, as a pair of arrays each, and reads a damaged file as far as possible. It also
accepts the older text format, with timestamps in milliseconds and any number of blanks.
"""

import math
import re
from collections.abc import Callable, Iterable
from itertools import islice
from operator import lt
from pathlib import Path

from advisor.errors import InputFormatError
from advisor.model.inputs.source_data import ReadNote, Selection, Series, SeriesStore, cut_label
from advisor.sources.text.log_time import SECONDS_BELOW, to_seconds
from advisor.sources.text.text_stream import LineReader

_KEY = re.compile(r"([a-zA-Z_:][a-zA-Z0-9_:]*)\s*(?:\{(.*)\})?\Z", re.DOTALL)
_LABEL = re.compile(
    r'\s*([a-zA-Z_][a-zA-Z0-9_]*|"(?:[^"\\]|\\.)*+")\s*=\s*"((?:[^"\\]++|\\.)*+)"\s*(?:,\s*|\Z)', re.DOTALL
)
_ESCAPES = {"\\n": "\n", '\\"': '"', "\\\\": "\\"}
_ESCAPE = re.compile(r'\\[n"\\]')
SAMPLE = re.compile(
    rb"(?P<key>(?P<name>[a-zA-Z_:][a-zA-Z0-9_:]*+)"
    rb'(?:\s*+\{(?:[^"}]++|"(?:[^"\\]++|\\.)*+")*+\})?)'
    rb"(?:(?<=\})\s*+|\s++)(?P<value>[^\s#]++)(?:\s++(?P<time>[^\s#]++))?(?P<exemplar>\s++#.*)?\Z",
    re.DOTALL,
)
"""A sample with optional timestamp and exemplar. Possessive, so that each line takes a single pass."""
QUOTED_NAME = re.compile(rb'\{\s*"(?:[^"\\]|\\.)*+"\s*[,}]')
"""A series whose name has other characters, which Prometheus 3 allows; none is selected."""
_END_MARKER = b"# EOF"
_KEPT = "; everything before was kept"
_MAX_CACHED_TIMES = 1 << 15
_MAX_LABELS = 200
"""Stores accept 30 to 100 by default."""
MAX_SERIES = 200_000
"""Twenty times the series of an operator with ten thousand objects and every status code of every client."""

_Identity = tuple[str, tuple[tuple[str, str], ...]]
_Take = Callable[[float, float], None]
"""Adds a sample: time in seconds, and value."""


def parse_series_key(key: str) -> tuple[str, dict[str, str]] | None:
    """Parse ``name{label="value",...}``; return None where it is malformed. Overlong labels are cut."""
    match = _KEY.match(key)
    if match is None:
        return None
    name, text = match.group(1), (match.group(2) or "").strip()
    labels: dict[str, str] = {}
    position = 0
    while position < len(text):
        label = _LABEL.match(text, position)
        # Prometheus 3 quotes names with other characters, such as dots.
        name_of_label = "" if label is None else cut_label(_unescape(label.group(1).strip('"')))
        if label is None or name_of_label in labels or len(labels) == _MAX_LABELS:
            return None
        labels[name_of_label] = cut_label(_unescape(label.group(2)))
        position = label.end()
    return name, labels


def _unescape(text: str) -> str:
    return _ESCAPE.sub(lambda match: _ESCAPES[match.group()], text) if "\\" in text else text


class _Times(dict[bytes, float]):
    """Caches parsed timestamps, as all series of a scrape share one."""

    def __init__(self) -> None:
        super().__init__()
        self.unit = "seconds"

    def __missing__(self, text: bytes) -> float:
        time = float(text)
        if not math.isfinite(time):
            raise ValueError(text)
        if time >= SECONDS_BELOW:
            time, self.unit = to_seconds(time)
        if len(self) >= _MAX_CACHED_TIMES:
            self.clear()
        self[text] = time
        return time


def _appender(series: Series) -> _Take:
    """Return a function that appends samples to a series."""
    append_time, append_value = series.times.append, series.values.append

    def append(time: float, value: float) -> None:
        append_time(time)
        append_value(value)

    return append


class _Sum:
    """Sum of several series by time."""

    def __init__(self) -> None:
        self.values: dict[float, float] = {}
        self._places: dict[float, int] = {}

    def addend(self) -> _Take:
        """Return a function that adds the samples of another series to the sum.

        Of several samples at one time the first counts, so that a repeated part of a file is not summed twice.
        """
        values, places, given = self.values, self._places, bytearray()

        def add(time: float, value: float) -> None:
            place = places.setdefault(time, len(places))
            if place >= len(given):
                given.extend(bytes(place + 1 - len(given)))
            if not given[place]:
                given[place] = 1
                values[time] = values.get(time, 0.0) + value

        return add


class _Skipped:
    """Counts the lines skipped for one reason."""

    def __init__(self) -> None:
        self.count = 0
        self.first = 0

    def add(self, number: int) -> None:
        self.count += 1
        self.first = self.first or number


class _Collector:
    """Collects the samples of one file by series."""

    def __init__(self, selection: Selection) -> None:
        self._selection = selection
        self._series: dict[_Identity, Series] = {}
        self._sums: dict[_Identity, _Sum] = {}
        self._takes: dict[bytes, _Take] = {}
        self._unneeded: set[bytes] = set()
        self._comment_lines = 0
        self._data_lines = 0
        self._data_lines_at_end = -1
        self.times = _Times()
        self.malformed = _Skipped()
        self.untimed = _Skipped()
        self.surplus = _Skipped()

    @property
    def samples(self) -> int:
        """Number of samples with a timestamp, selected or not."""
        return self._data_lines - self.malformed.count - self.untimed.count

    @property
    def ended(self) -> bool:
        """Whether the end marker followed the last sample."""
        return self._data_lines == self._data_lines_at_end

    def collect(self, lines: Iterable[bytes]) -> None:
        """Read all lines, with a fast path for known and unselected series."""
        takes, times, unneeded, finite = self._takes, self.times, self._unneeded, math.isfinite
        number, skipped_key = 0, None
        for number, line in enumerate(lines, 1):
            try:
                key, value_text, time_text = line.rsplit(None, 2)
                # The samples of a series usually follow each other.
                if key == skipped_key:
                    continue
                take = takes.get(key)
                if take is not None:
                    value, time = float(value_text), times[time_text]
                    if finite(value):
                        take(time, value)
                elif key.partition(b"{")[0] in unneeded:
                    skipped_key = key
                else:
                    self._other(line, number)
            except ValueError:
                self._other(line, number)
        self._data_lines = number - self._comment_lines

    def _other(self, line: bytes, number: int) -> None:
        """Read a line outside the fast path: a comment, malformed, of a new series, or with an exemplar."""
        line = line.strip()
        if not line or line.startswith(b"#"):
            self._comment_lines += 1
            if line == _END_MARKER:
                self._data_lines_at_end = number - self._comment_lines
            return
        try:
            self._sample(line, number)
        except ValueError:
            self.malformed.add(number)

    def _sample(self, line: bytes, number: int) -> None:
        """Parse one sample in full, or raise a ValueError."""
        match = SAMPLE.match(line)
        if match is None:
            if QUOTED_NAME.match(line):
                return
            raise ValueError(line)
        key, name, value = match["key"], match["name"].decode(), float(match["value"])
        if match["time"] is None:
            self.untimed.add(number)
            return
        time = self.times[match["time"]]
        if self._selection.resolve(name) is None:
            self._unneeded.add(match["name"])
            return
        if key not in self._takes:
            if len(self._takes) >= MAX_SERIES:
                self.surplus.add(number)
                return
            self._takes[key] = self._open(key.decode("utf-8", "replace"))
        if math.isfinite(value):
            self._takes[key](time, value)

    def _open(self, key: str) -> _Take:
        """Return a function that adds samples of a new series; a ValueError for malformed labels."""
        parsed = parse_series_key(key)
        if parsed is None:
            raise ValueError(key)
        name, labels = parsed
        if (alias := self._selection.resolve(name)) is not None:
            name, labels = alias.name, alias.rename_labels(labels)
        if not self._selection.matches(name, labels):
            return lambda _time, _value: None
        kept = self._selection.aggregated.get(name)
        if kept is not None:
            identity = (name, tuple((label, labels.get(label, "")) for label in kept))
            return self._sums.setdefault(identity, _Sum()).addend()
        identity = (name, tuple(sorted(labels.items())))
        return _appender(self._series.setdefault(identity, Series(name, labels)))

    def store(self, origin: str) -> SeriesStore:
        """Return all series, each in order of time."""
        plain = [_sort_samples(series) for series in self._series.values()]
        sums = [_make_series(name, dict(labels), total.values) for (name, labels), total in self._sums.items()]
        return SeriesStore((series for series in (*plain, *sums) if len(series)), origin=origin)


def _sort_samples(series: Series) -> Series:
    """Sort a series by time; the last of duplicate times remains."""
    times = series.times
    if all(map(lt, times, islice(times, 1, None))):
        return series
    return _make_series(series.name, series.labels, dict(zip(times, series.values, strict=True)))


def _make_series(name: str, labels: dict[str, str], values_by_time: dict[float, float]) -> Series:
    series = Series(name, labels)
    for time in sorted(values_by_time):
        series.times.append(time)
        series.values.append(values_by_time[time])
    return series


def read_openmetrics(
    path: Path, selection: Selection, open_lines: Callable[[LineReader], Iterable[bytes]] = LineReader.whole_lines
) -> tuple[SeriesStore, tuple[ReadNote, ...]]:
    """Read the selected series of an OpenMetrics file, plain or gzip.

    ``open_lines`` may convert lines of another format. A file without a timestamp is an InputFormatError.
    """
    reader = LineReader(path)
    collector = _Collector(selection)
    collector.collect(open_lines(reader))
    messages = _messages(reader, collector)
    if not collector.samples:
        raise InputFormatError(
            "; ".join(("holds no sample with a timestamp", *(message.removesuffix(_KEPT) for message in messages))),
            where=path.name,
            hint="expected OpenMetrics text with a Unix timestamp on each sample, as in a recording's metrics.om.gz; "
            "analyze also reads all that `curl http://OPERATOR:8080/metrics` prints",
        )
    return collector.store(path.name), tuple(ReadNote(where=path.name, message=message) for message in messages)


def _messages(reader: LineReader, collector: _Collector) -> list[str]:
    """Describe what was wrong with the file."""
    marked = collector.ended or reader.rest.strip() == _END_MARKER
    messages = []
    if reader.problem is not None:
        messages.append(f"{reader.problem}{_KEPT}")
    elif reader.rest.strip() not in (b"", _END_MARKER):
        messages.append(f"cut off within line {reader.lines + 1}{_KEPT}")
    for skipped, what in (
        (collector.malformed, "malformed lines"),
        (collector.untimed, "samples without a timestamp"),
        (collector.surplus, f"samples of series beyond the first {MAX_SERIES:,}"),
    ):
        if skipped.count:
            messages.append(f"{what} skipped: {skipped.count}, the first is line {skipped.first}")
    if collector.times.unit not in ("seconds", "milliseconds"):
        messages.append(f"times are in {collector.times.unit}, and were read as such")
    # The older text format has no end marker; its timestamps are milliseconds.
    if not messages and not marked and collector.times.unit == "seconds":
        messages.append("the end marker # EOF is missing, so the file may be cut off; everything in it was kept")
    return messages
