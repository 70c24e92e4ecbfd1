"""Golden files, names, notes and packaging of the chart."""

import json
import re
import tarfile
from pathlib import Path
from typing import Final

import pytest
import yaml

from lab.manifests import named
from tests.chart.helm import CHART, SETS, Helm, parsed
from tests.support import Golden

LONG: Final = "a-release-whose-name-is-as-long-as-helm-lets-it-be-ab"
"""53 characters."""
_DASHBOARD: Final = re.compile(r"^(  kuberay-advisor-[\w-]+\.json: \|\n)(?:    .*\n|\n)+?(?=---|\Z)", re.MULTILINE)
_RULES: Final = re.compile(r"(^kind: PrometheusRule\n(?:.+\n)*?spec:\n)(?:.*\n)+?(?=---|\Z)", re.MULTILINE)


def shortened(text: str) -> str:
    """Remove the texts of dashboards and rules, which have their own tests.

    Also remove empty lines between objects, which depend on the Helm version.
    """
    text = re.sub(r"\n+(?=---\n)", "\n", text)
    return _RULES.sub(r"\1  # as test_monitoring.py says\n", _DASHBOARD.sub(r"\1    # as in files/dashboards\n", text))


@pytest.mark.parametrize("name", SETS)
def test_manifests_match_golden(helm: Helm, golden: Golden, name: str) -> None:
    text = helm.text(name)
    golden.check(f"chart/{name}.yaml", shortened(text))
    assert not re.search(r"[ \t]$", shortened(text), re.MULTILINE), "a line ends in blanks"
    assert "\t" not in text


@pytest.mark.parametrize("name", SETS)
@pytest.mark.long
def test_notes_match_golden(helm: Helm, golden: Golden, name: str) -> None:
    golden.check(f"chart/{name}.txt", helm.notes(name))


@pytest.mark.parametrize("name", SETS)
@pytest.mark.long
def test_strict_lint_passes(helm: Helm, name: str) -> None:
    output = helm.run("lint", "--strict", str(CHART), f"--values={CHART / 'ci' / name}-values.yaml").stdout
    assert "[WARNING]" not in output
    assert "1 chart(s) linted, 0 chart(s) failed" in output


def test_package_excludes_ci_values(helm: Helm, tmp_path: Path) -> None:
    output = helm.run("package", str(CHART), "--destination", str(tmp_path)).stdout
    chart = yaml.safe_load((CHART / "Chart.yaml").read_text(encoding="utf-8"))
    package = tmp_path / f"kuberay-advisor-{chart['version']}.tgz"
    assert str(package) in output
    with tarfile.open(package) as archive:
        names = {name.removeprefix("kuberay-advisor/") for name in archive.getnames()}
    wanted = {path.relative_to(CHART).as_posix() for path in CHART.rglob("*") if path.is_file()}
    assert names | {".helmignore"} == {name for name in wanted if not name.startswith("ci/")}
    folders = {name.partition("/")[0] for name in names} - {".helmignore"}
    assert folders == {
        "Chart.yaml",
        "README.md",
        "values.yaml",
        "values-recommended.yaml",
        "values.schema.json",
        "templates",
        "files",
    }


@pytest.mark.parametrize("name", ["everything", "default", "sidecar"])
@pytest.mark.long_except("sidecar")
def test_long_names_stay_valid_and_unique(helm: Helm, name: str) -> None:
    text = helm.text(name, release=LONG, namespace="n" * 63)
    seen = set()
    for manifest in parsed(text):
        metadata = manifest["metadata"]
        assert len(metadata["name"]) <= 63
        assert re.fullmatch(r"[a-z0-9]([-a-z0-9]*[a-z0-9])?", metadata["name"])
        for value in metadata.get("labels", {}).values():
            assert len(value) <= 63
            assert re.fullmatch(r"([A-Za-z0-9]([-_.A-Za-z0-9]*[A-Za-z0-9])?)?", value)
        key = (manifest["kind"], metadata.get("namespace"), metadata["name"])
        assert key not in seen
        seen.add(key)


@pytest.mark.long
def test_name_and_namespace_overrides_apply(helm: Helm) -> None:
    whole = helm.rendered({"fullnameOverride": "tuning", "namespaceOverride": "tools"})
    service = named(whole, "Service", "tuning")
    assert service["metadata"]["namespace"] == "tools"
    part = helm.rendered({"nameOverride": "tuning"})
    assert named(part, "Service", "advisor-tuning")["metadata"]["labels"]["app.kubernetes.io/name"] == "tuning"
    same = helm.rendered({}, release="kuberay-advisor-eu")
    assert named(same, "Service", "kuberay-advisor-eu")


@pytest.mark.long
def test_releases_share_no_names_outside_their_namespace(helm: Helm) -> None:
    values = {"operator.namespace": "ray-system", "operator.watchNamespaces": ["team-a"]}

    def outside(release: str, namespace: str) -> set[tuple[str, str]]:
        found = helm.rendered(values, release=release, namespace=namespace)
        found += helm.rendered({}, release=release, namespace=namespace)
        return {
            (manifest["kind"], manifest["metadata"]["name"])
            for manifest in found
            if manifest["metadata"].get("namespace") != namespace
        }

    first = outside("advisor", "one")
    assert len(first) == 6
    assert not first & outside("advisor", "two")
    assert not first & outside("other", "one")


@pytest.mark.long
def test_old_kubernetes_is_rejected_and_vendor_suffix_accepted(helm: Helm) -> None:
    output = helm.run("template", "advisor", str(CHART), "--kube-version=1.24.9", code=1).stderr
    assert "chart requires kubeVersion: >=1.25.0-0" in output
    helm.run("template", "advisor", str(CHART), "--kube-version=v1.25.3-eks-0a21954")


@pytest.mark.long
def test_chart_works_as_a_subchart_with_globals(helm: Helm, tmp_path: Path) -> None:
    above = tmp_path / "platform"
    (above / "charts").mkdir(parents=True)
    (above / "charts" / "kuberay-advisor").symlink_to(CHART, target_is_directory=True)
    dependency = {"name": "kuberay-advisor", "version": "*", "condition": "kuberay-advisor.enabled"}
    chart = {"apiVersion": "v2", "name": "platform", "version": "1.0.0", "dependencies": [dependency]}
    (above / "Chart.yaml").write_text(json.dumps(chart), encoding="utf-8")
    values = {
        "global": {"imageRegistry": "mirror.example.com", "storageClass": "of another chart"},
        "kuberay-advisor": {"enabled": True},
    }
    (above / "values.yaml").write_text(json.dumps(values), encoding="utf-8")
    text = helm.run("template", "platform", str(above)).stdout
    assert text.count("image: mirror.example.com/kuberay-advisor:") == 3
    assert helm.run("template", "platform", str(above), "--set=kuberay-advisor.enabled=false").stdout.strip() == ""
