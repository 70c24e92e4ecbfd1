"""Checks of every request, and security headers of every response.

Pages have no inline scripts or styles, only links to files of this service, so the content security policy keeps
browsers from executing untrusted text.
"""

import hmac
import re
from collections.abc import Callable, Collection, Iterable
from dataclasses import dataclass
from http import HTTPStatus
from ipaddress import ip_address, ip_network
from typing import Any, Final

from flask import Flask, Response, g, request

from advisor.service.web.page_layout import make_error_response

_HEADERS: Final = {
    "Content-Security-Policy": "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "
    "connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'",
    "Cross-Origin-Opener-Policy": "same-origin",
    "Cross-Origin-Resource-Policy": "same-origin",
    "Permissions-Policy": "camera=(), geolocation=(), microphone=()",
    # With "no-referrer" browsers would send "Origin: null" for the service's own forms.
    "Referrer-Policy": "same-origin",
    "X-Content-Type-Options": "nosniff",
    "X-Frame-Options": "DENY",
}
_OPEN: Final = frozenset({"/healthz", "/readyz"})
"""Health checks of the kubelet, which has no token; they reveal nothing."""
_LOOPBACK: Final = frozenset({"127.0.0.1", "localhost", "::1"})
_READ: Final = frozenset({"GET", "HEAD", "OPTIONS"})


@dataclass(frozen=True, slots=True)
class AccessPolicy:
    """Who may send requests.

    `hosts` are allowed host names besides loopback ("*." for subdomains), which protects against DNS rebinding. `token`
    is called for each request, so that a new token takes effect immediately; None requires no authentication. Only
    `proxies` may name the user in `user_header`, and a path prefix.
    """

    hosts: Collection[str] = ()
    token: Callable[[], str | None] = lambda: None
    user_header: str = ""
    proxies: Collection[str] = ()


_PREFIX: Final = re.compile(r"(?:/[A-Za-z0-9_~-][A-Za-z0-9._~-]*)+")
"""Paths that browsers cannot read as another host."""
_Wsgi = Callable[[dict[str, Any], Any], Iterable[bytes]]


def serve_below_prefix(application: _Wsgi, access: Callable[[], AccessPolicy]) -> _Wsgi:
    """Let all links begin with the path prefix that a trusted proxy removed."""

    def serve(environ: dict[str, Any], start: Any) -> Iterable[bytes]:
        prefix = environ.get("HTTP_X_FORWARDED_PREFIX", "").rstrip("/")
        if _PREFIX.fullmatch(prefix) and _is_proxy(environ.get("REMOTE_ADDR", ""), access()):
            environ["SCRIPT_NAME"] = prefix
        return application(environ, start)

    return serve


def protect(app: Flask, access: Callable[[], AccessPolicy]) -> None:
    """Check every request and add security headers; `access` is called each time."""

    @app.before_request
    def check() -> Response | None:
        allowed = access()
        user = _get_user(allowed)
        g.reader = f"user {user}" if user else f"address {request.remote_addr}"
        hosts = {*(host.strip("[]").lower() for host in allowed.hosts), *_LOOPBACK}
        if not _is_known(_host(request.host).lower(), hosts):
            return make_error_response(
                HTTPStatus.MISDIRECTED_REQUEST,
                f"the host name {request.host!r} is not allowed; add it to listen.allowed_hosts",
            )
        if request.method not in _READ and not _is_own(request.headers.get("Origin"), hosts):
            return make_error_response(HTTPStatus.FORBIDDEN, "the request comes from a page of another site")
        if request.path in _OPEN or user or _has_token(allowed):
            return None
        refusal = "the credentials were refused; " if "Authorization" in request.headers else ""
        answer = make_error_response(
            HTTPStatus.UNAUTHORIZED, f"authentication required: {refusal}send the token as bearer token or as password"
        )
        answer.headers["WWW-Authenticate"] = 'Basic realm="kuberay-advisor"'
        return answer

    @app.after_request
    def mark(response: Response) -> Response:
        response.headers.update(_HEADERS)
        response.headers.setdefault("Cache-Control", "private, no-cache")
        return response


def _host(text: str) -> str:
    """Return a host without port and brackets."""
    if text.startswith("["):
        return text[1:].partition("]")[0]
    return text.partition(":")[0]


def _is_own(origin: str | None, hosts: Collection[str]) -> bool:
    """Whether a request comes from this service's pages, or from no page."""
    return origin is None or _is_known(_host(origin.partition("://")[2]).lower(), hosts)


def _is_known(host: str, hosts: Collection[str]) -> bool:
    return host in hosts or any(pattern.startswith("*.") and host.endswith(pattern[1:]) for pattern in hosts)


def _get_user(access: AccessPolicy) -> str | None:
    """Return the user that a trusted proxy names."""
    user = request.headers.get(access.user_header) if access.user_header else None
    return user if _is_proxy(request.remote_addr or "", access) else None


def _is_proxy(sender: str, access: AccessPolicy) -> bool:
    try:
        address = ip_address(sender)
    except ValueError:
        return False
    return any(address in ip_network(proxy, strict=False) for proxy in access.proxies)


def _has_token(access: AccessPolicy) -> bool:
    """Return whether the request has the token, as bearer token or as password, or needs none."""
    token = access.token()
    if token is None:
        return not access.user_header
    scheme, _, value = request.headers.get("Authorization", "").partition(" ")
    password = request.authorization.password if request.authorization else None
    given = value.strip() if scheme.lower() == "bearer" else password or ""
    return hmac.compare_digest(given.encode(), token.encode())
