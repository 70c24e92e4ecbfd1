import re

import msgspec
import pytest

from advisor.advice.loads.queues import offered_workers
from advisor.diagnosis.causes import count_unfinished_workers, does_flag_reach
from advisor.diagnosis.engine import diagnose
from advisor.model.advice import Direction
from advisor.model.finding import FindingCode, Severity
from advisor.model.inputs.facts import ScalingPoint
from advisor.model.inputs.policy import Policy
from advisor.model.signal import Window
from tests.diagnosis.advising import advise
from tests.diagnosis.builders import (
    Given,
    a_finding,
    case,
    controller,
    loaded_client,
    make_diagnosis,
    points,
    process,
    saturated,
    settings,
    signals,
    unknown_controller,
)

POLICY = Policy()
SATURATED = a_finding(FindingCode.WORKERS_SATURATED, Severity.CRITICAL)


def policy(**values: float) -> Policy:
    return msgspec.structs.replace(POLICY, **values)


def advise_workers(diagnosis, chosen):
    return advise(diagnosis, chosen).concurrency


def advise_saturated(*parts: object, **options: Given) -> tuple[Direction, float | None, float | None]:
    """Return direction, current and advised concurrency for a saturated operator."""
    chosen = options.pop("policy", POLICY)
    advice = advise_workers(make_diagnosis(SATURATED, of=case(*parts, **options)), chosen)
    return advice.direction, advice.current, advice.value


def polling(name: str, *, work: float, wait: float, workers: float, rate: float) -> object:
    """A controller whose keys are requeued by a timer."""
    return controller(
        name,
        workers=workers,
        busy_workers_mean=min(workers, rate * work),
        work_seconds_mean=work,
        queue_wait_seconds_mean=wait,
        reconciles_per_second=rate,
    )


def test_offered_load_is_the_busy_time_without_a_backlog() -> None:
    assert offered_workers(controller(busy_workers_mean=1.4)) == 1.4


@pytest.mark.parametrize(("backlog", "offered"), [(1.0, 4.0), (0.9, 2.0)])
def test_offered_load_with_a_backlog_is_at_least_the_workers(backlog: float, offered: float) -> None:
    assert offered_workers(controller(workers=4.0, busy_workers_mean=2.0, backlog_mean=backlog)) == offered


def test_offered_load_is_busy_time_if_workers_are_unknown() -> None:
    assert offered_workers(controller(workers=None, busy_workers_mean=2.0, backlog_mean=9.0)) == 2.0
    assert offered_workers(unknown_controller()) is None


def test_polling_load_is_that_of_a_closed_loop() -> None:
    """20 services, 0.43 s of work, a timer of 2 s: one worker serves 2.3/s, the load is 20 x 0.43 / 2.43 workers."""
    rate = 1.0 / 0.43
    services = polling("rayservice", work=0.43, wait=20.0 / rate - 2.43, workers=1.0, rate=rate)
    assert isinstance(services, type(controller()))
    assert offered_workers(services) == pytest.approx(20 * 0.43 / 2.43)


def test_rayjob_load_uses_its_three_second_timer() -> None:
    jobs = polling("rayjob", work=2.0, wait=35.0, workers=2.0, rate=1.0)
    assert isinstance(jobs, type(controller()))
    assert offered_workers(jobs) == pytest.approx(40.0 * 2.0 / 5.0)


@pytest.mark.parametrize("missing", ["reconciles_per_second", "work_seconds_mean"])
def test_polling_load_is_busy_time_without_rate_or_work(missing: str) -> None:
    given: Given = {"busy_workers_mean": 0.9, missing: None}
    assert offered_workers(controller("rayservice", workers=1.0, **given)) == 0.9


def test_controller_with_fixed_workers_does_not_affect_the_flag() -> None:
    mtls = saturated("raycluster-mtls", oldest_wait_seconds_peak=90.0)
    calm = controller(workers=4.0, busy_workers_mean=0.5)
    advice = advise_workers(make_diagnosis(SATURATED, of=case(calm, mtls)), POLICY)
    assert (advice.direction, advice.value) == (Direction.KEEP, 4.0)
    assert "does not reach raycluster-mtls" in advice.reason
    busy = saturated(workers=4.0, oldest_wait_seconds_peak=2.0)
    assert advise_saturated(mtls, busy, settings(concurrency=4.0)) == (Direction.RAISE, 4.0, 16.0)


def test_flag_is_kept_if_all_controllers_have_fixed_workers() -> None:
    advice = advise_workers(make_diagnosis(SATURATED, of=case(saturated("raycluster-mtls"), settings())), POLICY)
    assert (advice.direction, advice.value) == (Direction.KEEP, 4.0)
    assert "does not reach" in advice.reason


