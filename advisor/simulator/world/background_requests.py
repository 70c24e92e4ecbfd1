"""Requests that occupy no worker: Kubernetes events and the leader election lease.

They use rate limiters of their own and load the API server. controller-runtime up to 0.22 posts one event after the
other; from 0.23 on equal events form a series, which is posted once and patched once.
"""

from dataclasses import dataclass
from typing import Final

from advisor.knowledge.defaults import MAX_EVENTS_PER_OBJECT
from advisor.simulator.world.api_client import Call, Client
from advisor.simulator.world.virtual_time import EventLoop, ServerQueue

# Writes of one event series.
_WRITES: Final = 2
# controller-runtime's default retry period of the lease.
_RETRY_NS: Final = 2_000_000_000


class EventRecorder:
    """Writes the events that reconciles record."""

    __slots__ = ("_as_series", "_client", "_patch", "_post", "_seen", "_unwritten")

    def __init__(self, client: Client, *, as_series: bool) -> None:
        self._client = client
        self._as_series = as_series
        self._post = client.request("POST", "Event", client="events")
        self._patch = client.request("PATCH", "Event", client="events")
        self._seen: dict[tuple[str, str], int] = {}
        self._unwritten = 0  # without series: the event that is being sent, and those that wait for it

    def record(self, key: str, reason: str) -> None:
        """Record an event of an object."""
        event = (key, reason if self._as_series else "")
        seen = self._seen
        count = seen.get(event, 0)
        if not self._as_series:
            if count < MAX_EVENTS_PER_OBJECT:
                seen[event] = count + 1
                self._unwritten += 1
                if self._unwritten == 1:
                    self._client.call(self._post, self._send_next)
            return
        # The first event is posted, the second patches it into a series; later ones need no request.
        if count < _WRITES:
            seen[event] = count + 1
            self._client.call(self._patch if count else self._post)

    def start(self) -> None:
        """Start as a new process, without series and unsent events."""
        self._seen.clear()
        self._unwritten = 0

    def _send_next(self, _status: int) -> None:
        self._unwritten -= 1
        if self._unwritten:
            self._client.call(self._post, self._send_next)


class Lease(Call):
    """Renews the leader election lease while the process runs."""

    __slots__ = ("_client", "_engine", "is_held")

    def __init__(self, engine: EventLoop, client: Client) -> None:
        super().__init__()
        self._engine = engine
        self._client = client
        self.request = client.request("PUT", "Lease", client="lease")
        self.is_held = False

    def start(self) -> None:
        """Take the lease."""
        self.is_held = True
        self._renew(None)

    def stop(self) -> None:
        """Release the lease with the end of the process."""
        self.is_held = False

    def on_answer(self, status: int) -> None:
        """Schedule the next renewal, two seconds after the last one or immediately if that took longer."""
        engine = self._engine
        engine.at(max(engine.now_ns, self.sent_ns + _RETRY_NS), self._renew)

    def _renew(self, _: object) -> None:
        engine = self._engine
        self.attempt = 0
        self.sent_ns = engine.now_ns
        self.limited_ns = 0
        self._client.send(self)


@dataclass(slots=True)
class Standby:
    """A standby replica: it only reads the lease."""

    engine: EventLoop
    line: ServerQueue
    work_ns: int

    def start(self, _: object = None) -> None:
        """Read the lease now and every two seconds."""
        self.line.finish_ns(self.engine.now_ns, self.work_ns)
        self.engine.at(self.engine.now_ns + _RETRY_NS, self.start)
