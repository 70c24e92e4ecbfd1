"""Runs what-if jobs, each in its own process, as `job_queue` decides."""

import logging
import threading
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from typing import Final

from advisor.analysis.whatif.candidate_settings import CandidateSettings, make_axes_around, make_run_id
from advisor.analysis.whatif.job_queue import JobQueue, JobQueueRules, Phase
from advisor.analysis.whatif.process import FailureMessage, ProgressMessage, WhatIfTask, WorkerMessage, WorkerProcess
from advisor.analysis.whatif.scenario import WhatIfSnapshot
from advisor.errors import AdvisorError
from advisor.model.incident import Objective
from advisor.model.inputs.policy import Policy, with_finite_values
from advisor.model.results.whatif import WhatIf
from advisor.simulator.queueing.rate_limiters import TokenBucket
from advisor.simulator.queueing.types import to_ns
from advisor.sources.metrics.scraping import Clock

_MAX_CLIENTS: Final = 1000


class RateLimiter:
    """Limits the what-if runs of each client with a token bucket. Not thread-safe."""

    def __init__(self, per_minute: int) -> None:
        self._per_minute = per_minute
        self._buckets: dict[str, TokenBucket] = {}

    def wait_seconds(self, reader: str, now: float) -> float:
        """Take a token for a client, or return the seconds to wait for one."""
        now_ns = to_ns(now)
        # Most recent client last: the first bucket is the oldest, so it is full and can be dropped.
        bucket = self._buckets.pop(reader, None) or TokenBucket(self._per_minute / 60.0, self._per_minute)
        self._buckets[reader] = bucket
        if len(self._buckets) > _MAX_CLIENTS:
            del self._buckets[next(iter(self._buckets))]
        lacking = 1.0 - bucket.tokens(now_ns)
        if lacking > 0.0:
            return lacking / bucket.qps
        bucket.reserve(now_ns)
        return 0.0


_LOG: Final = logging.getLogger("advisor.web.whatifs")
_IDLE_SECONDS: Final = 60.0
_STOP_SECONDS: Final = 2.0
_GRACE_SECONDS: Final = 5.0
"""Allowance for process start and for the last forecast."""
_RETRY_SECONDS: Final = 10.0
_PROCESS_DIED: Final = "its process ended early; check whether it was killed or ran out of memory"


class BusyError(AdvisorError):
    """A what-if run that cannot be accepted now."""

    def __init__(self, message: str, retry_seconds: float, *, is_readers: bool) -> None:
        super().__init__(message)
        self.retry_seconds = retry_seconds
        self.is_readers = is_readers  # whether this client sent too many requests; otherwise the queue is full


