"""Prometheus Operator's servers and rules, and what a running Prometheus reports.

Sources: prometheus-operator, pkg/apis/monitoring/v1/prometheus_types.go and pkg/prometheus/resource_selector.go;
https://prometheus.io/docs/prometheus/latest/querying/api/.
"""

from typing import Final, Generic, NamedTuple, TypeVar

import msgspec

from advisor.sources.kubernetes.deployment import ObjectPart, Selector
from advisor.sources.kubernetes.installation.monitors import GOOGLE_GROUP, OPERATOR_GROUP
from advisor.sources.kubernetes.installation.objects import NamedObject
from advisor.sources.kubernetes.kinds import Kind

PROMETHEUSES: Final = Kind(name="Prometheus", group=OPERATOR_GROUP, plural="prometheuses")
THANOS_RULERS: Final = Kind(name="ThanosRuler", group=OPERATOR_GROUP, plural="thanosrulers")
PROMETHEUS_RULES: Final = Kind(name="PrometheusRule", group=OPERATOR_GROUP, plural="prometheusrules")
CLUSTER_RULES: Final = Kind(name="ClusterRules", group=GOOGLE_GROUP, plural="clusterrules")
WEB_PORT: Final = 9090
SHARD_LABEL: Final = "operator.prometheus.io/shard"
_T = TypeVar("_T")


class Rule(ObjectPart, frozen=True):
    """A rule as it is written (``expr``), or as Prometheus has loaded it (the others)."""

    expr: str | int = ""
    name: str = ""
    health: str = ""
    last_error: str = ""


class RuleGroup(ObjectPart, frozen=True):
    """A group of rules; a loaded one has its file."""

    name: str = ""
    file: str = ""
    rules: tuple[Rule, ...] | None = None


class RuleGroups(ObjectPart, frozen=True):
    """The spec of a rule object, or the data of ``/api/v1/rules``."""

    groups: tuple[RuleGroup, ...] | None = None


class PrometheusRule(NamedObject, frozen=True):
    """Prometheus Operator's rules."""

    spec: RuleGroups = RuleGroups()


class ClusterRules(PrometheusRule, frozen=True):
    """The rules of Google's Managed Service for Prometheus."""


class _Alerting(ObjectPart, frozen=True):
    alertmanagers: tuple[msgspec.Raw, ...] | None = None


class _ServerSpec(ObjectPart, frozen=True):
    service_monitor_selector: Selector | None = None
    service_monitor_namespace_selector: Selector | None = None
    pod_monitor_selector: Selector | None = None
    pod_monitor_namespace_selector: Selector | None = None
    rule_selector: Selector | None = None
    rule_namespace_selector: Selector | None = None
    ignore_namespace_selectors: bool = False
    enforced_namespace_label: str = ""
    additional_scrape_configs: dict[str, msgspec.Raw] | None = None
    additional_alert_manager_configs: dict[str, msgspec.Raw] | None = None
    alerting: _Alerting | None = None
    route_prefix: str = ""
    version: str = ""


class Selectors(NamedTuple):
    """How a server selects one kind. Null ``objects`` select nothing, and null ``namespaces`` the server's own."""

    objects: Selector | None
    namespaces: Selector | None


class Server(NamedObject, frozen=True):
    """A server that Prometheus Operator configures."""

    spec: _ServerSpec = _ServerSpec()

    def get_selectors(self, kind: str) -> Selectors:
        """Return the selectors for a ServiceMonitor, a PodMonitor or a PrometheusRule; it selects no other kind."""
        spec = self.spec
        return {
            "ServiceMonitor": Selectors(spec.service_monitor_selector, spec.service_monitor_namespace_selector),
            "PodMonitor": Selectors(spec.pod_monitor_selector, spec.pod_monitor_namespace_selector),
            "PrometheusRule": Selectors(spec.rule_selector, spec.rule_namespace_selector),
        }.get(kind, Selectors(None, None))


class Prometheus(Server, frozen=True):
    """A Prometheus."""

    @property
    def pod_selector(self) -> str:
        """The labels of its Pods."""
        return f"app.kubernetes.io/name=prometheus,prometheus={self.metadata.name}"

    @property
    def has_alertmanager(self) -> bool:
        """Whether any Alertmanager is configured."""
        is_listed = self.spec.alerting is not None and bool(self.spec.alerting.alertmanagers)
        return is_listed or self.spec.additional_alert_manager_configs is not None


class ThanosRuler(Server, frozen=True):
    """A Thanos Ruler, which evaluates users' rules on OpenShift."""


class Target(ObjectPart, frozen=True):
    """A target that Prometheus scrapes."""

    scrape_pool: str = ""
    scrape_url: str = ""
    labels: dict[str, str] = msgspec.field(default_factory=dict)
    health: str = ""  # up, down, or unknown before the first scrape
    last_error: str = ""


class Targets(ObjectPart, frozen=True):
    """The data of ``/api/v1/targets``."""

    active_targets: tuple[Target, ...]


class Alertmanagers(ObjectPart, frozen=True):
    """The data of ``/api/v1/alertmanagers``."""

    active_alertmanagers: tuple[msgspec.Raw, ...]


class Response(msgspec.Struct, Generic[_T], frozen=True):
    """A successful response of Prometheus' API."""

    data: _T
