"""Requests of KubeRay's reconciles.

Reads come from the informer cache and cost the API server nothing; only writes are listed. They are those of
ray-project/kuberay, ray-operator/controllers/ray/*_controller.go. Buckets are named by kind because the client has one
token bucket for each kind (kubernetes-sigs/controller-runtime, pkg/client/client_rest_resources.go), shared by all
controllers.
"""

from collections.abc import Mapping
from types import MappingProxyType
from typing import Final, Literal, TypeAlias, get_args

import msgspec

from advisor.knowledge.defaults import (
    DEFAULT_RESYNC_SECONDS,
    MTLS_CHECK_SECONDS,
    MTLS_NOT_READY_SECONDS,
    RAYCLUSTER_SETTLE_SECONDS,
    RAYJOB_POLL_SECONDS,
    RAYSERVICE_POLL_SECONDS,
)

Verb: TypeAlias = Literal["POST", "PUT", "PATCH", "DELETE"]
WRITE_VERBS: Final[tuple[Verb, ...]] = get_args(Verb)


class RequestCost(msgspec.Struct, frozen=True):
    """Writes of one kind in one phase of a reconcile; ``only_when`` is the condition for them, "" for none."""

    phase: str
    verb: Verb
    kind: str  # with "/status" for the status subresource
    count: int = 1  # number of requests, independent of the cluster's size
    count_per_worker_pod: int = 0  # additional requests for each affected worker Pod
    only_when: str = ""

    @property
    def bucket(self) -> str:
        """The token bucket that they pass through."""
        return self.kind.removesuffix("/status")

    @property
    def holds_worker(self) -> bool:
        """Whether the worker waits for them; event writes have a goroutine of their own."""
        return self.kind != "Event"

    def requests(self, worker_pods: int) -> int:
        """Return the number of requests if ``worker_pods`` worker Pods are affected."""
        return self.count + self.count_per_worker_pod * worker_pods


class ExternalCall(msgspec.Struct, frozen=True):
    """An HTTP call to a Ray head, which is in no series; each requeue repeats the phase "every-pass"."""

    phase: str
    method: Literal["GET", "POST", "PUT"]
    target: str
    only_when: str = ""


class ReconcileProgram(msgspec.Struct, frozen=True, kw_only=True):
    """Requests and timers of one controller's reconciles."""

    controller: str  # as in the label ``controller`` from KubeRay 1.1 on
    requeue_seconds: float | None  # timer after a reconcile without changes; None: it waits for events
    # Timer after a reconcile that wrote or still waits; None: the same timer.
    settle_requeue_seconds: float | None = None
    requests: tuple[RequestCost, ...]
    external_calls: tuple[ExternalCall, ...] = ()
    feature_gate: str = ""  # the gate it needs; "" when it always runs
    note: str = ""

    @property
    def makes_external_calls(self) -> bool:
        """Whether a worker may wait for services other than the API server."""
        return bool(self.external_calls)


FIXED_WORKERS: Final[Mapping[str, int]] = MappingProxyType({"raycluster-mtls": 1})
"""Controllers that ignore the concurrency flag, and the workers they have."""


_RAYCLUSTER: Final = ReconcileProgram(
    controller="raycluster",
    requeue_seconds=DEFAULT_RESYNC_SECONDS,
    settle_requeue_seconds=RAYCLUSTER_SETTLE_SECONDS,
    requests=(
        RequestCost("first-pass", "POST", "Service"),
        RequestCost("first-pass", "POST", "Pod", count_per_worker_pod=1),
        RequestCost("first-pass", "PUT", "RayCluster/status"),
        RequestCost("first-pass", "POST", "Event", count=2, count_per_worker_pod=1),
        RequestCost("first-pass", "POST", "ServiceAccount", only_when="autoscaler"),
        RequestCost("first-pass", "POST", "Role", only_when="autoscaler"),
        RequestCost("first-pass", "POST", "RoleBinding", only_when="autoscaler"),
        RequestCost("first-pass", "POST", "Ingress", only_when="ingress or route enabled"),
        RequestCost("first-pass", "POST", "Secret", only_when="authentication enabled"),
        RequestCost("first-pass", "POST", "Service", only_when="multi-host workers or serve"),
        RequestCost("first-pass", "POST", "PersistentVolumeClaim", only_when="embedded fault-tolerance storage"),
        RequestCost("scale-up", "POST", "Pod", count=0, count_per_worker_pod=1),
        RequestCost("scale-up", "PUT", "RayCluster/status"),
        RequestCost("scale-up", "POST", "Event", count=0, count_per_worker_pod=1),
        RequestCost("scale-down", "DELETE", "Pod", count=0, count_per_worker_pod=1),
        RequestCost("scale-down", "PUT", "RayCluster/status"),
        RequestCost("scale-down", "POST", "Event", count=0, count_per_worker_pod=1),
        RequestCost("pod-status-change", "PUT", "RayCluster/status"),
        RequestCost("deletion", "POST", "Job", only_when="Redis fault tolerance"),
        RequestCost("deletion", "PUT", "RayCluster", only_when="Redis fault tolerance"),
    ),
    note="Pods are created one after another within one pass, so concurrency cannot shorten it. A steady pass writes "
    "nothing. CPU grows with the number of Pods of the cluster, and so does the number of triggers.",
)

