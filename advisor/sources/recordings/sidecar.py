"""Source that reads the last minutes from a sidecar over HTTP.

The sidecar serves the files of a recording, which are downloaded to a temporary folder and read like one. Its
requests are a route of their own, which is cheap enough to poll.
"""

import socket
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack
from dataclasses import replace
from http import HTTPStatus
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final, Self
from urllib.parse import urlencode

import msgspec

from advisor.errors import InputFormatError, InputNotFoundError
from advisor.model.harm import Harm
from advisor.model.incident import Request
from advisor.model.inputs.source_data import LogRecord, ObjectChange, ReadNote, Selection, SeriesStore, Setup
from advisor.model.measurements import Measurements
from advisor.model.results.checks import Check
from advisor.sources.net.endpoint import OPENMETRICS, Endpoint, ScrapeAccess, ScrapeFailedError, fetch
from advisor.sources.net.http_url import HttpUrl
from advisor.sources.recordings.measurement_checks import check_harms, check_requests
from advisor.sources.recordings.recording import RecordingSource
from advisor.sources.text.json_text import decode_json

RECORDING: Final = "/v1/recording/"
"""Path of the folder with the next five files."""
METRICS: Final = "metrics.om"
LOG: Final = "log.jsonl"
OBJECTS: Final = "objects.jsonl"
SETUP: Final = "setup.json"
MEASUREMENTS: Final = "measurements.json"
REQUESTS: Final = "/requests"
"""Path of `RecentRequests`."""
ALL_CATEGORIES: Final = "all"
"""Without this parameter, the answer has only the requests that a service of an earlier release can judge."""
LEADER: Final = "/v1/leader"
"""Path of `Leadership`."""
CHECKS: Final = "/v1/checks"
"""Path of a list of `Check`."""
JSON_LINES: Final = "application/x-ndjson"
JSON_OBJECT: Final = "application/json"
_OPTIONAL_FILES: Final = {SETUP: JSON_OBJECT, MEASUREMENTS: JSON_OBJECT, LOG: JSON_LINES, OBJECTS: JSON_LINES}
"""The long downloads come last, so that the others end at the same time as the samples."""
_TIMEOUT_SECONDS: Final = 35.0
"""For each file: slightly more than a sidecar needs at most."""
_REQUESTS_TIMEOUT_SECONDS: Final = 5.0
"""A sidecar answers from memory, and a poll must not hold up the next."""
_LEADER_TIMEOUT_SECONDS: Final = 1.0
"""For each replica; that of a lost node stays in the DNS for some minutes."""
_SERVICE_DOMAIN: Final = "svc"
"""The third label of a Service's name, as in NAME.NAMESPACE.svc.cluster.local."""
_LOGIN_HINT: Final = (
    "give the token of its login: --bearer-token-file for a command, bearer_token_file in the service's configuration, "
    "or watcher.login.existingSecret in the chart"
)


class Leadership(msgspec.Struct, frozen=True):
    """The Unix time at which a sidecar last saw its operator lead; None if it never did."""

    led_at: float | None


class RecentRequests(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Requests to the operator that a watcher knows, with times in Unix seconds by its clock.

    ``requests`` has those that have finished since the time that was asked for, then all open ones. An open one comes
    again in each answer, with the same identity. No request that has finished after
    ``observed_since`` is missing from the watcher's history.
    """

    time: float
    observed_since: float
    requests: tuple[Request, ...]
    downtimes: tuple[tuple[float, float], ...] = ()  # the recent ones; see `Measurements`
    working_since: float | None = None  # when the operator's present process was first seen to work
    has_hot_writer: bool = False  # an object is hot now, and one client makes most of its changes
    jobs_at_risk_at: float | None = None  # for earlier releases: the latest scrape, if it is in one of the `risk_times`
    harms: tuple[Harm, ...] = ()  # those that were found since the time that was asked for
    risk_times: tuple[tuple[float, float], ...] = ()  # those that reach beyond that time; see `Measurements`


def parse_sidecar_url(url: str) -> Endpoint:
    """Parse the URL of a sidecar or of its ``/metrics``, or raise a ValueError."""
    endpoint = Endpoint.parse(url)
    parts = HttpUrl.parse(url)
    if parts.query or parts.fragment:
        raise ValueError("the URL of a watcher has no query")
    return replace(endpoint, path=parts.path.removesuffix("/metrics").rstrip("/"))


def get_metrics_url(sidecar: Endpoint) -> Endpoint:
    """Return the endpoint of a sidecar's own metrics."""
    return replace(sidecar, path=f"{sidecar.path}/metrics")


def _resolve(host: str) -> list[str]:
    try:
        return [str(address[0]) for *_, address in socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)]
    except (OSError, UnicodeError):
        return []  # the request that follows reports it


def find_leader(sidecar: Endpoint, access: ScrapeAccess, resolve: Callable[[str], list[str]] = _resolve) -> Endpoint:
    """Return the sidecar whose operator has led last, where a headless Service has one for each replica.

    Requests to the Service's name would reach them in turn. Any other endpoint is returned as it is.
    """
    is_service = sidecar.host.split(".")[2:3] == [_SERVICE_DOMAIN]
    # A certificate is for the name, and a proxy resolves it by itself.
    is_direct = sidecar.scheme == "http" and not access.use_proxy
    addresses = sorted(set(resolve(sidecar.host))) if is_service and is_direct else []
    if len(addresses) <= 1:
        return sidecar
    replicas = map(sidecar.with_address, addresses)
    led_at = {replica: answer.led_at or 0.0 for replica in replicas if (answer := _read_leadership(replica, access))}
    return max(led_at, key=led_at.__getitem__, default=sidecar)


