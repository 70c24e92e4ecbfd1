"""Finds the containers in a rendered chart, and reads their settings as the product would."""

import re
from pathlib import Path
from typing import Final

import click

from advisor.cli.commands import cli
from advisor.cli.serving.sidecar import _settings
from advisor.service.configuration.settings import Config, load_config
from advisor.sidecar.settings import Settings
from lab.manifests import named
from tests.chart.helm import Manifest

POD_IPS: Final = "10.1.2.3,fd00::7"


def deployments(manifests: tuple[Manifest, ...], component: str) -> list[Manifest]:
    """Return the Deployments of one component of the chart."""
    return [
        manifest
        for manifest in manifests
        if manifest["kind"] == "Deployment"
        and manifest["metadata"]["labels"]["app.kubernetes.io/component"] == component
    ]


def get_main_container(deployment: Manifest) -> Manifest:
    container: Manifest = deployment["spec"]["template"]["spec"]["containers"][0]
    return container


def expand_environment(container: Manifest) -> dict[str, str]:
    """Return a container's environment, expanding ``$(NAME)`` as the kubelet does."""
    found: dict[str, str] = {}
    for variable in container.get("env", []):
        value = (
            POD_IPS if variable.get("valueFrom") == {"fieldRef": {"fieldPath": "status.podIPs"}} else variable["value"]
        )
        found[variable["name"]] = re.sub(r"\$\((\w+)\)", lambda match: found[match[1]], value)
    return found


def configuration(manifests: tuple[Manifest, ...], folder: Path) -> tuple[list[str], Config]:
    """Write the ConfigMap to ``folder``; return the service's arguments and configuration."""
    (deployment,) = deployments(manifests, "service")
    container = get_main_container(deployment)
    spec = deployment["spec"]["template"]["spec"]
    mounted = {mount["mountPath"]: mount["name"] for mount in container["volumeMounts"]}
    (volume,) = [volume for volume in spec["volumes"] if volume["name"] == mounted["/etc/kuberay-advisor"]]
    texts = named(manifests, "ConfigMap", volume["configMap"]["name"])["data"]
    for name, text in texts.items():
        (folder / name).write_text(text, encoding="utf-8")
    arguments = [argument.replace("/etc/kuberay-advisor", str(folder)) for argument in container["args"]]
    environ = {
        name: value for name, value in expand_environment(container).items() if name.startswith("KUBERAY_ADVISOR_")
    }
    return arguments, load_config(folder / "config.toml", environ, {})


def sidecar_settings(container: Manifest) -> Settings:
    """Parse a container's arguments as the sidecar command does."""
    # Click caches a command's help option on first use; without the group's settings it would lack -h in later tests.
    root = click.Context(cli, **cli.context_settings)
    command = cli.get_command(root, "sidecar")
    assert command is not None
    assert container["args"][0] == "sidecar"
    context = command.make_context("sidecar", list(container["args"][1:]), parent=root)
    return _settings(dict(context.params))
