from collections.abc import Iterator

import pytest

from fakes.processes import LabError
from lab import cluster as module
from lab.cluster import NAMESPACES, Cluster
from lab.ray_objects import ray_object
from tests.lab.stubs import PODS, RAYCLUSTERS, TOKEN, ApiServer, api_server, connected, make_ready, pod, raycluster

A = "/apis/ray.io/v1/namespaces/team-a/rayclusters/rc-000"


@pytest.fixture
def server() -> Iterator[ApiServer]:
    with api_server() as server:
        yield server


@pytest.fixture
def cluster(server: ApiServer) -> Iterator[Cluster]:
    with connected(server) as cluster:
        yield cluster


def test_the_token_is_sent(server: ApiServer, cluster: Cluster) -> None:
    cluster.ray_clusters()
    assert server.requests[-1].headers["Authorization"] == f"Bearer {TOKEN}"
    with connected(server, "wrong") as stranger, pytest.raises(LabError, match=r"401 .*Unauthorized"):
        stranger.ray_clusters()


def test_error_has_method_path_status_and_truncated_text(server: ApiServer, cluster: Cluster) -> None:
    with pytest.raises(LabError) as failed:
        cluster.get(A)
    assert str(failed.value).startswith(f"GET {A}: 404 ")
    assert '\\"rc-000\\" not found' in str(failed.value)
    server.refuse("POST", "/pods", 403, "exceeded quota: " + "x" * 5000)
    with pytest.raises(LabError, match=r"POST /api/v1/namespaces/team-a/pods: 403 exceeded quota: x+$") as failed:
        cluster.post("/api/v1/namespaces/team-a/pods", pod("team-a", "one"))
    assert len(str(failed.value)) < 500


def test_unreachable_server_is_down_and_requests_fail() -> None:
    with api_server() as server:
        pass
    with connected(server) as cluster:
        assert not cluster.is_up()
        with pytest.raises(LabError, match=r"GET /apis/ray\.io/v1/rayclusters: "):
            cluster.ray_clusters()


def test_unready_server_is_not_up(server: ApiServer, cluster: Cluster) -> None:
    assert cluster.is_up()
    server.ready = False
    assert not cluster.is_up()


def test_creating_existing_object_fails_unless_may_exist(server: ApiServer, cluster: Cluster) -> None:
    body = {"kind": "Namespace", "metadata": {"name": "team-a"}}
    cluster.post("/api/v1/namespaces", body)
    with pytest.raises(LabError, match=r"409 .*already exists"):
        cluster.post("/api/v1/namespaces", body)
    version = server.version
    cluster.post("/api/v1/namespaces", body, may_exist=True)
    assert server.version == version
    server.refuse("POST", "/namespaces", 500, "no")
    with pytest.raises(LabError, match="500 no"):
        cluster.post("/api/v1/namespaces", body, may_exist=True)


@pytest.mark.parametrize(
    ("kind", "plural"), [("RayCluster", "rayclusters"), ("RayJob", "rayjobs"), ("RayService", "rayservices")]
)
def test_ray_object_path_follows_kind_and_namespace(
    server: ApiServer, cluster: Cluster, kind: str, plural: str
) -> None:
    cluster.create_ray(ray_object(kind, "team-b", "one", 3))
    assert server.requests[-1].path == f"/apis/ray.io/v1/namespaces/team-b/{plural}"
    (kept,) = server.objects(f"apis/ray.io/v1/{plural}")
    assert (kept["kind"], kept["metadata"]["name"]) == (kind, "one")


def test_patch_is_a_merge_patch(server: ApiServer, cluster: Cluster) -> None:
    cluster.create_ray(raycluster("team-a", "rc-000"))
    cluster.patch(A, {"metadata": {"annotations": {"a": "1", "b": "2"}}})
    cluster.patch(A, {"metadata": {"annotations": {"a": None}}})
    assert server.requests[-1].headers["Content-Type"] == "application/merge-patch+json"
    found = cluster.get(A)
    assert found["metadata"]["annotations"] == {"b": "2"}
    assert found["spec"] == raycluster("team-a", "rc-000")["spec"]


def test_may_fail_ignores_only_404_and_409(server: ApiServer, cluster: Cluster) -> None:
    with pytest.raises(LabError, match="404"):
        cluster.patch(A, {})
    cluster.patch(A, {}, may_fail=True)
    server.refuse("PATCH", "rc-000", 409, '{"message": "changed meanwhile"}', times=1)
    cluster.patch(A, {}, may_fail=True)
    server.refuse("PATCH", "rc-000", 500, "etcd failed")
    with pytest.raises(LabError, match="500 etcd failed"):
        cluster.patch(A, {}, may_fail=True)


def test_deleting_missing_object_is_no_error(server: ApiServer, cluster: Cluster) -> None:
    cluster.create_ray(raycluster("team-a", "rc-000"))
    cluster.delete(A, propagationPolicy="Background")
    assert server.requests[-1].query == {"propagationPolicy": "Background"}
    cluster.delete(A)
    assert cluster.ray_clusters() == []
    server.refuse("DELETE", "rc-000", 403, "no")
    with pytest.raises(LabError, match=r"DELETE .*: 403 no"):
        cluster.delete(A)


