"""Scrapes the operator's ``/metrics`` every few seconds, with limited cost.

For each scrape the operator lists its objects, which uses its CPU time.
"""

import logging
import math
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass

from advisor.model.inputs.source_data import Selection
from advisor.sources.metrics.exposition_parser import Exposition, ExpositionParser, UnusableExpositionError
from advisor.sources.metrics.scraping import Clock
from advisor.sources.net.endpoint import OPENMETRICS, Endpoint, ScrapeAccess, ScrapeFailedError, fetch

_QUOTA_PERIOD_SECONDS = 0.1
"""Period in which Linux enforces a CPU limit."""


@dataclass(frozen=True, slots=True, kw_only=True)
class PacingRules:
    """Limits of the scrape interval and of its cost.

    Raises:
        ValueError: the longest interval is shorter than the default.
    """

    default_seconds: float = 5.0
    """Interval of cheap scrapes; short enough to show bursts."""
    longest_seconds: float = 60.0
    """Limit of the interval for expensive scrapes."""
    cpu_limit_cores: float = 0.1
    """The operator's CPU limit; KubeRay's chart sets 100m."""
    cpu_share: float = 0.1
    """Share of that limit that all scrapes may use; at the defaults, 50 ms for each scrape."""

    def __post_init__(self) -> None:
        """Reject an interval above the longest."""
        if self.longest_seconds < self.default_seconds:
            raise ValueError(f"the interval must be at most {self.longest_seconds:g} s")

    def cpu_seconds(self, took_seconds: float) -> float:
        """Return an upper bound of the operator's CPU time for a scrape.

        It is at most the response time, and at most the CPU quota of all periods that the response time overlaps: a
        throttled operator responds late, even if the scrape is cheap.
        """
        return min(took_seconds, self.cpu_limit_cores * (took_seconds + 2.0 * _QUOTA_PERIOD_SECONDS))


class ScrapePacing:
    """Sets the scrape interval so that the operator's CPU time stays below its share.

    The work for a scrape grows with the size of the response. The response time also includes waits for the network
    and for the CPU quota, which are longest in a burst, when scrapes matter most. So the cost is the size times the
    lowest cost per byte so far. Cheap scrapes save CPU time for later, up to the share of one longest interval.
    """

    def __init__(self, rules: PacingRules) -> None:
        self._rules = rules
        self._cores = rules.cpu_share * rules.cpu_limit_cores
        self._saved = 0.0
        self._cpu_seconds_per_byte = math.inf
        self._size_bytes = 0
        self.interval_seconds = rules.default_seconds  # from the start of the last scrape to that of the next

    def measure(self, seconds: float, size_bytes: int) -> None:
        """Learn the cost of scrapes from the duration and size of a successful one."""
        self._size_bytes = max(1, size_bytes)
        cost = self._rules.cpu_seconds(seconds) / self._size_bytes
        self._cpu_seconds_per_byte = min(self._cpu_seconds_per_byte, cost)

    def record_cost(self, seconds: float) -> float:
        """Record the duration of a scrape, and return the interval until the next.

        Failed scrapes count too, as the operator may have worked for them.
        """
        rules = self._rules
        by_size = self._cpu_seconds_per_byte * self._size_bytes if self._size_bytes else math.inf
        self._saved -= min(by_size, rules.cpu_seconds(max(0.0, seconds)))
        wanted = max(rules.default_seconds, seconds, -self._saved / self._cores)
        self.interval_seconds = min(rules.longest_seconds, wanted)
        # Any remaining debt is dropped, and savings are limited.
        most = rules.longest_seconds * self._cores
        self._saved = min(most, max(0.0, self._saved + self.interval_seconds * self._cores))
        return self.interval_seconds


OnScrape = Callable[[float, Exposition], None]
"""Called with the Unix time at the start of each scrape, and its samples."""
OnRestart = Callable[[float], None]
"""Called with the Unix time of the operator's start after a restart, before the next `OnScrape`."""

_LOG = logging.getLogger(__name__)
_TIMEOUT_SECONDS = 10.0
_SMALL_ANSWER_BYTES = 1 << 18
_START = "process_start_time_seconds"
_CPU = "process_cpu_seconds_total"
_START_TOLERANCE_SECONDS = 1.0
_FIRST_NARROW_SCRAPES = 2
_WIDE_CORES = 0.01
"""CPU share for reading series that exist for each object; ten thousand of them take a third of a CPU second."""


@dataclass(frozen=True, slots=True)
class _ScrapeResult:
    """Result of one scrape: an exposition or an error.

    Attributes:
        cpu_seconds: CPU time of this process for the scrape.
    """

    exposition: Exposition | None
    error: str
    seconds: float
    size_bytes: int
    cpu_seconds: float


