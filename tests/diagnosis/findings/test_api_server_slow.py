import pytest

from advisor.diagnosis import causes
from advisor.model.finding import Confidence, FindingCode, Severity
from tests.diagnosis.builders import (
    Given,
    adjusted,
    budget,
    case,
    classic_client,
    client,
    controller,
    demand,
    examine,
    get_check_results,
    loaded_client,
    must_find,
    process,
    saturated,
    settings,
    unknown_controller,
)
from tests.messages import Mentions

CODE = FindingCode.API_SERVER_SLOW


def slow(
    seconds: float | None = 0.2, share: float | None = 0.9, *, workers: float = 2.0, **given: Given
) -> tuple[object, ...]:
    """Saturated workers that wait for the API server."""
    return saturated(workers=workers), loaded_client(write_api_seconds_mean=seconds, **given), budget(api_server=share)


def test_slow_writes_filling_busy_time_are_critical() -> None:
    finding = must_find(CODE, case(*slow()))
    assert (finding.severity, finding.confidence) == (Severity.CRITICAL, Confidence.MEDIUM)
    assert finding.evidence[0].value == 0.2
    assert finding.lost_seconds == pytest.approx(0.9 * (1.0 - 0.03 / 0.2) * 2200.0)
    assert list(get_check_results(finding).items()) == [(Mentions("limiter"), None), (Mentions("CPU limit"), False)]


def test_slow_writes_of_single_worker_are_info() -> None:
    """One worker causes no contention, and another worker would help."""
    assert must_find(CODE, case(*slow(workers=1.0))).severity is Severity.INFO
    shedding = must_find(CODE, case(*slow(workers=1.0, too_many_requests_ratio=0.2)))
    assert shedding.severity is Severity.CRITICAL


@pytest.mark.parametrize(
    ("seconds", "share", "holds"), [(0.1, 0.5, True), (0.099, 0.9, False), (0.2, 0.49, False), (None, 0.9, False)]
)
def test_api_server_slow_needs_slow_writes_and_their_time_share(
    seconds: float | None, share: float, holds: bool
) -> None:
    requests = loaded_client(write_api_seconds_mean=seconds, write_requests_per_second=0.0)
    assert (examine(CODE, case(saturated(), requests, budget(api_server=share))) is not None) == holds


def test_thresholds_are_configurable() -> None:
    assert examine(CODE, case(*slow(0.06), thresholds=adjusted(slow_write_seconds=0.05))) is not None
    assert examine(CODE, case(*slow(0.2, 0.3), thresholds=adjusted(api_share=0.3))) is not None
    assert examine(CODE, case(*slow(), thresholds=adjusted(slow_write_seconds=0.3))) is None
    usual = must_find(CODE, case(*slow(), thresholds=adjusted(usual_write_seconds=0.2)))
    assert usual.lost_seconds == 0.0


@pytest.mark.parametrize(("ratio", "holds"), [(0.05, True), (0.049, False)])
def test_share_of_429_responses_is_enough(ratio: float, holds: bool) -> None:
    finding = examine(CODE, case(saturated(), loaded_client(too_many_requests_ratio=ratio)))
    assert (finding is not None) == holds
    if finding is not None:
        assert "429" in finding.summary
        assert (finding.evidence[0].text, finding.evidence[0].value) == (Mentions("refused with 429"), ratio)
        assert finding.confidence is Confidence.HIGH
        assert finding.severity is Severity.CRITICAL


def test_few_429_responses_are_ignored() -> None:
    few = client(requests_per_second=0.1, too_many_requests_ratio=0.1)
    assert examine(CODE, case(controller(), few)) is None
    assert examine(CODE, case(controller(), few, thresholds=adjusted(fewest_errors=1))) is not None
    five = client(requests_per_second=0.5, too_many_requests_ratio=0.1)
    assert must_find(CODE, case(controller(), five)).severity is Severity.WARNING
    unknown = client(requests_per_second=None, too_many_requests_ratio=0.1)
    assert examine(CODE, case(controller(), unknown)) is not None


