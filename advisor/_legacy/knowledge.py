"""Constants, functions, fields and methods that ``knowledge`` has lost.

The constructor of a msgspec struct cannot be wrapped, so subclasses accept the old fields.
"""

import warnings
from collections.abc import Callable, Iterable
from functools import partial
from types import MappingProxyType
from typing import Any, Final

import msgspec
from msgspec.structs import force_setattr

from advisor._legacy.release_details import DETAILS, get_detail
from advisor.knowledge import reconcile_programs, versions
from advisor.knowledge.defaults import (
    DEFAULT_RESYNC_SECONDS,
    RAYJOB_POLL_SECONDS,
    RAYSERVICE_POLL_SECONDS,
    ZERO_BURST_MEANS,
    ZERO_QPS_MEANS,
)
from advisor.knowledge.metrics import metric
from advisor.knowledge.reconcile_programs import _RAYCLUSTER, ExternalCall, RequestCost
from advisor.model.setting_table import FLAG_SETTINGS, SETTINGS

FLAGS: Final = MappingProxyType({name.value: SETTINGS[name].flag for name in FLAG_SETTINGS})
CONFIGURATION_FIELDS: Final = MappingProxyType(
    {name.value: SETTINGS[name].configuration_field for name in FLAG_SETTINGS}
)

# By controller: the kind of its key, and the first release that has it.
_PROGRAMS: Final = {
    "raycluster": {"kind": "RayCluster", "since": "1.0"},
    "rayjob": {"kind": "RayJob", "since": "1.0"},
    "rayservice": {"kind": "RayService", "since": "1.0"},
    "raycronjob": {"kind": "RayCronJob", "since": "1.6"},
    "networkpolicy": {"kind": "RayCluster", "since": "1.7"},
    "raycluster-mtls": {"kind": "RayCluster", "since": "1.7"},
    "node-event-forwarder": {"kind": "Event", "since": "1.8"},
}


def _get_program_detail(program: reconcile_programs.ReconcileProgram, name: str) -> str:
    return _PROGRAMS.get(program.controller, {"kind": "", "since": "1.0"})[name]


def _get_metric_detail(series: metric.Metric, name: str) -> object:
    return vars(metric.Metric)[name].fget(series)


class _StandIn(msgspec.StructMeta):
    """Type of a subclass that stands in for its base, and has instances of its own only if old fields are given."""

    def __call__(self, *arguments: object, **fields: object) -> Any:
        if "_old_fields" in vars(self):
            old = [name for name in vars(self)["_old_fields"] if name in fields]
            if not old:
                return self.__mro__[1](*arguments, **fields)
            message = f"these arguments of {self.__name__} are deprecated: {', '.join(old)}"
            warnings.warn(message, DeprecationWarning, stacklevel=2)
        return super().__call__(*arguments, **fields)

    def __instancecheck__(self, instance: object) -> bool:
        return type.__instancecheck__(self.__mro__[1] if "_old_fields" in vars(self) else self, instance)


def _add_fields(base: type[msgspec.Struct], names: Iterable[str], get_default: Callable[[Any, str], object]) -> Any:
    """Return a stand-in for a struct, with more fields."""
    defaults = dict.fromkeys(names, msgspec.UNSET)

    def fill_defaults(record: msgspec.Struct) -> None:
        for name in defaults:
            if getattr(record, name) is msgspec.UNSET:
                force_setattr(record, name, get_default(record, name))

    namespace = {
        "__annotations__": dict.fromkeys(defaults, Any),
        "__doc__": base.__doc__,
        "__module__": __name__,
        "__post_init__": fill_defaults,
        "_old_fields": tuple(defaults),
        **defaults,
    }
    return _StandIn(base.__name__, (base,), namespace, kw_only=True)


KubeRayVersion = _add_fields(versions.KubeRayVersion, DETAILS, get_detail)
Metric = _add_fields(metric.Metric, ["kind"], _get_metric_detail)
ReconcileProgram = _add_fields(reconcile_programs.ReconcileProgram, ["kind", "since"], _get_program_detail)

