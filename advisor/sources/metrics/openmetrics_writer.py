"""Writers of the Prometheus text format and OpenMetrics, for files and endpoints.

A recording is written twice. During scraping each scrape is flushed to a gzip file, so that a kill loses little. At the
end a second file replaces the first, with the samples sorted by family, series and time, as OpenMetrics requires.
Buckets, sums and counts become separate families of unknown type, since the parser of prometheus_client loses samples
of a histogram with several timestamps.
"""

import zlib
from array import array
from collections import Counter
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, field
from functools import lru_cache
from pathlib import Path
from typing import BinaryIO, Final, Protocol

from advisor.model.inputs.source_data import Series
from advisor.sources.metrics.exposition_parser import Exposition, Sample
from advisor.sources.text.text_stream import LineReader

TEXT_TYPE: Final = "text/plain; version=0.0.4; charset=utf-8"
OPENMETRICS_TYPE: Final = "application/openmetrics-text; version=1.0.0; charset=utf-8"
_MEDIA_TYPE: Final = "application/openmetrics-text"

_GZIP = zlib.MAX_WBITS | 16
_LARGEST_EXACT = 2.0**53
_SAMPLES_AT_ONCE = 8_000_000
_MAX_SERIES = 500_000
_CACHED_KEYS = 1 << 14
_ESCAPES = str.maketrans({"\\": r"\\", "\n": r"\n", '"': r"\""})


class GzipLines:
    """Writes lines into a new gzip file; ``replace`` allows overwriting an existing one."""

    def __init__(self, path: Path, *, replace: bool = False) -> None:
        self._file: BinaryIO = path.open("wb" if replace else "xb")
        self._packer = zlib.compressobj(wbits=_GZIP)

    def write(self, lines: Iterable[str]) -> None:
        """Write lines, given without line ends."""
        for line in lines:
            self._file.write(self._packer.compress(f"{line}\n".encode()))

    def flush(self) -> None:
        """Make all lines so far readable in the file."""
        self._file.write(self._packer.flush(zlib.Z_SYNC_FLUSH))
        self._file.flush()

    def close(self) -> None:
        """Finish the file; further calls do nothing."""
        if not self._file.closed:
            with self._file:
                self._file.write(self._packer.flush())


def series_key(name: str, labels: Iterable[tuple[str, str]]) -> str:
    """Format name and labels for both formats."""
    text = ",".join(f'{label}="{value.translate(_ESCAPES)}"' for label, value in labels)
    return f"{name}{{{text}}}" if text else name


def _number(value: float) -> str:
    return str(int(value)) if value.is_integer() and abs(value) < _LARGEST_EXACT else repr(value)


@dataclass(slots=True)
class _Column:
    """Samples of one series."""

    name: str
    key: str
    times: "array[float]" = field(default_factory=lambda: array("d"))
    values: "array[float]" = field(default_factory=lambda: array("d"))


class SampleSpool:
    """Metrics file of a recording in progress."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._lines = GzipLines(path)
        self._types: dict[str, str] = {}
        self._counts: Counter[str] = Counter()
        self._series: set[str] = set()
        self._format_key = lru_cache(_CACHED_KEYS)(series_key)  # each scrape repeats the series
        self.refused = 0

    def take(self, time: float, exposition: Exposition) -> None:
        """Write the samples of one scrape."""
        self._types.update(exposition.types)
        self._lines.write(self._texts(f"{time:.3f}", exposition.samples))
        self._lines.flush()

    def _texts(self, time: str, samples: Sequence[Sample]) -> Iterator[str]:
        for sample in samples:
            key = self._format_key(sample.name, sample.labels)
            if key not in self._series:
                if len(self._series) >= _MAX_SERIES:
                    self.refused += 1
                    continue
                self._series.add(key)
            self._counts[sample.name] += 1
            yield f"{key} {_number(sample.value)} {time}"

    def close(self) -> None:
        """Close the file without sorting it."""
        self._lines.close()

    def sort(self) -> None:
        """Rewrite the file as valid OpenMetrics: sorted, with types and end marker."""
        self.close()
        part = self._path.with_name(self._path.name + ".part")
        lines = GzipLines(part, replace=True)
        try:
            for names in self._batches():
                for family in self._families(names):
                    lines.write(family)
            lines.write(["# EOF"])
            lines.close()
            part.replace(self._path)
        finally:
            lines.close()
            part.unlink(missing_ok=True)

    def _batches(self) -> Iterator[list[str]]:
        """Yield sample names in order, in batches that fit into memory."""
        batch: list[str] = []
        held = 0
        for name, count in sorted(self._counts.items()):
            if batch and held + count > _SAMPLES_AT_ONCE:
                yield batch
                batch, held = [], 0
            batch.append(name)
            held += count
        yield batch

    def _families(self, names: list[str]) -> Iterator[Iterator[str]]:
        """Yield the lines of each name's family."""
        columns: dict[str, list[_Column]] = {name: [] for name in names}
        for column in self._columns(names):
            columns[column.name].append(column)
        for name, members in columns.items():
            yield _lines(*_get_type(name, members, self._types, self._counts), members)

    def _columns(self, names: list[str]) -> Iterable[_Column]:
        """Read the samples of some names from the file."""
        columns: dict[bytes, _Column] = {}
        wanted = {name.encode() for name in names}
        for line in LineReader(self._path).whole_lines():
            name = line.partition(b"{")[0].partition(b" ")[0]
            if name in wanted:
                key, value, time = line.rsplit(b" ", 2)
                column = columns.get(key)
                if column is None:
                    column = columns[key] = _Column(name.decode(), key.decode())
                column.times.append(float(time))
                column.values.append(float(value))
        return columns.values()


