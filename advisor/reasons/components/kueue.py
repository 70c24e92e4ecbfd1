"""What Kueue states in a Workload's conditions, and in Events about the Workload and its Ray object."""

from collections.abc import Mapping
from functools import partial
from typing import Final

from advisor.model.reason import Owner
from advisor.model.reason import ReasonKind as Kind
from advisor.reasons.component import Circumstance, Component, KindPage, Pattern, Stage, Wording
from advisor.reasons.components.scheduler import SCHEDULED

_ANY: Final = (
    r"(?:QuotaReserved|Admitted|Evicted|Requeued|AdmissionCheck|BlockedOnPreemptionGates) .*|status Deactivated"
    r"|event (?:Pending|Inadmissible|Stopped|Suspended|EvictedDueTo\w+|AdmissionCheckRejected|SecondPassFailed"
    r"|NoMatchingFlavor|WaitingFor\w+|ExceedsMaxQuota|TopologyPlacementFailed|Misconfigured|AdmissionGated)"
)
"""Its messages hold users' names and plug-ins' errors, so no other component's text may match them."""
_CLUSTER_QUEUES: Final = ("kubectl describe clusterqueues.kueue.x-k8s.io",)
_make_wait: Final = partial(Pattern, Kind.QUEUED, on=_ANY, usual_seconds=30.0)
_make_fault: Final = partial(Pattern, Kind.QUEUED, on=_ANY, detail=7)
STILL_SUSPENDED: Final[Mapping[str, Wording]] = {
    Circumstance.ADMITTED: Wording(
        "it is shown as suspended, although Kueue has already admitted its Workload",
        "If its spec.suspend is still true, read the log of Kueue's controller. If that is false, only its status is "
        "behind: the operator has not acted yet, or the RayCluster's Pods are not ready.",
    )
}

STATUS_FIELDS: Final = {
    "read": "conditions admissionChecks",
    "a condition says the same": "admission requeueState unhealthyNodes preemptionGates clusterName",
    "bookkeeping": "reclaimablePods resourceRequests accumulatedPastExecutionTimeSeconds schedulingStats "
    "accumulatedPastExexcutionTimeSeconds nominatedClusterNames",
}
"""The fields of a Workload's status, by what is done with them."""
CONDITIONS: Final = {
    "QuotaReserved": "False",
    "Admitted": "False",
    "Evicted": "True",
    "Requeued": "False",
    "BlockedOnPreemptionGates": "True",
    # Evicted or the Pods say the same.
    **dict.fromkeys(("Finished", "PodsReady", "Preempted", "DeactivationTarget", "WaitingForReplacementPods"), ""),
}
"""The status in which each condition of a Workload is a statement; "" if it never is."""

