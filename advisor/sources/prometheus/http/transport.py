"""Sends the requests of prometheus-api-client's library with `HttpClient`, and measures their bodies."""

import time
from collections.abc import Callable, Iterator
from typing import cast

from requests import PreparedRequest, Response
from requests.utils import get_environ_proxies, select_proxy

from advisor.sources.net.http_client import Deadline, HttpClient, decompress, limit_size, read_body_pieces
from advisor.sources.net.http_url import HttpUrl
from advisor.sources.net.sockets import Proxy, ProxyError, Route
from advisor.sources.prometheus.http.limits import Limits
from advisor.sources.prometheus.http.request_cost import Cost
from advisor.sources.prometheus.http.tls import Trust


class Transport:
    """Sends prepared requests with a store's TLS settings, through the proxy that curl would use."""

    def __init__(self, trust: Trust, limits: Limits) -> None:
        self._trust = trust
        self._limits = limits
        self._client = HttpClient(limits.in_flight)

    def send(self, request: PreparedRequest, deadline: Deadline | None = None) -> Response:
        """Return the response, whose body is still to be read from ``raw``; errors as for `HttpClient.send`."""
        address, limits = str(request.url), self._limits
        url, proxy = HttpUrl.parse(address), select_proxy(address, get_environ_proxies(address, no_proxy=None))
        tls = self._trust.context() if url.scheme == "https" else None
        try:
            route = Route(tls, proxy=Proxy.parse(proxy) if proxy else None)
        except ValueError as error:
            raise ProxyError from OSError(0, str(error))
        deadline = deadline or limits.make_deadline(time.monotonic)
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
