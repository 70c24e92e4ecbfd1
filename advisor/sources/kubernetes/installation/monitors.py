"""Monitors, and the ports of Pods that each one covers.

Sources: prometheus-operator, pkg/apis/monitoring/v1; GoogleCloudPlatform/prometheus-engine,
pkg/operator/apis/monitoring/v1/pod_config.go. Relabelling can drop further targets, which only Prometheus shows.
"""

from collections.abc import Sequence
from typing import Final

from advisor.sources.kubernetes.deployment import ObjectPart, Selector
from advisor.sources.kubernetes.installation.objects import LivePod, NamedObject, Service
from advisor.sources.kubernetes.kinds import Kind

OPERATOR_GROUP: Final = "monitoring.coreos.com"
GOOGLE_GROUP: Final = "monitoring.googleapis.com"
SERVICE_MONITORS: Final = Kind(name="ServiceMonitor", group=OPERATOR_GROUP, plural="servicemonitors")
POD_MONITORS: Final = Kind(name="PodMonitor", group=OPERATOR_GROUP, plural="podmonitors")
POD_MONITORINGS: Final = Kind(name="PodMonitoring", group=GOOGLE_GROUP, plural="podmonitorings")


class _Endpoint(ObjectPart, frozen=True):
    port: int | str | None = None
    port_number: int | None = None
    target_port: int | str | None = None


class _Namespaces(ObjectPart, frozen=True):
    any: bool = False
    match_names: tuple[str, ...] | None = None


class _MonitorSpec(ObjectPart, frozen=True):
    selector: Selector = Selector()
    namespace_selector: _Namespaces = _Namespaces()
    endpoints: tuple[_Endpoint, ...] | None = None
    pod_metrics_endpoints: tuple[_Endpoint, ...] | None = None


class Monitor(NamedObject, frozen=True):
    """A monitor that selects Pods."""

    spec: _MonitorSpec = _MonitorSpec()

    def covers(self, pod: LivePod, port: int, services: Sequence[Service]) -> bool:
        """Return whether it makes a target of a Pod's port; the Services are those of the Pod's namespace."""
        namespaces = self.spec.namespace_selector
        is_in_scope = namespaces.any or pod.metadata.namespace in (namespaces.match_names or (self.metadata.namespace,))
        return is_in_scope and port in self._list_ports(pod, services)

    def _list_ports(self, pod: LivePod, _services: Sequence[Service], /) -> list[int | None]:
        if not self.spec.selector.matches(pod.metadata.labels or {}):
            return []
        endpoints = self.spec.pod_metrics_endpoints or self.spec.endpoints or ()
        return [pod.find_port(endpoint.port or endpoint.port_number or endpoint.target_port) for endpoint in endpoints]


class PodMonitor(Monitor, frozen=True):
    """Prometheus Operator's monitor of Pods."""


class PodMonitoring(Monitor, frozen=True):
    """The monitor of Google's Managed Service for Prometheus."""


class ServiceMonitor(Monitor, frozen=True):
    """Prometheus Operator's monitor of the Pods behind Services."""

    def _list_ports(self, pod: LivePod, services: Sequence[Service], /) -> list[int | None]:
        selected = (service for service in services if self.spec.selector.matches(service.labels))
        ports: list[int | str | None] = []
        for service in (service for service in selected if service.selects(pod)):
            targets = {item.name: item.target_port or item.port for item in service.spec.ports or ()}
            ports += [
                targets.get(str(endpoint.port)) if endpoint.port else endpoint.target_port
                for endpoint in self.spec.endpoints or ()
            ]
        return [pod.find_port(port) for port in ports]
