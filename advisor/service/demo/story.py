"""The demo's story as data: chapters with load, fault and expected finding, and the check of the findings."""

from bisect import bisect_right
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from itertools import accumulate
from typing import Final, NamedTuple

from advisor.knowledge.defaults import USUAL_HANDOVER_SECONDS
from advisor.model.finding import FindingCode
from advisor.model.report import Report
from advisor.simulator.parameters import OperatorSettings

START: Final = OperatorSettings(concurrency=1, qps=100.0, burst=200)
"""KubeRay's defaults, with which the operator starts."""
FULL_NAMESPACE: Final = "research"
"""The namespace whose quota of Pods is used up."""
LIFE_SECONDS: Final = 30.0
"""A chapter's RayClusters are deleted after this time."""
_PAUSE_SECONDS: Final = 12.0
"""Pause after a restart. Otherwise the list of all clusters would cause the first finding, not the fault."""
_DRAIN_SECONDS: Final = 21.0
"""Pause in which the load of the chapter before ends, so that each chapter is an episode of its own."""
_MEASURED_SECONDS: Final = 75.0
"""Long enough for the service to notice new settings, let them settle and measure their effect."""
_CALM_SECONDS: Final = 45.0
"""Added to a chapter with a fix: an incident is over only when no request has been late for a minute and a half."""
_TRIAL_SECONDS: Final = 105.0
"""The calm time after which a burst is known to be whole, and so counts as a trial of its settings."""
_CRASH_SECONDS: Final = 105.0
CLOSING_CHAPTER: Final = "stuck clusters"
"""The chapter in which the demo goes live; earlier chapters are replayed as history."""
PERIODS: Final = 2
"""Number of analyses within which a fault has to be found."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Chapter:
    """A part of the story with one fault or none.

    Load and fault begin after `pause_seconds`, and the last `calm_seconds` have only ordinary life.
    With `settings` the operator restarts at the beginning; those
    named in `advised` are taken from the last report, and those in `kept` stay. With `down_seconds` it
    stops for that long instead. `slow_factor` lengthens requests to
    the API server. `writes_per_second` are those of a client that changes an annotation of one RayCluster. With
    `is_over_quota` the new clusters get no Pods, and are deleted at the end of the chapter.
    """

    name: str
    title: str
    expected: FindingCode
    clusters_per_second: float
    seconds: float = 60.0
    pause_seconds: float = _PAUSE_SECONDS
    calm_seconds: float = 0.0
    settings: OperatorSettings | None = None
    advised: tuple[str, ...] = ()
    kept: tuple[str, ...] = ()
    down_seconds: float = 0.0
    slow_factor: float = 1.0
    writes_per_second: float = 0.0
    is_over_quota: bool = False

    @property
    def is_fault(self) -> bool:
        """Whether it has a fault."""
        return self.expected is not FindingCode.HEALTHY


CHAPTERS: Final = (
    Chapter(
        name="idle",
        title="There are a hundred idle RayClusters, and few new ones.",
        seconds=45.0,
        pause_seconds=0.0,
        expected=FindingCode.HEALTHY,
        clusters_per_second=0.2,
        settings=START,
    ),
    Chapter(
        name="burst",
        title="A class begins: users create clusters faster than the single worker can handle.",
        seconds=165.0,
        calm_seconds=120.0,  # the backlog drains and the incident ends: then the first step is refined
        expected=FindingCode.WORKERS_SATURATED,
        clusters_per_second=4.0,
    ),
    Chapter(
        name="more workers",
        title="The operator gets the advised reconcile workers; the next class is as large, but less punctual.",
        expected=FindingCode.HEALTHY,
        clusters_per_second=2.7,
        settings=OperatorSettings(concurrency=2, qps=100.0, burst=200),
        advised=("concurrency",),
        pause_seconds=_DRAIN_SECONDS,
        seconds=_MEASURED_SECONDS + _TRIAL_SECONDS,
        calm_seconds=_TRIAL_SECONDS,
    ),
    Chapter(
        name="bad change",
        title="To protect the API server, someone reduces the client's limits: QPS 100 -> 5, Burst 200 -> 10.",
        seconds=60.0,
        expected=FindingCode.CLIENT_THROTTLED,
        clusters_per_second=1.6,
        settings=OperatorSettings(concurrency=2, qps=5.0, burst=10),
        kept=("concurrency",),
    ),
    Chapter(
        name="going back",
        title="The operator gets the QPS and burst that the last report advises.",
        expected=FindingCode.HEALTHY,
        clusters_per_second=1.6,
        settings=OperatorSettings(concurrency=2, qps=100.0, burst=200),
        advised=("qps", "burst"),
        kept=("concurrency",),
        # Metrics show the size of a load by the number of RayClusters, so the earlier ones have to be gone first.
        pause_seconds=LIFE_SECONDS + 6.0,
        seconds=15.0 + _MEASURED_SECONDS + _CALM_SECONDS,
        calm_seconds=_CALM_SECONDS,
    ),
    Chapter(
        name="hot key",
        title="A cost exporter writes an annotation of one RayCluster sixty times a second.",
        pause_seconds=_DRAIN_SECONDS,
        seconds=90.0,  # the sidecar names a hot key only once it has dominated for a while
        expected=FindingCode.HOT_KEY,
        clusters_per_second=0.0,
        writes_per_second=60.0,
    ),
    Chapter(
        name="API server slow",
        title="Requests to the API server take thirty times as long.",
        pause_seconds=_DRAIN_SECONDS,
        seconds=90.0,
        expected=FindingCode.API_SERVER_SLOW,
        clusters_per_second=2.4,  # with fewer, the late requests add up to an incident only in the third analysis
        slow_factor=30.0,
    ),
    Chapter(
        name="crash",
        title="In the middle of that backlog, the operator crashes, and stays down.",
        pause_seconds=USUAL_HANDOVER_SECONDS,  # until then it may be an ordinary restart
        seconds=_CRASH_SECONDS,
        down_seconds=_CRASH_SECONDS,
        expected=FindingCode.OPERATOR_FAILS,
        clusters_per_second=0.4,
    ),
    Chapter(
        name="fixed",
        title="The operator runs again, and the API server has recovered.",
        pause_seconds=_DRAIN_SECONDS,
        seconds=90.0 + _CALM_SECONDS,  # its backlog has to drain first
        calm_seconds=_CALM_SECONDS,
        expected=FindingCode.HEALTHY,
        clusters_per_second=1.2,
    ),
    Chapter(
        name="stuck clusters",
        title=f"The namespace {FULL_NAMESPACE} has used up its quota: its new RayClusters get no Pods.",
        seconds=300.0,  # on a slow machine, the replay of the earlier chapters takes minutes
        expected=FindingCode.ERROR_RETRIES,
        clusters_per_second=0.4,
        is_over_quota=True,
    ),
)
PAST_BURST: Final = (
    replace(CHAPTERS[0], settings=None, seconds=90.0),
    replace(CHAPTERS[1], seconds=26.0, pause_seconds=0.0, calm_seconds=0.0, clusters_per_second=5.0),
    replace(CHAPTERS[0], settings=None, seconds=7200.0),
)
"""The story of the second operator: a short burst, and then little to do."""


class Story:
    """A sequence of chapters that repeats."""

    def __init__(self, chapters: Sequence[Chapter] = CHAPTERS) -> None:
        self.chapters = tuple(chapters)
        self._ends = tuple(accumulate(chapter.seconds for chapter in chapters))

    @property
    def seconds(self) -> float:
        """Duration of one round."""
        return self._ends[-1]

    def get_begin(self, number: int) -> float:
        """Return the start of a chapter."""
        rounds, index = divmod(number, len(self.chapters))
        return rounds * self.seconds + (self._ends[index - 1] if index else 0.0)

    def get_number(self, name: str) -> int:
        """Return the number of the first chapter with a name."""
        return next(number for number, chapter in enumerate(self.chapters) if chapter.name == name)

    def at(self, seconds: float) -> tuple[int, Chapter]:
        """Return the number, counted over all rounds, and the chapter at a time."""
        rounds, within = divmod(max(0.0, seconds), self.seconds)
        index = bisect_right(self._ends, within)
        return int(rounds) * len(self.chapters) + index, self.chapters[index]

    def precedes_advice(self, seconds: float) -> bool:
        """Whether the next chapter applies the advice of this one."""
        return bool(self.at(self.get_begin(self.at(seconds)[0] + 1))[1].advised)

    def is_decisive(self, seconds: float, interval_seconds: float) -> bool:
        """Whether an analysis ends its chapter, has to find its fault, or can measure the effect of advice."""
        number, chapter = self.at(seconds)
        if chapter.advised and seconds < self.get_begin(number + 1) - chapter.calm_seconds:
            return True
        analyses = (seconds - self.get_begin(number) - chapter.pause_seconds) / interval_seconds
        return PERIODS - 1 < analyses <= PERIODS or self.get_begin(number + 1) - seconds <= interval_seconds


class SeenFinding(NamedTuple):
    """The ongoing finding of an analysis, and its time in the story."""

    seconds: float
    finding: FindingCode

    @classmethod
    def from_report(cls, seconds: float, report: Report) -> "SeenFinding":
        """Take the first finding of a report, or HEALTHY if it is over."""
        first = report.findings[0]
        return cls(seconds, first.code if first.until is None else FindingCode.HEALTHY)


@dataclass(frozen=True, slots=True)
class Judgement:
    """Whether the findings of one chapter were right.

    A fault has to be found by one of the first `PERIODS` analyses; without a fault the last one decides. `found` is
    the expected finding if it occurred, else the last one; `after_seconds` count from the start of the fault.
    """

    chapter: Chapter
    found: FindingCode | None
    after_seconds: float | None
    is_right: bool


def judge(story: Story, seen: Sequence[SeenFinding]) -> tuple[Judgement, ...]:
    """Judge the chapters of the first round by the findings in order of time."""
    return tuple(_judge_chapter(story, number, seen) for number in range(len(story.chapters)))


def _judge_chapter(story: Story, number: int, seen: Iterable[SeenFinding]) -> Judgement:
    chapter = story.chapters[number]
    fault, end = story.get_begin(number) + chapter.pause_seconds, story.get_begin(number + 1)
    within = [observation for observation in seen if fault < observation.seconds < end]
    right = next((observation for observation in within if observation.finding is chapter.expected), None)
    if chapter.is_fault:
        is_right = right is not None and right in within[:PERIODS]
    else:
        is_right = right is not None and within[-1].finding is chapter.expected
    decisive = right or (within[-1] if within else None)
    return Judgement(
        chapter,
        None if decisive is None else decisive.finding,
        None if right is None else right.seconds - fault,
        is_right,
    )
