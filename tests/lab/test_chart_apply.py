"""The chart's manifests on a real API server; skipped if the lab is not built."""

import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

import pytest
import yaml

from tests.lab.api_only import API_ONLY, ApiOnly
from tests.lab.binaries import toolbox
from tests.lab.control_plane import OPERATOR_NAMESPACE
from tests.lab.manifests import CHART, Objects, foreign_definitions, modes, read_all, rendered
from tests.lab.processes import wait_until
from tests.support import HANG_SECONDS

_MISSING: Final = toolbox().missing((*API_ONLY, "helm"))
_VOLATILE_FIELDS: Final = frozenset({"resourceVersion", "managedFields"})
pytestmark = [
    pytest.mark.release,
    pytest.mark.skipif(bool(_MISSING), reason=f"the lab is not built ({', '.join(_MISSING)}); make lab-build"),
]


@pytest.fixture(scope="module")
def objects(plane: ApiOnly) -> Objects:
    return Objects(plane.cluster, OPERATOR_NAMESPACE)


@pytest.fixture(scope="class")
def foreign_kinds(plane: ApiOnly, objects: Objects) -> Iterator[None]:
    """Install the third-party CRDs for one test class."""
    made = foreign_definitions()
    objects.apply(made)

    def served() -> list[bool]:
        kinds = [(f"{definition['spec']['group']}/v1", definition["spec"]["names"]["kind"]) for definition in made]
        return [objects.knows({"apiVersion": version, "kind": kind}) for version, kind in kinds]

    wait_until("the kinds of other products", lambda: all(served()), HANG_SECONDS)
    yield
    for crd in made:
        plane.cluster.delete(objects.path(crd))
    wait_until("their end", lambda: not any(served()), HANG_SECONDS)


def _values_arguments(mode: Path | None) -> list[str | Path]:
    return [] if mode is None else ["--values", mode]


def _content(manifests: list[dict[str, Any]]) -> dict[str, dict[str, Any]]:
    """Index objects by kind and name, without resourceVersion and managedFields.

    Those fields change on every apply of a PersistentVolumeClaim.
    """
    return {
        f"{manifest['kind']}/{manifest['metadata']['name']}": manifest
        | {"metadata": {name: value for name, value in manifest["metadata"].items() if name not in _VOLATILE_FIELDS}}
        for manifest in manifests
    }


class TestEachMode:
    @pytest.mark.parametrize("mode", [None, *modes()], ids=lambda mode: "default" if mode is None else mode.name)
    def test_mode_applies_idempotently_and_removes_cleanly(
        self, objects: Objects, foreign_kinds: None, mode: Path | None
    ) -> None:
        manifests = rendered(toolbox(), *_values_arguments(mode), namespace=OPERATOR_NAMESPACE)
        assert manifests
        objects.ensure_namespaces(manifests)
        before = objects.everything()
        assert objects.apply(manifests, is_trial=True)
        assert objects.everything() == before
        try:
            first = _content(objects.apply(manifests))
            assert objects.everything() - before == {objects.path(manifest) for manifest in manifests}
            assert _content(objects.apply(manifests)) == first
        finally:
            objects.remove(manifests)
        assert objects.everything() == before

    def test_operator_monitor_is_rendered_only_if_kuberay_has_none(
        self, plane: ApiOnly, objects: Objects, foreign_kinds: None
    ) -> None:
        def monitors() -> set[str]:
            command = [toolbox().path("helm"), "install", "advisor", CHART, f"--namespace={OPERATOR_NAMESPACE}"]
            more = ["--dry-run=server", "--set=monitoring.kubePrometheusStack=prom", f"--kubeconfig={plane.kubeconfig}"]
            done = subprocess.run([*command, *more], capture_output=True, text=True, check=False)
            assert done.returncode == 0, done.stderr
            made = done.stdout.partition("MANIFEST:\n")[2].partition("\nNOTES:\n")[0]
            return {manifest["metadata"]["name"] for manifest in read_all(made) if manifest["kind"] == "ServiceMonitor"}

        own = "advisor-kuberay-advisor-operator"
        assert own in monitors()
        theirs = {
            "apiVersion": "monitoring.coreos.com/v1",
            "kind": "ServiceMonitor",
            "metadata": {"name": "kuberay-operator", "namespace": OPERATOR_NAMESPACE},
        }
        objects.apply([theirs])
        try:
            assert own not in monitors()
        finally:
            objects.remove([theirs])


def test_default_values_need_no_crds(objects: Objects) -> None:
    manifests = rendered(toolbox(), namespace=OPERATOR_NAMESPACE)
    assert [manifest["kind"] for manifest in manifests if not objects.knows(manifest)] == []


def test_monitoring_needs_only_service_monitor_and_rule_crds(objects: Objects) -> None:
    switches = ("serviceMonitor", "prometheusRule", "dashboards", "networkPolicy")
    arguments = [word for name in switches for word in ("--set", f"{name}.enabled=true")]
    manifests = rendered(toolbox(), *arguments, namespace=OPERATOR_NAMESPACE)
    unknown = {manifest["kind"] for manifest in manifests if not objects.knows(manifest)}
    assert unknown == {"ServiceMonitor", "PrometheusRule"}


def test_ci_values_cover_each_mode() -> None:
    installed = set()
    for mode in modes():
        values = yaml.safe_load(mode.read_text(encoding="utf-8")) or {}
        defaults = yaml.safe_load((CHART / "values.yaml").read_text(encoding="utf-8"))
        installed.add(
            tuple(
                values.get(part, {}).get("enabled", defaults[part]["enabled"])
                for part in ("serve", "watcher", "sidecar")
            )
        )
    assert {(True, True, False), (True, False, True), (False, True, False)} <= installed
