"""What the figures of an episode show of its queues and rates."""

import pytest

from advisor.advice.loads import queues as measuring
from advisor.model.advice import Writes
from advisor.model.inputs.policy import Policy
from advisor.model.signals import VerbSignals
from tests.diagnosis.builders import (
    NO_CONTROLLERS,
    budget,
    case,
    controller,
    demand,
    estimated,
    loaded_client,
    process,
    saturated,
    settings,
    signal,
    signals,
    unknown_controller,
)

FREE = budget(client_limiter=0.0, cpu=0.0)
LIMITED = budget(client_limiter=0.5, cpu=0.0)
EIGHT = saturated(workers=8.0)
UNTIMED = loaded_client(write_api_seconds_mean=None)
POLLS = {"reconciles_per_second": 2.0, "work_seconds_mean": 0.5, "adds_per_second": 0.0}


def throttle(ratio, **given):
    return process(**{"cpu_cores": 0.45, "cpu_limit_cores": 0.5, "cpu_throttled_ratio": ratio} | given)


def build_case(*parts, **options):
    """Return a case in which one worker is saturated and nothing else binds, unless the parts say otherwise."""
    has_controller = any(hasattr(part, "controller") or part is NO_CONTROLLERS for part in parts)
    return case(*parts, *(() if has_controller else (saturated(),)), loaded_client(), FREE, **options)


def measure_all(*parts, lacks_capacity=True, **options):
    episode = build_case(*parts, **options)
    return measuring.measure_queues(episode, Policy(target_utilisation=0.5), lacks_capacity=lacks_capacity)


def measure(*parts, **options):
    (queue,) = measure_all(*parts, **options)
    return queue


@pytest.mark.parametrize(
    ("name", "figures", "workers"),
    [
        pytest.param("raycluster", {"busy_workers_mean": None}, None, id="unknown"),
        pytest.param("raycluster", {"backlog_mean": 0.9}, 0.25, id="the busy ones"),
        pytest.param("raycluster", {"backlog_mean": 1.0}, 4.0, id="all behind a backlog"),
        pytest.param("raycluster", {"adds_per_second": 10.0, "work_seconds_mean": 0.5}, 5.0, id="arrivals x work"),
        pytest.param("raycluster", {"adds_per_second": None, "work_seconds_mean": 5.0}, 0.25, id="unknown arrivals"),
        pytest.param("rayjob", {"work_seconds_mean": None}, 0.25, id="unknown work"),
        pytest.param("rayjob", POLLS | {"queue_wait_seconds_mean": 3.5}, 2.0, id="polls wait for half of their cycle"),
        pytest.param("rayjob", POLLS | {"queue_wait_seconds_mean": None}, 1.0, id="polls of unknown wait"),
        pytest.param("rayjob", POLLS | {"reconciles_per_second": None}, 0.25, id="polls of unknown rate"),
        pytest.param("raycluster", POLLS | {"queue_wait_seconds_mean": 3.5}, 0.25, id="no polls"),
    ],
)
def test_offered_workers_are_those_that_the_load_would_keep_busy(name, figures, workers):
    assert measuring.offered_workers(controller(name, **{"busy_workers_mean": 0.25} | figures)) == workers


@pytest.mark.parametrize(("workers", "seconds", "rate"), [(4.0, 0.025, 160.0), (None, 0.025, None), (4.0, 0.0, None)])
def test_each_worker_sends_one_request_after_the_other(workers, seconds, rate):
    figures = signals(loaded_client(write_api_seconds_mean=seconds), settings(concurrency=workers))
    assert measuring.estimate_bucket_demand_per_second(figures) == rate


