"""Reading an operator's Deployment."""

import msgspec
import pytest

from advisor.errors import NothingToAnalyseError
from advisor.sources.kubernetes.api.reader import KubeError
from advisor.sources.kubernetes.deployment import Deployment, Selector, read_config_map
from advisor.sources.kubernetes.operators import find_operator, read_again
from fakes.kubernetes.api_server import ApiServer, connected, raw, served
from fakes.kubernetes.operator_cluster import install_operator


@pytest.fixture
def api():
    return ApiServer()


@pytest.fixture
def client(api, tmp_path):
    with served(api) as address, connected(address, tmp_path) as (client, _):
        yield client


def test_selector_includes_expressions():
    expressions = [
        {"key": "app", "operator": "In", "values": ["ray", "kuberay"]},
        {"key": "canary", "operator": "DoesNotExist"},
    ]
    selector = {"matchLabels": {"team": "ml"}, "matchExpressions": expressions}
    deployment = msgspec.convert({"spec": {"selector": selector}}, Deployment)
    assert deployment.spec.selector.format() == "team=ml,app in (ray,kuberay),!canary"


def test_malformed_config_map_is_a_kube_error(api, client):
    api.put(raw("ConfigMap", "settings") | {"data": ["no", "mapping"]})
    with pytest.raises(KubeError, match="no ConfigMap"):
        read_config_map(client, "team-a", "settings")


def test_deleted_deployment_keeps_its_known_settings(api, client):
    install_operator(api, "--qps=30")
    operator = find_operator(client)
    api.delete("Deployment", "kuberay/kuberay-operator")
    assert read_again(client, operator) == operator


def test_flags_in_the_command_are_distinguished_from_arguments(api, client):
    install_operator(api, "--burst=60", container={"command": ["/manager", "--qps=30"]})
    setup = find_operator(client).setup
    assert (setup.args, setup.command_length) == (("/manager", "--qps=30", "--burst=60"), 2)


def test_missing_operator_names_all_searched_namespaces(api, client):
    api.refuse = lambda request: None if "/team-a/" in request.path or "/default/" in request.path else 403
    with pytest.raises(NothingToAnalyseError, match="namespaces team-a, default: no Deployment"):
        find_operator(client, own_namespace="team-a")


def test_injected_sidecar_is_seen(api, client):
    install_operator(api, initContainers=[{"name": "kuberay-advisor-sidecar"}])
    assert find_operator(client).setup.has_sidecar


@pytest.mark.parametrize(
    ("operator", "matches"),
    [("In", [1, 0, 0]), ("NotIn", [0, 1, 1]), ("Exists", [1, 1, 0]), ("DoesNotExist", [0, 0, 1])],
)
def test_selector_matches_labels_as_kubernetes_does(operator, matches):
    selector = msgspec.convert({"matchExpressions": [{"key": "app", "operator": operator, "values": ["a"]}]}, Selector)
    assert [selector.matches(labels) for labels in ({"app": "a"}, {"app": "b"}, {})] == matches
