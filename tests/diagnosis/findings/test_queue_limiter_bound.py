import pytest

from advisor.model.finding import Confidence, Finding, FindingCode, Severity
from tests.diagnosis.builders import (
    Given,
    adjusted,
    case,
    codes,
    controller,
    diagnosed,
    examine,
    get_check_results,
    must_find,
    unknown_controller,
)
from tests.messages import Mentions

CODE = FindingCode.QUEUE_LIMITER_BOUND


def retrying(name: str = "sparkapplication", **given: Given) -> object:
    """An idle controller with ten adds a second, all rate limited."""
    values: Given = {
        "workers": 10.0,
        "busy_workers_mean": 1.0,
        "adds_per_second": 10.0,
        "reconciles_per_second": 10.0,
        "delayed_adds_per_second": 10.0,
        "requeue_after_ratio": 0.0,
    }
    return controller(name, **(values | given))


def examine_retrying(queue: str = "classic", name: str = "sparkapplication", **given: Given) -> Finding | None:
    return examine(CODE, case(retrying(name, **given), queue=queue))


def test_ten_retries_a_second_on_classic_queue_are_a_warning() -> None:
    finding = must_find(CODE, case(retrying(), queue="classic"))
    assert (finding.severity, finding.confidence, finding.subject) == (
        Severity.WARNING,
        Confidence.HIGH,
        "sparkapplication",
    )
    assert [evidence.value for evidence in finding.evidence] == [10.0, 10.0, 0.0, 0.1]
    assert finding.lost_ratio == 1.0
    assert set(get_check_results(finding).values()) == {False}


def test_twenty_ray_services_on_the_classic_queue_are_healthy() -> None:
    """Each is polled every 2 s: ten adds a second, but timers do not pass the bucket."""
    polled: Given = {"workers": 10.0, "requeue_after_ratio": 0.98}
    assert examine_retrying(name="rayservice", **polled) is None
    assert codes(diagnosed(retrying("rayservice", **polled), queue="classic"))[0] == "healthy"


def test_uncounted_timers_are_not_taken_for_retries() -> None:
    assert examine_retrying(name="rayservice", requeue_after_ratio=None) is None
    assert examine_retrying(name="rayservice", reconciles_per_second=None, reconciles=None) is None
    assert examine_retrying(name="rayservice", requeue_after_ratio=None, errors_per_second=9.0) is not None


def test_unknown_operator_leaves_the_timer_check_open() -> None:
    finding = examine_retrying(requeue_after_ratio=None)
    assert finding is not None
    assert (Mentions("timers"), None) in list(get_check_results(finding).items())


@pytest.mark.parametrize(("queue", "confidence"), [("classic", Confidence.HIGH), ("unknown", Confidence.MEDIUM)])
def test_unknown_queue_kind_lowers_confidence(queue: str, confidence: Confidence) -> None:
    finding = examine_retrying(queue)
    assert finding is not None
    assert finding.confidence is confidence


def test_priority_queue_gives_no_finding() -> None:
    assert examine_retrying("priority") is None


@pytest.mark.parametrize(
    ("given", "holds"),
    [
        ({"adds_per_second": 8.5}, True),
        ({"adds_per_second": 8.4}, False),
        ({"adds_per_second": 11.5}, True),
        ({"adds_per_second": 11.6}, False),
        ({"adds_per_second": None}, True),  # the add rate defaults to the reconcile rate
        ({"adds_per_second": None, "reconciles_per_second": None}, False),
        ({"delayed_adds_per_second": 8.5}, True),
        ({"delayed_adds_per_second": 8.4}, False),
        ({"delayed_adds_per_second": None}, False),
        ({"delayed_adds_per_second": None, "errors_per_second": 9.0}, True),
        ({"requeue_after_ratio": 0.2}, False),
        ({"requeue_after_ratio": 0.2, "errors_per_second": 8.5}, True),
        ({"utilisation": 0.49}, True),
        ({"utilisation": 0.5}, False),
        ({"utilisation": None}, True),
        ({"backlog_mean": 1.0}, False),
    ],
)
def test_queue_limiter_bound_needs_ten_limited_adds_a_second_and_idle_workers(given: Given, holds: bool) -> None:
    assert (examine_retrying(**given) is not None) == holds


def test_tolerance_is_configurable() -> None:
    episode = case(retrying(adds_per_second=9.0), queue="classic", thresholds=adjusted(retry_bucket_tolerance=0.05))
    assert examine(CODE, episode) is None


def test_unknown_figures_give_no_finding() -> None:
    assert examine(CODE, case(unknown_controller(), queue="classic")) is None


@pytest.mark.parametrize(("stated_rate", "rate"), [(None, 10.0), (50.0, 50.0)])
def test_summary_names_the_rate_of_the_bucket(stated_rate: float | None, rate: float) -> None:
    finding = examine_retrying(retry_qps=stated_rate, adds_per_second=rate, delayed_adds_per_second=rate)
    assert finding is not None
    assert f"at {rate:g} a second" in finding.summary
