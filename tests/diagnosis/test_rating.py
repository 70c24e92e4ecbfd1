"""A finding's incident, end, severity and owner follow from its grounds."""

import pytest
from msgspec.structs import replace

from advisor.delay.measure import LateWait
from advisor.diagnosis.rating import Grounds, is_during_incident, rate
from advisor.model.finding import FindingCode, Severity
from advisor.model.formatting import format_instant
from advisor.model.incident import Delay, DelayOrigin, Objective
from advisor.model.reason import Owner, ReasonKind
from advisor.model.signal import Window
from tests.diagnosis.builders import a_finding
from tests.diagnosis.incident_cases import ONGOING, OVER, stated
from tests.model.struct_examples import EPISODE, REPORT

MEASURED = Delay(objective=Objective(), origin=DelayOrigin.REQUESTS, met_ratio=1.0, request_count=9)
ESTIMATED = Delay(objective=Objective(), origin=DelayOrigin.METRICS, met_ratio=1.0)
WAITS, FAILURES = a_finding(FindingCode.WORKERS_SATURATED), a_finding(FindingCode.ERROR_RETRIES)
BLOCKED, LAG = a_finding(FindingCode.BOTTLENECK_ELSEWHERE), a_finding(FindingCode.CACHE_LAG)
OPEN = a_finding(FindingCode.INSUFFICIENT_DATA)
IMAGE, QUOTA = stated(ReasonKind.IMAGE_PULL_FAILED), stated(ReasonKind.QUOTA_EXCEEDED, owner=Owner.WORKLOAD)
SANDBOX = stated(ReasonKind.SANDBOX_FAILED)
SERVED = (LateWait(100.0, 150.12341, 50.0, 10.0, is_waiting=False), LateWait(90.0, 120.0, 30.0, 10.0, is_waiting=False))


def beside(incident):
    return replace(incident, findings=(FindingCode.ERROR_RETRIES,))


@pytest.mark.parametrize(
    ("finding", "grounds", "is_part"),
    [
        (WAITS, {"incident": OVER}, True),
        (replace(WAITS, is_stated=True), {"incident": OVER}, False),
        (replace(WAITS, severity=Severity.INFO), {"incident": OVER}, False),
        (FAILURES, {"incident": ONGOING}, False),
        (FAILURES, {"incident": OVER, "explains_delay": True}, True),
        (FAILURES, {"incident": beside(ONGOING)}, True),
        (FAILURES, {"incident": beside(OVER)}, False),
        (replace(FAILURES, until=150.0), {"incident": beside(ONGOING)}, False),
    ],
)
def test_finding_is_part_of_an_incident_that_it_causes_or_follows_from(finding, grounds, is_part):
    rated, incident = rate(finding, Grounds(**grounds)), grounds["incident"]
    assert (rated.incident_since, rated.until) == (
        (incident.since, incident.until) if is_part else (None, finding.until)
    )


@pytest.mark.parametrize(
    ("finding", "grounds", "until"),
    [
        (WAITS, {"late": SERVED}, 150.123),
        (WAITS, {"late": SERVED, "end": 160.12341}, 150.123),
        (WAITS, {"late": SERVED, "end": 160.0}, None),
        (WAITS, {"late": (*SERVED, SERVED[1]._replace(is_waiting=True))}, None),
        (WAITS, {}, None),
        (OPEN, {"late": SERVED}, 150.123),
        (replace(OPEN, severity=Severity.INFO), {"late": SERVED}, None),
        (FAILURES, {"late": SERVED}, None),
        (FAILURES, {"late": SERVED, "explains_delay": True}, 150.123),
        (FAILURES, {"gone_by": 300.0}, 300.0),
        (replace(FAILURES, until=250.0), {"gone_by": 300.0}, 250.0),
        (replace(WAITS, until=250.0), {"is_harmless": True}, None),
    ],
)
def test_finding_of_waits_ends_when_the_last_late_request_was_served_and_none_followed(finding, grounds, until):
    assert rate(finding, Grounds(**grounds)).until == until


