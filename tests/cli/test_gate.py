"""Allowed ranges as a gate for pipelines."""

from pathlib import Path

import msgspec
import pytest
from click.testing import CliRunner, Result

from advisor.cli.commands import cli
from advisor.errors import InputFormatError
from advisor.model.results.gate import CheckedFigure
from advisor.sources.files.allowed_ranges import read_allowed_ranges
from fakes.paths import ROOT

EXAMPLE = ROOT / "advisor" / "examples" / "saturated-one-worker"


def write(folder: Path, figures: str) -> Path:
    path = folder / "allowed.yaml"
    path.write_text(f"schema: kuberay-advisor/allowed/v1\nfigures: {figures}\n", encoding="utf-8")
    return path


def run(allowed: Path, *rest: str) -> Result:
    """Run the command with JSON output."""
    return CliRunner().invoke(cli, ["gate", str(allowed), *rest, "--output", "json"], standalone_mode=False)


@pytest.mark.parametrize(
    ("bounds", "is_allowed"),
    [("most: 30", True), ("most: 20", False), ("least: 20, most: 30", True), ("least: 25", False)],
)
@pytest.mark.long
def test_exit_code_follows_the_allowed_range(tmp_path: Path, bounds: str, *, is_allowed: bool) -> None:
    result = run(write(tmp_path, f"{{demand.ready_seconds_mean: {{{bounds}}}}}"), str(EXAMPLE))
    (checked,) = msgspec.json.decode(result.output, type=tuple[CheckedFigure, ...])
    assert checked.is_allowed is is_allowed
    assert result.return_value == (0 if is_allowed else 1)


@pytest.mark.long
def test_drain_time_is_checked_against_its_range(tmp_path: Path) -> None:
    """The recording's last cluster is ready 26.8 s after the first was created."""
    assert run(write(tmp_path, "{demand.drain_seconds: {least: 26.7, most: 26.9}}"), str(EXAMPLE)).return_value == 0


def test_unknown_figure_fails_the_gate(tmp_path: Path) -> None:
    result = run(write(tmp_path, "{demand.ready_seconds_men: {most: 1000}}"), str(EXAMPLE))
    (checked,) = msgspec.json.decode(result.output, type=tuple[CheckedFigure, ...])
    assert result.return_value == 1
    assert "demand.ready_seconds_mean" in checked.reason


def test_workload_is_simulated_and_checked(tmp_path: Path) -> None:
    workload = tmp_path / "workload.yaml"
    workload.write_text("clusters: {rc: {count: 10, workers: 1}}\n", encoding="utf-8")
    result = run(write(tmp_path, "{demand.clusters_created: {least: 10, most: 10}}"), "--workload", str(workload))
    assert result.return_value == 0


@pytest.mark.parametrize("figures", ["{}", "{a: {}}", "{a: {least: 2, most: 1}}", "{a: {max: 2}}"])
def test_invalid_ranges_are_refused(tmp_path: Path, figures: str) -> None:
    with pytest.raises(InputFormatError):
        read_allowed_ranges(write(tmp_path, figures))
