"""The incidents of a service's record as an input of the analysis."""

import dataclasses

import pytest
from msgspec.structs import replace

from advisor import Options, RecordingSource
from advisor.analysis import load_source
from advisor.analysis.comparing.change_history import ChangeHistory
from advisor.analysis.pipeline import Past, follow_operator
from advisor.diagnosis.known_incidents import KnownIncident, add_unrecorded
from advisor.diagnosis.present import diagnose_observation
from advisor.model.finding import FindingCode, Severity
from advisor.model.formatting import format_instant
from advisor.model.reason import Owner, ReasonKind, State
from tests.diagnosis.test_incidents import AFTER, BEFORE, DURING, ONGOING, OVER, busy, calm, stated
from tests.support import ROOT

SATURATED, THROTTLED = FindingCode.WORKERS_SATURATED, FindingCode.CLIENT_THROTTLED


def judge(cases, known, reasons=()):
    return diagnose_observation(cases, None, reasons, incidents=[known.incident], recorded=[known])[2]


@pytest.fixture(scope="module")
def analyse():
    loaded = load_source(RecordingSource(ROOT / "advisor" / "examples" / "saturated-one-worker"))
    return lambda *known: follow_operator(
        loaded, Options(), Past(loaded, None, ChangeHistory(), is_quick=True, incidents=known)
    )[0]


def test_report_has_the_times_and_figures_of_the_record(analyse):
    (own,) = analyse().incidents
    recorded = replace(own, since=own.since - 3000.0, until=None, request_count=777, kinds=())
    report = analyse(KnownIncident(recorded))
    assert [(found.since, found.until, found.request_count) for found in report.incidents] == [
        (recorded.since, None, 777)
    ]
    assert report.state == State(is_ongoing=True, since=format_instant(recorded.since), until=None)
    assert "ongoing" in report.verdict
    first = report.findings[0]
    assert (first.owner, first.severity, first.incident_since) == (Owner.PLATFORM, Severity.CRITICAL, recorded.since)


def test_fixed_incident_stays_as_it_is_and_leads_with_its_own_finding(analyse):
    alone = analyse()
    recorded = replace(alone.incidents[0], until=alone.incidents[0].last_late, cause=THROTTLED)
    report = analyse(KnownIncident(recorded, replace(alone.findings[0], code=THROTTLED), is_fixed=True))
    assert report.incidents == (recorded,)
    assert (report.findings[0].code, report.get_incident(report.findings[0])) == (THROTTLED, recorded)


def test_measured_incident_counts_only_where_the_record_has_none():
    earlier, later = (replace(OVER, since=since, until=since + 20.0, last_late=since + 20.0) for since in (0.0, 400.0))
    measured = [earlier, replace(OVER, since=150.0), later]
    assert add_unrecorded([KnownIncident(OVER)], measured) == [earlier, OVER, later]
    assert add_unrecorded([KnownIncident(ONGOING)], measured) == [earlier, ONGOING]


def test_calm_samples_do_not_end_a_recorded_incident_or_take_its_cause():
    recorded = replace(ONGOING, waiting_count=0, cause=THROTTLED)
    assert judge([calm(DURING), calm(AFTER)], KnownIncident(recorded)).incidents == (recorded,)


@pytest.mark.parametrize(("since", "cause"), [(110.0, SATURATED), (-500.0, THROTTLED)])
def test_cause_gives_way_only_to_samples_of_the_whole_incident(since, cause):
    known = KnownIncident(replace(ONGOING, since=since, cause=THROTTLED))
    assert judge([calm(BEFORE), busy()], known).incidents[0].cause is cause


def test_cause_stays_when_its_time_is_judged_by_the_settings_after_a_rollout():
    after = calm(AFTER)
    after = dataclasses.replace(after, episode=replace(after.episode, is_rollout=True))
    assert judge([busy(), after], KnownIncident(replace(OVER, cause=THROTTLED))).incidents[0].cause is THROTTLED


@pytest.mark.parametrize(("retry_by", "kept"), [(None, "second"), (format_instant(900.0), "first")])
def test_stated_cause_gives_way_to_another_but_not_to_the_back_off_after_it(retry_by, kept):
    known = KnownIncident(replace(ONGOING, cause=FindingCode.ERROR_RETRIES, reason="first"))
    reason = stated(ReasonKind.API_UNREACHABLE, is_operator=True, summary="second", retry_by=retry_by)
    assert judge([calm(BEFORE), busy()], known, [reason]).incidents[0].reason == kept


def test_ongoing_incident_keeps_its_finding_when_the_samples_no_longer_show_a_cause():
    before = judge([calm(BEFORE), busy()], KnownIncident(ONGOING))
    after = judge([calm(AFTER)], KnownIncident(before.incidents[0], before.findings[0]))
    assert (after.findings[0].code, after.findings[0].severity) == (SATURATED, Severity.CRITICAL)
