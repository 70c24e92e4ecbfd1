"""A cluster for ``check``: KubeRay, kube-prometheus-stack with its default selectors, and the rendered chart.

Each case states the targets and rules that its Prometheus would have. The lab gives the same objects to a real
Prometheus Operator (tests/lab/test_prometheus_operator.py).
"""

import copy
import json
from collections.abc import Iterable
from typing import Any, Final

import msgspec

from advisor.sidecar.export.input_checks import check_log, check_metrics, check_objects
from fakes.kubernetes.api_server import ApiServer
from fakes.kubernetes.operator_cluster import format_time
from fakes.paths import ROOT
from fakes.service.running_service import World, target
from tests.chart.helm import Manifest, parsed

NAMESPACE: Final = "kuberay"
LOGIN: Final = {"watcher.login.existingSecret": "advisor-watcher"}
STACK: Final = {"monitoring.kubePrometheusStack": "prom", **LOGIN}
OPERATOR, SERVICE, WATCHER = "kuberay-operator", "advisor-kuberay-advisor", "advisor-kuberay-advisor-watcher"
_PORTS: Final = {OPERATOR: 8080, SERVICE: 8095, WATCHER: 8090}
_UNREAD_KINDS: Final = ("ServiceAccount", "Role", "RoleBinding", "ClusterRole", "ClusterRoleBinding")
_VERSIONS: Final = {"Lease": "coordination.k8s.io/v1", "Pod": "v1", "Namespace": "v1"}


def make_object(kind: str, namespace: str, name: str, labels: dict[str, str] | None = None, **spec: Any) -> Manifest:
    metadata = {"name": name, "namespace": namespace, "labels": labels or {}}
    version = _VERSIONS.get(kind, "monitoring.coreos.com/v1")
    return {"apiVersion": version, "kind": kind, "metadata": metadata, "spec": spec}


def read_kuberay(*kinds: str) -> list[Manifest]:
    """Return objects of KubeRay's rendered chart."""
    manifests = parsed((ROOT / "tests/shared/manifests/namespaced.yaml").read_text(encoding="utf-8"))
    return [manifest for manifest in manifests if manifest["kind"] in kinds]


def make_stack() -> list[Manifest]:
    """Return Prometheus and Grafana as the release `prom` of kube-prometheus-stack has them by default."""
    kinds = ("serviceMonitor", "podMonitor", "rule")
    selectors = {f"{kind}Selector": {"matchLabels": {"release": "prom"}} for kind in kinds}
    selectors |= {f"{kind}NamespaceSelector": {} for kind in kinds}
    alerting = {"alertmanagers": [{"namespace": "monitoring", "name": "alertmanager", "port": "http-web"}]}
    variables = {"LABEL": "grafana_dashboard", "LABEL_VALUE": "1", "NAMESPACE": "ALL"}
    environment = [{"name": name, "value": value} for name, value in variables.items()]
    loader = {"name": "grafana-sc-dashboard", "image": "k8s-sidecar", "env": environment}
    server = {"name": "prometheus", "image": "prometheus"}
    labels = {"app.kubernetes.io/name": "prometheus", "prometheus": "prom"}
    return [
        make_object("Prometheus", "monitoring", "prom", alerting=alerting, routePrefix="/", **selectors),
        make_object("Pod", "monitoring", "prometheus-prom-0", labels, containers=[server]),
        make_object("Pod", "monitoring", "grafana-0", {"app.kubernetes.io/name": "grafana"}, containers=[loader]),
    ]


