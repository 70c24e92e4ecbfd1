"""Streaming parser of ``/metrics`` responses: Prometheus text format and OpenMetrics.

The input is untrusted: each line takes a single pass, and memory is bounded. Most of the work is reading labels, and
those hardly change between two responses. So a parser can take over the series that the one before it has read.
"""

import math
import re
from typing import NamedTuple

from advisor.model.inputs.source_data import PROGRAM_SERIES, Selection, SeriesAlias
from advisor.sources.metrics.openmetrics_reader import SAMPLE, parse_series_key

_LONGEST_LINE_BYTES = 1 << 18
_OVERLONG = b"\0"
_MAX_SAMPLES = 500_000
"""Limit of one response; an operator with ten thousand clusters exposes a tenth of it."""
_MAX_TYPES = 20_000
_MAX_KNOWN_SERIES, _MAX_KNOWN_KEY_BYTES = 4000, 400
"""Limits of `KnownSeries`, which bound its memory."""
_TYPE = re.compile(rb"#[ \t]+TYPE[ \t]+([a-zA-Z_:][a-zA-Z0-9_:]*)[ \t]+([a-z]+)\Z")
_NAME = re.compile(r"[a-zA-Z_:][a-zA-Z0-9_:]{0,255}\Z")
_NUMBER = re.compile(rb"[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][+-]?\d+)?\Z")
_END_MARKER = b"# EOF"

_Identity = tuple[str, tuple[tuple[str, str], ...]]


class UnusableExpositionError(Exception):
    """The response cannot be used, for the reason in the message."""


class Sample(NamedTuple):
    """One sample; labels are in order of name."""

    name: str
    labels: tuple[tuple[str, str], ...]
    value: float


class Exposition(NamedTuple):
    """Selected samples of one response, and the types of its families."""

    samples: list[Sample]
    types: dict[str, str]
    malformed: int
    ended: bool  # whether the end marker of OpenMetrics was the last line


class _Series(NamedTuple):
    """How the samples of one series are read: its name in the text, and what they count for (None: nothing)."""

    name: str
    identity: _Identity | None


class KnownSeries(NamedTuple):
    """The series that a parser has read, by the text before their value. They hold for one selection and instance."""

    selection: Selection | None
    instance: str
    by_key: dict[bytes, _Series]


