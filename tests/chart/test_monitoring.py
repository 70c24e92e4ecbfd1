"""The chart's rules, monitors and dashboards."""

import json
import re
from pathlib import Path
from typing import Any, Final

import promql_parser
import pytest

from fakes.paths import ROOT
from fakes.service.running_service import World
from lab.manifests import named
from scripts.dashboards.build import flat_panels
from scripts.rules import ALERT_GROUPS, ALERTS, RECORDING_GROUPS, symptoms
from scripts.rules.rendering import Settings, plain
from scripts.rules.replaying import parse_groups
from tests.chart.helm import Helm, Manifest, parsed


def generate_groups(settings: Settings) -> Any:
    """Return the rule groups that the project's generator produces."""
    return parse_groups(plain((*RECORDING_GROUPS, *ALERT_GROUPS), settings))


@pytest.mark.long
def test_default_rules_equal_the_committed_ones(helm: Helm) -> None:
    """Without the service there is no page to link to, as for the files."""
    rule = named(helm.rendered({"prometheusRule.enabled": True, "serve.enabled": False}), "PrometheusRule")
    (committed,) = parsed((ROOT / "rules" / "prometheusrule.yaml").read_text(encoding="utf-8"))
    assert rule["spec"] == committed["spec"]


def test_rule_values_set_selectors_labels_and_groups(helm: Helm) -> None:
    rule = named(helm.manifests("everything"), "PrometheusRule")
    settings = Settings(
        job="kuberay/.*",
        container="manager",
        advisor_job=".*advisor.*",
        runbooks="https://runbooks.example.com/ray",
        interval="30s",
    )
    wanted = generate_groups(settings)
    for group in wanted:
        group["rules"] = [rule for rule in group["rules"] if rule.get("alert") != "KubeRayAdviceOpen"]
        for entry in group["rules"]:
            if "alert" in entry:
                entry["labels"] = {"team": "ray", **entry["labels"]}
            elif entry["record"] in symptoms.OF_NAMESPACE:
                moved = f'label_replace(\n{entry["expr"]},\n"namespace", "ray-system", "namespace", "ray")'
                entry["expr"] = f"max by (cluster, namespace) ({moved})"
    assert rule["spec"]["groups"][:-1] == wanted
    assert rule["spec"]["groups"][-1]["name"] == "ours"
    assert rule["metadata"]["labels"]["release"] == "monitoring"


STACK: Final = "monitoring.kubePrometheusStack"


def index_alerts(manifests: tuple[Manifest, ...]) -> dict[str, Manifest]:
    groups = named(manifests, "PrometheusRule")["spec"]["groups"]
    return {rule["alert"]: rule for group in groups for rule in group["rules"] if "alert" in rule}


@pytest.mark.long
def test_stack_value_enables_monitors_alerts_and_dashboards(helm: Helm) -> None:
    manifests = helm.rendered({STACK: "prom"})
    monitors = [manifest for manifest in manifests if manifest["kind"] == "ServiceMonitor"]
    assert {monitor["metadata"]["name"].rpartition("-")[2] for monitor in monitors} == {
        "advisor",
        "watcher",
        "operator",
    }
    assert {
        manifest["metadata"]["labels"]["release"] for manifest in (*monitors, named(manifests, "PrometheusRule"))
    } == {"prom"}
    assert {name: alert["labels"]["severity"] for name, alert in index_alerts(manifests).items()} == {
        name: alert.essential.value for name, alert in ALERTS.items() if alert.essential is not None
    }
    assert len([manifest for manifest in manifests if "grafana_dashboard" in manifest["metadata"]["labels"]]) == 4


@pytest.mark.parametrize(
    ("values", "gone"),
    [
        ({"serviceMonitor.enabled": False}, "ServiceMonitor"),
        ({"podMonitor.enabled": True}, "ServiceMonitor"),
        ({"prometheusRule.enabled": False}, "PrometheusRule"),
    ],
)
@pytest.mark.long
def test_explicit_switches_override_stack_value(helm: Helm, values: dict[str, object], gone: str) -> None:
    assert gone not in {manifest["kind"] for manifest in helm.rendered({STACK: "prom", **values})}


