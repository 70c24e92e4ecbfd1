"""Predicts a load with other settings by formulas (the *operational laws*), where the simulator cannot reproduce it.

Three settings limit the operator's throughput: the workers, QPS and the CPU limit. Each allows as much more work as its
value exceeds what the load used of it, and the tightest of the three decides. The factor by which the throughput then
rises is the *speedup*. The waits of a backlog shrink by the same factor.

Suppose that RayClusters waited 40 s behind 2 busy workers, which used 20 of QPS 100 and a tenth of the CPU limit. With
16 workers, the workers would allow 8 times the throughput, QPS 5 times and CPU 10 times. So the speedup is 5, and the
predicted wait is 40 / 5 = 8 s.

The API server is a fourth limit, but usually no figure shows it until it is reached. So every prediction has a range
that includes no gain at all, here from 8 to 40 s.

`measure_queues` and `measure_rates` take the figures from a period, with the help of `usage.py`. `CalculatedLoad` makes
the predictions from these figures.
"""

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Final

import msgspec

from advisor.advice.loads.usage import (
    estimate_max_server_speedup,
    estimate_stretch,
    measure_used_cores,
    measure_used_qps,
)
from advisor.advice.search import Outcome, Sizing
from advisor.diagnosis import causes
from advisor.diagnosis.case import Case
from advisor.knowledge.profile import Profile
from advisor.knowledge.profiles import KUBERAY
from advisor.model.advice import Prediction, Writes
from advisor.model.finding import Severity
from advisor.model.incident import Objective
from advisor.model.inputs.policy import Policy
from advisor.model.signal import Unit
from advisor.model.signals import ControllerSignals
from advisor.signals.operator_signals import OperatorSignals

_MIN_OVERLOAD_FACTOR: Final = 1.1
"""Arriving work counts as too much for the workers only if it needs at least a tenth more workers than there are. A
smaller excess, such as work for 2.1 workers that meets 2, may come from the rounding of rates."""
_LONGEST_WAIT_FACTOR: Final = 2.0
"""When a burst arrives, its first request does not wait at all, and its last request waits twice as long as the mean.
This factor converts between the mean wait and the longest wait."""
_WORKERS_METHOD: Final = "the tightest of concurrency, QPS and CPU, if the API server keeps up; the far end is no gain"
_LIMITER_METHOD: Final = "closed loop: mean wait = max(0, workers / QPS - time per API request); the far end is no gain"


def offered_workers(controller: ControllerSignals, profile: Profile = KUBERAY) -> float | None:
    """Return how many workers a controller's work would keep busy if nothing had to queue.

    Returns None if the number of busy workers is unknown. Otherwise the result is the largest of these:

    - The mean number of busy workers, or all workers if on average at least one object waited for a worker.
    - The arrivals a second, times the time of a reconcile.
    - For a controller that polls its running objects, the workers that these polls need.

    Polls need their own formula, because an object returns only a fixed pause after its last poll. So a long queue wait
    makes polls rarer, and hides the need. Suppose that 2 polls a second take 0.5 s each, wait 7 s and pause 3 s. Then
    there are 2 x 10.5 = 21 objects, which without the wait would keep 21 x 0.5 / 3.5 = 3 workers busy.
    """
    busy_workers = controller.busy_workers_mean.value
    if busy_workers is None:
        return None
    offered = busy_workers
    if controller.backlog_mean.at_least(1.0):
        offered = max(busy_workers, controller.max_concurrent_reconciles.or_else(busy_workers))
    arriving_workers = controller.adds_per_second.or_else(0.0) * controller.work_seconds_mean.or_else(0.0)
    offered = max(offered, arriving_workers)

    poll_seconds = profile.get_poll_seconds(controller.controller)
    polls_per_second = controller.reconciles_per_second.value
    work_seconds = controller.work_seconds_mean.value
    if poll_seconds is None or not polls_per_second or not work_seconds:
        return offered
    cycle_seconds = poll_seconds + controller.queue_wait_seconds_mean.or_else(0.0) + work_seconds
    polled_count = polls_per_second * cycle_seconds
    return max(offered, polled_count * work_seconds / (poll_seconds + work_seconds))


