"""``check`` on installations of the rendered chart, working and broken."""

import json
import shlex
import time
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from typing import Final

import jsonschema
import pytest

from advisor.model.results.checks import Link
from advisor.report.rendering.json_report import check_schema
from advisor.sidecar.export.input_checks import check_log, check_objects
from tests.chart.checked_cluster import NAMESPACE, OPERATOR, SERVICE, STACK, WATCHER, CheckedCluster, make_object
from tests.service.web.running_service import failure
from tests.sources.kubernetes.fake_api_server import ApiServer, served, write_kubeconfig
from tests.sources.kubernetes.operator_cluster import format_time
from tests.support import run

SIDECAR: Final = {**STACK, "sidecar.enabled": True, "watcher.enabled": False}


@pytest.fixture
def install(helm):
    def render(values=STACK, *more, namespace=NAMESPACE):
        return CheckedCluster(helm.rendered(values, more, namespace=namespace), time.time())

    return render


@pytest.fixture
def check(tmp_path, capsys):
    """Run the command, and return its checks, or its text in another form."""

    def call(cluster, *arguments, code=0, refuse=lambda _: None, unserved=(), form="json"):
        api = ApiServer()
        api.refuse, api.unserved = refuse, unserved
        cluster.fill(api)
        with served(api) as address, pytest.MonkeyPatch.context() as patch:
            patch.setenv("KUBECONFIG", str(write_kubeconfig(tmp_path / "kubeconfig", address)))
            exit_code = run("check", "--output", form, *arguments)
        output = capsys.readouterr()
        assert exit_code == code, output
        assert api.verbs == {"GET"}
        assert not any("secrets" in request.path for request in api.requests)
        if form != "json" or code > 1:
            return output.out + output.err
        report = json.loads(output.out)
        jsonschema.Draft202012Validator(check_schema()).validate(report)
        return report["checks"]

    return call


def select(checks, outcome):
    return [check for check in checks if check["outcome"] == outcome]


def list_links(checks, outcome):
    return {check["link"] for check in select(checks, outcome)}


def get_values(command):
    """Return the options of a helm command that set values."""
    words = shlex.split(command)
    return words[next(place for place, word in enumerate(words) if word.startswith("--set")) :]


def refuse_pods(request):
    return 403 if "/proxy/" in request.path or request.path.endswith("/portforward") else None


def test_working_installation_passes_every_link(install, check):
    checks = check(install())
    assert select(checks, "ok") == checks
    assert list(dict.fromkeys(check["link"] for check in checks)) == list(Link)


def test_static_target_with_the_services_name_counts_as_a_scrape(install, check):
    cluster = install({**STACK, "monitoring.operatorMonitor": False})
    cluster.targets[OPERATOR][0]["host"] = f"{OPERATOR}.{NAMESPACE}.svc"
    checks = check(cluster)
    assert select(checks, "ok") == checks


def test_parts_that_are_not_enabled_are_no_fault(install, check):
    checks = check(install({}))
    assert list_links(checks, "off") == {"scrape", "rules", "alertmanager", "dashboards"}
    assert "monitoring.kubePrometheusStack=prom" in select(checks, "off")[0]["command"]


@dataclass(frozen=True)
class Broken:
    """A broken installation: the links that fail, a text that the first must name, and the value that mends it."""

    links: set[str]
    named: str
    change: Callable[[CheckedCluster], object] = lambda _: None
    values: dict[str, object] = field(default_factory=lambda: STACK)
    namespace: str = NAMESPACE
    mended_by: str = ""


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


def inject(cluster):
    sidecar = {"name": "kuberay-advisor-sidecar", "ports": [{"name": "advisor", "containerPort": 8090}]}
    cluster.get("Pod", f"{OPERATOR}-0")["spec"]["initContainers"] = [sidecar]


def fail_analyses(cluster):
    cluster.analyses = replace(cluster.analyses, failures=2, last_failure=failure("connection refused"))


def confine_grafana(cluster):
    cluster.get("Pod", "grafana-0")["spec"]["containers"][0]["env"].pop()


