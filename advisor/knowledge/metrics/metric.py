"""Value type of a series in the catalogue."""

from typing import Literal, TypeAlias

import msgspec

MetricKind: TypeAlias = Literal["counter", "gauge", "histogram"]
MetricOrigin: TypeAlias = Literal[
    "controller-runtime",
    "client-go",
    "kuberay",
    "process",
    "go",
    "cadvisor",
    "kube-state-metrics",
    "prometheus",
]
Family: TypeAlias = Literal["queue", "controller", "client", "election", "process", "container", "objects"]


class Metric(msgspec.Struct, frozen=True, kw_only=True):
    """One series: its meaning, and the usual misreading."""

    name: str  # as in the text exposition; counters with ``_total``, histograms without suffix
    labels: tuple[str, ...] = ()  # labels in the newest release
    unit: str  # for a histogram, the unit of its observations
    family: Family
    exposed_by: MetricOrigin
    meaning: str
    not_meaning: str
    note: str = ""
    since: str | None = "1.0"  # first KubeRay release that has it; None if it does not depend on the release
    until: str | None = None  # first KubeRay release without it; None if all later ones have it
    buckets: tuple[float, ...] = ()  # finite upper bounds of a histogram, ascending

    @property
    def kind(self) -> MetricKind:
        """The Prometheus metric type."""
        if self.buckets:
            return "histogram"
        return "counter" if self.name.endswith("_total") else "gauge"
