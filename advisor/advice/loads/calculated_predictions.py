"""Predicts a load with other settings by formulas (the *operational laws*), where the simulator cannot reproduce it.

Three settings limit the operator's throughput: the workers, QPS and the CPU limit. Each allows as much more work as its
value exceeds what the load used of it, and the tightest of the three decides. The factor by which the throughput then
rises is the *speedup*. The waits of a backlog shrink by the same factor.

Suppose that RayClusters waited 40 s behind 2 busy workers, which used 20 of QPS 100 and a tenth of the CPU limit. With
16 workers, the workers would allow 8 times the throughput, QPS 5 times and CPU 10 times. So the speedup is 5, and the
predicted wait is 40 / 5 = 8 s:

>>> usage = {"concurrency": 2.0, "qps": 20.0, "cpu_cores": 0.1}
>>> queue = Queue(controller="raycluster", workers=2.0, is_short=True, wait_seconds=40.0, usage=usage)
>>> measured = Sizing(concurrency=2.0, qps=100.0, cpu_cores=1.0)
>>> load = CalculatedLoad([queue], measured, delay_seconds=None, objective=Objective(), policy=Policy())
>>> more_workers = Sizing(concurrency=16.0, qps=100.0, cpu_cores=1.0)
>>> load.get_speedup(queue, more_workers), load.get_delay_seconds(more_workers)
(5.0, 8.0)

A raised QPS or CPU limit counts only in part, and workers count only up to the number of objects.
`CalculatedLoad.get_speedup` has these details.

The API server is a fourth limit, but usually no figure shows it until it is reached. So every prediction has a range
that includes no gain at all, here from 8 to 40 s.

`queues.py` measures the figures from which `CalculatedLoad` makes these predictions.
"""

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from advisor.advice.loads.queues import LONGEST_WAIT_FACTOR, Queue, Rates
from advisor.advice.search import Outcome
from advisor.model.advice import Prediction
from advisor.model.incident import Objective
from advisor.model.inputs.policy import Policy
from advisor.model.setting_table import SettingName
from advisor.model.setting_values import Sizing
from advisor.model.signal import Unit

