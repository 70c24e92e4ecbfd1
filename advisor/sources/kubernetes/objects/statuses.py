"""Status fields of Pods, Jobs, Ray objects and Kueue's Workloads, and the statements in them."""

from collections.abc import Collection, Iterable, Iterator, Mapping
from datetime import datetime
from functools import lru_cache
from typing import Final

import msgspec

from advisor.knowledge.deadlines import FAILED_STATES, SUBMITTER_CONTAINER, find_passed_deadline
from advisor.model.inputs.source_data import RayDetails, SubmitterEnd
from advisor.model.reason import WORKLOAD_ADMITTED, WORKLOAD_FINISHED, Statement, StatementSource
from advisor.model.start import PodStart
from advisor.reasons.components import kueue, raycluster, rayjob, rayservice
from advisor.sources.logs.ray.error_lines import shorten_message
from advisor.sources.text.masking import mask_secrets

MAX_MESSAGE_CHARACTERS: Final = 4096
"""Longer messages are cut: a Serve application's can hold a whole log."""
_MAX_NAME_CHARACTERS: Final = 100
_USUAL_WAITS: Final = frozenset({"", "ContainerCreating", "PodInitializing"})
_WAITS_FOR_HEAD: Final = "wait-gcs-ready"
"""The init container that KubeRay adds to worker Pods."""
_POD_CONDITIONS: Final = {"PodScheduled": "False", "DisruptionTarget": "True"}
_RAY_CONDITIONS: Final = {**raycluster.CONDITIONS, **rayservice.CONDITIONS}
_ERROR_STATES: Final = ("failed", "Failed", "ValidationFailed", "WaitFor")
QUEUE_LABEL: Final = "kueue.x-k8s.io/queue-name"


@lru_cache(maxsize=1024)
def to_timestamp(time: datetime | None) -> float | None:
    """Return the Unix time, or None; cached to save memory, since most of a Pod's times are equal."""
    return None if time is None else time.timestamp()


def cut_message(message: str) -> str:
    """Return a message as it may be kept: masked, and without its middle if it is too long."""
    message = mask_secrets(message)
    half = MAX_MESSAGE_CHARACTERS // 2
    return message if len(message) <= MAX_MESSAGE_CHARACTERS else f"{message[:half]} [...] {message[-half:]}"


class _Condition(msgspec.Struct, rename="camel"):
    type: str = ""
    status: str = ""
    last_transition_time: datetime | None = None
    reason: str = ""
    message: str = ""

    def as_statement(self) -> Statement:
        return Statement(
            source=StatementSource.CONDITION,
            about=self.type,
            reason=self.reason,
            message=cut_message(self.message),
            since=to_timestamp(self.last_transition_time),
        )


class _Conditions(msgspec.Struct, rename="camel"):
    conditions: list[_Condition] | None = None

    def get_condition(self, name: str, status: str) -> _Condition | None:
        """Return the condition of that type, if it has that status."""
        return next((item for item in self.conditions or () if (item.type, item.status) == (name, status)), None)

    def get_true_since(self, name: str) -> float | None:
        """Return since when a condition has been true; None if it is not."""
        condition = self.get_condition(name, "True")
        return None if condition is None else to_timestamp(condition.last_transition_time)

    def get_state_since(self, created: datetime) -> datetime | None:
        """Return when the present state began; None if the status has no time."""
        times = [condition.last_transition_time for condition in self.conditions or ()]
        return max((created, *filter(None, times))) if any(times) else None

    def list_conditions(self, stating: Mapping[str, str]) -> Iterator[Statement]:
        """Yield the conditions that have the status in which their type is a statement."""
        for condition in self.conditions or ():
            if condition.status and stating.get(condition.type) == condition.status:
                yield condition.as_statement()

    def list_unknown(self, known: Collection[str]) -> Iterator[str]:
        """Yield the other conditions in words."""
        for condition in self.conditions or ():
            if condition.type and condition.type not in known:
                yield f"condition {condition.type}={condition.status}"[:_MAX_NAME_CHARACTERS]


