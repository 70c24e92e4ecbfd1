"""Names of the series that the signals need, and of a sidecar's stored series (docs/sidecar.md)."""

import enum
from collections.abc import Mapping
from dataclasses import replace
from typing import Final, NamedTuple

from advisor.knowledge.metrics.series_aliases import find_alias, find_typical_name
from advisor.model.inputs.source_data import Selection


class Scope(enum.Enum):
    """What a series is about; a query to a store selects each scope by other labels."""

    CONTROLLER = enum.auto()
    PROCESS = enum.auto()
    SCRAPE = enum.auto()
    CONTAINER = enum.auto()
    RAY_OBJECTS = enum.auto()
    API_SERVER = enum.auto()
    OPERATOR_PODS = enum.auto()
    WEBHOOKS = enum.auto()


class SeriesFamily(NamedTuple):
    """A metric that is read."""

    name: str
    scope: Scope
    suffixes: tuple[str, ...] = ("",)
    """The series to read of a histogram."""
    sum_by: tuple[str, ...] = ()
    """The labels to keep of Ray objects and the API server. Counters need the instance: they reset with it."""
    matchers: tuple[tuple[str, tuple[str, ...]], ...] = ()
    """Label values that are selected of the API server's series."""


_MEAN: Final = ("_sum", "_count")
_HISTOGRAM: Final = ("_bucket", *_MEAN)
LEASES: Final = "leases"
"""The resource that is written even in an idle cluster, which shows the time of a write without load."""
_WRITES: Final = (
    ("verb", ("APPLY", "PATCH", "POST", "PUT")),
    ("resource", (LEASES, "pods", "rayclusters", "rayjobs", "rayservices", "services")),
)
SERVICE_ACCOUNT_LEVEL: Final = "workload-low"
"""Default priority level of service accounts outside kube-system (kubernetes/apiserver,
pkg/apis/flowcontrol/bootstrap/default.go)."""
WEBHOOK_TYPES: Final = {"admit": True, "validating": False}
"""Whether a webhook is mutating, by its label ``type``."""
FOREIGN_SCHEMAS: Final = (
    *("endpoint-controller", "kube-controller-manager", "kube-scheduler", "system-node-high", "system-nodes"),
    *("system-leader-election", "workload-leader-election"),
)
"""The FlowSchemas of that file which no request of a reconcile matches."""
FAILED_OPEN: Final = "apiserver_admission_webhook_fail_open_count"
"""A counter, despite its name."""
LEVEL_REJECTIONS: Final = "apiserver_flowcontrol_rejected_requests_total"

OPERATOR_INFO: Final = "kuberay_advisor_operator_info"
OPERATOR_SETTING: Final = "kuberay_advisor_operator_setting"
OPERATOR_NAMESPACE_LABEL: Final = "operator_namespace"
OPERATOR_POD_LABEL: Final = "operator_pod"
"""A sidecar's series about the operator's Pods; ``namespace`` and ``pod`` are those of the sidecar itself."""

POD_WEBHOOKS: Final = "kuberay_advisor_pod_webhooks"
WEBHOOK_TIMEOUT: Final = "kuberay_advisor_pod_webhook_timeout_seconds"
WEBHOOK_LABELS: Final = ("name", "type", "failure_policy", "sees_events")
"""The labels of `WEBHOOK_TIMEOUT`; ``name`` and ``type`` are as in the API server's own series."""

CONTAINER_INFO: Final = "kube_pod_container_info"
RESTARTS: Final = "kube_pod_container_status_restarts_total"
LAST_EXIT: Final = "kube_pod_container_status_last_terminated_reason"
OOM_KILLED: Final = "OOMKilled"
"""A value of the label ``reason`` of `LAST_EXIT`."""

SCRAPE_DURATION: Final = "scrape_duration_seconds"
"""Like ``up``, it comes from the scraper, and also exists for a scrape that has failed."""
VANISHED_LABEL: Final = "vanished"
"""Marks the zeros of ``up`` that a source adds while the operator is no scrape target."""

