"""Reads what Ray states about a few objects at one time, with parallel requests."""

from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Executor, Future
from dataclasses import replace
from functools import partial
from http import HTTPStatus
from typing import Final

from advisor.knowledge.deadlines import SUBMITTER_CONTAINER, find_passed_deadline
from advisor.model.inputs.ray_state import RayReason, Scaling
from advisor.model.inputs.source_data import ReadNote
from advisor.model.reason import Statement, StatementSource
from advisor.sources.kubernetes.api.client import KubeClient
from advisor.sources.kubernetes.api.permissions import LOG_RULE, PROXY_RULE, describe_failure
from advisor.sources.kubernetes.api.reader import KubeError
from advisor.sources.kubernetes.kinds import CLUSTER_LABEL, PODS, ObservedObject, get_cluster_key
from advisor.sources.kubernetes.ray_logs import (
    Suspect,
    choose_suspects,
    is_log_gone,
    list_long_running,
    list_suspects,
    read_autoscaler,
    read_dashboard,
    read_error_or_remark,
    read_job_result,
    read_remark,
)

_MAX_CLUSTERS: Final = 3
_MAX_RESULT_LOGS: Final = 10
_LOGS, _DASHBOARD, _STATE = "Ray's logs", "Ray's dashboard", "Ray's state"


