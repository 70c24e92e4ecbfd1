"""A real API server sees the same user in our client as in kubectl; skipped without the lab or kubectl."""

import contextlib
import os
import re
import shutil
import subprocess
import threading

import pytest

from advisor.errors import InputError
from advisor.sources.kubernetes.api.client import PORT_FORWARD_VERBS, ClientSettings, connect
from advisor.sources.kubernetes.api.reader import KubeError
from fakes.http.certificates import Authority
from fakes.waiting import until
from lab.api_only import API_ONLY, ApiOnly
from lab.binaries import toolbox
from lab.control_plane import OPERATOR_NAMESPACE
from lab.rights import allowed
from tests.sources.kubernetes.kubeconfigs import encode, make_plugin, write_context
from tests.sources.kubernetes.proxies import proxying

MISSING = [*toolbox().missing(API_ONLY), *([] if shutil.which("kubectl") else ["kubectl"])]
pytestmark = [pytest.mark.release, pytest.mark.skipif(bool(MISSING), reason=f"needs {', '.join(MISSING)}")]
PATH = "/api/v1/namespaces/default/configmaps"
RBAC = "/apis/rbac.authorization.k8s.io/v1"


class TlsApi(ApiOnly):
    """Serves a certificate for the name elsewhere.example, and accepts client certificates."""

    def _api_server(self):
        self.authority = Authority(self._folder, "cluster")
        pair = self.authority.sign("api", kind="elsewhere")
        serving = (f"--tls-cert-file={pair.cert}", f"--tls-private-key-file={pair.key}")
        return (*super()._api_server(), *serving, f"--client-ca-file={self.authority.cert}")

    def grant(self, kind, name, resource, verbs):
        rule = {"apiGroups": [""], "resources": [resource], "verbs": list(verbs)}
        self.cluster.post(f"{RBAC}/clusterroles", {"metadata": {"name": name}, "rules": [rule]})
        role = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": name}
        binding = {"metadata": {"name": name}, "roleRef": role, "subjects": [{"kind": kind, "name": name}]}
        self.cluster.post(f"{RBAC}/clusterrolebindings", binding)

    def make_cluster(self):
        authority = encode(self.authority.cert)
        return {
            "server": self.api_address,
            "tls-server-name": "elsewhere.example",
            "certificate-authority-data": authority,
        }


@pytest.fixture(scope="module")
def api(tmp_path_factory):
    plane = TlsApi(toolbox(), tmp_path_factory.mktemp("api"))
    try:
        plane.up()
        plane.grant("Group", "readers", "configmaps", ["list"])
        plane.grant("User", "forwarder", "pods/portforward", PORT_FORWARD_VERBS)
        # The authorizer learns of roles through watches.
        until(lambda: allowed(plane, "forwarder", ("default", "", "pods/portforward", "get")))
        yield plane
    finally:
        plane.down()


def open_client(config):
    return contextlib.closing(connect(ClientSettings(kubeconfig=config), threading.Event()))


def classify(error):
    found = re.search(r'User "(\w+)" cannot (\w+)', error)
    return "{} cannot {}".format(*found.groups()) if found else "error"


def ask_both(config):
    try:
        with open_client(config) as client:
            client.get_text(PATH, "ConfigMap")
        ours = "allowed"
    except InputError as error:
        ours = classify(str(error))
    command = ["kubectl", "--kubeconfig", config, "get", "--raw", PATH]
    environ = os.environ | {"HOME": str(config.parent)}
    done = subprocess.run(command, env=environ, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    return ours, classify(done.stderr) if done.returncode else "allowed"


def test_users_are_those_of_kubectl(api, tmp_path):
    pair = api.authority.sign("alice")
    admin = {"token": api._token}
    alice = {"client-certificate": str(pair.cert), "client-key-data": encode(pair.key)}
    status = {"clientCertificateData": pair.cert.read_text(), "clientKeyData": pair.key.read_text()}

    def plugin(name, status):
        (tmp_path / name).mkdir()
        user = make_plugin(tmp_path / name, status, status, interactiveMode="Never")
        return {"exec": user["exec"] | {"command": f"{name}/plugin"}}

    (tmp_path / "token").write_text(f"{api._token}\n")
    cases = [
        (admin, "allowed"),
        ({"token": "old", "tokenFile": "token"}, "allowed"),
        ({"token": "wrong"}, "error"),
        (alice, "alice cannot list"),
        (admin | {"as": "bob", "as-uid": "7", "as-user-extra": {"acme.example/team": ["ml"]}}, "bob cannot list"),
        (admin | {"as": "bob", "as-groups": ["others", "readers"]}, "allowed"),
        (admin | {"as-groups": ["readers"]}, "error"),
        (alice | {"as": "bob"}, "alice cannot impersonate"),
        (plugin("a", admin), "allowed"),
        (plugin("b", status), "alice cannot list"),
        (plugin("c", admin) | alice, "alice cannot list"),
        (plugin("d", admin) | {"as": "bob"}, "bob cannot list"),
        ({"auth-provider": {"name": "gcp"}}, "error"),
    ]
    outcomes = [ask_both(write_context(tmp_path / "config", api.make_cluster(), user)) for user, _ in cases]
    assert outcomes == [(expected, expected) for _, expected in cases]


@pytest.mark.parametrize(
    ("keys", "expected"),
    [
        ({"tls-server-name": None}, "error"),
        ({"certificate-authority-data": None}, "error"),
        ({"insecure-skip-tls-verify": True}, "error"),
        ({"insecure-skip-tls-verify": True, "certificate-authority-data": None}, "allowed"),
        ({"disable-compression": True, "unknown": 1}, "allowed"),
        ({"proxy-url": "ftp://127.0.0.1:9"}, "error"),
    ],
)
def test_cluster_keys_work_as_in_kubectl(api, tmp_path, keys, expected):
    config = write_context(tmp_path / "config", api.make_cluster() | keys, {"token": api._token})
    assert ask_both(config) == (expected, expected)


@pytest.mark.parametrize("scheme", ["http", "socks5"])
def test_proxy_url_works_as_in_kubectl(api, tmp_path, scheme):
    with proxying(scheme, api._ports.api) as (url, requests):
        config = write_context(tmp_path / "config", api.make_cluster() | {"proxy-url": url}, {"token": api._token})
        with open_client(config) as client:
            client.get_text(PATH, "ConfigMap")
        assert len(requests) == 1
        assert ask_both(config) == ("allowed", "allowed")
    assert len(requests) >= 3  # kubectl may open several connections


@pytest.mark.parametrize(("user", "status"), [("forwarder", 404), ("bob", 403)])
def test_port_forward_verbs_suffice(api, tmp_path, user, status):
    config = write_context(tmp_path / "config", api.make_cluster(), {"token": api._token, "as": user})
    with open_client(config) as client, pytest.raises(KubeError) as refused:
        client.get_forwarded(OPERATOR_NAMESPACE, "absent", 8080, "/metrics", timeout_seconds=30.0)
    assert refused.value.status == status
