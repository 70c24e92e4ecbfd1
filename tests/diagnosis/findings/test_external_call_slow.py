import pytest

from advisor.diagnosis import causes
from advisor.model.finding import Confidence, FindingCode, Severity
from tests.diagnosis.builders import (
    NO_CONTROLLERS,
    Given,
    adjusted,
    budget,
    case,
    classic_client,
    client,
    controller,
    demand,
    estimated,
    examine,
    external,
    get_check_results,
    must_find,
    process,
    saturated,
    settings,
    unknown_controller,
)
from tests.messages import Mentions

CODE = FindingCode.EXTERNAL_CALL_SLOW


def polling(low: float | None = 0.8, *, busy: float = 2.0, **given: Given) -> tuple[object, ...]:
    """RayJob workers that spend at least the share ``low`` in external calls."""
    values: Given = {"workers": 2.0, "busy_workers_mean": busy, "work_seconds_mean": 2.0}
    share = None if low is None else estimated("external", max(low, 0.85), low=low, high=1.0)
    return saturated("rayjob", **(values | given)), controller(busy_workers_mean=0.0), client(), budget(external=share)


def test_unexplained_worker_time_is_critical() -> None:
    finding = must_find(CODE, case(*polling()))
    assert (finding.severity, finding.confidence) == (Severity.CRITICAL, Confidence.HIGH)
    assert finding.subject == "rayjob"
    assert finding.evidence[0].value == 0.85
    assert list(get_check_results(finding).items()) == [(Mentions("API server"), None)]  # its share is not given


@pytest.mark.parametrize(("low", "holds"), [(0.5, True), (0.49, False), (0.0, False)])
def test_lower_bound_of_share_must_reach_threshold(low: float, holds: bool) -> None:
    assert (examine(CODE, case(*polling(low))) is not None) == holds
    assert examine(CODE, case(*polling(0.3), thresholds=adjusted(external_share=0.3))) is not None
    assert examine(CODE, case(*polling(0.8), thresholds=adjusted(external_share=0.9))) is None


def test_a_share_without_bounds_proves_nothing() -> None:
    assert examine(CODE, case(saturated("rayjob"), client(), budget(external=0.9))) is None


@pytest.mark.parametrize(("busy", "holds"), [(0.5, True), (0.49, False)])
def test_idle_workers_rule_out_external_call_slow(busy: float, holds: bool) -> None:
    assert (examine(CODE, case(*polling(busy=busy))) is not None) == holds
    assert examine(CODE, case(*polling(busy=0.2), thresholds=adjusted(idle_workers=0.1))) is not None


@pytest.mark.parametrize(
    ("wait", "severity"), [(5.0, Severity.CRITICAL), (1.0, Severity.WARNING), (0.9, Severity.INFO)]
)
def test_severity_follows_the_wait(wait: float, severity: Severity) -> None:
    episode = case(*polling(queue_wait_seconds_mean=wait, oldest_wait_seconds_peak=wait))
    assert must_find(CODE, episode).severity is severity


def test_controllers_without_external_calls_rule_out_external_call_slow() -> None:
    """RayCluster reconciles call only the API server."""
    episode = case(saturated("raycluster"), client(), budget(external=estimated("external", 0.9, low=0.9, high=1.0)))
    assert causes.external_controllers_busy_share(episode) == 0.0
    assert examine(CODE, episode) is None


def classic(writes: float | None = 1.0, *more: object, busy: float = 2.0) -> tuple[object, ...]:
    """Saturated RayJob workers on a release without request durations."""
    requests = classic_client(write_requests_per_second=writes, post_requests_per_second=0.5)
    jobs = saturated("rayjob", workers=2.0, busy_workers_mean=busy)
    return (jobs, requests, settings(version="1.6.1", concurrency=2.0), *more)


def test_before_1_7_few_writes_give_medium_confidence() -> None:
    finding = must_find(CODE, case(*classic(), queue="classic"))
    assert finding.confidence is Confidence.MEDIUM
    assert list(get_check_results(finding).items()) == [(Mentions("API server"), None)]


@pytest.mark.parametrize(("writes", "holds"), [(9.7, True), (9.9, False), (None, False)])
def test_before_1_7_many_or_unknown_writes_rule_out_external_call_slow(writes: float | None, holds: bool) -> None:
    assert (examine(CODE, case(*classic(writes))) is not None) == holds


@pytest.mark.parametrize(("qps", "holds"), [(3.0, False), (100.0, True)])
def test_before_1_7_writes_that_can_empty_a_bucket_rule_out_external_call_slow(qps: float, holds: bool) -> None:
    jobs, requests, _ = classic(4.0)
    known = settings(version="1.6.1", concurrency=2.0, qps=qps)
    assert (examine(CODE, case(jobs, requests, known)) is not None) == holds


def test_slow_write_time_is_configurable() -> None:
    assert examine(CODE, case(*classic(), thresholds=adjusted(slow_write_seconds=1.0))) is None


def test_before_1_7_cpu_time_rules_out_external_call_slow() -> None:
    assert examine(CODE, case(*classic(1.0, process(cpu_cores=1.5)))) is None
    assert examine(CODE, case(*classic(1.0, process(cpu_cores=None)))) is not None


def test_before_1_7_cpu_quota_rules_out_external_call_slow() -> None:
    quota = process(cpu_cores=0.1, cpu_limit_cores=0.1, cpu_throttled_ratio=0.9)
    assert examine(CODE, case(*classic(1.0, quota))) is None


def test_before_1_7_saturated_limiter_rules_out_external_call_slow() -> None:
    known = settings(version="1.6.1", concurrency=2.0, qps=5.0)
    jobs = saturated("rayjob", workers=2.0)
    episode = case(jobs, classic_client(write_requests_per_second=1.0), known, demand(sustained_pods_per_second=5.0))
    assert examine(CODE, episode) is None


def test_unknown_figures_give_no_finding() -> None:
    assert examine(CODE, case(unknown_controller("rayjob"))) is None
    assert examine(CODE, case(NO_CONTROLLERS)) is None


@pytest.mark.parametrize(
    ("timeouts", "severity"), [(0.1, Severity.WARNING), (0.0, Severity.INFO), (None, Severity.INFO)]
)
def test_timeouts_are_a_warning_without_waiting_keys(timeouts: float | None, severity: Severity) -> None:
    """Each holds a worker for the whole timeout."""
    calm: Given = {"queue_wait_seconds_mean": 0.1, "oldest_wait_seconds_peak": 0.2}
    episode = case(*polling(**calm), external(timeouts_per_second=timeouts))
    assert must_find(CODE, episode).severity is severity


def test_unknown_controller_needs_stated_external_calls() -> None:
    share = budget(external=estimated("external", 0.9, low=0.9, high=0.9))
    unknown = saturated("spark", workers=2.0)
    assert examine(CODE, case(unknown, client(), share)) is None
    assert must_find(CODE, case(unknown, client(), share, external(call_seconds_mean=2.0))).subject == "spark"
