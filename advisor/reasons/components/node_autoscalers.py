"""What cluster-autoscaler and Karpenter state about a Pod; most of it is in Normal Events."""

from functools import partial
from typing import Final

from advisor.model.reason import Owner
from advisor.model.reason import ReasonKind as Kind
from advisor.model.start import USUAL_NODE_SECONDS
from advisor.reasons.component import Component, Pattern
from advisor.reasons.components.scheduler import SCHEDULED

_make_refusal: Final = partial(
    Pattern, Kind.UNSCHEDULABLE, usual_seconds=20.0, ended_by=SCHEDULED | {"TriggeredScaleUp", "Nominated"}
)
_make_removal: Final = partial(Pattern, Kind.EVICTED, detail=3, owner=Owner.PLATFORM)

_PATTERNS: Final = {
    "kubernetes/autoscaler cluster-autoscaler/processors; kubernetes-sigs/karpenter pkg/controllers/provisioning": (
        Pattern(
            Kind.UNSCHEDULABLE,
            r"[Pp]od triggered scale-up|Pod should schedule on: ",
            detail=4,
            usual_seconds=USUAL_NODE_SECONDS,
            is_last_word=True,
            meaning="a node autoscaler is adding a node for a Pod",
            fix="See in the autoscaler's Events whether the cloud's quota or capacity keeps the node from coming.",
            owner=Owner.PLATFORM,
        ),
    ),
    "kubernetes/autoscaler cluster-autoscaler/{processors/status,core/scaleup,core/scaledown/actuation}": (
        _make_refusal(
            r"didn't trigger scale-up.*max (?:node group size|cluster [\w, ./]+ limit|total nodes in cluster) reached",
            detail=3,
            meaning="no node fits a Pod, and the node autoscaler is at a limit",
            fix="Wait until other work frees a node, or raise the maximum that the message names.",
        ),
        _make_refusal(
            r"didn't trigger scale-up.*in backoff after failed scale-up|^FailedScaleUp: ",
            detail=3,
            meaning="no node fits a Pod, and the node autoscaler failed to add one",
            fix="Check the cloud's quota and capacity for that node group.",
            owner=Owner.PLATFORM,
        ),
        _make_refusal(
            r"didn't trigger scale-up",
            is_fallback=True,
            detail=0,
            meaning="no node fits a Pod, and the node autoscaler adds none",
        ),
        _make_removal(
            r"deleting pod for node scale down",
            meaning="the node autoscaler removed a Pod's node",
            fix="Set cluster-autoscaler.kubernetes.io/safe-to-evict to false on Pods that must stay.",
        ),
        Pattern(None, on="event ScaleDownFailed", meaning="the Pod stays on its node"),
    ),
    "kubernetes-sigs/karpenter pkg/controllers/{provisioning/scheduling,node/termination}": (
        _make_refusal(
            r"(?:Failed to schedule pod, .*)?(?:exceed limits|limits have been exhausted) for (?:nodepool|provisioner)",
            detail=3,
            meaning="no node fits a Pod, and Karpenter's NodePool is at its limits",
            fix="Wait until other work frees a node, or raise the NodePool's limits.",
            commands=("kubectl describe nodepools.karpenter.sh",),
        ),
        _make_refusal(
            r"Failed to schedule pod, ",
            detail=3,
            meaning="no node fits a Pod, and Karpenter can add none that would",
            fix="Change the Pod's requests, selector or tolerations, or a NodePool, as the message says.",
        ),
        _make_removal(
            r"Evicted pod\b|Deleting the pod to accommodate the terminationTime",
            meaning="Karpenter removed a Pod's node",
            fix="Set karpenter.sh/do-not-disrupt on Pods that must stay; it does not keep a spot node.",
        ),
    ),
}
COMPONENT: Final = Component("node autoscalers", _PATTERNS)
