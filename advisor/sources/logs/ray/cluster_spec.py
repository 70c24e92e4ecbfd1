"""The part of a RayCluster's spec that says which Ray resources its groups offer.

It follows ray-project/kuberay, ray-operator/controllers/ray/common/pod.go (generateContainerStartCommand), and
ray-project/ray, python/ray/autoscaler/_private/kuberay/autoscaling_config.py.
"""

import math
import re
from functools import lru_cache
from typing import Any, Final

import msgspec

from advisor.manifests.quantity import parse_kubernetes_quantity
from advisor.model.inputs.ray_state import HEAD_GROUP, NodeGroup, Scaling

_CONTAINER_RESOURCES: Final = (
    (re.compile(r"cpu"), "CPU"),
    (re.compile(r"memory"), "memory"),
    (re.compile(r".*gpu|nvidia\.com/mig-\d+g\.\d+gb"), "GPU"),
    (re.compile(r"google\.com/tpu"), "TPU"),
    (re.compile(r"aws\.amazon\.com/neuroncore"), "neuron_cores"),
)
_START_PARAMETERS: Final = {"num-cpus": "CPU", "num-gpus": "GPU", "memory": "memory"}
_CUSTOM_RESOURCE: Final = re.compile(r"""([\w./:-]{1,200})\\*["']\s*:\s*([\d.e]+)""")
"""An entry of the parameter ``resources``, which is JSON within one or two layers of a shell's quotes."""
_UNLIMITED: Final = 2**31 - 1
_MAX_TO_DELETE: Final = 20


def parse_custom_resources(value: object) -> list[tuple[str, str]]:
    """Return the names and amounts in a JSON object of Ray resources."""
    return _CUSTOM_RESOURCE.findall(str(value))


class _Resources(msgspec.Struct):
    limits: dict[str, Any] | None = None
    requests: dict[str, Any] | None = None


class _Port(msgspec.Struct):
    name: str | None = None


class _Probe(msgspec.Struct):
    pass


class _Container(msgspec.Struct, rename="camel"):
    resources: _Resources | None = None
    ports: list[_Port] | None = None
    readiness_probe: _Probe | None = None

    def get_limit(self, name: str) -> object:
        return ((self.resources or _Resources()).limits or {}).get(name)


class _PodSpec(msgspec.Struct):
    containers: list[_Container] | None = None


class _Template(msgspec.Struct):
    spec: _PodSpec | None = None


class HeadGroupSpec(msgspec.Struct, rename="camel"):
    """What all groups have; Ray runs in the first container."""

    ray_start_params: dict[str, Any] | None = None
    resources: dict[str, Any] | None = None
    template: _Template | None = None

    def get_container(self) -> _Container | None:
        """Return Ray's container."""
        containers = self.template.spec.containers if self.template and self.template.spec else None
        return containers[0] if containers else None

    def list_resources(self) -> tuple[tuple[str, float], ...]:
        """Return the Ray resources of one Pod; each source overrides the one before."""
        own = (self.get_container() or _Container()).resources or _Resources()
        parameters = self.ray_start_params or {}
        stated = [
            (name, value)
            for key, value in (*(own.requests or {}).items(), *(own.limits or {}).items())
            for pattern, name in _CONTAINER_RESOURCES
            if pattern.fullmatch(key) and parse_kubernetes_quantity(value)
        ]
        stated += [(name, parameters[key]) for key, name in _START_PARAMETERS.items() if key in parameters]
        stated += parse_custom_resources(parameters.get("resources"))
        stated += [({"cpu": "CPU", "gpu": "GPU"}.get(key, key), value) for key, value in (self.resources or {}).items()]
        amounts = {name: parse_kubernetes_quantity(value) for name, value in stated}
        return tuple(sorted((name, float(math.ceil(amount))) for name, amount in amounts.items() if amount is not None))


class _ScaleStrategy(msgspec.Struct, rename="camel"):
    workers_to_delete: list[str] | None = None


class WorkerGroupSpec(HeadGroupSpec, rename="camel"):
    """One worker group."""

    group_name: str = ""
    replicas: int | None = None
    min_replicas: int | None = None
    max_replicas: int | None = None
    num_of_hosts: int | None = None
    suspend: bool | None = None
    scale_strategy: _ScaleStrategy | None = None

    def make_group(self) -> NodeGroup:
        """Count its Pods as KubeRay does (controllers/ray/utils, GetWorkerGroupDesiredReplicas)."""
        hosts = 0 if self.suspend else 1 if self.num_of_hosts is None else self.num_of_hosts
        maximum = _UNLIMITED if self.max_replicas is None else self.max_replicas
        return NodeGroup(
            name=self.group_name,
            resources=self.list_resources(),
            pods=min(max(self.replicas or 0, self.min_replicas or 0), maximum) * hosts,
            max_pods=None if maximum >= _UNLIMITED and hosts else maximum * hosts,
            to_delete=tuple((self.scale_strategy or _ScaleStrategy()).workers_to_delete or ())[:_MAX_TO_DELETE],
            is_suspended=bool(self.suspend),
        )


class ClusterSpec(msgspec.Struct, rename="camel"):
    """The spec of a RayCluster."""

    head_group_spec: HeadGroupSpec | None = None
    worker_group_specs: list[WorkerGroupSpec] | None = None
    enable_in_tree_autoscaling: bool | None = None
    suspend: bool | None = None

    def make_scaling(self) -> Scaling | None:
        """Return its groups; None if it has none, as the other kinds."""
        if self.head_group_spec is None and self.worker_group_specs is None:
            return None
        head = self.head_group_spec or HeadGroupSpec()
        workers = (group.make_group() for group in self.worker_group_specs or ())
        port = str((head.ray_start_params or {}).get("dashboard-port"))
        scaling = Scaling(
            groups=(NodeGroup(name=HEAD_GROUP, resources=head.list_resources()), *workers),
            has_autoscaler=bool(self.enable_in_tree_autoscaling),
            dashboard_port=int(port) if re.fullmatch(r"[0-9]{1,5}", port) else Scaling().dashboard_port,
        )
        return _share(scaling)


@lru_cache(maxsize=1024)
def _share(scaling: Scaling) -> Scaling:
    """Return a shared copy, since thousands of RayClusters may come from one template."""
    return scaling
