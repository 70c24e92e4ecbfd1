import pytest

from advisor.model.finding import Confidence, FindingCode, Severity
from tests.diagnosis.builders import (
    NO_CONTROLLERS,
    Given,
    adjusted,
    case,
    controller,
    demand,
    examine,
    get_check_results,
    must_find,
    unknown_controller,
)

CODE = FindingCode.BOTTLENECK_ELSEWHERE
IDLE = controller(busy_workers_mean=0.0)


def unready_demand(seconds: float | None, lacking: float | None = 0.0, **given: Given) -> object:
    """Demand with unready clusters; ``lacking`` is the time without a pending Pod."""
    return demand(unready_cluster_seconds=seconds, missing_pod_cluster_seconds=lacking, **given)


def test_pending_pods_with_idle_operator_are_a_warning() -> None:
    finding = must_find(CODE, case(IDLE, unready_demand(3000.0, 20.0, clusters_created=40.0)))
    assert (finding.severity, finding.confidence) == (Severity.WARNING, Confidence.HIGH)
    assert finding.lost_seconds == pytest.approx(2980.0)
    assert finding.evidence[0].value == 3000.0
    assert set(get_check_results(finding).values()) == {False}


@pytest.mark.parametrize(("seconds", "holds"), [(60.0, True), (59.9, False), (None, False)])
def test_unready_time_threshold_is_configurable(seconds: float | None, holds: bool) -> None:
    assert (examine(CODE, case(IDLE, unready_demand(seconds))) is not None) == holds
    assert examine(CODE, case(IDLE, unready_demand(35.0), thresholds=adjusted(elsewhere_seconds=30.0))) is not None


def test_many_ordinary_starts_do_not_add_up() -> None:
    assert examine(CODE, case(IDLE, unready_demand(4000.0, clusters_created=100.0))) is None


@pytest.mark.parametrize(("lacking", "holds"), [(500.0, True), (501.0, False)])
def test_share_of_time_with_pods_is_configurable(lacking: float, holds: bool) -> None:
    assert (examine(CODE, case(IDLE, unready_demand(1000.0, lacking))) is not None) == holds
    assert (
        examine(CODE, case(IDLE, unready_demand(1000.0, 700.0), thresholds=adjusted(elsewhere_share=0.3))) is not None
    )


@pytest.mark.parametrize(("busy", "holds"), [(0.49, True), (0.5, False)])
def test_busy_workers_rule_out_bottleneck_elsewhere(busy: float, holds: bool) -> None:
    controller_signals = controller(busy_workers_mean=busy)
    assert (examine(CODE, case(controller_signals, unready_demand(1000.0))) is not None) == holds
    assert (
        examine(CODE, case(controller_signals, unready_demand(1000.0), thresholds=adjusted(idle_workers=0.1))) is None
    )


def test_waiting_keys_rule_out_bottleneck_elsewhere() -> None:
    waited = controller(busy_workers_mean=0.0, depth_mean=8.0, backlog_mean=4.0)
    assert examine(CODE, case(waited, unready_demand(1000.0))) is None


def test_failures_rule_out_bottleneck_elsewhere() -> None:
    fails = controller(busy_workers_mean=0.0, errors_per_second=0.5)
    assert examine(CODE, case(fails, unready_demand(1000.0))) is None
    assert examine(CODE, case(fails, unready_demand(1000.0), thresholds=adjusted(error_ratio=0.5))) is not None
    few = controller(busy_workers_mean=0.0, reconciles_per_second=0.04, errors_per_second=0.04)
    assert examine(CODE, case(few, unready_demand(1000.0))) is not None
    assert examine(CODE, case(few, unready_demand(1000.0), thresholds=adjusted(fewest_errors=3))) is None


def test_cluster_conditions_alone_give_medium_confidence() -> None:
    finding = must_find(CODE, case(IDLE, unready_demand(600.0, None)))
    assert finding.confidence is Confidence.MEDIUM


def test_unknown_figures_give_no_finding() -> None:
    assert examine(CODE, case(unknown_controller())) is None
    assert examine(CODE, case(NO_CONTROLLERS, unready_demand(1000.0))) is None
