"""The examples in the package's docstrings print what they show."""

import ast
import doctest
import importlib
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import pytest

import advisor

PACKAGE: Final = Path(advisor.__file__).parent
"""The package under test, which is the installed wheel in `make test`."""


def name_module(path: Path) -> str:
    return ".".join(path.relative_to(PACKAGE.parent).with_suffix("").parts).removesuffix(".__init__")


def read_docstrings(path: Path) -> Iterator[tuple[int, str]]:
    """Yield the line and text of each docstring, from the source: attributes have no docstrings at run time."""
    for node in ast.walk(ast.parse(path.read_bytes())):
        if isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant) and isinstance(node.value.value, str):
            yield node.lineno, node.value.value


FILES_WITH_EXAMPLES: Final = [path for path in sorted(PACKAGE.rglob("*.py")) if b">>> " in path.read_bytes()]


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
