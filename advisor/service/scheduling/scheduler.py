"""Runs all analyses in threads, as `schedule` decides."""

import logging
import threading
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import Final, Protocol

from advisor.analysis.engines.base import TaskTimeoutError
from advisor.analysis.fleet import describe_failure, summarise_report
from advisor.errors import AdvisorError
from advisor.model.report import Report
from advisor.model.results.fleet import FleetFailure
from advisor.report.rendering.markup import printable
from advisor.service.configuration.settings import ScheduleSettings
from advisor.service.scheduling.schedule import Schedule
from advisor.service.state.collecting import lacks_samples
from advisor.service.state.service_state import RunState
from advisor.sources.metrics.scraping import Clock

_LOG: Final = logging.getLogger("advisor.web.scheduler")
_STOP_SECONDS: Final = 2.0
_IDLE_SECONDS: Final = 60.0


class Target(Protocol):
    """An operator that is analysed repeatedly, or a store that is searched for operators."""

    @property
    def name(self) -> str:
        """Return the operator's name, or the prefix of the names that a search finds."""
        ...

    @property
    def limit_seconds(self) -> float:
        """Return the time limit of one analysis or search."""
        ...

    @property
    def retry_seconds(self) -> float | None:
        """Return the longest pause after a failure; None for pauses that grow."""
        ...

    def analyse(self, stop: threading.Event) -> "Report | tuple[Target, ...]":
        """Return a report or all found targets; end soon after `stop` is set.

        Any exception is a failure. Found targets stay until a later search succeeds.
        """
        ...


class Sink(Protocol):
    """Receives the result of each analysis, with the Unix time of its begin."""

    def report(self, operator: str, time: float, report: Report) -> object:
        """Take a report."""

    def failure(self, operator: str, time: float, failure: FleetFailure) -> None:
        """Take a failure."""


@dataclass(slots=True)
class _Tally:
    """Results of one target since the service started."""

    failures_total: int = 0
    last_failure: FleetFailure | None = None
    last_success: float | None = None


@dataclass(slots=True, eq=False)
class _Job:
    """One running analysis; `holds` counts the threads that use it."""

    target: Target
    began_wall: float
    stop: threading.Event = field(default_factory=threading.Event)
    holds: int = 1


