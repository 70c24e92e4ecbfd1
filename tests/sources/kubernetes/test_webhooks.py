"""Which webhooks can see Ray's Pods."""

import threading
from contextlib import closing

import pytest

from advisor.sources.kubernetes.api.client import ClientSettings, connect
from advisor.sources.kubernetes.api.reader import KubeError
from advisor.sources.kubernetes.webhooks import read_webhook_configurations
from fakes.kubernetes.api_server import ApiServer, served, write_kubeconfig
from tests.sources.kubernetes.webhook_configurations import POD_RULE, install_webhook, serve_list

NAMESPACES = "/api/v1/namespaces"


@pytest.fixture
def read(tmp_path):
    api = ApiServer()
    serve_list(api, NAMESPACES, {"metadata": {"name": "ray", "labels": {"team": "ml"}}})

    def read_with(forbidden="", **fields):
        install_webhook(api, **fields)
        api.refuse = lambda request: 403 if request.path == forbidden else None
        return read_webhook_configurations(client)

    with served(api) as server:
        settings = ClientSettings(kubeconfig=write_kubeconfig(tmp_path / "config", server))
        with closing(connect(settings, threading.Event())) as client:
            yield read_with


def require(key, operator, *values):
    return {"matchExpressions": [{"key": key, "operator": operator, "values": values}]}


@pytest.mark.parametrize(
    ("fields", "can_match"),
    [
        ({"rules": None}, False),
        ({"rules": [POD_RULE | {"operations": ["UPDATE"]}]}, False),
        ({"rules": [POD_RULE | {"resources": ["pods/exec"]}]}, False),
        ({"rules": [POD_RULE | {"resources": ["*"], "apiGroups": ["apps"]}]}, False),
        ({"rules": [POD_RULE | {"resources": ["*"], "scope": "Cluster"}]}, False),
        ({"namespaceSelector": require("kubernetes.io/metadata.name", "In", "shop")}, False),
        ({"namespaceSelector": require("kubernetes.io/metadata.name", "NotIn", "kube-system")}, True),
        ({"namespaceSelector": {"matchLabels": {"team": "shop"}}}, False),
        ({"namespaceSelector": {"matchLabels": {"team": "ml"}}}, True),
        ({"namespaceSelector": {"matchLabels": {"team": "shop"}}, "forbidden": NAMESPACES}, True),
        ({"objectSelector": require("ray.io/is-ray-node", "DoesNotExist")}, False),
        ({"objectSelector": {"matchLabels": {"inject": "true"}}}, True),
    ],
)
def test_webhook_counts_unless_its_rules_or_selectors_exclude_rays_pods(read, fields, can_match):
    assert bool(read(**fields).select(["ray"])) == can_match


def test_only_a_webhook_for_every_write_sees_events(read):
    every_write = {"operations": ["*"], "apiGroups": ["*"], "resources": ["*"]}
    assert read(rules=[every_write]).select([])[0].is_called_for_events
    assert not read().select([])[0].is_called_for_events


def test_no_address_or_certificate_is_kept(read):
    assert "hidden" not in repr(read())


def test_invalid_configuration_is_an_error_and_not_an_empty_list(read):
    with pytest.raises(KubeError):
        read(timeoutSeconds="soon")
