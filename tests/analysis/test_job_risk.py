"""A recommendation says that a late or restarting operator can fail jobs, but only where that is so."""

import shutil

import pytest
from msgspec.structs import replace

from advisor.analysis import analyse, load_source
from advisor.analysis.job_risk import find_job_risk
from advisor.model.advice import JobRisk
from advisor.model.handover import USUAL_HANDOVER_SECONDS
from advisor.model.inputs.source_data import ObjectChange, RayDetails
from advisor.report.summary.entries import describe_risk
from advisor.report.summary.readiness_wording import describe_cost, describe_preparation
from advisor.signals.objects.object_timeline import ObjectTimeline
from advisor.sources.recordings.recording import RecordingSource
from fakes.reports import UNSIMULATED
from fakes.service.watching import open_platform, roll_out
from tests.recorded_reports import report_on
from tests.support import SHARED

QUIET_WITH_HTTP_MODE = SHARED / "field" / "ready" / "quiet-at-the-defaults"
RECORDINGS = SHARED / "recordings"


def copy_metrics(recording, folder):
    """Without objects, any job may have a submitter."""
    for path in (*recording.glob("metrics.om*"), recording / "setup.json"):
        shutil.copy(path, folder)
    return RecordingSource(folder)


@pytest.mark.parametrize(
    ("modes", "may_have_submitters"),
    [((), True), (("",), True), (("SidecarMode", "HTTPMode"), True), (("HTTPMode", "InteractiveMode"), False)],
)
def test_only_the_objects_can_rule_out_submitters(modes, may_have_submitters):
    timeline = ObjectTimeline()
    for mode in modes:
        details = RayDetails(submission_mode=mode)
        timeline.add(ObjectChange(t=1.0, event="ADDED", kind="RayJob", namespace="a", name=mode, details=details))
    assert timeline.may_have_submitters is may_have_submitters


def test_risk_begins_with_release_1_5_and_keeps_an_earlier_handover(tmp_path):
    observed = load_source(copy_metrics(RECORDINGS / "healthy-steady", tmp_path)).observed
    earlier = JobRisk(is_release_known=True, handover_seconds=41.0)
    assert find_job_risk(observed, "1.4.2", earlier) is None
    assert find_job_risk(observed, "1.5.0", earlier) == earlier
    assert find_job_risk(observed, None, None) == JobRisk(is_release_known=False)


@pytest.mark.long
def test_start_before_the_first_scrape_is_not_measured(tmp_path):
    observed = load_source(copy_metrics(RECORDINGS / "restart-resync", tmp_path)).observed
    assert observed.list_handovers()
    assert find_job_risk(observed, "1.7.0", None).handover_seconds is None


@pytest.mark.long
def test_service_measures_the_handover_of_a_rollout():
    with open_platform() as platform:
        assert platform.run(6).job_risk.handover_seconds is None
        after = platform.run(5, restarts=roll_out(400, concurrency=2))
    assert 0.0 < after.job_risk.handover_seconds <= USUAL_HANDOVER_SECONDS


@pytest.mark.long
def test_preparation_has_the_deadline_as_a_reason_and_as_a_risk(tmp_path):
    exposed = analyse(copy_metrics(QUIET_WITH_HTTP_MODE, tmp_path), UNSIMULATED).recommendation
    safe = report_on(QUIET_WITH_HTTP_MODE).recommendation
    for describe in (describe_preparation, describe_cost):
        assert "can fail" in describe(exposed)
        assert "can fail" not in describe(safe)


@pytest.mark.long
def test_risk_of_a_change_names_the_last_handover_and_an_unknown_release():
    report = report_on(RECORDINGS / "saturated-one-worker")
    assert "can fail" not in describe_risk(report)  # it has only RayClusters
    risk = JobRisk(is_release_known=False, handover_seconds=41.0)
    text = describe_risk(replace(report, recommendation=replace(report.recommendation, job_risk=risk)))
    assert all(part in text for part in ("can fail", "41 s", "1.5"))
