"""The TLS context of a store's settings."""

import ssl
import threading

from advisor.errors import StoreAccessError
from advisor.sources.net.tls import get_default_context, load_client_certificate, tls_context
from advisor.sources.prometheus.http.authentication import Access
from advisor.sources.prometheus.http.secret import stamp


class Trust:
    """The TLS context of the settings, renewed when one of their files has changed.

    Raises:
        InputNotFoundError: the CA file cannot be read or holds no certificate.
        StoreAccessError: the client certificate or its key cannot be used.
    """

    def __init__(self, access: Access) -> None:
        self._access = access
        files = (access.ca_file, access.client_cert, access.client_key)
        self._files = [path for path in files if path is not None]
        self._lock = threading.Lock()
        self._stamps = self._read_stamps()
        # Load the files now, so that errors in them are reported early.
        self._context = self._make_context() if self._files else None

    def context(self) -> ssl.SSLContext:
        """Return the context; the same object as long as nothing has changed.

        Raises:
            StoreAccessError: a file no longer exists.
        """
        with self._lock:
            now = self._read_stamps()
            if self._context is None:
                self._context = self._make_context()
            elif now != self._stamps:
                try:
                    self._context = self._make_context()
                except StoreAccessError:
                    # A certificate and its key are not replaced at the same moment: the next request retries.
                    return self._context
                self._stamps = now
            return self._context

    def _read_stamps(self) -> list[tuple[int, ...]]:
        return [stamp(path) for path in self._files]

    def _make_context(self) -> ssl.SSLContext:
        access = self._access
        if not (self._files or access.insecure):
            return get_default_context()
        context = tls_context(access.ca_file, insecure=bool(access.insecure))
        if access.client_cert is None:
            return context
        try:
            load_client_certificate(context, access.client_cert, access.client_key)
        except ValueError as error:
            raise StoreAccessError(
                str(error),
                where=str(access.client_cert),
                hint="give the certificate and its key as PEM, the key without a password",
            ) from error
        return context