def test_429_ratio_is_configurable() -> None:
    episode = case(
        saturated(), loaded_client(too_many_requests_ratio=0.02), thresholds=adjusted(too_many_requests_ratio=0.02)
    )
    assert examine(CODE, episode) is not None


@pytest.mark.parametrize(("utilisation", "severity"), [(0.7, Severity.WARNING), (0.69, Severity.INFO)])
def test_severity_without_waiting_follows_utilisation(utilisation: float, severity: Severity) -> None:
    episode = case(
        controller(utilisation=utilisation), loaded_client(write_api_seconds_mean=0.2), budget(api_server=0.9)
    )
    assert must_find(CODE, episode).severity is severity


def test_cpu_quota_refutes_slow_writes_but_not_429() -> None:
    """Throttling stretches every request, but a 429 comes from the server."""
    quota = process(cpu_cores=0.1, cpu_limit_cores=0.1, cpu_throttled_ratio=0.5)
    assert examine(CODE, case(*slow(), quota)) is None
    assert examine(CODE, case(*slow(too_many_requests_ratio=0.5), quota)) is not None


def test_limiter_without_histogram_rules_out_api_server_slow() -> None:
    """Before 1.7 a saturated limiter stretches each write as a slow server would."""
    requests = classic_client(write_requests_per_second=5.0)
    known = settings(version="1.6.1", qps=20.0)
    episode = case(saturated(), requests, demand(sustained_pods_per_second=20.0), known)
    assert examine(CODE, episode) is None


def test_the_time_of_a_write_is_inferred_before_1_7() -> None:
    requests = classic_client(write_requests_per_second=5.0, post_requests_per_second=4.0)
    known = settings(version="1.6.1", concurrency=1.0)
    finding = must_find(CODE, case(saturated(), requests, known, queue="classic"))
    assert finding.confidence is Confidence.LOW
    assert finding.evidence[2].value == pytest.approx((100.0 - 1.0) / 500.0)


def test_dashboard_polling_is_not_a_slow_api_server() -> None:
    requests = classic_client(write_requests_per_second=0.5, post_requests_per_second=0.2)
    episode = case(saturated("rayjob", workers=4.0), controller(utilisation=0.1), requests, settings(version="1.6.1"))
    assert causes.is_external_bound(episode)
    assert examine(CODE, episode) is None


@pytest.mark.parametrize(("update_seconds", "is_server"), [(2.0, True), (0.02, False)], ids=["slow", "quick"])
def test_slow_updates_of_clusters_explain_the_time_of_jobs_too(update_seconds: float, is_server: bool) -> None:
    requests = classic_client(
        write_requests_per_second=0.6, post_requests_per_second=0.2, update_seconds_median=update_seconds
    )
    episode = case(saturated("rayjob"), controller(utilisation=0.1), requests, settings(version="1.6.1"))
    assert causes.is_external_bound(episode) is not is_server
    assert causes.is_api_slow(episode) is is_server


def test_unknown_qps_prevents_blaming_the_server() -> None:
    requests = classic_client(write_requests_per_second=5.0, post_requests_per_second=5.0)
    episode = case(saturated(), requests, settings(version="1.6.1", qps=None, burst=None), queue="classic")
    assert causes.cause_hidden(episode)
    assert examine(CODE, episode) is None


def test_measured_limiter_and_quota_answer_the_checks() -> None:
    quota = process(cpu_cores=0.02, cpu_limit_cores=0.1, cpu_throttled_ratio=0.0)
    requests = loaded_client(write_api_seconds_mean=0.2)
    episode = case(saturated(), requests, quota, budget(api_server=0.9, client_limiter=0.0))
    finding = must_find(CODE, episode)
    assert set(get_check_results(finding).values()) == {False}
    assert finding.confidence is Confidence.HIGH


def test_unknown_figures_give_no_finding() -> None:
    episode = case(unknown_controller(), classic_client(write_requests_per_second=None), process(cpu_cores=None))
    assert examine(CODE, episode) is None
    assert causes.excess_share(episode) == 0.0
