"""Scraping of several ``/metrics`` endpoints at shared ticks.

Each endpoint has its own thread, so that a slow one delays no other. The monotonic clock gives the time of each tick,
so neither slow scrapes nor jumps of the wall clock shift later ticks. The pacer skips ticks while scrapes are costly.
"""

import math
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from queue import Empty, SimpleQueue
from typing import Protocol

from advisor.errors import InputNotFoundError
from advisor.model.inputs.source_data import LogRecord, ObjectChange, ReadNote, Selection, Series, SeriesStore, Setup
from advisor.sources.metrics.api_server_metrics import (
    SERVER_ALONE,
    SERVER_ALONE_HINT,
    is_api_server,
    keep_server_series,
)
from advisor.sources.metrics.direct_scrape import Fetch, scrape_endpoint
from advisor.sources.metrics.exposition_parser import Exposition, ExpositionParser
from advisor.sources.metrics.pacing import TIMEOUT_SECONDS, PacingRules, ScrapeAttempt, ScrapePacer
from advisor.sources.net.endpoint import Endpoint, ScrapeAccess, fetch
from advisor.sources.net.interruption import first_signal

MAX_SCRAPES = 50_000
DEFAULT_INTERVAL_SECONDS = 2.0
_TIMEOUT_SHARE = 0.9
_LATE_SHARE = 0.1
_LATE_SECONDS = 0.1
"""A scrape that is late by more than both limits is skipped, as its timestamp would be wrong."""
_UPDATE_SECONDS = 0.5
_GRACE_SECONDS = 0.5
_EARLY_SCRAPES = 3
_HOPELESS_TICKS = 5
"""A run ends if every endpoint has only failed during this many ticks."""
_MAX_SERIES = 250_000
"""Limit over all scrapes, so that an endpoint with ever new labels cannot fill the memory."""
_START_SERIES = "process_start_time_seconds"


@dataclass(frozen=True, slots=True)
class ScrapePlan:
    """Duration and interval of scraping, which give between two and `MAX_SCRAPES` ticks.

    Attributes:
        is_paced: whether costly scrapes get a longer interval. One that the user has stated is obeyed.
    """

    seconds: float
    interval: float
    is_paced: bool = False

    @classmethod
    def from_options(cls, seconds: float, interval: float | None) -> "ScrapePlan":
        """Return the plan for an interval that the user may have stated."""
        return cls(seconds, DEFAULT_INTERVAL_SECONDS, is_paced=True) if interval is None else cls(seconds, interval)

    def __post_init__(self) -> None:
        if self.seconds < self.interval:
            raise ValueError("the time is shorter than one interval, and a rate takes two scrapes")
        if self.ticks > MAX_SCRAPES:
            raise ValueError(f"that would be {self.ticks} scrapes; at most {MAX_SCRAPES} are made")

    @property
    def ticks(self) -> int:
        """Highest number of scrapes of each endpoint, including one at the start."""
        return math.floor(self.seconds / self.interval + 1e-9) + 1

    @property
    def timeout(self) -> float:
        """Seconds after which a scrape has failed."""
        return TIMEOUT_SECONDS if self.is_paced else min(_TIMEOUT_SHARE * self.interval, TIMEOUT_SECONDS)

    def find_next_tick(self, tick: int, pacer: ScrapePacer) -> int | None:
        """Return the tick of the scrape after that of ``tick``; None if the observation has no room for another.

        The first scrapes, and one after a failure, come as early as the pacer allows. The others are spread evenly, so
        that the last one shows the end of the observation. A rate takes two answers, so the second one is asked for at
        the end at the latest.
        """
        left = self.ticks - 1 - tick
        step = math.ceil(pacer.interval_seconds / self.interval) if self.is_paced else 1
        if step > left:
            needs_second = pacer.was_last_answered and pacer.answer_count == 1
            return tick + left if needs_second and left > 0 else None
        if pacer.answer_count < _EARLY_SCRAPES or not pacer.was_last_answered:
            return tick + step
        scrape_count = left // step
        return tick + left // scrape_count

    def describe_pace(self, pacer: ScrapePacer, name: str) -> str:
        """Return what the user is told, once, when the scrapes of an operator are over their budget."""
        if self.is_paced:
            return (
                f"{name} answers slowly, so it is scraped less often than every {self.interval:g} s, to spare its CPU"
            )
        return f"warning: {pacer.describe_excess(name, '--interval')}"