@pytest.mark.parametrize(
    ("waiting_seconds", "created", "ready_seconds", "share"),
    [
        (50.0, 10.0, 20.0, 0.25),
        (500.0, 10.0, 20.0, 1.0),
        (None, 10.0, 20.0, 0.0),
        (50.0, 0.0, 20.0, 0.0),
        (50.0, 10.0, None, 0.0),
    ],
)
def test_queued_share_is_the_wait_of_a_cluster_in_its_time_until_ready(waiting_seconds, created, ready_seconds, share):
    starts = demand(clusters_created=created, ready_seconds_mean=ready_seconds)
    rates = measuring.measure_rates(case(saturated(waiting_key_seconds=waiting_seconds), starts))
    assert (rates.queued_share, rates.ready_seconds_mean) == (share, ready_seconds)


@pytest.mark.parametrize(("verbs", "seconds"), [(("POST", "WATCH", "PUT"), 3.0), (("POST", "WATCH"), None)])
def test_update_time_is_that_of_put_requests(verbs, seconds):
    unknown = {name: signal(name, None) for name in VerbSignals.__struct_fields__}
    timed = tuple(
        VerbSignals(**unknown | {"verb": verb, "api_seconds_mean": signal("api_seconds_mean", place)})
        for place, verb in enumerate(verbs, 1)
    )
    assert measuring.measure_rates(case(loaded_client(verbs=timed))).update_seconds_mean == seconds


@pytest.mark.parametrize(
    ("parts", "is_burst", "parallel"),
    [
        pytest.param([EIGHT], True, 8.0, id="all workers of a burst that queues"),
        pytest.param([EIGHT], False, 3.0, id="as measured without a burst"),
        pytest.param([controller(workers=8.0)], True, 3.0, id="as measured without a backlog"),
        pytest.param([EIGHT, budget(client_limiter=0.72, cpu=0.0)], False, 2.2, id="not those in the limiter"),
        pytest.param([saturated(), LIMITED], True, 1.0, id="at least one"),
        pytest.param([saturated("rayjob")], True, 3.0, id="no RayClusters"),
        pytest.param([EIGHT, settings(concurrency=None)], True, 3.0, id="unknown workers"),
    ],
)
def test_parallel_writes_are_those_of_the_working_workers(parts, is_burst, parallel):
    writes = Writes(parallel=3.0, seconds=0.5, count=100)
    assert measuring.refine_writes(writes, build_case(*parts), is_burst=is_burst).parallel == parallel


@pytest.mark.parametrize(
    ("parts", "seconds", "is_distorted"),
    [
        pytest.param([UNTIMED], 0.081, False, id="fewer writes than QPS"),
        pytest.param([UNTIMED], 0.08, True, id="as many"),
        pytest.param([UNTIMED], 0.04, True, id="more"),
        pytest.param([UNTIMED, LIMITED], 0.5, True, id="a limiter that binds"),
        pytest.param([LIMITED], 0.04, False, id="timed apart from the limiter"),
        pytest.param([throttle(0.5)], 0.5, True, id="the CPU quota"),
    ],
)
def test_write_time_is_distorted_by_waits_that_it_may_include(parts, seconds, is_distorted):
    writes = Writes(parallel=3.0, seconds=seconds, count=100)
    assert measuring.refine_writes(writes, build_case(EIGHT, *parts), is_burst=True).is_distorted is is_distorted


def test_short_queues_come_first_and_then_those_with_the_longest_total_wait():
    queues = measure_all(
        controller("unmeasured", waiting_key_seconds=None),
        controller("blocked", waiting_key_seconds=9000.0),
        saturated("rayjob", waiting_key_seconds=100.0),
        saturated("raycluster", waiting_key_seconds=200.0),
        controller("idle", busy_workers_mean=0.0, adds_per_second=0.0, waiting_key_seconds=500.0),
        controller("brief", waiting_key_seconds=0.5),
    )
    assert [queue.controller for queue in queues] == ["raycluster", "rayjob", "blocked", "brief", "unmeasured"]


def test_queue_needs_known_workers_and_a_sign_of_work():
    uncounted = saturated(max_concurrent_reconciles=None)
    assert measure_all(uncounted) == measure_all(unknown_controller(max_concurrent_reconciles=1.0)) == ()
    assert measure(uncounted, settings(concurrency=3.0)).workers == 3.0
    assert measure(saturated(busy_workers_mean=None)).is_short


