"""The operational laws, for every load that the simulator cannot reproduce.

Throughput is that of the tightest of three limits: workers / time of a reconcile, QPS / API requests to the busiest
bucket, CPU limit / CPU time. A backlog waits in inverse proportion to the throughput. The API server is a fourth limit,
which no figure shows until it is reached. So the far end of each prediction is no gain.
"""

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

import msgspec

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

_MIN_BINDING_SHARE = 0.5
"""Least share of reconcile time in a limiter that is proven to bind, where no figure gives it."""
_MAX_LIMITER_SHARE = 0.99
_MAX_STOPPED_SHARE = 0.75
_OVERLOAD_FACTOR = 1.1
"""Offered load divided by the workers, from which it is not the rounding of rates."""
_SLOWEST_OF_MEAN = 2.0
"""The last request of a burst waits twice as long as the mean."""
_WORKERS_METHOD = "the tightest of concurrency, QPS and CPU, if the API server keeps up; the far end is no gain"
_LIMITER_METHOD = "closed loop: mean wait = max(0, workers / QPS - time per API request); the far end is no gain"


def offered_workers(controller: ControllerSignals, profile: Profile = KUBERAY) -> float | None:
    """Return the workers that the load keeps busy without queueing; None if unknown.

    A timer-driven load is a closed loop: each key comes back a fixed time after its reconcile, so a long wait means
    fewer arrivals. N keys = rate x (timer + wait + work); without the wait they offer N x work / (timer + work).
    """
    busy = controller.busy_workers_mean.value
    if busy is None:
        return None
    workers = controller.max_concurrent_reconciles.or_else(busy)
    offered = max(busy, workers) if controller.backlog_mean.at_least(1.0) else busy
    offered = max(offered, controller.adds_per_second.or_else(0.0) * controller.work_seconds_mean.or_else(0.0))
    timer = profile.get_poll_seconds(controller.controller)
    rate, work = controller.reconciles_per_second.value, controller.work_seconds_mean.value
    if timer is None or not rate or not work:
        return offered
    keys = rate * (timer + controller.queue_wait_seconds_mean.or_else(0.0) + work)
    return max(offered, keys * work / (timer + work))


def bucket_demand_per_second(signals: OperatorSignals) -> float | None:
    """Return the highest API request rate of the present workers to one bucket; None if unknown.

    The client has a token bucket for each kind (controller-runtime, pkg/client/client_rest_resources.go), and a worker
    sends one API request after the other.
    """
    seconds = signals.client.write_api_seconds_mean.value
    workers = signals.settings.concurrency.value
    if not seconds or workers is None:
        return None
    return workers / seconds


