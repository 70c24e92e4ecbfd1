"""Operational laws between the workers, queues, requests and times of an operator.

They narrow the ranges of all quantities until nothing changes. Quantities are never negative; the range of an unknown
one is from zero to infinity.

The laws are those of Denning and Buzen, "The Operational Analysis of Queueing Network Models", 1978.
"""

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import reduce
from typing import Final, NamedTuple, TypeVar

import msgspec

from advisor.model.signal import Quality, Signal, measured
from advisor.model.signals import ClientSignals, ControllerSignals, Figures, ProcessSignals

_Group = TypeVar("_Group", ControllerSignals, ClientSignals, ProcessSignals)
_WINDOW: Final = "window"
_HALF: Final = "half"
_NOTHING: Final = "nothing"
_ALL: Final = "all"
_USABLE_SPREAD = 1.5
"""Largest factor between the ends of a range that can replace a figure."""
_FULL_TOLERANCE = 0.15
"""How far the request rate has to be below QPS for a bucket that is seldom empty."""
_MOSTLY_BUSY = 0.5
"""Utilisation below which workers are more often idle than busy."""
_LOWER_BOUNDS: Final = frozenset({"backlog_mean", "backlog_peak", "conflict_ratio", "oldest_wait_seconds_peak"})
"""Figures for which a lower bound is useful."""
_MINIMUMS: Final = {"max_concurrent_reconciles": 0.5, "cpu_limit_cores": 0.001}
"""Less is impossible, and follows only from a figure that was rounded to zero."""
STUCK_RUNS = 10.0
"""A reconcile this many times as long as the mean may never end."""
_TOLERANCE = 0.25
"""Relative difference up to which figures do not contradict each other: they are rounded and from different times."""
_MAX_ROUNDS = 20
"""Ranges that still move after so many rounds approach a limit that no decision depends on."""
_MIN_CHANGE = 1e-6


class Interval(NamedTuple):
    """A range with both ends; comparisons return None if both answers are possible."""

    low: float = 0.0
    high: float = math.inf

    @property
    def is_exact(self) -> bool:
        """Whether it contains a single value."""
        return self.low == self.high

    @property
    def is_open(self) -> bool:
        """Whether it is too wide to replace a figure."""
        return self.high > _USABLE_SPREAD * self.low

    def at_least(self, threshold: float) -> bool | None:
        """Whether the quantity is not below ``threshold``."""
        if self.low >= threshold:
            return True
        return False if self.high < threshold else None

    def times(self, other: "Interval") -> "Interval":
        """Return the range of the product."""
        return Interval(_multiply(self.low, other.low), _multiply(self.high, other.high))

    def over(self, other: "Interval") -> "Interval":
        """Return the range of the quotient, which is unbounded if ``other`` may be zero."""
        low = self.low / other.high if other.high else 0.0
        return Interval(low, self.high / other.low if other.low else math.inf)

    def plus(self, other: "Interval") -> "Interval":
        """Return the range of the sum."""
        return Interval(self.low + other.low, self.high + other.high)

    def less(self, other: "Interval") -> "Interval":
        """Return the range of the difference, which is never negative."""
        high = math.inf if math.isinf(self.high) else max(0.0, self.high - other.low)
        return Interval(max(0.0, self.low - other.high), high)


UNKNOWN = Interval()
_ZERO, _ONE = Interval(0.0, 0.0), Interval(1.0, 1.0)


def _multiply(left: float, right: float) -> float:
    """Return the product; zero times infinity is zero, since real quantities are finite."""
    return left * right if left and right else 0.0


@dataclass(frozen=True, slots=True)
class Relation:
    """A product of quantities that is at most, or equal to, another product."""

    left: tuple[str, ...]
    right: tuple[str, ...]
    text: str
    is_equal: bool = True

    @property
    def names(self) -> tuple[str, ...]:
        """All quantities."""
        return self.left + self.right

    def bounds(self, ranges: "Ranges") -> Iterable[tuple[str, Interval]]:
        """Yield the range of each quantity that follows from the others."""
        for side, other in ((self.left, self.right), (self.right, self.left)):
            total = _product(ranges, other)
            for index, name in enumerate(side):
                rest = side[:index] + side[index + 1 :]
                derived = total.over(_product(ranges, rest)) if rest else total
                if not self.is_equal:
                    derived = Interval(0.0, derived.high) if side is self.left else Interval(derived.low)
                yield name, derived


@dataclass(frozen=True, slots=True)
class Sum:
    """A quantity that is the sum of others."""

    total: str
    parts: tuple[str, ...]
    text: str

    @property
    def names(self) -> tuple[str, ...]:
        """All quantities."""
        return (self.total, *self.parts)

    def bounds(self, ranges: "Ranges") -> Iterable[tuple[str, Interval]]:
        """Yield the range of the sum, and of each part that follows from the others."""
        yield self.total, _sum(ranges, self.parts)
        for index, name in enumerate(self.parts):
            yield name, ranges[self.total].less(_sum(ranges, self.parts[:index] + self.parts[index + 1 :]))


