"""The core reads no clock, file or terminal.

import-linter forbids the imports. These tests add what it cannot see: calls of builtins, imports by name,
and ``datetime.now``.
"""

import ast
import tomllib
from collections.abc import Iterator
from typing import Any, Final

import pytest

from fakes.paths import ROOT

BUILTINS: Final = frozenset({"__import__", "breakpoint", "eval", "exec", "input", "open", "print"})
# Methods that read the clock, a file or the terminal, whatever they are called on.
METHODS: Final = frozenset(
    {"fromtimestamp", "import_module", "now", "read_bytes", "read_text", "today", "utcnow", "write_bytes", "write_text"}
)
# fromtimestamp is pure when it is given a time zone.
PURE_WITH_KEYWORD: Final = {"fromtimestamp": "tz"}


def contract() -> dict[str, Any]:
    """Return the import-linter contract for the pure packages."""
    with (ROOT / "pyproject.toml").open("rb") as file:
        contracts = tomllib.load(file)["tool"]["importlinter"]["contracts"]
    (pure,) = (candidate for candidate in contracts if candidate["id"] == "pure")
    assert isinstance(pure, dict)
    return pure


def pure_files() -> list[str]:
    """Every module of the pure packages, as a path relative to the repository."""
    found = []
    for module in contract()["source_modules"]:
        place = ROOT / module.replace(".", "/")
        found += [*place.rglob("*.py"), *([file] if (file := place.with_suffix(".py")).is_file() else [])]
    return sorted(path.relative_to(ROOT).as_posix() for path in found)


def impurities(source: str, forbidden: frozenset[str]) -> Iterator[str]:
    """Yield "line: construct" for everything in the source that could do I/O."""
    for node in ast.walk(ast.parse(source)):
        match node:
            case ast.Import(names=names):
                modules = [alias.name for alias in names]
            case ast.ImportFrom(module=str(module), level=0):
                modules = [module]
            case ast.Call(func=ast.Name(id=name)) if name in BUILTINS:
                yield f"{node.lineno}: {name}()"
                continue
            case ast.Call(func=ast.Attribute(attr=name), keywords=keywords) if name in METHODS:
                if PURE_WITH_KEYWORD.get(name) not in {keyword.arg for keyword in keywords}:
                    yield f"{node.lineno}: .{name}()"
                continue
            case _:
                continue
        yield from (f"{node.lineno}: import {module}" for module in modules if module.split(".")[0] in forbidden)


@pytest.mark.parametrize("path", pure_files())
def test_module_is_pure(path: str) -> None:
    forbidden = frozenset(contract()["forbidden_modules"])
    assert list(impurities((ROOT / path).read_text(encoding="utf-8"), forbidden)) == []


def test_each_core_package_has_modules_to_check() -> None:
    files = pure_files()
    required = [module for module in contract()["source_modules"] if not module.endswith(".**")]
    missing = [module for module in required if not any(path.startswith(module.replace(".", "/")) for path in files)]
    assert required
    assert missing == []


@pytest.mark.parametrize(
    ("source", "found"),
    [
        ("import os.path", ["1: import os.path"]),
        ("import math, time", ["1: import time"]),
        ("def f():\n    from random import random", ["2: import random"]),
        ("open('x')", ["1: open()"]),
        ("print(1)", ["1: print()"]),
        ("datetime.datetime.now(tz=UTC)", ["1: .now()"]),
        ("datetime.fromtimestamp(1.0)", ["1: .fromtimestamp()"]),
        ("datetime.fromtimestamp(1.0, tz=UTC)", []),
        ("from . import time", []),
        ("import math\nfrom collections import abc\nnow = 1.0\nadvance(now)", []),
    ],
)
def test_impurity_is_reported_with_its_line(source: str, found: list[str]) -> None:
    assert list(impurities(source, frozenset({"os", "random", "time"}))) == found
