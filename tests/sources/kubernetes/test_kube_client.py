"""The client of the API server, against a server on loopback."""

import threading
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from advisor.errors import InputFormatError, InputNotFoundError
from advisor.sources.kubernetes.api import reader
from advisor.sources.kubernetes.api.client import ClientSettings, KubeClient, connect
from advisor.sources.kubernetes.api.reader import KubeError
from advisor.sources.kubernetes.kinds import KINDS, PODS, Selection
from fakes.http.servers import serving
from fakes.kubernetes.api_server import TOKEN, ApiServer, connected, raw, served, write_kubeconfig
from fakes.waiting import HANG_SECONDS, until

CLUSTERS = Selection(KINDS["RayCluster"])


@pytest.fixture
def api() -> ApiServer:
    return ApiServer()


@pytest.fixture
def address(api: ApiServer) -> Iterator[str]:
    with served(api) as address:
        yield address


@pytest.fixture
def client(address: str, tmp_path: Path) -> Iterator[KubeClient]:
    """A client without a rate limit."""
    with connected(address, tmp_path) as (client, _):
        yield client


def test_list_sends_limit_token_and_label_selector(api: ApiServer, client: KubeClient) -> None:
    api.put(raw("Pod", "a"))
    api.put(raw("Pod", "b", labels={}))
    api.put(raw("Pod", "c"))
    api.page_objects = 1
    first = client.list_page(Selection(PODS))
    assert b'"name": "a"' in first
    assert api.requests[0].path == "/api/v1/pods"
    assert api.requests[0].query == {"limit": "500", "labelSelector": "ray.io/cluster"}
    assert b'"name": "c"' in client.list_page(Selection(PODS, "team-a"), "1")
    assert api.requests[1].path == "/api/v1/namespaces/team-a/pods"
    assert api.requests[1].query["continue"] == "1"


@pytest.mark.parametrize(("kind", "is_partial"), [("Service", True), ("Job", False), ("Pod", False)])
def test_only_kinds_whose_status_is_not_needed_are_read_as_metadata(
    api: ApiServer, client: KubeClient, kind: str, *, is_partial: bool
) -> None:
    api.put(raw(kind, "a"))
    selection = Selection(KINDS[kind])
    assert (b"SPEC" in client.list_page(selection)) is not is_partial
    assert (b"SPEC" in client.get(Selection(KINDS[kind], "team-a"), "a", bytes)) is not is_partial
    stream = client.watch(selection, "1", 1)
    assert (b"SPEC" in next(iter(stream))) is not is_partial
    stream.close()


def test_every_request_is_a_get_and_is_counted(api: ApiServer, client: KubeClient) -> None:
    api.put(raw("RayCluster", "a"))
    client.list_page(CLUSTERS)
    client.get(Selection(KINDS["RayCluster"], "team-a"), "a", bytes)
    with pytest.raises(KubeError, match="404") as missing:
        client.get(Selection(KINDS["RayCluster"], "team-a"), "b", bytes)
    assert missing.value.status == 404
    client.watch(CLUSTERS, "1", 1).close()
    client.pod_log("team-a", "p").close()
    counts = client.counts()
    assert counts.requests == {
        ("RayCluster", "list"): 1,
        ("RayCluster", "get"): 2,
        ("RayCluster", "watch"): 1,
        ("Pod/log", "get"): 1,
    }
    assert counts.seconds.keys() == counts.requests.keys()
    assert all(seconds > 0.0 for seconds in counts.seconds.values())
    assert api.verbs == {"GET"}


def test_limiter_is_per_kind_and_skips_watches(address: str, tmp_path: Path) -> None:
    pauses = []
    with connected(address, tmp_path, qps=0.001, burst=2) as (client, cancellation):
        cancellation.wait = pauses.append
        for _ in range(3):
            client.list_page(CLUSTERS)
        for _ in range(5):
            client.watch(CLUSTERS, "1", 1).close()
        client.list_page(Selection(PODS))
        waits = client.counts().limiter_seconds
    assert pauses == [waits["RayCluster", "list"]]
    assert 1000.0 - HANG_SECONDS < pauses[0] <= 1000.1
    assert waits["Pod", "list"] == 0
    assert ("RayCluster", "watch") not in waits


def test_the_default_limits_are_those_of_client_go() -> None:
    assert (ClientSettings().qps, ClientSettings().burst) == (5.0, 10)


def test_cancellation_ends_the_limiter_wait(address: str, tmp_path: Path) -> None:
    with connected(address, tmp_path, qps=0.001, burst=1) as (client, cancellation):
        client.list_page(CLUSTERS)
        threading.Timer(0.1, cancellation.set).start()
        with pytest.raises(KubeError, match="not sent"):
            client.list_page(CLUSTERS)


