"""Authentication headers of requests, and removal of secrets from texts."""

import importlib
import logging
import threading
from collections import deque
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from functools import partial
from typing import Any, Final

from advisor.errors import SettingsError, StoreAccessError, make_install_hint
from advisor.sources.metrics.scraping import Clock
from advisor.sources.net.proxies import format_basic_authorization
from advisor.sources.prometheus.http.authentication import TENANT_HEADER, Access
from advisor.sources.prometheus.http.secret import (
    HEADER_VALUE,
    PASSWORD,
    TOKEN,
    CommandSource,
    FileSource,
    FixedSource,
    Secret,
    Source,
)

_HINT: Final = make_install_hint("aws")


class Signer:
    """Signs requests with the credentials that botocore finds.

    Args:
        region: such as eu-west-1.
        service: name of the service, ``aps`` for Amazon Managed Prometheus.
        profile: profile in AWS's configuration files; None for the default.
    """

    def __init__(self, region: str, service: str = "aps", profile: str | None = None) -> None:
        self._region = region
        self._service = service
        self._profile = profile
        self._lock = threading.Lock()
        self._credentials: Any = None
        self.origin = f"of the profile {profile}" if profile else "of AWS's usual credentials"

    def headers(self, method: str, url: str, body: bytes | None) -> dict[str, str]:
        """Return the signature headers; other headers are not signed, so proxies may add some.

        Raises:
            SettingsError: botocore is not installed, or there is no such profile.
            StoreAccessError: no credentials were found.
        """
        auth = _module("botocore.auth")
        request = _module("botocore.awsrequest").AWSRequest(method=method, url=url, data=body)
        auth.SigV4Auth(self._frozen(), self._service, self._region).add_auth(request)
        return {str(name): str(value) for name, value in request.headers.items()}

    def renew(self) -> None:
        """Look up the credentials again for the next request."""
        with self._lock:
            self._credentials = None

    def _frozen(self) -> Any:
        failure = ""
        try:
            with self._lock:
                if self._credentials is None:
                    self._credentials = _module("botocore.session").Session(profile=self._profile).get_credentials()
                credentials = self._credentials
            frozen = None if credentials is None else credentials.get_frozen_credentials()
        except _module("botocore.exceptions").BotoCoreError as error:
            failure, frozen = type(error).__name__, None
        if failure == "ProfileNotFound":
            raise SettingsError(
                f"AWS has no profile {self._profile}", hint="aws configure list-profiles shows those there are"
            )
        if frozen is None:
            raise StoreAccessError(
                f"no AWS credentials were found{f' ({failure})' if failure else ''}",
                hint="set AWS_PROFILE or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or give the Pod a role",
            )
        return frozen


def _module(name: str) -> Any:
    try:
        module = importlib.import_module(name)
    except ModuleNotFoundError as error:
        raise SettingsError("signing for AWS needs botocore, which is not installed", hint=_HINT) from error
    # Its debug log contains session tokens and new credentials.
    logging.getLogger("botocore").setLevel(logging.INFO)
    return module


_SHORTEST_SECRET = 4
_SHORTEST_HEADER = 8
"""Shorter texts are not treated as secrets, since removing them would damage other words."""
_MAX_RECENT_SECRETS = 64
_AUTHORIZATION = "Authorization"
_SETTINGS = "of the settings"


@dataclass(frozen=True, slots=True)
class SentHeaders:
    """Headers of one request, and the secrets in them."""

    headers: dict[str, str] = field(repr=False)
    secrets: tuple[Secret, ...]


@dataclass(frozen=True, slots=True)
class _Part:
    """One header with a secret."""

    header: str
    what: str
    source: Source
    make: Callable[[str], str]

    @property
    def description(self) -> str:
        return f"{self.what} {self.source.origin}"


