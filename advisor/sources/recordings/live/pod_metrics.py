"""Scrapes one Pod of the operator, through the API server's proxy or a port-forward."""

import time
from functools import partial
from http import HTTPStatus
from typing import Final

from advisor.model.inputs.source_data import ReadNote
from advisor.model.inputs.source_data import Selection as SeriesSelection
from advisor.sources.kubernetes.api.client import PORT_FORWARD_VERBS, KubeClient
from advisor.sources.kubernetes.api.permissions import PROXY_RULE, describe_failure, format_rule, is_forbidden
from advisor.sources.kubernetes.api.reader import KubeError, SilenceError
from advisor.sources.kubernetes.deployment import Pod
from advisor.sources.kubernetes.kinds import PODS, Kind, Selection
from advisor.sources.kubernetes.operators import InstalledOperator
from advisor.sources.metrics.exposition_parser import Exposition, ExpositionParser, Sample, UnusableExpositionError
from advisor.sources.metrics.pacing import TIMEOUT_SECONDS, ScrapeAttempt
from advisor.sources.net.endpoint import ScrapeAccess
from advisor.sources.text.json_text import decode_json

_PROXY, _PORT_FORWARD = "pods/proxy", "port-forward"
_RULES: Final = {
    _PROXY: PROXY_RULE,
    _PORT_FORWARD: format_rule(PODS, ", ".join(PORT_FORWARD_VERBS), "portforward"),
}
_FIRST_TIMEOUT_SECONDS: Final = 1.0
_CONTAINER_SERIES: Final = (b"container_cpu_", b"container_memory_working_set_bytes")
_NODES: Final = Kind(name="Node", group="", plural="nodes")


def make_target_samples(operator: InstalledOperator, pod: str, *, is_up: bool) -> list[Sample]:
    """Return the samples that do not come from the Pod: ``up``, and its limits as in kube-state-metrics."""
    labels = (("container", operator.container), ("instance", pod), ("namespace", operator.namespace), ("pod", pod))
    return [
        Sample("up", (("instance", pod),), float(is_up)),
        *(
            Sample("kube_pod_container_resource_limits", (*labels, ("resource", resource)), value)
            for resource, value in operator.limits.items()
        ),
    ]


