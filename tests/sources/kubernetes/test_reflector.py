"""List and watch of one kind, against a faulty server on loopback."""

import contextlib
import json
import threading
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from hypothesis import given
from hypothesis import strategies as st

from advisor.simulator.queueing.object_store import EventType, WatchEvent
from advisor.sources.kubernetes.api.client import KubeClient
from advisor.sources.kubernetes.api.reader import LONGEST_LINE_BYTES, KubeError, split_lines
from advisor.sources.kubernetes.informer import Reflector
from advisor.sources.kubernetes.kinds import KINDS, ObservedObject, Selection
from fakes.kubernetes.api_server import ApiServer, ReceivedRequest, connected, raw, served
from fakes.waiting import HANG_SECONDS, until

CLUSTERS = Selection(KINDS["RayCluster"])


class RecordingSink:
    """A sink that stores what is reported, as a cache would."""

    def __init__(self) -> None:
        self.objects: dict[str, int] = {}
        self.lists = 0
        self.events: list[WatchEvent[ObservedObject]] = []
        self.failures: list[str] = []

    def listed(self, time: float, objects: list[ObservedObject]) -> None:
        self.lists += 1
        self.objects = {obj.key: obj.resource_version for obj in objects}

    def event(self, time: float, event: WatchEvent[ObservedObject]) -> None:
        self.events.append(event)
        if event.new is not None:
            self.objects[event.new.key] = event.new.resource_version
        elif event.old is not None:
            self.objects.pop(event.old.key, None)

    def failed(self, text: str) -> None:
        self.failures.append(text)


class ReflectorThread:
    """Runs a reflector in a thread; records and shortens its waits."""

    def __init__(self, client: KubeClient, cancellation: threading.Event, selection: Selection = CLUSTERS) -> None:
        self.copy = RecordingSink()
        self.waits: list[float] = []
        self._cancellation = cancellation
        self.reflector = Reflector(client, selection, self.copy, self._wait, random=lambda: 0.0)
        self.thread = threading.Thread(target=self.reflector.run)
        self.thread.start()

    def _wait(self, seconds: float) -> bool:
        if seconds:
            self.waits.append(seconds)
        return self._cancellation.wait(min(seconds, 0.005))


@contextlib.contextmanager
def running(api: ApiServer, folder: Path, selection: Selection = CLUSTERS) -> Iterator[ReflectorThread]:
    """Serve the API and run a reflector against it."""
    with served(api) as address, connected(address, folder) as (client, cancellation):
        started = ReflectorThread(client, cancellation, selection)
        try:
            yield started
        finally:
            cancellation.set()
            client.close()
            started.thread.join(HANG_SECONDS)
            assert not started.thread.is_alive()


@pytest.fixture
def api() -> ApiServer:
    """A server with two clusters."""
    api = ApiServer()
    api.put(raw("RayCluster", "a"))
    api.put(raw("RayCluster", "b"))
    return api


def list_watch_requests(api: ApiServer) -> list[ReceivedRequest]:
    return [request for request in api.requests if request.query.get("watch")]


def test_watch_continues_from_the_version_of_the_paged_list(api: ApiServer, tmp_path: Path) -> None:
    api.page_objects = 1
    with running(api, tmp_path) as run:
        until(lambda: len(list_watch_requests(api)) == 1)
        assert run.copy.lists == 1
        assert run.copy.objects == api.versions("RayCluster")
        assert list_watch_requests(api)[0].query["resourceVersion"] == "102"
        assert list_watch_requests(api)[0].query["allowWatchBookmarks"] == "true"
        assert 300 <= int(list_watch_requests(api)[0].query["timeoutSeconds"]) <= 600
        api.put(raw("RayCluster", "c"))
        api.put(raw("RayCluster", "a"))
        api.delete("RayCluster", "team-a/b")
        until(lambda: len(run.copy.events) == 3)
        assert [event.type for event in run.copy.events] == [EventType.ADDED, EventType.MODIFIED, EventType.DELETED]
        assert run.copy.objects == api.versions("RayCluster")
        assert (run.copy.lists, run.copy.failures) == (1, [])


def test_only_the_selected_namespace_is_listed(api: ApiServer, tmp_path: Path) -> None:
    api.put(raw("RayCluster", "a", namespace="team-b"))
    with running(api, tmp_path, Selection(KINDS["RayCluster"], "team-b")) as run:
        until(lambda: run.copy.lists == 1)
        assert list(run.copy.objects) == ["team-b/a"]


