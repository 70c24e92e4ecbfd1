"""The scorer finds each way in which a source can miss a bar."""

from typing import Any

import pytest

from lab.shift.channels import Said
from lab.shift.driver import Shift
from lab.shift.score import score_source
from lab.shift.table import BARS
from lab.shift.truth import TrueIncident, Truth

_SHIFT = Shift(0, 0.0, 3600.0, [], [], story="polling")
_INCIDENT = TrueIncident(
    1000.0, 1200.0, 12, 40.0, ["dead-webhook"], ["error-retries"], part_shares={"slow": 0.6, "quick": 0.1}
)
_TRUTH = Truth([_INCIDENT], [], [(3500.0, {"rayjob": 1000, "raycluster": 100})])
_NOTICES = ((1060.0, "new"), (1260.0, "resolved"))


def _list_missed_bars(
    source: str = "sidecar",
    notices: tuple[tuple[float, str], ...] = _NOTICES,
    critical_until: float = 1260.0,
    reconciles: int = 100,
    peak_mib: float = 100.0,
    cpu_seconds: float = 40.0,
    loops: tuple[dict[str, str], ...] = (),
    **incident: Any,
) -> list[str]:
    """Score a source that is right, except for what the arguments change."""
    listed = {"since": 1010.0, "until": 1200.0, "cause": "error-retries", "delay_seconds": 42.0}
    listed |= {"request_count": 12, "account": "the webhook slow"} | incident
    states = {time: "critical" if 1060 <= time < critical_until else "ok" for time in range(0, 3600, 15)}
    said = [
        *(Said(time, source, "state", {"platform_state": state}) for time, state in states.items()),
        *(Said(time, source, "notice", {"kind": kind, "owner": "platform"}) for time, kind in notices),
        Said(500.0, source, "notice", {"kind": "new", "owner": "workload"}),
        Said(3500.0, source, "incidents", {"incidents": [listed]}),
        Said(3500.0, source, "reconciles", {"rayjob": 1000, "raycluster": reconciles}),
        Said(2000.0, source, "loops", loops),
        Said(2500.0, source, "footprint", {"peak_mib": 50.0, "cpu_seconds": 30.0}),
        Said(3500.0, source, "footprint", {"peak_mib": peak_mib, "cpu_seconds": 30.0 + cpu_seconds}),
    ]
    results = {bar.measure: bar.judge(source, [score_source(_SHIFT, _TRUTH, source, said)]) for bar in BARS}
    # The incident has no phases; test_phase_score.py has those bars.
    assert sum(result.is_met is None for result in results.values()) == (6 if source == "sidecar" else 9)
    return [measure for measure, result in results.items() if result.is_met is False]


@pytest.mark.parametrize(
    "changes",
    [
        {},
        {"source": "prometheus", "cause": None},
        {"source": "prometheus", "delay_seconds": 10.0, "high_seconds": 60.0},
        {"source": "prometheus", "notices": ((1230.0, "past"),)},
    ],
)
def test_right_source_meets_all_bars(changes: dict[str, Any]) -> None:
    assert _list_missed_bars(**changes) == []


@pytest.mark.parametrize(
    ("changes", "missed"),
    [
        ({"critical_until": 1400.0}, "platform OK in healthy time"),
        ({"notices": (*_NOTICES, (3000.0, "lost"))}, "notices to the platform without an incident"),
        ({"notices": (*_NOTICES, (1300.0, "new"))}, "notices to the platform without an incident"),
        ({"loops": ({"object_namespace": "team", "object_name": "a"},)}, "loops that nobody provoked"),
        ({"notices": ((1130.0, "new"), (1260.0, "resolved"))}, "one notice of the begin"),
        ({"notices": (*_NOTICES, (1100.0, "worse"))}, "one notice of the begin"),
        ({"notices": ((1060.0, "new"),)}, "one notice of the end"),
        ({"notices": ((1060.0, "new"), (1100.0, "resolved"))}, "one notice of the end"),
        ({"cause": None}, "cause"),
        ({"source": "prometheus", "cause": "hot-key"}, "cause"),
        ({"account": ""}, "webhook or level with half of the time"),
        ({"account": "slow and quick"}, "webhook or level with less than a fifth"),
        ({"request_count": 11}, "late requests of a story"),
        ({"since": 900.0}, "begin"),
        ({"delay_seconds": 30.0}, "delay"),
        ({"reconciles": 97}, "count of reconciles, worst controller"),
        ({"peak_mib": 130.0}, "the live sidecar's memory and CPU"),
        ({"cpu_seconds": 60.0}, "the live sidecar's memory and CPU"),
    ],
)
def test_mistake_misses_its_bar(changes: dict[str, Any], missed: str) -> None:
    assert _list_missed_bars(**changes) == [missed]
