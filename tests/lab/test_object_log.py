import gzip
import json
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from advisor.sources.recordings.recording import RecordingSource
from fakes.processes import wait_until
from lab import object_log
from lab.object_log import ObjectLog
from lab.ray_objects import ray_object
from tests.lab.stubs import PODS, RAYCLUSTERS, ApiServer, Order, api_server, connected, make_ready, pod, raycluster

KINDS = 4


@pytest.fixture
def server() -> Iterator[ApiServer]:
    with api_server() as server:
        yield server


@contextmanager
def logging(server: ApiServer, path: Path) -> Iterator[ObjectLog]:
    """Start an ObjectLog, and wait until all its watches are open."""
    with connected(server) as cluster:
        log = ObjectLog(cluster, path)
        try:
            soon("all watches", lambda: server.watching == KINDS)
            yield log
        finally:
            stop(server, log)


def stop(server: ApiServer, log: ObjectLog) -> None:
    """Stop a log without waiting for idle watches to time out."""
    log._over.set()
    server.order("end")
    log.stop()


def soon(what: str, is_true: Callable[[], bool]) -> None:
    wait_until(what, is_true, 30.0, pause=0.01)


def lines(path: Path) -> list[dict[str, Any]]:
    """Parse the complete lines."""
    return [json.loads(line) for line in path.read_text(encoding="utf-8").split("\n")[:-1]]


def read_fields(path: Path, *keys: str) -> list[tuple[Any, ...]]:
    """Return the given fields of each line."""
    return [tuple(line[key] for key in keys) for line in lines(path)]


def wait_for_lines(path: Path, count: int) -> None:
    """Wait for ``count`` lines, and assert that there are no more."""
    soon(f"{count} lines", lambda: len(lines(path)) >= count)
    assert len(lines(path)) == count


def test_existing_objects_come_first_then_changes_in_order(server: ApiServer, tmp_path: Path) -> None:
    path = tmp_path / "objects.jsonl"
    versions = [server.put(RAYCLUSTERS, raycluster("team-a", "rc-000"))]
    with logging(server, path):
        wait_for_lines(path, 1)
        versions.append(server.put(RAYCLUSTERS, raycluster("team-a", "rc-001")))
        versions.append(server.put(RAYCLUSTERS, raycluster("team-a", "rc-001", 2)))
        versions.append(server.remove(RAYCLUSTERS, "team-a", "rc-000"))
        wait_for_lines(path, 4)
    assert read_fields(path, "event", "name", "rv") == [
        ("EXISTING", "rc-000", versions[0]),
        ("ADDED", "rc-001", versions[1]),
        ("MODIFIED", "rc-001", versions[2]),
        ("DELETED", "rc-000", versions[3]),
    ]
    times = [line["t"] for line in lines(path)]
    assert times == sorted(times)


def test_all_four_kinds_are_followed(server: ApiServer, tmp_path: Path) -> None:
    path = tmp_path / "objects.jsonl"
    with logging(server, path):
        server.put("api/v1/services", {"metadata": {"namespace": "team-a", "name": "head"}})
        for count, kind in enumerate(("RayCluster", "RayJob", "RayService"), 1):
            server.put(f"apis/ray.io/v1/{kind.lower()}s", ray_object(kind, f"team-{count}", "one", 1))
            wait_for_lines(path, count)
        server.put(PODS, pod("team-4", "one"))
        wait_for_lines(path, KINDS)
    assert read_fields(path, "kind", "namespace") == [
        ("RayCluster", "team-1"),
        ("RayJob", "team-2"),
        ("RayService", "team-3"),
        ("Pod", "team-4"),
    ]


@pytest.mark.parametrize("how", ["end", "break"])
def test_ended_watch_resumes_from_last_version(server: ApiServer, tmp_path: Path, how: Order) -> None:
    path = tmp_path / "objects.jsonl"
    with logging(server, path):
        server.put(PODS, pod("team-a", "one"))
        last = server.put(PODS, pod("team-a", "two"))
        wait_for_lines(path, 2)
        watches = len(server.sent("GET", "/pods", watch=True))
        server.order(how)
        soon("another watch", lambda: len(server.sent("GET", "/pods", watch=True)) > watches)
        server.put(PODS, pod("team-a", "three"))
        wait_for_lines(path, 3)
    assert [name for (name,) in read_fields(path, "name")] == ["one", "two", "three"]
    assert server.sent("GET", "/pods", watch=True)[watches].query["resourceVersion"] == last
    assert len(server.sent("GET", "/pods")) == 1


