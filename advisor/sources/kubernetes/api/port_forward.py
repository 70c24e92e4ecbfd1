"""One HTTP request through a port-forward of the API server.

The WebSocket carries two channels, data and errors. The first byte of a message is its channel, and each channel begins
with the port's number in two bytes. Source: k8s.io/kubelet, pkg/cri/streaming/portforward/websocket.go.
"""

import base64
import contextlib
import http.client
import io
import os
from collections.abc import Iterator
from typing import Any, Final

from wsproto.connection import Connection, ConnectionType
from wsproto.events import BytesMessage, CloseConnection, Ping
from wsproto.frame_protocol import CloseReason
from wsproto.utilities import ProtocolError

from advisor.sources.kubernetes.api.reader import KubeError, SilenceError, read_bounded
from advisor.sources.net.transport.response import Response

_DATA_CHANNEL: Final = 0
_PORT_BYTES: Final = 2
_READ_BYTES: Final = 64 * 1024
_FAILURES: Final = (http.client.HTTPException, ProtocolError, OSError, ValueError)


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


def fetch_forwarded(upgraded: Response, port: int, path: str, where: str) -> bytes:
    """Send a GET request over an upgraded connection and return the body.

    A refusal by the Pod has the status 502, so that 401 and 403 always come from the API server.
    """
    tunnel = _Tunnel(upgraded)
    try:
        tunnel.send(f"GET {path} HTTP/1.1\r\nHost: localhost:{port}\r\nConnection: close\r\n\r\n".encode())
        with http.client.HTTPResponse(tunnel) as response:  # type: ignore[arg-type]  # it calls only makefile
            response.begin()
            if response.status != http.client.OK:
                message = f"port {port} responds to {path} with {response.status} {response.reason[:100]}"
                raise KubeError(message, where=where, status=http.client.BAD_GATEWAY)
            body = read_bounded(iter(lambda: response.read(_READ_BYTES), b""), where)
            if response.length:
                raise http.client.IncompleteRead(body, response.length)
            return body
    except TimeoutError as error:
        raise SilenceError(f"no response from port {port}: timed out", where=where) from error
    except _FAILURES as error:
        reason = (
            tunnel.error.decode("utf-8", "replace") or f"no complete HTTP response from port {port}: {error!r:.200}"
        )
        raise KubeError(reason, where=where) from error
    finally:
        tunnel.hang_up()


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
