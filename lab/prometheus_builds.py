"""The Prometheus programs of this machine: Debian's package, and the lab's newer ones where they are built."""

import functools
from collections.abc import Callable, Mapping
from typing import Final

from fakes.programs import MissingToolError
from fakes.prometheus.tools import Tool, system_tool
from lab.binaries import BuildError, Toolbox, release, toolbox

_MODULE: Final = "github.com/prometheus/prometheus"


def lab_tool(built: Callable[[], Toolbox] = toolbox) -> Tool:
    """Find the lab's build, whose version only its Go module records.

    Raises:
        MissingToolError: it is not built.
    """
    tools = built()
    try:
        prometheus, promtool = tools.path("prometheus"), tools.path("promtool")
    except BuildError as error:
        raise MissingToolError(str(error)) from error
    return Tool("lab", _release(), prometheus, promtool)


def _release() -> str:
    """Release 3.11.2 of Prometheus is release v0.311.2 of its Go module."""
    _, minor, patch = release("prometheus", _MODULE).removeprefix("v").split(".")
    return f"{int(minor) // 100}.{int(minor) % 100}.{patch}"


TOOLS: Final[Mapping[str, Callable[[], Tool]]] = {"system": system_tool, "lab": lab_tool}


@functools.cache
def find(name: str) -> Tool:
    """Find one of ``TOOLS`` by name.

    Raises:
        MissingToolError: it is not on this machine.
    """
    return TOOLS[name]()
