import pytest

from advisor.diagnosis.engine import rule_for
from advisor.model.finding import Confidence, FindingCode, Severity
from tests.diagnosis.builders import (
    NO_CONTROLLERS,
    Value,
    adjusted,
    case,
    codes,
    controller,
    diagnosed,
    examine,
    get_check_results,
    loaded_client,
    must_find,
    process,
    saturated,
    signals,
)
from tests.messages import Mentions

CODE = FindingCode.MEMORY_LIMITED
LIMIT = 512.0 * 1024 * 1024


def memory(used: Value, limit: Value = LIMIT, **given: Value) -> object:
    return process(memory_bytes=used, memory_limit_bytes=limit, **given)


def test_oom_kills_are_critical() -> None:
    finding = must_find(CODE, case(saturated(), loaded_client(), memory(0.2 * LIMIT, oom_kills=3.0)))
    assert (finding.severity, finding.confidence) == (Severity.CRITICAL, Confidence.HIGH)
    assert [evidence.value for evidence in finding.evidence] == [0.2 * LIMIT, LIMIT, 3.0, 0.0]
    assert finding.lost_ratio == 1.0
    assert list(get_check_results(finding).items()) == [(Mentions("restarts"), None)]  # lease errors are not known


@pytest.mark.parametrize(
    ("used", "limit", "kills", "severity"),
    [
        (0.9 * LIMIT, LIMIT, 0.0, Severity.WARNING),
        (0.899 * LIMIT, LIMIT, 0.0, None),
        (0.1 * LIMIT, LIMIT, 1.0, Severity.CRITICAL),
        (None, None, 1.0, Severity.CRITICAL),
        (LIMIT, None, None, None),
        (LIMIT, 0.0, None, None),
        (None, LIMIT, 0.0, None),
    ],
)
def test_severity_follows_kills_and_memory_use(
    used: Value, limit: Value, kills: Value, severity: Severity | None
) -> None:
    finding = examine(CODE, case(controller(), memory(used, limit, oom_kills=kills)))
    assert (finding.severity if finding else None) == severity


def test_threshold_is_configurable() -> None:
    assert examine(CODE, case(memory(0.95 * LIMIT), thresholds=adjusted(memory_used_ratio=0.97))) is None


def test_high_memory_use_explains_no_lost_time() -> None:
    diagnosis = diagnosed(saturated(queue_wait_seconds_mean=2.0), loaded_client(), memory(0.95 * LIMIT))
    assert codes(diagnosis) == ["workers-saturated", "memory-limited"]
    assert must_find(CODE, diagnosis.case).lost_seconds == 0.0


def test_kill_outside_the_episode_counts() -> None:
    whole = signals(controller(), memory(0.1 * LIMIT, oom_kills=1.0))
    assert must_find(CODE, case(controller(), whole=whole)).severity is Severity.CRITICAL


def test_an_operator_that_dies_before_it_works_is_diagnosed() -> None:
    assert codes(diagnosed(NO_CONTROLLERS, memory(0.99 * LIMIT, oom_kills=4.0))) == ["memory-limited"]


def test_unknown_figures_give_no_finding() -> None:
    assert examine(CODE, case(controller(), process())) is None


@pytest.mark.parametrize(("limit", "is_suspected"), [(LIMIT, True), (0.0, False)])
def test_unknown_use_makes_memory_a_possible_cause_only_with_a_limit(limit: float, is_suspected: bool) -> None:
    candidate = rule_for(CODE.value).suspect(case(saturated(), memory(used=None, limit=limit)))
    assert (candidate is not None) == is_suspected
