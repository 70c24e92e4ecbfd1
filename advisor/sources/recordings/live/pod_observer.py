"""Observes one Pod of the operator for as long as it exists."""

import math
import time
from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final, NamedTuple

from advisor.model.inputs.source_data import ReadNote, Selection
from advisor.sources.kubernetes.api.client import KubeClient
from advisor.sources.kubernetes.kinds import ObservedObject
from advisor.sources.kubernetes.operators import InstalledOperator, read_again
from advisor.sources.kubernetes.pod_log import LogSource
from advisor.sources.metrics.exposition_parser import Exposition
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
    """One attempt to scrape a Pod; a failed one has only ``up`` and the limits."""

    time: float
    exposition: Exposition
    is_up: bool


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

    def get_pause_seconds(self) -> float | None:
        """Return the time until the next tick, None after the last one."""
        elapsed = time.monotonic() - self.start_monotonic
        tick = math.floor(elapsed / self.plan.interval + _MIN_PAUSE_SHARE) + 1
        return None if tick >= self.plan.ticks else tick * self.plan.interval - elapsed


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
        pause_seconds: float | None = 0.0
        while pause_seconds is not None and not self._wait(pause_seconds):
            at, exposition = metrics.scrape()
            is_up = exposition is not None
            exposition = exposition or Exposition([], {}, 0, ended=True)
            exposition.samples.extend(make_target_samples(self._apply_pod_limits(), self.pod.name, is_up=is_up))
            schedule.deliver(Scrape(schedule.align(at), exposition, is_up))
            pause_seconds = schedule.get_pause_seconds()
            if pause_seconds is None and not self.has_first_scrapes:
                # The first scrape took all the time, and a rate takes two.
                pause_seconds = schedule.plan.interval
        self.is_scraping = False

    def _apply_pod_limits(self) -> InstalledOperator:
        """Return the operator with its Pod's limits, since a LimitRange adds those that the Deployment lacks."""
        process = self.pod.process
        return self.operator if process is None else replace(self.operator, limits=dict(process.limits))

    def _follow_container(self, metrics: PodMetrics) -> None:
        while metrics.read_container() and not self._wait(_CONTAINER_SECONDS):
            pass
