"""HTTP session between prometheus-api-client and a store.

On its own, the library sends queries in the URL, has no time limit, retries no POST, drops warnings and checks nothing.
"""

import threading
from contextlib import closing
from dataclasses import dataclass, replace
from http import HTTPStatus
from random import Random
from typing import Any, Final
from urllib.parse import urlencode

import requests

from advisor.errors import StoreUnreachableError
from advisor.sources.metrics.scraping import Clock
from advisor.sources.net.backoff import retry_after_seconds
from advisor.sources.net.failures import FAILURES
from advisor.sources.net.http_client import REDIRECTS
from advisor.sources.net.http_url import resolve_redirect
from advisor.sources.net.transport.deadline import Deadline
from advisor.sources.net.transport.response import BodyError
from advisor.sources.prometheus.http.credentials import Credentials
from advisor.sources.prometheus.http.failures import (
    OK,
    Failure,
    ReceivedResponse,
    classify_exception,
    classify_response,
    make_api_error,
    make_reading_error,
)
from advisor.sources.prometheus.http.limits import Limits, Retries
from advisor.sources.prometheus.http.query_result import Result
from advisor.sources.prometheus.http.request_cost import Cost, Ledger, get_purpose
from advisor.sources.prometheus.http.response_envelope import decode_data, decode_envelope
from advisor.sources.prometheus.http.transport import Transport, read_body
from advisor.sources.text.json_text import JSON_ERRORS

_POSTED: Final = frozenset({"/api/v1/query", "/api/v1/query_range", "/api/v1/series"})
_MAX_REDIRECTS: Final = 3
_ERROR_BYTES: Final = 1 << 16
_HEADERS: Final = {
    "Accept": "application/json",
    "Accept-Encoding": "gzip",
    "User-Agent": "kuberay-advisor",
}
_FORM: Final = "application/x-www-form-urlencoded"


class CheckedResponse(requests.Response):
    """A checked response with decoded data, for the library."""

    def __init__(self, data: Any) -> None:
        super().__init__()
        self.status_code = OK
        self._data = data

    def json(self, **kwargs: Any) -> Any:
        """Return the status and the data; the ``result`` of a query is a :class:`Result`."""
        return {"status": "success", "data": self._data}


@dataclass(frozen=True, slots=True)
class _Call:
    """One request of the library, with its parameters form-encoded."""

    path: str
    url: str
    form: str

    def target(self, method: str) -> tuple[str, bytes | None]:
        """Return URL and body."""
        if method == "POST":
            return self.url, self.form.encode()
        return (f"{self.url}?{self.form}" if self.form else self.url), None