class Clock:
    """Monotonic clock, wall clock and waiting, which tests replace."""

    def monotonic(self) -> float:
        """Return seconds that never go backwards."""
        return time.monotonic()

    def wall(self) -> float:
        """Return Unix seconds of this machine."""
        return time.time()

    def pause(self, stop: threading.Event, seconds: float) -> bool:
        """Wait; return True as soon as ``stop`` is set."""
        return stop.wait(seconds)


class Reporter(Protocol):
    """Receives the progress of a run."""

    def say(self, text: str) -> None:
        """Show a permanent message."""

    def update(self, text: str) -> None:
        """Replace the line that shows the current state."""


class SilentReporter:
    """Shows no progress."""

    def say(self, text: str) -> None:
        """Do nothing."""

    def update(self, text: str) -> None:
        """Do nothing."""


@dataclass(slots=True)
class _Tally:
    """Results of one endpoint's scrapes."""

    endpoint: Endpoint
    ok: int = 0
    failed: int = 0
    malformed: int = 0
    last_error: str = ""
    hint: str = ""
    starts: list[float] = field(default_factory=list)
    mixed: bool = False
    is_hopeless: bool = False
    has_told_pace: bool = False

    def count(self, exposition: Exposition) -> None:
        self.ok += 1
        self.malformed += exposition.malformed
        for sample in exposition.samples:
            if sample.name == _START_SERIES and sample.value not in self.starts[-1:]:
                self.mixed = self.mixed or sample.value in self.starts
                self.starts.append(sample.value)

    def notes(self) -> Iterator[ReadNote]:
        """Yield notes for the report."""
        where = self.endpoint.instance
        if self.failed:
            total = self.ok + self.failed
            yield ReadNote(
                where=where, message=f"{self.failed} of {total} scrapes failed, the last one: {self.last_error}"
            )
        if self.malformed:
            yield ReadNote(where=where, message=f"malformed lines skipped: {self.malformed}")
        if self.mixed:
            yield ReadNote(
                where=where, message="several processes answered by turns; give each Pod's own address instead"
            )


@dataclass(frozen=True, slots=True)
class ScrapeSummary:
    """Time range, counts and notes of a run of scrapes."""

    start: float
    end: float
    ok: int
    failed: int
    notes: tuple[ReadNote, ...]


@dataclass(frozen=True, slots=True)
class _Result:
    """One scrape, with the samples that are recorded of it, and what to tell the user about the pace."""

    tally: _Tally
    tick: int
    attempt: ScrapeAttempt
    recorded: Exposition | None = None
    pace: str = ""


class _Stop:
    """Event: the user has interrupted the run."""


_Take = Callable[[float, Exposition], None]


