"""The example configuration in a real Alertmanager."""

import time
from datetime import UTC, datetime
from itertools import combinations
from typing import Any, Final

import httpx
import pytest
import yaml

from fakes.paths import ROOT
from fakes.prometheus.server import CLIENT, alertmanager
from fakes.waiting import until
from scripts.manual_pages import read_task_files
from scripts.rules import ALERTS
from scripts.rules.rendering import seconds
from tests.prometheusserver.paging import paging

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


@pytest.mark.long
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


@pytest.mark.parametrize("page", ["example", "pagerduty", "maintenance"])
@pytest.mark.long_except("pagerduty")
def test_alert_that_cleared_in_a_silence_pages_again_when_it_returns(page: str, tmp_path) -> None:
    """A minute of the route takes 0.2 s here. Another alert counts the time, by a page for each ten minutes."""
    config = CONFIG if page == "example" else yaml.safe_load(read_task_files(page)["alertmanager.yaml"])
    (route,) = (route for route in config["route"]["routes"] if 'severity="critical"' in route["matchers"])
    intervals = {"group_wait": "30s", "group_interval": "5m", "repeat_interval": "4h"}  # Alertmanager's defaults

    def make_route(matcher: str, stated: dict[str, str]) -> dict[str, object]:
        scaled = {key: f"{seconds(stated.get(key, usual)) / 0.3:.0f}ms" for key, usual in intervals.items()}
        return {"matchers": [matcher], **scaled}

    ticking = {"group_interval": "10m", "repeat_interval": "1s"}
    routes = [make_route('severity="critical"', route), make_route('alertname="Tick"', ticking)]
    down = alert("KubeRayOperatorDown", "eu")
    with (
        paging(tmp_path, {"routes": routes}) as (address, pages),
        httpx.Client(base_url=f"{address}/api/v2", **CLIENT) as api,
    ):

        def count(name: str) -> int:
            return sum(sent["commonLabels"]["alertname"] == name for sent in pages)

        api.post("/alerts", json=[down]).raise_for_status()
        until(lambda: count("KubeRayOperatorDown"))
        matchers = [{"name": "severity", "value": "critical", "isRegex": False}]
        times = {"startsAt": "2000-01-01T00:00:00Z", "endsAt": "2100-01-01T00:00:00Z"}
        silence = api.post("/silences", json={"matchers": matchers, "createdBy": "a", "comment": "b", **times}).json()
        api.post("/alerts", json=[down | {"endsAt": datetime.now(UTC).isoformat()}]).raise_for_status()
        until(lambda: not api.get("/alerts/groups").json())
        time.sleep(0.3)  # the group is empty for some of its intervals
        api.delete(f"/silence/{silence['silenceID']}").raise_for_status()
        before = count("KubeRayOperatorDown")
        api.post("/alerts", json=[down, {"labels": {"alertname": "Tick"}}]).raise_for_status()
        until(lambda: count("KubeRayOperatorDown") > before or count("Tick") > 3)
        assert count("KubeRayOperatorDown") > before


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
