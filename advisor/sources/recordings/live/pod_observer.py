"""Observes one Pod of the operator for as long as it exists."""

import math
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final, NamedTuple

from advisor.model.inputs.source_data import ReadNote, Selection
from advisor.sources.kubernetes.api.client import KubeClient
from advisor.sources.kubernetes.kinds import ObservedObject
from advisor.sources.kubernetes.operators import InstalledOperator, read_again
from advisor.sources.kubernetes.pod_log import LogSource
from advisor.sources.metrics.exposition_parser import Exposition, Sample
from advisor.sources.metrics.pacing import PacingRules, ScrapePacer
from advisor.sources.metrics.scraping import ScrapePlan
from advisor.sources.net.endpoint import ScrapeAccess
from advisor.sources.recordings.live.container_log import ContainerLog
from advisor.sources.recordings.live.pod_metrics import PodMetrics, make_target_samples
from advisor.sources.recordings.live.tasks import Tasks

_CONTAINER_SECONDS: Final = 10.0
"""The kubelet renews its container figures about that often."""
_PUNCTUAL_SHARE: Final = 0.05
_MIN_PAUSE_SHARE: Final = 0.25
"""Shares of the interval; the second is the larger, so that two scrapes never get the same time."""


class Scrape(NamedTuple):
    """One attempt to scrape a Pod; a failed one has only ``up``, the limits and the container's figures.

    Attributes:
        durations: the sample of its duration, unless it was refused.
        pace: what to tell the user if it was over the budget.
    """

    time: float
    exposition: Exposition
    is_up: bool
    durations: Sequence[Sample] = ()
    pace: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class ScrapeSchedule:
    """The ticks that all Pods share, and where their scrapes go."""

    plan: ScrapePlan
    selection: Selection | None
    start_monotonic: float
    start_time: float  # Unix time by the API server's clock
    deliver: Callable[[Scrape], None]
    access: ScrapeAccess | None = None  # for metrics behind HTTPS

    def align(self, at: float) -> float:
        """Return the nearest tick if a scrape was on time, else the scrape's own time."""
        tick = self.start_time + round((at - self.start_time) / self.plan.interval) * self.plan.interval
        return round(tick if abs(at - tick) <= _PUNCTUAL_SHARE * self.plan.interval else at, 3)

    def get_pause_seconds(self, began: float, pacer: ScrapePacer) -> float | None:
        """Return the time until the scrape after one that began at a monotonic time; None after the last."""
        plan, elapsed = self.plan, time.monotonic() - self.start_monotonic
        last_tick = round((began - self.start_monotonic) / plan.interval)
        paced_tick = plan.find_next_tick(last_tick, pacer)
        if paced_tick is None:
            return None
        tick = max(paced_tick, math.floor(elapsed / plan.interval + _MIN_PAUSE_SHARE) + 1)
        return None if tick >= plan.ticks else tick * plan.interval - elapsed


class PodObserver:
    """Scrapes a Pod and follows its log, in threads; set ``pod`` to its latest state, and ``is_gone`` at its end."""

    def __init__(
        self, client: KubeClient, tasks: Tasks, operator: InstalledOperator, pod: ObservedObject, log_path: Path
    ) -> None:
        self._client = client
        self._tasks = tasks
        self._metrics: PodMetrics | None = None
        self.operator = operator
        self.pod = pod
        self.log = ContainerLog(client, LogSource(pod, operator.container), log_path, self._wait)
        self.is_gone = False
        self.is_scraping = True
        self.answer_seconds = 0.0  # of the last scrape that was answered

    def start(self, schedule: ScrapeSchedule, *, is_replacement: bool) -> None:
        """Start; a Pod that replaces another may have other settings, so these are read again."""
        self._tasks.start(self.log.run)
        self._tasks.start(lambda: self._scrape(schedule, is_replacement=is_replacement))

    @property
    def has_first_scrapes(self) -> bool:
        """Whether there are two scrapes, or it is known that they will not come soon."""
        return self._metrics is not None and (self._metrics.succeeded > 1 or self._metrics.failed > 0)

    def list_notes(self) -> list[ReadNote]:
        """Return what is missing so far, and why."""
        is_ready = bool(self.pod.ready) and not self.is_gone
        notes = [] if self._metrics is None else self._metrics.list_notes(is_ready=is_ready)
        return notes + [note for note in (self.log.make_note(is_ready=is_ready),) if note is not None]

    def _wait(self, seconds: float) -> bool:
        return self._tasks.wait(seconds) or self.is_gone

    def _scrape(self, schedule: ScrapeSchedule, *, is_replacement: bool) -> None:
        if is_replacement:
            self.operator = read_again(self._client, self.operator)
        metrics = self._metrics = PodMetrics(
            self._client, self.operator, self.pod.name, schedule.selection, schedule.access
        )
        self._tasks.start(lambda: self._follow_container(metrics))
        pacer = ScrapePacer(PacingRules.starting_at(schedule.plan.interval))
        pause_seconds: float | None = 0.0
        while pause_seconds is not None and not self._wait(pause_seconds):
            scrape = self._scrape_once(schedule, metrics, pacer)
            schedule.deliver(scrape)
            pause_seconds = schedule.get_pause_seconds(metrics.last_attempt.began, pacer)
            if pause_seconds is None and not self.has_first_scrapes:
                # The first scrape took all the time, and a rate takes two.
                pause_seconds = schedule.plan.interval
        self.is_scraping = False

    def _scrape_once(self, schedule: ScrapeSchedule, metrics: PodMetrics, pacer: ScrapePacer) -> Scrape:
        at, answer = metrics.scrape()
        attempt, operator, name = metrics.last_attempt, self._apply_pod_limits(), self.pod.name
        pacer.set_cpu_limit(operator.limits.get("cpu"))
        pacer.charge(attempt)
        exposition = metrics.take_container_samples()
        if answer is not None:
            self.answer_seconds = attempt.seconds
            exposition = answer._replace(
                samples=[*answer.samples, *exposition.samples], types=answer.types | exposition.types
            )
        is_up = answer is not None
        exposition.samples.extend(make_target_samples(operator, name, is_up=is_up))
        pace = schedule.plan.describe_pace(pacer, f"the Pod {name}") if pacer.is_over_budget else ""
        return Scrape(schedule.align(at), exposition, is_up, attempt.list_duration_samples(name), pace)

    def _apply_pod_limits(self) -> InstalledOperator:
        """Return the operator with its Pod's limits, since a LimitRange adds those that the Deployment lacks."""
        process = self.pod.process
        return self.operator if process is None else replace(self.operator, limits=dict(process.limits))

    def _follow_container(self, metrics: PodMetrics) -> None:
        while metrics.read_container() and not self._wait(_CONTAINER_SECONDS):
            pass
