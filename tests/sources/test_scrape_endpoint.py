import gzip
from pathlib import Path

import pytest

from advisor.errors import InputNotFoundError
from advisor.sources.net import endpoint as endpoint_module
from advisor.sources.net.endpoint import Endpoint, ScrapeAccess, ScrapeFailedError, fetch
from advisor.sources.net.tls import tls_context
from fakes.http.servers import TLS, Behaviour, Handler, Server, answer, hang, send, serving
from tests.messages import Mentions

BODY = b"a 1\n" * 1000


def get(server: Server, access: ScrapeAccess | None = None, seconds: float = 5.0) -> bytes:
    pieces: list[bytes] = []
    fetch(server.endpoint, access or ScrapeAccess(), seconds, pieces.append)
    return b"".join(pieces)


def failure(behave: Behaviour, seconds: float = 5.0) -> str:
    """Return the error text of a fetch from a server with this behaviour."""
    with serving(behave) as server, pytest.raises(ScrapeFailedError) as failed:
        get(server, seconds=seconds)
    return str(failed.value)


def chunked(*chunks: bytes) -> bytes:
    return b"".join(b"%x\r\n%s\r\n" % (len(chunk), chunk) for chunk in chunks)


class TestUrls:
    @pytest.mark.parametrize(
        ("url", "instance", "path"),
        [
            ("http://a", "a:80", "/metrics"),
            ("https://a/", "a:443", "/metrics"),
            ("http://a:8080/x/metrics?y=1", "a:8080", "/x/metrics?y=1"),
            ("http://[::1]:8080", "[::1]:8080", "/metrics"),
        ],
    )
    def test_default_port_and_path_are_filled_in(self, url: str, instance: str, path: str) -> None:
        endpoint = Endpoint.parse(url)
        assert (endpoint.instance, endpoint.path) == (instance, path)
        assert endpoint.url == f"{endpoint.scheme}://{instance}{path.partition('?')[0]}"

    @pytest.mark.parametrize(
        "url",
        ["", "a:8080", "ftp://a", "http://", "http://a b", "http://a\n", "http://ä", "http://u:p@a", "http://a:x",
         "http://[::1", "file:///etc/passwd"],
    )  # fmt: skip
    def test_invalid_url_is_refused(self, url: str) -> None:
        with pytest.raises(ValueError, match=r"."):
            Endpoint.parse(url)


