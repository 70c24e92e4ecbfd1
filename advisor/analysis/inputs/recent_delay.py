"""Reads only what the estimate of the operator delay needs, which costs far less than an analysis."""

from dataclasses import replace
from typing import Final, NamedTuple

from advisor.analysis.inputs.loading import Source, load_source
from advisor.delay.measure import Measure
from advisor.model.incident import Objective
from advisor.model.inputs.source_data import Setup
from advisor.model.signal import Window
from advisor.signals.observations import Observations
from advisor.signals.observed_delay import list_scrape_delays, measure_delay
from advisor.signals.samples.series_names import JOB_STATUS, LAST_EXIT, OBJECT_SERIES, RESTARTS, SELECTION

_PREFIXES: Final = (
    *("workqueue_", "controller_runtime_active_workers", "controller_runtime_max_concurrent_reconciles"),
    *("rest_client_requests_total", "process_start_time_seconds", "leader_election_master_status", "up"),
    *("controller_runtime_reconcile_time_seconds", RESTARTS, LAST_EXIT),
)
_SELECTION: Final = replace(
    SELECTION,
    names=frozenset(name for name in SELECTION.names if name.startswith(_PREFIXES)),
    aggregated={name: SELECTION.aggregated[name] for name in (*OBJECT_SERIES.values(), JOB_STATUS)},
)


class DelayRange(NamedTuple):
    """What a request would have waited between two scrapes."""

    window: Window
    low_seconds: float
    high_seconds: float


class Estimate(NamedTuple):
    """The operator delay as metrics show it."""

    measure: Measure
    ranges: list[DelayRange]


def estimate_source(source: Source, overrides: Setup, objective: Objective) -> Estimate | None:
    """Return the operator delay of a source that has only metrics, or raise the errors of `load_source`."""
    observed = load_source(source, overrides=overrides, selection=_SELECTION).observed
    assert isinstance(observed, Observations)
    measure = measure_delay(observed, objective)
    if measure is None:
        return None
    return Estimate(measure, [DelayRange(window, *ends) for window, ends in list_scrape_delays(observed, objective)])
