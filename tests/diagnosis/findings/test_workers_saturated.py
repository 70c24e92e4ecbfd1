import pytest

from advisor.diagnosis.case import Case
from advisor.model.finding import Confidence, FindingCode, Severity
from advisor.model.signal import Quality, measured
from tests.diagnosis.builders import (
    Given,
    adjusted,
    budget,
    case,
    classic_client,
    controller,
    demand,
    examine,
    get_check_results,
    key,
    loaded_client,
    log,
    must_find,
    points,
    process,
    saturated,
    settings,
    unknown_controller,
)
from tests.messages import Mentions

CODE = FindingCode.WORKERS_SATURATED


def saturated_case(**given: Given) -> Case:
    """All workers busy, twenty keys waiting, normal request times, no hot key."""
    options = {name: given.pop(name) for name in ("thresholds",) if name in given}
    return case(saturated(**given), loaded_client(), key(share=0.02), log(conflicts=0.0), **options)


def test_busy_workers_with_backlog_are_critical() -> None:
    finding = must_find(CODE, saturated_case())
    assert (finding.severity, finding.confidence) == (Severity.CRITICAL, Confidence.HIGH)
    assert finding.subject == "raycluster"
    assert {figure.origin: figure.value for figure in finding.evidence}["series of backlog_mean"] == 20.0
    assert set(get_check_results(finding).values()) == {False}
    assert finding.lost_ratio > 0.8


@pytest.mark.parametrize(
    ("mean", "oldest", "severity"),
    [
        (5.0, 0.0, Severity.CRITICAL),
        (4.99, 0.0, Severity.WARNING),
        (1.0, 0.0, Severity.WARNING),
        (0.99, 5.0, Severity.WARNING),
        (0.99, 4.99, None),
    ],
)
def test_severity_follows_the_wait(mean: float, oldest: float, severity: Severity | None) -> None:
    finding = examine(CODE, saturated_case(queue_wait_seconds_mean=mean, oldest_wait_seconds_peak=oldest))
    assert (finding.severity if finding else None) == severity


def test_wait_thresholds_are_configurable() -> None:
    short = {"queue_wait_seconds_mean": 0.5, "oldest_wait_seconds_peak": 1.0}
    assert examine(CODE, saturated_case(**short)) is None
    assert examine(CODE, saturated_case(**short, thresholds=adjusted(wait_warning_seconds=0.5))) is not None
    finding = must_find(CODE, saturated_case(thresholds=adjusted(wait_target_seconds=10.0)))
    assert finding.severity is Severity.WARNING


def test_no_true_backlog_gives_no_finding() -> None:
    """Depth up to the number of busy workers may be keys behind their own reconcile."""
    assert examine(CODE, saturated_case(backlog_mean=0.4, backlog_peak=0.9, depth_mean=1.4)) is None
    unknown: Given = {"backlog_mean": None, "backlog_peak": None, "depth_mean": None, "depth_peak": None}
    assert examine(CODE, saturated_case(**unknown, utilisation=0.5)) is None


def test_long_waits_behind_busy_workers_are_a_backlog() -> None:
    assert examine(CODE, saturated_case(backlog_mean=None, backlog_peak=None)) is not None


def test_a_worker_that_finishes_nothing_is_saturated_too() -> None:
    stuck = saturated(
        reconciles_per_second=0.0,
        queue_wait_seconds_mean=None,
        oldest_wait_seconds_peak=95.0,
        work_seconds_mean=None,
        errors_per_second=None,
        error_ratio=None,
    )
    finding = must_find(CODE, case(stuck, loaded_client(write_requests_per_second=30.0)))
    assert finding.severity is Severity.WARNING


def test_client_limiter_rules_out_workers_saturated() -> None:
    episode = case(
        saturated(),
        loaded_client(limiter_wait_seconds=60.0, limited_share=0.9, api_seconds=30.0),
        key(share=0.02),
    )
    assert examine(CODE, episode) is None


def test_before_1_7_pod_rate_at_qps_rules_out_workers_saturated() -> None:
    parts = (saturated(), classic_client(write_requests_per_second=35.0))
    assert examine(CODE, case(*parts, demand(sustained_pods_per_second=95.0))) is None
    assert examine(CODE, case(*parts, demand(sustained_pods_per_second=60.0))) is not None


def test_cpu_quota_rules_out_workers_saturated() -> None:
    quota = process(cpu_cores=0.095, cpu_limit_cores=0.1, cpu_throttled_ratio=0.6)
    assert examine(CODE, case(saturated(), loaded_client(), quota)) is None


