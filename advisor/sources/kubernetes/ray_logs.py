"""Chooses a few containers of Ray, and reads the ends of their logs through the API server."""

import re
from collections.abc import Iterable, Iterator
from http import HTTPStatus
from typing import Final, NamedTuple

import msgspec

from advisor.model.inputs.ray_state import AUTOSCALER_CONTAINER, INIT_CONTAINER, RayReason
from advisor.model.reason import Statement, StatementSource
from advisor.sources.kubernetes.api.client import KubeClient
from advisor.sources.kubernetes.api.reader import KubeError
from advisor.sources.kubernetes.kinds import (
    GROUP_LABEL,
    PODS,
    ObservedObject,
    Selection,
    select_submitters,
)
from advisor.sources.kubernetes.objects.decoding import ObjectDecoder
from advisor.sources.logs.ray.autoscaler_state import list_autoscaler_statements
from advisor.sources.logs.ray.error_lines import find_error
from advisor.sources.logs.ray.log_lines import LogLine, parse_lines
from advisor.sources.text.json_text import decode_json

MAX_ERROR_LOGS: Final = 4
_TAIL_LINES: Final = 1000
"""After a process has exited, Ray appends up to 400 lines of its logs."""
_FEWER_LINES: Final = 40
_MAX_BYTES: Final = 512 * 1024
_LOG_TIMEOUT_SECONDS: Final = 3.0
_DASHBOARD_TIMEOUT_SECONDS: Final = 1.0
"""A firewall often drops the API server's connections to Pods, and the answer should not wait for that."""
UNREADY_SECONDS: Final = 120.0
"""Until then a container that runs may still retry its first connections."""
_SIGNAL_EXIT_CODES: Final = (0, 137, 143)
_CHOICE: Final = re.compile(r"choose one of: \[([a-z0-9-]+)")
"""The API server's answer for a Pod with several containers; Ray's is the first."""


class Suspect(NamedTuple):
    """A container that exits or does not get ready; ``state`` is what the kubelet states, with its name or ""."""

    pod: ObservedObject
    state: Statement

    def make_statement(self, error: str) -> Statement:
        """Return the error of its log as a statement, with the times and the exit of the container."""
        running = RayReason.WAITS_FOR_HEAD.value if self.state.about == INIT_CONTAINER else ""
        reason = running if self.state.exit_code is None else RayReason.EXITED.value
        return msgspec.structs.replace(self.state, source=StatementSource.CONTAINER_LOG, reason=reason, message=error)


def list_suspects(pod: ObservedObject, now: float) -> Iterator[Suspect]:
    """Yield the containers whose log may say why a Pod is not ready; not one that was killed for its memory."""
    if pod.ready or pod.deleting_since is not None or pod.phase == "Succeeded":
        return
    states = [state for state in pod.statements if state.source is StatementSource.CONTAINER]
    for state in states:
        is_waiting = state.reason == "Running" and now - (state.since or now) >= UNREADY_SECONDS
        has_exited = state.exit_code is not None and state.exit_reason not in ("OOMKilled", "StartError")
        # A worker that the autoscaler has drained exits once.
        if is_waiting or (has_exited and (state.reason or state.count > 1 or pod.node_type != "worker")):
            yield Suspect(pod, state)
    started = pod.pod_start.started if pod.pod_start else None
    if not states and pod.phase == "Running" and started is not None and now - started >= UNREADY_SECONDS:
        yield Suspect(pod, Statement(source=StatementSource.CONTAINER, since=started))


def choose_suspects(suspects: Iterable[Suspect], limit: int = MAX_ERROR_LOGS) -> list[Suspect]:
    """Return one suspect of each group; first those that fail in different ways, then heads, then the newest."""
    groups: dict[object, Suspect] = {}
    for suspect in sorted(
        suspects, key=lambda suspect: (suspect.pod.node_type == "worker", -(suspect.pod.created or 0))
    ):
        pod, state = suspect
        owners = tuple(owner.name for owner in pod.owners)
        groups.setdefault((pod.namespace, owners, pod.labels.get(GROUP_LABEL), state.about, state.exit_code), suspect)
    different: dict[object, Suspect] = {}
    for suspect in groups.values():
        different.setdefault((suspect.pod.node_type, suspect.state.about, suspect.state.exit_code), suspect)
    first = list(different.values())[:limit]
    return [*first, *(suspect for suspect in groups.values() if suspect not in first)][:limit]


