"""Consistency of the rendered manifests: selectors, ports, volumes, security contexts and RBAC."""

import re
from collections.abc import Iterator
from typing import Any, Final

import pytest

from lab.manifests import named
from tests.chart.helm import SETS, Helm, Manifest

_BY_SET: Final = pytest.mark.parametrize("name", SETS)
_KINDS: Final = {
    "ClusterRole": "rbac.authorization.k8s.io/v1",
    "ClusterRoleBinding": "rbac.authorization.k8s.io/v1",
    "ConfigMap": "v1",
    "Deployment": "apps/v1",
    "HTTPRoute": "gateway.networking.k8s.io/v1",
    "Ingress": "networking.k8s.io/v1",
    "NetworkPolicy": "networking.k8s.io/v1",
    "PersistentVolumeClaim": "v1",
    "Pod": "v1",
    "PodDisruptionBudget": "policy/v1",
    "PodMonitor": "monitoring.coreos.com/v1",
    "PrometheusRule": "monitoring.coreos.com/v1",
    "Role": "rbac.authorization.k8s.io/v1",
    "RoleBinding": "rbac.authorization.k8s.io/v1",
    "Service": "v1",
    "ServiceAccount": "v1",
    "ServiceMonitor": "monitoring.coreos.com/v1",
}
"""Every kind that the chart creates; Secret is not one of them."""
_CLUSTER: Final = {"ClusterRole", "ClusterRoleBinding"}
_READ: Final = {"get", "list", "watch"}
_OPERATOR: Final = {"app.kubernetes.io/name": "kuberay-operator", "app.kubernetes.io/instance": "kuberay"}
"""Labels that KubeRay's chart gives the operator's Pods."""
_WEBHOOKS: Final = {"watcher.webhookConfigurations.enabled": True}
_WEBHOOK_RULES: Final = [
    {
        "apiGroups": ["admissionregistration.k8s.io"],
        "resources": ["mutatingwebhookconfigurations", "validatingwebhookconfigurations"],
        "verbs": ["list"],
    },
    {"apiGroups": [""], "resources": ["namespaces"], "verbs": ["list"]},
]
_SIDECAR: Final = {"name": "advisor"}


def templates(manifests: tuple[Manifest, ...]) -> Iterator[tuple[str, Manifest]]:
    """Yield the namespace and Pod template of each Deployment and standalone Pod."""
    for manifest in manifests:
        if manifest["kind"] == "Deployment":
            yield manifest["metadata"]["namespace"], manifest["spec"]["template"]
        elif manifest["kind"] == "Pod":
            yield manifest["metadata"]["namespace"], manifest


def own_containers(template: Manifest) -> list[Manifest]:
    """Return the chart's containers, without those that users add."""
    return [
        container for container in template["spec"]["containers"] if container["name"] in ("service", "watcher", "ask")
    ]


def selects(selector: dict[str, str], labels: dict[str, str]) -> bool:
    return bool(selector) and selector.items() <= labels.items()


def port_names(template: Manifest) -> set[str]:
    return {port["name"] for container in template["spec"]["containers"] for port in container.get("ports", [])}


@_BY_SET
@pytest.mark.long_except("role")
def test_every_object_has_unique_name_namespace_and_standard_labels(helm: Helm, name: str) -> None:
    seen = set()
    for manifest in helm.manifests(name):
        metadata = manifest["metadata"]
        assert manifest["apiVersion"] == _KINDS[manifest["kind"]]
        if "extra" in metadata["name"] or "text" in metadata["name"]:
            continue
        assert ("namespace" in metadata) == (manifest["kind"] not in _CLUSTER)
        assert set(metadata["labels"]) >= {
            f"app.kubernetes.io/{label}" for label in ("name", "instance", "version", "part-of", "managed-by")
        } | {"helm.sh/chart"}
        key = (manifest["kind"], metadata.get("namespace"), metadata["name"])
        assert key not in seen
        seen.add(key)


@_BY_SET
@pytest.mark.long_except("watcher")
def test_deployments_select_their_own_pods(helm: Helm, name: str) -> None:
    deployments = [manifest for manifest in helm.manifests(name) if manifest["kind"] == "Deployment"]
    pods = [template for _, template in templates(helm.manifests(name))]
    for deployment in deployments:
        selector = deployment["spec"]["selector"]["matchLabels"]
        assert set(selector) == {f"app.kubernetes.io/{label}" for label in ("name", "instance", "component")}
        found = [pod for pod in pods if selects(selector, pod["metadata"]["labels"])]
        assert found == [deployment["spec"]["template"]]


