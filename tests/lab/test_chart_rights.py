"""The watcher's RBAC on a real API server; skipped if the lab is not built.

No Pod exists, so an allowed log request ends with 404.
"""

import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import httpx
import pytest

from advisor.sources.kubernetes.api.client import ClientSettings, KubeClient, connect
from advisor.sources.kubernetes.api.reader import KubeError
from advisor.sources.kubernetes.kinds import KINDS, PODS, Selection
from advisor.sources.kubernetes.pod_log import OPERATOR_SELECTORS, make_pod_finder
from fakes.kubernetes.api_server import write_kubeconfig
from fakes.processes import wait_until
from fakes.waiting import HANG_SECONDS
from lab.api_only import API_ONLY, ApiOnly
from lab.binaries import toolbox
from lab.control_plane import OPERATOR_NAMESPACE
from lab.manifests import Manifests, Objects, rendered
from lab.rights import OUR_NAMESPACE, Right, allowed

_MISSING: Final = toolbox().missing((*API_ONLY, "helm"))
pytestmark = [
    pytest.mark.release,
    pytest.mark.skipif(bool(_MISSING), reason=f"the lab is not built ({', '.join(_MISSING)}); make lab-build"),
]

_VERBS: Final = ("get", "list", "watch", "create", "update", "patch", "delete", "deletecollection")
_REFUSED: Final = 403
_WATCHED: Final = {
    ("ray.io", "rayclusters"),
    ("ray.io", "rayjobs"),
    ("ray.io", "rayservices"),
    ("", "pods"),
    ("", "services"),
    ("", "events"),
    ("batch", "jobs"),
}


@dataclass(frozen=True, slots=True)
class Installed:
    """The chart, installed in a different namespace than the operator."""

    plane: ApiOnly
    account: str
    watched: tuple[str, ...]
    """Namespaces that the operator watches; empty means all."""


@pytest.fixture(scope="module", params=[(), ("team-a", "team-b")], ids=["cluster-wide", "namespaced"])
def installed(plane: ApiOnly, request: pytest.FixtureRequest) -> Iterator[Installed]:
    """Install the watcher for a cluster-wide or a two-namespace operator."""
    watched: tuple[str, ...] = request.param
    arguments = ["--set", f"operator.namespace={OPERATOR_NAMESPACE},serve.enabled=false"]
    if watched:
        arguments += ["--set", f"operator.watchNamespaces={{{','.join(watched)}}}"]
    manifests = rendered(toolbox(), *arguments, namespace=OUR_NAMESPACE)
    objects = Objects(plane.cluster, OUR_NAMESPACE)
    objects.ensure_namespaces(manifests)
    objects.apply(manifests)
    one = Installed(plane, _account(manifests), watched)
    wait_until(
        "the rights",
        lambda: may(one, watched[0] if watched else "team-c", "ray.io", "rayclusters", "list"),
        HANG_SECONDS,
    )
    yield one
    objects.remove(manifests)


def _account(manifests: Manifests) -> str:
    """The service account of the watcher's Pod."""
    (deployment,) = [manifest for manifest in manifests if manifest["kind"] == "Deployment"]
    name: str = deployment["spec"]["template"]["spec"]["serviceAccountName"]
    return name


def may(installed: Installed, namespace: str, group: str, resource: str, verb: str) -> bool:
    """Whether the watcher's service account has this permission."""
    user = f"system:serviceaccount:{OUR_NAMESPACE}:{installed.account}"
    return allowed(installed.plane, user, (namespace, group, resource, verb))


def everything(plane: ApiOnly) -> list[Right]:
    """Each verb on each resource and subresource, in three namespaces and cluster-wide."""
    found = []
    for version, resource, is_namespaced in Objects(plane.cluster, OUR_NAMESPACE).resources():
        group = version.rpartition("/")[0]
        places = (OPERATOR_NAMESPACE, "team-a", "team-c", "") if is_namespaced else ("",)
        found += [(place, group, resource, verb) for place in places for verb in _VERBS]
    return found


