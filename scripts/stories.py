"""Compute the examples in docs/concepts.md; each is a function that returns Markdown.

All runs have fixed seeds, and figures are rounded to two digits. Each function asserts what the text around its example
claims, so that the page stays true.
"""

import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import cache
from itertools import pairwise
from pathlib import Path
from random import Random

from advisor.simulator.parameters import OperatorSettings, QueueKind, WorldParameters
from advisor.simulator.queueing.classic_queue import ClassicQueue
from advisor.simulator.queueing.handlers import LOW_PRIORITY
from advisor.simulator.queueing.pending_keys import PLACE_WAITING, Record
from advisor.simulator.queueing.priority_queue import PriorityQueue
from advisor.simulator.queueing.rate_limiters import OVERALL_BURST
from advisor.simulator.queueing.types import AddOptions
from advisor.simulator.run_result import ControllerResult, RunResult
from advisor.simulator.simulation import simulate
from advisor.simulator.workload import Arrival, Existing, Restart, Workload, Writer

_PAGE = Path(__file__).resolve().parent.parent / "docs" / "concepts.md"
_STORY = re.compile(r"(<!-- story: ([a-z-]+) -->\n).*?(?=<!-- end of story -->)", re.DOTALL)

_SECOND_NS = 1_000_000_000
_SEED = 1
_CLUSTERS = 100
_WORKERS = (1, 4, 16)
_PRIORITY, _CLASSIC = QueueKind.PRIORITY, QueueKind.CLASSIC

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


def _arrivals(pace_seconds: float) -> Workload:
    return Workload(
        arrivals=tuple(Arrival(number * pace_seconds, f"team/cluster-{number:03}", 4) for number in range(_CLUSTERS))
    )


_AT_ONCE = _arrivals(0.0)
_ALONE = Workload(arrivals=_AT_ONCE.arrivals[:1])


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


def _wait(controller: ControllerResult) -> str:
    return _seconds(controller.queue_wait_seconds_mean or 0.0)


# Runs.


def _run(load: Workload, settings: OperatorSettings, world: WorldParameters = _WORLD) -> RunResult:
    return simulate(load, settings, world, Random(_SEED), sample_seconds=0.5)


@cache
def _burst(concurrency: int, queue: QueueKind = _PRIORITY, replicas: int = 1) -> RunResult:
    settings = OperatorSettings(concurrency=concurrency, queue=queue, replicas=replicas)
    return _run(_AT_ONCE, settings)


@cache
def _throttled(concurrency: int) -> RunResult:
    settings = OperatorSettings(concurrency=concurrency, qps=20.0, burst=20)
    return _run(_AT_ONCE, settings)


def _main(result: RunResult) -> ControllerResult:
    found = result.controller("raycluster")
    assert found is not None
    return found


