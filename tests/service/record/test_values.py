"""A recorded incident takes the phases of later analyses, and gives releases without phases their explanation."""

import pytest
from msgspec.structs import replace

from advisor.model.finding import FindingCode
from advisor.model.incident import Incident
from advisor.model.phase import BacklogTrend, IncidentPhase, Outlook, PhaseKind
from advisor.service.record.values import Ending, Explanation, RecordedIncident

INCIDENT = Incident(since=100.0, until=None, last_late=400.0, delay_seconds=40.0, longest_seconds=60.0, quote="error")
QUEUE = IncidentPhase(since=100.0, until=200.0, cause=FindingCode.WORKERS_SATURATED, next_step="Set 4.")
FAILING = IncidentPhase(since=200.0, until=300.0, kind=PhaseKind.FAILING_WRITES, cause=FindingCode.ERROR_RETRIES)


def make_incident(*phases, time=0.0):
    outlook = Outlook(time=time, trend=BacklogTrend.GROWS, waiting_count=9, served_per_minute=1, arriving_per_minute=5)
    return replace(INCIDENT, outlook=outlook).with_phases(phases) if phases else INCIDENT


def record(*phases):
    return RecordedIncident(operator="eu", incident=INCIDENT).with_incident(make_incident(*phases))


@pytest.mark.parametrize(
    ("phases", "quote"),
    [
        ((QUEUE,), "error"),
        ((QUEUE, FAILING), "error"),
        ((FAILING, QUEUE), ""),
        ((QUEUE, FAILING, QUEUE), ""),
        ((FAILING, replace(QUEUE, quote="stated")), "stated"),
    ],
)
def test_error_of_the_requests_is_not_quoted_for_a_phase_of_another_kind(phases, quote):
    assert record(*phases).quote == quote


def test_incident_of_a_release_without_phases_gets_one_with_its_explanation():
    old = RecordedIncident(operator="eu", incident=INCIDENT, explanation=Explanation(next_step="Set 8."))
    assert old.with_phase() is old
    (phase,) = replace(old, incident=replace(INCIDENT, cause=FindingCode.HOT_KEY)).with_phase().incident.phases
    assert (phase.cause, phase.next_step) == (FindingCode.HOT_KEY, "Set 8.")
    assert record(QUEUE, FAILING).with_phase() == record(QUEUE, FAILING)


@pytest.mark.parametrize(
    ("known", "reported", "is_taken", "outlook_time"),
    [
        ((), (QUEUE,), True, 9.0),
        ((), (replace(QUEUE, cause=None),), True, 9.0),
        ((QUEUE,), (QUEUE, FAILING), True, 9.0),
        ((QUEUE, FAILING), (QUEUE, replace(FAILING, until=400.0)), True, 0.0),
        ((QUEUE, FAILING), (QUEUE,), True, 9.0),
        ((QUEUE, FAILING), (replace(QUEUE, until=199.0),), False, 0.0),
        ((QUEUE,), (replace(QUEUE, cause=None),), False, 0.0),
        ((QUEUE,), (QUEUE, replace(FAILING, cause=None)), True, 9.0),
        ((QUEUE, FAILING), (replace(QUEUE, until=150.0), FAILING), True, 0.0),
    ],
)
def test_phases_are_taken_unless_the_analysis_knows_less(known, reported, is_taken, outlook_time):
    incident = record(*known).take_phases(make_incident(*reported, time=9.0)).incident
    assert (incident.phases, incident.outlook.time) == (reported if is_taken else known, outlook_time)


@pytest.mark.parametrize("until", [None, 400.0])
@pytest.mark.parametrize("cause", [None, FindingCode.HOT_KEY])
def test_incident_is_fixed_once_it_is_over_and_explained(until, cause):
    recorded = RecordedIncident(operator="eu", incident=replace(INCIDENT, until=until, cause=cause))
    assert not recorded.is_fixed
    assert recorded.finalise_if_explained().is_fixed == bool(until and cause)


@pytest.mark.parametrize(
    ("until", "changed", "ending"),
    [(None, {}, Ending.ONGOING), (400.0, {}, Ending.OVER), (400.0, {"is_end_observed": False}, Ending.NOT_OBSERVED)],
)
def test_new_incident_has_its_ending_but_no_id_and_awaits_no_summary(until, changed, ending):
    recorded = RecordedIncident(operator="eu", incident=replace(INCIDENT, until=until), **changed)
    assert (recorded.ending, recorded.id, recorded.awaits_summary) == (ending, 0, False)
