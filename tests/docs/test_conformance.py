"""The conformance list is complete, and each row has a test or a reason."""

import ast
import re
import tomllib
from typing import Any, Final

from fakes.paths import ROOT

LIST: Final = tomllib.loads(
    (ROOT / "tests" / "simulator" / "queueing" / "conformance.toml").read_text(encoding="utf-8")
)
LINES: Final[dict[str, dict[str, Any]]] = {
    check_id: line for section in LIST.values() for check_id, line in section.items()
}
PAGE: Final = (ROOT / "docs" / "validation" / "conformance.md").read_text(encoding="utf-8")
ROWS: Final = dict(re.findall(r"^\| ([A-Z]{2}-\w+) \| .* \| (.*) \|$", PAGE, flags=re.MULTILINE))
# Number of lines of each kind.
WANTED: Final = {"PQ": 28, "ML": 5, "CT": 56, "WU": 19, "ID": 2, "CF": 24, "HD": 6, "XT": 16, "CL": 13}


def functions() -> dict[str, str]:
    """Map ``file::function`` to the name, for tests/simulator/queueing and tests/sidecar/runtime."""
    return {
        f"{path.relative_to(ROOT / 'tests').as_posix()}::{node.name}": node.name
        for folder in ("simulator/queueing", "sidecar/runtime")
        for path in (ROOT / "tests" / folder).glob("*.py")
        for node in ast.walk(ast.parse(path.read_text(encoding="utf-8")))
        if isinstance(node, ast.FunctionDef)
    }


def test_list_has_every_id_and_no_other() -> None:
    wanted = {f"{kind}-{number:02}" for kind, count in WANTED.items() for number in range(1, count + 1)}
    assert set(LINES) == wanted | {"PQ-INV"}
    assert set(ROWS) == set(LINES)


def test_each_row_has_a_sentence_and_only_known_keys() -> None:
    for check_id, line in LINES.items():
        assert line["says"].endswith("."), check_id
        assert set(line) <= {"says", "by", "note"}, check_id


def test_each_row_has_an_existing_test_or_a_reason() -> None:
    known = set(functions())
    for row, checks in ROWS.items():
        named = re.findall(r"`([\w/]+\.py::\w+)`", checks)
        assert named or LINES[row].get("note"), row
        assert set(named) <= known, row


def test_each_test_with_an_id_is_on_the_page() -> None:
    named_after = re.compile(r"test_(?:(pq|ml|ct|wu|cf|hd|xt)_(\d\d)|id_(\d\d)|classic_1_8)(?=_)")
    found = [(place, match) for place, name in functions().items() if (match := named_after.match(name))]
    assert len(found) > 100
    for place, match in found:
        rows = [row for row, checks in ROWS.items() if f"`{place}`" in checks]
        assert rows, place
        if match[1]:
            assert f"{match[1].upper()}-{match[2]}" in rows, place
    shared = [row for row, checks in ROWS.items() if "::test_ct_51_to_54_reconcile_counts_under_one_result`" in checks]
    assert shared == ["CT-51", "CT-52", "CT-53", "CT-54"]
    both = [row for row, checks in ROWS.items() if "::test_ct_32_wu_16_each_source_starts_once`" in checks]
    assert both == ["CT-32", "WU-16"]
