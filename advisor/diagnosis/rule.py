"""A rule holds everything that the program knows about one finding. Each module in `findings` defines one rule.

Take the finding ``client-throttled``, which says that the operator's own rate limiter delays its API requests. Its rule
has a `Page` for the manual, and a function ``examine`` that returns the finding if an episode's figures prove it. Its
function ``suspect`` names it as a possible cause if the figures leave it open. The other fields tell the rest of the
program how to treat the finding: ``fixed_by``, for example, names the setting whose value can fix it.

The functions `finding`, `evidence` and `check` help a rule to build its finding.
"""

import enum
from collections.abc import Callable
from dataclasses import KW_ONLY, dataclass, replace
from typing import NamedTuple

import msgspec

from advisor.diagnosis.candidates import Candidate
from advisor.diagnosis.case import Case
from advisor.model.advice import KnobAdvice
from advisor.model.finding import Check, Confidence, Evidence, Finding, FindingCode, Severity
from advisor.model.formatting import UNKNOWN_SIGNAL, format_signal
from advisor.model.inputs.policy import Policy
from advisor.model.reason import ReasonKind
from advisor.model.setting_table import SettingName
from advisor.model.signal import Quality, Signal


class Role(enum.IntEnum):
    """What a finding is about. Among findings of equal severity, a report lists the lowest role first."""

    ALL_CLEAR = 0  # nothing holds the operator back: `healthy` and `over-provisioned`
    CAUSE = 1  # every other finding, such as `cpu-limited`, even if it is only information
    ABOUT_DATA = 2  # the input lacks something: `metrics-missing` and `insufficient-data`


class Decision(NamedTuple):
    """A row of the manual's decision table: what the user observes, what to do, and how to change the settings."""

    observation: str
    action: str = ""
    concurrency: str = "keep"
    limiter: str = "keep"


@dataclass(frozen=True, slots=True, kw_only=True)
class Page:
    """The documentation of a finding, which the command ``explain`` and the pages in ``docs/findings`` show.

    The texts are Markdown. ``thresholds`` names the fields of `Thresholds` on which the finding depends.
    """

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
class Titles:
    """The title of a finding while it holds, and when it is over."""

    present: str
    past: str


