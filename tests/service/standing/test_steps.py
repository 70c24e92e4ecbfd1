"""A service that watches a simulated platform behind a webhook of limited capacity."""

from dataclasses import replace

import pytest

from advisor.analysis.inputs.simulated_operator import DEFAULT_START
from advisor.model.advice import Status
from advisor.model.results.comparison import Outcome
from advisor.service.state.notices import NoticeKind
from advisor.simulator.parameters import Faults
from advisor.simulator.workload import Arrival
from benchmarks.regret.admission import AdmissionQueue, Webhook
from fakes.service.running_service import World
from fakes.service.watching import NAME, ONE_WORKER, list_recommended, make_sweep, open_platform, roll_out

pytestmark = pytest.mark.long

QUICK = dict.fromkeys(("POST", "PUT", "PATCH", "DELETE"), 0.02)


@pytest.mark.parametrize("has_sidecar", [False, True])
def test_overload_is_the_harm_of_its_change_and_the_step_back_stands(has_sidecar):
    webhook = AdmissionQueue(Webhook(seats=3, seconds=0.3, timeout_seconds=3.0))
    with open_platform(has_sidecar=has_sidecar, rates=None, request_seconds=QUICK, admit=webhook.admit) as platform:
        first = platform.run(11, arrivals=make_sweep(200, 150, "RayCluster"))
        assert first.needed["concurrency"] == 10

        back = platform.run(10, restarts=roll_out(700, concurrency=36), arrivals=make_sweep(1000, 150, "RayCluster"))
        workers, failures = round(back.advice.concurrency.value), webhook.failures
        assert failures > 0
        assert workers == 18
        assert back.revision == first.revision + 1
        begun = [notice for notice in platform.watcher.notices if notice.kind is NoticeKind.NEW and notice.incident]
        assert "--reconcile-concurrency from 36 to" in begun[-1].next_step
        assert [notice.outcome for notice in platform.watcher.notices if notice.outcome] == [Outcome.WORSE]
        page = World(store=platform.watcher.store, now=platform.watcher.clock.now).client().get(f"/changes/{NAME}").text
        assert f"from 36 to {workers}" in page
        assert "reconcileConcurrency: 1" not in page

        workers = round(platform.run(5, restarts=roll_out(1270, concurrency=1)).advice.concurrency.value)
        assert 3 <= workers <= 8
        assert platform.run(5, restarts=roll_out(1570, concurrency=workers)).status is Status.NEAREST
        last = platform.run(10, arrivals=make_sweep(2000, 150, "RayCluster"))
        assert (last.status, last.revision, webhook.failures) == (Status.NEAREST, back.revision + 1, failures)
        assert "capacity" in last.advice.next_limit


def test_first_notice_of_a_long_backlog_has_values_that_change_at_most_once():
    settings = replace(ONE_WORKER, qps=10.0, burst=20)
    with open_platform(settings=settings, rates=None) as platform:
        platform.run(22, arrivals=make_sweep(200, 800, "RayCluster"))
        begun, *_ = notices = platform.watcher.notices
        first = list_recommended(notices)[0]
        assert (begun.kind, first.time) == (NoticeKind.NEW, begun.time)
        assert f"from 1 to {first.recommended['concurrency']:g}" in begun.next_step
        assert first.recommended["qps"] > 10.0
        assert "a restart is quicker" in begun.next_step
        assert len(list_recommended(notices)) <= 2
        assert not platform.recommendation.is_provisional


def make_stream(since: int, until: int) -> tuple[Arrival, ...]:
    """Return RayClusters that come at a rate that four workers serve in time, and one does not."""
    return tuple(Arrival(tenth / 10.0, f"team-c/class-{tenth}", 2) for tenth in range(10 * since, 10 * until, 6))


@pytest.mark.parametrize(
    ("bad_settings", "undone_at"),
    [
        pytest.param({"concurrency": 1}, 1080, id="after the advice to go back"),
        pytest.param({"concurrency": 4, "qps": 2.0, "burst": 10}, 900, id="stated, between two regular analyses"),
    ],
)
def test_rollback_of_a_bad_change_needs_no_further_rollout(bad_settings, undone_at):
    good, request_seconds = replace(ONE_WORKER, concurrency=4), dict.fromkeys(QUICK, 0.15)
    with open_platform(settings=good, rates=None, request_seconds=request_seconds) as platform:
        platform.run(
            21,
            arrivals=make_stream(100, 250) + make_stream(720, undone_at),
            restarts=roll_out(700, **bad_settings) + roll_out(undone_at, concurrency=4),
        )
        reports = platform.watcher.list_reports()
    asks = [(report.data_until > DEFAULT_START + undone_at, report.advice.changes_settings) for report in reports]
    assert any(has_values for is_undone, has_values in asks if not is_undone)
    assert {has_values for is_undone, has_values in asks if is_undone} == {False}
    assert "No load has missed" not in reports[-1].recommendation.why


def test_backlog_of_failing_writes_gets_no_values():
    faults = Faults(pod_refused_ratio=1.0, pod_refused_status=500, from_seconds=150.0)
    with open_platform(rates=None, faults=faults) as platform:
        platform.run(9, arrivals=make_sweep(200, 100, "RayCluster"))
        assert platform.report.ongoing_incident is not None
        assert not any(report.advice.changes_settings for report in platform.watcher.list_reports())


@pytest.mark.parametrize(("refused_ratio", "status"), [(0.0, Status.SUFFICES), (0.1, Status.UNKNOWN)])
def test_metrics_do_not_vouch_for_a_burst_with_failed_writes(refused_ratio, status):
    settings, faults = (
        replace(ONE_WORKER, concurrency=16),
        Faults(pod_refused_ratio=refused_ratio, pod_refused_status=500),
    )
    with open_platform(settings=settings, rates=None, request_seconds=QUICK, faults=faults) as platform:
        assert platform.run(11, arrivals=make_sweep(200, 60, "RayCluster")).status is status


def test_outage_in_the_middle_of_a_backlog_leaves_its_step():
    webhook = AdmissionQueue(Webhook(seats=64, seconds=0.5, timeout_seconds=10.0), outage_seconds=(320.0, 1e6))
    with open_platform(rates=None, request_seconds=QUICK, admit=webhook.admit) as platform:
        assert platform.run(5, arrivals=make_sweep(100, 200, "RayCluster")).needed["concurrency"] > 1
        during = platform.run(10)
        assert during.needed["concurrency"] > 1
        assert not any(load.capacity for load in during.loads)
