"""Measures a controller's work in worker-seconds: what waits, what arrives and what is served.

Counts of requests mislead, because turns differ in cost. Suppose that a Pod takes 0.7 s to create, and a status 0.02 s
to write. Of 120 waiting RayClusters, 40 still lack their four Pods, and 80 need only their status. Then
40 x 2.82 + 80 x 0.02 = 114 worker-seconds wait. One worker serves one worker-second each second. If work for 0.2
workers keeps arriving, the backlog is gone after 114 / 0.8 = 143 s.

The outlook of an incident, the workers that a backlog needs, and the choice between a restart and waiting all follow
from `Work`. This module measures it from requests, and `advisor.signals.requests.queue_work` estimates it from metrics.
"""

import math
from collections.abc import Iterable, Sequence
from statistics import fmean, median_low
from typing import Final, NamedTuple

from advisor.delay.steps.owed import OperatorStep
from advisor.model.incident import Category, Request, RequestKind
from advisor.model.signal import Window
from advisor.model.worker_time import WorkerTime

MINUTE_SECONDS: Final = 60.0
POD_CONTROLLER: Final = "raycluster"
"""The controller that creates the Pods. The turns of the other controllers cost the same for any number of Pods."""
USUAL_STATUS_SHARE: Final = 0.05
"""The cost of a turn that writes a status, as a share of one that creates Pods, where no figure gives it. The lab's
backlogs behind admission webhooks have 0.01 to 0.1."""
TRIAL_SECONDS: Final = 120.0
"""The busy time from which a backlog is sized, and after which a rollout is judged. One worker behind a slow webhook
starts about twenty clusters in it, so one cluster more or less changes the rate by a twentieth."""
ACTING_SECONDS: Final = 180.0
"""People need about three minutes to act on a notice. A backlog that will be gone before that needs no action."""
STARVED_SECONDS: Final = 90.0
"""An object that has been overtaken for this long starves. A new process that has room serves its whole initial list
sooner."""
_MIN_ARRIVAL_SECONDS: Final = 30.0
_ARRIVAL_STEPS: Final = 4
_LEAD_SECONDS: Final = 15.0
"""The work on the first request that was served began before that; the time until then was an outage or a restart."""
_DEVIATIONS: Final = 1.5
"""Chance exceeds this many standard deviations, in a given direction, in one case of fifteen."""
_SUBMISSION_WRITES: Final = 3
"""Once its Pods have started, a RayJob needs its RayCluster's status, the Job that submits it, and its own status."""
_STATUS_STEPS: Final = (OperatorStep.REPORT_READY, OperatorStep.SUBMIT_JOB)


class Waiting(NamedTuple):
    """Objects that wait, and the worker-seconds that each of them needs."""

    objects: float
    seconds: float


class Work(NamedTuple):
    """What one controller served in some time, and what waits for it at the end of that time.

    Rates are in workers: work for two workers arrives if 120 worker-seconds arrive in a minute.
    """

    controller: str = POD_CONTROLLER
    waiting: tuple[Waiting, ...] = ()
    most_waiting_seconds: float | None = None  # from metrics, the upper end of the range of `waiting_seconds`
    serving_workers: float = 0.0
    arriving_workers: float = 0.0
    polling_workers: float = 0.0  # the workers that the polls of running objects would keep busy without a queue
    workers: float = math.inf  # that the controller has
    chance_workers: float = 0.0  # a smaller difference between serving and arriving shows no trend
    unit_seconds: float = 1.0  # the work of one usual request, which turns the rates into counts for people
    served_count: float = 0.0
    status_count: int = 0  # of the waiting requests, those that have their Pods already
    failure_count: float = 0.0  # only a rise has a meaning: there are new failures

    @property
    def waiting_count(self) -> int:
        """The number of requests that wait; from metrics, the number of keys."""
        return round(sum(group.objects for group in self.waiting))

    @property
    def waiting_seconds(self) -> float:
        """The worker-seconds that the waiting objects need."""
        return sum(group.objects * group.seconds for group in self.waiting)

    @property
    def is_filled_by_polls(self) -> bool:
        """Whether polls alone keep a queue. Each polled object comes back, so such a queue never drains."""
        return self.polling_workers > self.workers

    @property
    def clearing_seconds(self) -> float | None:
        """The time until nothing waits any more; None unless clearly more is served than arrives."""
        spare_workers = self.serving_workers - self.arriving_workers
        if spare_workers <= self.chance_workers or self.is_filled_by_polls:
            return None
        return self.waiting_seconds / spare_workers

    def count_clearing_workers(self, seconds: float) -> float:
        """Return the workers that would serve what waits within some seconds.

        An object is never reconciled by two workers at the same time. So a RayCluster that lacks 500 Pods can use only
        one worker, however long it takes.
        """
        return sum(group.objects * min(1.0, group.seconds / seconds) for group in self.waiting)


