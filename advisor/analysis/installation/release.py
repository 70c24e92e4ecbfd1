"""Finds the advisor's Helm release by its objects; Helm's own record is a Secret, which is never read."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from advisor.errors import UnknownNameError
from advisor.sources.kubernetes.deployment import Deployment, Metadata
from advisor.sources.kubernetes.installation.objects import SERVICES, NamedObject, Service
from advisor.sources.kubernetes.installation.reader import InstallationReader, NotReadError
from advisor.sources.kubernetes.kinds import DEPLOYMENTS

_NAME: Final = "app.kubernetes.io/name"
_INSTANCE: Final = "app.kubernetes.io/instance"
_COMPONENT: Final = "app.kubernetes.io/component"
_HELM_NAMESPACE: Final = "meta.helm.sh/release-namespace"
_COMMANDS: Final = {"service": "serve", "watcher": "sidecar"}
"""The first argument of each component's container, which has the component's name."""


@dataclass(frozen=True, slots=True)
class Release:
    """A release, with the object of each enabled component."""

    name: str
    namespace: str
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
        return self.labels.items() <= obj.labels.items()


def find_release(reader: InstallationReader, name: str, likely: Sequence[str]) -> Release | None:
    """Return the release, None if there is none. Of several, it takes the one in the first ``likely`` namespace.

    Raises a NotReadError if it may be where the user cannot look, and an UnknownNameError if several remain.
    """
    parts, refusal = _list_parts(reader, likely)
    titles = {_identify(part.metadata) for part in parts if isinstance(part, Deployment)}
    # A sidecar's Service is in the operator's namespace, so alone it does not show that of its release.
    titles = titles or {_identify(part.metadata) for part in parts}
    found = sorted(title for title in titles if name in ("", title[1]))
    found = [title for title in found if title[0] == likely[0]] or found
    if not found and refusal is not None:
        raise refusal
    if len(found) > 1 or (titles and not found):
        known = ", ".join("/".join(title) for title in sorted(titles))
        problem = "there are several releases" if found else f"there is no release {name}"
        raise UnknownNameError(problem, where="cluster", hint=f"choose one with --release NAME; there are {known}")
    return _make_release(*found[0], parts) if found else None


def _list_parts(
    reader: InstallationReader, likely: Sequence[str]
) -> tuple[list[Deployment | Service], NotReadError | None]:
    parts: list[Deployment | Service] = []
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


def _identify(metadata: Metadata) -> tuple[str, str]:
    """Return namespace and name of an object's release."""
    namespace = (metadata.annotations or {}).get(_HELM_NAMESPACE, metadata.namespace)
    return namespace, (metadata.labels or {}).get(_INSTANCE, "")


def _make_release(namespace: str, name: str, parts: Sequence[Deployment | Service]) -> Release:
    own = [part for part in parts if _identify(part.metadata) == (namespace, name)]
    deployments = {(part.metadata.labels or {})[_COMPONENT]: part for part in own if isinstance(part, Deployment)}
    labels = {key: (own[0].metadata.labels or {}).get(key, "") for key in (_NAME, _INSTANCE)}
    sidecars = (part for part in parts if isinstance(part, Service) and labels.items() <= part.labels.items())
    return Release(
        name, namespace, labels, deployments.get("service"), deployments.get("watcher"), next(sidecars, None)
    )