class TestAnswers:
    @pytest.mark.parametrize("kind", ["text/plain", "application/openmetrics-text; version=1.0.0", ""])
    def test_text_content_types_are_accepted(self, kind: str) -> None:
        with serving(answer(BODY, kind=kind)) as server:
            assert get(server) == BODY
        accept = server.requests[0].headers["Accept"]
        assert "text/plain" in accept
        assert "openmetrics" in accept

    @pytest.mark.parametrize("encoding", ["gzip", "x-gzip"])
    def test_gzip_response_is_decompressed(self, encoding: str) -> None:
        with serving(answer(gzip.compress(BODY) + b"more", Content_Encoding=encoding)) as server:
            assert get(server) == BODY

    def test_chunked_response_is_joined(self) -> None:
        def behave(handler: Handler) -> None:
            handler.protocol_version = "HTTP/1.1"
            send(handler, chunked(BODY, BODY, b""), Transfer_Encoding="chunked")

        with serving(behave) as server:
            assert get(server) == 2 * BODY

    def test_response_may_end_with_the_connection(self) -> None:
        def behave(handler: Handler) -> None:
            handler.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Type: text/plain\r\n\r\n" + BODY)

        with serving(behave) as server:
            assert get(server) == BODY

    @pytest.mark.parametrize(
        ("behave", "error"),
        [
            (answer(b"", 500), "status 500 Internal Server Error"),
            (answer(b"", 401), "status 401 Unauthorized"),
            (answer(b"a 1\n", kind="text/html"), "HTML page"),
            (answer(b"a 1\n", Content_Encoding="br"), "br ... gzip"),
            (answer(b"not gzip", Content_Encoding="gzip"), "compressed ... damaged"),
            (answer(gzip.compress(BODY)[:-9], Content_Encoding="gzip"), "compressed ... no end"),
            (answer(b"a 1\n", Content_Length="9"), "cut off ... 5 bytes"),
            (answer(chunked(b"a 1\n"), Transfer_Encoding="chunked"), "cut off"),
            (answer(b"zz\r\n", Transfer_Encoding="chunked"), "cut off"),
            (lambda handler: handler.wfile.write(b"\x00\xff garbage\r\n\r\n"), "no HTTP answer"),
            (lambda handler: handler.wfile.write(b"HTTP/1.1 200 OK\r\nA" + b"a" * 70_000), "no HTTP answer"),
            (lambda _: None, "connection ... closed"),
            (answer(b"", 302, Location="http://127.0.0.2:1/"), "127.0.0.2:1 ... not followed"),
            (answer(b"", 302, Location="ftp://127.0.0.1/"), "redirects ... http or https"),
            (answer(b"", 302, Location="http://[::1"), "redirects ... http or https"),
            (answer(b"", 302, Location="/again"), "too many redirects"),
        ],
    )
    def test_each_bad_response_has_its_own_message(self, behave: Behaviour, error: str) -> None:
        assert failure(behave) == Mentions(error)

    @pytest.mark.parametrize(
        ("status", "credentials", "hint"),
        [
            (401, "none", "give a token"),
            (403, "none", "give a token ... may read this"),
            (401, "token", "the token in ... was refused"),
            (403, "token", "the token in ... may not read this"),
            (401, "header", "the header Authorization was refused"),
        ],
    )
    def test_hint_tells_missing_credentials_from_refused_ones(
        self, tmp_path: Path, status: int, credentials: str, hint: str
    ) -> None:
        (tmp_path / "token").write_text("s3cret")
        access = {
            "none": ScrapeAccess({"X-Scope-OrgID": "team"}),
            "token": ScrapeAccess(token_file=tmp_path / "token"),
            "header": ScrapeAccess({"authorization": "Bearer s3cret"}),
        }[credentials]
        with serving(answer(b"", status)) as server, pytest.raises(ScrapeFailedError) as failed:
            get(server, access)
        assert failed.value.hint == Mentions(hint)
        assert "s3cret" not in failed.value.hint

    def test_error_text_from_server_is_printable_and_short(self) -> None:
        def behave(handler: Handler) -> None:
            handler.wfile.write(b"HTTP/1.1 503 \x1b[2J" + b"x" * 1000 + b"\r\n\r\n")

        text = failure(behave)
        assert text.isprintable()
        assert len(text) < 250

    def test_refused_connection_is_reported(self) -> None:
        with serving(hang) as server:
            pass
        with pytest.raises(ScrapeFailedError, match="refused"):
            get(server)

    def test_unknown_host_fails_the_scrape(self) -> None:
        with pytest.raises(ScrapeFailedError, match=r"."):
            fetch(Endpoint.parse("http://kuberay.invalid"), ScrapeAccess(), 5.0, print)


class TestBounds:
    def test_no_request_is_sent_after_the_deadline(self) -> None:
        with serving(answer(BODY)) as server:
            with pytest.raises(ScrapeFailedError, match="within 0 s"):
                get(server, seconds=0.0)
            assert server.requests == []

    def test_hanging_server_times_out(self) -> None:
        assert failure(hang, seconds=0.1) == Mentions("within 0.1 s")

    @pytest.mark.parametrize("start", [b"", b"HTTP/1.0 200 OK\r\nContent-Type: text/plain\r\n\r\n"])
    def test_dripping_response_is_cut_off_at_the_deadline(self, start: bytes) -> None:
        def behave(handler: Handler) -> None:
            handler.wfile.write(start)
            while not handler.server.released.wait(0.02):
                handler.wfile.write(b"H")

        assert failure(behave, seconds=0.2) == Mentions("within 0.2 s")

    @pytest.mark.parametrize("packed", [False, True])
    def test_oversized_body_ends_the_scrape(self, monkeypatch: pytest.MonkeyPatch, *, packed: bool) -> None:
        monkeypatch.setattr(endpoint_module, "LARGEST_BODY_BYTES", 1 << 20)
        body = b"a 1\n" * (1 << 20)
        behave = answer(gzip.compress(body), Content_Encoding="gzip") if packed else answer(body)
        received = 0

        def receive(piece: bytes) -> None:
            nonlocal received
            received += len(piece)

        with serving(behave) as server, pytest.raises(ScrapeFailedError, match="larger than 1 MiB"):
            fetch(server.endpoint, ScrapeAccess(), 5.0, receive)
        assert received <= 1 << 20


