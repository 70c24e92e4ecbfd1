"""The chart's generated files: rules, dashboards, schema and README."""

import json
import re
from pathlib import Path
from typing import Any, Final

import pytest
import yaml
from jsonschema import Draft7Validator

import advisor
from fakes.paths import ROOT
from scripts.chart.__main__ import files, main
from scripts.chart.commented import documented, read_values
from scripts.chart.schema import NOT_IN_VALUES
from tests.chart.helm import CHART, SETS, plain_values, values_path

SCHEMA: Final = json.loads((CHART / "values.schema.json").read_text(encoding="utf-8"))


def test_files_are_not_stale(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["--check"]) == 0, capsys.readouterr().err


@pytest.mark.long
def test_check_names_stale_files_without_writing(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["--check", "--out", str(tmp_path)]) == 1
    assert list(tmp_path.iterdir()) == []
    assert main(["--out", str(tmp_path)]) == 0
    (tmp_path / "files" / "dashboards" / "old.json").write_text("{}")
    (tmp_path / "README.md").write_text("old")
    capsys.readouterr()
    assert main(["--check", "--out", str(tmp_path)]) == 1
    stale = re.findall(r"^(\S+): .*make chart$", capsys.readouterr().err, re.MULTILINE)
    assert stale == ["README.md", "files/dashboards/old.json"]
    assert main(["--out", str(tmp_path)]) == 0
    assert main(["--check", "--out", str(tmp_path)]) == 0


def test_dashboards_equal_the_projects_files() -> None:
    wanted = {f"files/dashboards/{path.name}": path.read_text() for path in (ROOT / "dashboards").glob("*.json")}
    assert wanted
    assert {name: text for name, text in files() if name.startswith("files/dashboards/")} == wanted


def test_app_version_is_the_package_version() -> None:
    chart = yaml.safe_load((CHART / "Chart.yaml").read_text(encoding="utf-8"))
    assert chart["appVersion"] == advisor.__version__


def test_each_value_has_its_comment() -> None:
    values = read_values()
    commented = {value.path for value in values if value.comment}
    for value in values:
        siblings = {sibling.path for sibling in values if sibling.path[:-1] == value.path[:-1]}
        inside = any(value.path[:length] in commented for length in range(1, len(value.path)))
        assert value.path in commented or (inside and not siblings & commented), value.name


def test_the_readme_names_each_value() -> None:
    readme = (CHART / "README.md").read_text(encoding="utf-8")
    rows = re.findall(r"^\| `([\w.]+)` \| `(.*)` \| .+ \|$", readme, re.MULTILINE)
    wanted = [(value.name, json.dumps(value.value)) for value in documented(read_values())]
    # The README lists values without a section first, so the order differs.
    assert sorted(rows) == sorted(wanted)


def find_key_mismatches(shape: dict[str, Any], value: object, path: tuple[str, ...] = ()) -> list[str]:
    """Return the keys that only the schema or only the values have."""
    wrong: list[str] = []
    known = shape.get("properties")
    if known is None or not isinstance(value, dict):
        return wrong
    extra = {("enabled",)} if not path else set()
    for key in {*known, *value}:
        here = (*path, key)
        if key not in known or (key not in value and here not in extra and path not in SPARSE_DEFAULTS):
            wrong.append(".".join(here))
        elif key in value:
            wrong += find_key_mismatches(known[key], value[key], here)
    return wrong


# The schema lists every allowed key of these mappings, but the defaults set only a few.
SPARSE_DEFAULTS: Final = {
    ("serve", "config"),
    ("ingress",),
    ("persistence",),
    ("prometheusRule", "alerts"),
    *((part, key) for part in ("serve", "watcher") for key in ("strategy", "resources")),
}


def test_values_and_schema_name_the_same_keys() -> None:
    assert NOT_IN_VALUES == ("enabled",)
    assert find_key_mismatches(SCHEMA, plain_values()) == []


def open_maps(shape: object, path: str = "") -> list[str]:
    """Return the paths of mappings that list keys but also accept others."""
    found: list[str] = []
    if isinstance(shape, dict):
        if "properties" in shape and isinstance(shape["properties"], dict) and shape.get("additionalProperties", True):
            found.append(path)
        for key, value in shape.items():
            found += open_maps(value, path if key == "properties" else f"{path}.{key}")
    elif isinstance(shape, list):
        for value in shape:
            found += open_maps(value, path)
    return found


def test_schema_rejects_unknown_keys_except_in_global() -> None:
    """`global` is shared with other charts."""
    Draft7Validator.check_schema(SCHEMA)
    assert open_maps(SCHEMA) == [".global"]


def test_patterns_use_only_re2_syntax() -> None:
    """Helm's validator has no lookaround and no back references."""
    for pattern in re.findall(r'"pattern": "(.*)"', (CHART / "values.schema.json").read_text(encoding="utf-8")):
        assert not re.search(r"\(\?[=!<]|\\\\[1-9]", pattern), pattern


@pytest.mark.parametrize("name", SETS)
@pytest.mark.long_except("sidecar")
def test_values_sets_fit_the_schema(name: str) -> None:
    values = merged(plain_values(), yaml.safe_load(values_path(name).read_text(encoding="utf-8")))
    assert [error.message for error in Draft7Validator(SCHEMA).iter_errors(values)] == []


def test_each_value_is_overridden_in_some_values_set() -> None:
    sets = [yaml.safe_load(values_path(name).read_text(encoding="utf-8")) for name in SETS]
    unseen = []
    for value in documented(read_values()):
        found = [override for override in (at(values, value.path) for values in sets) if override is not None]
        if not any(override != value.value for override in found):
            unseen.append(value.name)
    assert unseen == []


def merged(values: dict[str, Any], changes: dict[str, Any]) -> dict[str, Any]:
    """Merge like Helm: mappings key by key; other values are replaced."""
    result = dict(values)
    for key, change in changes.items():
        old = values.get(key)
        result[key] = merged(old, change) if isinstance(old, dict) and isinstance(change, dict) else change
    return result


def at(values: object, path: tuple[str, ...]) -> object:
    """Return the value at a path, or None."""
    for key in path:
        if not isinstance(values, dict) or key not in values:
            return None
        values = values[key]
    return values
