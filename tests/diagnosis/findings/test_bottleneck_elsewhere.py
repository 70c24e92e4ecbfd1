import pytest

from advisor.model.finding import Confidence, FindingCode, Severity
from advisor.model.start import ClusterStart, StartPhase
from tests.diagnosis.builders import (
    NO_CONTROLLERS,
    adjusted,
    case,
    controller,
    demand,
    examine,
    get_check_results,
    must_find,
    unknown_controller,
    unready_demand,
)

CODE = FindingCode.BOTTLENECK_ELSEWHERE
IDLE = controller(busy_workers_mean=0.0)


@pytest.mark.parametrize(("count", "severity"), [(1, Severity.WARNING), (5, Severity.CRITICAL)])
def test_stuck_clusters_with_idle_operator_are_a_finding(count: int, severity: Severity) -> None:
    finding = must_find(CODE, case(IDLE, unready_demand(count=count)))
    assert (finding.severity, finding.confidence, finding.subject) == (severity, Confidence.HIGH, "team/a")
    assert set(get_check_results(finding).values()) == {False}


def test_shortest_reported_wait_is_configurable() -> None:
    assert examine(CODE, case(IDLE, unready_demand(), thresholds=adjusted(elsewhere_seconds=900.0))) is None


def test_many_ordinary_starts_do_not_add_up() -> None:
    assert examine(CODE, case(IDLE, unready_demand(count=500, is_stuck=False))) is None


def test_sum_of_unready_clusters_from_metrics_is_no_evidence() -> None:
    assert examine(CODE, case(IDLE, demand(unready_cluster_seconds=90_000.0, unready_clusters_peak=50.0))) is None


@pytest.mark.parametrize(("share", "holds"), [(0.5, False), (0.3, True)])
def test_slow_phase_must_be_a_large_share_of_a_finished_start(share: float, holds: bool) -> None:
    phases = {StartPhase.IMAGE_PULL: 700.0, StartPhase.SCHEDULING: 1300.0}
    starts = demand(
        slow_starts=(ClusterStart(namespace="team", name="a", seconds=2000.0, is_ready=True, phases=phases),)
    )
    assert (examine(CODE, case(IDLE, starts, thresholds=adjusted(elsewhere_share=share))) is not None) == holds


@pytest.mark.parametrize(("busy", "holds"), [(0.49, True), (0.5, False)])
def test_busy_workers_rule_out_bottleneck_elsewhere(busy: float, holds: bool) -> None:
    controller_signals = controller(busy_workers_mean=busy)
    assert (examine(CODE, case(controller_signals, unready_demand())) is not None) == holds
    assert examine(CODE, case(controller_signals, unready_demand(), thresholds=adjusted(idle_workers=0.1))) is None


def test_failures_rule_out_bottleneck_elsewhere() -> None:
    fails = controller(busy_workers_mean=0.0, errors_per_second=0.5)
    assert examine(CODE, case(fails, unready_demand())) is None
    assert examine(CODE, case(fails, unready_demand(), thresholds=adjusted(error_ratio=0.5))) is not None
    few = controller(busy_workers_mean=0.0, reconciles_per_second=0.04, errors_per_second=0.04)
    assert examine(CODE, case(few, unready_demand())) is not None
    assert examine(CODE, case(few, unready_demand(), thresholds=adjusted(fewest_errors=3))) is None


def test_unknown_figures_give_no_finding() -> None:
    assert examine(CODE, case(unknown_controller())) is None
    assert examine(CODE, case(NO_CONTROLLERS, unready_demand())) is None
