"""The operator's connections in virtual time: requests, watches and calls to Ray dashboards."""

from collections.abc import Callable
from dataclasses import dataclass
from heapq import heappush
from typing import Any, Final, Protocol

from advisor.simulator.parameters import WorldParameters
from advisor.simulator.queueing.rate_limiters import ClientBuckets, TokenBucket
from advisor.simulator.queueing.types import to_ns
from advisor.simulator.world.virtual_time import CpuQuota, EventLoop, ServerQueue

# client-go retries a request at most ten times (client-go rest/request.go, maxRetries).
MAX_ATTEMPTS = 11


class Random(Protocol):
    """A source of random numbers, uniform in [0, 1)."""

    def random(self) -> float:
        """Return the next number."""
        ...


class Status:
    """Response codes that a reconcile distinguishes. Conflicts are detected where the object is stored."""

    OK: Final = 200
    TOO_MANY_REQUESTS: Final = 429


# A global name is quicker than an attribute.
_OK: Final = Status.OK


@dataclass(frozen=True, slots=True)
class Refusal:
    """A share of requests that fail."""

    ratio: float
    status: int


@dataclass(slots=True)
class RequestCounts:
    """Counters of the requests with one verb on one kind."""

    requests: int = 0  # completed requests, each counted once, however many attempts it took
    attempts: int = 0  # requests sent, retries included
    limiter_ns: int = 0
    api_ns: int = 0  # time besides the limiter: API server, pauses before retries, reading the response


class Request:
    """A type of request. It holds its own counters, so that a request needs no look-up."""

    __slots__ = ("bucket", "choices", "client", "counts", "delays_ns", "kind", "refusal", "usual_ns", "verb")

    def __init__(self, verb: str, kind: str, client: str, delays_ns: tuple[int, ...]) -> None:
        self.verb = verb
        self.kind = kind
        self.client = client
        # Response times outside the server's queue, of which each request draws one: current and usual.
        self.delays_ns = self.usual_ns = delays_ns
        self.choices = float(len(delays_ns))
        self.bucket: TokenBucket | None = None  # token bucket of that client and kind; None without a limiter
        self.refusal: Refusal | None = None
        self.counts = RequestCounts()  # shared by requests that differ only in their refusal


Admit = Callable[[int, Request], tuple[int, int]]
"""Takes the time at which a request would be answered, and returns the time and the status of its response."""


class Call:
    """A request in progress, with its callback. Not a protocol, whose fields compiled code reads by name."""

    __slots__ = ("_callback", "attempt", "cpu_ns", "limited_ns", "request", "sent_ns")

    request: Request  # the sender sets it, and `sent_ns`

    def __init__(self, callback: Callable[[int], None] | None = None) -> None:
        self._callback = callback
        self.sent_ns = 0
        self.limited_ns = 0  # wait in the rate limiter so far; the sender sets 0 before it uses the call again
        self.cpu_ns = 0  # time spent on reading the last response
        self.attempt = 0

    def on_answer(self, status: int) -> None:
        """Handle the final response."""
        if self._callback is not None:
            self._callback(status)


