"""The service behind admission as clusters have it: its recommendation and its verdicts must agree."""

from contextlib import closing
from dataclasses import replace

import pytest

from advisor.analysis import override
from advisor.model.advice import RecommendationState as State
from advisor.model.results.comparison import Outcome
from advisor.service.state.notices import NoticeKind
from benchmarks.regret.admission import AdmissionQueue, Webhook
from benchmarks.regret.closed_loop.service import ServedRun
from benchmarks.regret.closed_loop.stories import Story, make_stream
from fakes.reports import UNSIMULATED
from fakes.service.watching import NAME, make_sweep, open_behind, set_workers

pytestmark = pytest.mark.long

TWO_SEATS = Webhook(seats=2, seconds=1.2, timeout_seconds=3.0)


def list_verdicts(notices):
    return [notice for notice in notices if notice.outcome]


@pytest.mark.parametrize("is_failing_open", [True, False])
def test_step_back_within_two_minutes_is_judged_by_its_own_pods_and_stands(is_failing_open):
    webhook = replace(TWO_SEATS, is_failing_open=is_failing_open)
    story = Story(webhook=webhook, workload=make_stream(clusters_per_minute=24), can_list_webhooks=False)
    with closing(ServedRun(story)) as served:
        served.run_until(195)
        served.roll_out(concurrency=10)
        served.run_until(300)
        workers = 3 if is_failing_open else 5
        assert served.report.recommendation.needed["concurrency"] == workers

        served.roll_out(concurrency=3)
        served.run_until(570)
        step_up, step_back = list_verdicts(served.notices)
        assert (step_up.outcome, step_back.outcome) == (Outcome.WORSE, Outcome.BETTER)
        assert f"10 -> {workers}" in step_up.next_step
        assert not step_back.next_step
        assert served.list_changes()[-1].measured.comparison.trial.workers == 3
        assert not served.report.advice.changes_settings


def test_calls_that_hang_at_any_load_take_no_workers_back():
    webhook = Webhook(seats=64, seconds=1.0, timeout_seconds=3.0, hang_ratio=0.12)
    story = Story(webhook=webhook, workload=make_stream(clusters_per_minute=30), has_watcher=False)
    with closing(ServedRun(story)) as served:
        served.follow_until(720)
        workers = [rollout.settings.concurrency for rollout in served.make_trace().rollouts]
        assert served.report.recommendation.trial.after.failed_count > 0
        assert workers[0] == min(workers) == 10
        assert State.STEPPING_BACK not in {reading.state for reading in served.readings}


def test_same_burst_twice_at_one_webhook_gets_one_value():
    with open_behind(AdmissionQueue(Webhook(seats=6, seconds=0.8, timeout_seconds=30.0))) as platform:
        platform.watcher.options = override(UNSIMULATED, ("policy.max_write_seconds=2",))
        platform.run(7, arrivals=make_sweep(60, 60, "RayCluster"))
        set_workers(platform, 32, minutes=1)
        platform.watcher.notices.clear()
        platform.run(17, arrivals=make_sweep(540, 200, "RayCluster") + make_sweep(1080, 200, "RayCluster"))
        values = [notice.recommended for notice in platform.watcher.notices if notice.kind is NoticeKind.RECOMMENDATION]
        assert [value["concurrency"] for value in values] == [6]


def test_capacity_outlasts_a_release_that_keeps_it_in_neither_its_reports_nor_its_loads():
    with open_behind(AdmissionQueue(TWO_SEATS), workers=10) as platform:
        platform.watcher.options = UNSIMULATED
        workers = platform.run(3, arrivals=make_sweep(60, 80, "RayCluster")).needed["concurrency"]
        assert workers < 10
        table = platform.watcher.store.get_server_rows(NAME)

    with open_behind(AdmissionQueue(TWO_SEATS)) as platform:
        platform.watcher.options = UNSIMULATED
        platform.watcher.store.set_server_rows(NAME, table)
        made = platform.run(8, arrivals=make_sweep(400, 80, "RayCluster"))
        assert 2 <= made.needed["concurrency"] <= 4