class Queue(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The work of one controller in one episode, as far as the laws need it. None is unknown, or no limit."""

    controller: str
    workers: float
    is_short: bool = False  # whether its keys waited noticeably for a worker
    wait_seconds: float = 0.0  # the mean, or that of a burst if many quick reconciles around it hide it in the mean
    wait_seconds_mean: float | None = None
    oldest_wait_seconds: float | None = None
    work_seconds: float = 0.0  # of a reconcile, without the waits for the client limiter and the CPU quota
    utilisation: float | None = None
    keys: float | None = None  # the most workers that can be busy: two never have the same key
    # What the measured throughput used of each setting; None if a limit of unknown size binds.
    usage: dict[str, float | None] = {}
    steady_speedup: float = 0.0  # the factor in throughput without which the backlog of a steady load never ends
    is_overloaded: bool = False  # whether the wait ends at that factor, instead of shrinking in proportion
    max_rate_factor: float | None = None  # a polled key returns only when its timer ends
    max_server_speedup: float | None = None
    waits_for_calls: bool = False  # whether calls to other services take its time
    poll_seconds: float | None = None  # the pause between two polls of an object
    polled_count: float | None = None  # the objects that are polled, by Little's law
    left_seconds: float | None = None  # the time that the keys need which wait at the end of the data
    is_held: bool = False  # whether its keys wait behind single reconciles with many writes

    def list_speedups(self, sizing: Sizing) -> dict[str, float]:
        """Return the factor by which each setting would let waits shrink, if nothing else limited it."""
        speedups = {}
        for name, used in self.usage.items():
            value = min(sizing.concurrency, self.keys or math.inf) if name == "concurrency" else sizing.get(name)
            # With a limit that binds but has no known size, nothing gets quicker.
            factor = 1.0 if used is None else value / used if used else math.inf
            is_ample = name != "concurrency" and factor >= (self.max_rate_factor or math.inf)
            speedups[name] = math.inf if is_ample else factor
        return speedups

    @property
    def working_workers(self) -> float:
        """Its workers, without those that wait for the client limiter or the CPU quota."""
        return self.usage["concurrency"] or self.workers

    @property
    def mostly_reads(self) -> bool:
        """Whether it polls, or waits for other services than the API server."""
        return self.waits_for_calls or self.max_rate_factor is not None

    @property
    def steady_workers(self) -> float:
        """The workers that a steady load needs once nothing else holds them up."""
        return self.steady_speedup * self.working_workers


class Rates(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Figures of the whole operator in one episode, which predictions start from; None if unknown."""

    ready_seconds_mean: float | None = None
    queued_share: float = 0.0  # of that time, in the queue of RayClusters
    requests_per_second: float | None = None
    cpu_cores: float | None = None
    limiter_wait_seconds_mean: float | None = None
    write_seconds_mean: float | None = None
    update_seconds_mean: float | None = None  # of PUT requests, which webhooks for Pods do not see


def measure_rates(case: Case) -> Rates:
    """Return the figures of an episode that predictions start from."""
    signals = case.signals
    ready_seconds, created = signals.demand.ready_seconds_mean.value, signals.demand.clusters_created.value
    clusters, queued_share = signals.controller("raycluster"), 0.0
    if ready_seconds and created and clusters is not None:
        queued_share = min(1.0, clusters.waiting_key_seconds.or_else(0.0) / created / ready_seconds)
    return Rates(
        ready_seconds_mean=ready_seconds,
        queued_share=queued_share,
        requests_per_second=signals.client.requests_per_second.value,
        cpu_cores=signals.process.cpu_cores.value,
        limiter_wait_seconds_mean=signals.client.limiter_wait_seconds_mean.value,
        write_seconds_mean=signals.client.write_api_seconds_mean.value,
        update_seconds_mean=next(
            (verb.api_seconds_mean.value for verb in signals.client.verbs if verb.verb == "PUT"), None
        ),
    )


def refine_writes(writes: Writes, case: Case, *, is_burst: bool) -> Writes:
    """Add what an episode shows of its writes. While a burst queues all workers write, which sparse scrapes blur."""
    clusters, workers = case.signals.controller("raycluster"), case.signals.settings.concurrency.value
    if clusters is None or not workers:
        return writes
    working = max(1.0, round(workers / _estimate_stretch(case, workers), 1))
    parallel = working if is_burst and case.has_backlog(clusters) else min(working, writes.parallel)
    is_blurred = writes.is_blurred and parallel < working
    may_be_limited = (
        causes.limiter_bound(case) or parallel / writes.seconds >= Sizing.from_settings(case.signals.settings).qps
    )
    has_hidden_limiter = may_be_limited and not case.signals.client.write_api_seconds_mean.known
    is_distorted = bool(has_hidden_limiter or causes.cpu_bound(case))
    return msgspec.structs.replace(writes, parallel=parallel, is_distorted=is_distorted, is_blurred=is_blurred)


def measure_queues(case: Case, policy: Policy, *, lacks_capacity: bool, is_late: bool = False) -> tuple[Queue, ...]:
    """Return the queues of the controllers that had work, the one whose keys waited longest in all first.

    Only where the operator ``lacks_capacity`` do higher settings shorten their waits, or where the load ``is_late``
    although no single wait is long.
    """

    def is_short(controller: ControllerSignals) -> bool:
        is_harmed = lacks_capacity and case.harm_of(controller) is not Severity.INFO
        return (is_late or is_harmed) and case.has_backlog(controller)

    # Where no wait shows the shortage, workers that are nearly always busy do.
    is_hidden = lacks_capacity and not any(map(is_short, case.served))
    queues = []
    for controller in sorted(case.served, key=lambda controller: -controller.waiting_key_seconds.or_else(0.0)):
        workers = controller.max_concurrent_reconciles.value or case.signals.settings.concurrency.value
        offered = offered_workers(controller, case.signals.profile) or 0.0
        if not workers or not (offered or is_short(controller)):
            continue
        queue = _measure_queue(case, controller, workers, policy)
        steady_speedup = offered / policy.target_utilisation / workers
        if is_short(controller):
            queue = _add_shortage(queue, case, controller, steady_speedup, policy)
        elif is_hidden and steady_speedup > 1.0:
            queue = msgspec.structs.replace(queue, steady_speedup=steady_speedup)
        queues.append(queue)
    return tuple(sorted(queues, key=lambda queue: not (queue.is_short or queue.steady_speedup)))


def _measure_queue(case: Case, controller: ControllerSignals, workers: float, policy: Policy) -> Queue:
    stretch = _estimate_stretch(case, workers)
    work_seconds = controller.work_seconds_mean.or_else(0.0)
    max_rate_factor = polled_count = None
    if (timer := case.signals.profile.get_poll_seconds(controller.controller)) is not None:
        cycle_seconds = timer + work_seconds + controller.queue_wait_seconds_mean.or_else(0.0)
        max_rate_factor = cycle_seconds / (timer + work_seconds / stretch)
        polled_count = cycle_seconds * controller.reconciles_per_second.or_else(0.0)
    is_last = case.scrapes is not None and case.episode.window.end >= case.whole.window.end
    left_keys = controller.depth_end.or_else(0.0)
    objects = case.signals.demand.objects.get(controller.controller)
    is_held = causes.are_workers_held(case, controller)  # the mean time of a reconcile then says nothing of the wait
    return Queue(
        controller=controller.controller,
        workers=workers,
        wait_seconds_mean=controller.queue_wait_seconds_mean.value,
        oldest_wait_seconds=controller.oldest_wait_seconds_peak.value,
        work_seconds=work_seconds / stretch,
        utilisation=controller.utilisation.value,
        keys=max(workers, objects.value) if objects is not None and objects.value else None,
        usage={"concurrency": workers / stretch, "qps": _measure_qps(case, policy), "cpu_cores": _measure_cores(case)},
        max_rate_factor=max_rate_factor,
        max_server_speedup=_estimate_server_speedup(case),
        waits_for_calls=controller in case.external_controllers and bool(causes.external_bound(case)),
        poll_seconds=timer,
        polled_count=polled_count,
        # No advice reads it, but it is a released key of exported histories.
        left_seconds=left_keys * work_seconds / workers if is_last and left_keys > workers and not is_held else None,
        is_held=is_held,
    )


def _add_shortage(queue: Queue, case: Case, controller: ControllerSignals, steady: float, policy: Policy) -> Queue:
    """Return the queue with the wait of its keys, and with the throughput that a steady load needs."""
    wait_seconds = max(queue.wait_seconds_mean or 0.0, (queue.oldest_wait_seconds or 0.0) / _SLOWEST_OF_MEAN)
    # Stated figures are of a steady state, so a backlog that grows in them is no burst.
    excess = controller.adds_per_second.or_else(0.0) - controller.reconciles_per_second.or_else(math.inf)
    is_overloaded = case.scrapes is None and max(excess, controller.depth_trend_per_second.or_else(0.0)) > 0.0
    if not is_overloaded and steady * policy.target_utilisation < _OVERLOAD_FACTOR:
        steady = 0.0
    if not wait_seconds and not (is_overloaded and steady):
        steady = max(steady, policy.largest_step)  # nothing shows how much is missing
    return msgspec.structs.replace(
        queue,
        is_short=True,
        wait_seconds=wait_seconds,
        steady_speedup=steady,
        is_overloaded=is_overloaded and bool(steady),
    )


def _estimate_stretch(case: Case, workers: float) -> float:
    """Return the factor by which the client limiter and the CPU quota lengthen a reconcile."""
    signals = case.signals
    stopped = 0.0
    if causes.cpu_bound(case):
        stopped = causes.cpu_share(case) * signals.process.cpu_throttled_ratio.or_else(0.5)
    # The estimate of the share leaves room for CPU time where that is unknown.
    limited = signals.budget.client_limiter.value if signals.budget.cpu.known else signals.budget.client_limiter.high
    if limited is None and causes.limiter_bound(case):
        # Each of the workers that share a full bucket sends QPS / workers API requests a second.
        write_seconds = signals.client.write_api_seconds_mean.or_else(case.thresholds.usual_write_seconds)
        limited = max(_MIN_BINDING_SHARE, 1.0 - write_seconds * Sizing.from_settings(signals.settings).qps / workers)
    free_share = 1.0 - min(_MAX_LIMITER_SHARE, limited or 0.0)
    return 1.0 / free_share / (1.0 - min(_MAX_STOPPED_SHARE, stopped))


def _measure_qps(case: Case, policy: Policy) -> float | None:
    """Return the QPS that the API requests to the busiest bucket used."""
    signals, client = case.signals, case.signals.client
    qps = Sizing.from_settings(signals.settings).qps
    pods = signals.demand.sustained_pods_per_second.or_else(0.0)
    if causes.limiter_bound(case) or pods >= policy.bucket_full_ratio * qps:
        return None if qps == math.inf else qps
    if (posts := client.post_requests_per_second.value) is None:
        rate = client.requests_per_second.or_else(0.0)
    else:
        rate = max(pods or posts, client.write_requests_per_second.or_else(0.0) - posts)
    if case.scrapes is not None:
        # A full bucket lets the first API requests of an episode pass, however quickly they come.
        rate -= (signals.settings.burst.value or 0.0) / signals.window.seconds
    return min(qps, max(0.0, rate))


def _measure_cores(case: Case) -> float | None:
    """Return the cores that the work used."""
    process = case.signals.process
    limit = process.cpu_limit_cores.value or None
    # The mean hides bursts. A limit that often throttles was fully used when it mattered.
    if limit is not None and process.cpu_throttled_ratio.at_least(case.thresholds.cpu_throttled_ratio):
        return limit
    if process.cpu_cores.value is None:
        return limit if causes.cpu_bound(case) else 0.0
    return min(process.cpu_cores.value, limit or math.inf)


def _estimate_server_speedup(case: Case) -> float | None:
    """Return the factor by which the API server can do more: its utilisation is the queue's share of a write."""
    queueing_seconds, write_seconds = case.queueing_seconds.or_else(0.0), causes.write_seconds(case)
    # The API requests of a single worker do not queue behind each other.
    if causes.is_congested(case) is None or causes.one_at_a_time(case) or not write_seconds:
        return None
    return (
        max(1.0, write_seconds / queueing_seconds) if queueing_seconds >= case.thresholds.usual_write_seconds else None
    )


@dataclass(frozen=True, slots=True)
class CalculatedLoad:
    """A load by the laws; ``measured`` are its settings, and ``delay_seconds`` its mean operator delay if known."""

    queues: Sequence[Queue]
    measured: Sizing
    delay_seconds: float | None
    objective: Objective
    policy: Policy

    def get_speedup(self, queue: Queue, sizing: Sizing) -> float:
        """Return the factor by which waits shrink with other settings, unless an unseen limit is reached."""
        measured = self.measured.with_value("concurrency", queue.workers)
        # A controller with more workers than the setting has a flag of its own.
        if sizing.concurrency >= self.measured.concurrency:
            sizing = sizing.with_value("concurrency", max(sizing.concurrency, queue.workers))
        for name, share in (("qps", 1.0 / self.policy.qps_headroom), ("cpu_cores", self.policy.cpu_headroom)):
            if sizing.get(name) > measured.get(name):
                sizing = sizing.with_value(name, max(measured.get(name), share * sizing.get(name)))
        if sizing == measured or sizing.concurrency == math.inf:
            return 1.0
        before, after = (min(queue.list_speedups(values).values()) for values in (measured, sizing))
        return min(after / before, queue.max_server_speedup or math.inf)

    def get_delay_seconds(self, sizing: Sizing) -> float:
        """Return the mean operator delay: a request's own reconcile, and its waits in the queues."""
        own_seconds = max((queue.work_seconds for queue in self.queues if queue.is_short), default=0.0)
        waited_seconds, wait_seconds = (self._get_wait_seconds(values) for values in (self.measured, sizing))
        if self.delay_seconds is None or (waited_seconds and self.delay_seconds < own_seconds + waited_seconds):
            return own_seconds + wait_seconds
        if not waited_seconds:
            return self.delay_seconds
        # A request passes the queues several times, which only its measured delay shows.
        return own_seconds + (self.delay_seconds - own_seconds) * wait_seconds / waited_seconds

    def get_outcome(self, sizing: Sizing) -> Outcome:
        """Return how the load goes with other settings."""
        seconds = self.get_delay_seconds(sizing)
        own_seconds = max((queue.work_seconds for queue in self.queues if queue.is_short), default=0.0)
        strains = [_SLOWEST_OF_MEAN * (seconds - own_seconds) / self.objective.delay_seconds]
        strains += [queue.steady_speedup / self.get_speedup(queue, sizing) for queue in self.queues]
        return Outcome(seconds, max(strains))

    def estimate_headroom(self, sizing: Sizing) -> float | None:
        """Return the factor by which the load can grow until it misses the objective; None if nothing shows it."""
        strains = [self.get_outcome(sizing).strain]
        strains += [(queue.utilisation or 0.0) / self.get_speedup(queue, sizing) for queue in self.queues]
        return 1.0 / max(strains) if max(strains) else None

    def list_predictions(self, sizing: Sizing, rates: Rates) -> Iterator[Prediction]:
        """Yield what other settings do to the waits of the first queue, and to the rates."""
        if self.queues and (speedup := self.get_speedup(queue := self.queues[0], sizing)) > 1.0:
            name, rate_factor = queue.controller, min(speedup, queue.max_rate_factor or math.inf)
            yield from _scale("queue_wait_seconds_mean", Unit.SECONDS, queue.wait_seconds_mean, 1.0 / speedup, name)
            yield from _scale("oldest_wait_seconds", Unit.SECONDS, queue.oldest_wait_seconds, 1.0 / speedup, name)
            if name == "raycluster" and rates.queued_share:
                factor = 1.0 - rates.queued_share * (1.0 - 1.0 / speedup)
                yield from _scale("ready_seconds_mean", Unit.SECONDS, rates.ready_seconds_mean, factor)
            yield from _scale("api_requests_per_second", Unit.PER_SECOND, rates.requests_per_second, rate_factor)
            yield from _scale("cpu_cores", Unit.CORES, rates.cpu_cores, rate_factor)
            if self.delay_seconds:
                factor = self.get_delay_seconds(sizing) / self.get_delay_seconds(self.measured)
                yield from _scale("delay_seconds_mean", Unit.SECONDS, self.delay_seconds, factor)
        yield from self._predict_limiter_wait(sizing, rates)

    def _get_wait_seconds(self, sizing: Sizing) -> float:
        """Return the wait in the queue of RayClusters, plus that in the slowest other one: a request passes both."""
        waits = {}
        for queue in self.queues:
            speedup = self.get_speedup(queue, sizing)
            has_caught_up = queue.is_overloaded and speedup >= queue.steady_speedup
            least_seconds = min(queue.wait_seconds, self.policy.good_wait_seconds)
            waits[queue.controller] = (
                least_seconds if has_caught_up else max(least_seconds, queue.wait_seconds / speedup)
            )
        return waits.pop("raycluster", 0.0) + max(waits.values(), default=0.0)

    def _predict_limiter_wait(self, sizing: Sizing, rates: Rates) -> Iterator[Prediction]:
        """Yield the limiter wait at a higher QPS: workers that share one full bucket together send at that rate."""
        now, write_seconds = rates.limiter_wait_seconds_mean, rates.write_seconds_mean
        is_known_raise = sizing.qps > self.measured.qps and sizing.concurrency < math.inf
        if not is_known_raise or not now or write_seconds is None:
            return
        yield Prediction(
            quantity="limiter_wait_seconds_mean",
            unit=Unit.SECONDS.value,
            now=now,
            then=min(now, max(0.0, sizing.concurrency / sizing.qps - write_seconds)),
            low=0.0,
            high=now,
            method=_LIMITER_METHOD,
        )


def _scale(quantity: str, unit: Unit, now: float | None, factor: float, controller: str = "") -> Iterator[Prediction]:
    if now:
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
