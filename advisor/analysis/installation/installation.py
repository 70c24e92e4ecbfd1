"""What all checks of one run share: the cluster, the operator and the release."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from advisor.analysis.installation.commands import Commands, Values
from advisor.analysis.installation.release import Release, identify
from advisor.knowledge.defaults import CONTAINER_NAME
from advisor.sources.kubernetes.deployment import Deployment
from advisor.sources.kubernetes.installation.objects import LivePod, NamedObject
from advisor.sources.kubernetes.installation.reader import InstallationReader
from advisor.sources.kubernetes.operators import InstalledOperator

_DEFAULT_LABELS: Final = {"app.kubernetes.io/name": CONTAINER_NAME}
"""What the chart's monitors and network policies select without operator.selectorLabels."""
_DEFAULT_PORT_NAME: Final = "http"


@dataclass(frozen=True, slots=True)
class Part:
    """The Pods of the operator or of one of the advisor's components, and the port of their metrics."""

    name: str
    pods: Sequence[LivePod]
    port: int

    @property
    def ready_pods(self) -> list[LivePod]:
        """Its Pods that are ready."""
        return [pod for pod in self.pods if pod.is_ready]


@dataclass(frozen=True, slots=True)
class Installation:
    """An operator and the release that should watch it; methods that read can raise a NotReadError."""

    reader: InstallationReader
    commands: Commands
    operator: InstalledOperator
    release: Release

    def upgrade(self, values: Values, obj: NamedObject | None = None) -> str:
        """Return the command that changes values of the release, or of the one that has installed an object."""
        title = self.release.title if obj is None or self.release.owns(obj) else identify(obj.metadata)
        return self.commands.upgrade(title, values)

    def read_collector(self) -> Part | None:
        """Return the watcher, or the operator's Pods that have the sidecar; None if neither is enabled."""
        if self.release.watcher is not None:
            return self._read_component("watcher", self.release.watcher)
        if self.release.sidecar is None:
            return None
        pods = [pod for pod in read_operator(self.reader, self.operator).pods if pod.has_sidecar]
        return Part("sidecar", pods, next(port.port for port in self.release.sidecar.spec.ports or ()))

    def read_service(self) -> Part | None:
        """Return the service; None if it is not enabled."""
        return None if self.release.service is None else self._read_component("service", self.release.service)

    def _read_component(self, name: str, deployment: Deployment) -> Part:
        pods = self.reader.list_pods(deployment.metadata.namespace, deployment.spec.selector.format())
        containers = (container for container in deployment.spec.template.spec.containers if container.name == name)
        return Part(name, pods, next((port.container_port for port in next(containers).ports or ()), 0))


def read_operator(reader: InstallationReader, operator: InstalledOperator) -> Part:
    """Return the operator's Pods."""
    return Part("operator", reader.list_pods(operator.namespace, operator.pod_selector), operator.metrics_port)


def parse_labels(selector: str) -> dict[str, str]:
    """Return the labels that a selector requires by ``key=value``."""
    terms = (term.partition("=") for term in selector.split(","))
    return {key: value for key, is_equality, value in terms if is_equality}


def make_selector_values(operator: InstalledOperator) -> Values:
    """Return the values by which monitors and network policies find an operator, where the defaults do not."""
    labels, port_name = parse_labels(operator.pod_selector), operator.metrics_port_name
    values: Values = {
        "operator.selectorLabels": {} if _DEFAULT_LABELS.items() <= labels.items() else labels,
        "operator.metricsPortName": "" if port_name == _DEFAULT_PORT_NAME else port_name,
    }
    return {path: value for path, value in values.items() if value}


def make_operator_values(operator: InstalledOperator) -> Values:
    """Return the chart's values that describe an operator, where they differ from the defaults."""
    values: Values = {
        "operator.name": "" if operator.name == CONTAINER_NAME else operator.name,
        **make_selector_values(operator),
        "operator.watchNamespaces": list(operator.watched_namespaces),
    }
    return {path: value for path, value in values.items() if value}
