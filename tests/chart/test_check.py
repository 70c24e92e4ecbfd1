"""``check`` on installations of the rendered chart, working and broken."""

import json
import shlex
import time

import jsonschema
import pytest

from advisor.model.results.checks import Link
from advisor.report.rendering.json_report import check_schema
from tests.chart.broken_installations import (
    BROKEN,
    SIDECAR,
    add_second_monitor,
    inject,
    list_value_options,
    select_nothing,
    use_old_prometheus,
)
from tests.chart.checked_cluster import (
    NAMESPACE,
    OPERATOR,
    SERVICE,
    STACK,
    CheckedCluster,
    use_openshift,
)
from tests.sources.kubernetes.fake_api_server import ApiServer, served, write_kubeconfig
from tests.support import run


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
    mended = install(case.values, *list_value_options(command), namespace=case.namespace)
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
        (use_old_prometheus, "nativeHistograms=never"),
        (use_team_label, "serviceMonitor.labels.example\\.com/team=1"),
        (use_openshift, "monitoring.platform=openshift"),
        (use_google, "monitoring.platform=google"),
    ],
    ids=["stack", "scraped already", "old Prometheus", "other labels", "OpenShift", "Google"],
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
    cluster = install({}, *list_value_options(missing["command"]))
    change(cluster)
    checks = check(cluster, refuse=refuse_pods)
    assert not list_links(checks, "off") - {"dashboards"}
    assert [check["text"].startswith("No ") for check in checks if check["link"] == "scrape"] == [False] * 3


@pytest.mark.parametrize(("is_default", "status"), [("true", None), ("false", None), ("true", 403)])
def test_install_line_keeps_the_history_where_a_claim_will_bind(check, is_default, status):
    cluster = CheckedCluster([], time.time())
    metadata = {"name": "standard", "annotations": {"storageclass.kubernetes.io/is-default-class": is_default}}
    cluster.objects.append({"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": metadata})
    checks = check(cluster, code=1, refuse=lambda request: status if "storageclasses" in request.path else None)
    (missing,) = select(checks, "failed")
    will_bind = is_default == "true" and status is None
    assert ("persistence.enabled=true" in missing["command"]) is will_bind
    assert ("StorageClass" in missing["fix"]) is not will_bind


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
