"""Sends the requests of prometheus-api-client's library with `HttpClient`, and measures their bodies."""

import os
import time
from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import cast

from requests import PreparedRequest, Response

from advisor.sources.net.http_client import HttpClient, decompress, limit_size, read_body_pieces
from advisor.sources.net.http_url import HttpUrl
from advisor.sources.net.proxies import find_route
from advisor.sources.net.transport.deadline import Deadline
from advisor.sources.prometheus.http.limits import Limits
from advisor.sources.prometheus.http.request_cost import Cost
from advisor.sources.prometheus.http.tls import Trust


class Transport:
    """Sends prepared requests with a store's TLS settings, through the proxy of the environment."""

    def __init__(self, trust: Trust, limits: Limits) -> None:
        self._trust = trust
        self._limits = limits
        self._client = HttpClient(limits.in_flight)

    def send(self, request: PreparedRequest, deadline: Deadline | None = None) -> Response:
        """Return the response, whose body is still to be read from ``raw``; errors as for `HttpClient.send`."""
        url = HttpUrl.parse(str(request.url))
        route = find_route(url, None, _read_proxy_variables())
        has_tls = url.scheme == "https" or (route.proxy is not None and route.proxy.url.scheme == "https")
        if has_tls:
            route = replace(route, tls=self._trust.context())
        deadline = deadline or self._limits.make_deadline(time.monotonic)
        body = request.body.encode() if isinstance(request.body, str) else cast("bytes | None", request.body)
        response = Response()
        response.raw = raw = self._client.send(
            str(request.method), url, [*request.headers.items()], deadline, route, body
        )
        response.status_code, response.reason = raw.status, raw.reason
        response.headers.update(raw.headers.items())
        return response

    def close(self) -> None:
        """Abort running requests, and close all connections."""
        self._client.close()


def _read_proxy_variables() -> dict[str, str]:
    """Return the environment, with ALL_PROXY for each scheme that has no proxy of its own."""
    environ = dict(os.environ)
    fallback = environ.get("ALL_PROXY") or environ.get("all_proxy") or ""
    # The names in lower case count last.
    return {"http_proxy": fallback, "https_proxy": fallback} | environ


def read_body(response: Response, most: int, cost: Cost, now: Callable[[], float], *, cut: bool = False) -> bytearray:
    """Read and unpack a body of at most ``most`` bytes; ``cut`` truncates a larger one, which is else a BodyError."""
    body = bytearray()
    begin, waited = now(), cost.wait_seconds
    pieces = decompress(_measure_pieces(response, cost, now), response.headers.get("Content-Encoding", ""))
    for piece in pieces if cut else limit_size(pieces, most):
        body += piece
        if len(body) > most:
            del body[most:]
            break
    cost.parse_seconds += now() - begin - (cost.wait_seconds - waited)
    cost.body_bytes = len(body)
    return body


def _measure_pieces(response: Response, cost: Cost, now: Callable[[], float]) -> Iterator[bytes]:
    begin = now()
    for piece in read_body_pieces(response.raw):
        cost.wait_seconds += now() - begin
        cost.received_bytes += len(piece)
        yield piece
        begin = now()
