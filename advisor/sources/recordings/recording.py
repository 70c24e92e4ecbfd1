"""Reader of recordings: a folder, or a metrics file alone (docs/formats.md).

Of ``setup.json`` only the fields of `Setup` are read. Its other keys, like ``expected.json``, hold
what a test knows and an operator would not.
"""

import tarfile
import zipfile
import zlib
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import closing
from itertools import filterfalse, islice
from pathlib import Path, PurePosixPath
from shutil import rmtree
from tempfile import mkdtemp
from typing import IO, Any, Final, Protocol, TypeVar
from weakref import finalize

import msgspec

from advisor.errors import InputFormatError, InputNotFoundError
from advisor.model.inputs.source_data import LogRecord, ObjectChange, ReadNote, Selection, SeriesStore, Setup
from advisor.model.measurements import Measurements
from advisor.sources.logs.log_envelope import LOG_LIMIT, oldest_first
from advisor.sources.logs.operator_log import LogParser
from advisor.sources.metrics.metrics_export import sample_lines
from advisor.sources.metrics.openmetrics_reader import read_openmetrics
from advisor.sources.recordings.measurement_checks import decode_measurements
from advisor.sources.recordings.object_export import SNAPSHOT_NOTE, ChangeLines, ChangeParser
from advisor.sources.text.json_text import JSON_ERRORS, JsonLineParser
from advisor.sources.text.log_time import SECONDS_BELOW
from advisor.sources.text.masking import mask_secrets
from advisor.sources.text.text_stream import LineLimit, LineReader, make_read_error, read_whole_text

_TAIL_LINES: Final = 2000
_METRICS = ("metrics.om.gz", "metrics.om")
_VERBOSE_LOG = ("operator.stdout.log.gz", "operator.stdout.log")
_LOG = ("operator.log.gz", "operator.log")
_SIDECAR_LOG = ("log.jsonl.gz", "log.jsonl")
_OBJECTS = ("objects.jsonl.gz", "objects.jsonl")
_SETUP = ("setup.json",)
_MEASUREMENTS = ("measurements.json",)
_KNOWN = frozenset(
    (*_METRICS, *_VERBOSE_LOG, *_LOG, *_SIDECAR_LOG, *_OBJECTS, *_SETUP, *_MEASUREMENTS, "expected.json")
)
_CHANGES_LIMIT = LineLimit(
    3_000_000, "keep the time that users complain about: zcat FILE | jq -c 'select(.t > START and .t < END)'"
)
_CHANGES_ENDINGS = (".json", ".jsonl", ".ndjson", ".yaml", ".yml")
_RECOGNISED_LINES = 50

_Record_co = TypeVar("_Record_co", covariant=True)
_Record = TypeVar("_Record")


class _Parser(Protocol[_Record_co]):
    lines: int
    unreadable: int

    @property
    def reason(self) -> str:
        """Why lines were skipped."""

    def records(self, lines: Iterable[bytes]) -> Iterator[_Record_co]:
        """Yield records of the readable lines, and count the others."""


class _RecordParser(JsonLineParser[LogRecord]):
    """Parses log records as a sidecar serves them."""

    def __init__(self) -> None:
        super().__init__(LogRecord)

    def _check(self, record: LogRecord) -> LogRecord | None:
        if not 0.0 <= record.time < SECONDS_BELOW:
            return None
        # Sidecars of earlier releases serve errors unmasked.
        return msgspec.structs.replace(record, detail=mask_secrets(record.detail)) if record.detail else record


def _can_parse(path: Path, parser: _Parser[LogRecord]) -> bool:
    """Whether one of the file's first lines is readable."""
    try:
        return any(True for _ in parser.records(islice(LineReader(path), _RECOGNISED_LINES)))
    except InputNotFoundError:
        return False


def is_log(path: Path) -> bool:
    """Whether the file begins with lines of an operator's log, or with a sidecar's records of it."""
    return _can_parse(path, LogParser()) or _can_parse(path, _RecordParser())


def _is_changes(path: Path) -> bool:
    """Whether the file has object changes, or objects as kubectl prints them."""
    is_text = path.name.removesuffix(".gz").endswith(_CHANGES_ENDINGS)
    return is_text and any(True for _ in ChangeParser().records(ChangeLines(LineReader(path))))


