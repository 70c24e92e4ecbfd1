"""Queries of an analysis to a store, with purpose and cost.

A short range is read as raw samples. A long one takes two passes: a coarse one at steps of a minute or more, without
histogram buckets, then a fine one over the busiest spans, which reads all series as for a short range. Both are
limited, so that a month costs as much as a week.
"""

import math
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import groupby, starmap
from typing import Final

from advisor.model.inputs.source_data import Selection, Series
from advisor.model.signal import Window
from advisor.signals.metrics.container import OPERATOR_CONTAINERS
from advisor.signals.samples.series_names import (
    FAMILIES,
    LEASES,
    OPERATOR_NAMESPACE_LABEL,
    OPERATOR_POD_LABEL,
    SERIES,
    WEBHOOK_LABELS,
    Scope,
)
from advisor.sources.prometheus.client import Query, make_sample_query
from advisor.sources.prometheus.copies import COMPARED
from advisor.sources.prometheus.http.limits import Limits
from advisor.sources.prometheus.operators import MARK, Operator, make_finders
from advisor.sources.prometheus.promql import Matcher, equal, format_label, selector

CLOCK: Final = "process_start_time_seconds"
"""Series that every scrape of a process has."""
PROBE_SECONDS: Final = 3600.0
COARSE_SECONDS: Final = 60.0
_WHOLE_POINTS: Final = 1500
"""Maximum samples per series in a range that is read whole: six hours at 15 s."""
_COARSE_POINTS: Final = 10_080
"""Maximum samples per series in the coarse pass: a week at one minute."""
MAX_SPANS: Final = 3
"""Maximum number of spans in the fine pass."""
OBJECTS: Final = "kuberay_"
"""Prefix of series on Ray objects."""
_OWN: Final = {Scope.CONTROLLER: "workers, queue and reconciles", Scope.PROCESS: "API client, process and leadership"}
"""The scopes of the operator's own series, and the purpose of their queries."""

_PART_LABEL: Final = "advisor_query_part"
_COUNTERS: Final = ("_total", "_sum", "_count", "_bucket")
_SERIES_LABELS: Final = (
    "code", "container", "controller", "host", "id", "le", "method", "name", "namespace", "pod", "priority", "resource",
    "result", "unit", "verb",
)  # fmt: skip
"""Labels that distinguish the selected series of one target."""


@dataclass(frozen=True, slots=True)
class Pass:
    """A query over a time range; ``step`` is in seconds, None for raw samples."""

    query: Query
    step: float | None


@dataclass(frozen=True, slots=True)
class Plan:
    """Plan for reading one operator's time range.

    Attributes:
        first: queries over the whole range.
        further: later queries, which need the names of the operator's Pods.
        fine: query for raw samples of the busiest spans; None for a short range, which ``first`` reads as raw samples.
        fine_further: the other queries for raw samples of each of those spans.
        fine_sums: the queries for what the store computes of each of those spans.
    """

    span: Window
    interval: float
    first: tuple[Pass, ...]
    further: tuple[Pass, ...]
    fine: Pass | None
    coarse_step: float | None
    fine_further: tuple[Pass, ...] = ()
    fine_sums: tuple[Query, ...] = ()

    @property
    def fine_passes(self) -> tuple[Pass, ...]:
        """The queries for raw samples of each of the busiest spans."""
        return () if self.fine is None else (self.fine, *self.fine_further)

    def make_sums_pass(self, *further: Query) -> Pass:
        """Return one pass for the sums of such a span, and for further queries."""
        return Pass(_join_queries((*self.fine_sums, *further)), self.interval)

    @property
    def fine_points(self) -> int:
        """Maximum samples per series in the fine pass."""
        return 0 if self.coarse_step is None else math.floor(0.5 * self.span.seconds / self.coarse_step)


