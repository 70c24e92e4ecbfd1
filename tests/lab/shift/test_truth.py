"""The driver's record of incidents."""

from pathlib import Path

import pytest

from lab.shift.phases import BACKLOG, read_stated_phases
from lab.shift.plan import RESTART, ROLLOUT, WAKE, Happening
from lab.shift.truth import find_incidents
from lab.shift.waits import Request, Turn


def _make_requests(*waits: tuple[float, float], pod_count: int = 2) -> list[Request]:
    """Return five quick requests a minute, and those that wait from a time on for some seconds."""
    quick = [Request("start", "", 2, [Turn(time, time + 1)]) for time in range(0, 3600, 12)]
    return quick + [Request("start", "", pod_count, [Turn(since, since + seconds)]) for since, seconds in waits]


def test_late_requests_close_to_each_other_are_one_incident_with_the_causes_of_its_faults() -> None:
    faults = [Happening("dead-webhook", 990, 1100, ("error-retries",)), Happening("hot-key", 0, 3600, ("hot-key",))]
    requests = _make_requests((1000, 20), (1050, 40), (1190, 30), (2000, 20), (2001, 20), (2002, 20))
    first, second = find_incidents(requests, faults)
    assert (first.since, first.until, first.late_count, first.delay_seconds) == (1000, 1220, 3, 30)
    assert (first.causes, second.causes) == (["error-retries"], ["hot-key"])


def test_wait_in_a_later_incident_does_not_count_for_an_earlier_one() -> None:
    twice = [Request("start", "", 2, [Turn(1000, 1020), Turn(2000, 2100)]) for _ in range(3)]
    assert [incident.delay_seconds for incident in find_incidents(twice, [])] == [20, 120]


def test_two_late_requests_among_many_are_no_incident() -> None:
    assert find_incidents(_make_requests((1000, 15), (1002, 13)), []) == []


def test_large_requests_have_an_allowance_for_each_pod() -> None:
    waits = [(1000.0 + number, 19.0) for number in range(10)]
    assert find_incidents(_make_requests(*waits, pod_count=100), []) == []
    assert len(find_incidents(_make_requests(*waits, pod_count=80), [])) == 1


def test_three_late_requests_after_a_large_quick_sweep_are_no_incident() -> None:
    late, sweep = [(1000.0, 15.0)] * 3, [(900.0, 2.0)] * 20
    assert len(find_incidents(_make_requests(*late), [])) == 1
    assert find_incidents(_make_requests(*sweep, *late), []) == []


def test_quick_starts_do_not_hide_late_repairs() -> None:
    repairs = [Request("repair", "", 2, [Turn(1000, 1015)]) for _ in range(3)]
    assert len(find_incidents([*_make_requests(*[(900.0, 2.0)] * 100), *repairs], [])) == 1


@pytest.mark.parametrize(("seconds", "noticeable"), [(100, []), (300, [1110])])
def test_clean_ups_may_wait_for_two_minutes(seconds: float, noticeable: list[float]) -> None:
    requests = [Request("clean-up", "", 0, [Turn(1000, 1000 + seconds)]) for _ in range(3)]
    assert [incident.noticeable_since for incident in find_incidents(requests, [])] == noticeable


@pytest.mark.parametrize(("seconds", "count"), [(17.0, 0), (60.0, 1)])
def test_rollout_is_an_incident_only_if_it_outlasts_the_handover(seconds: float, count: int) -> None:
    requests = _make_requests(*[(1001.0, seconds)] * 5)
    assert len(find_incidents(requests, [Happening("rollout", 1000, 1000)])) == count


_SWEEP = Happening("large-sweep", 1000, 1060, ("workers-saturated",))
_DEAD_WEBHOOK = Happening("dead-webhook", 1200, 1500, ("error-retries",))
_OPERATOR_DOWN = Happening("operator-down", 1450, 1800, ("operator-fails",))


def _list_phases(*happenings: Happening) -> list[tuple[float, set[str]]]:
    """Return the begin and the right codes of each phase of an incident from 1,000 to 2,000 s."""
    (incident,) = find_incidents(_make_requests(*[(1000, 1000)] * 20), happenings)
    return [(phase.since, {code for codes in phase.causes.values() for code in codes}) for phase in incident.phases]


def test_backlog_is_right_only_while_no_fault_is_active() -> None:
    assert _list_phases(_SWEEP, _DEAD_WEBHOOK, _OPERATOR_DOWN) == [
        (1000, {"workers-saturated"}),
        (1200, {"error-retries"}),
        (1450, {"error-retries", "operator-fails"}),
        (1500, {"operator-fails"}),
        (1800, {"workers-saturated", "resync-load"}),
    ]


@pytest.mark.parametrize(("name", "more"), [(WAKE, set()), (ROLLOUT, {"resync-load"}), (RESTART, {"resync-load"})])
def test_retries_stay_right_until_something_ends_the_back_offs(name: str, more: set[str]) -> None:
    assert _list_phases(_DEAD_WEBHOOK, Happening(name, 1700, 1700))[-2:] == [
        (1500, {"workers-saturated", "error-retries"}),
        (1700, {"workers-saturated", *more}),
    ]


@pytest.mark.parametrize(("name", "begins"), [(ROLLOUT, [1000, 1300]), (WAKE, [1000])])
def test_rollout_begins_a_phase_although_the_fault_stays(name: str, begins: list[float]) -> None:
    fault = Happening("dead-webhook", 900, 2100, ("error-retries",))
    assert [since for since, _ in _list_phases(fault, Happening(name, 1300, 1300))] == begins


def test_backlog_behind_writes_that_the_host_made_slow_may_blame_the_api_server() -> None:
    requests = _make_requests(*[(1000, 1000)] * 20)
    (incident,) = find_incidents(requests, [_OPERATOR_DOWN], lambda since, _until: 0.3 if since > 1000 else 0.05)
    is_right = [phase.find_fault("api-server-slow", "") is not None for phase in incident.phases]
    assert is_right == [False, False, True]


def test_incident_with_several_faults_has_the_cause_with_the_most_waiting() -> None:
    requests = _make_requests(*[(1190, 620)] * 5, *[(1520, 290)] * 20)
    (incident,) = find_incidents(requests, [_DEAD_WEBHOOK, _OPERATOR_DOWN])
    assert incident.causes == ["operator-fails"]


def test_stated_phases_are_judged_by_their_headline(tmp_path: Path) -> None:
    (tmp_path / "phases.json").write_text('[[1, 7, "lease|leader"], [7, 9.5, "busy|backlog"]]')
    first, second = read_stated_phases(tmp_path, 1000.0)
    assert (first.since, first.until, second.until) == (1060, 1420, 1570)
    assert first.find_fault("not-leader", "all workers are busy") is None
    assert second.find_fault("not-leader", "all workers are busy") == BACKLOG
