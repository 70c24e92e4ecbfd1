"""Reads objects and the answers of Pods for checks; what cannot be read raises a `NotReadError`."""

from collections.abc import Iterable
from functools import partial
from http import HTTPStatus
from typing import Any, Final, TypeVar
from urllib.parse import urlencode

from advisor.errors import InputError
from advisor.sources.kubernetes.api.client import PORT_FORWARD_VERBS, KubeClient
from advisor.sources.kubernetes.api.permissions import PROXY_RULE, format_rule, is_forbidden
from advisor.sources.kubernetes.api.reader import KubeError
from advisor.sources.kubernetes.installation.objects import ALL_PODS, LivePod
from advisor.sources.kubernetes.kinds import Kind, Selection
from advisor.sources.text.json_text import decode_json

_T = TypeVar("_T")
_LIST_SECONDS: Final = 30.0
_POD_SECONDS: Final = 10.0
_FORWARD_RULE: Final = format_rule(ALL_PODS, ", ".join(PORT_FORWARD_VERBS), "portforward")


class NotReadError(InputError):
    """Something that a check needs cannot be read; message and hint are whole sentences."""


class InstallationReader:
    """Reads from one cluster, each list once."""

    def __init__(self, client: KubeClient) -> None:
        self.client = client
        self._lists: dict[Selection, list[Any] | None] = {}
        self._routes = [self._get_proxied, self._get_forwarded]

    def is_served(self, kind: Kind, schema: type[Any], namespace: str) -> bool:
        """Return whether the cluster knows a kind."""
        return self._list(Selection(kind, namespace), schema) is not None

    def list_objects(self, kind: Kind, schema: type[_T], namespace: str = "") -> list[_T]:
        """Return the objects in one namespace or in all; none if the kind has no CRD."""
        return self._list(Selection(kind, namespace), schema) or []

    def search(self, kind: Kind, schema: type[_T], likely: Iterable[str]) -> list[_T]:
        """Return the objects of all namespaces, or those of the first likely one that has any if that is refused."""
        try:
            return self.list_objects(kind, schema)
        except NotReadError:
            for namespace in filter(None, likely):
                try:
                    if found := self.list_objects(kind, schema, namespace):
                        return found
                except NotReadError:
                    continue
            raise

    def list_pods(self, namespace: str, selector: str) -> list[LivePod]:
        """Return the Pods that have not ended."""
        return [pod for pod in self.list_objects(ALL_PODS.select(selector), LivePod, namespace) if not pod.has_ended]

    def ask(self, pod: LivePod, port: int, path: str, schema: type[_T], **parameters: str) -> _T:
        """Return a Pod's JSON answer, through the API server's proxy or else a port-forward."""
        name, errors = f"{pod.metadata.namespace}/{pod.metadata.name}", []
        for route in tuple(self._routes):
            try:
                body = route(pod, port, path, parameters)
            except KubeError as error:
                errors.append(error)
                # A firewall in front of one Pod is likely in front of the next, so do not wait for it again.
                self._routes = [*(other for other in self._routes if other != route), route]
                continue
            if (answer := decode_json(body, schema)) is None:
                raise NotReadError(f"The Pod {name} answers {path} in an unknown form.")
            return answer
        if all(map(is_forbidden, errors)):
            hint = f"One of these rules allows it: {PROXY_RULE} or {_FORWARD_RULE}"
            raise NotReadError(f"Your user may not send requests to the Pod {name}.", hint=hint)
        raise NotReadError(f"The Pod {name} does not answer {path}: {'; '.join(error.message for error in errors)}")

    def _get_proxied(self, pod: LivePod, port: int, path: str, parameters: dict[str, str]) -> bytes:
        target = f"{ALL_PODS.path(pod.metadata.namespace, pod.metadata.name)}:{port}/proxy{path}"
        return self.client.get_text(target, "Pod/proxy", timeout_seconds=_POD_SECONDS, **parameters)

    def _get_forwarded(self, pod: LivePod, port: int, path: str, parameters: dict[str, str]) -> bytes:
        target = f"{path}?{urlencode(parameters)}" if parameters else path
        namespace, name = pod.metadata.namespace, pod.metadata.name
        return self.client.get_forwarded(namespace, name, port, target, timeout_seconds=_POD_SECONDS)

    def _list(self, selection: Selection, schema: type[_T]) -> list[_T] | None:
        if selection not in self._lists:
            decode = partial(decode_json, schema=schema)
            try:
                found = self.client.list_objects(selection, decode, timeout_seconds=_LIST_SECONDS)
                self._lists[selection] = list(found)
            except KubeError as error:
                if error.status != HTTPStatus.NOT_FOUND:
                    raise _make_list_error(selection, error) from error
                self._lists[selection] = None
        return self._lists[selection]


def _make_list_error(selection: Selection, error: KubeError) -> NotReadError:
    listed = f"{selection.kind.plural} in {selection.namespace or 'all namespaces'}"
    if is_forbidden(error):
        hint = f"This rule allows it: {format_rule(selection.kind, 'list')}"
        return NotReadError(f"Your user may not list {listed}.", hint=hint)
    return NotReadError(f"The {listed} cannot be listed: {error.message}")
