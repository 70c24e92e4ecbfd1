"""What only the API server's counters show: calls that skipped a webhook, and requests that a level rejected.

Times are Unix seconds. They are those of the reads of the API server before the first and after the last event.
"""

import msgspec


class UncheckedCalls(msgspec.Struct, frozen=True, kw_only=True):
    """A time in which calls to an admission webhook failed open, so that their objects were admitted without it."""

    webhook: str
    since: float
    until: float
    count: int  # of all clients
    is_over: bool  # whether the API server has been read for some minutes since
    is_immediate: bool = False  # most failed too quickly for a timeout, as when the webhook has no ready Pod
    # An estimate of the operator's creations among the timeouts. Null if the calls' times cannot show whose they were.
    own_count: int | None = None
    is_lower_bound: bool = False  # an API server may not have been read, so `count` can be too low

    @property
    def can_be_own(self) -> bool:
        """Whether objects that the operator has created can be among them."""
        return self.own_count != 0


class LevelRejections(msgspec.Struct, frozen=True, kw_only=True):
    """A time in which a priority level rejected API requests, and the operator got answers 429 that fit them."""

    level: str
    since: float
    until: float
    count: int  # of all clients
    own_count: int  # the operator's answers 429
    is_lower_bound: bool = False  # an API server may not have been read, so `count` can be too low