def make_plan(
    operator: Operator, selection: Selection, span: Window, interval: float, labels: Collection[str] = ()
) -> Plan:
    """Plan the queries for one operator with a scrape interval in seconds.

    For Thanos' down-sampled data ``labels`` are those of the target.
    """
    queries = _Queries(operator, selection, labels)
    container, computed = queries.container(), (queries.objects(), queries.api_server())
    if labels:
        step = interval * math.ceil(span.seconds / interval / _COARSE_POINTS)
        first = tuple(Pass(query, step) for query in (*queries.plain(), queries.buckets()))
        return Plan(span, step, first, tuple(Pass(query, step) for query in (container, *computed)), None, None)
    if is_short(span, interval):
        first = tuple(Pass(query, None) for query in (*queries.plain(), queries.buckets()))
        further = (Pass(container, None), *(Pass(query, interval) for query in computed))
        return Plan(span, interval, first, further, None, None)
    step = coarse_step(span, interval)
    first = (Pass(queries.join_plain(), step),)
    fine, *fine_further = (Pass(query, None) for query in queries.list_raw())
    others = Pass(_join_queries((container, *computed)), step)
    return Plan(span, interval, first, (others,), fine, step, tuple(fine_further), computed)


def _join_queries(queries: Sequence[Query]) -> Query:
    """Return one query for the results of several; `remove_part_label` restores their series.

    The operator `or` drops a series that differs from an earlier one only in its name, and VictoriaMetrics 1.79 ignores
    `on (__name__)`. So each part gets a label of its own.
    """
    texts = [query.text for query in queries if query.text]
    parts = (f'label_replace({text}, "{_PART_LABEL}", "{number}", "", "")' for number, text in enumerate(texts))
    return Query(
        " or ".join(parts),
        "; ".join(query.purpose for query in queries),
        tuple(text for query in queries for text in query.by_name),
    )


def remove_part_label(series: Series) -> Series:
    """Return a series without the label that a joined query has added."""
    labels = {label: value for label, value in series.labels.items() if label != _PART_LABEL}
    return Series(series.name, labels, series.times, series.values)


def coarse_step(span: Window, interval: float) -> float:
    """Return the coarse pass's step: seconds in whole minutes."""
    least = max(COARSE_SECONDS, interval, span.seconds / _COARSE_POINTS)
    return COARSE_SECONDS * math.ceil(least / COARSE_SECONDS - 1e-9)


def probe_query(operator: Operator) -> Query:
    """Return the query for the operator's latest scrape times."""
    return make_query([CLOCK, MARK], operator.matchers(), "scrape interval and last sample")


def make_container_pass(operator: Operator, selection: Selection, span: Window, interval: float) -> Pass:
    """Return the pass that reads only the container's series."""
    query = _Queries(operator, selection).container()
    return Pass(query, None if is_short(span, interval) else coarse_step(span, interval))


def make_copies_pass(operator: Operator, span: Window, interval: float) -> Pass:
    """Return the pass that compares copies of the operator's series over the whole range."""
    query = make_query(COMPARED, operator.matchers(), "copies of the operator's series")
    return Pass(query, None if is_short(span, interval) else coarse_step(span, interval))


def make_server_starts_query(operator: Operator, instances: Collection[str]) -> Query:
    """Return the query for the start times of the processes at some targets of API servers."""
    targets = (*operator.select_cluster(), Matcher.one_of("instance", sorted(instances)))
    # Another program can have the same instance, such as a node's name. Each API server renews a lease of its own.
    lease_writes = equal([("resource", LEASES), ("verb", "PUT")])
    servers = selector(["apiserver_request_duration_seconds_count"], (*targets, *lease_writes))
    kept = ", ".join(map(format_label, sorted({"__name__", "instance", *operator.copy_labels})))
    text = f"max by ({kept}) ({selector([CLOCK], targets)} and on (job, instance) {servers})"
    return Query(text, "which API server has answered each scrape", (text,))


def is_short(span: Window, interval: float) -> bool:
    """Return whether a range is read whole as raw samples."""
    return span.seconds <= _WHOLE_POINTS * interval


def make_query(names: Iterable[str], matchers: Sequence[Matcher], purpose: str, labels: Collection[str] = ()) -> Query:
    """Return the query for series of several names.

    On down-sampled data a plain selector gives averages, and ``max`` the last value of a counter (thanos-io/thanos,
    pkg/query/querier.go, aggrsFromFunc). It needs all ``labels`` that distinguish series.
    """
    wanted = tuple(names)
    if not wanted:
        return Query("", purpose)
    if not labels:
        return Query(selector(wanted, matchers), purpose, tuple(selector([name], matchers) for name in wanted))
    kept = ", ".join(map(format_label, sorted({"__name__", *_SERIES_LABELS, *labels})))
    counters = [name for name in wanted if name.endswith(_COUNTERS)]
    gauges = [name for name in wanted if name not in counters]
    texts = [f"max by ({kept}) ({selector(counters, matchers)})"] if counters else []
    return Query(" or on (__name__) ".join([*texts, *([selector(gauges, matchers)] if gauges else [])]), purpose)


