"""Upgrades of KubeRay's chart with an injected sidecar; skipped if the lab is not built.

Helm 4 with client-side apply behaves like Helm 3. Argo CD and Flux are imitated by how they apply manifests.
"""

import json
import os
import shutil
import subprocess
import sys
import uuid
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import pytest
import yaml

from fakes.paths import ROOT
from lab.api_only import API_ONLY, ApiOnly
from lab.binaries import toolbox

_MISSING: Final = [*toolbox().missing((*API_ONLY, "helm")), *(() if shutil.which("kubectl") else ("kubectl",))]
pytestmark = [
    pytest.mark.release,
    pytest.mark.skipif(bool(_MISSING), reason=f"the lab is not built ({', '.join(_MISSING)}); make lab-build"),
    pytest.mark.timeout(300),
]
CLIENT: Final = ("--server-side=false",)
SERVER: Final = ("--server-side=true",)
FORCED: Final = (*SERVER, "--force-conflicts")
_SIDECAR: Final = "kuberay-advisor-sidecar"
_LOG: Final = "--log-file-path"


@dataclass(slots=True)
class Installed:
    """KubeRay in a namespace of its own.

    Attributes:
        plane: the API server.
        namespace: KubeRay's namespace.
        manifests: what KubeRay's chart renders.
        folder: a temporary folder.
        path: a folder that is prepended to PATH.
    """

    plane: ApiOnly
    namespace: str
    manifests: Path
    folder: Path
    path: Path

    def run(self, *command: str | Path, text: str = "") -> subprocess.CompletedProcess[str]:
        """Run a program against the API server."""
        environ = {
            "PATH": f"{self.path}:{os.environ['PATH']}",
            "KUBECONFIG": str(self.plane.kubeconfig),
            "HOME": str(self.folder),
            "HELM_PLUGINS": str(self.folder / "plugins"),
        }
        return subprocess.run(command, input=text, env=environ, capture_output=True, text=True, check=False, timeout=60)

    def chart(self, version: str) -> Path:
        """KubeRay's chart with the operator of a release."""
        folder = self.folder / version
        (folder / "templates").mkdir(parents=True, exist_ok=True)
        (folder / "Chart.yaml").write_text(
            f"apiVersion: v2\nname: kuberay-operator\nversion: {version}\n", encoding="utf-8"
        )
        (folder / "templates" / "all.yaml").write_text(yaml.safe_dump_all(self.objects(version)), encoding="utf-8")
        return folder

    def objects(self, version: str) -> list[dict[str, Any]]:
        """The operator's Deployment as a release of the chart renders it."""
        (deployment,) = (
            document
            for document in yaml.safe_load_all(self.manifests.read_text(encoding="utf-8"))
            if document and document["kind"] == "Deployment"
        )
        deployment["metadata"]["namespace"] = self.namespace
        deployment["spec"]["template"]["spec"]["containers"][0]["image"] = f"quay.io/kuberay/operator:v{version}"
        return [deployment]

    def helm(self, verb: str, version: str, *options: str) -> subprocess.CompletedProcess[str]:
        return self.run(
            "helm", verb, "kuberay-operator", self.chart(version), f"--namespace={self.namespace}", *options
        )

    def apply(self, manifests: list[dict[str, Any]], *options: str) -> subprocess.CompletedProcess[str]:
        return self.run("kubectl", "apply", "--filename=-", *options, text=yaml.safe_dump_all(manifests))

    def inject(self) -> None:
        """Run `kubectl get | kuberay-advisor inject | kubectl apply`."""
        found = self.run("kubectl", f"--namespace={self.namespace}", "get", "deployment", "--output=yaml")
        injected = self.run("kuberay-advisor", "inject", "--quiet", text=found.stdout)
        applied = self.run("kubectl", "apply", "--filename=-", text=injected.stdout)
        assert applied.returncode == 0, found.stderr + injected.stderr + applied.stderr

    def read_state(self) -> tuple[str, bool, bool]:
        """Return the operator's version, and whether log flag and sidecar are present."""
        found = self.run("kubectl", f"--namespace={self.namespace}", "get", "deployment", "--output=json")
        (deployment,) = json.loads(found.stdout)["items"]
        containers = {
            container["name"]: container for container in deployment["spec"]["template"]["spec"]["containers"]
        }
        operator = containers["kuberay-operator"]
        writes = any(argument.startswith(_LOG) for argument in operator["args"])
        return operator["image"].rpartition(":v")[2], writes, _SIDECAR in containers


Deployer = Callable[[Installed, str, str], subprocess.CompletedProcess[str]]
"""Installs a version, or upgrades to it."""


def by_helm(*options: str, first: Sequence[str] | None = None) -> Deployer:
    """Deploy with Helm; ``first`` replaces the options for the initial install."""
    return lambda installed, verb, version: installed.helm(
        verb, version, *(options if first is None or verb == "upgrade" else first)
    )