_WORKERS_METHOD: Final = "the tightest of concurrency, QPS and CPU, if the API server keeps up; the far end is no gain"
_LIMITER_METHOD: Final = "closed loop: mean wait = max(0, workers / QPS - time per API request); the far end is no gain"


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

        The tightest of workers, QPS and CPU decides (`Queue.list_speedups`). Its factor with ``sizing`` is divided by
        the tightest factor with the measured settings. If the API server's limit was measured, the result is at most
        ``queue.max_server_speedup``.

        A raised QPS counts only with 1 / `policy.qps_headroom` of its value, and a raised CPU limit with the share
        `policy.cpu_headroom`, but neither with less than its measured value. A controller that had more workers than
        the general setting keeps at least these workers, unless that setting is lowered.

        The result is 1 if the controller's workers, QPS and the CPU limit stay as they were, and if the concurrency of
        ``sizing`` is unknown. It is below 1 if the settings allow less work.
        """
        measured = self.measured.with_value(SettingName.CONCURRENCY, queue.workers)
        # A controller that had more workers than the general setting has a flag of its own. It keeps these workers as
        # long as the general setting is not lowered.
        if sizing.concurrency >= self.measured.concurrency:
            sizing = sizing.with_value(SettingName.CONCURRENCY, max(sizing.concurrency, queue.workers))
        # A raised QPS or CPU limit should keep some room for peaks, so only a share of it counts. It never counts for
        # less than the measured value.
        usable_shares = {SettingName.QPS: 1.0 / self.policy.qps_headroom, SettingName.CPU: self.policy.cpu_headroom}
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

        If no delay was measured, or if it is shorter than one reconcile and one pass, the result is the reconcile plus
        the predicted wait of one pass. But if no queue has a measured wait, a measured delay stays the same with any
        settings. Only controllers that were short of workers count, both for the reconcile and for the waits.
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

        The strain is the larger of two ratios. The first is the wait of the slowest request, taken as
        `LONGEST_WAIT_FACTOR` times the mean wait, divided by the objective's delay without its allowance for each Pod.
        The mean wait is the predicted delay without the request's own reconcile. The second ratio is the speedup that a
        controller's steady work needs (`Queue.steady_speedup`), divided by the speedup that the settings give. The
        controller with the highest such ratio counts.
        """
        seconds = self.get_delay_seconds(sizing)
        longest_wait_seconds = LONGEST_WAIT_FACTOR * (seconds - self._get_reconcile_seconds())
        burst_strain = longest_wait_seconds / self.objective.delay_seconds
        steady_strains = [queue.steady_speedup / self.get_speedup(queue, sizing) for queue in self.queues]
        return Outcome(seconds, max([burst_strain, *steady_strains]))

    def estimate_headroom(self, sizing: Sizing) -> float | None:
        """Return the factor by which the load can grow until it misses the objective or fills a controller's workers.

        The result is 1 divided by the largest of the strain and the controllers' predicted utilisations. So a strain of
        0.25 beside workers that would be half busy gives 2. A result below 1 means that the load is already too large
        for these settings. The result is None if the figures show neither a wait nor busy workers.
        """
        strain = self.get_outcome(sizing).strain
        utilisations = [(queue.utilisation or 0.0) / self.get_speedup(queue, sizing) for queue in self.queues]
        largest_share = max([strain, *utilisations])
        return 1.0 / largest_share if largest_share else None

    def list_predictions(self, sizing: Sizing, rates: Rates) -> Iterator[Prediction]:
        """Yield what other settings do to the measured waits and rates.

        Of the queues, only the first is predicted, which is the one that needs workers most. If the settings do not
        speed it up, at most the wait in the client limiter is predicted. A figure whose present value is unknown or 0
        is left out.
        """
        if self.queues:
            yield from self._predict_speedup(self.queues[0], sizing, rates)
        yield from self._predict_limiter_wait(sizing, rates)

    def _predict_speedup(self, queue: Queue, sizing: Sizing, rates: Rates) -> Iterator[Prediction]:
        """Yield the shorter waits and the higher rates that other settings give a queue; nothing without a gain.

        The mean and the longest queue wait are divided by the speedup, with no lower bound. The rate of API requests
        and the use of CPU are multiplied by it, but for a controller that polls by at most ``queue.max_rate_factor``.
        The time until a cluster is ready is predicted only for the queue of RayClusters. The measured operator delay
        changes by the same factor as `get_delay_seconds` does.
        """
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

        No gain is predicted below `policy.good_wait_seconds`, and a measured wait that is already shorter does not
        shrink. So the result is 0 for a controller that was not short of workers. A queue that kept growing
        (``is_overloaded``) falls straight to that lowest wait once the throughput is as high as its steady work needs.
        """
        speedup = self.get_speedup(queue, sizing)
        min_wait_seconds = min(queue.wait_seconds, self.policy.good_wait_seconds)
        has_caught_up = queue.is_overloaded and speedup >= queue.steady_speedup
        if has_caught_up:
            return min_wait_seconds
        return max(min_wait_seconds, queue.wait_seconds / speedup)

    def _predict_limiter_wait(self, sizing: Sizing, rates: Rates) -> Iterator[Prediction]:
        """Yield the mean wait in the client limiter with a higher QPS.

        Workers that share a full limiter together send QPS API requests a second. With 8 workers and QPS 200, each
        worker sends one every 40 ms. If a write takes 25 ms, the other 15 ms are its wait. The prediction is never
        above the measured wait, and never below 0.

        Nothing is yielded if QPS is not raised, if the measured wait is 0 or unknown, or if the concurrency or the time
        of a write is unknown.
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
