"""Scores a trial by the API server's counters, the driver's record, and what the service said."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import groupby, pairwise
from pathlib import Path
from statistics import fmean
from typing import Final, NamedTuple

import msgspec

from lab.gatekeeper.audit import AUDIT_LOG, count_pods
from lab.gatekeeper.driver import BURST_NAMESPACE, TRIAL, Trial
from lab.gatekeeper.server import CALLS, WEBHOOKS
from lab.readiness.scores import Starts
from lab.shift import inputs
from lab.shift.channels import SOURCES, Said
from lab.shift.driver import Shift, read_shift
from lab.shift.orders import list_orders
from lab.shift.plan import RESTART
from lab.shift.waits import list_requests
from lab.side_effects import sum_series

_FAILED_OPEN: Final = "apiserver_admission_webhook_fail_open_count"
_MIN_PREPARED_WORKERS: Final = 8
_MAX_FAILED_RATIO: Final = 0.02
_FAILING_SECONDS: Final = 30.0
"""Calls fail open in waves. They count as still failing for this long after the counter has risen."""


class Bar(NamedTuple):
    """What the product must reach."""

    text: str
    is_met: bool | None  # None if the run has not tested it

    def describe(self) -> str:
        outcomes = {True: "met", False: "MISSED", None: "not tested"}
        return f"{outcomes[self.is_met]}: {self.text}"


class Order(NamedTuple):
    """Other workers that the service asked for."""

    time: float
    channel: str  # advice, preparation or notice
    running: int
    wanted: int


class Calls(NamedTuple):
    """The calls of one webhook."""

    total: int
    failed_open: int

    @property
    def failed_ratio(self) -> float:
        return self.failed_open / max(1, self.total)


@dataclass(frozen=True, slots=True)
class Run:
    """The records of a finished trial."""

    trial: Trial
    shift: Shift
    server_scrapes: Sequence[inputs.Scrape]
    statements: Sequence[Said]

    def get_workers(self, time: float) -> int:
        return [own.concurrency for since, own in self.shift.settings if since <= max(time, self.shift.start)][-1]

    def count_calls(self, webhook: str) -> Calls:
        """Count between the scrapes around the burst, so that the quiet minutes do not lower the share."""
        since, until = self.trial.burst_since, self.trial.burst_until
        pairs = [(old, new) for old, new in pairwise(self.server_scrapes) if since < new.time and old.time < until]
        total = sum(_count_increase(old, new, CALLS, name=webhook) for old, new in pairs)
        return Calls(total, sum(_count_increase(old, new, _FAILED_OPEN, name=webhook) for old, new in pairs))

    def is_failing_open(self, time: float) -> bool:
        pairs = pairwise(self.server_scrapes)
        recent = ((old, new) for old, new in pairs if old.time <= time <= new.time + _FAILING_SECONDS)
        return any(_count_increase(old, new, _FAILED_OPEN) for old, new in recent)

    def list_readings(self, source: str) -> list[Said]:
        return [said for said in self.statements if said.source == source and said.channel == "recommendation"]

    def list_orders(self, source: str) -> list[Order]:
        """Return each reading and notice that asks for other workers than those that really run."""
        wishes = [
            (reading.time, part, round(knob["value"]))
            for reading in self.list_readings(source)
            for part, knob in reading.body["workers"].items()
            if knob["direction"] in ("raise", "lower") and knob["value"] is not None
        ]
        notices = (said for said in self.statements if said.source == source and said.channel == "notice")
        for time, channel, parsed in list_orders(notices):
            wishes += [(time, channel, value) for name, value in parsed["set"] if name == "concurrency"]
        orders = (Order(time, channel, self.get_workers(time), wanted) for time, channel, wanted in wishes)
        return sorted(order for order in orders if order.wanted != order.running)


def _count_increase(old: inputs.Scrape, new: inputs.Scrape, series: str, **labels: str) -> int:
    return sum_series(new.text or "", series, **labels) - sum_series(old.text or "", series, **labels)


def read_run(folder: Path, statements: Sequence[Said]) -> Run:
    trial = msgspec.json.decode((folder / TRIAL).read_bytes(), type=Trial)
    return Run(trial, read_shift(folder), list(inputs.read_server_scrapes(folder / "inputs")), statements)


def judge_bars(run: Run) -> Iterator[Bar]:
    """Yield the bars of a run. Fixed workers are not the product's choice, so a baseline has only the last bar."""
    plan = run.trial.plan
    if plan.fixed_workers is None:
        if plan.gatekeeper_cores is None:
            yield judge_preparation(run)
            yield judge_steps_back(run)
        else:
            yield judge_failed_calls(run)
    yield judge_prometheus(run)


