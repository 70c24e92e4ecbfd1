"""TLS contexts of clients, and readable TLS errors."""

import functools
import ssl
from pathlib import Path
from typing import Final

from advisor.errors import InputNotFoundError

_HINTS: Final = {
    10: "whoever runs the server has to renew it",
    62: "use a name or an address that the certificate is for",
    64: "use a name or an address that the certificate is for",
}
"""Hints by OpenSSL's verification error; all others need the certificate's CA."""
_REASONS: Final = {
    "CERTIFICATE_REQUIRED": "a client certificate is asked for, and none was given",
    "UNKNOWN_CA": "the client certificate is not trusted by the server",
    "BAD_CERTIFICATE": "the client certificate is refused by the server",
    "CERTIFICATE_EXPIRED": "the client certificate has expired, says the server",
    "CERTIFICATE_REVOKED": "the client certificate was revoked, says the server",
    "HANDSHAKE_FAILURE": "the server and this program agree on no kind of TLS; it may want a client certificate",
    "WRONG_VERSION_NUMBER": "what answers there speaks no TLS; is it http://",
    "PROTOCOL_VERSION": "the server speaks an old version of TLS only",
}
"""Messages by the end of OpenSSL's reason, which has a prefix for alerts."""


def make_context(authority: bytes | None, *, insecure: bool = False) -> ssl.SSLContext:
    """Return a context that trusts the CAs in PEM, or else the system's; a ValueError if the PEM has none."""
    # Not create_default_context: since Python 3.13 it refuses certificates without key identifiers, unlike Go.
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    # Go also trusts an intermediate CA without its root.
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    if authority is not None:
        try:
            context.load_verify_locations(cadata=authority.decode("ascii", "ignore"))
        except (ssl.SSLError, ValueError) as error:
            raise ValueError("no certificate in PEM") from error
    elif not insecure:
        context.load_default_certs()
    if insecure:
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
    return context


@functools.cache
def get_default_context() -> ssl.SSLContext:
    """Return the context of all clients without TLS settings: loading the system's CAs is slow."""
    return make_context(None)


@functools.lru_cache(maxsize=8)
def get_proxy_context(server_context: ssl.SSLContext | None) -> ssl.SSLContext:
    """Return the context for an HTTPS proxy: it trusts the system's CAs and the server's, or checks nothing with it."""
    if server_context is None:
        return get_default_context()
    context = make_context(None, insecure=server_context.verify_mode == ssl.CERT_NONE)
    if authorities := server_context.get_ca_certs(binary_form=True):
        context.load_verify_locations(cadata=b"".join(authorities))
    return context


def tls_context(ca_file: Path | None, *, insecure: bool) -> ssl.SSLContext:
    """Return a new context that trusts the system's CAs or those in a file, or checks nothing."""
    try:
        return make_context(None if ca_file is None else Path(ca_file).read_bytes(), insecure=insecure)
    except (OSError, ValueError) as error:
        raise _make_ca_error(ca_file, error) from error


def read_ca_file(ca_file: Path) -> ssl.SSLContext:
    """Return a context that trusts what a file holds now. It is shared for as long as the file stays the same."""
    try:
        return _get_shared_context(ca_file.read_bytes())
    except (OSError, ValueError) as error:
        raise _make_ca_error(ca_file, error) from error


@functools.lru_cache(maxsize=64)
def _get_shared_context(authority: bytes) -> ssl.SSLContext:
    return make_context(authority)


def _make_ca_error(ca_file: Path | None, error: OSError | ValueError) -> InputNotFoundError:
    return InputNotFoundError(
        f"holds no certificate that can be read: {getattr(error, 'strerror', None) or error}",
        where=str(ca_file),
        hint="give a PEM file with the certificate of the authority",
    )


def load_client_certificate(context: ssl.SSLContext, certificate: Path, key: Path | None = None) -> None:
    """Add a client certificate, whose file may hold the key; a ValueError says why it cannot be used."""
    try:
        # Without a password of ours, OpenSSL would ask for one on the terminal.
        context.load_cert_chain(certificate, key, password="")
    except OSError as error:
        reason = (getattr(error, "reason", None) or error.strerror or "it is no PEM").replace("_", " ").lower()
        why = "the key is not that of the certificate" if reason == "key values mismatch" else reason
        raise ValueError(f"the client certificate cannot be used: {why}") from error


def explain_tls_error(
    error: ssl.SSLError, authority_hint: str = "give the certificate of its authority as the CA file"
) -> tuple[str, str]:
    """Return message and hint for a TLS error."""
    if isinstance(error, ssl.SSLCertVerificationError):
        reason = getattr(error, "verify_message", str(error)).rstrip(".")
        return f"the certificate is not trusted: {reason}", _HINTS.get(getattr(error, "verify_code", 0), authority_hint)
    if isinstance(error, ssl.SSLEOFError):
        return "the server closed the TLS connection", "it may want a client certificate, or not trust the one it got"
    reason = getattr(error, "reason", None) or ""
    for key, meaning in _REASONS.items():
        if reason.endswith(key):
            return meaning, ""
    return f"TLS failed: {(reason or str(error)).replace('_', ' ').lower()}", ""