@_BY_SET
def test_services_target_existing_ports(helm: Helm, name: str) -> None:
    for manifest in helm.manifests(name):
        if manifest["kind"] != "Service":
            continue
        port = manifest["spec"]["ports"][0]
        if port["name"] == "advisor":
            assert manifest["spec"]["clusterIP"] == "None"
            assert selects(manifest["spec"]["selector"], _OPERATOR)
            # A headless Service does not map ports: clients connect to the container's port.
            assert port["port"] == port["targetPort"]
            continue
        pods = [
            pod
            for namespace, pod in templates(helm.manifests(name))
            if namespace == manifest["metadata"]["namespace"]
            and selects(manifest["spec"]["selector"], pod["metadata"]["labels"])
        ]
        assert len(pods) == 1
        assert port["targetPort"] in port_names(pods[0])


@_BY_SET
def test_monitors_select_existing_services_or_pods(helm: Helm, name: str) -> None:
    manifests = helm.manifests(name)
    services = [
        (manifest["metadata"], manifest["spec"]["ports"]) for manifest in manifests if manifest["kind"] == "Service"
    ]
    for manifest in manifests:
        if manifest["kind"] == "ServiceMonitor" and selects(manifest["spec"]["selector"]["matchLabels"], _OPERATOR):
            # The Pod of KubeRay's chart has the port http, and the Service of its plain manifests the other.
            key, port = ("port", "monitoring-port") if name == "secure" else ("targetPort", "http")
            assert manifest["spec"]["endpoints"][0][key] == port
        elif manifest["kind"] == "ServiceMonitor":
            (endpoint,) = manifest["spec"]["endpoints"]
            found = [
                ports
                for metadata, ports in services
                if selects(manifest["spec"]["selector"]["matchLabels"], metadata["labels"])
                and [metadata["namespace"]] == manifest["spec"]["namespaceSelector"]["matchNames"]
            ]
            assert [[port["name"] for port in ports] for ports in found] == [[endpoint["port"]]]
        elif manifest["kind"] == "PodMonitor":
            (endpoint,) = manifest["spec"]["podMetricsEndpoints"]
            selector = manifest["spec"]["selector"]["matchLabels"]
            pods = [pod for _, pod in templates(manifests) if selects(selector, pod["metadata"]["labels"])]
            assert selects(selector, _OPERATOR) == (endpoint["port"] == "advisor")
            assert len(pods) == (endpoint["port"] != "advisor")
            assert all(endpoint["port"] in port_names(pod) for pod in pods)


@_BY_SET
def test_policies_and_budgets_select_existing_pods(helm: Helm, name: str) -> None:
    manifests = helm.manifests(name)
    pods = [pod for _, pod in templates(manifests)]
    for manifest in manifests:
        if manifest["kind"] == "PodDisruptionBudget":
            selector = manifest["spec"]["selector"]["matchLabels"]
            assert len([pod for pod in pods if selects(selector, pod["metadata"]["labels"])]) == 1
            # A single Pod that cannot be evicted would block every node drain.
            assert manifest["spec"]["maxUnavailable"] == 1
        elif manifest["kind"] == "NetworkPolicy":
            selector = manifest["spec"]["podSelector"]["matchLabels"]
            (pod,) = [pod for pod in pods if selects(selector, pod["metadata"]["labels"])]
            named_ports = {port["port"] for rule in manifest["spec"]["ingress"] for port in rule["ports"]}
            assert named_ports == port_names(pod)
            assert ("Egress" in manifest["spec"]["policyTypes"]) == ("egress" in manifest["spec"])


@_BY_SET
def test_volumes_and_mounts_match(helm: Helm, name: str) -> None:
    manifests = helm.manifests(name)
    theirs = {"advisor-history", "our-ca", "proxies"}
    for namespace, template in templates(manifests):
        spec = template["spec"]
        volumes = {volume["name"]: volume for volume in spec.get("volumes", [])}
        assert len(volumes) == len(spec.get("volumes", []))
        mounts = [mount for container in own_containers(template) for mount in container.get("volumeMounts", [])]
        assert {mount["name"] for mount in mounts} == set(volumes)
        assert len({mount["mountPath"] for mount in mounts}) == len(mounts)
        for volume in volumes.values():
            if "configMap" in volume and volume["configMap"]["name"] not in theirs:
                assert named(manifests, "ConfigMap", volume["configMap"]["name"])["metadata"]["namespace"] == namespace
            claim = volume.get("persistentVolumeClaim", {}).get("claimName")
            if claim and claim not in theirs:
                assert named(manifests, "PersistentVolumeClaim", claim)["metadata"]["namespace"] == namespace


