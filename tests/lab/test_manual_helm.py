"""The manual's helm commands, run as written against a real API server; skipped if the lab is not built.

KubeRay's chart comes from a repository on loopback. It is a stand-in, unless ADVISOR_KUBERAY_CHART names the folder of
the real chart 1.7.0. `helm test` needs a node, so lab/node runs it.
"""

import functools
import json
import os
import re
import shutil
import subprocess
import sys
import threading
from collections.abc import Iterator
from dataclasses import dataclass
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any, Final

import pytest

from fakes.paths import ROOT
from fakes.processes import wait_until
from fakes.waiting import HANG_SECONDS
from lab.api_only import API_ONLY, ApiOnly
from lab.binaries import OLD_HELM, build_module, cache_folder, toolbox
from lab.control_plane import OPERATOR_NAMESPACE
from lab.manifests import CHART, Objects, foreign_definitions
from scripts.manual_pages import BLOCK, read_readme_installation, read_section
from tests.support import SHARED

_MISSING: Final = [*toolbox().missing((*API_ONLY, "helm")), *(() if shutil.which("kubectl") else ("kubectl",))]
pytestmark = [
    pytest.mark.release,
    pytest.mark.skipif(bool(_MISSING), reason=f"the lab is not built ({', '.join(_MISSING)}); make lab-build"),
    pytest.mark.timeout(300),
]
_WITHOUT_NODE: Final = re.compile(r"^(?:helm (?!test )|version=|namespace=|kubectl .*create secret ).*", re.MULTILINE)
"""The commands of the manual that need neither a running Pod nor a registry."""
_SIDECAR: Final = "kuberay-advisor-sidecar"


@dataclass(frozen=True, slots=True)
class Shell:
    """A user's shell, in a folder that has the checkout's ``helm``."""

    folder: Path
    environ: dict[str, str]
    helm_version: int

    def run(self, script: str, code: int = 0) -> str:
        """Run commands until one fails, assert the exit code, and return all that they have printed."""
        done = subprocess.run(
            ["bash", "-euo", "pipefail", "-c", script],
            cwd=self.folder,
            env=self.environ,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            check=False,
        )
        assert done.returncode == code, f"{script}\n{done.stdout}"
        return done.stdout

    def read_values(self) -> dict[str, Any]:
        """Return the values that the user has given to the advisor's release."""
        return json.loads(self.run("helm get values kuberay-advisor --namespace $namespace --output json"))

    def list_objects(self, kinds: str) -> list[str]:
        return self.run(f"kubectl get {kinds} --namespace $namespace --output name").split()

    def read_operator_arguments(self) -> dict[str, list[str]]:
        """Return the arguments of each container in the operator's Deployment."""
        deployment = json.loads(
            self.run("kubectl get deployment kuberay-operator --namespace $namespace --output json")
        )
        return {
            container["name"]: container["args"] for container in deployment["spec"]["template"]["spec"]["containers"]
        }


def copy_commands(page: str, anchor: str) -> str:
    """Return the commands of a section and its subsections that can run here."""
    blocks = [text for _, language, text in BLOCK.findall(read_section(page, anchor)) if language == "sh"]
    commands = _WITHOUT_NODE.findall("".join(blocks).replace("\\\n", ""))
    assert commands
    return "\n".join(commands)


def write_stand_in_chart(folder: Path) -> Path:
    """Write a chart that renders KubeRay's manifests, with the values for the log file and the concurrency."""
    logging, default = ((SHARED / "manifests" / name).read_text("utf-8") for name in ("logging.yaml", "default.yaml"))
    template = "\n".join(("{{ if .Values.logging }}", logging, "{{ else }}", default, "{{ end }}"))
    template = template.replace("concurrency=1", "concurrency={{ .Values.reconcileConcurrency | default 1 }}")
    (folder / "templates").mkdir()
    (folder / "templates" / "all.yaml").write_text(template, encoding="utf-8")
    (folder / "Chart.yaml").write_text("apiVersion: v2\nname: kuberay-operator\nversion: 1.7.0\n", encoding="utf-8")
    return folder


@pytest.fixture(scope="module")
def repository(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """The URL of a Helm repository with KubeRay's chart."""
    chart = os.environ.get("ADVISOR_KUBERAY_CHART") or write_stand_in_chart(tmp_path_factory.mktemp("chart"))
    folder, helm = tmp_path_factory.mktemp("repository"), toolbox().path("helm")
    subprocess.run([helm, "package", chart, "--destination", folder], check=True)
    subprocess.run([helm, "repo", "index", folder], check=True)
    with ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(SimpleHTTPRequestHandler, directory=folder)) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


@pytest.fixture(scope="module")
def monitoring_kinds(plane: ApiOnly) -> None:
    objects = Objects(plane.cluster, OPERATOR_NAMESPACE)
    objects.apply(foreign_definitions())
    kinds = [{"apiVersion": "monitoring.coreos.com/v1", "kind": kind} for kind in ("ServiceMonitor", "PrometheusRule")]
    wait_until("the kinds of Prometheus Operator", lambda: all(map(objects.knows, kinds)), HANG_SECONDS)


