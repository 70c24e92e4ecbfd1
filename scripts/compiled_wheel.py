"""Turn the pure-Python wheel into a manylinux wheel with a compiled simulator.

``python scripts/compiled_wheel.py WHEEL --out FOLDER`` needs a C compiler and ``requirements/compile.txt``. The wheel
is for the building Python version and architecture. ``MYPYC_OPT_LEVEL=0`` builds a slower one in less time.
"""

import argparse
import os
import re
import subprocess
import sys
import sysconfig
from pathlib import Path
from shutil import rmtree
from tempfile import TemporaryDirectory
from typing import Final
from zipfile import ZipFile

# The modules where a simulation spends its time. `outcome` stays interpreted, so that its exceptions can be subclassed.
_QUEUEING: Final = "priority_queue classic_queue pending_keys controller_loop rate_limiters types metrics"
_WORLD: Final = (
    "api_client virtual_time controller ray_clusters pods cluster_owners workload_driver background_requests "
    "request_log"
)
_MODULES: Final = (
    *(f"advisor/simulator/queueing/{name}.py" for name in _QUEUEING.split()),
    *(f"advisor/simulator/world/{name}.py" for name in _WORLD.split()),
    "advisor/simulator/simulation.py",
)
# The package's dependencies are not installed here; `make types` checks the modules that use them.
_MYPY_FLAGS: Final = ("--follow-imports=silent",)
_SETUP: Final = """from mypyc.build import mypycify
from setuptools import setup
modules = mypycify({arguments!r}, opt_level={level!r}, debug_level="0", group_name="advisor.simulator.compiled")
setup(name="compiled", packages=[], ext_modules=modules)
"""
_COMPILER: Final = {
    # On Arm a * b + c would otherwise be rounded once, and results would differ from those of plain Python.
    "CFLAGS": "-DNDEBUG -fwrapv -ffp-contract=off -fno-semantic-interposition",
    # Python's own linker flags may name a folder of the build machine.
    "LDSHARED": "cc -shared",
    "PYTHONHASHSEED": "0",
}


def make_compiled_wheel(plain: Path, out: Path) -> None:
    """Compile the modules of a plain wheel, and write the new wheel into a folder."""
    with TemporaryDirectory(prefix="compiled-wheel-") as name:
        work, files = Path(name), Path(name, "files")
        with ZipFile(plain) as archive:
            archive.extractall(files)
        _compile(files)
        _write_tag(next(files.glob("*.dist-info/WHEEL")))
        _run(work, "-m", "wheel", "pack", files)
        # Only libc is linked, so nothing is patched: auditwheel finds the oldest glibc that has all symbols.
        _run(work, "-m", "auditwheel", "repair", "--patcher=none", "--wheel-dir", out.resolve(), *work.glob("*.whl"))


def _compile(folder: Path) -> None:
    """Compile modules in place; keep their sources."""
    setup = _SETUP.format(arguments=[*_MYPY_FLAGS, *_MODULES], level=os.environ.get("MYPYC_OPT_LEVEL") or "2")
    _run(folder, "-c", setup, "--quiet", "build_ext", "--inplace")
    for left in ("build", ".mypy_cache"):
        rmtree(folder / left, ignore_errors=True)


def _write_tag(path: Path) -> None:
    python = f"cp{sys.version_info.major}{sys.version_info.minor}"
    tag = f"{python}-{python}-{re.sub('[-.]', '_', sysconfig.get_platform())}"
    text = path.read_text(encoding="utf-8").replace("Root-Is-Purelib: true", "Root-Is-Purelib: false")
    path.write_text(text.replace("py3-none-any", tag), encoding="utf-8")


def _run(folder: Path, *arguments: str | Path) -> None:
    subprocess.run([sys.executable, *arguments], cwd=folder, env=os.environ | _COMPILER, check=True)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description="Make a wheel with a compiled simulator from the plain one.")
    parser.add_argument("wheel", type=Path)
    parser.add_argument("--out", type=Path, required=True)
    given = parser.parse_args()
    make_compiled_wheel(given.wheel, given.out)
