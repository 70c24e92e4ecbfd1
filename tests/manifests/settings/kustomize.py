"""Writes the operator's Deployment, and builds folders with the real Kustomize."""

import subprocess
from pathlib import Path

import yaml

from tests.chart.helm import find_helm
from tests.manifests.inject.manifests import deployment
from tests.support import find_tool


def write_operator(args: list[str] | None, **more: object) -> str:
    """Return the YAML of the operator's Deployment with these arguments."""
    return yaml.dump(deployment(container={"args": args} if args else {}, **more))


def build(folder: Path, files: dict[str, str]) -> str:
    """Write the files into the folder, and return what Kustomize builds from its subfolder `top`."""
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    command = [find_tool("kustomize"), "build", "--enable-helm", "--helm-command", find_helm(), folder / "top"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout
