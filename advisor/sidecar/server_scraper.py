"""Scrapes the API server, whose series name the admission webhook or priority level that slows the operator."""

import logging
import math
import threading
import time
from collections.abc import Callable
from contextlib import closing
from typing import Final

from advisor.sidecar.embedded.freshness import ListWaits
from advisor.sidecar.scraper import OnScrape
from advisor.sources.kubernetes.api.client import KubeClient
from advisor.sources.kubernetes.api.permissions import is_forbidden
from advisor.sources.kubernetes.api.reader import KubeError
from advisor.sources.kubernetes.server_metrics import read_server_metrics
from advisor.sources.metrics.scraping import Clock

_LOG: Final = logging.getLogger(__name__)
_CALM_PAUSE_SECONDS: Final = 60.0
"""The series are counters, so an incident needs a read from before it."""
BUSY_PAUSE_SECONDS: Final = 20.0
"""While requests wait, so that the first notice can name the cause."""
_FORBIDDEN_PAUSE_SECONDS: Final = 600.0
_CHECK_SECONDS: Final = 5.0
_MAX_CORES: Final = 0.004


def is_read_due(now: float, passed_seconds: float, list_waits: ListWaits) -> bool:
    """Whether to read at a Unix time, so many seconds after the last read."""
    if BUSY_PAUSE_SECONDS <= passed_seconds < _CALM_PAUSE_SECONDS:
        return any(now - since >= _CHECK_SECONDS for since, _ in list_waits())
    return passed_seconds >= _CALM_PAUSE_SECONDS


class ServerScraper:
    """A component that reads the API server's metrics; all others work without it.

    Attributes:
        error: why the last read failed; None after a success.
    """

    name = "api-server"

    def __init__(
        self, connect: Callable[[], KubeClient], on_scrape: OnScrape, list_waits: ListWaits, clock: Clock
    ) -> None:
        self._connect = connect
        self._on_scrape = on_scrape
        self._list_waits = list_waits
        self._clock = clock
        self.error: KubeError | None = KubeError("no response yet")

    def run(self, stop: threading.Event) -> None:
        """Read until ``stop`` is set."""
        clock, read_at, pause_seconds = self._clock, -math.inf, 0.0
        with closing(self._connect()) as client:
            while not clock.pause(stop, pause_seconds):
                pause_seconds = _CHECK_SECONDS
                if is_read_due(clock.wall(), clock.monotonic() - read_at, self._list_waits):
                    read_at = clock.monotonic()
                    pause_seconds = max(BUSY_PAUSE_SECONDS, self._read(client))

    def _read(self, client: KubeClient) -> float:
        """Read once, and return the shortest pause before the next read."""
        began, cpu_began = round(self._clock.wall(), 3), time.thread_time()
        try:
            self._on_scrape(began, read_server_metrics(client))
        except KubeError as error:
            if str(error) != str(self.error):
                _LOG.warning("the API server's metrics cannot be read: %s", error.message)
            self.error = error
            return _FORBIDDEN_PAUSE_SECONDS if is_forbidden(error) else _CALM_PAUSE_SECONDS
        self.error = None
        return (time.thread_time() - cpu_began) / _MAX_CORES
