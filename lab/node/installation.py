"""From a cluster with KubeRay and the stack to data, with the two commands of the manual."""

import json
import time
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Any, Final

from advisor import __version__
from advisor.analysis.installation.commands import LOGIN_SECRET
from advisor.sources.recordings.sidecar import LOG, MEASUREMENTS, METRICS, OBJECTS, RECORDING, SETUP
from fakes.paths import ROOT
from fakes.processes import LabError, wait_until
from lab.binaries import OLD_HELM, build_module, cache_folder
from lab.control_plane import OPERATOR_NAMESPACE
from lab.node.deploy import IN_OPERATOR_NAMESPACE, RELEASE, apply, create_namespace
from lab.node.machine import REGISTRY, Node
from lab.node.runner import fetch_latest_report
from lab.node.stack import query_prometheus
from scripts.dashboards.build import flat_panels
from scripts.dashboards.panels import filled
from scripts.manual_pages import read_readme_installation

_DATA_SECONDS: Final = 420
_PANELS_WITH_DATA: Final = (
    "Requests in time",
    "Incident",
    "Recommendation",
    "Operator",
    "Has a leader",
    "Backlog",
    "Peaks between scrapes",
)
"""Some of the service, the operator and the watcher, which need no load."""
_TEAM: Final = "other-team"
_STATUSES: Final = {
    **dict.fromkeys(("/metrics", "/healthz", "/v1/checks"), 200),
    "/requests?all=true": 401,
    **{RECORDING + name: 401 for name in (METRICS, SETUP, MEASUREMENTS, LOG, OBJECTS)},
}
"""What the watcher must answer without a token."""
_PRINT_STATUSES: Final = """
import sys, urllib.error, urllib.request
for path in sys.argv[2:]:
    try:
        print(urllib.request.urlopen(sys.argv[1] + path, timeout=30).status)
    except urllib.error.HTTPError as error:
        print(error.code)
"""


def run_check(node: Node) -> list[dict[str, Any]]:
    """Return the checks of ``kubectl kuberay-advisor check``, whatever its exit code."""
    command = f"kubectl kuberay-advisor check --image-registry={REGISTRY} --output=json || test $? = 1"
    checks: list[dict[str, Any]] = json.loads(node.run("sh", "-c", command))["checks"]
    return checks


def list_open_checks(node: Node, others: Mapping[str, str] | None = None) -> list[str]:
    """Return the checks that are not ok, except that of Grafana, which the node lacks, and ``others`` by link.

    The operator keeps KubeRay's defaults here, so the warning about them is expected.
    """
    expected = {"dashboards": "not-checked", **(others or {})}
    return [
        f"check: {check['link']} is {check['outcome']}: {check['text']}"
        for check in run_check(node)
        if check["outcome"] != expected.get(check["link"], "ok")
        or (check["is_warning"] and check["link"] != "operator")
    ]


def try_two_commands(node: Node, out: Path, say: Callable[[str], None]) -> list[str]:
    """Install as README does, and then as ``check`` says; return what is missing or open afterwards."""
    faults = _try_readme(node, say)
    uninstall(node)
    commands = run_check(node)[-1]["command"]
    say(commands)
    begin = time.monotonic()
    (out / "helm-install.txt").write_text(_run_in_checkout(node, commands), encoding="utf-8")
    if missing := _wait_for_faults(lambda: list_open_checks(node) or _list_missing_data(node)):
        return [*faults, *missing]
    say(f"service, alerts and dashboards have data after {time.monotonic() - begin:.0f} s")
    (out / "check.txt").write_text(node.run("kubectl", "kuberay-advisor", "check"), encoding="utf-8")
    return [*faults, *_run_helm_tests(node, say), *_try_other_namespace(node, say)]


def _try_readme(node: Node, say: Callable[[str], None]) -> list[str]:
    say(install_as_readme(node))
    monitoring = dict.fromkeys(("scrape", "rules", "alertmanager", "dashboards"), "off")

    def list_faults() -> list[str]:
        return list_open_checks(node, monitoring) or ["the service has no report"] * (not fetch_latest_report(node))

    return _wait_for_faults(list_faults) or _try_other_namespace(node, say)


def install_as_readme(node: Node, options: str = "") -> str:
    """Run README's commands, and return them. Without a StorageClass, README says to leave out the volume."""
    uninstall(node)
    commands = read_readme_installation().replace("registry.example.com", REGISTRY)
    commands = f"{commands} --set persistence.enabled=false {options}"
    _run_in_checkout(node, commands)
    return commands


def uninstall(node: Node) -> None:
    node.run("helm", "uninstall", RELEASE, IN_OPERATOR_NAMESPACE, "--ignore-not-found", "--wait")
    node.run("kubectl", "delete", "secret", LOGIN_SECRET, IN_OPERATOR_NAMESPACE, "--ignore-not-found")


def _run_in_checkout(node: Node, commands: str) -> str:
    return node.run("env", f"--chdir={ROOT}", "sh", "-euc", commands)


def _wait_for_faults(list_faults: Callable[[], list[str]]) -> list[str]:
    """Wait until there are none, or return those that stay."""
    faults: list[str] = []

    def is_working() -> bool:
        faults[:] = list_faults()
        return not faults

    try:
        wait_until("a working installation", is_working, _DATA_SECONDS, pause=15.0)
    except LabError as error:
        return [str(error), *faults]
    return []


def _try_other_namespace(node: Node, say: Callable[[str], None]) -> list[str]:
    """Ask the watcher from a team's Pod, which has no token, and return the paths with a wrong status."""
    apply(node, [create_namespace(_TEAM)])
    in_team = f"--namespace={_TEAM}"
    wait_until(
        "its service account", lambda: bool(node.try_run("kubectl", "get", "sa/default", in_team)), 60, pause=1.0
    )
    watcher = f"http://{RELEASE}-watcher.{OPERATOR_NAMESPACE}.svc:8090"
    command = ("python", "-c", _PRINT_STATUSES, watcher, *_STATUSES)
    image = f"--image={REGISTRY}/{RELEASE}:{__version__}"
    node.run("kubectl", "run", "reader", in_team, image, "--restart=Never", "--command", "--", *command)
    try:
        node.run("kubectl", "wait", "pod/reader", in_team, "--for=jsonpath={.status.phase}=Succeeded", "--timeout=100s")
        seen = dict(zip(_STATUSES, map(int, node.run("kubectl", "logs", "reader", in_team).split()), strict=True))
    finally:
        node.run("kubectl", "delete", "pod/reader", in_team)
    say(f"a Pod of {_TEAM} gets from the watcher: {seen}")
    return [f"another namespace gets {status} for {path}" for path, status in seen.items() if status != _STATUSES[path]]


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
    old_helm = build_module(OLD_HELM, say, cache_folder(), compiles=False) / "helm"
    for helm in ("helm", old_helm):
        version = node.run(helm, "version", "--short").strip()
        if "ok: http" in node.run(helm, "test", RELEASE, IN_OPERATOR_NAMESPACE, "--logs"):
            say(f"helm test --logs: passed with {version}")
        else:
            yield f"helm {version} does not show the log of the test"