class _Run(msgspec.Struct, rename="camel"):
    started_at: datetime | None = None
    finished_at: datetime | None = None
    reason: str = ""
    message: str = ""
    exit_code: int = 0


class _State(msgspec.Struct):
    running: _Run | None = None
    terminated: _Run | None = None
    waiting: _Run | None = None


class _ContainerStatus(msgspec.Struct, rename="camel"):
    name: str = ""
    state: _State | None = None
    last_state: _State | None = None
    restart_count: int = 0
    ready: bool = False

    @property
    def has_completed(self) -> bool:
        """Whether the container has ended with success."""
        ended = (self.state or _State()).terminated
        return ended is not None and ended.exit_code == 0

    def as_statement(
        self, unready_since: float | None, *, is_awaited: bool, is_operator: bool = False
    ) -> Statement | None:
        """Return why the container waits and how it last failed, or that the Pod waits for its end; else None.

        An operator exits with 0 when the kubelet kills it, so in its Pod every exit counts after a restart.
        """
        state = self.state or _State()
        # A sidecar is an init container that gets ready instead of ending.
        is_first_run = is_awaited and not self.ready and not self.restart_count
        if state.running and (is_first_run or self.name == _WAITS_FOR_HEAD):
            since = to_timestamp(state.running.started_at)
            return Statement(source=StatementSource.CONTAINER, about=self.name, reason="Running", since=since)
        waiting = state.waiting if state.waiting and state.waiting.reason not in _USUAL_WAITS else None
        ended = state.terminated or (self.last_state or _State()).terminated
        is_clean = ended is not None and ended.exit_code == 0 and ended.reason != "OOMKilled"
        if is_clean and waiting is None and not (is_operator and self.restart_count):
            ended = None
        if waiting is None and ended is None:
            return None
        at = None if ended is None else to_timestamp(ended.finished_at)
        return Statement(
            source=StatementSource.CONTAINER,
            about=self.name,
            reason=waiting.reason if waiting else "",
            message=cut_message(
                "; ".join(shorten_message(run.message.strip()) for run in (waiting, ended) if run and run.message)
            ),
            since=min(filter(None, (unready_since, at)), default=None),
            at=at,
            count=self.restart_count,
            exit_reason=ended.reason if ended else "",
            exit_code=ended.exit_code if ended else None,
            started_at=to_timestamp(ended.started_at) if ended and is_operator else None,
        )


