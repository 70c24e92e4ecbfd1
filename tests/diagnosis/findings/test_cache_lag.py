import pytest

from advisor.model.finding import Confidence, FindingCode, Severity
from tests.diagnosis.builders import (
    NO_CONTROLLERS,
    Given,
    adjusted,
    case,
    client,
    controller,
    demand,
    examine,
    get_check_results,
    log,
    must_find,
    saturated,
    signal,
    unknown_controller,
)
from tests.messages import Mentions

CODE = FindingCode.CACHE_LAG


def missing_pods(seconds: float | None, **given: Given) -> object:
    """Demand with clusters that miss Pods while none is pending."""
    return demand(missing_pod_cluster_seconds=seconds, **given)


IDLE = controller(busy_workers_mean=0.01)


def test_missing_pods_and_skipped_group_give_high_confidence() -> None:
    finding = must_find(CODE, case(IDLE, missing_pods(300.0), log(blocked_groups=1.0, blocked_seconds_peak=250.0)))
    assert (finding.severity, finding.confidence) == (Severity.WARNING, Confidence.HIGH)
    assert [evidence.value for evidence in finding.evidence[:3]] == [1.0, 250.0, 300.0]
    assert finding.lost_seconds == pytest.approx(299.0)
    assert True not in get_check_results(finding).values()


@pytest.mark.parametrize(("seconds", "is_named"), [(250.0, True), (1.0, False)])
def test_group_is_named_only_if_it_was_skipped_for_long(seconds: float, is_named: bool) -> None:
    group = "gpu of RayCluster team-a/big"
    skipped = log(blocked_seconds_peak=seconds, longest_blocked_group=group)
    finding = must_find(CODE, case(IDLE, missing_pods(300.0), skipped))
    assert any(group in evidence.text for evidence in finding.evidence) == is_named


@pytest.mark.parametrize(("seconds", "holds"), [(61.0, True), (60.9, False), (None, False)])
def test_missing_pod_time_threshold_is_configurable(seconds: float | None, holds: bool) -> None:
    finding = examine(CODE, case(IDLE, missing_pods(seconds)))
    assert (finding is not None) == holds
    if finding is not None:
        assert finding.confidence is Confidence.MEDIUM
    assert examine(CODE, case(IDLE, missing_pods(31.0), thresholds=adjusted(elsewhere_seconds=30.0))) is not None


@pytest.mark.parametrize(("seconds", "holds"), [(30.0, True), (29.9, False)])
def test_without_objects_the_log_decides(seconds: float, holds: bool) -> None:
    assert (examine(CODE, case(IDLE, log(blocked_seconds_peak=seconds))) is not None) == holds
    moved = adjusted(blocked_group_seconds=20.0)
    assert examine(CODE, case(IDLE, log(blocked_seconds_peak=seconds), thresholds=moved)) is not None


def test_complete_clusters_refute_the_log() -> None:
    assert examine(CODE, case(IDLE, missing_pods(0.0), log(blocked_seconds_peak=90.0))) is None


def test_many_ordinary_starts_do_not_add_up() -> None:
    assert examine(CODE, case(IDLE, missing_pods(200.0, clusters_created=100.0))) is None
    assert examine(CODE, case(IDLE, missing_pods(300.0, clusters_created=100.0))) is not None


@pytest.mark.parametrize(("busy", "holds"), [(0.49, True), (0.5, False)])
def test_busy_workers_rule_out_cache_lag(busy: float, holds: bool) -> None:
    """A busy operator may not have reached the cluster yet."""
    controller_signals = controller(busy_workers_mean=busy)
    assert (examine(CODE, case(controller_signals, missing_pods(500.0))) is not None) == holds
    assert examine(CODE, case(controller_signals, missing_pods(500.0), thresholds=adjusted(idle_workers=0.1))) is None


def test_queue_wait_rules_out_cache_lag() -> None:
    waited = controller(busy_workers_mean=0.01, depth_mean=5.0, backlog_mean=2.0)
    assert examine(CODE, case(waited, missing_pods(500.0))) is None


def test_failures_rule_out_cache_lag() -> None:
    fails = controller(busy_workers_mean=0.01, errors_per_second=0.5)
    assert examine(CODE, case(fails, missing_pods(500.0))) is None
    assert examine(CODE, case(fails, missing_pods(500.0), thresholds=adjusted(error_ratio=0.5))) is not None
    assert examine(CODE, case(fails, missing_pods(500.0), thresholds=adjusted(fewest_errors=100))) is not None


def test_unknown_figures_give_no_finding() -> None:
    assert examine(CODE, case(unknown_controller())) is None
    assert examine(CODE, case(NO_CONTROLLERS, missing_pods(500.0))) is None


def creation_batch(rate: float | None = 10.0, **given: Given) -> tuple[object, object]:
    """A batch of 100 creations in 20 s, with 201 responses at ``rate``."""
    codes: Given = {} if rate is None else {"201": signal("requests_per_second", rate)}
    batch: Given = {"items_in_burst": 100.0, "drain_seconds": 20.0, "api_calls_per_item": 1.0}
    return client(requests_per_second_by_code=codes), demand(**(batch | given))


def test_more_creations_than_requested_are_a_warning() -> None:
    finding = must_find(CODE, case(IDLE, *creation_batch()))
    assert (finding.severity, finding.confidence) == (Severity.WARNING, Confidence.MEDIUM)
    assert finding.summary == Mentions("200 ... created ... 100 ... requested")
    assert [evidence.value for evidence in finding.evidence] == [10.0, 100.0, 20.0]


@pytest.mark.parametrize(
    ("rate", "given", "holds"),
    [
        (5.26, {}, True),
        (5.25, {}, False),
        (None, {}, False),
        (10.0, {"items_in_burst": None}, False),
        (10.0, {"drain_seconds": None}, False),
        (10.0, {"api_calls_per_item": None}, False),
        (10.0, {"api_calls_per_item": 2.0}, False),
    ],
)
def test_creation_surplus_needs_its_threshold(rate: float | None, given: Given, holds: bool) -> None:
    assert (examine(CODE, case(IDLE, *creation_batch(rate, **given))) is not None) == holds


def test_looser_surplus_setting_or_backlog_rules_out_cache_lag() -> None:
    assert examine(CODE, case(IDLE, *creation_batch(), thresholds=adjusted(surplus_ratio=1.0))) is None
    assert examine(CODE, case(saturated(), *creation_batch())) is None


@pytest.mark.parametrize(
    ("operator", "is_free_of_errors"),
    [
        pytest.param(IDLE, True, id="no failures"),
        pytest.param(controller(busy_workers_mean=0.01, errors_per_second=0.5), False, id="many failures"),
        pytest.param(unknown_controller(), False, id="unknown failures"),
    ],
)
def test_summary_says_free_of_errors_only_if_failures_are_ruled_out(operator: object, is_free_of_errors: bool) -> None:
    finding = must_find(CODE, case(operator, log(blocked_seconds_peak=90.0)))
    assert ("free of errors" in finding.summary) == is_free_of_errors
