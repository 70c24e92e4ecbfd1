"""The chart for an operator whose metrics need HTTPS and a token."""

from pathlib import Path

import pytest

from tests.chart.containers import deployments, get_main_container, sidecar_settings

pytestmark = pytest.mark.long
SECURE = {"operator.secureMetrics.enabled": True}
MONITORED = SECURE | {
    "monitoring.operatorMonitor": True,
    "operator.secureMetrics.monitorToken.existingSecret": "reader",
}
NAME = "kuberay-operator.ray.svc"


def test_watcher_verifies_the_pods_by_the_services_name_and_may_read_their_metrics(helm):
    manifests = helm.rendered(SECURE)
    (watcher,) = deployments(manifests, "watcher")
    container = get_main_container(watcher)
    settings = sidecar_settings(container)
    assert (settings.operator_metrics, settings.operator_server_name) == (f"https://{NAME}:8080/metrics", NAME)
    assert settings.operator_token_file == Path("/var/run/secrets/kubernetes.io/serviceaccount/token")

    mounts = {Path(mount["mountPath"]): mount["name"] for mount in container["volumeMounts"]}
    volumes = {volume["name"]: volume for volume in watcher["spec"]["template"]["spec"]["volumes"]}
    assert volumes[mounts[settings.operator_ca_file.parent]]["configMap"] == {
        "name": "openshift-service-ca.crt",
        "items": [{"key": "service-ca.crt", "path": settings.operator_ca_file.name}],
    }
    rules = [rule for manifest in manifests if manifest["kind"] == "ClusterRole" for rule in manifest["rules"]]
    assert {"nonResourceURLs": ["/metrics"], "verbs": ["get"]} in rules


@pytest.mark.parametrize(
    ("values", "key", "port"),
    [
        ({"operator.metricsServicePortName": "monitoring-port"}, "endpoints", "monitoring-port"),
        ({"podMonitor.enabled": True, "podMonitor.tlsConfig.insecureSkipVerify": True}, "podMetricsEndpoints", "http"),
    ],
)
def test_monitor_sends_its_token_to_a_verified_server(helm, values, key, port):
    monitors = (manifest for manifest in helm.rendered(MONITORED | values) if manifest["kind"].endswith("Monitor"))
    (endpoint,) = next(monitor for monitor in monitors if monitor["metadata"]["name"].endswith("-operator"))["spec"][
        key
    ]
    assert (endpoint["scheme"], endpoint["port"]) == ("https", port)
    assert endpoint["authorization"]["credentials"] == {"name": "reader", "key": "token"}
    authority = {"configMap": {"name": "openshift-service-ca.crt", "key": "service-ca.crt"}}
    assert endpoint["tlsConfig"] == {"serverName": NAME, "ca": authority}


@pytest.mark.parametrize(
    ("values", "fix"),
    [
        (SECURE | {"operator.metricsUrl": "http://operator.example.com:8080"}, "https://"),
        (SECURE | {"monitoring.operatorMonitor": True}, "monitorToken.existingSecret"),
        (MONITORED | {"monitoring.platform": "google"}, "operatorMonitor=false"),
    ],
)
def test_values_that_cannot_work_are_refused(helm, values, fix):
    assert fix in helm.refused(values)
