import pytest

from advisor.diagnosis import causes
from advisor.diagnosis.case import Case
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
    get_check_results,
    loaded_client,
    log,
    must_find,
    saturated,
    settings,
    unknown_controller,
)
from tests.messages import Mentions

CODE = FindingCode.CLIENT_THROTTLED


def throttled(share: float, limited: float | None = 0.9, **options: Given) -> Case:
    """Saturated workers that spend ``share`` of their time in the limiter."""
    limiter = estimated("client_limiter", share)
    return case(saturated(), loaded_client(limited_share=limited), budget(client_limiter=limiter), **options)


def classic(*parts: object, qps: float | None = 20.0, **options: Given) -> Case:
    """Saturated workers on a release that does not expose limiter waits."""
    requests = classic_client(write_requests_per_second=40.0, post_requests_per_second=30.0)
    known = settings(version="1.6.1", concurrency=1.0, qps=qps, burst=30.0)
    return case(saturated(), *parts, requests, known, queue="classic", **options)


def test_measured_limiter_time_is_critical() -> None:
    finding = must_find(CODE, throttled(0.6))
    assert (finding.severity, finding.confidence) == (Severity.CRITICAL, Confidence.HIGH)
    assert finding.evidence[0].value == 0.6
    assert [evidence for evidence in finding.evidence if evidence.text.startswith("QPS 100, Burst 200")]
    assert list(get_check_results(finding).items()) == [(Mentions("API server"), False)]
    assert finding.lost_seconds == pytest.approx(0.6 * (2000.0 + 100.0))


@pytest.mark.parametrize(
    ("share", "limited", "holds"),
    [
        (0.3, 0.0, True),
        (0.29, 0.24, False),
        (0.29, 0.25, True),
        (0.1, 0.25, True),
        (0.09, 0.9, False),
        (0.29, None, False),
    ],
)
def test_client_throttled_needs_large_share_or_many_limited_requests(
    share: float, limited: float | None, holds: bool
) -> None:
    assert (examine(CODE, throttled(share, limited)) is not None) == holds


def test_thresholds_are_configurable() -> None:
    assert examine(CODE, throttled(0.25, 0.0, thresholds=adjusted(limiter_share=0.2))) is not None
    assert examine(CODE, throttled(0.05, 0.9, thresholds=adjusted(limiter_noticed_share=0.05))) is not None
    assert examine(CODE, throttled(0.2, 0.1, thresholds=adjusted(limited_requests_share=0.1))) is not None
    assert examine(CODE, throttled(0.4, 0.0, thresholds=adjusted(limiter_share=0.5))) is None


def test_disabled_limiter_rules_out_client_throttled() -> None:
    off = settings(qps=-1.0, burst=0.0)
    limiter = budget(client_limiter=0.9)
    assert examine(CODE, case(saturated(), loaded_client(limited_share=0.9), limiter, off)) is None
    assert examine(CODE, classic(log(throttle_lines=50.0), qps=-1.0)) is None


def test_histogram_without_waits_rules_out_client_throttled() -> None:
    episode = case(saturated(), loaded_client(), settings(qps=20.0), demand(sustained_pods_per_second=20.0))
    assert examine(CODE, episode) is None


@pytest.mark.parametrize(
    ("share", "longest", "p99", "severity"),
    [(0.5, 2.0, 0.1, Severity.WARNING), (0.5, 1.9, 0.1, Severity.INFO), (0.5, None, 2.0, Severity.WARNING)],
)
def test_idle_operator_is_warned_only_for_long_reconciles(
    share: float, longest: float | None, p99: float, severity: Severity
) -> None:
    idle = controller(longest_running_seconds=longest, reconcile_seconds_p99=p99)
    episode = case(idle, loaded_client(limited_share=0.9), budget(client_limiter=share))
    assert must_find(CODE, episode).severity is severity


@pytest.mark.parametrize(("busy", "severity"), [(0.5, Severity.WARNING), (0.49, Severity.INFO)])
def test_throttling_with_busy_workers_is_a_warning(busy: float, severity: Severity) -> None:
    episode = case(controller(busy_workers_mean=busy), loaded_client(), budget(client_limiter=0.5))
    assert must_find(CODE, episode).severity is severity


@pytest.mark.parametrize(("wait", "severity"), [(5.0, Severity.CRITICAL), (4.9, Severity.WARNING)])
def test_severity_follows_the_wait(wait: float, severity: Severity) -> None:
    episode = case(saturated(queue_wait_seconds_mean=wait), loaded_client(), budget(client_limiter=0.5))
    assert must_find(CODE, episode).severity is severity


@pytest.mark.parametrize(("rate", "holds"), [(20.0, True), (17.0, True), (16.9, False), (23.0, True), (23.1, False)])
def test_pod_rate_at_qps_is_found_before_1_7(rate: float, holds: bool) -> None:
    finding = examine(CODE, classic(demand(sustained_pods_per_second=rate)))
    assert (finding is not None) == holds
    if finding is not None:
        assert finding.confidence is Confidence.MEDIUM
        assert list(get_check_results(finding).items()) == [(Mentions("API server"), None)]