FAMILIES: Final = (
    SeriesFamily("controller_runtime_reconcile_total", Scope.CONTROLLER),
    SeriesFamily("controller_runtime_reconcile_errors_total", Scope.CONTROLLER),
    SeriesFamily("controller_runtime_terminal_reconcile_errors_total", Scope.CONTROLLER),
    SeriesFamily("controller_runtime_reconcile_panics_total", Scope.CONTROLLER),
    SeriesFamily("controller_runtime_reconcile_timeouts_total", Scope.CONTROLLER),
    SeriesFamily("controller_runtime_max_concurrent_reconciles", Scope.CONTROLLER),
    SeriesFamily("controller_runtime_active_workers", Scope.CONTROLLER),
    SeriesFamily("controller_runtime_reconcile_time_seconds", Scope.CONTROLLER, _HISTOGRAM),
    SeriesFamily("workqueue_depth", Scope.CONTROLLER),
    SeriesFamily("workqueue_adds_total", Scope.CONTROLLER),
    SeriesFamily("workqueue_retries_total", Scope.CONTROLLER),
    SeriesFamily("workqueue_unfinished_work_seconds", Scope.CONTROLLER),
    SeriesFamily("workqueue_longest_running_processor_seconds", Scope.CONTROLLER),
    SeriesFamily("workqueue_queue_duration_seconds", Scope.CONTROLLER, _MEAN),
    SeriesFamily("workqueue_work_duration_seconds", Scope.CONTROLLER, _MEAN),
    SeriesFamily("rest_client_requests_total", Scope.PROCESS),
    SeriesFamily("rest_client_request_duration_seconds", Scope.PROCESS, _HISTOGRAM),
    SeriesFamily("rest_client_rate_limiter_duration_seconds", Scope.PROCESS, _HISTOGRAM),
    SeriesFamily("rest_client_request_retries_total", Scope.PROCESS),
    SeriesFamily("leader_election_master_status", Scope.PROCESS),
    SeriesFamily("process_cpu_seconds_total", Scope.PROCESS),
    SeriesFamily("process_resident_memory_bytes", Scope.PROCESS),
    SeriesFamily("process_start_time_seconds", Scope.PROCESS),
    SeriesFamily("up", Scope.SCRAPE),
    SeriesFamily(SCRAPE_DURATION, Scope.SCRAPE),
    SeriesFamily("container_cpu_usage_seconds_total", Scope.CONTAINER),
    SeriesFamily("container_cpu_cfs_periods_total", Scope.CONTAINER),
    SeriesFamily("container_cpu_cfs_throttled_periods_total", Scope.CONTAINER),
    SeriesFamily("container_cpu_cfs_throttled_seconds_total", Scope.CONTAINER),
    SeriesFamily("container_memory_working_set_bytes", Scope.CONTAINER),
    SeriesFamily("kube_pod_container_resource_limits", Scope.CONTAINER),
    SeriesFamily(CONTAINER_INFO, Scope.CONTAINER),
    SeriesFamily(RESTARTS, Scope.CONTAINER),
    SeriesFamily(LAST_EXIT, Scope.CONTAINER),
    SeriesFamily(OPERATOR_INFO, Scope.OPERATOR_PODS),
    SeriesFamily(OPERATOR_SETTING, Scope.OPERATOR_PODS),
    SeriesFamily(POD_WEBHOOKS, Scope.WEBHOOKS),
    SeriesFamily(WEBHOOK_TIMEOUT, Scope.WEBHOOKS),
    SeriesFamily("kuberay_cluster_info", Scope.RAY_OBJECTS, sum_by=("owner_kind", "instance", "pod")),
    SeriesFamily("kuberay_cluster_condition_provisioned", Scope.RAY_OBJECTS, sum_by=("condition", "instance", "pod")),
    SeriesFamily("kuberay_cluster_provisioned_duration_seconds", Scope.RAY_OBJECTS, sum_by=("instance", "pod")),
    SeriesFamily("kuberay_job_info", Scope.RAY_OBJECTS, sum_by=("instance", "pod")),
    SeriesFamily("kuberay_job_deployment_status", Scope.RAY_OBJECTS, sum_by=("deployment_status", "instance", "pod")),
    SeriesFamily("kuberay_service_info", Scope.RAY_OBJECTS, sum_by=("instance", "pod")),
    SeriesFamily(
        "apiserver_request_duration_seconds", Scope.API_SERVER, _MEAN, ("verb", "resource", "instance"), _WRITES
    ),
    SeriesFamily(
        "apiserver_current_inflight_requests",
        Scope.API_SERVER,
        sum_by=("instance",),
        matchers=(("request_kind", ("mutating",)),),
    ),
    SeriesFamily(
        "apiserver_request_total", Scope.API_SERVER, sum_by=("code", "instance"), matchers=(("code", ("429",)),)
    ),
    SeriesFamily(
        "apiserver_flowcontrol_request_wait_duration_seconds",
        Scope.API_SERVER,
        _MEAN,
        ("priority_level", "flow_schema", "instance"),
    ),
    SeriesFamily(
        "apiserver_admission_webhook_admission_duration_seconds",
        Scope.API_SERVER,
        _MEAN,
        ("name", "type", "operation", "instance"),
        (("operation", ("CREATE", "UPDATE")),),
    ),
    SeriesFamily(FAILED_OPEN, Scope.API_SERVER, sum_by=("name", "type", "instance")),
    # Without the reason it would have the labels of the waits, and PromQL's `or` would drop it.
    SeriesFamily(LEVEL_REJECTIONS, Scope.API_SERVER, sum_by=("priority_level", "flow_schema", "reason", "instance")),
)
SERIES: Final[Mapping[str, SeriesFamily]] = {
    family.name + suffix: family for family in FAMILIES for suffix in family.suffixes
}
"""The family of each series that is read."""
SELECTION: Final = Selection(
    names=frozenset(name for name, family in SERIES.items() if not family.sum_by),
    aggregated={name: family.sum_by for name, family in SERIES.items() if family.sum_by},
    find_alias=find_alias,
    find_typical_name=find_typical_name,
    matchers={name: family.matchers for name, family in SERIES.items() if family.matchers},
)
"""The samples that a source has to read; series of single objects are summed."""
QUEUE_WAIT_BUCKETS: Final = "workqueue_queue_duration_seconds_bucket"
FIRST_LOOK_SELECTION: Final = replace(SELECTION, names=SELECTION.names | {QUEUE_WAIT_BUCKETS})
"""The same for a short observation of a cluster. These buckets also count the waits before it began, but a week of them
would be costly to read."""

