"""Diagnosis of day-long observations and of thousands of objects."""

from typing import Final

from advisor.diagnosis.engine import Diagnosis, diagnose
from advisor.model.advice import Direction
from advisor.model.finding import FindingCode, Severity
from advisor.model.signal import Window
from advisor.model.signals import ControllerSignals, EpisodeKind
from tests.diagnosis.advising import advise
from tests.diagnosis.builders import (
    Given,
    budget,
    case,
    classic_client,
    client,
    codes,
    controller,
    demand,
    key,
    loaded_client,
    log,
    priorities,
    saturated,
    settings,
    unready_demand,
)

DAY: Final = Window(0.0, 86_400.0)


def diagnose_day(*parts: object, **options: Given) -> Diagnosis:
    """Diagnose a day-long episode, scraped once a minute."""
    return diagnose(case(*parts, window=DAY, scrapes=1440, **options))


def day_controller(**given: Given) -> ControllerSignals:
    return controller(window=DAY, **given)


def test_a_day_of_ordinary_starts_is_healthy() -> None:
    starts = demand(unready_cluster_seconds=8400.0, missing_pod_cluster_seconds=400.0, clusters_created=200.0)
    diagnosis = diagnose_day(day_controller(), client(requests_per_second=1.0, write_requests_per_second=0.5), starts)
    assert codes(diagnosis) == ["healthy"]


def test_one_cluster_that_never_starts_shows_among_many() -> None:
    starts = demand(unready=unready_demand(36_000.0).unready, unready_cluster_seconds=40_000.0, clusters_created=101.0)
    assert diagnose_day(day_controller(), client(), starts).primary.code is FindingCode.BOTTLENECK_ELSEWHERE


def test_a_moment_of_backlog_in_a_day_is_healthy() -> None:
    moment = day_controller(
        backlog_mean=0.001, backlog_peak=26.0, queue_wait_seconds_mean=0.02, oldest_wait_seconds_peak=2.0
    )
    assert codes(diagnose_day(moment, client())) == ["healthy"]


def test_burst_does_not_hide_an_all_day_hot_key() -> None:
    moment = day_controller(
        backlog_mean=0.001, backlog_peak=26.0, oldest_wait_seconds_peak=2.0, reconciles_per_second=20.0
    )
    diagnosis = diagnose_day(moment, client(write_requests_per_second=20.0), key(share=0.9, reconciles=1_700_000))
    assert codes(diagnosis) == ["hot-key"]


def test_one_throttling_line_a_day_does_not_blame_the_limiter() -> None:
    busy = saturated(window=DAY, waiting_key_seconds=21.0 * DAY.seconds)
    diagnosis = diagnose_day(
        busy,
        classic_client(write_requests_per_second=35.0),
        log(throttle_lines=1.0),
        settings(version="1.6.1", concurrency=1.0),
        queue="classic",
    )
    assert diagnosis.primary.code is FindingCode.WORKERS_SATURATED


def test_one_429_in_a_quiet_day_is_healthy() -> None:
    quiet = day_controller(reconciles_per_second=0.01)
    requests = client(requests_per_second=10.0 / DAY.seconds, too_many_requests_ratio=0.1)
    assert codes(diagnose_day(quiet, requests)) == ["healthy"]


def test_large_startup_does_not_raise_concurrency() -> None:
    start = saturated(
        depth_by_priority=priorities(m100=5000.0),
        backlog_mean=2500.0,
        queue_wait_seconds_mean=60.0,
        oldest_wait_seconds_peak=120.0,
    )
    startup = diagnose(case(start, loaded_client(), kind=EpisodeKind.STARTUP))
    quiet = diagnose(case(kind=EpisodeKind.QUIET))
    assert startup.primary.code is FindingCode.RESYNC_LOAD
    advice = advise(startup, others=[quiet])
    assert advice.concurrency.direction is Direction.KEEP


def test_limiter_wait_of_idle_operator_is_info() -> None:
    diagnosis = diagnose(case(controller(), client(), budget(client_limiter=0.5)))
    assert codes(diagnosis) == ["healthy", "client-throttled"]
    assert diagnosis.findings[1].severity is Severity.INFO
    advice = advise(diagnosis)
    assert advice.qps.direction is Direction.KEEP


def test_polling_rayjobs_on_classic_queue_are_external_call_slow() -> None:
    jobs = saturated("rayjob", workers=2.0, work_seconds_mean=2.0, reconciles_per_second=1.0)
    requests = classic_client(write_requests_per_second=0.2, post_requests_per_second=0.1)
    diagnosis = diagnose(case(jobs, requests, settings(version="1.6.1", concurrency=2.0), queue="classic"))
    assert diagnosis.primary.code is FindingCode.EXTERNAL_CALL_SLOW
    advice = advise(diagnosis)
    assert (advice.concurrency.direction, advice.concurrency.value) == (Direction.RAISE, 16.0)
