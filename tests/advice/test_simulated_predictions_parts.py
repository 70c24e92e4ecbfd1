"""When the simulator reproduces a load, and what is read from its runs. The loads are tiny, so that runs are quick."""

import math
import random
from dataclasses import replace
from functools import cache
from statistics import fmean

import pytest

from advisor.advice.loads.simulated_predictions import Reproduction, SimulatedLoad, rate_run, reproduce_load
from advisor.model.incident import Objective, Request, RequestKind
from advisor.model.inputs.policy import Policy
from advisor.model.setting_values import Sizing
from advisor.simulator.fitting.operating_point import PollingFigures
from advisor.simulator.forecast import QUANTITIES, Estimate, Forecast, ForecastTask, forecast
from advisor.simulator.parameters import OperatorSettings
from advisor.simulator.run_result import RequestResult
from advisor.simulator.workload import Arrival, Existing, Workload
from tests.advice.built_loads import hide_limiter
from tests.simulator.points import TRUTH, point, simulate_point

ONE = OperatorSettings(concurrency=1, burst=150)
NOW = Sizing(1.0, 100.0, math.inf)
SIX = Workload(arrivals=tuple(Arrival(0.0, f"team/rc-{index}", 2) for index in range(6)))
POINT, RUN = point(ONE, SIX), simulate_point(ONE, SIX)


def remeasure(at=POINT, **figures):
    return replace(at, measured=replace(at.measured, **figures))


def reproduce(*points, delays=(), **policy):
    return reproduce_load(points, delays, Policy(**policy), random.Random)


@cache
def reproduce_once(at):
    return reproduce(at)


def make_load(at=POINT, *, like=None, world=None, source=random.Random, **figures):
    """Return a point in the simulator, with the calibration of another if it is only ``like`` that."""
    found = replace(reproduce_once(like or at), point=at, **figures)
    calibration = replace(found.calibration, world=replace(found.calibration.world, **world or {}))
    return SimulatedLoad(replace(found, calibration=calibration), source, Objective(), lambda qps: round(2 * qps))


def poll(count, seconds=12.0):
    """Return the point of some running RayJobs whose polls keep the worker busy, and its true run."""
    jobs = tuple(Existing(f"team/job-{index}", 0, kind="RayJob") for index in range(count))
    workload, world = Workload(existing=jobs, duration_seconds=seconds), replace(TRUTH, dashboard_seconds=0.5)
    run = simulate_point(ONE, workload, world)
    polls = run.controller("rayjob")
    figures = PollingFigures("rayjob", polls.reconcile_seconds_mean, polls.queue_wait_seconds_mean)
    return remeasure(point(ONE, workload, world=world), polling=figures), run


POLLS, POLLED_RUN = poll(10)


def test_reproduction_has_the_figures_of_the_true_run():
    found = reproduce_once(POINT)
    assert found.requests_per_second == pytest.approx(RUN.request_count / RUN.run_seconds, rel=0.1)
    assert 0.5 < found.cpu_cores * RUN.run_seconds / RUN.cpu_seconds < 2.0  # without a limit, CPU time is not fitted
    assert (found.delay_seconds, found.run_seconds) == pytest.approx((RUN.delay_seconds_mean, RUN.run_seconds), rel=0.1)


@pytest.mark.parametrize(
    ("figure", "factor", "is_reproduced"),
    [
        ("ready_seconds_mean", 1.25, True),
        ("ready_seconds_mean", 1.5, False),
        ("ready_seconds_mean", 0.7, False),
        ("queue_wait_seconds_mean", 2.5, True),
        ("queue_wait_seconds_mean", 4.0, False),
        ("busy_worker_seconds", None, False),
        ("ready_seconds_mean", None, True),
    ],
)
def test_run_has_to_match_the_time_until_ready_closely_and_the_queue_wait_roughly(figure, factor, is_reproduced):
    at = remeasure(**{figure: factor and factor * getattr(POINT.measured, figure)})
    assert (reproduce(at) is not None) is is_reproduced


def test_work_has_to_match_however_short_it_is():
    small = point(ONE, Workload(arrivals=SIX.arrivals[:1]))
    assert reproduce(small) is not None
    assert reproduce(remeasure(small, busy_worker_seconds=0.05, ready_seconds_mean=None)) is None
    assert reproduce(remeasure(POLLS, polling=PollingFigures("rayjob", 0.0001, 0.0))) is None


def test_time_until_ready_from_metrics_need_not_match():
    assert reproduce(replace(remeasure(ready_seconds_mean=30.0), is_rebuilt=True)) is not None


