"""Measures a controller's work in worker-seconds: what waits, what arrives and what is served.

A start needs the operator twice: in a first *turn* to create its Pods, and in a later turn to report them ready. Counts
of waiting requests mislead, because those turns differ in cost. Suppose that a Pod takes 0.7 s to create, and a status
0.02 s to write. Of 120 waiting RayClusters, 40 still lack their four Pods, and 80 need only their status. One worker
serves one worker-second each second, and work for 0.2 workers keeps arriving. Then 114 worker-seconds wait, and the
backlog is gone after 114 / 0.8 = 143 s:

>>> waiting = (Waiting(objects=40, seconds=4 * 0.7 + 0.02), Waiting(objects=80, seconds=0.02))
>>> work = Work(waiting=waiting, serving_workers=1.0, arriving_workers=0.2)
>>> round(work.waiting_seconds), round(work.clearing_seconds)
(114, 143)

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
"""If the time of a status update was not measured, it is assumed to be this share of the time that creating all Pods of
a usual request takes. That request has the median number of Pods. An estimate from metrics takes this share of the time
of a long reconcile instead. In the lab's backlogs behind admission webhooks, the share is between 0.01 and 0.1."""
TRIAL_SECONDS: Final = 120.0
"""The rates of a backlog count as measured once the operator has worked on it for this long. Settings may be sized for
a younger backlog too, but then with extra room. A rollout of new settings is judged once objects have queued for this
long without a pause, or earlier if the queue empties or new failures appear (`advisor.analysis.server_rows` has the
further conditions). The arrival of observed requests is measured over at most this time.

One worker behind a slow webhook starts about twenty clusters in this time, so one cluster more or less changes the
measured rate by only a twentieth."""
ACTING_SECONDS: Final = 180.0
"""People need about this long to act on a notice. So if a backlog is predicted to be gone within this time, a new phase
of its incident gets no notice. The notice of the incident's begin does not depend on this limit. The recommendation
uses this time too, to avoid a rollout that would come too late (`advisor.advice.loads.backlog`)."""
STARVED_SECONDS: Final = 90.0
"""After a restart of the operator, no object counts as starved for this long, because a new process with spare workers
serves all existing objects in less time. Afterwards, `count_starved` looks back over this much time to see whether
newer objects keep overtaking the objects from before the restart."""
_MIN_ARRIVAL_SECONDS: Final = 30.0
"""The rate at which work arrives is measured over at least this much time, even in a younger backlog."""
_ARRIVAL_SLICES: Final = 4
"""The time in which arrivals are measured is cut into this many slices, so that a single burst can be told from a
steady stream."""
_LEAD_SECONDS: Final = 15.0
"""When the rate of serving is measured, the operator is assumed to have begun its work at most this long before it
served the first request. Any earlier time was an outage or a restart, and is left out."""
_CHANCE_DEVIATIONS: Final = 1.5
"""For observed requests, the rates of serving and arriving have to differ by more than this many standard deviations to
show a trend. Chance alone exceeds that, in a given direction, in one case of fifteen."""
_SUBMISSION_WRITES: Final = 3
"""Once its Pods have started, a RayJob needs three more writes: its RayCluster's status, the Job that submits it, and
its own status."""
_STATUS_STEPS: Final = (OperatorStep.REPORT_READY, OperatorStep.SUBMIT_JOB)
"""The operator steps of a start that come after its Pods are ready."""


class Waiting(NamedTuple):
    """A number of objects that wait, and the worker-seconds that each one of them needs."""

    objects: float
    seconds: float