@_BY_SET
def test_containers_meet_the_restricted_profile(helm: Helm, name: str) -> None:
    for _, template in templates(helm.manifests(name)):
        spec = template["spec"]
        pod = spec["securityContext"]
        assert pod["runAsNonRoot"] is True
        assert pod["seccompProfile"] == {"type": "RuntimeDefault"}
        if name == "narrow":
            # OpenShift assigns the user and group.
            assert not {"runAsUser", "runAsGroup", "fsGroup"} & set(pod)
        else:
            assert pod["runAsUser"] != 0
            assert pod["runAsGroup"] == pod["fsGroup"] == 65532
        assert spec["enableServiceLinks"] is False
        assert not {"hostNetwork", "hostPID", "hostIPC"} & set(spec)
        for container in own_containers(template):
            context = container["securityContext"]
            assert context["allowPrivilegeEscalation"] is False
            assert context["readOnlyRootFilesystem"] is True
            assert context["capabilities"] == {"drop": ["ALL"]}
            assert set(container["resources"]) == {"requests", "limits"}
            assert "memory" in container["resources"]["limits"]


@_BY_SET
def test_probes_use_health_and_ready_paths_with_allowed_host(helm: Helm, name: str) -> None:
    for manifest in helm.manifests(name):
        if manifest["kind"] != "Deployment":
            continue
        (container,) = own_containers(manifest["spec"]["template"])
        paths = {}
        for probe in ("startupProbe", "livenessProbe", "readinessProbe"):
            http_get = container[probe]["httpGet"]
            paths[probe] = http_get["path"]
            assert http_get["port"] in port_names(manifest["spec"]["template"])
            assert http_get["httpHeaders"] == [{"name": "Host", "value": "localhost"}]
        assert paths == {"startupProbe": "/healthz", "livenessProbe": "/healthz", "readinessProbe": "/readyz"}


@_BY_SET
def test_roles_are_read_only_and_bound_to_known_accounts(helm: Helm, name: str) -> None:
    manifests = helm.manifests(name)
    roles = {}
    for manifest in manifests:
        if manifest["kind"] in ("Role", "ClusterRole"):
            roles[(manifest["kind"], manifest["metadata"].get("namespace"), manifest["metadata"]["name"])] = manifest[
                "rules"
            ]
            for rule in manifest["rules"]:
                if rule == {"nonResourceURLs": ["/metrics"], "verbs": ["get"]}:
                    continue
                assert set(rule) <= {"apiGroups", "resources", "verbs"}
                assert set(rule["verbs"]) <= _READ
                assert not {"*", "secrets"} & set(rule["resources"])
                assert "*" not in rule["apiGroups"]
                # Only logs need "get": no other object is fetched by name.
                assert "pods/log" in rule["resources"] or "get" not in rule["verbs"]
        elif manifest["kind"] in ("RoleBinding", "ClusterRoleBinding"):
            (subject,) = manifest["subjects"]
            accounts = {
                pod["spec"]["serviceAccountName"]
                for _, pod in templates(manifests)
                if "serviceAccountName" in pod["spec"]
            }
            operator = {"kuberay-operator"} if name == "sidecar" else set()
            assert subject["name"] in accounts | operator
            key = (manifest["roleRef"]["kind"], manifest["metadata"].get("namespace"), manifest["roleRef"]["name"])
            assert key in roles or manifest["roleRef"]["name"] == "ray-reader"


@_BY_SET
def test_no_secret_is_created_or_put_in_the_environment(helm: Helm, name: str) -> None:
    for manifest in helm.manifests(name):
        assert manifest["kind"] != "Secret"
        if manifest["kind"] == "ConfigMap":
            for text in manifest["data"].values():
                assert not re.search(r'(token|password|url)_file = "(?!/var/run/secrets/kuberay-advisor/)', text)
    for _, template in templates(helm.manifests(name)):
        for container in own_containers(template):
            for variable in container.get("env", []):
                assert "secretKeyRef" not in variable.get("valueFrom", {})