def write_series(path: Path, series: Iterable[Series]) -> None:
    """Write series to a new OpenMetrics file, with types derived from names."""
    with closing(GzipLines(path)) as lines:
        lines.write(series_lines(series))


def series_lines(series: Iterable[Series]) -> Iterator[str]:
    """Yield the lines of an OpenMetrics file, including the end marker."""
    columns: dict[str, list[_Column]] = {}
    for member in series:
        column = _Column(
            member.name, series_key(member.name, sorted(member.labels.items())), member.times, member.values
        )
        columns.setdefault(member.name, []).append(column)
    types = {name: "counter" for name in columns if name.endswith("_total")}
    types |= {name: "gauge" for name in columns if not name.endswith(("_total", "_bucket", "_sum", "_count"))}
    for name, members in sorted(columns.items()):
        yield from _lines(*_get_type(name, members, types, columns), members)
    yield "# EOF"


def _get_type(name: str, members: list[_Column], types: Mapping[str, str], names: Container[str]) -> tuple[str, str]:
    """Return family and type of a sample name.

    The text format names a counter's family with ``_total``, OpenMetrics without. The type is unknown where another
    series has the family's name, or a value is negative.
    """
    base = name.removesuffix("_total")
    if base != name and "counter" in (types.get(name), types.get(base)):
        alone = base not in names and f"{base}_created" not in names
        if alone and all(value >= 0.0 for column in members for value in column.values):
            return base, "counter"
    return name, "gauge" if types.get(name) == "gauge" else "unknown"


def _lines(family: str, kind: str, members: list[_Column]) -> Iterator[str]:
    """Yield the lines of one family: each series in order of time."""
    yield f"# TYPE {family} {kind}"
    for column in sorted(members, key=lambda member: member.key):
        for time, value in zip(column.times, column.values, strict=True):
            yield f"{column.key} {_number(value)} {time:.3f}"


class SampleLike(Protocol):
    """One sample."""

    @property
    def name(self) -> str:
        """Full name, including endings such as ``_bucket`` or ``_total``."""

    @property
    def labels(self) -> tuple[tuple[str, str], ...]:
        """Names and values of the labels."""

    @property
    def value(self) -> float:
        """The value."""


class FamilyLike(Protocol):
    """One metric family."""

    @property
    def name(self) -> str:
        """Name as in the text format: a counter's with ``_total``."""

    @property
    def kind(self) -> str:
        """Type, such as ``gauge``."""

    @property
    def samples(self) -> Sequence[SampleLike]:
        """Samples, with those of one histogram series next to each other."""


def wants_openmetrics(accept: str) -> bool:
    """Return whether an ``Accept`` header allows OpenMetrics."""
    for piece in accept.split(","):
        media_type, *parameters = (part.strip() for part in piece.split(";"))
        if media_type == _MEDIA_TYPE:
            return not any(parameter.replace(" ", "") in ("q=0", "q=0.0") for parameter in parameters)
    return False


def exposition_text(families: Iterable[FamilyLike], *, openmetrics: bool) -> str:
    """Format a response body, without empty families, like the official clients."""
    return "".join(f"{line}\n" for line in _exposition_lines(families, openmetrics=openmetrics))


def _exposition_lines(families: Iterable[FamilyLike], *, openmetrics: bool) -> Iterator[str]:
    for family in families:
        if not family.samples:
            continue
        is_counter = family.kind == "counter"
        name = family.name.removesuffix("_total") if openmetrics and is_counter else family.name
        yield f"# TYPE {name} {family.kind}"
        for sample in family.samples:
            yield f"{series_key(sample.name, sample.labels)} {_number(sample.value)}"
    if openmetrics:
        yield "# EOF"
