"""Discovery of operators in a store by the series of controller-runtime.

It reads only the index (``/api/v1/series``), so that a month costs as little as an hour.
"""

import shlex
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from advisor.delay.measure import MAX_BLIND_SECONDS
from advisor.errors import NothingToAnalyseError, UnknownNameError
from advisor.knowledge.defaults import LEASE_NAME
from advisor.knowledge.profile import Profile, Recognition
from advisor.knowledge.profiles import KUBERAY
from advisor.knowledge.profiles.other_operators import KUEUE
from advisor.knowledge.recognition import SeenOperator, list_matches, recognise_profile
from advisor.model.formatting import format_names
from advisor.model.signal import Window
from advisor.sources.prometheus.client import PrometheusClient, Query
from advisor.sources.prometheus.copies import find_copy_labels
from advisor.sources.prometheus.promql import Matcher, equal, selector
from advisor.sources.prometheus.surroundings import make_shared_matchers

MARK: Final = "controller_runtime_max_concurrent_reconciles"
"""Series that every operator on controller-runtime exposes for each controller from its start."""
_CLUSTER_LABELS: Final = (
    "cluster",
    "k8s_cluster",
    "k8s_cluster_name",
    "kubernetes_cluster",
    "cluster_name",
    "cluster_id",
    "k8s.cluster.name",
    "__tenant_id__",
)
"""Labels that identify a cluster, in order of preference.

The last two are OpenTelemetry's, and Mimir's for queries of several tenants (grafana/mimir,
pkg/querier/tenantfederation/merge_queryable.go).
"""
LEASE: Final = "leader_election_master_status"
KUBERAY_LEASE: Final = LEASE_NAME
"""Lease in that series that identifies KubeRay, as a standby replica exposes no controllers."""
_MAX_NAMED: Final = 10
_INDEX_SECONDS: Final = 12 * 3600.0
"""Azure's index covers the last 12 hours of a range at most (MicrosoftDocs/azure-docs, articles/azure-monitor/
essentials/prometheus-api-promql.md)."""
_BY_CHART: Final = (
    " KubeRay's chart needs metrics.serviceMonitor.enabled=true. kube-prometheus-stack also needs the name of its Helm "
    "release in metrics.serviceMonitor.additionalLabels.release, or before KubeRay 1.7 in "
    "metrics.serviceMonitor.selector.release"
)


@dataclass(frozen=True, slots=True, order=True)
class Operator:
    """One operator: a job in a namespace of a cluster.

    Missing labels are "".

    Attributes:
        controllers: values of the label ``controller``.
        pods: names of its Pods over the time range.
    """

    cluster: str
    namespace: str
    job: str
    cluster_label: str = ""
    controllers: tuple[str, ...] = ()
    pods: tuple[str, ...] = ()
    further: tuple[Matcher, ...] = ()
    """Additional matchers of the user."""
    lease: str = ""
    """Name of its leader-election lease, where known."""
    copy_labels: tuple[str, ...] = ()
    """Labels that differ between series of the same target, such as the replica label of an HA pair."""
    shared: tuple[Matcher, ...] = ()
    """What the user's matchers mean for the series of other exporters."""

    @property
    def is_kuberay(self) -> bool:
        """Whether it is a KubeRay operator, by its controllers or lease."""
        is_known = bool(self.controllers) or self.lease == KUBERAY_LEASE
        return recognise_profile(self._make_seen_operator()).profile.is_kuberay and is_known

    def matches_profile(self, profile: Profile) -> bool:
        """Return whether the profile recognises it; a profile without rules accepts any."""
        if profile.is_kuberay:
            return self.is_kuberay
        return profile.recognised_by == Recognition() or any(list_matches(profile, self._make_seen_operator()).values())

    def _make_seen_operator(self) -> SeenOperator:
        labels = {"job": (self.job,), "namespace": (self.namespace,), "pod": self.pods}
        return SeenOperator(controllers=self.controllers, leases=(self.lease,), labels=labels)

    @property
    def name(self) -> str:
        """Cluster, namespace and job, without missing labels."""
        return "/".join(part for part in (self.cluster, self.namespace, self.job) if part) or "unnamed"

    def matchers(self) -> tuple[Matcher, ...]:
        """Return matchers for its own series."""
        return (*self.place(), *equal([("job", self.job)]), *self.further)

    def objects(self) -> tuple[Matcher, ...]:
        """Return matchers for its series on objects, where ``namespace`` is the object's."""
        pods = (Matcher.one_of("pod", self.pods),) if self.pods else ()
        return (*(matcher for matcher in self.matchers() if matcher.label != "namespace"), *pods)

    def place(self) -> tuple[Matcher, ...]:
        """Return matchers for its cluster and namespace."""
        return equal([(self.cluster_label, self.cluster), ("namespace", self.namespace)])

    def select_cluster(self) -> tuple[Matcher, ...]:
        """Return matchers for the series of any program in its cluster."""
        return (*equal([(self.cluster_label, self.cluster)]), *self.shared)


