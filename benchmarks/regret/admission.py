"""Admission of limited capacity: a webhook for Pods, or a priority level of the API server."""

from collections import deque
from dataclasses import dataclass
from heapq import heapreplace
from http import HTTPStatus
from typing import Final

from advisor.simulator.queueing.types import to_ns
from advisor.simulator.world.api_client import Request, Status

WEBHOOK_ERROR: Final = (
    'Internal error occurred: failed calling webhook "pods.policy.example.com": failed to call webhook: '
    'Post "https://policy.policy.svc:443/validate": context deadline exceeded'
)


@dataclass(frozen=True, slots=True)
class Webhook:
    """Judges `seats` new Pods at a time, each for `seconds`. After the timeout, a creation fails with status 500."""

    seats: int
    seconds: float
    timeout_seconds: float

    def __str__(self) -> str:
        return f"webhook, {self.seats} seats of {self.seconds:.2f} s, timeout {self.timeout_seconds:g} s"


@dataclass(frozen=True, slots=True)
class PriorityLevel:
    """Serves `seats` writes at a time, each for `seconds`. A write that finds the queue full gets status 429."""

    seats: int
    seconds: float
    queue_length: int

    def __str__(self) -> str:
        return f"priority level, {self.seats} seats of {self.seconds:.2f} s, queue of {self.queue_length}"


class AdmissionQueue:
    """The seats of one run; first come, first served. During an outage, a webhook refuses every Pod immediately."""

    def __init__(self, limit: Webhook | PriorityLevel, outage_seconds: tuple[float, float] = (0.0, 0.0)) -> None:
        self._outage_ns = range(*map(to_ns, outage_seconds))
        self.failures = 0  # timeouts and 429s, without those of Events, for which nobody waits
        self._limit = limit
        self._hold_ns = to_ns(limit.seconds)
        self._free_ns = [0] * limit.seats  # a heap
        self._queued_until_ns: deque[int] = deque()

    @property
    def shared_free_ns(self) -> int:
        """When another client's Pod would get a seat. The priority level is the operator's own."""
        return self._free_ns[0] if isinstance(self._limit, Webhook) else 0

    def admit(self, now_ns: int, request: Request) -> tuple[int, int]:
        """Return the time and the status of a request's response."""
        if isinstance(self._limit, PriorityLevel):
            if request.kind != "Lease":
                return self._take_seat(now_ns, request, self._limit)
        elif (request.verb, request.kind) == ("POST", "Pod"):
            return self._judge_pod(now_ns, self._limit)
        return now_ns, Status.OK

    def _judge_pod(self, now_ns: int, webhook: Webhook) -> tuple[int, int]:
        if now_ns in self._outage_ns:
            return now_ns, HTTPStatus.INTERNAL_SERVER_ERROR.value
        done_ns, deadline_ns = max(now_ns, self._free_ns[0]) + self._hold_ns, now_ns + to_ns(webhook.timeout_seconds)
        if done_ns > deadline_ns:
            self.failures += 1
            return deadline_ns, HTTPStatus.INTERNAL_SERVER_ERROR.value
        heapreplace(self._free_ns, done_ns)
        return done_ns, Status.OK

    def _take_seat(self, now_ns: int, request: Request, level: PriorityLevel) -> tuple[int, int]:
        queued = self._queued_until_ns
        while queued and queued[0] <= now_ns:
            queued.popleft()
        if len(queued) >= level.queue_length:
            self.failures += request.kind != "Event"
            return now_ns, Status.TOO_MANY_REQUESTS
        seated_ns = max(now_ns, self._free_ns[0])
        queued.append(seated_ns)
        heapreplace(self._free_ns, seated_ns + self._hold_ns)
        # The time in the seat is that of the write, which the client has counted already.
        return seated_ns, Status.OK
