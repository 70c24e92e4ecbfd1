"""What Volcano, YuniKorn and the KAI Scheduler state. Users name a scheduler, so its texts decide, not its reporter."""

from functools import partial
from typing import Final

from advisor.model.reason import ReasonKind as Kind
from advisor.reasons.component import Component, Pattern, Stage

_make_wait: Final = partial(Pattern, Kind.QUEUED, usual_seconds=30.0)
_VOLCANO_GROUPS: Final = ("kubectl describe podgroups.scheduling.volcano.sh --namespace {namespace}",)
_PRIORITY: Final = "Give it a higher priority, or keep its queue within its guaranteed share."

_PATTERNS: Final = {
    "ray-project/kuberay ray-operator/controllers/ray/batchscheduler/volcano": (
        _make_wait(
            r"; its RayJob \S+ is (?:Complete|Failed)$",
            on="status PodGroup",
            is_quotable=False,
            stage=Stage.CHANGE,
            meaning="it is left over from a RayJob that has ended, and may keep its share of the queue",
            fix="Delete the PodGroup.",
            commands=_VOLCANO_GROUPS,
        ),
    ),
    "volcano-sh/volcano pkg/scheduler/plugins/{proportion,capacity,resourcequota,overcommit}": (
        _make_wait(
            r"queue resource quota insufficient",
            detail=3,
            meaning="its Volcano queue has no room for it",
            fix="Wait until the queue's other jobs end, or raise the queue's capability.",
            commands=("kubectl describe queues.scheduling.volcano.sh",),
        ),
        _make_wait(
            r"resource quota insufficient, requested",
            detail=3,
            meaning="Volcano finds no room for it in the namespace's ResourceQuota",
            fix="Raise the ResourceQuota, or free some of it.",
            commands=("kubectl describe resourcequota --namespace {namespace}",),
        ),
        Pattern(
            Kind.UNSCHEDULABLE,
            r"resource in cluster is overused",
            detail=3,
            usual_seconds=20.0,
            meaning="Volcano finds no room in the cluster for its whole gang",
        ),
    ),
    "volcano-sh/volcano pkg/scheduler/{api/job_info.go,cache/cache.go,plugins/gang}": (
        _make_wait(
            r"can possibly be assigned to ",
            stage=Stage.GANG,
            detail=0,
            is_symptom=True,
            meaning="a Pod fits, but Volcano waits for the rest of its gang",
            fix="The gang's other Pods say what they lack.",
            commands=_VOLCANO_GROUPS,
        ),
        # With the nodes' reasons, kube-scheduler's patterns apply.
        _make_wait(
            r"(?:pod group is not ready|tasks in gang unschedulable)(?!.*nodes are unavailable)",
            stage=Stage.GANG,
            meaning="Volcano starts its Pods only as a whole gang, and has not done so",
            fix="The PodGroup's Events say whether its queue, the nodes or missing Pods are the limit.",
            commands=_VOLCANO_GROUPS,
        ),
        _make_wait(
            on="status PodGroup",
            is_fallback=True,
            stage=Stage.GANG,
            detail=0,
            meaning="its PodGroup is not scheduled",
            fix="The PodGroup's Events say whether its queue, the nodes or missing Pods are the limit.",
        ),
        Pattern(Kind.EVICTED, r"Pod is evicted, because of ", detail=3, meaning="Volcano evicted a Pod", fix=_PRIORITY),
        Pattern(Kind.EVICTED, on="event Evict", is_fallback=True, meaning="its scheduler evicted a Pod", fix=_PRIORITY),
    ),
    "apache/yunikorn-k8shim pkg/cache; apache/yunikorn-core pkg/scheduler/objects/events/ask_events.go": (
        _make_wait(
            r"skipped from scheduling because the queue quota|Request \S+ does not fit in queue "
            r"|Request \S+ exceeds the available user quota",
            detail=3,
            meaning="its YuniKorn queue has no room for a Pod",
            fix="Wait until the queue's other applications end, or raise the queue's maximum.",
        ),
        Pattern(
            Kind.UNSCHEDULABLE,
            r"is pending for the requested resources become available|Unschedulable request '",
            usual_seconds=20.0,
        ),
        _make_wait(
            r"Application \S+ scheduling failed, reason|Task \S+ is rejected by the scheduler"
            r"|unable to get taskGroups for pod",
            detail=4,
            meaning="YuniKorn has rejected it",
            fix="Correct the queue's label or the task groups as the message says, and submit it again.",
        ),
        _make_wait(
            r"Application \S+ placeholder (?:has been timed out|timeout exceeded)",
            stage=Stage.GANG,
            detail=2,
            meaning="YuniKorn found no room for its whole gang in time",
            fix="The Events of its placeholder Pods say whether the queue or the nodes are the limit.",
        ),
        Pattern(
            Kind.EVICTED,
            r"Preempted by (?:\S+ from application|Quota change enforcement)",
            detail=3,
            meaning="YuniKorn evicted a Pod",
            fix=_PRIORITY,
        ),
        # Written for every Pod.
        _make_wait(
            r"is queued and waiting for allocation|Request \S+ (?:has become schedulable|fits in the available user)",
            stage=Stage.GANG,
            detail=0,
            is_symptom=True,
            meaning="YuniKorn has not placed a Pod",
            fix="The Pod's later Events, or YuniKorn's page for the application, say why.",
        ),
    ),
    "NVIDIA/KAI-Scheduler pkg/scheduler/{api/unschedule_info.go,api/common_info,cache}": (
        _make_wait(
            r"Non-preemptible workload is over quota|quota has reached the allowable limit of",
            detail=3,
            meaning="its KAI queue has no room for it",
            fix="Wait until the queue's other workloads end, or raise the queue's quota or limit as the message says.",
            commands=("kubectl describe queues.scheduling.run.ai",),
        ),
        _make_wait(
            r"Queue '[^']*' does not exist",
            detail=4,
            meaning="its KAI queue does not exist",
            fix="Create the queue, or correct the label kai.scheduler/queue; waiting does not help.",
            commands=("kubectl get queues.scheduling.run.ai",),
        ),
        Pattern(
            Kind.UNSCHEDULABLE,
            r"no nodes with enough resources were found|didn't have enough resources?: ",
            detail=2,
            usual_seconds=20.0,
        ),
        _make_wait(
            r"Job is not ready for scheduling",
            stage=Stage.GANG,
            meaning="KAI waits for the other Pods of its gang",
            fix="Find out why they are missing or gated.",
        ),
        Pattern(
            Kind.EVICTED,
            r"Pod \S+ was preempted (?:by|and rescheduled)|evicting remaining pod: ",
            detail=3,
            meaning="KAI evicted a Pod",
            fix=_PRIORITY,
        ),
    ),
}
COMPONENT: Final = Component("batch schedulers", _PATTERNS)