def make_finders(matchers: Iterable[Matcher], profile: Profile | None = None) -> list[str]:
    """Return selectors of the series that reveal operators."""
    given, lease = tuple(matchers), (profile or KUBERAY).lease
    finders = [selector([MARK], given)]
    if lease is not None:
        finders.append(selector([LEASE], (Matcher("name", "=", lease), *given)))
    return finders


def make_narrow_finders(matchers: Iterable[Matcher], profile: Profile | None = None) -> list[str]:
    """Return selectors of only a profile's operators, for very large stores; none if it lists no controllers."""
    given, wanted = tuple(matchers), profile or KUBERAY
    controllers = set(wanted.recognised_by.controllers)
    if not controllers:
        return []
    if wanted.is_kuberay:
        # Kueue has controllers of the same names, and is recognised by its other controllers.
        controllers.update(KUEUE.recognised_by.controllers)
    return (
        make_finders((Matcher.one_of("controller", sorted(controllers)), *given), profile)[:1]
        + make_finders(given, profile)[1:]
    )


def group_operators(
    found: Iterable[Mapping[str, str]], cluster_label: str = "", further: tuple[Matcher, ...] = ()
) -> tuple[Operator, ...]:
    """Group labels of series by operator; without ``cluster_label`` the usual ones are tried."""
    series = list(found)
    label = cluster_label or next((label for label in _CLUSTER_LABELS if any(label in labels for labels in series)), "")
    by_operator: dict[tuple[str, str, str], list[Mapping[str, str]]] = {}
    for labels in series:
        key = (labels.get(label, "") if label else "", labels.get("namespace", ""), labels.get("job", ""))
        by_operator.setdefault(key, []).append(labels)
    return tuple(
        Operator(
            *key,
            cluster_label=label if key[0] else "",
            controllers=_values(members, "controller"),
            pods=_values(members, "pod"),
            further=further,
            lease=next(iter(_values((member for member in members if member.get("__name__") == LEASE), "name")), ""),
            copy_labels=find_copy_labels(members, ("controller", "name")),
            shared=make_shared_matchers(further, members),
        )
        for key, members in sorted(by_operator.items())
    )


def _values(series: Iterable[Mapping[str, str]], label: str) -> tuple[str, ...]:
    return tuple(sorted({value for labels in series if (value := labels.get(label))}))


def choose_operator(
    operators: Sequence[Operator], *, narrowed: bool, where: str, profile: Profile | None = None
) -> Operator:
    """Choose the only matching operator: KubeRay's, unless the user selects another.

    ``narrowed`` says whether the user named a cluster, namespace, job or matcher.

    Raises:
        NothingToAnalyseError: there are no operators.
        UnknownNameError: several match, or none.
    """
    wanted = profile or KUBERAY
    if not operators:
        raise NothingToAnalyseError(
            f"no series {MARK} in this time, so no operator is scraped into this store",
            where=where,
            hint="is the operator's /metrics scraped, by a Prometheus that this store belongs to, "
            f"and in this time (--last, --until)?{_BY_CHART if wanted.is_kuberay else ''}",
        )
    candidates = select_operators(operators, narrowed=narrowed, profile=profile)
    if len(candidates) == 1:
        return candidates[0]
    what = (
        f"are {len(candidates)} operators in this store" if candidates else f"is no {wanted.title} operator, but others"
    )
    raise UnknownNameError(
        f"there {what}: {format_names([candidate.name for candidate in candidates or operators], _MAX_NAMED)}",
        where=where,
        hint="choose one with --cluster, --namespace and --job",
    )


