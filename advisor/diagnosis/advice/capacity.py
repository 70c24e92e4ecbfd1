"""Settings for every load by the operational laws.

Throughput is that of the tightest of three limits: workers / time of a reconcile, QPS / requests to the busiest bucket,
CPU limit / CPU time. A backlog waits in inverse proportion to the throughput. The API server is a fourth limit, which
no figure shows until it is reached.
"""

import enum
import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property

from advisor.diagnosis import causes
from advisor.diagnosis.advice.concurrency import offered_workers
from advisor.diagnosis.case import Case
from advisor.model.advice import Advice
from advisor.model.finding import Severity
from advisor.model.inputs.policy import Policy
from advisor.model.signals import ControllerSignals

SETTINGS = ("concurrency", "qps", "cpu_cores")
"""The settings that limit throughput; burst and memory follow from them."""
_MIN_BINDING_SHARE = 0.5
"""Least share of reconcile time in a limiter that is proven to bind, where no figure gives it."""
_MAX_LIMITER_SHARE = 0.99
_MAX_STOPPED_SHARE = 0.75
_ROUND_NUMBERS = {"concurrency": (2.0, (1.0, 1.5))} | dict.fromkeys(SETTINGS[1:], (10.0, (1.0, 1.5, 2.0, 3.0, 5.0)))
"""Base and leading digits of advised values. Coarse steps give the same advice for runs that differ by chance."""


class Server(enum.Enum):
    """A capacity of the API server, by the attribute of the calibrated work of a write that gives it."""

    FAST = "low"
    LIKELY = "value"


@dataclass(frozen=True, slots=True)
class Sizing:
    """Values of the settings that limit throughput; infinite where there is no limit, or none is known."""

    concurrency: float
    qps: float
    cpu_cores: float

    @classmethod
    def before(cls, advice: Advice) -> "Sizing":
        """Return the values that an advice starts from."""
        return cls(*(_as_limit(getattr(advice, name).current) for name in SETTINGS))

    @classmethod
    def after(cls, advice: Advice) -> "Sizing":
        """Return the values once an advice is applied."""
        knobs = (getattr(advice, name) for name in SETTINGS)
        return cls(*(_as_limit(knob.value if knob.moves else knob.current) for knob in knobs))

    def get(self, name: str) -> float:
        """Return a value by the name of its setting."""
        return float(getattr(self, name))

    def with_value(self, name: str, value: float) -> "Sizing":
        """Return the sizing with another value of one setting."""
        return replace(self, **{name: value})

    def at_least(self, other: "Sizing") -> "Sizing":
        """Return the larger value of each setting."""
        return Sizing(*(max(self.get(name), other.get(name)) for name in SETTINGS))


def _as_limit(value: float | None) -> float:
    return value if value is not None and value > 0 else math.inf


def list_round_values(name: str, low: float, high: float) -> list[float]:
    """Return the round values of a setting strictly between two bounds, in rising order."""
    if not 0.0 < low < high < math.inf:
        return []
    base, digits = _ROUND_NUMBERS[name]
    powers = range(math.floor(math.log(low, base)), math.ceil(math.log(high, base)) + 1)
    values = (round(digit * base**power, 6) for power in powers for digit in digits)
    return [value for value in values if low < value < high and (name == "cpu_cores" or value.is_integer())]


def round_up(name: str, value: float) -> float:
    """Return the smallest round value of a setting that is at least a positive value."""
    return list_round_values(name, value * (1.0 - 1e-9), max(4.0 * value, 2.0))[0]