class RaySnapshot:
    """Adds to objects what their logs and Ray's dashboard state."""

    def __init__(self, client: KubeClient, pool: Executor, objects: Sequence[ObservedObject]) -> None:
        self._client = client
        self._objects = objects
        self._error_notes: dict[str, ReadNote] = {}
        self._state_notes: dict[str, ReadNote] = {}
        reads = (*self._list_error_reads(), *self._list_state_reads(), *self._list_result_reads())
        self._requests: list[tuple[ObservedObject, Future[list[Statement]]]] = [
            (subject, pool.submit(read)) for subject, read in reads
        ]

    def collect(self, events: Sequence[ObservedObject]) -> list[ObservedObject]:
        """Wait for the requests, and return all objects."""
        found = {("RayService", name): {(stated.reason, ""): stated} for name, stated in _count_clusters(events)}
        for subject, request in self._requests:
            for statement in request.result():
                found.setdefault((subject.kind, subject.name), {}).setdefault(
                    (statement.reason, statement.about), statement
                )
        for statements in found.values():
            if (RayReason.STATUS, "") in statements and (RayReason.DEMAND, "") not in statements:
                statements.pop((RayReason.UNFULFILLED, ""), None)
        return [
            replace(obj, statements=(*obj.statements, *added.values()))
            if (added := found.get((obj.kind, obj.name)))
            else obj
            for obj in self._objects
        ]

    def list_notes(self, *, needs_state: bool) -> list[ReadNote]:
        """Return what could not be read; the state of running RayClusters only if it is needed."""
        notes = self._error_notes | (self._state_notes if needs_state else {})
        if all(
            name in notes and rule in notes[name].message
            for name, rule in ((_LOGS, LOG_RULE), (_DASHBOARD, PROXY_RULE))
        ):
            message = notes.pop(_LOGS).message.replace('"pods/log"', '"pods/log", "pods/proxy"')
            notes[_DASHBOARD] = ReadNote(where="Ray's logs and dashboard", message=message)
        return [notes[name] for name in (_LOGS, _DASHBOARD, _STATE) if name in notes]

    def _list_error_reads(self) -> Iterator[tuple[ObservedObject, Callable[[], list[Statement]]]]:
        # The status of a job that has failed in Ray has the end of its output.
        jobs = {obj.name: obj.details for obj in self._objects if obj.kind == "RayJob" and obj.details}
        submitted = {name for name, details in jobs.items() if details.work_state != "FAILED"}
        pods = (
            pod for pod in self._objects if pod.kind == PODS.name and (get_cluster_key(pod) or pod.job in submitted)
        )
        now = self._client.now()
        for suspect in choose_suspects(suspect for pod in pods for suspect in list_suspects(pod, now)):
            yield suspect.pod, partial(self._read_suspect, read_error_or_remark, suspect)
        # If it has submitted the job after all, the errors in its log are those of the job.
        unreported = {name for name, details in jobs.items() if not details.work_state}
        late = list_long_running((pod for pod in self._objects if pod.job in unreported and pod.ready), now)
        for suspect in choose_suspects(late, _MAX_CLUSTERS):
            yield suspect.pod, partial(self._read_suspect, read_remark, suspect)

    def _list_state_reads(self) -> Iterator[tuple[ObservedObject, Callable[[], list[Statement]]]]:
        ready = [pod for pod in self._objects if pod.kind == PODS.name and pod.ready]
        heads = {get_cluster_key(pod): pod for pod in ready if pod.node_type == "head"}
        submitters = {pod.job: pod for pod in self._objects if pod.phase in ("Running", "Succeeded")}
        jobs = {obj.details.cluster: obj for obj in self._objects if obj.kind == "RayJob" and obj.details}
        ended = {name for name, job in jobs.items() if job.state in ("Complete", "Failed")}
        clusters = [
            obj for obj in self._objects if obj.kind == "RayCluster" and obj.key in heads and obj.name not in ended
        ]
        clusters.sort(key=lambda cluster: -(cluster.created or 0.0))
        if len(clusters) > _MAX_CLUSTERS:
            message = f"read for the newest {_MAX_CLUSTERS} of {len(clusters)} running RayClusters; name one to see it"
            self._state_notes[_STATE] = ReadNote(where=_STATE, message=message)
        for cluster in clusters[:_MAX_CLUSTERS]:
            head, job = heads[cluster.key], jobs.get(cluster.name)
            yield cluster, partial(self._read_cluster, head, (cluster.details and cluster.details.scaling) or Scaling())
            if job is not None and job.details is not None and job.details.work_state == "RUNNING":
                if job.details.submission_mode == "SidecarMode":
                    yield cluster, partial(self._read_driver, head, SUBMITTER_CONTAINER)
                elif job.name in submitters:
                    yield cluster, partial(self._read_driver, submitters[job.name], "")

    def _list_result_reads(self) -> Iterator[tuple[ObservedObject, Callable[[], list[Statement]]]]:
        """Yield a read of Ray's result for the newest RayJobs whose submitter has ended without KubeRay asking Ray."""
        oldest_first = sorted(self._objects, key=lambda obj: obj.created or 0.0)
        pods = [obj for obj in oldest_first if obj.kind == PODS.name]
        heads = {pod.labels.get(CLUSTER_LABEL): pod for pod in pods if pod.node_type == "head"}
        submitters = {pod.job: pod for pod in pods}
        for job in list(filter(_has_failed_at_deadline, oldest_first))[-_MAX_RESULT_LOGS:]:
            pod, container = submitters.get(job.name), ""
            if job.details is not None and job.details.submission_mode == "SidecarMode":
                pod, container = heads.get(job.details.cluster), SUBMITTER_CONTAINER
            if pod is not None:
                yield job, partial(self._read_result, pod, container)
        starting = (job.details.cluster for job in oldest_first if job.details and job.state == "Initializing")
        ended = [head for cluster in starting if (head := heads.get(cluster)) and head.submitter_end]
        for head in ended[-_MAX_RESULT_LOGS:]:
            yield head, partial(self._read_result, head, SUBMITTER_CONTAINER)

    def _read_result(self, pod: ObservedObject, container: str) -> list[Statement]:
        try:
            return read_job_result(self._client, pod, container)
        except KubeError as failure:
            if not is_log_gone(failure):
                self._error_notes[_LOGS] = ReadNote(where=_LOGS, message=describe_failure(failure, LOG_RULE))
            return []

    def _read_suspect(
        self, read: Callable[[KubeClient, Suspect], list[Statement]], suspect: Suspect
    ) -> list[Statement]:
        try:
            return read(self._client, suspect)
        except KubeError as failure:
            self._error_notes[_LOGS] = ReadNote(where=_LOGS, message=describe_failure(failure, LOG_RULE))
            return []

    def _read_log(self, pod: ObservedObject, *container: str) -> list[Statement]:
        try:
            return read_autoscaler(self._client, pod, *container)
        except KubeError as failure:
            if not is_log_gone(failure):
                self._state_notes[_LOGS] = ReadNote(where=_LOGS, message=describe_failure(failure, LOG_RULE))
            return []

    def _read_driver(self, pod: ObservedObject, container: str) -> list[Statement]:
        """Return the autoscaler's messages to a job, and its end; the rest of the output is the program's."""
        relayed = (RayReason.UNFULFILLED, RayReason.JOB_ENDED)
        return [statement for statement in self._read_log(pod, container) if statement.reason in relayed]

    def _read_cluster(self, head: ObservedObject, scaling: Scaling) -> list[Statement]:
        """Return the autoscaler's statements; only version 1 logs its status, so else the dashboard is asked."""
        logged = self._read_log(head) if scaling.has_autoscaler else []
        if any(statement.reason == RayReason.STATUS for statement in logged):
            return logged
        try:
            status = read_dashboard(self._client, head, scaling.dashboard_port)
        except KubeError as failure:
            wants_token = failure.status == HTTPStatus.UNAUTHORIZED or "authentication token" in failure.message
            message = "not read, since it wants a token" if wants_token else describe_failure(failure, PROXY_RULE)
            self._state_notes[_DASHBOARD] = ReadNote(where=_DASHBOARD, message=message)
            return logged
        return [*logged, *status]


def _has_failed_at_deadline(obj: ObservedObject) -> bool:
    return obj.kind == "RayJob" and any(find_passed_deadline(statement.message) for statement in obj.statements)


def _count_clusters(events: Sequence[ObservedObject]) -> Iterator[tuple[str, Statement]]:
    """Yield the RayClusters created for each RayService as one statement; KubeRay has that Event from 1.3 on."""
    created: dict[str, list[Statement]] = {}
    for event in events:
        if event.owners[0].kind == "RayService" and event.statements[0].reason == "CreatedRayCluster":
            created.setdefault(event.owners[0].name, []).append(event.statements[0])
    for name, statements in created.items():
        last = max(statements, key=lambda stated: stated.at or 0.0)
        since = min(filter(None, (stated.since for stated in statements)), default=None)
        count, reason = sum(stated.count for stated in statements), RayReason.REPLACED.value
        yield (
            name,
            Statement(
                source=StatementSource.RAY, reason=reason, message=last.message, since=since, at=last.at, count=count
            ),
        )