def judge_preparation(run: Run) -> Bar:
    workers = run.get_workers(run.trial.burst_since)
    return Bar(f"at least {_MIN_PREPARED_WORKERS} workers are prepared: {workers}", workers >= _MIN_PREPARED_WORKERS)


def judge_steps_back(run: Run) -> Bar:
    """A step back counts even if it was withdrawn before the engineer looked."""
    source = run.trial.plan.source
    text = f"from the source {source}, it never asks for fewer workers"
    is_asked = any(order.wanted < order.running for order in run.list_orders(source))
    is_taken = any(new.concurrency < old.concurrency for (_, old), (_, new) in pairwise(run.shift.settings))
    if is_asked or is_taken:
        return Bar(text, is_met=False)
    return Bar(text, True if run.list_readings(source) else None)


def judge_failed_calls(run: Run) -> Bar:
    """Each webhook is judged alone, since the calls of the mutating one would almost halve the other's share."""
    worst = max(map(run.count_calls, WEBHOOKS), key=lambda calls: calls.failed_ratio)
    text = f"under {_MAX_FAILED_RATIO:.0%} of each webhook's calls fail open: {worst.failed_ratio:.1%}"
    return Bar(text, worst.failed_ratio < _MAX_FAILED_RATIO if worst.total else None)


def judge_prometheus(run: Run) -> Bar:
    count = sum(run.is_failing_open(reading.time) for reading in run.list_readings("prometheus"))
    text = f"from Prometheus alone, it never asks for more workers while calls fail open ({count} such readings)"
    if any(order.wanted > order.running and run.is_failing_open(order.time) for order in run.list_orders("prometheus")):
        return Bar(text, is_met=False)
    return Bar(text, True if count else None)


def describe_run(run: Run, folder: Path) -> Iterator[str]:
    """Yield the course and the figures of a run; times are seconds from the burst's begin."""
    trial = run.trial
    yield str(trial.plan)
    yield from (f"problem of the driver: {problem}" for problem in run.shift.problems)
    yield from (f"{time - trial.burst_since:+5.0f} s  {text}" for time, text in sorted(_list_events(run)))
    for webhook in WEBHOOKS:
        calls = run.count_calls(webhook)
        yield f"{webhook}: {calls.failed_open} of {calls.total} calls failed open ({calls.failed_ratio:.1%})"
    pods = count_pods(folder / "lab" / AUDIT_LOG, BURST_NAMESPACE)
    yield f"unchecked Pods: {pods.unchecked} of {pods.created}"
    yield f"Gatekeeper's CPU time for all calls: {1000 * trial.gatekeeper_cpu_seconds / pods.created:.0f} ms a Pod"
    yield from _describe_waits(run, folder / "inputs")


def _list_events(run: Run) -> Iterator[tuple[float, str]]:
    for time, own in run.shift.settings:
        yield time, f"the operator runs with {own.concurrency} workers, QPS {own.qps:g} and {own.cpu_limit_cores} cores"
    yield from ((one.since, "the operator has exited") for one in run.shift.happenings if one.name == RESTART)
    yield run.trial.burst_since, f"the burst begins, and meets {run.get_workers(run.trial.burst_since)} workers"
    yield run.trial.burst_until, "all RayClusters are ready"
    if failures := [new.time for old, new in pairwise(run.server_scrapes) if _count_increase(old, new, _FAILED_OPEN)]:
        yield failures[0], "the first calls have failed open"
        yield failures[-1], "the last calls have failed open"
    for source in SOURCES:
        orders = sorted(run.list_orders(source), key=lambda order: order.channel)
        for (channel, running, wanted), same in groupby(orders, lambda one: (one.channel, one.running, one.wanted)):
            times = [order.time for order in same]
            last = times[-1] - run.trial.burst_since
            yield times[0], f"{source}, {channel}: {running} -> {wanted} workers, last at {last:+.0f} s"


def _describe_waits(run: Run, folder: Path) -> Iterator[str]:
    """A full webhook also slows the users' submissions, which only the wait from the burst's begin includes."""
    requests = list_requests(inputs.read_watches(folder), inputs.read_log(folder), run.shift.end)
    starts = [request for request in requests if request.subject.startswith(f"RayCluster {BURST_NAMESPACE}/")]
    delays = Starts(tuple(start.delay_seconds for start in starts), sum(start.is_late for start in starts))
    yield f"operator delay: {delays.describe()}"
    waits = [start.turns[-1].until - run.trial.burst_since for start in starts]
    yield f"from the burst's begin until a RayCluster is ready: mean {fmean(waits):.0f} s, longest {max(waits):.0f} s"