def test_plateau_tolerance_is_configurable() -> None:
    assert examine(CODE, classic(demand(sustained_pods_per_second=15.0))) is None
    wide = adjusted(plateau_tolerance=0.3)
    assert examine(CODE, classic(demand(sustained_pods_per_second=15.0), thresholds=wide)) is not None


def test_plateau_without_backlog_is_ignored() -> None:
    idle = controller(backlog_peak=0.0)
    known = settings(version="1.6.1", qps=20.0)
    episode = case(idle, classic_client(), demand(sustained_pods_per_second=20.0), known)
    assert examine(CODE, episode) is None


@pytest.mark.parametrize(("lines", "holds"), [(1.0, True), (0.0, False), (None, False)])
def test_throttling_lines_give_high_confidence(lines: float | None, holds: bool) -> None:
    """One log line represents ten seconds of throttling."""
    finding = examine(CODE, classic(log(throttle_lines=lines, throttled_kind="pods"), qps=None))
    assert (finding is not None) == holds
    if finding is not None:
        assert (finding.confidence, finding.subject) == (Confidence.HIGH, "pods")


def test_too_few_throttling_lines_are_ignored() -> None:
    strict = adjusted(limiter_noticed_share=0.25)
    assert examine(CODE, classic(log(throttle_lines=2.0), qps=None, thresholds=strict)) is None
    assert examine(CODE, classic(log(throttle_lines=3.0), qps=None, thresholds=strict)) is not None


def test_throttling_lines_without_backlog_are_ignored() -> None:
    assert examine(CODE, case(controller(), classic_client(), log(throttle_lines=30.0))) is None


def test_metrics_alone_give_low_confidence() -> None:
    known = settings(version="1.6.1", concurrency=1.0, qps=5.0, burst=10.0)
    slow = classic_client(write_requests_per_second=5.0, post_requests_per_second=4.5)
    finding = must_find(CODE, case(saturated(), slow, known, queue="classic"))
    assert finding.confidence is Confidence.LOW
    fast = classic_client(write_requests_per_second=40.0, post_requests_per_second=30.0)
    assert examine(CODE, case(saturated(), fast, known, queue="classic")) is None


@pytest.mark.parametrize("posts", [4.0, None])
def test_post_rate_below_qps_rules_out_client_throttled(posts: float | None) -> None:
    known = settings(version="1.6.1", concurrency=1.0, qps=5.0, burst=10.0)
    slow = classic_client(write_requests_per_second=5.0, post_requests_per_second=posts)
    episode = case(saturated(), slow, known, queue="classic")
    assert (causes.is_limiter_bound(episode) is False) == (posts is not None)
    assert (examine(CODE, episode) is None) == (posts is not None)


def test_limiter_is_excluded_when_measured_off_or_barely_used() -> None:
    """An unknown QPS is at least 5."""
    assert causes.is_limiter_bound(case(saturated(), loaded_client(), budget(client_limiter=0.0))) is False
    assert causes.is_limiter_bound(case(saturated(), classic_client(), settings(qps=-1.0, burst=0.0))) is False
    few, many = (classic_client(post_requests_per_second=rate) for rate in (4.0, 6.0))
    assert causes.is_limiter_bound(case(saturated(), few, settings(qps=None))) is False
    assert causes.is_limiter_bound(case(saturated(), many, settings(qps=None))) is None


def test_unknown_qps_without_throttling_lines_gives_no_finding() -> None:
    assert examine(CODE, classic(demand(sustained_pods_per_second=20.0), qps=None)) is None
    assert examine(CODE, classic(demand(sustained_pods_per_second=20.0), qps=0.0)) is None


def test_unknown_settings_are_shown_as_unknown() -> None:
    episode = case(saturated(), loaded_client(), budget(client_limiter=0.5), settings(qps=None, burst=None))
    finding = must_find(CODE, episode)
    assert finding.evidence[-1].text == "QPS unknown, Burst unknown"
    assert finding.evidence[-1].value is None


def test_unknown_figures_give_no_finding() -> None:
    assert examine(CODE, case(unknown_controller(), classic_client(), demand(), log())) is None


@pytest.mark.parametrize(
    ("share", "wait", "holds"), [(0.25, 1.0, True), (0.1, 1.0, True), (0.25, 0.99, False), (None, 9.0, True)]
)
def test_long_limiter_waits_are_found_without_a_controller(share: float | None, wait: float, holds: bool) -> None:
    episode = case(NO_CONTROLLERS, client(limited_share=share, limiter_wait_seconds_mean=wait), settings(qps=5.0))
    finding = examine(CODE, episode)
    assert (finding is not None) == holds
    if finding is not None:
        assert finding.confidence is Confidence.HIGH


@pytest.mark.parametrize(
    ("name", "rate", "holds"), [("spark", 20.0, True), ("spark", 16.9, False), ("raycluster", 20.0, False)]
)
def test_total_rate_at_qps_counts_only_for_unknown_operators(name: str, rate: float, holds: bool) -> None:
    """They may write a single kind and so use one bucket; KubeRay never does."""
    classic = classic_client(requests_per_second=rate, post_requests_per_second=None, write_requests_per_second=None)
    episode = case(saturated(name), classic, settings(version=None, qps=20.0, burst=30.0), queue="classic")
    assert (examine(CODE, episode) is not None) == holds