Law = Relation | Sum


@dataclass(frozen=True, slots=True)
class Contradiction:
    """A figure that contradicts the others of one law."""

    name: str
    given: Interval
    derived: Interval
    text: str


class Ranges(dict[str, Interval]):
    """Ranges by name of the quantity; missing ones are unknown. ``reasons`` has the law of each derived range."""

    def __init__(self, known: Mapping[str, Interval] | None = None) -> None:
        super().__init__(known or {})
        self.reasons: dict[str, str] = {}

    def __missing__(self, name: str) -> Interval:
        """An unknown quantity."""
        return UNKNOWN


def narrow(ranges: Ranges, laws: Sequence[Law]) -> tuple[Contradiction, ...]:
    """Narrow the ranges in place; a figure that contradicts the others keeps its range and is returned."""
    contradictions: dict[str, Contradiction] = {}
    # A law is skipped unless one of its quantities has changed since its last evaluation began.
    due, laws_by_name = set(range(len(laws))), _index_by_name(laws)
    for _ in range(_MAX_ROUNDS):
        for index, law in enumerate(laws):
            if index not in due:
                continue
            due.remove(index)
            for name, derived in law.bounds(ranges):
                before = ranges[name]
                low, high = max(before.low, derived.low), min(before.high, derived.high)
                if low > high:
                    if low > (1.0 + _TOLERANCE) * high:
                        contradictions.setdefault(name, Contradiction(name, before, derived, law.text))
                elif low > before.low * (1.0 + _MIN_CHANGE) or high < before.high * (1.0 - _MIN_CHANGE):
                    ranges[name] = Interval(low, high)
                    ranges.reasons[name] = law.text
                    due.update(laws_by_name[name])
        if not due:
            break
    return tuple(contradictions.values())


def _index_by_name(laws: Sequence[Law]) -> dict[str, list[int]]:
    """Return the indexes of the laws that have each quantity."""
    indexes: dict[str, list[int]] = {}
    for index, law in enumerate(laws):
        for name in law.names:
            indexes.setdefault(name, []).append(index)
    return indexes


def _product(ranges: Ranges, names: Sequence[str]) -> Interval:
    if len(names) == 1:
        return ranges[names[0]]
    return reduce(Interval.times, [ranges[name] for name in names]) if names else _ONE


def _sum(ranges: Ranges, names: Sequence[str]) -> Interval:
    return reduce(Interval.plus, [ranges[name] for name in names]) if names else _ZERO


def complete(figures: Figures) -> tuple[Figures, tuple[Contradiction, ...]]:
    """Return the figures with derived ones added, and the contradictions between them."""
    ranges, contradictions = derive_ranges(figures)
    completed = msgspec.structs.replace(
        figures,
        controllers=tuple(
            _filled(controller, f"controllers.{controller.controller}", ranges) for controller in figures.controllers
        ),
        client=_filled(figures.client, "client", ranges),
        process=_filled(figures.process, "process", ranges),
    )
    return completed, contradictions


def derive_ranges(figures: Figures) -> tuple[Ranges, tuple[Contradiction, ...]]:
    """Return the range of each quantity, and the contradictions between figures.

    Assumptions about usual operators only narrow what the laws leave open.
    """
    ranges = Ranges(dict(_known(figures)))
    laws = tuple(_laws(figures))
    contradictions = narrow(ranges, laws)
    narrow(ranges, (*laws, *_assumptions(figures, ranges)))
    return ranges, contradictions


def _known(figures: Figures) -> Iterator[tuple[str, Interval]]:
    yield _WINDOW, Interval(figures.window.seconds, figures.window.seconds)
    yield _HALF, Interval(0.5, 0.5)
    yield _NOTHING, _ZERO
    yield _ALL, _ONE
    for name in ("qps", "burst"):
        value = getattr(figures.settings, name).value
        if value is not None and value > 0:
            yield f"settings.{name}", Interval(value, value)
    groups = [(f"controllers.{controller.controller}", controller) for controller in figures.controllers]
    for part, group in (*groups, ("client", figures.client), ("process", figures.process), ("demand", figures.demand)):
        for field in group.__struct_fields__:
            content = getattr(group, field)
            for name, signal in content.items() if isinstance(content, dict) else (("", content),):
                if isinstance(signal, Signal) and signal.value is not None and signal.value >= 0.0:
                    yield f"{part}.{field}{'.' if name else ''}{name}", _range(signal)
    if figures.settings.limiter_off:
        yield "client.limiter_wait_seconds_mean", _ZERO


