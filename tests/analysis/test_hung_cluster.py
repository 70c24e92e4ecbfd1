"""Many RayJobs on one RayCluster whose head hangs, as recorded from a real operator."""

from functools import cache

import pytest
from msgspec.structs import replace

from advisor.advice.action import decide_action
from advisor.analysis.comparing.change_history import ChangeHistory
from advisor.analysis.options import with_setting
from advisor.analysis.pipeline import Past, follow_operator, make_report
from advisor.analysis.standing.collecting import Standing
from advisor.model.action import Holding
from advisor.model.finding import FindingCode
from advisor.model.inputs.source_data import ReadNote
from advisor.report.summary import make_summary
from advisor.report.summary.entries import make_entries
from advisor.report.summary.incident_wording import describe_account
from advisor.service.record.values import RecordedIncident
from advisor.service.state.incident_notices import describe_turn
from fakes.paths import ROOT
from fakes.reports import UNSIMULATED
from tests.analysis.edited_recordings import DURING, copy_recording, edit_jobs, edit_setup, load
from tests.report.forms import plain_report
from tests.report.summary.built_reports import read_entries

pytestmark = pytest.mark.untraced


@cache
def load_original():
    return load(DURING)


@cache
def report_on_original():
    return make_report(load_original(), UNSIMULATED)


def test_shared_cluster_is_named_and_its_head_comes_before_more_workers():
    report = report_on_original()
    summary = make_summary(report)
    assert report.ongoing_incident.hotspot.clusters == ("team-a/shared",)
    assert "24 RayJobs on RayCluster team-a/shared" in summary.headline
    assert summary.next_step.index("team-a/shared") < summary.next_step.index("--reconcile-concurrency")
    assert summary.command.endswith("ray.io/node-type=head,ray.io/cluster=shared --namespace=team-a")


def test_nothing_recovers_while_the_calls_time_out():
    report = report_on_original()
    assert report.data_until - report.ongoing_incident.last_late > 40.0
    assert not report.ongoing_incident.is_recovering


def test_short_report_has_the_failed_jobs_but_no_forecast():
    entries = read_entries(make_entries(report_on_original()))
    assert "RayJob team-b/etl-6" in entries["Failed"][0]
    assert entries.keys().isdisjoint({"Expect", "Needed"})


def test_patch_stays_in_the_short_report_beside_failed_jobs_and_notes_on_the_input():
    note = ReadNote(where="the log of the operator's Pod", message="it reaches back only 75 s, " * 5)
    report = report_on_original()
    lines = plain_report(replace(report, source=replace(report.source, notes=(note,) * 3)), width=120).splitlines()
    assert {"Failed", "Patch", "Input"} <= {line.partition(" ")[0] for line in lines[:25]}


def test_notice_and_page_of_the_incident_name_the_cluster():
    incident = report_on_original().ongoing_incident
    recorded = RecordedIncident(id=1, operator="kuberay", incident=incident).with_incident(incident)
    notice = describe_turn(recorded, incident.last_late)
    assert "RayCluster team-a/shared" in notice.title
    assert "RayCluster team-a/shared" in notice.summary
    assert notice.next_step.startswith("Look at the head of RayCluster team-a/shared")
    assert "RayCluster team-a/shared" in describe_account(incident)


@pytest.mark.long
@pytest.mark.parametrize("is_last", [False, True])
def test_service_asks_for_relief_but_keeps_no_load(is_last):
    past = Past(whole=load_original(), standing=Standing(), changes=ChangeHistory(), is_last=is_last)
    report, standing = follow_operator(load_original(), UNSIMULATED, past)
    assert report.advice.concurrency.value >= 10
    assert standing.loads == ()


@pytest.mark.long
def test_cluster_is_named_although_no_request_is_late():
    patient = with_setting(UNSIMULATED, "objective", "delay_seconds", 600.0)
    report = make_report(load_original(), patient)
    assert report.ongoing_incident is None
    assert "RayCluster team-a/shared" in make_summary(report).headline


@pytest.mark.long
def test_jobs_on_many_clusters_are_no_hotspot_but_their_timeouts_are_a_fault(tmp_path):
    def use_own_cluster(job):
        job["details"]["cluster"] = job["name"]

    folder = copy_recording(DURING, tmp_path)
    edit_jobs(folder, use_own_cluster)
    report = make_report(load(folder), UNSIMULATED)
    summary = make_summary(report)
    assert (report.findings[0].hotspot, report.findings[0].has_timeouts) == (None, True)
    assert summary.state == "ongoing"
    assert "RayCluster" not in summary.headline
    assert decide_action(report).holding is Holding.FAULT
    assert summary.next_step.index("which heads") < summary.next_step.index("--reconcile-concurrency")


@pytest.mark.long
def test_answers_after_two_seconds_are_a_load_if_the_proxy_allows_ten(tmp_path):
    folder = copy_recording(DURING, tmp_path)
    edit_setup(folder, args=["/manager", "--reconcile-concurrency=1", "--use-kubernetes-proxy"])
    report, standing = follow_operator(load(folder), UNSIMULATED, None)
    assert not report.findings[0].has_timeouts
    assert "RayCluster team-a/shared" in make_summary(report).headline
    assert [kept.load.cause for kept in standing.loads] == [FindingCode.EXTERNAL_CALL_SLOW]


@pytest.mark.long
def test_service_stops_asking_for_workers_once_the_head_answers_again():
    """The metrics of the same fault, which now begins and ends within the data."""
    during, standing = follow_operator(load_original(), UNSIMULATED, Past(load_original(), Standing(), ChangeHistory()))
    assert during.recommendation.needed["concurrency"] > 10

    loaded = load(ROOT / "tests" / "data" / "head-answers-again")
    past = Past(loaded, standing, ChangeHistory(last=during, recommendation=during.recommendation))
    after, standing = follow_operator(loaded, UNSIMULATED, past)
    (incident,) = after.incidents
    assert incident.has_timeouts
    assert incident.until is not None
    assert not after.advice.changes_settings
    assert not after.recommendation.needed
    assert not any(kept.load.worst.is_late for kept in standing.loads)
