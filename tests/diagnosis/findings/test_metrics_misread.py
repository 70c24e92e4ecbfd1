import pytest

from advisor.model.finding import Confidence, FindingCode, Severity
from tests.diagnosis.builders import (
    Value,
    adjusted,
    case,
    client,
    codes,
    controller,
    diagnosed,
    examine,
    loaded_client,
    must_find,
    saturated,
    unknown_controller,
)
from tests.messages import Mentions

CODE = FindingCode.METRICS_MISREAD


def test_quantile_inflated_by_wide_bucket_is_info() -> None:
    diagnosis = diagnosed(controller(queue_wait_seconds_mean=0.05, queue_wait_seconds_p99=7.0))
    assert codes(diagnosis) == ["healthy", "metrics-misread"]
    finding = must_find(CODE, diagnosis.case)
    assert (finding.severity, finding.confidence) == (Severity.INFO, Confidence.HIGH)
    assert finding.summary == Mentions("bucket ... 10 s ... mean")
    assert [evidence.value for evidence in finding.evidence] == [7.0]


@pytest.mark.parametrize(
    ("quantile", "mean", "holds"),
    [
        (1.5, 0.5, True),
        (1.4, 0.5, False),
        (0.99, 0.01, False),
        (1.0, 0.01, True),
        (999.0, 1.0, True),
        (1001.0, 1.0, False),
        (7.0, None, False),
        (7.0, 0.0, False),
        (None, 0.01, False),
    ],
)
def test_quantile_must_be_long_and_far_above_the_mean(quantile: Value, mean: Value, holds: bool) -> None:
    episode = case(controller(queue_wait_seconds_mean=mean, queue_wait_seconds_p99=quantile))
    assert (examine(CODE, episode) is not None) == holds


def test_limiter_waits_with_idle_workers_are_info() -> None:
    """Events and lease renewals wait there too."""
    finding = must_find(CODE, case(controller(), client(limited_share=0.37, limiter_wait_seconds_mean=0.28)))
    assert finding.severity is Severity.INFO
    assert finding.evidence[0].value == 0.37
    assert "other callers sent them" in finding.summary


@pytest.mark.parametrize(
    ("share", "busy", "holds"), [(0.25, 0.49, True), (0.249, 0.1, False), (0.9, 0.5, False), (None, 0.1, False)]
)
def test_limiter_waits_need_share_and_idle_workers(share: Value, busy: float, holds: bool) -> None:
    assert (examine(CODE, case(controller(busy_workers_mean=busy), client(limited_share=share))) is not None) == holds


def test_busy_workers_rule_out_metrics_misread() -> None:
    assert examine(CODE, case(saturated(), loaded_client(limited_share=0.9))) is None
    brief = controller(busy_workers_mean=0.1, backlog_peak=3.0)
    assert examine(CODE, case(brief, client(limited_share=0.9))) is None


def test_both_misreadings_share_one_finding() -> None:
    episode = case(controller(queue_wait_seconds_p99=7.0), client(limited_share=0.37))
    assert len(must_find(CODE, episode).evidence) == 2


def test_thresholds_are_configurable() -> None:
    wait = controller(queue_wait_seconds_mean=1.0, queue_wait_seconds_p99=2.0, busy_workers_mean=0.6)
    assert examine(CODE, case(wait, thresholds=adjusted(misread_quantile_factor=2.0))) is not None
    limited = client(limited_share=0.1)
    assert examine(CODE, case(wait, limited, thresholds=adjusted(limited_requests_share=0.1))) is None
    moved = adjusted(limited_requests_share=0.1, idle_workers=1.0)
    assert examine(CODE, case(wait, limited, thresholds=moved)) is not None


def test_unknown_figures_give_no_finding() -> None:
    assert examine(CODE, case(unknown_controller(), client(limited_share=None))) is None


def test_limiter_waits_are_not_called_harmless_if_busy_workers_are_unknown() -> None:
    limited = client(limited_share=0.9)
    assert examine(CODE, case(unknown_controller(), limited)) is None
    unmeasured = unknown_controller("rayjob", reconciles_per_second=5.0)
    assert examine(CODE, case(controller(), unmeasured, limited)) is None
