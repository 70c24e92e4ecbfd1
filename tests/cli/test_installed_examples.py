"""The manual's paths below advisor/examples, outside a checkout."""

import json
import re
import shlex
from pathlib import Path

import pytest

from fakes.paths import ROOT
from tests.support import UNSIMULATED_FLAG, run

EXAMPLE = Path("advisor/examples/saturated-one-worker")


@pytest.fixture(autouse=True)
def _empty_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


@pytest.mark.long
def test_example_of_the_readme_works_in_any_folder(capsys: pytest.CaptureFixture[str]) -> None:
    (command,) = re.findall(r"^\$ kuberay-advisor (.+)", (ROOT / "README.md").read_text(encoding="utf-8"), re.MULTILINE)
    assert run(*shlex.split(f"{command} {UNSIMULATED_FLAG} --output json")) == 0
    assert json.loads(capsys.readouterr().out)["findings"][0]["code"] == "workers-saturated"


def test_own_file_of_that_path_wins(capsys: pytest.CaptureFixture[str]) -> None:
    EXAMPLE.mkdir(parents=True)
    assert run("analyze", str(EXAMPLE)) == 3
    assert f"error: {EXAMPLE}" in capsys.readouterr().err


@pytest.mark.parametrize("path", ["advisor/examples/none", "advisor/errors.py", EXAMPLE.name])
def test_other_paths_are_not_looked_up_in_the_package(path: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert run("analyze", path) == 3
    assert f"error: {path}: no such file" in capsys.readouterr().err


def test_output_never_goes_into_the_package(capsys: pytest.CaptureFixture[str]) -> None:
    assert run("analyze", str(EXAMPLE), "--out", str(EXAMPLE)) == 2
    assert f"there is no folder {Path.cwd() / EXAMPLE.parent}" in capsys.readouterr().err
