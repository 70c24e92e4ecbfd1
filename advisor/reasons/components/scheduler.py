"""What kube-scheduler, its plugins and the control plane's controllers state about a Pod.

Other schedulers quote kube-scheduler's messages, so these patterns apply to every reporter.
"""

from typing import Final

from advisor.model.reason import Owner
from advisor.model.reason import ReasonKind as Kind
from advisor.reasons.component import Circumstance, Component, KindPage, Pattern, Stage, Wording
from advisor.reasons.components.kubelet import CONTAINER_EVENTS

SCHEDULED: Final = CONTAINER_EVENTS | {"Scheduled", "PodBindSuccessful"}
CREATE_CLAIM: Final = "Create the claim that the message names, or correct its name in the spec."
_KINDS: Final = {
    Kind.UNSCHEDULABLE: KindPage(
        "no node fits a Pod",
        "Add nodes that fit, or wait if their pool is only full; otherwise change the requests, node selector or "
        "tolerations in the Pod template.",
        Stage.SCHEDULING,
        Owner.WORKLOAD,
        ended_by=SCHEDULED,
    ),
}
_PATTERNS: Final = {
    "kubernetes/kubernetes pkg/scheduler/schedule_one.go": (
        Pattern(None, r"skip schedule deleting pod", meaning="the Pod is being deleted"),
    ),
    "kubernetes-sigs/scheduler-plugins pkg/capacityscheduling, pkg/coscheduling": (
        Pattern(
            Kind.QUEUED,
            r"because (?:ElasticQuota \S+ is more than Max|total ElasticQuota used is more than min)",
            detail=3,
            usual_seconds=30.0,
            meaning="an ElasticQuota has no room for a Pod",
            fix="Wait until other Pods end, or raise the ElasticQuota; more nodes do not help.",
            commands=("kubectl describe elasticquotas --namespace {namespace}",),
        ),
        Pattern(
            Kind.QUEUED,
            r"cannot find enough sibling pods|due to gated pods in the same PodGroup",
            stage=Stage.GANG,
            usual_seconds=30.0,
            meaning="the scheduler waits for the other Pods of its PodGroup",
            fix="Find out why they are missing or gated; the PodGroup's minMember says how many it needs.",
        ),
        Pattern(
            Kind.UNSCHEDULABLE,
            r"resource gap: ",
            detail=2,
            usual_seconds=20.0,
            meaning="the nodes have no room for its whole PodGroup",
        ),
        Pattern(
            Kind.QUEUED,
            r"^(?!.*(?:Insufficient |node\(s\) )).*PodGroup .* gets rejected|podGroup \S+ failed recently"
            r"|rejection in (?:PostFilter|Unreserve)",
            stage=Stage.GANG,
            usual_seconds=30.0,
            meaning="the scheduler places its PodGroup only as a whole, and one Pod does not fit",
            fix="The Events of the group's other Pods say which one, and why.",
        ),
    ),
    "kubernetes/kubernetes pkg/scheduler/framework/plugins/{volumebinding,volumerestrictions,dynamicresources}": (
        Pattern(
            Kind.VOLUME_FAILED,
            r'persistentvolumeclaim "[^"]*" (?:not found|is being deleted)',
            fix=CREATE_CLAIM,
            detail=3,
            usual_seconds=10.0,
            ended_by=SCHEDULED,
        ),
        Pattern(
            Kind.VOLUME_FAILED,
            r'unbound immediate Persis|PreBind plugin "VolumeBinding"',
            usual_seconds=90.0,
            ended_by=SCHEDULED,
            meaning="a Pod's claim has no volume",
            fix="The claim's Events say why; check its StorageClass and that class's provisioner.",
            commands=("kubectl describe persistentvolumeclaims --namespace {namespace}",),
        ),
        Pattern(
            Kind.UNSCHEDULABLE,
            r"volume node affinity conflict|match PersistentVolume's node affinity|no available volume zone"
            r"|ReadWriteOncePod access mode|available persistent volumes to bind|exceed max volume count",
            detail=3,
            usual_seconds=20.0,
            meaning="no node fits both a Pod and its volume",
            fix="The message counts the nodes by what excludes them; a node must also be able to use the volume.",
        ),
        Pattern(
            Kind.UNSCHEDULABLE,
            r'device class \S+ does not exist|resourceclaim\S* "[^"]*" (?:not found|is being deleted)',
            detail=3,
            usual_seconds=20.0,
            meaning="a Pod's device claim or its class is missing",
            fix="Create what the message names, or correct the resourceClaims in the Pod template.",
        ),
    ),
    "kubernetes/kubernetes pkg/scheduler/framework/types.go": (
        Pattern(
            Kind.UNSCHEDULABLE,
            r"\b0/\d+ nodes are (?:un)?available|no nodes available to schedule|all nodes are unavailable",
            detail=2,
            usual_seconds=20.0,
        ),
        Pattern(
            Kind.QUEUED,
            r"^SchedulingGated: (?!.*kueue\.x-k8s\.io/)(?P<gate>[^\s,]+)",
            on="gate .*",
            is_quotable=False,
            usual_seconds=30.0,
            meaning="the scheduling gate {gate} holds a Pod back",
            fix="That gate is not Kueue's. Only the controller that set it removes it, so check that controller.",
        ),
        Pattern(
            Kind.QUEUED,
            on=r"gate .*|\w+ SchedulingGated",
            usual_seconds=30.0,
            meaning="a scheduling gate holds a Pod back",
            fix="The Pod's spec.schedulingGates names the controller that has to remove it. If that is Kueue, look at "
            "the Workload: its conditions say why it waits. If it is admitted, read the log of Kueue's controller.",
            places={
                # kubernetes-sigs/kueue, issues 9879, 13121 and 14129
                Circumstance.ADMITTED: Wording(
                    "a scheduling gate holds a Pod back, although Kueue has already admitted its Workload",
                    "If the gate in the Pod's spec.schedulingGates is Kueue's, read the log of Kueue's controller, and "
                    "check its version: several releases fail to remove the gates of elastic jobs.",
                    ("kubectl get pod {pod} --namespace {namespace} --output jsonpath={{.spec.schedulingGates}}",),
                    Owner.PLATFORM,
                )
            },
        ),
        Pattern(
            Kind.UNSCHEDULABLE,
            on=r"PodScheduled .*|event FailedScheduling|\w+ Unschedulable",
            is_fallback=True,
            usual_seconds=20.0,
            meaning="a scheduler does not place a Pod",
            fix="Its message is of no known form: read it, and the Pod's other Events.",
        ),
        Pattern(
            Kind.UNSCHEDULABLE,
            r"^Pending: no node is assigned; spec\.schedulerName is (?P<scheduler>[\w.-]+)",
            on="status Pending",
            is_quotable=False,
            detail=0,
            usual_seconds=30.0,
            is_symptom=True,
            meaning="a Pod names the scheduler {scheduler}, which has neither placed it nor said why",
            fix="Check that {scheduler} is installed and runs, or remove schedulerName. A batch scheduler that runs "
            "may hold the Pod's group in its queue.",
        ),
        Pattern(
            Kind.UNSCHEDULABLE,
            r"^Pending: no node is assigned",
            on="status Pending",
            detail=0,
            usual_seconds=20.0,
            is_symptom=True,
            meaning="a Pod has no node",
            fix="The Pod's Events say why; without any, check that its scheduler runs.",
            owner=Owner.PLATFORM,
        ),
    ),
    "kubernetes/kubernetes pkg/scheduler/framework/preemption": (
        Pattern(
            Kind.EVICTED,
            r"Preempted by (?:a )?(?:pod|\S+/\S+) .*on node|preempting to accommodate a higher priority pod",
            detail=3,
            meaning="a Pod of higher priority took a Pod's place",
            fix="Give the Pod a higher PriorityClass, or add nodes.",
        ),
    ),
    "kubernetes/kubernetes pkg/controller/{tainteviction,podgc,util/node}, pkg/registry/core/pod/storage/eviction.go": (
        Pattern(None, r"Cancelling deletion of Pod", meaning="its node has recovered"),
        Pattern(
            Kind.EVICTED,
            r"Marking for deletion Pod|deleting due to NoExecute taint|PodGC: node no longer exists",
            detail=3,
            is_node_loss=True,
            meaning="a Pod's node is gone, not ready, or tainted",
            fix="Check the node. If it was a spot node, keep the head on nodes that are not reclaimed.",
            owner=Owner.PLATFORM,
        ),
        Pattern(
            Kind.EVICTED,
            r"Eviction API: evicting",
            detail=2,
            meaning="a Pod was evicted through the API, as by a drain",
            fix="Find out who drains the node; a PodDisruptionBudget keeps the Pod.",
            owner=Owner.PLATFORM,
        ),
        Pattern(Kind.EVICTED, on="DisruptionTarget .*|event Preempted", is_fallback=True),
        Pattern(
            Kind.OTHER,
            on="event NodeNotReady",
            stage=Stage.SANDBOX,
            ended_by=frozenset({"Started", "TaintManagerEviction"}),
            meaning="a Pod's node is not ready",
            fix="Check the node and its kubelet; Kubernetes evicts the Pod after five minutes by default.",
            commands=("kubectl get nodes",),
        ),
    ),
    "kubernetes/kubernetes pkg/controller/{job,volume,endpoint}": (
        Pattern(
            Kind.OTHER,
            on="event BackoffLimitExceeded",
            owner=Owner.WORKLOAD,
            meaning="a Job's Pods have failed as often as it allows",
            fix="Read the log of the Job's last Pod.",
            commands=("kubectl logs {job} --namespace {namespace} --tail 50",),
        ),
        Pattern(None, on=r"event FailedToUpdateEndpoint\w*", meaning="it does not keep a Pod from starting"),
        Pattern(
            Kind.VOLUME_FAILED,
            r"AttachVolume\.\w+ failed|Multi-Attach error for",
            detail=2,
            usual_seconds=90.0,
            fix="Check the volume's storage driver, and whether another node still has the volume.",
        ),
        Pattern(
            Kind.VOLUME_FAILED,
            on="event (?:ProvisioningFailed|FailedAttachVolume)",
            detail=2,
            usual_seconds=90.0,
            fix="Check the volume and its storage driver, as the message says.",
            owner=Owner.PLATFORM,
        ),
        Pattern(
            Kind.VOLUME_FAILED,
            on="event FailedBinding",
            is_fallback=True,
            detail=2,
            usual_seconds=90.0,
            fix="Give the claim a StorageClass with a provisioner, or create a volume that fits it.",
        ),
    ),
}
COMPONENT: Final = Component("kube-scheduler", _PATTERNS, _KINDS)