def test_a_watch_that_ends_is_resumed_from_its_last_version(api: ApiServer, tmp_path: Path) -> None:
    with running(api, tmp_path) as run:
        until(lambda: len(list_watch_requests(api)) == 1)
        version = api.put(raw("RayCluster", "c"))
        until(lambda: len(run.copy.events) == 1)
        api.cut()
        until(lambda: len(list_watch_requests(api)) == 2)
        assert list_watch_requests(api)[1].query["resourceVersion"] == str(version)
        api.put(raw("RayCluster", "d"))
        until(lambda: len(run.copy.events) == 2)
        assert run.waits == []
        assert run.copy.lists == 1


def test_a_bookmark_advances_the_version(api: ApiServer, tmp_path: Path) -> None:
    with running(api, tmp_path) as run:
        until(lambda: len(list_watch_requests(api)) == 1)
        api.put(raw("Pod", "of-another-kind"))
        until(lambda: bool(run.reflector.version))
        api.bookmark()
        until(lambda: run.reflector.version == "104")
        api.cut(abruptly=True)
        until(lambda: len(list_watch_requests(api)) == 2)
        assert list_watch_requests(api)[1].query["resourceVersion"] == "104"
        assert run.copy.lists == 1


@pytest.mark.parametrize("as_event", [False, True])
def test_expired_version_triggers_a_relist(api: ApiServer, tmp_path: Path, *, as_event: bool) -> None:
    api.gone_as_event = as_event
    with running(api, tmp_path) as run:
        until(lambda: len(list_watch_requests(api)) == 1)
        is_away = threading.Event()
        is_away.set()
        api.refuse = lambda request: 503 if is_away.is_set() and request.query.get("watch") else None
        api.cut(abruptly=True)
        until(lambda: any("503" in text for text in run.copy.failures))
        api.put(raw("RayCluster", "c"))
        api.delete("RayCluster", "team-a/a")
        api.compact()
        is_away.clear()
        until(lambda: run.copy.lists == 2)
        until(lambda: run.copy.objects == api.versions("RayCluster"))
        assert run.waits
    assert not any("too old" in text for text in run.copy.failures)


def test_idle_watch_is_resumed_without_failure(api, tmp_path, monkeypatch):
    monkeypatch.setattr("advisor.sources.kubernetes.api.client._SILENCE_SECONDS", 1.0)
    with running(api, tmp_path) as run:
        until(lambda: len(list_watch_requests(api)) >= 2)
        api.put(raw("RayCluster", "c"))
        until(lambda: len(run.copy.events) == 1)
        assert (run.copy.lists, run.copy.failures) == (1, [])


def test_expired_page_triggers_a_relist(api: ApiServer, tmp_path: Path) -> None:
    api.page_objects = 1
    first = iter([None, 410])
    api.refuse = lambda _: next(first, None)
    with running(api, tmp_path) as run:
        until(lambda: run.copy.lists == 1)
        assert run.copy.objects == api.versions("RayCluster")
        assert len(run.copy.failures) == 1


def test_failures_back_off_and_success_resets(api: ApiServer, tmp_path: Path) -> None:
    refuse = threading.Event()
    refuse.set()
    api.refuse = lambda request: 500 if refuse.is_set() else None
    with running(api, tmp_path) as run:
        until(lambda: len(run.waits) >= 8)
        assert run.waits[:8] == [0.8, 1.6, 3.2, 6.4, 12.8, 25.6, 30.0, 30.0]
        assert "500" in run.copy.failures[-1]
        api.refusal_headers = {"Retry-After": "120"}
        until(lambda: run.waits[-1] == 120.0)
        refuse.clear()
        until(lambda: len(list_watch_requests(api)) == 1)
        api.bookmark()
        until(lambda: run.reflector.version == "103")
        del run.waits[:]
        api.refusal_headers = {}
        refuse.set()
        api.cut()
        until(lambda: bool(run.waits))
        assert run.waits[0] == 0.8


def test_a_watch_that_ends_at_once_is_not_resumed_in_a_loop(api: ApiServer, tmp_path: Path) -> None:
    with running(api, tmp_path) as run:
        until(lambda: len(list_watch_requests(api)) >= 1)
        until(lambda: api.cut() or len(run.waits) >= 3)
        assert run.waits[:3] == [0.8, 1.6, 3.2]
        assert any("ended immediately" in text for text in run.copy.failures)


@pytest.mark.parametrize("status", [400, 404, 504])
def test_unusable_version_triggers_a_relist(api: ApiServer, tmp_path: Path, status: int) -> None:
    """For example after etcd was restored from a backup."""
    first = iter([status])
    api.refuse = lambda request: next(first, None) if request.query.get("watch") else None
    with running(api, tmp_path) as run:
        until(lambda: run.copy.lists == 2)


