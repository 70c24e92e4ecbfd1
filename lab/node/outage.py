"""An outage of the operator in which watcher and service lose their Pods, and the chart is upgraded."""

import json
import time
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final

from advisor.delay.measure import CALM_SECONDS
from fakes.processes import LabError, wait_until
from lab.manifests import CHART
from lab.node.cases import NAMESPACE
from lab.node.deploy import IN_OPERATOR_NAMESPACE, RELEASE, apply
from lab.node.machine import Node
from lab.node.replicas import OPERATOR, OPERATOR_PATH, OPERATOR_PODS, make_small_cluster, run_kubectl, start_afresh
from lab.node.runner import get_from_service

_CLUSTERS: Final = 6
_POLL_SECONDS: Final = 3.0
_WAIT_SECONDS: Final = 240
_READING_SECONDS: Final = 15.0
"""The time between two of the service's readings of the watcher."""
_TOLERANCE_SECONDS: Final = 10.0
"""The true times are those at which kubectl returns, and the end is found by polling."""
_VOLUME: Final = "advisor-history"


def try_outage(node: Node, out: Path, say: Callable[[str], None]) -> list[str]:
    """Stop the operator, disturb the installation meanwhile, and return how the record differs from the truth."""
    states: list[str] = []

    def observe(seconds: float) -> None:
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            if (status := _ask(node, OPERATOR_PATH)) is not None:
                states.append(status["platform_state"])
            time.sleep(_POLL_SECONDS)

    # The watcher has to forget earlier steps first, or the service would keep their incidents on the new volume.
    start_afresh(node, 1)
    with _keep_history(node):
        start_afresh(node, 1)
        if earlier := _list_incidents(node):
            return [f"the service has incidents before the outage: {earlier}"]
        run_kubectl(node, "scale", OPERATOR, "--replicas=0")
        run_kubectl(node, "delete", "pods", OPERATOR_PODS)
        apply(node, [make_small_cluster(f"waiting-{number}") for number in range(_CLUSTERS)], NAMESPACE)
        since = time.time()
        wait_until("an incident", lambda: bool(_list_incidents(node)), _WAIT_SECONDS, pause=_POLL_SECONDS)
        first = _list_incidents(node)[0]
        run_kubectl(node, "delete", "pods", f"--selector=app.kubernetes.io/instance={RELEASE}")
        run_kubectl(node, "wait", "pods", "--all", "--for=condition=Ready", "--timeout=5m")
        observe(CALM_SECONDS + _READING_SECONDS)  # long enough for a false end
        _upgrade(node, "serve.config.notify.cooldown=5h")  # a change of the configuration replaces the service's Pod
        observe(_READING_SECONDS)
        run_kubectl(node, "scale", OPERATOR, "--replicas=1")
        wait_until("the heads", lambda: _count_pods(node) == _CLUSTERS, _WAIT_SECONDS, pause=1.0)
        until = time.time()
        wait_until("its end", lambda: _is_over(_list_incidents(node)), _WAIT_SECONDS, pause=_POLL_SECONDS)
        incidents = _list_incidents(node)
    (out / "incidents.json").write_text(json.dumps(incidents, indent=2), encoding="utf-8")
    recorded = [(round(found["until"] - found["since"]), found["cause"]) for found in incidents]
    say(f"outage of {until - since:.0f} s; recorded: {recorded}; states: {dict(Counter(states))}")
    faults = [f"the platform was {state}" for state in sorted(set(states or ["never read"]) - {"critical"})]
    return faults + compare_record(incidents, first, since, until)


def compare_record(
    incidents: Sequence[Mapping[str, Any]], first: Mapping[str, Any], since: float, until: float
) -> list[str]:
    """Return how the API's incidents differ from one outage, which it had shown as ``first`` at its begin."""
    if len(incidents) != 1:
        return [f"there are {len(incidents)} incidents"]
    (incident,) = incidents
    exact = {"id": first["id"], "since": first["since"], "ending": "over", "request_count": _CLUSTERS}
    exact["cause"] = "operator-fails"
    faults = [f"{key} is {incident[key]}, not {value}" for key, value in exact.items() if incident[key] != value]
    errors = {"since": incident["since"] - since, "until": incident["until"] - until}
    return faults + [
        f"{key} is off by {error:.0f} s" for key, error in errors.items() if abs(error) > _TOLERANCE_SECONDS
    ]


@contextmanager
def _keep_history(node: Node) -> Iterator[None]:
    """Give the chart's claim a new volume; the node has no provisioner."""
    name = f"{_VOLUME}-{time.time():.0f}"
    folder = node.folder / "lib" / name  # /var/lib on the node
    folder.mkdir()
    folder.chmod(0o777)  # the kubelet applies no fsGroup to a hostPath
    spec = {"capacity": {"storage": "2Gi"}, "accessModes": ["ReadWriteOnce"], "hostPath": {"path": f"/var/lib/{name}"}}
    apply(node, [{"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}, "spec": spec}])
    try:
        _upgrade(node, "persistence.enabled=true")
        yield
    finally:
        run_kubectl(node, "scale", OPERATOR, "--replicas=1")
        _upgrade(node, "persistence.enabled=false,serve.config.notify.cooldown=6h")
        node.run("kubectl", "delete", "persistentvolume", name, "--wait=false")


def _upgrade(node: Node, values: str) -> None:
    node.run("helm", "upgrade", RELEASE, CHART, IN_OPERATOR_NAMESPACE, "--reuse-values", "--wait", f"--set={values}")


def _ask(node: Node, path: str) -> Any:
    """Return the service's answer; None while its Service has no endpoint."""
    try:
        return get_from_service(node, path)
    except LabError:
        return None


def _list_incidents(node: Node) -> list[dict[str, Any]]:
    answer = _ask(node, f"{OPERATOR_PATH}/incidents")
    return [] if answer is None else list(answer["incidents"])


def _is_over(incidents: Sequence[Mapping[str, Any]]) -> bool:
    return bool(incidents) and all(incident["until"] is not None for incident in incidents)


def _count_pods(node: Node) -> int:
    return len(node.run("kubectl", "get", "pods", f"--namespace={NAMESPACE}", "--output=name").splitlines())
