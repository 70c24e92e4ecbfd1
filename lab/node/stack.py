"""Prometheus Operator, Prometheus and Alertmanager as Pods of the node."""

import json
import shutil
from collections.abc import Callable
from pathlib import Path
from string import Template
from typing import Any, Final
from urllib.parse import urlencode

from fakes.processes import wait_until
from lab.binaries import BuildError, Module, Toolbox, build, build_module, cache_folder
from lab.manifests import read_all
from lab.node.deploy import apply, push
from lab.node.images import RECIPES, Image
from lab.node.machine import REGISTRY, Node
from lab.prebuilt import Prebuilt
from lab.prometheus_operator import KINDS, read_definitions

# Debian's Prometheus and the lab's own are built without the discovery of Kubernetes.
_PROMETHEUS: Final = Prebuilt(
    "prometheus", "2.34.0", "8fa3d0b91d722c2e98ce9f74f497f9e5a7134f60cd9454766a84bd887b948954"
)
_MODULE: Final = Module("stack", {"prometheus": ""}, {}, prebuilt={"prometheus": _PROMETHEUS})
_ALERTMANAGER: Final = "prometheus-alertmanager"
_NAMESPACE: Final = "monitoring"
_PROMETHEUS_PATH: Final = f"/api/v1/namespaces/{_NAMESPACE}/pods/prometheus-prom-0:9090/proxy"
_START_SECONDS: Final = 300


def make_stack_image(base: Image, say: Callable[[str], None]) -> tuple[Image, Toolbox]:
    """Build or fetch the programs, and return their image and the lab's toolbox.

    Raises:
        BuildError: a program is missing and cannot be built.
    """
    if (alertmanager := shutil.which(_ALERTMANAGER)) is None:
        raise BuildError(f"not installed: {_ALERTMANAGER}; run: make lab-node-install")
    tools = build(say, only=("prometheus-operator",))
    files = {
        ".": RECIPES / "stack",
        "templates": Path("/usr/share/prometheus/alertmanager"),
        f"bin/{_ALERTMANAGER}": Path(alertmanager),
        "bin/prometheus": build_module(_MODULE, say, cache_folder(), compiles=False) / "prometheus",
        **{f"bin/{name}": tools.path(name) for name in ("prometheus-operator", "prometheus-config-reloader")},
    }
    return Image("stack", files, {"BASE_IMAGE": base.reference()}), tools


def install_stack(node: Node, tools: Toolbox, image: Image) -> None:
    """Install or update the stack, and wait until Prometheus answers."""
    push(node, image, image.tag())
    apply(node, read_definitions(tools.path("prometheus-operator-crds"), KINDS))
    node.run("kubectl", "wait", "crds", "--all", "--for=condition=Established")
    template = Template(Path(__file__).with_name("stack.yaml").read_text(encoding="utf-8"))
    text = template.substitute(image=f"{REGISTRY}/{image.name}:{image.tag()}", version=_PROMETHEUS.version)
    apply(node, read_all(text), _NAMESPACE)
    ready = f"--raw={_PROMETHEUS_PATH}/-/ready"
    wait_until("Prometheus", lambda: bool(node.try_run("kubectl", "get", ready)), _START_SECONDS, pause=5.0)


def query_prometheus(node: Node, expr: str) -> list[dict[str, Any]]:
    """Return the series of an instant query; an invalid one raises a LabError."""
    answer = node.run("kubectl", "get", f"--raw={_PROMETHEUS_PATH}/api/v1/query?{urlencode({'query': expr})}")
    series: list[dict[str, Any]] = json.loads(answer)["data"]["result"]
    return series
