"""Leader election by a lease, as client-go's ``tools/leaderelection``.

Replicas add no throughput: a standby starts no worker, and the process of a leader that loses its lease ends.
"""

from dataclasses import dataclass
from enum import Enum

from advisor.simulator.queueing.types import NANOSECONDS_PER_SECOND

_LEASE_NS = 15 * NANOSECONDS_PER_SECOND
_RENEW_NS = 10 * NANOSECONDS_PER_SECOND
_RETRY_NS = 2 * NANOSECONDS_PER_SECOND


class Role(Enum):
    """Role of a candidate."""

    STANDBY = "standby"
    LEADER = "leader"
    # It was the leader and could not renew in time; its process ends.
    LOST = "lost"


@dataclass(slots=True)
class Lease:
    """The shared lease object.

    Attributes:
        holder: identity of the leader; "" before the first one and after a release.
        renewed_ns: when it was last acquired or renewed; None before the first leader.
    """

    holder: str = ""
    renewed_ns: int | None = None
    transitions: int = 0


class Elector:
    """One candidate; its caller calls `tick` at `next_deadline_ns`.

    Args:
        lease_ns: time without a renewal after which others take over.
        renew_ns: how long a leader retries a failed renewal before it gives up.
        retry_ns: time between attempts, and between renewals.
    """

    def __init__(
        self, identity: str, *, lease_ns: int = _LEASE_NS, renew_ns: int = _RENEW_NS, retry_ns: int = _RETRY_NS
    ) -> None:
        self.identity = identity
        self.role = Role.STANDBY
        self._lease_ns = lease_ns
        self._renew_ns = renew_ns
        self._retry_ns = retry_ns
        self._next_try_ns = 0
        self._failing_since_ns: int | None = None
        self._seen: tuple[str, int | None] | None = None
        self._seen_at_ns = 0

    def next_deadline_ns(self) -> int | None:
        """Return when to try again, None after the lease was lost."""
        return None if self.role is Role.LOST else self._next_try_ns

    def tick(self, now_ns: int, lease: Lease, *, reachable: bool = True) -> Role:
        """Try to acquire or renew the lease; without a reachable API server that fails."""
        if self.role is Role.LOST or now_ns < self._next_try_ns:
            return self.role
        self._next_try_ns = now_ns + self._retry_ns
        if reachable and self._may_write(now_ns, lease):
            if lease.holder != self.identity and lease.renewed_ns is not None:
                lease.transitions += 1
            lease.holder, lease.renewed_ns = self.identity, now_ns
            self._failing_since_ns = None
            self.role = Role.LEADER
        elif self.role is Role.LEADER:
            if self._failing_since_ns is None:
                self._failing_since_ns = now_ns
            if now_ns - self._failing_since_ns >= self._renew_ns:
                self.role = Role.LOST
        return self.role

    def release(self, lease: Lease) -> None:
        """Release the lease, so that a standby can lead without waiting."""
        if lease.holder == self.identity:
            lease.holder = ""
        self.role = Role.LOST

    def _may_write(self, now_ns: int, lease: Lease) -> bool:
        """Whether the lease is free, its own, or expired by this candidate's clock."""
        if lease.holder in ("", self.identity):
            return True
        if (seen := (lease.holder, lease.renewed_ns)) != self._seen:
            self._seen, self._seen_at_ns = seen, now_ns
        return now_ns - self._seen_at_ns >= self._lease_ns