def test_slow_api_server_rules_out_workers_saturated() -> None:
    slow = loaded_client(write_api_seconds_mean=0.15, api_seconds=950.0)
    assert examine(CODE, case(saturated(workers=10.0), slow)) is None


def test_slow_api_server_does_not_rule_out_saturation_of_a_single_worker() -> None:
    """One worker causes no contention, and a second one shortens the wait."""
    slow = loaded_client(write_api_seconds_mean=0.15, api_seconds=95.0)
    finding = must_find(CODE, case(saturated(), slow))
    assert finding.severity is Severity.CRITICAL
    assert (Mentions("API server"), False) in list(get_check_results(finding).items())
    shedding = loaded_client(write_api_seconds_mean=0.15, api_seconds=95.0, too_many_requests_ratio=0.2)
    assert examine(CODE, case(saturated(), shedding)) is None


@pytest.mark.parametrize(
    ("mean", "utilisation", "holds"),
    [(1.0, 0.2, True), (0.99, 0.2, False), (0.99, 0.69, False), (0.99, 0.7, True), (0.99, None, True)],
)
def test_occasional_burst_gives_no_finding(mean: float, utilisation: float | None, holds: bool) -> None:
    controller_signals = saturated(
        workers=4.0, backlog_mean=mean, backlog_peak=30.0, busy_workers_mean=1.0, utilisation=utilisation
    )
    assert (examine(CODE, case(controller_signals, loaded_client())) is not None) == holds


def test_higher_throughput_with_fewer_workers_rules_out_workers_saturated() -> None:
    scaled = saturated(workers=8.0, scaling=points(w4=0.3, w8=0.2))
    assert examine(CODE, case(scaled, loaded_client())) is None
    level = saturated(workers=8.0, scaling=points(w4=0.3, w8=0.3))
    assert examine(CODE, case(level, loaded_client())) is not None


def test_429_responses_rule_out_workers_saturated() -> None:
    assert examine(CODE, case(saturated(), loaded_client(too_many_requests_ratio=0.2))) is None


def test_hot_key_beside_idle_workers_rules_out_workers_saturated() -> None:
    beside_idle = saturated(workers=4.0, utilisation=0.25, blocked_ratio=0.9, backlog_mean=1.0, backlog_peak=3.0)
    assert examine(CODE, case(beside_idle, loaded_client(), key(share=0.95))) is None
    assert examine(CODE, case(beside_idle, loaded_client(), key(share=0.3))) is not None


def test_long_reconcile_beside_idle_workers_rules_out_saturation_without_a_log() -> None:
    controller_signals = saturated(
        workers=4.0,
        utilisation=0.25,
        blocked_ratio=0.9,
        backlog_mean=1.0,
        backlog_peak=3.0,
        longest_running_seconds=60.0,
    )
    assert examine(CODE, case(controller_signals, loaded_client())) is None


def test_big_key_that_holds_the_only_worker_does_not_rule_out_saturation() -> None:
    """A second worker would free the other keys."""
    episode = case(saturated(longest_running_seconds=90.0), loaded_client(), key(share=0.95))
    finding = must_find(CODE, episode)
    assert (Mentions("one object"), False) in list(get_check_results(finding).items())


@pytest.mark.parametrize(("failures", "holds"), [(0.6, True), (0.7, False)])
def test_error_ratio_at_threshold_rules_out_workers_saturated(failures: float, holds: bool) -> None:
    episode = case(saturated(errors_per_second=failures), loaded_client(), log(control_flow_errors=0.0, conflicts=0.0))
    assert (examine(CODE, episode) is not None) == holds


def test_few_failures_do_not_rule_out_workers_saturated() -> None:
    controller_signals = saturated(reconciles_per_second=0.1, errors_per_second=0.04, work_seconds_mean=10.0)
    assert examine(CODE, case(controller_signals, loaded_client(write_requests_per_second=30.0))) is not None
    few = adjusted(fewest_errors=3)
    assert (
        examine(CODE, case(controller_signals, loaded_client(write_requests_per_second=30.0), thresholds=few)) is None
    )


@pytest.mark.parametrize(("conflicts", "holds"), [(60.0, True), (70.0, False)])
def test_conflicts_with_another_writer_rule_out_workers_saturated(conflicts: float, holds: bool) -> None:
    quiet = loaded_client(write_requests_per_second=1.5, api_seconds=40.0)
    episode = case(
        saturated(errors_per_second=conflicts / 100), quiet, log(conflicts=conflicts, control_flow_errors=0.0)
    )
    assert (examine(CODE, episode) is not None) == holds


