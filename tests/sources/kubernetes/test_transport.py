"""TLS, proxies and credentials of a kubeconfig, against servers on loopback."""

import contextlib
import json
import os
import pty
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from wsproto.events import BytesMessage

from advisor.sources.kubernetes.api.client import ClientSettings, connect
from advisor.sources.kubernetes.api.reader import KubeError
from advisor.sources.net.http_url import HttpUrl
from advisor.sources.net.proxies import Proxy, find_proxy
from advisor.sources.net.transport.deadline import Deadline
from fakes.http.certificates import Authority, server_context
from fakes.http.servers import FastClock, Server, send, serve_in_thread
from fakes.kubernetes.port_forward_server import DATA, accept_port_forward
from fakes.waiting import until
from tests.sources.kubernetes.kubeconfigs import V1, encode, make_plugin, write_context, write_plugin
from tests.sources.kubernetes.proxies import proxying

PAST, FUTURE = "2020-01-01T00:00:00Z", "2099-01-01T00:00:00+02:00"


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("ca"), "cluster")


def echo(handler):
    """Respond with the request's headers, path and certificate subject; refuse token `stale`."""
    if "portforward" in handler.path:
        send_event, _ = accept_port_forward(handler, 8080)
        send_event(BytesMessage(DATA + b"HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nup 1"))
        handler.rfile.read()
        return
    certificate = handler.connection.getpeercert()
    seen = {name: handler.headers.get_all(name) for name in handler.headers}
    seen |= {"path": handler.path, "subject": certificate and certificate["subject"][0][0][1]}
    send(handler, json.dumps(seen).encode(), 401 if seen.get("Authorization") == ["Bearer stale"] else 200)


@pytest.fixture
def start_server(authority):
    """Return a function that starts a server, and returns its port and its cluster entry."""
    with contextlib.ExitStack() as stack:

        def start(pair=None, respond=echo, **options):
            server = Server(respond)
            context = server_context(pair or authority.sign("api"), **options)
            server.socket = context.wrap_socket(server.socket, server_side=True)
            stack.enter_context(serve_in_thread(server, server.released))
            port = server.server_address[1]
            return port, {"server": f"https://127.0.0.1:{port}", "certificate-authority": str(authority.cert)}

        yield start


@pytest.fixture
def open_client(tmp_path):
    with contextlib.ExitStack() as stack:

        def open_client(cluster, user=None):
            settings = ClientSettings(kubeconfig=write_context(tmp_path / "config", cluster, user), qps=-1.0)
            return stack.enter_context(contextlib.closing(connect(settings, threading.Event())))

        yield open_client


def get_echo(client, **options):
    return json.loads(client.get_text("/version", "Version", **options))


class TestTls:
    def test_server_name_replaces_host(self, authority, start_server, open_client):
        _, cluster = start_server(authority.sign("other", kind="elsewhere"))
        with pytest.raises(KubeError, match="tls-server-name"):
            get_echo(open_client(cluster))
        assert get_echo(open_client(cluster | {"tls-server-name": "elsewhere.example"}))["path"] == "/version"

    def test_unknown_authority_is_refused_unless_insecure(self, start_server, open_client):
        _, cluster = start_server()
        with pytest.raises(KubeError, match="not trusted"):
            get_echo(open_client({"server": cluster["server"]}))
        assert get_echo(open_client({"server": cluster["server"], "insecure-skip-tls-verify": True}))

    def test_certificates_need_no_key_identifiers(self, tmp_path, start_server, open_client):
        old = Authority(tmp_path, "old", has_key_identifiers=False)
        _, cluster = start_server(old.sign("api"))
        assert get_echo(open_client({"server": cluster["server"], "certificate-authority-data": encode(old.cert)}))

    def test_client_certificate_from_file_and_data(self, authority, start_server, open_client):
        _, cluster = start_server(clients=authority.cert)
        pair = authority.sign("alice")
        user = {"client-certificate": str(pair.cert), "client-key-data": encode(pair.key)}
        assert get_echo(open_client(cluster, user))["subject"] == "alice"

    def test_server_may_lack_scheme_or_have_path(self, start_server, open_client):
        port, cluster = start_server()
        assert get_echo(open_client(cluster | {"server": f"127.0.0.1:{port}"}))["path"] == "/version"
        assert (
            get_echo(open_client(cluster | {"server": f"{cluster['server']}/k8s/c-1/"}))["path"] == "/k8s/c-1/version"
        )


