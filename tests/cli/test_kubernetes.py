"""`analyze --kubernetes` against an API server on loopback, with a simulated operator behind it."""

import json
import re
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from datetime import UTC, datetime
from itertools import product
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.docs.pages import read_example
from tests.kubernetes.fake_api_server import ApiServer, Asked, raw, served, write_kubeconfig
from tests.kubernetes.operator_cluster import POD, install_operator, put_pulled_pod, simulated_metrics
from tests.support import PATIENT_MAIN, ROOT

WORKLOADS = ROOT / "advisor" / "examples" / "workloads"


class Cluster:
    """An API server, and the product run against it."""

    def __init__(self, folder: Path, address: str, api: ApiServer) -> None:
        self.api = api
        self._folder = folder
        self._kubeconfig = write_kubeconfig(folder / "kubeconfig", address)

    def run(self, *args: str, program: str = "kuberay-advisor") -> "subprocess.CompletedProcess[str]":
        """Run a command with the cluster's kubeconfig."""
        start = f"import sys; sys.argv[0] = {program!r}; {PATIENT_MAIN}"
        command = [sys.executable, "-c", start, *args, "--kubeconfig", str(self._kubeconfig)]
        return subprocess.run(command, capture_output=True, text=True, check=False, timeout=60, cwd=self._folder)

    def analyze(self, *args: str, seconds: int = 2, program: str = "kuberay-advisor") -> dict[str, Any]:
        """Observe for some seconds, and return the report."""
        done = self.run(
            "analyze", *args, "--for", f"{seconds}s", "--interval", "0.5s", "--output", "json", program=program
        )
        assert done.returncode == 0, done.stderr
        report: dict[str, Any] = json.loads(done.stdout)
        return report


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[Cluster]:
    api = ApiServer()
    with served(api) as address:
        yield Cluster(tmp_path, address, api)


def test_an_operator_is_found_and_analysed_with_reads_alone(cluster: Cluster) -> None:
    install_operator(cluster.api, "--reconcile-concurrency=1", "--qps=100", "--burst=200")
    cluster.api.put(raw("RayCluster", "one"))
    cluster.api.say(f"kuberay/{POD}", "2026-12-24T12:00:00.000000001Z", '{"level":"info","ts":"2026-12-24T12:00:00Z"}')
    with simulated_metrics(cluster.api, WORKLOADS / "burst.yaml"):
        report = cluster.analyze("--kubernetes")
    settings = report["settings"]
    assert report["source"]["kind"] == "kubernetes"
    assert settings["version"] == "v1.7.0"
    assert (settings["qps"]["value"], settings["cpu_limit_cores"]["value"]) == (100.0, 0.1)
    assert report["source"]["object_changes"] == 1
    assert report["source"]["log_lines"] == 1
    assert report["findings"][0]["code"] == "workers-saturated"
    assert cluster.api.verbs == {"GET"}


def test_kubectl_plugin_defaults_to_the_cluster(cluster: Cluster) -> None:
    install_operator(cluster.api)
    with simulated_metrics(cluster.api, WORKLOADS / "steady-arrivals.yaml"):
        report = cluster.analyze("-n", "kuberay", program="/usr/local/bin/kubectl-kuberay_advisor")
    assert report["source"]["kind"] == "kubernetes"


def test_the_documented_role_allows_every_request(cluster: Cluster) -> None:
    rules = yaml.safe_load(read_example("analyze", "with-only-kubectl"))["rules"]
    allowed = {
        (group, resource, verb)
        for rule in rules
        for group, resource, verb in product(rule["apiGroups"], rule["resources"], rule["verbs"])
    }
    install_operator(cluster.api)
    with simulated_metrics(cluster.api, WORKLOADS / "steady-arrivals.yaml"):
        cluster.analyze("--kubernetes")
    assert {access_of(asked) for asked in cluster.api.asked} <= allowed


def access_of(asked: Asked) -> tuple[str, str, str]:
    """API group, resource and verb of a request, as the API server's authorizer sees them."""
    match = re.fullmatch(
        r"/(?:api|apis/(?P<group>[^/]+))/[^/]+(?:/namespaces/[^/]+)?/(?P<resource>[^/]+)(?P<name>/[^/]+)?(?P<sub>/[^/]+)?.*",
        asked.path,
    )
    assert match is not None
    verb = "watch" if "watch" in asked.query else "get" if match["name"] else "list"
    return match["group"] or "", match["resource"] + (match["sub"] or ""), verb


def forbid(*parts: str) -> Callable[[Asked], int | None]:
    return lambda asked: 403 if any(part in asked.path for part in parts) else None


def test_what_is_forbidden_is_left_out_and_named(cluster: Cluster) -> None:
    install_operator(cluster.api)
    cluster.api.refuse = forbid("/log", "/rayclusters", "/nodes/")
    with simulated_metrics(cluster.api, WORKLOADS / "steady-arrivals.yaml"):
        notes = {one["where"]: one["message"] for one in cluster.analyze("--kubernetes")["source"]["notes"]}
    assert '{apiGroups: [""], resources: ["pods/log"], verbs: [get]}' in notes["the log"]
    assert '{apiGroups: ["ray.io"], resources: ["rayclusters"]' in notes["objects of kind RayCluster"]
    assert 'resources: ["nodes/proxy"]' in notes["CPU throttling and memory of the container"]


