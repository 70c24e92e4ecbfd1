"""The example configuration in a real Alertmanager."""

from itertools import combinations
from typing import Any, Final

import httpx
import pytest
import yaml

from scripts.rules import ALERTS
from scripts.rules.rendering import seconds
from tests.prometheusserver.server import CLIENT, alertmanager
from tests.support import ROOT, until

EXAMPLE: Final = ROOT / "rules" / "alertmanager-example.yaml"
CONFIG: Final[dict[str, Any]] = yaml.safe_load(EXAMPLE.read_text("utf-8"))
CAUSE, SYMPTOM = "KubeRayClientThrottled", "KubeRayWorkersSaturated"


@pytest.fixture
def client(tmp_path):
    with (
        alertmanager(tmp_path, EXAMPLE) as address,
        httpx.Client(base_url=f"{address}/api/v2", **CLIENT) as client,
    ):
        yield client


def alert(name, cluster, namespace="kuberay"):
    labels = {"alertname": name, "severity": ALERTS[name].severity.value}
    place = {"cluster": cluster, "namespace": namespace}
    return {"labels": labels | {key: value for key, value in place.items() if key in ALERTS[name].labels}}


def muted_after(client, alerts):
    """Send alerts, and return the names and clusters of the muted ones. A last pair shows that all were processed."""
    client.post("/alerts", json=[*alerts, alert(CAUSE, "last"), alert(SYMPTOM, "last")]).raise_for_status()
    until(lambda: client.get("/alerts", params={"active": False, "filter": 'cluster="last"'}).json())
    muted = client.get("/alerts", params={"active": False, "filter": 'cluster!="last"'}).json()
    return {(found["labels"]["alertname"], found["labels"]["cluster"]) for found in muted}


def test_severity_selects_the_receiver(client) -> None:
    client.post("/alerts", json=[alert(name, name) for name in ALERTS]).raise_for_status()
    routed = {found["labels"]["alertname"]: found["receivers"] for found in client.get("/alerts").json()}
    receivers = {"critical": "page", "warning": "ticket", "info": "digest"}
    assert routed == {name: [{"name": receivers[rule.severity.value]}] for name, rule in ALERTS.items()}


def test_alerts_are_muted_by_their_causes_only(client) -> None:
    """Each pair of alerts fires in its own cluster."""
    alerts = [alert(name, "+".join(pair)) for pair in combinations(sorted(ALERTS), 2) for name in pair]
    pairs = [(name, cause) for name, rule in ALERTS.items() for cause in rule.inhibited_by]
    assert muted_after(client, alerts) == {(pair[0], "+".join(sorted(pair))) for pair in pairs}


def test_cause_does_not_mute_another_operator(client) -> None:
    alerts = [alert(CAUSE, "eu"), alert(SYMPTOM, "us"), alert(SYMPTOM, "eu", namespace="other")]
    assert muted_after(client, alerts) == set()


def test_repeat_interval_is_below_alertmanager_retention() -> None:
    """The default of --data.retention, 120h, would cut a longer interval short."""
    intervals = [route["repeat_interval"] for route in CONFIG["route"]["routes"]]
    assert all(seconds(interval) < seconds("120h") for interval in intervals)


def test_inhibitions_have_no_cycle() -> None:
    """Two alerts that mute each other would both be silent."""
    muted_by = {name: set(alert.inhibited_by) for name, alert in ALERTS.items()}
    assert set().union(*muted_by.values()) <= set(ALERTS)
    while muted_by:
        free = {name for name, sources in muted_by.items() if sources.isdisjoint(muted_by)}
        assert free, muted_by
        muted_by = {name: sources for name, sources in muted_by.items() if name not in free}


def test_other_bottlenecks_mute_the_alerts_for_more_workers() -> None:
    causes = {
        "KubeRayAPIServerOverloaded",
        "KubeRayAPIServerSlow",
        "KubeRayClientThrottled",
        "KubeRayExternalCallsSlow",
        "KubeRayOperatorCPUThrottled",
    }
    assert causes <= set(ALERTS["KubeRayWorkersSaturated"].inhibited_by)
    assert causes <= set(ALERTS["KubeRayBacklogGrowing"].inhibited_by)
