"""Reads from a Pod of KubeRay's operator where it listens, and what it runs with."""

import msgspec

from advisor.knowledge.command_line import flag_values
from advisor.knowledge.defaults import CONTAINER_NAME, OPERATOR_IMAGE
from advisor.model.inputs.source_data import Setup
from advisor.sources.kubernetes.deployment import Container, Pod
from advisor.sources.kubernetes.kinds import OperatorProcess
from advisor.sources.text.json_text import decode_json


class _Status(msgspec.Struct):
    address: str = msgspec.field(default="", name="podIP")


class _RunningPod(Pod, frozen=True):
    status: _Status | None = None


def read_operator_process(body: bytes | msgspec.Raw) -> OperatorProcess | None:
    """Return the operator's process in a Pod; None if the Pod has no container."""
    pod = decode_json(body, _RunningPod)
    if pod is None or not pod.spec.containers:
        return None
    containers = pod.spec.containers
    container = next(filter(_is_operator, containers), containers[0])
    command, args = container.command or (), container.args or ()
    return OperatorProcess(
        address="" if pod.status is None else pod.status.address,
        metrics_port=container.find_metrics_port(flag_values((*command[1:], *args)).get("metrics-addr", "")),
        setup=Setup(
            version=container.image_tag.removeprefix("v") or None,
            args=(*command, *args),
            container=container.name,
            container_index=containers.index(container),
            command_length=len(command),
            has_sidecar=pod.has_sidecar or None,
            switches=container.read_switches(),
            metrics_probe_seconds=container.metrics_probe_seconds,
        ),
        limits=container.parse_limits(),
    )


def _is_operator(container: Container) -> bool:
    return container.name == CONTAINER_NAME or OPERATOR_IMAGE.fullmatch(container.image) is not None
