"""A real watcher and the service beside a simulated platform: what is measured once is the same everywhere."""

import json
import shutil
from functools import cache
from random import Random
from typing import NamedTuple

import httpx
import pytest
from msgspec.structs import replace

from advisor import Options, RecordingSource, Report, analyse
from advisor.analysis.inputs.simulated_operator import DEFAULT_START
from advisor.model.incident import Delay, Incident, Objective, Request
from advisor.model.inputs.policy import Policy
from advisor.model.signal import Window
from advisor.service.state.change_log import list_changes
from advisor.simulator.parameters import Faults
from advisor.sources.net.endpoint import ScrapeAccess
from advisor.sources.recordings import sidecar
from fakes.service.watching import NAME, list_recommended, make_sweep, open_platform, roll_out

pytestmark = pytest.mark.long

UNSIMULATED = Options(policy=Policy(most_simulated_pods=0))
SEEDS = range(4)
SMALL = 0.01


class Outcome(NamedTuple):
    report: Report
    recorded: list[Incident]
    share: Delay
    requests: list[Request]  # the watcher's
    first_step: dict[str, float]


@cache
def run_burst(seed: int, ring_share: float) -> Outcome:
    random = Random(seed)
    burst = make_sweep(random.uniform(100, 250), random.randint(60, 140), ("RayCluster", "RayJob")[seed % 2])
    with open_platform(has_sidecar=True) as platform:
        watcher = platform.watcher
        watcher.options = UNSIMULATED
        platform.operator.sidecar._data.resize(ring_share)
        platform.run(14, arrivals=burst)
        watcher.hurry()
        platform.run(0.25)
        now, endpoint = watcher.clock.now, sidecar.parse_sidecar_url(platform.operator.sidecar.url)
        return Outcome(
            platform.report,
            watcher.store.list_incidents(NAME)[::-1],
            watcher.store.record.read_share(NAME, Window(platform.report.source.window.start, now), Objective()),
            [
                request
                for request in sidecar.read_requests(endpoint, ScrapeAccess()).requests
                if request.list_turns(now)
            ],
            list_recommended(watcher.notices)[0].recommended,
        )


def drop_evidence(incidents: list[Incident]) -> list[Incident]:
    """The findings of phases and the time of a Pod are figures from raw lines, which small rings have dropped."""

    def drop_from(phase):
        worker_time = replace(phase.worker_time, pod_seconds=None, update_seconds=None)
        return replace(phase, finding=None, worker_time=worker_time)

    return [one.with_phases([drop_from(phase) for phase in one.phases]) for one in incidents]


@pytest.mark.parametrize("seed", SEEDS)
def test_rings_that_are_a_hundred_times_smaller_change_no_result(seed):
    small, large = run_burst(seed, SMALL), run_burst(seed, 1.0)
    assert drop_evidence(small.recorded) == drop_evidence(large.recorded) != []
    assert small.report.delay == large.report.delay
    assert small.first_step == large.first_step
    assert [any(note.where == "watcher" for note in run.report.source.notes) for run in (small, large)] == [True, False]


@pytest.mark.parametrize("seed", SEEDS)
def test_report_record_and_watcher_agree(seed):
    report, recorded, share, requests, _ = run_burst(seed, SMALL)
    late_count = sum(Objective().is_late(request, report.data_until) for request in requests)
    assert list(report.incidents) == recorded
    assert report.delay.late_count == share.late_count == late_count > 0
    assert report.delay.request_count == share.request_count


def save_recording(platform, folder):
    for name in (sidecar.METRICS, sidecar.SETUP, sidecar.MEASUREMENTS, sidecar.LOG, sidecar.OBJECTS):
        answer = httpx.get(platform.operator.sidecar.url + sidecar.RECORDING + name, trust_env=False)
        (folder / name).write_bytes(answer.raise_for_status().content)


@pytest.fixture(scope="module")
def saved_outage(tmp_path_factory):
    """The saved recording of a watcher, with writes that failed for some minutes."""
    folder = tmp_path_factory.mktemp("outage")
    faults = Faults(pod_refused_ratio=1.0, pod_refused_status=500, from_seconds=100.0)
    with open_platform(has_sidecar=True, rates=None, faults=faults) as platform:
        platform.run(6, arrivals=make_sweep(120, 10, "RayCluster"))
        save_recording(platform, folder)
    return folder


