"""One timed scrape of a ``/metrics`` endpoint that is reached without the API server."""

from collections.abc import Callable
from typing import Final

from advisor.sources.metrics.exposition_parser import ExpositionParser, UnusableExpositionError
from advisor.sources.metrics.pacing import ScrapeAttempt
from advisor.sources.net.endpoint import OPENMETRICS, Endpoint, ScrapeAccess, ScrapeFailedError, fetch

Fetch = Callable[[Endpoint, ScrapeAccess, float, Callable[[bytes], object]], str]
"""Reads an endpoint within some seconds: passes on its body in pieces, and returns its content type."""

_MAX_BUFFER_BYTES: Final = 1 << 21


class _BufferedAnswer:
    """Buffers a response, so that its parsing does not count as response time."""

    def __init__(self, parser: ExpositionParser) -> None:
        self._parser = parser
        self._pieces: list[bytes] = []
        self.size_bytes = 0

    def receive(self, piece: bytes) -> None:
        """Add a piece; those of a large response are parsed immediately."""
        self._pieces.append(piece)
        self.size_bytes += len(piece)
        if self.size_bytes > _MAX_BUFFER_BYTES:
            self.pass_on()

    def pass_on(self) -> None:
        """Parse the buffered pieces."""
        for piece in self._pieces:
            self._parser.feed(piece)
        self._pieces.clear()


def scrape_endpoint(
    endpoint: Endpoint,
    access: ScrapeAccess,
    parser: ExpositionParser,
    *,
    timeout_seconds: float,
    monotonic: Callable[[], float],
    fetch: Fetch = fetch,
) -> ScrapeAttempt:
    """Scrape once; a failure is returned, not raised."""
    answer, began = _BufferedAnswer(parser), monotonic()
    try:
        kind = fetch(endpoint, access, timeout_seconds, answer.receive)
        seconds = monotonic() - began
        answer.pass_on()
        exposition = parser.finish(is_openmetrics=kind == OPENMETRICS)
    except ScrapeFailedError as error:
        seconds = 0.0 if error.is_unreachable else monotonic() - began
        return ScrapeAttempt(
            began=began,
            seconds=seconds,
            error=str(error),
            hint=error.hint,
            status=error.status,
            is_untrusted=error.is_untrusted,
        )
    except UnusableExpositionError as error:
        return ScrapeAttempt(began=began, seconds=monotonic() - began, error=str(error))
    return ScrapeAttempt(began=began, seconds=seconds, exposition=exposition, size_bytes=answer.size_bytes)
