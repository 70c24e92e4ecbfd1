"""Measures the work queues of one period: how long keys waited, and how much of each limit the workers used.

A load keeps these few figures in the place of its samples. Suppose that RayClusters waited 40 s behind 2 busy workers,
which used 20 API requests a second and 0.05 cores. The `Queue` of that controller has those figures, and says that it
was short of workers. `calculated_predictions.py` predicts from them how the load goes with other settings.
"""

import math
from typing import Final

import msgspec

from advisor.advice.loads.usage import (
    estimate_max_server_speedup,
    estimate_stretch,
    measure_poll_share,
    measure_used_cores,
    measure_used_qps,
)
from advisor.diagnosis import causes
from advisor.diagnosis.case import Case
from advisor.knowledge.profile import Profile
from advisor.knowledge.profiles import KUBERAY
from advisor.model.advice import Writes
from advisor.model.finding import Severity
from advisor.model.inputs.policy import Policy
from advisor.model.setting_table import SettingName
from advisor.model.setting_values import Sizing
from advisor.model.signals import ControllerSignals
from advisor.signals.operator_signals import OperatorSignals

_MIN_OVERLOAD_FACTOR: Final = 1.1
"""Arriving work counts as too much for the workers only if it needs at least this many times the workers that there
are. A smaller excess may come from the rounding of rates. This margin applies only to a controller that is short of
workers, and not if a facts file shows that its queue keeps growing."""
_MIN_READING_SHARE: Final = 0.75
"""A controller mostly reads if its polls take at least this share of its mean reconcile."""
LONGEST_WAIT_FACTOR: Final = 2.0
"""When a burst arrives, its first request does not wait at all, and its last request waits twice as long as the mean.
This factor converts between the mean wait and the longest wait."""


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


def estimate_bucket_demand_per_second(signals: OperatorSignals) -> float | None:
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
    # Whether the controller was short of workers. At least one of its objects must have waited for a free worker. In
    # addition, either the findings call for higher settings and its waits are worth a warning, or requests were late
    # and the workers may be the reason (`measure_queues`). In the load of the present backlog,
    # `backlog_finding._lacks_workers` decides instead.
    is_short: bool = False
    # The queue wait that higher settings can shorten; 0 unless `measure_queues` found the controller short of workers.
    # It is the mean wait, or the longest wait divided by `LONGEST_WAIT_FACTOR` if that is more, because many quick
    # reconciles around a burst hide the burst's waits in the mean.
    wait_seconds: float = 0.0
    wait_seconds_mean: float | None = None
    oldest_wait_seconds: float | None = None
    work_seconds: float = 0.0  # the mean time of a reconcile, without waits for the client limiter and the CPU quota
    utilisation: float | None = None
    # The most workers that can be busy. Two workers never reconcile the same object, so this is the number of objects,
    # or the present number of workers if that is more. It is None, which sets no limit, if the number of objects is 0
    # or unknown.
    keys: float | None = None
    # How much of "concurrency", "qps" and "cpu_cores" the measured work used. For "concurrency" that is all of this
    # controller's workers, busy or idle, without the share that waits for the client limiter or the CPU quota. The
    # other two are the use of the whole operator. A value is None if that setting is the bottleneck, but its size is
    # unknown.
    usage: dict[str, float | None] = {}
    # The factor by which throughput has to rise so that steady work keeps the workers only at the target utilisation. A
    # controller that is short of workers gets it only if its work needs at least `_MIN_OVERLOAD_FACTOR` times the
    # workers that it has, or if a facts file shows that its queue keeps growing. If the wait of such a controller is 0
    # or unknown, it usually gets at least `policy.largest_step` (see `_add_shortage`). If the findings call for more
    # capacity but no controller is short of workers, each controller above the target utilisation gets its factor.
    # Otherwise it is 0.
    steady_speedup: float = 0.0
    # Whether the controller is short of workers, and a facts file shows that its queue keeps growing. Its wait then all
    # but ends once throughput has risen by `steady_speedup`, instead of only shrinking in proportion. It is always
    # false for figures from samples.
    is_overloaded: bool = False
    # For a controller that polls, the largest factor by which its rate of reconciles can rise. However many workers
    # there are, a polled object returns only after its pause.
    max_rate_factor: float | None = None
    # The factor by which the API server could do more. It is None unless writes queue there for at least
    # `thresholds.usual_write_seconds`; `usage.estimate_max_server_speedup` has the further conditions.
    max_server_speedup: float | None = None
    # Whether the controller calls other services, such as Ray's dashboard, and such calls hang, mostly time out, or
    # certainly take much of the busy time. All controllers that make such calls are judged together
    # (`causes.is_external_bound`).
    waits_for_calls: bool = False
    poll_seconds: float | None = None  # the pause between two polls of an object
    polled_count: float | None = None  # the mean number of objects that are polled, by Little's law
    poll_share: float = 1.0  # for a controller that polls, the share of its mean reconcile that a poll itself takes
    # The time that the workers need for the objects that still wait when the data ends. It is None if no more objects
    # wait than there are workers, if `is_held`, or if this is not the last period of the samples. No advice reads it,
    # but it is a released key of exported histories.
    left_seconds: float | None = None
    # Whether objects wait behind a few long reconciles with many writes each, such as those of very large clusters.
    # `causes.are_workers_held` has the conditions.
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
            if name == SettingName.CONCURRENCY:
                usable_workers = min(sizing.concurrency, self.keys or math.inf)
                speedups[name] = _divide_by_use(usable_workers, used)
                continue
            factor = _divide_by_use(sizing.get(name), used)
            can_serve_all_polls = factor >= (self.max_rate_factor or math.inf)
            speedups[name] = math.inf if can_serve_all_polls else factor
        return speedups

    @property
    def is_bottleneck(self) -> bool:
        """Whether the controller was short of workers (``is_short``), or has a ``steady_speedup`` above 0."""
        return self.is_short or bool(self.steady_speedup)

    @property
    def working_workers(self) -> float:
        """The controller's workers, without the share of them that waits for the client limiter or the CPU quota.

        If 8 workers spend a quarter of their time in the client limiter, the result is 6.
        """
        return self.usage[SettingName.CONCURRENCY] or self.workers

    @property
    def mostly_reads(self) -> bool:
        """Whether the controller polls its objects or waits for other services, rather than writing to the API server.

        More workers for such a controller add hardly any parallel writes.
        """
        has_calls = self.waits_for_calls or self.max_rate_factor is not None
        return has_calls and self.poll_share >= _MIN_READING_SHARE

    @property
    def steady_workers(self) -> float:
        """The workers that the controller's steady work needs once QPS and CPU suffice.

        That is ``steady_speedup`` times `working_workers`, so it is 0 if the steady work needs no speedup.
        """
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
    of these working workers replaces the measured number. In any other period it is only an upper bound. The working
    workers are at least 1. Once the number of parallel writes equals them, the writes lose their mark ``is_blurred``.

    The time of a write is marked as distorted if the CPU limit is a bottleneck. It is also marked if the client limiter
    is a bottleneck or the writes are as frequent as QPS, unless a metric shows the time of a write without its wait in
    the limiter. In every other case an earlier mark is removed.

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

    qps = signals.settings.values.get_limit(SettingName.QPS)
    may_have_waited_in_limiter = causes.is_limiter_bound(case) or parallel / writes.seconds >= qps
    # Before KubeRay 1.7, no metric separates the time at the API server from the wait in the client limiter.
    may_include_limiter_wait = may_have_waited_in_limiter and not signals.client.write_api_seconds_mean.known
    is_distorted = bool(may_include_limiter_wait or causes.is_cpu_bound(case))
    return msgspec.structs.replace(writes, parallel=parallel, is_distorted=is_distorted, is_blurred=is_blurred)