@pytest.mark.parametrize(
    ("version", "controller_name", "reached"),
    [
        ("1.7.0", "raycluster", True),
        ("1.7.0", "raycluster-mtls", False),
        ("1.1.1", "raycluster", True),
        ("1.1.1", "rayjob", False),
        ("1.0.0", "raycluster-controller", True),
        ("1.2.2", "rayjob", True),
        (None, "rayjob", True),
        ("0.4", "rayjob", True),
        ("1.1.1", "somebody-elses", True),
    ],
)
def test_flag_reach_depends_on_release_and_controller(version: str | None, controller_name: str, reached: bool) -> None:
    assert does_flag_reach(signals(settings(version=version)), controller_name) == reached


def test_flag_is_not_raised_for_rayjobs_before_1_2() -> None:
    jobs = saturated("rayjob")
    calm = controller(workers=10.0, busy_workers_mean=1.0)
    known = settings(version="1.1.1", concurrency=1.0)
    advice = advise_workers(make_diagnosis(SATURATED, of=case(jobs, calm, known)), POLICY)
    assert advice.direction is Direction.KEEP
    assert "does not reach rayjob" in advice.reason


def test_enough_workers_are_kept() -> None:
    episode = case(controller("rayjob", workers=8.0, busy_workers_mean=2.0))
    slow = a_finding(FindingCode.EXTERNAL_CALL_SLOW, Severity.WARNING)
    advice = advise_workers(make_diagnosis(slow, of=episode), POLICY)
    assert (advice.direction, advice.current, advice.value) == (Direction.KEEP, 8.0, 8.0)
    assert "enough" in advice.reason


def test_an_unknown_number_of_workers_gives_a_direction_only() -> None:
    controller_signals = saturated(max_concurrent_reconciles=None)
    assert advise_saturated(controller_signals, settings(concurrency=None)) == (Direction.RAISE, None, None)


def test_unknown_busy_time_gives_no_number() -> None:
    assert advise_saturated(unknown_controller(), settings(concurrency=2.0)) == (Direction.NO_NUMBER, 2.0, None)


@pytest.mark.parametrize(
    ("code", "reason"),
    [
        (FindingCode.API_SERVER_SLOW, "time goes to the API server"),
        (FindingCode.HOT_KEY, "one object"),
        (FindingCode.ERROR_RETRIES, "only fail faster"),
        (FindingCode.WRITE_CONFLICTS, "conflicts are not caused"),
        (FindingCode.RESYNC_LOAD, "drains by itself"),
        (FindingCode.BOTTLENECK_ELSEWHERE, "other than the operator"),
        (FindingCode.CACHE_LAG, "waits for its cache"),
        (FindingCode.HEALTHY, "reconciled without delay"),
        (FindingCode.METRICS_MISSING, "missing"),
        (FindingCode.NOT_LEADER, "keeps restarting"),
        (FindingCode.MEMORY_LIMITED, "memory limit"),
        (FindingCode.QUEUE_LIMITER_BOUND, "retry bucket"),
        (FindingCode.SETTING_NOT_APPLIED, "does not take effect"),
        (FindingCode.METRICS_MISREAD, "summary of metrics-misread"),
    ],
)
def test_other_findings_keep_concurrency_with_their_reason(code: FindingCode, reason: str) -> None:
    advice = advise_workers(make_diagnosis(a_finding(code), of=case(saturated(workers=4.0))), POLICY)
    assert (advice.direction, advice.current, advice.value) == (Direction.KEEP, 4.0, 4.0)
    assert reason in advice.reason


def test_info_finding_keeps_concurrency() -> None:
    note = a_finding(FindingCode.EXTERNAL_CALL_SLOW, Severity.INFO)
    assert advise_workers(make_diagnosis(note, of=case(saturated())), POLICY).direction is Direction.KEEP


HOUR = Window(0.0, 3600.0)


def advise_over_provisioned(
    workers: float, peak: float, chosen: Policy = POLICY, window: Window = HOUR
) -> tuple[Direction, float | None]:
    """Return direction and advised concurrency for an over-provisioned operator."""
    episode = case(controller(workers=workers, active_workers_peak=peak), window=window)
    advice = advise_workers(make_diagnosis(a_finding(FindingCode.OVER_PROVISIONED, Severity.INFO), of=episode), chosen)
    return advice.direction, advice.value


def test_lowering_leaves_headroom() -> None:
    assert advise_over_provisioned(64.0, 3.0) == (Direction.LOWER, 12.0)
    assert advise_over_provisioned(64.0, 1.0) == (Direction.LOWER, 4.0)
    assert advise_over_provisioned(64.0, 3.0, policy(lower_headroom=2.0)) == (Direction.LOWER, 6.0)
    assert advise_over_provisioned(64.0, 1.0, policy(fewest_workers=8.0)) == (Direction.LOWER, 8.0)
    assert advise_over_provisioned(16.0, 4.0) == (Direction.KEEP, 16.0)


