"""What the kubelet states about a Pod on its node, also for the container runtime and the network plugin."""

from typing import Final

from advisor.model.inputs.ray_state import INIT_CONTAINER
from advisor.model.reason import OPERATOR_ENVIRONMENT, Owner
from advisor.model.reason import ReasonKind as Kind
from advisor.reasons.component import (
    EMPTY_LOG,
    LOG_WITHOUT_ERROR,
    OTHER_CONTAINER,
    Component,
    KindPage,
    Pattern,
    Stage,
    Wording,
)

LOG: Final = "kubectl logs {pod} --namespace {namespace} --container {container} --tail 50"
LAST_LOGS: Final = (
    "kubectl logs {pod} --namespace {namespace} --container {restarted_container} --previous",
    "kubectl logs {restarted_pod} --namespace {namespace} --previous --all-containers --ignore-errors",
    LOG,
)
CONTAINER_EVENTS: Final = frozenset({"Pulling", "Pulled", "Created", "Started"})
_STARTED: Final = frozenset({"Started"})
_IMAGE: Final = r'image "(?P<image>[^"]+)"'
_SANDBOX: Final = "event (?:FailedCreatePodSandBox|NetworkNotReady|FailedCreatePodContainer|FailedPodSandBoxStatus)"
_MOUNT: Final = "event Failed(?:Mount|MapVolume|MountOnFilesystemMismatch)"
_SERVE_PROBE: Final = "KubeRay's own probe keeps a RayService's worker unready until a Serve replica runs on it"
_REJECTED: Final = (
    r"(?:status|event) (?:OutOf\S+|NodeAffinity|NodePorts|\w+A(?:dmission|ffinity|lignment)Error|AppArmor)"
)
_REPLACE_INIT_CONTAINER: Final = (
    f"KubeRay adds {INIT_CONTAINER} with a fixed limit of 256Mi. Set ENABLE_INIT_CONTAINER_INJECTION=false in "
    f"{OPERATOR_ENVIRONMENT}. No new worker of any RayCluster then waits for its head, so first give them all an init "
    "container of your own that does."
)
"""ray-project/kuberay, ray-operator/controllers/ray/common/pod.go."""
_NO_OUTPUT: Final = Wording(
    fix="The program has printed nothing, so check the container's command. In a head or a worker, KubeRay runs "
    "`ray start` only after a command of your own has ended with success."
)
_UNEXPLAINED_PROBE: Final = {
    EMPTY_LOG: _NO_OUTPUT,
    LOG_WITHOUT_ERROR: Wording(
        fix="Its log has no error. If the program has started, check that it listens where the probe asks; if it is "
        "still starting, give it more CPU or the probe more time."
    ),
}

