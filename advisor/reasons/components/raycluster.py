"""What KubeRay states about a RayCluster, and which of its fields and conditions are known."""

import math
from functools import partial
from typing import Final

from advisor.model.reason import Owner
from advisor.model.reason import ReasonKind as Kind
from advisor.reasons.component import ONLY_IF_PASTED, WITH_ADDRESS, Component, KindPage, Pattern, Stage, Wording
from advisor.reasons.components.api_server import CREATE_ACCOUNT
from advisor.reasons.components.kubelet import LOG
from advisor.reasons.components.kueue import STILL_SUSPENDED
from advisor.reasons.components.operator import REPORTERS
from advisor.reasons.components.scheduler import CREATE_CLAIM

SPEC_FIELDS: Final = frozenset(
    """
    upgradeStrategy authOptions suspend idleSuspend idleTerminationOptions managedBy autoscalerOptions
    headServiceAnnotations enableInTreeAutoscaling gcsFaultToleranceOptions historyServerOptions networkPolicy
    tlsOptions headGroupSpec rayVersion workerGroupSpecs
    """.split()
)
GROUP_FIELDS: Final = frozenset(
    """
    suspend groupName replicas minReplicas maxReplicas idleTimeoutSeconds priority resources labels rayStartParams
    template scaleStrategy numOfHosts labelRefs
    """.split()
)
STATUS_FIELDS: Final = {
    "read": "state reason conditions readyWorkerReplicas desiredWorkerReplicas observedGeneration lastUpdateTime "
    "stateTransitionTimes",
    "the spec or the Pods say the same": "desiredCPU desiredMemory desiredGPU desiredTPU availableWorkerReplicas "
    "minWorkerReplicas maxWorkerReplicas",
    "addresses": "endpoints head",
}
"""The fields of its status, by what is done with them."""
CONDITIONS: Final = {
    "HeadPodReady": "False",
    "ReplicaFailure": "True",
    "RayClusterSuspended": "True",
    "RayClusterSuspending": "True",
    "RayClusterProvisioned": "",  # gives the time of the start
}
"""The status in which each condition is a statement; "" if it never is."""

CERTIFICATES_ISSUED: Final = frozenset({"MTLSPKIReady"})
_make_wait: Final = partial(Pattern, Kind.CLUSTER_NOT_READY, usual_seconds=600.0, is_symptom=True)
_make_head_wait: Final = partial(Pattern, Kind.WAITS_FOR_HEAD, usual_seconds=120.0, is_symptom=True)
HEAD_NOT_SELECTED: Final = "HeadNotSelected"
NO_ENDPOINTS: Final = "NoEndpoints"
"""Our reasons for what a head's pasted Service shows."""
_make_service_fault: Final = partial(
    Pattern,
    Kind.WAITS_FOR_HEAD,
    r"the Service (?P<service>\S+)",
    is_quotable=False,
    stage=Stage.CONFIG,
    commands=("kubectl get pods --namespace {namespace} --selector ray.io/node-type=head --show-labels",),
    owner=Owner.WORKLOAD,
)
_make_suspension: Final = partial(Pattern, Kind.QUEUED, usual_seconds=ONLY_IF_PASTED)
_make_loss: Final = partial(Pattern, detail=0, usual_seconds=math.inf, is_routine=True)
"""One replaced Pod is no reason; `sequences.lost_pods` counts them."""
_make_redis_wait: Final = partial(
    Pattern,
    Kind.FINALIZER_STAYS,
    fix="Read the log of the RayCluster's Job redis-cleanup, which has to reach Redis; remove the finalizer by hand "
    "only if its data may stay there. Do not set ENABLE_GCS_FT_REDIS_CLEANUP=false for this: KubeRay then no longer "
    "removes the finalizer, so each existing RayCluster that has it stays Terminating when deleted, with its Pods.",
)
"""In rayClusterReconcile, that variable guards the whole block that deletes the Pods and removes the finalizer."""
_DELETED: Final = r"Deleted (?:head|worker) Pod [^\s/]+/(?P<lost_pod>[^\s;]+); Pod status: "

