"""Compute the examples in docs/concepts.md; each is a function that returns Markdown.

All runs have fixed seeds, and figures are rounded to two digits. Each function asserts what the text around its example
claims, so that the page stays true.
"""

import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import cache
from pathlib import Path
from random import Random

from advisor.simulator.parameters import OperatorSettings, QueueKind, WorldParameters
from advisor.simulator.run_result import ControllerResult, RunResult
from advisor.simulator.simulation import simulate
from advisor.simulator.workload import Arrival, Existing, Workload, Writer

_PAGE = Path(__file__).resolve().parent.parent / "docs" / "concepts.md"
_STORY = re.compile(r"(<!-- story: ([a-z-]+) -->\n).*?(?=<!-- end of story -->)", re.DOTALL)

_SEED = 1
_CLUSTERS = 100
_WORKERS = (1, 4, 16)

# Constant response times, so that only the queue has an effect; the API server handles a thousand requests a second.
_WORLD = WorldParameters(
    request_seconds=dict.fromkeys(("POST", "PUT", "PATCH", "DELETE"), 0.02),
    server_work_seconds=0.001,
    pod_work_seconds=0.001,
    pod_start_seconds=1.0,
    pod_starters=1000,
    watch_lag_seconds=0.005,
    watch_share=1.0,
    reconcile_seconds=0.005,
)
# Reconciles that take time without a write, as in an operator that lacks CPU.
_SLOW_SECONDS = 0.2
_SLOW = replace(_WORLD, reconcile_seconds=_SLOW_SECONDS)
_BURST = Workload(arrivals=tuple(Arrival(0.0, f"team/cluster-{number:03}", 4) for number in range(_CLUSTERS)))


def page() -> str:
    """Return docs/concepts.md with updated examples."""
    text = _PAGE.read_text(encoding="utf-8")
    named = [match[2] for match in _STORY.finditer(text)]
    assert sorted(named) == sorted(STORIES), f"the page has the stories {named}, there are {list(STORIES)}"
    return _STORY.sub(lambda match: f"{match[1]}\n{_run_story(match[2])}\n\n", text)


@cache
def _run_story(name: str) -> str:
    return STORIES[name]()


# Formatting.


def _table(header: Sequence[str], rows: Sequence[Sequence[str]]) -> str:
    return "\n".join(f"| {' | '.join(row)} |" for row in (header, ["---"] * len(header), *rows))


def _figure(value: float) -> str:
    """Format a number with two digits, without an exponent."""
    rounded = float(f"{value:.2g}")
    return f"{rounded:.6f}".rstrip("0").rstrip(".")


def _seconds(value: float) -> str:
    """Format a duration, in milliseconds if it is below a second."""
    if 0.0 < value < 0.001:  # a millisecond
        return "below 1 ms"
    return f"{_figure(1000 * value)} ms" if 0.0 < value < 1.0 else f"{_figure(value)} s"


# Runs.


def _run(load: Workload, settings: OperatorSettings, world: WorldParameters = _WORLD) -> RunResult:
    return simulate(load, settings, world, Random(_SEED), sample_seconds=0.5)


@cache
def _burst(concurrency: int) -> RunResult:
    settings = OperatorSettings(concurrency=concurrency, queue=QueueKind.PRIORITY)
    return _run(_BURST, settings)


@cache
def _throttled(concurrency: int) -> RunResult:
    settings = OperatorSettings(concurrency=concurrency, qps=20.0, burst=20)
    return _run(_BURST, settings)


def _main(result: RunResult) -> ControllerResult:
    found = result.controller("raycluster")
    assert found is not None
    return found


def _last_ready_seconds(result: RunResult) -> float:
    """Return the longest time from a cluster's arrival to ready."""
    return max(result.ready_seconds)


def _reconciles(controller: ControllerResult) -> int:
    return sum(controller.reconciles.values())


# The examples.


def _hot_key() -> str:
    """Compare twenty writes a second on one cluster with the same writes on twenty."""
    rows = []
    seen: dict[str, list[tuple[float, float]]] = {}
    for name, clusters in (("one key", 1), ("twenty keys", 20)):
        keys = tuple(f"team/cluster-{number:03}" for number in range(clusters))
        load = Workload(
            existing=tuple(Existing(key, 4) for key in keys),
            writers=(Writer(keys, 20.0, 0.0, 60.0),),
            duration_seconds=60.0,
        )
        for workers in _WORKERS:
            main = _main(_run(load, OperatorSettings(concurrency=workers), _SLOW))
            pace, wait = _reconciles(main) / 60.0, main.queue_wait_seconds_mean or 0.0
            seen.setdefault(name, []).append((pace, wait))
            rows.append((name, str(workers), _figure(pace), _figure(main.utilisation * workers), _seconds(wait)))
    assert len(set(seen["one key"])) == 1, "no number of workers changes anything"
    assert seen["twenty keys"][1][0] > 3.5 * seen["twenty keys"][0][0]
    assert seen["twenty keys"][1][1] < seen["twenty keys"][0][1] / 10
    return _table(("writes go to", "workers", "reconciles per second", "workers busy", "mean wait"), rows)


def _throttled_client() -> str:
    """Show the metrics of a throttled client, and that more workers do not help."""
    rows = []
    for workers in (1, 16):
        result, free = _throttled(workers), _burst(workers)
        main = _main(result)
        waits = result.limiter_wait_seconds_mean or 0.0
        share = main.budget_seconds["client_limiter"] / sum(main.budget_seconds.values())
        last, last_free = _last_ready_seconds(result), _last_ready_seconds(free)
        reconcile = _seconds(main.reconcile_seconds_mean or 0.0)
        rows.append((str(workers), _seconds(last_free), _seconds(last), reconcile, _seconds(waits), f"{share:.0%}"))
    with_one, with_sixteen = _last_ready_seconds(_throttled(1)), _last_ready_seconds(_throttled(16))
    assert with_sixteen > 0.9 * with_one, "16 workers are hardly faster than one"
    assert with_sixteen > 5 * _last_ready_seconds(_burst(16))
    longest = max(totals.limiter_seconds / totals.attempts for totals in _throttled(1).requests)
    assert longest < 1.0 / _throttled(1).settings.qps, "one worker never waits for more than one token"
    header = (
        "workers",
        "last ready, QPS 100 / Burst 200",
        "last ready, QPS 20 / Burst 20",
        "one reconcile",
        "mean wait of a request",
        "workers' time in the limiter",
    )
    return _table(header, rows)


STORIES: Mapping[str, Callable[[], str]] = {
    "hot-key": _hot_key,
    "throttled-client": _throttled_client,
}
