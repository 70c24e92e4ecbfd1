"""Decides which findings need a notice: new and resolved ones.

Each finding gets one notice when it appears and one when it is resolved. One that keeps returning gets at most one new
notice per cool-down, and a resolved notice only after a new one.
"""

import enum
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from functools import partial

import msgspec

from advisor.diagnosis.engine import rule_for
from advisor.model.finding import Finding, FindingCode, Severity
from advisor.model.report import Report


class NoticeKind(enum.StrEnum):
    """What happened to a finding."""

    NEW = "new"
    RESOLVED = "resolved"


class Notice(msgspec.Struct, frozen=True, kw_only=True):
    """One notice; `time` is the Unix time of its report."""

    operator: str
    kind: NoticeKind
    code: FindingCode
    severity: Severity
    title: str
    summary: str
    verdict: str
    time: float


class SentNotice(msgspec.Struct, frozen=True, kw_only=True):
    """The last new notice of a finding; open until a resolved notice follows."""

    sent_at: float = msgspec.field(name="told")
    is_open: bool
    severity: Severity
    title: str


@dataclass(frozen=True, slots=True)
class NotifyRules:
    """Severities that need a notice, and the least time between new ones."""

    severities: Collection[str] = (Severity.CRITICAL,)
    cooldown_seconds: float = 6 * 3600.0


def decide_notices(
    known: Mapping[FindingCode, SentNotice], operator: str, time: float, report: Report, rules: NotifyRules
) -> tuple[dict[FindingCode, SentNotice], tuple[Notice, ...]]:
    """Return the state of notices after a report, and what to send. Too little data resolves nothing."""
    make = partial(Notice, operator=operator, verdict=report.verdict, time=time)
    present = _present(report.findings)
    after: dict[FindingCode, SentNotice] = {}
    notices: list[Notice] = []
    for code, finding in present.items():
        sent = known.get(code)
        # A clock that was set back must not extend the cool-down.
        last = None if sent is None else min(sent.sent_at, time)
        if sent is not None and sent.is_open:
            after[code] = msgspec.structs.replace(sent, sent_at=last)
        elif finding.severity in rules.severities and (last is None or time - last >= rules.cooldown_seconds):
            after[code] = SentNotice(sent_at=time, is_open=True, severity=finding.severity, title=finding.title)
            notices.append(
                make(
                    kind=NoticeKind.NEW,
                    code=code,
                    severity=finding.severity,
                    title=finding.title,
                    summary=_summarise(finding, report),
                )
            )
        elif sent is not None:
            after[code] = msgspec.structs.replace(sent, sent_at=last)
    is_blind = any(one.refuses or one.code is FindingCode.INSUFFICIENT_DATA for one in report.findings)
    for code, sent in known.items():
        if code in present:
            continue
        if sent.is_open and is_blind:
            after[code] = sent
        elif sent.is_open:
            after[code] = msgspec.structs.replace(sent, is_open=False)
            notices.append(
                make(kind=NoticeKind.RESOLVED, code=code, severity=sent.severity, title=sent.title, summary="")
            )
        elif time - sent.sent_at < rules.cooldown_seconds:
            after[code] = msgspec.structs.replace(sent, sent_at=min(sent.sent_at, time))
    return after, tuple(notices)


def _summarise(finding: Finding, report: Report) -> str:
    """Return a finding's summary; that of a stated one with the message and the next step of its reason."""
    reason = next((reason for reason in report.reasons if finding.summary == f"{reason.summary}."), None)
    return finding.summary if reason is None else f"{finding.summary}\n{reason.message}\n{reason.next_step}"


def _present(findings: Iterable[Finding]) -> dict[FindingCode, Finding]:
    """Return findings by code, the most severe for each."""
    found: dict[FindingCode, Finding] = {}
    for one in findings:
        if not rule_for(one.code).needs_attention:
            continue
        if one.code not in found or one.severity.rank < found[one.code].severity.rank:
            found[one.code] = one
    return found


@dataclass(slots=True)
class Notifier:
    """Decides notices and remembers sent ones by operator. Not thread-safe."""

    rules: NotifyRules
    known: dict[str, dict[FindingCode, SentNotice]] = field(default_factory=dict)

    def report(self, operator: str, time: float, report: Report) -> tuple[Notice, ...]:
        """Return the notices to send after a report."""
        after, notices = decide_notices(self.known.get(operator, {}), operator, time, report, self.rules)
        if after:
            self.known[operator] = after
        else:
            self.known.pop(operator, None)
        return notices

    def forget(self, operators: Iterable[str]) -> None:
        """Forget the sent notices of removed operators."""
        for one in operators:
            self.known.pop(one, None)
