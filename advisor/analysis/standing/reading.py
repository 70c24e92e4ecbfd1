"""Reads the load in a time window: what the work consisted of, how well it was served, and its model.

`sightings.py` chooses the windows. For each window, `LoadReader.describe` gives a short description that is cheap to
make. Only the few loads that are kept also get a model (`LoadReader.make_model`), with which other settings are tried.

Suppose that 60 RayJobs arrive within a window of 200 s while the operator has 2 workers. The operator creates 800
objects more than usual, and only 20 of the 60 requests are served in time, where the objective asks for 95%. The load
is then a burst of 60 RayJobs of size 800, with one occurrence: late with 2 workers, with the median delay of these
requests, and with the time that a write to the API server took.

Metrics show no single requests. From metrics, the load is late only if the caller has found an incident or another run
of late requests in the window. Without such a run, a burst whose queues may have made a request late is *doubtful*: it
proves neither that the settings suffice, nor that they do not.
"""

from bisect import bisect_left
from collections.abc import Sequence
from functools import cached_property
from itertools import accumulate
from random import Random
from typing import Final

from msgspec.structs import replace

from advisor.advice.loads.load import Load, make_load
from advisor.advice.loads.queues import refine_writes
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

_MIN_QUEUE_PASSES: Final = 2
"""A new cluster waits in a controller's queue at least twice: once to get its Pods, and again to get its status."""
_MAX_NAMED_OBJECTS: Final = 3
"""A kept load names at most this many of the objects that kept the workers busiest, and as many namespaces."""
_MIN_CORE_SHARE: Final = 0.9
"""If one episode within a load has more than this share of the load's time in the queue, the model's figures are taken
from that episode alone. The usual work before and after that episode would blur the simulator's fit. The model's
requests are still those of the whole load."""
_MIN_CPU_BOUND_CORE_SHARE: Final = 0.5
"""If an episode within a load reached the CPU limit, more than this share of the load's time in the queue is enough to
make the model from that episode alone. The mean CPU use of the whole load would hide that the limit was reached."""


