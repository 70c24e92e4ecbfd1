"""The demo's story as data: chapters with load, fault and expected finding, and the check of the findings."""

from bisect import bisect_right
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from itertools import accumulate
from typing import Final, NamedTuple

from advisor.model.finding import FindingCode
from advisor.model.handover import USUAL_HANDOVER_SECONDS
from advisor.model.report import Report
from advisor.model.setting_table import FLAG_SETTINGS, LIMITER_SETTINGS, SettingName
from advisor.simulator.parameters import OperatorSettings

MAIN: Final = "kuberay"
"""The name of the operator that goes through the story."""
START: Final = OperatorSettings(concurrency=1, qps=100.0, burst=200)
"""KubeRay's defaults, with which the operator starts."""
FULL_NAMESPACE: Final = "research"
"""The namespace whose quota of Pods is used up."""
SWEEP_NAMESPACE: Final = "tuning"
"""The namespace whose RayJobs end while the operator is down."""
LIFE_SECONDS: Final = 30.0
"""A chapter's RayClusters are usually deleted after this time."""
_STREAM_PER_SECOND: Final = 2.6
"""One worker serves about 0.7 of these RayClusters a second, and ten workers serve more than five."""
_STREAM_SLOW_FACTOR: Final = 3.0
"""During the stream a write takes 0.17 s, as behind an admission webhook. With the usual writes, the same backlog would
need three times as many RayClusters, and the demo would start more slowly."""
_STREAM_AFTER_STEP_SECONDS: Final = 60.0
"""The stream outlasts its backlog, so that the new settings end the backlog, and not a lack of new RayClusters."""
_STREAM_LIFE_SECONDS: Final = 90.0
"""Longer than any wait in the backlog. Otherwise the backlog would shrink because RayClusters are deleted unserved."""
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
SWEEP_LEAD_SECONDS: Final = 30.0
"""A sweep is submitted this long before its chapter ends. Any earlier, its load would hide the chapter's own fault."""
_SWEEP_RUN_SECONDS: Final = tuple(120.0 + 6.0 * number for number in range(16))
"""Jobs that are submitted two chapters before the crash, and succeed one after the other while the operator is down.
KubeRay fails those that end more than 30 s before it runs again."""
CLOSING_CHAPTER: Final = "stuck clusters"
"""The chapter in which the demo opens; earlier chapters are its stored history."""
PERIODS: Final = 2
"""Number of analyses within which a fault has to be found."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Chapter:
    """A part of the story with one fault or none.

    The `title` tells a visitor what is happening. Load and fault begin after `pause_seconds`. The last `calm_seconds`
    have only ordinary life, and show the `calm_title` if there is one. Each new RayCluster lives for `life_seconds`.

    With `settings` the operator restarts at the beginning. The settings named in `advised` are taken from the last
    report, and those in `kept` stay. With `down_seconds` the operator stops for that long instead.

    `slow_factor` lengthens requests to the API server. `writes_per_second` are those of a client that changes an
    annotation of one RayCluster. With `is_over_quota` the new clusters get no Pods, and are deleted at the end of the
    chapter. Near its end, one team submits a sweep: a RayJob for each of the `sweep_run_seconds`.
    """

    name: str
    title: str
    expected: FindingCode
    clusters_per_second: float
    seconds: float = 60.0
    pause_seconds: float = _PAUSE_SECONDS
    calm_seconds: float = 0.0
    calm_title: str = ""
    life_seconds: float = LIFE_SECONDS
    settings: OperatorSettings | None = None
    advised: tuple[str, ...] = ()
    kept: tuple[str, ...] = ()
    down_seconds: float = 0.0
    slow_factor: float = 1.0
    writes_per_second: float = 0.0
    is_over_quota: bool = False
    sweep_run_seconds: tuple[float, ...] = ()

    @property
    def is_fault(self) -> bool:
        """Whether it has a fault."""
        return self.expected is not FindingCode.HEALTHY


CHAPTERS: Final = (
    Chapter(
        name="idle",
        title="Nothing is wrong. The operator has KubeRay's default of one reconcile worker, and few new RayClusters.",
        seconds=45.0,
        pause_seconds=0.0,
        expected=FindingCode.HEALTHY,
        clusters_per_second=0.2,
        settings=START,
    ),
    Chapter(
        name="stream",
        title="Users keep creating RayClusters faster than the only reconcile worker serves them, so a backlog grows.",
        seconds=75.0,
        expected=FindingCode.WORKERS_SATURATED,
        clusters_per_second=_STREAM_PER_SECOND,
        slow_factor=_STREAM_SLOW_FACTOR,
        life_seconds=_STREAM_LIFE_SECONDS,
    ),
    Chapter(
        name="more workers",
        title="The operator has restarted with the recommended settings, and catches up while the stream goes on.",
        calm_title="The backlog is gone, and the stream has ended. The incident ends 90 s after the last late request.",
        expected=FindingCode.HEALTHY,
        clusters_per_second=_STREAM_PER_SECOND,
        slow_factor=_STREAM_SLOW_FACTOR,
        life_seconds=_STREAM_LIFE_SECONDS,
        settings=OperatorSettings(concurrency=2, qps=100.0, burst=200),
        advised=FLAG_SETTINGS,
        pause_seconds=0.0,
        seconds=_STREAM_AFTER_STEP_SECONDS + _TRIAL_SECONDS,
        calm_seconds=_TRIAL_SECONDS,
    ),
    Chapter(
        name="bad change",
        title="Someone has lowered the operator's rate limit to 5 API requests a second, which is too few.",
        seconds=60.0,
        expected=FindingCode.CLIENT_THROTTLED,
        clusters_per_second=1.6,
        settings=OperatorSettings(concurrency=2, qps=5.0, burst=10),
        kept=(SettingName.CONCURRENCY,),
    ),
    Chapter(
        name="going back",
        title="The harmful change is undone: the operator has restarted with the recommended rate limit.",
        expected=FindingCode.HEALTHY,
        clusters_per_second=1.6,
        settings=OperatorSettings(concurrency=2, qps=100.0, burst=200),
        advised=LIMITER_SETTINGS,
        kept=(SettingName.CONCURRENCY,),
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
        sweep_run_seconds=_SWEEP_RUN_SECONDS,
    ),
    Chapter(
        name="API server slow",
        title="The API server takes thirty times as long as usual to answer, so a backlog grows.",
        pause_seconds=_DRAIN_SECONDS,
        seconds=90.0,
        expected=FindingCode.API_SERVER_SLOW,
        clusters_per_second=2.4,  # with fewer, the late requests add up to an incident only in the third analysis
        slow_factor=30.0,
    ),
    Chapter(
        name="crash",
        title="The operator has crashed in the middle of a backlog, and stays down while a sweep of RayJobs succeeds.",
        pause_seconds=USUAL_HANDOVER_SECONDS,  # until then it may be an ordinary restart
        seconds=_CRASH_SECONDS,
        down_seconds=_CRASH_SECONDS,
        expected=FindingCode.OPERATOR_FAILS,
        clusters_per_second=0.4,
    ),
    Chapter(
        name="fixed",
        title="The API server has recovered. The operator runs again, and fails the jobs whose end it has missed.",
        pause_seconds=_DRAIN_SECONDS,
        seconds=90.0 + _CALM_SECONDS,  # its backlog has to drain first
        calm_seconds=_CALM_SECONDS,
        expected=FindingCode.HEALTHY,
        clusters_per_second=1.2,
    ),
    Chapter(
        name="stuck clusters",
        title=(
            f"The namespace {FULL_NAMESPACE} has used up its quota, so its new RayClusters get no Pods. "
            "The operator itself is fine."
        ),
        seconds=300.0,
        expected=FindingCode.ERROR_RETRIES,
        clusters_per_second=0.4,
        is_over_quota=True,
    ),
)
LIVE_CHAPTERS: Final = (*CHAPTERS[:-1], replace(CHAPTERS[-1], seconds=900.0))
"""A longer closing chapter gives a visitor time to look around before the story begins again."""
PAST_BURST: Final = (
    replace(CHAPTERS[0], settings=None, seconds=90.0),
    Chapter(
        name="burst",
        title="Users create 130 RayClusters in half a minute.",
        seconds=26.0,
        pause_seconds=0.0,
        expected=FindingCode.WORKERS_SATURATED,
        clusters_per_second=5.0,
    ),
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

    def describe(self, seconds: float) -> str:
        """Say which chapter plays at a time, and what is happening in it."""
        number, chapter = self.at(seconds)
        is_calm = seconds >= self.get_begin(number + 1) - chapter.calm_seconds
        title = chapter.calm_title if is_calm and chapter.calm_title else chapter.title
        return f"chapter {number % len(self.chapters) + 1} of {len(self.chapters)}: {title}"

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
