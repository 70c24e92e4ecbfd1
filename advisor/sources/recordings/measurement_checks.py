"""Refuses measurements that no watcher can have made; times are Unix seconds."""

from collections.abc import Iterable, Sequence
from datetime import datetime
from itertools import pairwise
from typing import Final

import msgspec

from advisor.delay.job_queue import MAX_RISK_TIMES
from advisor.model.harm import Harm
from advisor.model.incident import Request
from advisor.model.measurements import Measurements
from advisor.sources.text.log_time import SECONDS_BELOW

_MAX_VALUES: Final = 3_000_000
"""Twice what a watcher's full history has. A decoded value takes up to thirty times the memory of its text."""
_MAX_DOWNTIMES: Final = 200
"""Twice what a watcher keeps."""
_MAX_PODS: Final = 2**40
"""The replicas of a worker group are a 32-bit number."""
_LATER_SECONDS: Final = 86_400.0
"""A watcher measures on after its last scrape, and its clock may have been set back."""


def decode_measurements(text: bytes, end: float | None) -> Measurements:
    """Return the measurements of a recording with that end; a ValueError or one of msgspec if they are impossible."""
    if text.count(b",") > _MAX_VALUES:
        raise ValueError(f"it has more than {_MAX_VALUES:,} values")
    measured = msgspec.json.decode(text, type=Measurements)
    check_requests((*measured.finished, *measured.unfinished), measured.downtimes, end)
    check_harms(measured.harms, measured.risk_times, end)
    times = [measured.requests_since, measured.objects_since, *(time for span in measured.unwatched for time in span)]
    for reason in measured.reasons:
        if not (reason.objects and reason.summary):
            raise ValueError("a reason has no object or no summary")
        instants = (reason.first_seen, reason.last_seen, reason.retry_by or reason.last_seen)
        times += (datetime.fromisoformat(instant).timestamp() for instant in instants)
    _check_times(times, None)
    return measured


def check_requests(requests: Sequence[Request], downtimes: Sequence[tuple[float, float]], end: float | None) -> None:
    """Raise a ValueError for requests or downtimes that are impossible at the end of an observation."""
    if any(not 0 <= request.pod_count <= _MAX_PODS for request in requests):
        raise ValueError("a pod_count is negative or too large")
    if any((request.deadline_seconds or 0.0) < 0.0 for request in requests):
        raise ValueError("a deadline_seconds is negative")
    if len(downtimes) > _MAX_DOWNTIMES:
        raise ValueError(f"there are more than {_MAX_DOWNTIMES} downtimes")
    if not _are_in_order(downtimes):
        raise ValueError("the downtimes are not in order")
    turns = (turn for request in requests for turn in request.list_turns(0.0))
    _check_times((time for span in (*turns, *downtimes) for time in span), end)
    _check_times((request.held_since or 0.0 for request in requests), end)


def check_harms(harms: Sequence[Harm], risk_times: Sequence[tuple[float, float]], end: float | None) -> None:
    """Raise a ValueError for harms or times at risk that are impossible at the end of an observation."""
    if any(harm.seconds <= 0.0 for harm in harms):
        raise ValueError("a harm does not end after its begin")
    if any(not 1 <= harm.count <= _MAX_PODS for harm in harms):
        raise ValueError("the count of a harm is below 1 or too large")
    if any(not 0.0 <= harm.earlier_seconds <= harm.since for harm in harms):
        raise ValueError("the earlier_seconds of a harm are negative or too many")
    if len(risk_times) > MAX_RISK_TIMES:
        raise ValueError(f"there are more than {MAX_RISK_TIMES} times at risk")
    if not _are_in_order(risk_times):
        raise ValueError("the times at risk are not in order")
    _check_times((time for harm in harms for time in (harm.since, harm.until)), end)
    _check_times((time for span in risk_times for time in span), end)


def _are_in_order(spans: Iterable[tuple[float, float]]) -> bool:
    return all(earlier <= later for earlier, later in pairwise(time for span in spans for time in span))


def _check_times(times: Iterable[float], end: float | None) -> None:
    for time in times:
        if not 0.0 <= time < SECONDS_BELOW:
            raise ValueError("a time is not in Unix seconds")
        if end is not None and time > end + _LATER_SECONDS:
            raise ValueError(f"the time {time:.0f} is long after the end of the observation")
