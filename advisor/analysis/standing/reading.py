"""Reads the load of a window: what it consists of, how it went, and its model for the advice."""

from bisect import bisect_left
from collections.abc import Sequence
from functools import cached_property
from itertools import accumulate
from random import Random
from typing import Final

from msgspec.structs import replace

from advisor.advice.loads.capacity import refine_writes
from advisor.advice.loads.load import Load, make_load
from advisor.analysis.diagnosing import Diagnosed, list_operating_points
from advisor.analysis.inputs.loading import LoadedInput
from advisor.analysis.options import Options
from advisor.analysis.standing.bursts import Bursts
from advisor.analysis.standing.outages import cut_request, find_outages
from advisor.diagnosis import causes
from advisor.diagnosis.case import Case
from advisor.diagnosis.engine import Diagnosis
from advisor.model.advice import HardLoad, LoadKind, Occurrence, Writes
from advisor.model.incident import Category, Incident, Request
from advisor.model.signal import Window
from advisor.signals.observations import Observations
from advisor.signals.requests.loads import get_slow_seconds, is_late_load
from advisor.signals.samples.curves import select_scrapes
from advisor.signals.settings import get_known_values

_MIN_PASSES: Final = 2
"""A start passes the queue for its Pods, and again for its status."""
_MAX_NAMED: Final = 3
_CORE_SHARE: Final = 0.9
"""If one episode has this share of a load's waiting, only that episode is simulated."""


