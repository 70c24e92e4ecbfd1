import dataclasses
import re
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import msgspec
import pytest

from fakes.ports import free_ports
from fakes.processes import LabError, Process
from fakes.waiting import HANG_SECONDS
from lab import load
from lab.binaries import Toolbox
from lab.cgroup import NoContainer
from lab.control_plane import ControlPlane
from lab.laboratory import Laboratory
from lab.load import make_existing, take_step
from lab.scenario import Existing, Faults, Rule, Step
from tests.lab.stubs import PODS, RAYCLUSTERS, ApiServer, Request, api_server, connected, make_ready, pod, raycluster


@pytest.fixture
def server() -> Iterator[ApiServer]:
    """An empty API server that also serves the proxy's ``/faults``."""
    with api_server() as server:
        yield server


@pytest.fixture
def messages() -> list[str]:
    """The lab's progress messages."""
    return []


@pytest.fixture
def lab(server: ApiServer, messages: list[str], tmp_path: Path) -> Iterator[Laboratory]:
    """A laboratory with only the in-memory API server and proxy."""
    plane = ControlPlane(Toolbox({}), tmp_path)
    plane.cluster.close()
    plane._ports = dataclasses.replace(plane._ports, proxy_admin=server.server_address[1])
    lab = Laboratory(Toolbox({}), tmp_path, plane, NoContainer(), messages.append)
    with connected(server) as cluster:
        plane.cluster = cluster
        yield lab
        lab.close()


def take(lab: Laboratory, **step: Any) -> None:
    """Run a step given in scenario syntax."""
    take_step(lab, msgspec.convert(step, Step))


def names(server: ApiServer, collection: str = RAYCLUSTERS) -> list[str]:
    """Return the stored objects as ``NAMESPACE/NAME``."""
    return [f"{obj['metadata']['namespace']}/{obj['metadata']['name']}" for obj in server.objects(collection)]


def workers(server: ApiServer) -> list[int]:
    """Return each cluster's desired worker count."""
    return [obj["spec"]["workerGroupSpecs"][0]["replicas"] for obj in server.objects(RAYCLUSTERS)]


def fill(server: ApiServer, count: int) -> None:
    """Store two-worker clusters, alternating between team-a and team-b."""
    for number in range(count):
        server.put(RAYCLUSTERS, raycluster(("team-a", "team-b")[number % 2], f"rc-{number:03d}", 2))


class TestCreate:
    def test_clusters_are_numbered_and_spread_over_namespaces(self, lab: Laboratory, server: ApiServer) -> None:
        take(lab, create={"count": 5, "workers": 4})
        assert names(server) == ["team-a/rc-000", "team-a/rc-003", "team-b/rc-001", "team-b/rc-004", "team-c/rc-002"]
        assert workers(server) == [4] * 5
        created = [request.body["metadata"]["name"] for request in server.sent("POST")]
        assert created == [f"rc-{number:03d}" for number in range(5)]

    def test_kind_prefix_and_namespaces_are_configurable(self, lab: Laboratory, server: ApiServer) -> None:
        given = {"count": 3, "workers": 1, "kind": "RayJob", "prefix": "job", "namespaces": ["team-c", "team-a"]}
        take(lab, create=given)
        assert names(server, "apis/ray.io/v1/rayjobs") == ["team-a/job-001", "team-c/job-000", "team-c/job-002"]

    def test_existing_name_is_an_error(self, lab: Laboratory, server: ApiServer) -> None:
        server.put(RAYCLUSTERS, raycluster("team-b", "rc-001"))
        with pytest.raises(LabError, match="409"):
            take(lab, create={"count": 3, "workers": 1})

    def test_creations_are_paced_by_every_seconds(self, lab: Laboratory, monkeypatch: pytest.MonkeyPatch) -> None:
        pauses: list[float] = []
        monkeypatch.setattr(time, "sleep", pauses.append)
        take(lab, create={"count": 3, "workers": 1, "every_seconds": 30.0})
        assert pauses == [30.0] * 3


