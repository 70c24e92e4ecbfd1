"""Installs from the lock files do not change when newer releases are published.

Each install command runs against an index with a newer release. Every distribution there requires the first of its lock
with an extra, which a lock does not pin, so any resolving picks the newer release and pip refuses it.
"""

import hashlib
import json
import os
import re
import shlex
import subprocess
import zipfile
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import pytest
from packaging.markers import Marker

from fakes.paths import ROOT
from scripts.licences import lock_files, pins

_INSTALL: Final = re.compile(r"\bpip\b[^\n&|;`]* install ([^\n&|;`]*requirements/([\w-]+)\.txt[^\n&|;`]*)")
PIP: Final = (ROOT / ".venv-build" / "bin" / "python", "-m", "pip")
"""The pip of this machine's Python, which `make demo` uses too."""
_STAMP: Final = re.compile(r"^(\.venv\S*/\.stamp): requirements/", re.MULTILINE)


def find_installs() -> Iterator[tuple[str, str, str]]:
    """Yield the source file, pip options and lock name of each install."""
    stamps = _STAMP.findall((ROOT / "Makefile").read_text(encoding="utf-8"))
    recipes = subprocess.run(
        ["make", "--dry-run", "--always-make", *stamps], cwd=ROOT, capture_output=True, text=True, check=True
    )
    texts = {"Makefile": recipes.stdout}
    for path in (ROOT / "Dockerfile", ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md"))):
        texts[path.relative_to(ROOT).as_posix()] = path.read_text(encoding="utf-8")
    for where, text in texts.items():
        for options, lock in _INSTALL.findall(text.replace("\\\n", " ")):
            yield where, options, lock


INSTALLS: Final = tuple(find_installs())


def write_wheel(folder: Path, name: str, version: str, needs: str) -> str:
    """Write a wheel without files, and return its digest."""
    stem = f"{name.replace('-', '_')}-{version}"
    path = folder / f"{stem}-py3-none-any.whl"
    with zipfile.ZipFile(path, "w") as wheel:
        wheel.writestr(f"{stem}.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
        wheel.writestr(
            f"{stem}.dist-info/METADATA",
            f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\nProvides-Extra: more\nRequires-Dist: {needs}\n",
        )
    return hashlib.sha256(path.read_bytes()).hexdigest()


def read_pins(lock: str) -> dict[str, str]:
    """The versions that a lock pins for this Python."""
    return {
        pin.name: pin.version
        for pin in pins(ROOT / "requirements" / f"{lock}.txt")
        if not pin.marker or Marker(pin.marker).evaluate()
    }


def install(folder: Path, options: str, lock: str) -> tuple[str, dict[str, str]]:
    """Run pip with these options, and return its errors and what it would install."""
    locked = read_pins(lock)
    first = next(iter(locked))
    index, report = folder / "index", folder / "report.json"
    index.mkdir()
    (folder / "requirements").mkdir()
    write_wheel(index, first, "99999", f"{first}[more]")
    lines = [
        f"{name}=={version} --hash=sha256:{write_wheel(index, name, version, f'{first}[more]')}\n"
        for name, version in locked.items()
    ]
    (folder / "requirements" / f"{lock}.txt").write_text("".join(lines), encoding="utf-8")
    environ = {
        "PATH": os.environ["PATH"],
        "PIP_CONFIG_FILE": os.devnull,
        "PIP_NO_INDEX": "1",
        "PIP_FIND_LINKS": str(index),
        "PIP_IGNORE_INSTALLED": "1",
        "PIP_DRY_RUN": "1",
        "PIP_REPORT": str(report),
        "PIP_DISABLE_PIP_VERSION_CHECK": "1",
    }
    command = [*PIP, "install", *shlex.split(options)]
    done = subprocess.run(command, cwd=folder, env=environ, capture_output=True, text=True, check=False)
    if done.returncode:
        return done.stderr, {}
    found = [package["metadata"] for package in json.loads(report.read_text(encoding="utf-8"))["install"]]
    return "", {package["name"]: package["version"] for package in found}


def test_each_lock_file_is_installed_somewhere() -> None:
    assert {lock for _, _, lock in INSTALLS} == {path.stem for path in lock_files()}
    assert {where for where, _, _ in INSTALLS} == {"Makefile", "Dockerfile", "docs/install.md"}


@pytest.mark.parametrize(("where", "options", "lock"), INSTALLS, ids=[f"{case[0]}-{case[2]}" for case in INSTALLS])
@pytest.mark.release
def test_newer_release_does_not_change_installed_versions(tmp_path: Path, where: str, options: str, lock: str) -> None:
    assert install(tmp_path, options, lock) == ("", read_pins(lock))


@pytest.mark.release
def test_install_that_resolves_fails_on_the_test_index(tmp_path: Path) -> None:
    if int(subprocess.check_output([*PIP, "--version"], text=True).split()[1].split(".")[0]) >= 26:
        pytest.skip("this pip applies a pin to a requirement with extras too")
    errors, _ = install(tmp_path, "--require-hashes --requirement requirements/runtime.txt", "runtime")
    assert "must have their versions pinned" in errors


def test_demo_has_the_mcp_sdk_and_the_smoke_test_has_no_extra() -> None:
    def list_packages(target: str) -> set[str]:
        command = ["make", "--dry-run", "--always-make", target]
        recipes = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True).stdout
        return {name for _, lock in _INSTALL.findall(recipes) for name in read_pins(lock)}

    assert "mcp" in list_packages("install") - list_packages("smoke")