class _Queries:
    def __init__(self, operator: Operator, selection: Selection, labels: Collection[str] = ()) -> None:
        self._operator = operator
        self._labels = labels
        self._sum_by = selection.aggregated
        self._shared_labels = [matcher.label for matcher in operator.shared]
        self._names: dict[Scope, list[str]] = {scope: [] for scope in Scope}
        for name in sorted({*selection.names, *selection.aggregated}):
            undeclared = Scope.RAY_OBJECTS if name in selection.aggregated else Scope.PROCESS
            scope = SERIES[name].scope if name in SERIES else undeclared
            # The result of a scrape has the labels of the scraped process.
            self._names[Scope.PROCESS if scope is Scope.SCRAPE else scope].append(name)

    def plain(self) -> tuple[Query, ...]:
        """Return queries for the operator's counters and gauges."""
        return tuple(
            self._make_query((*self._list_plain(scope), *self._list_native(scope)), purpose)
            for scope, purpose in _OWN.items()
        )

    def join_plain(self) -> Query:
        """Return one query for all of those counters and gauges."""
        return self._make_query((*self._list_plain(*_OWN), *self._list_native(*_OWN)), "; ".join(_OWN.values()))

    def buckets(self) -> Query:
        """Return the query for histogram buckets."""
        return self._make_query(self._list_buckets(), "distribution of reconcile time, API time and limiter wait")

    def list_raw(self) -> tuple[Query, ...]:
        """Return queries for all series of the operator and its container.

        Where the Pods' names select both, that is one query. It also brings other jobs of those Pods.
        """
        operator, purpose = self._operator, "the same as scraped, with distributions"
        names = (*self._list_plain(*_OWN), *self._list_buckets(), *self._list_native(*_OWN))
        if operator.further or not operator.pods:
            return self._make_query(names, purpose), self.container()
        matchers = (*operator.place(), Matcher.one_of("pod", operator.pods))
        return (make_query((*names, *self._names[Scope.CONTAINER]), matchers, purpose),)

    def container(self) -> Query:
        """Return the query for kubelet's and kube-state-metrics' series on the container."""
        pods = self._operator.pods
        about = Matcher.one_of("pod", pods) if pods else Matcher.one_of("container", OPERATOR_CONTAINERS)
        matchers = (*self._operator.place(), about)
        purpose = "CPU, memory, limits and image of the container"
        return make_query(self._names[Scope.CONTAINER], matchers, purpose, self._labels)

    def objects(self) -> Query:
        """Return the query for the number of Ray objects by kind, and for a sidecar's series on the operator's Pods."""
        matchers, names = self._operator.objects(), self._names[Scope.RAY_OBJECTS]
        parts = tuple(self._sum(Scope.RAY_OBJECTS, [name], matchers) for name in names)
        settings = self._select_pod_settings()
        text = " or ".join((self._sum(Scope.RAY_OBJECTS, names, matchers), *settings))
        return Query(text, "how many Ray objects there are, and the settings of the operator's Pods", parts + settings)

    def _select_pod_settings(self) -> tuple[str, ...]:
        """Return an expression for each series on the operator's Pods; none if it could be another operator's."""
        operator = self._operator
        own = equal([(OPERATOR_NAMESPACE_LABEL, operator.namespace)])
        if operator.pods:
            own += (Matcher.one_of(OPERATOR_POD_LABEL, operator.pods),)
        matchers = (*operator.select_cluster(), *own)
        # Several sidecars, or copies of one, state the same of a Pod.
        kept = self._format_kept((OPERATOR_POD_LABEL, "setting", "version"))
        names = self._names[Scope.OPERATOR_PODS] if own else ()
        return tuple(f"max by ({kept}) ({selector([name], matchers)})" for name in names)

    def api_server(self) -> Query:
        """Return the query for the API server's series, each with its declared matchers."""
        cluster = self._operator.select_cluster()
        texts, parts = [], []
        for family, group in groupby(self._names[Scope.API_SERVER], key=SERIES.__getitem__):
            names, matchers = list(group), [*starmap(Matcher.one_of, family.matchers), *cluster]
            texts.append(self._sum(Scope.API_SERVER, names, matchers))
            parts += [self._sum(Scope.API_SERVER, [name], matchers) for name in names]
        # Several watchers, or copies of one, state the same of a webhook.
        kept = self._format_kept(WEBHOOK_LABELS)
        webhooks = [f"min by ({kept}) ({selector([name], cluster)})" for name in self._names[Scope.WEBHOOKS]]
        texts += webhooks
        parts += webhooks
        return Query(" or ".join(texts), "the API server's own time for writes, and 429", tuple(parts))

    def _list_plain(self, *scopes: Scope) -> list[str]:
        return sorted(name for scope in scopes for name in self._names[scope] if not name.endswith("_bucket"))

    def _list_buckets(self) -> list[str]:
        return [name for scope in _OWN for name in self._names[scope] if name.endswith("_bucket")]

    def _list_native(self, *scopes: Scope) -> list[str]:
        """Return the names of histograms, under which a store may hold them in native form."""
        return [family.name for family in FAMILIES if family.scope in scopes and "_sum" in family.suffixes]

    def _make_query(self, names: Iterable[str], purpose: str) -> Query:
        return make_query(names, self._operator.matchers(), purpose, self._labels)

    def _sum(self, scope: Scope, names: Sequence[str], matchers: Sequence[Matcher]) -> str:
        # Copies are not added up: one of them is chosen afterwards.
        labels = {label for name in self._names[scope] for label in self._sum_by[name]}.union(
            self._operator.copy_labels
        )
        return f"sum by ({self._format_kept(sorted(labels))}) ({selector(names, matchers)})"

    def _format_kept(self, labels: Iterable[str]) -> str:
        """List the labels that an aggregation keeps: these, and those by which `select_nearest` chooses."""
        return ", ".join(map(format_label, dict.fromkeys(("__name__", *labels, *self._shared_labels))))