_RAYJOB: Final = ReconcileProgram(
    controller="rayjob",
    requeue_seconds=RAYJOB_POLL_SECONDS,
    requests=(
        RequestCost("new", "PUT", "RayJob"),
        RequestCost("new", "PUT", "RayJob/status"),
        RequestCost("initializing", "POST", "RayCluster"),
        RequestCost("initializing", "POST", "Job", only_when="submission by Job"),
        RequestCost("cluster-status-change", "PUT", "RayJob/status"),
        RequestCost("running", "POST", "Service"),
        RequestCost("job-status-change", "PUT", "RayJob/status"),
        RequestCost("terminal", "DELETE", "RayCluster"),
    ),
    external_calls=(
        ExternalCall("every-pass", "GET", "job information", only_when="submitted and not ended"),
        ExternalCall("initializing", "POST", "submission", only_when="submission over HTTP"),
        ExternalCall("deletion", "POST", "stop of the job"),
    ),
    note="Its own status writes trigger it again. Initializing and Running poll; Waiting and ended ones do not.",
)

_RAYSERVICE: Final = ReconcileProgram(
    controller="rayservice",
    requeue_seconds=RAYSERVICE_POLL_SECONDS,
    requests=(
        RequestCost("creation", "PUT", "RayService", only_when="finalizer missing"),
        RequestCost("creation", "POST", "RayCluster"),
        RequestCost("health-change", "PUT", "Pod"),
        RequestCost("switch", "PUT", "Service"),
        RequestCost("status-change", "PUT", "RayService/status"),
    ),
    external_calls=(
        ExternalCall("every-pass", "GET", "Serve proxy health"),
        ExternalCall("every-pass", "GET", "Serve details"),
        ExternalCall("config-change", "PUT", "Serve configuration"),
    ),
    note="Requeued for ever unless suspended, invalid or timed out. With two clusters whose heads are dead, a pass "
    "holds its worker for up to four time-outs.",
)

_RAYCRONJOB: Final = ReconcileProgram(
    controller="raycronjob",
    requeue_seconds=None,
    requests=(
        RequestCost("schedule", "POST", "RayJob"),
        RequestCost("schedule", "PUT", "RayCronJob/status"),
    ),
    feature_gate="RayCronJob",
    note="Its timer is the time to the next run of the schedule.",
)

_NETWORKPOLICY: Final = ReconcileProgram(
    controller="networkpolicy",
    requeue_seconds=None,
    requests=(
        RequestCost("every-pass", "POST", "NetworkPolicy", count=2),
        RequestCost("every-pass", "PUT", "NetworkPolicy", count=2, only_when="the specification changed"),
    ),
    feature_gate="RayClusterNetworkPolicy",
    note="It creates first and relies on 409 (already exists) afterwards: no conflict. One policy for the head, one "
    "for the workers, and only for RayClusters with network isolation.",
)

_MTLS: Final = ReconcileProgram(
    controller="raycluster-mtls",
    requeue_seconds=MTLS_CHECK_SECONDS,
    settle_requeue_seconds=MTLS_NOT_READY_SECONDS,
    requests=(
        RequestCost("first-pass", "PUT", "RayCluster"),
        RequestCost("first-pass", "POST", "Issuer", count=2),
        RequestCost("first-pass", "POST", "Certificate", count=3),
        RequestCost("deletion", "DELETE", "Secret", count=3),
        RequestCost("deletion", "PUT", "RayCluster"),
    ),
    feature_gate="RayClusterMTLS",
    note="Always one worker, whatever the flag says, and only for RayClusters with TLS; with a user's own certificate "
    "it writes nothing.",
)

_NODE_EVENT_FORWARDER: Final = ReconcileProgram(
    controller="node-event-forwarder",
    requeue_seconds=None,
    requests=(RequestCost("node-event", "POST", "Event", only_when="for each RayCluster with Pods on the node"),),
    feature_gate="RayNodeEventForwarder",
    note="It needs --enable-node-event-forwarder as well. An event that comes again is counted up and forwarded again; "
    "what was there at the start is not.",
)

PROGRAMS: Final[tuple[ReconcileProgram, ...]] = (
    _RAYCLUSTER,
    _RAYJOB,
    _RAYSERVICE,
    _RAYCRONJOB,
    _NETWORKPOLICY,
    _MTLS,
    _NODE_EVENT_FORWARDER,
)


EXTERNAL_CALLERS: Final = frozenset(program.controller for program in PROGRAMS if program.makes_external_calls)
"""Controllers whose workers may wait for services other than the API server."""


def find_program(controller: str) -> ReconcileProgram | None:
    """Return the program of a controller; None if it is not KubeRay's."""
    return next((program for program in PROGRAMS if program.controller == controller), None)