class Work(NamedTuple):
    """What one controller served in some time, and what waits for the controller at the end of that time.

    Rates are in workers: work for two workers arrives if 120 worker-seconds arrive in a minute.

    Attributes:
        controller: the name of the controller.
        waiting: the objects that wait, with the work that they need.
        most_waiting_seconds: for an estimate from metrics, the upper end of the range of `waiting_seconds`. It is None
            for observed requests, and if no reconcile has ended.
        serving_workers: the rate at which work was served.
        arriving_workers: the rate at which new work keeps arriving.
        polling_workers: the workers that the *polls*, KubeRay's regular reconciles of running objects, would keep busy
            if no poll had to queue.
        workers: the number of workers that the controller has; infinite if it is not known.
        chance_workers: a difference between serving and arriving up to this size may be chance, and shows no trend.
        unit_seconds: the work of one usual request. It converts the rates to numbers of requests, for people to read.
        served_count: the number of requests whose first turn has ended, without cancelled requests. In an estimate from
            metrics, it is the number of keys that the queue has handed to workers.
        status_count: how many of the waiting requests have their Pods already, and need only a short turn. It is 0 in
            an estimate from metrics.
        failure_count: the number of waiting requests that quote an error. In an estimate from metrics, it is the number
            of failed writes. Only its rise has a meaning, which is that there are new failures.
        counts_keys: whether this is an estimate from metrics, which count all keys of the queue instead of requests.
    """

    controller: str = POD_CONTROLLER
    waiting: tuple[Waiting, ...] = ()
    most_waiting_seconds: float | None = None
    serving_workers: float = 0.0
    arriving_workers: float = 0.0
    polling_workers: float = 0.0
    workers: float = math.inf
    chance_workers: float = 0.0
    unit_seconds: float = 1.0
    served_count: float = 0.0
    status_count: int = 0
    failure_count: float = 0.0
    counts_keys: bool = False

    @property
    def waiting_count(self) -> int:
        """The number of requests that wait. In an estimate from metrics, it is the number of keys in the work queue."""
        return round(sum(group.objects for group in self.waiting))

    @property
    def waiting_seconds(self) -> float:
        """The worker-seconds that all waiting objects need together."""
        return sum(group.objects * group.seconds for group in self.waiting)

    @property
    def is_filled_by_polls(self) -> bool:
        """Whether the regular reconciles of running objects alone need more workers than the controller has.

        Each such object is queued again after its reconcile, so the queue then never drains.
        """
        return self.polling_workers > self.workers

    @property
    def clearing_seconds(self) -> float | None:
        """The time until nothing waits any more, if work keeps being served and arriving at the present rates.

        It is None unless serving exceeds arriving by more than chance. An estimate from metrics counts the polled
        objects among those that wait, so it is also None if polls alone fill the queue. Requests that a watcher has
        measured can drain from such a queue, since their rates already allow for the time that the polls take.
        """
        if self.counts_keys and self.is_filled_by_polls:
            return None
        spare_workers = self.serving_workers - self.arriving_workers
        if spare_workers <= self.chance_workers:
            return None
        return self.waiting_seconds / spare_workers

    def count_clearing_workers(self, seconds: float) -> float:
        """Return how many workers it would take to serve all waiting objects within ``seconds``.

        An object is never reconciled by two workers at the same time. So a RayCluster that lacks 500 Pods can use only
        one worker, however long it takes.

        >>> Work(waiting=(Waiting(objects=10, seconds=30.0),)).count_clearing_workers(60.0)
        5.0
        >>> Work(waiting=(Waiting(objects=1, seconds=600.0),)).count_clearing_workers(60.0)
        1.0
        """
        return sum(group.objects * min(1.0, group.seconds / seconds) for group in self.waiting)


class _Prices(NamedTuple):
    """What the operator's writes cost, from which the work of each request is estimated.

    Attributes:
        pod_seconds: the worker-seconds that the creation of one Pod takes.
        write_seconds: the worker-seconds of any other write, such as a status update or the deletion of a Pod.
        usual_pod_count: the number of Pods that is assumed for a request that does not show its own number.
    """

    pod_seconds: float
    write_seconds: float
    usual_pod_count: int

    def get_first_turn_seconds(self, request: Request) -> float:
        """Return the worker-seconds for creating a request's Pods, or deleting them in a clean-up, plus one write.

        A start or repair that shows no number of Pods gets `usual_pod_count`. A clean-up without Pods is one write.
        """
        if request.category is Category.CLEANUP:
            return self.write_seconds * (1 + request.pod_count)
        return self.write_seconds + self.pod_seconds * (request.pod_count or self.usual_pod_count)

    def get_later_turn_seconds(self, request: Request) -> float:
        """Return the worker-seconds that a request needs once its Pods are ready.

        That is one write, or `_SUBMISSION_WRITES` writes for a RayJob.
        """
        write_count = _SUBMISSION_WRITES if request.kind is RequestKind.RAYJOB else 1
        return self.write_seconds * write_count


