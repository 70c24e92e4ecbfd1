"""What a Pod's spec sets that may matter for the step at which it waits; only `why` decodes this much of it.

KubeRay's own commands are those of ray-project/kuberay, ray-operator/controllers/ray/common/{pod,job}.go.
"""

import re
from collections.abc import Iterator
from typing import Final, NamedTuple

import msgspec

from advisor.model.inputs.ray_state import INIT_CONTAINER
from advisor.model.reason import SpecCheck, Statement, StatementSource
from advisor.sources.kubernetes.kinds import ObservedObject
from advisor.sources.logs.ray.log_lines import quote_line
from advisor.sources.text.json_text import decode_json

_MAX_CHARACTERS: Final = 160
_SHELL: Final = re.compile(r"(?:/[\w/]+/)?(?:ba)?sh(?: -\w+| --)+ ")
_RAY_START: Final = re.compile(r"(?:&&|;)?\s*(?:ulimit -n \S+; )?ray start ")
"""KubeRay appends this to the user's command."""
_ADDRESS_OPTION: Final = re.compile(r"--(?:address|port|dashboard-port|dashboard-host)=(?!0\.0\.0\.0)\S+")
_ROUTING_VARIABLE: Final = re.compile(r"(?i:(?:https?|grpc|all|no)_proxy)|RAY_API_SERVER_ADDRESS")


class _Variable(msgspec.Struct):
    name: str = ""
    value: str = ""


class _Exec(msgspec.Struct):
    command: list[str] | None = None


class _Probe(msgspec.Struct):
    exec: _Exec | None = None


class _Container(msgspec.Struct, rename="camel"):
    name: str = ""
    command: list[str] | None = None
    args: list[str] | None = None
    env: list[_Variable] | None = None
    readiness_probe: _Probe | None = None
    liveness_probe: _Probe | None = None
    startup_probe: _Probe | None = None


class _Claim(msgspec.Struct, rename="camel"):
    claim_name: str = ""


class _Volume(msgspec.Struct, rename="camel"):
    name: str = ""
    persistent_volume_claim: _Claim | None = None
    ephemeral: _Claim | None = None


class _Spec(msgspec.Struct, rename="camel"):
    node_name: str = ""
    node_selector: dict[str, str] | None = None
    priority_class_name: str = ""
    runtime_class_name: str = ""
    dns_policy: str = "ClusterFirst"
    host_network: bool = False
    containers: list[_Container] | None = None
    init_containers: list[_Container] | None = None
    volumes: list[_Volume] | None = None


class _Pod(msgspec.Struct):
    spec: _Spec


class PodSettings(NamedTuple):
    """The settings as statements that hold nothing up, and the names of the Pod's PersistentVolumeClaims."""

    statements: tuple[Statement, ...] = ()
    claims: tuple[str, ...] = ()


def read_pod_settings(body: bytes | msgspec.Raw, pod: ObservedObject) -> PodSettings:
    """Return the settings of a Pod that differ from what KubeRay and Kubernetes set by themselves."""
    decoded = decode_json(body, _Pod)
    if decoded is None:
        return PodSettings()
    is_scheduled = pod.pod_start is not None and pod.pod_start.scheduled is not None
    texts = _list_program_settings(decoded.spec, pod) if is_scheduled else _list_placement_settings(decoded.spec)
    statements = (
        Statement(
            source=StatementSource.SPEC, reason=SpecCheck.SETTING.value, message=quote_line(text, _MAX_CHARACTERS)
        )
        for text in texts
    )
    return PodSettings(tuple(statements), tuple(_list_claims(decoded.spec, pod.name)))


def _list_claims(spec: _Spec, pod_name: str) -> Iterator[str]:
    for volume in spec.volumes or ():
        if volume.persistent_volume_claim is not None:
            yield volume.persistent_volume_claim.claim_name
        elif volume.ephemeral is not None:
            yield f"{pod_name}-{volume.name}"


def _list_placement_settings(spec: _Spec) -> Iterator[str]:
    selector = ", ".join(f"{label}={value}" for label, value in (spec.node_selector or {}).items())
    settings = {"nodeName": spec.node_name, "nodeSelector": selector, "priorityClassName": spec.priority_class_name}
    yield from (f"{name} {value}" for name, value in settings.items() if value)


def _list_program_settings(spec: _Spec, pod: ObservedObject) -> Iterator[str]:
    """Yield the Pod's network, and the settings of the container that has a statement, else of the first."""
    if spec.dns_policy != "ClusterFirst":
        yield f"dnsPolicy {spec.dns_policy}"
    if spec.host_network:
        yield "hostNetwork"
    if spec.runtime_class_name:
        yield f"runtimeClassName {spec.runtime_class_name}"
    named = {statement.about for statement in pod.statements if statement.source is StatementSource.CONTAINER}
    containers = (*(spec.init_containers or ()), *(spec.containers or ()))
    container = next((container for container in containers if container.name in named), None)
    container = container or next(iter(spec.containers or ()), _Container())
    yield from _list_command_settings(container)
    for variable in container.env or ():
        if _ROUTING_VARIABLE.fullmatch(variable.name):
            yield f"{variable.name}={variable.value}" if variable.value else variable.name
    probes = (container.startup_probe, container.liveness_probe, container.readiness_probe)
    for command in (" ".join(probe.exec.command or ()) for probe in probes if probe and probe.exec):
        if "healthz" not in command:  # as in all of KubeRay's own
            yield f"the probe `{command}`"


def _list_command_settings(container: _Container) -> Iterator[str]:
    """Yield the user's part of a command, and the addresses that `ray start` is given."""
    command = " ".join((*(container.command or ()), *(container.args or ())))
    if container.name == INIT_CONTAINER or "ray job submit" in command:
        return
    shell = _SHELL.match(command)
    own, *ray_start = _RAY_START.split(" ".join(command[shell.end() if shell else 0 :].split()), maxsplit=1)
    if own.strip():
        yield f"the command `{own.strip()}`{' before `ray start`' if ray_start else ''}"
    yield from _ADDRESS_OPTION.findall(" ".join(ray_start))
