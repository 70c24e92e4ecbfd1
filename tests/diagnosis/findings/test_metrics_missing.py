import pytest

from advisor.model.finding import Confidence, FindingCode, Severity
from tests.diagnosis.builders import (
    NO_CONTROLLERS,
    Given,
    case,
    classic_client,
    controller,
    examine,
    must_find,
    process,
    saturated,
    settings,
    unknown_controller,
)

CODE = FindingCode.METRICS_MISSING


def test_absent_core_series_are_named() -> None:
    absent = ("workqueue_depth", "workqueue_adds_total")
    assert must_find(CODE, case(absent=absent)).severity is Severity.INFO
    finding = must_find(CODE, case(saturated(), absent=absent))
    assert (finding.severity, finding.confidence) == (Severity.WARNING, Confidence.HIGH)
    assert [evidence.text for evidence in finding.evidence] == [
        "absent: workqueue_depth",
        "absent: workqueue_adds_total",
    ]
    assert finding.next_steps


def test_release_without_durations_is_info() -> None:
    finding = must_find(CODE, case(classic_client()))
    assert finding.severity is Severity.INFO
    assert [evidence.text for evidence in finding.evidence] == [
        "API request duration: unknown",
        "limiter wait: unknown",
    ]
    assert "is not known here" in finding.evidence[0].origin
    assert not finding.next_steps


def test_disabled_limiter_is_not_reported_missing() -> None:
    finding = must_find(CODE, case(classic_client(), settings(qps=-1.0, burst=0.0)))
    assert [evidence.text for evidence in finding.evidence] == ["API request duration: unknown"]


def test_missing_series_and_durations_share_one_finding() -> None:
    finding = must_find(CODE, case(saturated(), classic_client(), absent=("workqueue_depth",)))
    assert finding.severity is Severity.WARNING
    assert len(finding.evidence) == 3


@pytest.mark.parametrize("requests", [0.0, None])
def test_no_requests_need_no_durations(requests: float | None) -> None:
    assert examine(CODE, case(classic_client(requests_per_second=requests))) is None


def test_complete_metrics_rule_out_metrics_missing() -> None:
    assert examine(CODE, case()) is None


def test_standby_rules_out_metrics_missing() -> None:
    """A standby has no controller series by design."""
    assert examine(CODE, case(NO_CONTROLLERS, process(leader=0.0), absent=("workqueue_depth",))) is None
    assert examine(CODE, case(NO_CONTROLLERS, process(leader=1.0), absent=("workqueue_depth",))) is not None
    assert examine(CODE, case(controller(), process(leader=0.0), absent=("workqueue_depth",))) is not None


@pytest.mark.parametrize(
    ("given", "absent", "refuses"),
    [
        ({"reconciles": 50.0}, ("workqueue_depth",), True),
        ({"reconciles": 0.0}, ("workqueue_depth",), False),
        ({"reconciles": 50.0, "queue_wait_seconds_mean": 0.1}, ("workqueue_depth",), False),
        ({"reconciles": 50.0, "waiting_key_seconds": 3.0}, ("workqueue_depth",), False),
        ({"reconciles": 50.0}, ("rest_client_requests_total",), False),
    ],
)
def test_working_controller_without_wait_figures_refuses_advice(
    given: Given, absent: tuple[str, ...], refuses: bool
) -> None:
    assert must_find(CODE, case(unknown_controller(**given), absent=absent)).refuses == refuses