BRIEF = saturated(queue_wait_seconds_mean=0.5, oldest_wait_seconds_peak=1.0)


@pytest.mark.parametrize(
    ("served", "given", "is_short"),
    [
        pytest.param(saturated(), {"lacks_capacity": True}, True, id="long waits"),
        pytest.param(saturated(), {"lacks_capacity": False}, False, id="of another cause"),
        pytest.param(BRIEF, {"lacks_capacity": True}, False, id="brief waits"),
        pytest.param(BRIEF, {"lacks_capacity": False, "is_late": True}, True, id="brief waits of a late load"),
        pytest.param(controller(queue_wait_seconds_mean=6.0), {"lacks_capacity": True}, False, id="no backlog"),
    ],
)
def test_queue_is_short_of_workers_if_its_backlog_does_harm(served, given, is_short):
    (queue,) = measuring.measure_queues(build_case(served), Policy(), **given)
    assert queue.is_short is is_short


@pytest.mark.parametrize(("utilisation", "speedup"), [(0.25, 0.0), (0.5, 0.0), (0.75, 1.5)])
def test_workers_beyond_the_target_utilisation_show_a_shortage_that_no_wait_shows(utilisation, speedup):
    busy = controller(utilisation=utilisation)
    assert measure(busy).steady_speedup == speedup
    assert measure(busy, lacks_capacity=False).steady_speedup == 0.0
    assert measure_all(busy, saturated("rayjob"))[1].steady_speedup == 0.0


@pytest.mark.parametrize(
    ("mean", "oldest", "seconds"), [(6.0, 10.0, 6.0), (6.0, 30.0, 15.0), (None, 1.0, 0.5), (None, None, 0.0)]
)
def test_wait_is_the_mean_or_half_of_the_longest(mean, oldest, seconds):
    assert measure(saturated(queue_wait_seconds_mean=mean, oldest_wait_seconds_peak=oldest)).wait_seconds == seconds


UNKNOWN_WAIT = {"queue_wait_seconds_mean": None, "oldest_wait_seconds_peak": None}


@pytest.mark.parametrize(
    ("figures", "scrapes", "speedup", "is_overloaded"),
    [
        pytest.param({"adds_per_second": 2.1}, 50, 0.0, False, id="within the rounding of rates"),
        pytest.param({"adds_per_second": 2.2}, 50, 2.2, False, id="beyond it"),
        pytest.param({"adds_per_second": 3.0}, 50, 3.0, False, id="far beyond it"),
        pytest.param({"adds_per_second": 2.1}, None, 2.1, True, id="stated arrivals exceed the reconciles"),
        pytest.param({"adds_per_second": 2.0}, None, 0.0, False, id="they equal them"),
        pytest.param({"adds_per_second": 1.0}, None, 0.0, False, id="they are fewer"),
        pytest.param({"adds_per_second": None, "reconciles_per_second": 0.5}, None, 0.0, False, id="they are unknown"),
        pytest.param({"depth_trend_per_second": 0.1}, None, 2.0, True, id="a stated queue grows"),
        pytest.param(UNKNOWN_WAIT, 50, 4.0, False, id="nothing shows how much is missing"),
        pytest.param(UNKNOWN_WAIT | {"adds_per_second": 3.0}, 50, 4.0, False, id="nor do the arrivals of a burst"),
        pytest.param(UNKNOWN_WAIT | {"adds_per_second": 3.0}, None, 3.0, True, id="stated arrivals do"),
        pytest.param({"adds_per_second": 3.0, "busy_workers_mean": None}, None, 0.0, False, id="unknown work"),
    ],
)
def test_steady_load_needs_its_offered_workers_at_the_target_utilisation(figures, scrapes, speedup, is_overloaded):
    """Two workers do two reconciles a second, and are to be half busy."""
    queue = measure(
        saturated(workers=2.0, **{"work_seconds_mean": 1.0, "reconciles_per_second": 2.0} | figures), scrapes=scrapes
    )
    assert (queue.steady_speedup, queue.is_overloaded) == (pytest.approx(speedup), is_overloaded)