class LoadReader:
    """Reads the load of any window of one observation."""

    def __init__(self, loaded: LoadedInput, diagnosed: Diagnosed, options: Options) -> None:
        assert isinstance(loaded.observed, Observations)
        self._loaded, self._observed, self._whole = loaded, loaded.observed, loaded.info.window
        self._diagnosed, self._options = diagnosed, options
        self._diagnoses = {diagnosis.case.episode.window: diagnosis for diagnosis in diagnosed.diagnoses}
        self._episodes = [diagnosis.case.episode for diagnosis in diagnosed.diagnoses]
        self._now = self._whole.end if diagnosed.measure is None else diagnosed.measure.now
        self._loops = [loop for reason in loaded.reasons for loop in reason.loops]
        self.bursts = Bursts(self._observed)
        self.outages = find_outages(self._observed, diagnosed)

    def describe(self, window: Window, run: Incident | None = None) -> HardLoad | None:
        """Return the load of a window, judged by its own requests; None if loops did most of its work."""
        looped_seconds = sum((loop.busy_share or 0.0) * window.overlap(loop.since, loop.last) for loop in self._loops)
        requests, objective = self.list_requests(window), self._options.objective
        if 2.0 * looped_seconds > window.seconds:
            return None
        delays = [request.get_delay_seconds(self._now) for request in requests]
        estimated_seconds = None if run is None else run.delay_seconds
        writes = self._describe_writes(window, requests)
        may_be_late = _estimate_longest_delay(self.diagnose(window).case) >= objective.delay_seconds
        may_be_late |= writes is not None and writes.failed_count > 0  # no queue shows the back-off after a failure
        occurrence = Occurrence(
            since=window.start,
            until=window.end,
            settings=get_known_values(self._observed.settings(window)),
            is_late=is_late_load(requests, self._now, objective) if requests else run is not None,
            delay_seconds=_find_usual_delay(requests, self._now) if requests else estimated_seconds,
            slow_seconds=get_slow_seconds(delays, objective),
            is_doubtful=may_be_late and not requests and run is None and self.has_new_objects(window),
            writes=writes,
            is_disturbed=run is not None and writes is not None and writes.has_outage,
        )
        if (burst := self.bursts.describe(occurrence, requests)) is not None:
            return burst
        size = _count_in_work(self.diagnose(window).case)
        return HardLoad(kind=LoadKind.STEADY, size=size, occurrences=(occurrence,))

    def make_model(self, load: HardLoad, window: Window, *, simulates: bool) -> Load:
        """Return a load as the advice needs it; one that can be simulated takes a calibration."""
        is_late = load.worst.is_late
        requests = self.list_requests(window)
        others = [request for request in requests if request.category is not Category.CLEANUP]
        is_cleanup = load.category is Category.CLEANUP
        # Metrics show what a start would have waited behind it.
        is_cleanup &= not (is_late_load(others, self._now, self._options.objective) if requests else is_late)
        simulates &= not is_cleanup
        core = self._find_core(window)
        model = make_load(
            self.diagnose(core),
            self._options.policy,
            points=list_operating_points(self._loaded, self._episodes, core) if simulates else (),
            requests=requests,
            is_late=is_late,
            has_new_objects=self.has_new_objects(window),
            random=Random if simulates else None,
        )
        return replace(model, is_cleanup=is_cleanup)

    def name_busiest(self, load: HardLoad, window: Window) -> HardLoad:
        """Return a load with the keys and namespaces that kept the workers busiest in a window."""
        signals = self.diagnose(window).case.signals
        return replace(load, keys=signals.keys[:_MAX_NAMED], namespaces=signals.namespaces[:_MAX_NAMED])

    def is_near_end(self, window: Window) -> bool:
        """Whether a window ends with the last scrapes."""
        return window.end + self._observed.usual_pause_seconds >= self._whole.end

    def has_new_objects(self, window: Window) -> bool:
        """Whether a window has a burst of creations."""
        return self.bursts.count_creations(window, self.list_requests(window)) > 0.0

    def measure_writes(self, window: Window) -> Writes | None:
        """Return the writes of a window as the metrics show them; None if there were too few."""
        return self._observed.activity.measure_writes(select_scrapes(self._observed.scrapes, window))

    def list_requests(self, window: Window) -> list[Request]:
        """Return the requests that waited longest in a window; the last steps of a burst make no load after it."""
        requests = self._requests
        if any(outage.start == window.end for outage in self.outages):
            requests = list(filter(None, (cut_request(request, window.end) for request in requests)))
        turns = ((request, request.get_longest_turn(self._now)) for request in requests)
        return [request for request, (start, end) in turns if start < window.end and end >= window.start]

    def diagnose(self, window: Window) -> Diagnosis:
        """Return the diagnosis of a window, which need not be an episode of the report."""
        return self._diagnoses.get(window) or self._diagnosed.diagnose(window)

    def _describe_writes(self, window: Window, requests: Sequence[Request]) -> Writes | None:
        """Return the writes of a load, with what its diagnosis and its requests show of them."""
        if (writes := self.measure_writes(window)) is None:
            return None
        writes = refine_writes(writes, self.diagnose(window).case, is_burst=self.has_new_objects(window))
        is_distorted = writes.is_distorted or bool(causes.cpu_bound(self.diagnose(self._find_core(window)).case))
        pod_count = sum(request.pod_count for request in requests if request.category is not Category.CLEANUP)
        return replace(writes, is_distorted=is_distorted, pod_share=round(min(1.0, pod_count / writes.count), 2))

    def _find_core(self, window: Window) -> Window:
        """Return the episode within a load that has nearly all its waiting; the usual work around it blurs a fit.

        That work also hides a CPU limit in the mean use, so most of the waiting suffices where one was reached.
        """
        seconds = self.diagnose(window).case.backlog_key_seconds
        for case in (diagnosis.case for diagnosis in self._diagnosed.diagnoses):
            if (core := case.episode.window).start not in window or core.end not in window:
                continue
            if case.backlog_key_seconds > (0.5 if causes.cpu_bound(case) else _CORE_SHARE) * seconds:
                return core
        return window

    @cached_property
    def _requests(self) -> list[Request]:
        """The requests that waited for the operator, without those of loops."""
        return [
            request
            for request in self._observed.requests
            if (turns := request.list_turns(self._now))
            and not any(loop.covers(request.subject, turns[0][0]) for loop in self._loops)
        ]


def _find_usual_delay(requests: Sequence[Request], now: float) -> float:
    """Return the median delay by Pods, so that the small requests around a burst do not hide its own."""
    awaited = [request for request in requests if request.category is not Category.CLEANUP] or requests
    pairs = sorted((request.get_delay_seconds(now), 1 + request.pod_count) for request in awaited)
    totals = list(accumulate(weight for _, weight in pairs))
    return round(pairs[bisect_left(totals, totals[-1] / 2.0)][0], 3)


def _estimate_longest_delay(case: Case) -> float:
    """Return the seconds that a request may have waited if it met each queue and reconcile at its longest."""
    seconds = 0.0
    for queue in case.served:
        # Scrapes can miss the whole backlog. The last key of a burst waits twice as long as the mean.
        wait_seconds = max(
            queue.oldest_wait_seconds_peak.or_else(0.0), 2.0 * queue.queue_wait_seconds_mean.or_else(0.0)
        )
        # They can also miss every running reconcile.
        work_seconds = max(queue.longest_running_seconds.or_else(0.0), queue.reconcile_seconds_mean.or_else(0.0))
        seconds += _MIN_PASSES * wait_seconds + work_seconds
    return seconds


def _count_in_work(case: Case) -> float:
    """Return the mean number of objects that are reconciled or wait for a worker."""
    return round(case.worker_bound_seconds / case.episode.window.seconds, 3)
