"""Connections to the API server: address, proxy, TLS and credentials, as client-go makes them."""

import contextlib
import ipaddress
import ssl
import threading
from collections.abc import Mapping
from http import HTTPStatus
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

import httpx2

from advisor import __version__
from advisor.errors import InputFormatError, SettingsError, make_install_hint
from advisor.sources.kubernetes.api.credentials import Credential, Credentials, make_impersonation_headers
from advisor.sources.kubernetes.api.kubeconfig import Cluster, ClusterAccess, User, read_pem
from advisor.sources.kubernetes.api.reader import KubeError, failure

FAILURES: Final = (httpx2.HTTPError, httpx2.StreamError, httpx2.InvalidURL, OSError, RuntimeError)
"""What the HTTP library raises if a connection fails."""
_PROXY_SCHEMES: Final = ("http", "https", "socks5", "socks5h")
_MAX_IDLE_CONNECTIONS: Final = 20


class Transport:
    """Sends GET requests to one API server, from any thread. Creating it opens no connection and runs no plugin."""

    def __init__(self, access: ClusterAccess, environ: Mapping[str, str], cancellation: threading.Event) -> None:
        self._cluster = access.cluster
        self._lock = threading.Lock()
        self._headers = [(b"User-Agent", f"kuberay-advisor/{__version__}".encode())]
        self._headers += make_impersonation_headers(access.user)
        try:
            self._server = _parse_server(access)
            self._proxy = find_proxy(access.cluster.proxy_url, self._server, environ)
        except (ValueError, httpx2.InvalidURL) as error:
            raise InputFormatError(f"the cluster's address cannot be used: {error}", where=access.where) from error
        try:
            self._credentials = Credentials(access.user, access.cluster, cancellation)
            self._certificate = self._credentials.initial.certificate
            self._http = self._make_client(self._certificate, _MAX_IDLE_CONNECTIONS)
        except (ValueError, OSError) as error:
            raise InputFormatError(f"credentials cannot be used: {error}", where=access.where) from error
        except ImportError as error:
            raise SettingsError("a SOCKS proxy needs socksio", hint=make_install_hint("kubernetes")) from error

    def authenticate(self, refused: Credential | None = None) -> Credential:
        """Return the credential for the next request, which may take a login; a KubeError without one."""
        try:
            with self._lock:
                credential = self._credentials.get(refused)
                if credential.certificate != self._certificate:
                    # Without idle connections, none outlives its certificate and the client needs no closing.
                    self._http = self._make_client(credential.certificate, max_idle_connections=0)
                    self._certificate = credential.certificate
                return credential
        except (ValueError, OSError) as error:
            raise KubeError(f"credentials cannot be used: {error}") from error

    def send(
        self,
        credential: Credential,
        path: str,
        parameters: dict[str, str],
        headers: dict[str, str],
        timeout: tuple[float, float, float, float],
    ) -> httpx2.Response:
        """Return the response once it starts; after a 401, retry once if the credentials can be renewed.

        The timeouts are seconds to connect, to read, to write, and to wait for the pool.
        """

        def send_with(credential: Credential) -> httpx2.Response:
            request = self._http.build_request("GET", path, params=parameters, headers=headers, timeout=timeout)
            if credential.authorization:
                request.headers["Authorization"] = credential.authorization
            if self._cluster.tls_server_name:
                request.extensions["sni_hostname"] = self._cluster.tls_server_name
            return self._http.send(request, stream=True)

        try:
            response = send_with(credential)
            if response.status_code != HTTPStatus.UNAUTHORIZED:
                return response
            with contextlib.ExitStack() as cleanup:
                cleanup.callback(response.close)
                renewed = self.authenticate(refused=credential)
                if renewed == credential:
                    cleanup.pop_all()
                    return response
            return send_with(renewed)
        except FAILURES as error:
            proxy = f" through the proxy {self._proxy.netloc.decode()}" if self._proxy else ""
            raise failure(f"no response from {self._server.netloc.decode()}{proxy}", error, f"GET {path}") from error

    def close(self) -> None:
        """Close all connections."""
        self._http.close()

    def _make_client(self, certificate: bytes, max_idle_connections: int) -> httpx2.Client:
        proxy = None
        if self._proxy:
            proxy_context = _make_proxy_context(self._cluster, certificate) if self._proxy.scheme == "https" else None
            proxy = httpx2.Proxy(self._proxy, ssl_context=proxy_context)
        return httpx2.Client(
            base_url=self._server,
            headers=self._headers,
            verify=_make_tls_context(self._cluster, certificate),
            proxy=proxy,
            trust_env=False,
            limits=httpx2.Limits(max_connections=None, max_keepalive_connections=max_idle_connections),
        )