# What changed_calls.json adds to today's records.
globals().update({name: property(partial(get_detail, name=name)) for name in DETAILS})
program_kind = property(partial(_get_program_detail, name="kind"))
program_since = property(partial(_get_program_detail, name="since"))


def _format_first_release(version: versions.KubeRayVersion) -> str:
    return ".".join(map(str, version.first_release))


def _list_sample_names(series: metric.Metric) -> tuple[str, ...]:
    suffixes = ("_bucket", "_sum", "_count") if series.kind == "histogram" else ("",)
    return tuple(series.name + suffix for suffix in suffixes)


def _list_polling_calls(program: reconcile_programs.ReconcileProgram) -> tuple[ExternalCall, ...]:
    return tuple(call for call in program.external_calls if call.phase == "every-pass")


first_release_text = property(_format_first_release)
sample_names = property(_list_sample_names)
polling_calls = property(_list_polling_calls)


def requests_in(self: reconcile_programs.ReconcileProgram, phase: str) -> tuple[RequestCost, ...]:
    """Return the writes of one phase, conditional ones included."""
    return tuple(request for request in self.requests if request.phase == phase)


# From advisor.knowledge.metrics.controller.
RECONCILE_RESULTS: Final = ("success", "error", "requeue", "requeue_after")


# From advisor.knowledge.metrics.process.
NEVER_EXPOSED: Final = ("leader_election_slowpath_total",)
"""Names that occur in controller-runtime's code but are registered nowhere, so no operator exposes them."""


# From advisor.knowledge.defaults.
RESYNC_ENVIRONMENT_VARIABLE: Final = "RAYCLUSTER_DEFAULT_REQUEUE_SECONDS_ENV"
INFORMER_RESYNC_SECONDS: Final = 36_000.0
INFORMER_RESYNC_JITTER_RATIO: Final = 0.1
PRIORITY_LABEL_LIMIT: Final = 25
"""Number of distinct priorities up to which each has its own label value."""
PRIORITY_LABEL_OVERFLOW: Final = "exceeded_cardinality_limit"
RETRY_BACKOFF_BASE_SECONDS: Final = 0.005
RETRY_BACKOFF_MAX_SECONDS: Final = 1000.0
RETRY_BUCKET_BURST: Final = 100
QUEUE_DUMP_SECONDS: Final = 10.0
"""Period in which the priority queue logs its content at verbosity 5."""
CACHE_SYNC_TIMEOUT_SECONDS: Final = 120.0
GRACEFUL_STOP_SECONDS: Final = 30.0
LEASE_DURATION_SECONDS: Final = 15.0
LEASE_RENEW_DEADLINE_SECONDS: Final = 10.0
LEASE_RETRY_SECONDS: Final = 2.0
# Client: kuberay, ray-operator/controllers/ray/metrics/client_go_metrics.go.
LIMITED_REQUEST_SECONDS: Final = 0.005
"""A limiter wait above this counts as limited; it is the lowest bucket bound of the limiter histogram."""
HTTP2_STREAMS_PER_CONNECTION: Final = 100
"""Parallel requests on the one connection that all clients share, as users report; not measured."""
EXPECTATION_DELETE_TIMEOUT_SECONDS: Final[float | None] = None
"""None: the operator waits for a deleted Pod without time-out."""
OPERATOR_UID: Final = 65532
CHART_PROBE_PATH: Final = "/metrics"
CHART_PROBE_PERIOD_SECONDS: Final = 5.0
CHART_PROBE_TIMEOUT_SECONDS: Final = 1.0
CHART_PROBE_FAILURES: Final = 5


# From advisor.knowledge.logs.
IGNORED_REQUEUE_PREFIX: Final = "Warning: Reconciler returned both"
RAYCLUSTER_GONE_MESSAGE: Final = "Cleaned up expired RayCluster metric"
# Standard output is sampled per second, level and message; the log file is not, and never holds verbose lines.
SAMPLING_FIRST_PER_SECOND: Final = 100
SAMPLING_THEN_EVERY: Final = 100
THROTTLE_VERBOSE_MIN_WAIT_SECONDS: Final = 0.05
"""At verbosity 3 every wait above this is written."""