def test_lists_take_selectors(server: ApiServer, cluster: Cluster) -> None:
    server.put(PODS, pod("team-a", "head", node_type="head"))
    server.put(PODS, pod("team-a", "worker", node_type="worker"))
    server.put(PODS, pod("team-b", "worker", node_type="worker"))
    found = cluster.items("/api/v1/namespaces/team-a/pods", labelSelector="ray.io/node-type=worker")
    assert [item["metadata"]["name"] for item in found] == ["worker"]
    assert len(cluster.items("/api/v1/pods", limit=1)) == 1
    assert cluster.items("/api/v1/namespaces/team-c/pods") == []
    server.refuse("GET", "/services", 200, '{"items": null}')
    assert cluster.items("/api/v1/services") == []


def test_scaling_writes_one_group(server: ApiServer, cluster: Cluster) -> None:
    cluster.create_ray(raycluster("team-a", "rc-000", 2))
    cluster.scale("team-a/rc-000", 7)
    wanted = raycluster("team-a", "rc-000", 7)["spec"]
    assert cluster.get(cluster.ray_path("team-a/rc-000"))["spec"] == wanted
    assert set(server.requests[-2].body["spec"]) == {"workerGroupSpecs"}


def test_all_ready_needs_clusters_with_all_their_workers(server: ApiServer, cluster: Cluster) -> None:
    assert not cluster.all_ready()
    server.admit = make_ready
    server.put(RAYCLUSTERS, raycluster("team-a", "rc-000", 0))
    server.put(RAYCLUSTERS, raycluster("team-b", "rc-001", 2))
    assert cluster.all_ready()
    server.admit = lambda _: None
    cluster.scale("team-b/rc-001", 3)
    assert not cluster.all_ready()
    cluster.scale("team-b/rc-001", 1)
    assert cluster.all_ready()
    cluster.create_ray(raycluster("team-c", "rc-002"))
    assert not cluster.all_ready()


def test_clusters_are_not_listed_while_one_is_known_to_be_unready(server: ApiServer, cluster: Cluster) -> None:
    cluster.create_ray(raycluster("team-a", "slow"))
    server.admit = make_ready
    cluster.create_ray(raycluster("team-a", "quick"))
    assert not cluster.all_ready()
    assert not cluster.all_ready()
    assert server.requests[-1].path == cluster.ray_path("team-a/slow")
    cluster.delete(cluster.ray_path("team-a/slow"))
    assert cluster.all_ready()


class TestWipe:
    def test_wipe_removes_all_objects_despite_finalizers(self, server: ApiServer, cluster: Cluster) -> None:
        for namespace in NAMESPACES:
            for kind in ("RayCluster", "RayJob", "RayService"):
                held = ray_object(kind, namespace, f"held-{kind.lower()}", 1)
                held["metadata"]["finalizers"] = ["ray.io/gcs"]
                for manifest in (held, ray_object(kind, namespace, "plain", 1)):
                    cluster.create_ray(manifest)
            stuck = pod(namespace, "stuck")
            stuck["metadata"] |= {"finalizers": ["lab.example.com/hold"], "deletionTimestamp": "2026-01-01T00:00:00Z"}
            server.put(PODS, stuck)
            server.put(PODS, pod(namespace, "plain"))
            server.put("api/v1/services", {"metadata": {"namespace": namespace, "name": "head"}})
        server.put("api/v1/services", {"metadata": {"namespace": "default", "name": "kubernetes"}})
        cluster.wipe()
        kinds = ("rayclusters", "rayjobs", "rayservices")
        assert [server.objects(f"apis/ray.io/v1/{plural}") for plural in kinds] == [[], [], []]
        assert server.objects(PODS) == []
        assert [obj["metadata"]["namespace"] for obj in server.objects("api/v1/services")] == ["default"]

    def test_owners_are_deleted_first(self, server: ApiServer, cluster: Cluster) -> None:
        """A RayService or RayJob would recreate its deleted RayCluster."""
        cluster.wipe()
        plurals = [request.path.rpartition("/")[2] for request in server.sent("DELETE")]
        assert list(dict.fromkeys(plurals)) == ["rayservices", "rayjobs", "rayclusters", "pods"]

    def test_wipe_waits_for_terminating_objects(self, server: ApiServer, cluster: Cluster) -> None:
        server.put(PODS, pod("team-a", "slow"))
        server.put(RAYCLUSTERS, raycluster("team-a", "rc-000"))
        server.linger = 1
        cluster.wipe()
        assert server.linger == 0
        assert (server.objects(PODS), server.objects(RAYCLUSTERS)) == ([], [])

    def test_wipe_times_out_on_lingering_objects(
        self, server: ApiServer, cluster: Cluster, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        monkeypatch.setattr(module, "_WIPE_SECONDS", 0.0)
        server.put(PODS, pod("team-a", "for-ever"))
        server.linger = 1000
        with pytest.raises(LabError, match=r"^removing .* 0 s$"):
            cluster.wipe()

    def test_object_vanishing_during_wipe_is_no_error(self, server: ApiServer, cluster: Cluster) -> None:
        held = raycluster("team-a", "rc-000")
        held["metadata"]["finalizers"] = ["ray.io/gcs"]
        cluster.create_ray(held)
        server.refuse("PATCH", "rc-000", 404, "{}", then=lambda: server.remove(RAYCLUSTERS, "team-a", "rc-000"))
        cluster.wipe()
        assert server.sent("PATCH", "rc-000") != []