def _range(signal: Signal) -> Interval:
    value = signal.or_else(0.0)
    if signal.quality is Quality.LOWER_BOUND:
        return Interval(value)
    return Interval(
        value if signal.low is None else max(0.0, signal.low), value if signal.high is None else signal.high
    )


def _laws(figures: Figures) -> Iterator[Law]:
    """Yield the laws that always hold."""
    for controller in figures.controllers:
        yield from _controller_laws(f"controllers.{controller.controller}", controller.controller)
    made = tuple(f"controllers.{controller.controller}.requests_per_second" for controller in figures.controllers)
    yield Sum(
        "client.requests_per_second",
        (*made, "client.other_requests_per_second"),
        "requests = those of reconciles and others",
    )
    yield Relation(
        ("client.write_requests_per_second",), ("client.requests_per_second",), "writes are requests", is_equal=False
    )
    yield Sum(
        "client.request_seconds_mean",
        ("client.limiter_wait_seconds_mean", "client.api_seconds_mean"),
        "time of a request = limiter wait + time at the API server",
    )
    requests = ("client.requests_per_second", _WINDOW)
    yield Relation(
        ("client.limiter_wait_seconds",), ("client.limiter_wait_seconds_mean", *requests), "limiter wait x requests"
    )
    yield Relation(("client.api_seconds",), ("client.api_seconds_mean", *requests), "time at the API server x requests")
    yield Relation(
        ("client.in_flight",),
        ("client.request_seconds_mean", requests[0]),
        "requests in flight = requests x their time",
    )
    yield Relation(
        ("client.conflicts_per_second",),
        ("client.conflict_ratio", "client.write_requests_per_second"),
        "conflicts = ratio x writes",
    )
    yield Relation(("process.cpu_cores",), ("process.cpu_limit_cores",), "a quota is not exceeded", is_equal=False)
    yield Relation(("process.cpu_seconds",), ("process.cpu_cores", _WINDOW), "CPU seconds = cores x time")


def _controller_laws(part: str, name: str) -> Iterator[Law]:
    busy, rate, work = (
        f"{part}.{field}" for field in ("busy_workers_mean", "reconciles_per_second", "work_seconds_mean")
    )
    workers, depth = f"{part}.max_concurrent_reconciles", f"{part}.depth_mean"
    yield Relation((f"{part}.utilisation",), (_ALL,), "no more than all workers are busy", is_equal=False)
    yield Relation((busy,), (f"{part}.utilisation", workers), "busy workers = utilisation x workers")
    yield Relation((busy,), (workers,), "busy workers are workers", is_equal=False)
    yield Relation((rate, work), (busy,), "reconciles x their time keep workers busy", is_equal=False)
    yield Relation((depth,), (f"demand.objects.{name}",), "an object is queued once", is_equal=False)
    for kind, most in (("mean", busy), ("peak", workers)):
        blocked, backlog = f"{part}.blocked_{kind}", f"{part}.backlog_{kind}"
        yield Sum(
            f"{part}.depth_{kind}",
            (backlog, blocked),
            "objects waiting for a worker = depth less those being worked on",
        )
        yield Relation((blocked,), (most,), "a busy worker blocks one object at most", is_equal=False)
    yield Relation((f"{part}.backlog_mean",), (f"{part}.backlog_peak",), "a peak is not below the mean", is_equal=False)
    yield Relation(
        (f"{part}.queue_wait_seconds_mean",),
        (f"{part}.oldest_wait_seconds_peak",),
        "the longest wait is not below the mean",
        is_equal=False,
    )
    yield Relation((f"{part}.busy_worker_seconds",), (busy, _WINDOW), "busy worker seconds = busy workers x time")
    yield Relation((f"{part}.reconciles",), (rate, _WINDOW), "reconciles = their rate x time")
    yield Relation((f"{part}.waiting_key_seconds",), (depth, _WINDOW), "total wait = queued objects x time")
    yield Relation((f"{part}.errors_per_second",), (f"{part}.error_ratio", rate), "errors = ratio x reconciles")
    yield Relation(
        (f"{part}.requests_per_second",), (rate, f"{part}.api_calls_per_reconcile"), "requests = reconciles x calls"
    )