def measure_queues(case: Case, policy: Policy, *, lacks_capacity: bool, is_late: bool = False) -> tuple[Queue, ...]:
    """Return a `Queue` for each controller that had work in a period, and whose number of workers is known.

    The controllers that need more workers come first. Within each group, the longest total queue wait comes first. A
    controller whose workers have never started is left out.

    Args:
        case: the figures of the period.
        policy: gives the target utilisation of the workers.
        lacks_capacity: whether the findings say that higher settings would help. A controller whose objects waited for
            a free worker, and long enough for a warning, then counts as short of workers. Long waits with another cause
            do not count. If no controller is short of workers, those whose work is above the target utilisation get a
            ``steady_speedup``, but are not marked as short.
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
            SettingName.CONCURRENCY: workers / stretch,
            SettingName.QPS: measure_used_qps(case, policy),
            SettingName.CPU: measure_used_cores(case),
        },
        max_rate_factor=max_rate_factor,
        max_server_speedup=estimate_max_server_speedup(case),
        waits_for_calls=controller in case.external_controllers and bool(causes.is_external_bound(case)),
        poll_seconds=poll_seconds,
        polled_count=polled_count,
        poll_share=1.0 if poll_seconds is None else measure_poll_share(case, controller),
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
    is kept only if a facts file shows that the queue keeps growing, or if at least `_MIN_OVERLOAD_FACTOR` times as much
    work arrives as the workers can do. Otherwise the backlog was a burst, which ends by itself, and only its wait
    counts. A queue that grows in samples may be such a burst. The wait is the mean wait, or the longest wait divided by
    `LONGEST_WAIT_FACTOR` if that is more.

    If that wait is 0 or unknown, the queue asks for at least one whole step, which is `policy.largest_step` times the
    throughput. The exception is a growing queue in a facts file whose ``steady_speedup`` is above 0, because that
    factor already shows how much is missing.
    """
    mean_of_burst_seconds = (queue.oldest_wait_seconds or 0.0) / LONGEST_WAIT_FACTOR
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
