"""What the names that KubeRay and Kueue generate say about an object.

The rules are those of ray-project/kuberay, ray-operator/controllers/ray/utils/util.go (PodName and
GenerateRayClusterName), and of kubernetes-sigs/kueue, pkg/controller/jobframework/workload_names.go.
"""

import re
from typing import Final

_MAX_NAME_CHARACTERS: Final = 253
_HEAD: Final = re.compile(r"(.+)-head(?:-[a-z0-9]{5})?")
_WORKER: Final = re.compile(r"-worker-(?:[a-z0-9-]+-)?[a-z0-9]{5}$")
_OPERATOR: Final = re.compile(r"(?:kube)?ray-operator")
_POD: Final = re.compile(
    r"[a-z0-9][a-z0-9.-]*-(?:head|worker(?:-[a-z0-9-]+)?)-[a-z0-9]{5}|[a-z0-9-]*ray-operator-[a-z0-9]+-[a-z0-9]{5}"
)
_GENERATED: Final = re.compile(r"(.+?)(?:-raycluster)?-[a-z0-9]{5}")
_WORKLOAD: Final = re.compile(r"(rayjob|raycluster|rayservice)-(.+)-[0-9a-f]{5}")


def is_operator(name: str) -> bool:
    """Whether it is the name of the operator's Deployment, Pod or container."""
    return _OPERATOR.search(name) is not None and get_node_type(name) is None


def is_pod(name: str) -> bool:
    """Whether it is the generated name of a head, a worker or the operator's Pod."""
    return _POD.fullmatch(name) is not None


def get_node_type(pod: str) -> str | None:
    """Return "head" or "worker" for a Pod of a RayCluster."""
    return "worker" if _WORKER.search(pod) else "head" if _HEAD.fullmatch(pod) else None


def get_head_cluster(pod: str) -> str | None:
    """Return the RayCluster of a head Pod; in a worker's name, cluster and group cannot be separated."""
    head = _HEAD.fullmatch(pod)
    return head[1] if head and get_node_type(pod) == "head" else None


def get_parent(name: str) -> str | None:
    """Return the RayJob or RayService that a RayCluster or a submitter Pod of this name would belong to."""
    generated = _GENERATED.fullmatch(name)
    return generated[1] if generated else None


def get_workload_owner(name: str) -> tuple[str, str] | None:
    """Return the kind, in lower case, and the name of the object that Kueue made a Workload for."""
    match = _WORKLOAD.fullmatch(name)
    return (match[1], match[2]) if match else None


def list_prefixes(name: str) -> list[str]:
    """Return the names that a generated name may have been made from, the longest first."""
    return [name[: dash.start()] for dash in re.finditer("-", name[:_MAX_NAME_CHARACTERS])][::-1]