@pytest.mark.parametrize(("added_seconds", "is_reproduced"), [(0.15, True), (0.4, False)])
def test_tenths_of_a_second_are_noise(added_seconds, is_reproduced):
    at = point(ONE, Workload(arrivals=(Arrival(0.0, "team/small", 0),)))
    later = remeasure(at, ready_seconds_mean=at.measured.ready_seconds_mean + added_seconds)
    assert (reproduce(later) is not None) is is_reproduced


@pytest.mark.parametrize(("factor", "is_reproduced"), [(1.0, True), (1.7, True), (2.5, False), (0.5, False)])
def test_queue_wait_of_polls_has_to_match_within_a_half(factor, is_reproduced):
    polling = POLLS.measured.polling
    at = remeasure(POLLS, polling=replace(polling, queue_wait_seconds_mean=factor * polling.queue_wait_seconds_mean))
    assert (reproduce(at) is not None) is is_reproduced


@pytest.mark.parametrize(("added_seconds", "is_reproduced"), [(-1.0, True), (0.2, True), (0.8, False)])
def test_slowest_requests_of_a_run_need_half_of_the_measured_delay_less_noise(added_seconds, is_reproduced):
    delays = [2.0 * seconds + added_seconds for seconds in sorted(RUN.delay_seconds)[-2:]]
    assert (reproduce(POINT, delays=delays) is not None) is is_reproduced


def test_run_without_requests_does_not_reproduce_their_delay():
    assert reproduce(POLLS, delays=[1.0]) is None


def test_first_point_that_can_forecast_is_taken():
    wrong, empty = remeasure(ready_seconds_mean=30.0), replace(POINT, workload=Workload(duration_seconds=10.0))
    hidden = hide_limiter(point(OperatorSettings(qps=1.0, burst=1), Workload(arrivals=SIX.arrivals[:2])))
    assert reproduce(empty, wrong, hidden, POINT, replace(POINT)).point is POINT
    assert not reproduce(hidden, wrong).can_forecast
    assert reproduce(empty) is None


@pytest.mark.parametrize(("most_pods", "is_simulated"), [(22, False), (23, True), (24, True)])
def test_all_pods_count_towards_the_limit_of_a_simulation(most_pods, is_simulated):
    """Six new clusters have three Pods each, and one that exists has five."""
    at = replace(POINT, workload=replace(SIX, existing=(Existing("team/old", 4),)))
    assert (reproduce(at, most_simulated_pods=most_pods) is not None) is is_simulated


@pytest.mark.parametrize(
    ("is_assumed", "work_seconds", "is_kept"), [(True, 0.0, True), (False, 0.01, True), (True, 0.01, False)]
)
def test_reproduction_survives_json_unless_it_has_a_guessed_capacity(is_assumed, work_seconds, is_kept):
    found = reproduce_once(POINT)
    world = replace(found.calibration.world, server_work_seconds=work_seconds)
    found = replace(found, calibration=replace(found.calibration, world=world, is_capacity_assumed=is_assumed))
    assert Reproduction.decode(found.encode()) == (found if is_kept else None)


def test_reproduction_of_another_version_is_dropped():
    assert Reproduction.decode('{"point": 1}') is None


def build_run(delays=(), pod_count=0, poll_seconds=None, utilisation=0.1, **fields):
    """Return a run of 90 s."""
    requests = tuple(
        Request(kind=RequestKind.RAYCLUSTER, subject="", turns=((0.0, delay),), pod_count=pod_count) for delay in delays
    )
    polls = replace(
        RUN.controllers[0], controller="rayjob", queue_wait_seconds_mean=poll_seconds, utilisation=utilisation
    )
    figures = {"run_seconds": 90.0, "requests": (), "server_requests": 0, "cpu_seconds": 0.0}
    return replace(RUN, user_requests=requests, controllers=(polls,), **figures | fields)


@pytest.mark.parametrize(
    ("run", "outcome"),
    [
        pytest.param(build_run(range(20, 0, -1)), (10.5, 1.9), id="one request in twenty may be late"),
        pytest.param(build_run([4.0, 8.0], pod_count=100), (6.0, 0.4), id="large ones have more time"),
        pytest.param(build_run([4.0, 8.0], poll_seconds=3.0), (9.0, 0.8), id="a poll adds its wait"),
        pytest.param(build_run(poll_seconds=3.0), (3.0, 0.3), id="only polls"),
    ],
)
def test_outcome_is_the_mean_delay_and_the_strain_of_the_slow_requests(run, outcome):
    assert rate_run(run, Objective()) == outcome