@pytest.mark.long
def test_explicit_labels_and_set_override_stack_value(helm: Helm) -> None:
    values = {STACK: "prom", "prometheusRule.set": "all", "prometheusRule.labels": {"release": "rules"}}
    manifests = helm.rendered(values)
    assert set(index_alerts(manifests)) == set(ALERTS)
    assert named(manifests, "PrometheusRule")["metadata"]["labels"]["release"] == "rules"


@pytest.mark.long
def test_per_alert_values_override_set_and_disabled_list(helm: Helm) -> None:
    alerts = {
        "KubeRayHotKey": {"severity": "page", "for": "1h"},
        "KubeRayNoLeader": {"enabled": True},
        "KubeRayQueueStuck": {"enabled": False},
    }
    values = {"prometheusRule.enabled": True, "prometheusRule.alerts": alerts}
    manifests = index_alerts(helm.rendered({**values, "prometheusRule.disabledAlerts": ["KubeRayNoLeader"]}))
    assert set(manifests) == set(ALERTS) - {"KubeRayQueueStuck"}
    assert (manifests["KubeRayHotKey"]["labels"]["severity"], manifests["KubeRayHotKey"]["for"]) == ("page", "1h")


@pytest.mark.parametrize(
    ("values", "address"),
    [
        ({"ingress": {"enabled": True, "hosts": [{"host": "a.test", "paths": ["/"]}]}}, "http://a.test"),
        (
            {"serve.httpRoute": {"enabled": True, "hostnames": ["b.test"], "parentRefs": [{"name": "g"}]}},
            "https://b.test",
        ),
    ],
    ids=["ingress", "route"],
)
@pytest.mark.long
def test_links_lead_to_the_service(helm: Helm, values: dict[str, object], address: str) -> None:
    manifests = helm.rendered({STACK: "prom", "prometheusRule.set": "all", **values})
    service = World().client()
    for alert in index_alerts(manifests).values():
        page = alert["annotations"]["runbook_url"]
        assert page == f"{address}/alerts/{alert['alert']}"
        assert service.get(page.removeprefix(address)).status_code == 200
    boards = [manifest for manifest in manifests if "grafana_dashboard" in manifest["metadata"]["labels"]]
    assert all(f'"query": "{address}"' in text for board in boards for text in board["data"].values())


@pytest.mark.long
def test_links_without_an_address_lead_to_the_service_or_the_public_guide(helm: Helm) -> None:
    manifests = helm.rendered({STACK: "prom"})
    for name, alert in index_alerts(manifests).items():
        assert re.fullmatch(
            rf"http://advisor-kuberay-advisor\.ray\.svc:8095/alerts/{name}", alert["annotations"]["runbook_url"]
        )
    text = json.dumps(
        [manifest["data"] for manifest in manifests if "grafana_dashboard" in manifest["metadata"]["labels"]]
    )
    assert "127.0.0.1" not in re.sub(r"such as http://127[^;]*;", "", text)
    assert "kuberay-advisor.example" not in text


def normalise_query(expr: str) -> str:
    """Strip spaces and parentheses, which remain where an alternative was removed."""
    return re.sub(r"[()\s]", "", expr)


@pytest.mark.parametrize(
    ("values", "more", "reads_native"),
    [
        ({}, (), True),
        ({}, ("--api-versions=operator.victoriametrics.com/v1beta1",), False),
        ({"nativeHistograms": "always"}, ("--api-versions=operator.victoriametrics.com/v1beta1",), True),
        ({"nativeHistograms": "never"}, (), False),
    ],
    ids=["auto", "auto-victoriametrics", "always", "never"],
)
@pytest.mark.long
def test_native_histogram_functions_follow_store_and_value(
    helm: Helm, values: dict[str, object], more: tuple[str, ...], *, reads_native: bool
) -> None:
    """VictoriaMetrics rejects a whole expression for one function that it lacks."""
    found = helm.rendered({"prometheusRule.enabled": True, "dashboards.enabled": True, **values}, more)
    groups = named(found, "PrometheusRule")["spec"]["groups"]
    wanted = generate_groups(Settings(reads_native=reads_native))
    assert [normalise_query(rule["expr"]) for group in groups for rule in group["rules"]] == [
        normalise_query(rule["expr"]) for group in wanted for rule in group["rules"]
    ]
    boards = [
        text for manifest in found if manifest["kind"] == "ConfigMap" for text in manifest.get("data", {}).values()
    ]
    exprs = [
        target["expr"]
        for text in boards
        if text.startswith("{")
        for panel in flat_panels(json.loads(text))
        for target in panel.get("targets", ())
    ]
    assert exprs
    assert any(re.search(r"histogram_(sum|count|fraction)", expr) for expr in exprs) == reads_native
    for expr in exprs:
        promql_parser.parse(expr.replace("$__rate_interval", "5m").replace("$__range", "1h"))


