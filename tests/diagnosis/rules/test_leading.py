"""What belongs to the first finding of a finished report."""

from msgspec.structs import replace

from advisor.diagnosis import leading
from advisor.model.finding import FindingCode, PossibleCause, Severity
from advisor.model.formatting import format_instant
from advisor.model.reason import KnownBug, Owner, ReasonKind, State
from tests.diagnosis.builders import a_finding
from tests.diagnosis.incident_cases import DURING, OVER, stated
from tests.diagnosis.rules.tables import table
from tests.model.struct_examples import EPISODE, REPORT

BUSY, CPU = a_finding(FindingCode.WORKERS_SATURATED), a_finding(FindingCode.CPU_LIMITED)
STATED = replace(BUSY, is_stated=True)
QUOTA, IMAGE = stated(ReasonKind.QUOTA_EXCEEDED), stated(ReasonKind.IMAGE_PULL_FAILED)
MAIN = replace(REPORT.episodes[0], episode=replace(EPISODE, window=DURING), findings=(BUSY,), is_verdict=True)


@table(
    "finding, episodes, since, expected",
    {
        "no state": (BUSY, (MAIN,), None, True),
        "began in it": (BUSY, (MAIN,), 199.0, True),
        "began at its end": (BUSY, (MAIN,), 200.0, False),
        "began later": (BUSY, (MAIN,), 250.0, False),
        "stated": (STATED, (MAIN,), None, False),
        "other finding": (CPU, (MAIN,), None, False),
        "no main episode": (BUSY, (replace(MAIN, is_verdict=False),), None, False),
    },
)
def test_figures_are_those_of_a_finding_that_the_main_episode_has_and_that_began_before_its_end(
    finding, episodes, since, expected
):
    state = since and State(is_ongoing=True, since=format_instant(since), until=None)
    assert leading.has_own_figures(replace(REPORT, findings=(finding,), episodes=episodes, state=state)) is expected


@table(
    "findings, reasons, expected",
    {
        "stated": ((STATED, CPU), (QUOTA, IMAGE), QUOTA),
        "from figures": ((CPU, STATED), (QUOTA,), None),
        "no reasons": ((STATED,), (), None),
    },
)
def test_leading_reason_is_the_first_one_of_a_stated_finding(findings, reasons, expected):
    assert leading.get_leading_reason(replace(REPORT, findings=findings, reasons=reasons)) is expected


@table("severity, expected", {"critical": (Severity.CRITICAL, OVER), "warning": (Severity.WARNING, None)})
def test_leading_incident_is_that_of_a_critical_finding(severity, expected):
    finding = replace(BUSY, severity=severity, incident_since=OVER.since, owner=Owner.PLATFORM)
    assert leading.get_leading_incident(replace(REPORT, findings=(finding, CPU), incidents=(OVER,))) is expected


@table(
    "is_only_risk, refuses, candidates, expected",
    {
        "nothing else": (False, True, (), True),
        "only a risk": (True, True, (), False),
        "advice": (False, False, (), False),
        "possible cause": (False, True, (PossibleCause(code=CPU.code, reason=""),), False),
    },
)
def test_bug_is_all_that_a_report_has_if_it_struck_and_no_cause_is_possible(
    is_only_risk, refuses, candidates, expected
):
    bug = KnownBug(summary="", releases="", fixed_in="", link="", is_in_release=True, is_only_risk=is_only_risk)
    report = replace(REPORT, findings=(replace(BUSY, refuses=refuses), CPU), known_bugs=(bug,), candidates=candidates)
    assert leading.has_only_bug(report) is expected
