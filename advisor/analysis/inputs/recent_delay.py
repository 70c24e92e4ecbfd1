"""Reads only what the operator delay needs, for a check between two analyses."""

from dataclasses import replace
from typing import Final

import msgspec

from advisor.analysis.inputs.loading import Source, load_source
from advisor.analysis.inputs.prometheus_source import open_prometheus
from advisor.delay.measure import CALM_SECONDS, Measure, measure_requests
from advisor.knowledge.defaults import MAX_BACKOFF_SECONDS
from advisor.model.incident import Objective
from advisor.model.inputs.source_data import Setup
from advisor.signals.observations import Observations
from advisor.signals.samples.series_names import OBJECT_SERIES, SELECTION
from advisor.sources.fleet_file import make_scrape_access
from advisor.sources.recordings.sidecar import parse_sidecar_url, read_requests
from advisor.sources.specs import PrometheusSpec, SidecarSpec

RECENT_SECONDS: Final = MAX_BACKOFF_SECONDS + 2.0 * CALM_SECONDS
"""An ongoing incident shows within this time, also if its requests are only retried after the longest back-off."""
_PREFIXES: Final = (
    *("workqueue_", "controller_runtime_active_workers", "controller_runtime_max_concurrent_reconciles"),
    *("rest_client_requests_total", "process_start_time_seconds", "leader_election_master_status", "up"),
)
_SELECTION: Final = replace(
    SELECTION,
    names=frozenset(name for name in SELECTION.names if name.startswith(_PREFIXES)),
    aggregated={name: SELECTION.aggregated[name] for name in OBJECT_SERIES.values()},
)


def measure_source(source: Source, overrides: Setup, objective: Objective) -> Measure | None:
    """Return the operator delay of a source, or raise the errors of `load_source`."""
    observed = load_source(source, overrides=overrides, selection=_SELECTION).observed
    assert isinstance(observed, Observations)
    return observed.measure_delay(objective)


def measure_store(spec: PrometheusSpec, now: float, overrides: Setup, objective: Objective) -> Measure | None:
    """Return the operator delay of the last minutes in a Prometheus, or raise an AdvisorError."""
    recent = msgspec.structs.replace(spec, last=f"{RECENT_SECONDS:.0f}s")
    with open_prometheus(recent, now, overrides.profile) as source:
        return measure_source(source, overrides, objective)


def measure_sidecar(spec: SidecarSpec, now: float, objective: Objective) -> Measure | None:
    """Return the operator delay of a sidecar's last requests; None if it has none. Raises an InputError."""
    recent = read_requests(parse_sidecar_url(spec.url), make_scrape_access(spec), now - RECENT_SECONDS)
    if recent is None:
        return None
    return measure_requests(recent.requests, recent.time - RECENT_SECONDS, recent.time, objective)
