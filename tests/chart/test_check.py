"""``check`` on installations of the rendered chart, working and broken."""

import json
import shlex
import time

import pytest

from advisor.model.results.checks import Link
from scripts.manual_pages import read_readme_installation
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
    LOGIN,
    NAMESPACE,
    OPERATOR,
    SERVICE,
    STACK,
    CheckedCluster,
    list_links,
    refuse_pods,
    select,
    use_openshift,
)
from tests.chart.containers import deployments, get_main_container


def test_working_installation_passes_every_link(install, check):
    checks = check(install())
    assert select(checks, "ok") == checks
    assert list(dict.fromkeys(check["link"] for check in checks)) == list(Link)


@pytest.mark.parametrize(
    ("flags", "cpu_limit", "named"),
    [
        pytest.param(["--reconcile-concurrency=1"], "100m", ["worker", "CPU"], id="the chart as it comes"),
        pytest.param([], "1", ["worker"], id="no flag means one worker"),
        pytest.param(["--reconcile-concurrency=10"], "100m", ["CPU"], id="only the workers were raised"),
        pytest.param(["--config=/unread.yaml"], "1", [], id="the workers are unknown"),
    ],
)
@pytest.mark.long_except("the workers are unknown")
def test_defaults_of_kuberays_chart_are_a_risk_and_no_failure(install, check, flags, cpu_limit, named):
    cluster = install()
    cluster.set_operator(*flags, cpu_limit=cpu_limit)
    warnings = "".join(found["text"] for found in check(cluster, code=0) if found["is_warning"])
    assert [word for word in ("worker", "CPU") if word in warnings] == named


@pytest.mark.long
def test_static_target_with_the_services_name_counts_as_a_scrape(install, check):
    cluster = install({**STACK, "monitoring.operatorMonitor": False})
    cluster.targets[OPERATOR][0]["host"] = f"{OPERATOR}.{NAMESPACE}.svc"
    checks = check(cluster)
    assert select(checks, "ok") == checks


@pytest.mark.long
def test_parts_that_are_not_enabled_are_no_fault(install, check):
    checks = check(install(LOGIN))
    assert list_links(checks, "off") == {"scrape", "rules", "alertmanager", "dashboards"}
    assert "monitoring.kubePrometheusStack=prom" in select(checks, "off")[0]["command"]


@pytest.mark.parametrize("case", BROKEN.values(), ids=list(BROKEN))
@pytest.mark.long
def test_broken_installation_is_named_with_a_fix(install, check, case):
    cluster = install(case.values, namespace=case.namespace)
    case.change(cluster)
    checks = check(cluster, code=1)
    assert list_links(checks, "failed") == case.links
    assert case.named in select(checks, "failed")[0]["text"]
    assert all(failed["fix"] for failed in select(checks, "failed"))


@pytest.mark.parametrize("name", [name for name, case in BROKEN.items() if case.fixed_by])
@pytest.mark.long
def test_suggested_command_fixes_what_the_objects_alone_show(install, check, name):
    case = BROKEN[name]
    cluster = install(case.values, namespace=case.namespace)
    case.change(cluster)
    command = select(check(cluster, code=1, refuse=refuse_pods), "failed")[0]["command"]
    assert case.fixed_by in shlex.split(command)
    fixed = install(case.values, *list_value_options(command), namespace=case.namespace)
    case.change(fixed)
    assert not select(check(fixed, refuse=refuse_pods), "failed")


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


@pytest.mark.long
def test_unknown_release_is_a_usage_error(install, check):
    assert "kuberay/advisor" in check(install(), "--release", "other", code=2)


@pytest.mark.long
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
@pytest.mark.long
def test_install_line_gives_an_installation_without_failures(install, check, change, value):
    empty = CheckedCluster([], time.time())
    change(empty)
    (missing,) = select(check(empty, "--image-registry", "registry.example.com", code=1), "failed")
    words = shlex.split(missing["command"].splitlines()[-1])
    assert words[:2] == ["helm", "install"]
    assert {NAMESPACE, value, "image.registry=registry.example.com", "operator.watchNamespaces={team-a,team-b}"} <= {
        *words
    }
    cluster = install({}, *list_value_options(missing["command"]))
    change(cluster)
    checks = check(cluster, refuse=refuse_pods)
    assert not list_links(checks, "off") - {"dashboards"}
    assert [check["text"].startswith("No ") for check in checks if check["link"] == "scrape"] == [False] * 3


def add_storage_class(cluster, name, *, is_default=True, **fields):
    annotations = {"storageclass.kubernetes.io/is-default-class": json.dumps(is_default)}
    metadata = {"name": name, "annotations": annotations}
    cluster.objects.append({"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": metadata, **fields})


