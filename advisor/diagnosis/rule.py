"""Rules: everything that the program knows about a finding."""

import enum
from collections.abc import Callable
from dataclasses import KW_ONLY, dataclass, replace
from typing import Literal, NamedTuple, TypeAlias

import msgspec

from advisor.diagnosis.candidates import Candidate
from advisor.diagnosis.case import Case
from advisor.model.advice import KnobAdvice
from advisor.model.finding import Check, Confidence, Evidence, Finding, FindingCode, Severity
from advisor.model.formatting import UNKNOWN_SIGNAL, format_signal
from advisor.model.inputs.policy import Policy
from advisor.model.reason import ReasonKind
from advisor.model.signal import Quality, Signal

Resource: TypeAlias = Literal["concurrency", "limiter", "cpu", "memory"]
"""What the advice can change; the limiter is QPS and Burst."""


class Role(enum.IntEnum):
    """What a finding is about, in the order of findings of equal severity."""

    ALL_CLEAR = 0
    CAUSE = 1
    ABOUT_DATA = 2


class Decision(NamedTuple):
    """A row of the decision table in the manual."""

    observation: str
    action: str = ""
    concurrency: str = "keep"
    limiter: str = "keep"


@dataclass(frozen=True, slots=True, kw_only=True)
class Page:
    """Documentation of a finding, for ``explain`` and ``docs/findings``. Each part is Markdown."""

    code: FindingCode
    title: str
    decisions: tuple[Decision, ...]
    meaning: str
    condition: str
    refuted_by: str
    what_to_do: str
    what_not_to_do: str
    rests_on: str
    thresholds: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Rule:
    """One finding. The defaults are those of a cause that changes no setting."""

    page: Page
    examine: Callable[[Case], Finding | None] = lambda _case: None
    """Returns the finding if the figures meet its condition. Without it, only stated reasons lead to the finding."""
    _: KW_ONLY

    role: Role = Role.CAUSE
    past_title: str = ""
    """Its title in the past tense and as a part of a sentence, for a headline about what is over."""
    charted: tuple[str, ...] = ("queue_wait_seconds_mean", "depth_peak")
    """The quantities of a report's timeline that show it."""
    refines: FindingCode | None = None
    """A more general finding that this one replaces, unless that is more severe. What excludes it excludes this one."""
    excludes: tuple[FindingCode, ...] = ()
    """Findings that need the absence of this cause: they are in doubt while it is a candidate."""
    suspect: Callable[[Case], Candidate | None] = lambda _case: None
    """Returns a candidate if the figures neither prove nor exclude the cause."""
    causal_order: int = 100
    """Order among candidates of equal weight: a cause comes before those that it can explain."""
    is_about_stuck_objects: bool = False
    """Whether it is about objects that no setting helps."""
    is_about_waits: bool = False
    """Whether its only harm is that objects wait, so that it is only information while the objective is met."""
    lists_unready_clusters: bool = False
    """Whether it names the clusters that wait at the end of the data, and so is over when none does."""
    dated_by: ReasonKind | None = None
    """The kind of reason that can show that it began before its episode."""

    fixed_by: Resource | None = None
    """The setting whose value can fix it."""
    has_own_setting: bool = False
    """Whether a setting helps that the advice does not cover, and that its next step names."""
    is_bottleneck: bool = False
    """Whether the load needs more of ``fixed_by``."""
    is_latency: Callable[[Case], bool] = lambda _case: False
    """Whether it is a wait that does not grow with more workers, so that they overlap it."""
    is_about_capacity: bool = False
    """Whether it names what limits a busy operator, which is only information once other settings would gain little."""
    yields_to_bottleneck: bool = False
    """Whether a bottleneck in another episode decides the advice instead."""
    keep_workers: str = ""
    """Why concurrency stays; by default the finding's summary."""
    forbids_more_workers: bool = False
    """Whether more workers do harm while it holds, whatever finding comes first; not where it ``is_latency``."""
    lower_workers: Callable[[Case, float | None, Policy], KnobAdvice] | None = None
    """Returns the advice on concurrency from its current value, where fewer workers may be the fix."""

    as_new_limit: str = ""
    """What a comparison notes if this finding comes first only after a change."""
    has_unrelated_waits: bool = False
    """Whether its waits depend on neither workers nor QPS, and so cannot be compared with those of another finding."""
    needs_attention: bool = True
    """Whether there is anything to notify users of."""
    no_alert: str = ""
    """Why no alert covers it. Otherwise ``KubeRayAdvisorFinding`` does, unless it has an alert of its own."""

    def refine(self, page: Page, examine: Callable[[Case], Finding | None]) -> "Rule":
        """Return the rule of a special case of this finding, with the same meaning for settings and comparisons."""
        return replace(self, page=page, examine=examine, refines=self.code, suspect=lambda _case: None)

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
    shown = format_signal(signal)
    return Evidence(
        text=f"{text}: {shown}",
        value=None if shown == UNKNOWN_SIGNAL else signal.value,
        unit=signal.unit.value,
        origin=signal.origin or (signal.missing or ""),
        quality=signal.quality,
    )


def check(
    question: str, answer: str | Evidence, *, refuted: bool | None = False, cause: FindingCode | None = None
) -> Check:
    """Return a question to which "yes" would refute the finding; an unknown figure refutes nothing."""
    if isinstance(answer, str):
        return Check(question=question, answer=answer, refuted=refuted, cause=cause)
    known = refuted or answer.value is not None
    return Check(question=question, answer=answer.text, refuted=refuted if known else None, cause=cause)


def describe_throttling(case: Case) -> Evidence:
    """Return what a check on the CPU quota rests on; a process that uses little of its limit can be throttled, too."""
    process = case.signals.process
    used = evidence("CPU used", process.cpu_cores)
    if not process.cpu_throttled_ratio.known:
        return used
    throttled = evidence("CPU periods throttled", process.cpu_throttled_ratio)
    if process.cpu_throttled_ratio.below(case.thresholds.cpu_throttled_ratio) or used.value is None:
        return throttled
    text = f"{throttled.text}, with {format_signal(process.cpu_cores)} used of {format_signal(process.cpu_limit_cores)}"
    return msgspec.structs.replace(throttled, text=text)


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
    since: float | None = None,
) -> Finding:
    """Return a finding with its share of the lost time; estimated evidence lowers a high confidence."""
    if confidence is Confidence.HIGH and shown and all(figure.quality is Quality.ESTIMATED for figure in shown):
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
        since=since,
    )
