"""Writer of recordings: metrics, then log and objects (docs/formats.md)."""

import json
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass, fields, replace
from pathlib import Path
from typing import Protocol, Self

import msgspec

from advisor.errors import InputNotFoundError, NothingToAnalyseError, OutputError
from advisor.model.inputs.placement import Installer, Manager
from advisor.model.inputs.source_data import LogRecord, Series
from advisor.sources.logs.operator_log import LogParser
from advisor.sources.metrics.exposition_parser import Exposition
from advisor.sources.metrics.openmetrics_writer import GzipLines, SampleSpool, write_series
from advisor.sources.metrics.scraping import ScrapePlan, ScrapeSummary
from advisor.sources.recordings.object_export import SNAPSHOT_NOTE, ChangeLines, ChangeParser
from advisor.sources.recordings.pseudonyms import Pseudonyms, anonymise_args, anonymise_version
from advisor.sources.text.masking import mask_file, mask_json
from advisor.sources.text.text_stream import LineReader

_METRICS, _LOG, _OBJECTS, _SETUP = "metrics.om.gz", "operator.log.gz", "objects.jsonl.gz", "setup.json"
_OPTIONAL_KEYS = (
    "profile",
    "configuration",
    "installer",
    "manager",
    "container_index",
    "command_length",
    "has_sidecar",
    "switches",
    "metrics_probe_seconds",
    "listed_kinds",
)


@dataclass(frozen=True, slots=True)
class RecordingDetails:
    """Content of a recording other than samples; files are read after scraping."""

    log: Path | None = None
    objects: Path | None = None
    version: str | None = None
    args: tuple[str, ...] = ()
    profile: str | None = None  # name of the built-in profile that the user chose, if any
    configuration: dict[str, float] | None = None  # numbers of the operator's configuration file by field
    namespace: str | None = None
    deployment: str | None = None
    container: str | None = None
    has_live_log: bool = False
    installer: Installer | None = None
    container_index: int | None = None
    command_length: int | None = None
    has_sidecar: bool | None = None
    switches: dict[str, bool] | None = None
    manager: Manager | None = None
    metrics_probe_seconds: float | None = None
    listed_kinds: tuple[str, ...] | None = None

    def fill(self, others: Self) -> Self:
        """Return these details, with empty fields taken from ``others``."""
        if self.args:  # they are not the container's
            others = replace(others, command_length=None)
        if self.objects:  # they are not those that were listed
            others = replace(others, listed_kinds=None)
        return replace(others, **{field.name: value for field in fields(self) if (value := getattr(self, field.name))})


class ScrapingRun(Protocol):
    """Scrapes for some time; see `Scraping`."""

    def run(self, take: Callable[[float, Exposition], None]) -> ScrapeSummary:
        """Scrape until the end, and call ``take`` for each scrape."""