class TestProxy:
    @pytest.mark.parametrize("scheme", ["http", "https", "socks5"])
    @pytest.mark.long_except("socks5")
    def test_requests_and_port_forwards_use_proxy_url(self, authority, start_server, open_client, scheme):
        port, cluster = start_server(authority.sign("other", kind="elsewhere"))
        with proxying(scheme, port, server_context(authority.sign("proxy"))) as (url, requests):
            client = open_client(cluster | {"proxy-url": url, "tls-server-name": "elsewhere.example"}, {"token": "t"})
            assert get_echo(client)["Authorization"] == ["Bearer t"]
            assert client.get_forwarded("ray", "operator", 8080, "/metrics", timeout_seconds=30.0) == b"up 1"
        assert len(requests) == 2
        assert not any(b"Bearer" in request for request in requests)

    def test_unreachable_proxy_is_named_without_password(self, open_client):
        with pytest.raises(KubeError, match=r"proxy 127\.0\.0\.1:9") as failed:
            get_echo(open_client({"proxy-url": "http://user:SECRET@127.0.0.1:9"}))
        assert "SECRET" not in str(failed.value)

    @pytest.mark.parametrize(("scheme", "sent"), [("http", b"Basic dTpwQA=="), ("socks5", b"\x01u\x02p@")])
    def test_proxy_gets_its_user_and_may_refuse_it(self, start_server, open_client, scheme, sent):
        port, cluster = start_server()
        with proxying(scheme, port, required=sent) as (url, _):
            assert get_echo(open_client(cluster | {"proxy-url": url.replace("//", "//u:p%40@")}))
            with pytest.raises(KubeError, match=r"status 407|another user"):
                get_echo(open_client(cluster | {"proxy-url": url.replace("//", "//u:xx@")}))

    @pytest.mark.parametrize(
        ("server", "exemptions", "is_proxied"),
        [
            ("api.example", "", True),
            ("api.example", "*", False),
            ("api.example", "other, EXAMPLE", False),
            ("api.example", "*.example", False),
            ("api.example", ".api.example", True),
            ("api.example", "pi.example", True),
            ("api.example", "api.example:443", False),
            ("api.example:6443", "api.example:443", True),
            ("api.example:6443", ".example:6443", False),
            ("192.0.2.7:9090", "192.0.2.7:9090", False),
            ("192.0.2.7:9091", "192.0.2.7:9090", True),
            ("192.0.2.7", "192.0.2.0/24", False),
            ("192.0.2.7", "192.0.2.8,2001:db8::/32", True),
            ("[2001:db8::1]:6443", "[2001:db8::1]:6443", False),
            ("localhost:6443", "", False),
            ("127.0.0.1:6443", "", False),
        ],
    )
    def test_environment_selects_proxy_as_in_go(self, server, exemptions, is_proxied):
        environ = {"https_proxy": "proxy.example:3128", "NO_PROXY": exemptions, "ALL_PROXY": "socks5://unused.example"}
        proxy = find_proxy(HttpUrl.parse(f"https://{server}"), environ)
        assert proxy == (Proxy.parse("http://proxy.example:3128") if is_proxied else None)


class TestUser:
    def test_impersonation_is_sent(self, start_server, open_client):
        user = {"as": "bob", "as-uid": "7", "as-groups": ["a", "b"], "as-user-extra": {"acme.example/x": ["1", "2"]}}
        seen = get_echo(open_client(start_server()[1], user))
        assert {name: values for name, values in seen.items() if name.startswith("Impersonate")} == {
            "Impersonate-User": ["bob"],
            "Impersonate-Uid": ["7"],
            "Impersonate-Group": ["a", "b"],
            "Impersonate-Extra-acme.example%2Fx": ["1", "2"],
        }

    def test_refused_impersonation_counts_as_refused_credentials(self, start_server, open_client):
        body = json.dumps({"message": 'User "alice" cannot impersonate resource "users"'}).encode()
        _, cluster = start_server(respond=lambda handler: send(handler, body, 403))
        with pytest.raises(KubeError, match=r"403: User.*without `as`") as refused:
            get_echo(open_client(cluster, {"as": "bob"}))
        assert refused.value.status == 401

    @pytest.mark.parametrize(
        ("user", "header"),
        [
            ({"username": "a", "password": "b"}, "Basic YTpi"),
            ({"token": "t\n", "tokenFile": "missing"}, "Bearer t"),
            (
                {"auth-provider": {"name": "oidc", "config": {"id-token": "h.eyJleHAiOjQwMDAwMDAwMDB9.s"}}},
                "Bearer h.eyJleHAiOjQwMDAwMDAwMDB9.s",
            ),
        ],
    )
    def test_stored_credentials_are_sent(self, start_server, open_client, user, header):
        assert get_echo(open_client(start_server()[1], user))["Authorization"] == [header]

    def test_refused_token_file_is_read_again(self, tmp_path, start_server, open_client):
        (tmp_path / "token").write_text("stale")
        client = open_client(start_server()[1], {"tokenFile": "token"})
        (tmp_path / "token").write_text("fresh\n")
        assert get_echo(client)["Authorization"] == ["Bearer fresh"]