class RecordingSource:
    """Source that reads a recording, of which only the metrics are required.

    ``path`` is the folder, an archive of it, or a file with metrics alone; ``log`` may lie elsewhere. ``notes`` grows
    while it is read. Missing metrics raise an InputNotFoundError.
    """

    kind = "recording"

    def __init__(self, path: Path, log: Path | None = None) -> None:
        self._path = path
        self._log = log
        self.notes: list[ReadNote] = []
        self.log_lines = 0
        self.log_tail = deque[bytes](maxlen=_TAIL_LINES)  # as they were written, for signs of known bugs
        self.object_changes = 0
        self._ends: list[float] = []  # of the observation, by the files read so far
        try:
            path.stat()
        except (FileNotFoundError, NotADirectoryError, ValueError) as error:
            raise InputNotFoundError("no such file or folder", where=str(path), hint="check the path") from error
        except OSError as error:
            raise make_read_error(path, error) from error
        unpacked = unpack_archive(path) if path.is_file() else None
        if unpacked is not None:
            finalize(self, rmtree, unpacked)
            self._path = path = unpacked
        metrics = self._find(_METRICS) if path.is_dir() else path
        if metrics is None:
            raise InputNotFoundError(
                "the folder holds no metrics.om.gz or metrics.om",
                where=str(path),
                hint="give a recording's folder or an OpenMetrics file",
            )
        self._metrics = metrics

    def _choose(self, kind: str, known: Path | None, recognise: Callable[[Path], bool]) -> Path | None:
        """Return the known file, else the first other one of the folder that is recognised; all others are noted."""
        for path in sorted(self._path.iterdir()) if self._path.is_dir() else ():
            if path.name in _KNOWN or not path.is_file() or not recognise(path):
                continue
            if known is None:
                known = path
                self._note(path, f"read as the {kind}")
            else:
                self._note(path, f"not read, since the {kind} is {known.name}")
        return known

    def _find(self, names: tuple[str, ...]) -> Path | None:
        """Return the first of the files that the folder has."""
        if not self._path.is_dir():
            return None
        return next((self._path / name for name in names if (self._path / name).is_file()), None)

    def series(self, selection: Selection) -> SeriesStore:
        """Read the selected samples; none if a recording with a log or objects has a complete file without any."""
        has_more = self._find((*_VERBOSE_LOG, *_LOG, *_SIDECAR_LOG, *_OBJECTS)) is not None
        if has_more and list(islice(LineReader(self._metrics), 2)) == [b"# EOF"]:
            self._note(self._metrics, "has no samples: the operator could not be scraped")
            return SeriesStore(origin=self._metrics.name)
        store, notes = read_openmetrics(self._metrics, selection, sample_lines)
        self.notes.extend(notes)
        if (window := store.window()) is not None:
            self._ends.append(window.end)
        return store

    def log(self) -> Iterator[LogRecord]:
        """Read the log, the oldest line first."""
        known = self._find((*_VERBOSE_LOG, *_LOG, *_SIDECAR_LOG))
        path = self._log or self._choose("operator's log", known, is_log)
        if path is None:
            return
        reader = LineReader(path, limit=LOG_LIMIT)
        parser: _Parser[LogRecord]
        # Only a file can be read twice, and a log may be a pipe.
        if path.is_file() and _can_parse(path, _RecordParser()):
            parser, lines = _RecordParser(), reader.whole_lines()
        else:
            # `append` returns None, so every line passes.
            parser, lines = LogParser(), filterfalse(self.log_tail.append, oldest_first(reader))
        yield from self._records(path, reader, lines, parser)
        self.log_lines = parser.lines

    def changes(self) -> Iterator[ObjectChange]:
        """Read the object changes in the order of the file."""
        path, parser = self._choose("object changes", self._find(_OBJECTS), _is_changes), ChangeParser()
        if path is not None:
            reader = LineReader(path, limit=_CHANGES_LIMIT)
            lines = ChangeLines(reader)
            yield from self._records(path, reader, lines, parser)
            if lines.is_snapshot:
                self._note(path, SNAPSHOT_NOTE)
            if parser.unit != "seconds":
                self._note(path, f"times are in {parser.unit}, and were read as such")
        self.object_changes = parser.lines - parser.unreadable

    def _records(
        self, path: Path, reader: LineReader, lines: Iterable[bytes], parser: _Parser[_Record]
    ) -> Iterator[_Record]:
        """Parse a file, adding notes if it is damaged."""
        try:
            yield from parser.records(lines)
        except InputNotFoundError as error:
            self._note(path, error.message)
            return
        skipped = parser.unreadable
        yield from parser.records((reader.rest,))
        if reader.problem is not None:
            self._note(path, f"{reader.problem}; everything before was kept")
        elif parser.unreadable > skipped:
            self._note(path, f"cut off within line {reader.lines + 1}; everything before was kept")
        if skipped:
            self._note(path, f"{skipped} of {parser.lines} lines skipped: {parser.reason}")

    def setup(self) -> Setup:
        """Read version, arguments and time range from ``setup.json``, where given."""
        path = self._find(_SETUP)
        if path is None:
            return Setup()
        try:
            members = msgspec.json.decode(read_whole_text(path), type=dict[str, msgspec.Raw])
        except (OSError, *JSON_ERRORS) as error:
            self._note(path, f"skipped: {error}")
            return Setup()
        known: dict[str, Any] = {}
        for field in msgspec.structs.fields(Setup):
            if field.encode_name in members:
                try:
                    known[field.name] = msgspec.json.decode(members[field.encode_name], type=field.type)
                except JSON_ERRORS as error:
                    self._note(path, f"{field.encode_name} skipped: {error}")
        # Earlier releases did not write the key, and named the Deployment only in recordings of a cluster.
        known["has_live_log"] = self._log is None and known.get("has_live_log", bool(known.get("deployment")))
        self._ends += filter(None, [known.get("end")])
        return Setup(**known)

    def measurements(self) -> Measurements | None:
        """Read what a watcher has measured; None without that file, or beside a log that the watcher has not seen."""
        path = self._find(_MEASUREMENTS)
        if path is None or self._log is not None:
            return None
        try:
            return decode_measurements(read_whole_text(path), max(self._ends, default=None))
        except (OSError, ValueError, *JSON_ERRORS) as error:
            self._note(path, f"skipped, so log and objects were measured again: {error}")
            return None

    def _note(self, path: Path, message: str) -> None:
        self.notes.append(ReadNote(where=path.name, message=message))