@pytest.mark.parametrize("status", [401, 403, 429, 500])
def test_refusal_carries_status_message_and_retry_after(api: ApiServer, client: KubeClient, status: int) -> None:
    api.refuse = lambda _: status
    api.refusal_headers = {"Retry-After": "700"}
    with pytest.raises(KubeError) as refused:
        client.list_page(CLUSTERS)
    assert refused.value.status == status
    assert refused.value.retry_after_seconds == 700.0
    assert str(refused.value).startswith(f"GET /apis/ray.io/v1/rayclusters: {status}: refused by the test")


def test_non_status_error_body_is_shortened(tmp_path: Path) -> None:
    with serving(lambda handler: handler.send_error(502, "bad gateway")) as server:
        address = server.url.removesuffix("/metrics")
        with connected(address, tmp_path) as (client, _), pytest.raises(KubeError, match="502: <!DOCTYPE") as refused:
            client.list_page(CLUSTERS)
    assert len(str(refused.value)) < 300


def test_oversized_response_is_an_error(client: KubeClient, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(reader, "MAX_RESPONSE_BYTES", 10)
    with pytest.raises(KubeError, match="larger than"):
        client.list_page(CLUSTERS)


def test_a_wrong_token_is_refused(address: str, tmp_path: Path) -> None:
    with connected(address, tmp_path, token="wrong") as (client, _), pytest.raises(KubeError, match="credentials"):
        client.list_page(CLUSTERS)


def test_refused_connection_has_status_zero(tmp_path: Path) -> None:
    with (
        connected("http://127.0.0.1:9", tmp_path) as (client, _),
        pytest.raises(KubeError, match="no response") as none,
    ):
        client.list_page(CLUSTERS)
    assert none.value.status == 0


def test_cut_stream_is_an_error_and_clean_end_is_not(api: ApiServer, client: KubeClient) -> None:
    api.put(raw("RayCluster", "a"))
    stream = iter(client.watch(CLUSTERS, "1", 60))
    assert b"ADDED" in next(stream)
    api.cut()
    assert list(stream) == []
    stream = iter(client.watch(CLUSTERS, "1", 60))
    next(stream)
    api.cut(abruptly=True)
    with pytest.raises(KubeError, match="cut off"):
        list(stream)


def test_close_wakes_readers_and_fails_later_requests(client: KubeClient) -> None:
    ended = threading.Event()

    def read() -> None:
        for _ in client.watch(CLUSTERS, "1", 600):
            pass
        ended.set()

    thread = threading.Thread(target=read)
    thread.start()
    until(lambda: bool(client.counts().requests))
    time.sleep(0.05)
    client.close()
    assert ended.wait(120.0)  # before the client would give up a silent watch
    thread.join()
    with pytest.raises(KubeError, match="not sent"):
        client.list_page(CLUSTERS)
    client.close()


def test_a_kubeconfig_that_is_missing_or_broken_is_named(tmp_path: Path) -> None:
    missing = tmp_path / "missing"
    with pytest.raises(InputNotFoundError, match="missing"):
        connect(ClientSettings(kubeconfig=missing), threading.Event())
    broken = tmp_path / "broken"
    for text in ("a: [", "[]", "clusters: 3"):
        broken.write_text(text, encoding="utf-8")
        with pytest.raises(InputFormatError, match="broken: cannot be used"):
            connect(ClientSettings(kubeconfig=broken), threading.Event())
    broken.write_text("{}", encoding="utf-8")
    with pytest.raises(InputNotFoundError, match="broken: No current context"):
        connect(ClientSettings(kubeconfig=broken), threading.Event())
    whole = write_kubeconfig(tmp_path / "whole", "http://127.0.0.1:9")
    with pytest.raises(InputNotFoundError, match="'other' not found"):
        connect(ClientSettings(kubeconfig=whole, context="other"), threading.Event())


def test_unusable_credentials_are_an_error(tmp_path: Path) -> None:
    path = write_kubeconfig(tmp_path / "kubeconfig", "https://127.0.0.1:9")
    path.write_text(path.read_text().replace(f'"token": "{TOKEN}"', '"client-certificate": "/no", "client-key": "/no"'))
    with pytest.raises(InputFormatError, match="credentials cannot be used"):
        connect(ClientSettings(kubeconfig=path), threading.Event())


def test_outside_a_pod_the_kubeconfig_of_the_environment_is_used(
    api: ApiServer, address: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("KUBECONFIG", str(write_kubeconfig(tmp_path / "kubeconfig", address)))
    client = connect(ClientSettings(qps=-1.0), threading.Event())
    client.list_page(CLUSTERS)
    client.close()
    assert len(api.requests) == 1
