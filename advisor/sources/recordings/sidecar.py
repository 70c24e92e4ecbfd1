"""Source that reads the last minutes from a sidecar over HTTP.

The sidecar serves the files of a recording, which are downloaded to a temporary folder and read like one.
"""

from collections.abc import Iterable, Iterator
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final, Self

from advisor.errors import InputNotFoundError
from advisor.model.inputs.source_data import LogRecord, ObjectChange, ReadNote, Selection, SeriesStore, Setup
from advisor.sources.net.endpoint import OPENMETRICS, Endpoint, ScrapeAccess, ScrapeFailedError, fetch
from advisor.sources.net.http_url import HttpUrl
from advisor.sources.recordings.recording import RecordingSource

RECORDING: Final = "/v1/recording/"
"""Path of the folder with the next four files."""
METRICS: Final = "metrics.om"
LOG: Final = "log.jsonl"
OBJECTS: Final = "objects.jsonl"
SETUP: Final = "setup.json"
JSON_LINES: Final = "application/x-ndjson"
JSON_OBJECT: Final = "application/json"
_OPTIONAL_FILES: Final = {LOG: JSON_LINES, OBJECTS: JSON_LINES, SETUP: JSON_OBJECT}
_TIMEOUT_SECONDS: Final = 35.0
"""For each file: slightly more than a sidecar needs at most."""


def parse_sidecar_url(url: str) -> Endpoint:
    """Parse the URL of a sidecar or of its ``/metrics``, or raise a ValueError."""
    endpoint = Endpoint.parse(url)
    parts = HttpUrl.parse(url)
    if parts.query or parts.fragment:
        raise ValueError("the URL of a sidecar has no query")
    return replace(endpoint, path=parts.path.removesuffix("/metrics").rstrip("/"))


def get_metrics_url(sidecar: Endpoint) -> Endpoint:
    """Return the endpoint of a sidecar's own metrics."""
    return replace(sidecar, path=f"{sidecar.path}/metrics")


class SidecarSource:
    """Reads a sidecar's files; a context manager with a temporary folder.

    :meth:`series` downloads all files. ``notes`` grows while it is read, and names missing files; only the samples are
    required.
    """

    kind = "sidecar"

    def __init__(self, sidecar: Endpoint, access: ScrapeAccess) -> None:
        self._sidecar = sidecar
        self._access = access
        self._cleaning = ExitStack()
        self._folder: Path | None = None
        self._recording: RecordingSource | None = None
        self._notes: list[ReadNote] = []
        self.log_lines = 0

    def __enter__(self) -> Self:
        """Create the folder."""
        self._folder = Path(self._cleaning.enter_context(TemporaryDirectory(prefix="kuberay-advisor-")))
        return self

    def __exit__(self, *_: object) -> None:
        """Remove the folder."""
        self._folder = None
        self._cleaning.close()

    @property
    def notes(self) -> list[ReadNote]:
        """Notes on skipped lines and missing files so far."""
        return [*self._notes, *(self._recording.notes if self._recording is not None else ())]

    def series(self, selection: Selection) -> SeriesStore:
        """Download all files, and return the selected samples; an InputNotFoundError without any."""
        assert self._folder is not None
        try:
            self._fetch(METRICS, OPENMETRICS)
        except ScrapeFailedError as error:
            raise InputNotFoundError(
                str(error),
                where=self._get_endpoint(METRICS).url,
                hint=error.hint
                or f"check the address; curl -v {self._get_endpoint(METRICS).url} shows what it answers",
            ) from error
        for name, kind in _OPTIONAL_FILES.items():
            try:
                self._fetch(name, kind)
            except ScrapeFailedError as error:
                (self._folder / name).unlink(missing_ok=True)
                self._notes.append(ReadNote(where=name, message=str(error)))
        self._recording = RecordingSource(self._folder)
        store = self._recording.series(selection)
        return SeriesStore(store, origin=f"sidecar {self._sidecar.instance}")

    def log(self) -> Iterator[LogRecord]:
        """Yield the log records that the sidecar still has."""
        if self._recording is not None:
            yield from self._recording.log()
            self.log_lines = self._recording.log_lines

    def changes(self) -> Iterable[ObjectChange]:
        """Return the object changes that the sidecar still has."""
        return () if self._recording is None else self._recording.changes()

    def setup(self) -> Setup:
        """Return version, arguments and time range, where the sidecar knows them."""
        return Setup() if self._recording is None else self._recording.setup()

    def _get_endpoint(self, name: str) -> Endpoint:
        return replace(self._sidecar, path=f"{self._sidecar.path}{RECORDING}{name}")

    def _fetch(self, name: str, kind: str) -> None:
        """Download one file."""
        assert self._folder is not None
        with (self._folder / name).open("wb") as file:
            fetch(self._get_endpoint(name), self._access, _TIMEOUT_SECONDS, file.write, (kind,))