@pytest.mark.long
def test_usual_cluster_gets_the_commands_of_the_readme(helm, check):
    cluster = CheckedCluster([], time.time())
    operator = get_main_container(cluster.get("Deployment", OPERATOR))
    operator["args"] = []  # so it watches all namespaces
    add_storage_class(cluster, "standard")
    checks = check(cluster, "--image-registry", "registry.example.com", code=1, unserved=("/apis/monitoring.",))
    (missing,) = select(checks, "failed")
    assert missing["command"] == read_readme_installation()
    (watcher,) = deployments(helm.rendered({}, list_value_options(missing["command"])), "watcher")
    assert {"--api-server-metrics", "--webhook-configurations"} <= set(get_main_container(watcher)["args"])


@pytest.mark.parametrize(("is_default", "status"), [(True, None), (False, None), (True, 403)])
@pytest.mark.long
def test_install_line_keeps_the_history_where_a_claim_will_bind(helm, check, is_default, status):
    cluster = CheckedCluster([], time.time())
    add_storage_class(cluster, "standard", is_default=is_default)
    checks = check(cluster, code=1, refuse=lambda request: status if "storageclasses" in request.path else None)
    (missing,) = select(checks, "failed")
    will_bind = is_default and status is None
    kinds = {manifest["kind"] for manifest in helm.rendered({}, list_value_options(missing["command"]))}
    assert ("PersistentVolumeClaim" in kinds) is will_bind
    assert "ClusterRole" not in kinds  # this operator watches only some namespaces
    assert ("StorageClass" in missing["fix"]) is not will_bind


@pytest.mark.parametrize(
    ("provisioner", "more", "is_disk"),
    [
        ("nfs.csi.k8s.io", {}, False),
        ("cluster.local/nfs-subdir-external-provisioner", {}, False),
        ("fuseim.pri/ifs", {"parameters": {"archiveOnDelete": "false"}}, False),
        ("efs.csi.aws.com", {}, False),
        ("file.csi.azure.com", {}, False),
        ("filestore.csi.storage.gke.io", {}, False),
        ("rook-ceph.cephfs.csi.ceph.com", {}, False),
        ("csi.trident.netapp.io", {"parameters": {"backendType": "ontap-nas"}}, False),
        ("csi.vsphere.vmware.com", {"parameters": {"csi.storage.k8s.io/fstype": "nfs4"}}, False),
        ("csi.example.com", {"mountOptions": ["hard", "nfsvers=4.1"]}, False),
        ("csi.trident.netapp.io", {"parameters": {"backendType": "ontap-san"}}, True),
        ("ebs.csi.aws.com", {"parameters": {"csi.storage.k8s.io/fstype": "xfs"}}, True),
        ("zfs.csi.openebs.io", {}, True),
        ("rook-ceph.rbd.csi.ceph.com", {}, True),
        ("rancher.io/local-path", {}, True),
    ],
)
@pytest.mark.long_except("csi.trident.netapp.io-more7-False")
def test_install_line_keeps_no_history_on_a_network_file_system(check, provisioner, more, is_disk):
    cluster = CheckedCluster([], time.time())
    add_storage_class(cluster, "standard", provisioner=provisioner, **more)
    add_storage_class(cluster, "fast-disk", is_default=False, provisioner="pd.csi.storage.gke.io")
    (missing,) = select(check(cluster, code=1), "failed")
    assert ("persistence.enabled=false" in missing["command"]) is not is_disk
    assert provisioner in missing["fix"]
    assert ("fast-disk" in missing["fix"]) is not is_disk


@pytest.mark.parametrize(("name", "warned"), [("share", ["service"]), ("disk", [])])
@pytest.mark.long
def test_history_on_a_network_file_system_gets_a_warning(install, check, name, warned):
    cluster = install({**STACK, "persistence.enabled": True, "persistence.storageClass": name})
    add_storage_class(cluster, "share", provisioner="nfs.csi.k8s.io")
    add_storage_class(cluster, "disk", is_default=False, provisioner="ebs.csi.aws.com")
    assert [found["link"] for found in check(cluster) if found["is_warning"]] == warned


@pytest.mark.long
def test_alerts_and_dashboards_work_without_service_and_watcher(install, check):
    cluster = install({**STACK, "serve.enabled": False, "watcher.enabled": False})
    assert [deployment["metadata"]["name"] for deployment in cluster.list("Deployment")] == [OPERATOR]
    checks = check(cluster)
    assert list_links(checks, "ok") >= {"release", "scrape", "rules", "alertmanager", "dashboards"}
    assert list_links(checks, "off") == {"watcher", "service"}


def test_install_line_needs_no_monitoring(check):
    unserved = ("/apis/monitoring.",)
    (missing,) = select(check(CheckedCluster([], time.time()), code=1, unserved=unserved), "failed")
    assert "monitoring" not in missing["command"]


@pytest.mark.long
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


@pytest.mark.long
def test_text_shows_one_command_for_one_fault(install, check):
    cluster = install(BROKEN["wrong name of the stack"].values)
    select_nothing(cluster)
    assert check(cluster, code=1, form="text").count("helm upgrade") == 1
