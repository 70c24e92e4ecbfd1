"""Requests to the API server with the address, proxy, TLS and credentials of a kubeconfig, as client-go makes them."""

import contextlib
import importlib
import ssl
import threading
from collections.abc import Mapping
from dataclasses import replace
from http import HTTPStatus
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final
from urllib.parse import quote, urlencode

from advisor import __version__
from advisor.errors import InputFormatError
from advisor.sources.kubernetes.api.credentials import Credential, Credentials, make_impersonation_headers
from advisor.sources.kubernetes.api.kubeconfig import Cluster, ClusterAccess, User, read_pem
from advisor.sources.kubernetes.api.reader import KubeError, make_failure
from advisor.sources.net.failures import FAILURES
from advisor.sources.net.http_client import Headers, HttpClient
from advisor.sources.net.http_url import HttpUrl
from advisor.sources.net.proxies import Proxy, Route, find_proxy, format_basic_authorization
from advisor.sources.net.tls import load_client_certificate, make_context
from advisor.sources.net.transport.deadline import Deadline
from advisor.sources.net.transport.response import Response

_MAX_IDLE_CONNECTIONS: Final = 20


class Transport:
    """Sends GET requests to one API server, from any thread. Creating it opens no connection and runs no plugin."""

    def __init__(self, access: ClusterAccess, environ: Mapping[str, str], cancellation: threading.Event) -> None:
        self._cluster = cluster = access.cluster
        self._lock = threading.Lock()
        self._http = HttpClient(_MAX_IDLE_CONNECTIONS)
        self._headers: Headers = [
            ("User-Agent", f"kuberay-advisor/{__version__}"),
            *make_impersonation_headers(access.user),
        ]
        key = "server"
        try:
            self._server = _parse_server(access)
            key = "proxy-url" if cluster.proxy_url else "the proxy of the environment"
            self._proxy = Proxy.parse(cluster.proxy_url) if cluster.proxy_url else find_proxy(self._server, environ)
        except ValueError as error:
            raise InputFormatError(f"{key} cannot be used: {error}", where=access.where) from error
        try:
            self._credentials = Credentials(access.user, cluster, cancellation)
            self._certificate = self._credentials.initial.certificate
            self._route = self._make_route(self._certificate)
        except (ValueError, OSError) as error:
            raise InputFormatError(f"credentials cannot be used: {error}", where=access.where) from error

    def authenticate(self, refused: Credential | None = None) -> Credential:
        """Return the credential for the next request, which may take a login; a KubeError without one."""
        try:
            with self._lock:
                credential = self._credentials.get(refused)
                if credential.certificate != self._certificate:
                    self._route, self._certificate = self._make_route(credential.certificate), credential.certificate
                return credential
        except (ValueError, OSError) as error:
            raise KubeError(f"credentials cannot be used: {error}") from error

    def send(
        self, credential: Credential, path: str, parameters: dict[str, str], headers: dict[str, str], deadline: Deadline
    ) -> Response:
        """Return the response once it starts; after a 401, retry once if the credentials can be renewed."""
        server = self._server
        target = server.path.rstrip("/") + quote(path, safe="/:%@")
        url = replace(
            server, path=target, query=urlencode({name: value for name, value in parameters.items() if value})
        )
        usual = "" if server.user is None else format_basic_authorization(server.user, server.password)

        def send_with(credential: Credential) -> Response:
            own = [("Authorization", value)] if (value := credential.authorization or usual) else []
            return self._http.send("GET", url, [*self._headers, *headers.items(), *own], deadline, self._route)

        try:
            response = send_with(credential)
            if response.status != HTTPStatus.UNAUTHORIZED:
                return response
            with contextlib.ExitStack() as cleanup:
                cleanup.callback(response.close)
                with deadline.pause():
                    renewed = self.authenticate(refused=credential)
                if renewed == credential:
                    cleanup.pop_all()
                    return response
            return send_with(renewed)
        except (*FAILURES, ValueError) as error:
            proxy = f" (proxy {self._proxy.url.instance})" if self._proxy else ""
            raise make_failure(f"no response from {server.instance}{proxy}", error, deadline, f"GET {path}") from error

    def close(self) -> None:
        """Abort running requests, and close all connections."""
        self._http.close()

    def _make_route(self, certificate: bytes) -> Route:
        proxy_tls = None
        if self._proxy and self._proxy.url.scheme == "https":
            # That of the cluster, as in kubectl, and the system's CAs.
            proxy_tls = _make_tls_context(self._cluster, certificate)
            proxy_tls.load_default_certs()
        return Route(
            _make_tls_context(self._cluster, certificate), self._cluster.tls_server_name, self._proxy, proxy_tls
        )


def _parse_server(access: ClusterAccess) -> HttpUrl:
    cluster, address = access.cluster, access.cluster.server
    if "://" not in address:
        has_tls = (
            cluster.certificate_authority or cluster.certificate_authority_data or cluster.insecure_skip_tls_verify
        )
        address = f"{'https' if has_tls or access.user != User() else 'http'}://{address}"
    return HttpUrl.parse(address)


def _make_tls_context(cluster: Cluster, certificate: bytes) -> ssl.SSLContext:
    if cluster.certificate_authority or cluster.certificate_authority_data:
        authority = read_pem("certificate-authority", cluster.certificate_authority, cluster.certificate_authority_data)
        try:
            context = make_context(authority)
        except ValueError as error:
            raise ValueError(f"certificate-authority has {error}") from error
    else:
        context = make_context(None, insecure=True) if cluster.insecure_skip_tls_verify else _make_system_context()
    if certificate:
        # The ssl module reads keys only from files. The folder is private, and removed immediately.
        with TemporaryDirectory(prefix="kuberay-advisor-") as folder:
            path = Path(folder) / "client.pem"
            path.write_bytes(certificate)
            load_client_certificate(context, path)
    return context


def _make_system_context() -> ssl.SSLContext:
    """Trust what kubectl trusts; only with truststore does that include the keychain of macOS."""
    try:
        context: ssl.SSLContext = importlib.import_module("truststore").SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    except ImportError:
        return make_context(None)
    return context