def test_disabling_all_alerts_leaves_only_recording_groups(helm: Helm) -> None:
    values = {"prometheusRule.enabled": True, "prometheusRule.disabledAlerts": sorted(ALERTS)}
    rule = named(helm.rendered(values), "PrometheusRule")
    names = [group.name for group in (*RECORDING_GROUPS, symptoms.GROUP)]
    assert [group["name"] for group in rule["spec"]["groups"]] == names
    assert not any("alert" in entry for group in rule["spec"]["groups"] for entry in group["rules"])


@pytest.mark.parametrize(("delay", "seconds"), [("1m30s", "90"), ("1500ms", "1.5")])
@pytest.mark.long
def test_rules_follow_the_objective(helm: Helm, delay: str, seconds: str) -> None:
    objective = {"delay": delay, "seconds_per_pod": 0, "ratio": 0.99}
    values = {"enabled": True, "keepFiring": False, "runbooks": "https://docs.test"}
    rule = named(helm.rendered({"prometheusRule": values, "serve.config.objective": objective}), "PrometheusRule")
    settings = Settings(
        runbooks="https://docs.test", keeps_firing=False, delay_seconds=seconds, seconds_per_pod="0", ratio="0.99"
    )
    assert rule["spec"]["groups"] == generate_groups(settings)


@pytest.mark.long
def test_rules_match_the_job_of_a_renamed_release(helm: Helm) -> None:
    """A ServiceMonitor's job is the name of its Service."""
    values = {"prometheusRule.enabled": True, "fullnameOverride": "tuning", "serve.enabled": False}
    rule = named(helm.rendered(values), "PrometheusRule")
    assert rule["spec"]["groups"] == generate_groups(Settings(advisor_job=".*tuning.*"))


@pytest.mark.long
def test_dashboards_select_the_same_jobs_as_the_rules(helm: Helm) -> None:
    manifests = helm.rendered({"dashboards.enabled": True, "prometheusRule.operatorJob": "ray/.*"})
    boards = [manifest for manifest in manifests if "grafana_dashboard" in manifest["metadata"]["labels"]]
    variables = [
        variable
        for board in boards
        for text in board["data"].values()
        for variable in json.loads(text)["templating"]["list"]
    ]
    assert [variable["allValue"] for variable in variables if variable["name"] == "job"] == ["ray/.*"] * 4


@pytest.mark.parametrize(("values", "ratio"), [({}, 0.95), ({"serve.config.objective.ratio": 0.999}, 0.999)])
@pytest.mark.long
def test_only_the_threshold_of_requests_in_time_follows_the_objective(
    helm: Helm, values: dict[str, object], ratio: float
) -> None:
    manifests = helm.rendered({"dashboards.enabled": True, **values})
    boards = [manifest for manifest in manifests if "grafana_dashboard" in manifest["metadata"]["labels"]]
    panels = [panel for board in boards for text in board["data"].values() for panel in flat_panels(json.loads(text))]
    following = [
        panel["title"]
        for panel in panels
        if "fieldConfig" in panel
        for step in panel["fieldConfig"]["defaults"]["thresholds"]["steps"]
        if step["value"] == ratio
    ]
    assert following == ["Requests in time"]