def test_rights_in_one_namespace_are_enough(cluster: Cluster) -> None:
    install_operator(cluster.api, namespace="default")
    cluster.api.put(raw("RayCluster", "one", namespace="default"))
    cluster.api.refuse = lambda asked: None if "/namespaces/default/" in asked.path else 403
    with simulated_metrics(cluster.api, WORKLOADS / "steady-arrivals.yaml"):
        cluster.api.proxied = {
            path.replace("/kuberay/", "/default/"): read for path, read in cluster.api.proxied.items()
        }
        report = cluster.analyze("--kubernetes")
    assert report["source"]["object_changes"] == 1


def test_view_role_in_two_namespaces_gets_start_phases(cluster: Cluster) -> None:
    """Kubernetes' role `view` has no pods/proxy; the Events show the image pull."""
    install_operator(cluster.api, "--watch-namespace=team-a", namespace="ray-system")
    created = int(time.time()) - 70
    cluster.api.put(raw("RayCluster", "one", creationTimestamp=datetime.fromtimestamp(created, UTC).isoformat()))
    put_pulled_pod(cluster.api, created)
    cluster.api.refuse = lambda asked: None if re.search("/(ray-system|team-a)/(?!.*/proxy)", asked.path) else 403
    report = cluster.analyze("--kubernetes", seconds=4)
    assert report["starts"][0]["phases"]["image_pull"] == 60.0
    assert report["findings"][0]["code"] == "insufficient-data"
    assert not report.get("ask")
    assert any('["pods/proxy"]' in one["message"] for one in report["source"]["notes"])


def test_operator_config_file_overrides_its_flags(cluster: Cluster) -> None:
    data = {"config.yaml": "kind: Configuration\nreconcileConcurrency: 4\nqps: 50\nburst: 80\n"}
    cluster.api.put({"kind": "ConfigMap", "metadata": {"name": "kuberay-config", "namespace": "kuberay"}, "data": data})
    install_operator(
        cluster.api,
        "--config=/etc/kuberay/config.yaml",
        "--qps=7",
        container={"volumeMounts": [{"name": "config", "mountPath": "/etc/kuberay"}]},
        volumes=[{"name": "config", "configMap": {"name": "kuberay-config"}}],
    )
    with simulated_metrics(cluster.api, WORKLOADS / "steady-arrivals.yaml"):
        settings = cluster.analyze("--kubernetes")["settings"]
    assert (settings["qps"]["value"], settings["burst"]["value"]) == (50.0, 80.0)


def test_another_operator_is_found_by_its_profile(cluster: Cluster) -> None:
    spec = {"containers": [{"name": "manager", "image": "spark:2.5.0", "args": ["--metrics-bind-address=:8123"]}]}
    for name in ("spark-operator-controller", "spark-operator-webhook"):
        deployment = {"selector": {"matchLabels": {"app": name}}, "template": {"spec": spec}}
        cluster.api.put(raw("Deployment", name) | {"spec": deployment})
        cluster.api.put(raw("Pod", name, labels={"app": name}) | {"spec": spec, "status": {"phase": "Running"}})
    path = "/api/v1/namespaces/team-a/pods/spark-operator-controller:8123/proxy/metrics"
    cluster.api.proxied[path] = lambda: b'workqueue_depth{controller="sparkapplication"} 0\n'
    report = cluster.analyze("--kubernetes", "--profile", "spark-operator")
    assert report["profile"]["name"] == "spark-operator"
    assert any(name.startswith("controllers.sparkapplication.") for name in report["figures"])


def _two(api: ApiServer) -> None:
    install_operator(api)
    install_operator(api, namespace="ray-system")


def _served_by_a_provider(api: ApiServer) -> None:
    """Beside an operator with another profile."""
    spec = {"selector": {}, "template": {"spec": {"containers": [{"name": "manager", "image": "kueue"}]}}}
    api.put(raw("Deployment", "kueue-controller-manager") | {"spec": spec})
    api.put(raw("RayCluster", "one") | {"status": {"state": "ready"}})


@pytest.mark.parametrize(
    ("prepare", "exit_code", "parts"),
    [
        (lambda _: None, 4, ("no Deployment of KubeRay",)),
        (_two, 2, ("2 operators", "kuberay/kuberay-operator", "ray-system/kuberay-operator", "--namespace")),
        (lambda api: install_operator(api, replicas=0), 4, ("scaled to zero", "--replicas=1")),
        (lambda api: install_operator(api, phase="Pending"), 4, (f"{POD} is Pending", "kubectl -n kuberay describe")),
        (_served_by_a_provider, 4, ("provider", "Kueue")),
    ],
)
def test_without_one_running_operator_the_reason_is_shown(
    cluster: Cluster, prepare: Callable[[ApiServer], None], exit_code: int, parts: tuple[str, ...]
) -> None:
    prepare(cluster.api)
    done = cluster.run("analyze", "--kubernetes")
    assert done.returncode == exit_code
    assert [part for part in parts if part not in done.stderr] == []


def test_record_writes_setup_and_objects_of_a_cluster(cluster: Cluster, tmp_path: Path) -> None:
    install_operator(cluster.api, "--qps=30")
    cluster.api.put(raw("RayCluster", "one"))
    with simulated_metrics(cluster.api, WORKLOADS / "burst.yaml"):
        done = cluster.run("record", "--kubernetes", "--for", "2s", "--interval", "0.5s", "--out", str(tmp_path / "it"))
    assert done.returncode == 0, done.stderr
    setup = json.loads((tmp_path / "it" / "setup.json").read_text())
    assert (setup["version"], setup["args"]) == ("v1.7.0", ["/manager", "--qps=30"])
    assert (tmp_path / "it" / "objects.jsonl.gz").exists()
