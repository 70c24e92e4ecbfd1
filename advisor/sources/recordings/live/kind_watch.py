"""Lists and watches one kind as far as RBAC allows, and reports what is missing."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from http import HTTPStatus
from random import random
from typing import Final

from advisor.model.inputs.source_data import ReadNote
from advisor.sources.kubernetes.api.client import KubeClient
from advisor.sources.kubernetes.api.permissions import describe_failure, format_rule, is_forbidden
from advisor.sources.kubernetes.api.reader import KubeError
from advisor.sources.kubernetes.informer import Receiver, Reflector, make_backoff
from advisor.sources.kubernetes.kinds import Kind, Selection
from advisor.sources.recordings.live.tasks import Tasks

_ALL_NAMESPACES: Final = ""
_MAX_SEPARATE_NAMESPACES: Final = 3
"""More namespaces are filtered out of one watch of the cluster, since each watch takes a connection."""


@dataclass(frozen=True, slots=True, kw_only=True)
class WatchTarget:
    """What to watch; ``title`` names it in notes."""

    title: str
    versions: Sequence[Kind]  # the first one that is served is watched
    namespaces: Sequence[str] = ()  # empty for all
    fallback_namespaces: Sequence[str] = ()  # instead of all, if the user may not read all
    is_optional: bool = False  # no note if its CRD is not installed
    loss: str = ""  # a sentence on what the report lacks without these objects


@dataclass(slots=True)
class _Scope:
    """The state of one list and watch."""

    reflector: Reflector | None = None  # set once it has listed
    error: KubeError | None = None  # why it has not listed

    @property
    def is_settled(self) -> bool:
        return self.reflector is not None or self.error is not None


class KindWatch:
    """One kind in all wanted namespaces; each list is requested once, and a watch continues it."""

    def __init__(
        self, client: KubeClient, tasks: Tasks, target: WatchTarget, make_receiver: Callable[[], Receiver]
    ) -> None:
        self._client = client
        self._tasks = tasks
        self._target = target
        self._make_receiver = make_receiver
        self._scopes: dict[str, _Scope] = {}

    def start(self) -> None:
        """Start to list and watch, in threads."""
        namespaces = self._target.namespaces
        self._start_in(namespaces if 0 < len(namespaces) <= _MAX_SEPARATE_NAMESPACES else (_ALL_NAMESPACES,))

    @property
    def kind(self) -> Kind:
        """The watched kind, in its preferred version."""
        return self._target.versions[0]

    @property
    def is_settled(self) -> bool:
        """Whether each first list has arrived or failed."""
        return all(scope.is_settled for scope in tuple(self._scopes.values()))

    @property
    def has_listed(self) -> bool:
        """Whether any list has arrived."""
        return any(scope.reflector for scope in tuple(self._scopes.values()))

    def make_note(self) -> ReadNote | None:
        """Return what is missing so far and why, None if nothing is."""
        target, kind, scopes = self._target, self.kind, dict(self._scopes)
        if target.namespaces and len(scopes) > 1:
            scopes.pop(_ALL_NAMESPACES, None)
        listed = {name: scope.reflector for name, scope in scopes.items() if scope.reflector is not None}
        missing = [scope for scope in scopes.values() if scope.reflector is None]
        if not missing:
            error = next((reflector.error for reflector in listed.values() if reflector.error), None)
            if error is None:
                return None
            return ReadNote(where=f"changes of {target.title}", message=describe_failure(error, format_rule(kind)))
        error = missing[0].error
        if error is None:
            message = "not read: the API server had not answered yet"
        elif error.status != HTTPStatus.NOT_FOUND:
            message = describe_failure(error, format_rule(kind))
        elif target.is_optional:
            return None
        else:
            message = f"not read: the API server does not serve {kind.path()}; its CRD is missing or too old"
        if target.loss:
            message = f"{message}. {target.loss}"
        return ReadNote(
            where=f"{target.title} outside of {', '.join(listed)}" if listed else target.title, message=message
        )

    def _start_in(self, namespaces: Sequence[str]) -> None:
        for namespace in dict.fromkeys(filter(None, namespaces)) or (_ALL_NAMESPACES,):
            scope = self._scopes[namespace] = _Scope()
            self._tasks.start(partial(self._run, namespace, scope))

    def _run(self, namespace: str, scope: _Scope) -> None:
        backoff = make_backoff(random)
        while scope.reflector is None:
            try:
                scope.reflector = self._list(namespace)
            except KubeError as error:
                if self._tasks.wait(0.0):
                    return
                if is_forbidden(error) and namespace == _ALL_NAMESPACES:
                    self._start_in(self._target.namespaces or self._target.fallback_namespaces)
                scope.error = error
                is_final = is_forbidden(error) or error.status == HTTPStatus.NOT_FOUND
                if is_final or self._tasks.wait(backoff.next_seconds(error.retry_after_seconds)):
                    return
        scope.reflector.run()

    def _list(self, namespace: str) -> Reflector:
        """List the first version that is served."""
        for kind in self._target.versions:
            selection = Selection(kind, namespace)
            reflector = Reflector(
                self._client, selection, self._make_receiver(), self._tasks.wait, clock=self._client.now
            )
            try:
                reflector.list_objects()
            except KubeError as error:
                if error.status == HTTPStatus.NOT_FOUND or (is_forbidden(error) and self._is_absent(kind)):
                    continue
                raise
            return reflector
        raise KubeError("not served", status=HTTPStatus.NOT_FOUND)

    def _is_absent(self, kind: Kind) -> bool:
        """Ask discovery, which all users may read: RBAC also refuses kinds that do not exist."""
        if not self._target.is_optional:
            return False
        try:
            self._client.get_text(f"/apis/{kind.group}/{kind.version}", "APIResourceList")
        except KubeError as error:
            return error.status == HTTPStatus.NOT_FOUND
        return False