class TestExecPlugin:
    def test_plugin_runs_once_for_all_threads(self, tmp_path, start_server, open_client):
        client = open_client(start_server()[1], make_plugin(tmp_path, {"token": "a", "expirationTimestamp": FUTURE}))
        with ThreadPoolExecutor(4) as pool:
            assert [seen["Authorization"] for seen in pool.map(get_echo, [client] * 4)] == [["Bearer a"]] * 4

    def test_plugin_runs_again_after_expiry_and_refusal(self, tmp_path, start_server, open_client):
        user = make_plugin(tmp_path, {"token": "a", "expirationTimestamp": PAST}, {"token": "stale"}, {"token": "c"})
        client = open_client(start_server()[1], user)
        assert [get_echo(client)["Authorization"] for _ in range(3)] == [["Bearer a"], ["Bearer c"], ["Bearer c"]]

    def test_login_after_a_refusal_does_not_count_towards_the_timeout(self):
        clock = FastClock()
        deadline = Deadline(clock.monotonic, 5.0, 5.0)
        with deadline.pause():
            clock.move(60.0)
        assert not deadline.passed

    def test_renewed_certificate_is_used(self, tmp_path, authority, start_server, open_client):
        statuses = [
            {"clientCertificateData": pair.cert.read_text(), "clientKeyData": pair.key.read_text()}
            for pair in map(authority.sign, ("first", "second"))
        ]
        user = make_plugin(tmp_path, statuses[0] | {"expirationTimestamp": PAST}, statuses[1])
        client = open_client(start_server(clients=authority.cert)[1], user)
        assert [get_echo(client)["subject"] for _ in range(3)] == ["first", "second", "second"]

    def test_plugin_gets_variables_and_cluster(self, tmp_path, authority, start_server, open_client):
        _, cluster = start_server()
        extension = {"name": "client.authentication.k8s.io/exec", "extension": {"audience": 7}}
        before = 'printf %s "$KUBERNETES_EXEC_INFO" >"$0.$SUFFIX"'
        variables = [{"name": "SUFFIX", "value": "info"}]
        user = make_plugin(tmp_path, {"token": "a"}, before=before, provideClusterInfo=True, env=variables)
        get_echo(open_client(cluster | {"extensions": [extension]}, user))
        assert json.loads((tmp_path / "plugin.info").read_text())["spec"]["cluster"] == {
            "server": cluster["server"],
            "certificate-authority-data": encode(authority.cert),
            "config": {"audience": 7},
        }

    @pytest.mark.parametrize(
        ("status", "keys", "reason"),
        [
            ({}, {"command": "./absent", "installHint": "brew install\nabsent"}, "not found.*brew install absent"),
            ({}, {"command": "./config"}, "cannot be started"),
            ({}, {"interactiveMode": "Always"}, "not a terminal"),
            ({"clientKeyData": "k"}, {}, "only one of"),
            ({"clientKeyData": "k", "clientCertificateData": "c"}, {}, "client certificate"),
        ],
    )
    def test_plugin_failure_is_raised_with_its_reason(self, tmp_path, open_client, status, keys, reason):
        with pytest.raises(KubeError, match=reason):
            get_echo(open_client({}, make_plugin(tmp_path, status, **keys)))

    def test_plugin_prompt_is_shown_and_closing_the_client_ends_the_plugin(self, tmp_path, open_client, capfd):
        client = open_client({}, make_plugin(tmp_path, before="printf 'Enter code: ' >&2; exec sleep 600"))
        with ThreadPoolExecutor(1) as pool:
            request = pool.submit(get_echo, client)
            try:
                until(lambda: "Enter code" in capfd.readouterr().err)
            finally:
                client.close()
            with pytest.raises(KubeError, match="being stopped"):
                request.result()

    @pytest.mark.parametrize(("mode", "token"), [("IfAvailable", "typed-true"), ("Never", "-false")])
    @pytest.mark.process_coverage
    @pytest.mark.long
    def test_plugin_reads_terminal_if_allowed(self, tmp_path, start_server, mode, token):
        script = (
            "#!/bin/sh\ntest -t 2 || exit 1\nread -r code\n"
            "case $KUBERNETES_EXEC_INFO in *true*) mode=true;; *) mode=false;; esac\n"
            """printf '{"status": {"token": "%s-%s"}}' "$code" "$mode"\n"""
        )
        write_plugin(tmp_path / "plugin", script)
        user = {"exec": {"apiVersion": V1, "command": "./plugin", "interactiveMode": mode}}
        config = write_context(tmp_path / "config", start_server()[1], user)
        program = (
            "import threading; from advisor.sources.kubernetes.api.client import ClientSettings, connect;"
            "print(connect(ClientSettings(), threading.Event()).get_text('/version', 'Version').decode())"
        )
        keyboard, terminal = pty.openpty()
        with open(keyboard, "wb", buffering=0) as keys, open(terminal, "rb") as streams:
            keys.write(b"typed\n")
            environ = os.environ | {"KUBECONFIG": str(config)}
            output = subprocess.check_output(
                [sys.executable, "-c", program], stdin=streams, stderr=streams, env=environ
            )
        assert json.loads(output)["Authorization"] == [f"Bearer {token}"]
