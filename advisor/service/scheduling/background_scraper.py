"""Scrapes operators and sidecars continuously, and stores the samples."""

import logging
import threading
from collections.abc import Callable
from dataclasses import replace
from typing import Final, NamedTuple

from advisor.model.inputs.source_data import Selection
from advisor.service.state.history import SampleHistory
from advisor.service.state.service_state import ScrapeState
from advisor.signals.samples.series_names import SELECTION
from advisor.sources.metrics.exposition_parser import ExpositionParser, UnusableExpositionError
from advisor.sources.metrics.scraping import Clock
from advisor.sources.net.endpoint import OPENMETRICS, Endpoint, ScrapeAccess, ScrapeFailedError, fetch

_LOG: Final = logging.getLogger("advisor.web.scrapes")
_MAX_SCRAPE_SECONDS: Final = 10.0
_MIN_SCRAPE_SECONDS: Final = 1.0
"""The time limit of a scrape is its interval, within these bounds."""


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
    ) -> None:
        self.operator = operator
        self.name = f"scrape {operator} {endpoint.instance}"
        self._locate = locate or (lambda: endpoint)
        self._access = access
        self._interval = interval_seconds
        self._history = history
        self._clock = clock or Clock()
        self._wanted = wanted
        self._not_stored = ""
        self.state = ScrapeState(operator=operator, url=endpoint.url)

    def health(self) -> str:
        """Return why the last scrape failed or was not stored; "" if it succeeded."""
        return self.state.error or self._not_stored

    def run(self, stop: threading.Event) -> None:
        """Scrape at each interval until stopped; failures are recorded, not raised."""
        due = self._clock.monotonic()
        while not self._clock.pause(stop, max(0.0, due - self._clock.monotonic())):
            self.once()
            # Intervals missed during a slow scrape are skipped.
            due = max(due + self._interval, self._clock.monotonic())

    def once(self) -> None:
        """Scrape once."""
        endpoint = self._locate()
        time = round(self._clock.wall(), 3)
        parser = ExpositionParser(self._wanted.selection, endpoint.instance)
        seconds = min(_MAX_SCRAPE_SECONDS, max(_MIN_SCRAPE_SECONDS, self._interval))
        try:
            content_type = fetch(endpoint, self._access, seconds, parser.feed)
            exposition = parser.finish(is_openmetrics=content_type == OPENMETRICS)
        except (ScrapeFailedError, UnusableExpositionError) as error:
            self._record_failure(str(error), getattr(error, "hint", ""))
            return
        self._record_success(time)
        exposition = exposition._replace(samples=exposition.samples[: self._wanted.most_samples])
        try:
            self._history.keep(self.operator, time, exposition)
        except Exception as error:  # noqa: BLE001 - a full disk must not end the scraping
            self._not_stored = f"not stored: {error}"
        else:
            self._not_stored = ""

    def _record_failure(self, error: str, hint: str) -> None:
        before = self.state
        hint = hint or f"check the address and its authentication with: curl -v {before.url}"
        self.state = replace(
            before, failures=before.failures + 1, failures_total=before.failures_total + 1, error=error, hint=hint
        )
        if self.state.is_down and not before.is_down:
            _LOG.warning("%s: no data from %s: %s; %s", self.operator, before.url, error, hint)

    def _record_success(self, time: float) -> None:
        before = self.state
        self.state = replace(before, failures=0, last_success=time, error="", hint="")
        if before.is_down:
            _LOG.info("%s: data from %s again, after %d failed scrapes", self.operator, before.url, before.failures)
