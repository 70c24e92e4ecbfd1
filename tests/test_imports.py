"""No module imports a test file. What tests share lives in a helper module beside them.

Importing a test file also builds all its cases, and a change to those tests can then break the importer.
"""

import ast
import re
from typing import Final

import pytest

from fakes.paths import ROOT

FOLDERS: Final = ("advisor", "benchmarks", "fakes", "lab", "scripts", "tests")
MENTION: Final = re.compile(r"(?<!def )\btest_")
"""Matches a word that starts with `test_`, unless it is the name of a test function."""


def list_imported_test_modules(source: str) -> list[str]:
    """Return the imported names that have a part such as `test_pages`, also from imports inside functions."""
    names = []
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Import):
            names += [alias.name for alias in node.names]
        elif isinstance(node, ast.ImportFrom):
            names += [f"{node.module or ''}.{alias.name}" for alias in node.names]
    return [name for name in names if any(part.startswith("test_") for part in name.split("."))]


@pytest.mark.long
def test_no_module_imports_a_test_file() -> None:
    found = []
    for folder in FOLDERS:
        for path in sorted((ROOT / folder).rglob("*.py")):
            source = path.read_text(encoding="utf-8")
            # Parsing all files would take seconds, and only a file with such a word can import a test file.
            if MENTION.search(source):
                found += [f"{path.relative_to(ROOT)} imports {name}" for name in list_imported_test_modules(source)]
    assert found == [], "move what is shared into a module whose name does not start with test_"


@pytest.mark.parametrize(
    "source",
    [
        "import tests.web.test_pages",
        "from tests.web.test_pages import page",
        "from tests.web import pages, test_pages as others",
        "from tests.web import (\n    test_pages,\n)",
        "from . import test_pages",
        "def read():\n    from .test_pages import page",
    ],
)
def test_each_form_of_import_is_found(source: str) -> None:
    assert MENTION.search(source)
    assert len(list_imported_test_modules(source)) == 1


def test_import_of_a_helper_is_allowed() -> None:
    assert list_imported_test_modules("import pytest\nfrom tests.web.pages import latest_page") == []
