"""The specification of a Prometheus, built from the options; imported only if they are used."""

import datetime as dt
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import click

from advisor.analysis.inputs.prometheus_source import get_time_range, make_filter
from advisor.errors import AdvisorError
from advisor.signals.samples.series_names import SELECTION
from advisor.sources.fleet_file import make_access
from advisor.sources.prometheus.http.authentication import Access
from advisor.sources.prometheus.operators import Operator
from advisor.sources.prometheus.promql import Matcher
from advisor.sources.prometheus.query_plan import PlannedQuery, plan_queries
from advisor.sources.prometheus.source import USUAL_INTERVAL
from advisor.sources.prometheus.surroundings import make_shared_matchers
from advisor.sources.specs import PrometheusSpec
from advisor.sources.text.log_time import to_unix_seconds

DEFAULT_SECONDS = 6 * 3600.0


def make_request(given: Mapping[str, Any]) -> PrometheusSpec:
    """Build the specification from the option values, which have the names of its fields."""
    fields = dict(given)
    fields |= {name: str(path.absolute()) for name, path in given.items() if isinstance(path, Path)}
    fields |= {"last": f"{given['last'] or DEFAULT_SECONDS:.15g}s", "matchers": tuple(map(_matcher, given["matchers"]))}
    try:
        spec = PrometheusSpec(**fields | {"headers": dict(map(Access.header, given["headers"]))})
        make_access(spec)
    except (AdvisorError, ValueError) as error:
        raise click.UsageError(f"{error}.") from None
    return spec


def explain_queries(spec: PrometheusSpec) -> str:
    """Describe the queries for one operator, without sending any."""
    where, span = make_filter(spec, None), get_time_range(spec, time.time())
    # For any other matcher, only the store knows which value the operator has.
    exact = [matcher for matcher in where.matchers if matcher.operator == "="]
    shared = make_shared_matchers(exact, [{matcher.label: matcher.value for matcher in exact}])
    operator = Operator(
        where.cluster, where.namespace, where.job, where.cluster_label, further=where.matchers, shared=shared
    )
    notes = (
        f"Assumed: one scrape in {USUAL_INTERVAL:.0f} s. Queries for the operator and its Pods come first.",
        "[...]: the busiest times, known after the queries before.",
        "One more compares copies of the series, where an HA pair wrote them.",
    )
    return describe_queries(list(plan_queries(operator, SELECTION, span, USUAL_INTERVAL)), notes)


def parse_time(text: str) -> float:
    """Convert a time such as 2026-11-30T03:00:00Z, or Unix seconds, to Unix seconds."""
    try:
        return float(text)
    except ValueError:
        return to_unix_seconds(dt.datetime.fromisoformat(text))


def _matcher(text: str) -> str:
    try:
        return str(Matcher.parse(text))
    except ValueError as error:
        raise click.UsageError(f"--match: {error}.") from None


def describe_queries(queries: Sequence[PlannedQuery], notes: Sequence[str]) -> str:
    """Describe each query with its purpose and cost, then the total."""
    lines: list[str] = []
    for number, query in enumerate(queries, start=1):
        times = "once" if query.requests == 1 else f"up to {query.requests} times"
        cost = f"at most {query.samples:,} samples of each series" if query.samples else "no samples, only the index"
        lines += [f"{number}. {query.purpose}", f"   /api/v1/{query.path}, {times}, {cost}", f"   {query.text}", ""]
    total = sum(query.requests for query in queries)
    lines.append(f"{total} requests at most, 2 at a time. None was sent.")
    lines += [f"- {note}" for note in notes]
    return "\n".join(lines) + "\n"
