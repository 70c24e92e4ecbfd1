"""Texts of the operator's log and their meaning.

They come from ray-project/kuberay, ray-operator/controllers/ray; kubernetes-sigs/controller-runtime,
pkg/internal/controller/controller.go; and kubernetes/client-go, rest/request.go.
"""

import re
from collections.abc import Mapping
from types import MappingProxyType
from typing import Final

import msgspec

from advisor.knowledge.defaults import RAYCLUSTER_SETTLE_SECONDS, RAYJOB_POLL_SECONDS


class LoggerSpec(msgspec.Struct, frozen=True, kw_only=True):
    """One controller's logger: the value of the field ``logger``."""

    logger: str
    key_field: str  # the field that holds the key; keep its first occurrence, duplicates happen
    controller: str  # value of the label ``controller`` in the metrics from KubeRay 1.1 on
    # Last messages of a reconcile at info level, except for the status write and its error, with the seconds until the
    # key is reconciled again (None: it is not); empty if they vary.
    last_messages: Mapping[str, float | None] = MappingProxyType({})


class ErrorPattern(msgspec.Struct, frozen=True, kw_only=True):
    """An error that a healthy operator returns on purpose, as a regular expression."""

    name: str
    pattern: str
    meaning: str


class ThrottleMessage(msgspec.Struct, frozen=True, kw_only=True):
    """Format in which client-go logs a limiter wait, and the KubeRay releases that have it."""

    prefix: str
    since: str
    until: str | None  # first release without it; None: still in use
    fields: tuple[str, ...]  # fields of the record with delay, reason, verb and address; empty if all are in the text
    pattern: str  # regular expression with the groups delay, verb and url; empty if these are fields


RECONCILE_ID_FIELD: Final = "reconcileID"

LOGGERS: Final[tuple[LoggerSpec, ...]] = (
    LoggerSpec(
        logger="controllers.RayCluster",
        key_field="RayCluster",
        controller="raycluster",
        last_messages=MappingProxyType(
            {
                "updateRayClusterStatus": RAYCLUSTER_SETTLE_SECONDS,
                "RayCluster is being deleted, just ignore": None,
            }
        ),
    ),
    LoggerSpec(
        logger="controllers.RayJob",
        key_field="RayJob",
        controller="rayjob",
        last_messages=MappingProxyType({"updateRayJobStatus": RAYJOB_POLL_SECONDS, "RayJob resource not found.": None}),
    ),
    LoggerSpec(logger="controllers.RayService", key_field="RayService", controller="rayservice"),
    LoggerSpec(logger="controllers.RayCronJob", key_field="RayCronJob", controller="raycronjob"),
    LoggerSpec(
        logger="controllers.NetworkPolicy",
        key_field="RayCluster",
        controller="networkpolicy",
        last_messages=MappingProxyType({"Successfully reconciled NetworkPolicies for RayCluster": None}),
    ),
    LoggerSpec(logger="controllers.RayClusterMTLS", key_field="RayCluster", controller="raycluster-mtls"),
    LoggerSpec(logger="controllers.NodeEventForwarder", key_field="Event", controller="node-event-forwarder"),
)

LOGGER_TO_CONTROLLER: Final[Mapping[str, LoggerSpec]] = MappingProxyType({spec.logger: spec for spec in LOGGERS})
"""By the field ``logger``, which alone identifies the controller: RayJob lines have a RayCluster field too."""

# Info level.
ERROR_MESSAGE: Final = "Reconciler error"
"""The only line to count as a failed reconcile; it ends the reconcile."""
REQUEUE_MESSAGE: Final = "Unconditional requeue after"
REQUEUE_SECONDS_FIELD: Final = "seconds"
STATUS_CONFLICT_MESSAGE: Final = "Error updating status"
POD_CREATED_MESSAGES: Final = ("Created head Pod for RayCluster", "Created worker Pod for RayCluster", "Created pod")
"""Up to KubeRay 1.1, only the last message is logged, and only for worker Pods."""
SOURCE_STARTED_MESSAGE: Final = "Starting EventSource"
"""One for each watched kind, immediately before its initial list."""
LAST_MESSAGES: Final[Mapping[str, float | None]] = MappingProxyType(
    {message: seconds for spec in LOGGERS for message, seconds in spec.last_messages.items()}
)
"""The ``last_messages`` of all controllers."""
WORKERS_STARTED_MESSAGE: Final = "Starting workers"
WORKERS_STARTED_COUNT_FIELD: Final = "worker count"
EXPECTATION_FIELD: Final = "Expectation"
HEAD_EXPECTATION_TEXT: Final = "NotSatisfiedHeadExpectations"
GROUP_EXPECTATION_TEXT: Final = "NotSatisfiedGroupExpectations"
LEASE_ACQUIRED_MESSAGE: Final = "Successfully acquired lease"
LEASE_RENEW_FAILED_TEXT: Final = "Failed to renew lease"
LEADER_LOST_TEXT: Final = "leader election lost"
ORDERLY_STOP_PATTERN: Final = r"after stop sequence was engaged|context canceled"
"""Marks both texts where the operator was told to stop, and gives up the lease (kubernetes-sigs/controller-runtime,
pkg/manager/internal.go). A renewal that really fails ends with a deadline instead."""
SAME_LEASE_LOSS_SECONDS: Final = 10.0
"""One loss of the lease is logged with both texts. The next one takes at least the default renew deadline."""
CONFLICT_TEXT: Final = "the object has been modified; please apply your changes to the latest version and try again"
QUOTA_CONFLICT: Final = r"Operation cannot be fulfilled on (?:resourcequotas|clusterresourcequotas)\b"
"""A creation fails with this if the API server cannot update a quota's status, even after its own retries
(kubernetes/apiserver, pkg/admission/plugin/resourcequota/controller.go). The second kind is OpenShift's."""
ALREADY_EXISTS_TEXT: Final = "already exists"
_SERVER_ERROR: Final = re.compile(
    r"internal (?:server )?error|an error on the server|too many requests|service unavailable|bad gateway|etcdserver: "
    r"|gateway time-?out|timeout: |deadline exceeded|could not be completed at this time|status code (?:5\d\d|429)",
    re.IGNORECASE,
)
"""The texts of 5xx, 429 and timeouts (kubernetes/apimachinery, pkg/api/errors), and HTTP's, as a proxy sends them."""