def _read_leadership(sidecar: Endpoint, access: ScrapeAccess) -> Leadership | None:
    """Return what a sidecar says of its operator; None if it does not answer, or is of an older release."""
    endpoint, body = replace(sidecar, path=f"{sidecar.path}{LEADER}"), bytearray()
    try:
        fetch(endpoint, access, _LEADER_TIMEOUT_SECONDS, body.extend, (JSON_OBJECT,))
    except ScrapeFailedError:
        return None
    return decode_json(bytes(body), Leadership)


def read_requests(sidecar: Endpoint, access: ScrapeAccess, since: float = 0.0) -> RecentRequests | None:
    """Return a sidecar's open requests, and those that have finished since a Unix time.

    To miss none, pass the ``time`` of the previous answer. None means that the sidecar does not measure requests: it is
    of an older release, has no watches, or has not listed the objects yet.

    Raises:
        InputNotFoundError: the sidecar cannot be read.
        InputFormatError: the answer has another form.
    """
    query = urlencode({"since": since, ALL_CATEGORIES: "true"})
    endpoint = replace(find_leader(sidecar, access), path=f"{sidecar.path}{REQUESTS}?{query}")
    body = bytearray()
    try:
        fetch(endpoint, access, _REQUESTS_TIMEOUT_SECONDS, body.extend, (JSON_OBJECT,))
    except ScrapeFailedError as error:
        if error.status == HTTPStatus.NOT_FOUND:
            return None
        raise _make_read_error(endpoint, access, error) from error
    recent = decode_json(bytes(body), RecentRequests)
    if recent is None:
        hint = "check that this is the address of a watcher, and that it is not of a newer release"
        raise InputFormatError("the answer is no list of requests", where=endpoint.url, hint=hint)
    try:
        check_requests(recent.requests, recent.downtimes, recent.time)
        check_harms(recent.harms, recent.risk_times, recent.time)
    except ValueError as error:
        raise InputFormatError(
            f"the answer is impossible: {error}", where=endpoint.url, hint="restart the watcher"
        ) from error
    return recent


def read_checks(sidecar: Endpoint, access: ScrapeAccess) -> list[Check]:
    """Return a sidecar's checks of its inputs; none if it does not answer, or is of an older release."""
    endpoint, body = replace(find_leader(sidecar, access), path=f"{sidecar.path}{CHECKS}"), bytearray()
    try:
        fetch(endpoint, access, _REQUESTS_TIMEOUT_SECONDS, body.extend, (JSON_OBJECT,))
    except ScrapeFailedError:
        return []
    return decode_json(bytes(body), list[Check]) or []


def _make_read_error(endpoint: Endpoint, access: ScrapeAccess, error: ScrapeFailedError) -> InputNotFoundError:
    credentials = access.describe_credentials()
    if error.status != HTTPStatus.UNAUTHORIZED:
        hint = error.hint or f"check the address; curl -v {endpoint.url} shows what it answers"
    elif credentials:
        hint = (
            f"{credentials} was refused; compare it with the token in the Secret of the watcher's login, in the "
            "watcher's namespace. A changed Secret takes a minute or two to reach a Pod"
        )
    else:
        hint = _LOGIN_HINT
    return InputNotFoundError(str(error), where=endpoint.url, hint=hint)


class SidecarSource:
    """Reads a sidecar's files; a context manager with a temporary folder.

    :meth:`series` downloads all files. ``notes`` grows while it is read, and names missing files; only the samples are
    required.
    """

    kind = "sidecar"

    def __init__(self, sidecar: Endpoint, access: ScrapeAccess, *, only_samples: bool = False) -> None:
        self._optional_files = {SETUP: JSON_OBJECT} if only_samples else _OPTIONAL_FILES
        self._sidecar = self._leader = sidecar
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
        self._leader = find_leader(self._sidecar, self._access)
        try:
            self._fetch(METRICS, OPENMETRICS)
        except ScrapeFailedError as error:
            raise _make_read_error(self._get_endpoint(METRICS), self._access, error) from error
        for name, kind in self._optional_files.items():
            try:
                self._fetch(name, kind)
            except ScrapeFailedError as error:
                (self._folder / name).unlink(missing_ok=True)
                is_earlier_release = name == MEASUREMENTS and error.status == HTTPStatus.NOT_FOUND
                if not is_earlier_release:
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

    def measurements(self) -> Measurements | None:
        """Return what the sidecar has measured; None if it is of an earlier release."""
        return None if self._recording is None else self._recording.measurements()

    def _get_endpoint(self, name: str) -> Endpoint:
        return replace(self._leader, path=f"{self._leader.path}{RECORDING}{name}")

    def _fetch(self, name: str, kind: str) -> None:
        """Download one file."""
        assert self._folder is not None
        with (self._folder / name).open("wb") as file:
            fetch(self._get_endpoint(name), self._access, _TIMEOUT_SECONDS, file.write, (kind,))
