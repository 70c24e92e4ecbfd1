"""One HTTP request through a port-forward of the API server.

The WebSocket carries two channels, data and errors. The first byte of a message is its channel, and each channel begins
with the port's number in two bytes. Source: k8s.io/kubelet, pkg/cri/streaming/portforward/websocket.go.
"""

import base64
import contextlib
import http.client
import io
import os
import ssl
from collections.abc import Callable, Iterator
from typing import Any, Final, TypeVar

from wsproto.connection import Connection, ConnectionType
from wsproto.events import BytesMessage, CloseConnection, Ping
from wsproto.frame_protocol import CloseReason
from wsproto.utilities import ProtocolError

from advisor.sources.kubernetes.api.reader import KubeError, SilenceError, read_bounded
from advisor.sources.net.endpoint import ScrapeAccess, ScrapeFailedError, read_token
from advisor.sources.net.tls import explain_tls_error, get_default_context
from advisor.sources.net.transport.response import Response

_DATA_CHANNEL: Final = 0
_PORT_BYTES: Final = 2
_READ_BYTES: Final = 64 * 1024
_FAILURES: Final = (http.client.HTTPException, ProtocolError, OSError, ValueError)
_METRICS_HINTS: Final = {
    # This is how a Go server answers plain HTTP at an HTTPS port (golang/go, src/net/http/server.go).
    400: "; if the port needs HTTPS and a token, give --ca-file and --bearer-token-file",
    401: "; give a valid token with --bearer-token-file",
    403: "; the token's account needs the verb get on this non-resource URL",
}
_T = TypeVar("_T")


def make_upgrade_headers() -> dict[str, str]:
    """Return the headers that open a port-forward."""
    return {
        "Accept": "*/*",
        "Connection": "Upgrade",
        "Upgrade": "websocket",
        "Sec-WebSocket-Version": "13",
        "Sec-WebSocket-Key": base64.b64encode(os.urandom(16)).decode(),
        "Sec-WebSocket-Protocol": "v4.channel.k8s.io",
    }


def fetch_forwarded(upgraded: Response, port: int, path: str, where: str, access: ScrapeAccess | None = None) -> bytes:
    """Send a GET request over an upgraded connection and return the body; with ``access``, over HTTPS.

    A refusal by the Pod has the status 502, so that 401 and 403 always come from the API server.
    """
    tunnel = _Tunnel(upgraded)
    try:
        channel = tunnel if access is None else _TlsChannel(tunnel, access)
        request = f"GET {path} HTTP/1.1\r\nHost: localhost:{port}\r\nConnection: close\r\n"
        if access is not None and access.token_file is not None:
            request += f"Authorization: Bearer {read_token(access.token_file)}\r\n"
        channel.send(f"{request}\r\n".encode())
        with http.client.HTTPResponse(channel) as response:  # type: ignore[arg-type]  # it calls only makefile
            response.begin()
            if response.status != http.client.OK:
                message = f"port {port} responds to {path} with {response.status} {response.reason[:100]}"
                if path == "/metrics":
                    message += _METRICS_HINTS.get(response.status, "")
                raise KubeError(message, where=where, status=http.client.BAD_GATEWAY)
            body = read_bounded(iter(lambda: response.read(_READ_BYTES), b""), where)
            if response.length:
                raise http.client.IncompleteRead(body, response.length)
            return body
    except TimeoutError as error:
        raise SilenceError(f"no response from port {port}: timed out", where=where) from error
    except ScrapeFailedError as error:
        raise KubeError(str(error), where=where) from error
    except _FAILURES as error:
        reason = tunnel.error.decode("utf-8", "replace") or _describe_failure(error, port)
        raise KubeError(reason, where=where) from error
    finally:
        tunnel.hang_up()


def _describe_failure(error: Exception, port: int) -> str:
    if not isinstance(error, ssl.SSLError):
        return f"no complete HTTP response from port {port}: {error!r:.200}"
    message, hint = explain_tls_error(error, "give the certificate of its authority with --ca-file")
    return f"{message}; {hint}" if hint else message


class _Tunnel(io.RawIOBase):
    """The data channel as a file; ``error`` collects the error channel."""

    def __init__(self, upgraded: Response) -> None:
        self.error = b""
        self._upgraded = upgraded
        self._websocket = Connection(ConnectionType.CLIENT)
        self._chunks = self._read_data()
        self._unread = b""

    def send(self, data: bytes) -> None:
        self._write(BytesMessage(bytes([_DATA_CHANNEL]) + data))

    def hang_up(self) -> None:
        """Close the WebSocket cleanly, so that the node logs no error."""
        with contextlib.suppress(*_FAILURES):
            self._write(CloseConnection(CloseReason.NORMAL_CLOSURE))

    def makefile(self, _mode: str) -> "io.BufferedReader[_Tunnel]":
        return io.BufferedReader(self)

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        data = self._unread or next(self._chunks, b"")
        size = min(len(buffer), len(data))
        buffer[:size], self._unread = data[:size], data[size:]
        return size

    def _read_data(self) -> Iterator[bytes]:
        started: set[int] = set()
        for channel, payload in self._read_messages():
            data = payload if channel in started else payload[_PORT_BYTES:]
            started.add(channel)
            if channel != _DATA_CHANNEL:
                self.error = (self.error + data)[:_READ_BYTES]
            elif data:
                yield data

    def _read_messages(self) -> Iterator[tuple[int, bytes]]:
        """Yield channel and payload of each message, until the connection ends."""
        message = b""
        while received := self._upgraded.fp.read1(_READ_BYTES):
            self._websocket.receive_data(received)
            for event in self._websocket.events():
                if isinstance(event, CloseConnection):
                    return
                if isinstance(event, Ping):
                    self._write(event.response())
                elif isinstance(event, BytesMessage):
                    message += event.data
                    if len(message) > 1 and (event.message_finished or len(message) > _READ_BYTES):
                        yield message[0], message[1:]
                        message = message[:1]
                    if event.message_finished:
                        message = b""

    def _write(self, event: Any) -> None:
        self._upgraded.connection.settimeout(self._upgraded.deadline.patience())
        self._upgraded.connection.sendall(self._websocket.send(event))


class _TlsChannel(io.RawIOBase):
    """TLS inside a tunnel, as a file. Making one verifies the Pod's certificate, before anything can be sent."""

    def __init__(self, tunnel: _Tunnel, access: ScrapeAccess) -> None:
        self._tunnel = tunnel
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        context = access.load_tls() or get_default_context()
        # Without a name, Python would accept a certificate for any.
        self._tls = context.wrap_bio(self._incoming, self._outgoing, server_hostname=access.server_name or "localhost")
        self._complete(self._tls.do_handshake)

    def send(self, data: bytes) -> None:
        self._complete(lambda: self._tls.write(data))

    def makefile(self, _mode: str) -> "io.BufferedReader[_TlsChannel]":
        return io.BufferedReader(self)

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        data = self._complete(lambda: self._tls.read(len(buffer)))
        buffer[: len(data)] = data
        return len(data)

    def _complete(self, operation: Callable[[], _T]) -> _T:
        """Exchange records with the Pod until an operation of TLS has all that it needs."""
        while True:
            with contextlib.suppress(ssl.SSLWantReadError):
                result = operation()
                self._send_records()
                return result
            self._send_records()
            if received := self._tunnel.read(_READ_BYTES):
                self._incoming.write(received)
            else:
                self._incoming.write_eof()

    def _send_records(self) -> None:
        if records := self._outgoing.read():
            self._tunnel.send(records)