def select_operators(
    operators: Sequence[Operator], *, narrowed: bool, profile: Profile | None = None
) -> Sequence[Operator]:
    """Return a profile's operators, or else those that the user selected."""
    return [operator for operator in operators if operator.matches_profile(profile or KUBERAY)] or (
        operators if narrowed else []
    )


@dataclass(frozen=True, slots=True)
class OperatorFilter:
    """Selection of operators by the user; "" matches any."""

    cluster: str = ""
    cluster_label: str = ""
    namespace: str = ""
    job: str = ""
    matchers: tuple[Matcher, ...] = ()
    profile: Profile | None = None
    """Profile of the operator; None for KubeRay's, or any that the other fields select."""

    @property
    def narrows(self) -> bool:
        """Whether it restricts the choice."""
        return bool(self.cluster or self.namespace or self.job or self.matchers)

    def describe(self) -> str:
        """Return the selection as options of the command line."""
        options = (("--cluster", self.cluster), ("--namespace", self.namespace), ("--job", self.job))
        given = [
            *((name, value) for name, value in options if value),
            *(("--match", str(matcher)) for matcher in self.matchers),
        ]
        return " ".join(f"{name} {shlex.quote(value)}" for name, value in given)

    def all_matchers(self) -> tuple[Matcher, ...]:
        """Return matchers for the index of series.

        A cluster without a known label is filtered later.
        """
        labels = ((self.cluster_label, self.cluster), ("namespace", self.namespace), ("job", self.job))
        return (*equal(labels), *self.matchers)


def find_operators(client: PrometheusClient, where: OperatorFilter, span: Window) -> tuple[Operator, ...]:
    """Find all selected operators that were scraped in a time range.

    Raises:
        InputError: the request failed.
    """
    matchers = where.all_matchers()
    finders, narrower = make_finders(matchers, where.profile), make_narrow_finders(matchers, where.profile)
    label_sets: Sequence[Mapping[str, str]] = client.series(finders, span.start, span.end, narrower=narrower)
    if not label_sets and span.seconds > _INDEX_SECONDS:
        queries = [
            Query(f"last_over_time({finder}[{round(span.seconds)}s])", "earlier operators") for finder in finders
        ]
        series = [series for query in queries for series in client.instant(query, span.end).series]
        label_sets = [{"__name__": member.name, **member.labels} for member in series]
    operators = group_operators(label_sets, where.cluster_label, where.matchers)
    return tuple(operator for operator in operators if where.cluster in ("", operator.cluster))


def find_operator(client: PrometheusClient, where: OperatorFilter, span: Window) -> Operator:
    """Find the only selected operator.

    Raises:
        InputError: the request failed.
        NothingToAnalyseError: there is none.
        UnknownNameError: there are several.
    """
    operators = find_operators(client, where, span)
    if not select_operators(operators, narrowed=where.narrows, profile=where.profile):
        # One that was down throughout has no series in the range.
        operators = find_operators(client, where, Window(span.start - MAX_BLIND_SECONDS, span.end))
    if not operators:
        check_filter(client, where, span)
    return choose_operator(operators, narrowed=where.narrows, where=client.name, profile=where.profile)


def check_filter(client: PrometheusClient, where: OperatorFilter, span: Window) -> None:
    """Check whether the filter is the reason that no operator was found.

    Raises:
        InputError: the request failed.
        NothingToAnalyseError: the store has other operators; the error names them.
    """
    if not where.narrows:
        return
    everywhere = OperatorFilter(cluster_label=where.cluster_label, profile=where.profile)
    outside = select_operators(find_operators(client, everywhere, span), narrowed=False, profile=where.profile)
    if outside:
        raise NothingToAnalyseError(
            f"no operator matches {where.describe()}, but the store has "
            f"{format_names([operator.name for operator in outside], _MAX_NAMED)}",
            where=client.name,
            hint="correct the option, or leave it out",
        )