def test_lowering_needs_a_long_observation_with_load() -> None:
    assert advise_over_provisioned(64.0, 3.0, window=Window(0.0, 1799.0)) == (Direction.KEEP, 64.0)
    assert advise_over_provisioned(64.0, 0.0) == (Direction.KEEP, 64.0)


def test_an_unknown_setting_is_not_lowered() -> None:
    episode = case(controller(workers=64.0), settings(concurrency=None), window=HOUR)
    found = a_finding(FindingCode.OVER_PROVISIONED, Severity.INFO)
    advice = advise_workers(make_diagnosis(found, of=episode), POLICY)
    assert (advice.direction, advice.value) == (Direction.KEEP, None)


def test_diagnosed_saturation_raises_concurrency() -> None:
    advice = advise_workers(diagnose(case(saturated(), loaded_client())), POLICY)
    assert (advice.direction, advice.current, advice.value) == (Direction.RAISE, 1.0, 10.0)


CONTENTION = a_finding(FindingCode.CONTENTION, Severity.CRITICAL)
MEMORY = a_finding(FindingCode.MEMORY_LIMITED, Severity.CRITICAL)


def test_contention_lowers_to_the_best_measured_concurrency() -> None:
    episode = case(saturated(workers=8.0, scaling=points(w4=0.3, w8=0.22)))
    advice = advise_workers(make_diagnosis(CONTENTION, of=episode), POLICY)
    assert (advice.direction, advice.current, advice.value) == (Direction.LOWER, 8.0, 4.0)
    assert advice.reason.startswith("4 reconcile workers ")


@pytest.mark.parametrize(
    ("busy", "kills", "current", "direction", "value"),
    [
        (3.7, 2.0, 10.0, Direction.LOWER, 6.0),
        (3.7, 0.0, 10.0, Direction.KEEP, 10.0),
        (3.7, None, 10.0, Direction.KEEP, 10.0),
        (0.7, 2.0, 10.0, Direction.KEEP, 10.0),
        (2.1, 2.0, 3.0, Direction.KEEP, 3.0),
        (3.7, 2.0, None, Direction.KEEP, None),
    ],
)
def test_oom_kill_lowers_to_what_the_load_needs(
    busy: float, kills: float | None, current: float | None, direction: Direction, value: float | None
) -> None:
    parts = (controller(workers=10.0, busy_workers_mean=busy), process(oom_kills=kills), settings(concurrency=current))
    advice = advise_workers(make_diagnosis(MEMORY, of=case(*parts)), POLICY)
    assert (advice.direction, advice.current, advice.value) == (direction, current, value)


def test_memory_warning_forbids_a_raise() -> None:
    short = a_finding(FindingCode.MEMORY_LIMITED, Severity.WARNING)
    advice = advise_workers(make_diagnosis(SATURATED, short, of=case(saturated())), POLICY)
    assert (advice.direction, advice.value) == (Direction.KEEP, 1.0)
    assert "memory limit" in advice.reason


@pytest.mark.parametrize(
    ("rate", "longest", "direction"),
    [(1.0, 20.0, Direction.KEEP), (1.0, 19.9, Direction.RAISE), (1.1, 20.0, Direction.RAISE)],
)
def test_stuck_reconciles_forbid_a_raise(rate: float, longest: float, direction: Direction) -> None:
    stuck = saturated(
        "rayjob", workers=3.0, work_seconds_mean=2.0, reconciles_per_second=rate, longest_running_seconds=longest
    )
    slow = a_finding(FindingCode.EXTERNAL_CALL_SLOW, Severity.CRITICAL)
    advice = advise_workers(make_diagnosis(slow, of=case(stuck)), POLICY)
    assert advice.direction is direction
    if direction is Direction.KEEP:
        assert re.search("never end block 1 ", advice.reason)


@pytest.mark.parametrize(
    ("given", "stuck"),
    [
        ({}, 2.8),
        ({"busy_workers_mean": None}, 0.0),
        ({"reconciles_per_second": None}, 0.0),
        ({"longest_running_seconds": 5.0}, 0.0),
        ({"longest_running_seconds": None}, 2.8),  # finished work explains 0.2 of 3 busy workers
        ({"work_seconds_mean": None}, 1.0),  # 3 workers finish 0.1 a second, so 30 s each: one runs for 500 s
        ({"reconciles_per_second": 0.0}, 3.0),
    ],
)
def test_unfinished_workers_are_busy_time_without_finished_work(given: Given, stuck: float) -> None:
    values: Given = {"work_seconds_mean": 2.0, "reconciles_per_second": 0.1, "longest_running_seconds": 500.0}
    assert count_unfinished_workers(saturated("rayjob", workers=3.0, **(values | given))) == pytest.approx(stuck)