def measure_work(requests: Sequence[Request], window: Window, worker_time: WorkerTime | None = None) -> Work:
    """Measure how much work was served and has arrived in a window, and how much work waits now.

    A request counts as served if its first turn ended in the window, and the request was not cancelled. The rate of
    serving leaves out the idle time at the window's start (see `_skip_idle_time`). The rate of arriving is measured
    over at most the last `TRIAL_SECONDS` before the window's end, which may reach back before the window.

    Args:
        requests: all observed requests. Starts, repairs and clean-ups all count, since they share the workers.
        window: the time in which the rates are measured. It normally ends now.
        worker_time: the figures of the controller for which the requests queue, with the time that a Pod and a status
            update take. Without them, a Pod is assumed to take 1 s, so only the ratios in the result have a meaning.
    """
    prices = _find_prices(requests, worker_time)
    # A turn that ended because the user cancelled the request was not served.
    progressed = [request for request in requests if request.turns and not request.is_cancelled]
    served = [request for request in progressed if _is_within(request.turns[0][1], window)]
    turn_ends = [end for request in progressed for _, end in request.turns if _is_within(end, window)]
    busy_window = _skip_idle_time(window, turn_ends)
    served_seconds = sum(map(prices.get_first_turn_seconds, served))
    for request in progressed:
        # A request that has got its Pods comes back later for its status. That is not counted as arriving work. Instead
        # it is subtracted from the served work when the request comes back, and added again when it is served.
        later_ends = [end for _, end in request.turns[1:] if _is_within(end, window)]
        later_begins = [begin for begin, _ in request.list_turns(window.end)[1:] if _is_within(begin, busy_window)]
        served_seconds += prices.get_later_turn_seconds(request) * (len(later_ends) - len(later_begins))
    served_seconds = max(0.0, served_seconds)

    # Arrivals are measured over the last two minutes. For a younger backlog, those include the quiet time before it. So
    # arrivals are also measured over the backlog's own time (at least 30 s), and the higher rate counts.
    spans = {TRIAL_SECONDS, min(TRIAL_SECONDS, max(_MIN_ARRIVAL_SECONDS, window.seconds))}
    arriving_workers = max(_measure_arrivals(requests, Window(window.end - span, window.end), prices) for span in spans)

    waiting = [request for request in requests if request.waiting_since is not None]
    unit_seconds = _price_usual_request((*served, *waiting), prices)
    # A count of n random events has a standard deviation of the square root of n.
    served_and_arrived_count = (served_seconds + arriving_workers * busy_window.seconds) / unit_seconds
    chance_workers = _CHANCE_DEVIATIONS * math.sqrt(served_and_arrived_count) * unit_seconds / busy_window.seconds
    polls = None if worker_time is None else worker_time.polls
    return Work(
        controller=POD_CONTROLLER if worker_time is None else worker_time.controller,
        waiting=tuple(Waiting(1.0, _price_waiting(request, prices)) for request in waiting),
        serving_workers=served_seconds / busy_window.seconds,
        arriving_workers=arriving_workers,
        polling_workers=0.0 if polls is None else polls.needed_workers,
        workers=math.inf if worker_time is None else worker_time.workers,
        chance_workers=chance_workers,
        unit_seconds=unit_seconds,
        served_count=len(served),
        status_count=len([request for request in waiting if _has_pods(request)]),
        failure_count=len([request for request in waiting if request.quote]),
    )


def count_starved(requests: Sequence[Request], started_at: float, now: float) -> int:
    """Count the requests from before the operator's restart at ``started_at`` that newer requests keep overtaking.

    A new process lists all objects, and the priority queue of KubeRay 1.7 and later gives them the priority -100. So
    while new objects fill the workers, a request that already waited at the restart is not served. A request whose
    writes fail waits for its retry instead, and does not count.

    The result is 0 in the first `STARVED_SECONDS` after the restart. Later it is 0 unless the old requests that were
    served in the last `STARVED_SECONDS` are fewer than the new requests that were served, and also fewer than the old
    requests that still wait.
    """
    if now - started_at < STARVED_SECONDS:
        return 0
    recent = Window(now - STARVED_SECONDS, now)
    served_begins = [begin for request in requests for begin, end in request.turns if _is_within(end, recent)]
    new_served_count = len([begin for begin in served_begins if begin >= started_at])
    old_served_count = len(served_begins) - new_served_count
    queued = [request for request in requests if request.waiting_since is not None and not request.quote]
    old_waiting_count = len([request for request in queued if (request.waiting_since or now) < started_at])
    # A change of an old object raises its priority, so a few old requests are served even while the others starve.
    are_overtaken = new_served_count > old_served_count and old_waiting_count > old_served_count
    return old_waiting_count if are_overtaken else 0


