"""Scrapes operators and sidecars continuously, and stores the samples."""

import enum
import logging
import threading
from collections.abc import Callable
from dataclasses import replace
from typing import Final, NamedTuple

from advisor.model.inputs.source_data import Selection
from advisor.service.state.history import SampleHistory
from advisor.service.state.service_state import ScrapeState
from advisor.signals.samples.series_names import SELECTION
from advisor.sources.metrics.direct_scrape import scrape_endpoint
from advisor.sources.metrics.exposition_parser import Exposition, ExpositionParser
from advisor.sources.metrics.pacing import TIMEOUT_SECONDS, PacingRules, ScrapeAttempt, ScrapePacer
from advisor.sources.metrics.scraping import Clock
from advisor.sources.net.endpoint import Endpoint, ScrapeAccess

_LOG: Final = logging.getLogger("advisor.web.scrapes")
_MIN_SCRAPE_SECONDS: Final = 1.0
"""With a fixed interval, the time limit of a scrape is that interval, but at least this."""


class Pace(enum.Enum):
    """What a scraper does about the cost of its scrapes."""

    PACED = enum.auto()
    """It scrapes an operator less often while that is costly."""
    STATED = enum.auto()
    """It keeps the interval that the user has set for an operator, and warns if that is costly."""
    FREE = enum.auto()
    """It scrapes a watcher, which costs the operator nothing."""


class ScrapeSelection(NamedTuple):
    """Which samples to store; those over `most_samples` per scrape are dropped."""

    selection: Selection = SELECTION
    most_samples: int = 100_000


_DEFAULT_SELECTION: Final = ScrapeSelection()


class BackgroundScraper:
    """Scrapes one endpoint until it is stopped; ``locate`` returns which of its replicas to scrape now."""

    def __init__(
        self,
        operator: str,
        endpoint: Endpoint,
        access: ScrapeAccess,
        interval_seconds: float,
        *,
        history: SampleHistory,
        clock: Clock | None = None,
        wanted: ScrapeSelection = _DEFAULT_SELECTION,
        locate: Callable[[], Endpoint] | None = None,
        pace: Pace = Pace.STATED,
    ) -> None:
        self.operator = operator
        self.name = f"scrape {operator} {endpoint.instance}"
        self._locate = locate or (lambda: endpoint)
        self._access = access
        self._interval = interval_seconds
        self._pace = pace
        self._pacer = ScrapePacer(PacingRules.starting_at(interval_seconds))
        self._has_told_pace = False
        self._history = history
        self._clock = clock or Clock()
        self._wanted = wanted
        self._not_stored = ""
        self.state = ScrapeState(operator=operator, url=endpoint.url)

    @property
    def interval_seconds(self) -> float:
        """Current interval between the starts of two scrapes."""
        return self._pacer.interval_seconds if self._pace is Pace.PACED else self._interval

    @property
    def _timeout_seconds(self) -> float:
        if self._pace is Pace.PACED:
            return TIMEOUT_SECONDS
        return min(TIMEOUT_SECONDS, max(_MIN_SCRAPE_SECONDS, self._interval))

    def health(self) -> str:
        """Return why the last scrape failed or was not stored; "" if it succeeded."""
        return self.state.error or self._not_stored

    def run(self, stop: threading.Event) -> None:
        """Scrape at each interval until stopped; failures are recorded, not raised."""
        due = self._clock.monotonic()
        while not self._clock.pause(stop, max(0.0, due - self._clock.monotonic())):
            self.once()
            # Intervals missed during a slow scrape are skipped.
            due = max(due + self.interval_seconds, self._clock.monotonic())

    def once(self) -> None:
        """Scrape once."""
        endpoint = self._locate()
        time = round(self._clock.wall(), 3)
        parser = ExpositionParser(self._wanted.selection, endpoint.instance)
        attempt = scrape_endpoint(
            endpoint, self._access, parser, timeout_seconds=self._timeout_seconds, monotonic=self._clock.monotonic
        )
        if attempt.exposition is None:
            self._record_failure(attempt)
        else:
            self._record_success(time)
        exposition = attempt.exposition
        if self._pace is not Pace.FREE:
            self._charge(attempt)
            exposition = attempt.add_duration(endpoint.instance)
        if exposition is not None:
            self._store(time, exposition)

    def _charge(self, attempt: ScrapeAttempt) -> None:
        self._pacer.charge(attempt)
        if self._pace is Pace.STATED and self._pacer.is_over_budget and not self._has_told_pace:
            self._has_told_pace = True
            _LOG.warning("%s: %s", self.operator, self._pacer.describe_excess(self.state.url, "scrape.interval"))

    def _store(self, time: float, exposition: Exposition) -> None:
        exposition = exposition._replace(samples=exposition.samples[: self._wanted.most_samples])
        try:
            self._history.keep(self.operator, time, exposition)
        except Exception as error:  # noqa: BLE001 - a full disk must not end the scraping
            self._not_stored = f"not stored: {error}"
        else:
            self._not_stored = ""

    def _record_failure(self, attempt: ScrapeAttempt) -> None:
        before, error = self.state, attempt.error
        hint = attempt.hint or f"check the address and its authentication with: curl -v {before.url}"
        self.state = replace(
            before,
            failures=before.failures + 1,
            failures_total=before.failures_total + 1,
            error=error,
            hint=hint,
            is_silent=self._pace is Pace.PACED and attempt.seconds >= TIMEOUT_SECONDS,
        )
        if self.state.is_down and not before.is_down:
            _LOG.warning("%s: no data from %s: %s; %s", self.operator, before.url, error, hint)

    def _record_success(self, time: float) -> None:
        before = self.state
        self.state = replace(before, failures=0, last_success=time, error="", hint="", is_silent=False)
        if before.is_down:
            _LOG.info("%s: data from %s again, after %d failed scrapes", self.operator, before.url, before.failures)