def test_offered_load_includes_unfinished_arrivals() -> None:
    controller_signals = controller(workers=4.0, busy_workers_mean=2.0, adds_per_second=10.0, work_seconds_mean=0.5)
    assert offered_workers(controller_signals) == 5.0
    assert offered_workers(controller(busy_workers_mean=2.0, adds_per_second=None)) == 2.0
    assert offered_workers(controller(busy_workers_mean=2.0, work_seconds_mean=None)) == 2.0


def test_lowering_estimates_an_unknown_peak_from_the_mean() -> None:
    """Two busy workers on average count as eight at the peak, each with a headroom of four."""
    episode = case(controller(workers=64.0, active_workers_peak=None, busy_workers_mean=2.0), window=HOUR)
    found = a_finding(FindingCode.OVER_PROVISIONED, Severity.INFO)
    advice = advise_workers(make_diagnosis(found, of=episode), POLICY)
    assert (advice.direction, advice.value) == (Direction.LOWER, 32.0)
    unknown = case(unknown_controller(max_concurrent_reconciles=64.0), settings(concurrency=64.0))
    assert advise_workers(make_diagnosis(found, of=unknown), POLICY).direction is Direction.KEEP


@pytest.mark.parametrize(
    ("workers", "scaling", "direction"),
    [
        (16.0, points(w8=5.0, w16=5.1), Direction.KEEP),
        (16.0, points(w8=5.0, w16=5.5), Direction.KEEP),
        (16.0, points(w8=5.0, w16=5.6), Direction.RAISE),
        (10.0, points(w8=5.0, w10=5.1), Direction.RAISE),
        (8.0, points(w8=5.0, w16=5.1), Direction.RAISE),
        (4.0, points(w8=5.0, w16=5.1), Direction.RAISE),
        (8.0, (), Direction.RAISE),
    ],
)
def test_flat_measured_throughput_forbids_a_raise(
    workers: float, scaling: tuple[ScalingPoint, ...], direction: Direction
) -> None:
    episode = case(saturated(workers=workers, scaling=scaling, oldest_wait_seconds_peak=60.0), loaded_client())
    advice = advise_workers(make_diagnosis(SATURATED, of=episode), POLICY)
    assert advice.direction is direction
    if direction is Direction.KEEP:
        assert re.search("measured .*raycluster", advice.reason)


def test_cautious_raise_is_bounded_by_largest_step() -> None:
    busy = saturated(workers=2.0, oldest_wait_seconds_peak=600.0)
    assert advise_saturated(busy, policy=policy(cautious=True)) == (Direction.RAISE, 2.0, 8.0)
    assert advise_saturated(busy, policy=policy(cautious=True, largest_step=2.0)) == (Direction.RAISE, 2.0, 4.0)


def test_shared_flag_follows_the_neediest_controller() -> None:
    brief = saturated(workers=4.0, queue_wait_seconds_mean=1.0, oldest_wait_seconds_peak=1.0)
    jobs = saturated("rayjob", workers=4.0, oldest_wait_seconds_peak=60.0)
    assert advise_saturated(brief)[0] is Direction.KEEP
    assert advise_saturated(brief, jobs) == (Direction.RAISE, 4.0, 32.0)


def test_raise_starts_from_workers_of_the_neediest_controller() -> None:
    other = controller("rayjob", workers=1.0)
    assert advise_saturated(saturated(workers=10.0), other, settings(concurrency=1.0)) == (Direction.RAISE, 10.0, 32.0)


@pytest.mark.parametrize(
    ("severity", "direction"), [(Severity.WARNING, Direction.KEEP), (Severity.INFO, Direction.RAISE)]
)
def test_warning_of_a_slow_api_server_forbids_a_raise(severity: Severity, direction: Direction) -> None:
    findings = (
        a_finding(FindingCode.EXTERNAL_CALL_SLOW, Severity.CRITICAL),
        a_finding(FindingCode.API_SERVER_SLOW, severity),
    )
    assert (
        advise_workers(make_diagnosis(*findings, of=case(saturated("rayjob", workers=4.0))), POLICY).direction
        is direction
    )


def test_two_workers_cannot_show_a_queue_at_a_slow_api_server_and_get_a_step() -> None:
    diagnosis = make_diagnosis(a_finding(FindingCode.API_SERVER_SLOW), of=case(saturated(workers=2.0)))
    assert advise_workers(diagnosis, POLICY).value == 10.0