class TestExisting:
    def test_existing_clusters_are_created_and_ready(
        self, lab: Laboratory, server: ApiServer, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        monkeypatch.setattr(load, "_SETTLE_SECONDS", 0.0)
        server.admit = make_ready
        make_existing(lab, Existing(clusters=4, workers=2))
        assert names(server) == ["team-a/rc-000", "team-a/rc-002", "team-b/rc-001", "team-b/rc-003"]
        assert lab.cluster.all_ready()

    def test_unready_existing_clusters_time_out(
        self, lab: Laboratory, server: ApiServer, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        monkeypatch.setattr(load, "_EXISTING_SECONDS", 0.0)
        with pytest.raises(LabError, match=r"existing clusters: .* 0 s$"):
            make_existing(lab, Existing(clusters=1, workers=1))


class TestWaitReady:
    def test_ready_clusters_end_the_wait_silently(
        self, lab: Laboratory, server: ApiServer, messages: list[str]
    ) -> None:
        server.admit = make_ready
        fill(server, 2)
        take(lab, wait_ready_seconds=600.0)
        assert messages == []

    def test_timeout_is_reported_but_is_no_error(self, lab: Laboratory, server: ApiServer, messages: list[str]) -> None:
        fill(server, 1)
        take(lab, wait_ready_seconds=0.0)
        (message,) = messages
        assert re.search("clusters ready: .* 0 s$", message)


class TestScaleAndNudge:
    def test_only_the_clusters_named_are_scaled(self, lab: Laboratory, server: ApiServer) -> None:
        fill(server, 4)
        take(lab, scale={"clusters": ["team-a/rc-000", "team-b/rc-003"], "workers": 9})
        assert dict(zip(names(server), workers(server), strict=True)) == {
            "team-a/rc-000": 9,
            "team-a/rc-002": 2,
            "team-b/rc-001": 2,
            "team-b/rc-003": 9,
        }
        take(lab, scale={"clusters": ["team-b/rc-003"], "workers": 0})
        assert workers(server) == [9, 2, 2, 0]

    def test_scaling_missing_cluster_fails_with_its_name(self, lab: Laboratory) -> None:
        with pytest.raises(LabError, match=r"rayclusters/rc-007: 404"):
            take(lab, scale={"clusters": ["team-a/rc-007"], "workers": 9})

    def test_nudge_writes_clusters_in_turn(self, lab: Laboratory, server: ApiServer) -> None:
        fill(server, 3)
        take(lab, nudge={"seconds": 0.3, "every_seconds": 0.001})
        sent = server.sent("PATCH")
        assert sent != []
        expected = [2, 2, 2]
        order = ["team-a/rc-000", "team-a/rc-002", "team-b/rc-001"]
        for number, request in enumerate(sent):
            place = number % 3
            expected[place] += (number + 1) % 2
            assert request.path == lab.cluster.ray_path(order[place])
            assert request.body["spec"]["workerGroupSpecs"][0]["replicas"] == expected[place]
        assert workers(server) == expected


class TestWrite:
    def list_writes(self, server: ApiServer) -> list[Request]:
        return server.sent("PATCH", "/rayclusters/")

    def test_annotation_writes_touch_only_the_named_cluster(self, lab: Laboratory, server: ApiServer) -> None:
        fill(server, 3)
        take(lab, write={"field": "annotations", "clusters": ["team-b/rc-001"], "per_second": 50.0, "seconds": 0.2})
        writes = self.list_writes(server)
        wanted = [{"metadata": {"annotations": {"example.com/heartbeat": str(n)}}} for n in range(1, len(writes) + 1)]
        assert [write.body for write in writes] == wanted
        assert {write.path for write in writes} == {lab.cluster.ray_path("team-b/rc-001")}
        generations = [obj["metadata"]["generation"] for obj in server.objects(RAYCLUSTERS)]
        assert generations == [1, 1, 1]

    def test_several_writers_write_labels_of_existing_clusters(self, lab: Laboratory, server: ApiServer) -> None:
        fill(server, 4)
        take(lab, write={"field": "labels", "per_second": 200.0, "writers": 2, "seconds": 0.3})
        numbers = [
            int(request.body["metadata"]["labels"]["example.com/heartbeat"]) for request in self.list_writes(server)
        ]
        assert sorted(set(numbers)) == list(range(1, max(numbers) + 1))
        assert max(numbers.count(number) for number in numbers) <= 2
        assert {request.path for request in self.list_writes(server)} <= {
            lab.cluster.ray_path(name) for name in names(server)
        }

    def test_conflict_or_missing_cluster_is_no_error(self, lab: Laboratory, server: ApiServer) -> None:
        server.put(RAYCLUSTERS, raycluster("team-a", "rc-000"))
        server.refuse("PATCH", "rc-000", 409, "{}", times=1)
        given = ["team-a/rc-000"]
        take(lab, write={"field": "labels", "clusters": given, "per_second": 100.0, "seconds": 0.2})
        server.remove(RAYCLUSTERS, "team-a", "rc-000")
        take(lab, write={"field": "labels", "clusters": given, "per_second": 100.0, "seconds": 0.1})
        assert {request.path for request in self.list_writes(server)} == {lab.cluster.ray_path(given[0])}

    def test_other_refusal_fails_the_step(self, lab: Laboratory, server: ApiServer) -> None:
        fill(server, 1)
        server.refuse("PATCH", "rc-000", 403, "not allowed")
        with pytest.raises(LabError, match=r"PATCH .*rc-000: 403 not allowed"):
            take(lab, write={"field": "labels", "per_second": 100.0, "writers": 2, "seconds": 0.2})


class TestHold:
    def test_worker_pods_are_held_and_released(self, lab: Laboratory, server: ApiServer) -> None:
        for namespace in ("team-a", "team-b"):
            for kind in ("head", "worker"):
                server.put(PODS, pod(namespace, kind, node_type=kind))
        take(lab, hold={"namespace": "team-a"})
        held = [obj["metadata"]["name"] for obj in server.objects(PODS) if obj["metadata"].get("finalizers")]
        assert held == ["worker"]
        for namespace in ("team-a", "team-b"):
            lab.cluster.delete(f"/api/v1/namespaces/{namespace}/pods")
        assert names(server, PODS) == ["team-a/worker"]
        take(lab, hold={"namespace": "team-a", "release": True})
        assert names(server, PODS) == []

    def test_pod_vanishing_during_hold_is_no_error(self, lab: Laboratory, server: ApiServer) -> None:
        server.put(PODS, pod("team-a", "worker", node_type="worker"))
        server.refuse("PATCH", "/pods/worker", 404, "{}", then=lambda: server.remove(PODS, "team-a", "worker"))
        take(lab, hold={"namespace": "team-a"})
        assert names(server, PODS) == []


class TestPartsAndFaults:
    def test_component_is_killed_and_restarted_by_name(self, lab: Laboratory, tmp_path: Path) -> None:
        part = lab.plane.processes.start(Process("kwok", ("sleep", "600"), tmp_path / "kwok.log"))
        first = part.pid
        take(lab, part={"name": "kwok", "do": "kill"})
        assert lab.plane.processes.pids() == {}
        take(lab, part={"name": "kwok", "do": "restart"})
        assert lab.plane.processes.pids() not in ({}, {"kwok": first})
        with pytest.raises(LabError, match=r"scheduler.*: kwok$"):
            take(lab, part={"name": "scheduler", "do": "pause"})

    def test_faults_replace_the_previous_ones(self, lab: Laboratory, server: ApiServer) -> None:
        faults = Faults(rules=(Rule(methods=("POST",), path="/pods", status=429, probability=0.5),))
        take(lab, faults=msgspec.to_builtins(faults))
        assert msgspec.convert(server.faults, Faults) == faults
        assert set(server.faults["rules"][0]) == set(Rule.__struct_fields__)
        take(lab, faults={})
        assert server.faults["rules"] == []
        assert server.faults["dashboard"] == msgspec.to_builtins(Faults().dashboard)

    def test_faults_refused_by_proxy_report_its_reason(self, lab: Laboratory, server: ApiServer) -> None:
        server.refuse("PUT", "/faults", 400, "rule 1: error parsing regexp\n")
        with pytest.raises(LabError, match=r"proxy .*: rule 1: error parsing regexp$"):
            take(lab, faults={"rules": [{"path": "("}]})

    def test_unreachable_proxy_is_an_error(self, lab: Laboratory) -> None:
        lab.plane._ports = dataclasses.replace(lab.plane._ports, proxy_admin=free_ports(1)[0])
        with pytest.raises(LabError, match=r"proxy .*refused"):
            take(lab, faults={})

    def test_sleep_sends_no_request(self, lab: Laboratory, server: ApiServer, monkeypatch: pytest.MonkeyPatch) -> None:
        pauses: list[float] = []
        monkeypatch.setattr(time, "sleep", pauses.append)
        take(lab, sleep_seconds=90.0)
        assert pauses == [90.0]
        assert server.requests == []


def test_requests_at_fixed_times_do_not_wait_for_answers(lab: Laboratory, monkeypatch: pytest.MonkeyPatch) -> None:
    all_sent, answered = threading.Barrier(3, timeout=HANG_SECONDS), []
    for method in ("create_ray", "scale"):
        monkeypatch.setattr(lab.cluster, method, lambda *_: answered.append(all_sent.wait()))
    take(lab, create={"count": 3, "workers": 1, "at_fixed_times": True})
    take(lab, scale={"clusters": ["a/a", "a/b", "a/c"], "workers": 2, "at_fixed_times": True})
    assert len(answered) == 6
