"""Client of a Prometheus-compatible store, with limits and cost records."""

import datetime as dt
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from random import Random
from typing import Final, Self

from prometheus_api_client.prometheus_connect import PrometheusConnect

from advisor.errors import StoreAnswerError, StoreError, StoreQueryError
from advisor.sources.metrics.scraping import Clock
from advisor.sources.prometheus.http.authentication import Access, Address
from advisor.sources.prometheus.http.credentials import Credentials, Signer
from advisor.sources.prometheus.http.limits import Limits
from advisor.sources.prometheus.http.query_result import Result, join_results
from advisor.sources.prometheus.http.request_cost import Cost, Ledger, set_purpose
from advisor.sources.prometheus.http.session import PrometheusSession
from advisor.sources.prometheus.http.tls import Trust
from advisor.sources.prometheus.http.transport import Transport
from advisor.sources.prometheus.ranges import Chunk, aligned, gather

__all__ = ["PrometheusClient", "Query", "Result"]


_REFUSED: Final = frozenset({400, 422})
_SEVERAL: Final = 2
_SERVER_SHARE: Final = 0.9
"""Share of our time limit that the store gets, so that it reports a timeout before we give up."""


@dataclass(frozen=True, slots=True)
class Query:
    """A PromQL query, and its purpose for reports and errors."""

    text: str
    purpose: str
    by_name: tuple[str, ...] = ()
    """Equivalent queries with one metric name each, for stores that refuse several names."""


def make_sample_query(query: Query, seconds: float) -> Query:
    """Return a query for a selector's raw samples over ``seconds``."""
    duration = f"[{max(1, round(1000 * seconds))}ms]".replace("000ms]", "s]")
    return Query(f"{query.text}{duration}", query.purpose, tuple(f"{text}{duration}" for text in query.by_name))