def test_silent_watch_is_reopened_from_last_version(
    server: ApiServer, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(object_log, "_SILENCE_SECONDS", 0.3)
    path = tmp_path / "objects.jsonl"
    with logging(server, path):
        last = server.put(PODS, pod("team-a", "one"))
        wait_for_lines(path, 1)
        watches = len(server.sent("GET", "/pods", watch=True))
        soon("two more watches", lambda: len(server.sent("GET", "/pods", watch=True)) >= watches + 2)
        server.put(PODS, pod("team-a", "two"))
        wait_for_lines(path, 2)
    assert server.sent("GET", "/pods", watch=True)[watches + 1].query["resourceVersion"] == last
    assert len(server.sent("GET", "/pods")) == 1


def test_expired_version_causes_a_relist(server: ApiServer, tmp_path: Path) -> None:
    path = tmp_path / "objects.jsonl"
    with logging(server, path):
        server.put(PODS, pod("team-a", "one"))
        wait_for_lines(path, 1)
        server.order("expire")
        wait_for_lines(path, 2)
        server.put(PODS, pod("team-a", "two"))
        wait_for_lines(path, 3)
    assert read_fields(path, "event", "name") == [("ADDED", "one"), ("EXISTING", "one"), ("ADDED", "two")]


@pytest.mark.parametrize(("status", "text"), [(410, '{"kind": "Status", "code": 410}'), (429, "too many requests")])
def test_refused_watch_causes_a_relist(server: ApiServer, tmp_path: Path, status: int, text: str) -> None:
    path = tmp_path / "objects.jsonl"
    server.put(PODS, pod("team-a", "one"))
    with logging(server, path):
        wait_for_lines(path, 1)
        # The next request is a watch.
        server.refuse("GET", "/pods", status, text, times=1)
        server.order("end")
        wait_for_lines(path, 2)
        server.put(PODS, pod("team-a", "two"))
        wait_for_lines(path, 3)
    assert read_fields(path, "event", "name") == [("EXISTING", "one"), ("EXISTING", "one"), ("ADDED", "two")]


def test_failed_list_is_retried(server: ApiServer, tmp_path: Path) -> None:
    path = tmp_path / "objects.jsonl"
    server.refuse("GET", "/pods", 503, "starting", times=2)
    server.put(PODS, pod("team-a", "one"))
    with logging(server, path):
        wait_for_lines(path, 1)
    assert len(server.sent("GET", "/pods")) == 3
    assert read_fields(path, "event") == [("EXISTING",)]


def test_nothing_is_written_after_stop(server: ApiServer, tmp_path: Path) -> None:
    path = tmp_path / "objects.jsonl"
    with logging(server, path) as log:
        server.put(PODS, pod("team-a", "one"))
        wait_for_lines(path, 1)
        stop(server, log)
        text = path.read_text(encoding="utf-8")
        server.put(PODS, pod("team-a", "two"))
        log.stop()
    assert path.read_text(encoding="utf-8") == text


class TestLines:
    @pytest.fixture
    def path(self, server: ApiServer, tmp_path: Path) -> Path:
        """A log of a RayCluster, Pod and RayJob starting up."""
        path = tmp_path / "objects.jsonl"
        with logging(server, path):
            server.put(RAYCLUSTERS, raycluster("team-a", "rc-000", 3))
            wait_for_lines(path, 1)
            server.put(PODS, pod("team-a", "rc-000-head", cluster="rc-000", node_type="head"))
            wait_for_lines(path, 2)
            server.put(PODS, pod("team-a", "rc-000-head", ready=True, cluster="rc-000", node_type="head"))
            wait_for_lines(path, 3)
            server.admit = make_ready
            server.put(RAYCLUSTERS, raycluster("team-a", "rc-000", 3))
            wait_for_lines(path, 4)
            job = ray_object("RayJob", "team-a", "job-000", 1)
            server.put("apis/ray.io/v1/rayjobs", job | {"status": {"jobDeploymentStatus": "Running"}})
            wait_for_lines(path, 5)
        return path

    def test_lines_have_the_state_of_pods_clusters_and_jobs(self, path: Path) -> None:
        cluster, waiting, running, ready, job = lines(path)
        cluster_fields = ("state", "desired", "ready_workers", "generation", "observed")
        assert [cluster[key] for key in cluster_fields] == [None, None, None, 1, None]
        assert [ready[key] for key in cluster_fields] == ["ready", 3, 3, 1, 1]
        pod_fields = ("phase", "ready", "cluster", "node_type")
        assert [waiting[key] for key in pod_fields] == ["Pending", False, "rc-000", "head"]
        assert [running[key] for key in pod_fields] == ["Running", True, "rc-000", "head"]
        assert job["state"] == "Running"

    def test_fields_match_the_reference_recordings(self, path: Path, shared: Path) -> None:
        wanted = {}
        for name in ("saturated-one-worker", "slow-dashboard"):
            with gzip.open(shared / "recordings" / name / "objects.jsonl.gz", "rt", encoding="utf-8") as text:
                for line in text:
                    change = json.loads(line)
                    wanted[change["kind"]] = list(change)
        assert {line["kind"]: list(line) for line in lines(path)} == wanted

    def test_product_reads_lines_without_notes(self, path: Path) -> None:
        (path.parent / "metrics.om").write_text("# EOF\n", encoding="utf-8")
        source = RecordingSource(path.parent)
        changes = list(source.changes())
        assert source.notes == []
        assert [(change.event, change.kind, change.name) for change in changes] == read_fields(
            path, "event", "kind", "name"
        )
        assert (changes[3].state, changes[3].ready_workers, changes[2].ready) == ("ready", 3, True)

    def test_pod_without_status_or_labels_is_not_ready(self) -> None:
        metadata = {"namespace": "team-a", "name": "one", "resourceVersion": "7", "creationTimestamp": "now"}
        line = object_log.change("ADDED", "Pod", 1.23456, {"metadata": metadata})
        assert line["t"] == 1.235
        assert [line[key] for key in ("phase", "ready", "cluster", "node_type")] == [None, False, None, None]
