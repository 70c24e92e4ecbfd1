import pytest

from advisor.diagnosis import causes
from advisor.diagnosis.engine import diagnose, rule_for
from advisor.model.finding import Confidence, FindingCode, Severity
from advisor.model.signal import Window
from tests.diagnosis.builders import (
    WINDOW,
    Given,
    adjusted,
    case,
    client,
    controller,
    examine,
    get_check_results,
    key,
    log,
    must_find,
    saturated,
    signals,
    unknown_controller,
)
from tests.messages import Mentions

CODE = FindingCode.WRITE_CONFLICTS


def conflicting(ratio: float | None = 0.4, per_second: float | None = 0.2, *, writes: float | None = 0.5) -> object:
    """A client with write conflicts; the default controller reconciles twice a second."""
    return client(conflict_ratio=ratio, conflicts_per_second=per_second, write_requests_per_second=writes)


def test_conflicts_with_another_writer_are_a_warning() -> None:
    parts: Given = (conflicting(), log(conflicts=20.0), key("busy", conflicts=15), key("calm", conflicts=0))
    finding = must_find(CODE, case(controller(), *parts))
    assert (finding.severity, finding.confidence) == (Severity.WARNING, Confidence.HIGH)
    assert "another client" in finding.summary
    assert finding.evidence[0].value == 0.4
    assert finding.evidence[-1].text == "most conflicts: team/busy (15)"
    assert finding.lost_seconds == pytest.approx(20.0 * 4.0 / 200.0)
    assert set(get_check_results(finding).values()) == {False}


@pytest.mark.parametrize(
    ("ratio", "per_second", "holds"),
    [(0.1, 0.05, True), (0.099, 0.5, False), (0.5, 0.049, False), (None, 0.5, False), (0.5, None, True)],
)
def test_write_conflicts_need_both_ratio_and_count(ratio: float | None, per_second: float | None, holds: bool) -> None:
    assert (examine(CODE, case(controller(), conflicting(ratio, per_second))) is not None) == holds


def test_thresholds_are_configurable() -> None:
    assert examine(CODE, case(controller(), conflicting(0.06), thresholds=adjusted(conflict_ratio=0.05))) is not None
    assert examine(CODE, case(controller(), conflicting(0.5, 0.03), thresholds=adjusted(fewest_errors=3))) is not None
    stricter = case(controller(), conflicting(), thresholds=adjusted(passive_reconciles_per_write=10.0))
    assert must_find(CODE, stricter).confidence is Confidence.MEDIUM


@pytest.mark.parametrize(("writes", "foreign"), [(1.0, True), (1.01, False), (None, False)])
def test_many_reconciles_per_write_indicate_another_writer(writes: float | None, foreign: bool) -> None:
    episode = case(controller(), conflicting(writes=writes))
    assert causes.has_foreign_writer(episode) == foreign
    finding = must_find(CODE, episode)
    assert finding.confidence is (Confidence.HIGH if foreign else Confidence.MEDIUM)
    assert next((answer for question, answer in get_check_results(finding).items() if "itself" in question), None) is (
        False if foreign else None
    )


def test_conflicts_under_load_are_info() -> None:
    finding = must_find(CODE, case(saturated(), conflicting(writes=30.0)))
    assert finding.severity is Severity.INFO
    assert "under load" in finding.summary


@pytest.mark.parametrize(("per_second", "severity"), [(0.2, Severity.WARNING), (0.19, Severity.INFO)])
def test_own_conflicts_without_load_are_a_warning_unless_rare(per_second: float, severity: Severity) -> None:
    assert must_find(CODE, case(controller(), conflicting(0.4, per_second, writes=30.0))).severity is severity


@pytest.mark.parametrize(("per_second", "leading"), [(0.2, FindingCode.HEALTHY), (0.6, CODE)])
def test_own_conflicts_of_a_burst_lead_only_if_they_cost_time(per_second: float, leading: FindingCode) -> None:
    whole = signals(controller(), window=Window(WINDOW.start - 600.0, WINDOW.end))
    burst = case(controller(), conflicting(0.4, per_second, writes=30.0), whole=whole)
    assert diagnose(burst).primary.code is leading


def test_unknown_conflicts_give_no_finding() -> None:
    assert examine(CODE, case(unknown_controller(), conflicting(None, None))) is None
    finding = must_find(CODE, case(unknown_controller(), conflicting()))
    assert finding.lost_seconds == 0.0


def test_second_operator_is_suggested_as_the_other_writer() -> None:
    finding = must_find(CODE, case(controller(), conflicting()))
    assert finding.next_steps[1] == Mentions("two operators")
    page = rule_for(CODE.value).page
    assert "second operator" in page.meaning
    assert "watchNamespace" in page.what_to_do
    alone = must_find(CODE, case(controller(), conflicting(writes=30.0)))
    assert len(alone.next_steps) == 1


def test_polls_of_running_jobs_are_no_other_writer() -> None:
    conflicts = client(conflict_ratio=0.15, conflicts_per_second=0.15, write_requests_per_second=1.0)
    polls = controller("rayjob", reconciles_per_second=20.0, requeue_after_ratio=0.98)
    assert must_find(CODE, case(polls, conflicts)).severity is Severity.INFO
    events = controller("raycluster", reconciles_per_second=20.0, requeue_after_ratio=0.98)
    assert must_find(CODE, case(events, conflicts)).severity is Severity.WARNING
