"""The command ``backtest``: compares predictions with recorded outcomes."""

from pathlib import Path
from typing import TYPE_CHECKING

import click

from advisor.analysis.inputs.loading import Progress
from advisor.cli.options.option_types import INPUT_PATH, output_option
from advisor.cli.output import delayed_progress, show_result

if TYPE_CHECKING:
    from advisor.simulator.fitting.operating_point import OperatingPoint


@click.command()
@click.argument("targets", nargs=-1, required=True, type=INPUT_PATH, metavar="DIR...")
@click.option(
    "--calibrate",
    "calibration",
    multiple=True,
    required=True,
    type=INPUT_PATH,
    metavar="DIR",
    help="A recording to calibrate on; one option for each.",
)
@click.option("--draws", type=click.IntRange(1, 1000), default=16, show_default=True, help="Runs for each interval.")
@output_option("Format of the result.", "text", "json", "markdown")
def backtest(targets: tuple[Path, ...], calibration: tuple[Path, ...], draws: int, output: str) -> None:
    """Predict recordings whose outcome is known, and show how far the predictions are off.

    The simulator is calibrated on the recordings after --calibrate. Of each DIR only the settings and the demand are
    used: which clusters of which size were created when.
    """
    from advisor.analysis.inputs.operating_points import backtest as run_backtest
    from advisor.report.documents.backtest import make_backtest_document

    with delayed_progress("reading") as progress:
        calibrated_on = [_load_point(path, progress) for path in calibration]
        points = [_load_point(path, progress) for path in targets]
        rows = list(run_backtest(calibrated_on, points, draws=draws, progress=progress))
    show_result(rows, output, make_backtest_document)


def _load_point(path: Path, progress: Progress) -> "OperatingPoint":
    from advisor.analysis.inputs.loading import load_source
    from advisor.analysis.inputs.operating_points import get_operating_point
    from advisor.sources.recordings.recording import RecordingSource

    progress(f"reading {path.name}")
    return get_operating_point(path.resolve().name, load_source(RecordingSource(path))).point
