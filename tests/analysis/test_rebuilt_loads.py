"""Loads that are rebuilt from metrics, and long or large ones that are reduced."""

from dataclasses import replace
from random import Random
from statistics import fmean

import pytest

from advisor import Options, RecordingSource, analyse
from advisor.analysis.inputs.loading import load_source
from advisor.analysis.inputs.operating_points import list_points
from advisor.model.advice import Direction
from advisor.model.inputs.source_data import SeriesStore
from advisor.report.summary.action_wording import describe_action
from advisor.simulator.fitting.reduced_load import ReducedLoad, list_sizes
from advisor.simulator.parameters import OperatorSettings, QueueKind
from advisor.simulator.simulation import simulate
from advisor.simulator.workload import Arrival, Existing, Restart, Scaling, Workload
from benchmarks.regret.loads import DrawnLoad, Server
from benchmarks.regret.world import World
from fakes.reports import UNSIMULATED
from tests.analysis.forecast_runs import REAL

SERVER = Server(0.04, 1000.0, 0.0, dashboard_seconds=0.2, pod_start_seconds=0.05, cpu_factor=1.0)
NEW = OperatorSettings()
OLD = OperatorSettings(queue=QueueKind.CLASSIC, events_as_series=False)
EVERYTHING, METRICS, SPARSE = range(3)


def clusters(count, workers, every_seconds=0.0, **more):
    return tuple(Arrival(index * every_seconds, f"a/c{workers}-{index}", workers, **more) for index in range(count))


def observe(tmp_path, workload, level=METRICS, settings=NEW, server=SERVER):
    return World(DrawnLoad(1, "", workload, settings, server, 1.0)).record(tmp_path)[level]


def get_point(source, index=0):
    loaded = load_source(source)
    return list(list_points("x", loaded, loaded.info.window))[index].point


@pytest.mark.parametrize(
    ("name", "count", "workers"),
    [("defaults-80x3", 80, 3), ("defaults-6x50", 6, 50), ("defaults-1.6", 50, 3), ("classic-60x5-run1", 60, 5)],
)
@pytest.mark.long
def test_clusters_of_a_real_operator_are_rebuilt_from_its_metrics(name, count, workers):
    sizes = list_sizes(get_point(RecordingSource(REAL / name), 1).workload)
    assert len(sizes) == count
    assert sum(sizes) == pytest.approx(count * workers, rel=0.02)


@pytest.mark.parametrize("settings", [NEW, OLD], ids=["1.8", "1.6"])
@pytest.mark.parametrize("level", [METRICS, SPARSE], ids=["2 s", "30 s"])
@pytest.mark.long
def test_huge_cluster_stands_out_from_the_small_ones(tmp_path, settings, level):
    workload = Workload(arrivals=(*clusters(1, 200), *clusters(15, 2, 0.5)))
    *small, huge = sorted(list_sizes(get_point(observe(tmp_path, workload, level, settings)).workload))
    assert (len(small), huge) == (15, pytest.approx(200, rel=0.15))


def test_equal_clusters_are_rebuilt_without_the_buckets_of_the_histogram(tmp_path):
    source = observe(tmp_path, Workload(arrivals=clusters(30, 4)))
    store = SeriesStore(series for series in source.store if not series.name.endswith("_bucket"))
    assert list_sizes(get_point(replace(source, store=store)).workload) == [4] * 30


@pytest.mark.long
def test_long_reconciles_without_new_clusters_are_scale_ups(tmp_path):
    existing = tuple(Existing(f"a/old-{index}", 1) for index in range(20))
    workload = Workload(existing=existing, scalings=tuple(Scaling(0.0, item.key, 9) for item in existing))
    rebuilt = get_point(observe(tmp_path, workload)).workload
    assert rebuilt.arrivals == ()
    assert list_sizes(rebuilt) == [8] * 20


@pytest.mark.long
def test_start_of_pods_is_known_only_from_clusters_that_hardly_waited(tmp_path):
    slow = replace(SERVER, pod_start_seconds=6.0)
    burst = tuple(replace(item, at_seconds=40.0) for item in clusters(60, 3))
    hidden = get_point(observe(tmp_path / "a", Workload(arrivals=burst), server=slow)).measured
    shown = get_point(observe(tmp_path / "b", Workload(arrivals=(*clusters(4, 2, 5.0), *burst)), server=slow)).measured
    assert hidden.ready_seconds_mean is None
    assert shown.pod_running_seconds == pytest.approx(6.0, rel=0.15)