def build_forecast(run=RUN, **estimates):
    made = tuple(Estimate(quantity, value, value / 2.0, value * 2.0) for quantity, value in estimates.items())
    return Forecast(run.settings, made, run, is_beyond=False)


WRITES = tuple(
    RequestResult("POST", kind, 1, 2150, 0.0, 0.0) for kind in ("Event", "Event", "Pod", "Service", "Service")
)


@pytest.mark.parametrize(
    ("run", "estimates", "headroom"),
    [
        pytest.param(build_run([2.0]), {}, 5.0, id="the delay"),
        pytest.param(build_run([2.0]), {"delay_seconds_mean": 3.0}, 2.5, id="at the slow end of its interval"),
        pytest.param(build_run([2.0]), {"delay_seconds_mean": 0.0}, 5.0, id="without one"),
        pytest.param(build_run(utilisation=20 / 90), {}, 5.0, id="busy workers"),
        pytest.param(build_run(cpu_seconds=10.0, settings=replace(ONE, cpu_limit_cores=0.5)), {}, 5.0, id="CPU"),
        pytest.param(build_run(requests=WRITES), {}, 5.0, id="Pods beyond Burst"),
        pytest.param(build_run(requests=WRITES, settings=replace(ONE, qps=1.0)), {}, 0.05, id="at a low QPS"),
        pytest.param(build_run(utilisation=0.005, settings=replace(ONE, qps=-1.0)), {}, 100 / 0.45, id="no limiter"),
        pytest.param(build_run(server_requests=2000), {}, 5.0, id="the API server"),
    ],
)
def test_headroom_is_that_of_the_fullest_resource(run, estimates, headroom):
    """A resource may be busy for the 90 s of the run, and the 10 s that the objective allows."""
    load = make_load(world={"server_work_seconds": 0.01})
    assert load.estimate_headroom(build_forecast(run, **estimates)) == pytest.approx(headroom)


def list_present(load, delay_seconds=None):
    made = build_forecast(**dict.fromkeys(QUANTITIES, 8.0))
    return {item.quantity: item.now for item in load.list_predictions(made, delay_seconds) if item.unit == "seconds"}


FIGURES = {"makespan_seconds": 9.0, "ready_seconds_mean": 7.0, "queue_wait_seconds_mean": 4.0}
TIMED = remeasure(**FIGURES, limiter_wait_seconds_mean=None)


def test_predictions_start_from_the_measured_figures():
    load = make_load(TIMED, like=POINT, delay_seconds=5.0)
    present = {
        "delay_seconds_mean": 6.0,
        "ready_seconds_mean": 7.0,
        "queue_wait_seconds_mean": 4.0,
        "drain_seconds": 9.0,
    }
    assert list_present(load, 6.0) == present
    assert list_present(load)["delay_seconds_mean"] == 5.0


def test_prediction_has_the_interval_of_its_estimate_and_a_wait_names_its_controller():
    made = build_forecast(makespan_seconds=6.0, queue_wait_seconds_mean=2.0)
    wait, drain, *_ = predictions = list(make_load().list_predictions(made, None))
    assert [(item.low, item.then, item.high, item.controller) for item in (wait, drain)] == [
        (1.0, 2.0, 4.0, "raycluster"),
        (3.0, 6.0, 12.0, ""),
    ]
    assert all(item.simulated for item in predictions)


@pytest.mark.parametrize(("seconds", "is_predicted"), [(0.0009, False), (0.001, True)])
def test_time_below_a_millisecond_is_not_predicted(seconds, is_predicted):
    predictions = make_load().list_predictions(build_forecast(limiter_wait_seconds_mean=seconds), None)
    assert any(item.quantity == "limiter_wait_seconds_mean" for item in predictions) is is_predicted


@pytest.mark.parametrize(
    ("cluster_seconds", "poll_seconds", "controller", "present"),
    [
        (4.0, 0.9, "raycluster", {"ready_seconds_mean": 7.0, "queue_wait_seconds_mean": 4.0}),
        (4.0, 1.0, "rayjob", {"queue_wait_seconds_mean": 1.0}),
        (None, 0.1, "rayjob", {"queue_wait_seconds_mean": 0.1}),
    ],
)
def test_polls_lead_from_a_quarter_of_the_wait_of_clusters(cluster_seconds, poll_seconds, controller, present):
    at = remeasure(TIMED, queue_wait_seconds_mean=cluster_seconds, polling=PollingFigures("rayjob", 0.1, poll_seconds))
    load = make_load(at, like=POINT, delay_seconds=None)
    assert (load.controller, list_present(load)) == (controller, present)