class PodStatus(_Conditions, rename="camel"):
    """The fields that are read from a Pod's status."""

    phase: str | None = None
    container_statuses: list[_ContainerStatus] | None = None
    init_container_statuses: list[_ContainerStatus] | None = None
    reason: str = ""
    message: str = ""

    @property
    def is_ready(self) -> bool:
        """Whether the Pod is ready."""
        return self.get_condition("Ready", "True") is not None

    def list_unready_containers(self) -> tuple[str, ...] | None:
        """Return the containers that are neither ready nor completed; None if the Pod is ready, or no container is."""
        if self.is_ready or not any(status.ready for status in self.container_statuses or ()):
            return None
        statuses = (*(self.init_container_statuses or ()), *(self.container_statuses or ()))
        return tuple(status.name for status in statuses if not status.ready and not status.has_completed)

    def get_end_time(self, container: str) -> float | None:
        """Return when a container has ended; None while it runs or waits."""
        ended = self._get_ended_run(container)
        return None if ended is None else to_timestamp(ended.finished_at)

    def find_submitter_end(self, pod: str) -> SubmitterEnd | None:
        """Return the end of the submitter that is a sidecar of this head Pod; None if it runs, or if there is none."""
        ended = self._get_ended_run(SUBMITTER_CONTAINER)
        if ended is None or ended.finished_at is None:
            return None
        return SubmitterEnd(ended.finished_at.timestamp(), has_failed=ended.exit_code != 0, pod=pod)

    def _get_ended_run(self, container: str) -> _Run | None:
        states = (status.state for status in self.container_statuses or () if status.name == container)
        return (next(states, None) or _State()).terminated

    def times(self, created: float, *, is_head: bool) -> PodStart:
        """Return when each step was reached, in whole seconds as Kubernetes stores them."""
        reached = {
            condition.type: condition.last_transition_time
            for condition in self.conditions or ()
            if condition.status == "True"
        }
        containers = list(_list_starts(self.container_statuses))
        has_all = bool(containers) and None not in containers
        return PodStart(
            created=created,
            scheduled=to_timestamp(reached.get("PodScheduled")),
            sandbox=to_timestamp(reached.get("PodReadyToStartContainers")),
            init_started=min(filter(None, _list_starts(self.init_container_statuses)), default=None),
            initialized=to_timestamp(reached.get("Initialized")),
            started=max(filter(None, containers)) if has_all else None,
            ready=to_timestamp(reached.get("Ready")),
            is_head=is_head,
        )

    def list_statements(self, *, is_operator: bool = False) -> Iterator[Statement]:
        """Yield what blocks the Pod, and how its containers last failed."""
        unready = self.get_condition("Ready", "False")
        since = None if unready is None else to_timestamp(unready.last_transition_time)
        if self.reason:
            yield Statement(
                source=StatementSource.STATUS, reason=self.reason, message=cut_message(self.message), since=since
            )
        yield from self.list_conditions(_POD_CONDITIONS)
        if unready is not None and unready.reason == "ReadinessGatesNotReady":
            yield unready.as_statement()
        is_initialising = self.get_condition("Initialized", "False") is not None
        for container in self.init_container_statuses or ():
            yield from filter(None, [container.as_statement(since, is_awaited=is_initialising)])
        for container in self.container_statuses or ():
            yield from filter(None, [container.as_statement(since, is_awaited=False, is_operator=is_operator)])


def _list_starts(statuses: list[_ContainerStatus] | None) -> Iterable[float | None]:
    """Yield when each container started, None if it has not."""
    for status in statuses or ():
        state = status.state or _State()
        run = state.running or state.terminated
        yield None if run is None else to_timestamp(run.started_at)


class JobStatus(_Conditions):
    """The fields that are read from the status of a submitter Job."""

    def find_end(self) -> SubmitterEnd | None:
        """Return the Job's end; None while it runs."""
        failed_at = self.get_true_since("Failed")
        ended_at = failed_at or self.get_true_since("Complete")
        return None if ended_at is None else SubmitterEnd(ended_at, has_failed=failed_at is not None)


class _Deployment(msgspec.Struct):
    status: str = ""
    message: str = ""

    def __post_init__(self) -> None:
        self.message = shorten_message(self.message)


class _Application(_Deployment, rename="camel"):
    serve_deployment_statuses: dict[str, _Deployment] | None = None

    def join_messages(self) -> str:
        """Return its message, followed by those of its deployments."""
        parts = (self, *(self.serve_deployment_statuses or {}).values())
        return ": ".join(part.message for part in parts if part.message)


class _JobInfo(msgspec.Struct, rename="camel"):
    start_time: datetime | None = None
    end_time: datetime | None = None


class _ServeStatus(msgspec.Struct, rename="camel"):
    application_statuses: dict[str, _Application] | None = None
    ray_cluster_name: str = ""
    traffic_routed_percent: int | None = None
    last_traffic_migrated_time: datetime | None = None

    def get_work(self) -> tuple[str, str]:
        """Return status and message of the first application that does not run; "RUNNING" if all do."""
        applications = self.application_statuses or {}
        for name, application in applications.items():
            if application.status != "RUNNING":
                return application.status, ": ".join(filter(None, (name, application.join_messages())))
        return "RUNNING" if applications else "", ""