def test_account_has_exactly_the_needed_permissions(installed: Installed) -> None:
    rights = everything(installed.plane)
    assert len(rights) > 1000

    def filter_allowed(user: str, candidates: list[Right]) -> list[Right]:
        with ThreadPoolExecutor(8) as pool:
            answers = pool.map(lambda right: allowed(installed.plane, user, right), candidates)
            return [right for right, is_allowed in zip(candidates, answers, strict=True) if is_allowed]

    mine = filter_allowed(f"system:serviceaccount:{OUR_NAMESPACE}:{installed.account}", rights)
    anybody = filter_allowed(f"system:serviceaccount:{OUR_NAMESPACE}:nobody", mine)
    places = installed.watched or (OPERATOR_NAMESPACE, "team-a", "team-c", "")
    wanted = {
        (place, group, resource, verb)
        for place in places
        if place != "team-b"
        for group, resource in _WATCHED
        for verb in ("list", "watch")
    }
    wanted |= {(OPERATOR_NAMESPACE, "", name, verb) for name in ("pods", "events") for verb in ("list", "watch")}
    wanted.add((OPERATOR_NAMESPACE, "", "pods/log", "get"))
    assert set(mine) - set(anybody) == wanted


@pytest.fixture
def token(installed: Installed) -> str:
    return installed.plane.cluster.token(OUR_NAMESPACE, installed.account)


@pytest.fixture
def client(installed: Installed, token: str, tmp_path: Path) -> Iterator[KubeClient]:
    path = write_kubeconfig(tmp_path / "kubeconfig", installed.plane.api_address, token)
    client = connect(ClientSettings(kubeconfig=path, qps=-1.0), threading.Event())
    yield client
    client.close()


def test_all_that_the_product_reads_is_allowed(installed: Installed, client: KubeClient) -> None:
    for namespace in installed.watched or ("",):
        for kind in KINDS.values():
            client.list_page(Selection(kind, namespace))
            client.watch(Selection(kind, namespace), "", 1).close()
    assert make_pod_finder(client, OPERATOR_NAMESPACE)() is None
    client.list_page(Selection(PODS.select(OPERATOR_SELECTORS[0]), OPERATOR_NAMESPACE))
    with pytest.raises(KubeError) as no_pod:
        client.pod_log(OPERATOR_NAMESPACE, "nobody")
    assert no_pod.value.status == 404


def test_other_namespaces_are_refused(installed: Installed, client: KubeClient) -> None:
    with pytest.raises(KubeError) as refused:
        client.pod_log("team-c", "nobody")
    assert refused.value.status == _REFUSED
    if not installed.watched:
        return
    for namespace in ("team-c", "", OUR_NAMESPACE):
        for kind in KINDS.values():
            with pytest.raises(KubeError) as refused:
                client.list_page(Selection(kind, namespace))
            assert refused.value.status == _REFUSED, (namespace, kind)


def test_writes_and_secrets_are_refused(installed: Installed, token: str) -> None:
    core, pod = "/api/v1/namespaces/team-a", "/api/v1/namespaces/kuberay/pods/operator"
    calls: list[tuple[str, str]] = []
    for kind in KINDS.values():
        many, one = kind.path("team-a"), kind.path("team-a", "x")
        calls += [("POST", many), ("DELETE", many), ("PUT", one), ("PATCH", one), ("DELETE", one), ("GET", one)]
        calls += [("PATCH", f"{one}/status")]
    calls += [("GET", f"{core}/{name}") for name in ("secrets", "secrets/x", "configmaps", "serviceaccounts")]
    calls += [("POST", f"{core}/events")]
    calls += [("POST", f"{pod}/{part}") for part in ("exec", "attach", "portforward", "eviction", "binding")]
    calls += [("GET", f"{pod}/{part}") for part in ("exec", "attach", "portforward", "proxy")]
    calls += [("GET", "/api/v1/nodes"), ("GET", "/api/v1/nodes/node-0/proxy/logs"), ("GET", "/metrics")]
    calls += [("POST", f"/api/v1/namespaces/{OUR_NAMESPACE}/serviceaccounts/{installed.account}/token")]
    calls += [("POST", "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings"), ("GET", "/api/v1/secrets")]
    got: list[Any] = []
    with httpx.Client(
        base_url=installed.plane.api_address,
        verify=False,
        headers={"Authorization": f"Bearer {token}"},
        trust_env=False,
    ) as http:
        for method, path in calls:
            content = "application/merge-patch+json" if method == "PATCH" else "application/json"
            answer = http.request(method, path, content=b"{}", headers={"Content-Type": content})
            if answer.status_code != _REFUSED:
                got.append((method, path, answer.status_code))
    assert got == []
