"""Derives from the present state of Ray objects which steps the operator still owes, and since when.

This is a model of KubeRay's controllers (ray-project/kuberay, ray-operator/controllers/ray). Like those controllers, it
looks only at the present objects, and not at their history. `behaviour` holds what differs between releases and
installations.

For example, a RayJob is "Initializing", and its new RayCluster has one of its three Pods. The result has two entries.
The RayJob's step is WAIT, because the RayJob cannot go on until its RayCluster is ready. The RayCluster's step is
CREATE_PODS, for two Pods. Both entries belong to the same request, which is the start of the RayJob.
"""

from advisor.delay.state import Family
from advisor.delay.steps.behaviour import Behaviour
from advisor.delay.steps.owed import OperatorStep, Owed, get_details
from advisor.delay.steps.raycluster import list_cluster_steps
from advisor.delay.steps.rayjob import list_job_steps
from advisor.delay.steps.rayservice import list_service_steps

__all__ = ["Behaviour", "OperatorStep", "Owed", "list_owed"]


def list_owed(family: Family, behaviour: Behaviour) -> list[Owed]:
    """Return the next steps of a Ray object and its RayClusters: first those of the RayJob or RayService, if any.

    The list may include steps whose deadline or TTL is still in the future. It is empty if nothing is left to do, or if
    the operator does not watch the namespace. An object whose spec.managedBy names another controller has no steps.
    That is decided for each object by itself, so the RayCluster of such a RayJob can still have steps.
    """
    if behaviour.namespaces and family.top.namespace not in behaviour.namespaces:
        return []
    owed: list[Owed] = []
    owner = family.owner
    if owner is not None and not get_details(owner).other_manager:
        list_steps = list_job_steps if owner.kind == "RayJob" else list_service_steps
        owed += list_steps(owner, family, behaviour)
    for cluster in family.clusters.values():
        if cluster.latest is not None and not get_details(cluster.latest).other_manager:
            owed += list_cluster_steps(cluster.latest, cluster, family.top, behaviour)
    return owed