@dataclass(frozen=True)
class Load:
    """The work of one controller in one episode."""

    case: Case
    controller: ControllerSignals
    current: Sizing

    @property
    def workers(self) -> float:
        """The controller's present workers."""
        return self.controller.max_concurrent_reconciles.value or self.current.concurrency

    @property
    def wait_seconds(self) -> float:
        """The mean wait of keys, or that of a burst if many quick reconciles around it hide it in the mean."""
        oldest_seconds = self.controller.oldest_wait_seconds_peak.or_else(0.0)
        return max(self.controller.queue_wait_seconds_mean.or_else(0.0), oldest_seconds / 2.0)

    @property
    def is_overloaded(self) -> bool:
        """Whether stated figures, which are of a steady state, have a backlog that grows: it is no burst."""
        controller = self.controller
        excess = controller.adds_per_second.or_else(0.0) - controller.reconciles_per_second.or_else(math.inf)
        return self.case.scrapes is None and max(excess, controller.depth_trend_per_second.or_else(0.0)) > 0.0

    @cached_property
    def keys(self) -> float:
        """The most workers that can be busy: two never have the same key."""
        objects = self.case.signals.demand.objects.get(self.controller.controller)
        return max(self.workers, objects.value) if objects is not None and objects.value else math.inf

    @cached_property
    def stretch(self) -> float:
        """The factor by which the client limiter and the CPU quota lengthen a reconcile."""
        case, process = self.case, self.case.signals.process
        stopped = causes.cpu_share(case) * process.cpu_throttled_ratio.or_else(0.5) if causes.cpu_bound(case) else 0.0
        budget = case.signals.budget
        # The estimate of the share leaves room for CPU time where that is unknown.
        limited = budget.client_limiter.value if budget.cpu.known else budget.client_limiter.high
        if limited is None and causes.limiter_bound(case):
            # Each of the workers that share a full bucket sends QPS / workers requests a second.
            write_seconds = case.signals.client.write_api_seconds_mean.or_else(case.thresholds.usual_write_seconds)
            limited = max(_MIN_BINDING_SHARE, 1.0 - write_seconds * self.current.qps / self.workers)
        free_share = 1.0 - min(_MAX_LIMITER_SHARE, limited or 0.0)
        return 1.0 / free_share / (1.0 - min(_MAX_STOPPED_SHARE, stopped))

    @cached_property
    def usage(self) -> dict[str, float]:
        """What the present throughput uses of each setting; 0 if unknown."""
        case, client = self.case, self.case.signals.client
        posts = client.post_requests_per_second.value
        if posts is None:
            requests = client.requests_per_second.or_else(0.0)
        else:
            pods = case.signals.demand.sustained_pods_per_second.value
            requests = max(pods or posts, client.write_requests_per_second.or_else(0.0) - posts)
        if causes.limiter_bound(case):
            requests = self.current.qps
        cores = case.signals.process.cpu_cores.or_else(self.current.cpu_cores if causes.cpu_bound(case) else 0.0)
        return {
            "concurrency": self.workers / self.stretch,
            "qps": min(requests, self.current.qps),
            "cpu_cores": min(cores, self.current.cpu_cores),
        }

    @cached_property
    def max_rate_factor(self) -> float:
        """The factor by which reconciles can get more frequent: a polled key returns only when its timer ends."""
        program = self.case.signals.profile.program(self.controller.controller)
        if program is None or program.requeue_seconds is None or not program.makes_external_calls:
            return math.inf
        work_seconds = self.controller.work_seconds_mean.or_else(0.0)
        cycle_seconds = program.requeue_seconds + work_seconds + self.controller.queue_wait_seconds_mean.or_else(0.0)
        return cycle_seconds / (program.requeue_seconds + work_seconds / self.stretch)

    @cached_property
    def max_server_speedup(self) -> float:
        """The factor by which the API server can do more: its utilisation is the queue's share of a write."""
        case = self.case
        queueing_seconds = case.queueing_seconds.or_else(0.0)
        if causes.is_congested(case) is None or queueing_seconds < case.thresholds.usual_write_seconds:
            return math.inf
        return (causes.write_seconds(case) or math.inf) / queueing_seconds

    def get_steady_speedup(self, policy: Policy) -> float:
        """Return the factor in throughput without which the backlog of a steady load never ends."""
        offered = offered_workers(self.controller, self.case.signals.profile) or 0.0
        return offered / policy.target_utilisation / self.workers

    def list_speedups(self, sizing: Sizing) -> dict[str, float]:
        """Return the factor by which each setting would let waits shrink, if nothing else limited it."""
        speedups = {}
        for name, used in self.usage.items():
            value = min(sizing.concurrency, self.keys) if name == "concurrency" else sizing.get(name)
            # With a limit that binds but has no known size, nothing gets quicker.
            factor = 1.0 if used == math.inf else value / used if used else math.inf
            speedups[name] = math.inf if name != "concurrency" and factor >= self.max_rate_factor else factor
        return speedups

    def get_speedup(self, sizing: Sizing) -> float:
        """Return the factor by which waits shrink with other settings, unless an unseen limit is reached."""
        return max(1.0, min(self.max_server_speedup, *self.list_speedups(sizing).values()))


def list_loads(cases: Sequence[Case], current: Sizing) -> Iterator[Load]:
    """Yield a load for each controller whose keys wait noticeably, and whose workers the flag sets."""
    for case in cases:
        for controller in case.signals.controllers:
            waits = case.has_backlog(controller) and case.harm_of(controller) is not Severity.INFO
            load = Load(case, controller, current)
            if waits and load.workers < math.inf and causes.flag_reaches(case.signals, controller.controller):
                yield load


def size_for(load: Load, highest: Sizing, policy: Policy) -> Sizing:
    """Return the smallest round settings, up to the highest, with which keys hardly wait."""
    free_seconds = load.controller.work_seconds_mean.or_else(0.0) / load.stretch
    # A wait that is shorter than the key's own reconcile is close to the best.
    wanted = load.wait_seconds / max(policy.good_wait_seconds, free_seconds)
    steady = load.get_steady_speedup(policy)
    if not load.wait_seconds:
        wanted = policy.largest_step
    if load.is_overloaded and steady:
        wanted = steady  # the wait ends once the workers keep up
    headroom = {"concurrency": 1.0, "qps": policy.qps_headroom, "cpu_cores": 1.0 / policy.cpu_headroom}
    usable = Sizing(*(highest.get(name) / headroom[name] for name in SETTINGS))
    speedup = min(max(wanted, steady), load.get_speedup(usable))
    sizing = load.current
    for name, used in load.usage.items():
        is_workers = name == "concurrency"
        needed = used * (speedup if is_workers else min(speedup, load.max_rate_factor)) * headroom[name]
        if needed > sizing.get(name) * (1.0 + 1e-9):
            limit = min(highest.concurrency, load.keys) if is_workers else highest.get(name)
            sizing = sizing.with_value(name, float(min(round_up(name, needed), limit)))
    return sizing.at_least(load.current)


def is_small_gain(before_seconds: float, after_seconds: float, policy: Policy) -> bool:
    """Whether a shorter wait is not worth a restart of the operator."""
    noticed_seconds = min(policy.noticed_gain_ratio * before_seconds, policy.wait_target_seconds)
    return before_seconds - after_seconds < max(policy.noticed_gain_seconds, noticed_seconds)