_KINDS: Final = {
    Kind.IMAGE_PULL_FAILED: KindPage(
        "an image cannot be pulled",
        "Correct the image; if it is right, add an imagePullSecret or let the node reach the registry.",
        Stage.IMAGE,
        Owner.WORKLOAD,
        ended_by=_STARTED,
        needs_new_pod=True,
    ),
    Kind.CONTAINER_CONFIG: KindPage(
        "a container cannot be started as it is configured",
        "Check what the message names against the Pod template and the image.",
        Stage.CONFIG,
        Owner.WORKLOAD,
        ended_by=_STARTED,
    ),
    Kind.VOLUME_FAILED: KindPage(
        "a volume is missing or cannot be mounted",
        "Check the volume that the message names, and its storage driver if it has one.",
        Stage.VOLUME,
        Owner.WORKLOAD,
        ended_by=CONTAINER_EVENTS | {"ProvisioningSucceeded"},
    ),
    Kind.SANDBOX_FAILED: KindPage(
        "the node cannot set up a Pod's network or sandbox",
        "Check the node's network plugin, its free addresses and its container runtime.",
        Stage.SANDBOX,
        Owner.PLATFORM,
        ended_by=CONTAINER_EVENTS,
    ),
    Kind.CONTAINER_CRASHES: KindPage(
        "a container exits",
        "Read the end of the container's log: it usually says why.",
        Stage.EXIT,
        Owner.WORKLOAD,
        commands=LAST_LOGS,
        places={
            EMPTY_LOG: _NO_OUTPUT,
            LOG_WITHOUT_ERROR: Wording(
                fix="The end of its log has no error of a known form. Check that the container's command is meant to "
                "end there, and read the rest of the log."
            ),
            "Ray container": Wording(
                fix="Read the end of the container's log, and correct the rayStartParams, the command or the image."
            ),
            "autoscaler": Wording(
                "the autoscaler's container exits",
                "Read the end of the autoscaler's log; check autoscalerOptions and the head's service account.",
            ),
            "submitter": Wording(
                "the submitter exits",
                "Read the submitter's log: it has the job's output, or why the job was not submitted.",
                ("kubectl logs {job} --namespace {namespace} --tail 50",),
            ),
        },
    ),
    Kind.CONTAINER_OOM_KILLED: KindPage(
        "a container is killed for exceeding its memory limit",
        "Raise the container's memory limit.",
        Stage.MEMORY,
        Owner.WORKLOAD,
        places={
            "autoscaler": Wording(fix="Raise the memory limit in autoscalerOptions.resources."),
            "submitter": Wording(fix="Raise the memory limit in submitterPodTemplate."),
            INIT_CONTAINER: Wording(fix=_REPLACE_INIT_CONTAINER),
        },
        needs_new_pod=True,
    ),
    Kind.PROBE_FAILS: KindPage(
        "a container runs, but its probe fails",
        "Read the container's log: it shows whether the program is still starting, or hangs.",
        Stage.READINESS,
        Owner.WORKLOAD,
        commands=(LOG, "kubectl logs {pod} --namespace {namespace} --all-containers --tail 50"),
        places={
            **_UNEXPLAINED_PROBE,
            "RayService worker": Wording(
                "a worker is not ready, which it is only with a Serve replica",
                f"{_SERVE_PROBE}. Look at Serve's status, and leave the probe as it is.",
                ("kubectl describe rayservice {ray_service} --namespace {namespace}",),
            ),
            **dict.fromkeys(
                ("RayCluster worker", "Pod worker"),
                Wording(
                    fix=f"Read the container's log. If it belongs to a RayService, see Serve's status: {_SERVE_PROBE}."
                ),
            ),
        },
        is_consequence=True,
    ),
    Kind.EVICTED: KindPage(
        "a Pod was evicted from its node",
        "Find out from the Pod's and the node's Events who evicted it, and why.",
        Stage.REMOVAL,
        Owner.WORKLOAD,
    ),
}
_PATTERNS: Final = {
    "kubernetes/kubernetes pkg/kubelet/events/event.go, network/dns": (
        Pattern(
            None,
            on="event FailedToRetrieveImagePullSecret",
            meaning="it does not keep a Pod from starting whose images need no credentials",
            explains={
                Kind.IMAGE_PULL_FAILED: "Create the pull Secret that the last line names, in the Pod's namespace. If "
                "the pull still fails, correct the image or let the node reach the registry."
            },
        ),
        Pattern(
            None,
            on="event (?:DNSConfigForming|MissingClusterDNS|FailedKillPod"
            r"|FailedPreStopHook|ProbeWarning|ExceededGracePeriod|Resize\w+|AlreadyMountedVolume)",
            meaning="it does not keep a Pod from starting",
        ),
        Pattern(None, on="event BackOff", meaning="the container's state says more"),
        Pattern(
            None,
            r"^Failed: Error: (?:ErrImagePull|ImagePullBackOff)",
            on="event Failed",
            meaning="the container's state says more",
        ),
    ),
    "kubernetes/kubernetes pkg/kubelet/kuberuntime/kuberuntime_manager.go; containerd/containerd internal/cri/server": (
        Pattern(
            Kind.SANDBOX_FAILED,
            r"Failed to create pod sandbox.*(?:sandbox image|pull\w* image)|failed to get sandbox image",
            on=_SANDBOX,
            detail=2,
            usual_seconds=30.0,
            meaning="the node cannot pull its own pause image",
            fix="Let the node reach the registry of its runtime's sandbox image; the Pod's image is not at fault.",
        ),
        Pattern(
            Kind.SANDBOX_FAILED,
            r"Failed to create pod sandbox.*(?:is forbidden|Unauthorized|is unauthorized)",
            on=_SANDBOX,
            detail=2,
            usual_seconds=30.0,
            meaning="the node's network plugin is refused",
            fix="Check the token and the RBAC rules of the network plugin on that node; restarting its Pod renews "
            "the token.",
        ),
        Pattern(Kind.SANDBOX_FAILED, r"Failed to create pod sandbox", usual_seconds=30.0),
        Pattern(Kind.SANDBOX_FAILED, on=_SANDBOX, usual_seconds=30.0),
        Pattern(
            Kind.SANDBOX_FAILED,
            on="event FailedPrepareDynamicResources",
            usual_seconds=30.0,
            meaning="the node cannot prepare a Pod's devices",
            fix="Check the device's DRA driver on that node.",
        ),
    ),
    "kubernetes/kubernetes pkg/volume/util/operationexecutor, pkg/kubelet/volumemanager": (
        Pattern(
            Kind.VOLUME_FAILED,
            r'MountVolume\.SetUp failed.*User "system:node:',
            on=_MOUNT,
            detail=3,
            usual_seconds=30.0,
            meaning="the API server refuses the kubelet what it needs for a volume",
            fix="The node is refused, not KubeRay. Check that the Pod and its service account still exist, and the "
            "node's registration.",
            owner=Owner.PLATFORM,
        ),
        Pattern(
            Kind.VOLUME_FAILED,
            r'(?:^FailedMount|MountVolume\.SetUp failed).*" not found',
            on=_MOUNT,
            detail=3,
            usual_seconds=10.0,
            fix="Create the object that the message names, or correct its name in the Pod template.",
        ),
        Pattern(
            Kind.VOLUME_FAILED,
            r"MountVolume\.SetUp failed.*hostPath type check failed",
            on=_MOUNT,
            detail=3,
            usual_seconds=10.0,
            fix="Correct the hostPath or its type, or select nodes that have that path.",
        ),
        Pattern(Kind.VOLUME_FAILED, r"(?:Mount|Map)Volume\.\w+ failed", on=_MOUNT, detail=2, usual_seconds=90.0),
        Pattern(Kind.VOLUME_FAILED, r"Unable to attach or mount volumes", usual_seconds=90.0),
        Pattern(Kind.VOLUME_FAILED, on=_MOUNT, usual_seconds=90.0),
    ),
    "kubernetes/kubernetes pkg/kubelet/{eviction,nodeshutdown,preemption}": (
        Pattern(
            Kind.EVICTED,
            r"The node was low on resource",
            detail=4,
            fix="Request as much of the resource that the message names as the Pod uses, or give it a higher priority.",
        ),
        Pattern(
            Kind.EVICTED,
            r"ephemeral local storage usage exceeds|Usage of EmptyDir volume"
            r"|exceeded its local ephemeral storage limit",
            detail=4,
            fix="Raise the limit that the message names, or write less: Ray logs and spills objects to /tmp/ray.",
        ),
        Pattern(
            Kind.EVICTED,
            r"The node had condition: ",
            detail=4,
            fix="Free the node's disk or memory, or replace the node: it takes no Pod while it has that condition.",
            owner=Owner.PLATFORM,
        ),
        Pattern(
            Kind.EVICTED,
            r"in response to imminent node shutdown|rejected as the node is shutting down",
            detail=4,
            is_node_loss=True,
            meaning="a Pod's node was shut down",
            fix="If it was a spot node, keep the head on nodes that are not reclaimed.",
            owner=Owner.PLATFORM,
        ),
        Pattern(Kind.EVICTED, on="(?:status|event) (?:Evicted|Preempting)", is_fallback=True),
        Pattern(
            Kind.EVICTED,
            on="(?:status|event) (?:Terminated|NodeLost|NodeShutdown|Shutdown)",
            is_fallback=True,
            is_node_loss=True,
        ),
    ),
    "kubernetes/kubernetes pkg/kubelet/{lifecycle/predicate.go,cm/admission,cm/devicemanager}": (
        Pattern(
            Kind.UNSCHEDULABLE,
            r"Allocate failed due to ",
            on=_REJECTED,
            stage=Stage.REMOVAL,
            detail=3,
            meaning="a node rejected a Pod, because it cannot allocate its devices",
            fix="Check the device plugin and the devices of that node; the scheduler did find a node.",
            owner=Owner.PLATFORM,
        ),
        Pattern(
            Kind.CONTAINER_CONFIG,
            on="(?:status|event) SysctlForbidden",
            stage=Stage.REMOVAL,
            detail=3,
            meaning="a node rejected a Pod for a sysctl",
            fix="Remove the sysctl from the Pod's securityContext, or add it to the kubelet's allowedUnsafeSysctls.",
        ),
        Pattern(
            Kind.UNSCHEDULABLE,
            on=_REJECTED,
            stage=Stage.REMOVAL,
            detail=2,
            meaning="a node rejected a Pod that was assigned to it",
            fix="Check whether that node has restarted or changed, and that the Pod template sets no nodeName.",
            owner=Owner.PLATFORM,
        ),
    ),
    "kubernetes/kubernetes pkg/kubelet/images, pkg/kubelet/kubelet_pods.go": (
        Pattern(
            Kind.IMAGE_PULL_FAILED,
            rf"(?:ErrImagePull|[Ff]ailed to pull)\b.*?{_IMAGE}.*no space left on device",
            detail=5,
            meaning="an image does not fit on the node's disk",
            fix="Give the nodes a larger disk, or use a smaller image.",
            owner=Owner.PLATFORM,
        ),
        Pattern(
            Kind.IMAGE_PULL_FAILED,
            rf"(?:ErrImagePull|[Ff]ailed to pull)\b.*?{_IMAGE}.*(?:toomanyrequests|429 Too Many|QPS exceeded)",
            detail=5,
            meaning="image pulls are rate-limited",
            fix="The kubelet tries again. Pull with credentials or from a mirror to avoid the limit.",
            owner=Owner.PLATFORM,
        ),
        Pattern(Kind.IMAGE_PULL_FAILED, rf"(?:ErrImagePull|[Ff]ailed to pull)\b.*?{_IMAGE}", detail=4),
        Pattern(Kind.IMAGE_PULL_FAILED, rf"Back-off pulling {_IMAGE}", detail=3),
        Pattern(
            Kind.IMAGE_PULL_FAILED,
            r"Failed to apply default image tag|is not present with pull policy of Never"
            r"|is waiting to start: (?:trying and failing to pull image|image can't be pulled)",
            detail=2,
        ),
        Pattern(
            Kind.IMAGE_PULL_FAILED,
            r"ErrImage\w+|ImagePullBackOff|InvalidImageName|ImageInspectError|RegistryUnavailable|^InspectFailed",
        ),
    ),
    "kubernetes/kubernetes pkg/kubelet/kuberuntime/kuberuntime_container.go, pkg/kubelet/util/manager": (
        Pattern(
            Kind.CONTAINER_CONFIG,
            r"failed to sync (?:secret|configmap) cache",
            detail=3,
            usual_seconds=120.0,
            is_symptom=True,
            meaning="the kubelet cannot read a Secret or ConfigMap in time",
            fix="Check the node's connection to the API server.",
            owner=Owner.PLATFORM,
        ),
        Pattern(
            Kind.CONTAINER_CONFIG,
            r"nvidia-container-cli[:.]",
            detail=3,
            meaning="NVIDIA's runtime cannot start a container",
            fix="Check the node's GPU driver, and that it is new enough for the image's CUDA.",
            owner=Owner.PLATFORM,
        ),
        Pattern(
            Kind.CONTAINER_CONFIG,
            r'Error: (?:secret|configmap) "[^"]*" not found|couldn\'t find key \S+ in (?:Secret|ConfigMap)',
            detail=2,
            fix="Create the Secret, ConfigMap or entry that the message names, or correct the Pod template.",
        ),
        Pattern(
            Kind.CONTAINER_CONFIG,
            r"container has runAsNonRoot and|runAsUser breaks non-root policy"
            r"|(?:OCI runtime|runc) create failed(?!.*OOM)|failed to generate container",
            detail=2,
            fix="Correct the command, security context or mount that the message names.",
        ),
        Pattern(Kind.CONTAINER_OOM_KILLED, r"container init was OOM-killed", detail=2),
        Pattern(Kind.CONTAINER_CONFIG, r"CreateContainer\w*Error|RunContainerError|StartError|ContainerCannotRun"),
        Pattern(
            Kind.CONTAINER_OOM_KILLED,
            r"^Init:OOMKilled\b",
            places={"worker": Wording(fix=f"Raise the limit of an init container of yours. {_REPLACE_INIT_CONTAINER}")},
        ),
        Pattern(Kind.CONTAINER_OOM_KILLED, r"\bOOMKilled\b"),
        Pattern(
            Kind.CONTAINER_CRASHES,
            r"ContainerStatusUnknown|last exit Unknown with code 255",
            stage=Stage.SIGNAL,
            meaning="a container was lost, as when its node restarts or evicts it",
            fix="The Pod's and the node's Events say what happened.",
            commands=("kubectl describe pod {pod} --namespace {namespace}",),
            owner=Owner.PLATFORM,
        ),
        # The kubelet ends a container by a signal, which gives the codes 137 and 143.
        Pattern(Kind.CONTAINER_CRASHES, r"last exit \w+ with code (?!137|143|0\b)"),
        Pattern(
            Kind.CONTAINER_CRASHES,
            r"last exit \w+ with code|ack-off (?:\S+ )?restarting failed container",
            stage=Stage.SIGNAL,
            detail=2,
        ),
        Pattern(
            Kind.CONTAINER_CRASHES,
            r"CrashLoopBackOff|^(?:Init:)?(?:ExitCode|Signal):|Running after \d+ restart|PostStartHook",
            stage=Stage.SIGNAL,
        ),
        Pattern(Kind.CONTAINER_CRASHES, on="container (?:Init:)?Error", is_fallback=True, stage=Stage.SIGNAL),
    ),
    "kubernetes/kubernetes pkg/kubelet/prober": (
        Pattern(
            Kind.PROBE_FAILS,
            r"probe (?:failed|errored).*(?:command not found|executable file not found)",
            on="event Unhealthy",
            stage=Stage.PROBE_KILL,
            detail=2,
            usual_seconds=60.0,
            meaning="a container's probe runs a command that the image lacks",
            fix="Add that command to the image, or give the container probes of its own. Avoid "
            "ENABLE_PROBES_INJECTION=false, which drops KubeRay's probes from the new Pods of all RayClusters: a hung "
            "Ray is then not restarted, and a RayService's workers get traffic before they can serve it.",
            commands=("kubectl describe pod {pod} --namespace {namespace}",),
        ),
        *(
            Pattern(
                Kind.PROBE_FAILS,
                text,
                on="event (?:Unhealthy|Killing)",
                stage=stage,
                usual_seconds=seconds,
                meaning=meaning,
                fix="Read the container's log. If the program is only slow, give it more CPU or the probe more time.",
                places=_UNEXPLAINED_PROBE,
                commands=(*LAST_LOGS, "kubectl logs {pod} --namespace {namespace} --all-containers --tail 50"),
            )
            for text, stage, seconds, meaning in (
                (
                    r"Container (?P<restarted_container>\S+) failed (?:liveness|startup) probe",
                    Stage.PROBE_KILL,
                    0.0,
                    "the kubelet kills a container, because its liveness or startup probe fails",
                ),
                (
                    r"(?:Liveness|Startup) probe (?:failed|errored)",
                    Stage.LIVENESS,
                    60.0,
                    "a container's liveness or startup probe fails",
                ),
            )
        ),
        Pattern(Kind.PROBE_FAILS, r"Readiness probe (?:failed|errored)", usual_seconds=60.0, is_symptom=True),
        Pattern(Kind.PROBE_FAILS, on="event Unhealthy", usual_seconds=60.0, is_symptom=True),
    ),
    "kubernetes/kubernetes pkg/kubelet/{status/generate.go,active_deadline.go}": (
        Pattern(
            Kind.CLUSTER_NOT_READY,
            r"^(?:container \S+: )?Running$",
            on="container Running",
            is_quotable=False,
            is_fallback=True,
            usual_seconds=600.0,
            is_symptom=True,
            meaning="a Pod's init container has not finished",
            places={OTHER_CONTAINER: Wording("a Pod's init container {container} has not finished")},
            fix="Its log and its command show what it waits for.",
            commands=(LOG,),
        ),
        Pattern(
            Kind.CLUSTER_NOT_READY,
            on=r"\w+ ReadinessGatesNotReady",
            stage=Stage.READINESS,
            usual_seconds=120.0,
            meaning="a Pod's containers are ready, but its readiness gate is not",
            fix="Check the controller that sets the gate's condition, often a load balancer's.",
        ),
        Pattern(
            Kind.EVICTED,
            r"Pod was active on the node longer than the specified deadline",
            on="(?:status|event) DeadlineExceeded",
            meaning="a Pod has passed its own activeDeadlineSeconds",
            fix="Raise or remove activeDeadlineSeconds in the Pod template.",
        ),
    ),
    "kubernetes/kubernetes pkg/printers/internalversion/printers.go": (
        Pattern(
            Kind.PROBE_FAILS,
            r"^Running: \d+ of \d+ containers ready",
            on="status Running",
            detail=0,
            usual_seconds=120.0,
            is_symptom=True,
        ),
    ),
}
COMPONENT: Final = Component("kubelet", _PATTERNS, _KINDS, "kubelet")
