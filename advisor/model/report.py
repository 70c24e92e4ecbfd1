"""The result of one analysis: the contract of ``--output json``."""

from typing import Literal

import msgspec

from advisor.model.advice import Advice, Prediction, Recommendation
from advisor.model.chain import Chain
from advisor.model.finding import Finding, FindingCode, PossibleCause, Question
from advisor.model.first_look import FirstLook
from advisor.model.handover import Handover
from advisor.model.incident import Delay, Incident, LoadDelay
from advisor.model.inputs.change import CausingChange
from advisor.model.inputs.settings import Settings
from advisor.model.inputs.source_data import ReadNote
from advisor.model.reason import KnownBug, Reason, ReasonKind, State
from advisor.model.server_failures import LevelRejections, UncheckedCalls
from advisor.model.signal import Window
from advisor.model.signals import Episode, KeyLoad, NamespaceLoad
from advisor.model.start import ClusterStart, UnreadyClusters
from advisor.model.worker_time import PollLoad


class TimelineSeries(msgspec.Struct, frozen=True, kw_only=True):
    """One quantity over time: a value for each interval, None if unknown.

    ``quantity`` has the name and meaning of ``figures``, with the interval as its window. ``controller`` is "" for
    quantities of the operator's client.
    """

    controller: str
    quantity: str
    unit: str
    values: tuple[float | None, ...]


class Timeline(msgspec.Struct, frozen=True, kw_only=True):
    """Consecutive intervals, and the quantities in each.

    ``bounds`` are Unix seconds; interval i lies between bounds i and i + 1, so there is one bound more than values.
    """

    bounds: tuple[float, ...]
    series: tuple[TimelineSeries, ...]

    def find(self, quantity: str, controller: str = "") -> TimelineSeries | None:
        """Return the series of a quantity, or None."""
        return next((line for line in self.series if (line.controller, line.quantity) == (controller, quantity)), None)


class SourceInfo(msgspec.Struct, frozen=True, kw_only=True):
    """What was read, without paths or addresses."""

    kind: str
    samples: int
    log_lines: int
    object_changes: int
    window: Window
    notes: tuple[ReadNote, ...] = ()


class Figure(msgspec.Struct, frozen=True, kw_only=True):
    """A named number of the verdict's episode, with its unit and origin."""

    value: float
    unit: str
    quality: str  # exact, estimated or lower_bound
    origin: str
    low: float | None = None
    high: float | None = None


class MissingFigure(msgspec.Struct, frozen=True, kw_only=True):
    """An unknown figure, and the reason."""

    name: str
    reason: str


class EpisodeReport(msgspec.Struct, frozen=True, kw_only=True):
    """One episode with its findings in rank order."""

    episode: Episode
    findings: tuple[Finding, ...]
    lost_seconds: float
    is_verdict: bool  # whether it is the main episode, which the report's figures are about


class ProfileUsed(msgspec.Struct, frozen=True, kw_only=True):
    """The operator profile of the report, and the reason for its choice."""

    name: str
    title: str
    why: str
    is_assumed: bool = False  # whether nothing in the input shows which operator it is