class PodMetrics:
    """The metrics of one Pod, and those of its container from the kubelet.

    Attributes:
        last_attempt: the request with which the last scrape has ended.
    """

    def __init__(
        self,
        client: KubeClient,
        operator: InstalledOperator,
        pod: str,
        selection: SeriesSelection | None,
        access: ScrapeAccess | None = None,
    ) -> None:
        self._client = client
        self._operator = operator
        self._pod = pod
        self._selection = selection
        self._access = access
        # In the order in which they are tried. The proxy neither verifies a Pod's certificate nor passes a token on.
        self._routes = [_PROXY, _PORT_FORWARD] if access is None else [_PORT_FORWARD]
        self._errors: dict[str, KubeError] = {}  # the last one of each route
        self._has_checked_proxy = False
        self._sent_at: float | None = None  # of the running request, once it may have reached the Pod
        self._node = ""
        self._container_lines: list[bytes] = []  # not yet added to a scrape
        self._container_error: KubeError | None = None
        self._has_container_figures = False
        self._malformed = 0
        self.last_attempt = ScrapeAttempt(began=time.monotonic(), seconds=0.0)
        self.succeeded = 0
        self.failed = 0

    def scrape(self) -> tuple[float, Exposition | None]:
        """Return the time of a scrape, and its samples if any route works.

        After a refusal the next route is tried immediately. After an abandoned request the operator may still be
        working on it, so the next route has to wait for the next scrape.
        """
        at = self._client.now()
        self.last_attempt = ScrapeAttempt(began=time.monotonic(), seconds=0.0)
        for route in tuple(self._routes):
            if route in self._errors and is_forbidden(self._errors[route]):
                continue
            at = self._client.now()
            self.last_attempt = self._try_route(route)
            if self.last_attempt.exposition is not None:
                self.succeeded += 1
                return at, self.last_attempt.exposition
            self._routes = [*(other for other in self._routes if other != route), route]
            if self.last_attempt.is_abandoned:
                break
        self.failed += 1
        return at, None

    def take_container_samples(self) -> Exposition:
        """Return the container's figures that `read_container` has read since the last call."""
        lines, self._container_lines = self._container_lines, []
        parser = ExpositionParser(self._selection, self._pod)
        try:
            parser.feed(b"".join(lines))
            exposition = parser.finish()
        except UnusableExpositionError:
            return Exposition([], {}, 0, ended=True)
        self._malformed += exposition.malformed
        return exposition

    def read_container(self) -> bool:
        """Read CPU throttling and memory for the next scrape; return whether another attempt makes sense."""
        marks = (f'pod="{self._pod}"'.encode(), f'container="{self._operator.container}"'.encode())
        try:
            self._node = self._node or self._find_node()
            if not self._node:
                return True
            text = self._client.get_text(f"/api/v1/nodes/{self._node}/proxy/metrics/cadvisor", "Node/proxy")
        except KubeError as error:
            self._container_error = error
            return not is_forbidden(error)
        self._has_container_figures = True
        self._container_lines = [
            line + b"\n"
            for line in text.split(b"\n")
            if line.startswith(_CONTAINER_SERIES) and all(mark in line for mark in marks)
        ]
        return True

    def list_notes(self, *, is_ready: bool) -> list[ReadNote]:
        """Return what is missing so far, and why."""
        where, notes = f"metrics of the Pod {self._operator.namespace}/{self._pod}", []
        if self.failed:
            total = self.failed + self.succeeded
            outcome = f"{self.failed} of {total} scrapes failed" if self.succeeded else "not read"
            notes.append(ReadNote(where=where, message=f"{outcome}: {self._describe_errors(is_ready=is_ready)}"))
        elif not self.succeeded:
            notes.append(ReadNote(where=where, message="not read: the Pod had not answered yet"))
        if self._malformed:
            notes.append(ReadNote(where=where, message=f"malformed lines skipped: {self._malformed}"))
        if self._container_error is not None and self.succeeded and not self._has_container_figures:
            message = describe_failure(self._container_error, format_rule(_NODES, "get", "proxy"))
            notes.append(ReadNote(where="CPU throttling and memory of the container", message=message))
        return notes

    def _describe_errors(self, *, is_ready: bool) -> str:
        errors = dict(self._errors)
        proxy = errors.get(_PROXY)
        if not is_ready and proxy is not None and not is_forbidden(proxy) and proxy.status:
            # The proxy has answered, so no permission would help.
            return f"the Pod is not ready ({proxy.message})"
        return "; ".join(
            f"your user may not use {route}, which this rule allows: {_RULES[route]}"
            if is_forbidden(error)
            else f"{route}: {error.message}"
            for route, error in errors.items()
        )

    def _try_route(self, route: str) -> ScrapeAttempt:
        began, self._sent_at = time.monotonic(), None
        try:
            text = self._fetch(route)
            seconds = self._measure_request()
            exposition = self._parse(text)
        except KubeError as error:
            self._errors[route] = error
            return ScrapeAttempt(began=began, seconds=0.0 if is_forbidden(error) else self._measure_request())
        return ScrapeAttempt(began=began, seconds=seconds, exposition=exposition, size_bytes=len(text))

    def _note_sent(self) -> None:
        self._sent_at = time.monotonic()

    def _measure_request(self) -> float:
        """Return how long the Pod may have worked on the running request: its time without the way to the cluster."""
        if self._sent_at is None:
            return 0.0
        return max(0.0, time.monotonic() - self._sent_at - self._client.round_trip_seconds)

    def _fetch(self, route: str) -> bytes:
        namespace, port = self._operator.namespace, self._operator.metrics_port
        if route == _PORT_FORWARD:
            return self._client.get_forwarded(
                namespace,
                self._pod,
                port,
                "/metrics",
                timeout_seconds=TIMEOUT_SECONDS,
                access=self._access,
                on_open=self._note_sent,
            )
        root = f"{PODS.path(namespace, self._pod)}:{port}/proxy/"
        if not self._has_checked_proxy:
            self._has_checked_proxy = True
            self._check_proxy(root)
        self._note_sent()
        return self._client.get_text(f"{root}metrics", "Pod/proxy", timeout_seconds=TIMEOUT_SECONDS)

    def _check_proxy(self, root: str) -> None:
        """Raise a KubeError if the proxy is forbidden or hangs.

        It hangs where a firewall keeps the control plane from the Pod's port. A scrape could not tell that from a slow
        operator, so the check asks for a page that does not exist, which costs the operator nothing.
        """
        try:
            self._client.get_text(root, "Pod/proxy", timeout_seconds=_FIRST_TIMEOUT_SECONDS)
        except KubeError as error:
            if isinstance(error, SilenceError) or is_forbidden(error):
                raise

    def _parse(self, text: bytes) -> Exposition:
        parser = ExpositionParser(self._selection, self._pod)
        try:
            parser.feed(text)
            exposition = parser.finish()
        except UnusableExpositionError as error:
            raise KubeError(str(error), status=HTTPStatus.BAD_GATEWAY) from error
        self._malformed += exposition.malformed
        return exposition

    def _find_node(self) -> str:
        pod = self._client.get(Selection(PODS, self._operator.namespace), self._pod, partial(decode_json, schema=Pod))
        return pod.spec.node_name
