"""The incidents of a service's record as an input of the analysis."""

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
from advisor.model.reason import Owner, State
from fakes.paths import ROOT
from tests.diagnosis.incident_cases import AFTER, BEFORE, ONGOING, OVER, busy, calm

SATURATED, THROTTLED = FindingCode.WORKERS_SATURATED, FindingCode.CLIENT_THROTTLED


def judge(cases, incident):
    return diagnose_observation(cases, None, (), incidents=[incident], recorded=[incident.since])[2]


@pytest.fixture(scope="module")
def analyse():
    loaded = load_source(RecordingSource(ROOT / "advisor" / "examples" / "saturated-one-worker"))
    return lambda *known: follow_operator(
        loaded, Options(), Past(loaded, None, ChangeHistory(), is_quick=True, incidents=known)
    )[0]


@pytest.mark.long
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


@pytest.mark.long
def test_fixed_incident_stays_as_it_is_and_leads_with_its_own_finding(analyse):
    alone = analyse()
    (own,) = alone.incidents
    phase = replace(own.leading_phase, cause=THROTTLED, finding=replace(alone.findings[0], code=THROTTLED))
    recorded = replace(own, until=own.last_late).with_phases((phase,))
    report = analyse(KnownIncident(recorded, is_fixed=True))
    assert report.incidents == (recorded,)
    assert (report.findings[0].code, report.get_incident(report.findings[0])) == (THROTTLED, recorded)


def test_measured_incident_counts_only_where_the_record_has_none():
    earlier, later = (replace(OVER, since=since, until=since + 20.0, last_late=since + 20.0) for since in (0.0, 400.0))
    measured = [earlier, replace(OVER, since=150.0), later]
    assert add_unrecorded([KnownIncident(OVER)], measured) == [earlier, OVER, later]
    assert add_unrecorded([KnownIncident(ONGOING)], measured) == [earlier, ONGOING]


def test_calm_samples_neither_end_a_recorded_incident_nor_take_its_cause_and_finding():
    (recorded,) = judge([calm(BEFORE), busy()], replace(ONGOING, waiting_count=0)).incidents
    later = judge([calm(AFTER)], recorded)
    assert later.incidents == (recorded,)
    assert (later.findings[0].code, later.findings[0].severity) == (SATURATED, Severity.CRITICAL)
