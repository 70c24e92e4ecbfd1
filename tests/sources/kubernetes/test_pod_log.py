"""Following the operator's log through the API server, without duplicates or gaps."""

import contextlib
import threading
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from advisor.sources.kubernetes.api import client as client_module
from advisor.sources.kubernetes.api.client import KubeClient
from advisor.sources.kubernetes.api.reader import KubeError
from advisor.sources.kubernetes.pod_log import PodLog, get_pod, make_pod_finder
from fakes.kubernetes.api_server import ApiServer, connected, raw, served
from fakes.waiting import HANG_SECONDS, until

BY_CHART = {"app.kubernetes.io/name": "kuberay-operator"}
BY_MANIFESTS = {"app.kubernetes.io/name": "kuberay", "app.kubernetes.io/component": "kuberay-operator"}


def make_operator_pod(
    name: str, uid: str = "1", labels: dict[str, str] | None = None, **status: object
) -> dict[str, object]:
    pod = raw("Pod", name, namespace="kuberay", uid=uid, labels=BY_CHART if labels is None else labels)
    return pod | {"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]} | status}


def stamp(second: int, nanosecond: int = 0) -> str:
    """Format a timestamp as the kubelet does."""
    return f"2026-08-21T09:14:{second:02}.{nanosecond:09}Z"


class LogFollowerThread:
    """Follows a Pod's log in a thread; records and shortens its waits."""

    def __init__(self, client: KubeClient, cancellation: threading.Event, since_seconds: int | None = None) -> None:
        self.text = b""
        self.now = 0.0
        find = make_pod_finder(client, "kuberay")
        self._cancellation = cancellation
        self.log = PodLog(
            client, find, self._wait, since_seconds=since_seconds, monotonic=lambda: self.now, random=lambda: 0.0
        )
        self.waits: list[float] = []
        self.thread = threading.Thread(target=self._run)
        self.thread.start()

    @property
    def lines(self) -> list[str]:
        return self.text.decode().splitlines()

    def _wait(self, seconds: float) -> bool:
        self.waits.append(seconds)
        return self._cancellation.wait(0.005)

    def _run(self) -> None:
        for chunk in self.log.chunks():
            assert chunk.endswith(b"\n")
            self.text += chunk


@contextlib.contextmanager
def following(api: ApiServer, folder: Path, since_seconds: int | None = None) -> Iterator[LogFollowerThread]:
    """Serve the API and follow its operator's log."""
    with served(api) as address, connected(address, folder) as (client, cancellation):
        started = LogFollowerThread(client, cancellation, since_seconds)
        try:
            yield started
        finally:
            cancellation.set()
            client.close()
            started.thread.join(HANG_SECONDS)
            assert not started.thread.is_alive()


@pytest.fixture
def api() -> ApiServer:
    """A server with one operator."""
    api = ApiServer()
    api.put(make_operator_pod("operator"))
    return api


def list_log_starts(api: ApiServer) -> list[tuple[str, str]]:
    """Return ``sinceTime`` and ``sinceSeconds`` of each log request."""
    logs = [request.query for request in api.requests if request.path.endswith("/log")]
    return [(query.get("sinceTime", ""), query.get("sinceSeconds", "")) for query in logs]


def test_lines_arrive_without_their_timestamps(api: ApiServer, tmp_path: Path) -> None:
    api.say("kuberay/operator", stamp(1), '{"msg": "one"}')
    with following(api, tmp_path) as run:
        until(lambda: run.lines == ['{"msg": "one"}'])
        api.say("kuberay/operator", stamp(2), "two words")
        api.say("kuberay/operator", "no", "time")
        until(lambda: run.lines == ['{"msg": "one"}', "two words", "no time"])
        assert run.log.pod == "kuberay/operator"
        assert (run.log.connections, run.log.errors, run.log.problem) == (1, 0, "")
    query = next(request.query for request in api.requests if request.path.endswith("/log"))
    assert query["follow"] == query["timestamps"] == "true"


def test_after_a_lost_connection_only_new_lines_come(api: ApiServer, tmp_path: Path) -> None:
    """The API takes whole seconds only, so lines of equal time are counted."""
    for number, (second, nanosecond) in enumerate([(1, 0), (2, 5), (2, 7), (2, 7)]):
        api.say("kuberay/operator", stamp(second, nanosecond), f"{number}")
    with following(api, tmp_path) as run:
        until(lambda: run.lines == ["0", "1", "2", "3"])
        api.cut(abruptly=True)
        until(lambda: run.log.connections == 2)
        api.say("kuberay/operator", stamp(2, 7), "4")
        api.say("kuberay/operator", stamp(2, 8), "5")
        until(lambda: len(run.lines) == 6)
        assert run.lines == ["0", "1", "2", "3", "4", "5"]
        assert run.log.repeated == 3
    assert list_log_starts(api)[1] == ("2026-08-21T09:14:02Z", "")


def test_times_of_another_zone_and_width_are_compared_as_times(api: ApiServer, tmp_path: Path) -> None:
    api.say("kuberay/operator", "2026-08-21T11:14:02.25+02:00", "0")
    with following(api, tmp_path) as run:
        until(lambda: run.lines == ["0"])
        api.replace_log(
            "kuberay/operator",
            ("2026-08-21T09:14:02.100Z", "before"),
            ("2026-08-21T09:14:02.250Z", "0"),
            ("2026-08-21T09:14:02.251Z", "1"),
            ("2026-99-99T09:14:02.251Z", "2"),
        )
        until(lambda: run.lines == ["0", "1", "2"])
    assert list_log_starts(api)[1] == ("2026-08-21T09:14:02Z", "")


def test_a_new_pod_is_followed_from_its_first_line(api: ApiServer, tmp_path: Path) -> None:
    api.say("kuberay/operator", stamp(9), "old")
    with following(api, tmp_path) as run:
        until(lambda: run.lines == ["old"])
        api.delete("Pod", "kuberay/operator")
        api.cut()
        until(lambda: "no running Pod" in run.log.problem)
        assert run.log.pod == ""
        api.say("kuberay/other", stamp(3), "new")
        api.put(make_operator_pod("other", uid="2"))
        until(lambda: run.lines == ["old", "new"])
        assert run.log.pod == "kuberay/other"
    assert list_log_starts(api)[-1] == ("", "")


def test_recreated_pod_is_read_from_its_first_line(api: ApiServer, tmp_path: Path) -> None:
    api.say("kuberay/operator", stamp(9), "old")
    with following(api, tmp_path) as run:
        until(lambda: run.lines == ["old"])
        api.put(make_operator_pod("operator", uid="2"))
        api.replace_log("kuberay/operator", (stamp(1), "new"))
        until(lambda: run.lines == ["old", "new"])


def test_restarted_container_is_followed_with_backoff(api: ApiServer, tmp_path: Path) -> None:
    api.say("kuberay/operator", stamp(1), "before")
    with following(api, tmp_path) as run:
        until(lambda: run.lines == ["before"])
        is_down = threading.Event()
        is_down.set()
        api.refuse = lambda request: 400 if is_down.is_set() and request.path.endswith("/log") else None
        api.cut()
        until(lambda: run.log.errors >= 3)
        assert run.waits[:3] == [0.8, 1.6, 3.2]
        assert "400" in run.log.problem
        api.replace_log("kuberay/operator", (stamp(4), "after"))
        is_down.clear()
        until(lambda: run.lines == ["before", "after"])
        assert run.log.problem == ""


def test_since_seconds_limits_the_past(api: ApiServer, tmp_path: Path) -> None:
    with following(api, tmp_path, since_seconds=0) as run:
        until(lambda: run.log.connections == 1)
        run.now = 100.5
        api.cut()
        until(lambda: run.log.connections == 2)
        api.say("kuberay/operator", stamp(1), "x")
        until(lambda: run.lines == ["x"])
    assert list_log_starts(api)[:2] == [("", "1"), ("", "101")]


def test_long_lived_connection_resets_the_backoff(api: ApiServer, tmp_path: Path) -> None:
    with following(api, tmp_path) as run:
        for round_trip in range(1, 4):
            until(lambda wanted=round_trip: run.log.connections >= wanted)
            run.now += 60.0
            api.cut()
        until(lambda: len(run.waits) >= 3)
        assert run.waits[:3] == [0.8, 0.8, 0.8]


@pytest.mark.parametrize("begins_late", [False, True])
def test_a_silent_log_is_no_error(
    api: ApiServer, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, *, begins_late: bool
) -> None:
    monkeypatch.setattr(client_module, "_SILENCE_SECONDS", 0.1)
    api.log_begins_late = begins_late
    with following(api, tmp_path) as run:
        until(lambda: len(list_log_starts(api)) >= 3)
        api.say("kuberay/operator", stamp(1), "a")
        until(lambda: run.lines == ["a"])
        count = len(list_log_starts(api))
        until(lambda: len(list_log_starts(api)) >= count + 2)
        api.say("kuberay/operator", stamp(2), "b")
        until(lambda: run.lines == ["a", "b"])
        assert (run.log.errors, run.log.problem) == (0, "")


def test_unanswered_pod_list_is_an_error(api: ApiServer, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(client_module, "_READ_SECONDS", 0.1)
    silent = threading.Event()
    api.refuse = lambda _: silent.wait(1.0) and None
    with following(api, tmp_path) as run:
        until(lambda: run.log.errors >= 1)
        silent.set()


@pytest.mark.parametrize("labels", [BY_CHART, BY_MANIFESTS])
def test_the_operator_is_found_by_the_labels_of_chart_and_manifests(tmp_path: Path, labels: dict[str, str]) -> None:
    api = ApiServer()
    api.put(make_operator_pod("pending", labels=labels, phase="Pending"))
    api.put(make_operator_pod("leader", labels=labels))
    leaving = make_operator_pod("leaving", labels=labels)
    api.put(raw("Pod", "stranger", namespace="kuberay"))
    api.put(leaving | {"metadata": leaving["metadata"] | {"deletionTimestamp": "2026-01-01T00:00:00Z"}})
    with served(api) as address, connected(address, tmp_path) as (client, _):
        found = make_pod_finder(client, "kuberay")()
        assert found is not None
        assert (found.pod.key, found.container) == ("kuberay/leader", "")
        assert make_pod_finder(client, "elsewhere")() is None


def test_of_several_pods_the_newest_ready_one_is_followed(tmp_path: Path) -> None:
    """The leader is unknown."""
    api = ApiServer()
    for number, name in enumerate(("a", "b", "c")):
        pod = make_operator_pod(name, conditions=[{"type": "Ready", "status": str(name != "c")}])
        pod["metadata"]["creationTimestamp"] = f"2026-01-0{number + 1}T00:00:00Z"
        api.put(pod)

    with served(api) as address, connected(address, tmp_path) as (client, _):
        chosen = make_pod_finder(client, "kuberay")()
        assert chosen is not None
        assert chosen.pod.name == "b"


def test_a_pod_is_found_by_name(api: ApiServer, tmp_path: Path) -> None:
    with served(api) as address, connected(address, tmp_path) as (client, _):
        found = get_pod(client, "kuberay", "operator")
        assert found is not None
        assert (found.pod.phase, found.container) == ("Running", "")
        assert get_pod(client, "kuberay", "nobody") is None
        api.refuse = lambda _: 403
        with pytest.raises(KubeError, match="403"):
            get_pod(client, "kuberay", "operator")


@pytest.mark.parametrize(
    ("names", "annotations", "container"),
    [
        (["manager"], {}, ""),
        (["istio-proxy", "kuberay-operator"], {}, "kuberay-operator"),
        (["istio-proxy", "manager"], {}, "istio-proxy"),
        (["a", "kuberay-operator"], {"kubectl.kubernetes.io/default-container": "a"}, "a"),
        (["a", "kuberay-operator"], {"kubectl.kubernetes.io/default-container": "gone"}, "kuberay-operator"),
    ],
)
def test_operator_container_is_chosen_among_several(
    tmp_path: Path, names: list[str], annotations: dict[str, str], container: str
) -> None:
    api = ApiServer()
    pod = make_operator_pod("operator")
    pod["metadata"] |= {"annotations": annotations}
    api.put(pod | {"spec": {"containers": [{"name": name} for name in names]}})
    with served(api) as address, connected(address, tmp_path) as (client, _):
        for found in (make_pod_finder(client, "kuberay")(), get_pod(client, "kuberay", "operator")):
            assert found is not None
            assert found.container == container


@settings(max_examples=25)
@given(st.lists(st.tuples(st.integers(0, 2), st.integers(0, 2), st.sampled_from(["", "cut", "lose"])), max_size=25))
@pytest.mark.long
def test_each_line_arrives_once_across_any_reconnects(steps: list[tuple[int, int, str]]) -> None:
    api = ApiServer()
    api.put(make_operator_pod("operator"))
    at, expected = 0, []
    with TemporaryDirectory() as folder, following(api, Path(folder)) as run:
        for number, (seconds, nanoseconds, how) in enumerate(steps):
            at += seconds * 1_000_000_000 + nanoseconds
            api.say("kuberay/operator", stamp(at // 1_000_000_000, at % 1_000_000_000), f"line {number}")
            expected.append(f"line {number}")
            if how:
                api.cut(abruptly=how == "lose")
        until(lambda: len(run.lines) >= len(expected))
        assert run.lines == expected
