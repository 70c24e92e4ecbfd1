"""A service that follows a simulated backlog until it is gone, while an engineer applies its advice."""

from random import Random

import pytest

from advisor.advice.action import decide_action
from advisor.analysis.inputs.simulated_operator import DEFAULT_START
from advisor.model.advice import RecommendationState as State
from advisor.model.finding import FindingCode
from advisor.model.results.comparison import Outcome
from advisor.service.state.notices import NoticeKind
from advisor.simulator.queueing.types import to_ns
from advisor.simulator.workload import Arrival
from benchmarks.regret.admission import AdmissionQueue, Webhook
from fakes.reports import UNSIMULATED
from fakes.service.running_service import World
from fakes.service.watching import NAME, make_sweep, open_behind, set_workers

POD_COUNT = 3
SEED = 5


def make_stream(since, until, busy_workers, pod_seconds):
    """Return RayClusters at an even pace. ``busy_workers`` gives the workers that they fill, by the time."""
    arrivals, seconds = [], since
    while seconds < until:
        arrivals.append(Arrival(seconds, f"team-c/stream-{len(arrivals)}", POD_COUNT - 1))
        seconds += POD_COUNT * pod_seconds / busy_workers(seconds)
    return tuple(arrivals)


def list_outcomes(platform):
    return [notice.outcome for notice in platform.watcher.notices if notice.outcome]


@pytest.mark.parametrize("has_sidecar", [False, True])
@pytest.mark.long
def test_step_that_is_too_small_is_followed_by_the_next_and_names_those_who_starve(has_sidecar):
    webhook = AdmissionQueue(Webhook(seats=64, seconds=2.0, timeout_seconds=10.0))
    with open_behind(webhook, has_sidecar=has_sidecar) as platform:
        platform.watcher.options = UNSIMULATED
        first = platform.run(4, arrivals=make_stream(60.0, 900.0, lambda _: 4.0, 2.0))
        assert first.needed["concurrency"] == 10

        second = set_workers(platform, 2, minutes=3)
        assert (second.state, second.needed["concurrency"], second.capacity) == (State.FIRST_STEP, 10, None)
        assert second.trial.after.per_second == pytest.approx(2.0 * second.trial.before.per_second, rel=0.2)
        assert list_outcomes(platform) == [Outcome.BETTER]
        (starving,) = (found for found in platform.watcher.notices if found.code is FindingCode.PRIORITY_STARVATION)
        outlook = starving.incident.outlook
        assert starving.kind is NoticeKind.WORSE
        assert outlook.starved_since == pytest.approx(DEFAULT_START + 241.0, abs=30.0)
        world = World(store=platform.watcher.store, now=platform.watcher.clock.now)
        assert "no reconcile since the restart" in starving.summary
        assert "no reconcile since the restart" in world.client().get(f"/operators/{NAME}").text

        last = set_workers(platform, 10, minutes=7)
        assert platform.report.ongoing_incident is None
        assert (last.advice.changes_settings, last.met_capacity) == (False, None)


@pytest.mark.long
def test_ten_workers_that_fall_behind_get_a_second_step_within_three_minutes():
    webhook = AdmissionQueue(Webhook(seats=64, seconds=3.0, timeout_seconds=10.0))
    with open_behind(webhook) as platform:
        platform.watcher.options = UNSIMULATED
        platform.run(3, arrivals=make_stream(60.0, 400.0, lambda _: 12.0, 3.0))
        assert set_workers(platform, 10, minutes=1).awaits_backlog
        assert 16 <= platform.run(2).needed["concurrency"] <= 32


@pytest.mark.long
def test_backlog_that_ten_workers_serve_in_under_half_a_minute_still_shows_the_capacity():
    webhook = AdmissionQueue(Webhook(seats=5, seconds=1.0, timeout_seconds=10.0))
    with open_behind(webhook, has_sidecar=True) as platform:
        platform.watcher.options = UNSIMULATED
        burst = tuple(Arrival(60.0, f"team-c/burst-{number}", POD_COUNT - 1) for number in range(95))
        platform.run(3, arrivals=burst)
        after = set_workers(platform, 10, minutes=2)
        assert after.trial.after.count / after.trial.after.per_second < 30.0
        assert after.capacity.served_writes == pytest.approx(5.0, rel=0.2)


@pytest.mark.parametrize("has_sidecar", [False, True])
@pytest.mark.parametrize("first_workers", [1, 10])
@pytest.mark.long
def test_timeouts_halve_the_workers_and_end_at_the_capacity(has_sidecar, first_workers):
    webhook = AdmissionQueue(Webhook(seats=2, seconds=1.2, timeout_seconds=3.0))
    with open_behind(webhook, workers=first_workers, has_sidecar=has_sidecar) as platform:
        platform.watcher.options = UNSIMULATED
        back = platform.run(3, arrivals=make_sweep(60, 150, "RayCluster"))
        if first_workers == 1:
            back = set_workers(platform, back.needed["concurrency"], minutes=2)
            assert list_outcomes(platform) == [Outcome.WORSE]
        assert back.state is State.STEPPING_BACK
        assert back.needed["concurrency"] == 5
        assert 2 <= back.capacity.workers <= 4

        set_workers(platform, back.capacity.workers, minutes=0.25)
        failures = webhook.failures
        assert back.capacity.workers <= platform.run(6).advice.concurrency.value <= 5
        assert webhook.failures == failures > 0


