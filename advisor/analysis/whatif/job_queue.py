"""Queue of what-if runs, as a state machine without clock or threads.

Times are seconds of a monotonic clock. Call ``start_waiting`` and ``end_overdue`` again at ``next_deadline``.
"""

import enum
from dataclasses import dataclass


class Phase(enum.StrEnum):
    """Phase of a run."""

    WAITING = "waiting"
    RUNNING = "running"
    DONE = "done"
    FAILED = "failed"
    TIMED_OUT = "late"
    CANCELLED = "cancelled"
    ABANDONED = "left"
    """No client requested its status for a while."""

    @property
    def is_active(self) -> bool:
        """Whether the run waits or is running."""
        return self in (Phase.WAITING, Phase.RUNNING)


@dataclass(frozen=True, slots=True, kw_only=True)
class JobQueueRules:
    """Limits of the job queue.

    Raises:
        ValueError: a limit is out of range.
    """

    at_a_time: int = 1
    most_waiting: int = 8
    lease_seconds: float = 15.0  # a run is ended if no client requests its status for so long
    limit_seconds: float = 35.0
    most_kept: int = 64  # maximum number of stored runs, finished ones included

    def __post_init__(self) -> None:
        """Reject invalid limits."""
        if self.at_a_time < 1 or self.most_waiting < 0 or self.most_kept < self.at_a_time + self.most_waiting:
            raise ValueError("at_a_time must be at least 1, most_waiting 0 or more, and most_kept at least their sum")
        if self.lease_seconds <= 0.0 or self.limit_seconds <= 0.0:
            raise ValueError("lease_seconds and limit_seconds must be greater than 0")


@dataclass(slots=True)
class _Run:
    """State of one run; one with a process occupies a slot."""

    phase: Phase
    renewed_at: float
    started_at: float = 0.0
    has_process: bool = False


class JobQueue:
    """Decides which runs start and end; the caller owns clock and processes.

    A started run occupies its slot until ``ended``, even if it was cancelled or timed out before.
    """

    def __init__(self, rules: JobQueueRules) -> None:
        self.rules = rules
        # In the order of submission.
        self._runs: dict[str, _Run] = {}

    def submit(self, run: str, now: float) -> bool:
        """Queue a run unless it is active or done; False if the queue is full."""
        known = self._runs.get(run)
        if known is not None and (known.phase.is_active or known.phase is Phase.DONE):
            known.renewed_at = now
            return True
        if self.is_full:
            return False
        queued = _Run(Phase.WAITING, now) if known is None else known
        queued.phase, queued.renewed_at = Phase.WAITING, now
        # Move it to the end of the queue.
        self._runs.pop(run, None)
        self._runs[run] = queued
        return True

    @property
    def is_full(self) -> bool:
        """Whether no further run can wait."""
        waiting = sum(run.phase is Phase.WAITING for run in self._runs.values())
        return waiting >= self.rules.most_waiting + self._free()

    def renew(self, run: str, now: float) -> Phase | None:
        """Extend the lease of a run and return its phase, None if unknown."""
        known = self._runs.get(run)
        if known is None:
            return None
        known.renewed_at = now
        return known.phase

    def is_running(self, run: str) -> bool:
        """Whether a run is in its running phase."""
        return self._runs[run].phase is Phase.RUNNING

    def count_ahead(self, run: str) -> int:
        """Return the number of runs that wait before this one."""
        waiting = [name for name, other in self._runs.items() if other.phase is Phase.WAITING]
        return waiting.index(run) if run in waiting else 0

    def start_waiting(self, now: float) -> list[str]:
        """Start as many waiting runs as there are free slots."""
        started = []
        for name, run in self._runs.items():
            if self._free() <= 0:
                break
            if run.phase is Phase.WAITING and not run.has_process:
                run.phase, run.started_at, run.has_process = Phase.RUNNING, now, True
                started.append(name)
        return started

    def end_overdue(self, now: float) -> list[str]:
        """End abandoned and overdue runs; return those whose process must be killed."""
        ended = []
        for name, run in self._runs.items():
            if not run.phase.is_active:
                continue
            is_abandoned = now >= run.renewed_at + self.rules.lease_seconds
            is_late = run.phase is Phase.RUNNING and now >= run.started_at + self.rules.limit_seconds
            if is_abandoned or is_late:
                if run.phase is Phase.RUNNING:
                    ended.append(name)
                run.phase = Phase.ABANDONED if is_abandoned else Phase.TIMED_OUT
        return ended

    def cancel(self, run: str) -> bool:
        """Cancel a run; return whether its process must be killed."""
        known = self._runs.get(run)
        if known is None or not known.phase.is_active:
            return False
        was, known.phase = known.phase, Phase.CANCELLED
        return was is Phase.RUNNING

    def ended(self, run: str, *, is_ok: bool) -> Phase:
        """Record that the process of a run has ended, and return the run's phase."""
        known = self._runs[run]
        known.has_process = False
        if known.phase is Phase.RUNNING:
            known.phase = Phase.DONE if is_ok else Phase.FAILED
        return known.phase

    def forget(self) -> list[str]:
        """Drop the runs with the oldest leases beyond the limit, and return their IDs."""
        excess = len(self._runs) - self.rules.most_kept
        old = sorted(
            (name for name, run in self._runs.items() if not run.phase.is_active and not run.has_process),
            key=lambda name: self._runs[name].renewed_at,
        )
        dropped = old[: max(0, excess)]
        for name in dropped:
            del self._runs[name]
        return dropped

    def next_deadline(self) -> float | None:
        """Return when the next run becomes overdue, None without active runs."""
        rules = self.rules
        times = [run.renewed_at + rules.lease_seconds for run in self._runs.values() if run.phase.is_active]
        times += [run.started_at + rules.limit_seconds for run in self._runs.values() if run.phase is Phase.RUNNING]
        return min(times, default=None)

    def _free(self) -> int:
        return self.rules.at_a_time - sum(run.has_process for run in self._runs.values())
