"""A resync is no shortage of workers: in samples, and in facts with figures left out."""

from itertools import combinations

import msgspec
import pytest
import yaml

from advisor.analysis import Options, load_facts, make_report
from advisor.analysis.inputs.loading import load_source
from advisor.analysis.inputs.simulated_operator import DEFAULT_START, RecordingPlan, record_simulation
from advisor.model.advice import Direction
from advisor.model.finding import Severity
from advisor.model.inputs.facts import Facts
from advisor.model.signal import Window
from advisor.signals.samples.series_names import SELECTION
from advisor.sources.files.workload_file import read_workload
from advisor.sources.recordings.recording import RecordingSource
from tests.diagnosis.builders import client, codes, demand, diagnosed, process, saturated, signal

WAVE = {
    "max_concurrent_reconciles": 1,
    "utilisation": 0.2,
    "depth_mean": 150,
    "depth_max": 1500,
    "reconciles_per_second": 5.0,
    "queue_wait_seconds_mean": 30,
    "reconcile_seconds_mean": 0.04,
    "objects": {"raycluster": 1500},
    "resync_seconds": 300,
}
"""1,500 objects every 300 s take one worker for a minute."""
OF_DEMAND = ("objects", "resync_seconds", "items_in_burst")


def analyse_facts(operator, left_out=(), **changed):
    figures = {name: value for name, value in (WAVE | changed).items() if name not in left_out}
    name = "raycluster" if operator == "kuberay" else "widget"
    facts = {
        "operator": {"name": operator},
        "controllers": {name: {key: value for key, value in figures.items() if key not in OF_DEMAND}},
        "client": {"requests_per_second": 0.5, "limiter_wait_seconds_mean": 0.0},
        "process": {"cpu_throttled_ratio": 0.0},
        "demand": {key: value for key, value in figures.items() if key in OF_DEMAND},
    }
    if "objects" in figures:
        facts["demand"]["objects"] = {name: figures["objects"]["raycluster"]}
    return make_report(load_facts(msgspec.convert(facts, Facts)), Options())


@pytest.mark.parametrize("operator", ["kuberay", "widget-operator"])
@pytest.mark.long
def test_two_missing_figures_never_turn_a_resync_into_more_workers(operator):
    for left_out in combinations(list(WAVE)[1:], 2):
        report = analyse_facts(operator, left_out)
        assert report.advice.concurrency.direction is not Direction.RAISE, left_out
        if report.findings[0].code != "resync-load":
            assert "resync-load" in [candidate.code for candidate in report.candidates[:2]], left_out
            assert report.ask, left_out


def test_unknown_period_is_asked_for():
    report = analyse_facts("widget-operator", ["resync_seconds"])
    assert report.findings[0].code == "insufficient-data"
    assert "demand.resync_seconds" in [question.figure for question in report.ask]


def test_period_of_kuberay_need_not_be_stated():
    assert analyse_facts("kuberay", ["resync_seconds"]).findings[0].code == "resync-load"


@pytest.mark.parametrize("operator", ["kuberay", "widget-operator"])
@pytest.mark.parametrize(
    ("left_out", "changed"),
    [
        ((), {"utilisation": 1.0, "reconcile_seconds_mean": 0.2}),
        ((), {"resync_seconds": 3600}),
        (("resync_seconds",), {"objects": {"raycluster": 30_000}}),
        (("resync_seconds", "objects"), {"items_in_burst": 1500}),
    ],
    ids=["never idle", "changes are the load", "few of the objects wait", "a stated burst"],
)
def test_excluded_resync_leaves_the_workers_as_the_cause(operator, left_out, changed):
    assert analyse_facts(operator, left_out, **changed).findings[0].code == "workers-saturated"


def diagnose_wave(objects=600.0, writes=0.5, write_seconds=0.01, uptime=5000.0, rate=10.0):
    """Diagnose a minute in which one worker makes 600 reconciles while keys wait."""
    return codes(
        diagnosed(
            saturated(reconciles_per_second=rate, reconciles=60.0 * rate, work_seconds_mean=1.0 / rate),
            client(write_requests_per_second=writes, request_seconds_mean=write_seconds),
            process(uptime_seconds=uptime),
            demand(objects={"raycluster": signal("objects", objects)} if objects else {}),
            window=Window(0.0, 60.0),
        )
    )


@pytest.mark.parametrize("given", [{}, {"objects": None, "uptime": 670.0}, {"objects": None, "uptime": 70.0}])
def test_wave_without_writes_is_a_resync(given):
    found = diagnose_wave(**given)
    assert found[0] == "resync-load"
    assert "workers-saturated" not in found


@pytest.mark.parametrize(
    "given",
    [
        {"writes": 10.0},
        {"writes": 2.0, "write_seconds": 0.5},
        {"objects": 100.0},
        {"objects": 4000.0},
        {"objects": None, "uptime": 800.0},
    ],
    ids=["many writes", "writes take the time", "more reconciles than objects", "never idle", "not due"],
)
def test_other_waves_are_no_resync(given):
    assert "resync-load" not in diagnose_wave(**given)


@pytest.mark.parametrize("queue", ["classic", "priority"])
@pytest.mark.parametrize("reconcile_seconds", [0.02, 0.15], ids=["between two scrapes", "across a scrape"])
@pytest.mark.long
def test_restart_is_a_resync_from_metrics_every_30_seconds(tmp_path, queue, reconcile_seconds):
    workload = {
        "duration_seconds": 450,
        "operator": {"queue": queue},
        "world": {"reconcile_seconds": reconcile_seconds},
        "existing": {"old": {"count": 300, "workers": 0}},
        "restarts": [{"at_seconds": 70}],
    }
    path, folder = tmp_path / "workload.yaml", tmp_path / "recording"
    path.write_text(yaml.safe_dump(workload))
    record_simulation(read_workload(path), folder, RecordingPlan(30.0, DEFAULT_START, SELECTION))
    for name in ("objects.jsonl.gz", "operator.log.gz"):
        (folder / name).unlink()
    report = make_report(load_source(RecordingSource(folder)), Options())
    assert report.findings[0].code == "resync-load"
    assert (report.findings[0].severity is Severity.CRITICAL) == bool(report.incidents)
    assert all(finding.severity is Severity.INFO for finding in report.findings[1:])
    assert "workers-saturated" not in {finding.code for episode in report.episodes for finding in episode.findings}
