"""Rate limiters of client-go: retry delays for failed keys, and the client's token buckets.

Every request takes its token immediately; if the balance becomes negative, the request gets the time when it may start.
The arithmetic is that of ``golang.org/x/time/rate`` on amd64, operation by operation, so that ready times are equal to
the nanosecond.
"""

import math
import struct
from collections.abc import Iterator

from advisor.simulator.queueing.types import NANOSECONDS_PER_SECOND, RetryLimiter

DEFAULT_CLIENT_QPS = 5.0
DEFAULT_CLIENT_BURST = 10

_LONGEST_WAIT_NS = 2**63 - 1


def _seconds(nanoseconds: int) -> float:
    """Convert to seconds with the rounding of Go's Duration.Seconds."""
    if nanoseconds < 0:
        return -_seconds(-nanoseconds)
    whole, rest = divmod(nanoseconds, NANOSECONDS_PER_SECOND)
    return whole + rest / 1e9


class TokenBucket:
    """A token bucket that starts full and refills continuously up to `burst`.

    In any interval of T seconds at most burst + qps x T requests pass. A clock that steps back adds no tokens for the
    step.
    """

    __slots__ = ("_balance", "_last_ns", "_last_ready_ns", "burst", "qps")

    def __init__(self, qps: float, burst: int) -> None:
        """Create a full bucket; the rate is not rounded as in client-go, see `client_bucket`.

        Raises:
            ValueError: the rate is not finite and above zero, or the burst is below 1.
        """
        if not 0.0 < qps < math.inf:
            raise ValueError(f"qps must be finite and above 0, not {qps}")
        if burst < 1:
            raise ValueError(f"burst must be at least 1, not {burst}")
        self.qps = float(qps)
        self.burst = float(burst)
        self._balance = self.burst
        self._last_ns = 0
        self._last_ready_ns = 0

    def reserve(self, now_ns: int) -> int:
        """Take a token and return when the request may start."""
        balance = self._balance
        elapsed_ns = now_ns - self._last_ns
        if elapsed_ns > 0:
            balance += (elapsed_ns / 1e9 if elapsed_ns < NANOSECONDS_PER_SECOND else _seconds(elapsed_ns)) * self.qps
            if balance > self.burst:  # min() takes a tenth of the whole call
                balance = self.burst
        balance -= 1.0
        ready_ns = now_ns
        if balance < 0.0:
            wait_ns = -balance / self.qps * 1e9
            whole_ns = int(wait_ns) if wait_ns < _LONGEST_WAIT_NS else _LONGEST_WAIT_NS
            ready_ns += whole_ns
        self._balance = balance
        self._last_ns = now_ns
        self._last_ready_ns = ready_ns
        return ready_ns

    def reserve_until(self, now_ns: int, deadline_ns: int) -> int | None:
        """Take a token and return when the request may start; None if only after its deadline."""
        wait_ns = self._wait_ns(1.0 - self.tokens(now_ns))
        if deadline_ns <= now_ns or wait_ns > deadline_ns - now_ns:
            return None
        return self.reserve(now_ns)

    def cancel(self, ready_ns: int, now_ns: int) -> None:
        """Return the token of a request that stops waiting; call it once for each.

        Later reservations reduce the returned part, as in Go: with one or more at full rate nothing is returned. If the
        request was ready before, nothing is returned either.
        """
        if ready_ns < now_ns:
            return
        restored = 1.0 - _seconds(self._last_ready_ns - ready_ns) * self.qps
        if restored <= 0.0:
            return
        self._balance = min(self.tokens(now_ns) + restored, self.burst)
        self._last_ns = now_ns
        if ready_ns == self._last_ready_ns:
            previous_ns = ready_ns - self._wait_ns(1.0)
            if previous_ns >= now_ns:
                self._last_ready_ns = previous_ns

    def tokens(self, now_ns: int) -> float:
        """Return the balance at a time; negative while requests wait."""
        if now_ns <= self._last_ns:
            return self._balance
        return min(self._balance + _seconds(now_ns - self._last_ns) * self.qps, self.burst)

    def _wait_ns(self, tokens: float) -> int:
        """Return the whole nanoseconds in which the bucket refills this many tokens."""
        if tokens <= 0.0:
            return 0
        wait_ns = tokens / self.qps * 1e9
        return int(wait_ns) if wait_ns < _LONGEST_WAIT_NS else _LONGEST_WAIT_NS


def client_bucket(qps: float, burst: int) -> TokenBucket | None:
    """Create the full bucket of a client-go REST client; None without a limiter.

    Args:
        qps: 0 for client-go's default, negative for no limiter; rounded to single precision as in client-go.
        burst: 0 for client-go's default.

    Raises:
        ValueError: `burst` is negative, or `qps` is not finite or beyond single precision.
    """
    try:
        (rounded,) = struct.unpack("<f", struct.pack("<f", qps))
    except OverflowError:
        rounded = math.copysign(math.inf, qps)  # as in Go
    if rounded < 0.0:
        return None
    return TokenBucket(rounded or DEFAULT_CLIENT_QPS, burst or DEFAULT_CLIENT_BURST)