class CheckedCluster:
    """Objects, and what their Pods answer; a case changes them before `fill`."""

    def __init__(self, chart: Iterable[Manifest], now: float) -> None:
        installed = [copy.deepcopy(obj) for obj in chart if obj["kind"] not in (*_UNREAD_KINDS, "Pod")]
        lease = {"holderIdentity": f"{OPERATOR}-0_1234", "leaseDurationSeconds": 3600, "renewTime": format_time(now)}
        self.now = now
        self.objects = [*read_kuberay("Deployment", "Service"), *make_stack(), *installed]
        self.objects.append(make_object("Lease", NAMESPACE, "ray-operator-leader", **lease))
        self.set_operator("--reconcile-concurrency=10", cpu_limit="1")
        for deployment in self.list("Deployment"):
            template, metadata = copy.deepcopy(deployment["spec"]["template"]), deployment["metadata"]
            name, labels = f"{metadata['name']}-0", template["metadata"]["labels"]
            self.objects.append(make_object("Pod", metadata["namespace"], name, labels, **template["spec"]))
        for number, pod in enumerate(self.list("Pod"), 1):
            ready = [{"type": "Ready", "status": "True"}]
            pod["status"] = {"phase": "Running", "podIP": f"10.0.0.{number}", "conditions": ready}
        self.targets = {name: [{"job": name}] for name in _PORTS}
        self.groups = [
            {
                "name": group["name"],
                "file": f"/etc/prometheus/{rules['metadata']['namespace']}-{rules['metadata']['name']}-uid.yaml",
                "rules": [{"name": rule.get("alert") or rule["record"], "health": "ok"} for rule in group["rules"]],
            }
            for rules in self.list("PrometheusRule")
            for group in rules["spec"]["groups"]
        ]
        self.alertmanagers = [{"url": "http://10.0.1.1:9093/api/v2/alerts"}]
        self.inputs = [
            check_metrics("http://10.0.0.3:8080/metrics", ""),
            check_log("", is_file=False),
            check_objects([]),
        ]
        self.analyses = target("kuberay/kuberay-operator")

    def list(self, kind: str) -> list[Manifest]:
        return [obj for obj in self.objects if obj["kind"] == kind]

    def get(self, kind: str, name: str) -> Manifest:
        return next(obj for obj in self.list(kind) if obj["metadata"]["name"] == name)

    def set_operator(self, *flags: str, cpu_limit: str) -> None:
        """Replace the flag for the workers and the CPU limit in the operator's Deployment."""
        container = self.get("Deployment", OPERATOR)["spec"]["template"]["spec"]["containers"][0]
        others = (flag for flag in container["args"] if not flag.startswith("--reconcile-concurrency"))
        container["args"] = [*others, *flags]
        container["resources"]["limits"]["cpu"] = cpu_limit

    def add_kuberay_monitor(self, namespace: str = NAMESPACE, **labels: str) -> None:
        """Add the ServiceMonitor of KubeRay's chart."""
        (monitor,) = read_kuberay("ServiceMonitor")
        monitor["metadata"] |= {"namespace": namespace, "labels": labels}
        monitor["spec"]["namespaceSelector"] = {"matchNames": [NAMESPACE]}
        self.objects.append(monitor)

    def fill(self, api: ApiServer) -> None:
        """Put objects and answers into a server."""
        for obj in self.objects:
            api.put(obj | {"metadata": {"namespace": ""} | obj["metadata"]})
        # Of Pods with the same name, that in the operator's namespace answers.
        listed = sorted(self.list("Pod"), key=lambda pod: pod["metadata"]["namespace"] == NAMESPACE)
        pods = {pod["metadata"]["name"].removesuffix("-0"): pod for pod in listed}
        targets = [
            {
                "scrapePool": f"serviceMonitor/{NAMESPACE}/{name}/{number}",
                "scrapeUrl": f"http://{stated.get('host') or pods[name]['status']['podIP']}:{_PORTS[name]}/metrics",
                "labels": {"job": stated["job"]},
                "health": "down" if "error" in stated else "up",
                "lastError": stated.get("error", ""),
            }
            for name, own in self.targets.items()
            for number, stated in enumerate(own)
            if name in pods
        ]
        data = {
            "targets": {"activeTargets": targets},
            "rules": {"groups": self.groups},
            "alertmanagers": {"activeAlertmanagers": self.alertmanagers},
        }
        answers = {
            ("prometheus-prom", f"9090/proxy/api/v1/{path}"): json.dumps({"status": "success", "data": value}).encode()
            for path, value in data.items()
        }
        for name in (WATCHER, OPERATOR):
            answers[name, "8090/proxy/v1/checks"] = msgspec.json.encode(self.inputs)
        answers[SERVICE, "8095/proxy/data"] = World(targets=[self.analyses]).client().get("/data?export=json").data
        for (name, route), body in answers.items():
            if name in pods:
                path = f"/api/v1/namespaces/{pods[name]['metadata']['namespace']}/pods/{name}-0:{route}"
                api.proxied[path] = lambda body=body: body


def use_openshift(cluster: CheckedCluster) -> None:
    """Selectors of openshift/cluster-monitoring-operator, assets/prometheus-user-workload/prometheus.yaml."""
    allowed = {"matchExpressions": [{"key": "openshift.io/user-monitoring", "operator": "NotIn", "values": ["false"]}]}
    leaf = {"key": "openshift.io/prometheus-rule-evaluation-scope", "operator": "In", "values": ["leaf-prometheus"]}
    server = cluster.get("Prometheus", "prom")
    server["metadata"]["namespace"] = place = "openshift-user-workload-monitoring"
    server["spec"] |= dict.fromkeys((key for key in server["spec"] if key.endswith("Selector")), allowed)
    server["spec"] |= {"ruleSelector": {"matchExpressions": [leaf]}, "enforcedNamespaceLabel": "namespace"}
    server["spec"] |= {"ignoreNamespaceSelectors": True}
    ruler = {"ruleSelector": {}, "ruleNamespaceSelector": allowed, "enforcedNamespaceLabel": "namespace"}
    cluster.objects.append(make_object("ThanosRuler", place, "ruler", queryEndpoints=["querier:9091"], **ruler))
    cluster.objects += [make_object("Namespace", "", name) for name in (NAMESPACE, "tools")]


def select(checks, outcome):
    return [check for check in checks if check["outcome"] == outcome]


def list_links(checks, outcome):
    return {check["link"] for check in select(checks, outcome)}


def refuse_pods(request):
    return 403 if "/proxy/" in request.path or request.path.endswith("/portforward") else None
