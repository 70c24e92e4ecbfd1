"""Looks up names where earlier releases had them."""

from importlib import import_module

from fakes.paths import ROOT

EXAMPLE = ROOT / "advisor" / "examples" / "saturated-one-worker"


def old(path):
    """Import `advisor.<path>`, where the last part of the path is a name in a module."""
    module, _, name = path.rpartition(".")
    return getattr(import_module(f"advisor.{module}"), name)