def _ready(result: RunResult) -> tuple[float, float, float]:
    """Return the minimum, median and maximum time from a cluster's arrival to ready."""
    ready = sorted(result.ready_seconds)
    return ready[0], ready[len(ready) // 2], ready[-1]


def _errors(controller: ControllerResult) -> int:
    return controller.reconciles["error"]


def _reconciles(controller: ControllerResult) -> int:
    return sum(controller.reconciles.values())


# One queue, step by step.


class _ByHand:
    """A priority queue that records each step as a row of a table."""

    def __init__(self) -> None:
        self.queue = PriorityQueue()
        self.rows: list[tuple[str, ...]] = []

    def add(self, now: int, key: str, *, after: int = 0) -> None:
        words = f"add `{key}`"
        words += f" after {after} s" if after else ""
        options = AddOptions(after_ns=after * _SECOND_NS)
        self.queue.add(now * _SECOND_NS, options, key)
        self._note(now, words)

    def get(self, now: int, worker: str) -> None:
        self.queue.get(now * _SECOND_NS, worker)
        self._note(now, f"worker {worker} asks")

    def done(self, now: int, key: str) -> None:
        self.queue.done(now * _SECOND_NS, key)
        self._note(now, f"`{key}` is done")

    def table(self) -> str:
        return _table(("at", "what happens", "handed out", "ready, in order", "waiting", "being reconciled"), self.rows)

    def _note(self, now: int, words: str) -> None:
        queue = self.queue
        out = [f"`{handoff.key}` to worker {handoff.waiter}" for handoff in queue.handoffs]
        queue.handoffs.clear()
        ready = sorted(
            (item for item in queue.pending() if item.place != PLACE_WAITING),
            key=lambda item: item.sequence,
        )
        waiting = [
            f"`{item.key}` till {item.ready_at_ns // _SECOND_NS} s"
            for item in queue.pending()
            if item.place == PLACE_WAITING
        ]
        lists = (out, [self._ready_key(item) for item in ready], waiting, [f"`{key}`" for key in queue.started_ns])
        self.rows.append((f"{now} s", words, *(", ".join(column) for column in lists)))

    def _ready_key(self, record: Record) -> str:
        return f"`{record.key}`" + (" (locked)" if record.key in self.queue.started_ns else "")


def _queue_by_hand() -> str:
    """Show de-duplication, and a key that is ready and locked at the same time."""
    hand = _ByHand()
    hand.add(0, "a")
    hand.add(0, "b")
    hand.add(0, "a")
    hand.get(0, "1")
    hand.add(1, "a")
    hand.get(1, "2")
    hand.get(1, "3")
    assert len(hand.queue) == 1, "a is ready"
    assert hand.queue.waiters == 1, "and yet worker 3 has to wait"
    hand.done(3, "a")
    assert hand.queue.waiters == 0
    hand.add(4, "b", after=2)
    hand.done(5, "b")
    hand.get(6, "2")
    return hand.table()


# A hundred clusters.


def _events_become_reconciles() -> str:
    """Show how many events the queue merges, by number of workers."""
    results = {workers: _main(_burst(workers)) for workers in _WORKERS}
    reconciles = [_reconciles(result) for result in results.values()]
    assert reconciles == sorted(reconciles)
    assert all(result.deduplicated_adds > 3 * result.adds for result in results.values())
    rows = [
        (
            str(workers),
            _figure(result.adds + result.deduplicated_adds),
            _figure(result.deduplicated_adds),
            _figure(_reconciles(result)),
            _figure(_reconciles(result) / _CLUSTERS),
        )
        for workers, result in results.items()
    ]
    return _table(("workers", "events, timers and retries", "merged by the queue", "reconciles", "per cluster"), rows)


def _burst_and_pace() -> str:
    """Show when clusters are ready, by arrival pattern and number of workers."""
    paced = _run(_arrivals(0.25), OperatorSettings())
    assert _ready(paced)[2] < _ready(_burst(1))[0] / 5
    assert _ready(_burst(4))[2] < _ready(_burst(1))[2] / 3
    few, many = (_main(_burst(workers)).budget_seconds["client_limiter"] for workers in _WORKERS[1:])
    assert few < many / 10, "with many workers Pods wait in the client"
    runs = [(f"together, {workers} worker{'s' * (workers > 1)}", _burst(workers)) for workers in _WORKERS]
    runs.append(("one every 250 ms, 1 worker", paced))
    rows = [(name, *(_seconds(seconds) for seconds in _ready(result)), _wait(_main(result))) for name, result in runs]
    return _table(("clusters arrive", "first ready after", "median", "last", "mean wait"), rows)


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


def _conflicts() -> str:
    """Show the operator's conflicts with its own writes, by watch lag and time between reconciles."""
    rows, seen = [], []
    for lag_seconds in (0.005, 0.05, 0.2):
        world = replace(_WORLD, watch_lag_seconds=lag_seconds)
        cases = ((_ALONE, 1), (_AT_ONCE, 1), (_AT_ONCE, 4))
        found = [_run(load, OperatorSettings(concurrency=workers), world) for load, workers in cases]
        seen.append([totals.conflicts for totals in found])
        assert all(_errors(_main(totals)) == totals.conflicts for totals in found), "each is a reconcile that failed"
        rows.append((_seconds(lag_seconds), *(_figure(totals.conflicts) for totals in found)))
    assert [conflicts[1] for conflicts in seen] == [0, 0, 0]
    assert all(few[at] < many[at] for few, many in pairwise(seen) for at in (0, 2))
    return _table(("cache lag", "1 cluster, 1 worker", "100 clusters, 1 worker", "100 clusters, 4 workers"), rows)


def _buckets() -> str:
    """Show the waits in each rate limiter of a throttled client, with one worker and with many."""
    few, many = _throttled(1), _throttled(16)
    rows = []
    for few_totals, many_totals in zip(few.requests, many.requests, strict=True):
        assert (few_totals.verb, few_totals.kind) == (many_totals.verb, many_totals.kind)
        waits = [_seconds(totals.limiter_seconds / totals.attempts) for totals in (few_totals, many_totals)]
        rows.append(
            (
                f"{few_totals.verb} {few_totals.kind}",
                _figure(few_totals.requests),
                _figure(few_totals.requests / few.run_seconds),
                *waits,
            )
        )
    total = sum(totals.requests for totals in few.requests)
    assert total / few.run_seconds > 1.5 * few.settings.qps, "all kinds together go beyond QPS"
    rows.append(("all", _figure(total), _figure(total / few.run_seconds), "", ""))
    return _table(("requests", "total", "per second, 1 worker", "mean wait, 1 worker", "mean wait, 16 workers"), rows)


def _throttled_client() -> str:
    """Show the metrics of a throttled client, and that more workers do not help."""
    rows = []
    for workers in (1, 16):
        result, free = _throttled(workers), _burst(workers)
        main = _main(result)
        waits = result.limiter_wait_seconds_mean or 0.0
        share = main.budget_seconds["client_limiter"] / sum(main.budget_seconds.values())
        last, last_free = _ready(result)[2], _ready(free)[2]
        reconcile = _seconds(main.reconcile_seconds_mean or 0.0)
        rows.append((str(workers), _seconds(last_free), _seconds(last), reconcile, _seconds(waits), f"{share:.0%}"))
    assert _ready(_throttled(16))[2] > 0.9 * _ready(_throttled(1))[2], "16 workers are hardly faster than one"
    assert _ready(_throttled(16))[2] > 5 * _ready(_burst(16))[2]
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


def _replicas() -> str:
    """Compare the same burst on one, two and three replicas."""
    results = {replicas: _burst(1, replicas=replicas) for replicas in (1, 2, 3)}
    last = [_ready(result)[2] for result in results.values()]
    assert max(last) < 1.01 * min(last)
    rows = [
        (str(replicas), _seconds(_ready(result)[2]), _figure(_reconciles(_main(result))))
        for replicas, result in results.items()
    ]
    return _table(("replicas", "last cluster ready after", "reconciles"), rows)


# After a restart.

_UP_AT, _NEW_AT = 5, 6


@cache
def _restarted(queue: QueueKind) -> RunResult:
    """Run an operator that has just started, with a hundred idle clusters and five new ones a second later."""
    load = Workload(
        existing=tuple(Existing(f"team/old-{number:03}", 4) for number in range(_CLUSTERS)),
        arrivals=tuple(Arrival(_NEW_AT, f"team/new-{number}", 4) for number in range(5)),
        restarts=(Restart(0.0, _UP_AT),),
        duration_seconds=60.0,
    )
    return _run(load, OperatorSettings(queue=queue), _SLOW)


def _restart_waits() -> str:
    """Show the queue waits after a restart, with either queue."""
    rows = []
    for name, queue in (("priority (KubeRay 1.7)", _PRIORITY), ("classic (up to 1.6)", _CLASSIC)):
        result = _restarted(queue)
        waits = _main(result).queue_wait_seconds_by_priority
        found = (waits.get(str(LOW_PRIORITY)), waits.get("0"), waits.get(""))
        waited = ("-" if seconds is None else _seconds(seconds) for seconds in found)
        rows.append((name, *waited, _seconds(_ready(result)[2])))
    assert _ready(_restarted(_PRIORITY))[2] < _ready(_restarted(_CLASSIC))[2] / 2
    header = ("queue", f"mean wait at {LOW_PRIORITY}", "at 0", "without priorities", "last new cluster ready after")
    return _table(header, rows)


# The classic queue.


def _retry_bucket() -> str:
    """Show when the last key is retried after many fail at the same time."""
    rows = []
    for failing in (100, 1000, 10_000):
        last = []
        for queue in (PriorityQueue(), ClassicQueue()):
            queue.add(0, AddOptions(rate_limited=True), *(f"team/cluster-{number}" for number in range(failing)))
            end_ns = 0
            while (due_ns := queue.next_deadline_ns()) is not None:
                end_ns = due_ns
                queue.tick(due_ns)
            assert len(queue) == failing
            last.append(end_ns / _SECOND_NS)
        assert last[1] >= 10 * last[0] or failing <= OVERALL_BURST
        rows.append((f"{failing}", *(_seconds(seconds) for seconds in last)))
    return _table(("keys that fail together", "priority: last retry after", "classic: last retry after"), rows)


STORIES: Mapping[str, Callable[[], str]] = {
    "queue-by-hand": _queue_by_hand,
    "events-become-reconciles": _events_become_reconciles,
    "burst-and-pace": _burst_and_pace,
    "hot-key": _hot_key,
    "conflicts": _conflicts,
    "buckets": _buckets,
    "throttled-client": _throttled_client,
    "replicas": _replicas,
    "restart-waits": _restart_waits,
    "retry-bucket": _retry_bucket,
}
