"""The sidecar's client and informers against a real API server; skipped if the lab is not built."""

import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import httpx
import pytest

from advisor.sidecar.embedded.embedded_operator import EmbeddedOperator
from advisor.sources.kubernetes.api.client import ClientSettings, KubeClient, connect
from advisor.sources.kubernetes.api.reader import KubeError
from advisor.sources.kubernetes.kinds import KINDS, Selection
from fakes.kubernetes.api_server import write_kubeconfig
from fakes.processes import wait_until
from lab.api_only import API_ONLY, ApiOnly
from lab.binaries import toolbox
from lab.control_plane import OPERATOR_NAMESPACE
from lab.ray_objects import PLURALS, ray_object

_MISSING: Final = toolbox().missing(API_ONLY)
pytestmark = [
    pytest.mark.release,
    pytest.mark.skipif(bool(_MISSING), reason=f"the lab is not built ({', '.join(_MISSING)}); make lab-build"),
    pytest.mark.timeout(300),
]

_READ: Final = ["get", "list", "watch"]
_RULES: Final = [
    {"apiGroups": ["ray.io"], "resources": list(PLURALS.values()), "verbs": _READ},
    {"apiGroups": [""], "resources": ["pods", "services", "events"], "verbs": _READ},
    {"apiGroups": [""], "resources": ["pods/log"], "verbs": ["get"]},
    {"apiGroups": ["batch"], "resources": ["jobs"], "verbs": _READ},
]
"""Read-only rules for the client's tests; the chart grants less, without `get` on objects."""
_RBAC: Final = "rbac.authorization.k8s.io"


@pytest.fixture(scope="module")
def token(plane: ApiOnly) -> str:
    """The token of a service account with read-only rules."""
    metadata = {"name": "sidecar"}
    plane.cluster.post(
        f"/api/v1/namespaces/{OPERATOR_NAMESPACE}/serviceaccounts",
        {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata},
    )
    role = {"apiVersion": f"{_RBAC}/v1", "kind": "ClusterRole", "metadata": metadata, "rules": _RULES}
    plane.cluster.post(f"/apis/{_RBAC}/v1/clusterroles", role)
    binding = {
        "apiVersion": f"{_RBAC}/v1",
        "kind": "ClusterRoleBinding",
        "metadata": metadata,
        "roleRef": {"apiGroup": _RBAC, "kind": "ClusterRole", "name": "sidecar"},
        "subjects": [{"kind": "ServiceAccount", "name": "sidecar", "namespace": OPERATOR_NAMESPACE}],
    }
    plane.cluster.post(f"/apis/{_RBAC}/v1/clusterrolebindings", binding)
    token = plane.token("sidecar")
    kind = Selection(KINDS["RayCluster"])
    path = plane.kubeconfig.with_name("kubeconfig-sidecar")
    write_kubeconfig(path, plane.api_address, token)
    client = connect(ClientSettings(kubeconfig=path, qps=-1.0), threading.Event())

    def has_rights() -> bool:
        try:
            client.list_page(kind)
        except KubeError:
            return False
        return True

    wait_until("the role", has_rights, 30.0)
    client.close()
    return token


@pytest.fixture
def client(plane: ApiOnly, token: str, tmp_path: Path) -> Iterator[KubeClient]:
    path = write_kubeconfig(tmp_path / "kubeconfig", plane.api_address, token)
    client = connect(ClientSettings(kubeconfig=path, qps=-1.0), threading.Event())
    yield client
    client.close()


def test_read_only_role_allows_all_reads(plane: ApiOnly, client: KubeClient) -> None:
    """No Pod exists, so the allowed log request ends with 404."""
    plane.cluster.create_ray(ray_object("RayCluster", "team-a", "rbac", 0))
    for kind in KINDS.values():
        client.list_page(Selection(kind))
        client.watch(Selection(kind), "", 1).close()
    assert b'"rbac"' in client.get(Selection(KINDS["RayCluster"], "team-a"), "rbac", bytes)
    with pytest.raises(KubeError) as no_pod:
        client.pod_log("team-a", "nobody")
    assert no_pod.value.status == 404


def test_every_write_is_refused(plane: ApiOnly, token: str) -> None:
    expected: list[tuple[str, str]] = []
    refused: list[tuple[str, str]] = []
    allowed: list[tuple[str, str, int]] = []
    paths = [(kind.path("team-a"), kind.path("team-a", "rbac")) for kind in KINDS.values()]
    paths.append(("/api/v1/namespaces/team-a/secrets", "/api/v1/namespaces/team-a/secrets/x"))
    writes = [
        call for many, path in paths for call in (("POST", many), ("DELETE", many), ("PUT", path), ("PATCH", path))
    ]
    writes += [("DELETE", path) for _, path in paths]
    writes += [("PATCH", f"{path}/status") for _, path in paths[:3]]
    writes += [("POST", f"/api/v1/namespaces/team-a/pods/rbac/{sub}") for sub in ("binding", "eviction", "exec")]
    writes += [("GET", path) for path in paths[-1]]
    with httpx.Client(
        base_url=plane.api_address,
        verify=False,
        headers={"Authorization": f"Bearer {token}", "Content-Type": "application/merge-patch+json"},
        trust_env=False,
    ) as http:
        for method, path in writes:
            kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
            answer = http.request(method, path, content=b"{}", headers={"Content-Type": kind})
            expected.append((method, path))
            if answer.status_code == 403:
                refused.append((method, path))
            else:
                allowed.append((method, path, answer.status_code))
    assert allowed == []
    assert refused == expected


def test_caches_recover_from_api_server_restart_and_expired_versions(
    plane: ApiOnly, client: KubeClient, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level("INFO", "advisor.sidecar")
    is_cached: dict[str, bool] = {}
    operator = EmbeddedOperator(
        client, lambda _now, label, key, cache: is_cached.__setitem__(key, cache.get(label, key) is not None)
    )
    operator.start()
    wait_until("the first lists", lambda: operator.has_synced, 30.0)
    plane.cluster.create_ray(ray_object("RayCluster", "team-b", "before", 0))
    wait_until("an event", lambda: is_cached.get("team-b/before") is True, 10.0)

    plane.processes.do("kube-apiserver", "kill")
    wait_until("its loss", lambda: all(f"{kind}: " in caplog.text for kind in KINDS), 60.0)
    plane.processes.get("kube-apiserver").start()
    wait_until("the API server", plane.cluster.is_up, 60.0)
    plane.cluster.delete(plane.cluster.ray_path("team-b/before"))
    plane.cluster.create_ray(ray_object("RayCluster", "team-b", "after", 0))
    plane.compact()
    # The new server has no history from before the restart, so it responds with 410.
    wait_until("what came meanwhile", lambda: is_cached.get("team-b/after") is True, 90.0)
    wait_until("what went meanwhile", lambda: is_cached.get("team-b/before") is False, 30.0)
    wait_until("a new list", lambda: "RayCluster: watched again" in caplog.messages, 90.0)
    keys = {
        f"{cluster['metadata']['namespace']}/{cluster['metadata']['name']}" for cluster in plane.cluster.ray_clusters()
    }
    assert {obj.key for obj in operator.informers["RayCluster"].objects()} == keys
    assert operator.stop()