class Report(msgspec.Struct, frozen=True, kw_only=True):
    """The result of one analysis.

    ``findings``, ``figures`` and ``missing`` are about the verdict's episode: findings in rank order, figures by the
    dotted name of their signal. Findings that last to the end of the data come first, also if they began later.
    """

    schema: Literal["kuberay-advisor/report/v1"] = "kuberay-advisor/report/v1"
    operator: str
    verdict: str  # the headline, in one sentence
    source: SourceInfo
    findings: tuple[Finding, ...]
    advice: Advice
    predictions: tuple[Prediction, ...]
    figures: dict[str, Figure]
    missing: tuple[MissingFigure, ...]
    episodes: tuple[EpisodeReport, ...]
    settings: Settings
    keys: tuple[KeyLoad, ...]  # the objects that use most of the reconcile workers' time
    namespaces: tuple[NamespaceLoad, ...]
    timeline: Timeline | None = None  # None if the input has no samples over time
    # The operator delay: `delay_seconds_median` and `delay_seconds_peak` of the requests that waited, or from metrics
    # `delay_seconds_low` and `delay_seconds_high`. None if it was not measured.
    delay_timeline: Timeline | None = None
    starts: tuple[ClusterStart, ...] = ()  # the slowest starts of RayClusters in the whole observation
    unready: UnreadyClusters = UnreadyClusters()  # at the end of the whole observation
    profile: ProfileUsed | None = None  # None in reports of older versions without profiles, which are about KubeRay
    candidates: tuple[PossibleCause, ...] = ()  # the possible causes if none is proven, the likeliest first
    ask: tuple[Question, ...] = ()  # the figures that would decide between them, the most informative first
    reasons: tuple[Reason, ...] = ()  # ongoing ones first, and of those the one that holds up most objects
    known_bugs: tuple[KnownBug, ...] = ()  # those of the running release first
    chains: tuple[Chain, ...] = ()  # of the oldest Ray objects that are not ready at the end
    state: State | None = None  # None for facts, which have no time, and in reports of older versions
    change: CausingChange | None = None  # the change that the first finding began with; the advice then undoes it
    delay: Delay | None = None  # None for data without times, and in reports of older versions
    incidents: tuple[Incident, ...] = ()  # in order of time; only the last can be ongoing
    load_delays: tuple[LoadDelay, ...] = ()  # of the largest and the last loads, in order of time
    calibration: dict[str, float] = {}  # by quantity, the factor by which measured changes corrected `predictions`
    recommendation: Recommendation | None = None  # None for data without times
    poll_loads: tuple[PollLoad, ...] = ()  # of the objects that run at the end
    unchecked_calls: tuple[UncheckedCalls, ...] = ()  # by webhook and time, also from before the last rollout
    level_rejections: tuple[LevelRejections, ...] = ()  # likewise, by priority level and time
    handovers: tuple[Handover, ...] = ()  # the starts of the operator that reach into the episode of `figures`
    first_look: FirstLook | None = None  # only if the report stands alone, has times, and has failed jobs to show

    def find_largest(self, quantity: str) -> float | None:
        """Return the largest value of a figure over all controllers; None if none has it."""
        values = (figure.value for name, figure in self.figures.items() if name.endswith(f".{quantity}"))
        return max(values, default=None)

    def get_incident(self, finding: Finding) -> Incident | None:
        """Return the incident that a finding causes, or follows from."""
        if finding.owner is not None:
            return next((incident for incident in self.incidents if incident.since == finding.incident_since), None)
        # In reports of earlier releases, only the same end shows it.
        for incident in self.incidents:
            codes = (incident.cause, *incident.findings, FindingCode.INSUFFICIENT_DATA)
            if finding.until == incident.until and (incident.until is not None or finding.code in codes):
                return incident
        return None

    @property
    def ongoing_incident(self) -> Incident | None:
        """The incident that lasts to the end of the data."""
        return next((incident for incident in self.incidents if incident.until is None), None)

    @property
    def preparation(self) -> Advice | None:
        """The settings for a burst that has not come yet, if there are any to apply."""
        return None if self.recommendation is None else self.recommendation.preparation

    @property
    def data_until(self) -> float:
        """The Unix time at which the data ends; after the last sample if the operator is down."""
        return max((self.source.window.end, *(part.episode.window.end for part in self.episodes[-1:])))

    @property
    def is_certain(self) -> bool:
        """Whether the verdict is a stated failure, and the queues are seen not to hold up more objects than it does.

        A kill loop that the operator's Pod states is certain too, although the verdict may name its cause instead.
        """
        incident = self.ongoing_incident
        if incident is not None and incident.has_lasting_kills:
            return any(reason.is_operator and reason.is_ongoing for reason in self.reasons)
        if not self.findings[0].is_stated:
            return False
        reason = self.reasons[0]
        is_failure = reason.kind is not ReasonKind.QUEUED and not reason.is_vague
        backlog = self.find_largest("backlog_peak")
        return reason.is_operator or (is_failure and backlog is not None and backlog <= reason.object_count)