@dataclass(frozen=True, slots=True)
class Rule:
    """How one finding is detected, ranked and acted on. The defaults describe a cause without a known setting."""

    page: Page
    examine: Callable[[Case], Finding | None] = lambda _case: None
    """Returns the finding if the figures of an episode meet its condition, and None otherwise. A rule may omit this
    function. Its finding then appears only when Kubernetes or the operator states a matching failure in words. For an
    episode in which the operator was down throughout, only the function of ``operator-fails`` is called."""
    _: KW_ONLY

    # How the finding is ranked and shown.
    role: Role = Role.CAUSE
    past_title: str = ""
    """The title in the past tense and as a part of a sentence, such as "the API server was slow or shed load". A
    headline uses it when the problem is over. If it is empty, the headline uses the ordinary title."""
    charted: tuple[str, ...] = ("queue_wait_seconds_mean", "depth_peak")
    """The quantities that a report charts over time when this finding comes first. A quantity of which the report has
    no series gets no chart."""
    refines: FindingCode | None = None
    """The more general finding of which this finding is a special case, as ``over-provisioned`` is of ``healthy``. If
    both hold, the general finding is dropped, unless it is the more severe of the two. A possible cause that puts the
    general finding in doubt puts the special case in doubt too."""
    excludes: tuple[FindingCode, ...] = ()
    """The findings that are right only if this rule's cause is absent. For example, ``cpu-limited`` excludes
    ``workers-saturated``. While the figures leave it open whether the CPU limit binds, ``workers-saturated`` is in
    doubt. That matters only if it is the episode's first finding. If the weights of all such open causes add up to
    `engine._SLIGHT_DOUBT`, it loses its high confidence. From `engine._SERIOUS_DOUBT`, it becomes a mere possibility.
    `engine` has an exception for an all-clear."""
    suspect: Callable[[Case], Candidate | None] = lambda _case: None
    """Returns this cause as a candidate, that is, as a possible cause, if the figures neither prove nor exclude it, and
    otherwise None. Some rules, such as ``workers-saturated``, can return a candidate although their finding is made. A
    rule that omits this function never gives a candidate."""
    causal_order: int = 100
    """Orders possible causes that are equally likely; the lower number comes first. A cause has a lower number than the
    causes that it can explain. For example, a CPU limit can make the API server look slow, so it comes first."""
    is_about_stuck_objects: bool = False
    """Whether the finding is about objects that make no progress whatever the operator's settings are, such as
    RayClusters whose image cannot be pulled, or objects whose reconciles keep failing."""
    is_about_waits: bool = False
    """Whether the only harm of the finding is that objects wait for the operator. As long as jobs are still served
    within the objective for the operator delay, such a finding is lowered to information. It is not lowered if the
    operator delay is unknown or rests on too little data, or if an incident reaches into the finding's episode."""
    lists_unready_clusters: bool = False
    """Whether the finding names the RayClusters that still wait at the end of the data. If it is known that no
    RayCluster is stuck at that time, such a finding counts as over. The figures never make it the cause of an
    incident."""
    special_titles: tuple[Titles, ...] = ()
    """The titles of special cases of this finding, for which the usual titles would be false or vague."""
    find_onset: Callable[[Case], float | None] | None = None
    """Returns the Unix time within an episode at which the problem began, if its counters show one. Episodes are cut by
    their load, so a problem that adds little load can begin long after its episode."""
    dated_by: ReasonKind | None = None
    """A kind of stated failure that can show when the problem began. If this finding leads the report and still holds,
    and an ongoing failure of this kind was first seen earlier, the report gives that earlier time as the start. That
    does not apply during an incident, which has its own start, or to input without a course over time."""

    # What the finding means for the settings.
    fixed_by: SettingName | None = None
    """The setting whose value can fix the problem; None if none of the settings that the advisor recommends can.
    QPS stands for the whole client limiter, since the burst follows from it."""
    is_beyond_settings: bool = False
    """Whether the finding itself shows that no setting of the operator helps. That is more than a lack of ``fixed_by``:
    no setting fixes a slow API server, but more or fewer workers can change how long objects wait behind it."""
    is_bottleneck: bool = False
    """Whether the finding means that the load needs a higher value of the setting in ``fixed_by``."""
    is_latency: Callable[[Case], bool] = lambda _case: False
    """Returns whether, in this episode, the workers wait for something that does not get slower with more workers,
    such as a webhook that always takes 0.2 s. More workers then help, because they wait at the same time."""
    is_about_capacity: bool = False
    """Whether the finding names what limits a busy operator, which is the number of workers, the API server or calls to
    other services, but not the client's rate limiter or the CPU limit. Every busy operator has some limit, so the
    warning is lowered to information if other settings would gain little. That happens only if the report has no
    critical finding, and no warning of another sort."""
    yields_to_bottleneck: bool = False
    """Whether another episode may decide the recommendation when this finding comes first. For example, if the main
    episode shows a hot object, and another episode shows too few workers, the settings are chosen for the latter. The
    finding does not yield if its episode allows no advice, or if a present failure overrules the figures."""
    keep_workers: str = ""
    """The reason that the report gives for keeping the number of workers, if this finding comes first or forbids more
    workers. If empty, the finding's summary usually stands in. If the finding comes first and its rule has
    ``lower_workers``, that function gives the reason instead."""
    forbids_more_workers: bool = False
    """Whether more workers are advised against while this finding is a warning or worse, even if another finding comes
    first. They count as harmful, or as merely useless if the API server is slow but not full. The ban does not apply to
    an episode for which ``is_latency`` returns True."""
    lower_workers: Callable[[Case, float | None, Policy], KnobAdvice] | None = None
    """For a finding that fewer workers may fix: a function that returns the advice on the number of workers. Its second
    argument is the present number, or None if that is unknown. The function is called only if the finding comes first
    in its episode."""

    # What the finding means for comparisons of two reports.
    as_new_limit: str = ""
    """The note that a comparison adds if this finding comes first after a change, but did not before the change. An
    example is "the API server is now the limit". If it is empty, there is no note. There is also none if the finding is
    only information, unless it is an all-clear or other settings would gain little. The note has no effect on a single
    report, on notices or on alerts."""
    has_unrelated_waits: bool = False
    """Whether the waits under this finding depend neither on the number of workers nor on QPS, as with failing
    reconciles. If only one of two reports leads with such a problem, their waits do not show what a change did. A
    headline about this finding does not say how long objects waited."""

    # What the finding means for notices and alerts.
    needs_attention: bool = True
    """Whether the service may send notices about the finding. It is False only for ``healthy`` and
    ``insufficient-data``. A finding that is a part of an incident gets no notice of its own in any case. Prometheus
    alerts do not depend on this field."""
    no_alert: str = ""
    """The explanation of why no Prometheus alert fires for this finding. If it is empty, the finding's own alert fires,
    or else the general alert ``KubeRayAdvisorFinding``. Any text here keeps that general alert from firing for the
    finding."""

    def refine(self, page: Page, examine: Callable[[Case], Finding | None]) -> "Rule":
        """Return the rule for a special case of this finding, with its own page and its own condition.

        The new rule copies the other fields, so it means the same for settings and comparisons. But it does not copy
        ``suspect``: only the general finding is ever listed as a possible cause.
        """
        return replace(self, page=page, examine=examine, refines=self.code, suspect=lambda _case: None)

    def get_titles(self, found: Finding | None) -> Titles:
        """Return the titles for one of this rule's findings. Only its stored title tells a special case apart."""
        for special in self.special_titles:
            if found is not None and found.title == special.present:
                return special
        return Titles(self.title, self.past_title)

    @property
    def code(self) -> FindingCode:
        """The code of the finding, such as ``cpu-limited``."""
        return self.page.code

    @property
    def title(self) -> str:
        """The title on the finding's page. A finding has this title unless its rule gives it a more specific one."""
        return self.page.title


