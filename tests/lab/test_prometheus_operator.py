"""The chart and ``check`` on a real API server with a real Prometheus Operator; skipped if the lab is not built.

Pods are only objects here, so the user of ``check`` may list everything that it reads, and ask no Pod.
"""

import json
import shlex
import threading
import time
from collections.abc import Iterator
from contextlib import closing
from typing import Final

import pytest

from advisor.analysis.installation import monitoring
from advisor.sources.kubernetes.api.client import ClientSettings, connect
from advisor.sources.kubernetes.installation.prometheus import (
    PROMETHEUS_RULES,
    PROMETHEUSES,
    Prometheus,
    PrometheusRule,
)
from advisor.sources.kubernetes.installation.reader import InstallationReader
from fakes.kubernetes.api_server import write_kubeconfig
from fakes.processes import run_command, wait_until
from fakes.waiting import HANG_SECONDS
from lab.api_only import API_ONLY
from lab.binaries import toolbox
from lab.manifests import CHART, Objects, modes, rendered
from lab.prometheus_operator import PrometheusOperator, install_definitions, read_definitions
from tests.chart.broken_installations import BROKEN, list_value_options
from tests.chart.checked_cluster import NAMESPACE, OPERATOR, SERVICE, STACK, WATCHER, CheckedCluster, use_openshift
from tests.chart.conftest import helm
from tests.support import run

__all__ = ["helm"]

_MISSING: Final = toolbox().missing((*API_ONLY, "helm", "prometheus-operator", "google-crds"))
pytestmark = [
    pytest.mark.release,
    pytest.mark.skipif(bool(_MISSING), reason=f"the lab is not built ({', '.join(_MISSING)}); make lab-build"),
]
_READ: Final = {
    "": ["pods", "services", "configmaps", "namespaces"],
    "apps": ["deployments"],
    "coordination.k8s.io": ["leases"],
    "monitoring.coreos.com": ["*"],
    "monitoring.googleapis.com": ["*"],
}
_SHOWN_BY_OBJECTS: Final = (
    *(name for name, case in BROKEN.items() if case.fixed_by),
    "sidecar removed by an upgrade",
    "watcher beside a sidecar",
    "Prometheus sees only its namespace",
    "image cannot be pulled",
    "expired Lease",
    "no Alertmanager configured",
)
_OWN: Final = (SERVICE, WATCHER, f"{SERVICE}-operator")
_RULES: Final = f"PrometheusRule {NAMESPACE}/{SERVICE}"


@pytest.fixture(scope="module")
def objects(plane) -> Objects:
    return Objects(plane.cluster, NAMESPACE)


@pytest.fixture(scope="module")
def operator(plane, objects, tmp_path_factory) -> PrometheusOperator:
    return PrometheusOperator(plane, toolbox(), objects, tmp_path_factory.mktemp("prometheus-operator"))


@pytest.fixture(scope="module")
def kubeconfig(plane, objects, tmp_path_factory):
    """The kubeconfig of a user who may only get and list."""
    rbac, metadata = "rbac.authorization.k8s.io", {"name": "checker"}
    rules = [{"apiGroups": [group], "resources": names, "verbs": ["get", "list"]} for group, names in _READ.items()]
    binding = {
        "roleRef": {"apiGroup": rbac, "kind": "ClusterRole", **metadata},
        "subjects": [{"kind": "ServiceAccount", "namespace": NAMESPACE, **metadata}],
    }
    objects.apply(
        [
            {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata},
            {"apiVersion": f"{rbac}/v1", "kind": "ClusterRole", "metadata": metadata, "rules": rules},
            {"apiVersion": f"{rbac}/v1", "kind": "ClusterRoleBinding", "metadata": metadata, **binding},
        ]
    )
    return write_kubeconfig(tmp_path_factory.mktemp("checker") / "config", plane.api_address, plane.token("checker"))


@pytest.fixture
def deploy(plane, objects, operator) -> Iterator:
    """Put a cluster's objects on the API server, in place of those of the last call."""
    paths = []

    def clear():
        while paths:
            plane.cluster.delete(paths.pop(), gracePeriodSeconds=0)

    def replace(cluster):
        clear()
        manifests = [obj for obj in cluster.objects if obj["kind"] != "Namespace"]
        objects.ensure_namespaces(manifests)
        for manifest in manifests:
            paths.append(objects.path(manifest))
            plane.cluster.apply(paths[-1], manifest)
            if manifest["kind"] == "Pod":
                plane.cluster.patch(f"{paths[-1]}/status", {"status": manifest["status"] | {"podIP": None}})

    yield replace
    clear()


@pytest.fixture
def check(kubeconfig, capsys):
    """Run the command, and return its failed checks."""

    def call():
        exit_code = run("check", "--output=json", f"--kubeconfig={kubeconfig}")
        checks = json.loads(capsys.readouterr().out)["checks"]
        failed = [check for check in checks if check["outcome"] == "failed"]
        assert exit_code == bool(failed)
        return failed

    return call


def make_cluster(helm, values=STACK, *more, namespace=NAMESPACE):
    return CheckedCluster(helm.rendered(values, more, namespace=namespace), time.time())