class RayStatus(_Conditions, rename="camel"):
    """The fields that are read from the status of a RayCluster, a RayJob or a RayService."""

    state: str | None = None
    job_deployment_status: str | None = None
    service_status: str | None = None
    desired_worker_replicas: int | None = None
    ready_worker_replicas: int | None = None
    observed_generation: int | None = None
    job_status: str = ""
    reason: str = ""
    message: str = ""
    start_time: datetime | None = None
    end_time: datetime | None = None
    active_service_status: _ServeStatus | None = None
    pending_service_status: _ServeStatus | None = None
    ray_cluster_name: str = ""
    ray_job_info: _JobInfo | None = None
    ray_cluster_status: _Conditions | None = None
    last_update_time: datetime | None = None
    job_status_check_failure_start_time: datetime | None = None
    state_transition_times: dict[str, datetime | None] | None = None

    def __post_init__(self) -> None:
        """Drop the job's output from Ray's message."""
        self.message = shorten_message(self.message) if self.job_status else self.message

    @property
    def any_state(self) -> str | None:
        """The state, whichever field the kind has it in."""
        return self.state or self.job_deployment_status or self.service_status

    @property
    def is_working(self) -> bool:
        """Whether Ray has a RayJob's job, or a RayService serves."""
        return bool(self.job_status) or self.service_status == "Running" or bool(self.get_condition("Ready", "True"))

    def get_state_since(self, created: datetime) -> datetime | None:
        """Return when the present state began; None if the status has no time."""
        began = (self.state_transition_times or {}).get(self.state or "")
        return began or super().get_state_since(created) or self.last_update_time

    def _list_serves(self) -> list[_ServeStatus]:
        """Return the statuses of a RayService's RayClusters; first the one that is to have the traffic."""
        serves = list(filter(None, (self.pending_service_status, self.active_service_status)))
        return serves[::-1] if self.get_condition("RollbackInProgress", "True") else serves

    def make_details(self, traffic_interval_seconds: int = 0) -> RayDetails:
        """Return the details that come from the status."""
        if serves := [serve for serve in self._list_serves() if serve.ray_cluster_name]:
            cluster, (state, message) = serves[0].ray_cluster_name, serves[0].get_work()
        else:
            cluster, state = self.ray_cluster_name, self.job_status
            message = self.message if state in ("PENDING", "FAILED") else ""
        reached = (self.ray_job_info or _JobInfo()).start_time or (self.state_transition_times or {}).get("ready")
        by_condition = self.get_true_since("RayClusterProvisioned") or self.get_true_since("Ready")
        pending = self.pending_service_status if len(serves) > 1 else None
        moved = [to_timestamp(serve.last_traffic_migrated_time) for serve in serves] if pending else []
        moved_at = max(filter(None, moved), default=None)
        job_state = self.job_deployment_status or ""
        is_state_known = not job_state or job_state in rayjob.STATES or job_state.startswith(_ERROR_STATES)
        unknown_state = () if is_state_known else (f"state {job_state}"[:_MAX_NAME_CHARACTERS],)
        deadline = find_passed_deadline(self.message) if job_state in FAILED_STATES else None
        return RayDetails(
            passed_deadline="" if deadline is None else deadline.name,
            is_rolling_back=bool(self.get_condition("RollbackInProgress", "True")),
            is_status_check_failing=self.job_status_check_failure_start_time is not None,
            traffic_percent=pending.traffic_routed_percent if pending else None,
            traffic_due_at=moved_at and moved_at + traffic_interval_seconds,
            unknown=(*unknown_state, *self.list_unknown(_RAY_CONDITIONS)),
            cluster=cluster,
            is_upgrading=len(serves) > 1,
            work_state=state,
            work_message=cut_message(message),
            reached_at=by_condition or to_timestamp(reached),
            ended_at=to_timestamp((self.ray_job_info or _JobInfo()).end_time or self.end_time),
            cluster_ready_at=(self.ray_cluster_status or _Conditions()).get_true_since("RayClusterProvisioned"),
        )

    def list_statements(self, labels: dict[str, str], last_write: float | None) -> Iterator[Statement]:
        """Yield what blocks the object, or why it failed; its state is at least as old as ``last_write``."""
        source = StatementSource.STATUS
        if (self.any_state or "").startswith(_ERROR_STATES):
            # Before KubeRay 1.2 a RayCluster's reason is the error of its last reconcile; before 1.1 the other kinds
            # have a state for each step that can fail.
            reason, message = cut_message(self.reason or self.any_state or ""), cut_message(self.message)
            at = to_timestamp(self.end_time)
            yield Statement(source=source, reason=reason, message=message, since=at or last_write, at=at)
        elif (self.any_state or "").lower() == "suspended" and (queue := labels.get(QUEUE_LABEL)):
            yield Statement(source=source, reason="Suspended", message=f"{QUEUE_LABEL}={queue}", since=last_write)
        elif self.any_state == "Running" and (since := to_timestamp(self.job_status_check_failure_start_time)):
            message = "status.jobStatusCheckFailureStartTime is set"
            yield Statement(source=source, reason="JobStatusCheckFailing", message=message, since=since)
        yield from self.list_conditions(_RAY_CONDITIONS)
        if (pending := self.pending_service_status) and pending.traffic_routed_percent is not None:
            message = f"{pending.traffic_routed_percent} % to the new RayCluster"
            yield Statement(source=source, reason="TrafficRouted", message=message)
        for place, serve in enumerate(serve for serve in self._list_serves() if serve.application_statuses):
            for name, application in (serve.application_statuses or {}).items():
                has_failed, message = application.status == "DEPLOY_FAILED", cut_message(application.join_messages())
                if has_failed or (application.status != "RUNNING" and message and not place):
                    since = None if has_failed else last_write
                    yield Statement(source=source, about=name, reason=application.status, message=message, since=since)


