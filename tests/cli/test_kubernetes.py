"""`analyze --kubernetes` against an API server on loopback, with a simulated operator behind it."""

import re
import time
from collections.abc import Callable
from datetime import UTC, datetime
from itertools import product

import pytest
import yaml

from fakes.kubernetes.api_server import ApiServer, ReceivedRequest, raw
from fakes.kubernetes.operator_cluster import (
    POD,
    get_metrics_path,
    install_operator,
    make_container,
    make_log_line,
    put_deployment,
    put_operator_pod,
    put_pulled_pod,
    read_idle_metrics,
    simulated_metrics,
)
from fakes.paths import ROOT
from scripts.manual_pages import read_example
from tests.cli.live_cluster import Cluster, forbid, serve_cluster
from tests.support import UNSIMULATED_FLAG

WORKLOADS = ROOT / "advisor" / "examples" / "workloads"


@pytest.fixture
def cluster(tmp_path, capsys):
    with serve_cluster(tmp_path, capsys) as served_cluster:
        yield served_cluster


def test_an_operator_is_found_and_analysed_with_reads_alone(cluster: Cluster) -> None:
    install_operator(cluster.api, "--reconcile-concurrency=1", "--qps=100", "--burst=200")
    cluster.api.put(raw("RayCluster", "one"))
    cluster.api.say(f"kuberay/{POD}", *make_log_line(time.time(), "a line"))
    with simulated_metrics(cluster.api, WORKLOADS / "burst.yaml"):
        report = cluster.analyze("--kubernetes", UNSIMULATED_FLAG, seconds=3)
    settings = report["settings"]
    assert report["source"]["kind"] == "kubernetes"
    assert settings["version"] == "v1.7.0"
    assert (settings["qps"]["value"], settings["cpu_limit_cores"]["value"]) == (100.0, 0.1)
    assert report["source"]["object_changes"] == 1
    assert report["source"]["log_lines"] == 1
    assert report["findings"][0]["code"] == "workers-saturated"
    assert cluster.api.verbs == {"GET"}


def test_kubectl_plugin_defaults_to_the_cluster(cluster: Cluster, monkeypatch) -> None:
    install_operator(cluster.api)
    monkeypatch.setattr("sys.argv", ["/usr/local/bin/kubectl-kuberay_advisor"])
    report = cluster.analyze("-n", "kuberay")
    assert report["source"]["kind"] == "kubernetes"


def test_the_documented_role_allows_every_request(cluster: Cluster) -> None:
    rules = yaml.safe_load(read_example("analyze", "with-only-kubectl"))["rules"]
    allowed = {
        (group, resource, verb)
        for rule in rules
        if "resources" in rule
        for group, resource, verb in product(rule["apiGroups"], rule["resources"], rule["verbs"])
    }
    install_operator(cluster.api)
    cluster.api.forwarded[f"kuberay/{POD}"] = read_idle_metrics
    cluster.analyze("--kubernetes")
    used = {get_rbac_access(request) for request in cluster.api.requests if request.path != "/metrics"}
    assert {"nonResourceURLs": ["/metrics"], "verbs": ["get"]} in rules
    assert ("", "pods/portforward", "get") in used
    assert used <= allowed
    assert cluster.api.verbs == {"GET"}


def get_rbac_access(request: ReceivedRequest) -> tuple[str, str, str]:
    """Return a request's API group, resource and verb, as RBAC sees them."""
    match = re.fullmatch(
        r"/(?:api|apis/(?P<group>[^/]+))/[^/]+(?:/namespaces/[^/]+)?/(?P<resource>[^/]+)(?P<name>/[^/]+)?(?P<sub>/[^/]+)?.*",
        request.path,
    )
    assert match is not None, request
    verb = "watch" if "watch" in request.query else "get" if match["name"] else "list"
    return match["group"] or "", match["resource"] + (match["sub"] or ""), verb


def test_what_is_forbidden_is_left_out_and_named(cluster: Cluster) -> None:
    install_operator(cluster.api)
    cluster.api.refuse = forbid("/log", "/rayclusters", "/nodes/")
    cluster.api.proxied[get_metrics_path()] = read_idle_metrics
    cluster.hold_scrapes_until(lambda: cluster.count_requests("/nodes/"))
    notes = cluster.read_notes()
    assert '{apiGroups: [""], resources: ["pods/log"], verbs: [get]}' in notes["the log"]
    assert '{apiGroups: ["ray.io"], resources: ["rayclusters"]' in notes["objects of kind RayCluster"]
    assert 'resources: ["nodes/proxy"]' in notes["CPU throttling and memory of the container"]


def test_rights_in_one_namespace_are_enough(cluster: Cluster) -> None:
    install_operator(cluster.api, namespace="default")
    cluster.api.put(raw("RayCluster", "one", namespace="default"))
    cluster.api.refuse = lambda request: None if "/namespaces/default/" in request.path else 403
    cluster.api.proxied[get_metrics_path(namespace="default")] = read_idle_metrics
    report = cluster.analyze("--kubernetes")
    assert report["source"]["object_changes"] == 1
    assert "objects of kind RayCluster outside of default" in [note["where"] for note in report["source"]["notes"]]


