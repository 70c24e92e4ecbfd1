"""Analyses many operators: ``analyze --fleet`` and ``analyze --prometheus URL --all``."""

import time
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import click

from advisor.analysis.engines.base import get_engine
from advisor.analysis.fleet import FleetInterruptedError, FleetPlan, analyse_fleet
from advisor.analysis.inputs.fleet_sources import find_entries
from advisor.analysis.options import Options
from advisor.cli.entry import FOUND, INTERRUPTED
from advisor.cli.options.fleet_options import FleetOptions
from advisor.cli.output import delayed_progress, show_result
from advisor.model.finding import Severity
from advisor.model.results.fleet import Fleet
from advisor.report.documents.fleet import make_fleet_document
from advisor.report.rendering.json_report import render_fleet_json
from advisor.report.report_wording import format_utc
from advisor.sources.fleet_file import FleetEntry, read_fleet
from advisor.sources.specs import PrometheusSpec, SourceSpec

ALL_FAILED: Final = 3
"""Exit code when no operator could be analysed."""
_FORMS: Final = ("text", "json", "markdown")


@dataclass(frozen=True, slots=True)
class FleetRequest:
    """A run over many operators; `form` is the format of the summary."""

    entries: Sequence[FleetEntry]
    folder: Path | None
    form: str
    options: Options
    how: FleetOptions
    fail_on: str | None = None


def list_entries(how: FleetOptions, given: SourceSpec) -> tuple[FleetEntry, ...]:
    """List the operators of a fleet file, or of a store."""
    if how.file is not None:
        if given != SourceSpec():
            raise click.UsageError(
                "A fleet file says itself where its operators are: --fleet FILE goes without an input."
            )
        return read_fleet(how.file)
    if not isinstance(given.live, PrometheusSpec):
        raise click.UsageError("--all belongs to --prometheus URL.")
    return find_entries(given.live, given.overrides, time.time(), names_excluded=True)


def run_fleet(request: FleetRequest) -> int:
    """Analyse all operators, print the summary and return the exit code."""
    if request.folder is None:
        raise click.UsageError("Many operators need --out DIR: there each report goes.")
    if request.form not in _FORMS:
        raise click.UsageError(f"The summary is {', '.join(_FORMS)}; --report-form {request.form} is for the reports.")
    how = request.how
    engine = get_engine(how.engine, workers=how.jobs)
    plan = FleetPlan(
        request.entries, request.folder, request.options, how.report_form, how.limit_seconds, fresh=how.fresh
    )
    is_interrupted = False
    with delayed_progress("operators") as progress:
        try:
            run = analyse_fleet(plan, engine, progress)
        except FleetInterruptedError as error:
            run, is_interrupted = error.finished, True
    if run.reused:
        total = len(run.fleet.operators) + len(run.fleet.left)
        began = format_utc(run.fleet.began)
        click.echo(
            f"{run.reused} of {total} operators were analysed before, as of {began} UTC; --fresh analyses them again",
            err=True,
        )
    show_result(run.fleet, request.form, make_fleet_document, render_fleet_json)
    if is_interrupted:
        done, total = len(run.fleet.operators), len(request.entries)
        click.echo(
            f"interrupted: {done} of {total} operators are finished; without --fresh, the command goes on from there",
            err=True,
        )
        return INTERRUPTED
    return _exit_code(run.fleet, request.fail_on)


def _exit_code(fleet: Fleet, fail_on: str | None) -> int:
    verdicts = [verdict for _, verdict in fleet.analysed()]
    if not verdicts:
        return ALL_FAILED
    is_severe = fail_on is not None and any(verdict.severity.rank <= Severity(fail_on).rank for verdict in verdicts)
    return FOUND if is_severe else 0