class Scheduler:
    """Runs analyses until it is stopped.

    An analysis over its time limit has failed: its slot is freed and its late result dropped, but its target does not
    start again until the thread ends. Errors of the sink are logged.
    """

    def __init__(
        self, rules: ScheduleSettings, sink: Sink, random: Callable[[], float], clock: Clock | None = None
    ) -> None:
        self._sink = sink
        self._clock = clock or Clock()
        self._schedule = Schedule(rules, random)
        self._lock = threading.Lock()
        self._wake = threading.Event()
        self._stopping = threading.Event()
        self._known: dict[str, Target] = {}
        self._owners: dict[str, str] = {}
        self._jobs: dict[str, _Job] = {}
        self._tallies: dict[str, _Tally] = {}
        self._threads: set[threading.Thread] = set()
        self._loop: threading.Thread | None = None
        self.sink_errors = 0
        self.has_incident: Callable[[str], bool] = lambda _name: False
        """A search does not find an operator that has long been down, so one with an incident stays."""

    def start(self) -> None:
        """Start the scheduler's thread."""
        self._loop = threading.Thread(target=self._run, name="scheduler", daemon=True)
        self._loop.start()

    def stop(self, seconds: float = _STOP_SECONDS) -> bool:
        """Stop all analyses; return whether all threads ended in time."""
        end = self._clock.monotonic() + seconds
        with self._lock:
            self._stopping.set()
            for job in self._jobs.values():
                job.stop.set()
            threads = [thread for thread in (self._loop, *self._threads) if thread is not None]
        self._wake.set()
        for thread in threads:
            thread.join(max(0.0, end - self._clock.monotonic()))
        return not any(thread.is_alive() for thread in threads)

    def replace(self, targets: Iterable[Target], rules: ScheduleSettings | None = None) -> None:
        """Replace the targets; those that stay keep their state.

        Found targets stay until the next search, unless the target that found them is removed.
        """
        fixed = {target.name: target for target in targets}
        with self._lock:
            if rules is not None:
                self._schedule.rules = rules
            for name in [name for name in self._known if name not in fixed]:
                owner = self._owners.get(name)
                if owner is None or owner not in fixed:
                    self._remove(name)
            for target in fixed.values():
                self._owners.pop(target.name, None)
                self._add(target)
        self._wake.set()

    def list_targets(self) -> tuple[Target, ...]:
        """Return the configured and the found targets."""
        with self._lock:
            return tuple(self._known.values())

    def is_watched(self, name: str) -> bool:
        """Return whether an operator is a target, or may be found by a search that has not yet succeeded.

        Before the start all count as watched: the demo serves its stored history until then.
        """
        if self._loop is None:
            return True
        with self._lock:
            searches = (name[:place] for place, character in enumerate(name) if character == "/")
            tallies = filter(None, map(self._tallies.get, searches))
            return name in self._known or any(tally.last_success is None for tally in tallies)

    def hurry(self, name: str) -> None:
        """Start a target's next analysis as soon as possible."""
        with self._lock:
            self._schedule.hurry(name, self._clock.monotonic())
        self._wake.set()

    def states(self) -> tuple[RunState, ...]:
        """Return the state of all targets, by name."""
        with self._lock:
            wall_offset = self._clock.wall() - self._clock.monotonic()
            states = []
            for name in sorted(self._known):
                state = self._schedule.state(name)
                if state is None:
                    continue
                tally = self._tallies[name]
                since, job = state.running_since, self._jobs.get(name)
                states.append(
                    RunState(
                        name=name,
                        next_due=state.due + wall_offset,
                        running_since=None if since is None else since + wall_offset,
                        hangs=since is None and state.is_held and job is not None and job.stop.is_set(),
                        last_duration_seconds=state.last_duration_seconds,
                        failures=state.failures,
                        failures_total=tally.failures_total,
                        last_failure=tally.last_failure,
                        last_success=tally.last_success,
                        is_new=self._clock.monotonic() < state.new_until,
                    )
                )
            return tuple(states)

    def _add(self, target: Target) -> None:
        self._known[target.name] = target
        self._tallies.setdefault(target.name, _Tally())
        self._schedule.add(target.name, self._clock.monotonic(), target.limit_seconds, target.retry_seconds)

    def _remove(self, name: str) -> None:
        del self._known[name]
        del self._tallies[name]
        self._owners.pop(name, None)
        self._schedule.remove(name)
        if name in self._jobs:
            self._jobs[name].stop.set()

    def _run(self) -> None:
        """Start and end analyses when they are due; body of the scheduler's thread."""
        while not self._stopping.is_set():
            self._wake.clear()
            with self._lock:
                now = self._clock.monotonic()
                for name in self._schedule.overrun(now):
                    self._fail_overdue(name)
                for name in () if self._stopping.is_set() else self._schedule.take(now):
                    self._begin(name)
                deadline = self._schedule.next_deadline()
            wait = _IDLE_SECONDS if deadline is None else min(_IDLE_SECONDS, deadline - self._clock.monotonic())
            self._clock.pause(self._wake, max(0.0, wait))

    def _begin(self, name: str) -> None:
        job = self._jobs[name] = _Job(self._known[name], self._clock.wall())
        try:
            self._spawn(lambda: self._work(job), f"analysis {name}")
        except RuntimeError as error:  # the system has no threads left; other analyses continue
            self._schedule.ended(name, self._clock.monotonic(), is_ok=False)
            self._count_failure(name, describe_failure(error))
            self._release(job)

    def _spawn(self, body: Callable[[], None], name: str) -> None:
        """Start a thread that `stop` waits for."""
        thread = threading.Thread(target=body, name=name, daemon=True)
        thread.start()
        self._threads = {thread for thread in self._threads if thread.is_alive()} | {thread}

    def _fail_overdue(self, name: str) -> None:
        """Fail an overdue analysis; a thread informs the sink, which may be slow."""
        job = self._jobs[name]
        job.stop.set()
        failure = describe_failure(TaskTimeoutError.after(job.target.limit_seconds))
        if not self._count_failure(name, failure):
            return
        job.holds += 1
        try:
            self._spawn(lambda: self._report_overrun(job, failure), f"overrun {name}")
        except RuntimeError:
            job.holds -= 1
            self.sink_errors += 1

    def _report_overrun(self, job: _Job, failure: FleetFailure) -> None:
        self._notify_sink(lambda: self._sink.failure(job.target.name, job.began_wall, failure))
        self._finish(job)

    def _work(self, job: _Job) -> None:
        """Run one analysis; body of its thread."""
        try:
            outcome = _run_job(job)
            if job.stop.is_set():
                # A stopped analysis has no valid result.
                with self._lock:
                    self._schedule.ended(job.target.name, self._clock.monotonic(), is_ok=True)
            else:
                self._record(job, outcome)
        finally:
            self._finish(job)

    def _record(self, job: _Job, outcome: "_Outcome") -> None:
        """Record the result of an analysis and pass it on, unless it is late."""
        name = job.target.name
        failure = outcome if isinstance(outcome, FleetFailure) else None
        result = summarise_report(outcome) if isinstance(outcome, Report) else failure
        is_early = result is not None and lacks_samples(result)
        with self._lock:
            if not self._schedule.ended(name, self._clock.monotonic(), is_ok=failure is None, lacks_samples=is_early):
                return
            if failure is not None:
                self._count_failure(name, failure)
            else:
                tally = self._tallies[name]
                if tally.last_failure is not None:
                    _LOG.info("%s: its analysis works again", name)
                tally.last_failure, tally.last_success = None, self._clock.wall()
            if isinstance(outcome, tuple):
                self._adopt(name, outcome)
        if isinstance(outcome, FleetFailure):
            self._notify_sink(lambda: self._sink.failure(name, job.began_wall, outcome))
        elif isinstance(outcome, Report):
            self._notify_sink(lambda: self._sink.report(name, job.began_wall, outcome))

    def _adopt(self, owner: str, targets: "tuple[Target, ...]") -> None:
        """Replace the targets that a search found."""
        owned = {target.name: target for target in targets if self._owners.get(target.name, owner) == owner}
        owned = {name: target for name, target in owned.items() if name in self._owners or name not in self._known}
        for name in [name for name, finder in self._owners.items() if finder == owner and name not in owned]:
            if not self.has_incident(name):
                self._remove(name)
        for name, target in owned.items():
            self._owners[name] = owner
            self._add(target)

    def _count_failure(self, name: str, failure: FleetFailure) -> bool:
        """Record a failure; return whether the target is still watched."""
        tally = self._tallies.get(name)
        if tally is None:
            return False
        if failure != tally.last_failure:  # a failure that repeats itself is logged once
            error = AdvisorError(failure.error, where=failure.where, hint=failure.hint)
            _LOG.warning("%s: its analysis failed: %s", name, printable(str(error)))
        tally.failures_total += 1
        tally.last_failure = failure
        return True

    def _notify_sink(self, notify: Callable[[], object]) -> None:
        try:
            notify()
        except Exception:  # noqa: BLE001 - any error of the sink
            # A full disk must not stop the analyses.
            _LOG.exception("a result could not be stored")
            with self._lock:
                self.sink_errors += 1

    def _finish(self, job: _Job) -> None:
        with self._lock:
            self._release(job)
        self._wake.set()

    def _release(self, job: _Job) -> None:
        job.holds -= 1
        if job.holds == 0:
            del self._jobs[job.target.name]
            self._schedule.released(job.target.name)


_Outcome = Report | FleetFailure | tuple[Target, ...]


def _run_job(job: _Job) -> _Outcome:
    """Run an analysis or search; any exception becomes a failure."""
    try:
        return job.target.analyse(job.stop)
    except Exception as error:  # noqa: BLE001 - one target's error must not affect the others
        failure = describe_failure(error)
        if failure.exit_code == AdvisorError.exit_code and not job.stop.is_set():
            _LOG.error("analysis of %s: %s", job.target.name, failure.error, exc_info=error)
        return failure
