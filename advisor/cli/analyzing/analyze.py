"""The command ``analyze``: reads an input and prints a report."""

from functools import partial
from pathlib import Path

import click

from advisor.analysis import Options, make_report, override
from advisor.analysis.inputs.source_opening import open_source
from advisor.cli.analyzing.first_answer import FirstAnswerPrinter
from advisor.cli.entry import FOUND
from advisor.cli.options.fleet_options import FleetOptions, fleet_options
from advisor.cli.options.help_sections import INPUT_SECTIONS, SectionedCommand
from advisor.cli.options.input_options import StderrReporter, input_options, require_input
from advisor.cli.options.option_types import PATH, check_out, output_option, set_option
from advisor.cli.output import delayed_progress, show_result
from advisor.model.finding import Severity
from advisor.model.inputs.policy import Policy
from advisor.report.documents.report import make_report_document
from advisor.report.renderers import FORMS, render
from advisor.sources.specs import KubernetesSpec, PrometheusSpec, SourceSpec

_HELP_SECTIONS = {
    "Report": ("--output", "--out", "--verbose", "--fail-on"),
    "Advice": ("--write-patch", "--cautious", "--set"),
    **INPUT_SECTIONS,
    "Many operators": ("--fleet", "--all", "--jobs", "--timeout", "--fresh", "--report-form", "--engine"),
}


@click.command(cls=SectionedCommand, sections=_HELP_SECTIONS)
@input_options
@fleet_options
@output_option("Format of the report.", "text", *FORMS, argument="form")
@click.option(
    "--out",
    type=PATH,
    metavar="FILE",
    help="Write the report to a file atomically, instead of standard output; a folder for many.",
)
@click.option("--verbose", "-v", is_flag=True, help="Show where each figure comes from, and what is not known.")
@click.option(
    "--explain-queries", is_flag=True, help="Print the queries to --prometheus with their cost, and send none."
)
@set_option("Change a threshold, a bound of the advice or a cut rule, e.g. thresholds.wait_target_seconds=10.")
@click.option(
    "--cautious", is_flag=True, help="Advise a small step for one bottleneck, instead of all settings together."
)
@click.option(
    "--fail-on",
    type=click.Choice([Severity.WARNING.value, Severity.CRITICAL.value]),
    help="Exit with code 1 if the report has a finding of this severity or above.",
)
@click.option(
    "--write-patch",
    "patched",
    type=PATH,
    metavar="PATH",
    help="Write the advised settings into this values file, chart, kustomization, manifest, helmfile or Terraform "
    "file, and print a summary for the commit instead of the report; --out saves the report.",
)
def analyze(
    *,
    given: SourceSpec,
    fleet: FleetOptions | None,
    form: str,
    out: Path | None,
    verbose: bool,
    explain_queries: bool,
    assignments: tuple[str, ...],
    cautious: bool,
    fail_on: str | None,
    patched: Path | None,
) -> int:
    """Analyse one or many operators, and print findings and advice.

    \b
    Examples:
      kuberay-advisor analyze --kubernetes
      kuberay-advisor analyze --prometheus http://prometheus:9090 --last 24h

    Give one input. Each FILE is recognised by its content: a recording, a scrape, a log or facts. - is standard input.
    """  # noqa: D301 - click's mark for lines that stay as they are
    check_out(out, may_be_folder=fleet is not None)
    if explain_queries:
        if not isinstance(given.live, PrometheusSpec):
            raise click.UsageError("--explain-queries belongs to --prometheus URL.")
        from advisor.cli.options import prometheus_request

        click.echo(prometheus_request.explain_queries(given.live), nl=False)
        return 0
    options = override(Options(policy=Policy(cautious=cautious)), assignments)
    if patched is not None:
        _check_patched(patched, form, out, is_fleet=fleet is not None)
    if fleet is not None:
        from advisor.cli.analyzing.fleet_command import FleetRequest, list_entries, run_fleet

        return run_fleet(FleetRequest(list_entries(fleet, given), out, form, options, fleet, fail_on))
    require_input(given)
    answer = FirstAnswerPrinter(options, isinstance(given.live, KubernetesSpec) and given.live.seconds is None)
    with delayed_progress("reading") as progress:
        loaded = open_source(given, StderrReporter(progress), answer=answer)
        if patched is not None:
            from advisor.cli.analyzing.write_patch import add_cpu_limit

            loaded = add_cpu_limit(loaded, patched)
        report = make_report(loaded, options)
    if patched is None or out is not None:
        show_result(report, form, make_report_document, partial(render, form="json"), verbose=verbose, file=out)
    if patched is not None:
        from advisor.cli.analyzing.write_patch import write_patch

        saved = out if form == "json" else None
        click.echo(write_patch(patched, report, loaded.args, given, saved, loaded.placement), nl=False)
    failing_rank = -1 if fail_on is None else Severity(fail_on).rank
    return FOUND if any(finding.severity.rank <= failing_rank for finding in report.findings) else 0


def _check_patched(path: Path, form: str, out: Path | None, *, is_fleet: bool) -> None:
    """Reject a wrong use of --write-patch before the observation, which can take minutes."""
    from advisor.cli.analyzing.write_patch import open_checkout

    if is_fleet:
        raise click.UsageError("--write-patch changes the files of one operator; select one.")
    if out is None and form not in ("text", "markdown"):
        raise click.UsageError(f"--write-patch prints a summary; give --out FILE for the report as {form}.")
    if out is not None and out.resolve() == path.resolve():
        raise click.UsageError(f"--out would overwrite {path}, the file of --write-patch.")
    open_checkout(path)
