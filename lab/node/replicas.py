"""Two replicas of the operator under the installed chart, with all of its intervals at their defaults."""

import itertools
import json
import re
import time
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Any, Final

from advisor.delay.measure import CALM_SECONDS
from advisor.knowledge.defaults import LEASE_NAME
from fakes.processes import wait_until
from lab.node.cases import NAMESPACE
from lab.node.deploy import IN_OPERATOR_NAMESPACE, RELEASE, apply, create_namespace
from lab.node.installation import list_open_checks
from lab.node.machine import REGISTRY, Node
from lab.node.runner import fetch_latest_report, get_from_service
from lab.node.stack import query_prometheus
from lab.ray_objects import ray_object

OPERATOR: Final = "deployment/kuberay-operator"
OPERATOR_PATH: Final = "operators/kuberay/kuberay-operator"
OPERATOR_PODS: Final = "--selector=app.kubernetes.io/component=kuberay-operator"
_REPORT_SECONDS: Final = 420
"""The service analyses every five minutes, and an analysis may take two."""
_POLL_SECONDS: Final = 10.0
_POLLS_BETWEEN_EVENTS: Final = 7
"""More than the minute between two of the service's checks for an incident."""
_POLLS_BETWEEN_REQUESTS: Final = 3
_LOST_LEASE: Final = re.compile(r"(lost|losing) its lease")
_BURST_CLUSTERS: Final = 200
"""On a quiet machine, 80 wait only 7 s, which about meets the objective."""
_BURST_WORKERS: Final = 4
_SETTINGS: Final = ("concurrency", "qps", "burst", "cpu_cores", "memory_bytes")
_MAX_FACTOR: Final = 2.0
"""Between the values that two real runs of one load are advised."""


def run_kubectl(node: Node, *words: str) -> str:
    return node.run("kubectl", *words, IN_OPERATOR_NAMESPACE)


def _read_leader(node: Node) -> str:
    holder = run_kubectl(node, "get", "lease", LEASE_NAME, "--ignore-not-found", "-o=jsonpath={.spec.holderIdentity}")
    return holder.partition("_")[0]


def start_afresh(node: Node, replicas: int) -> None:
    """Start the operator, the watcher and the service anew, without Ray objects, and wait for the first report."""
    run_kubectl(node, "scale", OPERATOR, "--replicas=0")
    run_kubectl(node, "delete", "pods", OPERATOR_PODS)
    # Without its lease, the new operator leads immediately.
    run_kubectl(node, "delete", "leases,events", "--all")
    node.run("kubectl", "delete", "namespace", NAMESPACE, "--ignore-not-found")
    apply(node, [create_namespace(NAMESPACE)])
    run_kubectl(node, "scale", OPERATOR, f"--replicas={replicas}")
    run_kubectl(node, "rollout", "status", OPERATOR)
    run_kubectl(node, "delete", "pods", f"--selector=app.kubernetes.io/instance={RELEASE}")
    run_kubectl(node, "wait", "pods", "--all", "--for=condition=Ready", "--timeout=5m")
    _wait_for_report(node, 0.0)


def _wait_for_report(node: Node, until: float) -> dict[str, Any]:
    """Return the service's first report that covers a time."""
    wait_until("a report", lambda: _has_report(node, until), _REPORT_SECONDS, pause=_POLL_SECONDS)
    report = fetch_latest_report(node)
    assert report is not None
    return report


def _has_report(node: Node, until: float) -> bool:
    report = fetch_latest_report(node)
    return report is not None and bool(report["source"]["window"]["end"] >= until)


def make_small_cluster(name: str) -> dict[str, Any]:
    """Return a RayCluster whose head becomes ready without running Ray."""
    cluster = ray_object("RayCluster", NAMESPACE, name, 0)
    cluster["metadata"]["annotations"] = {"ray.io/overwrite-container-cmd": "true"}
    probe = {"tcpSocket": {"port": 8265}, "periodSeconds": 5}
    command = ["/busybox", "httpd", "-f", "-p", "8265"]
    head = {"name": "ray", "image": f"{REGISTRY}/pause:1", "command": command}
    pod = {"containers": [head | {"readinessProbe": probe, "livenessProbe": probe}], "terminationGracePeriodSeconds": 0}
    cluster["spec"]["headGroupSpec"]["template"] = {"spec": pod}
    return cluster


def _make_gated_cluster(name: str) -> dict[str, Any]:
    """Return a RayCluster whose Pods are never scheduled, so that only the operator has work."""
    cluster = ray_object("RayCluster", NAMESPACE, name, _BURST_WORKERS)
    for group in (cluster["spec"]["headGroupSpec"], *cluster["spec"]["workerGroupSpecs"]):
        group["template"]["spec"]["schedulingGates"] = [{"name": "example.com/never"}]
    return cluster


