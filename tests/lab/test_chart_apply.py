"""The chart's manifests on a real API server; skipped if the lab is not built."""

import json
import shlex
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

import pytest
import yaml

from fakes.paths import ROOT
from fakes.processes import wait_until
from fakes.waiting import HANG_SECONDS
from lab.api_only import API_ONLY, ApiOnly
from lab.binaries import toolbox
from lab.control_plane import OPERATOR_NAMESPACE
from lab.manifests import CHART, Objects, foreign_definitions, modes, named, read_all, rendered
from tests.chart.checked_cluster import make_stack, read_kuberay
from tests.support import run

_MISSING: Final = toolbox().missing((*API_ONLY, "helm"))
_STACK: Final = "monitoring.kubePrometheusStack"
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

    @pytest.mark.parametrize(
        ("namespace", "labels", "value", "is_rendered"),
        [
            (OPERATOR_NAMESPACE, {}, "podMonitor.enabled=false", True),
            (OPERATOR_NAMESPACE, {"release": "prom"}, "serviceMonitor.namespace=default", False),
            (OPERATOR_NAMESPACE, {"release": "prom"}, "podMonitor.enabled=true", False),
            ("default", {"release": "prom"}, "podMonitor.enabled=false", False),
        ],
        ids=["not selected", "ours elsewhere", "PodMonitors", "theirs elsewhere"],
    )
    def test_operator_monitor_is_rendered_unless_a_selected_one_exists(
        self, plane, objects, foreign_kinds, namespace, labels, value, is_rendered
    ) -> None:
        theirs = _place(read_kuberay("Deployment", "Service", "ServiceMonitor"))
        monitor = named(tuple(theirs), "ServiceMonitor")
        monitor["metadata"] |= {"namespace": namespace, "labels": labels}
        monitor["spec"]["namespaceSelector"] = {"matchNames": [OPERATOR_NAMESPACE]}
        objects.apply(theirs)
        try:
            output = _helm(plane, "install", "advisor", CHART, "--dry-run=server", f"--set={_STACK}=prom,{value}")
        finally:
            objects.remove(theirs)
        made = read_all(output.partition("MANIFEST:\n")[2].partition("\nNOTES:\n")[0])
        assert any(manifest["metadata"]["name"].endswith("advisor-operator") for manifest in made) == is_rendered

    def test_check_names_a_wrong_stack_and_its_command_fixes_it(self, plane, objects, foreign_kinds, capsys) -> None:
        def check_rules() -> dict[str, str]:
            run("check", "--output=json", f"--kubeconfig={plane.kubeconfig}")
            checks = {check["link"]: check for check in json.loads(capsys.readouterr().out)["checks"]}
            return checks.get("rules", checks["release"])

        def follow(check: dict[str, str], *more: str) -> None:
            assert check["outcome"] == "failed"
            # The lines before it create the login's Secret, which only a running Pod would need.
            _helm(plane, *shlex.split(check["command"].splitlines()[-1])[1:], *more)

        around = _place([*read_kuberay("Deployment", "Service"), named(tuple(make_stack()), "Prometheus")])
        objects.apply(around)
        try:
            follow(check_rules(), f"--set-string={_STACK}=wrong,image.registry=registry.example.com")
            follow(check_rules())
            # No Prometheus runs here that could confirm it.
            assert check_rules()["outcome"] == "not-checked"
        finally:
            _helm(plane, "uninstall", "kuberay-advisor", "--ignore-not-found")
            objects.remove(around)


def _place(manifests: list[dict[str, Any]]) -> list[dict[str, Any]]:
    return [manifest | {"metadata": manifest["metadata"] | {"namespace": OPERATOR_NAMESPACE}} for manifest in manifests]


def _helm(plane: ApiOnly, *arguments: str | Path) -> str:
    where = (f"--namespace={OPERATOR_NAMESPACE}", f"--kubeconfig={plane.kubeconfig}")
    command = [toolbox().path("helm"), *arguments, *where]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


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