NO_OPERATOR_MONITOR: Final = {**STACK, "monitoring.operatorMonitor": False}
BROKEN: Final = {
    "wrong name of the stack": Broken(
        {"scrape", "rules"},
        "release=monitoring",
        select_nothing,
        {"monitoring.kubePrometheusStack": "monitoring"},
        mended_by="monitoring.kubePrometheusStack=prom",
    ),
    "only KubeRay's monitor, without the label": Broken(
        {"scrape"},
        "ServiceMonitor kuberay/kuberay-operator",
        add_unselected_monitor,
        NO_OPERATOR_MONITOR,
        mended_by="monitoring.operatorMonitor=true",
    ),
    "second monitor in another namespace": Broken(
        {"scrape"}, "2 times", add_second_monitor, mended_by="monitoring.operatorMonitor=false"
    ),
    "PodMonitors, but none for the operator": Broken(
        {"scrape"},
        "operator is not scraped",
        lambda cluster: cluster.targets.pop(OPERATOR),
        {**NO_OPERATOR_MONITOR, "podMonitor.enabled": True},
        mended_by="monitoring.operatorMonitor=true",
    ),
    "chart in another namespace": Broken(
        {"watcher"},
        "in tools",
        values={},
        namespace="tools",
        mended_by=f"operator.namespace={NAMESPACE}",
    ),
    "Grafana sees only its namespace": Broken(
        {"dashboards"}, "only into monitoring", confine_grafana, mended_by="dashboards.namespace=monitoring"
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


@pytest.mark.parametrize("case", BROKEN.values(), ids=list(BROKEN))
def test_broken_installation_is_named_with_a_fix(install, check, case):
    cluster = install(case.values, namespace=case.namespace)
    case.change(cluster)
    checks = check(cluster, code=1)
    assert list_links(checks, "failed") == case.links
    assert case.named in select(checks, "failed")[0]["text"]
    assert all(failed["fix"] for failed in select(checks, "failed"))


@pytest.mark.parametrize("name", [name for name, case in BROKEN.items() if case.mended_by])
def test_suggested_command_mends_what_the_objects_alone_show(install, check, name):
    case = BROKEN[name]
    cluster = install(case.values, namespace=case.namespace)
    case.change(cluster)
    command = select(check(cluster, code=1, refuse=refuse_pods), "failed")[0]["command"]
    assert case.mended_by in shlex.split(command)
    mended = install(case.values, *get_values(command), namespace=case.namespace)
    case.change(mended)
    assert not select(check(mended, refuse=refuse_pods), "failed")


def test_pods_that_may_not_be_asked_are_not_checked(install, check):
    checks = check(install(), refuse=refuse_pods)
    assert list_links(checks, "not-checked") == {"metrics", "log", "rbac", "service", "scrape", "rules", "alertmanager"}
    assert all("pods/proxy" in unchecked["fix"] for unchecked in select(checks, "not-checked"))


def test_user_of_one_namespace_gets_no_false_failure(install, check):
    checks = check(install(), refuse=lambda request: None if f"/namespaces/{NAMESPACE}/" in request.path else 403)
    assert list_links(checks, "not-checked") == {"scrape", "rules", "alertmanager", "dashboards"}


def test_release_that_may_be_elsewhere_is_not_called_missing(check):
    cluster = CheckedCluster([], time.time())
    checks = check(cluster, refuse=lambda request: None if f"/namespaces/{NAMESPACE}/" in request.path else 403)
    assert list_links(checks, "not-checked") == {"release"}


def test_missing_operator_fails_and_refused_credentials_are_an_error(check):
    cluster = CheckedCluster([], time.time())
    cluster.objects.remove(cluster.get("Deployment", OPERATOR))
    assert list_links(check(cluster, code=1), "failed") == {"operator"}
    assert "401" in check(cluster, code=3, refuse=lambda _: 401)


def test_unknown_release_is_a_usage_error(install, check):
    assert "kuberay/advisor" in check(install(), "--release", "other", code=2)


def test_injected_sidecar_reports_its_inputs(install, check):
    cluster = install(SIDECAR)
    inject(cluster)
    checks = check(cluster, refuse=lambda request: 403 if "prometheus-prom-0" in request.path else None)
    assert {"watcher", "metrics", "log", "rbac"} <= list_links(checks, "ok")


def use_openshift(cluster):
    """Selectors of openshift/cluster-monitoring-operator, assets/prometheus-user-workload/prometheus.yaml."""
    allowed = {"matchExpressions": [{"key": "openshift.io/user-monitoring", "operator": "NotIn", "values": ["false"]}]}
    leaf = {"key": "openshift.io/prometheus-rule-evaluation-scope", "operator": "In", "values": ["leaf-prometheus"]}
    server = cluster.get("Prometheus", "prom")
    server["metadata"]["namespace"] = place = "openshift-user-workload-monitoring"
    server["spec"] |= dict.fromkeys((key for key in server["spec"] if key.endswith("Selector")), allowed)
    server["spec"] |= {"ruleSelector": {"matchExpressions": [leaf]}, "enforcedNamespaceLabel": "namespace"}
    server["spec"] |= {"ignoreNamespaceSelectors": True}
    cluster.objects.append(make_object("ThanosRuler", place, "ruler", ruleSelector={}, ruleNamespaceSelector=allowed))
    cluster.objects += [make_object("Namespace", "", name) for name in (NAMESPACE, "tools")]


def use_google(cluster):
    cluster.objects.remove(cluster.get("Prometheus", "prom"))


def use_team_label(cluster):
    for kind in ("serviceMonitor", "rule"):
        cluster.get("Prometheus", "prom")["spec"][f"{kind}Selector"] = {"matchLabels": {"example.com/team": "1"}}


@pytest.mark.parametrize(
    ("change", "value"),
    [
        (lambda _: None, "monitoring.kubePrometheusStack=prom"),
        (lambda cluster: cluster.add_kuberay_monitor(release="prom"), "monitoring.operatorMonitor=false"),
        (use_team_label, "serviceMonitor.labels.example\\.com/team=1"),
        (use_openshift, "monitoring.platform=openshift"),
        (use_google, "monitoring.platform=google"),
    ],
    ids=["stack", "scraped already", "other labels", "OpenShift", "Google"],
)
def test_install_line_gives_an_installation_without_failures(install, check, change, value):
    empty = CheckedCluster([], time.time())
    change(empty)
    (missing,) = select(check(empty, "--image-registry", "registry.example.com", code=1), "failed")
    words = shlex.split(missing["command"])
    assert words[:2] == ["helm", "install"]
    assert {NAMESPACE, value, "image.registry=registry.example.com", "operator.watchNamespaces={team-a,team-b}"} <= {
        *words
    }
    cluster = install({}, *get_values(missing["command"]))
    change(cluster)
    checks = check(cluster, refuse=refuse_pods)
    assert not list_links(checks, "off") - {"dashboards"}
    assert [check["text"].startswith("No ") for check in checks if check["link"] == "scrape"] == [False] * 3


def test_install_line_needs_no_monitoring(check):
    unserved = ("/apis/monitoring.",)
    (missing,) = select(check(CheckedCluster([], time.time()), code=1, unserved=unserved), "failed")
    assert "monitoring" not in missing["command"]


def test_overwritten_namespace_of_the_watcher_fails(install, check):
    cluster = install({**STACK, "operator.namespace": NAMESPACE}, namespace="tools")
    use_openshift(cluster)
    (failed,) = select(check(cluster, code=1), "failed")
    assert "label namespace of the watcher" in failed["text"]


@pytest.mark.parametrize("form", ["text", "markdown"])
def test_text_has_the_fix_and_no_control_characters(install, check, form):
    cluster = install()
    add_second_monitor(cluster)
    cluster.targets[SERVICE][0]["error"] = "\x1b[2Jrefused"
    text = check(cluster, code=1, form=form)
    assert "--reuse-values --set monitoring.operatorMonitor=false" in text
    assert "\x1b" not in text


def test_text_shows_one_command_for_one_fault(install, check):
    cluster = install(BROKEN["wrong name of the stack"].values)
    select_nothing(cluster)
    assert check(cluster, code=1, form="text").count("helm upgrade") == 1