def test_own_conflicts_do_not_rule_out_workers_saturated() -> None:
    """An operator that conflicts with its own stale cache under load lacks workers all the same."""
    episode = case(saturated(errors_per_second=0.9), loaded_client(), log(conflicts=90.0, control_flow_errors=0.0))
    assert examine(CODE, episode) is not None


def test_the_controller_whose_keys_wait_for_a_worker_is_named() -> None:
    hot = controller(
        "raycluster", workers=2.0, depth_mean=60.0, backlog_peak=0.0, blocked_ratio=0.0, queue_wait_seconds_mean=0.1
    )
    finding = must_find(CODE, case(hot, saturated("rayjob", workers=2.0), loaded_client()))
    assert finding.subject == "rayjob"


def test_brief_backlog_does_not_take_severity_from_another_controller() -> None:
    moment = controller("raycluster", workers=2.0, backlog_mean=0.01, backlog_peak=1.0, queue_wait_seconds_mean=0.02)
    waits = controller("rayservice", workers=2.0, queue_wait_seconds_mean=9.0, depth_mean=1.0)
    assert examine(CODE, case(moment, waits, loaded_client())) is None


def test_fixed_worker_count_changes_the_next_step() -> None:
    finding = must_find(CODE, case(controller(), saturated("raycluster-mtls"), loaded_client()))
    assert finding.subject == "raycluster-mtls"
    assert "fixed" in finding.next_steps[0]


def test_classic_queue_with_metrics_alone_leaves_checks_open() -> None:
    episode = case(
        saturated(),
        classic_client(write_requests_per_second=35.0),
        process(cpu_cores=None),
        settings(version="1.6.1", concurrency=1.0),
        queue="classic",
    )
    finding = must_find(CODE, episode)
    questions = get_check_results(finding)
    assert (Mentions("CPU quota"), None) in list(questions.items())
    assert (Mentions("one object"), None) in list(questions.items())


def test_without_any_write_the_api_server_is_not_judged() -> None:
    client_series = classic_client(write_requests_per_second=0.0, post_requests_per_second=0.0)
    finding = must_find(CODE, case(saturated(workers=2.0), client_series))
    assert (Mentions("API server"), None) in list(get_check_results(finding).items())


def test_ambiguous_cause_gives_no_finding() -> None:
    parts = (saturated(), classic_client(write_requests_per_second=5.0, post_requests_per_second=5.0))
    unknown = settings(version="1.6.1", concurrency=1.0, qps=None, burst=None)
    assert examine(CODE, case(*parts, unknown)) is None


def test_estimated_evidence_gives_medium_confidence() -> None:
    names = (
        "backlog_mean",
        "backlog_peak",
        "queue_wait_seconds_mean",
        "oldest_wait_seconds_peak",
        "utilisation",
        "work_seconds_mean",
    )
    sure = saturated()
    guesses: Given = {
        name: measured(
            getattr(sure, name).value, getattr(sure, name).unit, origin="a person's guess", quality=Quality.ESTIMATED
        )
        for name in names
    }
    guessed = saturated(busy_workers_mean=1.0, **guesses)
    finding = must_find(CODE, case(guessed, loaded_client()))
    assert finding.confidence is Confidence.MEDIUM


def test_unknown_figures_give_no_finding() -> None:
    assert examine(CODE, case(unknown_controller())) is None


@pytest.mark.parametrize(
    ("waits", "answer"),
    [
        pytest.param({"limited_share": 0.01}, "API requests hardly wait in it", id="rare waits"),
        pytest.param({"limiter_wait_seconds_mean": 0.0004}, "API requests hardly wait in it", id="negligible waits"),
        pytest.param({"post_requests_per_second": 20.0}, "fewer API requests are made than QPS allows", id="low rate"),
    ],
)
def test_limiter_check_says_what_ruled_the_limiter_out(waits: Given, answer: str) -> None:
    at_qps: Given = {"requests_per_second": 100.0, "post_requests_per_second": 100.0}
    episode = case(saturated(), classic_client(**at_qps | waits), settings(concurrency=1.0, qps=100.0), budget())
    limiter_check = must_find(CODE, episode).checks[0]
    assert (limiter_check.refuted, limiter_check.answer) == (False, answer)