def index_rbac_rules(manifests: tuple[Manifest, ...]) -> dict[tuple[str, str], list[Any]]:
    """Return the RBAC rules by kind and namespace."""
    return {
        (manifest["kind"], manifest["metadata"].get("namespace", "")): manifest["rules"]
        for manifest in manifests
        if manifest["kind"] in ("Role", "ClusterRole")
    }


_WATCH: Final = [
    {"apiGroups": ["ray.io"], "resources": ["rayclusters", "rayjobs", "rayservices"], "verbs": ["list", "watch"]},
    {"apiGroups": [""], "resources": ["pods", "services", "events"], "verbs": ["list", "watch"]},
    {"apiGroups": ["batch"], "resources": ["jobs"], "verbs": ["list", "watch"]},
    {"apiGroups": ["kueue.x-k8s.io"], "resources": ["workloads"], "verbs": ["list", "watch"]},
]
_OPERATOR_RULES: Final = [{"apiGroups": [""], "resources": ["pods", "events"], "verbs": ["list", "watch"]}]
_LOG: Final = [*_OPERATOR_RULES, {"apiGroups": [""], "resources": ["pods/log"], "verbs": ["get"]}]
_SERVER: Final = {"watcher.apiServerMetrics.enabled": True}
_SIDECAR: Final = {"watcher.enabled": False, "sidecar.enabled": True, "sidecar.rbac.create": True}


@pytest.mark.parametrize(
    ("values", "wanted"),
    [
        ({}, {("ClusterRole", ""): _WATCH, ("Role", "ray"): _LOG}),
        ({"operator.namespace": "kuberay"}, {("ClusterRole", ""): _WATCH, ("Role", "kuberay"): _LOG}),
        ({"rbac.clusterWide": False}, {("Role", "ray"): _LOG}),
        ({"watcher.rayLogs.enabled": True}, {("ClusterRole", ""): [*_WATCH, _LOG[-1]], ("Role", "ray"): _LOG}),
        ({"watcher.rayLogs.enabled": True, "watcher.watch.enabled": False}, {("Role", "ray"): _LOG}),
        (
            {**_SERVER, "watcher.watch.enabled": False},
            {("ClusterRole", ""): [{"nonResourceURLs": ["/metrics"], "verbs": ["get"]}], ("Role", "ray"): _LOG},
        ),
        ({**_SERVER, "rbac.clusterWide": False}, {("Role", "ray"): _LOG}),
        ({"watcher.apiServerMetrics": None}, {("ClusterRole", ""): _WATCH, ("Role", "ray"): _LOG}),
        ({**_WEBHOOKS, "watcher.watch.enabled": False}, {("ClusterRole", ""): _WEBHOOK_RULES, ("Role", "ray"): _LOG}),
        ({**_WEBHOOKS, "rbac.clusterWide": False}, {("Role", "ray"): _LOG}),
        ({"watcher.webhookConfigurations": None}, {("ClusterRole", ""): _WATCH, ("Role", "ray"): _LOG}),
        ({"watcher.rayLogs": None}, {("ClusterRole", ""): _WATCH, ("Role", "ray"): _LOG}),
        ({"watcher.watch.enabled": False}, {("Role", "ray"): _LOG}),
        ({"watcher.log.enabled": False}, {("ClusterRole", ""): _WATCH}),
        (
            {"operator.watchNamespaces": ["team-a", "team-b", "team-a"], "rbac.clusterWide": False},
            {("Role", "team-a"): _WATCH, ("Role", "team-b"): _WATCH, ("Role", "ray"): _LOG},
        ),
        (
            {"watcher.log.enabled": False, "operator.watchNamespaces": ["team-a"]},
            {("Role", "team-a"): _WATCH, ("Role", "ray"): _OPERATOR_RULES},
        ),
        (
            {**_SIDECAR, "operator.watchNamespaces": ["team-a"]},
            {("Role", "team-a"): _WATCH, ("Role", "ray"): _OPERATOR_RULES},
        ),
        ({**_SIDECAR, "operator.watchNamespaces": ["ray"]}, {("Role", "ray"): _WATCH}),
        ({"rbac.create": False}, {}),
        ({"rbac.useExistingRole": "reader"}, {}),
        ({"watcher.enabled": False, "sidecar.enabled": True}, {}),
        (
            {"watcher.enabled": False, "sidecar.enabled": True, "sidecar.rbac.create": True},
            {("ClusterRole", ""): _WATCH},
        ),
        ({"watcher.enabled": False, "serve.prometheus.url": "http://p"}, {}),
    ],
    ids=lambda value: (
        ",".join(f"{key}={setting}" for key, setting in value.items())[:60] if isinstance(value, dict) else None
    ),
)
@pytest.mark.long
def test_roles_grant_only_what_the_values_need(
    helm: Helm, values: dict[str, object], wanted: dict[tuple[str, str], list[Any]]
) -> None:
    assert index_rbac_rules(helm.rendered(values)) == wanted