def predict_selected(kubeconfig):
    """Return the monitors and rules that ``check`` takes the cluster's Prometheus to select."""
    with closing(connect(ClientSettings(kubeconfig=kubeconfig), threading.Event())) as client:
        reader = InstallationReader(client)
        (server,) = reader.list_objects(PROMETHEUSES, Prometheus)
        candidates = (*monitoring.list_monitors(reader), *reader.list_objects(PROMETHEUS_RULES, PrometheusRule))
        return {obj.title for obj in candidates if monitoring.explain_rejection(reader, server, obj) is None}


@pytest.mark.parametrize("kind", ["ServiceMonitor", "PodMonitor"])
def test_default_selectors_select_every_monitor_and_rule(helm, operator, deploy, check, kind):
    cluster = make_cluster(helm, {**STACK, "podMonitor.enabled": kind == "PodMonitor"})
    deploy(cluster)
    server = cluster.get("Prometheus", "prom")
    assert operator.list_selected(server) == {_RULES, *(f"{kind} {NAMESPACE}/{name}" for name in _OWN)}
    assert operator.read_rules(server)[_RULES] == cluster.get("PrometheusRule", SERVICE)["spec"]["groups"]
    assert check() == []


@pytest.mark.parametrize("name", _SHOWN_BY_OBJECTS)
def test_broken_installation_is_named_and_its_command_fixes_it(helm, operator, deploy, check, kubeconfig, name):
    case = BROKEN[name]

    def install(*more):
        cluster = make_cluster(helm, case.values, *more, namespace=case.namespace)
        case.change(cluster)
        deploy(cluster)
        assert operator.list_selected(cluster.get("Prometheus", "prom")) == predict_selected(kubeconfig)
        return check()

    failed = install()
    assert {check["link"] for check in failed} == case.links
    assert case.named in failed[0]["text"]
    if case.fixed_by:
        assert case.fixed_by in shlex.split(failed[0]["command"])
        assert install(*list_value_options(failed[0]["command"])) == []


@pytest.mark.parametrize(
    ("namespace", "labels", "value"),
    [
        (NAMESPACE, {}, "podMonitor.enabled=false"),
        (NAMESPACE, {}, "podMonitor.enabled=true"),
        ("monitoring", {"release": "prom"}, "podMonitor.enabled=false"),
    ],
    ids=["without the label", "PodMonitors", "in another namespace"],
)
def test_operator_has_one_selected_monitor_beside_kuberays_own(plane, operator, deploy, namespace, labels, value):
    cluster = CheckedCluster([], time.time())
    cluster.add_kuberay_monitor(namespace, **labels)
    deploy(cluster)
    helm = (toolbox().path("helm"), f"--namespace={NAMESPACE}", f"--kubeconfig={plane.kubeconfig}")
    values = f"--set=monitoring.kubePrometheusStack=prom,{value}"
    try:
        # The chart must not take its own monitor for another one, and remove it in an upgrade.
        for _ in range(2):
            run_command([*helm, "upgrade", "--install", "advisor", CHART, values])
            selected = operator.list_selected(cluster.get("Prometheus", "prom"))
            assert sum(title.endswith((f"/{OPERATOR}", f"/{SERVICE}-operator")) for title in selected) == 1
    finally:
        run_command([*helm, "uninstall", "advisor", "--ignore-not-found"])


def test_selectors_of_openshift_give_monitors_to_prometheus_and_rules_to_the_ruler(helm, operator, deploy, check):
    cluster = make_cluster(helm, {"monitoring.platform": "openshift"})
    use_openshift(cluster)
    deploy(cluster)
    monitors = {f"ServiceMonitor {NAMESPACE}/{name}" for name in _OWN}
    assert operator.list_selected(cluster.get("Prometheus", "prom")) == monitors
    ruler = cluster.get("ThanosRuler", "ruler")
    wait_until("the ruler's files", lambda: _RULES in operator.read_rules(ruler), HANG_SECONDS)
    written = [rule for group in operator.read_rules(ruler)[_RULES] for rule in group["rules"]]
    assert len(written) == sum(len(group["rules"]) for group in cluster.groups)
    assert {rule["labels"]["namespace"] for rule in written} == {NAMESPACE}
    assert check() == []


@pytest.mark.parametrize("mode", modes(), ids=lambda mode: mode.name)
def test_real_crds_accept_the_monitors_and_rules_of_each_mode(objects, operator, mode):
    manifests = rendered(toolbox(), "--values", mode, namespace=NAMESPACE)
    manifests = [manifest for manifest in manifests if manifest["apiVersion"].startswith("monitoring.coreos.com/")]
    objects.ensure_namespaces(manifests)
    # A server-side apply refuses unknown fields too.
    assert len(objects.apply(manifests, is_trial=True)) == len(manifests)


@pytest.mark.parametrize("values", ["prometheusRule.set=all", "serve.login.existingSecret=login"])
def test_real_crds_of_google_accept_monitors_and_rules(objects, values):
    kinds = {"PodMonitoring", "ClusterRules"}
    install_definitions(objects, read_definitions(toolbox().path("google-crds"), kinds))
    manifests = rendered(toolbox(), f"--set=monitoring.platform=google,{values}", namespace=NAMESPACE)
    assert kinds < {answer["kind"] for answer in objects.apply(manifests, is_trial=True)}