_KINDS: Final = {
    Kind.QUEUED: KindPage(
        "suspended, or waiting for admission by Kueue or a scheduler",
        "If it is in a queue, its Workload says what it waits for; otherwise set spec.suspend to false.",
        Stage.QUEUE,
        Owner.WORKLOAD,
        ended_by=SCHEDULED | {"QuotaReserved", "Admitted", "Resumed", "CreatedRayCluster"},
    ),
}
_PATTERNS: Final = {
    "kubernetes-sigs/kueue pkg/controller/core/workload_controller.go": (
        *(
            _make_fault(
                text,
                detail=detail,
                meaning="Kueue has deactivated its Workload",
                fix="Kueue never admits it as it is: remove the cause, then set the Workload's spec.active to true, or "
                "submit it again.",
            )
            for text, detail in (
                (r"workload is deactivated due to|^AdmissionCheckRejected: ", 9),
                (r"The workload is deactivated|^(?:Deactivated|InactiveWorkload)", 8),
            )
        ),
        _make_fault(
            r"LocalQueue (?P<queue>\S+) doesn't exist",
            meaning="its LocalQueue does not exist",
            fix="Create the LocalQueue in this namespace, or correct the label kueue.x-k8s.io/queue-name; waiting does "
            "not help.",
            commands=("kubectl get localqueues.kueue.x-k8s.io --namespace {namespace}",),
        ),
        _make_fault(
            r"(?:Local|Cluster)Queue (?:\S+ )?(?:doesn't exist|not found|is inactive|is stopped)",
            meaning="its queue is missing, inactive or stopped",
            fix="Create the queue, or see in its conditions what it lacks, such as a ResourceFlavor, and check its "
            "stopPolicy.",
            commands=_CLUSTER_QUEUES,
            owner=Owner.PLATFORM,
        ),
        _make_wait(
            r"Exceeded the PodsReady timeout",
            detail=4,
            meaning="Kueue evicted it, because its Pods were not ready in time",
            fix="Run why during the next attempt to see what holds the Pods up, or raise waitForPodsReady.timeout.",
        ),
    ),
    "kubernetes-sigs/kueue pkg/scheduler": (
        _make_fault(
            r"workload namespace doesn't match ClusterQueue selector",
            meaning="its ClusterQueue does not accept this namespace",
            fix="Use another queue, or change the ClusterQueue's namespaceSelector; waiting does not help.",
            commands=_CLUSTER_QUEUES,
        ),
        _make_fault(
            r"resources validation failed|didn't satisfy LimitRange constraints",
            meaning="Kueue finds its resources invalid",
            fix="Correct the requests and limits that the message names; waiting does not help.",
        ),
        # One flavor that only lacks unused quota is enough for waiting to help.
        _make_wait(
            r"(?:couldn't assign flavors.*)?insufficient unused quota|Pending the preemption of \d+ workload",
            detail=5,
            meaning="Kueue has no unused quota for it",
            fix="Wait for the queue, or raise its quota.",
        ),
        _make_fault(
            r"(?:couldn't assign flavors.*)?insufficient quota for \S+ in flavor|^ExceedsMaxQuota",
            meaning="it asks for more than its ClusterQueue can ever give",
            fix="Ask for less, or raise the ClusterQueue's quota; waiting does not help.",
        ),
        _make_fault(
            r"(?:couldn't assign flavors.*)?(?:resource \S+ unavailable in ClusterQueue|untolerated taint .* in flavor"
            r"|flavor \S+ doesn't match node affinity)|^NoMatchingFlavor",
            meaning="no flavor of its ClusterQueue fits it",
            fix="Change the resources, tolerations or node selector as the message says, or add a flavor; waiting does "
            "not help.",
        ),
        _make_wait(
            r'topology "[^"]*" (?:doesn\'t allow|allows) to fit|^TopologyPlacementFailed',
            detail=5,
            meaning="Kueue finds no room for it in one topology domain",
            fix="Wait for nodes to become free, or relax the topology annotation.",
        ),
        _make_wait(
            r"waiting for all admitted workloads to be in PodsReady|^WaitingForPodsReady",
            detail=5,
            meaning="Kueue admits nothing until another Workload's Pods are ready",
            fix="Find the admitted Workload without the condition PodsReady, and see why its Pods do not start.",
            commands=("kubectl get workloads.kueue.x-k8s.io --all-namespaces",),
            owner=Owner.PLATFORM,
        ),
        _make_wait(
            r"Preempted to accommodate a ",
            on=f"{_ANY}|event Preempted",
            detail=6,
            meaning="Kueue preempted it for another Workload",
            fix="It waits in the queue again. To keep it running, give it a higher priority, or borrow no quota.",
        ),
        _make_wait(r"couldn't assign flavors to pod set", detail=3, meaning="Kueue finds no flavor with room for it"),
    ),
    "kubernetes-sigs/kueue pkg/controller/jobframework, apis/kueue/v1beta2/workload_types.go": (
        _make_fault(
            on="event WorkloadPriorityClassNotFound",
            meaning="Kueue creates no Workload, because its priority class does not exist",
            fix="Create the WorkloadPriorityClass, or correct the label kueue.x-k8s.io/priority-class.",
            commands=("kubectl get workloadpriorityclasses.kueue.x-k8s.io",),
        ),
        _make_fault(
            on="event (?:ErrWorkloadCompose|JobNestingTooDeep)",
            meaning="Kueue cannot create its Workload",
            fix="Correct what the message names.",
        ),
        _make_wait(
            on="AdmissionCheck .*",
            detail=4,
            meaning="an admission check of Kueue has not passed",
            fix="The check's controller decides, such as a ProvisioningRequest or MultiKueue; see its message.",
            owner=Owner.PLATFORM,
        ),
        Pattern(None, on="event DeprecatedPathUsage", meaning="a warning that stops nothing"),
        _make_wait(r"Not admitted by cluster queue", detail=0, places=STILL_SUSPENDED),
        _make_wait(on="Admitted .*|(?:status|event) Suspended", detail=0, places=STILL_SUSPENDED),
        _make_wait(
            detail=2,
            meaning="Kueue has not admitted it",
            fix="Kueue's message says what it waits for; the Workload's other conditions say what happened before.",
        ),
    ),
}
COMPONENT: Final = Component("Kueue", _PATTERNS, _KINDS, r"kueue|job-controller")