@pytest.mark.parametrize(("kind", "name"), [("RayJob", "rayjob"), ("RayService", "rayservice")])
def test_new_owners_bring_their_controller_and_no_time_until_ready(kind, name):
    load = make_load(replace(POINT, workload=Workload(arrivals=(Arrival(0.0, "team/a", 1, kind=kind),))), like=POINT)
    controllers = ("networkpolicy", "raycluster", "rayjob", "rayservice")
    assert list(filter(load.has_controller, controllers)) == ["raycluster", name]
    assert "ready_seconds_mean" not in list_present(load)


@pytest.mark.parametrize(
    ("cpu_seconds", "simulated_cores", "cores"), [(10.0, 0.25, [(0.5, 1.5)]), (None, 0.25, []), (10.0, 0.0, [])]
)
def test_measured_cpu_use_rises_by_the_factor_between_the_runs(cpu_seconds, simulated_cores, cores):
    figures = {"run_seconds": 20.0, "cpu_cores": simulated_cores, "requests_per_second": 30.0}
    load = make_load(remeasure(cpu_seconds=cpu_seconds), like=POINT, **figures)
    run = build_run(run_seconds=8.0, cpu_seconds=6.0, requests=(RequestResult("POST", "Pod", 80, 80, 0.0, 0.0),))
    rates = [(item.now, item.then) for item in load.list_predictions(build_forecast(run), None)]
    assert rates == [(30.0, 10.0), *cores]


@pytest.mark.parametrize(
    ("limit", "sizing", "changes"),
    [
        pytest.param(None, Sizing(4.0, 100.0, math.inf), {"concurrency": 4}, id="Burst stays with QPS"),
        pytest.param(None, Sizing(1.0, 300.0, math.inf), {"qps": 300.0, "burst": 600}, id="and rises with it"),
        pytest.param(None, Sizing(1.0, 50.0, math.inf), {"qps": 50.0, "burst": 100}, id="or falls"),
        pytest.param(None, Sizing(1.0, math.inf, math.inf), {"qps": -1.0}, id="no limiter"),
        pytest.param(None, Sizing(1.0, 100.0, 0.5), {}, id="a CPU limit that the calibration lacks"),
        pytest.param(1.0, Sizing(1.0, 100.0, 0.5), {"cpu_limit_cores": 0.5}, id="another CPU limit"),
        pytest.param(1.0, NOW, {}, id="none any more"),
    ],
)
def test_forecast_runs_with_the_settings_of_a_sizing(limit, sizing, changes):
    at = replace(POINT, settings=replace(ONE, cpu_limit_cores=limit), workload=Workload(arrivals=SIX.arrivals[:1]))
    assert make_load(at, like=POINT).forecast(sizing).settings == replace(ONE, **changes)


def test_new_cpu_limit_spreads_the_measured_cpu_time():
    """Two CPU-seconds take twenty seconds with a tenth of a core, and the mean request waits for most of them."""
    load = make_load(remeasure(cpu_seconds=2.0), like=POINT)
    assert load.get_delay_seconds(replace(NOW, cpu_cores=0.1)) == pytest.approx(20.0, rel=0.25)
    assert load.get_delay_seconds(NOW) == pytest.approx(RUN.delay_seconds_mean, rel=0.1)
    unmeasured = make_load(remeasure(cpu_seconds=None), like=POINT)
    assert unmeasured.get_delay_seconds(replace(NOW, cpu_cores=0.1)) < 1.1 * RUN.delay_seconds_mean


def test_outcome_does_not_depend_on_the_settings_that_were_tried_before():
    sizings = [Sizing(workers, qps, math.inf) for workers, qps in ((1, 2), (1, 100), (1, 1), (4, 300), (1, 300))]
    load, alone = make_load(), [make_load().get_outcome(sizing) for sizing in sizings]
    assert list(map(load.get_outcome, sizings)) == alone
    assert len(set(alone)) == 4


def test_higher_qps_needs_no_run_once_no_request_waits_for_the_limiter():
    seeds = []
    load = make_load(source=lambda seed: seeds.append(seed) or random.Random(seed))
    for qps in (1.0, 100.0, 200.0, 300.0, 100.0):
        load.get_outcome(replace(NOW, qps=qps))
    assert len(seeds) == 2


def test_forecast_for_many_running_jobs_takes_fewer_runs():
    def count_runs(job_count):
        jobs = tuple(Existing(f"team/job-{index}", 0, kind="RayJob") for index in range(job_count))
        at = replace(POINT, workload=Workload(existing=jobs, duration_seconds=1.0))
        seeds = []
        polled = remeasure(at, polling=PollingFigures("rayjob", 0.01, 9.0))
        make_load(polled, like=POINT, source=lambda seed: seeds.append(seed) or random.Random(seed)).forecast(NOW)
        return len(seeds)

    assert count_runs(128) < count_runs(4)