def wait_in_limiter(**given):
    """Return the parts of a case whose limiter binds, although no figure gives its share."""
    return [budget(), loaded_client(limiter_wait_seconds_mean=2.0, **given)]


ROUGH_SHARE = estimated("share", 0.25, low=0.25, high=0.75)


@pytest.mark.parametrize(
    ("parts", "workers"),
    [
        pytest.param([], 8.0, id="all"),
        pytest.param([budget()], 8.0, id="no sign of a limiter"),
        pytest.param([budget(client_limiter=ROUGH_SHARE, cpu=0.1)], 6.0, id="a quarter in the limiter"),
        pytest.param([budget(client_limiter=ROUGH_SHARE)], 2.0, id="up to three quarters, beside unknown CPU time"),
        pytest.param([budget(client_limiter=1.0, cpu=0.0)], 0.08, id="never none"),
        pytest.param(wait_in_limiter(), 2.5, id="QPS x the time of a write"),
        pytest.param(wait_in_limiter(write_api_seconds_mean=None), 3.0, id="or of a usual one"),
        pytest.param(wait_in_limiter(write_api_seconds_mean=0.07), 4.0, id="at most half behind a limiter that binds"),
        pytest.param([throttle(0.25)], 6.0, id="a quarter throttled"),
        pytest.param([throttle(0.95)], 2.0, id="a throttled period still runs for a while"),
        pytest.param([throttle(None)], 4.0, id="at the CPU limit with unknown throttling"),
        pytest.param(
            [throttle(0.5, cpu_throttled_seconds=9.0), budget(cpu=ROUGH_SHARE)], 5.0, id="of the time on the CPU"
        ),
        pytest.param([throttle(0.5), LIMITED], 2.0, id="both limits"),
    ],
)
def test_workers_do_not_work_while_the_limiter_or_the_cpu_quota_stops_them(parts, workers):
    queue = measure(EIGHT, *parts)
    assert (queue.working_workers, queue.work_seconds) == pytest.approx((workers, 0.3 * workers / 8.0))


def send(posts, writes=35.0, **given):
    return loaded_client(post_requests_per_second=posts, write_requests_per_second=writes, **given)


@pytest.mark.parametrize(
    ("parts", "scrapes", "qps"),
    [
        pytest.param([send(20.0)], None, 20.0, id="creations"),
        pytest.param([send(5.0)], None, 30.0, id="other writes"),
        pytest.param([send(0.25, None)], None, 0.25, id="unknown other writes"),
        pytest.param([send(None)], None, 36.0, id="all requests if no verb is known"),
        pytest.param([send(None, requests_per_second=None)], None, 0.0, id="no known requests"),
        pytest.param([send(150.0)], None, 100.0, id="at most QPS"),
        pytest.param([demand(sustained_pods_per_second=84.0)], None, 84.0, id="Pods"),
        pytest.param([demand(sustained_pods_per_second=85.0)], None, 100.0, id="a bucket that is nearly full"),
        pytest.param([demand(sustained_pods_per_second=95.0)], None, 100.0, id="a fuller one"),
        pytest.param([LIMITED], None, 100.0, id="a limiter that binds"),
        pytest.param([LIMITED, settings(qps=None)], None, None, id="one of unknown size"),
        pytest.param([send(20.0)], 50, 18.0, id="Burst 200 passes in an episode of 100 s"),
        pytest.param([send(20.0), settings(burst=None)], 50, 20.0, id="unknown Burst"),
        pytest.param([send(1.0, 1.0)], 50, 0.0, id="fewer than Burst"),
    ],
)
def test_used_qps_is_the_rate_of_the_busiest_bucket(parts, scrapes, qps):
    assert measure(*parts, scrapes=scrapes).usage["qps"] == qps


