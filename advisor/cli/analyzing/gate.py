"""The command ``gate``: are an operator's figures within allowed ranges?"""

from pathlib import Path
from tempfile import TemporaryDirectory

import click

from advisor.analysis import Options
from advisor.analysis.inputs.loading import Progress
from advisor.cli.analyzing.compare import load_report
from advisor.cli.entry import FOUND
from advisor.cli.options.option_types import INPUT_PATH, output_option
from advisor.cli.output import delayed_progress, show_result
from advisor.model.inputs.policy import Policy
from advisor.model.inputs.source_data import Setup
from advisor.model.report import Report

_OPTIONS = Options(policy=Policy(most_simulated_pods=0))
"""Only figures are checked, so no advice is simulated."""


@click.command()
@click.argument("allowed", type=INPUT_PATH)
@click.argument("measured", type=INPUT_PATH, required=False)
@click.option("--workload", type=INPUT_PATH, metavar="FILE", help="Run a workload file in the simulator instead.")
@output_option("Format of the result.", "text", "json", "markdown")
def gate(*, allowed: Path, measured: Path | None, workload: Path | None, output: str) -> int:
    """Check an operator's figures against allowed ranges, for a pipeline.

    ALLOWED is a YAML file with a range for each figure. MEASURED is a recording's folder, an OpenMetrics file, a facts
    file or a report as JSON. The exit code is 1 if a figure is outside its range or not known.
    """
    if (measured is None) == (workload is None):
        raise click.UsageError("Give either MEASURED or --workload FILE.")
    from advisor.analysis.comparing.gate import check_ranges
    from advisor.report.documents.gate import make_gate_document
    from advisor.sources.files.allowed_ranges import read_allowed_ranges

    ranges = read_allowed_ranges(allowed)
    with delayed_progress("reading") as progress:
        if workload is not None:
            report = _simulate(workload, progress)
        else:
            assert measured is not None
            report = load_report(measured, _OPTIONS, progress, Setup())
    checked = check_ranges(report, ranges)
    show_result(checked, output, make_gate_document)
    return 0 if all(check.is_allowed for check in checked) else FOUND


def _simulate(path: Path, progress: Progress) -> Report:
    """Run a workload file, and analyse its recording."""
    from advisor.analysis.inputs.simulated_operator import RecordingPlan, record_simulation
    from advisor.sources.files.workload_file import read_workload

    file = read_workload(path)
    with TemporaryDirectory(prefix="kuberay-advisor-") as folder:
        record_simulation(file, Path(folder), RecordingPlan(), progress)
        return load_report(Path(folder), _OPTIONS, progress, Setup())
