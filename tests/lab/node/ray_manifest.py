"""Manifests of real Ray, small enough for two cores."""

from typing import Any, Final

from tests.lab.node.cases import RayObject
from tests.lab.node.deploy import RAY_VERSION
from tests.lab.node.machine import REGISTRY

_IMAGE: Final = f"{REGISTRY}/ray:{RAY_VERSION}"
_PARAMS: Final = {"num-cpus": "1", "object-store-memory": "100000000"}
_RESOURCES: Final = {"requests": {"cpu": "200m", "memory": "256Mi"}, "limits": {"memory": "3Gi"}}
_CLUSTER_KEYS: Final = {"RayJob": "rayClusterSpec", "RayService": "rayClusterConfig"}


def render_ray_object(wanted: RayObject) -> dict[str, Any]:
    head = {
        "rayStartParams": _PARAMS | wanted.head_params,
        "template": _render_template({"name": "ray-head", **wanted.head_container}, wanted.head_pod),
    }
    cluster: dict[str, Any] = {"rayVersion": RAY_VERSION, "headGroupSpec": head, **wanted.cluster}
    if wanted.worker_group is not None:
        template = _render_template({"name": "ray-worker"}, {})
        group = {
            "groupName": "workers",
            "minReplicas": 0,
            "maxReplicas": 1,
            "rayStartParams": _PARAMS,
            "template": template,
        }
        cluster["workerGroupSpecs"] = [group | wanted.worker_group]
    spec = {_CLUSTER_KEYS[wanted.kind]: cluster} if wanted.kind in _CLUSTER_KEYS else cluster
    return {"apiVersion": "ray.io/v1", "kind": wanted.kind, "metadata": {"name": "demo"}, "spec": spec | wanted.spec}


def _render_template(container: dict[str, Any], pod: dict[str, Any]) -> dict[str, Any]:
    containers = [{"image": _IMAGE, "resources": _RESOURCES, **container}]
    return {"spec": {"terminationGracePeriodSeconds": 2, "containers": containers, **pod}}
