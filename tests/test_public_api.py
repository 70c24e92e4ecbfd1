import ast
import os
import re
import subprocess
import sys
from pathlib import Path

import msgspec
import pytest

import advisor
from fakes.paths import ROOT
from scripts.manual_pages import BLOCK, read_section

NAMES = sorted(set(advisor.__all__) - {"__version__"})
EXAMPLE = ROOT / "advisor" / "examples" / "saturated-one-worker"


def run_python(program, folder):
    environ = {**os.environ, "PYTHONPATH": str(Path(advisor.__file__).parent.parent)}
    command = [sys.executable, "-P", "-W", "error", "-c", program]
    done = subprocess.run(command, cwd=folder, env=environ, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.long
def test_manual_example_prints_what_it_shows(tmp_path):
    (_, _, program), (_, _, output) = BLOCK.findall(read_section("python", "example"))
    (tmp_path / "advisor").symlink_to(ROOT / "advisor")
    assert run_python(program, tmp_path) == output
    assert "workers-saturated" in (tmp_path / "report.html").read_text(encoding="utf-8")


def test_manual_lists_exactly_the_public_names():
    page = (ROOT / "docs" / "python.md").read_text(encoding="utf-8")
    assert sorted(re.findall(r"^\| `(\w+)", page, re.MULTILINE)) == NAMES


def test_type_checkers_see_the_same_objects_as_programs():
    tree = ast.parse(Path(advisor.__file__).read_text(encoding="utf-8"))
    (condition,) = (node for node in tree.body if isinstance(node, ast.If))
    declared = {}
    exec(compile(ast.Module(condition.body, []), "declared", "exec"), {}, declared)
    assert declared == {name: getattr(advisor, name) for name in NAMES}


def test_importing_the_package_loads_none_of_the_api(tmp_path):
    loaded = run_python("import sys, advisor; print(*sys.modules)", tmp_path).split()
    assert [name for name in loaded if name.startswith(("advisor.", "msgspec")) and "._legacy" not in name] == []


def test_public_names_are_listed_and_others_are_errors():
    assert set(NAMES) <= set(dir(advisor))
    with pytest.raises(AttributeError, match="nothing"):
        _ = advisor.nothing


def test_public_names_suffice_to_compare_reports():
    options = advisor.Options()
    loaded = advisor.load_source(advisor.RecordingSource(EXAMPLE), overrides=advisor.Setup(version="1.7.0"))
    report = advisor.make_report(loaded, options)
    stored = msgspec.json.decode(advisor.render(report, "json"), type=advisor.Report)
    assert advisor.compare_reports(stored, report, options.comparison).outcome.value not in {"better", "worse"}
