"""Delay that is estimated from metrics, and the watcher's answers about the same time."""

from advisor.delay.measure import LateWait, Measure
from advisor.model.incident import Delay, DelayOrigin, Incident, Objective, Request, RequestKind
from advisor.model.signal import Window
from advisor.sources.recordings.sidecar import RecentRequests

OBJECTIVE = Objective()
ONGOING = Incident(since=10_000.0, until=None, last_late=10_200.0, delay_seconds=40.0, longest_seconds=60.0)


def estimate(now, *waits, start=9000.0, **changed):
    """What metrics show; each wait is a begin and an end, and stands for three requests."""
    late = [LateWait(since, until, until - since, 10.0, until == now, 3.0) for since, until in waits]
    delay = Delay(objective=OBJECTIVE, origin=DelayOrigin.METRICS, met_ratio=0.5)
    return Measure(delay, now, late, lambda *_: 0.0, True, observed=[Window(start, now)], **changed)


def list_times(entry):
    """Return the start, the last late request and the end of each incident."""
    return [(found.incident.since, found.incident.last_late, found.incident.until) for found in entry.incidents]


def sum_estimated(rows):
    return sum(row.interval.estimated_seconds for row in rows if row.step_seconds == 15)


def answer(now, *requests, **changed):
    """Return the answer of a watcher that has observed since 10,000 s."""
    return RecentRequests(time=now, observed_since=10_000.0, requests=requests, **changed)


def make_request(name="a", **times):
    return Request(kind=RequestKind.RAYJOB, subject=f"RayJob team/{name}", key="1", **times)