class PrometheusSession(requests.Session):
    """Sends bounded requests to one store, repeats them, and checks the responses."""

    def __init__(
        self,
        base: str,
        credentials: Credentials,
        transport: Transport,
        ledger: Ledger,
        limits: Limits,
        clock: Clock,
        random: Random,
    ) -> None:
        super().__init__()
        self._base = base
        self._credentials = credentials
        self._transport = transport
        self._ledger = ledger
        self._limits = limits
        self._clock = clock
        self._random = random
        self._get_only_paths: set[str] = set()
        self._slots = threading.BoundedSemaphore(limits.in_flight)
        self._stop = threading.Event()

    def request(self, method: Any, url: Any, params: Any = None, *_: Any, **__: Any) -> CheckedResponse:
        """Return the checked response to one request.

        Raises:
            StoreError: the request failed.
            SettingsError: signing is not possible.
        """
        path = str(url).removeprefix(self._base)
        form = urlencode({name: value for name, value in (params or {}).items() if value is not None}, doseq=True)
        call = _Call(path, self._base + path, form)
        cost = Cost(get_purpose(), path, str(method))
        try:
            return self._answer(str(method), call, cost)
        finally:
            self._ledger.add(cost)

    def close(self) -> None:
        """Abort the requests of all threads, and close all connections."""
        self._stop.set()
        self._transport.close()
        super().close()

    def _answer(self, method: str, call: _Call, cost: Cost) -> CheckedResponse:
        retries = Retries(self._limits, self._clock, self._random)
        renewed = False
        while True:
            cost.method = "POST" if call.path in _POSTED - self._get_only_paths else method
            outcome = self._attempt(call, cost, retries.left_seconds)
            if isinstance(outcome, ReceivedResponse):
                if outcome.status == HTTPStatus.METHOD_NOT_ALLOWED and outcome.method == "POST":
                    self._get_only_paths.add(call.path)
                    continue
                may_be_expired = outcome.status == HTTPStatus.FORBIDDEN and self._credentials.signs
                if (outcome.status == HTTPStatus.UNAUTHORIZED or may_be_expired) and not renewed:
                    renewed = True
                    if self._credentials.renew(outcome.sent):
                        continue
            checked = self._check_response(outcome, call, cost) if isinstance(outcome, ReceivedResponse) else outcome
            if isinstance(checked, CheckedResponse):
                return checked
            self._wait(checked, call, retries, cost)

    def _wait(self, failure: Failure, call: _Call, retries: Retries, cost: Cost) -> None:
        """Wait for the next attempt.

        Raises:
            StoreError: no attempt is left, or the client was closed.
        """
        attempts = retries.attempts
        pause = retries.pause_seconds(failure)
        if not self._stop.is_set():
            if pause is None:
                raise failure.error(call.url, attempts)
            begin = self._clock.monotonic()
            self._clock.pause(self._stop, pause)
            cost.pause_seconds += self._clock.monotonic() - begin
        if self._stop.is_set():
            raise StoreUnreachableError("the client was closed", where=call.url)

    def _attempt(self, call: _Call, cost: Cost, left_seconds: float) -> ReceivedResponse | Failure:
        self._credentials.prepare()
        with self._slots:
            deadline = self._limits.make_deadline(self._clock.monotonic, left_seconds)
            try:
                return self._exchange(call, cost, deadline)
            except FAILURES as error:
                # Not raised here, since its traceback has the request's headers.
                return classify_exception(error, deadline)

    def _exchange(self, call: _Call, cost: Cost, deadline: Deadline) -> ReceivedResponse:
        """Send a request, follow redirects and return the response; may raise any of ``FAILURES``."""
        method = sent_method = cost.method
        url, body = call.target(method)
        for _ in range(_MAX_REDIRECTS + 1):
            self._ledger.spend(call.url)
            cost.attempts += 1
            request = requests.Request(method, url, data=body, headers=_HEADERS).prepare()
            if body is not None:
                request.headers["Content-Type"] = _FORM
            sent = self._credentials.headers(method, str(request.url), body)
            request.headers.update(sent.headers)
            begin = self._clock.monotonic()
            try:
                response = self._transport.send(request, deadline)
            finally:
                cost.wait_seconds += self._clock.monotonic() - begin
            with closing(response):
                location = response.headers.get("Location")
                if response.status_code not in REDIRECTS or location is None:
                    read = self._read(response, cost)
                    head = (sent_method, response.status_code, response.reason or "", response.headers)
                    return ReceivedResponse(*head, read, sent, self._credentials.redact)
                if response.status_code == HTTPStatus.SEE_OTHER:
                    method, body = "GET", None
                url = self._follow_redirect(url, location)
        raise BodyError("too many redirects")

    def _follow_redirect(self, url: str, location: str) -> str:
        target = resolve_redirect(url, location)
        if target.startswith("https:") and url.startswith("http:") and self._credentials.description:
            secure = target.partition("/api/v1")[0]
            self._ledger.warn(
                (f"{self._base} leads to {secure}: give that address, so that nothing is sent in the clear",)
            )
        return target

    def _read(self, response: requests.Response, cost: Cost) -> bytearray:
        succeeded = response.status_code == OK
        most = self._limits.body_bytes if succeeded else _ERROR_BYTES
        return read_body(response, most, cost, self._clock.monotonic, cut=not succeeded)

    def _check_response(self, received: ReceivedResponse, call: _Call, cost: Cost) -> CheckedResponse | Failure:
        begin = self._clock.monotonic()
        failure = classify_response(received, cost.purpose, self._credentials.description)
        try:
            outcome = failure or self._read_answer(received, call, cost)
        except (*JSON_ERRORS, ValueError) as error:
            outcome = make_reading_error(error, received)
        cost.parse_seconds += self._clock.monotonic() - begin
        if isinstance(outcome, CheckedResponse):
            return outcome
        retry_after = retry_after_seconds(received.headers.get("Retry-After"), self._clock.wall())
        return replace(outcome, retry_after=retry_after)

    def _read_answer(self, received: ReceivedResponse, call: _Call, cost: Cost) -> CheckedResponse | Failure:
        """Decode a response; may raise DecodeError, ValueError or RecursionError."""
        envelope = decode_envelope(received.body)
        if envelope.status == "error":
            return make_api_error(envelope, received, cost.purpose)
        if envelope.status != "success":
            raise ValueError(f"its status is {envelope.status!r}")
        remarks = envelope.remarks()
        self._ledger.warn(map(received.format_text, remarks))
        data = decode_data(call.path, envelope)
        result = data.get("result") if isinstance(data, dict) else None
        if isinstance(result, Result):
            cost.series, cost.samples = len(result.series) + len(result.histograms), result.samples
        else:
            cost.series = len(data)
        return CheckedResponse(data)
