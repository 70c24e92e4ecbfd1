"""Two operators in one cluster: the task's values, and what ``check`` says of them."""

import copy
import json
import time
from collections import Counter

import pytest
import yaml

from scripts.manual_pages import read_task_files
from tests.chart.broken_installations import list_value_options
from tests.chart.checked_cluster import (
    NAMESPACE,
    OPERATOR,
    STACK,
    CheckedCluster,
    list_links,
    make_object,
    read_kuberay,
    refuse_pods,
    select,
    use_openshift,
)

pytestmark = pytest.mark.long

OTHER = "other"


def read_values(namespace):
    return yaml.safe_load(read_task_files("two-operators")[f"{namespace}.yaml"])


@pytest.fixture
def install_beside(helm):
    """Return a cluster in which another operator has its release; None for no release of the checked one."""

    def make(values, *more, other_values=STACK):
        other = [*read_kuberay("Deployment", "Service"), *copy.deepcopy(helm.rendered(other_values, namespace=OTHER))]
        own = () if values is None else copy.deepcopy(helm.rendered(values, more, namespace=NAMESPACE))
        for namespace, manifests in ((OTHER, other), (NAMESPACE, own)):
            for manifest in manifests:
                annotations = {"meta.helm.sh/release-namespace": namespace}
                manifest["metadata"] |= {"namespace": namespace, "annotations": annotations}
        return CheckedCluster([*other, *own], time.time())

    return make


def test_tasks_values_give_one_set_of_rules_and_the_released_dashboards(helm):
    manifests = [
        manifest
        for namespace in ("kuberay-a", "kuberay-b")
        for manifest in helm.rendered(read_values(namespace), release="kuberay-advisor", namespace=namespace)
    ]
    names = Counter((obj["kind"], obj["metadata"].get("namespace"), obj["metadata"]["name"]) for obj in manifests)
    assert set(names.values()) == {1}
    kinds = Counter(manifest["kind"] for manifest in manifests)
    assert (kinds["PrometheusRule"], kinds["ServiceMonitor"], kinds["Deployment"]) == (1, 6, 4)
    files = [text for obj in manifests for key, text in obj.get("data", {}).items() if key.endswith(".json")]
    pages = ("client-and-api", "keys", "operator-overview", "queue-and-priorities")
    assert sorted(json.loads(text)["uid"] for text in files) == [f"kuberay-advisor-{page}" for page in pages]


def test_second_operator_gets_a_release_that_shares_rules_and_dashboards(install_beside, check):
    (missing,) = select(check(install_beside(None), "--namespace", NAMESPACE, code=1), "failed")
    assert missing["link"] == "release"
    cluster = install_beside({}, *list_value_options(missing["command"]))
    assert [rules["metadata"]["namespace"] for rules in cluster.list("PrometheusRule")] == [OTHER]
    checks = check(cluster, "--namespace", NAMESPACE)
    assert select(checks, "ok") == checks
    assert not any(found["is_warning"] for found in checks)


def test_repeated_rules_fail_and_repeated_dashboards_warn_until_fixed(install_beside, check):
    checks = check(install_beside(STACK), "--namespace", NAMESPACE, code=1, refuse=refuse_pods)
    assert list_links(checks, "failed") == {"rules"}
    commands = [found["command"] for found in checks if found["outcome"] == "failed" or found["is_warning"]]
    assert all(f"--namespace {NAMESPACE} " in command for command in commands)
    fixed = install_beside(STACK, *(word for command in commands for word in list_value_options(command)))
    assert not any(found["is_warning"] for found in check(fixed, "--namespace", NAMESPACE, refuse=refuse_pods))


def test_job_of_the_second_operator_is_added_to_the_release_with_the_rules(install_beside, check):
    cluster = install_beside(read_values("kuberay-b"))
    cluster.targets[OPERATOR][0]["job"] = "ray"
    (failed,) = select(check(cluster, "--namespace", NAMESPACE, code=1), "failed")
    assert f"--namespace {OTHER} " in failed["command"]
    assert list_value_options(failed["command"])[-1] == "prometheusRule.operatorJob=.*kuberay-operator.*|ray"


def test_second_operator_on_openshift_keeps_its_own_rules(install_beside, check):
    cluster = install_beside(None, other_values={"monitoring.platform": "openshift"})
    use_openshift(cluster)
    cluster.objects.append(make_object("Namespace", "", OTHER))
    (missing,) = select(check(cluster, "--namespace", NAMESPACE, code=1), "failed")
    assert "monitoring.platform=openshift" in missing["command"]
    assert "prometheusRule" not in missing["command"]
