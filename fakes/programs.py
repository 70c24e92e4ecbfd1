"""Finds the real programs that run beside the fakes."""

import shutil

from fakes.paths import ROOT


class MissingToolError(Exception):
    """A program is not installed; the message says how to install it."""


def find_program(name: str) -> str:
    """Find a program from `make tools` or PATH.

    Raises:
        MissingToolError: there is none.
    """
    found = shutil.which(name, path=ROOT / ".venv-tools" / "bin") or shutil.which(name)
    if not found:
        raise MissingToolError(f"no {name} here; run: sudo make system-deps; make tools")
    return found