class LoadReader:
    """Reads the load in any time window of one operator's observation."""

    def __init__(self, loaded: LoadedInput, diagnosed: Diagnosed, options: Options) -> None:
        assert isinstance(loaded.observed, Observations)
        self._loaded = loaded
        self._observed = loaded.observed
        self._whole = loaded.info.window
        self._diagnosed = diagnosed
        self._options = options
        self._diagnoses = {diagnosis.case.episode.window: diagnosis for diagnosis in diagnosed.diagnoses}
        self._episodes = [diagnosis.case.episode for diagnosis in diagnosed.diagnoses]
        self._now = self._whole.end if diagnosed.measure is None else diagnosed.measure.now
        self._loops = [loop for reason in loaded.reasons for loop in reason.loops]
        self.bursts = Bursts(self._observed)
        self.outages = find_outages(self._observed, diagnosed)

    def describe(self, window: Window, run: Incident | None = None) -> HardLoad | None:
        """Return the load in a window, with one occurrence that says how well the operator served it.

        The load is a burst if the window has one, and otherwise steady work. `run` is the run of late requests that the
        window was chosen for, if there is one. The result is None if loops took more than half of the reconcile time. A
        loop is a correction that the operator repeats on one object without progress, and no setting is sized for that.
        A loop's share of the reconcile time counts only for the part of the window that the loop overlaps: a share of
        80% in half of the window is 40%.
        """
        looped_seconds = sum((loop.busy_share or 0.0) * window.overlap(loop.since, loop.last) for loop in self._loops)
        if 2.0 * looped_seconds > window.seconds:
            return None
        requests = self.list_requests(window)
        occurrence = self._describe_occurrence(window, requests, run)
        burst = self.bursts.describe(occurrence, requests)
        if burst is not None:
            return burst
        size = _count_objects_in_work(self.diagnose(window).case)
        return HardLoad(kind=LoadKind.STEADY, size=size, occurrences=(occurrence,))

    def _describe_occurrence(self, window: Window, requests: Sequence[Request], run: Incident | None) -> Occurrence:
        """Return how the operator served the work in a window, and with which settings.

        If the window has `requests`, they alone decide whether the work was late. Without requests, the work was late
        if the caller has found a `run` of late requests in the metrics. Without either, the work counts as in time, but
        it is marked as doubtful if it was a burst of creations in which a request may have been late
        (`_may_have_been_late`).

        The occurrence is marked as disturbed if there is a `run`, and the window's writes show an outage of the API
        server.
        """
        objective = self._options.objective
        writes = self._describe_writes(window, requests)
        is_doubtful = False
        delay_seconds: float | None = None
        if requests:
            is_late = is_late_load(requests, self._now, objective)
            delay_seconds = _find_median_delay(requests, self._now)
        elif run is not None:
            is_late = True
            delay_seconds = run.delay_seconds
        else:
            is_late = False
            is_doubtful = self._may_have_been_late(window, writes) and self.has_new_objects(window)

        delays = [request.get_delay_seconds(self._now) for request in requests]
        return Occurrence(
            since=window.start,
            until=window.end,
            settings=self._observed.settings(window).values,
            is_late=is_late,
            delay_seconds=delay_seconds,
            slow_seconds=get_slow_seconds(delays, objective),
            is_doubtful=is_doubtful,
            writes=writes,
            is_disturbed=run is not None and writes is not None and writes.has_outage,
        )

    def _may_have_been_late(self, window: Window, writes: Writes | None) -> bool:
        """Whether the metrics of a window leave open that a request was late.

        They do if a request that met the longest waits would have waited at least as long as the objective allows
        (`_estimate_longest_delay`). They also do if any creation failed, because the object then waits for its retry,
        and no metric of the queue shows that wait. Failures are not seen if `writes` is None, as with too few
        successful creations.
        """
        if writes is not None and writes.failed_count > 0:
            return True
        return _estimate_longest_delay(self.diagnose(window).case) >= self._options.objective.delay_seconds

    def make_model(self, load: HardLoad, window: Window, *, may_simulate: bool) -> Load:
        """Return the model of the load in a window: all that is needed to predict the load with other settings.

        If `may_simulate` is true, the simulator is fitted to the load, which takes seconds. Otherwise the model has
        only the figures for formulas. A clean-up is never simulated, unless starts or repairs missed the objective
        during it (`_were_others_late`).

        If one episode has nearly all of the window's queueing, the figures are that episode's (`_find_core`). The
        requests are always those of the whole window.
        """
        requests = self.list_requests(window)
        is_cleanup = load.category is Category.CLEANUP and not self._were_others_late(load, requests)
        is_simulated = may_simulate and not is_cleanup
        core = self._find_core(window)
        model = make_load(
            self.diagnose(core),
            self._options.policy,
            points=list_operating_points(self._loaded, self._episodes, core) if is_simulated else (),
            requests=requests,
            is_late=load.worst.is_late,
            has_new_objects=self.has_new_objects(window),
            random=Random if is_simulated else None,
        )
        return replace(model, is_cleanup=is_cleanup)

    def _were_others_late(self, cleanup: HardLoad, requests: Sequence[Request]) -> bool:
        """Whether starts or repairs missed the objective during a burst of deletions.

        Without `requests`, the result is whether the burst itself was late. A delay that is estimated from metrics is
        always what a start would have waited at that time. If there are requests, but all of them are clean-ups, the
        result is False.
        """
        if not requests:
            return cleanup.worst.is_late
        other_requests = [request for request in requests if request.category is not Category.CLEANUP]
        return is_late_load(other_requests, self._now, self._options.objective)

    def name_busiest(self, load: HardLoad, window: Window) -> HardLoad:
        """Return the load with the few objects and namespaces that kept the workers busiest in a window."""
        signals = self.diagnose(window).case.signals
        return replace(load, keys=signals.keys[:_MAX_NAMED_OBJECTS], namespaces=signals.namespaces[:_MAX_NAMED_OBJECTS])

    def is_near_end(self, window: Window) -> bool:
        """Whether a window ends at most one scrape interval before the end of the data."""
        return window.end + self._observed.usual_pause_seconds >= self._whole.end

    def has_new_objects(self, window: Window) -> bool:
        """Whether the operator had a burst of creations in a window. A burst of only deletions does not count."""
        return self.bursts.count_creations(window, self.list_requests(window)) > 0.0

    def measure_writes(self, window: Window) -> Writes | None:
        """Return how the API server answered the operator's creations in a window; None if too few succeeded."""
        return self._observed.activity.measure_writes(select_scrapes(self._observed.scrapes, window))

    def list_requests(self, window: Window) -> list[Request]:
        """Return the requests that belong to a window: those whose longest wait for the operator overlaps the window.

        A request waits several times, for example for its Pods, and minutes later for its status. If every wait
        counted, the short last waits of a burst would look like another late load after the burst. If the window ends
        where an outage begins, the requests are cut off there, so that the outage does not count as their delay.

        A request that never waited for the operator belongs to no window. Neither does one that began during a loop on
        its object.
        """
        requests = self._requests
        if any(outage.start == window.end for outage in self.outages):
            cut_requests = (cut_request(request, window.end) for request in requests)
            requests = [request for request in cut_requests if request is not None]
        selected = []
        for request in requests:
            start, end = request.get_longest_turn(self._now)
            if start < window.end and end >= window.start:
                selected.append(request)
        return selected

    def diagnose(self, window: Window) -> Diagnosis:
        """Return the diagnosis of any window. For an episode of the report, that is the existing diagnosis."""
        return self._diagnoses.get(window) or self._diagnosed.diagnose(window)

    def _describe_writes(self, window: Window, requests: Sequence[Request]) -> Writes | None:
        """Return how the API server answered the operator's creations in a window; None if too few succeeded.

        If the metrics do not show which share of the creations were Pods, the `requests` give that share: at most 1,
        and 0 without any. The result is also marked as distorted if the operator's own CPU limit or client limiter may
        have made the writes look slow. Otherwise that slowness would be taken for the API server's capacity.
        """
        writes = self.measure_writes(window)
        if writes is None:
            return None
        writes = refine_writes(writes, self.diagnose(window).case, is_burst=self.has_new_objects(window))
        # A short burst can reach the CPU limit although the mean use of the whole window stays far below it.
        is_distorted = writes.is_distorted or bool(causes.is_cpu_bound(self.diagnose(self._find_core(window)).case))
        pod_count = sum(request.pod_count for request in requests if request.category is not Category.CLEANUP)
        pod_share = writes.pod_share or round(min(1.0, pod_count / writes.count), 2)
        return replace(writes, is_distorted=is_distorted, pod_share=pod_share)

    def _find_core(self, window: Window) -> Window:
        """Return the episode within a window in which nearly all of its queueing took place; without one, the window.

        An episode is a period of the report with one kind of load. It must lie wholly within the window, and have more
        than `_MIN_CORE_SHARE` of the time that objects waited for a worker in the window, or more than
        `_MIN_CPU_BOUND_CORE_SHARE` of that time if the episode reached the CPU limit. The usual work around such an
        episode would blur the simulator's fit, and hide the CPU limit in the mean use.
        """
        queued_seconds = self.diagnose(window).case.backlog_key_seconds
        for diagnosis in self._diagnosed.diagnoses:
            case = diagnosis.case
            episode_window = case.episode.window
            if episode_window.start not in window or episode_window.end not in window:
                continue
            min_share = _MIN_CPU_BOUND_CORE_SHARE if causes.is_cpu_bound(case) else _MIN_CORE_SHARE
            if case.backlog_key_seconds > min_share * queued_seconds:
                return episode_window
        return window

    @cached_property
    def _requests(self) -> list[Request]:
        """All requests that have waited for the operator, without those that began during a loop on their object.

        A request that began shortly before or after such a loop is left out too.
        """
        requests = []
        for request in self._observed.requests:
            turns = request.list_turns(self._now)
            if not turns:
                continue
            arrival_time = turns[0][0]
            if not any(loop.covers(request.subject, arrival_time) for loop in self._loops):
                requests.append(request)
        return requests


