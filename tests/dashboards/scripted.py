"""Import the dashboard scripts, which are not installed."""

import importlib
import sys
from types import ModuleType

import pytest

from fakes.paths import ROOT


def script(name: str) -> ModuleType:
    """Import a module of scripts/dashboards."""
    with pytest.MonkeyPatch.context() as patch:
        # Last on the path, so that the installed product is still the one imported.
        patch.setattr(sys, "path", [*sys.path, str(ROOT)])
        return importlib.import_module(f"scripts.dashboards.{name}")
