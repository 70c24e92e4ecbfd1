"""Busy worker time by cause: API server, client limiter, CPU, external calls.

No series measures this directly: the client series contain all callers, also event writes and the lease, and calls to
dashboards are in no series. But each part has an upper bound, and the parts add up to the busy time. So the lower bound
of a part is what the upper bounds of the others leave. Time above all upper bounds is unexplained.
"""

from dataclasses import dataclass

from msgspec.structs import replace

from advisor.model.signal import Quality, Signal, Unit, Window, measured, missing
from advisor.model.signals import ClientSignals, ControllerSignals, ProcessSignals, TimeBudget
from advisor.model.worker_time import TimeShare

_PARTS = ("api_server", "client_limiter", "cpu", "external")
_NO_BUSY_TIME = "no worker was busy in the window"


@dataclass(frozen=True, slots=True)
class _Upper:
    """Upper bound of one part in worker seconds, and whether it is measured."""

    seconds: float
    known: bool
    origin: str


def time_budget(
    controllers: tuple[ControllerSignals, ...],
    client: ClientSignals,
    process: ProcessSignals,
    window: Window,
    external_callers: frozenset[str],
) -> TimeBudget:
    """Return the shares of busy worker time; `external_callers` may call other services."""
    busy = sum(controller.busy_worker_seconds.or_else(0.0) for controller in controllers)
    if busy <= 0.0:
        shares = {part: missing(Unit.RATIO, _NO_BUSY_TIME, window=window) for part in (*_PARTS, "rest")}
        return TimeBudget(busy_worker_seconds=missing(Unit.WORKER_SECONDS, _NO_BUSY_TIME, window=window), **shares)
    outside = sum(
        controller.busy_worker_seconds.or_else(0.0)
        for controller in controllers
        if controller.controller in external_callers
    )
    uppers = {
        "api_server": _measured_bound(client.api_seconds, busy),
        "client_limiter": _measured_bound(client.limiter_wait_seconds, busy),
        "cpu": _cpu_bound(process, busy, window),
        "external": _Upper(outside, outside == 0.0, "busy time of controllers that make external calls"),
    }
    estimates = _estimate(busy, uppers)
    shares = {part: _share(part, busy, uppers, estimates, window) for part in _PARTS}
    total = measured(busy, Unit.WORKER_SECONDS, origin="busy worker seconds of all controllers", window=window)
    return TimeBudget(busy_worker_seconds=total, **shares, rest=_rest(busy, uppers, window))


def bound_places(
    busy: float, calling_seconds: float | None, client: ClientSignals, process: ProcessSignals, window: Window
) -> tuple[TimeShare, ...]:
    """Return the range of each part in the ``busy`` seconds of one controller, which may have had all of each.

    ``calling_seconds`` are those in which it usually makes external calls; None if it makes none.
    """
    uppers = {
        "api_server": _measured_bound(client.api_seconds, busy).seconds,
        "client_limiter": _measured_bound(client.limiter_wait_seconds, busy).seconds,
        "cpu": _cpu_bound(process, busy, window).seconds,
    }
    left = max(0.0, busy - sum(uppers.values()))
    uppers |= {"rest": left} if calling_seconds is None else {"external": min(busy, max(left, calling_seconds))}
    surplus = sum(uppers.values()) - busy
    return tuple(
        TimeShare(part, round(max(0.0, seconds - surplus) / busy, 3), round(seconds / busy, 3))
        for part, seconds in uppers.items()
    )


def with_external_share(budget: TimeBudget, external: Signal) -> TimeBudget:
    """Return a budget with a stated share of external calls; the other parts share what that leaves."""
    left = 1.0 - external.or_else(0.0)
    parts: dict[str, Signal] = {part: getattr(budget, part) for part in (*_PARTS, "rest") if part != "external"}
    scale = left / total if (total := sum(share.or_else(0.0) for share in parts.values())) > left else 1.0

    def fit(share: Signal) -> Signal:
        if share.value is None:
            return share
        value = share.value * scale
        low = None if share.low is None else min(share.low, value)
        return replace(share, value=value, low=low, high=None if share.high is None else min(share.high, left))

    fitted = {part: fit(share) for part, share in parts.items()}
    return replace(budget, **fitted, external=replace(external, low=external.value, high=external.value))


