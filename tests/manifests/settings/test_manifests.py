"""Deployments and configuration files."""

import re
from pathlib import Path

import pytest
import yaml
from hypothesis import HealthCheck, given, settings

from advisor.errors import AdvisorError
from advisor.manifests.inject.injection import inject, remove
from advisor.manifests.inject.options import Options
from advisor.manifests.settings.checkout import Checkout
from tests.manifests.inject.manifests import deployment, streams
from tests.manifests.settings.patching import ALL, FLAGS, advise, diff, patch, split_settings

CONFIGURATION = "apiVersion: config.ray.io/v1alpha1\nkind: Configuration\nqps: 5 # low\n"


@pytest.mark.long
def test_only_numbers_change_in_chart_output(all_shared: Path) -> None:
    paths = sorted((all_shared / "manifests").glob("*.yaml"))
    assert paths
    for path in paths:
        before = path.read_text()
        after = patch(before, **ALL)
        wanted = ["- --reconcile-concurrency=16", "- --qps=300", "- --burst=600"]
        if "--config" in before:
            wanted = ["reconcileConcurrency: 16", "qps: 300", "burst: 600"]
        assert [line[1:].strip() for line in diff(before, after) if line[0] == "+"] == [*wanted, "cpu: 2500m"]
        assert re.sub(r"\d", "", after) == re.sub(r"\d", "", before)


@settings(derandomize=True, suppress_health_check=list(HealthCheck))
@given(streams())
@pytest.mark.long
def test_only_settings_change_in_any_yaml_style(before: str) -> None:
    after = patch(before, **ALL)
    assert split_settings(after) == (FLAGS, "2500m", split_settings(before)[2])
    assert re.findall(r"#[^\r\n]*", after) == re.findall(r"#[^\r\n]*", before)
    assert patch(after, **ALL) == after


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ({"args": ["--qps=1", "-qps=2"]}, {"args": ["--qps=1", "-qps=300"]}),
        ({"args": ["--qps", "1"]}, {"args": ["--qps", "300"]}),
        ({"args": ["", "--qps=1"]}, {"args": ["--qps=300", "", "--qps=1"]}),
        ({"command": ["/manager", "--qps=1"]}, {"command": ["/manager", "--qps=300"]}),
    ],
)
def test_the_flag_that_go_reads_is_changed(before: dict, after: dict) -> None:
    assert patch(yaml.dump(deployment(container=before)), qps=300) == yaml.dump(deployment(container=after))


def test_arguments_shared_with_another_container_are_copied() -> None:
    args = ["--qps=1"]
    before = yaml.dump(deployment(before=[{"name": "other", "args": args}], container={"args": args}))
    assert diff(before, patch(before, qps=300)) == ["-      - args: *id001", '+      - args: ["--qps=300"]']


@pytest.mark.parametrize("style", ["|", '"', "'", ">"])
def test_config_map_is_patched_in_any_scalar_style(style: str) -> None:
    text = yaml.dump({"kind": "ConfigMap", "data": {"config.yaml": CONFIGURATION, "z": "1"}}, default_style=style)
    changed = CONFIGURATION.replace("5", "300") + "burst: 600\n"
    assert patch(CONFIGURATION, qps=300, burst=600) == changed
    assert yaml.safe_load(patch(text, qps=300, burst=600))["data"] == {"config.yaml": changed, "z": "1"}


@pytest.mark.parametrize("name", ["configured.yaml", "kustomize-install.yaml"])
def test_an_injected_sidecar_can_still_be_removed(data: Path, name: str) -> None:
    text, options = (data / "inject" / name).read_text(), Options(image="advisor:1")
    assert remove(patch(inject(text, options).text, qps=300), options).text == patch(text, qps=300)


def test_carriage_return_line_endings_are_preserved(data: Path) -> None:
    text = (data / "inject" / "configured.yaml").read_text()
    assert patch(text.replace("\n", "\r"), **ALL) == patch(text, **ALL).replace("\n", "\r")


def test_remaining_manual_steps_are_noted(shared: Path) -> None:
    text = inject((shared / "manifests" / "configuration-mode.yaml").read_text(), Options(image="advisor:1")).text
    qps, cpu = Checkout("a", {"a": text}.get).apply(advise(qps=300, cpu_cores=1), None, ())
    assert "restart it" in qps.note
    assert "run inject again" in cpu.note


@pytest.mark.parametrize(
    ("value", "message"),
    [
        (deployment(container={"args": ["--config=/etc/c.yaml"]}), "ignores its flags"),
        (deployment(container={"command": ["sh", "-c", "/manager"]}), "started through sh"),
        (deployment(container={"command": ["/manager", ""]}), "would have no effect"),
        (deployment(container={"command": ["/manager", "--zap-devel", "x"]}), "would have no effect"),
        (deployment(container={"args": ["--qps=$(QPS)"]}), "is not a number"),
        (deployment(container={"command": None}), "would replace all arguments"),
        (yaml.safe_load(CONFIGURATION), "cpu limit"),
    ],
)
def test_unsafe_or_ineffective_change_is_refused(value: dict, message: str) -> None:
    with pytest.raises(AdvisorError, match=message):
        patch(yaml.dump(value), **ALL)
