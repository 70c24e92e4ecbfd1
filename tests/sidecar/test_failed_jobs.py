"""Three jobs that a real KubeRay 1.8.0 has failed, cut from a run in the lab.

The submitter of "broken-0" exits early beside a punctual operator. The two other jobs succeed during an outage of two
minutes: "retry-0" has a backoffLimit, and "deadline-0" an activeDeadlineSeconds that passes in the outage.
"""

import json
import lzma
import shutil
from contextlib import closing

import pytest

from advisor.model.harm import FAILED_JOB
from advisor.model.inputs.source_data import SubmitterEnd
from advisor.sources.net.endpoint import ScrapeAccess
from advisor.sources.recordings.pseudonyms import Pseudonyms
from advisor.sources.recordings.sidecar import parse_sidecar_url, read_requests
from fakes.paths import ROOT
from lab.shift.inputs import read_scrapes
from lab.shift.replayed_sidecar import ReplayedSidecar
from tests.delay.changes import pod

INPUTS = ROOT / "tests" / "data" / "job-endings"
FAILED_BY_DELAY = {"retry-0": True, "deadline-0": False}
"""With whether each runs again."""
FAILED_JOBS = "kuberay_advisor_jobs_failed_by_delay_total"
LAST_FAILURE = "kuberay_advisor_last_job_failed_by_delay_timestamp_seconds"


def read_value(watcher, name):
    (sample,) = (one for one in watcher.list_samples() if one.name == name)
    return sample.value


@pytest.mark.long_except("whole-run")
@pytest.mark.parametrize(
    ("start_seconds", "has_log", "expected"),
    [
        pytest.param(None, True, FAILED_BY_DELAY, id="whole-run"),
        pytest.param(None, False, FAILED_BY_DELAY, id="without-log"),
        pytest.param(320, True, FAILED_BY_DELAY, id="started-in-the-outage"),
        pytest.param(420, True, {}, id="started-after-the-failures"),
    ],
)
def test_watcher_counts_and_serves_the_jobs_that_the_outage_has_failed(start_seconds, has_log, expected):
    times = [scrape.time for scrape in read_scrapes(INPUTS)]
    start = None if start_seconds is None else times[0] + start_seconds
    with closing(ReplayedSidecar(INPUTS, start=start, has_log=has_log)) as watcher:
        assert read_value(watcher, FAILED_JOBS) == 0
        for now in range(int(start or times[0]), int(times[-1])):
            watcher.advance(now)
        served = read_requests(parse_sidecar_url(watcher.url), ScrapeAccess()).harms
        failed_jobs = [harm for harm in served if harm.kind == FAILED_JOB]
        assert {harm.name: harm.is_retried for harm in failed_jobs} == expected
        assert [harm for harm in watcher.held.measurements().harms if harm.kind == FAILED_JOB] == failed_jobs
        assert read_value(watcher, FAILED_JOBS) == len(expected)
        assert read_value(watcher, LAST_FAILURE) == max((harm.until for harm in failed_jobs), default=0)


@pytest.mark.long
def test_watcher_counts_failed_jobs_although_the_images_tag_names_a_release_without_their_deadline(tmp_path):
    inputs = shutil.copytree(INPUTS, tmp_path / "inputs")
    watches = inputs / "watches.jsonl.xz"
    retagged = lzma.decompress(watches.read_bytes()).replace(b"operator:v1.8.0", b"operator:1.0.0")
    watches.write_bytes(lzma.compress(retagged, preset=0))
    times = [scrape.time for scrape in read_scrapes(inputs)]
    with closing(ReplayedSidecar(inputs)) as watcher:
        for now in range(int(times[0]), int(times[-1])):
            watcher.advance(now)
        assert read_value(watcher, FAILED_JOBS) == len(FAILED_BY_DELAY)


def test_anonymised_recording_keeps_a_sidecars_end_without_the_name_of_its_pod():
    head = pod(9.0, "head-of-payroll", submitter_end=SubmitterEnd(8.0, pod="head-of-payroll"))
    line = Pseudonyms().change(head)
    assert "payroll" not in line
    assert json.loads(line)["submitter_end"] == {"time": 8.0, "pod": json.loads(line)["name"]}
