import json
import shutil
from pathlib import Path

import pytest

from fakes.paths import ROOT
from tests.messages import Mentions
from tests.support import run

EXAMPLE = str(ROOT / "advisor" / "examples" / "saturated-one-worker")


@pytest.mark.long
def test_json_has_one_row_for_each_quantity(capsys: pytest.CaptureFixture[str]) -> None:
    assert run("backtest", "--calibrate", EXAMPLE, EXAMPLE, "--draws", "2", "--output", "json") == 0
    rows = json.loads(capsys.readouterr().out)
    assert [row["quantity"] for row in rows] == [
        "makespan_seconds",
        "ready_seconds_mean",
        "queue_wait_seconds_mean",
        "limiter_wait_seconds_mean",
    ]
    assert {tuple(row) for row in rows} == {
        ("recording", "quantity", "predicted", "low", "high", "measured", "relative_error")
    }
    assert {row["recording"] for row in rows} == {"saturated-one-worker"}


@pytest.mark.long
def test_markdown_output_is_a_table(capsys: pytest.CaptureFixture[str]) -> None:
    assert run("backtest", "--calibrate", EXAMPLE, EXAMPLE, "--draws", "2", "--output", "markdown") == 0
    assert capsys.readouterr().out.startswith("| recording | quantity | predicted |")


def test_text_output_is_a_table_and_a_summary(capsys: pytest.CaptureFixture[str]) -> None:
    assert run("backtest", "--calibrate", EXAMPLE, EXAMPLE, "--draws", "2") == 0
    lines = capsys.readouterr().out.splitlines()
    assert lines[0].split()[:3] == ["recording", "quantity", "predicted"]
    assert lines[-1].startswith("3 figures")


@pytest.mark.long
def test_recording_without_load_exits_with_4(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    shutil.copy(Path(EXAMPLE) / "metrics.om.gz", tmp_path)
    assert run("backtest", "--calibrate", EXAMPLE, str(tmp_path)) == 4
    error = capsys.readouterr().err
    assert error == Mentions(f"{tmp_path.name} ... nothing was created ... workload file")


def test_missing_calibrate_option_exits_with_2() -> None:
    assert run("backtest", EXAMPLE) == 2