def _find_prices(requests: Iterable[Request], worker_time: WorkerTime | None) -> _Prices:
    """Return the worker-seconds of a new Pod and of any other write, from ``worker_time`` as far as it has them.

    Without a measured time, a Pod takes 1 s, and another write takes `USUAL_STATUS_SHARE` of the time for all Pods of a
    usual request. For a controller that creates no Pods, a Pod takes no time, and each write takes 1 s, whatever was
    measured.
    """
    # A RayJob that has no RayCluster yet does not show how many Pods it will need, so it gets the median of the others.
    pod_counts = [request.pod_count for request in requests if request.pod_count]
    usual_pod_count = median_low(pod_counts) if pod_counts else 1
    if worker_time is not None and worker_time.controller != POD_CONTROLLER:
        return _Prices(pod_seconds=0.0, write_seconds=1.0, usual_pod_count=usual_pod_count)
    pod_seconds = 1.0
    if worker_time is not None and worker_time.pod_seconds:
        pod_seconds = worker_time.pod_seconds
    write_seconds = USUAL_STATUS_SHARE * pod_seconds * usual_pod_count
    if worker_time is not None and worker_time.update_seconds:
        write_seconds = worker_time.update_seconds
    return _Prices(pod_seconds, write_seconds, usual_pod_count)


def _price_waiting(request: Request, prices: _Prices) -> float:
    """Return the worker-seconds of the turn for which a request waits now. Its later turns are not included."""
    return prices.get_later_turn_seconds(request) if _has_pods(request) else prices.get_first_turn_seconds(request)


def _price_usual_request(requests: Sequence[Request], prices: _Prices) -> float:
    """Return the mean worker-seconds that these requests need in their first turn, in which the Pods are created.

    Clean-ups are much quicker than starts, so they count only if there are no other requests. Without any request, the
    result is the time of one write.
    """
    if not requests:
        return prices.write_seconds
    starts_and_repairs = [request for request in requests if request.category is not Category.CLEANUP]
    return fmean([prices.get_first_turn_seconds(request) for request in starts_and_repairs or requests])


def _has_pods(request: Request) -> bool:
    """Whether a waiting start or repair has its Pods already, and so needs only a short turn. False for a clean-up.

    That is so if the request has had an earlier turn. A request that the watcher found when its Pods already existed
    has no earlier turn, so the step that it waits for shows it instead.
    """
    if request.category is Category.CLEANUP:
        return False
    return bool(request.turns) or request.step in _STATUS_STEPS


def _is_within(time: float, window: Window) -> bool:
    """Whether a time is in a window. The window's end is included, but its start is not."""
    return window.start < time <= window.end


def _skip_idle_time(window: Window, served_times: Sequence[float]) -> Window:
    """Return the window without the idle time at its start, in which the operator was down or restarting.

    The result begins `_LEAD_SECONDS` before the first request was served, or at the window's own start if that is later
    or if nothing was served. The result is always at least `_LEAD_SECONDS` long, so for a shorter window it begins
    before the window does.
    """
    first_served_at = min(served_times, default=window.start)
    start = max(window.start, first_served_at - _LEAD_SECONDS)
    return Window(min(start, window.end - _LEAD_SECONDS), window.end)


def _measure_arrivals(requests: Sequence[Request], window: Window, prices: _Prices) -> float:
    """Return the rate at which new work keeps arriving in a window, as the number of workers that it would keep busy.

    A burst that is over says nothing about the next minutes. So the window is cut into `_ARRIVAL_SLICES` slices, and
    the work of each slice is capped. The cap is twice the sum of the median slice (the quieter of two middle ones) and
    one usual request. If 100 requests arrive in one slice and none in the others, they count as only two requests.
    """
    slice_seconds = window.seconds / _ARRIVAL_SLICES
    work_by_slice = [0.0] * _ARRIVAL_SLICES  # in worker-seconds, the latest slice first
    for request in requests:
        turns = request.list_turns(window.end)
        if not turns:
            continue
        arrived_at, _ = turns[0]
        index = int((window.end - arrived_at) // slice_seconds)
        if 0 <= index < _ARRIVAL_SLICES:
            work_by_slice[index] += prices.get_first_turn_seconds(request)
    usual_request_seconds = prices.write_seconds + prices.pod_seconds * prices.usual_pod_count
    max_slice_work = 2.0 * (median_low(work_by_slice) + usual_request_seconds)
    return sum(min(work, max_slice_work) for work in work_by_slice) / window.seconds