@pytest.fixture
def outage(saved_outage, tmp_path):
    """A copy of that recording, whose files a test may change."""
    return shutil.copytree(saved_outage, tmp_path, dirs_exist_ok=True)


def test_replay_of_the_raw_lines_finds_what_the_watcher_has_measured(outage):
    measured = analyse(RecordingSource(outage), UNSIMULATED)
    (outage / sidecar.MEASUREMENTS).unlink()
    replayed = analyse(RecordingSource(outage), UNSIMULATED)
    assert measured.reasons == replayed.reasons != ()
    assert measured.incidents == replayed.incidents != ()


def test_saved_recording_needs_no_raw_lines_for_its_requests_and_reasons(outage):
    whole = analyse(RecordingSource(outage), UNSIMULATED)
    for name in (sidecar.LOG, sidecar.OBJECTS):
        (outage / name).unlink()
    bare = analyse(RecordingSource(outage), UNSIMULATED)
    assert (bare.verdict, bare.delay, bare.reasons) == (whole.verdict, whole.delay, whole.reasons)


def test_damaged_measurements_are_noted_and_measured_again(outage):
    path, whole = outage / sidecar.MEASUREMENTS, analyse(RecordingSource(outage), UNSIMULATED)
    known = json.loads(path.read_text())
    reasons = ({"reasons": [known["reasons"][0] | part]} for part in ({"objects": []}, {"first_seen": "today"}))
    request = (known["finished"] or known["unfinished"])[0]
    changes = ({"pod_count": -1000}, {"pod_count": 10**400}, {"turns": [[0, 9e10]]}, {"held_since": 1e300})
    requests = ({"finished": [request | change]} for change in changes)
    downtimes = ({"downtimes": spans} for spans in ([[0, 9e10]], [[9, 1]], [[0, 1e9]] * 2, [[0, 0]] * 1000))
    parts = (*reasons, *requests, *downtimes, {"objects_since": 1e300})
    for text in ("", "{}", *(json.dumps(known | part) for part in parts)):
        path.write_text(text)
        report = analyse(RecordingSource(outage), UNSIMULATED)
        assert report.incidents == whole.incidents
        assert sidecar.MEASUREMENTS in [note.where for note in report.source.notes]


def test_requests_that_the_watcher_has_dropped_are_reported(tmp_path, monkeypatch):
    monkeypatch.setattr("advisor.sidecar.keys.request_meter._MAX_FINISHED", 1)
    with open_platform(has_sidecar=True, rates=None) as platform:
        platform.run(6, arrivals=make_sweep(100, 60, "RayCluster"))
        save_recording(platform, tmp_path)
    report = analyse(RecordingSource(tmp_path), UNSIMULATED)
    assert ["requests" in note.message for note in report.source.notes if note.where == "watcher"] == [True]
    assert report.incidents, "the metrics stand in"


@pytest.mark.parametrize("has_sidecar", [False, True])
def test_change_that_is_undone_between_two_analyses_is_recorded_once(has_sidecar):
    with open_platform(has_sidecar=has_sidecar, rates=None) as platform:
        platform.run(16, restarts=roll_out(360, concurrency=8) + roll_out(480, concurrency=1))
        watcher = platform.watcher
        back, change = list_changes(watcher.store, NAME, watcher.clock.now, watcher.sink.changes.rules, limit=9)
    assert (change.description, back.description) == ("concurrency 1 -> 8", "concurrency 8 -> 1")
    assert [known.since - DEFAULT_START for known in (change, back)] == pytest.approx([365, 485], abs=6)


@pytest.mark.parametrize("has_sidecar", [False, True])
def test_incident_that_a_rollout_ends_keeps_its_advice_and_has_a_whole_chart(has_sidecar):
    with open_platform(has_sidecar=has_sidecar, rates=None) as platform:
        platform.watcher.options = UNSIMULATED
        platform.run(13, arrivals=make_sweep(330, 250, "RayCluster"), restarts=roll_out(520, concurrency=10))
        record = platform.watcher.store.record
        recorded, timeline = record.get_incident(1), record.get_details(1).timeline
    assert recorded.explanation.next_step.startswith("Set --reconcile-concurrency from 1 to")
    assert timeline.bounds[0] < recorded.incident.since < recorded.incident.until < timeline.bounds[-1]
    assert None not in timeline.find("depth_peak", "raycluster").values