_KINDS: Final = {
    Kind.CLUSTER_NOT_READY: KindPage(
        "not ready, and no status, Event or log line that was read says why",
        "Look at the Pods of its RayCluster and at their Events.",
        Stage.WAIT,
        Owner.WORKLOAD,
        is_logged_as_info=True,
    ),
    Kind.WAITS_FOR_HEAD: KindPage(
        "worker Pods cannot reach the head",
        "Check DNS, and that network policies let the workers reach the head's port 6379.",
        Stage.HEAD,
        Owner.PLATFORM,
        commands=(LOG,),
        places={
            WITH_ADDRESS: Wording(
                fix="Check that {address} is the head's Service and GCS port; then DNS, and that network policies let "
                "the workers reach it."
            )
        },
        is_consequence=True,
    ),
}
_PATTERNS: Final = {
    "ray-project/kuberay ray-operator/controllers/ray/eventforwarder_controller.go": (
        Pattern(
            None,
            r"Node event observed on Node ",
            on="event .*",
            meaning="KubeRay only passes on a node's Event; a Pod's own status shows whether it is affected",
        ),
    ),
    "ray-project/kuberay ray-operator/controllers/ray/{raycluster_mtls,networkpolicy}_controller.go": (
        Pattern(
            None,
            on="event (?:MTLSCertificateExpiringSoon|ForceDeletedStuckCluster|NetworkPolicyNameCollision)",
            meaning="a warning that stops nothing",
        ),
        *(
            Pattern(
                Kind.CLUSTER_NOT_READY,
                text,
                on=on,
                stage=Stage.CONFIG,
                usual_seconds=300.0,
                ended_by=CERTIFICATES_ISSUED,
                meaning="its certificates are not issued, so KubeRay creates no Pod",
                fix="Check that cert-manager runs; the Certificates' conditions say what they wait for.",
                commands=("kubectl describe certificates.cert-manager.io --namespace {namespace}",),
                owner=Owner.PLATFORM,
            )
            for text, on in ((r"mTLS secrets not ready", ""), ("", "event MTLSCertsNotReady"))
        ),
        Pattern(
            Kind.OTHER,
            on="event MTLSFailedToReconcile",
            is_fallback=True,
            stage=Stage.REQUEST,
            usual_seconds=30.0,
            ended_by=CERTIFICATES_ISSUED,
            meaning="KubeRay cannot set up its certificates",
            fix="Check that cert-manager is installed and runs.",
        ),
    ),
    "ray-project/kuberay ray-operator/controllers/ray/raycluster_controller.go": (
        Pattern(None, r"RayCluster spec warning", on="event .*", meaning="a warning that stops nothing"),
        Pattern(
            None,
            r"already exists and (?:is not owned by this RayCluster|cannot be reconfigured in place)",
            meaning="KubeRay leaves an existing object as it is, and goes on",
        ),
        Pattern(
            None,
            r"^ContainersNot\w+: containers with [\w ]+: \[[^\]]*\](?:; [\w-]+: )?$"
            r"|^(?:ContainerCreating|PodInitializing|HeadPodNotFound|Unknown)",
            on="HeadPodReady .*",
            is_quotable=False,
            meaning="the head Pod's status says more",
        ),
        _make_loss(
            Kind.OTHER,
            r"Deleted worker Pod [^\s/]+/(?P<lost_pod>\S+) for group \S+: cleanup of incomplete",
            on="event .*",
            meaning="a replica lacks one of its hosts, so KubeRay deletes the others",
            fix="The RayCluster's Events say why a host is refused or lost.",
        ),
        _make_loss(Kind.CONTAINER_OOM_KILLED, rf"{_DELETED}.*OOMKilled", on="event .*"),
        *(
            _make_loss(
                Kind.CONTAINER_CRASHES,
                text,
                on=on,
                stage=Stage.SIGNAL,
                meaning="a Pod ends, and KubeRay replaces it",
                fix="The Events of the deleted Pods, or the log of the next one, say why they end.",
            )
            for text, on in (
                (_DELETED, "event .*"),
                (
                    r"head Pod (?P<lost_pod>\S+) (?:status is \S+ which is a terminal|.*so KubeRay will delete it)",
                    "log ",
                ),
            )
        ),
        _make_suspension(
            on="RayClusterSuspend(?:ed|ing) RayClusterIdleSuspended",
            detail=2,
            meaning="the autoscaler has suspended the RayCluster, because it was idle",
            fix="Set spec.idleSuspend to false to resume it.",
        ),
        *(
            _make_suspension(
                text,
                on=on,
                ended_by=frozenset({"CreatedHeadPod", "Created"}),
                meaning="the RayCluster is suspended, so it has no Pods",
                fix="Find out who set its spec.suspend: a person, or Kueue until its Workload is admitted.",
                places=STILL_SUSPENDED,
            )
            for text, on in (
                (r"Deleted Pods for RayCluster \S+ due to suspension", ""),
                ("", "RayClusterSuspend(?:ed|ing) .*"),
            )
        ),
        Pattern(
            Kind.OTHER,
            r"\d+ head (?:pods found|Pods are listed)|Multiple head pods found|found multiple head",
            stage=Stage.CONFIG,
            meaning="the RayCluster has more than one head Pod or Service",
            fix="Delete the extra ones: KubeRay does not, and does not go on until then.",
            commands=("kubectl get pods,services --namespace {namespace} --selector ray.io/node-type=head",),
        ),
        Pattern(
            Kind.CONTAINER_CONFIG, on="event AutoscalerServiceAccountNotFound", usual_seconds=10.0, fix=CREATE_ACCOUNT
        ),
        Pattern(Kind.CONTAINER_CONFIG, r'ServiceAccount (?:\S+ is|"[^"]+") not found', fix=CREATE_ACCOUNT),
        Pattern(
            Kind.VOLUME_FAILED, r"Storage\.ClaimName \S+ not found", detail=3, usual_seconds=10.0, fix=CREATE_CLAIM
        ),
        # The line still asks for the finalizer's removal, which KubeRay has done just before it from 1.1 on.
        # Releases up to 1.2 have the Job's name in the message.
        Pattern(
            Kind.OTHER,
            r"^The Redis cleanup Job (?:\S+ )?has failed",
            on="log ",
            stage=Stage.CHANGE,
            detail=2,
            meaning="the clean-up after its deletion has failed, so its data may still be in Redis",
            fix="Delete the storage namespace that the log line names from Redis. KubeRay 1.1 and later have already "
            "removed the finalizer; with 1.0, remove it by hand.",
            commands=("kubectl get rayclusters,jobs --namespace {namespace}",),
        ),
        *(
            _make_redis_wait(text, on=on, usual_seconds=300.0, is_symptom=True)
            for text, on in (
                (r"^Redis cleanup Job already exists", "log "),
                (r"ray\.io/gcs-ft-redis-cleanup-finalizer", "finalizer .*"),
            )
        ),
        Pattern(
            Kind.FINALIZER_STAYS,
            r"^Wait for the head Pod to be terminated",
            on="log ",
            usual_seconds=300.0,
            is_symptom=True,
        ),
        _make_wait(
            r"[Ff]ound 0 head\. cluster name (?P<cluster>[^\s,]+)",
            detail=2,
            usual_seconds=120.0,
            is_routine=True,
            meaning="the RayCluster {cluster} has no head Pod",
            fix="See whether that RayCluster is suspended, or its head Pod is refused: its Events say so.",
            commands=("kubectl describe raycluster {cluster} --namespace {namespace}",),
        ),
        _make_wait(
            on=r"status (?:NotReady|Pending|ContainerCreating|PodInitializing|Init:\d\S*)",
            is_fallback=True,
        ),
    ),
    "ray-project/kuberay ray-operator/controllers/ray/common/service.go": (
        _make_service_fault(
            on=f"status {HEAD_NOT_SELECTED}",
            meaning="the Service {service} does not lead to the head Pod",
            fix="The head Pod must have each label of the Service's selector. Correct the label that differs, in the "
            "head's Pod template or in the Service.",
        ),
        _make_service_fault(
            on=f"status {NO_ENDPOINTS}",
            meaning="the head's Service {service} has no endpoints",
            fix="Check that the head Pod exists and is ready. If it is, compare its labels with the Service's "
            "selector.",
            is_independent_of_load=False,  # the operator may not have created the head yet
        ),
    ),
    "ray-project/kuberay ray-operator/controllers/ray/common/pod.go": (
        _make_head_wait(r"^container wait-gcs-ready: Running|\d seconds elapsed: (?:Still w|W)aiting for GCS"),
        _make_head_wait(r"Unable to connect to GCS|Failed to connect to GCS at address", on="log "),
        _make_head_wait(r"^Init:.*wait-gcs-ready", on="status Init:.*", stage=Stage.GANG),
    ),
}
COMPONENT: Final = Component("KubeRay's RayCluster", _PATTERNS, _KINDS, REPORTERS)
