"""Reports that are put together from their parts without an analysis. Their data ends at 01:00:00 on 1970-01-01."""

from msgspec.structs import replace

from advisor.model.advice import Recommendation, Status
from advisor.model.finding import Confidence, Finding, FindingCode, PossibleCause, Severity
from advisor.model.formatting import format_instant
from advisor.model.incident import Incident, Objective
from advisor.model.reason import KnownBug, ReasonKind, State
from advisor.model.report import EpisodeReport, Figure, Report, SourceInfo
from advisor.model.signal import Window
from advisor.model.signals import Episode, EpisodeKind
from advisor.model.start import StartPhase, UnreadyClusters, UnreadyGroup
from advisor.report.document_model import Bullets, Entry, View, select_blocks, select_spans
from tests.advice.built_loads import build_advice
from tests.diagnosis.builders import settings
from tests.diagnosis.incident_cases import stated

NOW = 3600.0
ADVICE = build_advice()
SETTINGS = settings()
CANDIDATES = tuple(PossibleCause(code=FindingCode.CPU_LIMITED, reason=f"guess {number}") for number in range(4))
BUG = KnownBug(summary="it hangs", releases="1.3.0", fixed_in="1.4.2", link="", is_in_release=True)


def make_finding(code=FindingCode.WORKERS_SATURATED, severity=Severity.WARNING, **fields):
    usual = {"confidence": Confidence.HIGH, "title": "the title", "summary": "The summary.", "evidence": ()}
    return Finding(code=code, severity=severity, **usual | fields)


FINDING = make_finding()
CRITICAL = make_finding(severity=Severity.CRITICAL)
HEALTHY = make_finding(FindingCode.HEALTHY, Severity.INFO)
STATED = make_finding(FindingCode.ERROR_RETRIES, is_stated=True)
RETRYING = make_finding(FindingCode.ERROR_RETRIES)
ELSEWHERE = make_finding(FindingCode.BOTTLENECK_ELSEWHERE)


def make_period(finding=FINDING, start=600.0, end=NOW, *, is_verdict=False, lost_seconds=0.0):
    episode = Episode(EpisodeKind.LOAD, Window(start, end), "given")
    return EpisodeReport(episode=episode, findings=(finding,), lost_seconds=lost_seconds, is_verdict=is_verdict)


def make_report(finding=FINDING, *others, figures=None, **parts):
    """Build a report whose problem began at 00:10:00, and whose figures are those of that problem."""
    until = finding.until and format_instant(finding.until)
    report = Report(
        operator="operator",
        verdict="",
        source=SourceInfo(kind="recording", samples=1, log_lines=0, object_changes=0, window=Window(0.0, NOW)),
        findings=(finding, *others),
        advice=ADVICE,
        predictions=(),
        figures={
            name: Figure(value=value, unit="", quality="exact", origin="") for name, value in (figures or {}).items()
        },
        missing=(),
        episodes=(make_period(finding, is_verdict=True),),
        settings=SETTINGS,
        keys=(),
        namespaces=(),
        state=State(is_ongoing=until is None, since=format_instant(600.0), until=until),
    )
    return replace(report, **parts)


def make_incident(since=600.0, until=None, **fields):
    """Build an incident; by default the ongoing one of the finding `CRITICAL`."""
    usual = {"last_late": until or NOW, "delay_seconds": 39.0, "longest_seconds": 61.0, "cause": CRITICAL.code}
    return Incident(since=since, until=until, **usual | fields)


def make_reason(message="a message", kind=ReasonKind.WEBHOOK_UNREACHABLE, **fields):
    return stated(kind, message=message, **fields)


def make_unready(*counts, total=50, **fields):
    groups = (
        UnreadyGroup(phase=StartPhase.SCHEDULING, count=count, names=("a/x",), seconds=720, **fields)
        for count in counts
    )
    return UnreadyClusters(total=total, groups=tuple(groups))


def make_recommendation(status=Status.SUFFICES, **fields):
    return Recommendation(
        status=status, **{"advice": ADVICE, "since": 0.0, "why": "A reason.", "objective": Objective()} | fields
    )


def read_line(line):
    return "".join(span.text for span in select_spans(line, View.BRIEF))


def read_entries(blocks):
    """Return the lines that a terminal shows, by the label of their entry."""
    lines = {}
    for entry in select_blocks(blocks, View.BRIEF):
        assert isinstance(entry, Entry)
        for block in entry.blocks:
            lines.setdefault(entry.title, []).extend(
                map(read_line, block.items if isinstance(block, Bullets) else [block.text])
            )
    return lines


def check_facts(text, facts):
    """Assert that a text has each fact, and none of those that begin with "!". Without facts it must be empty."""
    assert bool(text) is bool(facts), text
    for fact in facts:
        assert (fact.removeprefix("!") in text) is not fact.startswith("!"), (fact, text)
