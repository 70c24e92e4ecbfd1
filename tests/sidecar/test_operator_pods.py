"""The watcher scrapes the operator's Pods, follows the leader, and reads their settings."""

import json
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from prometheus_client import CollectorRegistry

from advisor.analysis.inputs.loading import load_source
from advisor.model.inputs.source_data import Setup
from advisor.model.signal import Window
from advisor.sidecar.embedded.operator_pods import OperatorPods
from advisor.sidecar.export.collected_data import CollectedData
from advisor.sidecar.export.server import HeldData, ServedData, Server
from advisor.sidecar.scraper import Scraper
from advisor.sidecar.shadow.observer import ObserverSettings
from advisor.signals.samples.series_names import SELECTION
from advisor.simulator.queueing.informer import Change, ChangeType
from advisor.sources.kubernetes.kinds import OPERATOR_PODS
from advisor.sources.kubernetes.objects.decoding import ObjectDecoder
from advisor.sources.metrics.pacing import PacingRules
from advisor.sources.net.endpoint import Endpoint, ScrapeAccess
from advisor.sources.recordings.sidecar import SidecarSource, find_leader, parse_sidecar_url
from fakes.http.servers import FastClock, Handler, answer, hang, serving
from fakes.kubernetes.api_server import ApiServer, raw, served, write_kubeconfig
from fakes.ports import free_port
from fakes.sidecar.processes import METRICS, line, samples, sidecar, value
from fakes.waiting import until
from tests.served import get
from tests.sidecar import server_requests
from tests.sidecar.scrape_listener import Listener
from tests.signals.builders import observations

LEASE = 'leader_election_master_status{name="ray-operator-leader"}'
ANSWERS = {
    "leader": answer(f"{METRICS}{LEASE} 1\n".encode()),
    "no election": answer(METRICS.encode()),
    "standby": answer(f"process_start_time_seconds 1600000000\n{LEASE} 0\n".encode()),
    "down": answer(b"", 503),
}


@dataclass
class Process:
    """An operator's process on loopback."""

    role: str
    port: int = 0
    scrapes: int = 0

    def respond(self, handler: Handler) -> None:
        self.scrapes += 1
        ANSWERS[self.role](handler)


@contextmanager
def running(*roles: str) -> Iterator[list[Process]]:
    processes = [Process(role) for role in roles]
    with ExitStack() as stack:
        for process in processes:
            process.port = stack.enter_context(serving(process.respond)).endpoint.port
        yield processes


def make_pod(name: str, port: int, *args: str, day: int = 1, image: str = "v1.8.0", **metadata: Any) -> dict[str, Any]:
    container = {
        "name": "kuberay-operator",
        "image": f"kuberay/operator:{image}",
        "command": ["/manager"],
        "args": [f"--metrics-addr=:{port}", *args],
        "resources": {"limits": {"cpu": "500m", "memory": "512Mi"}},
    }
    created = f"2026-01-{day:02d}T00:00:00Z"
    own = {"labels": {"app": "operator"}, "creationTimestamp": created, "resourceVersion": "1"} | metadata
    return raw("Pod", name, namespace="kuberay", **own) | {
        "spec": {"containers": [{"name": "proxy", "image": "proxy:2.0.0"}, container]},
        "status": {"phase": "Running", "podIP": "127.0.0.1"},
    }


def put(pods: OperatorPods, pod: dict[str, Any]) -> None:
    pods.add_change(Change(ChangeType.CREATE, None, ObjectDecoder(OPERATOR_PODS).object(json.dumps(pod).encode())))


class Watcher:
    """A scraper of Pods that are named a, b and so on, from the oldest on."""

    def __init__(self, processes: list[Process], service_port: int = 0) -> None:
        self.pods, self.listener = OperatorPods(), Listener(0)
        for day, (name, process) in enumerate(zip("abc", processes, strict=False), 1):
            put(self.pods, make_pod(name, process.port, day=day))
        self._scraper = Scraper(
            Endpoint.parse(f"http://127.0.0.1:{service_port or free_port()}"),
            SELECTION,
            on_scrape=self.listener.take,
            on_restart=self.listener.add_restart,
            clock=FastClock(),
            pods=self.pods,
            scrapes_pods=True,
        )

    def scrape(self) -> str | None:
        """Scrape once; return the instance whose samples are passed on, None for a failure."""
        self._scraper.once()
        if self._scraper.error:
            return None
        (instance,) = {dict(sample.labels)["instance"] for sample in self.listener.scrapes[-1][1].samples}
        return instance

    def count_restarts(self) -> int:
        return sum(event.startswith("restarted") for event in self.listener.events)


