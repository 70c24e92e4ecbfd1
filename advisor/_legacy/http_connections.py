"""urllib3's connections with a deadline, before `HttpClient` made its own."""

import io
import socket
import ssl
from contextlib import suppress
from contextvars import ContextVar
from http.client import HTTPResponse
from typing import Any, Final

from urllib3.connection import HTTPConnection, HTTPSConnection

from advisor.sources.net.http_client import Deadline, TimedReader

DEADLINE: Final[ContextVar[Deadline]] = ContextVar("deadline")
"""The deadline of this thread's request; set before it is sent."""


class TimedResponse(HTTPResponse):
    """A response whose headers and body must arrive before the request's deadline."""

    def __init__(self, sock: socket.socket, *args: Any, **kwargs: Any) -> None:
        super().__init__(sock, *args, **kwargs)
        deadline = DEADLINE.get()
        deadline.attach(sock)
        self.fp = io.BufferedReader(TimedReader(self.fp.detach(), sock, deadline.patience))


class Connection(HTTPConnection):
    """An HTTP connection whose responses are bound by the deadline."""

    response_class: type[HTTPResponse] = TimedResponse


class TlsConnection(HTTPSConnection):
    """Like `Connection`, over TLS; the context decides how certificates are checked."""

    response_class: type[HTTPResponse] = TimedResponse

    def connect(self) -> None:
        """Connect, without urllib3's warning if the user has disabled certificate checks."""
        super().connect()
        self.is_verified = True

    def request(self, *args: Any, **more: Any) -> None:
        """Send a request; if the server closes the connection meanwhile, reading the response reports why."""
        with suppress(ssl.SSLEOFError):
            super().request(*args, **more)