# Verbosity 5; written only to standard output.
VERBOSE_LEVEL: Final = 5
VERBOSE_START_MESSAGE: Final = "Reconciling"
VERBOSE_REQUEUE_AFTER_PREFIX: Final = "Reconcile done, requeueing after "
VERBOSE_REQUEUE_MESSAGE: Final = "Reconcile done, requeueing"
VERBOSE_END_PREFIXES: Final = (VERBOSE_REQUEUE_MESSAGE, "Reconcile successful", ERROR_MESSAGE)
VERBOSE_QUEUE_MESSAGE: Final = "workqueue_items"

# Client throttling: the absence of these lines proves nothing.
THROTTLE_LINE_MIN_WAIT_SECONDS: Final = 1.0
THROTTLE_LINE_INTERVAL_SECONDS: Final = 10.0
"""At most one line in this time for the whole process."""
LIMITER_ERROR_TEXT: Final = "client rate limiter Wait returned an error: "
LIMITER_REFUSAL_PATTERN: Final = LIMITER_ERROR_TEXT + r".{0,40}would exceed context deadline"
"""The limiter refuses a request whose turn would come after its deadline (golang.org/x/time, rate/rate.go).

Its other errors, "context canceled" and "context deadline exceeded", do not say where the request has spent its time.
"""
DISCOVERY_QUERY: Final = "?timeout=32s"
"""Ends each request of the discovery client, which has a limiter of its own and runs at the start."""
THROTTLE_MESSAGES: Final[tuple[ThrottleMessage, ...]] = (
    ThrottleMessage(
        prefix="Waited for ",
        since="1.0",
        until="1.4",
        fields=(),
        pattern=r"Waited for (?P<delay>\S+) due to client-side throttling, not priority and fairness, "
        r"request: (?P<verb>[A-Z]+):(?P<url>\S+)",
    ),
    ThrottleMessage(
        prefix="Waited before sending request",
        since="1.4",
        until=None,
        fields=("delay", "reason", "verb", "URL"),
        pattern="",
    ),
)

CONTROL_FLOW_ERRORS: Final[tuple[ErrorPattern, ...]] = (
    ErrorPattern(
        name="unhealthy-workers-deleted",
        pattern=r"delete [0-9]+ unhealthy worker Pods",
        meaning="Unhealthy worker Pods were deleted; the next pass creates new ones.",
    ),
    ErrorPattern(
        name="head-pod-ended",
        pattern=r"The head Pod \S+ status is \S+ which is a terminal state",
        meaning="The head Pod ended and was deleted; the next pass creates a new one.",
    ),
    ErrorPattern(
        name="head-container-ended",
        pattern=r"The Pod status of the head Pod .* so KubeRay will delete it",
        meaning="The head Pod's Ray container ended and may not restart; the Pod was deleted.",
    ),
    ErrorPattern(
        name="scale-strategy",
        pattern=r"deleted [0-9]+ worker Pods based on ScaleStrategy, requeueing",
        meaning="The autoscaler's choice of workers was deleted.",
    ),
    ErrorPattern(
        name="incomplete-replica-group",
        pattern=r"cleaned up incomplete replica group .*, requeueing",
        meaning="Pods of an incomplete multi-host replica were removed.",
    ),
    ErrorPattern(
        name="mtls-not-ready",
        pattern=r"mTLS secrets not ready: ",
        meaning="Certificates are not issued yet.",
    ),
    ErrorPattern(
        name="no-head-yet",
        pattern=r"found 0 head\. cluster name ",
        meaning="The head Pod is not in the cache yet; normal shortly after a RayCluster was created.",
    ),
)

_CONTROL_FLOW: Final = tuple((error, re.compile(error.pattern, re.DOTALL)) for error in CONTROL_FLOW_ERRORS)


def control_flow_error(text: str) -> ErrorPattern | None:
    """Return the control-flow error that a text matches; None for a real failure."""
    return next((error for error, pattern in _CONTROL_FLOW if pattern.search(text)), None)


def is_control_flow_error(text: str) -> bool:
    """Whether a healthy operator returns this error on purpose."""
    return control_flow_error(text) is not None


def is_conflict(text: str) -> bool:
    """Whether an error text reports a write with an old resourceVersion. A `QUOTA_CONFLICT` only reads like one."""
    return CONFLICT_TEXT in text and re.search(QUOTA_CONFLICT, text) is None


def is_server_error(text: str) -> bool:
    """Whether an error text reports that the API server failed, was overloaded, or did not answer in time."""
    return _SERVER_ERROR.search(text) is not None
