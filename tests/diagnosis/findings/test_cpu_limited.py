import pytest

from advisor.diagnosis import causes
from advisor.model.finding import Confidence, FindingCode, Severity
from tests.diagnosis.builders import (
    NO_CONTROLLERS,
    adjusted,
    case,
    controller,
    examine,
    get_check_results,
    loaded_client,
    must_find,
    process,
    saturated,
)
from tests.messages import Mentions

CODE = FindingCode.CPU_LIMITED


def quota(used: float | None = 0.095, limit: float | None = 0.1, throttled: float | None = 0.6) -> object:
    return process(cpu_cores=used, cpu_limit_cores=limit, cpu_throttled_ratio=throttled, cpu_throttled_seconds=50.0)


def test_process_at_its_quota_is_critical() -> None:
    finding = must_find(CODE, case(saturated(), loaded_client(), quota()))
    assert (finding.severity, finding.confidence) == (Severity.CRITICAL, Confidence.HIGH)
    assert [evidence.value for evidence in finding.evidence[:3]] == [0.095, 0.1, 0.6]
    assert list(get_check_results(finding).items()) == [(Mentions("seldom stopped"), False)]


@pytest.mark.parametrize(
    ("used", "limit", "throttled", "holds"),
    [
        (0.4, 0.5, 0.25, True),
        (0.39, 0.5, 0.9, False),
        (0.1, 0.1, 0.24, False),
        (0.1, 0.1, None, True),
        (None, 0.1, 0.9, True),
        (0.1, None, 0.9, True),
        (0.1, 0.0, 0.9, False),
    ],
)
def test_cpu_limited_needs_cpu_use_or_throttling_at_threshold(
    used: float | None, limit: float | None, throttled: float | None, holds: bool
) -> None:
    assert (examine(CODE, case(saturated(), quota(used, limit, throttled))) is not None) == holds


def test_thresholds_are_configurable() -> None:
    assert examine(CODE, case(saturated(), quota(0.06), thresholds=adjusted(cpu_used_ratio=0.5))) is not None
    assert examine(CODE, case(saturated(), quota(0.1, 0.1, 0.1), thresholds=adjusted(cpu_throttled_ratio=0.1)))
    assert examine(CODE, case(saturated(), quota(), thresholds=adjusted(cpu_used_ratio=0.99))) is None
    idle = case(controller(busy_workers_mean=0.2), quota(), thresholds=adjusted(idle_workers=0.1))
    assert must_find(CODE, idle).severity is Severity.WARNING


@pytest.mark.parametrize(("busy", "severity"), [(0.5, Severity.WARNING), (0.4, Severity.INFO)])
def test_idle_operator_at_quota_is_info(busy: float, severity: Severity) -> None:
    assert must_find(CODE, case(controller(busy_workers_mean=busy), quota())).severity is severity


def test_unknown_throttling_gives_medium_confidence() -> None:
    finding = must_find(CODE, case(saturated(), quota(0.1, 0.1, None)))
    assert finding.confidence is Confidence.MEDIUM
    assert list(get_check_results(finding).items()) == [(Mentions("seldom stopped"), None)]


def test_cpu_limited_is_found_without_a_controller() -> None:
    finding = must_find(CODE, case(NO_CONTROLLERS, quota()))
    assert len(finding.evidence) == 2


def test_unknown_cpu_limit_gives_no_finding() -> None:
    episode = case(saturated(), process(cpu_cores=3.0))
    assert not causes.is_cpu_bound(episode)
    assert examine(CODE, episode) is None