@pytest.mark.parametrize("role", ["leader", "no election"])
def test_only_the_leader_is_scraped_once_it_is_found(role: str) -> None:
    with running(role, "standby", "down") as processes:
        watcher = Watcher(processes)
        assert [watcher.scrape() for _ in range(3)] == ["a", "a", "a"]
    assert [process.scrapes for process in processes] == [3, 1, 1]
    assert (watcher.pods.followed, watcher.count_restarts()) == ("kuberay/a", 0)


def test_pod_that_is_gone_does_not_delay_the_scrapes_of_its_successor(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("advisor.sidecar.scraper.TIMEOUT_SECONDS", 0.5)
    pods = OperatorPods()
    with serving(hang) as server:
        old = make_pod("old", server.endpoint.port)
        put(pods, old)
        scraper = Scraper(server.endpoint, SELECTION, rules=PacingRules(cpu_share=0.02), pods=pods, scrapes_pods=True)
        scraper.once()
    assert scraper.interval_seconds > 20.0
    pods.add_change(Change(ChangeType.DELETE, ObjectDecoder(OPERATOR_PODS).object(json.dumps(old).encode()), None))
    assert scraper.interval_seconds == 5.0


def test_silent_leader_is_a_failed_scrape_until_another_pod_leads() -> None:
    with running("leader", "standby") as (first, second):
        watcher = Watcher([first, second])
        watcher.scrape()
        first.role = "down"
        assert (watcher.scrape(), watcher.pods.followed) == (None, "kuberay/a")
        second.role = "leader"
        assert [watcher.scrape(), watcher.scrape()] == ["b", "b"]
    assert watcher.count_restarts() == 1


def test_successor_of_a_terminating_pod_is_followed_before_it_leads() -> None:
    with running("leader", "standby") as (first, second):
        watcher = Watcher([first, second])
        put(watcher.pods, make_pod("a", first.port, deletionTimestamp="2026-01-03T00:00:00Z"))
        assert watcher.scrape() == "a"
        first.role = "down"
        assert watcher.scrape() == "b"


def test_service_is_scraped_only_until_a_pod_is_found() -> None:
    with running("leader", "leader") as (service, pod):
        watcher = Watcher([], service.port)
        assert watcher.scrape() == f"127.0.0.1:{service.port}"
        put(watcher.pods, make_pod("a", pod.port) | {"status": {"phase": "Pending"}})
        assert watcher.scrape() is None
        put(watcher.pods, make_pod("a", pod.port))
        assert watcher.scrape() == "a"
    assert service.scrapes == 1


LIMITS = {"cpu_cores": 0.5, "memory_bytes": 512 * 2**20}


@pytest.mark.parametrize(
    ("image", "args", "values"),
    [
        ("v1.8.0", (), {"concurrency": 1, "qps": 100, "burst": 200}),
        ("v1.8.0@sha256:ab", ("--reconcile-concurrency=8", "--qps", "50"), {"concurrency": 8, "qps": 50, "burst": 200}),
        ("v1.8.0", ("--watch-namespace", "$(NAMESPACE)"), {"concurrency": 1, "qps": 100, "burst": 200}),
        ("v1.8.0", ("--qps=$(QPS)",), {"concurrency": 1, "burst": 200}),
        ("v1.8.0", ("$(FLAGS)",), {}),
        ("v1.8.0", ("--config=/etc/kuberay/config.yaml",), {}),
        ("own-build", ("--burst=30",), {"concurrency": 1, "burst": 30}),
    ],
)
def test_pod_shows_its_settings_and_guesses_none(image: str, args: tuple[str, ...], values: dict[str, float]) -> None:
    pods = OperatorPods()
    put(pods, make_pod("a", 8080, *args, image=image))
    (view,) = pods.view()
    assert (view.version, view.values) == (image.removeprefix("v").partition("@")[0], values | LIMITS)


def test_recording_has_the_limits_of_a_pod_that_has_never_answered() -> None:
    data = CollectedData(ObserverSettings(), since=50.0)
    put(data.pods, make_pod("a", 8080))
    data.add_failed_scrape(100.0)
    held = data.held(lambda: 5.0, get_outage_time=lambda: 103.0)
    observed = observations(held.series(), setup=held.setup())
    assert observed.settings(Window(50.0, 103.0)).cpu_limit_cores.value == 0.5


def test_setup_is_that_of_the_followed_pod_or_of_all() -> None:
    pods = OperatorPods()
    put(pods, make_pod("a", 8080))
    put(pods, make_pod("evicted", 8080, "--qps=1") | {"status": {"phase": "Failed"}})
    assert (pods.get_setup().version, pods.get_setup().container_index) == ("1.8.0", 1)
    put(pods, make_pod("b", 8080, "--qps=50", day=2))
    assert pods.get_setup() == Setup()
    pods.follow("kuberay/a", None)
    assert pods.get_setup().args == ("/manager", "--metrics-addr=:8080")


def say(api: ApiServer, pod: str) -> None:
    text = line("Unconditional requeue after", pod, seconds=300).strip()
    api.say(f"kuberay/{pod}", json.loads(text)["ts"], text)


@pytest.mark.process_coverage
@pytest.mark.long
def test_watcher_follows_metrics_log_and_settings_through_a_change_of_leader(tmp_path: Path) -> None:
    api = ApiServer()
    api.log_begins_late = True
    with running("leader", "standby") as (old, new), served(api) as server:
        # The standby is newer, and would be the choice without scrapes.
        api.put(make_pod("old", old.port, "--qps=20"))
        api.put(make_pod("new", new.port, "--qps=50", day=2))
        kubeconfig = str(write_kubeconfig(tmp_path / "kubeconfig", server))
        options = ("--operator-metrics", f"http://127.0.0.1:{free_port()}", "--kubeconfig", kubeconfig, "--no-watch")
        with sidecar(*options, "--log-pod", "kuberay/app=operator", "--scrape-pods") as (address, _):

            def count(name: str, outcome: str) -> float:
                return value(address, f"kuberay_advisor_sidecar_{name}_total", outcome=outcome) or 0.0

            say(api, "old")
            until(lambda: count("log_lines", "parsed") == 1 and count("scrapes", "ok") >= 2)
            # The old Pod stays, and its log stays open.
            old.role, new.role = "standby", "leader"
            say(api, "new")
            until(lambda: count("log_lines", "parsed") == 2 and new.scrapes >= 3)
            assert json.loads(get(int(address.rpartition(":")[2]), "/v1/leader")[1])["led_at"] is not None
            exported = samples(address)["kuberay_advisor_operator_setting"]
            with SidecarSource(parse_sidecar_url(address), ScrapeAccess()) as source:
                loaded = load_source(source, overrides=Setup(version="1.8", args=("--qps=20",)))
    assert {labels["operator_pod"]: qps for labels, qps in exported if labels["setting"] == "qps"} == {
        "old": 20,
        "new": 50,
    }
    signals = loaded.observed.signals(loaded.info.window)
    assert signals.settings.values == {"concurrency": 1, "qps": 50, "burst": 200} | LIMITS
    assert (signals.settings.version, signals.process.restarts.value, signals.process.leader.value) == ("1.8.0", 0, 1)
    assert "--qps=50" in loaded.args
    assert [note.where for note in loaded.info.notes] == ["stated settings"]
    assert api.verbs == {"GET"}


ADDRESSES = ["127.0.0.1", "127.0.0.2", "127.0.0.3"]


@pytest.mark.skipif(sys.platform != "linux", reason="needs several loopback addresses")
@pytest.mark.parametrize(
    ("led_at", "chosen"),
    [
        pytest.param({1: None, 2: 500.0, 3: None}, "127.0.0.2", id="a leader and standbys"),
        pytest.param({1: 400.0, 3: 500.0}, "127.0.0.3", id="a former leader, and a Pod that does not answer"),
        pytest.param({2: None, 3: None}, "127.0.0.2", id="always the same one before any leads"),
        pytest.param({}, "sidecar.ray.svc", id="none answers"),
    ],
)
def test_of_injected_sidecars_that_of_the_last_leader_is_read(led_at: dict[int, float | None], chosen: str) -> None:
    port = free_port()
    with ExitStack() as stack:
        for number, time in led_at.items():
            data = ServedData(
                registry=CollectorRegistry(), held=HeldData(), is_alive=bool, is_ready=bool, led_at=lambda at=time: at
            )
            stack.enter_context(server_requests.running(Server(f"127.0.0.{number}", port, data).run))
        service = parse_sidecar_url(f"http://sidecar.ray.svc:{port}")
        found = find_leader(service, ScrapeAccess(), lambda _: ADDRESSES[::-1])
    assert found.url == f"http://{chosen}:{port}"


@pytest.mark.parametrize(
    ("url", "addresses"),
    [("http://watcher.ray.svc", ADDRESSES[:1]), ("https://sidecar.ray.svc", ADDRESSES), ("http://a.b.test", ADDRESSES)],
)
def test_only_a_plain_service_with_several_addresses_is_searched(url: str, addresses: list[str]) -> None:
    with serving(answer(b'{"led_at": 1.0}', kind="application/json")) as server:
        named = parse_sidecar_url(f"{url}:{server.endpoint.port}")
        assert find_leader(named, ScrapeAccess(), lambda _: addresses) == named
        assert server.requests == []
