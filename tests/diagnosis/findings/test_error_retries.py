import pytest

from advisor.model.finding import Confidence, FindingCode, Severity
from tests.diagnosis.builders import (
    Given,
    adjusted,
    case,
    client,
    controller,
    demand,
    examine,
    get_check_results,
    loaded_client,
    log,
    must_find,
    saturated,
    unknown_controller,
)
from tests.messages import Mentions

CODE = FindingCode.ERROR_RETRIES


def failing(per_second: float | None, **given: Given) -> object:
    """A controller with 200 reconciles in the window and this error rate."""
    return controller(errors_per_second=per_second, **given)


LOG = log(control_flow_errors=0.0, conflicts=0.0, commonest_error="exceeded quota")


def test_half_of_reconciles_failing_is_critical() -> None:
    finding = must_find(CODE, case(failing(1.0), LOG))
    assert (finding.severity, finding.confidence) == (Severity.CRITICAL, Confidence.HIGH)
    assert finding.evidence[0].value == 0.5
    assert "operator log" in finding.evidence[0].origin
    assert finding.evidence[-1].text == Mentions("exceeded quota")
    assert finding.subject == "raycluster"
    assert list(get_check_results(finding).items()) == [(Mentions("requeues"), False)]


@pytest.mark.parametrize(
    ("rate", "severity"), [(0.4, Severity.WARNING), (0.39, None), (0.98, Severity.WARNING), (1.0, Severity.CRITICAL)]
)
def test_severity_follows_the_error_ratio(rate: float, severity: Severity | None) -> None:
    finding = examine(CODE, case(failing(rate), LOG))
    assert (finding.severity if finding else None) == severity


def test_thresholds_are_configurable() -> None:
    assert examine(CODE, case(failing(0.3), LOG, thresholds=adjusted(error_ratio=0.15))) is not None
    assert examine(CODE, case(failing(0.5), LOG, thresholds=adjusted(error_ratio=0.3))) is None
    few = failing(0.04, reconciles_per_second=0.05)
    assert examine(CODE, case(few, LOG)) is None
    assert examine(CODE, case(few, LOG, thresholds=adjusted(fewest_errors=4))) is not None


def test_conflicts_and_control_flow_are_left_out() -> None:
    assert examine(CODE, case(failing(0.5), log(conflicts=40.0, control_flow_errors=0.0))) is None
    assert examine(CODE, case(failing(0.5), log(conflicts=0.0, control_flow_errors=40.0))) is None


def test_without_a_log_conflicts_come_from_the_client() -> None:
    assert examine(CODE, case(failing(0.5), client(conflicts_per_second=0.3))) is None


def test_missing_log_lowers_confidence() -> None:
    finding = must_find(CODE, case(failing(0.5)))
    assert finding.confidence is Confidence.MEDIUM
    assert list(get_check_results(finding).items()) == [(Mentions("requeues"), None)]
    assert finding.checks[0].answer == Mentions("requeues ... not known")
    assert must_find(CODE, case(failing(1.2))).confidence is Confidence.HIGH
    assert not [evidence for evidence in finding.evidence if evidence.text.startswith("most frequent error")]


def test_fifteen_per_cent_without_a_log_is_not_a_finding() -> None:
    """Some failures may be KubeRay's control flow."""
    assert examine(CODE, case(failing(0.3))) is None


def test_a_ratio_stands_in_for_an_unknown_rate() -> None:
    assert examine(CODE, case(failing(None, error_ratio=0.6))) is not None
    assert examine(CODE, case(failing(None, error_ratio=0.1))) is None
    assert examine(CODE, case(failing(None, error_ratio=None))) is None


def test_lost_time_comes_from_unready_clusters() -> None:
    """Keys in backoff appear in no gauge."""
    finding = must_find(CODE, case(failing(1.0), LOG, demand(unready_cluster_seconds=1000.0)))
    assert finding.lost_seconds == pytest.approx(500.0)


def test_unknown_figures_give_no_finding() -> None:
    assert examine(CODE, case(unknown_controller())) is None
    assert examine(CODE, case(unknown_controller(errors_per_second=2.0))) is None


@pytest.mark.parametrize(("refused_ratio", "is_saturated"), [(0.0, True), (0.3, False)])
def test_failures_of_another_controller_explain_no_backlog_unless_writes_fail(refused_ratio, is_saturated) -> None:
    starting = controller("rayservice", reconciles_per_second=20.0, errors_per_second=12.0, error_ratio=0.6)
    found = examine(
        FindingCode.WORKERS_SATURATED, case(saturated(), starting, loaded_client(refused_ratio=refused_ratio))
    )
    assert (found is not None) == is_saturated