class Client:
    """Sends requests in virtual time."""

    def __init__(
        self, engine: EventLoop, line: ServerQueue, cpu: CpuQuota, world: WorldParameters, random: Random
    ) -> None:
        self._engine = engine
        self._heap = engine.heap()
        self._line = line
        self._cpu = cpu
        self._draw = random.random
        self._buckets: ClientBuckets | None = None
        self._work_ns = to_ns(world.server_work_seconds)
        self._request_seconds = world.request_seconds
        self._spread = world.request_spread
        self._faults = faults = world.faults
        self._retry_after_ns = to_ns(faults.retry_after_seconds)
        # CPU time of one request; without a quota it is a part of the delay.
        self.cpu_ns = to_ns(world.request_cpu_seconds)
        self._is_limited = cpu.limit_cores is not None and self.cpu_ns > 0
        self._after_reading = self._apply_faults if faults.throttled_ratio or faults.pod_refused_ratio else self._accept
        self._on_answer = self._read if self._is_limited else self._after_reading
        self._on_admitted = self._on_answer
        self._admit: Admit | None = None
        self._on_ready = self._arrive
        self.requests: list[Request] = []  # all types of requests, without variants that share their counters
        self._variants: list[Request] = []

    def request(self, verb: str, kind: str, *, client: str = "typed") -> Request:
        """Create a type of request."""
        known = self._request_seconds
        names = (f"{verb} {kind}", verb, "POST")
        seconds = next((known[name] for name in names if name in known), 0.0)
        own_ns = 0 if self._is_limited else self.cpu_ns
        request = Request(verb, kind, client, tuple(to_ns(seconds * factor) + own_ns for factor in self._spread))
        self.requests.append(request)
        self._connect(request)
        return request

    def make_refusing_request(self, request: Request, refusal: Refusal) -> Request:
        """Return a variant of a request that fails at times. Both share their counters."""
        variant = Request(request.verb, request.kind, request.client, request.usual_ns)
        variant.refusal = refusal
        variant.counts = request.counts
        self._variants.append(variant)
        self._connect(variant)
        return variant

    def start(self, buckets: ClientBuckets) -> None:
        """Start as a new process with full buckets. Counters continue."""
        self._buckets = buckets
        for request in (*self.requests, *self._variants):
            self._connect(request)

    def limit_admission(self, admit: Admit) -> None:
        """Let a function delay or refuse all later requests, as a webhook or flow control does."""
        self._admit = admit
        self._on_answer = self._await_admission

    def stretch(self, factor: float) -> None:
        """Multiply the delays of all later requests. Their work in the server's queue stays the same."""
        for request in (*self.requests, *self._variants):
            request.delays_ns = tuple(round(duration_ns * factor) for duration_ns in request.usual_ns)

    def call(self, request: Request, callback: Callable[[int], None] | None = None) -> Call:
        """Send a request now; the callback gets the status of the final response."""
        call = Call(callback)
        call.request = request
        call.sent_ns = self._engine.now_ns
        self.send(call)
        return call

    def send(self, call: Call) -> None:
        """Send a request; `on_answer` is called with the response."""
        request = call.request
        request.counts.attempts += 1
        bucket = request.bucket
        engine = self._engine
        now_ns = engine.now_ns
        observer = engine.observer
        if observer is not None:
            observer.on_call_started(now_ns, call)
        if bucket is not None:
            ready_ns = bucket.reserve(now_ns)
            if ready_ns > now_ns:
                request.counts.limiter_ns += ready_ns - now_ns
                call.limited_ns += ready_ns - now_ns
                engine.at(ready_ns, self._on_ready, call)
                return
        if observer is not None:
            observer.on_limiter_passed(now_ns, call, request.verb, is_limited=bucket is not None)
        # Inlined `_arrive`: saves a call.
        draw, line, work_ns = self._draw, self._line, self._work_ns
        delay_ns = request.delays_ns[int(draw() * request.choices)]
        free_ns = line.free_ns
        line.free_ns = free_ns = (now_ns if free_ns < now_ns else free_ns) + work_ns  # max() is slower
        line.served += 1
        line.busy_ns += work_ns
        engine.scheduled = number = engine.scheduled + 1
        heappush(self._heap, (free_ns + delay_ns, number, self._on_answer, call))

    def _arrive(self, call: Call) -> None:
        request = call.request
        delay_ns = request.delays_ns[int(self._draw() * request.choices)]
        engine = self._engine
        if engine.observer is not None:
            engine.observer.on_limiter_passed(engine.now_ns, call, request.verb, is_limited=request.bucket is not None)
        engine.at(self._line.finish_ns(engine.now_ns, self._work_ns) + delay_ns, self._on_answer, call)

    def _connect(self, request: Request) -> None:
        if self._buckets is not None:
            request.bucket = self._buckets.bucket(request.client, request.kind)

    def _read(self, call: Call) -> None:
        """Take the CPU time of a request from the quota."""
        engine = self._engine
        now_ns = engine.now_ns
        done_ns = self._cpu.finish_ns(now_ns, self.cpu_ns)
        call.cpu_ns = done_ns - now_ns
        engine.at(done_ns, self._after_reading, call)

    def _apply_faults(self, call: Call) -> None:
        """Complete, retry or refuse a request in a run with faults."""
        faults, request = self._faults, call.request
        is_active = faults.are_active(self._engine.now_ns)
        is_throttled = faults.throttled_ratio and (not faults.throttled_kinds or request.kind in faults.throttled_kinds)
        if is_active and is_throttled and self._draw() < faults.throttled_ratio:
            self._retry(call)
            return
        refusal = request.refusal
        is_refused = refusal is not None and is_active and self._draw() < refusal.ratio
        self._finish(call, refusal.status if refusal is not None and is_refused else Status.OK)

    def _retry(self, call: Call) -> None:
        """Send a request again after status 429, or give up."""
        call.attempt += 1
        if call.attempt < MAX_ATTEMPTS:
            self._show(call, Status.TOO_MANY_REQUESTS, is_final=False)
            self._engine.at(self._engine.now_ns + self._retry_after_ns, self.send, call)
        else:
            self._finish(call, Status.TOO_MANY_REQUESTS)

    def _await_admission(self, call: Call) -> None:
        assert self._admit is not None
        answered_ns, status = self._admit(self._engine.now_ns, call.request)
        self._engine.at(answered_ns, self._end_admission, (call, status))

    def _end_admission(self, response: tuple[Call, int]) -> None:
        call, status = response
        if status == _OK:
            call.attempt = 0  # `_accept` expects no retries
            self._on_admitted(call)
        elif status == Status.TOO_MANY_REQUESTS:
            self._retry(call)
        else:
            self._finish(call, status)

    def _finish(self, call: Call, status: int) -> None:
        counts = call.request.counts
        counts.requests += 1
        counts.api_ns += self._engine.now_ns - call.sent_ns - call.limited_ns
        call.attempt = 0
        self._show(call, status, is_final=True)
        call.on_answer(status)

    def _accept(self, call: Call) -> None:
        """Complete a request in a run without faults: a short `_finish`."""
        counts = call.request.counts
        counts.requests += 1
        engine = self._engine
        counts.api_ns += engine.now_ns - call.sent_ns - call.limited_ns
        if engine.observer is not None:
            self._show(call, _OK, is_final=True)
        call.on_answer(_OK)

    def _show(self, call: Call, status: int, *, is_final: bool) -> None:
        engine = self._engine
        if engine.observer is not None:
            engine.observer.on_reply(engine.now_ns, call, call.request.verb, status, is_final=is_final)


