"""One function from the present state to the next steps: what is owed, by whom, and since when.

It follows KubeRay's controllers (ray-project/kuberay, ray-operator/controllers/ray), which also work from the present
state alone. What differs between releases and installations is in `behaviour`.
"""

from advisor.delay.state import Family
from advisor.delay.steps.behaviour import Behaviour
from advisor.delay.steps.owed import OperatorStep, Owed, get_details
from advisor.delay.steps.raycluster import list_cluster_steps
from advisor.delay.steps.rayjob import list_job_steps
from advisor.delay.steps.rayservice import list_service_steps

__all__ = ["Behaviour", "OperatorStep", "Owed", "list_owed"]


def list_owed(family: Family, behaviour: Behaviour) -> list[Owed]:
    """Return the next steps of a Ray object and its RayClusters, in the order in which KubeRay takes them."""
    if behaviour.namespaces and family.top.namespace not in behaviour.namespaces:
        return []
    owed: list[Owed] = []
    if (owner := family.owner) is not None and not get_details(owner).other_manager:
        list_steps = list_job_steps if owner.kind == "RayJob" else list_service_steps
        owed += list_steps(owner, family, behaviour)
    for cluster in family.clusters.values():
        if cluster.latest is not None and not get_details(cluster.latest).other_manager:
            owed += list_cluster_steps(cluster.latest, cluster, family.top, behaviour)
    return owed