@pytest.fixture(params=[3, 4], ids=["helm 3", "helm 4"])
def shell(
    request: pytest.FixtureRequest, plane: ApiOnly, repository: str, monitoring_kinds: None, tmp_path: Path
) -> Iterator[Shell]:
    """A shell with one version of Helm, and a cluster in which that has installed KubeRay."""
    helm = toolbox().path("helm")
    if request.param == 3:
        helm = build_module(OLD_HELM, print, cache_folder(), compiles=False) / "helm"
    programs = tmp_path / "bin"
    programs.mkdir()
    (programs / "helm").symlink_to(helm)
    (tmp_path / "helm").symlink_to(ROOT / "helm")
    environ = {
        "PATH": f"{programs}:{Path(sys.executable).parent}:{os.environ['PATH']}",
        "PYTHONPATH": os.environ.get("PYTHONPATH", ""),
        "HOME": str(tmp_path),
        "KUBECONFIG": str(plane.kubeconfig),
        "namespace": OPERATOR_NAMESPACE,
    }
    shell = Shell(tmp_path, environ, request.param)
    shell.run(f"helm repo add kuberay {repository}")
    shell.run("helm install kuberay-operator kuberay/kuberay-operator --namespace $namespace")
    yield shell
    shell.run("helm uninstall kuberay-advisor kuberay-operator --namespace $namespace --ignore-not-found")
    shell.run("kubectl delete secrets --all --namespace $namespace")
    # No controller runs here that would release a deleted claim.
    for claim in shell.list_objects("persistentvolumeclaims"):
        shell.run(f"""kubectl patch {claim} --namespace $namespace --patch '{{"metadata": {{"finalizers": null}}}}'""")


def test_chart_is_installed_changed_upgraded_rolled_back_and_removed(shell: Shell) -> None:
    (shell.folder / "slack-url").write_text("https://chat.example.com/hook", encoding="utf-8")
    shell.run(copy_commands("install", "helm-chart"))
    values = shell.read_values()
    assert values["watcher"]["login"]["existingSecret"] == "advisor-watcher"
    assert values["serve"]["notify"]["slack"]["existingSecret"] == "advisor-slack"
    assert len(shell.list_objects("prometheusrules")) == 1

    upgrade, roll_back = copy_commands("install", "upgrade").splitlines()
    for command in (upgrade, roll_back):
        shell.run(command)
        assert shell.read_values() == values

    (uninstall,) = re.findall(r"`(helm uninstall .*?)`", read_section("install", "uninstall"))
    shell.run(uninstall.replace("NAMESPACE", OPERATOR_NAMESPACE))
    assert shell.list_objects("deployments,prometheusrules,servicemonitors") == ["deployment.apps/kuberay-operator"]


def test_installation_with_an_earlier_releases_values_can_reuse_them(shell: Shell) -> None:
    earlier_chart = shutil.copytree(CHART, shell.folder / "earlier")
    shutil.copy(ROOT / "tests" / "chart" / "earlier_values" / "67f91d0.yaml", earlier_chart / "values.yaml")
    shell.run(read_readme_installation().replace(" helm/kuberay-advisor ", " ./earlier "))
    shell.run(copy_commands("install", "alerts-and-dashboards"))
    assert len(shell.list_objects("prometheusrules")) == 1


def test_readme_installs_the_service_and_the_watcher(shell: Shell) -> None:
    shell.run(read_readme_installation())
    names = {name.removeprefix("deployment.apps/") for name in shell.list_objects("deployments")}
    assert names == {"kuberay-operator", "kuberay-advisor", "kuberay-advisor-watcher"}


def test_post_renderer_injects_the_watcher_and_an_upgrade_without_it_removes_that(shell: Shell) -> None:
    commands = copy_commands("install", "inject-the-sidecar")
    if shell.helm_version == 3:
        (option,) = re.findall(
            r"^\| Helm 3\b.*`(--post-renderer .*)`", read_section("install", "inject-the-sidecar"), re.M
        )
        commands = re.sub(r"helm plugin install .*", "", commands).replace(
            "--post-renderer kuberay-advisor-inject", option
        )
    shell.run(commands)
    assert _SIDECAR in shell.read_operator_arguments()

    (shell.folder / "kuberay-values.yaml").write_text("reconcileConcurrency: 10\n", encoding="utf-8")
    shell.run(copy_commands("tasks/apply-and-verify", "apply-the-patch"))
    assert _SIDECAR not in shell.read_operator_arguments()


def test_patch_is_applied_and_rolled_back(shell: Shell) -> None:
    before = shell.read_operator_arguments()
    (shell.folder / "kuberay-values.yaml").write_text("reconcileConcurrency: 10\n", encoding="utf-8")
    shell.run(copy_commands("tasks/apply-and-verify", "apply-the-patch"))
    assert "--reconcile-concurrency=10" in shell.read_operator_arguments()["kuberay-operator"]
    shell.run("kubectl rollout restart deployment kuberay-operator --namespace $namespace")
    shell.run("helm rollback kuberay-operator --namespace $namespace")
    assert shell.read_operator_arguments() == before


def test_next_upgrade_undoes_a_flag_from_kubectl_patch_and_helm_4_has_to_be_forced(shell: Shell) -> None:
    before = shell.read_operator_arguments()
    patch = [{"op": "add", "path": "/spec/template/spec/containers/0/args/-", "value": "--reconcile-concurrency=10"}]
    shell.run(
        f"kubectl patch deployment kuberay-operator --namespace $namespace --type json --patch '{json.dumps(patch)}'"
    )
    upgrade = "helm upgrade kuberay-operator kuberay/kuberay-operator --namespace $namespace --reuse-values"
    if shell.helm_version == 4:
        assert "conflict" in shell.run(upgrade, code=1)
        upgrade += " --force-conflicts"
    shell.run(upgrade)
    assert shell.read_operator_arguments() == before
