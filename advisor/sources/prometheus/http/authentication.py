"""Address and authentication settings of a store."""

import re
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path

from advisor.errors import SettingsError
from advisor.sources.net.endpoint import ScrapeAccess
from advisor.sources.net.http_url import HttpUrl, suggest_url
from advisor.sources.prometheus.http.secret import Secret

_API = "/api/v1"
_FORM = "its form is https://HOST[:PORT][/PATH]"


@dataclass(frozen=True, slots=True)
class Address:
    """A store's base URL, without ``/api/v1``, trailing slash and user.

    ``user`` and ``password`` come from the original URL; None if it had none.
    """

    url: str
    user: str | None = None
    password: Secret | None = field(default=None, repr=False)

    @classmethod
    def parse(cls, url: str) -> "Address":
        """Parse a URL; a path before ``/api/v1``, such as Mimir's ``/prometheus``, is kept.

        Raises:
            SettingsError: it is not an http or https URL, or it has a query. The message does not quote the URL, which
                may contain a password.
        """
        parts = None
        with suppress(ValueError):
            parts = HttpUrl.parse(url)
        if parts is None:
            raise SettingsError(
                "the URL of the store is not a valid http:// or https:// URL", hint=suggest_url(url) or _FORM
            )
        if parts.query or parts.fragment:
            raise SettingsError("the URL of the store has a query or a fragment", hint="give it up to the path")
        path = parts.path.rstrip("/").removesuffix(_API).rstrip("/")
        password = None if parts.user is None else Secret(parts.password)
        return cls(f"{parts.origin}{path}", parts.user, password)


TENANT_HEADER = "X-Scope-OrgID"
_AUTHORIZATION = "authorization"
_OURS = frozenset({"accept-encoding", "connection", "content-length", "content-type", "transfer-encoding"})
_REGION = re.compile(r"[a-z0-9-]+")


@dataclass(frozen=True, slots=True, kw_only=True)
class Access:
    """Authentication for a store: at most one method, and a client certificate.

    Secrets in files are read when needed, and again after each change.

    Args:
        token_command: prints a bearer token, plain or as an ExecCredential.
        tenant: tenant of Mimir or Cortex, sent as ``X-Scope-OrgID``.
        client_cert: PEM file of a client certificate, which may hold the key as well.
        ca_file: PEM file with the custom CA, which replaces the system's.
        insecure: do not check certificates.
        sigv4_region: sign requests for AWS in this region; needs the extra ``[aws]``.
        sigv4_profile: profile in AWS's configuration files.

    Raises:
        SettingsError: settings contradict each other, or a header cannot be sent.
    """

    bearer_token: Secret | None = None
    bearer_token_file: Path | None = None
    token_command: tuple[str, ...] = field(default=(), repr=False)
    user: str | None = None
    password: Secret | None = None
    password_file: Path | None = None
    headers: dict[str, str] = field(default_factory=dict, repr=False)
    header_files: dict[str, Path] = field(default_factory=dict)
    tenant: str | None = None
    client_cert: Path | None = None
    client_key: Path | None = None
    ca_file: Path | None = None
    insecure: bool | None = False
    sigv4_region: str | None = None
    sigv4_service: str = "aps"
    sigv4_profile: str | None = None

    def __post_init__(self) -> None:
        self._check_ways()
        self._check_pairs()
        self._check_headers()

    @staticmethod
    def header(text: str) -> tuple[str, str]:
        """Parse a header ``Name: value``.

        Raises:
            ValueError: it is invalid.
        """
        return ScrapeAccess.header(text)

    def with_url_user(self, address: Address) -> "Access":
        """Add the user and password in the store's URL, if any.

        Raises:
            SettingsError: the settings have another method.
        """
        if address.user is None:
            return self
        if self.user is not None:
            raise SettingsError("the URL names a user, and the settings name one too", hint="name it once")
        return replace(self, user=address.user, password=address.password)

    def ways(self) -> Iterator[str]:
        """Yield the names of the chosen authentication methods."""
        if self.bearer_token is not None:
            yield "a bearer token"
        if self.bearer_token_file is not None:
            yield "a bearer token file"
        if self.token_command:
            yield "a token command"
        if self.user is not None:
            yield "a user"
        if self.sigv4_region is not None:
            yield "an AWS region to sign for"
        if any(name.lower() == _AUTHORIZATION for name in (*self.headers, *self.header_files)):
            yield "a header Authorization"

    def _check_ways(self) -> None:
        ways = list(self.ways())
        if len(ways) > 1:
            raise SettingsError(f"{' and '.join(ways)} exclude each other", hint="keep the one that the store wants")

    def _check_pairs(self) -> None:
        problem = ""
        if self.password is not None and self.password_file is not None:
            problem = "a password and a password file exclude each other"
        elif self.user is None and not (self.password is None and self.password_file is None):
            problem = "a password needs a user"
        elif self.user is not None and self.password is None and self.password_file is None:
            problem = "a user needs a password or a password file"
        elif self.user is not None and (":" in self.user or not self.user.isprintable()):
            problem = "a user of basic authentication has no colon and no control character"
        elif self.client_key is not None and self.client_cert is None:
            problem = "a client key needs a client certificate"
        elif self.ca_file is not None and self.insecure:
            problem = "a CA file says nothing where certificates are not checked"
        elif self.sigv4_region is None and self.sigv4_profile is not None:
            problem = "an AWS profile needs a region to sign for"
        elif self.sigv4_region is not None and not _REGION.fullmatch(self.sigv4_region):
            problem = "an AWS region has a form such as eu-west-1"
        if problem:
            raise SettingsError(problem)

    def _check_headers(self) -> None:
        tenant = {} if self.tenant is None else {TENANT_HEADER: self.tenant}
        seen: set[str] = set()
        for headers in (tenant, self.headers, dict.fromkeys(self.header_files, "in a file")):
            for name, value in headers.items():
                try:
                    ScrapeAccess.header(f"{name}: {value}")
                except ValueError:
                    # The message leaves out the header, which may be a secret.
                    raise SettingsError(
                        "a header has a name that none can have, or a value that is not plain ASCII"
                    ) from None
                if name.lower() in seen:
                    raise SettingsError(f"the header {name} is given twice")
                if name.lower() in _OURS:
                    raise SettingsError(f"the header {name} is set by the client itself")
                seen.add(name.lower())
