"""The releases of Prometheus that tests run on."""

import os
from collections.abc import Callable, Mapping

import pytest

from fakes.programs import MissingToolError
from fakes.prometheus.tools import Tool
from lab.prometheus_builds import find, lab_tool
from tests.support import leave_out


def installed() -> list[object]:
    """Return the releases that tests run on: the system's, and in `make test-all` the lab's if it is built."""
    try:
        lab_tool()
    except MissingToolError:
        return ["system"]
    return ["system", pytest.param("lab", marks=pytest.mark.release)]


def find_or_leave_out(name: str, environ: Mapping[str, str] = os.environ, finder: Callable[[str], Tool] = find) -> Tool:
    """Return one of ``TOOLS``, or leave the test out."""
    try:
        return finder(name)
    except MissingToolError as missing:
        leave_out(environ, str(missing))