def select_spans(spans: Sequence[Window], points: int, interval: float, margin: float) -> tuple[Window, ...]:
    """Select the first spans that fit into a number of samples."""
    chosen: list[Window] = []
    left = points * interval
    for span in spans:
        length = min(span.seconds, left)
        if length < 2 * interval:
            break
        chosen.append(Window(span.start - margin, span.start + length))
        left -= length + margin
    return tuple(sorted(chosen, key=lambda window: window.start))


@dataclass(frozen=True, slots=True)
class PlannedQuery:
    """A planned query with its maximum cost.

    Attributes:
        samples: samples of each selected series; 0 for the index.
    """

    path: str
    purpose: str
    text: str
    samples: int
    requests: int


def plan_queries(operator: Operator, selection: Selection, span: Window, interval: float) -> Iterator[PlannedQuery]:
    """Yield all queries of an analysis in order, without sending them; ``interval`` is in seconds."""
    yield PlannedQuery("series", "which operators there are", " and ".join(make_finders(operator.matchers())), 0, 1)
    probed = min(PROBE_SECONDS, span.seconds)
    probe = make_sample_query(probe_query(operator), probed)
    yield PlannedQuery("query", probe.purpose, probe.text, math.ceil(probed / interval), 1)
    plan = make_plan(operator, selection, span, interval)
    for planned in (*plan.first, *plan.further):
        if planned.step is None:
            query = make_sample_query(planned.query, span.seconds)
            yield PlannedQuery("query", query.purpose, query.text, math.ceil(span.seconds / interval), 1)
        else:
            points = math.floor(span.seconds / planned.step) + 1
            requests = math.ceil(points / Limits().points)
            purpose = f"{planned.query.purpose}, step {planned.step:.0f} s"
            yield PlannedQuery("query_range", purpose, planned.query.text, points, requests)
    for planned in plan.fine_passes:
        yield PlannedQuery("query", planned.query.purpose, f"{planned.query.text}[...]", plan.fine_points, MAX_SPANS)
    if plan.fine_sums:
        sums = plan.make_sums_pass().query
        purpose = f"{sums.purpose}, step {plan.interval:.0f} s"
        yield PlannedQuery("query_range", purpose, sums.text, plan.fine_points, MAX_SPANS)