def _assumptions(figures: Figures, ranges: Ranges) -> Iterator[Law]:
    """Yield what usually holds, for quantities that the laws leave open."""
    for controller in figures.controllers:
        part = f"controllers.{controller.controller}"
        rate, adds, depth = (f"{part}.{name}" for name in ("reconciles_per_second", "adds_per_second", "depth_mean"))
        if not _may_hang(controller):
            busy = f"{part}.busy_workers_mean"
            yield Relation((busy,), (rate, f"{part}.work_seconds_mean"), "busy workers = reconciles x their time")
        if ranges[rate].high > 0.0 and (ranges[adds].is_open or ranges[rate].is_open):
            yield Relation((adds,), (rate,), "what is added is worked off")
        yield Relation(
            (f"{part}.api_calls_per_reconcile", "client.request_seconds_mean"),
            (f"{part}.work_seconds_mean",),
            "requests of a reconcile come one after another",
            is_equal=False,
        )
        # The depth in saved scrapes is that of a moment, and says nothing about the rate that gave the mean wait.
        if not (controller.counted_reconciles.known and controller.queue_wait_seconds_mean.known):
            wait = f"{part}.queue_wait_seconds_mean"
            yield Relation((depth,), (adds, wait), "objects waiting = adds x their wait (Little's law)")
        yield from _resync(part, controller.controller, ranges)
        if len(figures.controllers) == 1:
            yield from _batch(part, ranges)
    if len(figures.controllers) == 1 or (figures.controllers and ranges["client.requests_per_second"].is_open):
        made = tuple(f"controllers.{controller.controller}.requests_per_second" for controller in figures.controllers)
        yield Sum("client.requests_per_second", made, "requests = those of reconciles")
    yield Relation(
        ("client.conflicts_per_second",), ("client.requests_per_second_by_code.409",), "answers 409 are conflicts"
    )
    qps, requests = ranges["settings.qps"], ranges["client.requests_per_second"]
    if requests.high < (1.0 - _FULL_TOLERANCE) * qps.low and not ranges["client.request_seconds_mean"].is_open:
        yield Relation(
            ("client.limiter_wait_seconds_mean",), (_NOTHING,), "fewer requests than QPS do not wait for long"
        )
    yield Relation(
        ("client.write_api_seconds_mean",), ("client.api_seconds_mean",), "writes take as long as other requests"
    )


def _resync(part: str, name: str, ranges: Ranges) -> Iterator[Law]:
    """Yield that all workers are busy if they cannot reconcile each object once in a period."""
    work = ranges[f"demand.objects.{name}"].times(ranges[f"{part}.work_seconds_mean"])
    needed_workers = work.over(ranges["demand.resync_seconds"]).low
    utilisation = f"{part}.utilisation"
    if ranges[utilisation].is_open and needed_workers >= ranges[f"{part}.max_concurrent_reconciles"].high:
        text = f"objects x their time / resync period = {needed_workers:.2g} reconcile workers needed"
        yield Relation((_ALL,), (utilisation,), text, is_equal=False)


def _batch(part: str, ranges: Ranges) -> Iterator[Law]:
    """Yield the laws of a batch that arrives at one moment: half of its items wait on average."""
    if ranges["demand.drain_seconds"].is_open or ranges["demand.items_in_burst"].is_open:
        return
    items, rate = "demand.items_in_burst", f"{part}.reconciles_per_second"
    if ranges[rate].is_open:
        yield Relation((items,), (rate, "demand.drain_seconds"), "items of the batch = reconciles while it drained")
    # The queue holds a batch only while all workers are busy. Beside idle workers, it waits somewhere else.
    are_workers_idle = ranges[f"{part}.utilisation"].high < _MOSTLY_BUSY
    if ranges[f"{part}.depth_mean"].is_open and not are_workers_idle:
        yield Relation((f"{part}.depth_mean",), (_HALF, items), "half of a batch waits on average")


def _may_hang(controller: ControllerSignals) -> bool:
    """Whether the longest reconcile may never end."""
    longest, work = controller.longest_running_seconds.value, controller.work_seconds_mean.value
    return longest is not None and (not work or longest >= STUCK_RUNS * work)


def _filled(group: _Group, part: str, ranges: Ranges) -> _Group:
    """Return the group with missing signals filled in from their ranges."""
    filled = {}
    for field in group.__struct_fields__:
        signal = getattr(group, field)
        name = f"{part}.{field}"
        if isinstance(signal, Signal) and signal.value is None and name in ranges:
            derived = _signal(signal, ranges[name], ranges.reasons.get(name, ""), is_bound=field in _LOWER_BOUNDS)
            if derived is not None and not derived.below(_MINIMUMS.get(field, 0.0)):
                filled[field] = derived
    return msgspec.structs.replace(group, **filled) if filled else group


def _signal(missing: Signal, known: Interval, law: str, *, is_bound: bool) -> Signal | None:
    if math.isinf(known.low):
        return None
    if is_bound and known.low > 0.0:
        return measured(known.low, missing.unit, origin=law, window=missing.window, quality=Quality.LOWER_BOUND)
    if known.is_open:
        return None
    value = known.low if known.is_exact else math.sqrt(known.low * known.high)
    return measured(
        value,
        missing.unit,
        origin=law,
        window=missing.window,
        quality=Quality.ESTIMATED,
        low=None if known.is_exact else known.low,
        high=None if known.is_exact else known.high,
    )
