"""Run a real Helm on this tree's chart."""

import functools
import json
import os
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final

import yaml

from fakes.paths import ROOT
from lab.binaries import BuildError, toolbox
from tests.support import FAST_GO, leave_out

CHART: Final = ROOT / "helm" / "kuberay-advisor"
SETS: Final = tuple(sorted(path.name.removesuffix("-values.yaml") for path in (CHART / "ci").glob("*-values.yaml")))
"""Names of the values sets in ci/; each mode has at least one."""

Manifest = dict[str, Any]


def find_helm() -> Path:
    """Return the lab's helm; skip the test if it is not built."""
    try:
        return toolbox().path("helm")
    except BuildError:
        leave_out(os.environ, "helm is not built; run: make chart-tools")


def values_path(name: str) -> Path:
    return CHART / "ci" / f"{name}-values.yaml"


class Helm:
    """Runs helm without a cluster, and without the user's settings.

    Args:
        program: path of helm.
        folder: directory for its caches and settings.
    """

    def __init__(self, program: Path, folder: Path) -> None:
        self._program, self._folder = program, folder
        self._texts: dict[tuple[str, ...], str] = {}
        self._rendered: dict[str, tuple[Manifest, ...]] = {}

    def run(self, *arguments: str, code: int = 0) -> subprocess.CompletedProcess[str]:
        """Run helm and assert its exit code."""
        environ = {"PATH": os.environ["PATH"], **FAST_GO} | {
            f"HELM_{what}_HOME": str(self._folder / what.lower()) for what in ("CACHE", "CONFIG", "DATA")
        }
        done = subprocess.run(
            [self._program, *arguments], env=environ, cwd=ROOT, capture_output=True, text=True, check=False
        )
        assert done.returncode == code, done.stdout + done.stderr
        return done

    def text(self, name: str, *more: str, release: str = "advisor", namespace: str = "ray") -> str:
        """Return the output of ``helm template`` for a values set; rendered once."""
        arguments = (release, str(CHART), f"--namespace={namespace}", f"--values={values_path(name)}", *more)
        if arguments not in self._texts:
            self._texts[arguments] = self.run("template", *arguments).stdout
        return self._texts[arguments]

    def manifests(self, name: str) -> tuple[Manifest, ...]:
        """The objects of a values set; parsed once."""
        if name not in self._rendered:
            self._rendered[name] = parsed(self.text(name))
        return self._rendered[name]

    def rendered(self, values: Mapping[str, object], more: Sequence[str] = (), **where: str) -> tuple[Manifest, ...]:
        """Render the default values with overrides and extra helm arguments."""
        return parsed(self.text("default", *_set(values), *more, **where))

    def refused(self, values: Mapping[str, object]) -> str:
        """Return helm's error message for invalid values."""
        return self.run("template", "advisor", str(CHART), *_set(values), code=1).stderr

    def notes(self, name: str, *more: str) -> str:
        """Return the notes that helm prints after an installation."""
        done = self.run(
            *(
                "install",
                "advisor",
                str(CHART),
                "--namespace=ray",
                f"--values={values_path(name)}",
                "--dry-run=client",
            ),
            *more,
        )
        return done.stdout.partition("\nNOTES:\n")[2]


def _set(values: Mapping[str, object]) -> list[str]:
    return [f"--set-json={name}={json.dumps(value)}" for name, value in values.items()]


def parsed(text: str) -> tuple[Manifest, ...]:
    # Use the faster C loader if it is available.
    loader = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
    return tuple(manifest for manifest in yaml.load_all(text, Loader=loader) if manifest)


@functools.cache
def plain_values() -> Any:
    return yaml.safe_load((CHART / "values.yaml").read_text(encoding="utf-8"))
