"""The service, the live command and a recording find the same incident in the same minutes of a real KubeRay 1.8.0.

The inputs are cut from four shifts, and keep only the series and objects that the product reads:

- frozen: on a real node, the job API of a RayCluster with 24 jobs hangs. Their polls fill the only worker, and KubeRay
  fails another team's jobs, which have succeeded in Ray.
- sweep: 300 jobs arrive at the same time, and two older jobs end behind them.
- starved-jobs: after a restart, 60 new jobs overtake 23 older ones. A trace of the operator's queue has that number.
- other-endings: ten jobs end while the operator is killed for its memory.
  Three others had failed earlier, beside a punctual operator.
"""

import json
import math
from contextlib import closing
from typing import Final, NamedTuple

import pytest

from advisor.analysis import load_source
from advisor.analysis.inputs.replay import Replay
from advisor.model.harm import FAILED_JOB, KILLED, STARVED
from advisor.sources.recordings.recording import RecordingSource
from fakes.paths import ROOT
from lab.shift.driver import read_shift
from lab.shift.exports import write_recording
from lab.shift.inputs import SCRAPE_SECONDS
from lab.shift.replay import replay
from lab.shift.replayed_sidecar import ReplayedSidecar
from tests.lab.shift.replayed_cluster import replay_cluster
from tests.support import run

_FOLDER: Final = ROOT / "tests" / "data" / "same-minutes"


class Outcome(NamedTuple):
    state: str
    cause: str
    harm_counts: dict[str, int]


EXPECTED: Final = {
    "frozen": Outcome("critical", "external-call-slow", {FAILED_JOB: 4}),
    "sweep": Outcome("critical", "workers-saturated", {FAILED_JOB: 2}),
    "starved-jobs": Outcome("critical", "priority-starvation", {STARVED: 23}),
    "other-endings": Outcome("critical", "memory-limited", {FAILED_JOB: 10, KILLED: 1}),
}
_SIZED_EARLIER: Final = ("frozen",)
"""Here the service has more evidence than its watcher: it holds the values that it found early in the incident."""


def read_outcome(state, incidents):
    """There must be one incident, and it must be neither over nor recovering."""
    (incident,) = incidents
    assert incident["until"] is None
    assert not incident["is_recovering"]
    return Outcome(state, incident["cause"], {harms["kind"]: harms["count"] for harms in incident["harms"]})


def read_report_outcome(report):
    return read_outcome(report["findings"][0]["severity"], report["incidents"])


def read_values(report):
    advice = report["recommendation"]["advice"]
    return {setting: advice[setting]["value"] for setting in ("concurrency", "qps", "burst", "cpu_cores")}


@pytest.fixture
def analyze(capsys):
    def analyze_as_json(*args):
        assert run("analyze", "--output=json", *map(str, args)) == 0
        return json.loads(capsys.readouterr().out)

    return analyze_as_json


@pytest.fixture
def harmed(monkeypatch):
    """The objects that the last analysis has found harmed. A report names only a few of them."""
    subjects = set()
    finish = Replay.finish

    def note_harms(replayed, window):
        measured = finish(replayed, window)
        subjects.clear()
        subjects.update(harm.subject for harm in measured.harms)
        return measured

    monkeypatch.setattr(Replay, "finish", note_harms)
    return subjects


def test_recording_names_the_jobs_that_an_outage_has_failed(tmp_path):
    write_recording(read_shift(_FOLDER / "other-endings"), _FOLDER / "other-endings" / "inputs", tmp_path)

    harms = load_source(RecordingSource(tmp_path)).observed.harms

    retried = {f"retry-{number}": True for number in range(6)}
    past_deadline = {f"deadline-{number}": False for number in range(4)}
    assert {harm.name: harm.is_retried for harm in harms if harm.kind == FAILED_JOB} == retried | past_deadline


@pytest.mark.long
@pytest.mark.untraced
@pytest.mark.parametrize("name", EXPECTED)
def test_each_way_in_has_the_same_state_cause_and_harmed_objects(name, analyze, harmed, tmp_path):
    shift, inputs = read_shift(_FOLDER / name), _FOLDER / name / "inputs"

    last_said = {said.channel: said.body for said in replay(shift, inputs, "sidecar")}
    assert read_outcome(last_said["state"]["state"], last_said["incidents"]["incidents"]) == EXPECTED[name]
    harmed_by_watcher = {harm["subject"] for harm in last_said["harms"]}

    write_recording(shift, inputs, tmp_path / "recording")
    recorded = analyze("--recording", tmp_path / "recording")
    assert read_report_outcome(recorded) == EXPECTED[name]
    assert harmed == harmed_by_watcher

    observation = (f"--for={math.ceil(shift.end - shift.start)}s", f"--interval={SCRAPE_SECONDS}s")
    with replay_cluster(shift, inputs, tmp_path) as kubeconfig:
        live = analyze("--kubernetes", "--kubeconfig", kubeconfig, *observation)
    assert read_report_outcome(live) == EXPECTED[name]
    assert harmed == harmed_by_watcher

    with closing(ReplayedSidecar(inputs)) as watcher:
        for now in range(int(shift.start), math.ceil(shift.end)):
            watcher.advance(now)
        watched = analyze("--sidecar", watcher.url)
    assert read_values(live) == read_values(recorded) == read_values(watched)
    if name not in _SIZED_EARLIER:
        assert last_said["recommendation"]["workers"]["advice"]["value"] == read_values(live)["concurrency"]