def test_existing_cluster_role_is_bound_clusterwide_and_in_namespace(helm: Helm) -> None:
    bindings = [manifest for manifest in helm.manifests("role") if manifest["kind"].endswith("Binding")]
    assert {binding["kind"] for binding in bindings} == {"ClusterRoleBinding", "RoleBinding"}
    assert {(binding["roleRef"]["kind"], binding["roleRef"]["name"]) for binding in bindings} == {
        ("ClusterRole", "ray-reader")
    }


@pytest.mark.parametrize(
    ("values", "strategy"),
    [
        ({}, "RollingUpdate"),
        ({"serve.persistence.enabled": True}, "Recreate"),
        ({"serve.notify.slack.existingSecret": "slack"}, "Recreate"),
        ({"serve.config.notify.webhook_url_file": "/extra/url"}, "Recreate"),
        ({"serve.persistence.enabled": True, "serve.strategy.type": "Recreate"}, "Recreate"),
        ({"serve.strategy.type": "Recreate"}, "Recreate"),
    ],
    ids=lambda value: ",".join(value) if isinstance(value, dict) else None,
)
@pytest.mark.long
def test_persistence_or_notifications_select_recreate_strategy(
    helm: Helm, values: dict[str, object], strategy: str
) -> None:
    deployment = named(helm.rendered(values), "Deployment", "advisor-kuberay-advisor")
    assert deployment["spec"]["strategy"]["type"] == strategy


@pytest.mark.long
def test_only_service_configuration_changes_the_checksum(helm: Helm) -> None:
    def checksum(values: dict[str, object]) -> str:
        deployment = named(helm.rendered(values), "Deployment", "advisor-kuberay-advisor")
        annotations: dict[str, str] = deployment["spec"]["template"]["metadata"]["annotations"]
        return annotations["checksum/config"]

    before = checksum({})
    assert checksum({"serve.config.schedule.interval": "2m"}) != before
    assert checksum({"watcher.keys": 30}) == before


def test_user_labels_cannot_override_selector_labels(helm: Helm) -> None:
    label = "app.kubernetes.io/component"
    values = {
        "commonLabels": {label: "mine", "app.kubernetes.io/part-of": "platform"},
        "serve.podLabels": {label: "mine"},
        "serve.labels": {label: "mine"},
        "serve.service.labels": {label: "mine"},
    }
    manifests = helm.rendered(values)
    for manifest in (
        named(manifests, "Deployment", "advisor-kuberay-advisor"),
        named(manifests, "Service", "advisor-kuberay-advisor"),
    ):
        assert manifest["metadata"]["labels"][label] == "service"
        assert manifest["metadata"]["labels"]["app.kubernetes.io/part-of"] == "platform"
    assert (
        named(manifests, "Deployment", "advisor-kuberay-advisor")["spec"]["template"]["metadata"]["labels"][label]
        == "service"
    )


def test_user_and_group_are_omitted_on_openshift(helm: Helm) -> None:
    text = helm.text("default", "--api-versions=security.openshift.io/v1")
    assert "runAsNonRoot: true" in text
    assert "runAsUser" not in text
    assert "fsGroup" not in text


@pytest.mark.parametrize(
    ("container", "own"),
    [
        *((limit, 170) for limit in ("256Mi", "0.25Gi", "+.25Gi", "262144Ki", "268435456000m", "268435456", 2**28)),
        *((limit, 162) for limit in ("256M", "0.256G", "256000k", "256e6", "2.56E+8")),
        ("40Mi", 32),  # the least that the watcher accepts
        ("350Mi", 233),
        ("509Mi", 339),
        *((limit, 340) for limit in ("510Mi", "512Mi", "1Gi", "1E", None)),
    ],
)
@pytest.mark.long
def test_watchers_own_memory_limit_leaves_a_third_of_its_containers(helm: Helm, container: object, own: int) -> None:
    assert f"'--memory-limit={own}'" in str(helm.rendered({"watcher.resources.limits.memory": container}))
