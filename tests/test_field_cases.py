"""Cases from users' clusters, which are kept outside the repository with the tool that judges them."""

import contextlib
import importlib.util
import sys

import pytest
from click.testing import CliRunner

from advisor.cli import main
from tests.support import EXTERNAL

TOOL = EXTERNAL / "tools" / "field.py"
RIGHT_CASES = "field-cases.txt"


def call_in_process(_binary, case, folder, words):
    """Replace the tool's `call`, which starts a process for each command."""
    stdin = (folder / case["stdin"]).read_bytes() if "stdin" in case else b""
    with contextlib.chdir(folder), CliRunner().isolation(stdin, {"COLUMNS": "120", "NO_COLOR": "1"}) as streams:
        with pytest.raises(SystemExit) as exit_request:
            main([str(word) for word in words])
        sys.stdout.flush()
        sys.stderr.flush()
        return exit_request.value.code, *(stream.getvalue().decode(errors="replace") for stream in streams[:2])


@pytest.mark.skipif(not TOOL.is_file(), reason="optional: no field cases outside the repository")
@pytest.mark.timeout(900)
@pytest.mark.slow
def test_right_field_cases_stay_right(golden, capsys):
    spec = importlib.util.spec_from_file_location("field", TOOL)
    tool = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(tool)
    tool.call = call_in_process
    field = EXTERNAL / "field"
    results = {str(path.parent.relative_to(field)): tool.judge(None, path) for path in field.rglob("case.yaml")}
    right = {name for name, (grade, _) in results.items() if grade == "right"}
    listed = set((golden.folder / RIGHT_CASES).read_text().split())
    with capsys.disabled():
        sys.stdout.write(f"\nfield cases: {len(right)} of {len(results)} right, {len(right - listed)} not yet listed\n")
    assert {name: results.get(name, "missing") for name in listed - right} == {}
    if golden.update:
        golden.check(RIGHT_CASES, "".join(f"{name}\n" for name in sorted(right)))
