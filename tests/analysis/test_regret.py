"""A sample of `make regret` with small drawn loads, and the rules by which it scores."""

from dataclasses import replace
from itertools import product

import pytest
from msgspec.structs import replace as replace_fields

from advisor import Options, analyse
from advisor.simulator.parameters import OperatorSettings
from advisor.simulator.workload import Arrival, Workload
from benchmarks.regret.loads import PLATFORM_SHAPES, SMALL, DrawnLoad, Server, draw_platform
from benchmarks.regret.scoring import (
    BASELINES,
    GRID_QPS,
    GRID_WORKERS,
    apply_patch,
    find_best_seconds,
    is_close,
    make_baselines,
    make_grid_settings,
    score_settings,
)
from benchmarks.regret.table import format_tables
from benchmarks.regret.trial import Outcome, run_trial
from benchmarks.regret.world import LEVELS, World

KNOWN_MISSES = {
    # From this evidence the report calls each of these short loads healthy, and changes nothing or too little.
    ("3-scale-ups", "every 30 s"),
    ("5-jobs", "every 30 s"),
    ("6-services", "every 30 s"),
}
SERVER = Server(0.05, 2000.0, 0.0, dashboard_seconds=0.1, pod_start_seconds=0.05, cpu_factor=1.0)
WEAK_SERVER = replace(SERVER, writes_per_second=40.0)
START = OperatorSettings(cpu_limit_cores=0.1)


def make_world(count, workers, server=SERVER, settings=START, folder=None):
    workload = Workload(arrivals=tuple(Arrival(0.0, f"a/new-{index}", workers) for index in range(count)))
    return World(DrawnLoad(1, "burst", workload, settings, server, 1.0), folder=folder)


def score_baselines(world):
    return {name: score_settings(world, settings) for name, settings in make_baselines(world.load.settings).items()}


@pytest.mark.parametrize(
    ("wait", "best", "expected"), [(25, 20, True), (26, 20, False), (2.5, 0.5, True), (2.6, 0.5, False)]
)
def test_close_means_within_a_quarter_or_two_seconds(wait, best, expected):
    assert is_close(wait, best) is expected


def test_generous_settings_are_close_on_a_strong_server_but_spend_more_than_needed():
    scores = score_baselines(make_world(40, 2))
    generous = scores["generous"]
    assert not scores["unchanged"].is_close
    assert (generous.is_close, generous.is_harmful, generous.is_needless) == (True, False, False)
    assert (generous.is_qps_needless, generous.oversized) == (True, ("CPU",))


def test_generous_settings_overload_a_weak_server():
    scores = score_baselines(make_world(32, 8, WEAK_SERVER, OperatorSettings(concurrency=4)))
    assert scores["generous"].is_overloading
    assert scores["generous"].is_harmful
    assert not scores["unchanged"].is_harmful


def test_qps_that_the_load_needs_is_not_needless():
    world = make_world(20, 8, settings=OperatorSettings(qps=10.0, burst=20))
    assert not score_baselines(world)["generous"].is_qps_needless


def test_any_change_for_a_load_without_trouble_is_needless():
    scores = score_baselines(make_world(1, 1))
    assert [score.is_needless for score in scores.values()] == [False, True, True]


@pytest.mark.parametrize("writes_per_second", [100.0, 400.0, 2000.0])
def test_short_search_finds_the_best_of_the_whole_grid(writes_per_second):
    world = make_world(24, 5, replace(SERVER, writes_per_second=writes_per_second))
    cells = (make_grid_settings(START, *values) for values in product(GRID_WORKERS, GRID_QPS))
    assert find_best_seconds(world) <= 1.05 * min(world.run(settings).wait_seconds for settings in cells)


def test_only_the_patch_is_applied(tmp_path):
    advice = analyse(make_world(60, 3).record(tmp_path)[0], Options()).advice
    patched = apply_patch(START, advice)
    assert patched.concurrency == advice.concurrency.value > 1
    assert patched.cpu_limit_cores == advice.cpu_cores.value > 0.1
    assert apply_patch(START, replace_fields(advice, patches=(), min_cpu_cores=4.0)) == START


@pytest.mark.slow
def test_sweep_is_sized_for_although_a_milder_incident_has_followed_it(tmp_path):
    """68 RayJobs arrive together. Their polls then make a few ordinary requests late, twice."""
    load = draw_platform(8465)
    report = analyse(World(load).record(tmp_path)[0], Options())
    assert len(report.incidents) == 3
    assert apply_patch(load.settings, report.advice).cpu_limit_cores > load.settings.cpu_limit_cores


def test_kept_runs_are_read_instead_of_simulated(tmp_path):
    first = make_world(5, 1, folder=tmp_path).run(START)
    assert make_world(9, 1, folder=tmp_path).run(START) == first != make_world(9, 1).run(START)


def test_all_settings_meet_the_same_ordinary_life():
    load = draw_platform(PLATFORM_SHAPES.index("resync"), SMALL)
    few, many = (World(load).run(replace(load.settings, concurrency=workers)) for workers in (1, 8))
    assert not load.workload.arrivals
    assert len(few.requests) > 5
    assert sorted(begin for begin, _ in few.requests) == pytest.approx(
        sorted(begin for begin, _ in many.requests), abs=0.1
    )


def test_generous_settings_miss_the_bars_on_what_they_spend():
    world = make_world(40, 2)
    scores = score_baselines(world)
    outcomes = [Outcome("burst", name, score) for name, score in scores.items()]
    lines = format_tables([*outcomes, Outcome("burst", LEVELS[0], scores["generous"])]).splitlines()
    assert lines[0] == f"|  | {' | '.join(BASELINES)} | {LEVELS[0]} |"
    assert "| mean CPU limit, cores | 0.10 | 0.10 | 2.00 | 2.00 |" in lines
    missed = [line for line in lines if "missed" in line]
    assert [("CPU" in line, "QPS" in line) for line in missed] == [(True, False), (False, True)]


@pytest.fixture(scope="module")
def advised(tmp_path_factory):
    loads = (draw_platform(seed, SMALL) for seed in range(len(PLATFORM_SHAPES)))
    outcomes = (outcome for load in loads for outcome in run_trial(load, tmp_path_factory.mktemp("regret")))
    return [outcome for outcome in outcomes if outcome.column in LEVELS]


@pytest.mark.slow
def test_advice_comes_close_to_the_best(advised):
    assert {(outcome.load, outcome.column) for outcome in advised if not outcome.score.is_close} == KNOWN_MISSES
    assert sum(outcome.score.is_close and not outcome.score.was_close for outcome in advised) >= 9
    assert sum(outcome.is_request for outcome in advised) < 0.1 * len(advised)


@pytest.mark.slow
def test_advice_does_no_harm_and_is_seldom_oversized(advised):
    assert [outcome.describe_misses() for outcome in advised if outcome.score.is_harmful] == []
    assert [outcome.describe_misses() for outcome in advised if outcome.score.is_needless] == []
    assert sum(outcome.score.is_qps_needless for outcome in advised) <= 0.05 * len(advised)
    assert sum(not outcome.score.oversized for outcome in advised) >= 0.8 * len(advised)
