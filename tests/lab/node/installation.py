"""From a cluster with KubeRay and the stack to data, with the two commands of the manual."""

import json
import shlex
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, Final

from scripts.dashboards.build import flat_panels
from tests.dashboards.panels import filled
from tests.lab.binaries import Module, build_module, cache_folder
from tests.lab.node.deploy import IN_OPERATOR_NAMESPACE, RELEASE
from tests.lab.node.machine import REGISTRY, Node
from tests.lab.node.runner import fetch_latest_report
from tests.lab.node.stack import query_prometheus
from tests.lab.prebuilt import Prebuilt
from tests.lab.processes import LabError, wait_until
from tests.support import ROOT

_OLD_HELM: Final = Prebuilt(
    "kubernetes-helm", "3.19.0", "fe3c66055645592d83f85603ad03392cb1df5fa205786f6b3dd5e8548009a899"
)
_OLD_HELM_MODULE: Final = Module("helm3", {"helm": ""}, {}, prebuilt={"helm": _OLD_HELM})
_DATA_SECONDS: Final = 420
_PANELS_WITH_DATA: Final = (
    "Requests in time",
    "Incident",
    "Recommendation",
    "Operator",
    "Leads",
    "Backlog",
    "Peaks between scrapes",
)
"""Some of the service, the operator and the watcher, which need no load."""


def run_check(node: Node) -> list[dict[str, Any]]:
    """Return the checks of ``kubectl kuberay-advisor check``, whatever its exit code."""
    command = f"kubectl kuberay-advisor check --image-registry={REGISTRY} --output=json || test $? = 1"
    checks: list[dict[str, Any]] = json.loads(node.run("sh", "-c", command))["checks"]
    return checks


def list_open_checks(node: Node) -> list[str]:
    """Return the checks that are not ok, except that of Grafana, which the node lacks."""
    expected = {"dashboards": "not-checked"}
    return [
        f"check: {check['link']} is {check['outcome']}: {check['text']}"
        for check in run_check(node)
        if check["outcome"] != expected.get(check["link"], "ok")
    ]


def try_two_commands(node: Node, out: Path, say: Callable[[str], None]) -> list[str]:
    """Run the line that ``check`` prints, and return what is missing afterwards."""
    node.run("helm", "uninstall", RELEASE, IN_OPERATOR_NAMESPACE, "--ignore-not-found", "--wait")
    command = run_check(node)[-1]["command"]
    say(command)
    begin = time.monotonic()
    (out / "helm-install.txt").write_text(node.run("env", f"--chdir={ROOT}", *shlex.split(command)), encoding="utf-8")
    faults: list[str] = []

    def is_working() -> bool:
        faults[:] = list_open_checks(node) or _list_missing_data(node)
        return not faults

    try:
        wait_until("a working installation", is_working, _DATA_SECONDS, pause=15.0)
    except LabError as error:
        return [str(error), *faults]
    say(f"service, alerts and dashboards have data after {time.monotonic() - begin:.0f} s")
    (out / "check.txt").write_text(node.run("kubectl", "kuberay-advisor", "check"), encoding="utf-8")
    return list(_run_helm_tests(node, say))


def _list_missing_data(node: Node) -> list[str]:
    if fetch_latest_report(node) is None:
        return ["the service has no report"]
    if [series["value"][1] for series in query_prometheus(node, "operator:kuberay_down:bool")] != ["0"]:
        return ["the rules do not see one running operator"]
    answered = {title for title, expr in _list_installed_queries(node) if query_prometheus(node, filled(expr, "2m"))}
    return [f"the panel {title} has no data" for title in _PANELS_WITH_DATA if title not in answered]


def _list_installed_queries(node: Node) -> Iterator[tuple[str, str]]:
    """Yield title and query of the panels in the ConfigMaps that Grafana's sidecar would load."""
    listed = node.run("kubectl", "get", "configmaps", "--all-namespaces", "--selector=grafana_dashboard=1", "-o=json")
    for found in json.loads(listed)["items"]:
        for text in found["data"].values():
            for panel in flat_panels(json.loads(text)):
                yield from ((panel["title"], target["expr"]) for target in panel.get("targets", ()))


def _run_helm_tests(node: Node, say: Callable[[str], None]) -> Iterator[str]:
    old_helm = build_module(_OLD_HELM_MODULE, say, cache_folder(), compiles=False) / "helm"
    for helm in ("helm", old_helm):
        version = node.run(helm, "version", "--short").strip()
        if "ok: http" in node.run(helm, "test", RELEASE, IN_OPERATOR_NAMESPACE, "--logs"):
            say(f"helm test --logs: passed with {version}")
        else:
            yield f"helm {version} does not show the log of the test"
