"""The shipped kustomize component, Helm post-renderer, GitOps examples and values."""

import os
import re
import shutil
import subprocess
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

import pytest
import yaml

from advisor import __version__
from advisor.manifests.inject.injection import inject
from advisor.manifests.inject.options import ANNOTATION, Options
from fakes.paths import ROOT
from fakes.waiting import HANG_SECONDS
from tests.chart.helm import find_helm, parsed
from tests.support import find_tool

HELM: Final = ROOT / "helm"
OPTIONS: Final = Options(image=f"kuberay-advisor:{__version__}")


def find_operator(text: str) -> dict[str, Any]:
    (found,) = (
        document
        for document in parsed(text)
        if document["kind"] == "Deployment" and document["metadata"]["name"] == "kuberay-operator"
    )
    assert isinstance(found, dict)
    return found


def run_kustomize(folder: Path, manifest: Path, changes: Mapping[str, object] | None = None) -> str:
    """Run kustomize on a manifest, with the sidecar component or with ``changes``."""
    shutil.copytree(HELM / "kustomize" / "sidecar", folder / "sidecar")
    shutil.copy(manifest, folder / "operator.yaml")
    built_from = {"resources": ["operator.yaml"], **(changes or {"components": ["sidecar"]})}
    (folder / "kustomization.yaml").write_text(yaml.safe_dump(built_from), encoding="utf-8")
    built = subprocess.run([find_tool("kustomize"), "build", folder], capture_output=True, text=True, check=True)
    return built.stdout


class TestKustomize:
    def test_component_matches_command_except_annotation(self, data: Path, tmp_path: Path) -> None:
        """The annotation records what was there before, which a component cannot know."""
        source = data / "inject" / "kustomize-install.yaml"
        from_command = find_operator(inject(source.read_text(encoding="utf-8"), OPTIONS).text)
        del from_command["spec"]["template"]["metadata"]["annotations"]
        assert find_operator(run_kustomize(tmp_path, source)) == from_command

    def test_component_on_chart_output_adds_the_commands_sidecar(self, shared: Path, tmp_path: Path) -> None:
        source = shared / "manifests" / "logging.yaml"
        from_command = find_operator(inject(source.read_text(encoding="utf-8"), OPTIONS).text)["spec"]["template"][
            "spec"
        ]
        built = find_operator(run_kustomize(tmp_path, source))["spec"]["template"]["spec"]
        assert built["volumes"] == from_command["volumes"]
        assert built["containers"][1] == from_command["containers"][1]
        assert built["containers"][0]["args"][1:] == from_command["containers"][0]["args"]
        assert built["containers"][0]["volumeMounts"] == from_command["containers"][0]["volumeMounts"]


class TestGitOps:
    VALUES: Final = yaml.safe_load((HELM / "kuberay-operator-values.yaml").read_text(encoding="utf-8"))

    def test_argo_cd_example_adds_the_sidecar(self, shared: Path, tmp_path: Path) -> None:
        """The chart is replaced by what it renders with these values."""
        text = (HELM / "gitops" / "argo-cd" / "kustomization.yaml").read_text(encoding="utf-8")
        kustomization = yaml.safe_load(text)
        (chart,) = kustomization.pop("helmCharts")
        assert chart["valuesInline"] == self.VALUES
        built = find_operator(run_kustomize(tmp_path, shared / "manifests" / "logging.yaml", kustomization))
        sidecar = built["spec"]["template"]["spec"]["containers"][1]
        assert sidecar["name"] == "kuberay-advisor-sidecar"
        assert sidecar["image"] == f"registry.example.com/kuberay-advisor:{__version__}"

    def test_flux_example_matches_the_command(self, shared: Path, tmp_path: Path) -> None:
        text = (HELM / "gitops" / "flux" / "helmrelease.yaml").read_text(encoding="utf-8")
        (release,) = [document for document in yaml.safe_load_all(text) if document["kind"] == "HelmRelease"]
        assert release["spec"]["values"] == self.VALUES
        (renderer,) = release["spec"]["postRenderers"]
        source = shared / "manifests" / "logging.yaml"
        built = find_operator(run_kustomize(tmp_path, source, renderer["kustomize"]))["spec"]["template"]["spec"]
        image = Options(image=f"registry.example.com/kuberay-advisor:{__version__}")
        from_command = find_operator(inject(source.read_text(encoding="utf-8"), image).text)["spec"]["template"]["spec"]
        assert built == from_command