def _find_median_delay(requests: Sequence[Request], now: float) -> float:
    """Return the median operator delay of some requests, in seconds, where each request weighs 1 plus its Pods.

    Without the weights, the small requests around a burst would hide its delay. If one request for 500 Pods waited 90 s
    and ten requests for 2 Pods waited 1 s, the result is 90 s. Clean-ups count only if there are no other requests. If
    the weights divide exactly in half between two delays, the shorter delay is returned.
    """
    counted_requests = [request for request in requests if request.category is not Category.CLEANUP] or requests
    weighted_delays = sorted((request.get_delay_seconds(now), 1 + request.pod_count) for request in counted_requests)
    running_weights = list(accumulate(weight for _, weight in weighted_delays))
    median_index = bisect_left(running_weights, running_weights[-1] / 2.0)
    median_seconds, _weight = weighted_delays[median_index]
    return round(median_seconds, 3)


def _estimate_longest_delay(case: Case) -> float:
    """Return how many seconds a request may have waited, if it met every controller at that controller's slowest.

    Each controller adds its longest queue wait for each of a request's `_MIN_QUEUE_PASSES` passes through its queue,
    and its longest reconcile once. The longest wait is taken to be at least twice the mean wait, and the longest
    reconcile at least the mean one. An unknown figure counts as 0.
    """
    total_seconds = 0.0
    for controller in case.served:
        # A short backlog can come and go between two scrapes, so that no scrape shows its oldest wait. The mean wait
        # still includes it, and the last object of a burst waits twice as long as the mean.
        oldest_wait_seconds = controller.oldest_wait_seconds_peak.or_else(0.0)
        wait_seconds = max(oldest_wait_seconds, 2.0 * controller.queue_wait_seconds_mean.or_else(0.0))
        # The scrapes can also miss every running reconcile. The mean time of a reconcile is then the best figure.
        longest_running_seconds = controller.longest_running_seconds.or_else(0.0)
        reconcile_seconds = max(longest_running_seconds, controller.reconcile_seconds_mean.or_else(0.0))
        total_seconds += _MIN_QUEUE_PASSES * wait_seconds + reconcile_seconds
    return total_seconds


def _count_objects_in_work(case: Case) -> float:
    """Return the mean number of objects that were reconciled or waited for a worker: the size of a steady load."""
    return round(case.worker_bound_seconds / case.episode.window.seconds, 3)
