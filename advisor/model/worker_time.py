"""The account of one controller's worker time: what it was for, and what it was spent in."""

import msgspec


class TimeShare(msgspec.Struct, frozen=True):
    """A part of the busy time, as the range (0..1) in which its share lies."""

    part: str
    low: float
    high: float


class PollLoad(msgspec.Struct, frozen=True, kw_only=True):
    """What the running objects of one controller ask of its workers."""

    controller: str
    running_count: int
    poll_seconds: float  # the mean time of one poll, at least
    pause_seconds: float  # between two polls of one object
    workers: float
    other_workers: float  # busy with anything else, on average

    @property
    def needed_workers(self) -> float:
        """The workers that the polls would keep busy if none of them had to queue."""
        return self.running_count * self.poll_seconds / (self.pause_seconds + self.poll_seconds)


class WorkerTime(msgspec.Struct, frozen=True, kw_only=True):
    """Where one controller's workers spent their time."""

    controller: str
    workers: float
    busy_workers: float
    purposes: tuple[TimeShare, ...] = ()  # changes, polls, resyncs, hot-key, retries, unknown; none without a log
    places: tuple[TimeShare, ...] = ()  # api_server, client_limiter, cpu, external, rest
    polls: PollLoad | None = None  # with the most objects that ran at the same time
    pod_seconds: float | None = None  # the worker-seconds for each Pod that it created; null without object changes
    update_seconds: float | None = None  # those for one update of a status; only beside `pod_seconds`

    def get(self, part: str) -> TimeShare:
        """Return the share of a purpose or a place; zero if it has none."""
        shares = (share for share in (*self.purposes, *self.places) if share.part == part)
        return next(shares, TimeShare(part, 0.0, 0.0))
