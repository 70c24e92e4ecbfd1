"""Broken installations, and what ``check`` must say about each."""

import shlex
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from typing import Final

from advisor.sidecar.export.input_checks import check_log, check_objects
from fakes.kubernetes.operator_cluster import format_time
from fakes.service.running_service import failure
from tests.chart.checked_cluster import NAMESPACE, OPERATOR, SERVICE, STACK, WATCHER, CheckedCluster

SIDECAR: Final = {**STACK, "sidecar.enabled": True, "watcher.enabled": False}


@dataclass(frozen=True)
class Broken:
    """A broken installation: the links that fail, a text that the first must name, and the value that fixes it."""

    links: set[str]
    named: str
    change: Callable[[CheckedCluster], object] = lambda _: None
    values: dict[str, object] = field(default_factory=lambda: STACK)
    namespace: str = NAMESPACE
    fixed_by: str = ""


def select_nothing(cluster):
    cluster.targets, cluster.groups = {}, []


def add_unselected_monitor(cluster):
    cluster.add_kuberay_monitor()
    cluster.targets[OPERATOR] = []


def add_second_monitor(cluster):
    cluster.add_kuberay_monitor("monitoring", release="prom")
    cluster.targets[OPERATOR] *= 2


def confine_prometheus(cluster):
    for kind in ("serviceMonitor", "rule"):
        del cluster.get("Prometheus", "prom")["spec"][f"{kind}NamespaceSelector"]
    select_nothing(cluster)


def fail_image_pull(cluster):
    waiting = {"reason": "ImagePullBackOff", "message": "Back-off pulling image"}
    status = {"phase": "Pending", "conditions": [], "containerStatuses": [{"state": {"waiting": waiting}}]}
    cluster.get("Pod", f"{WATCHER}-0")["status"] |= status


def withhold_rbac(cluster):
    cluster.inputs[1:] = [check_log("403: forbidden", is_file=False), check_objects(["RayCluster"])]


def expire_lease(cluster):
    cluster.get("Lease", "ray-operator-leader")["spec"]["renewTime"] = format_time(cluster.now - 7200)


def inject(cluster, args=("sidecar", "--login-token-file=/token")):
    ports = [{"name": "advisor", "containerPort": 8090}]
    sidecar = {"name": "kuberay-advisor-sidecar", "image": "kuberay-advisor", "args": list(args), "ports": ports}
    cluster.get("Pod", f"{OPERATOR}-0")["spec"]["initContainers"] = [sidecar]


def fail_analyses(cluster):
    cluster.analyses = replace(cluster.analyses, failures=2, last_failure=failure("connection refused"))


def confine_grafana(cluster):
    cluster.get("Pod", "grafana-0")["spec"]["containers"][0]["env"].pop()


def use_old_prometheus(cluster):
    cluster.get("Prometheus", "prom")["spec"]["version"] = "v2.39.1"


NO_OPERATOR_MONITOR: Final = {**STACK, "monitoring.operatorMonitor": False}
BROKEN: Final = {
    "wrong name of the stack": Broken(
        {"scrape", "rules"},
        "release=monitoring",
        select_nothing,
        {**STACK, "monitoring.kubePrometheusStack": "monitoring"},
        fixed_by="monitoring.kubePrometheusStack=prom",
    ),
    "only KubeRay's monitor, without the label": Broken(
        {"scrape"},
        "ServiceMonitor kuberay/kuberay-operator",
        add_unselected_monitor,
        NO_OPERATOR_MONITOR,
        fixed_by="monitoring.operatorMonitor=true",
    ),
    "second monitor in another namespace": Broken(
        {"scrape"}, "2 times", add_second_monitor, fixed_by="monitoring.operatorMonitor=false"
    ),
    "PodMonitors, but none for the operator": Broken(
        {"scrape"},
        "operator is not scraped",
        lambda cluster: cluster.targets.pop(OPERATOR),
        {**NO_OPERATOR_MONITOR, "podMonitor.enabled": True},
        fixed_by="monitoring.operatorMonitor=true",
    ),
    "chart in another namespace": Broken(
        {"watcher"},
        "in tools",
        values={},
        namespace="tools",
        fixed_by=f"operator.namespace={NAMESPACE}",
    ),
    "Grafana sees only its namespace": Broken(
        {"dashboards"}, "only into monitoring", confine_grafana, fixed_by="dashboards.namespace=monitoring"
    ),
    "Prometheus without native histograms": Broken(
        {"rules"}, "v2.39.1", use_old_prometheus, fixed_by="nativeHistograms=never"
    ),
    "sidecar removed by an upgrade": Broken({"watcher"}, "post-renderer", values=SIDECAR),
    "watcher beside a sidecar": Broken({"watcher"}, "beside", inject),
    "Prometheus sees only its namespace": Broken({"scrape", "rules"}, "its own namespace", confine_prometheus),
    "image cannot be pulled": Broken({"watcher"}, "ImagePullBackOff", fail_image_pull),
    "no RBAC rules": Broken({"log", "rbac"}, "403", withhold_rbac),
    "expired Lease": Broken({"leader"}, "expired", expire_lease),
    "service cannot reach the watcher": Broken({"service"}, "connection refused", fail_analyses),
    "scrape is blocked": Broken(
        {"scrape"}, "deadline exceeded", lambda cluster: cluster.targets[SERVICE][0].update(error="deadline exceeded")
    ),
    "job that the rules do not read": Broken(
        {"scrape"}, "job ray", lambda cluster: cluster.targets[OPERATOR][0].update(job="ray")
    ),
    "monitor rejected": Broken({"scrape"}, "no target", lambda cluster: cluster.targets.pop(WATCHER)),
    "rules rejected": Broken({"rules"}, "not loaded", lambda cluster: cluster.groups.clear()),
    "rule fails": Broken(
        {"rules"},
        "duplicate series",
        lambda cluster: cluster.groups[0]["rules"][0].update(health="err", lastError="duplicate series"),
    ),
    "no Alertmanager configured": Broken(
        {"alertmanager"}, "no Alertmanager", lambda cluster: cluster.get("Prometheus", "prom")["spec"].pop("alerting")
    ),
    "no Alertmanager runs": Broken({"alertmanager"}, "none of its", lambda cluster: cluster.alertmanagers.clear()),
}


def list_value_options(command):
    """Return the options of a helm command that set values."""
    words = shlex.split(command)
    return words[next(place for place, word in enumerate(words) if word.startswith(("--set", "--values"))) :]