def test_view_role_in_two_namespaces_gets_start_phases(cluster: Cluster) -> None:
    """Kubernetes' role `view` has no pods/proxy; the Events show the image pull."""
    install_operator(cluster.api, "--watch-namespace=team-a", namespace="ray-system")
    created = int(time.time()) - 70
    cluster.api.put(raw("RayCluster", "one", creationTimestamp=datetime.fromtimestamp(created, UTC).isoformat()))
    put_pulled_pod(cluster.api, created)
    cluster.api.refuse = lambda request: (
        None if re.search("/(ray-system|team-a)/(?!.*/(proxy|portforward))", request.path) else 403
    )
    report = cluster.analyze("--kubernetes")
    assert report["starts"][0]["phases"]["image_pull"] == 60.0
    assert report["findings"][0]["code"] == "insufficient-data"
    assert not report.get("ask")
    assert any('["pods/proxy"]' in note["message"] for note in report["source"]["notes"])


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
    settings = cluster.analyze("--kubernetes")["settings"]
    assert (settings["qps"]["value"], settings["burst"]["value"]) == (50.0, 80.0)


def test_stated_version_and_arguments_replace_those_of_the_pod(cluster: Cluster) -> None:
    install_operator(cluster.api, "--qps=7", "--burst=80")
    settings = cluster.analyze("--kubernetes", "--version=1.5.1", "--args=--qps=37")["settings"]
    default_burst = 200.0
    assert (settings["version"], settings["qps"]["value"], settings["burst"]["value"]) == ("1.5.1", 37.0, default_burst)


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


def _without_pod(api):
    put_deployment(api, status={"conditions": [{"type": "ReplicaFailure", "message": "exceeded quota: pods"}]})


def _served_by_a_provider(api: ApiServer) -> None:
    """Add a RayCluster without a KubeRay operator, and an unrelated operator."""
    spec = {"selector": {}, "template": {"spec": {"containers": [{"name": "manager", "image": "kueue"}]}}}
    api.put(raw("Deployment", "kueue-controller-manager") | {"spec": spec})
    api.put(raw("RayCluster", "one") | {"status": {"state": "ready"}})


@pytest.mark.parametrize(
    ("prepare", "exit_code", "parts"),
    [
        (lambda _: None, 4, ("no Deployment of KubeRay",)),
        (_two, 2, ("2 operators", "kuberay/kuberay-operator", "ray-system/kuberay-operator", "--namespace")),
        (lambda api: install_operator(api, replicas=0), 4, ("scaled to zero", "--replicas=1")),
        (_without_pod, 4, ("no Pod", "exceeded quota: pods", "kubectl -n kuberay describe")),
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


def test_record_writes_setup_and_objects_of_a_cluster(cluster: Cluster) -> None:
    install_operator(cluster.api, "--qps=30")
    cluster.api.put(raw("RayCluster", "one"))
    recording = cluster.record()
    setup = recording.setup()
    assert (setup.version, setup.args) == ("v1.7.0", ("/manager", "--qps=30"))
    assert (setup.container_index, setup.command_length) == (0, 1)
    assert (setup.namespace, setup.deployment, setup.container) == ("kuberay", "kuberay-operator", "kuberay-operator")
    assert {change.name for change in recording.changes()} == {POD, "one"}


def test_recording_keeps_that_openshift_ai_owns_the_deployment(cluster: Cluster) -> None:
    owner = {"apiVersion": "components.platform.opendatahub.io/v1alpha1", "kind": "Ray", "controller": True}
    install_operator(cluster.api, metadata={"ownerReferences": [owner]})
    assert cluster.record().setup().manager == "openshift-ai"


def test_pseudonyms_cover_where_the_operator_runs(cluster):
    install_operator(cluster.api, namespace="secret-team")
    recording = cluster.record("--pseudonyms")
    setup = recording.setup()
    assert not {setup.namespace, setup.deployment, setup.container} & {"secret-team", "kuberay-operator", None}
    assert [change.namespace for change in recording.changes()] == [setup.namespace]


def test_record_leaves_no_folder_without_an_operator_pod(cluster, tmp_path):
    _without_pod(cluster.api)
    assert cluster.run("record", "--kubernetes", "--out", str(tmp_path / "it")).returncode == 4
    assert not (tmp_path / "it").exists()


@pytest.mark.long
@pytest.mark.parametrize(("added", "cores"), [({}, 0), ({"cpu": "200m"}, 0.2)], ids=["no limit", "a LimitRange"])
def test_cpu_limit_that_the_deployment_lacks_is_that_of_its_pod(cluster, added, cores):
    limits = {"memory": "512Mi"}
    put_deployment(cluster.api, container={"resources": {"limits": limits}})
    put_operator_pod(cluster.api, containers=[make_container(resources={"limits": limits | added})])
    cluster.api.proxied[get_metrics_path()] = read_idle_metrics
    assert cluster.analyze("--kubernetes")["settings"]["cpu_limit_cores"]["value"] == cores