def by_argo_cd(*options: str) -> Deployer:
    """Deploy like an Argo CD sync."""
    return lambda installed, _, version: installed.apply(
        installed.objects(version), "--field-manager=argocd-controller", *options
    )


def by_flux(installed: Installed, verb: str, version: str) -> subprocess.CompletedProcess[str]:
    """Deploy like a Flux Kustomization.

    Flux first takes over kubectl's fields, so that its apply removes them.
    """
    manager = "kustomize-controller"
    if verb == "upgrade":
        path = f"/apis/apps/v1/namespaces/{installed.namespace}/deployments/kuberay-operator"
        managers = installed.plane.cluster.get(path)["metadata"]["managedFields"]
        taken = [
            entry | {"manager": manager, "operation": "Apply"} for entry in managers if "kubectl" in entry["manager"]
        ]
        installed.plane.cluster.patch(path, {"metadata": {"managedFields": taken}})
    return installed.apply(
        installed.objects(version), "--server-side", "--force-conflicts", f"--field-manager={manager}"
    )


@pytest.fixture(scope="module")
def programs(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder with helm and the product."""
    folder = tmp_path_factory.mktemp("programs")
    (folder / "helm").symlink_to(toolbox().path("helm"))
    own = folder / "kuberay-advisor"
    own.write_text(
        f"#!/bin/sh\nexec {sys.executable} -c 'from advisor.cli import main; main()' \"$@\"\n", encoding="utf-8"
    )
    own.chmod(0o755)
    return folder


@pytest.fixture
def make(plane: ApiOnly, shared: Path, tmp_path: Path, programs: Path) -> Callable[[str], Installed]:
    """A factory that pairs KubeRay's rendered manifests with a new namespace."""

    def create_installation(values: str) -> Installed:
        namespace = f"{values}-{uuid.uuid4().hex[:8]}"
        plane.cluster.post(
            "/api/v1/namespaces", {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}}
        )
        return Installed(plane, namespace, shared / "manifests" / f"{values}.yaml", tmp_path, programs)

    return create_installation


ALL: Final = (True, True)
NO_LOG: Final = (False, True)
GONE: Final = (False, False)


@pytest.mark.parametrize(
    ("way", "survives", "with_log"),
    [
        (by_helm(*CLIENT), NO_LOG, ALL),
        (by_helm(*FORCED, first=SERVER), NO_LOG, ALL),
        (by_argo_cd(), GONE, (True, False)),
        (by_argo_cd("--server-side", "--force-conflicts"), GONE, (True, False)),
        (by_flux, GONE, (True, False)),
    ],
    ids=["helm 3", "helm 4 forced, flux helmrelease", "argo cd", "argo cd on the server", "flux kustomization"],
)
def test_sidecar_and_log_flag_survive_upgrade_as_documented(
    make: Callable[[str], Installed], way: Deployer, survives: tuple[bool, bool], with_log: tuple[bool, bool]
) -> None:
    for values, wanted in (("default", survives), ("logging", with_log)):
        installed = make(values)
        done = way(installed, "install", "1.7.0")
        assert done.returncode == 0, done.stderr
        installed.inject()
        assert installed.read_state() == ("1.7.0", True, True)
        done = way(installed, "upgrade", "1.8.0")
        assert done.returncode == 0, done.stderr
        assert installed.read_state() == ("1.8.0", *wanted), values


def test_helm_4_reports_conflict_unless_log_is_in_values(make: Callable[[str], Installed]) -> None:
    for values, code in (("default", 1), ("logging", 0)):
        installed = make(values)
        assert installed.helm("install", "1.7.0").returncode == 0
        installed.inject()
        done = installed.helm("upgrade", "1.8.0")
        assert done.returncode == code, done.stderr
        assert ("conflict" in done.stderr) == bool(code)
        assert installed.read_state() == ("1.7.0" if code else "1.8.0", True, True)


@pytest.mark.parametrize("options", [CLIENT, SERVER], ids=["helm 3", "helm 4"])
def test_a_post_renderer_keeps_the_sidecar(make: Callable[[str], Installed], options: tuple[str, ...]) -> None:
    installed = make("default")
    shutil.copytree(ROOT / "helm" / "postrenderer", installed.folder / "plugins" / "kuberay-advisor-inject")
    rendered = (*options, "--post-renderer=kuberay-advisor-inject")
    for verb, version in (("install", "1.7.0"), ("upgrade", "1.8.0")):
        done = installed.helm(verb, version, *rendered)
        assert done.returncode == 0, done.stderr
        assert installed.read_state() == (version, True, True)
    assert installed.helm("upgrade", "1.8.0", *options).returncode == 0
    assert installed.read_state() == ("1.8.0", False, False)
