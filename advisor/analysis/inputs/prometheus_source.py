"""Opens one operator of a Prometheus-compatible store as a source."""

import datetime as dt
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace

from advisor.analysis.inputs.loading import LoadedInput, Progress, ignore_progress, load_source
from advisor.model.inputs.source_data import Setup
from advisor.model.signal import Window
from advisor.sources.files.profiles import select_profile
from advisor.sources.fleet_file import make_access
from advisor.sources.prometheus.client import PrometheusClient
from advisor.sources.prometheus.operators import OperatorFilter, find_operator
from advisor.sources.prometheus.promql import Matcher
from advisor.sources.prometheus.source import PrometheusSource
from advisor.sources.specs import PrometheusSpec
from advisor.sources.text.log_time import parse_duration, to_unix_seconds


@contextmanager
def open_prometheus(
    spec: PrometheusSpec, now: float, profile: str | None = None, progress: Progress = ignore_progress
) -> Iterator[PrometheusSource]:
    """Open the source of one operator in a store; its connections are closed at the end.

    Raises:
        InputError: the store returns an error.
        NothingToAnalyseError: there is no operator.
        UnknownNameError: there are several.
    """
    assert spec.url is not None
    span = get_time_range(spec, now)
    with PrometheusClient(spec.url, make_access(spec)) as client:
        progress("looking for the operator")
        yield PrometheusSource(client, find_operator(client, make_filter(spec, profile), span), span, progress)


def load_prometheus(spec: PrometheusSpec, now: float, overrides: Setup, progress: Progress) -> LoadedInput:
    """Load one operator of a store; parts of a long range can then be read again as they were scraped.

    Raises the errors of `open_prometheus` and `load_source`.
    """
    with open_prometheus(spec, now, overrides.profile, progress) as source:
        loaded = load_source(source, progress, overrides)
    if not source.is_coarse:
        return loaded

    def read_closely(window: Window) -> LoadedInput:
        assert spec.url is not None
        part = Window(max(window.start, loaded.info.window.start), min(window.end, loaded.info.window.end))
        with PrometheusClient(spec.url, make_access(spec)) as client:
            return load_source(source.narrow(client, part), overrides=overrides)

    return replace(loaded, read_closely=read_closely)


def get_time_range(spec: PrometheusSpec, now: float) -> Window:
    """Return the time range to read from a store."""
    until = to_unix_seconds(spec.until) if isinstance(spec.until, dt.datetime) else spec.until
    until = now if until is None else until
    return Window(until - parse_duration(spec.last), until)


def make_filter(spec: PrometheusSpec, profile: str | None) -> OperatorFilter:
    """Return the labels and the profile by which operators are found in a store."""
    chosen = select_profile(profile)
    return OperatorFilter(
        spec.cluster or "",
        spec.cluster_label or "",
        spec.namespace or "",
        spec.job or "",
        tuple(map(Matcher.parse, spec.matchers)),
        None if chosen is None else chosen.profile,
    )