class Credentials:
    """Makes the headers of each request."""

    def __init__(self, access: Access, clock: Clock, signer: Signer | None = None) -> None:
        self._fixed = dict(access.headers)
        if access.tenant is not None:
            self._fixed[TENANT_HEADER] = access.tenant
        self._parts = _parts(access, clock)
        self._signer = signer
        if signer is None and access.sigv4_region is not None:
            self._signer = Signer(access.sigv4_region, access.sigv4_service, access.sigv4_profile)
        self._client_cert = access.client_cert
        self._lock = threading.Lock()
        # Headers may be tokens under another name.
        texts = {text for value in access.headers.values() for text in (value, value.rpartition(" ")[2])}
        self._given = tuple(Secret(text) for text in texts if len(text) >= _SHORTEST_HEADER)
        self._seen: deque[Secret] = deque(maxlen=_MAX_RECENT_SECRETS)

    def prepare(self) -> None:
        """Load all secrets, so that a slow token command does not count as the store's time."""
        for part in self._parts:
            part.source.current()

    def headers(self, method: str, url: str, body: bytes | None) -> SentHeaders:
        """Return the headers for a request, which must be sent unchanged if it is signed.

        Raises:
            StoreAccessError: a secret cannot be read.
            SettingsError: signing is not possible.
        """
        headers = dict(self._fixed)
        secrets = []
        for part in self._parts:
            secret = part.source.current()
            secrets.append(secret)
            headers[part.header] = part.make(secret.reveal())
            self._remember_secrets((secret.reveal(), headers[part.header].rpartition(" ")[2]))
        if self._signer is not None:
            signed = self._signer.headers(method, url, body)
            headers |= signed
            self._remember_secrets(
                (signed.get(_AUTHORIZATION, "").rpartition("=")[2], signed.get("X-Amz-Security-Token", ""))
            )
        return SentHeaders(headers, tuple(secrets))

    def renew(self, sent: SentHeaders) -> bool:
        """Renew the secrets after a rejection; return whether any changed."""
        if self._signer is not None:
            self._signer.renew()
            return True
        now = [part.source.renew(refused) for part, refused in zip(self._parts, sent.secrets, strict=True)]
        return tuple(now) != sent.secrets

    @property
    def signs(self) -> bool:
        """Whether requests are signed for AWS, which responds with 403 to expired credentials."""
        return self._signer is not None

    @property
    def description(self) -> str:
        """Kinds and origins of the credentials, without their values; "" without any."""
        parts = [part.description for part in self._parts]
        if self._signer is not None:
            parts.append(f"the AWS signature {self._signer.origin}")
        parts += [f"the header {name} {_SETTINGS}" for name in self._fixed if name != TENANT_HEADER]
        if self._client_cert is not None:
            parts.append(f"the client certificate from the file {self._client_cert}")
        return " and ".join(parts)

    def redact(self, text: str) -> str:
        """Replace recently sent secrets in a text: a server may repeat them."""
        with self._lock:
            hidden = sorted((secret.reveal() for secret in (*self._given, *self._seen)), key=len, reverse=True)
        for value in hidden:
            text = text.replace(value, "***")
        return text

    def _remember_secrets(self, texts: Iterable[str]) -> None:
        with self._lock:
            for secret in (Secret(text) for text in texts if len(text) >= _SHORTEST_SECRET):
                if secret not in self._seen:
                    self._seen.append(secret)


def _parts(access: Access, clock: Clock) -> tuple[_Part, ...]:
    parts = []
    token = _token_source(access, clock)
    if token is not None:
        parts.append(_Part(_AUTHORIZATION, "the bearer token", token, lambda text: f"Bearer {text}"))
    if access.user is not None:
        password = _password_source(access)
        parts.append(
            _Part(
                _AUTHORIZATION,
                f"the password of {access.user}",
                password,
                partial(format_basic_authorization, access.user),
            )
        )
    for name, path in access.header_files.items():
        source = FileSource(path, "value of a header", HEADER_VALUE)
        parts.append(_Part(name, f"the header {name}", source, lambda text: text))
    return tuple(parts)


def _token_source(access: Access, clock: Clock) -> Source | None:
    if access.bearer_token is not None:
        return FixedSource(access.bearer_token, _SETTINGS)
    if access.bearer_token_file is not None:
        return FileSource(access.bearer_token_file, "token", TOKEN)
    return CommandSource(access.token_command, clock) if access.token_command else None


def _password_source(access: Access) -> Source:
    if access.password_file is not None:
        return FileSource(access.password_file, "password", PASSWORD)
    return FixedSource(access.password or Secret(""), _SETTINGS)