def make_random_stream(seed, until, per_minute):
    """Return RayClusters of five Pods that arrive at random, so that several of them sometimes come together."""
    random, arrivals, seconds = Random(seed), [], 10.0
    while seconds < until:
        arrivals.append(Arrival(seconds, f"team-c/stream-{len(arrivals)}", 4))
        seconds += random.expovariate(per_minute / 60.0)
    return tuple(arrivals)


@pytest.mark.parametrize("has_sidecar", [False, True])
@pytest.mark.long
def test_timeouts_at_the_peaks_of_a_stream_halve_the_workers_and_end_at_the_capacity(has_sidecar):
    webhook = AdmissionQueue(Webhook(seats=2, seconds=1.2, timeout_seconds=3.0))
    with open_behind(webhook, workers=10, has_sidecar=has_sidecar) as platform:
        platform.watcher.options = UNSIMULATED
        back = platform.run(10.25, arrivals=make_random_stream(SEED, 1200.0, per_minute=13.0))
        assert back.state is State.STEPPING_BACK
        assert back.needed["concurrency"] == 5
        assert 2 <= back.capacity.workers <= 4
        assert not decide_action(platform.report).is_beyond_settings

        set_workers(platform, back.capacity.workers, minutes=0.25)
        failures = webhook.failures
        platform.run(5)
        assert webhook.failures == failures


@pytest.mark.parametrize(("seconds", "steps_back"), [(0.9, True), (5.0, False)], ids=["overloaded", "hangs"])
@pytest.mark.long
def test_webhook_at_which_most_pods_time_out_leads_back_only_if_some_get_through(seconds, steps_back):
    webhook = AdmissionQueue(Webhook(seats=2, seconds=seconds, timeout_seconds=2.0))
    with open_behind(webhook, workers=16) as platform:
        platform.watcher.options = UNSIMULATED
        made = platform.run(5.25, arrivals=make_random_stream(SEED, 400.0, per_minute=45.0))
        assert webhook.failures > 1000
        assert (made.state is State.STEPPING_BACK) is steps_back


class DroppingWebhook:
    """A webhook with room, which lets one Pod in thirty time out whatever the load."""

    def __init__(self, seed):
        self.failures = 0
        self._random = Random(seed)
        self._queue = AdmissionQueue(Webhook(seats=64, seconds=1.2, timeout_seconds=3.0))

    def admit(self, now_ns, request):
        if (request.verb, request.kind) == ("POST", "Pod") and self._random.random() < 1 / 30:
            self.failures += 1
            return now_ns + to_ns(3.0), 500
        return self._queue.admit(now_ns, request)


@pytest.mark.long
def test_timeouts_that_come_at_any_load_are_no_reason_for_fewer_workers():
    webhook = DroppingWebhook(SEED)
    with open_behind(webhook, workers=10) as platform:
        platform.watcher.options = UNSIMULATED
        made = platform.run(10.25, arrivals=make_random_stream(SEED, 600.0, per_minute=13.0))
        assert webhook.failures >= 10
        assert made.capacity is None


@pytest.mark.parametrize(
    ("busy_workers", "is_advised"),
    [
        pytest.param(lambda seconds: 3.0 + seconds / 110.0, True, id="rising"),
        pytest.param(lambda _: 8.0, False, id="level"),
        pytest.param(lambda seconds: 5.8 if seconds < 110.0 else 7.0 + seconds / 1000.0, False, id="has levelled off"),
        pytest.param(lambda seconds: 1.0 + seconds / 200.0, False, id="rising with much room"),
    ],
)
@pytest.mark.long
def test_rising_work_that_nearly_fills_the_workers_gets_values_before_it_is_late(busy_workers, is_advised):
    webhook = AdmissionQueue(Webhook(seats=64, seconds=2.5, timeout_seconds=10.0))
    with open_behind(webhook, workers=10, has_sidecar=True) as platform:
        platform.watcher.options = UNSIMULATED
        made = platform.run(12.5, arrivals=make_stream(10.0, 760.0, busy_workers, 2.5))
        assert not platform.report.incidents
        assert bool(made.needed) is is_advised
        assert [notice.kind for notice in platform.watcher.notices] == [NoticeKind.RECOMMENDATION] * is_advised


def test_one_large_cluster_that_is_late_by_itself_gets_no_workers():
    webhook = AdmissionQueue(Webhook(seats=64, seconds=1.0, timeout_seconds=10.0))
    with open_behind(webhook, workers=4) as platform:
        platform.watcher.options = UNSIMULATED
        platform.run(5.25, arrivals=(Arrival(30.0, "team-c/large", 400),))
        assert platform.report.ongoing_incident is not None
        assert not any(report.advice.changes_settings for report in platform.watcher.list_reports())