def test_small_load_has_the_forecast_of_a_what_if_run():
    load = make_load()
    assert load.forecast(NOW).estimates == forecast(ForecastTask(SIX, ONE, load.calibration), random.Random).estimates


def test_outcome_agrees_with_the_true_run():
    assert make_load().get_outcome(NOW) == pytest.approx(rate_run(RUN, Objective()), rel=0.1)


def test_each_pod_of_a_request_adds_its_allowance():
    load = make_load(replace(POINT, workload=Workload(arrivals=(Arrival(0.0, "team/a", 9),))), like=POINT)
    seconds, strain = load.get_outcome(NOW)
    assert seconds / strain == pytest.approx(11.0)


def add_ordinary(count):
    """Return the point of the burst with some small requests after it, which wait for nothing."""
    ordinary = tuple(Arrival(5.0 + index, f"team/alone-{index}", 0) for index in range(count))
    return point(ONE, Workload(arrivals=SIX.arrivals + ordinary))


def test_only_the_requests_of_a_burst_were_held_up():
    assert reproduce(add_ordinary(1)).held_up_ratio == 6 / 7
    assert reproduce(POLLS).held_up_ratio == 1.0


def test_ordinary_requests_around_a_burst_dilute_its_mean_but_not_its_outcome():
    at = add_ordinary(6)
    assert make_load(at).get_outcome(NOW).seconds == pytest.approx(RUN.delay_seconds_mean, rel=0.1)
    assert make_load(at).get_delay_seconds(NOW) == pytest.approx(RUN.delay_seconds_mean / 2.0, rel=0.2)


def test_stragglers_beside_polls_are_left_out_of_the_runs_and_of_the_share_that_was_held_up():
    late = (Arrival(30.0, "team/late", 0), Arrival(60.0, "team/later", 0))
    at = remeasure(
        replace(POINT, workload=Workload(arrivals=SIX.arrivals + late)), polling=PollingFigures("rayjob", 0.1, 0.0)
    )
    load = make_load(at, like=POINT, held_up_ratio=3 / 8)
    delays = sorted(make_load().forecast(NOW).result.delay_seconds)
    assert (load.get_delay_seconds(NOW), load.get_outcome(NOW).seconds) == pytest.approx(
        (fmean(delays), fmean(delays[3:]))
    )


def test_load_without_requests_has_the_wait_of_its_polls():
    load, seconds = make_load(POLLS), POLLED_RUN.get_queue_wait_seconds("rayjob")
    assert (load.has_controller("rayjob"), load.get_delay_seconds(NOW)) == (True, pytest.approx(seconds, rel=0.25))
    wait = load.forecast(NOW).estimate("queue_wait_seconds_mean")
    assert 0.25 * seconds < wait.low < 0.8 * seconds < 1.25 * seconds < wait.high < 4.0 * seconds


@pytest.mark.parametrize(
    ("work_seconds", "workers", "has_polls", "writes"),
    [
        (0.03, 6.0, False, 33.0),
        (0.008, 6.0, False, 120.0),
        (0.03, 6.0, True, None),
        (0.005, 1.0, False, None),
        (0.0, 6.0, False, None),
    ],
)
def test_capacity_is_named_only_if_the_writes_of_a_burst_reach_it(work_seconds, workers, has_polls, writes):
    at = remeasure(polling=PollingFigures("rayjob", 0.1, 0.0) if has_polls else None)
    load = make_load(at, like=POINT, world={"server_work_seconds": work_seconds})
    assert load.get_capacity_if_reached(replace(NOW, concurrency=workers)) == writes


def test_intervals_of_a_large_load_are_those_of_its_reduced_runs_at_its_own_scale():
    """A reduced run has shorter delays, but the same wait of each request in the limiter."""

    def list_widths(workers):
        workload = Workload(arrivals=(Arrival(0.0, "team/large", workers),))
        at = replace(POINT, workload=workload, settings=replace(ONE, qps=5.0, burst=1))
        made = make_load(at, like=POINT).forecast(replace(NOW, qps=5.0))
        estimates = map(made.estimate, ("delay_seconds_mean", "limiter_wait_seconds_mean"))
        return [(estimate.high - estimate.low) / estimate.value for estimate in estimates]

    assert list_widths(900) == pytest.approx(list_widths(20), rel=0.4)