@pytest.mark.parametrize(
    ("finding", "proposed", "grounds", "severity"),
    [
        (WAITS, "info", {"explains_delay": True, "incident": ONGOING}, "critical"),
        (WAITS, "critical", {"explains_delay": True}, "warning"),
        (WAITS, "critical", {"is_harmless": True}, "info"),
        (WAITS, "critical", {}, "critical"),
        (WAITS, "critical", {"delay": ESTIMATED}, "warning"),
        (WAITS, "info", {"delay": MEASURED}, "info"),
        (FAILURES, "critical", {"delay": ESTIMATED}, "critical"),
        (FAILURES, "critical", {"delay": MEASURED}, "warning"),
        (BLOCKED, "info", {"stated": [IMAGE]}, "warning"),
        (BLOCKED, "info", {"stated": [IMAGE, replace(IMAGE, is_operator=True)]}, "critical"),
    ],
)
def test_only_what_holds_requests_up_is_critical(finding, proposed, grounds, severity):
    assert rate(replace(finding, severity=Severity(proposed)), Grounds(**grounds)).severity == severity


def ended(reason, time):
    return replace(reason, is_ongoing=False, last_seen=format_instant(time))


@pytest.mark.parametrize(
    ("finding", "grounds", "is_teams"),
    [
        (BLOCKED, {"stated": [IMAGE, QUOTA]}, True),
        (BLOCKED, {"stated": [IMAGE, SANDBOX]}, False),
        (BLOCKED, {"stated": [SANDBOX]}, False),
        (BLOCKED, {}, False),
        (BLOCKED, {"stated": [IMAGE], "incident": ONGOING, "explains_delay": True}, False),
        (BLOCKED, {"reasons": [ended(SANDBOX, 200.0), IMAGE, SANDBOX]}, True),
        (replace(BLOCKED, until=200.0), {"reasons": [IMAGE]}, False),
        (WAITS, {"reasons": [IMAGE]}, False),
        (FAILURES, {"reasons": [SANDBOX, QUOTA]}, True),
        (FAILURES, {"reasons": [ended(QUOTA, 200.0)], "last_episode_start": 200.0}, True),
        (FAILURES, {"reasons": [ended(QUOTA, 199.0)], "last_episode_start": 200.0}, False),
        (LAG, {"delay": MEASURED}, True),
        (LAG, {"delay": MEASURED, "incidents": [ONGOING]}, False),
        (LAG, {"delay": MEASURED, "stated": [SANDBOX]}, False),
        (LAG, {"delay": ESTIMATED}, False),
        (LAG, {}, False),
        (WAITS, {"delay": MEASURED}, False),
    ],
)
def test_problem_is_the_platforms_unless_all_evidence_names_teams(finding, grounds, is_teams):
    assert rate(finding, Grounds(**grounds)).owner is (Owner.WORKLOAD if is_teams else Owner.PLATFORM)


@pytest.mark.parametrize(("starts", "owner"), [((), "workload"), ((0, 200), "workload"), ((0, 100, 201), "platform")])
def test_team_owns_the_failures_of_a_report_only_if_its_reason_reaches_into_the_last_episode(starts, owner):
    episodes = (replace(REPORT.episodes[0], episode=replace(EPISODE, window=Window(start, 300))) for start in starts)
    report = replace(REPORT, episodes=tuple(episodes), reasons=(ended(QUOTA, 200.0),))
    assert rate(FAILURES, Grounds.from_report(report)).owner == owner


@pytest.mark.parametrize(
    ("until", "is_during"),
    [(None, False), (100.0, False), (110.0, False), (111.0, True), (280.0, True), (281.0, False)],
)
def test_finding_is_during_an_incident_if_it_ends_between_its_begin_and_its_calm_time(until, is_during):
    assert is_during_incident(replace(LAG, until=until), [OVER]) == is_during
    assert is_during_incident(replace(LAG, until=until), [OVER, ONGOING])