def try_handovers(node: Node, out: Path, say: Callable[[str], None]) -> list[str]:
    """Delete the leader and then roll out, under a light load; return each sign of trouble."""
    start_afresh(node, 2)
    begin, polls, states, leaders = time.time(), itertools.count(), [], []

    def observe() -> None:
        if (number := next(polls)) % _POLLS_BETWEEN_REQUESTS == 0:
            apply(node, [make_small_cluster(f"small-{number}")], NAMESPACE)
        states.append(get_from_service(node, OPERATOR_PATH)["platform_state"])
        leaders.append(_read_leader(node))

    def observe_for_a_while() -> None:
        for _ in range(_POLLS_BETWEEN_EVENTS):
            observe()
            time.sleep(_POLL_SECONDS)

    def is_analysed() -> bool:
        observe()
        return _has_report(node, end)

    observe_for_a_while()
    run_kubectl(node, "delete", "pod", _read_leader(node), "--wait=false")
    observe_for_a_while()
    run_kubectl(node, "rollout", "restart", OPERATOR)
    observe_for_a_while()
    end = time.time()
    wait_until("a report on the rollout", is_analysed, _REPORT_SECONDS, pause=_POLL_SECONDS)
    say(f"{len(set(leaders))} leaders; OK in {states.count('ok')} of {len(states)} polls, {time.time() - begin:.0f} s")
    faults = [f"the platform was {state}" for state in sorted(set(states) - {"ok"})]
    if len(set(leaders)) != 3:
        faults.append(f"the leaders were {list(dict.fromkeys(leaders))}, not three Pods")
    return [*faults, *_list_false_statements(node, begin, out), *list_open_checks(node)]


def _list_false_statements(node: Node, begin: float, out: Path) -> Iterator[str]:
    rows = get_from_service(node, f"{OPERATOR_PATH}/reports")["reports"]
    texts = {f"report-{row['id']}.json": json.dumps(get_from_service(node, f"reports/{row['id']}")) for row in rows}
    texts["analyze.txt"] = node.run("kubectl", "kuberay-advisor", "analyze")
    for name, text in texts.items():
        (out / name).write_text(text, encoding="utf-8")
        if _LOST_LEASE.search(text):
            yield f"{name} says that the operator lost its lease"
    for incident in get_from_service(node, f"{OPERATOR_PATH}/incidents")["incidents"]:
        yield f"the service has an incident: {incident}"
    for series in query_prometheus(node, f'max_over_time(ALERTS{{alertstate="firing"}}[{time.time() - begin:.0f}s])'):
        yield f"{series['metric']['alertname']} has fired"


def try_saturation(node: Node, out: Path, say: Callable[[str], None]) -> list[str]:
    """Saturate one of two replicas and then a single one; return how the service's advice differs."""
    reports = []
    for replicas in (2, 1):
        start_afresh(node, replicas)
        reports.append(_saturate(node))
        (out / f"replicas-{replicas}.json").write_text(json.dumps(reports[-1], indent=2), encoding="utf-8")
        advice = {name: reports[-1]["advice"][name].get("value") for name in _SETTINGS}
        say(f"replicas: {replicas}; {_get_cause(reports[-1])}; {advice}")
    return compare_advice(*reports)


def _saturate(node: Node) -> dict[str, Any]:
    def has_all_pods() -> bool:
        pods = node.run("kubectl", "get", "pods", f"--namespace={NAMESPACE}", "--no-headers")
        return len(pods.splitlines()) == _BURST_CLUSTERS * (1 + _BURST_WORKERS)

    apply(node, [_make_gated_cluster(f"burst-{number}") for number in range(_BURST_CLUSTERS)], NAMESPACE)
    wait_until("the Pods of the burst", has_all_pods, _REPORT_SECONDS, pause=_POLL_SECONDS)
    _wait_for_report(node, time.time() + CALM_SECONDS)
    wait_until(
        "the values for the burst", lambda: is_sized(fetch_latest_report(node)), _REPORT_SECONDS, pause=_POLL_SECONDS
    )
    return _wait_for_report(node, 0.0)


def is_sized(report: Mapping[str, Any] | None) -> bool:
    """Whether a JSON report has the values for the whole burst.

    The report that ends an incident is made without the simulator, and still has the first step for the backlog. That
    step only has to clear what waits, so it may have far less CPU than the next report gives the burst.
    """
    if report is None or any(incident["until"] is None for incident in report["incidents"]):
        return False
    return not report["recommendation"].get("is_provisional")


def _get_cause(report: Mapping[str, Any]) -> str:
    return ", ".join(str(incident["cause"]) for incident in report["incidents"]) or "no incident"


def compare_advice(replicated: Mapping[str, Any], alone: Mapping[str, Any]) -> list[str]:
    """Return the differences between the JSON reports on a saturated leader with a standby, and without."""
    faults = []
    if _get_cause(replicated) != _get_cause(alone):
        faults.append(f"the cause is {_get_cause(replicated)}, but alone {_get_cause(alone)}")
    if all(alone["advice"][name]["direction"] != "raise" for name in _SETTINGS):
        faults.append("nothing is to be raised, so the load has not saturated the operator")
    for name in _SETTINGS:
        first, second = (report["advice"][name] for report in (replicated, alone))
        if first["direction"] != second["direction"]:
            faults.append(f"{name}: {first['direction']}, but alone {second['direction']}")
        elif first["direction"] == "raise" and not 1 / _MAX_FACTOR <= first["value"] / second["value"] <= _MAX_FACTOR:
            faults.append(f"{name}: {first['value']}, but alone {second['value']}")
    return faults
