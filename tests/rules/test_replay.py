"""Alerts over real recordings and simulated hours; ADVISOR_RULES_REPLAY=all uses every one."""

import os
from pathlib import Path
from typing import Final

import pytest

from advisor.model.finding import Severity
from fakes.paths import ROOT, shared_recordings
from fakes.prometheus.tools import Tool
from scripts.rules import ALERTS
from tests.prometheusserver.tools import find_or_leave_out
from tests.rules.replayed import RECORDED_SCALE, WORKLOADS, expected, firings, has_sidecar, row, simulated
from tests.support import SHARED

PAGE: Final = (ROOT / "benchmarks" / "results" / "alerts-replay.md").read_text(encoding="utf-8").splitlines()
ALL: Final = os.environ.get("ADVISOR_RULES_REPLAY") == "all"
SOME: Final = (
    "cpu-limited",
    "expectation-blocked",
    "healthy-steady",
    "hot-key-big-scale-up",
    "saturated-one-worker",
    "throttled-classic-queue",
    "throttled-client-1.8.0",
)
NO_ALERT: Final = {
    "over-provisioned": "has none, by the table of findings",
    "restart-resync": "was recorded from the start of the new process on, so that no restart is seen",
    "restart-resync-1.8.0": "is the same with another release",
    "verbose-log": "is loaded for less time than what holds for ten minutes needs",
}
"""Recordings whose expected finding fires no alert, with the reason."""
HOURS: Final = {
    "healthy-hour": set[str](),
    "hot-key-hour": {"KubeRayOneReconcileTakesLong"},
    "saturated-hour": {"KubeRayWorkersSaturated"},
    "starved-hour": {"KubeRayOperatorRestarted", "KubeRayLowPriorityStarved", "KubeRayLowPriorityWaits"},
    "throttled-hour": {"KubeRayClientThrottled"},
}
WITH_SIDECAR: Final = {"starved-hour"}


def recordings() -> list[str]:
    if not ALL:
        return list(SOME)
    return sorted(shared_recordings(SHARED))


@pytest.fixture(scope="module")
def tool() -> Tool:
    return find_or_leave_out("system")


@pytest.mark.parametrize("name", recordings())
@pytest.mark.untraced
@pytest.mark.long
def test_recording_fires_the_alert_of_its_expected_finding(name: str, tool: Tool, shared: Path) -> None:
    folder = shared_recordings(shared)[name]
    found = firings(tool, folder, RECORDED_SCALE, sidecar=has_sidecar(folder))
    answer = expected(folder)
    assert row(name, answer.get("primary", ""), found=found) in PAGE
    codes = {code.value for firing in found for code in ALERTS[firing.alert].findings}
    loud = {firing.alert for firing in found if ALERTS[firing.alert].severity is not Severity.INFO}
    wrong = {alert for alert in loud for code in ALERTS[alert].findings if code.value in answer.get("must_not", ())}
    assert wrong == set()
    if answer.get("primary") == "healthy":
        assert found == []
    elif answer:
        assert bool(codes & {answer["primary"], *answer["also_accept"]}) != (name in NO_ALERT)


@pytest.mark.parametrize("name", sorted(HOURS))
@pytest.mark.release
@pytest.mark.untraced
def test_simulated_hour_fires_the_expected_alerts(name: str, tool: Tool) -> None:
    with simulated(WORKLOADS / f"{name}.yaml") as folder:
        found = {firing.alert for firing in firings(tool, folder, 1.0, sidecar=name in WITH_SIDECAR)}
    assert found >= HOURS[name]
    # Any other alert must be muted by an expected one, or be a direct consequence.
    others = {
        alert
        for alert in found - HOURS[name]
        if HOURS[name].isdisjoint(ALERTS[alert].inhibited_by) and alert != "KubeRayWorkersSaturated"
    }
    assert others == set()


def test_each_workload_is_replayed_and_documented() -> None:
    assert {path.stem for path in WORKLOADS.glob("*.yaml")} == set(HOURS)
    assert all(any(line.startswith(f"| `{name}` |") for line in PAGE) for name in HOURS)
