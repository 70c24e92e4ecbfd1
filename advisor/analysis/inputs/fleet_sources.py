"""Opens the source of an operator in a fleet, and lists operators of a store."""

from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

import msgspec

from advisor.analysis.inputs.loading import LoadedInput
from advisor.analysis.inputs.source_opening import open_source
from advisor.errors import NothingToAnalyseError
from advisor.model.inputs.source_data import Setup
from advisor.report.rendering.markup import printable
from advisor.sources.fleet_file import FleetEntry, file_stem, make_access
from advisor.sources.specs import PrometheusSpec
from advisor.sources.text.log_time import parse_duration

if TYPE_CHECKING:
    from advisor.knowledge.profile import Profile
    from advisor.sources.prometheus.operators import Operator

_MAX_NAME_LENGTH: Final = 190
_NO_OVERRIDES: Final = Setup()


def load_entry(entry: FleetEntry, now: float) -> LoadedInput:
    """Read the source of an operator in a fleet; ``now`` and errors are those of `open_source`."""
    return open_source(entry.to_source(), now=now)


def get_observation_seconds(entry: FleetEntry) -> float:
    """Return how long the source takes to observe the operator."""
    return 0.0 if entry.scrape is None else parse_duration(entry.scrape.duration)


def find_entries(
    spec: PrometheusSpec, overrides: Setup, now: float, *, names_excluded: bool = False
) -> tuple[FleetEntry, ...]:
    """Make an entry for each operator in a store; with ``names_excluded`` an error names those outside the filter.

    Raises:
        InputError: the store returns an error.
        NothingToAnalyseError: there is none.
    """
    from advisor.analysis.inputs.prometheus_source import get_time_range, make_filter
    from advisor.sources.prometheus.client import PrometheusClient
    from advisor.sources.prometheus.operators import check_filter, find_operators

    where, span = make_filter(spec, overrides.profile), get_time_range(spec, now)
    with PrometheusClient(spec.url or "", make_access(spec)) as client:
        operators = find_operators(client, where, span)
        if not operators and names_excluded:
            check_filter(client, where, span)
    return make_entries(operators, spec, narrowed=where.narrows, overrides=overrides, profile=where.profile)


def make_entries(
    operators: "Sequence[Operator]",
    spec: PrometheusSpec,
    *,
    narrowed: bool,
    overrides: Setup = _NO_OVERRIDES,
    profile: "Profile | None" = None,
) -> tuple[FleetEntry, ...]:
    """Make an entry for each operator of KubeRay in a store, or of another profile on request.

    Without a profile, other operators count only if the search is narrowed by a cluster, namespace, job or matcher.

    Raises:
        NothingToAnalyseError: there is none.
    """
    from advisor.sources.prometheus.operators import select_operators

    chosen = select_operators(operators, narrowed=narrowed, profile=profile)
    if not chosen:
        found = "other operators, but not KubeRay," if operators else "no operator"
        raise NothingToAnalyseError(
            f"the store has {found} in this time range",
            where="--all",
            hint="check that it scrapes the operator's /metrics; select other operators with --namespace or --job",
        )
    entries: list[FleetEntry] = []
    taken: set[str] = set()
    for operator in chosen:
        name = _distinct_name(operator.name, taken)
        labels = {
            "cluster": operator.cluster,
            "cluster_label": operator.cluster_label,
            "namespace": operator.namespace,
            "job": operator.job,
        }
        source = msgspec.structs.replace(spec, **{key: value for key, value in labels.items() if value})
        entries.append(
            FleetEntry(
                name=name, prometheus=source, version=overrides.version, args=overrides.args, profile=overrides.profile
            )
        )
    return tuple(entries)


def _distinct_name(name: str, taken: set[str]) -> str:
    """Return a printable name whose file name is unique; labels are untrusted, and may differ only in case."""
    base = printable(name).strip()[:_MAX_NAME_LENGTH]
    count, candidate = 1, base
    while file_stem(candidate).casefold() in taken:
        count += 1
        candidate = f"{base} ({count})"
    taken.add(file_stem(candidate).casefold())
    return candidate
