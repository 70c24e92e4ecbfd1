"""Chooses a few containers of Ray, and reads the ends of their logs through the API server."""

import re
from collections.abc import Iterable, Iterator, Sequence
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
from advisor.sources.logs.ray.job_results import list_job_results
from advisor.sources.logs.ray.log_lines import LogLine, parse_lines, quote_line
from advisor.sources.logs.ray.repeated_lines import find_repeated_failure, list_repeated_lines
from advisor.sources.text.json_text import decode_json

MAX_ERROR_LOGS: Final = 4
_MAX_BYTES: Final = 512 * 1024
_TAILS: Final = ((1000, _MAX_BYTES), (100, 8 * _MAX_BYTES), (5, 8 * _MAX_BYTES))
"""Lines and bytes of each attempt to read a log's end, since the limit of bytes cuts off the newest lines.

After a process has exited, Ray appends up to 400 lines of its logs.
"""
_LOG_TIMEOUT_SECONDS: Final = 3.0
_DASHBOARD_TIMEOUT_SECONDS: Final = 1.0
"""A firewall often drops the API server's connections to Pods, and the answer should not wait for that."""
UNREADY_SECONDS: Final = 60.0
"""Until then a container that runs may still retry its first connections; after that its failed probes count."""
_SIGNAL_EXIT_CODES: Final = (0, 137, 143)
_RAY_STARTED: Final = "Ray runtime started."
"""The lines after it are the same advice in every log."""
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
    # A submitter has no probe, so it is ready again as soon as its container has restarted.
    if (pod.ready and pod.job is None) or pod.deleting_since is not None or pod.phase == "Succeeded":
        return
    states = [state for state in pod.statements if state.source is StatementSource.CONTAINER]
    for state in states:
        is_waiting = state.reason == "Running" and now - (state.since or now) >= UNREADY_SECONDS
        has_exited = state.exit_code is not None and state.exit_reason not in ("OOMKilled", "StartError")
        # A worker that the autoscaler has drained exits once.
        if is_waiting or (has_exited and (state.reason or state.count > 1 or pod.node_type != "worker")):
            yield Suspect(pod, state)
    if not states and not pod.ready:
        yield from list_long_running([pod], now)


def choose_suspects(suspects: Iterable[Suspect], limit: int = MAX_ERROR_LOGS) -> list[Suspect]:
    """Return one suspect of each group; first those that fail in different ways, then heads, then the newest."""
    groups: dict[object, Suspect] = {}
    for suspect in sorted(
        suspects, key=lambda suspect: (suspect.pod.node_type == "worker", -(suspect.pod.created or 0))
    ):
        pod, state = suspect
        owners = tuple(owner.name for owner in pod.owners)
        group = (pod.namespace, owners, pod.node_type, pod.labels.get(GROUP_LABEL))
        groups.setdefault((group, state.about, state.exit_code), suspect)
    different: dict[object, Suspect] = {}
    for suspect in groups.values():
        different.setdefault((suspect.pod.node_type, suspect.state.about, suspect.state.exit_code), suspect)
    first = list(different.values())[:limit]
    return [*first, *(suspect for suspect in groups.values() if suspect not in first)][:limit]


def list_long_running(pods: Iterable[ObservedObject], now: float) -> Iterator[Suspect]:
    """Yield the first container of each Pod that has run for long enough to start Ray, or to submit a job."""
    for pod in pods:
        started = pod.pod_start.started if pod.pod_start else None
        if pod.phase == "Running" and started is not None and now - started >= UNREADY_SECONDS:
            yield Suspect(pod, Statement(source=StatementSource.CONTAINER, since=started))


def is_log_gone(error: KubeError) -> bool:
    """Whether a request failed only because the log or its Pod does not exist."""
    return error.status in (HTTPStatus.BAD_REQUEST, HTTPStatus.NOT_FOUND)


def read_error(client: KubeClient, suspect: Suspect) -> str:
    """Return the lines that state a container's error, or ""; a KubeError if no log can be read."""
    return next(filter(None, (_find_error(lines, suspect) for lines in _read_runs(client, suspect))), "")


def read_error_or_remark(client: KubeClient, suspect: Suspect) -> list[Statement]:
    """Return a container's error; without one, what its log has instead. A KubeError if no log can be read."""
    remarks = []
    for lines in _read_runs(client, suspect):
        if error := _find_error(lines, suspect):
            return [suspect.make_statement(error)]
        remarks.append(_make_remark(lines, suspect.state.about))
    return remarks[:1]


def read_remark(client: KubeClient, suspect: Suspect) -> list[Statement]:
    """Return what a log ends with, without taking any line for the container's own error."""
    return [_make_remark(lines, suspect.state.about) for lines in _read_runs(client, suspect)][:1]


def _read_runs(client: KubeClient, suspect: Suspect) -> Iterator[list[LogLine]]:
    """Yield the logs of a container that still exist, that of its previous run first."""
    pod, state = suspect
    for is_previous in (True, False) if state.count else (False,):
        try:
            yield _read_log(client, pod, state.about, is_previous=is_previous)
        except KubeError as error:
            if not is_log_gone(error):
                raise


def _find_error(lines: Sequence[LogLine], suspect: Suspect) -> str:
    exit_code = suspect.state.exit_code
    errors = find_error(lines, has_failed=exit_code is not None and exit_code not in _SIGNAL_EXIT_CODES)
    return "\n".join(line.text for line in errors) or find_repeated_failure(lines)


def _make_remark(lines: Sequence[LogLine], container: str) -> Statement:
    """Describe a log that has no error: by the line that it repeats, by its last line, or as empty."""
    log = f"the log of {container}" if container else "its log"
    texts = [line.text for line in lines if any(map(str.isalnum, line.text))]
    if repeated := list_repeated_lines(lines):
        reason, message = RayReason.REPEATED_LINE, f"{log} repeats, {repeated[-1].times} times: {repeated[-1].text}"
    elif started := [text for text in texts if _RAY_STARTED in text]:
        reason, message = RayReason.LAST_LINE, f"{log} has no error after: {quote_line(started[-1])}"
    elif texts:
        reason, message = RayReason.LAST_LINE, f"{log} ends with: {quote_line(texts[-1])}"
    else:
        reason, message = RayReason.EMPTY_LOG, f"{log} is empty"
    return Statement(source=StatementSource.CONTAINER_LOG, reason=reason.value, about=container, message=message)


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
    return list_autoscaler_statements(_read_log(client, pod, container), client.now())


def read_job_result(client: KubeClient, pod: ObservedObject, container: str) -> list[Statement]:
    """Return the last line of a submitter's log in which Ray states a job's result, and nothing else of that log."""
    return list_job_results(_read_log(client, pod, container))[-1:]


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


def _read_log(client: KubeClient, pod: ObservedObject, container: str, *, is_previous: bool = False) -> list[LogLine]:
    """Return the last lines of a log; a KubeError rather than lines that are not the last."""
    for line_count, max_bytes in _TAILS:
        try:
            body = client.get_log(
                pod.namespace,
                pod.name,
                container,
                timeout_seconds=_LOG_TIMEOUT_SECONDS,
                previous="true" if is_previous else "",
                tailLines=str(line_count),
                limitBytes=str(max_bytes),
            )
        except KubeError as error:
            if container or not (choice := _CHOICE.search(error.message)):
                raise
            return _read_log(client, pod, choice[1], is_previous=is_previous)
        if len(body) < max_bytes:
            return parse_lines(body.decode("utf-8", "replace").split("\n"))
    raise KubeError(f"the last {line_count} lines of the log of {pod.name} have more than {max_bytes >> 20} MiB")
