import os
from pathlib import Path
from typing import Final

import pytest

from lab import binaries
from lab.binaries import MODULES, BuildError, Module, build
from lab.prebuilt import Prebuilt

PACKAGE: Final = Prebuilt("kubernetes-tool", "4.2.0", "abc")
VERSION: Final = "#!/bin/sh\necho {version}\n"
MICROMAMBA: Final = """#!/bin/sh
# Stands for micromamba: notes its last argument, and makes an environment with a program named tool.
[ -n "$FAKE_FAILS" ] && exit 1
while [ $# -gt 1 ]; do
  [ "$1" = --prefix ] && mkdir -p "$2/bin" && echo packaged > "$2/bin/tool"
  shift
done
echo "$1" > "$FAKE_CALLS"
"""


@pytest.fixture
def path(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A folder first on a minimal PATH, with a fake micromamba.

    Neither Go nor ``tool`` is on that PATH.
    """
    folder = tmp_path / "bin"
    folder.mkdir()
    put(folder / "micromamba", MICROMAMBA)
    monkeypatch.setenv("PATH", os.pathsep.join([str(folder), "/usr/bin", "/bin"]))
    monkeypatch.setenv("FAKE_CALLS", str(tmp_path / "calls"))
    return folder


@pytest.fixture
def target(tmp_path: Path) -> Path:
    folder = tmp_path / "target"
    folder.mkdir()
    return folder


def put(path: Path, text: str) -> None:
    """Write an executable file."""
    path.write_text(text, encoding="utf-8")
    path.chmod(0o755)


@pytest.mark.parametrize("version", ["v4.2.0", "v4.2.7+g12ab", "v4.11.0"])
def test_compatible_version_on_path_is_used(path: Path, target: Path, version: str) -> None:
    put(path / "tool", VERSION.format(version=version))
    assert PACKAGE.fetch("tool", target) == str(path / "tool")
    assert (target / "tool").read_text(encoding="utf-8") == VERSION.format(version=version)
    assert not (path.parent / "calls").exists()


@pytest.mark.parametrize(
    "text", ["#!/bin/sh\necho v3.18.0\n", "#!/bin/sh\necho v4.1.9\n", "#!/bin/sh\nexit 1\n", "\x7fELF"]
)
def test_unusable_version_on_path_is_replaced_by_the_package(path: Path, target: Path, text: str) -> None:
    put(path / "tool", text)
    assert PACKAGE.fetch("tool", target) == "conda-forge, release 4.2.0"
    assert (target / "tool").read_text(encoding="utf-8") == "packaged\n"
    assert (path.parent / "calls").read_text(encoding="utf-8") == "kubernetes-tool[version=4.2.0,sha256=abc]\n"


def test_unavailable_package_falls_back_to_building(
    path: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    put(path / "tool", VERSION.format(version="v3.18.0"))
    monkeypatch.setenv("FAKE_FAILS", "1")
    monkeypatch.setattr(binaries, "MODULES", (Module("tool", {"tool": "."}, {}, prebuilt={"tool": PACKAGE}),))
    monkeypatch.setattr(binaries, "_GO", tmp_path)
    (tmp_path / "tool").mkdir()
    with pytest.raises(BuildError, match="go on PATH"):
        build(print, tmp_path / "cache")
    with pytest.raises(BuildError, match=r"tool .*ready-made"):
        build(print, tmp_path / "cache", compiles=False)
    put(path / "go", '#!/bin/sh\nwhile [ "$1" != -o ]; do shift; done\necho built > "$2"\n')
    assert build(print, tmp_path / "cache").path("tool").read_text(encoding="utf-8") == "built\n"


def test_each_prebuilt_name_is_a_program_of_its_module() -> None:
    assert all(module.prebuilt.keys() <= module.programs.keys() for module in MODULES)