class TestRedirects:
    def test_redirect_on_same_host_keeps_headers(self) -> None:
        def behave(handler: Handler) -> None:
            if handler.path == "/metrics":
                send(handler, b"", 307, Location="/real?x=1")
            else:
                send(handler, BODY)

        with serving(behave) as server:
            assert get(server, ScrapeAccess({"X-Scope": "a"})) == BODY
        assert [request.path for request in server.requests] == ["/metrics", "/real?x=1"]
        assert server.requests[1].headers["X-Scope"] == "a"

    @pytest.mark.parametrize(
        ("start", "location", "followed"),
        [
            ("http://a:80", "https://a/", True),
            ("http://a:80", "https://b/", False),
            ("http://a:80", "http://a:81/", False),
            ("https://a", "http://a/", False),
            ("http://a", "//b/", False),
            ("http://a/x/y", "z", True),
        ],
    )
    def test_redirect_must_stay_on_the_same_host(self, start: str, location: str, *, followed: bool) -> None:
        endpoint = Endpoint.parse(start)
        if followed:
            assert endpoint.redirect(location).host == endpoint.host
        else:
            with pytest.raises(ScrapeFailedError, match="not followed"):
                endpoint.redirect(location)


class TestAccess:
    def test_headers_and_fresh_token_are_sent_with_each_request(self, tmp_path: Path) -> None:
        token = tmp_path / "token"
        access = ScrapeAccess(dict([ScrapeAccess.header("X-Scope: a b")]), token)
        with serving(answer(BODY)) as server:
            for text in ("first", "second"):
                token.write_text(f"{text}\n", encoding="utf-8")
                get(server, access)
        assert [request.headers["Authorization"] for request in server.requests] == ["Bearer first", "Bearer second"]
        assert server.requests[0].headers["X-Scope"] == "a b"

    @pytest.mark.parametrize("text", ["", "a\nb", "a b", "\x00", "ä"])
    def test_invalid_token_is_refused(self, text: str, tmp_path: Path) -> None:
        token = tmp_path / "token"
        token.write_text(text, encoding="utf-8")
        with pytest.raises(ScrapeFailedError, match="holds no token"):
            ScrapeAccess(token_file=token).all_headers()

    def test_missing_token_file_fails_the_scrape(self, tmp_path: Path) -> None:
        with pytest.raises(ScrapeFailedError, match="No such file"):
            ScrapeAccess(token_file=tmp_path / "token").all_headers()

    @pytest.mark.parametrize("text", ["", "a", "a b: c", ": c", "a: b\r\nc: d", "a: ä"])
    def test_invalid_header_is_refused(self, text: str) -> None:
        with pytest.raises(ValueError, match="expected 'Name: value'"):
            ScrapeAccess.header(text)


class TestTls:
    def test_unknown_ca_is_refused(self) -> None:
        access = ScrapeAccess(tls=tls_context(None, insecure=False))
        with serving(answer(BODY), tls=True) as server, pytest.raises(ScrapeFailedError, match="not trusted"):
            get(server, access)
        assert server.requests == []

    def test_custom_ca_is_trusted(self) -> None:
        with serving(answer(BODY), tls=True) as server:
            assert get(server, ScrapeAccess(tls=tls_context(TLS / "cert.pem", insecure=False))) == BODY

    def test_insecure_skips_verification(self) -> None:
        with serving(answer(BODY), tls=True) as server:
            assert get(server, ScrapeAccess(tls=tls_context(None, insecure=True))) == BODY

    @pytest.mark.parametrize("content", [None, b"", b"no certificate"])
    def test_ca_file_without_certificate_is_an_error(self, content: bytes | None, tmp_path: Path) -> None:
        path = tmp_path / "ca.pem"
        if content is not None:
            path.write_bytes(content)
        with pytest.raises(InputNotFoundError, match="holds no certificate"):
            tls_context(path, insecure=False)
