from pathlib import Path

import pytest

from fakes.paths import ROOT
from fakes.programs import MissingToolError
from fakes.prometheus.tools import Tool, system_tool
from lab.binaries import Toolbox
from lab.prometheus_builds import find, lab_tool
from tests.prometheusserver.tools import find_or_leave_out

NOT_BUILT = Toolbox({})


def write_script(folder: Path, name: str, script: str) -> str:
    path = folder / name
    path.write_text(f"#!/bin/sh\n{script}\n", encoding="utf-8")
    path.chmod(0o755)
    return str(path)


def missing(name: str) -> Tool:
    raise MissingToolError(f"no {name}; get it")


@pytest.mark.parametrize("stream", ["1", "2"])
def test_system_version_is_read_from_either_stream(tmp_path: Path, stream: str) -> None:
    says = f'echo "prometheus, version 2.42.0+ds (branch: debian/sid, revision: 1)" >&{stream}'
    paths = {name: write_script(tmp_path, name, says) for name in ("prometheus", "promtool")}
    assert system_tool(paths.get) == Tool("system", "2.42.0", tmp_path / "prometheus", tmp_path / "promtool")


@pytest.mark.parametrize("there", [[], ["prometheus"], ["promtool"]])
def test_missing_program_gives_install_hint(there: list[str]) -> None:
    with pytest.raises(MissingToolError, match="make system-deps"):
        system_tool({name: f"/bin/{name}" for name in there}.get)


def test_lab_version_comes_from_its_module(tmp_path: Path) -> None:
    """The lab's binaries do not report a version."""
    tool = lab_tool(lambda: Toolbox({name: tmp_path / name for name in ("prometheus", "promtool")}))
    assert tool.version.startswith("3.")
    assert tool.prometheus == tmp_path / "prometheus"
    assert str(tool) == f"Prometheus {tool.version} (lab)"


def test_unbuilt_lab_gives_build_hint() -> None:
    with pytest.raises(MissingToolError, match="make lab-build"):
        lab_tool(lambda: NOT_BUILT)


def test_missing_tool_skips_with_its_reason() -> None:
    with pytest.raises(pytest.skip.Exception, match="no system; get it"):
        find_or_leave_out("system", {}, missing)


def test_missing_system_tool_fails_in_ci() -> None:
    with pytest.raises(pytest.fail.Exception, match="no system; get it"):
        find_or_leave_out("system", {"CI": "true"}, missing)


def test_each_tool_has_its_major_version(prometheus_tool: Tool) -> None:
    assert find(prometheus_tool.name) == prometheus_tool
    assert prometheus_tool.version.split(".")[0] in {"system": ("2", "3"), "lab": ("3",)}[prometheus_tool.name]


def test_makefile_installs_system_prometheus() -> None:
    makefile = (ROOT / "Makefile").read_text(encoding="utf-8")
    (tools,) = (line for line in makefile.splitlines() if line.startswith("SYSTEM_TOOLS"))
    assert {"prometheus:prometheus", "promtool:prometheus"} <= set(tools.split())
