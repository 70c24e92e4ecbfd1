"""Manifests of real Ray, small enough for two cores."""

from typing import Any, Final

from lab.node.cases import RayObject
from lab.node.deploy import RAY_VERSIONS
from lab.node.machine import REGISTRY

_PARAMS: Final = {"num-cpus": "1", "object-store-memory": "100000000"}
_RESOURCES: Final = {"requests": {"cpu": "200m", "memory": "256Mi"}, "limits": {"memory": "3Gi"}}
_SMALL: Final = {"resources": {"requests": {"cpu": "100m"}, "limits": {"memory": "512Mi"}}}
_CLUSTER_KEYS: Final = {"RayJob": "rayClusterSpec", "RayService": "rayClusterConfig"}


def render_ray_object(wanted: RayObject, image: str = "ray") -> dict[str, Any]:
    defaults = {"image": f"{REGISTRY}/{image}:{RAY_VERSIONS[image]}", "resources": _RESOURCES}

    def render_template(*containers: dict[str, Any], **pod: Any) -> dict[str, Any]:
        return {"spec": {"terminationGracePeriodSeconds": 2, "containers": [defaults | c for c in containers], **pod}}

    head = {
        "rayStartParams": _PARAMS | wanted.head_params,
        "template": render_template({"name": "ray-head", **wanted.head_container}, **wanted.head_pod),
    }
    cluster: dict[str, Any] = {"rayVersion": RAY_VERSIONS[image], "headGroupSpec": head, **wanted.cluster}
    if wanted.autoscaler is not None:
        cluster |= {"enableInTreeAutoscaling": True, "autoscalerOptions": _SMALL | wanted.autoscaler}
    if wanted.worker_group is not None:
        group = {
            "groupName": "workers",
            "minReplicas": 0,
            "maxReplicas": 1,
            "rayStartParams": _PARAMS,
            "template": render_template({"name": "ray-worker"}),
        }
        cluster["workerGroupSpecs"] = [group | wanted.worker_group]
    spec = {_CLUSTER_KEYS[wanted.kind]: cluster} if wanted.kind in _CLUSTER_KEYS else cluster
    if wanted.kind == "RayJob":
        containers = [_SMALL | container for container in ({"name": "submitter"}, *wanted.submitter_sidecars)]
        containers[0] |= wanted.submitter_container
        spec["submitterPodTemplate"] = render_template(*containers, restartPolicy="Never")
    return {"apiVersion": "ray.io/v1", "kind": wanted.kind, "metadata": {"name": "demo"}, "spec": spec | wanted.spec}
