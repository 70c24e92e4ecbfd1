"""How the findings of an episode from 0 s to 100 s are rated by what happened to requests."""

from msgspec.structs import replace

from advisor.delay.measure import LateWait, Measure
from advisor.diagnosis.candidates import Candidate
from advisor.diagnosis.engine import Diagnosis
from advisor.diagnosis.episode_findings import rate_episode
from advisor.diagnosis.incidents import ExplainedIncident
from advisor.diagnosis.rating import Grounds
from advisor.model.finding import FindingCode, Severity
from advisor.model.incident import Delay, DelayOrigin, Objective
from tests.diagnosis.builders import a_finding
from tests.diagnosis.incident_cases import OVER
from tests.diagnosis.rules.tables import sparse_case, table

INFO, WARNING, CRITICAL = Severity.INFO, Severity.WARNING, Severity.CRITICAL
BUSY, CPU, RETRIES = FindingCode.WORKERS_SATURATED, FindingCode.CPU_LIMITED, FindingCode.ERROR_RETRIES
HEALTHY, OPEN, MISSING = FindingCode.HEALTHY, FindingCode.INSUFFICIENT_DATA, FindingCode.METRICS_MISSING


def measured(met_ratio=1.0, late_since=50.0, has_enough_data=True):
    """Build the delay of an observation that has one late request."""
    delay = Delay(objective=Objective(), origin=DelayOrigin.REQUESTS, met_ratio=met_ratio)
    late = (LateWait(late_since, late_since + 20.0, 20.0, 10.0, is_waiting=False),)
    return Measure(delay, 300.0, late, lambda *_: 0.0, has_enough_data)


def diagnosed(ratings, **figures):
    """Build a diagnosis from pairs of code and severity, in which a cause is open."""
    findings = tuple(a_finding(code, severity, refuses=code is OPEN) for code, severity in ratings)
    return Diagnosis(sparse_case(**figures), findings, (Candidate(CPU, 0.5, "", ()),))


def list_ratings(diagnosis):
    return [(finding.code, finding.severity) for finding in diagnosis.findings]


@table(
    "diagnosis, measure, ratings",
    {
        "no measure": (diagnosed([(BUSY, WARNING)]), None, [(BUSY, WARNING)]),
        "too little data": (diagnosed([(BUSY, WARNING)]), measured(has_enough_data=False), [(BUSY, WARNING)]),
        "met": (
            diagnosed([(BUSY, CRITICAL), (RETRIES, WARNING), (MISSING, INFO)]),
            measured(),
            [(RETRIES, WARNING), (BUSY, INFO), (MISSING, INFO)],
        ),
        "missed elsewhere": (diagnosed([(BUSY, WARNING)]), measured(0.5, late_since=100.0), [(BUSY, INFO)]),
        "missed with a warning": (
            diagnosed([(RETRIES, WARNING), (BUSY, INFO)]),
            measured(0.5),
            [(RETRIES, WARNING), (BUSY, INFO)],
        ),
        "missed with short waits": (
            diagnosed([(HEALTHY, INFO), (RETRIES, INFO), (BUSY, INFO)]),
            measured(0.5),
            [(BUSY, WARNING), (RETRIES, INFO)],
        ),
        "missed without a cause": (diagnosed([(HEALTHY, INFO)]), measured(0.5), [(OPEN, WARNING)]),
        "harmless open delay": (
            diagnosed([(OPEN, INFO), (MISSING, INFO)], drain_seconds=9.0),
            measured(),
            [(HEALTHY, INFO), (MISSING, INFO)],
        ),
        "open without a delay": (diagnosed([(OPEN, INFO)]), measured(), [(OPEN, INFO)]),
    },
)
def test_findings_are_rated_by_whether_requests_were_late(diagnosis, measure, ratings):
    assert list_ratings(rate_episode(diagnosis, measure, (), Grounds())) == ratings


@table(
    "others, is_retitled",
    {"no problem": ([], [True, False]), "another problem": ([(RETRIES, WARNING)], [False, False, False])},
)
def test_first_harmless_wait_is_retitled_only_without_a_problem(others, is_retitled):
    rated = rate_episode(diagnosed([(BUSY, WARNING), (CPU, WARNING), *others]), measured(), (), Grounds())
    assert ["objective" in finding.title for finding in rated.findings] == is_retitled


@table(
    "starts, incident_since",
    {"touches the end": ((100.0,), None), "reaches in": ((99.5,), 99.5), "last of three": ((10.0, 20.0, 30.0), 30.0)},
)
def test_waits_belong_to_the_last_incident_that_reaches_into_the_episode(starts, incident_since):
    grounds = Grounds(incidents=[replace(OVER, since=since) for since in starts])
    rated = rate_episode(diagnosed([(BUSY, WARNING)]), measured(), (), grounds)
    assert rated.primary.incident_since == incident_since


def test_cause_of_the_last_explained_incident_leads_and_is_not_stated():
    diagnosis = diagnosed([(BUSY, WARNING), (CPU, WARNING), (OPEN, INFO)])
    causes = (a_finding(RETRIES), a_finding(BUSY), replace(a_finding(CPU), is_stated=True))
    rated = rate_episode(diagnosis, None, [ExplainedIncident(OVER, cause, diagnosis) for cause in causes], Grounds())
    assert (list_ratings(rated), rated.primary.is_stated) == ([(CPU, CRITICAL), (BUSY, WARNING)], False)
