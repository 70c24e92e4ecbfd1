"""Builds the sidecar's container.

Defaults of the API server are written out, so that an object read back from it equals what was injected.
"""

import math
import re
from dataclasses import dataclass
from typing import Final

from advisor.knowledge.defaults import METRICS_PORT
from advisor.manifests.inject.operator import Mount, Workload
from advisor.manifests.inject.options import LOGIN_VOLUME, SIDECAR_NAME, SIDECAR_PORT, Options, parse_mebibytes
from advisor.manifests.quantity import parse_kubernetes_quantity
from advisor.manifests.text_editor import get_items, get_scalar
from advisor.manifests.yaml_tree import Node, Value

PORT_NAME: Final = "advisor"
_ADDRESS: Final = re.compile(r"(?P<host>.*):(?P<port>[0-9]+)")
_WILDCARD_HOSTS: Final = ("", "0.0.0.0", "[::]")  # noqa: S104 - the operator's bind address, not ours
_LOGIN_FOLDER: Final = "/var/run/secrets/kuberay-advisor/login"
_TOKEN: Final = "token"  # noqa: S105 - the name of a file, and the default key of its Secret
_DEFAULT_MEMORY_MEBIBYTES: Final = 128
_MEMORY_SHARE: Final = 2 / 3
"""Share of the container's memory limit at which the sidecar shortens its history."""


@dataclass(frozen=True, slots=True)
class Log:
    """The operator's log file and its volume mount."""

    path: str
    mount: Mount


def metrics_port(workload: Workload, metrics_address: str | None) -> tuple[str, int] | None:
    """Return host and port of the operator's metrics, None if they are off."""
    text = metrics_address or workload.flag("metrics-addr") or f":{METRICS_PORT}"
    address = _ADDRESS.fullmatch(text)
    if address is None or not int(address["port"]):
        return None
    host = address["host"]
    return ("127.0.0.1" if host in _WILDCARD_HOSTS else host), int(address["port"])


def container(
    options: Options, workload: Workload, log: Log, metrics: tuple[str, int] | None, namespaces: tuple[str, ...]
) -> dict[str, Value]:
    """Build the container; empty ``namespaces`` mean all namespaces."""
    mount: dict[str, Value] = {"name": log.mount.volume, "mountPath": log.mount.path, "readOnly": True}
    if log.mount.sub_path is not None:
        mount["subPath"] = log.mount.sub_path
    mounts: list[Value] = [mount]
    if options.login_secret is not None:
        mounts.append({"name": LOGIN_VOLUME, "mountPath": _LOGIN_FOLDER, "readOnly": True})
    restart: dict[str, Value] = {"restartPolicy": "Always"} if options.native else {}
    quantities: Value = {"cpu": options.cpu, "memory": options.memory}
    return {
        "name": SIDECAR_NAME,
        "image": options.image,
        "imagePullPolicy": "IfNotPresent",
        **restart,
        "args": list(_list_arguments(options, workload, log, metrics, namespaces)),
        "ports": [{"name": PORT_NAME, "containerPort": options.port, "protocol": "TCP"}],
        "resources": {"limits": quantities, "requests": quantities},
        "securityContext": _make_security_context(workload),
        "terminationMessagePath": "/dev/termination-log",
        "terminationMessagePolicy": "FallbackToLogsOnError",
        "volumeMounts": mounts,
    }


def make_login_volume(secret: str) -> Value:
    """Build the volume of a Secret's NAME or NAME/KEY; optional, or a missing Secret would stop the operator."""
    name, _, key = secret.partition("/")
    items: Value = [{"key": key or _TOKEN, "path": _TOKEN}]
    return {
        "name": LOGIN_VOLUME,
        "secret": {"secretName": name, "items": items, "defaultMode": 0o644, "optional": True},
    }


def read_login_secret(volume: Node) -> str | None:
    """Return NAME or NAME/KEY of the Secret that gives a volume the token's file; None if no Secret does."""
    name = get_scalar(volume, "secret", "secretName")
    items = get_items(volume, "secret", "items")
    if name is None or not items:
        return name  # a Secret's volume without items has a file for each key, so also the file token
    key = next((get_scalar(item, "key") for item in items if get_scalar(item, "path") == _TOKEN), None)
    if key is None:
        return None
    return name if key == _TOKEN else f"{name}/{key}"


def _list_arguments(
    options: Options, workload: Workload, log: Log, metrics: tuple[str, int] | None, namespaces: tuple[str, ...]
) -> list[str]:
    words = ["sidecar", f"--log-file={log.path}"]
    if metrics is not None:
        words.append(f"--operator-metrics=http://{metrics[0]}:{metrics[1]}/metrics")
    cores = parse_kubernetes_quantity(workload.cpu_limit)
    if cores is not None and cores > 0:
        words.append(f"--operator-cpu-limit={cores:g}")
    words += [f"--namespace={name}" for name in namespaces]
    if options.port != SIDECAR_PORT:
        words.append(f"--listen=0.0.0.0:{options.port}")
    mebibytes = math.floor((parse_mebibytes(options.memory) or 0) * _MEMORY_SHARE)
    if mebibytes != _DEFAULT_MEMORY_MEBIBYTES:
        words.append(f"--memory-limit={mebibytes}")
    if options.login_secret is not None:
        words.append(f"--login-token-file={_LOGIN_FOLDER}/{_TOKEN}")
    return [*words, *options.arguments]


def _make_security_context(workload: Workload) -> dict[str, Value]:
    context: dict[str, Value] = {
        "allowPrivilegeEscalation": False,
        "capabilities": {"drop": ["ALL"]},
        "readOnlyRootFilesystem": True,
        **({} if workload.root else {"runAsNonRoot": True}),
        "seccompProfile": {"type": "RuntimeDefault"},
    }
    for key, value in (("runAsUser", workload.user), ("runAsGroup", workload.group)):
        if value is not None and value.isdigit():
            context[key] = int(value)
    return context
