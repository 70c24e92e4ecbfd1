"""The command ``compare``: did a change of settings help?"""

from functools import partial
from pathlib import Path

import click
import msgspec

from advisor.analysis import Options, make_report, override
from advisor.analysis.comparing.comparison import compare_reports
from advisor.analysis.inputs.loading import Progress
from advisor.analysis.inputs.source_opening import open_source
from advisor.cli.entry import FOUND
from advisor.cli.options.input_options import StderrReporter, profile_option
from advisor.cli.options.option_types import INPUT_PATH, output_option, set_option
from advisor.cli.output import delayed_progress, show_result
from advisor.errors import InputFormatError
from advisor.model.inputs.source_data import Setup
from advisor.model.report import Report
from advisor.model.results.comparison import Outcome
from advisor.report.documents.comparison import make_comparison_document
from advisor.sources.forms import FileSpec
from advisor.sources.specs import SourceSpec
from advisor.sources.text.json_text import JSON_ERRORS
from advisor.sources.text.masking import mask_result
from advisor.sources.text.text_stream import make_read_error, read_whole_text


@click.command()
@click.argument("before", type=INPUT_PATH)
@click.argument("after", type=INPUT_PATH)
@output_option("Format of the comparison.", "text", "json", "markdown", "html")
@profile_option
@click.option("--verbose", "-v", is_flag=True, help="Also show unchanged figures, noise and unknown figures.")
@click.option("--fail-on-worse", is_flag=True, help="Exit with code 1 if it got worse.")
@set_option("Change a setting of the comparison or of the analyses, e.g. comparison.delay_tolerance=0.3.")
def compare(
    before: Path,
    after: Path,
    output: str,
    assignments: tuple[str, ...],
    profile: str,
    *,
    verbose: bool,
    fail_on_worse: bool,
) -> int:
    """Compare how long similar requests wait for an operator before and after a change.

    BEFORE and AFTER are each a recording's folder, an OpenMetrics file, a facts file (.yaml, .yml) or a report that
    analyze wrote with --output json (.json). The exit code is 0 whatever the verdict, unless --fail-on-worse is given.
    """
    options, overrides = override(Options(), assignments), Setup(profile=profile)
    with delayed_progress("reading") as progress:
        first, second = (load_report(path, options, progress, overrides) for path in (before, after))
    comparison = compare_reports(first, second, options.comparison)
    show_result(comparison, output, partial(make_comparison_document, verbose=verbose))
    return FOUND if fail_on_worse and comparison.outcome is Outcome.WORSE else 0


def load_report(path: Path, options: Options, progress: Progress, overrides: Setup) -> Report:
    """Read a report, or make one from the input."""
    if path.suffix == ".json" and not path.is_dir():
        return _read_report(path)
    is_facts = path.suffix in (".yaml", ".yml") and not path.is_dir()
    files = (FileSpec(path, "facts" if is_facts else "recording"),)
    return make_report(open_source(SourceSpec(None, files, overrides), StderrReporter(progress)), options)


def _read_report(path: Path) -> Report:
    try:
        report = msgspec.json.decode(mask_result(read_whole_text(path)), type=Report)
    except OSError as error:
        raise make_read_error(path, error) from error
    except JSON_ERRORS as error:
        raise InputFormatError(
            f"this is no report: {error}", where=str(path), hint="write one with analyze --output json"
        ) from error
    if not report.findings:
        raise InputFormatError("the report has no finding", where=str(path), hint="write one with analyze")
    return report