def test_watch_resumes_after_a_server_outage(api: ApiServer, tmp_path: Path) -> None:
    with contextlib.ExitStack() as first, contextlib.ExitStack() as client_stack:
        address = first.enter_context(served(api))
        client, cancellation = client_stack.enter_context(connected(address, tmp_path))
        run = ReflectorThread(client, cancellation)
        until(lambda: len(list_watch_requests(api)) == 1)
        first.close()
        until(lambda: len(run.copy.failures) >= 5)
        assert "no response" in run.copy.failures[-1]
        api.put(raw("RayCluster", "c"))
        with served(api, int(address.rpartition(":")[2])):
            until(lambda: run.copy.objects == api.versions("RayCluster"))
            assert run.copy.lists == 1
            assert [event.type for event in run.copy.events] == [EventType.ADDED]
            cancellation.set()
            client.close()
            run.thread.join(HANG_SECONDS)
    assert not run.thread.is_alive()


def test_a_list_without_a_version_is_tried_again(tmp_path: Path) -> None:
    api, copy = ApiServer(), RecordingSink()
    api.page = lambda *_: {"metadata": {}, "items": []}
    waits: list[float] = []

    def wait(seconds: float) -> bool:
        waits.append(seconds)
        return len(waits) > 4

    with served(api) as address, connected(address, tmp_path) as (client, _):
        Reflector(client, CLUSTERS, copy, wait, random=lambda: 0.0).run()
    assert copy.lists == 0
    assert "has no version" in copy.failures[0]


@given(st.lists(st.binary(max_size=12), max_size=12), st.lists(st.integers(1, 9), max_size=30))
def test_split_lines_is_independent_of_chunking(texts: list[bytes], sizes: list[int]) -> None:
    texts = [text.replace(b"\n", b".") for text in texts]
    whole = b"\n".join((*texts, b"cut"))
    chunks: list[bytes] = []
    for size in sizes:
        chunks.append(whole[:size])
        whole = whole[size:]
    chunks.append(whole)
    assert [line for lines in split_lines(chunks) for line in lines] == texts


def test_overlong_line_is_an_error() -> None:
    chunk = b"x" * (LONGEST_LINE_BYTES // 4)
    with pytest.raises(KubeError, match="longer than"):
        list(split_lines([chunk] * 5))


OPERATIONS = st.lists(
    st.one_of(
        st.tuples(st.just("put"), st.sampled_from("abcde")),
        st.tuples(st.just("delete"), st.sampled_from("abcde")),
        st.tuples(st.just("cut"), st.booleans()),
        st.tuples(st.just("compact"), st.booleans()),
        st.tuples(st.just("refuse"), st.sampled_from([403, 410, 429, 500, 504])),
        st.tuples(st.just("pages"), st.integers(1, 3)),
        st.tuples(st.just("bookmark"), st.none()),
        st.tuples(st.just("pause"), st.none()),
    ),
    min_size=1,
    max_size=25,
)


def apply_operation(api: ApiServer, run: ReflectorThread, operation: tuple[str, object]) -> None:
    match operation:
        case "put", str(name):
            api.put(raw("RayCluster", name))
        case "delete", str(name):
            api.delete("RayCluster", f"team-a/{name}")
        case "cut", bool(abruptly):
            api.cut(abruptly=abruptly)
        case "compact", bool(as_event):
            api.gone_as_event = as_event
            api.compact()
        case "refuse", int(status):
            left = iter([status, status])
            api.refuse = lambda _: next(left, None)
        case "pages", int(count):
            api.page_objects = count
        case "bookmark", _:
            api.bookmark()
        case _:
            run.thread.join(0.01)


@given(OPERATIONS)
@pytest.mark.long
def test_cache_equals_the_server_after_any_history(operations: list[tuple[str, object]]) -> None:
    api = ApiServer()
    with TemporaryDirectory() as folder, running(api, Path(folder)) as run:
        for operation in operations:
            apply_operation(api, run, operation)
        api.refuse = lambda _: None
        until(lambda: run.copy.objects == api.versions("RayCluster") and run.copy.lists > 0)
        api.put(raw("RayCluster", "last"))
        until(lambda: run.copy.objects == api.versions("RayCluster"))
    assert api.verbs == {"GET"}
    assert json.dumps(run.copy.objects, sort_keys=True) == json.dumps(api.versions("RayCluster"), sort_keys=True)