def bucket_demand_per_second(signals: OperatorSignals) -> float | None:
    """Return the most API requests a second that the present workers could send for one kind of object.

    A worker sends one API request after the other, so 4 workers whose writes take 25 ms send at most 160 a second. This
    is the rate to compare with QPS, because the client limiter has a token bucket for each kind (controller-runtime,
    pkg/client/client_rest_resources.go). Returns None if the workers or the time of a write are unknown.
    """
    write_seconds = signals.client.write_api_seconds_mean.value
    workers = signals.settings.concurrency.value
    if not write_seconds or workers is None:
        return None
    return workers / write_seconds


class Queue(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The work of one controller in one period, as far as formulas need it to predict other settings.

    A figure is None if it is unknown, or if it is a limit that does not apply.
    """

    controller: str
    workers: float  # the reconcile workers that the controller had
    is_short: bool = False  # whether the controller was short of workers, so that its objects waited noticeably
    # The queue wait that higher settings can shorten; 0 unless `is_short`. It is the mean wait, or half of the longest
    # wait if that is more, because many quick reconciles around a burst hide the burst's waits in the mean.
    wait_seconds: float = 0.0
    wait_seconds_mean: float | None = None
    oldest_wait_seconds: float | None = None
    work_seconds: float = 0.0  # the mean time of a reconcile, without waits for the client limiter and the CPU quota
    utilisation: float | None = None
    # The most workers that can be busy. Two workers never reconcile the same object, so this is the number of objects,
    # or the present number of workers if that is more.
    keys: float | None = None
    # How much of "concurrency", "qps" and "cpu_cores" the measured work used. A value is None if that setting is the
    # bottleneck, but its size is unknown.
    usage: dict[str, float | None] = {}
    # The factor by which throughput has to rise so that steady work keeps the workers only at the target utilisation.
    # It is 0 if the workers keep up with the steady work.
    steady_speedup: float = 0.0
    # Whether stated figures show a queue that keeps growing. Its wait then all but ends once throughput has risen by
    # `steady_speedup`, instead of only shrinking in proportion.
    is_overloaded: bool = False
    # For a controller that polls, the largest factor by which its rate of reconciles can rise. However many workers
    # there are, a polled object returns only after its pause.
    max_rate_factor: float | None = None
    max_server_speedup: float | None = None  # the factor by which the API server could do more, if writes queue there
    waits_for_calls: bool = False  # whether the controller spends most of its time on calls to other services
    poll_seconds: float | None = None  # the pause between two polls of an object
    polled_count: float | None = None  # the mean number of objects that are polled, by Little's law
    # The time that the workers need for the objects that still wait when the data ends. No advice reads it, but it is a
    # released key of exported histories.
    left_seconds: float | None = None
    # Whether objects wait behind a few long reconciles with many writes each, such as those of very large clusters.
    is_held: bool = False

    def list_speedups(self, sizing: Sizing) -> dict[str, float]:
        """Return for each setting the factor by which it would let throughput rise, if nothing else limited that.

        The factor is the setting's value in ``sizing``, divided by what the measured work used of it: QPS 100 allows 5
        times a use of 20. Workers count only up to the number of objects. The factor is infinite for a setting that the
        work did not use, and 1 for a bottleneck of unknown size.

        For a controller that polls, it is also infinite for a QPS or CPU limit that allows the highest possible rate of
        polls. Such a limit can never be what makes polls wait.
        """
        speedups = {}
        for name, used in self.usage.items():
            if name == "concurrency":
                usable_workers = min(sizing.concurrency, self.keys or math.inf)
                speedups[name] = _divide_by_use(usable_workers, used)
                continue
            factor = _divide_by_use(sizing.get(name), used)
            can_serve_all_polls = factor >= (self.max_rate_factor or math.inf)
            speedups[name] = math.inf if can_serve_all_polls else factor
        return speedups

    @property
    def is_bottleneck(self) -> bool:
        """Whether the controller's objects waited noticeably for a worker, or its steady work needs more workers."""
        return self.is_short or bool(self.steady_speedup)

    @property
    def working_workers(self) -> float:
        """The controller's workers, without the share of them that waits for the client limiter or the CPU quota.

        If 8 workers spend a quarter of their time in the client limiter, the result is 6.
        """
        return self.usage["concurrency"] or self.workers

    @property
    def mostly_reads(self) -> bool:
        """Whether the controller polls its objects or waits for other services, rather than writing to the API server.

        More workers for such a controller add hardly any parallel writes.
        """
        return self.waits_for_calls or self.max_rate_factor is not None

    @property
    def steady_workers(self) -> float:
        """The workers that the controller's steady work needs once QPS and CPU suffice; 0 if the workers keep up."""
        return self.steady_speedup * self.working_workers


def _divide_by_use(value: float, used: float | None) -> float:
    """Return a setting's value divided by its use: infinity if nothing was used, and 1 if ``used`` is None.

    None stands for a bottleneck whose size is unknown. No value can be shown to exceed it, so nothing gets quicker.
    """
    if used is None:
        return 1.0
    if not used:
        return math.inf
    return value / used


class Rates(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Measured figures of the whole operator in one period, from which predictions start. None means unknown."""

    ready_seconds_mean: float | None = None  # the mean time until a new RayCluster is ready
    queued_share: float = 0.0  # the share of `ready_seconds_mean` that a RayCluster spent in the operator's queue
    requests_per_second: float | None = None  # all API requests
    cpu_cores: float | None = None
    limiter_wait_seconds_mean: float | None = None
    write_seconds_mean: float | None = None  # the mean time of a write, without its wait in the client limiter
    # The mean time of a PUT request. These do not pass the webhooks for Pods, so they show the API server's own speed.
    update_seconds_mean: float | None = None


def measure_rates(case: Case) -> Rates:
    """Return the measured figures of the whole operator in one period, from which predictions start."""
    signals = case.signals
    update_times = (verb.api_seconds_mean.value for verb in signals.client.verbs if verb.verb == "PUT")
    return Rates(
        ready_seconds_mean=signals.demand.ready_seconds_mean.value,
        queued_share=_measure_queued_share(signals),
        requests_per_second=signals.client.requests_per_second.value,
        cpu_cores=signals.process.cpu_cores.value,
        limiter_wait_seconds_mean=signals.client.limiter_wait_seconds_mean.value,
        write_seconds_mean=signals.client.write_api_seconds_mean.value,
        update_seconds_mean=next(update_times, None),
    )


def _measure_queued_share(signals: OperatorSignals) -> float:
    """Return the share of a new RayCluster's time until ready that it spent in the queue; 0 if a figure is missing.

    If 10 new clusters waited 50 s in total, and each was ready after 20 s, the share is 5 / 20. It is at most 1.
    """
    ready_seconds = signals.demand.ready_seconds_mean.value
    created_count = signals.demand.clusters_created.value
    clusters = signals.controller("raycluster")
    if not ready_seconds or not created_count or clusters is None:
        return 0.0
    wait_seconds_per_cluster = clusters.waiting_key_seconds.or_else(0.0) / created_count
    return min(1.0, wait_seconds_per_cluster / ready_seconds)


def refine_writes(writes: Writes, case: Case, *, is_burst: bool) -> Writes:
    """Correct the measured creations of a period with what its other figures show.

    Sparse scrapes make the number of parallel writes look too low. But while the RayClusters of a burst queue, every
    worker writes, apart from those that wait for the client limiter or the CPU quota. So for such a burst, the number
    of these working workers replaces the measured number. In any other period it is only an upper bound.

    The time of a write is marked as distorted if it may include waits for the CPU quota or the client limiter.

    The writes are returned unchanged if the concurrency is unknown, or if there are no figures of the RayCluster
    controller.
    """
    signals = case.signals
    clusters = signals.controller("raycluster")
    workers = signals.settings.concurrency.value
    if clusters is None or not workers:
        return writes
    working_workers = max(1.0, round(workers / estimate_stretch(case, workers), 1))
    are_all_writing = is_burst and case.has_backlog(clusters)
    parallel = working_workers if are_all_writing else min(working_workers, writes.parallel)
    is_blurred = writes.is_blurred and parallel < working_workers

    qps = Sizing.from_settings(signals.settings).qps
    may_have_waited_in_limiter = causes.limiter_bound(case) or parallel / writes.seconds >= qps
    # Before KubeRay 1.7, no metric separates the time at the API server from the wait in the client limiter.
    may_include_limiter_wait = may_have_waited_in_limiter and not signals.client.write_api_seconds_mean.known
    is_distorted = bool(may_include_limiter_wait or causes.cpu_bound(case))
    return msgspec.structs.replace(writes, parallel=parallel, is_distorted=is_distorted, is_blurred=is_blurred)


def measure_queues(case: Case, policy: Policy, *, lacks_capacity: bool, is_late: bool = False) -> tuple[Queue, ...]:
    """Return a `Queue` for each controller that had work in a period, and whose number of workers is known.

    The controllers that need more workers come first. Within each group, the longest total queue wait comes first.

    Args:
        case: the figures of the period.
        policy: gives the target utilisation of the workers.
        lacks_capacity: whether the findings say that higher settings would help. A controller whose objects waited long
            enough for a warning then counts as short of workers. Long waits with another cause do not count.
        is_late: whether requests were late and the workers may be the reason. Any controller whose objects waited for a
            worker then counts as short of workers, however brief each single wait was.
    """

    def is_short(controller: ControllerSignals) -> bool:
        has_harmful_waits = lacks_capacity and case.harm_of(controller) is not Severity.INFO
        return (is_late or has_harmful_waits) and case.has_backlog(controller)

    # The findings may call for more capacity although no controller's waits show it. The controllers whose workers are
    # busier than the target utilisation are then taken to be the bottleneck.
    is_shortage_hidden = lacks_capacity and not any(is_short(controller) for controller in case.served)
    queues = []
    for controller in sorted(case.served, key=lambda controller: -controller.waiting_key_seconds.or_else(0.0)):
        workers = controller.max_concurrent_reconciles.value or case.signals.settings.concurrency.value
        offered = offered_workers(controller, case.signals.profile) or 0.0
        has_work = bool(offered) or is_short(controller)
        if not workers or not has_work:
            continue
        queue = _measure_queue(case, controller, workers, policy)
        steady_speedup = offered / policy.target_utilisation / workers
        if is_short(controller):
            queue = _add_shortage(queue, case, controller, steady_speedup, policy)
        elif is_shortage_hidden and steady_speedup > 1.0:
            queue = msgspec.structs.replace(queue, steady_speedup=steady_speedup)
        queues.append(queue)

    bottlenecks = [queue for queue in queues if queue.is_bottleneck]
    others = [queue for queue in queues if not queue.is_bottleneck]
    return (*bottlenecks, *others)


def _measure_queue(case: Case, controller: ControllerSignals, workers: float, policy: Policy) -> Queue:
    """Return the figures of one controller. Whether it was short of workers is left to `_add_shortage`."""
    stretch = estimate_stretch(case, workers)
    reconcile_seconds = controller.work_seconds_mean.or_else(0.0)
    work_seconds = reconcile_seconds / stretch

    poll_seconds = case.signals.profile.get_poll_seconds(controller.controller)
    max_rate_factor = None
    polled_count = None
    if poll_seconds is not None:
        # A polled object goes round a cycle of pause, queue wait and reconcile. Higher settings can remove the queue
        # wait and the stretch of the reconcile, but never the pause.
        cycle_seconds = poll_seconds + reconcile_seconds + controller.queue_wait_seconds_mean.or_else(0.0)
        max_rate_factor = cycle_seconds / (poll_seconds + work_seconds)
        polled_count = cycle_seconds * controller.reconciles_per_second.or_else(0.0)

    objects = case.signals.demand.objects.get(controller.controller)
    object_count = None if objects is None else objects.value
    is_held = causes.are_workers_held(case, controller)
    return Queue(
        controller=controller.controller,
        workers=workers,
        wait_seconds_mean=controller.queue_wait_seconds_mean.value,
        oldest_wait_seconds=controller.oldest_wait_seconds_peak.value,
        work_seconds=work_seconds,
        utilisation=controller.utilisation.value,
        keys=max(workers, object_count) if object_count else None,
        usage={
            "concurrency": workers / stretch,
            "qps": measure_used_qps(case, policy),
            "cpu_cores": measure_used_cores(case),
        },
        max_rate_factor=max_rate_factor,
        max_server_speedup=estimate_max_server_speedup(case),
        waits_for_calls=controller in case.external_controllers and bool(causes.external_bound(case)),
        poll_seconds=poll_seconds,
        polled_count=polled_count,
        # Behind a few very long reconciles, the mean time of a reconcile says nothing about the time that is left.
        left_seconds=None if is_held else _estimate_left_seconds(case, controller, workers),
        is_held=is_held,
    )


def _estimate_left_seconds(case: Case, controller: ControllerSignals, workers: float) -> float | None:
    """Return the time that the workers need for the objects that still wait when the samples end.

    Returns None if the period is not the last one of the samples, or if no more objects wait than there are workers.
    """
    is_last_period = case.scrapes is not None and case.episode.window.end >= case.whole.window.end
    waiting_count = controller.depth_end.or_else(0.0)
    if not is_last_period or waiting_count <= workers:
        return None
    return waiting_count * controller.work_seconds_mean.or_else(0.0) / workers


def _add_shortage(
    queue: Queue, case: Case, controller: ControllerSignals, steady_speedup: float, policy: Policy
) -> Queue:
    """Mark a queue as short of workers, and add the two figures that say by how much: its wait and its steady need.

    ``steady_speedup`` is the factor by which throughput has to rise for the workers to reach the target utilisation. It
    is kept only if the queue keeps growing, or if at least a tenth more work arrives than the workers can do. Otherwise
    the backlog was a burst, which ends by itself, and only its wait counts.

    If neither the wait nor a growing queue shows how much is missing, the queue asks for at least one whole step, which
    is four times the throughput by default.
    """
    mean_of_burst_seconds = (queue.oldest_wait_seconds or 0.0) / _LONGEST_WAIT_FACTOR
    wait_seconds = max(queue.wait_seconds_mean or 0.0, mean_of_burst_seconds)

    # A facts file describes a steady state, so a queue that grows there keeps growing. In samples it may be a burst.
    is_overloaded = case.scrapes is None and _is_queue_growing(controller)
    offered_per_worker = steady_speedup * policy.target_utilisation
    if not is_overloaded and offered_per_worker < _MIN_OVERLOAD_FACTOR:
        steady_speedup = 0.0
    is_overload_measured = is_overloaded and bool(steady_speedup)
    if not wait_seconds and not is_overload_measured:
        steady_speedup = max(steady_speedup, policy.largest_step)
    return msgspec.structs.replace(
        queue,
        is_short=True,
        wait_seconds=wait_seconds,
        steady_speedup=steady_speedup,
        is_overloaded=is_overloaded and bool(steady_speedup),
    )


def _is_queue_growing(controller: ControllerSignals) -> bool:
    """Whether more objects arrive than are reconciled, or the depth of the queue rises. False if neither is known."""
    excess_per_second = controller.adds_per_second.or_else(0.0) - controller.reconciles_per_second.or_else(math.inf)
    return excess_per_second > 0.0 or controller.depth_trend_per_second.or_else(0.0) > 0.0


@dataclass(frozen=True, slots=True)
class CalculatedLoad:
    """Predicts by formulas how a measured load goes with other settings."""

    queues: Sequence[Queue]  # the controllers that need more workers come first
    measured: Sizing  # the settings with which the load was measured
    delay_seconds: float | None  # the measured mean operator delay; None if only metrics were seen
    objective: Objective
    policy: Policy

    def get_speedup(self, queue: Queue, sizing: Sizing) -> float:
        """Return the factor by which a controller's throughput rises with other settings, and its waits shrink.

        The tightest of workers, QPS and CPU decides, and so does the API server if its limit was measured. The result
        is 1 for the measured settings and for an unknown concurrency, and below 1 if the settings allow less work.
        """
        measured = self.measured.with_value("concurrency", queue.workers)
        # A controller that had more workers than the general setting has a flag of its own. It keeps these workers as
        # long as the general setting is not lowered.
        if sizing.concurrency >= self.measured.concurrency:
            sizing = sizing.with_value("concurrency", max(sizing.concurrency, queue.workers))
        # A raised QPS or CPU limit should keep some room for peaks, so only a share of it counts: by default 1 / 1.3 of
        # the QPS and 80% of the CPU limit. It never counts for less than the measured value.
        usable_shares = {"qps": 1.0 / self.policy.qps_headroom, "cpu_cores": self.policy.cpu_headroom}
        for name, usable_share in usable_shares.items():
            if sizing.get(name) > measured.get(name):
                sizing = sizing.with_value(name, max(measured.get(name), usable_share * sizing.get(name)))
        if sizing == measured or sizing.concurrency == math.inf:
            return 1.0

        measured_factor = min(queue.list_speedups(measured).values())
        new_factor = min(queue.list_speedups(sizing).values())
        return min(new_factor / measured_factor, queue.max_server_speedup or math.inf)

    def get_delay_seconds(self, sizing: Sizing) -> float:
        """Return the predicted mean operator delay with other settings: a request's own reconcile, plus its waits.

        A request passes the queues several times, which only its measured delay shows. So if that delay is longer than
        one reconcile and one pass through the queues, all of it except the reconcile shrinks with the queue wait.
        Suppose that it was 41 s, with 1 s for the reconcile. If the queue wait falls from 20 s to 5 s, the result is
        1 + 40 / 4 = 11 s.

        If nothing waited in a queue, the measured delay stays the same with any settings.
        """
        reconcile_seconds = self._get_reconcile_seconds()
        measured_wait_seconds = self._get_wait_seconds(self.measured)
        wait_seconds = self._get_wait_seconds(sizing)
        if self.delay_seconds is None:
            return reconcile_seconds + wait_seconds
        if not measured_wait_seconds:
            return self.delay_seconds
        is_shorter_than_one_pass = self.delay_seconds < reconcile_seconds + measured_wait_seconds
        if is_shorter_than_one_pass:
            return reconcile_seconds + wait_seconds
        return reconcile_seconds + (self.delay_seconds - reconcile_seconds) * wait_seconds / measured_wait_seconds

    def get_outcome(self, sizing: Sizing) -> Outcome:
        """Return the load's mean delay with other settings, and its strain, which is above 1 if the load is late.

        The strain is the larger of two ratios. The first is the wait of the slowest request, taken as twice the mean
        wait, divided by the time that the objective allows. The second is the throughput that steady work needs,
        divided by the throughput that the settings give.
        """
        seconds = self.get_delay_seconds(sizing)
        longest_wait_seconds = _LONGEST_WAIT_FACTOR * (seconds - self._get_reconcile_seconds())
        burst_strain = longest_wait_seconds / self.objective.delay_seconds
        steady_strains = [queue.steady_speedup / self.get_speedup(queue, sizing) for queue in self.queues]
        return Outcome(seconds, max([burst_strain, *steady_strains]))

    def estimate_headroom(self, sizing: Sizing) -> float | None:
        """Return the factor by which the load can grow until it misses the objective or fills a controller's workers.

        A result below 1 means that the load is already too large for these settings. The result is None if the figures
        show neither a wait nor busy workers.
        """
        strain = self.get_outcome(sizing).strain
        utilisations = [(queue.utilisation or 0.0) / self.get_speedup(queue, sizing) for queue in self.queues]
        largest_share = max([strain, *utilisations])
        return 1.0 / largest_share if largest_share else None

    def list_predictions(self, sizing: Sizing, rates: Rates) -> Iterator[Prediction]:
        """Yield what other settings do to the measured waits and rates.

        Of the queues, only the first is predicted, which is the one that needs workers most. If the settings do not
        speed it up, at most the wait in the client limiter is predicted. A figure that is unknown or 0 is left out.
        """
        if self.queues:
            yield from self._predict_speedup(self.queues[0], sizing, rates)
        yield from self._predict_limiter_wait(sizing, rates)

    def _predict_speedup(self, queue: Queue, sizing: Sizing, rates: Rates) -> Iterator[Prediction]:
        """Yield the shorter waits and the higher rates that other settings give a queue; nothing without a gain."""
        speedup = self.get_speedup(queue, sizing)
        has_gain = speedup > 1.0
        if not has_gain:
            return
        name = queue.controller
        yield from _predict_scaled("queue_wait_seconds_mean", Unit.SECONDS, queue.wait_seconds_mean, 1 / speedup, name)
        yield from _predict_scaled("oldest_wait_seconds", Unit.SECONDS, queue.oldest_wait_seconds, 1 / speedup, name)
        if name == "raycluster" and rates.queued_share:
            # Only the time in the queue shrinks. The Pods take as long to start as before.
            ready_factor = 1.0 - rates.queued_share * (1.0 - 1.0 / speedup)
            yield from _predict_scaled("ready_seconds_mean", Unit.SECONDS, rates.ready_seconds_mean, ready_factor)

        rate_factor = min(speedup, queue.max_rate_factor or math.inf)
        yield from _predict_scaled("api_requests_per_second", Unit.PER_SECOND, rates.requests_per_second, rate_factor)
        yield from _predict_scaled("cpu_cores", Unit.CORES, rates.cpu_cores, rate_factor)
        if self.delay_seconds:
            delay_factor = self.get_delay_seconds(sizing) / self.get_delay_seconds(self.measured)
            yield from _predict_scaled("delay_seconds_mean", Unit.SECONDS, self.delay_seconds, delay_factor)

    def _get_reconcile_seconds(self) -> float:
        """Return the longest mean reconcile of the controllers that are short of workers; 0 if none of them is."""
        return max((queue.work_seconds for queue in self.queues if queue.is_short), default=0.0)

    def _get_wait_seconds(self, sizing: Sizing) -> float:
        """Return the predicted wait in the queue of RayClusters, plus the longest wait in any other queue.

        A new RayJob or RayService passes both the queue of its own controller and the queue of RayClusters.
        """
        waits = {queue.controller: self._get_queue_wait_seconds(queue, sizing) for queue in self.queues}
        cluster_wait_seconds = waits.pop("raycluster", 0.0)
        return cluster_wait_seconds + max(waits.values(), default=0.0)

    def _get_queue_wait_seconds(self, queue: Queue, sizing: Sizing) -> float:
        """Return the predicted wait in one queue: the measured wait, divided by the speedup of the settings.

        No gain is predicted below the policy's good wait, 0.25 s by default. A queue that kept growing falls straight
        to that wait once the throughput is as high as its steady work needs.
        """
        speedup = self.get_speedup(queue, sizing)
        min_wait_seconds = min(queue.wait_seconds, self.policy.good_wait_seconds)
        has_caught_up = queue.is_overloaded and speedup >= queue.steady_speedup
        if has_caught_up:
            return min_wait_seconds
        return max(min_wait_seconds, queue.wait_seconds / speedup)

    def _predict_limiter_wait(self, sizing: Sizing, rates: Rates) -> Iterator[Prediction]:
        """Yield the mean wait in the client limiter with a higher QPS; nothing if QPS stays or a figure is missing.

        Workers that share a full limiter together send QPS API requests a second. With 8 workers and QPS 200, each
        worker sends one every 40 ms. If a write takes 25 ms, the other 15 ms are its wait. The prediction is never
        above the measured wait.
        """
        present_wait_seconds = rates.limiter_wait_seconds_mean
        write_seconds = rates.write_seconds_mean
        is_qps_raised = sizing.qps > self.measured.qps
        are_workers_known = sizing.concurrency < math.inf
        if not is_qps_raised or not are_workers_known:
            return
        if not present_wait_seconds or write_seconds is None:
            return
        wait_seconds = max(0.0, sizing.concurrency / sizing.qps - write_seconds)
        yield Prediction(
            quantity="limiter_wait_seconds_mean",
            unit=Unit.SECONDS.value,
            now=present_wait_seconds,
            then=min(present_wait_seconds, wait_seconds),
            low=0.0,
            high=present_wait_seconds,
            method=_LIMITER_METHOD,
        )


def _predict_scaled(
    quantity: str, unit: Unit, now: float | None, factor: float, controller: str = ""
) -> Iterator[Prediction]:
    """Yield the prediction that a figure changes from ``now`` by a factor; nothing if ``now`` is None or 0.

    The range of the prediction reaches back to the present value, because the API server may allow no gain at all.
    """
    if not now:
        return
    low, high = sorted((now, now * factor))
    yield Prediction(
        quantity=quantity,
        unit=unit.value,
        now=now,
        then=now * factor,
        low=low,
        high=high,
        method=_WORKERS_METHOD,
        controller=controller,
    )