class Scraping:
    """One scraping run over all endpoints, which differ in ``instance``; without a selection all samples are kept."""

    def __init__(
        self,
        endpoints: Sequence[Endpoint],
        access: ScrapeAccess,
        plan: ScrapePlan,
        selection: Selection | None,
        *,
        reporter: Reporter,
        clock: Clock,
        fetch: Fetch = fetch,
    ) -> None:
        self._fetch = fetch
        self._access = access
        self._plan = plan
        self._selection = selection
        self._reporter = reporter
        self._clock = clock
        self._tallies = [_Tally(endpoint) for endpoint in endpoints]
        self._events: SimpleQueue[_Result | _Stop | Exception | None] = SimpleQueue()
        self._stop = threading.Event()
        self._begin = 0.0
        self._begin_wall = 0.0
        self._last = 0.0

    def run(self, take: _Take) -> ScrapeSummary:
        """Scrape until the end, and call ``take`` for each scrape, in this thread.

        The first SIGINT or SIGTERM ends the run early and restores the previous handlers. If no scrape succeeds,
        an InputNotFoundError is raised.
        """
        urls = ", ".join(tally.endpoint.url for tally in self._tallies)
        seconds, interval = self._plan.seconds, self._plan.interval
        self._reporter.say(f"scraping {urls} every {interval:g} s for {seconds:g} s; Ctrl-C ends it early")
        self._begin, self._begin_wall = self._clock.monotonic(), self._clock.wall()
        with first_signal(self._interrupt):
            for tally in self._tallies:  # after the handler is set, so that a signal always ends the run early
                threading.Thread(target=self._follow, args=(tally,), daemon=True).start()
            early = self._collect(take)
        self._stop.set()
        ok, failed = (sum(getattr(tally, name) for tally in self._tallies) for name in ("ok", "failed"))
        if not ok:
            raise self._make_failure(failed)
        notes = [note for tally in self._tallies for note in tally.notes()]
        text = f"scrapes that succeeded: {ok}, that failed: {failed}"
        if early:
            passed = f"ended early after {self._get_elapsed_seconds():.0f} s of {seconds:g} s"
            notes.insert(0, ReadNote(where="scrape", message=passed))
            text = f"{passed}; {text}"
        self._reporter.say(text)
        return ScrapeSummary(self._stamp(0), self._last, ok, failed, tuple(notes))

    def _make_failure(self, failed: int) -> InputNotFoundError:
        worst = max(self._tallies, key=lambda tally: tally.failed)
        url = worst.endpoint.url
        return InputNotFoundError(
            f"no scrape succeeded of {failed}, the last one: {worst.last_error or 'no answer came at all'}",
            where=url,
            hint=worst.hint or f"check the address and its authentication with: curl -v {url}",
        )

    def _interrupt(self) -> None:
        self._stop.set()
        self._events.put(_Stop())

    def _get_elapsed_seconds(self) -> float:
        return self._clock.monotonic() - self._begin

    def _stamp(self, tick: int) -> float:
        """Unix seconds of a tick, to the millisecond."""
        return round(self._begin_wall + tick * self._plan.interval, 3)

    def _follow(self, tally: _Tally) -> None:
        """Scrape one endpoint, in its thread; the last event is None or an unexpected exception."""
        fault = None
        try:
            self._scrape_at_ticks(tally)
        except Exception as error:  # noqa: BLE001 - raised again in the thread that collects
            fault = error
        self._events.put(fault)

    def _scrape_at_ticks(self, tally: _Tally) -> None:
        plan, clock = self._plan, self._clock
        pacer = ScrapePacer(PacingRules.starting_at(plan.interval))
        tick: int | None = 0
        while tick is not None:
            due = self._begin + tick * plan.interval
            if clock.pause(self._stop, max(0.0, due - clock.monotonic())):
                return
            if clock.monotonic() - due > max(_LATE_SECONDS, _LATE_SHARE * plan.interval):
                if not plan.is_paced:  # then every tick was promised
                    missed = ScrapeAttempt(began=due, seconds=0.0, error="it could not begin in time")
                    self._events.put(_Result(tally, tick, missed))
                tick = tick + 1 if tick + 1 < plan.ticks else None
                continue
            attempt, recorded = self._scrape(tally.endpoint)
            pacer.charge(attempt)
            pace = plan.describe_pace(pacer, tally.endpoint.url) if pacer.is_over_budget else ""
            self._events.put(_Result(tally, tick, attempt, recorded, pace))
            tick = plan.find_next_tick(tick, pacer)

    def _scrape(self, endpoint: Endpoint) -> tuple[ScrapeAttempt, Exposition | None]:
        """Return an attempt, and the samples to record of it."""
        attempt = scrape_endpoint(
            endpoint,
            self._access,
            ExpositionParser(self._selection, endpoint.instance),
            timeout_seconds=self._plan.timeout,
            monotonic=self._clock.monotonic,
            fetch=self._fetch,
        )
        if attempt.exposition is None or not is_api_server(attempt.exposition.samples):
            return attempt, attempt.add_duration(endpoint.instance)
        if len(self._tallies) == 1:
            return replace(attempt, exposition=None, error=SERVER_ALONE, hint=SERVER_ALONE_HINT), None
        kept = keep_server_series(attempt.exposition)
        return replace(attempt, exposition=kept), kept

    def _collect(self, take: _Take) -> bool:
        """Collect results until the end; return whether a signal came."""
        running, early = len(self._tallies), False
        end = self._plan.seconds + self._plan.timeout + _GRACE_SECONDS
        while running:
            left = end - self._get_elapsed_seconds()
            try:
                event = self._events.get(timeout=max(0.0, min(left, _UPDATE_SECONDS)))
            except Empty:
                if left <= 0.0:
                    break
                self._show()
                continue
            if isinstance(event, _Result):
                self._count(event, take)
            elif isinstance(event, _Stop):
                early, end = True, self._get_elapsed_seconds() + _GRACE_SECONDS
            elif event is not None:
                raise event
            else:
                running -= 1
            self._show()
            if all(tally.is_hopeless for tally in self._tallies):
                return early
        return early

    def _count(self, result: _Result, take: _Take) -> None:
        tally, attempt, stamp = result.tally, result.attempt, self._stamp(result.tick)
        if attempt.exposition is None:
            tally.failed += 1
            tally.last_error, tally.hint = attempt.error, attempt.hint
        else:
            tally.count(attempt.exposition)
            self._last = max(self._last, stamp)
        last_tick = result.tick + attempt.seconds / self._plan.interval
        tally.is_hopeless = not tally.ok and last_tick + 1 >= _HOPELESS_TICKS
        if result.pace and not tally.has_told_pace:
            tally.has_told_pace = True
            self._reporter.say(result.pace)
        if result.recorded is not None:
            take(stamp, result.recorded)

    def _show(self) -> None:
        ok, failed = (sum(getattr(tally, name) for tally in self._tallies) for name in ("ok", "failed"))
        passed = min(self._get_elapsed_seconds(), self._plan.seconds)
        self._reporter.update(
            f"scraping: {passed:.0f} of {self._plan.seconds:.0f} s; succeeded: {ok}, failed: {failed}"
        )