class _BufferedAnswer:
    """Buffers a small response, so that its parsing does not count as response time."""

    def __init__(self, parser: ExpositionParser) -> None:
        self._parser = parser
        self._pieces: list[bytes] = []
        self.size_bytes = 0

    def receive(self, piece: bytes) -> None:
        """Add a piece; those of a large response are parsed immediately."""
        self._pieces.append(piece)
        self.size_bytes += len(piece)
        if self.size_bytes > _SMALL_ANSWER_BYTES:
            self.pass_on()

    def pass_on(self) -> None:
        """Parse the buffered pieces."""
        for piece in self._pieces:
            self._parser.feed(piece)
        self._pieces.clear()


class RestartWatch:
    """Detects a restart of the operator by its start time and CPU time.

    Linux computes the start time from the wall clock, so it also changes when that is set. A process is new if it has
    less CPU time than before, or if it started after the last scrape.
    """

    def __init__(self) -> None:
        self._before: tuple[float, float, float] | None = None

    def look(self, time: float, start: float, cpu_seconds: float) -> bool:
        """Return whether the process has restarted since the last call."""
        before, self._before = self._before, (time, start, cpu_seconds)
        if before is None or abs(start - before[1]) <= _START_TOLERANCE_SECONDS:
            return False
        return cpu_seconds < before[2] or start >= before[0] - _START_TOLERANCE_SECONDS


class Scraper:
    """A component that scrapes one endpoint periodically.

    Args:
        selection: samples to read. Series that exist for each object are read as often as the CPU share allows.
    """

    name = "scraper"

    def __init__(
        self,
        endpoint: Endpoint,
        selection: Selection,
        *,
        rules: PacingRules | None = None,
        on_scrape: OnScrape = lambda _time, _exposition: None,
        on_restart: OnRestart = lambda _time: None,
        clock: Clock | None = None,
    ) -> None:
        self._endpoint = endpoint
        self.url = endpoint.url
        self._wide = selection
        self._narrow = Selection(selection.names, {})
        self._pacing = ScrapePacing(rules or PacingRules())
        self._on_scrape = on_scrape
        self._on_restart = on_restart
        self._clock = clock or Clock()
        self._restarts = RestartWatch()
        self._due = self._wide_due = float("-inf")
        self.ok = 0
        self.failed = 0
        self.seconds = 0.0
        self.error = ""

    @property
    def interval_seconds(self) -> float:
        """Current interval between the starts of two scrapes."""
        return self._pacing.interval_seconds

    def run(self, stop: threading.Event) -> None:
        """Scrape periodically until ``stop`` is set."""
        # The next time survives a restart of this component, so that errors do not cause more scrapes.
        while not self._clock.pause(stop, max(0.0, self._due - self._clock.monotonic())):
            self.once()

    def once(self) -> None:
        """Scrape once and call the listeners, whose errors are raised."""
        began, stamp = self._clock.monotonic(), round(self._clock.wall(), 3)
        # The first scrapes skip per-object series: they measure the operator's cost with the least work here.
        is_wide = self.ok >= _FIRST_NARROW_SCRAPES and began >= self._wide_due
        result = self._scrape(self._wide if is_wide else self._narrow)
        if result.exposition is not None:
            self._pacing.measure(result.seconds, result.size_bytes)
        # The first scrape is slow because this process is starting, so its cost does not count.
        if self.ok or self.failed:
            self._pacing.record_cost(result.seconds)
        self._due = began + self.interval_seconds
        if bool(result.error) != bool(self.error):
            _LOG.warning("scraping %s: %s", self.url, result.error or "succeeds again")
        self.seconds += result.seconds
        self.error = result.error
        if result.exposition is None:
            self.failed += 1
            return
        if is_wide:
            self._wide_due = began + result.cpu_seconds / _WIDE_CORES
        self.ok += 1
        self._notify(stamp, result.exposition)

    def _scrape(self, selection: Selection) -> _ScrapeResult:
        parser = ExpositionParser(selection, self._endpoint.instance)
        response = _BufferedAnswer(parser)
        began, cpu_began = self._clock.monotonic(), time.thread_time()
        exposition, error = None, ""
        try:
            kind = fetch(self._endpoint, ScrapeAccess(), _TIMEOUT_SECONDS, response.receive)
            seconds = self._clock.monotonic() - began
            response.pass_on()
            exposition = parser.finish(is_openmetrics=kind == OPENMETRICS)
        except (ScrapeFailedError, UnusableExpositionError) as failure:
            error, seconds = str(failure), self._clock.monotonic() - began
        return _ScrapeResult(exposition, error, seconds, response.size_bytes, time.thread_time() - cpu_began)

    def _notify(self, stamp: float, exposition: Exposition) -> None:
        values = {sample.name: sample.value for sample in exposition.samples if sample.name in (_START, _CPU)}
        start = values.get(_START)
        if start is not None and self._restarts.look(stamp, start, values.get(_CPU, 0.0)):
            self._on_restart(start)
        self._on_scrape(stamp, exposition)