class ClientBuckets:
    """One bucket for each client and kind; client-go has no common limit."""

    __slots__ = ("_buckets", "_burst", "_qps", "_seen")

    def __init__(self, qps: float, burst: int) -> None:
        """Set the parameters of every bucket, as for `client_bucket`."""
        client_bucket(qps, burst)
        self._qps = qps
        self._burst = burst
        self._buckets: dict[tuple[str, str], TokenBucket] = {}
        self._seen: dict[tuple[str, str], TokenBucket | None] = {}

    def bucket(self, client: str, kind: str) -> TokenBucket | None:
        """Return the bucket of a request, None without a limiter.

        A subresource ("Pod/status") shares its kind's bucket.
        """
        try:
            return self._seen[client, kind]
        except KeyError:
            return self._first_use(client, kind)

    def items(self) -> Iterator[tuple[tuple[str, str], TokenBucket]]:
        """Return client, kind and bucket, in order of first use."""
        yield from self._buckets.items()

    def _first_use(self, client: str, kind: str) -> TokenBucket | None:
        identity = (client, kind.partition("/")[0])
        bucket = self._buckets.get(identity) or client_bucket(self._qps, self._burst)
        if bucket is not None:
            self._buckets[identity] = bucket
        self._seen[client, kind] = bucket
        return bucket


BASE_DELAY_NS = 5_000_000
MAX_DELAY_NS = 1_000 * NANOSECONDS_PER_SECOND
OVERALL_QPS = 10.0
OVERALL_BURST = 100


class ExponentialLimiter:
    """A delay that doubles with each failure of a key, until `forget`."""

    __slots__ = ("_delays_ns", "_failures")

    def __init__(self, base_ns: int = BASE_DELAY_NS, max_ns: int = MAX_DELAY_NS) -> None:
        """Set the first and the longest delay.

        Raises:
            ValueError: one of them is not above zero.
        """
        if base_ns <= 0 or max_ns <= 0:
            raise ValueError(f"delays must be above 0 ns, not {base_ns} and {max_ns}")
        delays = [base_ns]
        while delays[-1] < max_ns:
            delays.append(delays[-1] * 2)
        delays[-1] = max_ns
        self._delays_ns = tuple(delays)
        self._failures: dict[str, int] = {}

    def when_ns(self, now_ns: int, key: str) -> int:
        """Count one more failure of the key and return its delay in nanoseconds."""
        failures = self._failures.get(key, 0)
        self._failures[key] = failures + 1
        delays = self._delays_ns
        return delays[failures] if failures < len(delays) else delays[-1]

    def forget(self, key: str) -> None:
        """Drop the key's failures."""
        self._failures.pop(key, None)

    def num_requeues(self, key: str) -> int:
        """Failures counted since the key was last forgotten."""
        return self._failures.get(key, 0)

    def __len__(self) -> int:
        """Return the number of keys with failures, including those after a terminal error."""
        return len(self._failures)


class OverallBucketLimiter:
    """A common token bucket: each failure of any key takes one token."""

    __slots__ = ("bucket",)

    def __init__(self, qps: float = OVERALL_QPS, burst: int = OVERALL_BURST) -> None:
        """Set the parameters of the bucket."""
        self.bucket = TokenBucket(qps, burst)

    def when_ns(self, now_ns: int, key: str) -> int:
        """Take one token and return the wait for it in nanoseconds."""
        return self.bucket.reserve(now_ns) - now_ns

    def forget(self, key: str) -> None:
        """Do nothing: tokens are not returned."""

    def num_requeues(self, key: str) -> int:
        """Return 0: failures are not counted by key."""
        return 0


class MaxOfLimiter:
    """The longest delay of several limiters, each of which counts every failure."""

    __slots__ = ("_limiters",)

    def __init__(self, *limiters: RetryLimiter) -> None:
        self._limiters = limiters

    def when_ns(self, now_ns: int, key: str) -> int:
        """Count a failure in every limiter and return the longest delay in nanoseconds."""
        return max((limiter.when_ns(now_ns, key) for limiter in self._limiters), default=0)

    def forget(self, key: str) -> None:
        """Drop the key's failures in every limiter."""
        for limiter in self._limiters:
            limiter.forget(key)

    def num_requeues(self, key: str) -> int:
        """Return the highest failure count of all limiters."""
        return max((limiter.num_requeues(key) for limiter in self._limiters), default=0)


def default_priority_limiter() -> ExponentialLimiter:
    """Return the default limiter of the priority queue: 5 ms doubling to 1000 s."""
    return ExponentialLimiter()


def default_classic_limiter() -> MaxOfLimiter:
    """Return the default limiter of the classic queue, with a common 10/s limit."""
    return MaxOfLimiter(ExponentialLimiter(), OverallBucketLimiter())
