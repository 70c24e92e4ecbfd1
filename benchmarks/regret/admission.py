"""Admission of limited capacity: a webhook, or a priority level of the API server."""

from collections import deque
from dataclasses import dataclass
from heapq import heapreplace
from http import HTTPStatus
from random import Random
from typing import Final

from advisor.simulator.queueing.types import to_ns
from advisor.simulator.world.api_client import Admit, Request, Status

WEBHOOK_NAME: Final = "pods.policy.example.com"
WEBHOOK_ERROR: Final = (
    f'Internal error occurred: failed calling webhook "{WEBHOOK_NAME}": failed to call webhook: '
    'Post "https://policy.policy.svc:443/validate": context deadline exceeded'
)


@dataclass(frozen=True, slots=True)
class Webhook:
    """Judges `seats` new Pods at a time, each for `seconds`. After the timeout, a creation fails with status 500."""

    seats: int
    seconds: float
    timeout_seconds: float
    is_failing_open: bool = False  # failurePolicy Ignore: after the timeout, the write is admitted unchecked instead
    is_for_every_write: bool = False  # it also judges all other creations and updates, except those of the lease
    hang_ratio: float = 0.0  # the share of calls that get no answer, at any load

    def __str__(self) -> str:
        text = f"webhook, {self.seats} seats of {self.seconds:.2f} s, timeout {self.timeout_seconds:g} s"
        if self.is_failing_open:
            text += ", fails open"
        if self.is_for_every_write:
            text += ", judges every write"
        if self.hang_ratio:
            text += f", {self.hang_ratio:.0%} hang"
        return text

    def is_called_for(self, request: Request) -> bool:
        """Whether its rules match a request."""
        if self.is_for_every_write:
            return request.verb != "DELETE" and request.kind != "Lease"
        return (request.verb, request.kind) == ("POST", "Pod")


@dataclass(frozen=True, slots=True)
class PriorityLevel:
    """Serves `seats` writes at a time, each for `seconds`. A write that finds the queue full gets status 429."""

    seats: int
    seconds: float
    queue_length: int

    def __str__(self) -> str:
        return f"priority level, {self.seats} seats of {self.seconds:.2f} s, queue of {self.queue_length}"


def _accept(now_ns: int, _request: Request) -> tuple[int, int]:
    return now_ns, Status.OK


class AdmissionQueue:
    """The seats of one run; first come, first served. During an outage, a webhook refuses every Pod immediately."""

    def __init__(self, limit: Webhook | PriorityLevel, outage_seconds: tuple[float, float] = (0.0, 0.0)) -> None:
        self._outage_ns = range(*map(to_ns, outage_seconds))
        self.failures = 0  # timeouts and 429s, without random hangs, and without Events, for which nobody waits
        self.skips = 0  # calls that failed open
        self._random = Random(str(limit))
        self._limit = limit
        self._hold_ns = to_ns(limit.seconds)
        self._free_ns = [0] * limit.seats  # a heap
        self._queued_until_ns: deque[int] = deque()

    @property
    def shared_free_ns(self) -> int:
        """When another client's Pod would get a seat. The priority level is the operator's own."""
        return self._free_ns[0] if isinstance(self._limit, Webhook) else 0

    def admit(self, now_ns: int, request: Request, execute: Admit = _accept) -> tuple[int, int]:
        """Return the time and the status of a request's response. A priority level's seat is held during `execute`."""
        if isinstance(self._limit, PriorityLevel):
            if request.kind != "Lease":
                return self._take_seat(now_ns, request, self._limit, execute)
        elif self._limit.is_called_for(request):
            return self._judge(now_ns, request, self._limit)
        return now_ns, Status.OK

    def _judge(self, now_ns: int, request: Request, webhook: Webhook) -> tuple[int, int]:
        if now_ns in self._outage_ns:
            return now_ns, self._fail_call(webhook)
        done_ns, deadline_ns = max(now_ns, self._free_ns[0]) + self._hold_ns, now_ns + to_ns(webhook.timeout_seconds)
        if self._random.random() < webhook.hang_ratio:
            return deadline_ns, self._fail_call(webhook)
        if done_ns > deadline_ns:
            self.failures += request.kind != "Event"
            return deadline_ns, self._fail_call(webhook)
        heapreplace(self._free_ns, done_ns)
        return done_ns, Status.OK

    def _fail_call(self, webhook: Webhook) -> int:
        """Return the status of a write that the webhook has not answered."""
        if not webhook.is_failing_open:
            return HTTPStatus.INTERNAL_SERVER_ERROR.value
        self.skips += 1
        return Status.OK

    def _take_seat(self, now_ns: int, request: Request, level: PriorityLevel, execute: Admit) -> tuple[int, int]:
        queued = self._queued_until_ns
        while queued and queued[0] <= now_ns:
            queued.popleft()
        if len(queued) >= level.queue_length:
            self.failures += request.kind != "Event"
            return now_ns, Status.TOO_MANY_REQUESTS
        seated_ns = max(now_ns, self._free_ns[0])
        queued.append(seated_ns)
        done_ns, status = execute(seated_ns, request)
        heapreplace(self._free_ns, done_ns + self._hold_ns)
        # The further time in the seat is that of the write, which the client has counted already.
        return done_ns, status