@dataclass(frozen=True, slots=True, kw_only=True)
class RunLimits:
    """Limits of one run."""

    seconds: float = 30.0  # no further combination starts after this time
    draws: int = 12
    draws_around: int = 4
    workers: int = 6
    qps_values: int = 5  # maximum number of QPS values in the heat map
    objective: Objective = field(default_factory=Objective)
    policy: Policy = field(default_factory=Policy)  # bounds the settings that a run marks as its choice

    def make_task(
        self, snapshot: WhatIfSnapshot, candidate: CandidateSettings, advised: tuple[float | None, float | None]
    ) -> WhatIfTask:
        """Make the task of a run; its heat map includes the advised concurrency and QPS."""
        axes = make_axes_around(snapshot.settings, candidate, advised, workers=self.workers, qps_values=self.qps_values)
        return WhatIfTask(
            snapshot=snapshot,
            candidate=candidate,
            around=axes,
            draws=self.draws,
            draws_around=self.draws_around,
            seconds=self.seconds,
            objective=with_finite_values(self.objective),
            policy=with_finite_values(self.policy),
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class WhatIfRun:
    """State of one run."""

    id: str
    operator: str
    candidate: CandidateSettings
    basis_time: float  # Unix time of the analysis that took the snapshot
    phase: Phase
    ahead: int = 0  # number of runs that wait before it
    step: str = ""
    answer: WhatIf | None = None  # forecasts of current and candidate settings; None until they are finished
    around: WhatIf | None = None  # forecasts of the surrounding combinations; None until they are finished
    error: str = ""  # why there is no result; "" without a reason


@dataclass(slots=True)
class _Record:
    """A run with its task, which is None once it has ended."""

    run: WhatIfRun
    task: WhatIfTask | None
    process: WorkerProcess | None = None

    def take(self, message: WorkerMessage) -> None:
        """Store a message of the process."""
        if isinstance(message, ProgressMessage):
            self.run = replace(self.run, step=message.text)
        elif isinstance(message, FailureMessage):
            self.run = replace(self.run, error=message.error)
        elif message.is_around:
            self.run = replace(self.run, around=message.result)
        else:
            self.run = replace(self.run, answer=message.result)


class WhatIfRunner:
    """Runs what-if jobs until it is stopped; each client may start `per_minute` of them per minute."""

    def __init__(
        self,
        rules: JobQueueRules,
        effort: RunLimits,
        *,
        per_minute: int = 6,
        clock: Clock | None = None,
        begin: Callable[[WhatIfTask], WorkerProcess] = WorkerProcess,
    ) -> None:
        self._limits = effort
        self._clock = clock or Clock()
        self._begin = begin
        # The lock guards the next four attributes.
        self._lock = threading.Lock()
        self._queue = JobQueue(rules)
        self._rate_limiter = RateLimiter(per_minute)
        self._records: dict[str, _Record] = {}
        self._threads: list[threading.Thread] = []
        self._wake = threading.Event()
        self._stopping = threading.Event()
        self._loop: threading.Thread | None = None

    @staticmethod
    def limit_seconds(effort: RunLimits) -> float:
        """Return how long a run may take before it is killed."""
        return effort.seconds + _GRACE_SECONDS

    def start(self) -> None:
        """Start the queue's thread."""
        self._loop = threading.Thread(target=self._run, name="what-ifs", daemon=True)
        self._loop.start()

    def stop(self, seconds: float = _STOP_SECONDS) -> bool:
        """Stop all runs; return whether all threads ended in time."""
        end = self._clock.monotonic() + seconds
        with self._lock:
            self._stopping.set()
            processes = [record.process for record in self._records.values() if record.process is not None]
            threads = [thread for thread in (self._loop, *self._threads) if thread is not None]
        for process in processes:
            process.end()
        self._wake.set()
        for thread in threads:
            thread.join(max(0.0, end - self._clock.monotonic()))
        return not any(thread.is_alive() for thread in threads)

    def submit(
        self,
        reader: str,
        snapshot: WhatIfSnapshot,
        basis_time: float,
        candidate: CandidateSettings,
        advised: tuple[float | None, float | None],
    ) -> str:
        """Submit a run and return its ID; known runs do not count towards the limit.

        Raises:
            BusyError: the client sent too many requests, or the queue is full.
        """
        name = make_run_id(snapshot.name, basis_time, candidate)
        task = self._limits.make_task(snapshot, candidate, advised)
        now = self._clock.monotonic()
        with self._lock:
            phase = self._queue.renew(name, now)
            if phase is Phase.DONE or (phase is not None and phase.is_active):
                return name
            if self._queue.is_full:
                raise BusyError("too many what-if runs are waiting", _RETRY_SECONDS, is_readers=False)
            wait = self._rate_limiter.wait_seconds(reader, now)
            if wait > 0.0:
                raise BusyError("you have started too many what-if runs in the last minute", wait, is_readers=True)
            self._queue.submit(name, now)
            run = WhatIfRun(
                id=name, operator=snapshot.name, candidate=candidate, basis_time=basis_time, phase=Phase.WAITING
            )
            self._records[name] = _Record(run, task)
            for old in self._queue.forget():
                del self._records[old]
        self._wake.set()
        return name

    def get_run(self, name: str) -> WhatIfRun | None:
        """Return the state of a run and extend its lease; None if unknown."""
        with self._lock:
            phase = self._queue.renew(name, self._clock.monotonic())
            record = self._records.get(name)
            if phase is None or record is None:
                return None
            return replace(record.run, phase=phase, ahead=self._queue.count_ahead(name))

    def cancel(self, name: str) -> None:
        """Cancel a run if it is active."""
        with self._lock:
            if self._queue.cancel(name):
                self._end(name)
        self._wake.set()

    def _run(self) -> None:
        """Start and end runs when they are due; body of the queue's thread."""
        while not self._stopping.is_set():
            self._wake.clear()
            with self._lock:
                now = self._clock.monotonic()
                for name in self._queue.end_overdue(now):
                    self._end(name)
                for name in () if self._stopping.is_set() else self._queue.start_waiting(now):
                    self._start(name)
                deadline = self._queue.next_deadline()
            wait = _IDLE_SECONDS if deadline is None else min(_IDLE_SECONDS, deadline - self._clock.monotonic())
            self._clock.pause(self._wake, max(0.0, wait))

    def _start(self, name: str) -> None:
        record = self._records[name]
        thread = threading.Thread(target=self._follow, args=(name, record), name=f"what-if {name}", daemon=True)
        try:
            thread.start()
        except RuntimeError as error:  # the system has no threads left; other runs continue
            self._record_end(name, record, f"its process cannot be started: {error}")
            return
        self._threads[:] = [other for other in self._threads if other.is_alive()] + [thread]

    def _end(self, name: str) -> None:
        process = self._records[name].process
        if process is not None:
            process.end()

    def _follow(self, name: str, record: _Record) -> None:
        """Run a process and store its messages; body of the run's thread."""
        error = _PROCESS_DIED
        try:
            assert record.task is not None
            process = self._begin(record.task)
            with self._lock:
                record.process = process
                if self._stopping.is_set() or not self._queue.is_running(name):
                    # The run was cancelled while its process started.
                    process.end()
            for message in process.read_messages():
                with self._lock:
                    record.take(message)
        except OSError as failed:
            error = f"its process cannot be started: {failed}"
        finally:
            with self._lock:
                self._record_end(name, record, error)
            self._wake.set()

    def _record_end(self, name: str, record: _Record, error: str) -> None:
        """Record that a process has ended; `error` explains a missing result."""
        record.process = record.task = None
        run = record.run
        phase = self._queue.ended(name, is_ok=run.answer is not None and run.around is not None)
        if phase is Phase.FAILED and not run.error and not self._stopping.is_set():
            record.run = replace(run, error=error)
            _LOG.warning("what-if of %s: %s", run.operator, error)