# From advisor.knowledge.reconcile_programs.
class FirstPassRequests(msgspec.Struct, frozen=True, kw_only=True):
    """Writes of a RayCluster's first reconcile: by bucket, and events, which occupy no worker."""

    by_bucket: tuple[tuple[str, int], ...]
    event_writes: int

    @property
    def held(self) -> int:
        """All requests that the worker waits for, one after another."""
        return sum(count for _, count in self.by_bucket)


REDIS_CLEANUP_HEAD_POLL_SECONDS: Final = 10.0
"""Requeue of a deleted RayCluster with Redis fault tolerance while its head Pod exists."""
REDIS_CLEANUP_JOB_POLL_SECONDS: Final = 2.0
"""The same while the clean-up Job runs."""


def first_pass_requests(worker_pods: int) -> FirstPassRequests:
    """Return the writes of a RayCluster's first reconcile."""
    if worker_pods < 0:
        raise ValueError(f"worker_pods must not be negative, got {worker_pods}")
    costs = [cost for cost in _RAYCLUSTER.requests if cost.phase == "first-pass" and not cost.only_when]
    return FirstPassRequests(
        by_bucket=tuple((cost.bucket, cost.requests(worker_pods)) for cost in costs if cost.holds_worker),
        event_writes=sum(cost.requests(worker_pods) for cost in costs if not cost.holds_worker),
    )


def base_load_by_controller(
    *,
    rayclusters: int,
    active_rayjobs: int,
    rayservices: int,
    resync_seconds: float = DEFAULT_RESYNC_SECONDS,
) -> dict[str, float]:
    """Return the reconciles per second that timers alone cause, by controller.

    RayClusters count if idle, too; RayJobs while they are initializing or running, RayServices unless they are
    suspended or timed out. ``resync_seconds`` is the idle RayCluster's timer. It has to be positive, and no count
    negative, or this is a ValueError.
    """
    if min(rayclusters, active_rayjobs, rayservices) < 0:
        raise ValueError(f"counts must not be negative, got {rayclusters}, {active_rayjobs}, {rayservices}")
    if not resync_seconds > 0:
        raise ValueError(f"resync_seconds must be positive, got {resync_seconds}")
    return {
        "raycluster": rayclusters / resync_seconds,
        "rayjob": active_rayjobs / RAYJOB_POLL_SECONDS,
        "rayservice": rayservices / RAYSERVICE_POLL_SECONDS,
    }


def base_load_per_second(
    *,
    rayclusters: int,
    active_rayjobs: int,
    rayservices: int,
    resync_seconds: float = DEFAULT_RESYNC_SECONDS,
) -> float:
    """Return the sum of ``base_load_by_controller``."""
    load = base_load_by_controller(
        rayclusters=rayclusters,
        active_rayjobs=active_rayjobs,
        rayservices=rayservices,
        resync_seconds=resync_seconds,
    )
    return sum(load.values())


# From advisor.knowledge.versions.
class ClientLimits(msgspec.Struct, frozen=True, kw_only=True):
    """QPS and Burst of each client bucket; ``qps`` below zero is no limit."""

    qps: float
    burst: int


def controller_label(version: versions.KubeRayVersion, controller: str) -> str:
    """Return the value of the label ``controller`` in this release."""
    return dict(version.controller_labels).get(controller, controller)


def effective_limits(
    version: versions.KubeRayVersion, *, qps: float | None = None, burst: int | None = None
) -> ClientLimits:
    """Return the effective client limits for the flags (None: the flag is not set).

    Releases without the flags ignore them. 0 means client-go's default. A negative QPS switches the limiter off; Burst
    then has no effect and is 0.
    """
    chosen_qps = qps if qps is not None and version.has_qps_flags else version.default_qps
    chosen_burst = burst if burst is not None and version.has_qps_flags else version.default_burst
    if chosen_qps < 0:
        return ClientLimits(qps=-1.0, burst=0)
    return ClientLimits(qps=chosen_qps or ZERO_QPS_MEANS, burst=chosen_burst or ZERO_BURST_MEANS)