def is_log_gone(error: KubeError) -> bool:
    """Whether a request failed only because the log or its Pod does not exist."""
    return error.status in (HTTPStatus.BAD_REQUEST, HTTPStatus.NOT_FOUND)


def read_error(client: KubeClient, suspect: Suspect) -> str:
    """Return the lines that state a container's error, or ""; a KubeError if no log can be read."""
    pod, state = suspect
    has_failed = state.exit_code is not None and state.exit_code not in _SIGNAL_EXIT_CODES
    for is_previous in (True, False) if state.count else (False,):
        try:
            lines = _read_log(client, pod, state.about, _TAIL_LINES, is_previous=is_previous)
        except KubeError as error:
            if is_log_gone(error):
                continue
            raise
        if errors := find_error(lines, has_failed=has_failed):
            return "\n".join(line.text for line in errors)
    return ""


def read_submitter(client: KubeClient, job: ObservedObject) -> list[Statement]:
    """Return the error of a RayJob's newest submitter, as a statement about the RayJob."""
    selection = Selection(select_submitters(job.name), job.namespace)
    pods = client.list_objects(selection, ObjectDecoder(PODS).object, timeout_seconds=_LOG_TIMEOUT_SECONDS)
    suspects = (suspect for pod in pods for suspect in list_suspects(pod, client.now()))
    return [
        msgspec.structs.replace(suspect.make_statement(error), subject=f"Pod/{suspect.pod.name}")
        for suspect in choose_suspects(suspects, 1)
        if (error := read_error(client, suspect))
    ]


def read_autoscaler(client: KubeClient, pod: ObservedObject, container: str = AUTOSCALER_CONTAINER) -> list[Statement]:
    """Return what the log of an autoscaler, or of a job's submitter, states about a scale-up now."""
    return list_autoscaler_statements(_read_log(client, pod, container, _TAIL_LINES), client.now())


class _StatusData(msgspec.Struct, rename="camel"):
    cluster_status: str | None = None


class _StatusResponse(msgspec.Struct):
    data: _StatusData


def read_dashboard(client: KubeClient, head: ObservedObject, port: int) -> list[Statement]:
    """Return what `ray status` states, from the dashboard through the API server's proxy.

    Without ``format=1`` the route has only what version 1 of the autoscaler writes (ray-project/ray,
    python/ray/dashboard/modules/reporter/reporter_head.py).
    """
    path = f"{PODS.path(head.namespace, head.name)}:{port}/proxy/api/cluster_status"
    body = client.get_text(path, "Pod/proxy", timeout_seconds=_DASHBOARD_TIMEOUT_SECONDS, format="1")
    status = decode_json(body, _StatusResponse)
    if status is None:
        raise KubeError("the response is no status of Ray")
    lines = parse_lines((status.data.cluster_status or "")[:_MAX_BYTES].splitlines())
    return list_autoscaler_statements([line._replace(time=None) for line in lines])


def _read_log(
    client: KubeClient, pod: ObservedObject, container: str, line_count: int, *, is_previous: bool = False
) -> list[LogLine]:
    try:
        body = client.get_log(
            pod.namespace,
            pod.name,
            container,
            timeout_seconds=_LOG_TIMEOUT_SECONDS,
            previous="true" if is_previous else "",
            tailLines=str(line_count),
            limitBytes=str(_MAX_BYTES),
        )
    except KubeError as error:
        if container or not (choice := _CHOICE.search(error.message)):
            raise
        return _read_log(client, pod, choice[1], line_count, is_previous=is_previous)
    if len(body) >= _MAX_BYTES and line_count > _FEWER_LINES:  # the limit cuts off the newest lines
        return _read_log(client, pod, container, _FEWER_LINES, is_previous=is_previous)
    return parse_lines(body[:_MAX_BYTES].decode("utf-8", "replace").split("\n"))