def _rest(busy: float, uppers: dict[str, _Upper], window: Window) -> Signal:
    """Return the unexplained share, which is a lower bound."""
    return measured(
        max(0.0, busy - sum(upper.seconds for upper in uppers.values())) / busy,
        Unit.RATIO,
        origin="busy worker seconds less the upper bounds of all parts, over busy worker seconds",
        window=window,
        quality=Quality.LOWER_BOUND,
    )


def inferred_write_seconds(
    controllers: tuple[ControllerSignals, ...],
    client: ClientSignals,
    process: ProcessSignals,
    window: Window,
    external_callers: frozenset[str],
) -> Signal:
    """Return the time of a write, API server and limiter together, from the workers' busy time.

    Controllers without external calls spend their time on these two and on CPU. The number of writes contains those of
    other callers, such as events, so the result is a lower bound.
    """
    writes = client.write_requests_per_second.or_else(0.0) * window.seconds
    inside = [
        controller.busy_worker_seconds for controller in controllers if controller.controller not in external_callers
    ]
    busy = sum(signal.or_else(0.0) for signal in inside)
    if not writes or not busy:
        return missing(Unit.SECONDS, "no write and busy worker of a controller without external calls", window=window)
    return measured(
        max(0.0, busy - process.cpu_seconds.or_else(0.0)) / writes,
        Unit.SECONDS,
        origin="(busy worker seconds of controllers without external calls - CPU seconds) / write requests",
        window=window,
        quality=Quality.LOWER_BOUND,
    )


def _measured_bound(signal: Signal, busy: float) -> _Upper:
    if signal.value is None:
        return _Upper(busy, known=False, origin=signal.missing or "")
    return _Upper(min(busy, signal.value), known=True, origin=signal.origin)


def _cpu_bound(process: ProcessSignals, busy: float, window: Window) -> _Upper:
    """Return CPU time plus the time for which a CPU quota stopped busy workers."""
    if process.cpu_seconds.value is None:
        quota = process.cpu_limit_cores.or_else(0.0) * window.seconds
        return _Upper(min(busy, quota) if quota else busy, known=False, origin=process.cpu_seconds.missing or "")
    throttled_seconds = min(process.cpu_throttled_seconds.or_else(0.0), window.seconds) * busy / window.seconds
    origin = f"{process.cpu_seconds.origin} and busy workers x throttled time"
    return _Upper(min(busy, process.cpu_seconds.value + throttled_seconds), known=True, origin=origin)


def _estimate(busy: float, uppers: dict[str, _Upper]) -> dict[str, float]:
    """Estimate each part: external calls get the time that the others cannot explain; those share the rest."""
    inner = {part: upper.seconds for part, upper in uppers.items() if part != "external"}
    external = min(uppers["external"].seconds, max(0.0, busy - sum(inner.values())))
    explained = sum(inner.values())
    scale = min(1.0, (busy - external) / explained) if explained else 0.0
    return {"external": external, **{part: seconds * scale for part, seconds in inner.items()}}


def _share(part: str, busy: float, uppers: dict[str, _Upper], estimates: dict[str, float], window: Window) -> Signal:
    high = uppers[part].seconds / busy
    others = sum(upper.seconds for name, upper in uppers.items() if name != part)
    low = min(high, max(0.0, busy - others) / busy)
    unknown = [name for name, upper in uppers.items() if not upper.known and name != "external"]
    if not uppers[part].known and part != "external":
        return missing(Unit.RATIO, f"not measurable here: {uppers[part].origin}", window=window)
    if unknown and part == "external" and high > 0.0:
        return missing(Unit.RATIO, f"not separable from {' and '.join(unknown)}, not exposed here", window=window)
    value = min(high, max(low, estimates[part] / busy))
    return measured(
        value,
        Unit.RATIO,
        origin=f"{uppers[part].origin}, over busy worker seconds",
        window=window,
        quality=Quality.ESTIMATED,
        low=low,
        high=high,
    )
