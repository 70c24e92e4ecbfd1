"""The examples in the package's docstrings print what they show, and the limits that the docstrings name exist."""

import ast
import doctest
import importlib
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import pytest

import advisor
from advisor.diagnosis.thresholds import Thresholds
from advisor.model.inputs.policy import Policy

PACKAGE: Final = Path(advisor.__file__).parent
"""The package under test, which is the installed wheel in `make test`."""
FILES_WITH_EXAMPLES: Final = [path for path in sorted(PACKAGE.rglob("*.py")) if b">>> " in path.read_bytes()]
DECIDING_PACKAGES: Final = ("advice", "analysis/comparing", "analysis/standing", "delay", "diagnosis")
DEFINED_CONSTANT: Final = re.compile(r"^ *(_?[A-Z][A-Z0-9_]+)(?::| =)", re.MULTILINE)
NAMED_CONSTANT: Final = re.compile(r"(?<!`)`(?:(\w+)\.)*(_?[A-Z][A-Z0-9_]+)`")
"""Matches `LIMIT` and `module.LIMIT`. Other capitals, such as an environment variable, take double backticks."""
NAMED_OPTION: Final = re.compile(r"`(thresholds|policy)\.([a-z_]+)`")
OPTIONS: Final = {"thresholds": Thresholds, "policy": Policy}


def name_module(path: Path) -> str:
    return ".".join(path.relative_to(PACKAGE.parent).with_suffix("").parts).removesuffix(".__init__")


def read_docstrings(path: Path) -> Iterator[tuple[int, str]]:
    """Yield the line and text of each docstring, from the source: attributes have no docstrings at run time."""
    for node in ast.walk(ast.parse(path.read_bytes())):
        if isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant) and isinstance(node.value.value, str):
            yield node.lineno, node.value.value


@pytest.mark.parametrize("path", FILES_WITH_EXAMPLES, ids=name_module)
def test_each_example_prints_what_its_docstring_shows(path: Path) -> None:
    module = importlib.import_module(name_module(path))
    runner = doctest.DocTestRunner(verbose=False)
    failures: list[str] = []
    for line, text in read_docstrings(path):
        examples = doctest.DocTestParser().get_doctest(text, dict(vars(module)), module.__name__, str(path), line - 1)
        runner.run(examples, out=failures.append)
    assert runner.tries > 0
    assert runner.failures == 0, "".join(failures)


@pytest.fixture(scope="module")
def constants() -> set[str]:
    """The package's constants: a public one by its name, and a private one as "module._NAME"."""
    return {
        qualify_private(name, path.stem)
        for path in PACKAGE.rglob("*.py")
        if not path.is_relative_to(PACKAGE / "_legacy")
        for name in DEFINED_CONSTANT.findall(path.read_text(encoding="utf-8"))
    }


def qualify_private(name: str, module: str) -> str:
    return f"{module}.{name}" if name.startswith("_") else name


@pytest.mark.parametrize("package", DECIDING_PACKAGES)
@pytest.mark.long
def test_each_constant_and_option_that_a_docstring_names_exists(package: str, constants: set[str]) -> None:
    paths = sorted((PACKAGE / package).rglob("*.py"))
    assert paths
    unknown = []
    for path in paths:
        text = "\n".join(docstring for _, docstring in read_docstrings(path))
        for module, name in NAMED_CONSTANT.findall(text):
            if qualify_private(name, module or path.stem) not in constants:
                unknown.append(f"{name_module(path)}: {name}")
        for section, name in NAMED_OPTION.findall(text):
            if not hasattr(OPTIONS[section], name):
                unknown.append(f"{name_module(path)}: {section}.{name}")
    assert unknown == []
