"""Lets tests import the repository's other packages.

`make unit` keeps this folder off `sys.path`, so that `advisor` is the installed wheel. pytest loads this file before
tests/conftest.py, which already needs the fakes.
"""

import sys
from pathlib import Path
from types import ModuleType

for _name in {"benchmarks", "fakes", "lab", "scripts"} - sys.modules.keys():
    sys.modules[_name] = ModuleType(_name)
    sys.modules[_name].__path__ = [str(Path(__file__).resolve().with_name(_name))]
