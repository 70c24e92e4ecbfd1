"""Reader of pasted ``curl /metrics`` output: one or several scrapes, without timestamps."""

import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import islice
from pathlib import Path
from typing import Final, NamedTuple

import msgspec

from advisor.errors import InputFormatError
from advisor.model.inputs.source_data import ReadNote, Selection
from advisor.sources.metrics.exposition_parser import ExpositionParser, Sample, UnusableExpositionError
from advisor.sources.metrics.openmetrics_reader import SAMPLE
from advisor.sources.text.log_time import parse_http_date
from advisor.sources.text.text_stream import LineReader
from advisor.sources.text.user_text import straighten_quotes

LAST_GC: Final = "go_memstats_last_gc_time_seconds"
"""The process's own clock: Go collects garbage at least every two minutes (runtime/proc.go, forcegcperiod)."""
_CHECKED_LINES: Final = 5000
_CHECKED_SAMPLES: Final = 100
_PARTS: Final = re.compile(r"_(?:bucket|sum|count)\Z")
_DATE: Final = re.compile(rb"[<\s]*date:\s*(.+)", re.IGNORECASE)
_QUOTED: Final = re.compile(rb"(?:>\s?)+")
_QUOTE_IN_HTML: Final = re.compile("&quot;|&#34;")


class PastedScrape(msgspec.Struct, frozen=True, kw_only=True):
    """One scrape in the file."""

    samples: Sequence[Sample]
    answered: float | None  # Unix time by the HTTP header ``Date``
    line: int  # number of its first line

    def value(self, name: str) -> float | None:
        """Return the value of a single series, None where missing."""
        return next((sample.value for sample in self.samples if sample.name == name), None)


class SavedScrapes(NamedTuple):
    """The scrapes of one file."""

    name: str
    scrapes: Sequence[PastedScrape]
    written: float  # the file's modification time (Unix seconds), which may be that of the last scrape
    notes: tuple[ReadNote, ...]


@dataclass(slots=True)
class _Run:
    """Adjacent lines of one scrape."""

    line: int
    answered: float | None
    lines: list[bytes] = field(default_factory=list)
    keys: set[bytes] = field(default_factory=set)
    family: str = ""


def has_sample_times(path: Path) -> bool | None:
    """Return whether samples have timestamps, as in recordings; None without samples."""
    matches = map(_sample, islice(map(_clean_line, LineReader(path)), _CHECKED_LINES))
    times = [match["time"] is not None for match in islice(filter(None, matches), _CHECKED_SAMPLES)]
    return any(times) if times else None


def read_pasted_metrics(path: Path, selection: Selection) -> tuple[list[PastedScrape], tuple[ReadNote, ...]]:
    """Read the scrapes of a file, with notes on skipped lines; an InputFormatError without any sample."""
    reader = LineReader(path)
    skipped: list[int] = []
    runs = _join_runs(_runs(reader, skipped))
    scrapes = []
    for run in runs:
        parser = ExpositionParser(selection, "")
        try:
            parser.feed(b"\n".join((*run.lines, b"")))
            samples = parser.finish().samples
        except UnusableExpositionError as error:
            raise InputFormatError(
                str(error), where=f"{path}, line {run.line}", hint="give one scrape a file"
            ) from None
        if samples:
            scrapes.append(PastedScrape(samples=samples, answered=run.answered, line=run.line))
    if not scrapes:
        raise InputFormatError(
            "holds no sample of a controller-runtime operator",
            where=str(path),
            hint="paste all that `curl http://OPERATOR:8080/metrics` prints",
        )
    messages = [] if reader.problem is None else [f"{reader.problem}; everything before was kept"]
    if skipped:
        messages.append(f"lines skipped that are no samples: {len(skipped)}, the first is line {skipped[0]}")
    return scrapes, tuple(ReadNote(where=path.name, message=message) for message in messages)


def _runs(lines: Iterable[bytes], skipped: list[int]) -> Iterator[_Run]:
    """Split lines into runs, which end at a repeated series and where the order of names restarts."""
    run, answered = _Run(0, None), None
    for number, text in enumerate(lines, 1):
        line = _clean_line(text)
        if not line or line.startswith(b"#"):
            continue
        match = _sample(line)
        if match is None:
            skipped.append(number)
            date = _DATE.match(line)
            answered = answered if date is None else parse_http_date(date[1].decode("ascii", "replace"))
            continue
        family = _PARTS.sub("", match["name"].decode())
        if match["key"] in run.keys or family < run.family or answered is not None:
            if run.lines:
                yield run
            run, answered = _Run(number, answered), None
        run.line = run.line or number
        run.lines.append(line)
        run.keys.add(match["key"])
        run.family = family
    if run.lines:
        yield run


def _join_runs(runs: Iterable[_Run]) -> list[_Run]:
    """Join adjacent runs without common series: parts of one scrape."""
    joined: list[_Run] = []
    for run in runs:
        if joined and run.answered is None and joined[-1].keys.isdisjoint(run.keys):
            joined[-1].lines += run.lines
            joined[-1].keys |= run.keys
        else:
            joined.append(run)
    return joined


def _clean_line(line: bytes) -> bytes:
    """Remove indentation and the ``>`` of quoted mail, and straighten typographic quotes."""
    line = _QUOTED.sub(b"", line.strip(), count=1) if line.lstrip().startswith(b">") else line.strip()
    if line.isascii() and b"&" not in line:
        return line
    text = straighten_quotes(line.decode("utf-8", "replace")).replace("\u00a0", " ")
    return _QUOTE_IN_HTML.sub('"', text).strip().encode()


def _sample(line: bytes) -> re.Match[bytes] | None:
    """Match a sample; None for other text, such as two words."""
    match = SAMPLE.match(line)
    try:
        if match is not None:
            float(match["value"])
    except ValueError:
        return None
    return match