class Dashboard:
    """All Ray dashboards: each call takes the same time or runs into its timeout."""

    __slots__ = ("_engine", "_faults", "_is_too_slow", "_random", "_seconds_ns", "_timeout_ns")

    def __init__(self, engine: EventLoop, world: WorldParameters, random: Random) -> None:
        self._engine = engine
        self._random = random
        self._faults = world.faults
        self._seconds_ns = to_ns(world.dashboard_seconds)
        self._timeout_ns = to_ns(world.dashboard_timeout_seconds)
        self._is_too_slow = self._seconds_ns >= self._timeout_ns

    def call(self) -> tuple[int, bool]:
        """Return the duration of one call in nanoseconds, and whether it succeeds."""
        faults = self._faults
        ratio = faults.dashboard_timeout_ratio
        if self._is_too_slow or (ratio and faults.are_active(self._engine.now_ns) and self._random.random() < ratio):
            return self._timeout_ns, False
        return self._seconds_ns, True


class Watch:
    """Delivers changes to the operator's cache after a lag. Decoding them takes CPU time from the quota."""

    def __init__(
        self, engine: EventLoop, line: ServerQueue, cpu: CpuQuota, world: WorldParameters, random: Random
    ) -> None:
        self._engine = engine
        self._heap = engine.heap()
        self._line = line
        self._cpu = cpu
        self._share = world.watch_share
        self._event_cpu_ns = to_ns(world.event_cpu_seconds)
        self._random = random.random
        self._lags_ns = tuple(to_ns(world.watch_lag_seconds * factor) for factor in world.watch_lag_spread)
        # With one possible lag no random number is drawn, so that deterministic runs need none.
        self._choices = float(len(self._lags_ns)) if len(self._lags_ns) > 1 else 0.0
        self._on_arrival = self._read

    def deliver(self, callback: Callable[[Any], None], argument: object) -> None:
        """Call back when the operator's cache has a change that was just written.

        The event waits for a share of the server's backlog.
        """
        seen_ns = self._engine.now_ns
        backlog_ns = self._line.free_ns - seen_ns
        if backlog_ns > 0:
            seen_ns += int(backlog_ns * self._share)
        self._deliver_with_lag(seen_ns, callback, argument)

    def write(self, work_ns: int, callback: Callable[[Any], None], argument: object) -> None:
        """Write on behalf of another client now; call back when the operator's cache has the change."""
        # Inlined `ServerQueue.finish_ns`: saves a call.
        line = self._line
        now_ns, free_ns = self._engine.now_ns, line.free_ns
        line.free_ns = written_ns = (now_ns if free_ns < now_ns else free_ns) + work_ns
        line.served += 1
        line.busy_ns += work_ns
        self._deliver_with_lag(written_ns, callback, argument)

    def _deliver_with_lag(self, written_ns: int, callback: Callable[[Any], None], argument: object) -> None:
        """Deliver an event with a random lag and with CPU time for decoding."""
        engine, draw, choices = self._engine, self._random, self._choices
        arrival_ns = written_ns + self._lags_ns[int(draw() * choices) if choices else 0]
        if self._event_cpu_ns:
            callback, argument = self._on_arrival, (callback, argument)
        # Inlined `EventLoop.at`: saves a call.
        engine.scheduled = number = engine.scheduled + 1
        heappush(self._heap, (arrival_ns, number, callback, argument))

    def _read(self, event: tuple[Callable[[Any], None], object]) -> None:
        engine = self._engine
        callback, argument = event
        engine.at(self._cpu.finish_ns(engine.now_ns, self._event_cpu_ns), callback, argument)
