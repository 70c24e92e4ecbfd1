"""The one HTTP client, on each route to a server on loopback."""

import base64
import contextlib
import gzip
import itertools
import logging
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.sources.net.failures import FAILURES
from advisor.sources.net.http_client import HttpClient, decompress, read_body
from advisor.sources.net.http_url import HttpUrl
from advisor.sources.net.proxies import Proxy, ProxyError, Route
from advisor.sources.net.tls import tls_context
from advisor.sources.net.transport.deadline import Deadline
from advisor.sources.net.transport.response import BodyError
from fakes.http.certificates import Authority, server_context
from fakes.http.servers import Server, answer, hang, send, serve_in_thread, serving
from fakes.waiting import HANG_SECONDS, until
from tests.sources.kubernetes.proxies import proxying

ROUTES = ["plain", "tls", "http", "https", "socks5"]
"""Direct without and with TLS, and with TLS through each kind of proxy."""
BODY = b"up 1\n"
HEAD = b"HTTP/1.1 200 OK\r\nContent-Length: 100000\r\n\r\n"


@pytest.fixture(scope="module")
def certificates(tmp_path_factory):
    authority = Authority(tmp_path_factory.mktemp("ca"), "company")
    return authority.cert, server_context(authority.sign("server"))


@pytest.fixture
def stack():
    with contextlib.ExitStack() as stack:
        yield stack


@pytest.fixture
def client(stack):
    return stack.enter_context(contextlib.closing(HttpClient()))


@pytest.fixture
def make_route(stack, certificates):
    """Return a function that gives the URL of a port, and a route of one of `ROUTES` to it."""
    ca_file, context = certificates

    def make_route(kind, port, **options):
        proxy = None
        if kind not in ("plain", "tls"):
            proxy = Proxy.parse(stack.enter_context(proxying(kind, port, context, **options))[0])
        url = HttpUrl.parse(f"{'http' if kind == 'plain' else 'https'}://127.0.0.1:{port}/secret-path")
        return url, Route(tls_context(ca_file, insecure=False), proxy=proxy)

    return make_route


@pytest.fixture
def start(stack, certificates, make_route):
    """Return a function that starts a server, and gives it with its URL and a route."""

    def start(kind, behave, **options):
        server = Server(behave)
        if kind != "plain":
            server.socket = certificates[1].wrap_socket(server.socket, server_side=True)
        stack.enter_context(serve_in_thread(server, server.released))
        return server, *make_route(kind, server.server_address[1], **options)

    return start


def get(client, url, route, seconds=HANG_SECONDS):
    deadline = Deadline(time.monotonic, seconds, 2 * HANG_SECONDS)
    with contextlib.closing(client.send("GET", url, [], deadline, route)) as response:
        return b"".join(read_body(response))


def is_timeout(error):
    """On a busy machine, the time may be up before the tunnel is open."""
    return isinstance(error.__cause__ if isinstance(error, ProxyError) else error, TimeoutError)


def keep_alive(handler):
    handler.protocol_version, handler.close_connection = "HTTP/1.1", False
    send(handler, BODY)


def drip_after(start):
    def drip(handler):
        handler.wfile.write(start)
        while not handler.server.released.wait(0.02):
            handler.wfile.write(b"H")

    return drip


@pytest.mark.parametrize("kind", ROUTES)
class TestEachRoute:
    def test_connection_serves_the_next_request(self, client, start, kind):
        server, url, route = start(kind, keep_alive)
        assert [get(client, url, route) for _ in range(2)] == [BODY, BODY]
        assert server.requests[0].connection is server.requests[1].connection

    def test_request_is_repeated_if_a_kept_connection_closes(self, client, start, kind):
        def close_when_used_again(handler):
            if handler.server.requests.count(handler) == 1:
                keep_alive(handler)
            else:
                handler.close_connection = True

        server, url, route = start(kind, close_when_used_again)
        assert [get(client, url, route) for _ in range(2)] == [BODY, BODY]
        assert len(server.requests) == 3

    def test_new_connection_that_closes_is_neither_repeated_nor_blamed_on_the_proxy(self, client, start, kind):
        server, url, route = start(kind, lambda _: None)
        with pytest.raises(ConnectionError):
            get(client, url, route)
        assert len(server.requests) == 1

    @pytest.mark.parametrize("first", [b"", HEAD], ids=["head", "body"])
    def test_dripping_response_ends_at_the_deadline(self, client, start, kind, first):
        _, url, route = start(kind, drip_after(first))
        with pytest.raises(FAILURES) as failed:
            get(client, url, route, seconds=0.15)
        assert is_timeout(failed.value)

    @pytest.mark.parametrize("first", [b"", HEAD], ids=["head", "body"])
    def test_closing_the_client_aborts_a_request(self, client, start, kind, first):
        server, url, route = start(kind, lambda handler: (handler.wfile.write(first), hang(handler)))
        with ThreadPoolExecutor(1) as threads:
            request = threads.submit(get, client, url, route, 2 * HANG_SECONDS)
            until(lambda: server.requests)
            client.close()
            assert isinstance(request.exception(HANG_SECONDS), OSError)


@pytest.mark.parametrize("kind", ROUTES[1:])
def test_closing_the_client_aborts_a_tls_handshake(client, make_route, kind):
    with socket.create_server(("127.0.0.1", 0)) as silent, ThreadPoolExecutor(1) as threads:
        request = threads.submit(get, client, *make_route(kind, silent.getsockname()[1]), 2 * HANG_SECONDS)
        with silent.accept()[0] as connection:
            connection.recv(1)
            client.close()
            assert isinstance(request.exception(HANG_SECONDS), OSError)