class PrometheusClient:
    """Sends queries to Prometheus, Thanos, Mimir, Cortex or VictoriaMetrics.

    It is thread-safe and a context manager; :meth:`close` aborts running requests.

    Args:
        url: URL of the store, up to the path before ``/api/v1``. A user in it is never shown.

    Raises:
        SettingsError: the URL is invalid, or authentication methods contradict each other.
        InputNotFoundError: the CA file cannot be used.
        StoreAccessError: the client certificate cannot be used.

    All methods that send requests raise StoreError: :class:`~advisor.errors.StoreUnreachableError`,
    ``StoreAccessError``, ``StoreAnswerError``, ``StoreQueryError`` or, after too many requests, ``StoreBudgetError``.
    """

    def __init__(
        self,
        url: str,
        access: Access | None = None,
        limits: Limits | None = None,
        *,
        clock: Clock | None = None,
        random: Random | None = None,
        signer: Signer | None = None,
    ) -> None:
        address = Address.parse(url)
        access = (access or Access()).with_url_user(address)
        clock = clock or Clock()
        self._limits = limits or Limits()
        self._ledger = Ledger(self._limits.requests)
        self._base = address.url
        self._session = PrometheusSession(
            address.url,
            Credentials(access, clock, signer),
            Transport(Trust(access), self._limits),
            self._ledger,
            self._limits,
            clock,
            random or Random(),
        )
        self._connect = PrometheusConnect(url=address.url, session=self._session)
        self.source_resolution = ""
        """Coarsest down-sampled resolution that Thanos may read, such as 5m; "" for raw data only."""

    @property
    def name(self) -> str:
        """URL of the store without credentials."""
        return self._base

    @property
    def in_flight(self) -> int:
        """Largest number of parallel requests."""
        return self._limits.in_flight

    @property
    def costs(self) -> list[Cost]:
        """Costs of all finished requests in order."""
        return list(self._ledger.costs)

    @property
    def warnings(self) -> tuple[str, ...]:
        """Distinct warnings and infos of the store in order."""
        return self._ledger.warnings

    @property
    def budget(self) -> int:
        """Largest number of requests, including repeated attempts and redirects."""
        return self._ledger.budget

    def instant(self, query: Query, at: float) -> Result:
        """Evaluate a query at a Unix time; a range selector returns the raw samples."""

        def ask(text: str) -> Result:
            answer: Result = self._connect.custom_query(text, params={"time": f"{at:.3f}", **self._options()})
            return answer

        return _ask_by_name(query, ask)

    def samples(self, query: Query, start: float, end: float) -> Result:
        """Return the raw samples of a selector in a time range, in several requests if one exceeds a limit."""
        first = round(1000 * start)
        whole = Chunk(1, first, max(1, round(1000 * end) - first))

        def ask(chunk: Chunk) -> Result:
            part = make_sample_query(query, chunk.count / 1000)
            return self.instant(part, (chunk.first + chunk.count) / 1000)

        return join_results(gather(whole, whole.count, self._limits.halvings, 1, ask))

    def range(self, query: Query, start: float, end: float, step: float) -> Result:
        """Evaluate a query at all multiples of ``step`` in a time range.

        All three times are in seconds. A range that exceeds the store's limits is split into several requests.

        Raises:
            ValueError: the step is shorter than a millisecond, or the end is before the start.
        """
        whole = aligned(start, end, step)
        limits = self._limits
        try:
            results = gather(
                whole, limits.points, limits.halvings, limits.in_flight, lambda chunk: self._chunk(query, chunk)
            )
        except KeyboardInterrupt:
            # Requests in other threads would keep the program alive.
            self.close()
            raise
        return join_results(results)

    def series(
        self, matchers: Sequence[str], start: float, end: float, *, narrower: Sequence[str] = ()
    ) -> tuple[dict[str, str], ...]:
        """Return the labels of matching series with samples in a time range.

        VictoriaMetrics ignores what exceeds the limit, without a warning (VictoriaMetrics/VictoriaMetrics, README.md,
        Prometheus querying API enhancements). A result that reaches the limit may therefore be incomplete: the
        ``narrower`` matchers are tried instead, and a warning is added if that is not enough.
        """
        limit = self._limits.series
        series = self._find_series(matchers, start, end)
        if len(series) >= limit and narrower:
            series = self._find_series(narrower, start, end)
        if len(series) >= limit:
            self._ledger.warn((f"there are {limit} series of operators or more; the others were left out",))
        return tuple(series[:limit])

    def _find_series(self, matchers: Sequence[str], start: float, end: float) -> list[dict[str, str]]:
        params = {"match[]": list(matchers), "limit": self._limits.series}
        with set_purpose("the index of series"):
            try:
                series: list[dict[str, str]] = self._connect.get_series(_moment(start), _moment(end), params=params)
            except StoreError as error:
                if len(matchers) == 1 or not _is_refusal(error):
                    raise
                return [labels for matcher in matchers for labels in self._find_series([matcher], start, end)]
        return series

    def close(self) -> None:
        """Abort running requests in all threads, and close all connections permanently."""
        self._session.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _chunk(self, query: Query, chunk: Chunk) -> Result:
        begin, end = _moment(chunk.start), _moment(chunk.end)
        # The library rounds times to whole seconds; these parameters override its own.
        exact = {"start": f"{chunk.start:.3f}", "end": f"{chunk.end:.3f}", **self._options()}

        def ask(text: str) -> Result:
            answer: Result = self._connect.custom_query_range(text, begin, end, f"{chunk.step:.3f}", params=exact)
            return answer

        return _ask_by_name(query, ask)

    def _options(self) -> dict[str, str]:
        seconds = min(self._limits.silence_seconds, self._limits.attempt_seconds) * _SERVER_SHARE
        resolution = {"max_source_resolution": self.source_resolution} if self.source_resolution else {}
        return {"timeout": f"{seconds:.3f}", **resolution}


def _ask_by_name(query: Query, ask: Callable[[str], Result]) -> Result:
    """Send a query, or one for each metric name if the store refuses several names.

    Google's service takes no regular expression on ``__name__`` (cloud.google.com/stackdriver/docs/managed-prometheus/
    promql-differences), and Azure's one metric name in a query (MicrosoftDocs/azure-docs, articles/azure-monitor/
    essentials/prometheus-api-promql.md).
    """
    with set_purpose(query.purpose):
        try:
            return ask(query.text)
        except StoreError as error:
            if len(query.by_name) < _SEVERAL or not _is_refusal(error):
                raise
            refusal = error
        try:
            return join_results([ask(text) for text in query.by_name])
        except StoreError as error:
            raise refusal if _is_refusal(error) else error from None


def _is_refusal(error: StoreError) -> bool:
    """Return whether the store rejects the form of a query."""
    status = error.status if isinstance(error, StoreAnswerError) else 0
    return not error.too_much and (isinstance(error, StoreQueryError) or status in _REFUSED)


def _moment(seconds: float) -> dt.datetime:
    return dt.datetime.fromtimestamp(seconds, dt.UTC)