class _AdmissionCheck(msgspec.Struct, rename="camel"):
    name: str = ""
    state: str = ""
    message: str = ""
    last_transition_time: datetime | None = None


class WorkloadStatus(_Conditions, rename="camel"):
    """The fields that are read from the status of Kueue's Workload."""

    admission_checks: list[_AdmissionCheck] | None = None

    @property
    def state(self) -> str | None:
        """Whether the Workload is admitted or has finished; None while it waits or is being evicted."""
        if self.get_condition("Finished", "True"):
            return WORKLOAD_FINISHED
        is_admitted = self.get_condition("Admitted", "True") and not self.get_condition("Evicted", "True")
        return WORKLOAD_ADMITTED if is_admitted else None

    def list_statements(self) -> Iterator[Statement]:
        """Yield why the Workload is not admitted, or loses its admission."""
        if self.get_condition("Finished", "True"):
            return
        stating = dict(kueue.CONDITIONS)
        if self.get_condition("Requeued", "True") and not self.get_condition("Admitted", "True"):
            # Evicted stays true until the next admission, also after a reactivation.
            evicted = self.get_condition("Evicted", "True")
            stating["Evicted"] = "True" if evicted and evicted.reason == "Preempted" else ""
        if self.get_condition("Admitted", "True"):
            yield from self.list_conditions({"Evicted": "True"})
            return
        yield from self.list_conditions(stating)
        for check in self.admission_checks or ():
            # Checks are pending from the start, but only run once quota is reserved.
            is_unreached = check.state == "Pending" and self.get_condition("QuotaReserved", "False")
            if check.state != "Ready" and not is_unreached:
                message = f"admission check {check.name}: {check.message}"
                yield _Condition(
                    "AdmissionCheck", "False", check.last_transition_time, check.state, message
                ).as_statement()
