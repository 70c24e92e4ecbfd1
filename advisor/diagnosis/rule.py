"""Rules: the condition of a finding and its documentation page."""

from collections.abc import Callable
from dataclasses import dataclass

from advisor.diagnosis.case import Case
from advisor.model.finding import Check, Confidence, Evidence, Finding, FindingCode, Severity
from advisor.model.formatting import format_signal
from advisor.model.signal import Quality, Signal


@dataclass(frozen=True, slots=True, kw_only=True)
class Page:
    """Documentation of a finding, for ``explain`` and ``docs/findings``. Each part is Markdown."""

    code: FindingCode
    title: str
    meaning: str
    condition: str
    refuted_by: str
    what_to_do: str
    what_not_to_do: str
    rests_on: str
    thresholds: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Rule:
    """One possible cause.

    ``examine`` returns the finding if the figures meet its condition, else None. A rule without one is found by
    stated reasons alone.
    """

    page: Page
    examine: Callable[[Case], Finding | None] = lambda _case: None

    @property
    def code(self) -> FindingCode:
        """Its code."""
        return self.page.code

    @property
    def title(self) -> str:
        """Its usual title."""
        return self.page.title


def evidence(text: str, signal: Signal) -> Evidence:
    """Return evidence from one signal: ``text`` followed by the formatted value."""
    return Evidence(
        text=f"{text}: {format_signal(signal)}",
        value=signal.value,
        unit=signal.unit.value,
        origin=signal.origin or (signal.missing or ""),
        quality=signal.quality,
    )


def check(question: str, answer: str | Evidence, *, refuted: bool | None = False) -> Check:
    """Return a question whose answer could refute the finding; an unknown figure refutes nothing."""
    if isinstance(answer, str):
        return Check(question=question, answer=answer, refuted=refuted)
    known = refuted or answer.value is not None
    return Check(question=question, answer=answer.text, refuted=refuted if known else None)


def warning_at_least(severity: Severity) -> Severity:
    """Return the severity, but not less than a warning."""
    return Severity.WARNING if severity is Severity.INFO else severity


def finding(
    case: Case,
    page: Page,
    *,
    title: str = "",
    summary: str,
    severity: Severity = Severity.WARNING,
    confidence: Confidence = Confidence.HIGH,
    shown: tuple[Evidence, ...] = (),
    checks: tuple[Check, ...] = (),
    next_steps: tuple[str, ...] = (),
    subject: str = "",
    refuses: bool = False,
    lost_seconds: float = 0.0,
) -> Finding:
    """Return a finding with its share of the lost time; estimated evidence lowers a high confidence."""
    if confidence is Confidence.HIGH and shown and all(one.quality is Quality.ESTIMATED for one in shown):
        confidence = Confidence.MEDIUM
    lost_ratio = min(1.0, lost_seconds / case.lost_seconds) if case.lost_seconds > 0 else 0.0
    return Finding(
        code=page.code,
        severity=severity,
        confidence=confidence,
        title=title or page.title,
        summary=summary,
        evidence=shown,
        checks=checks,
        next_steps=next_steps,
        subject=subject,
        refuses=refuses,
        lost_seconds=lost_seconds,
        lost_ratio=lost_ratio,
    )