def evidence(text: str, signal: Signal) -> Evidence:
    """Return a line of evidence that shows one figure after a label, such as "queue wait: 28.4 ms".

    If the figure is unknown, or is a share that may be anything from 0% to 100%, the line reads "queue wait: unknown"
    and its ``value`` is None.
    """
    formatted = format_signal(signal)
    return Evidence(
        text=f"{text}: {formatted}",
        value=None if formatted == UNKNOWN_SIGNAL else signal.value,
        unit=signal.unit.value,
        origin=signal.origin or signal.missing or "",
        quality=signal.quality,
    )


def check(
    question: str, answer: str | Evidence, *, refuted: bool | None = False, cause: FindingCode | None = None
) -> Check:
    """Return a check of a finding: a question to which "yes" would refute the finding, with the answer from the data.

    ``refuted`` is True for yes, False for no, and None if the data does not say. If the answer is evidence whose figure
    is unknown, False becomes None, because an unknown figure cannot say no. True stays True. ``cause`` is the other
    finding that the question asks about, if there is one.
    """
    if isinstance(answer, str):
        return Check(question=question, answer=answer, refuted=refuted, cause=cause)
    is_answered = refuted or answer.value is not None
    return Check(question=question, answer=answer.text, refuted=refuted if is_answered else None, cause=cause)


def describe_throttling(case: Case) -> Evidence:
    """Return the evidence with which a check answers whether the CPU limit holds the operator back.

    The evidence is the share of throttled CPU periods, or the CPU use if that share is unknown. If
    `thresholds.cpu_throttled_ratio` or more of the periods are throttled and the use is known, the text also gives the
    use and the limit. The reader needs both, because short peaks can throttle a process that uses little of its limit.
    """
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
    """Return a warning instead of information, and any other severity unchanged."""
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
    """Return a finding with the code of ``page``, and with the page's title unless ``title`` is given.

    ``shown`` is the evidence. If there is evidence and all of it is estimated, a high confidence becomes medium.
    ``lost_seconds`` is the waiting that the finding explains. The finding also gets that time as a share of all time
    that was lost in the episode: 500 s of 2,000 s give a ``lost_ratio`` of 0.25. The share is never more than 1. It is
    0 if no time was lost in the episode.
    """
    is_all_estimated = bool(shown) and all(figure.quality is Quality.ESTIMATED for figure in shown)
    if confidence is Confidence.HIGH and is_all_estimated:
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
