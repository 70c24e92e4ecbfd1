"""The service behind a reverse proxy that removes a path prefix."""

import http.client
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from typing import Final
from urllib.parse import urljoin, urlsplit

import pytest

from advisor.service.configuration.settings import load_config
from advisor.service.web.security import AccessPolicy
from fakes.http.servers import Server, send, serving
from fakes.service.running_service import NOW, World
from fakes.waiting import HANG_SECONDS
from tests.served import get
from tests.service.web.listening_service import run_service
from tests.service.web.pages import ParsedPage

PREFIX: Final = "/tools/advisor"


@contextmanager
def ingress(port: int) -> Iterator[Server]:
    """A proxy that serves a local port below the prefix."""

    def forward(handler: BaseHTTPRequestHandler) -> None:
        path = handler.path.removeprefix(PREFIX)
        if path == handler.path:
            send(handler, b"not here", 404)
            return
        backend = http.client.HTTPConnection("127.0.0.1", port, timeout=HANG_SECONDS)
        headers = {"Host": handler.headers["Host"], "X-Forwarded-Prefix": PREFIX, "Authorization": "Bearer s3cret"}
        backend.request("GET", path or "/", headers=headers)
        response = backend.getresponse()
        send(handler, response.read(), response.status, response.headers["Content-Type"])
        backend.close()

    with serving(forward) as server:
        yield server


@pytest.mark.parametrize("trusted", ["127.0.0.1", "10.0.0.0/8"])
@pytest.mark.long
def test_every_link_works_behind_an_ingress(tmp_path: Path, trusted: str) -> None:
    token = tmp_path / "token"
    token.write_text("s3cret")
    flags = {
        "listen.port": 0,
        "store.path": tmp_path / "h.db",
        "login.token_file": token,
        "login.proxy_trusted": [trusted],
    }
    with run_service(load_config(None, {}, flags)) as advisor, ingress(urlsplit(advisor.address).port or 0) as proxy:
        port = proxy.server_address[1]
        seen = ParsedPage(get(port, f"{PREFIX}/findings")[1])
        links = {
            str(found.get("href") or found.get("src")) for tag, found in seen.elements if tag in ("a", "link", "script")
        }
        paths = {urljoin(f"{PREFIX}/findings", link).partition("#")[0] for link in links if "://" not in link}
        assert len(paths) > 10
        answers = {path: get(port, path)[0] for path in paths}
        assert set(answers.values()) == ({200} if trusted == "127.0.0.1" else {200, 404}), answers
        export = get(port, f"{PREFIX}/findings?export=html")[1]
        assert (f'href="http://127.0.0.1:{port}{PREFIX}/findings/' in export) is (trusted == "127.0.0.1")


@pytest.mark.parametrize("prefix", ["//evil.example", "/a/../b", "javascript:x", "/a b", "/<script>", "/a, /b"])
def test_invalid_prefix_is_ignored_even_from_trusted_proxy(prefix: str) -> None:
    world = World(access=AccessPolicy(proxies=["127.0.0.1"]))
    world.analysed("one", NOW - 60.0)
    assert prefix not in world.client().get("/", headers={"X-Forwarded-Prefix": prefix}).text
