"""Contradictions in the spec of a Ray object, as statements; there are no rules of style.

What KubeRay rejects is from ray-project/kuberay, ray-operator/controllers/ray/utils/validation.go, and the release
named is the first tag that has the check. The serve port is from common/service.go, and the need for a CPU amount
from ray-project/ray, python/ray/autoscaler/_private/kuberay/autoscaling_config.py.
"""

import re
from collections.abc import Iterator
from typing import Any, Final

import msgspec

from advisor.manifests.quantity import parse_kubernetes_quantity
from advisor.model.inputs.ray_state import HEAD_GROUP, NodeGroup, Scaling
from advisor.model.reason import SpecCheck, Statement, StatementSource
from advisor.sources.kubernetes.objects.job_plan import JobSpec
from advisor.sources.kubernetes.objects.statuses import RayStatus, cut_message
from advisor.sources.logs.ray.cluster_spec import ClusterSpec, HeadGroupSpec, parse_custom_resources

_MAX_NAME_CHARACTERS: Final = {"RayCluster": 53, "RayJob": 47, "RayService": 47}
_PROBED_PORTS: Final = {"dashboard-port": "8265", "dashboard-agent-listen-port": "52365"}
_SERVE_PORT: Final = re.compile(r"serve(?:-.*)?")
_DETECTED: Final = frozenset({"CPU", "memory"})
"""Ray measures these if the spec does not state them."""
_MAX_STATEMENTS: Final = 5


class _SubmitterContainer(msgspec.Struct):
    command: list[Any] | None = None


class _SubmitterPodSpec(msgspec.Struct):
    containers: list[_SubmitterContainer] | None = None


class _SubmitterTemplate(msgspec.Struct):
    spec: _SubmitterPodSpec | None = None


class RaySpec(JobSpec, rename="camel"):
    """What is read of the spec of a RayCluster, a RayJob or a RayService."""

    managed_by: str | None = None
    submission_mode: str | None = None
    cluster_selector: dict[str, str] | None = None
    ray_cluster_spec: ClusterSpec | None = None
    ray_cluster_config: ClusterSpec | None = None
    entrypoint_num_cpus: float | None = None
    entrypoint_num_gpus: float | None = None
    entrypoint_resources: str | None = None
    backoff_limit: int | None = None
    serve_service: dict[str, Any] | None = None
    submitter_pod_template: _SubmitterTemplate | None = None

    @property
    def has_own_submitter(self) -> bool:
        """Whether the submitter has a command. KubeRay gives its own only to a first container that has none."""
        pod = (self.submitter_pod_template or _SubmitterTemplate()).spec
        return bool(pod and pod.containers and pod.containers[0].command)


def check_spec(kind: str, name: str, spec: RaySpec, status: RayStatus | None) -> list[Statement]:
    """Return the contradictions of a spec; one that does not hold the object up now is a remark."""
    state = status.any_state if status else None
    if status is not None and state == "Failed":
        return _check_deletion_rules(spec, status)
    if state == "Complete" or (spec.suspend and state):
        return []
    cluster = spec.ray_cluster_spec or spec.ray_cluster_config or spec
    faults = list(_check_cluster(cluster))
    if spec.ray_cluster_spec is not None and all(group.get_container() for _, group, _ in _list_groups(cluster)):
        faults += _check_entrypoint(spec, cluster.make_scaling() or Scaling())
    if spec.ray_cluster_config is not None and spec.serve_service is None:
        faults += _check_serve_port(cluster.head_group_spec or HeadGroupSpec())
    if status is None or status == RayStatus():  # otherwise KubeRay has accepted the spec, or says why not
        faults += ((SpecCheck.REJECTED, text) for text in _list_rejections(kind, name, spec, cluster))
    is_working = status is not None and (state == "ready" or (kind != "RayCluster" and status.is_working))
    is_pending = status is not None and status.job_status == "PENDING"
    return [
        Statement(
            source=StatementSource.SPEC,
            reason=SpecCheck.REMARK if is_working and not (is_pending and check is SpecCheck.ENTRYPOINT) else check,
            message=cut_message(message),
        )
        for check, message in faults[:_MAX_STATEMENTS]
        if not (is_working and check is SpecCheck.PROBED_PORT)
    ]


def _check_deletion_rules(spec: RaySpec, status: RayStatus) -> list[Statement]:
    """Return a statement if all rules of a failed RayJob wait for its job's end, which KubeRay no longer asks for."""
    rules = spec.deletion_strategy.deletion_rules if spec.deletion_strategy else None
    if not rules or status.job_status in ("SUCCEEDED", "FAILED"):
        return []
    if any(rule.condition and rule.condition.job_deployment_status for rule in rules):
        return []
    message = f"none of its deletionRules matches, since its jobStatus stays {status.job_status or 'empty'}"
    return [Statement(source=StatementSource.SPEC, reason=SpecCheck.NO_DELETION, message=cut_message(message))]


def _list_groups(cluster: ClusterSpec) -> Iterator[tuple[str, HeadGroupSpec, int]]:
    """Yield each group with its name for people, and its number of Pods."""
    if cluster.head_group_spec is not None:
        yield "the head", cluster.head_group_spec, 1
    for group in cluster.worker_group_specs or ():
        yield f"worker group {group.group_name}".strip(), group, group.make_group().pods


