"""What the manual says about the chart is what Helm renders."""

import json
import re

import pytest
import yaml

from fakes.paths import ROOT
from lab.manifests import named
from scripts.manual_pages import read_example, read_section
from tests.chart.helm import CHART, Helm


def test_manual_lists_exactly_the_granted_rules(helm: Helm) -> None:
    with_webhooks = helm.rendered({"watcher": {"webhookConfigurations": {"enabled": True}}})
    granted = {
        (resource, verb)
        for manifest in (*helm.manifests("default"), *helm.manifests("sidecar"), *with_webhooks)
        if manifest["kind"] in ("Role", "ClusterRole")
        for rule in manifest["rules"]
        for resource in rule["resources"]
        for verb in rule["verbs"]
    }
    rows = re.findall(r"^\| (`.+?) \| (.+?) \|", read_section("install", "rbac"), re.MULTILINE)
    listed = {
        (resource, verb)
        for resources, verbs in rows
        for resource in re.findall(r"`([a-z/]+)[a-z0-9.-]*`", resources)
        for verb in verbs.split(", ")
    }
    assert listed == granted


@pytest.mark.long
def test_argo_cd_application_renders_the_chart(helm: Helm) -> None:
    text = (ROOT / "helm" / "gitops" / "argo-cd" / "advisor-application.yaml").read_text(encoding="utf-8")
    source = yaml.safe_load(text)["spec"]["source"]
    assert ROOT / source["path"] == CHART
    manifests = helm.rendered(source["helm"]["valuesObject"])
    assert named(manifests, "PrometheusRule")
    assert "Delete=false" in str(named(manifests, "PersistentVolumeClaim")["metadata"]["annotations"])


def test_slack_example_mounts_its_secret(helm: Helm) -> None:
    example = read_section("install", "slack")
    (secret,) = re.findall(r"create secret generic (\S+) .*--from-file=url=", example)
    config = str(helm.rendered({}, re.findall(r"--set=\S+", example)))
    assert secret in config
    assert "slack_url_file" in config


@pytest.mark.parametrize("receiver", ["serve.notify.slack.existingSecret=a", "serve.config.notify.webhook_url_file=/a"])
@pytest.mark.long
def test_notes_warn_of_a_receiver_that_the_policy_blocks_until_their_fix_is_applied(helm: Helm, receiver: str) -> None:
    policy, notify = "--set=networkPolicy.enabled=true", f"--set={receiver}"
    (fix,) = re.findall(r"WARNING: The NetworkPolicy.*\n +--set '(.+)'", helm.notes("default", policy, notify))
    for options in ([policy], [notify], [policy, notify, f"--set={fix}"]):
        assert "WARNING" not in helm.notes("default", *options)


@pytest.mark.long
def test_operators_monitor_uses_the_stated_port(helm: Helm) -> None:
    manifests = helm.rendered({"monitoring.kubePrometheusStack": "prom", "operator.metricsPortName": "http-metrics"})
    (endpoint,) = named(manifests, "ServiceMonitor", "advisor-kuberay-advisor-operator")["spec"]["endpoints"]
    assert endpoint["targetPort"] == "http-metrics"


@pytest.mark.long
def test_alerts_and_dashboards_alone_need_no_pod_role_or_image(helm: Helm) -> None:
    values = "--set=monitoring.kubePrometheusStack=prom,serve.enabled=false,watcher.enabled=false"
    kinds = {manifest["kind"] for manifest in helm.rendered({}, [values])}
    assert kinds == {"PrometheusRule", "ConfigMap", "ServiceMonitor"}
    assert "image" not in helm.notes("default", values)


def test_datadog_example_names_the_watchers_container_port_and_metrics(helm: Helm) -> None:
    manifests = helm.rendered(yaml.safe_load(read_example("install", "without-prometheus")))
    pod = named(manifests, "Deployment", "advisor-kuberay-advisor-watcher")["spec"]["template"]
    (container,) = pod["spec"]["containers"]
    checks = json.loads(pod["metadata"]["annotations"][f"ad.datadoghq.com/{container['name']}.checks"])
    (instance,) = checks["openmetrics"]["instances"]
    assert instance["openmetrics_endpoint"].endswith(f":{container['ports'][0]['containerPort']}/metrics")
    exported = (ROOT / "docs" / "sidecar-metrics.md").read_text(encoding="utf-8")
    assert [name for name in instance["metrics"] if f"`{name}`" not in exported] == []
