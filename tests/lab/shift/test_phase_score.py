"""The scorer finds each way in which a source can fail to follow an incident."""

from collections.abc import Callable
from typing import Any

import pytest

from lab.shift.channels import Said
from lab.shift.driver import Shift
from lab.shift.plan import Happening
from lab.shift.score import score_source
from lab.shift.table import BARS, Result
from lab.shift.truth import Truth, find_incidents
from lab.shift.waits import Request, Turn

_SINCE, _UNTIL = 1000.0, 2700.0
_SWEEP = Happening("large-sweep", _SINCE, 1060, ("workers-saturated",))
_WEBHOOK = Happening("dead-webhook", 1300, 1700, ("error-retries",))
_DOWN = Happening("operator-down", 1700, 2100, ("operator-fails", "memory-limited"))
_REQUESTS = [Request("start", "", 2, [Turn(_SINCE, _UNTIL - 6.0 * number)]) for number in range(100)]
"""From when the operator is back, one is served every 6 s."""
_NOTICES = (
    (1060.0, "new", "workers-saturated"),
    (1330.0, "worse", "error-retries"),
    (1730.0, "worse", "memory-limited"),
)
_PRESENT, _ANNOUNCED, _NEEDLESS = (
    "present cause, by reading",
    "further faults with a notice",
    "needless notices of a phase",
)
_ESTIMATED, _CLOSE = "readings of a drain with an estimate of its end", "estimates within a factor of 1.5 or 1 min"


def _get_cause(time: float) -> str | None:
    return next((fault.causes[0] for fault in (_WEBHOOK, _DOWN) if fault.since <= time < fault.until), _SWEEP.causes[0])


def _judge(
    source: str = "sidecar",
    get_cause: Callable[[float], str | None] = _get_cause,
    estimate: Callable[[float], float | None] = lambda left: left,
    notices: tuple[tuple[float, str, str], ...] = _NOTICES,
    happenings: tuple[Happening, ...] = (_SWEEP, _WEBHOOK, _DOWN),
    listed_until: float = _UNTIL,
    end: float = 3600.0,
) -> dict[str, Result]:
    """Score a source that is right, except for what the arguments change."""
    said = []
    for time in range(1060, round(_UNTIL), 15):
        seconds = estimate(_UNTIL - time)
        outlook = {"clears_at": None if seconds is None else time + seconds}
        incident = {"since": _SINCE, "cause": get_cause(time), "delay_seconds": 1.0, "outlook": outlook}
        incident["until"] = None if time < listed_until else listed_until
        said.append(Said(time, source, "incidents", {"incidents": [incident]}))
    for time, kind, code in notices:
        said.append(Said(time, source, "notice", {"kind": kind, "code": code, "owner": "platform", "incident_id": 1}))
    truth = Truth(find_incidents(_REQUESTS, happenings), _REQUESTS, [])
    score = score_source(Shift(0, 0.0, end, [], list(happenings)), truth, source, said)
    return {bar.measure: bar.judge(source, [score]) for bar in BARS}


def _list_missed_bars(**changes: Any) -> list[str]:
    results = _judge(**changes)
    return [bar for bar in (_PRESENT, _ANNOUNCED, _NEEDLESS, _ESTIMATED, _CLOSE) if not results[bar].is_met]


@pytest.mark.parametrize(
    "changes",
    [
        {},
        {"get_cause": lambda time: _get_cause(time - 115.0)},
        {"source": "prometheus", "get_cause": lambda time: _get_cause(time - 235.0)},
        {"source": "prometheus", "get_cause": lambda _time: None},
        {"estimate": lambda left: 1.45 * left},
        {"estimate": lambda left: left + 55.0},
    ],
)
def test_right_source_meets_the_bars(changes: dict[str, Any]) -> None:
    assert _list_missed_bars(**changes) == []


@pytest.mark.parametrize(
    ("changes", "missed"),
    [
        ({"get_cause": lambda _time: "workers-saturated"}, [_PRESENT]),
        ({"get_cause": lambda time: _get_cause(time - 180.0)}, [_PRESENT]),
        ({"get_cause": lambda time: _get_cause(min(time, 2000.0))}, [_PRESENT]),
        ({"get_cause": lambda _time: None}, [_PRESENT]),
        ({"source": "prometheus", "listed_until": 2400.0}, [_PRESENT, _ESTIMATED]),
        ({"notices": _NOTICES[:2]}, [_ANNOUNCED]),
        ({"notices": (*_NOTICES[:2], (2400.0, "worse", "memory-limited"))}, [_ANNOUNCED, _NEEDLESS]),
        ({"notices": (*_NOTICES, (1800.0, "worse", "operator-fails"))}, [_NEEDLESS]),
        ({"notices": (*_NOTICES, (1800.0, "worse", "hot-key"))}, [_NEEDLESS]),
        ({"notices": (*_NOTICES, (2200.0, "worse", "workers-saturated"))}, [_NEEDLESS]),
        ({"estimate": lambda left: left if left < 300.0 else None}, [_ESTIMATED]),
        ({"estimate": lambda left: 1.6 * left}, [_CLOSE]),
        ({"estimate": lambda left: left / 1.6}, [_CLOSE]),
    ],
)
def test_mistake_misses_its_bars(changes: dict[str, Any], missed: list[str]) -> None:
    assert _list_missed_bars(**changes) == missed


def test_notices_of_phases_are_no_second_notices_of_the_begin() -> None:
    assert _judge()["one notice of the begin"].is_met


@pytest.mark.parametrize(("more", "is_met"), [((), True), (((2150.0, "worse", "workers-saturated"),), False)])
def test_drain_after_the_only_fault_needs_no_notice(more: tuple[tuple[float, str, str], ...], is_met: bool) -> None:
    only = Happening("operator-down", 990, 2100, ("operator-fails",))
    results = _judge(happenings=(only,), notices=((1060.0, "new", "operator-fails"), *more))
    assert results[_NEEDLESS].is_met is is_met


def test_baselines_are_scored_at_the_same_readings() -> None:
    results = _judge()
    # Without two minutes after each change, the backlog has 660 s and the faults 560 s. The drain is linear.
    percent = float(results["its baseline: always the workers"].text.removesuffix("%"))
    assert percent == pytest.approx(100 * 660 / 1220, abs=1.0)
    count = results[_ESTIMATED].text
    assert results["their baseline: the backlog, extrapolated"].text == f"{count}; close {count}"


def test_incident_that_outlasts_the_shift_has_causes_but_no_true_end() -> None:
    results = _judge(end=_UNTIL)
    assert (results[_PRESENT].is_met, results[_CLOSE].is_met) == (True, None)
