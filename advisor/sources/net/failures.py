"""Describes why a request failed, without an exception's own text, which may contain secrets."""

import errno
import socket
import ssl
import zlib
from dataclasses import dataclass, replace
from http.client import HTTPException
from typing import Final

from advisor.sources.net.http_client import make_plain
from advisor.sources.net.http_url import ForeignRedirectError
from advisor.sources.net.proxies import ProxyError
from advisor.sources.net.tls import explain_tls_error
from advisor.sources.net.transport.deadline import ConnectTimeoutError, Deadline
from advisor.sources.net.transport.response import BodyError

FAILURES: Final = (OSError, HTTPException, zlib.error, ForeignRedirectError)
"""All exceptions of sending a request and reading its response."""


@dataclass(frozen=True, slots=True)
class Hints:
    """What to do, in the terms of one kind of server."""

    authority: str  # for a certificate that is not trusted
    refused: str = "check that it runs, and its port"
    too_much: str = ""  # for a response that is too large or too slow
    proxy: str = "check HTTP_PROXY, HTTPS_PROXY and NO_PROXY"


@dataclass(frozen=True, slots=True)
class RequestFailure:
    """Why a request failed."""

    message: str
    hint: str = ""
    again: bool = False  # a retry may help
    too_much: bool = False  # a smaller request may help
    has_answer: bool = False  # the server sent something that cannot be used
    is_silence: bool = False  # a connection was made, and its response did not come in time


def explain_failure(error: BaseException, deadline: Deadline, hints: Hints) -> RequestFailure:
    """Describe one of `FAILURES`; of any other exception only the type."""
    match error:
        case ProxyError():
            cause = explain_failure(error.__cause__ or OSError(), deadline, hints)
            return RequestFailure(f"through the proxy: {cause.message}", hints.proxy, again=cause.again)
        case ssl.SSLError():
            is_closed = isinstance(error, ssl.SSLEOFError | ssl.SSLZeroReturnError)
            return RequestFailure(*explain_tls_error(error, hints.authority), again=is_closed)
        case ConnectTimeoutError():
            message = f"no connection within {min(deadline.connect_seconds, deadline.seconds):.3g} s"
            return RequestFailure(message, "check whether a firewall blocks it", again=True)
        case TimeoutError():
            whole, silent = (
                f"no whole answer within {deadline.seconds:g}",
                f"nothing came for {deadline.silence_seconds:g}",
            )
            return RequestFailure(
                f"{whole if deadline.passed else silent} s", hints.too_much, too_much=True, is_silence=True
            )
        case OSError() if not isinstance(error, BodyError):
            return replace(_explain_network_error(error, hints), again=True)
        case BodyError() | ForeignRedirectError() | zlib.error() | HTTPException():
            return replace(_explain_answer(error, hints), has_answer=True)
    return RequestFailure(f"the request failed: {type(error).__name__}")


def is_unreachable(error: BaseException) -> bool:
    """Whether one of `FAILURES` shows that no connection was made, so that the server has got no request."""
    if isinstance(error, ConnectTimeoutError | ConnectionRefusedError | socket.gaierror | ProxyError):
        return True
    return isinstance(error, OSError) and error.errno in (errno.EHOSTUNREACH, errno.ENETUNREACH)


def _explain_network_error(error: OSError, hints: Hints) -> RequestFailure:
    if isinstance(error, socket.gaierror):
        return RequestFailure("the name of the host is not known", "check the host of the URL")
    if isinstance(error, ConnectionRefusedError):
        return RequestFailure("Connection refused", hints.refused)
    if error.strerror:
        return RequestFailure(f"the connection failed: {make_plain(error.strerror)}")
    return RequestFailure("the connection was closed without an answer")


def _explain_answer(error: Exception, hints: Hints) -> RequestFailure:
    if isinstance(error, BodyError):
        return RequestFailure(error.text, hints.too_much * error.too_much, error.again, error.too_much)
    if isinstance(error, ForeignRedirectError):
        message = f"redirects to {error}, which is not followed: credentials are never sent to another host"
        return RequestFailure(message, "if that is the server, give its address")
    if isinstance(error, zlib.error):
        return RequestFailure("the compressed answer is damaged", again=True)
    return RequestFailure("no HTTP answer that can be read", "check the address", again=True)