@pytest.mark.parametrize("level", [EVERYTHING, METRICS])
@pytest.mark.long
def test_jobs_that_come_and_go_keep_their_run_time(tmp_path, level):
    jobs = clusters(60, 1, 1.0, kind="RayJob", run_seconds=15.0)
    point = get_point(
        observe(tmp_path, Workload(arrivals=jobs, duration_seconds=80.0), level, replace(NEW, concurrency=4))
    )
    assert {item.kind for item in point.workload.arrivals} == {"RayJob"}
    assert point.workload.arrivals[0].run_seconds == pytest.approx(15.0, rel=0.2)


@pytest.mark.long
def test_services_that_only_run_get_a_simulated_forecast(tmp_path):
    services = tuple(Existing(f"a/service-{index}", 1, kind="RayService") for index in range(20))
    report = analyse(observe(tmp_path, Workload(existing=services, duration_seconds=30.0)), Options())
    assert report.advice.concurrency.value >= 20 * 0.4 / 2.4
    assert (report.predictions[0].controller, report.predictions[0].simulated) == ("rayservice", True)


@pytest.mark.long
def test_long_load_is_simulated_by_its_worst_part(tmp_path):
    burst = tuple(replace(item, at_seconds=150.0) for item in clusters(40, 5))
    workload = Workload(arrivals=(*clusters(300, 2, 1.0), *burst))
    sizes = list_sizes(get_point(observe(tmp_path, workload, EVERYTHING)).workload)
    assert sizes.count(5) == 40
    assert len(sizes) < 200


@pytest.mark.untraced
@pytest.mark.parametrize("arrivals", [clusters(300, 4), clusters(6, 250)], ids=["many", "large"])
@pytest.mark.long
def test_reduced_run_stands_for_the_whole_load(tmp_path, arrivals):
    point = get_point(observe(tmp_path, Workload(arrivals=arrivals), EVERYTHING))
    load, settings = ReducedLoad(point, Random), replace(NEW, concurrency=4)
    inputs = (point.workload, settings, load.calibration.world)
    whole, reduced = simulate(*inputs, Random(1)), simulate(*load.reduce(*inputs), Random(1))
    assert reduced.events < whole.events / 2
    assert fmean(load.list_delay_seconds(reduced)) == pytest.approx(whole.delay_seconds_mean, rel=0.1)


@pytest.mark.long
def test_unknown_cpu_limit_gets_a_least_value_in_the_patch(tmp_path):
    throttled = replace(NEW, cpu_limit_cores=0.1)
    report = analyse(observe(tmp_path, Workload(arrivals=clusters(80, 3)), SPARSE, throttled), Options())
    assert report.advice.cpu_cores.direction is Direction.RAISE
    assert report.advice.cpu_cores.value == report.advice.min_cpu_cores > 0.1
    assert "CPU limit" in describe_action(report).text
    assert "cpu" in report.advice.patches[0].text


@pytest.mark.parametrize("count", [25, 15])
@pytest.mark.long
def test_backlog_between_two_scrapes_is_found_by_the_counters(tmp_path, count):
    burst = tuple(replace(item, at_seconds=8.0) for item in clusters(count, 3))
    report = analyse(observe(tmp_path, Workload(arrivals=burst), SPARSE), UNSIMULATED)
    assert report.figures["controllers.raycluster.depth_peak"].value == 0.0
    assert report.findings[0].code == "workers-saturated"


@pytest.mark.parametrize("settings", [NEW, OLD], ids=["1.8", "1.6"])
@pytest.mark.long
def test_restart_and_resync_change_no_setting(tmp_path, settings):
    existing = tuple(Existing(f"a/old-{index}", 1) for index in range(400))
    workload = Workload(existing=existing, restarts=(Restart(0.0),), duration_seconds=280.0)
    report = analyse(observe(tmp_path, workload, METRICS, replace(settings, cpu_limit_cores=0.1)), Options())
    assert report.findings[0].code in ("resync-load", "cpu-limited")
    assert not report.advice.changes_settings