@pytest.mark.parametrize("kind", ["tls", "https"])
def test_dripping_tls_record_ends_at_the_deadline(client, make_route, kind):
    stop = threading.Event()

    def drip(listener):
        with contextlib.suppress(OSError), listener.accept()[0] as connection:
            connection.sendall(b"\x16\x03\x03\x3f\xff")  # announces a handshake record of 16 KiB
            while not stop.wait(0.02):
                connection.sendall(b"\0")

    with socket.create_server(("127.0.0.1", 0)) as listener:
        thread = threading.Thread(target=drip, args=(listener,), daemon=True)
        thread.start()
        with pytest.raises(FAILURES) as failed:
            get(client, *make_route(kind, listener.getsockname()[1]), seconds=0.2)
        stop.set()
        # On a busy machine the request may never have arrived; this connection ends the wait for it.
        socket.create_connection(listener.getsockname()).close()
        thread.join()
    assert is_timeout(failed.value)


class TestProxies:
    def test_dripping_proxy_ends_at_the_deadline(self, client, stack):
        proxy = stack.enter_context(serving(hang))
        proxy.RequestHandlerClass = type("Dripping", (proxy.RequestHandlerClass,), {"do_CONNECT": drip_after(b"")})
        with pytest.raises(ProxyError) as failed:
            get(client, HttpUrl.parse("https://127.0.0.1"), Route(proxy=Proxy.parse(proxy.url)), seconds=0.15)
        assert isinstance(failed.value.__cause__, TimeoutError)

    def test_https_proxy_is_checked_unless_the_server_is_not(self, client, start):
        _, url, route = start("https", answer(BODY))
        with pytest.raises(ProxyError):
            get(client, url, Route(proxy=route.proxy))
        assert get(client, url, Route(tls_context(None, insecure=True), proxy=route.proxy)) == BODY

    @pytest.mark.parametrize("password", ["päss", "p%C3%A4ss"])
    def test_password_of_a_proxy_is_sent_in_utf8(self, client, start, password):
        _, url, route = start("http", answer(BODY), required=base64.b64encode("user:päss".encode()))
        proxy = Proxy.parse(f"user:{password}@{route.proxy.url.instance}")
        assert get(client, url, Route(route.tls, proxy=proxy)) == BODY

    @pytest.mark.parametrize("kind", ["plain", "tls"])
    def test_request_without_tls_is_handed_to_the_proxy(self, client, start, kind):
        proxy, address, route = start(kind, answer(BODY))
        route = Route(route.tls, proxy=Proxy.parse(address.origin.replace("//", "//u:p@")))
        assert get(client, HttpUrl.parse("http://server.example:81/a?b"), route) == BODY
        (request,) = proxy.requests
        assert (request.path, request.headers["Host"]) == ("http://server.example:81/a?b", "server.example:81")
        assert request.headers["Proxy-Authorization"] == "Basic dTpw"


class TestResponses:
    @pytest.mark.parametrize("interim", [b"103 Early Hints\r\nLink: </a>", b"102 Processing", b"100 Continue"])
    def test_interim_responses_are_skipped(self, client, start, interim):
        def behave(handler):
            handler.wfile.write(b"HTTP/1.1 %s\r\n\r\n" % interim * 2)
            send(handler, BODY)

        assert get(client, *start("plain", behave)[1:]) == BODY

    def test_many_headers_are_all_read(self, client, start):
        warnings = {f"Warning_{number}": '299 - "deprecated"' for number in range(1000)}
        _, url, _ = start("plain", answer(BODY, **warnings))
        with client.send("GET", url, [], Deadline(time.monotonic, HANG_SECONDS, HANG_SECONDS)) as response:
            assert sum(name.startswith("Warning") for name in response.headers) == 1000
            assert b"".join(read_body(response)) == BODY

    @pytest.mark.long
    def test_endless_headers_are_refused(self, client, start):
        def behave(handler):
            handler.wfile.write(b"HTTP/1.1 200 OK\r\n")
            while True:
                handler.wfile.write(b"A: b\r\n" * 1000)

        with pytest.raises(FAILURES) as failed:
            get(client, *start("plain", behave)[1:])
        assert not isinstance(failed.value, TimeoutError)

    def test_url_reaches_no_log(self, client, start, caplog):
        caplog.set_level(logging.DEBUG)
        malformed = b"HTTP/1.0 200 OK\r\nno header\r\n\r\n" + BODY
        assert get(client, *start("plain", lambda handler: handler.wfile.write(malformed))[1:]) == BODY
        assert "secret-path" not in caplog.text

    @pytest.mark.parametrize("host", ["a..b", ".a"])
    def test_impossible_host_is_an_unknown_one(self, client, host):
        with pytest.raises(socket.gaierror):
            get(client, HttpUrl.parse(f"http://{host}"), Route())


def split(data, cuts):
    ends = [0, *sorted(cut % (len(data) + 1) for cut in cuts), len(data)]
    return [data[begin:end] for begin, end in itertools.pairwise(ends)]


MEMBERS = st.lists(
    st.builds(bytes.__mul__, st.binary(max_size=9), st.sampled_from([1, 30_000])), min_size=1, max_size=3
)
CUTS = st.lists(st.integers(0, 1000), max_size=6)


@given(MEMBERS, CUTS)
def test_gzip_members_are_joined_however_they_arrive(members, cuts):
    packed = b"".join(map(gzip.compress, members))
    assert b"".join(decompress(split(packed, cuts), "gzip")) == b"".join(members)


@given(MEMBERS, CUTS, st.integers(1, 19))
def test_truncated_last_gzip_member_is_an_error(members, cuts, missing):
    packed = b"".join(map(gzip.compress, members))[:-missing]
    with pytest.raises(BodyError):
        list(decompress(split(packed, cuts), "gzip"))
