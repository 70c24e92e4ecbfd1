"""A kubeconfig user's credentials, renewed when they expire or are refused."""

import base64
import contextlib
import json
import math
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final
from urllib.parse import quote

from advisor.sources.kubernetes.api.exec_plugin import API_VERSIONS, run_plugin
from advisor.sources.kubernetes.api.kubeconfig import AuthProvider, Cluster, ExecPlugin, User, read_pem
from advisor.sources.net.proxies import format_basic_authorization

_TOKEN_FILE_SECONDS: Final = 60.0
"""The kubelet replaces a Pod's token well before it expires; client-go also reads it again each minute."""


@dataclass(frozen=True, slots=True)
class Credential:
    """The Authorization header, and a client certificate with its key in PEM; both may be empty."""

    authorization: str = field(default="", repr=False)
    certificate: bytes = field(default=b"", repr=False)
    expires_at: float = field(default=math.inf, compare=False)  # local Unix time


class Credentials:
    """The current credential; one thread at a time may use it.

    A credential that cannot be used is a ValueError, and a plugin that fails is a KubeError.
    """

    def __init__(self, user: User, cluster: Cluster, cancellation: threading.Event) -> None:
        self._fetch: Callable[[], Credential] = lambda: _read_credential(user)
        # Read now, so that a missing file is an error at the start.
        self.initial = self._current = self._fetch()
        # As in client-go, other credentials take precedence over a plugin.
        if (plugin := user.exec) and self.initial == Credential():
            if plugin.api_version not in API_VERSIONS:
                raise ValueError(f"exec: apiVersion {plugin.api_version} is not supported; use {API_VERSIONS[0]}")
            self._fetch = lambda: _run_plugin(plugin, cluster, cancellation)
            self._current = Credential(expires_at=-math.inf)

    def get(self, refused: Credential | None = None) -> Credential:
        """Return the credential; it is fetched again if it has expired, or is the one that was refused."""
        if self._current is refused or time.time() > self._current.expires_at:
            self._current = self._fetch()
        return self._current


def make_impersonation_headers(user: User) -> list[tuple[str, bytes]]:
    """Return the headers for the keys `as`, `as-uid`, `as-groups` and `as-user-extra`."""
    headers = [("User", user.as_user), ("Uid", user.as_uid), *(("Group", group) for group in user.as_groups)]
    for key, values in user.as_user_extra.items():
        headers += [(f"Extra-{quote(key, safe='')}", value) for value in values]
    return [(f"Impersonate-{name}", value.encode()) for name, value in headers if value]


def _read_credential(user: User) -> Credential:
    certificate = b""
    if user.client_certificate or user.client_certificate_data:
        key = read_pem("client-key", user.client_key, user.client_key_data)
        certificate = read_pem("client-certificate", user.client_certificate, user.client_certificate_data)
        certificate += b"\n" + key
    if user.token_file:
        return Credential(_make_bearer(_read_token_file(user)), certificate, time.time() + _TOKEN_FILE_SECONDS)
    if user.username:
        return Credential(format_basic_authorization(user.username, user.password), certificate)
    token = user.token or (_get_provider_token(user.auth_provider) if user.auth_provider else "")
    return Credential(_make_bearer(token), certificate)


def _read_token_file(user: User) -> str:
    try:
        return Path(user.token_file).read_text(encoding="utf-8", errors="replace")
    except OSError as error:
        if user.token:
            return user.token
        raise ValueError(f"tokenFile: {error}") from error


def _get_provider_token(provider: AuthProvider) -> str:
    """Return the stored ID token; renewing it would mean writing to the kubeconfig."""
    if provider.name != "oidc":
        raise ValueError(f"auth-provider {provider.name} is not supported; use your provider's exec plugin")
    token = str((provider.config or {}).get("id-token") or "")
    with contextlib.suppress(IndexError, KeyError, TypeError, ValueError):
        if json.loads(base64.urlsafe_b64decode(token.split(".")[1] + "=="))["exp"] > time.time():
            return token
    raise ValueError("auth-provider oidc has no valid id-token, and only kubectl can renew it; run `kubectl version`")


def _run_plugin(plugin: ExecPlugin, cluster: Cluster, cancellation: threading.Event) -> Credential:
    status = run_plugin(plugin, cluster, cancellation)
    certificate = f"{status.client_certificate_data}\n{status.client_key_data}" if status.client_key_data else ""
    return Credential(_make_bearer(status.token or ""), certificate.encode(), status.expires_at or math.inf)


def _make_bearer(token: str) -> str:
    token = token.strip()
    # The HTTP library would refuse it too, but quote it in the error.
    if not (token.isascii() and token.isprintable()):
        raise ValueError("the token has a line break or another character that a header cannot carry")
    return f"Bearer {token}" if token else ""
