"""Random facts of operators with a known fault; the figures follow from queueing arithmetic."""

from collections.abc import Callable, Iterator
from random import Random
from typing import Any, Final, NamedTuple

Facts = dict[str, Any]
SETTINGS: Final = frozenset({"max_concurrent_reconciles", "qps", "burst", "cpu_limit_cores", "memory_limit_bytes"})
"""What people always know: a figure left out is never one of these."""


def _operator(
    draw: Random,
    *,
    workers: int,
    rate: float,
    limiter: float = 0.0,
    request: float = 0.02,
    calls: float = 2.0,
    rest: float = 0.0,
    adds: float | None = None,
    backlog: float = 0.0,
    qps: float = 100.0,
    cpu: float = 0.05,
    cpu_limit: float = 1.0,
    throttled: float = 0.0,
    errors: float = 0.0,
) -> Facts:
    """Derive consistent facts from the reconcile rate and the cost per reconcile."""
    work = calls * (limiter + request) + rest
    busy = min(float(workers), rate * work)
    adds = rate if adds is None else adds
    depth = backlog + 0.1 * busy
    return {
        "controllers": {
            "thing": {
                "max_concurrent_reconciles": workers,
                "active_workers_mean": busy,
                "utilisation": busy / workers,
                "depth_mean": depth,
                "depth_max": 2 * depth,
                "adds_per_second": adds,
                "reconciles_per_second": rate,
                "queue_wait_seconds_mean": depth / adds,
                "reconcile_seconds_mean": work,
                "error_ratio": errors,
                "api_calls_per_reconcile": calls,
            }
        },
        "client": {
            "qps": qps,
            "burst": 2 * qps,
            "requests_per_second": rate * calls,
            "limiter_wait_seconds_mean": limiter,
            "request_seconds_mean": limiter + request,
        },
        "process": {"cpu_cores": cpu, "cpu_limit_cores": cpu_limit, "cpu_throttled_ratio": throttled},
        "demand": {"objects": {"thing": draw.randint(500, 5000)}},
    }


def _backlog(draw: Random, rate: float) -> float:
    """Draw a backlog that gives a queue wait of 30 to 300 s."""
    return rate * draw.uniform(30.0, 300.0) + 2.0


def _too_few_workers(draw: Random) -> Facts:
    workers, calls, request, rest = (
        draw.randint(1, 6),
        draw.randint(1, 5),
        draw.uniform(0.005, 0.04),
        draw.uniform(0.0, 1.0),
    )
    rate = workers / (calls * request + rest)
    return _operator(
        draw,
        workers=workers,
        rate=rate,
        calls=calls,
        request=request,
        rest=rest,
        backlog=_backlog(draw, rate),
        qps=3 * rate * calls,
    )


def _full_limiter(draw: Random) -> Facts:
    qps, calls, request = draw.choice([5.0, 10.0, 20.0, 50.0]), draw.randint(1, 10), draw.uniform(0.005, 0.03)
    workers = draw.randint(int(3 * qps * request) + 2, int(3 * qps * request) + 40)
    rate = qps / calls
    limiter = workers / qps - request
    return _operator(
        draw,
        workers=workers,
        rate=rate,
        limiter=limiter,
        request=request,
        calls=calls,
        backlog=_backlog(draw, rate),
        qps=qps,
    )


def _slow_server(draw: Random) -> Facts:
    workers, calls, request = draw.randint(2, 20), draw.randint(1, 5), draw.uniform(0.4, 5.0)
    rate = workers / (calls * request)
    return _operator(
        draw,
        workers=workers,
        rate=rate,
        calls=calls,
        request=request,
        backlog=_backlog(draw, rate),
        qps=max(20.0, 3 * rate * calls),
    )


def _cpu_limited(draw: Random) -> Facts:
    limit, workers, throttled = draw.choice([0.1, 0.5, 1.0, 4.0]), draw.randint(2, 10), draw.uniform(0.4, 0.9)
    rest = draw.uniform(0.5, 5.0)
    rate = workers / (0.04 + rest)
    return _operator(
        draw,
        workers=workers,
        rate=rate,
        rest=rest,
        backlog=_backlog(draw, rate),
        cpu=0.97 * limit,
        cpu_limit=limit,
        throttled=throttled,
    )


def _failing(draw: Random) -> Facts:
    return _operator(draw, workers=draw.randint(1, 10), rate=draw.uniform(0.5, 8.0), errors=draw.uniform(0.6, 1.0))


def _healthy(draw: Random) -> Facts:
    workers = draw.randint(1, 10)
    return _operator(draw, workers=workers, rate=workers * draw.uniform(0.2, 5.0))


class Kind(NamedTuple):
    """A fault: its generator, the correct findings, and the setting that fixes it.

    Other settings may be raised only together with that one.
    """

    make: Callable[[Random], Facts]
    findings: frozenset[str]
    setting: str


KINDS: Final = {
    "too few workers": Kind(_too_few_workers, frozenset({"workers-saturated", "external-call-slow"}), "concurrency"),
    "a full limiter": Kind(_full_limiter, frozenset({"client-throttled"}), "qps"),
    "a slow API server": Kind(_slow_server, frozenset({"api-server-slow"}), ""),
    "a CPU quota": Kind(_cpu_limited, frozenset({"cpu-limited"}), "cpu_cores"),
    "failures": Kind(_failing, frozenset({"error-retries"}), ""),
    "nothing": Kind(_healthy, frozenset({"healthy"}), ""),
}


def without_each(facts: Facts) -> Iterator[tuple[str, Facts]]:
    """Yield the facts with each figure removed in turn; settings stay."""
    for part, figures in facts.items():
        groups = [figures["thing"]] if part == "controllers" else [figures]
        for key in groups[0]:
            if key not in SETTINGS:
                less = {name: value for name, value in groups[0].items() if name != key}
                yield f"{part}.{key}", facts | {part: {"thing": less} if part == "controllers" else less}


def without_several(facts: Facts, draw: Random) -> Facts:
    """Remove two to eight random figures; settings stay."""
    names = [name for name, _ in without_each(facts)]
    for name in draw.sample(names, draw.randint(2, 8)):
        facts = dict(without_each(facts))[name]
    return facts
