"""The product's tables of old names."""

import json
import pickle
import subprocess
import sys
from importlib import import_module
from importlib.resources import files
from types import ModuleType

import pytest

MOVED, RELEASED, CALLS = (
    json.loads(files("advisor._legacy").joinpath(f"{name}.json").read_text())
    for name in ("moved_names", "released_names", "changed_calls")
)
ignore_deprecation = pytest.mark.filterwarnings("ignore::DeprecationWarning")


def import_star(module):
    namespace = {}
    exec(f"from {module} import *", namespace)
    return namespace.keys() - {"__builtins__", "__warningregistry__"}


def test_old_module_serves_its_names_with_a_warning():
    old = import_module("advisor.twin.parameters")
    with pytest.deprecated_call(match="OperatorSettings now") as caught:
        found = old.OperatorSettings
    assert found is import_module(found.__module__).OperatorSettings
    assert [warning.filename for warning in caught] == [__file__]


@ignore_deprecation
def test_every_released_name_is_served_and_none_is_hidden_by_a_module():
    modules = {name: import_module(name) for name in (*MOVED, *RELEASED)}
    names = [(module, name) for table in (MOVED, RELEASED) for module in table for name in table[module] if name]
    assert [
        (module, name) for module, name in names if isinstance(getattr(modules[module], name, sys), ModuleType)
    ] == []


@ignore_deprecation
def test_star_import_gives_every_released_name():
    missing = {module: set(RELEASED[module]) - import_star(module) for module in RELEASED.keys() & MOVED}
    assert {module: names for module, names in missing.items() if names} == {}


@ignore_deprecation
def test_star_import_of_a_merged_module_gives_only_its_own_names():
    assert import_star("advisor.report.axes") == {"Scale", "time_ticks", "value_ticks"}


def test_released_names_are_those_of_the_releases(shared):
    offered = {}
    for path in shared.glob("released/*/python-names.json"):
        for module, names in json.loads(path.read_text()).items():
            offered.setdefault(module, set()).update(names)
    assert {module: set(names) for module, names in RELEASED.items()} == offered


@ignore_deprecation
@pytest.mark.parametrize("place", CALLS)
def test_function_or_class_with_old_calls_can_be_pickled(place):
    module, name = place.split(":")
    found = getattr(import_module(module), name)
    assert pickle.loads(pickle.dumps(found)) is found


@pytest.mark.long
def test_product_uses_no_old_name():
    program = """
import gc, importlib, pkgutil, sys, advisor
gc.disable()
for module in pkgutil.walk_packages(advisor.__path__, "advisor."):
    if "._" not in module.name:
        importlib.import_module(module.name)
print(*sorted(name for name in sys.modules if name.startswith("advisor._legacy.")))
gc.freeze()
"""
    command = [sys.executable, "-W", "error::DeprecationWarning", "-c", program]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    assert done.stdout.split() == ["advisor._legacy.changed_calls", "advisor._legacy.moved_names"]
