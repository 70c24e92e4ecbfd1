"""Drawn loads on a simulated operator: commands and lengths of data agree with each other and with the measure."""

import json
from random import Random

import pytest
from click.testing import CliRunner
from msgspec.structs import replace

from advisor.analysis import Options, load_source
from advisor.analysis.comparing.change_history import ChangeHistory
from advisor.analysis.comparing.delays import judge_delays
from advisor.analysis.inputs.simulated_operator import RecordingPlan, record_simulation
from advisor.analysis.pipeline import Past, follow_operator, make_report
from advisor.analysis.standing.collecting import Standing
from advisor.cli.forecasting.whatif import whatif
from advisor.model.advice import LoadKind, Status
from advisor.model.finding import FindingCode, Severity
from advisor.model.results.comparison import Trend
from advisor.report.summary import make_summary
from advisor.simulator.parameters import OperatorSettings, WorldParameters
from advisor.simulator.workload import Arrival, Existing, Restart, Scaling, Workload
from advisor.sources.files.workload_file import WorkloadFile
from advisor.sources.recordings.recording import RecordingSource
from tests.diagnosis.advising import get_changes

WORLD = WorldParameters(request_seconds=dict.fromkeys(("POST", "PUT", "PATCH", "DELETE"), 0.08), pod_start_seconds=2.0)
SEEDS = [*range(3), *(pytest.param(seed, marks=pytest.mark.release) for seed in range(3, 12))]
TEN = tuple(Existing(f"team/serve-{number}", 1) for number in range(10))


def record(folder, settings, seconds, *, has_objects=True, **parts):
    workload = Workload(**parts, duration_seconds=seconds)
    record_simulation(WorkloadFile(workload, WORLD, settings, 1), folder, RecordingPlan(15.0, has_details=True))
    for path in () if has_objects else (*folder.glob("objects.*"), *folder.glob("operator.*")):
        path.unlink()
    # The recording states the workers of its start, which a rollout changes.
    setup = json.loads((folder / "setup.json").read_text())
    (folder / "setup.json").write_text(
        json.dumps(setup | {"args": [f"--qps={settings.qps:g}", f"--burst={settings.burst}"]})
    )
    return load_source(RecordingSource(folder))


def sweep(at_seconds, count, workers=2, kind="RayCluster"):
    return tuple(Arrival(at_seconds + n / 10.0, f"team/new-{at_seconds}-{n}", workers, kind=kind) for n in range(count))


def scale(at_seconds, workers):
    return tuple(Scaling(at_seconds, cluster.key, workers) for cluster in TEN)


def draw(seed):
    random = Random(seed)
    qps = random.choice([5, 100, 100])
    settings = OperatorSettings(concurrency=random.choice([1, 1, 4]), qps=float(qps), burst=2 * qps)
    return settings, random.randint(20, 60), random.randint(1, 3)


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.long
def test_commands_and_lengths_give_the_same_values(seed, tmp_path):
    settings, *shape = draw(seed)
    short = record(tmp_path / "short", settings, 360.0, arrivals=sweep(125, *shape))
    long = record(tmp_path / "long", settings, 3900.0, arrivals=sweep(1925, *shape))
    followed, _ = follow_operator(short, Options(), Past(short, Standing(), ChangeHistory()))
    values = get_changes(followed.advice)
    for report in (followed, make_report(short, Options()), make_report(long, Options())):
        assert get_changes(report.advice) == values
        assert (report.findings[0].severity is Severity.INFO) == report.delay.is_met
        assert bool(report.recommendation.needed) != report.delay.is_met

    options = ["--recording", str(tmp_path / "short"), "--draws=0", "--workers=1", "--output=json"]
    grid = json.loads(CliRunner().invoke(whatif, options).stdout)
    for name in ("concurrency", "qps", "burst"):
        assert grid["cells"][grid["smallest"]][name] == values.get(name, getattr(settings, name))


@pytest.mark.long
def test_advice_starts_from_the_settings_that_run_now(tmp_path):
    applied = (Restart(300.0, 5.0, OperatorSettings(concurrency=32)),)
    report = make_report(
        record(tmp_path / "a", OperatorSettings(), 420.0, arrivals=sweep(65, 60), restarts=applied), Options()
    )
    assert (report.advice.concurrency.current, report.recommendation.status) == (32, Status.SUFFICES)
    assert "has set --reconcile-concurrency to 32" in make_summary(report).next_step


def test_workers_that_the_advice_gives_are_no_finding(tmp_path):
    calm = tuple(arrival for minute in range(1, 30) for arrival in sweep(20 * minute, 1))
    for workers in (32, 64):
        loaded = record(tmp_path / str(workers), OperatorSettings(concurrency=workers), 660.0, arrivals=calm)
        assert (make_report(loaded, Options()).findings[0].code is FindingCode.OVER_PROVISIONED) == (workers == 64)