@pytest.mark.long
def test_each_dashboard_is_a_labelled_config_map(helm: Helm) -> None:
    maps = [
        manifest
        for manifest in helm.rendered({"dashboards.enabled": True})
        if "grafana_dashboard" in manifest["metadata"]["labels"]
    ]
    found = {}
    for config_map in maps:
        ((name, text),) = config_map["data"].items()
        found[name.removeprefix("kuberay-advisor-")] = text
        assert config_map["metadata"]["labels"]["grafana_dashboard"] == "1"
        assert config_map["metadata"]["annotations"] == {"grafana_folder": "KubeRay"}
        assert len(json.dumps(config_map)) < 1_000_000
    files = sorted((ROOT / "dashboards").glob("*.json"))
    assert found == {path.name: read(path) for path in files}


def read(path: Path) -> str:
    return path.read_text(encoding="utf-8")


def test_only_the_services_monitor_sends_the_login_token(helm: Helm) -> None:
    monitors = [
        manifest
        for manifest in helm.rendered({"serviceMonitor.enabled": True, "serve.login.existingSecret": "login"})
        if manifest["kind"] == "ServiceMonitor"
    ]
    by_port = {monitor["spec"]["endpoints"][0]["port"]: monitor["spec"]["endpoints"][0] for monitor in monitors}
    assert by_port["http"]["authorization"] == {"type": "Bearer", "credentials": {"name": "login", "key": "token"}}
    assert "authorization" not in by_port["metrics"]


def test_watcher_series_are_relabelled_to_the_operators_namespace(helm: Helm) -> None:
    """Alerts join on the namespace."""
    (monitor,) = [manifest for manifest in helm.manifests("watcher") if manifest["kind"] == "ServiceMonitor"]
    (relabeling,) = monitor["spec"]["endpoints"][0]["relabelings"]
    assert relabeling == {"targetLabel": "namespace", "replacement": "ray-system", "action": "replace"}
    same = helm.rendered({"serviceMonitor.enabled": True})
    assert all(
        "relabelings" not in manifest["spec"]["endpoints"][0]
        for manifest in same
        if manifest["kind"] == "ServiceMonitor"
    )


@pytest.mark.long
def test_pod_monitors_cover_the_operator_under_its_usual_job(helm: Helm) -> None:
    manifests = helm.rendered({STACK: "prom", "podMonitor.enabled": True})
    monitor = named(manifests, "PodMonitor", "advisor-kuberay-advisor-operator")
    (endpoint,) = monitor["spec"]["podMetricsEndpoints"]
    assert monitor["metadata"]["labels"]["release"] == "prom"
    assert (endpoint["port"], endpoint["honorLabels"]) == ("http", True)
    assert endpoint["relabelings"] == [{"action": "replace", "targetLabel": "job", "replacement": "kuberay-operator"}]


@pytest.mark.long
def test_google_gets_its_own_kinds_with_jobs_that_the_rules_tell_apart(helm: Helm) -> None:
    """A PodMonitoring's name is its job, and Google's CRD has only these fields of a rule."""
    manifests = helm.rendered({"monitoring.platform": "google", "serve.login.existingSecret": "login"})
    assert not [manifest for manifest in manifests if manifest["apiVersion"].startswith("monitoring.coreos.com")]
    monitors = {manifest["metadata"]["name"]: manifest for manifest in manifests if manifest["kind"] == "PodMonitoring"}
    assert [("kuberay-operator" in job, "kuberay-advisor" in job) for job in sorted(monitors)] == [
        (False, True),
        (False, True),
        (True, False),
    ]
    (endpoint,) = monitors["advisor-kuberay-advisor"]["spec"]["endpoints"]
    assert endpoint["authorization"]["credentials"] == {"secret": {"name": "login", "key": "token"}}
    rules = [rule for group in named(manifests, "ClusterRules")["spec"]["groups"] for rule in group["rules"]]
    assert {key for rule in rules for key in rule} == {"record", "alert", "expr", "for", "labels", "annotations"}
    # Google refuses a rule that sets or selects the labels by which it scopes rules.
    assert not any("cluster" in rule.get("labels", {}) or re.search(r"\bcluster[=!]", rule["expr"]) for rule in rules)


@pytest.mark.parametrize("platform", ["openshift", "google"])
@pytest.mark.long
def test_platform_that_overwrites_the_namespace_needs_the_operators(helm: Helm, platform: str) -> None:
    assert "operator's namespace kuberay" in helm.refused(
        {"monitoring.platform": platform, "operator.namespace": "kuberay"}
    )
