"""`helm upgrade --reuse-values` renders the new templates with the ``values.yaml`` of the installed release."""

import shutil
from pathlib import Path
from typing import Final

import pytest
import yaml

from lab.manifests import named
from tests.chart.helm import CHART, SETS, Helm, Manifest, parsed, plain_values, values_path

EARLIER_VALUES: Final = Path(__file__).parent / "earlier_values"
FIRST_RELEASE: Final = "e511ce0"
RELEASE_BEFORE_SECURE_METRICS: Final = "67f91d0"


def render_with_defaults(helm: Helm, folder: Path, defaults: str, values_set: str) -> tuple[Manifest, ...]:
    """Render a values set with a copy of the chart whose ``values.yaml`` is the text `defaults`."""
    chart = shutil.copytree(CHART, folder / "chart")
    (chart / "values.yaml").write_text(defaults, encoding="utf-8")
    done = helm.run("template", "advisor", str(chart), "--namespace=ray", f"--values={values_path(values_set)}")
    return parsed(done.stdout)


def list_objects(manifests: tuple[Manifest, ...]) -> list[tuple[str, str]]:
    return [(manifest["kind"], manifest["metadata"]["name"]) for manifest in manifests]


@pytest.mark.parametrize("release", [FIRST_RELEASE, RELEASE_BEFORE_SECURE_METRICS])
@pytest.mark.long_except(RELEASE_BEFORE_SECURE_METRICS)
def test_values_of_an_earlier_release_install_the_same_objects(helm: Helm, tmp_path: Path, release: str) -> None:
    earlier = (EARLIER_VALUES / f"{release}.yaml").read_text(encoding="utf-8")
    manifests = render_with_defaults(helm, tmp_path, earlier, "default")
    assert list_objects(manifests) == list_objects(helm.manifests("default"))


@pytest.mark.parametrize("values_set", SETS)
@pytest.mark.long
def test_any_missing_key_gets_its_default(helm: Helm, tmp_path: Path, values_set: str) -> None:
    """Only the mappings from which users may remove entries are left, so this covers the keys of later releases too."""
    values = plain_values()
    left = {name: values[name] for name in ("podSecurityContext", "securityContext")}
    left |= {part: {"resources": values[part]["resources"]} for part in ("serve", "watcher")}
    assert render_with_defaults(helm, tmp_path, yaml.safe_dump(left), values_set) == helm.manifests(values_set)


@pytest.mark.long
def test_null_removes_an_entry_of_resources_or_a_security_context(helm: Helm) -> None:
    manifests = helm.rendered({"serve.resources.limits": None, "podSecurityContext.fsGroup": None})
    pod = named(manifests, "Deployment", "advisor-kuberay-advisor")["spec"]["template"]["spec"]
    assert "fsGroup" not in pod["securityContext"]
    assert list(pod["containers"][0]["resources"]) == ["requests"]


def test_each_template_completes_the_values_first() -> None:
    """A template must not rely on the order in which Helm renders them."""
    templates = [*CHART.glob("templates/**/*.yaml"), CHART / "templates" / "NOTES.txt"]
    include = '{{- include "kuberay-advisor.resolve" .'
    assert [path.name for path in templates if not path.read_text(encoding="utf-8").startswith(include)] == []