@pytest.mark.long
def test_late_burst_outranks_the_model_of_a_timely_one(tmp_path):
    lowered, arrivals = (Restart(300.0, 5.0, OperatorSettings()),), sweep(65, 60) + sweep(605, 66)
    loaded = record(tmp_path / "a", OperatorSettings(concurrency=8), 840.0, arrivals=arrivals, restarts=lowered)
    standing = make_report(loaded, Options()).recommendation
    assert standing.needed["concurrency"] >= 8
    assert standing.loads[0].now_seconds == pytest.approx(standing.loads[0].worst.delay_seconds, rel=0.25)
    assert [(seen.value, seen.is_late) for seen in standing.curve.measured] == [(8, False), (1, True)]


@pytest.mark.long
def test_scale_up_is_named_by_each_source_and_its_scale_down_needs_no_more_qps(tmp_path):
    settings, advised = OperatorSettings(concurrency=8, qps=5.0, burst=10), []
    jobs = tuple(job for number in range(5) for job in sweep(130 + 12 * number, 1, 1, "RayJob"))
    for has_objects in (True, False):
        for down in ((), scale(605, 1)):
            parts = {"existing": TEN, "arrivals": jobs, "scalings": scale(125, 40) + down}
            report = make_report(
                record(tmp_path / str(len(advised)), settings, 900.0, has_objects=has_objects, **parts), Options()
            )
            assert {load.kind for load in report.recommendation.loads if load.worst.is_late} == {LoadKind.PODS}
            advised.append(report.advice.qps.value)
    assert advised[::2] == advised[1::2]
    assert set(advised) <= {50.0, 100.0}  # metrics do not show the arrivals, so their value may be the neighbouring one


@pytest.mark.long
def test_metrics_show_what_a_change_did_to_a_scale_up(tmp_path):
    def list_delays(workers):
        settings, parts = OperatorSettings(concurrency=workers), {"existing": TEN, "scalings": scale(125, 50)}
        return make_report(
            record(tmp_path / str(workers), settings, 420.0, has_objects=False, **parts), Options()
        ).load_delays

    assert judge_delays(list_delays(1), list_delays(16), Options().comparison).deciding.trend is Trend.BETTER


@pytest.mark.long
def test_scale_down_that_delays_other_requests_needs_no_more_qps_than_its_scale_up(tmp_path):
    settings, advised = OperatorSettings(concurrency=8, qps=5.0, burst=10), []
    jobs = tuple(job for number in range(6) for job in sweep(610 + 8 * number, 1, 1))
    for down in ((), scale(605, 1)):
        parts = {"existing": TEN, "arrivals": jobs, "scalings": scale(125, 40) + down}
        report = make_report(record(tmp_path / str(len(down)), settings, 900.0, **parts), Options())
        advised.append(report.advice.qps.value)
    assert len(report.incidents) == 2
    assert advised[0] == advised[1]


@pytest.mark.long
def test_small_requests_beside_a_burst_do_not_hide_its_delay(tmp_path):
    small = tuple(new for number in range(14) for new in sweep(121 + number / 4, 1, 0))
    parts = {"existing": TEN, "arrivals": small, "scalings": scale(129, 50)}
    report = make_report(record(tmp_path / "a", OperatorSettings(), 420.0, **parts), Options())
    assert report.delay.median_seconds < 10.0 < report.recommendation.loads[0].worst.delay_seconds


@pytest.mark.parametrize(("down_seconds", "is_load"), [(5.0, True), (200.0, False)])
@pytest.mark.long
def test_requests_are_a_load_behind_the_work_of_a_start_but_not_behind_an_outage(down_seconds, is_load, tmp_path):
    parts = {"existing": TEN, "scalings": scale(126, 60), "restarts": (Restart(125.0, down_seconds),)}
    report = make_report(record(tmp_path / "a", OperatorSettings(), 600.0, **parts), Options())
    assert report.incidents
    assert bool(report.recommendation.needed) == is_load


@pytest.mark.long
def test_load_has_the_delay_of_its_own_requests(tmp_path):
    arrivals = sweep(20, 3) + sweep(245, 60) + sweep(500, 3)
    loaded = record(tmp_path / "a", OperatorSettings(), 660.0, arrivals=arrivals)
    own = [request.get_delay_seconds(0.0) for request in loaded.observed.requests if "new-245" in request.subject]
    (late,) = [load for load in make_report(loaded, Options()).recommendation.loads if load.worst.is_late]
    assert late.now_seconds == pytest.approx(sum(own) / 60, abs=0.01)


@pytest.mark.parametrize(("factor", "is_simulated"), [(1.0, True), (20.0, False)])
@pytest.mark.long
def test_delay_from_metrics_outranks_a_model_that_is_far_below_it(factor, is_simulated, tmp_path):
    loaded = record(tmp_path / "a", OperatorSettings(), 420.0, has_objects=False, arrivals=sweep(125, 100))
    _, standing = follow_operator(loaded, Options(), Past(loaded, Standing(), ChangeHistory()))
    kept = standing.loads[0]
    kept = replace(kept, modelled=replace(kept.modelled, delay_seconds=factor * kept.modelled.delay_seconds))
    past = Past(loaded, Standing(loads=(kept,), seen=standing.seen), ChangeHistory())
    recommendation = follow_operator(loaded, Options(), past)[0].recommendation
    assert recommendation.needed["concurrency"] > 1
    assert recommendation.curve.is_simulated == is_simulated