_MAX_ARCHIVE_BYTES: Final = 4 << 30
_CHUNK_BYTES: Final = 1 << 20


def unpack_archive(path: Path) -> Path | None:
    """Unpack the files of an archive into a new temporary folder; None if the file is no archive.

    Raises InputFormatError if it is damaged or too large, or has two files with the same name.
    """
    if zipfile.is_zipfile(path):
        members = _zip_members(path)
    elif tarfile.is_tarfile(path):
        members = _tar_members(path)
    else:
        return None
    folder = Path(mkdtemp(prefix="kuberay-advisor-"))
    try:
        _write(members, folder)
    except (tarfile.TarError, zipfile.BadZipFile, zlib.error, EOFError, OSError, RuntimeError, ValueError) as error:
        rmtree(folder)
        hint = "unpack it, and name the folder of one recording"
        raise InputFormatError(f"cannot be unpacked: {error}", where=str(path), hint=hint) from error
    return folder


def _zip_members(path: Path) -> Iterator[tuple[str, IO[bytes]]]:
    with zipfile.ZipFile(path) as archive:
        for member in archive.infolist():
            if not member.is_dir():
                yield member.filename, archive.open(member)


def _tar_members(path: Path) -> Iterator[tuple[str, IO[bytes]]]:
    with tarfile.open(path) as archive:
        for member in archive:
            file = archive.extractfile(member) if member.isfile() else None
            if file is not None:
                yield member.name, file


def _write(members: Iterator[tuple[str, IO[bytes]]], folder: Path) -> None:
    """Write the members by their base name only, so that no path leads out of the folder."""
    written = 0
    for member, file in members:
        name = PurePosixPath(member.replace("\\", "/")).name
        # macOS adds a hidden file to each.
        if name.startswith("."):
            continue
        if (folder / name).exists():
            raise ValueError(f"it holds several files {name}")
        with closing(file), (folder / name).open("wb") as target:
            while chunk := file.read(_CHUNK_BYTES):
                written += len(chunk)
                if written > _MAX_ARCHIVE_BYTES:
                    raise ValueError(f"it holds more than {_MAX_ARCHIVE_BYTES >> 30} GiB")
                target.write(chunk)
