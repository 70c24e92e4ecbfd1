"""Where an incident's timeline puts the changes of settings, and which change can have begun the incident."""

import pytest

from advisor.analysis.comparing.blame import can_have_begun
from advisor.model.finding import FindingCode
from advisor.model.incident import Incident
from advisor.model.inputs.change import ChangedSetting
from advisor.model.phase import IncidentPhase
from advisor.model.results.comparison import ChangeState
from advisor.service.record.values import RecordedIncident
from advisor.service.state.change_log import Change
from advisor.service.web.page_layout import make_time_span
from advisor.service.web.pages.parts.incident_timeline import make_timeline
from fakes.service.running_service import World


def make_incident(rollout=1060.0):
    """A backlog from 1000 s, into which new settings are rolled out a minute later."""
    phases = (
        IncidentPhase(since=1000.0, until=1060.0, cause=FindingCode.WORKERS_SATURATED),
        IncidentPhase(since=1060.0, until=1100.0, is_rollout=True, rollout=rollout),
    )
    return Incident(since=1000.0, until=None, last_late=1100.0, delay_seconds=40, longest_seconds=60, phases=phases)


def make_change(time):
    return Change(
        id=1, time=time, settings=(), predicted=None, measured=None, state=ChangeState.SETTLING, following=None
    )


@pytest.mark.parametrize("rollout", [1060.0, None], ids=["named rollout", "earlier release"])
def test_change_before_an_incident_is_not_taken_for_the_rollout_in_it(rollout):
    recorded = RecordedIncident(operator="one", incident=make_incident(rollout))
    with World().app().test_request_context():
        rows = make_timeline(recorded, [make_change(1075.0), make_change(940.0)], ()).rows
        assert [row[0] for row in rows if row[1] == "Rollout"] == [make_time_span(940.0), make_time_span(1060.0)]


@pytest.mark.parametrize(
    ("changed", "time", "is_named"),
    [
        (ChangedSetting("concurrency", 10.0, 1.0), 940.0, True),
        (ChangedSetting("concurrency", 10.0, 1.0), 100.0, False),
        (ChangedSetting("concurrency", 1.0, 10.0), 940.0, False),
        (ChangedSetting("qps", 100.0, 50.0), 940.0, False),
    ],
)
def test_only_a_recent_change_that_lowered_what_was_lacking_is_named(changed, time, is_named):
    assert can_have_begun(make_incident(), [changed], time) == is_named