def _check_cluster(cluster: ClusterSpec) -> Iterator[tuple[SpecCheck, str]]:
    for name, group, pods in _list_groups(cluster):
        container, parameters = group.get_container(), group.ray_start_params or {}
        if container is None:  # of a patch, or cut off
            continue
        limit = container.get_limit("memory")
        store_bytes = parse_kubernetes_quantity(parameters.get("object-store-memory")) or 0.0
        if store_bytes > (parse_kubernetes_quantity(limit) or store_bytes):
            message = (
                f"{name} has an object-store-memory of {store_bytes:,.0f} bytes, above its memory limit of {limit}"
            )
            yield SpecCheck.OBJECT_STORE if pods else SpecCheck.REMARK, message
        if cluster.enable_in_tree_autoscaling and "CPU" not in dict(group.list_resources()):
            yield SpecCheck.NO_CPU, f"enableInTreeAutoscaling is set, and {name} states no amount of CPU"
        for key, usual in _PROBED_PORTS.items():
            is_probed = container.readiness_probe is None and (name == "the head" or key != "dashboard-port")
            if is_probed and str(parameters.get(key, usual)) != usual:
                yield SpecCheck.PROBED_PORT, f"{name} sets {key}, and has KubeRay's probes"
    for worker in cluster.worker_group_specs or ():
        if worker.max_replicas is not None and (worker.replicas or 0) > worker.max_replicas:
            counts = f"replicas {worker.replicas} above maxReplicas {worker.max_replicas}"
            yield SpecCheck.REMARK, f"worker group {worker.group_name} has {counts}, so it gets {worker.max_replicas}"


def _check_entrypoint(spec: RaySpec, scaling: Scaling) -> Iterator[tuple[SpecCheck, str]]:
    """Yield a fault if the job's driver fits on no node that the cluster has or can get."""
    fields = {"CPU": "entrypointNumCpus", "GPU": "entrypointNumGpus"}
    asked = {"CPU": spec.entrypoint_num_cpus, "GPU": spec.entrypoint_num_gpus}
    asked |= {name: parse_kubernetes_quantity(text) for name, text in parse_custom_resources(spec.entrypoint_resources)}
    # Ray adds the resources of nodes and accelerators by itself.
    needs = {
        name: amount for name, amount in asked.items() if amount and not re.match(r"node:|accelerator_|TPU-", name)
    }
    groups = [group for group in scaling.groups if group.pods or (scaling.has_autoscaler and group.max_pods != 0)]
    if not needs or not groups or any(_fits(group, needs) for group in groups):
        return
    wanted = " and ".join(
        f"{fields[name]} is {amount:g}" if name in fields else f"entrypointResources has {amount:g} {name}"
        for name, amount in needs.items()
    )
    nearest = max(groups, key=lambda group: sum(min(1.0, dict(group.resources).get(n, 0) / needs[n]) for n in needs))
    offer = " and ".join(f"{dict(nearest.resources).get(name, 0):g} {name}" for name in needs)
    who = "the head" if nearest.name == HEAD_GROUP else f"worker group {nearest.name}"
    yield SpecCheck.ENTRYPOINT, f"{wanted}, which no node of the cluster offers; the nearest is {who}, with {offer}"


def _fits(group: NodeGroup, needs: dict[str, float]) -> bool:
    offers = dict(group.resources)
    return all(offers.get(name, amount if name in _DETECTED else 0.0) >= amount for name, amount in needs.items())


def _check_serve_port(head: HeadGroupSpec) -> Iterator[tuple[SpecCheck, str]]:
    container = head.get_container()
    names = [port.name or "" for port in (container.ports if container else None) or ()]
    if names and not any(map(_SERVE_PORT.fullmatch, names)):  # without any ports, KubeRay adds the usual ones
        yield SpecCheck.SERVE_PORT, "the head's container lists ports, and none is named serve"


def _list_rejections(kind: str, name: str, spec: RaySpec, cluster: ClusterSpec) -> Iterator[str]:
    is_job, is_kept = kind == "RayJob", not spec.shutdown_after_job_finishes
    inverted = [
        group.group_name
        for group in cluster.worker_group_specs or ()
        if group.max_replicas is not None and (group.min_replicas or 0) > group.max_replicas
    ]
    longest = _MAX_NAME_CHARACTERS[kind]
    rules = (
        ("1.4", len(name) > longest, f"a name of more than {longest} characters"),
        ("1.6", inverted, f"minReplicas above maxReplicas, as in worker group {', '.join(inverted[:1])}"),
        ("1.1", is_job and spec.suspend and is_kept, "suspend without shutdownAfterJobFinishes"),
        ("1.1", spec.suspend and spec.cluster_selector, "suspend together with clusterSelector"),
        (
            "1.4",
            is_kept and (spec.ttl_seconds_after_finished or 0) > 0,
            "ttlSecondsAfterFinished without shutdownAfterJobFinishes",
        ),
        ("1.6", spec.cluster_selector and (spec.backoff_limit or 0) > 0, "backoffLimit together with clusterSelector"),
    )
    return (f"KubeRay {release} and later reject {what}" for release, is_broken, what in rules if is_broken)
