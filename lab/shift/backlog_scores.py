"""What became of a shift's backlog by the driver's record, and how well the service estimated its end."""

import statistics
from collections.abc import Iterator, Mapping, Sequence
from itertools import pairwise
from pathlib import Path
from typing import Final, NamedTuple

from msgspec.structs import replace

from lab.estimated_ends import EstimatedEnd, list_estimated_ends
from lab.reporting import row, table
from lab.shift.channels import Said
from lab.shift.driver import Shift
from lab.shift.inputs import read_server_scrapes
from lab.shift.phase_score import list_readings
from lab.shift.waits import Request, Turn
from lab.side_effects import sum_series

_SAMPLE_SECONDS: Final = 5
_MIN_TURN_SECONDS: Final = 1.0
"""A late request has one more turn when its Pods are ready. If that turn is quicker than this, nobody waits in it."""
_COUNTERS: Final[Mapping[str, tuple[str, Mapping[str, str]]]] = {
    "timeouts": ("apiserver_admission_webhook_rejection_count", {"error_type": "calling_webhook_error"}),
    "unchecked Pods": ("apiserver_admission_webhook_fail_open_count", {}),
    "rejections": ("apiserver_flowcontrol_rejected_requests_total", {}),
}
"""The series and labels of each kind of failure. The lab's webhook sees only Pods, and fails only by its timeout."""
Failures = Mapping[str, Sequence[tuple[float, int]]]
"""For each kind of failure: Unix times, each with the number of failures since the time before."""


class _Sample(NamedTuple):
    seconds: float
    late_count: int
    owed_turns: int


class _Reading(NamedTuple):
    seconds: float
    clears_seconds: float | None


def read_failures(inputs: Path) -> Failures:
    """Return the failures that the API server counted."""
    scrapes = list(read_server_scrapes(inputs))
    failures = {}
    for kind, (name, labels) in _COUNTERS.items():
        totals = ((scrape.time, sum_series(scrape.text or "", name, **labels)) for scrape in scrapes)
        failures[kind] = [(time, total - before) for (_, before), (time, total) in pairwise(totals) if total > before]
    return failures


def format_backlog(shift: Shift, requests: Sequence[Request], failures: Failures) -> Iterator[str]:
    """Yield a row for each minute, the rollouts, and until when requests were late and writes failed."""

    def format_minute(times: Sequence[float]) -> str:
        return f"minute {(max(times) - shift.start) / 60.0:.1f}" if times else "never"

    yield from _format_minutes(shift, requests, failures)
    yield ""
    for time, settings in shift.settings[1:]:
        values = f"{settings.concurrency} workers, QPS {settings.qps:g}, {settings.cpu_limit_cores} cores"
        yield f"Rollout at {format_minute([time])}: {values}"
    late = [request for request in requests if request.is_late]
    waits = [turn for request in late for turn in request.turns if turn.until - turn.since >= _MIN_TURN_SECONDS]
    yield f"Rollouts: {len(shift.settings) - 1}"
    workers = [settings.concurrency for _, settings in shift.settings]
    yield f"Workers: {' -> '.join(map(str, workers))}"
    yield f"Steps back: {sum(after < before for before, after in pairwise(workers))}"
    yield f"Late requests: {len(late)} of {len(requests)}"
    yield f"The last late request arrived: {format_minute([request.turns[0].since for request in late])}"
    yield f"A late request last waited: {format_minute([turn.until for turn in waits])}"
    for kind, increases in failures.items():
        last = format_minute([time for time, _ in increases])
        yield f"All {kind}: {sum(count for _, count in increases)}; the last: {last}"
    yield from (f"Problem of the driver: {problem}" for problem in shift.problems)


def _format_minutes(shift: Shift, requests: Sequence[Request], failures: Failures) -> Iterator[str]:
    def get_minute(time: float) -> int:
        return int((time - shift.start) // 60.0)

    yield from table("minute", "workers at its end", "new requests", "of these, late", "median delay", *failures)
    for minute in range(get_minute(shift.end - 1.0) + 1):
        workers = [settings.concurrency for time, settings in shift.settings if get_minute(time) <= minute][-1]
        new = [request for request in requests if get_minute(request.turns[0].since) == minute]
        delay = f"{statistics.median(request.delay_seconds for request in new):.0f} s" if new else ""
        counts = [sum(count for time, count in own if get_minute(time) == minute) for own in failures.values()]
        yield row(minute, workers, len(new), sum(request.is_late for request in new), delay, *counts)


def list_ends(shift: Shift, requests: Sequence[Request], said: Sequence[Said]) -> list[EstimatedEnd]:
    """Return one source's readings of a draining backlog, by the rules of the closed loop in `make regret`."""
    readings = []
    for reading in list_readings(said):
        outlook = (reading.incident or {}).get("outlook") or {}
        readings.append(_Reading(seconds=reading.time, clears_seconds=outlook.get("clears_at")))
    times = (shift.start + seconds for seconds in range(0, int(shift.end - shift.start), _SAMPLE_SECONDS))
    samples = [_take_sample(requests, time) for time in times]
    faults = [happening.since for happening in shift.happenings if happening.causes]
    rollouts = [time for time, _ in shift.settings[1:]]
    return list(list_estimated_ends(samples, readings, [*faults, *rollouts]))


def _take_sample(requests: Sequence[Request], time: float) -> _Sample:
    late_count = owed_turns = 0
    for request in requests:
        if any(turn.since <= time < turn.until for turn in request.turns):
            past_turns = [Turn(turn.since, min(turn.until, time)) for turn in request.turns if turn.since <= time]
            late_count += replace(request, turns=past_turns).is_late
            owed_turns += sum(turn.until > time for turn in request.turns)
    return _Sample(time, late_count, owed_turns)


def format_ends(shift: Shift, source: str, readings: Sequence[EstimatedEnd]) -> Iterator[str]:
    """Yield each reading, and the two shares that have to reach four of five."""
    for reading in readings:
        minute = (reading.seconds - shift.start) / 60.0
        said = "no end" if reading.estimated_seconds is None else f"{reading.estimated_seconds:.0f} s"
        verdict = "" if reading.is_right else ", missed"
        yield f"{source}, minute {minute:.2f}: said {said}, true {reading.true_seconds:.0f} s{verdict}"
    end_count = sum(reading.estimated_seconds is not None for reading in readings)
    right_count = sum(reading.is_right for reading in readings)
    yield f"{source}: readings of a draining backlog that have an end: {_format_share(end_count, len(readings))}"
    yield f"{source}: ends within a factor of 1.5 or a minute: {_format_share(right_count, end_count)}"


def _format_share(count: int, total: int) -> str:
    return f"{count} of {total} ({100 * count / total:.0f} %)" if total else "none"
