"""Finds the advisor's Helm release by its objects; Helm's own record is a Secret, which is never read."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Final, NamedTuple

from advisor.errors import UnknownNameError
from advisor.knowledge.command_line import flag_values
from advisor.sources.kubernetes.deployment import Deployment, Metadata
from advisor.sources.kubernetes.installation.objects import SERVICES, ConfigMap, NamedObject, Service
from advisor.sources.kubernetes.installation.prometheus import (
    CLUSTER_RULES,
    PROMETHEUS_RULES,
    ClusterRules,
    PrometheusRule,
)
from advisor.sources.kubernetes.installation.reader import InstallationReader, NotReadError
from advisor.sources.kubernetes.kinds import CONFIG_MAPS, DEPLOYMENTS

_NAME: Final = "app.kubernetes.io/name"
_INSTANCE: Final = "app.kubernetes.io/instance"
_COMPONENT: Final = "app.kubernetes.io/component"
_HELM_NAMESPACE: Final = "meta.helm.sh/release-namespace"
_ANY_RELEASE: Final = "app.kubernetes.io/part-of=kuberay-advisor"
_COMMANDS: Final = {"service": "serve", "watcher": "sidecar"}
"""The first argument of each component's container, which has the component's name."""


_Part = Deployment | NamedObject


class ReleaseName(NamedTuple):
    """What identifies a release in a cluster."""

    namespace: str
    name: str

    def __str__(self) -> str:
        return f"{self.namespace}/{self.name}"


@dataclass(frozen=True, slots=True)
class Release:
    """A release, with the object of each enabled component."""

    title: ReleaseName
    labels: dict[str, str]  # the chart's selector labels, which no value overrides
    service: Deployment | None
    watcher: Deployment | None
    sidecar: Service | None

    @property
    def selector(self) -> str:
        """The label selector of its objects."""
        return ",".join(f"{key}={value}" for key, value in self.labels.items())

    def owns(self, obj: NamedObject) -> bool:
        """Return whether an object is part of it."""
        namespace = (obj.metadata.annotations or {}).get(_HELM_NAMESPACE, self.title.namespace)
        return self.labels.items() <= obj.labels.items() and namespace == self.title.namespace

    def get_watched_pods(self) -> tuple[str, str]:
        """Return the namespace and the selector by which it looks for its operator; "" for what it does not state."""
        if self.watcher is None:
            return "" if self.sidecar is None else self.sidecar.metadata.namespace, ""
        containers = self.watcher.spec.template.spec.containers
        flags = flag_values(next(container.args or () for container in containers if container.name == "watcher")[1:])
        namespace, _, selector = (flags.get("log-pod") or flags.get("operator-pod") or "").partition("/")
        return namespace, selector


def find_release(
    reader: InstallationReader, name: str, likely: Sequence[str], is_foreign: Callable[[Release], bool]
) -> Release | None:
    """Return the release, None if there is none. Of several, it takes the one in the first ``likely`` namespace.

    Without a name, those of other operators do not count, and one without Pods only if no other remains.

    Raises a NotReadError if it may be where the user cannot look, and an UnknownNameError if several remain.
    """
    parts, refusal = _list_parts(reader, likely)
    with_pods = {identify(part.metadata) for part in parts if isinstance(part, Deployment)}
    # A sidecar's Service is in the operator's namespace, so alone it does not show that of its release.
    with_pods = with_pods or {identify(part.metadata) for part in parts}
    releases = [_make_release(title, parts) for title in sorted(with_pods)]
    found = [release for release in releases if (release.title.name == name if name else not is_foreign(release))]
    if not found:
        others = list(_list_without_pods(reader, releases))
        found, releases = [release for release in others if name in ("", release.title.name)], releases + others
    found = [release for release in found if release.title.namespace == likely[0]] or found
    if not found and refusal is not None:
        raise refusal
    if len(found) > 1 or (name and releases and not found):
        known = ", ".join(str(release.title) for release in releases)
        problem = "there are several releases" if found else f"there is no release {name}"
        raise UnknownNameError(problem, where="cluster", hint=f"choose one with --release NAME; there are {known}")
    return next(iter(found), None)


def list_all_rules(reader: InstallationReader) -> list[PrometheusRule]:
    """Return the rules of all releases."""
    rules = [
        *reader.list_objects(PROMETHEUS_RULES.select(_ANY_RELEASE), PrometheusRule),
        *reader.list_objects(CLUSTER_RULES.select(_ANY_RELEASE), ClusterRules),
    ]
    return [found for found in rules if _INSTANCE in found.labels]


def list_all_dashboards(reader: InstallationReader) -> list[ConfigMap]:
    """Return the ConfigMaps with the dashboards of all releases."""
    return [found for found in reader.list_objects(CONFIG_MAPS.select(_ANY_RELEASE), ConfigMap) if found.has_dashboard]


def _list_without_pods(reader: InstallationReader, known: Sequence[Release]) -> Iterator[Release]:
    """Yield the releases that have only rules or dashboards, as far as the user may see them."""
    parts: list[NamedObject] = []
    for list_parts in (list_all_rules, list_all_dashboards):
        with suppress(NotReadError):
            parts += [part for part in list_parts(reader) if not any(release.owns(part) for release in known)]
    # Without Helm's annotation, as under Argo CD, the objects of one release can name several namespaces.
    for title in {identify(part.metadata).name: identify(part.metadata) for part in reversed(parts)}.values():
        yield _make_release(title, parts)


def _list_parts(reader: InstallationReader, likely: Sequence[str]) -> tuple[list[_Part], NotReadError | None]:
    parts: list[_Part] = []
    refusal = None
    for component in (*_COMMANDS, "sidecar"):
        selector = f"{_COMPONENT}={component}"
        try:
            if component in _COMMANDS:
                deployments = reader.search(DEPLOYMENTS.select(selector), Deployment, likely)
                parts += [deployment for deployment in deployments if _runs_advisor(deployment, component)]
            else:
                services = reader.search(SERVICES.select(selector), Service, likely)
                parts += [service for service in services if _leads_to_sidecar(service)]
        except NotReadError as error:
            refusal = refusal or error
    return parts, refusal


def _runs_advisor(deployment: Deployment, component: str) -> bool:
    containers = deployment.spec.template.spec.containers
    return any(
        container.name == component and (container.args or ())[:1] == (_COMMANDS[component],)
        for container in containers
    )


def _leads_to_sidecar(service: Service) -> bool:
    return any(port.name == "advisor" for port in service.spec.ports or ())


def identify(metadata: Metadata) -> ReleaseName:
    """Return the release of an object."""
    namespace = (metadata.annotations or {}).get(_HELM_NAMESPACE, metadata.namespace)
    return ReleaseName(namespace, (metadata.labels or {}).get(_INSTANCE, ""))


def _make_release(title: ReleaseName, parts: Sequence[_Part]) -> Release:
    own = [part for part in parts if identify(part.metadata) == title]
    deployments = {(part.metadata.labels or {})[_COMPONENT]: part for part in own if isinstance(part, Deployment)}
    labels = {key: (own[0].metadata.labels or {}).get(key, "") for key in (_NAME, _INSTANCE)}
    sidecars = [part for part in parts if isinstance(part, Service) and labels.items() <= part.labels.items()]
    sidecar = min(sidecars, key=lambda service: identify(service.metadata) != title, default=None)
    return Release(title, labels, deployments.get("service"), deployments.get("watcher"), sidecar)