OBJECT_SERIES: Final = {
    "RayCluster": "kuberay_cluster_info",
    "RayJob": "kuberay_job_info",
    "RayService": "kuberay_service_info",
}
"""The series that counts each kind of Ray object."""
JOB_STATUS: Final = "kuberay_job_deployment_status"
PROVISIONED: Final = "kuberay_cluster_condition_provisioned"

CORE_SERIES = (
    "controller_runtime_max_concurrent_reconciles",
    "controller_runtime_active_workers",
    "controller_runtime_reconcile_total",
    "workqueue_depth",
    "workqueue_adds_total",
    "workqueue_queue_duration_seconds_sum",
    "workqueue_work_duration_seconds_sum",
    "workqueue_unfinished_work_seconds",
    "rest_client_requests_total",
)
"""Series that every controller-runtime operator exposes; a missing one is a finding."""

OTHER: Final = "other"
"""Object name in the sum of all keys without series of their own; its namespace is empty."""

DEPTH: Final = "kuberay_advisor_workqueue_depth"
WAIT: Final = "kuberay_advisor_workqueue_queue_duration_seconds"
WAIT_SUM: Final = f"{WAIT}_sum"
WAIT_COUNT: Final = f"{WAIT}_count"
RECONCILE_TIME: Final = "kuberay_advisor_reconcile_time_seconds"
RECONCILES: Final = "kuberay_advisor_reconcile_total"
OLDEST_AGE: Final = "kuberay_advisor_oldest_ready_age_seconds"
BLOCKED: Final = "kuberay_advisor_blocked_keys"
ACTIVE: Final = "kuberay_advisor_active_workers"
BUSY: Final = "kuberay_advisor_busy_seconds_total"
UNKNOWN_PRIORITY: Final = "unknown"
"""Priority label of the reconciles that the operator's metrics show, but its log does not."""
DEPTH_ERROR: Final = "kuberay_advisor_shadow_depth_error"

KEY_BUSY: Final = "kuberay_advisor_key_busy_seconds_total"
KEY_RECONCILES: Final = "kuberay_advisor_key_reconciles_total"
KEY_ERRORS: Final = "kuberay_advisor_key_errors_total"
KEY_CONFLICTS: Final = "kuberay_advisor_key_conflicts_total"
KEY_BUSY_ERROR: Final = "kuberay_advisor_key_busy_error_seconds"
NAMESPACE_BUSY: Final = "kuberay_advisor_namespace_busy_seconds_total"
UNATTRIBUTED: Final = "kuberay_advisor_unattributed_reconcile_seconds"
LOOP_STEPS: Final = "kuberay_advisor_loop_steps_per_second"
HOT_KEY: Final = "kuberay_advisor_hot_key"

LOG_LAG: Final = "kuberay_advisor_sidecar_log_lag_seconds"
SERIES_DROPPED: Final = "kuberay_advisor_sidecar_series_dropped"

PRIORITY_NAMES: Final = frozenset(
    {DEPTH, WAIT_SUM, WAIT_COUNT, OLDEST_AGE, BLOCKED, ACTIVE, BUSY, DEPTH_ERROR}
    | {f"{WAIT}_bucket", f"{RECONCILE_TIME}_bucket", f"{RECONCILE_TIME}_sum", RECONCILES}
)
"""Series for the history of priorities."""
KEY_NAMES: Final = frozenset(
    {KEY_BUSY, KEY_RECONCILES, KEY_ERRORS, KEY_CONFLICTS, KEY_BUSY_ERROR, UNATTRIBUTED, HOT_KEY, LOG_LAG}
    | {LOOP_STEPS, NAMESPACE_BUSY, SERIES_DROPPED}
)
"""Series for the history of keys."""

SIDECAR_SELECTION: Final = Selection(names=PRIORITY_NAMES | KEY_NAMES, aggregated={})
"""The samples of a sidecar that are stored."""