class Recorder:
    """Writes one recording into a new or empty folder; an OutputError if it cannot."""

    def __init__(self, folder: Path, details: RecordingDetails, pseudonyms: Pseudonyms | None) -> None:
        self._folder = folder
        self._details = details
        self._pseudonyms = pseudonyms
        self.problems: list[str] = []
        try:
            self._made = not folder.exists()
            folder.mkdir(parents=True, exist_ok=True)
            if any(folder.iterdir()):
                raise OutputError("the folder is not empty", where=str(folder), hint="name a new folder with --out")
        except OSError as error:
            raise self._unwritable(error) from error

    def _unwritable(self, error: OSError) -> OutputError:
        return OutputError(
            f"cannot be written: {error.strerror}", where=str(self._folder), hint="check the path and its permissions"
        )

    def record(
        self, scraping: ScrapingRun, plan: ScrapePlan, find_details: Callable[[], RecordingDetails] = RecordingDetails
    ) -> ScrapeSummary:
        """Scrape, and write the recording; ``find_details`` fills what the given details lack, before and after.

        If the run raises an InputNotFoundError or a NothingToAnalyseError, the folder is as before.
        """
        names, given = self._pseudonyms, self._details
        try:
            spool = SampleSpool(self._folder / _METRICS)
        except OSError as error:
            raise self._unwritable(error) from error

        def take(time: float, exposition: Exposition) -> None:
            spool.take(time, names.exposition(exposition) if names else exposition)

        try:
            self._details = given.fill(find_details())
            self._write_setup(interval=plan.interval)
            try:
                outcome = scraping.run(take)
            except (InputNotFoundError, NothingToAnalyseError):
                spool.close()
                self.withdraw()
                raise
            spool.sort()
            if spool.refused:
                self.problems.append(f"samples of too many series were left out: {spool.refused}")
            self._details = given.fill(find_details())
            self._write_setup(outcome.start, outcome.end, plan.interval)
            self._write_objects_and_log()
        except OSError as error:
            raise self._unwritable(error) from error
        finally:
            with suppress(OSError):
                spool.close()
        return outcome

    def keep(self, series: Iterable[Series], version: str | None, start: float, end: float) -> None:
        """Write the series of another source; ``version`` is used if the details have none."""
        names = self._pseudonyms
        try:
            write_series(self._folder / _METRICS, map(names.series, series) if names else series)
            self._write_setup(start, end, version=version)
            self._write_objects_and_log()
        except OSError as error:
            raise self._unwritable(error) from error

    def withdraw(self) -> None:
        """Remove the files and, if it was created, the folder."""
        for name in (_METRICS, _SETUP):
            (self._folder / name).unlink(missing_ok=True)
        if self._made:
            with suppress(OSError):
                self._folder.rmdir()

    def _write_setup(
        self,
        start: float | None = None,
        end: float | None = None,
        interval: float | None = None,
        version: str | None = None,
    ) -> None:
        details, hidden = self._details, self._pseudonyms is not None
        version, args = details.version or version, details.args
        setup = {
            "version": anonymise_version(version) if hidden else version,
            "args": list(anonymise_args(args, self._pseudonyms)) if hidden else json.loads(mask_json(json.dumps(args))),
            "start": start,
            "end": end,
            "scrape_interval_seconds": interval,
            **{key: value for key in _OPTIONAL_KEYS if (value := getattr(details, key)) is not None},
            **({"has_live_log": True} if details.has_live_log else {}),
        }
        for key in ("namespace", "deployment", "container"):
            if (name := getattr(details, key)) is not None:
                setup[key] = name if self._pseudonyms is None else self._pseudonyms.get(name)
        part = self._folder / f"{_SETUP}.part"
        part.write_bytes(msgspec.json.format(msgspec.json.encode(setup), indent=1) + b"\n")
        part.replace(self._folder / _SETUP)

    def _write_objects_and_log(self) -> None:
        details, names = self._details, self._pseudonyms
        # Objects first: their names may occur in texts of the log.
        if details.objects is not None:
            objects = details.objects
            self._write(_OBJECTS, objects, self._changes(objects, names) if names else self._masked_changes(objects))
        if details.log is not None:
            log = details.log
            self._write(_LOG, log, self._records(log, names) if names else self._masked_log(log))

    def _write(self, name: str, source: Path, lines: Iterator[str]) -> None:
        target = GzipLines(self._folder / name)
        try:
            target.write(lines)
        except InputNotFoundError as error:
            self.problems.append(f"{source}: {error.message}")
        finally:
            target.close()

    def _masked_log(self, path: Path) -> Iterator[str]:
        reader = LineReader(path)
        return self._mask(reader, reader)

    def _masked_changes(self, path: Path) -> Iterator[str]:
        """Yield object changes; of kubectl's output only these are kept, since a spec has the values of variables."""
        reader = LineReader(path)
        lines = ChangeLines(reader)
        yield from self._mask(reader, reader.with_rest(lines))
        if lines.is_snapshot:
            self.problems.append(f"{path}: {SNAPSHOT_NOTE}")

    def _mask(self, reader: LineReader, lines: Iterable[bytes]) -> Iterator[str]:
        yield from mask_file(line.decode("utf-8", "replace") for line in lines)
        if reader.problem is not None:
            self.problems.append(f"{reader.path}: {reader.problem}")

    def _changes(self, path: Path, names: Pseudonyms) -> Iterator[str]:
        reader, parser = LineReader(path), ChangeParser()
        yield from map(names.change, parser.records(reader.with_rest(ChangeLines(reader))))
        self._report(path, reader, parser)

    def _records(self, path: Path, names: Pseudonyms) -> Iterator[str]:
        """Yield pseudonymous log lines, after a first pass that collects all names."""
        for record in LogParser().records(LineReader(path)):
            names.learn(record)
        before: LogRecord | None = None
        line = ""
        reader, parser = LineReader(path), LogParser()
        for record in parser.records(reader):
            # Similar lines give the same record many times in a row.
            if record is not before:
                before, line = record, names.line(record)
            yield line
        self._report(path, reader, parser)

    def _report(self, path: Path, reader: LineReader, parser: LogParser | ChangeParser) -> None:
        """Note what was left out of a pseudonymous file."""
        if reader.problem is not None:
            self.problems.append(f"{path}: {reader.problem}")
        if parser.unreadable:
            self.problems.append(f"{path}: {parser.unreadable} of {parser.lines} lines left out: {parser.reason}")