@pytest.mark.parametrize(
    ("used", "limit", "throttled", "cores"),
    [
        pytest.param(0.2, 0.5, 0.2, 0.2, id="the mean"),
        pytest.param(0.2, 0.5, 0.25, 0.5, id="all of a limit that often throttles"),
        pytest.param(0.6, 0.5, 0.0, 0.5, id="at most the limit"),
        pytest.param(0.2, 0.0, 0.5, 0.2, id="no limit"),
        pytest.param(None, 0.5, 0.0, 0.0, id="unknown use"),
        pytest.param(None, None, 0.5, None, id="a limit of unknown size binds"),
    ],
)
def test_used_cores(used, limit, throttled, cores):
    assert measure(throttle(throttled, cpu_cores=used, cpu_limit_cores=limit)).usage["cpu_cores"] == cores


@pytest.mark.parametrize(
    ("parts", "queueing_seconds", "speedup"),
    [
        pytest.param([EIGHT], 0.1, 3.0, id="a third of a write in its queue"),
        pytest.param([EIGHT], 0.03, 10.0, id="as long as a usual write"),
        pytest.param([EIGHT], 0.029, None, id="less"),
        pytest.param([EIGHT], 0.4, 1.0, id="full"),
        pytest.param([EIGHT, loaded_client(update_seconds_median=0.01)], None, None, id="not measured"),
        pytest.param([saturated()], 0.1, None, id="a single worker"),
        pytest.param([EIGHT, throttle(0.5)], 0.1, None, id="answers that are read late"),
    ],
)
def test_queue_at_the_api_server_shows_how_much_more_it_can_do(parts, queueing_seconds, speedup):
    requests = loaded_client(write_api_seconds_mean=0.3, queueing_seconds_mean=queueing_seconds)
    assert measure(*parts, requests).max_server_speedup == pytest.approx(speedup)


@pytest.mark.parametrize(
    ("figures", "shares", "count", "factor"),
    [
        pytest.param({"queue_wait_seconds_mean": 7.0}, FREE, 21.0, 3.0, id="without their wait"),
        pytest.param({"queue_wait_seconds_mean": 9.5}, LIMITED, 26.0, 4.0, id="and without that in the limiter"),
        pytest.param({"queue_wait_seconds_mean": None}, FREE, 7.0, 1.0, id="unknown wait"),
        pytest.param({"reconciles_per_second": None, "work_seconds_mean": None}, FREE, 0.0, 3.0, id="unknown work"),
    ],
)
def test_polls_get_as_frequent_as_their_timer_allows(figures, shares, count, factor):
    queue = measure(saturated("rayjob", **POLLS | figures), shares)
    assert (queue.poll_seconds, queue.polled_count, queue.max_rate_factor) == (3.0, count, factor)


@pytest.mark.parametrize(("objects", "keys"), [(20.0, 20.0), (3.0, 8.0), (0.0, None), (None, None)])
def test_objects_bound_the_workers_that_can_be_busy(objects, keys):
    assert measure(EIGHT, demand(objects={"raycluster": signal("objects", objects)})).keys == keys


@pytest.mark.parametrize(("share", "callers"), [(0.9, ["rayjob"]), (0.1, [])])
def test_only_controllers_with_slow_calls_wait_for_them(share, callers):
    queues = measure_all(saturated(), saturated("rayjob"), budget(external=estimated("external", share, low=share)))
    assert [queue.controller for queue in queues if queue.waits_for_calls] == callers


@pytest.mark.parametrize(
    ("requests", "share"),
    [
        pytest.param({"api_seconds": 10.0}, 0.9, id="few writes"),
        pytest.param({"api_seconds": 90.0}, 0.1, id="a burst at a full API server"),
        pytest.param({"api_seconds": 150.0}, 0.0, id="Events are sent beside the workers"),
        pytest.param({"api_seconds": None, "write_requests_per_second": 1.5}, 0.25, id="untimed writes"),
    ],
)
def test_poll_takes_only_the_time_that_api_requests_leave(requests, share):
    jobs = controller("rayjob", busy_worker_seconds=100.0, **POLLS)
    queue = measure(jobs, loaded_client(limiter_wait_seconds=0.0, **requests))
    assert queue.poll_share == pytest.approx(share)