def find_proxy(proxy_url: str, server: httpx2.URL, environ: Mapping[str, str]) -> httpx2.URL | None:
    """Return the cluster's `proxy-url`, else the proxy that the environment names for the server.

    Unlike the HTTP library, kubectl knows address ranges in NO_PROXY, ignores ALL_PROXY, and exempts loopback.
    Source: golang.org/x/net, http/httpproxy/proxy.go.
    """
    name, text = "proxy-url", proxy_url
    if not text:
        name = f"{server.scheme.upper()}_PROXY"
        text = environ.get(name) or environ.get(name.lower()) or ""
        exemptions = environ.get("NO_PROXY") or environ.get("no_proxy") or ""
        patterns = ("127.0.0.0/8", "::1", *exemptions.lower().replace(" ", "").split(","))
        if not text or server.host == "localhost" or any(_matches(pattern, server) for pattern in patterns):
            return None
    proxy = httpx2.URL(text if "://" in text else f"http://{text}")
    if proxy.scheme not in _PROXY_SCHEMES:
        raise ValueError(f"{name} has the scheme {proxy.scheme}; use http, https or socks5")
    return proxy


def _matches(pattern: str, server: httpx2.URL) -> bool:
    """Return whether an entry of NO_PROXY covers the server."""
    port = server.port or (443 if server.scheme == "https" else 80)
    with contextlib.suppress(ValueError):
        return ipaddress.ip_address(server.host) in ipaddress.ip_network(pattern, strict=False)
    host = pattern.removesuffix(f":{port}").strip("[]").removeprefix("*")
    return pattern == "*" or server.host == host or (bool(host) and server.host.endswith(f".{host.lstrip('.')}"))


def _parse_server(access: ClusterAccess) -> httpx2.URL:
    cluster, address = access.cluster, access.cluster.server
    if "://" not in address:
        has_tls = (
            cluster.certificate_authority or cluster.certificate_authority_data or cluster.insecure_skip_tls_verify
        )
        address = f"{'https' if has_tls or access.user != User() else 'http'}://{address}"
    server = httpx2.URL(address)
    if server.scheme not in {"http", "https"} or not server.host:
        raise ValueError("server must be https://HOST[:PORT] or http://HOST[:PORT]")
    return server.copy_with(query=None, fragment=None)


def _make_tls_context(cluster: Cluster, certificate: bytes) -> ssl.SSLContext:
    authority = read_pem("certificate-authority", cluster.certificate_authority, cluster.certificate_authority_data)
    if cluster.certificate_authority or cluster.certificate_authority_data:
        # Not create_default_context: since Python 3.13 it refuses certificates without key identifiers, unlike Go.
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        # Go also trusts an intermediate CA without its root.
        context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
        try:
            context.load_verify_locations(cadata=authority.decode("ascii", "ignore"))
        except (ssl.SSLError, ValueError) as error:
            raise ValueError("certificate-authority has no certificate in PEM") from error
    else:
        context = httpx2.create_ssl_context(verify=not cluster.insecure_skip_tls_verify)
    if certificate:
        # The ssl module reads keys only from files. The folder is private, and removed immediately.
        with TemporaryDirectory(prefix="kuberay-advisor-") as folder:
            path = Path(folder) / "client.pem"
            path.write_bytes(certificate)
            try:
                context.load_cert_chain(path, password="")
            except ssl.SSLError as error:
                raise ValueError("the client certificate and its key are not an unencrypted pair in PEM") from error
    return context


def _make_proxy_context(cluster: Cluster, certificate: bytes) -> ssl.SSLContext:
    """Return TLS for a proxy: that of the cluster, as in kubectl, and the system's CAs."""
    context = _make_tls_context(cluster, certificate)
    context.load_default_certs()
    return context