class _Prices(NamedTuple):
    """The worker-seconds of a new Pod and of any other write, and the Pods of a request that does not show its own."""

    pod_seconds: float
    write_seconds: float
    usual_pod_count: int

    def get_first_seconds(self, request: Request) -> float:
        """Return the work of a request's first turn, in which its Pods are created or deleted."""
        if request.category is Category.CLEANUP:
            return self.write_seconds * (1 + request.pod_count)
        return self.write_seconds + self.pod_seconds * (request.pod_count or self.usual_pod_count)

    def get_later_seconds(self, request: Request) -> float:
        """Return the work of a turn after the Pods have started."""
        return self.write_seconds * (_SUBMISSION_WRITES if request.kind is RequestKind.RAYJOB else 1)


def measure_work(requests: Sequence[Request], window: Window, time: WorkerTime | None = None) -> Work:
    """Measure the work of the requests in a window that ends now.

    Args:
        requests: the observed ones. Starts, repairs and clean-ups all count, since they share the workers.
        window: the time in which the rates are measured.
        time: the account of the controller for which the requests queue. It has the time of a Pod and of a status
            update. Without it only the ratios of the result have a meaning.
    """
    prices = _find_prices(requests, time)
    finished = [request for request in requests if request.turns and not request.is_cancelled]
    served = [request for request in finished if _is_within(request.turns[0][1], window)]
    ends = [end for request in finished for _, end in request.turns if _is_within(end, window)]
    measured = _skip_idle_time(window, ends)
    served_seconds = sum(map(prices.get_first_seconds, served))
    for request in finished:
        # A request that has got its Pods comes back for its status. That is no new work, but takes from what is served.
        ended_count = sum(_is_within(end, window) for _, end in request.turns[1:])
        begun_count = sum(_is_within(begin, measured) for begin, _ in request.list_turns(window.end)[1:])
        served_seconds += prices.get_later_seconds(request) * (ended_count - begun_count)

    # The two minutes of a young backlog include the quiet time before it, so its own time counts if that shows more.
    spans = {TRIAL_SECONDS, min(TRIAL_SECONDS, max(_MIN_ARRIVAL_SECONDS, window.seconds))}
    arriving_workers = max(_measure_arrivals(requests, Window(window.end - span, window.end), prices) for span in spans)

    waiting = [request for request in requests if request.waiting_since is not None]
    unit_seconds = _price_usual_request((*served, *waiting), prices)
    flowing_count = (max(0.0, served_seconds) + arriving_workers * measured.seconds) / unit_seconds
    return Work(
        controller=POD_CONTROLLER if time is None else time.controller,
        waiting=tuple(Waiting(1.0, _price_waiting(request, prices)) for request in waiting),
        serving_workers=max(0.0, served_seconds) / measured.seconds,
        arriving_workers=arriving_workers,
        polling_workers=0.0 if time is None or time.polls is None else time.polls.needed_workers,
        workers=math.inf if time is None else time.workers,
        chance_workers=_DEVIATIONS * math.sqrt(flowing_count) * unit_seconds / measured.seconds,
        unit_seconds=unit_seconds,
        served_count=len(served),
        status_count=sum(map(_has_pods, waiting)),
        failure_count=sum(bool(request.quote) for request in waiting),
    )


