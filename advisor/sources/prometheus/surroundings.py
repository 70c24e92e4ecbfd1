"""Carries the user's matchers over from the operator's series to those of the API server and other exporters.

A matcher such as ``env="prod"`` may name a cluster, whose series all have that label. Or it may name something that
only the operator's series have, such as ``team="ml"``. So another exporter's series are wanted if they have the
operator's value, and otherwise if they lack the label.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from advisor.model.inputs.source_data import Series
from advisor.signals.samples.instances import is_foreign
from advisor.sources.prometheus.copies import TARGET_LABELS
from advisor.sources.prometheus.promql import Matcher

_WORKLOAD_LABELS: Final = TARGET_LABELS | {
    *("job", "namespace", "service", "app", "component", "controller", "name", "version"),
    *("kubernetes_name", "kubernetes_namespace", "kubernetes_pod_name"),
}
_WORKLOAD_PREFIXES: Final = ("app_kubernetes_io_", "helm_sh_")
"""Labels in which the programs of one cluster differ: the API server has ``service="kubernetes"``."""


def make_shared_matchers(given: Iterable[Matcher], own: Sequence[Mapping[str, str]]) -> tuple[Matcher, ...]:
    """Return matchers for other exporters, from the user's matchers and the labels of the operator's ``own`` series.

    >>> given = map(Matcher.parse, ["env!=test", "service=kuberay"])
    >>> print(*make_shared_matchers(given, [{"env": "prod", "service": "kuberay"}]))
    env=~"|prod"
    """
    names = {matcher.label for matcher in given} - _WORKLOAD_LABELS
    return tuple(
        Matcher.one_of(name, sorted({"", *(labels.get(name, "") for labels in own)}))
        for name in sorted(names)
        if not name.startswith(_WORKLOAD_PREFIXES)
    )


def select_nearest(found: Sequence[Series], shared: Sequence[Matcher]) -> list[Series]:
    """Return the operator's own series, and of each other exporter those that agree with it in most labels."""
    if not shared:
        return list(found)
    selected = [series for series in found if not is_foreign(series.name)]
    by_exporter: dict[str, list[Series]] = {}
    for series in found:
        if is_foreign(series.name):
            prefix = series.name.partition("_")[0]
            by_exporter.setdefault(prefix, []).append(series)
    for group in by_exporter.values():
        selected += select_agreeing(group, shared)
    return selected


def select_agreeing(found: Sequence[Series], shared: Sequence[Matcher]) -> list[Series]:
    """Return the series that have the operator's value in most of the ``shared`` labels."""
    counts = [sum(series.labels.get(matcher.label) in matcher.values for matcher in shared) for series in found]
    most = max(counts, default=0)
    return [series for series, count in zip(found, counts, strict=True) if count == most]