class ExpositionParser:
    """Parses one response, piece by piece; without a selection all samples are kept.

    Non-finite samples are skipped, as no signal uses them. Timestamps in the text are ignored: the time of the scrape
    counts. A label ``instance`` in the text becomes ``exported_instance``.

    Attributes:
        known: the series of this response. Pass them to the parser of the next one as ``earlier``, to make it faster.
    """

    def __init__(self, selection: Selection | None, instance: str, earlier: KnownSeries | None = None) -> None:
        self.known = KnownSeries(selection, instance, {})
        self._earlier: dict[bytes, _Series] = {}
        if earlier is not None and earlier.selection is selection and earlier.instance == instance:
            self._earlier = earlier.by_key
        self._sums: dict[_Series, _Series] = {}  # the series of many objects that count for one sum share an entry
        self._unselected: set[bytes] = set()  # names whose further lines are skipped
        self._selection = selection
        self._aliases: dict[str, SeriesAlias | None] = {}
        self._renamed: dict[_Identity, float] = {}
        self._kept_labels = {} if selection is None else selection.aggregated
        self._instance = instance
        self._rest = b""
        self._values: dict[_Identity, float] = {}
        self._seen: set[bytes] = set()
        self._types: dict[str, str] = {}
        self._malformed = 0
        self._ended = False
        self._any = False

    def feed(self, data: bytes) -> None:
        """Parse the next piece; too many samples are an UnusableExpositionError."""
        *lines, self._rest = (self._rest + data).split(b"\n")
        if len(self._rest) > _LONGEST_LINE_BYTES:
            # This prefix makes the overlong line malformed, wherever it ends.
            self._rest = _OVERLONG
        for line in lines:
            if line.partition(b"{")[0] in self._unselected:
                self._ended = False
            else:
                self._line(line.strip(b" \t\r"))

    def finish(self, *, is_openmetrics: bool = False) -> Exposition:
        """Return the response; an UnusableExpositionError if it is empty or cut off."""
        if self._rest.strip():
            if self._rest.strip() != _END_MARKER:
                raise UnusableExpositionError("the answer is cut off within a line")
            self._line(_END_MARKER)
        if not self._any:
            raise UnusableExpositionError("the answer holds no sample in the Prometheus text format or OpenMetrics")
        if is_openmetrics and not self._ended:
            raise UnusableExpositionError("the answer is cut off: it does not end with # EOF")
        samples = [Sample(name, labels, value) for (name, labels), value in self._values.items()]
        # A program may expose a queue under both names.
        usual = {(sample.name, dict(sample.labels).get("name")) for sample in samples} if self._renamed else set()
        samples += [
            Sample(name, labels, value)
            for (name, labels), value in self._renamed.items()
            if (name, dict(labels).get("name")) not in usual
        ]
        find_typical_name = None if self._selection is None else self._selection.find_typical_name
        if find_typical_name is not None and (typical := find_typical_name(frozenset(self._aliases))) is not None:
            samples.append(Sample(PROGRAM_SERIES, (("instance", self._instance), ("series", typical)), 1.0))
        return Exposition(samples, self._types, self._malformed, self._ended)

    def _resolve(self, name: str) -> SeriesAlias | None:
        """Return how a series is read, and remember its name; None if it is not selected."""
        if name in self._aliases:
            return self._aliases[name]
        if self._selection is None or _NAME.match(name) is None:
            return None
        alias = self._selection.resolve(name)
        if len(self._aliases) < _MAX_TYPES:
            self._aliases[name] = alias
        return alias

    def _line(self, line: bytes) -> None:
        if not line:
            return
        if line.startswith(b"#"):
            self._comment(line)
            return
        self._ended = False
        key, _, value = line.rpartition(b" ")
        if key in self._earlier and (value.isdigit() or _is_number(value)):
            self._any = True
            self._take(key, self._earlier[key].name, float(value))
            return
        front = line.partition(b"{")[0]
        name = front.replace(b"\t", b" ").partition(b" ")[0].decode("ascii", "replace")
        if self._any and self._selection is not None and self._resolve(name) is None:
            if len(front) == len(name) and name in self._aliases:
                self._unselected.add(front)
            return
        match = SAMPLE.match(line)
        if match is None or not _is_number(match["value"]):
            self._malformed += 1
            return
        self._any = True
        self._take(match["key"], match["name"].decode(), float(match["value"]))

    def _comment(self, line: bytes) -> None:
        if line == _END_MARKER:
            self._ended = True
            return
        match = _TYPE.match(line)
        if match is not None and len(self._types) < _MAX_TYPES:
            self._types[match[1].decode()] = match[2].decode()

    def _take(self, key: bytes, name: str, value: float) -> None:
        alias = SeriesAlias(name, {}, {}) if self._selection is None else self._resolve(name)
        if not math.isfinite(value) or alias is None or key in self._seen:
            return
        series = self._earlier.get(key) or self._read_series(key, name, alias)
        if series is None:
            self._malformed += 1
            return
        if len(self._seen) >= _MAX_SAMPLES:
            raise UnusableExpositionError(f"the answer holds more than {_MAX_SAMPLES} samples")
        self._seen.add(key)
        if len(self._seen) <= _MAX_KNOWN_SERIES and len(key) <= _MAX_KNOWN_KEY_BYTES:
            self.known.by_key[key] = series
        identity = series.identity
        if identity is None:
            return
        if alias.name != name:
            self._renamed.setdefault(identity, value)
        elif name in self._kept_labels:
            self._values[identity] = self._values.get(identity, 0.0) + value
        else:
            self._values.setdefault(identity, value)

    def _read_series(self, key: bytes, name: str, alias: SeriesAlias) -> _Series | None:
        """Read the labels of a series; None if they are malformed."""
        parsed = parse_series_key(key.decode("utf-8", "replace"))
        if parsed is None or "__name__" in parsed[1]:
            return None
        labels = parsed[1]
        if "instance" in labels:
            labels["exported_instance"] = labels.pop("instance")
        labels["instance"] = self._instance
        if alias.name != name:
            return _Series(name, (alias.name, tuple(sorted(alias.rename_labels(labels).items()))))
        kept = self._kept_labels.get(name)
        if kept is None:
            return _Series(name, (name, tuple(sorted(labels.items()))))
        if self._selection is not None and not self._selection.matches(name, labels):
            return _Series(name, None)
        shown = tuple(sorted((label, labels[label]) for label in kept if labels.get(label)))
        series = _Series(name, (name, shown))
        return self._sums.setdefault(series, series)


def _is_number(text: bytes) -> bool:
    """Return whether a text is a valid number in these formats; ``float`` accepts more."""
    return _NUMBER.match(text) is not None or text.lower().lstrip(b"+-") in (b"inf", b"nan")