@pytest.fixture
def chart(shared: Path, tmp_path: Path) -> Path:
    """A stand-in for KubeRay's chart; its only value is ``replicas``."""
    folder = tmp_path / "chart"
    (folder / "templates").mkdir(parents=True)
    (folder / "Chart.yaml").write_text("apiVersion: v2\nname: operator\nversion: 0.1.0\n", encoding="utf-8")
    (folder / "values.yaml").write_text("replicas: 1\n", encoding="utf-8")
    text = (shared / "manifests" / "default.yaml").read_text(encoding="utf-8")
    assert "{{" not in text
    (folder / "templates" / "all.yaml").write_text(
        text.replace("replicas: 1", "replicas: {{ .Values.replicas }}"), encoding="utf-8"
    )
    return folder


@pytest.fixture
def helm(executable: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> str:
    """Helm 4 with the plugin, isolated from the user's configuration."""
    path = find_helm()
    for name in ("CONFIG", "CACHE", "DATA"):
        monkeypatch.setenv(f"HELM_{name}_HOME", str(tmp_path / "helm" / name))
    monkeypatch.setenv("HELM_PLUGINS", str(tmp_path / "plugins"))
    monkeypatch.setenv("KUBERAY_ADVISOR", str(executable))
    shutil.copytree(HELM / "postrenderer", tmp_path / "plugins" / "kuberay-advisor-inject")
    return str(path)


class TestHelm:
    @pytest.mark.long
    def test_changed_value_keeps_the_same_sidecar(self, helm: str, chart: Path) -> None:
        def rendered(replicas: int) -> dict[str, Any]:
            command = [
                *(helm, "template", "x", str(chart), "--set", f"replicas={replicas}"),
                *("--post-renderer", "kuberay-advisor-inject", "--post-renderer-args=--image=a:1"),
            ]
            done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=HANG_SECONDS)
            assert done.returncode == 0, done.stderr
            return find_operator(done.stdout)

        before, after = rendered(1), rendered(2)
        assert (before["spec"].pop("replicas"), after["spec"].pop("replicas")) == (1, 2)
        assert before == after
        assert before["spec"]["template"]["spec"]["containers"][1]["image"] == "a:1"
        assert ANNOTATION in before["spec"]["template"]["metadata"]["annotations"]

    @pytest.mark.process_coverage
    @pytest.mark.long
    def test_changes_and_warnings_become_yaml_comments(self, helm: str, chart: Path) -> None:
        """Helm 4 discards a post-renderer's standard error."""
        template = chart / "templates" / "all.yaml"
        text = template.read_text(encoding="utf-8")
        text, changed = re.subn(r"^( +)containers:$", r"\1hostNetwork: true\n\g<0>", text, flags=re.MULTILINE)
        assert changed == 1
        template.write_text(text, encoding="utf-8")
        command = [helm, "template", "x", str(chart), "--post-renderer", "kuberay-advisor-inject"]
        done = subprocess.run(command, capture_output=True, text=True, check=True, timeout=HANG_SECONDS)
        comments = [line for line in done.stdout.splitlines() if line.startswith("# ")]
        assert any("kuberay-operator" in line for line in comments if line.startswith("# Deployment "))
        assert any(line.startswith("# warning: ") and "network" in line for line in comments)

    @pytest.mark.long
    def test_chart_without_operator_fails_with_the_reason(self, helm: str, chart: Path) -> None:
        (chart / "templates" / "all.yaml").write_text("kind: Service\nmetadata: {name: x}\n", encoding="utf-8")
        command = [helm, "template", "x", str(chart), "--post-renderer", "kuberay-advisor-inject"]
        done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=HANG_SECONDS)
        assert done.returncode != 0
        assert done.stdout == ""
        assert "exit code 4" in done.stderr
        assert "no KubeRay operator" in done.stderr

    @pytest.mark.parametrize("program", ["/nowhere/kuberay-advisor", "/bin/false"])
    def test_missing_or_silently_failing_program_stops_helm(
        self, helm: str, chart: Path, monkeypatch: pytest.MonkeyPatch, program: str
    ) -> None:
        monkeypatch.setenv("KUBERAY_ADVISOR", program)
        command = [helm, "template", "x", str(chart), "--post-renderer", "kuberay-advisor-inject"]
        done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=HANG_SECONDS)
        assert (done.returncode, done.stdout) == (1, "")
        assert re.search(r"kuberay-advisor-inject .*exit code (1|127)\b", done.stderr)

    @pytest.mark.long
    def test_script_filters_stdin_with_options_from_environment(self, executable: Path, data: Path) -> None:
        """Helm 3 runs the script directly."""
        text = (data / "inject" / "kustomize-install.yaml").read_text(encoding="utf-8")
        done = subprocess.run(
            [HELM / "postrenderer" / "kuberay-advisor-inject", "--cpu=200m"],
            input=text,
            env={**os.environ, "KUBERAY_ADVISOR": str(executable), "KUBERAY_ADVISOR_INJECT_IMAGE": "b:2"},
            capture_output=True,
            text=True,
            check=True,
            timeout=HANG_SECONDS,
        )
        assert done.stdout == inject(text, Options(image="b:2", cpu="200m")).text

    def test_missing_program_exits_127_with_its_name(self, data: Path) -> None:
        done = subprocess.run(
            [HELM / "postrenderer" / "kuberay-advisor-inject"],
            env={**os.environ, "KUBERAY_ADVISOR": "/nowhere/kuberay-advisor"},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.returncode == 127
        assert "no /nowhere/kuberay-advisor on PATH" in done.stderr


def test_plugin_and_image_have_the_package_version() -> None:
    assert yaml.safe_load((HELM / "postrenderer" / "plugin.yaml").read_text(encoding="utf-8"))["version"] == __version__
    sidecar = (HELM / "kustomize" / "sidecar" / "sidecar.yaml").read_text(encoding="utf-8")
    assert f"image: kuberay-advisor:{__version__}\n" in sidecar
    assert os.access(HELM / "postrenderer" / "kuberay-advisor-inject", os.X_OK)


def test_values_set_the_default_log_path() -> None:
    values = yaml.safe_load((HELM / "kuberay-operator-values.yaml").read_text(encoding="utf-8"))["logging"]
    assert f"{values['baseDir']}/{values['fileName']}" == OPTIONS.log_path


def test_upstream_manifests_are_injected_idempotently() -> None:
    go = shutil.which("go")
    if go is None:
        pytest.skip("no go here, so there is no operator's module")
    cache = Path(subprocess.run([go, "env", "GOMODCACHE"], capture_output=True, text=True, check=True).stdout.strip())
    found = sorted(cache.glob("github.com/ray-project/kuberay/ray-operator@*/config/manager/manager.yaml"))
    if not found:
        pytest.skip("the operator's Go module is not on this machine; `make lab-build` fetches it")
    for path in found:
        text = path.read_text(encoding="utf-8")
        result = inject(text, OPTIONS)
        assert result.changed
        assert not inject(result.text, OPTIONS).changed
        template = find_operator(result.text)["spec"]["template"]["spec"]
        assert template["containers"][0]["args"][0] == f"--log-file-path={OPTIONS.log_path}"
