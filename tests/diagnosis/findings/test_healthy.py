import pytest

from advisor.model.finding import Confidence, FindingCode, Severity
from tests.diagnosis.builders import (
    NO_CONTROLLERS,
    Given,
    adjusted,
    case,
    classic_client,
    codes,
    controller,
    diagnosed,
    examine,
    must_find,
    process,
    settings,
    unknown_controller,
)

CODE = FindingCode.HEALTHY


def test_short_waits_are_healthy() -> None:
    finding = must_find(CODE, case(controller(), controller("rayjob", busy_workers_mean=0.2)))
    assert (finding.severity, finding.confidence) == (Severity.INFO, Confidence.HIGH)
    assert finding.evidence[1].text.startswith("reconcile workers of rayjob busy")


@pytest.mark.parametrize(
    ("given", "holds"),
    [
        ({"queue_wait_seconds_mean": 0.99}, True),
        ({"queue_wait_seconds_mean": 1.0}, False),
        ({"oldest_wait_seconds_peak": 4.9}, True),
        ({"oldest_wait_seconds_peak": 5.0}, False),
    ],
)
def test_noticeable_waits_are_not_healthy(given: Given, holds: bool) -> None:
    assert (examine(CODE, case(controller(**given))) is not None) == holds


def test_thresholds_are_configurable() -> None:
    slow = controller(queue_wait_seconds_mean=2.0, oldest_wait_seconds_peak=7.0)
    assert examine(CODE, case(slow, thresholds=adjusted(wait_warning_seconds=3.0))) is None
    both = adjusted(wait_warning_seconds=3.0, wait_target_seconds=10.0)
    assert examine(CODE, case(slow, thresholds=both)) is not None
    few = case(controller(reconciles_per_second=0.19))
    assert must_find(CODE, few).confidence is Confidence.MEDIUM
    enough = case(controller(reconciles_per_second=0.19), thresholds=adjusted(fewest_reconciles=10.0))
    assert must_find(CODE, enough).confidence is Confidence.HIGH


def test_unknown_wait_is_insufficient_data() -> None:
    blind = unknown_controller(reconciles=500.0, reconciles_per_second=5.0, adds_per_second=5.0)
    assert examine(CODE, case(blind)) is None
    assert codes(diagnosed(blind))[0] == "insufficient-data"


def test_no_reconcile_without_a_figure_of_the_queue_is_not_healthy() -> None:
    assert examine(CODE, case(unknown_controller(reconciles=0.0))) is None
    assert examine(CODE, case(unknown_controller(reconciles=0.0, depth_mean=0.0))) is not None


@pytest.mark.parametrize(
    "given",
    [{"waiting_key_seconds": 0.0}, {"queue_wait_seconds_mean": 0.01}, {"adds_per_second": 0.0}],
)
def test_one_sign_that_no_key_waits_is_enough_for_healthy(given: Given) -> None:
    assert examine(CODE, case(unknown_controller(**given))) is not None


def test_no_controller_is_not_healthy() -> None:
    assert examine(CODE, case(NO_CONTROLLERS)) is None


def test_metrics_of_1_6_alone_are_enough() -> None:
    diagnosis = diagnosed(
        controller(), classic_client(), process(cpu_cores=None), settings(version="1.6.1"), queue="classic"
    )
    assert codes(diagnosis) == ["healthy", "metrics-missing"]