def count_starved(requests: Sequence[Request], started_at: float, now: float) -> int:
    """Count the requests from before the operator's restart that newer requests keep overtaking.

    A new process lists all objects, and the priority queue of KubeRay 1.7 and later gives them the priority -100. So
    while new objects fill the workers, a request that already waited at the restart gets no turn. A request whose
    writes fail waits for its retry instead, and does not count.
    """
    if now - started_at < STARVED_SECONDS:
        return 0
    recent = Window(now - STARVED_SECONDS, now)
    served_begins = [begin for request in requests for begin, end in request.turns if _is_within(end, recent)]
    new_count = sum(begin >= started_at for begin in served_begins)
    old_count = len(served_begins) - new_count
    waiting = (request for request in requests if request.waiting_since is not None and not request.quote)
    overtaken_count = sum((request.waiting_since or now) < started_at for request in waiting)
    # A change of an old object raises its priority, so a few of them are served even while the others starve.
    are_overtaken = new_count > old_count and overtaken_count > old_count
    return overtaken_count if are_overtaken else 0


def _find_prices(requests: Iterable[Request], time: WorkerTime | None) -> _Prices:
    # A RayJob that has no RayCluster yet does not show how many Pods it will need.
    usual_pod_count = median_low([request.pod_count for request in requests if request.pod_count] or [1])
    if time is not None and time.controller != POD_CONTROLLER:
        return _Prices(0.0, 1.0, usual_pod_count)
    pod_seconds = (time and time.pod_seconds) or 1.0
    usual_write_seconds = USUAL_STATUS_SHARE * pod_seconds * usual_pod_count
    return _Prices(pod_seconds, (time and time.update_seconds) or usual_write_seconds, usual_pod_count)


def _price_waiting(request: Request, prices: _Prices) -> float:
    return prices.get_later_seconds(request) if _has_pods(request) else prices.get_first_seconds(request)


def _price_usual_request(requests: Sequence[Request], prices: _Prices) -> float:
    """Return the mean work of a first turn. Quick clean-ups count only in a backlog that has nothing else."""
    awaited = [request for request in requests if request.category is not Category.CLEANUP]
    return fmean([prices.get_first_seconds(request) for request in awaited or requests] or [prices.write_seconds])


def _has_pods(request: Request) -> bool:
    """Whether a waiting request needs only a short turn. One that a watcher found in that state has no earlier turn."""
    return request.category is not Category.CLEANUP and (bool(request.turns) or request.step in _STATUS_STEPS)


def _is_within(time: float, window: Window) -> bool:
    return window.start < time <= window.end


def _skip_idle_time(window: Window, served_times: Sequence[float]) -> Window:
    """Return a window without the time before the operator began to serve in it."""
    start = max(window.start, min(served_times, default=window.start) - _LEAD_SECONDS)
    return Window(min(start, window.end - _LEAD_SECONDS), window.end)


def _measure_arrivals(requests: Sequence[Request], window: Window, prices: _Prices) -> float:
    """Return the work that keeps arriving, in workers.

    A burst that is over says nothing about the next minutes. So the window is cut into four steps, and no step counts
    for much more than twice the usual one.
    """
    arrived_seconds, step_seconds = [0.0] * _ARRIVAL_STEPS, window.seconds / _ARRIVAL_STEPS
    for request in requests:
        turns = request.list_turns(window.end)
        if turns and 0 <= (step := int((window.end - turns[0][0]) // step_seconds)) < _ARRIVAL_STEPS:
            arrived_seconds[step] += prices.get_first_seconds(request)
    usual_request_seconds = prices.write_seconds + prices.pod_seconds * prices.usual_pod_count
    limit_seconds = 2.0 * (median_low(arrived_seconds) + usual_request_seconds)
    return sum(min(seconds, limit_seconds) for seconds in arrived_seconds) / window.seconds