def distinguish_endpoints(endpoints: Sequence[Endpoint]) -> tuple[Endpoint, ...]:
    """Add the path to ``instance`` where endpoints share host and port; equal ones are a ValueError."""
    shared = [endpoint.instance for endpoint in endpoints]
    named = tuple(
        replace(endpoint, instance=endpoint.instance + endpoint.path)
        if shared.count(endpoint.instance) > 1
        else endpoint
        for endpoint in endpoints
    )
    if len({endpoint.instance for endpoint in named}) < len(named):
        raise ValueError("the same endpoint is given twice")
    return named


class ScrapeSource:
    """Source that scrapes an operator's ``/metrics`` when `series` is called; ``notes`` is complete after that."""

    kind = "scrape"
    log_lines = 0

    def __init__(
        self,
        endpoints: Sequence[Endpoint],
        access: ScrapeAccess,
        plan: ScrapePlan,
        *,
        reporter: Reporter | None = None,
        clock: Clock | None = None,
    ) -> None:
        self._endpoints = endpoints
        self._access = access
        self._plan = plan
        self._reporter = reporter or SilentReporter()
        self._clock = clock or Clock()
        self.notes: list[ReadNote] = []
        self._span: tuple[float, float] | None = None

    def series(self, selection: Selection) -> SeriesStore:
        """Scrape, and return the selected samples; an InputNotFoundError if no scrape succeeds."""
        collected = CollectedSamples()
        scraping = Scraping(
            self._endpoints, self._access, self._plan, selection, reporter=self._reporter, clock=self._clock
        )
        outcome = scraping.run(collected.take)
        self.notes.extend(outcome.notes)
        if collected.refused:
            message = f"samples of more than {_MAX_SERIES} series skipped: {collected.refused}"
            self.notes.append(ReadNote(where="scrape", message=message))
        self._span = (outcome.start, outcome.end)
        return SeriesStore(collected.series.values(), origin="scrape")

    def log(self) -> tuple[LogRecord, ...]:
        """Return nothing: a scrape has no log."""
        return ()

    def changes(self) -> tuple[ObjectChange, ...]:
        """Return nothing: a scrape has no objects."""
        return ()

    def setup(self) -> Setup:
        """Return the time range of the scrapes."""
        start, end = self._span or (None, None)
        return Setup(start=start, end=end)


class CollectedSamples:
    """Samples of all scrapes, by series."""

    def __init__(self) -> None:
        self.series: dict[tuple[str, tuple[tuple[str, str], ...]], Series] = {}
        self.refused = 0

    def take(self, time: float, exposition: Exposition) -> None:
        """Add the samples of one scrape, in order of time."""
        for sample in exposition.samples:
            identity = (sample.name, sample.labels)
            series = self.series.get(identity)
            if series is None:
                if len(self.series) >= _MAX_SERIES:
                    self.refused += 1
                    continue
                series = self.series[identity] = Series(sample.name, dict(sample.labels))
            series.times.append(time)
            series.values.append(sample.value)
