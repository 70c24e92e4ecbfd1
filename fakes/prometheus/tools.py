"""A release of Prometheus, and how to find that of the system."""

import shutil
import subprocess
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from fakes.programs import MissingToolError


@dataclass(frozen=True, slots=True)
class Tool:
    """One Prometheus release: the server and promtool."""

    name: str
    version: str
    prometheus: Path
    promtool: Path

    def __str__(self) -> str:
        return f"Prometheus {self.version} ({self.name})"


def system_tool(which: Callable[[str], str | None] = shutil.which) -> Tool:
    """Find the release on PATH, which ``make system-deps`` installs from Debian.

    Raises:
        MissingToolError: there is none.
    """
    found = [which(program) for program in ("prometheus", "promtool")]
    if None in found:
        raise MissingToolError("no prometheus and promtool on PATH; run: sudo make system-deps")
    prometheus, promtool = (Path(str(path)) for path in found)
    result = subprocess.run([prometheus, "--version"], capture_output=True, text=True, check=True)
    # Releases differ in which stream gets "prometheus, version 2.42.0+ds (branch: ...".
    version = (result.stdout + result.stderr).partition("version ")[2].split()[0].partition("+")[0]
    return Tool("system", version, prometheus, promtool)
