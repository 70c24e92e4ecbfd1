"""Options of ``analyze`` for many operators."""

from dataclasses import dataclass, fields
from pathlib import Path
from typing import Any, Final

import click

from advisor.cli.options.option_types import ENGINES, PATH, Duration, option_group, reject_stray_options, select_input

_FORMS: Final = ("markdown", "html", "text")
"""As in advisor.analysis.fleet, which is not imported to list the commands."""
_DEFAULT_SECONDS: Final = 120.0


@dataclass(frozen=True, slots=True)
class FleetOptions:
    """Which operators to analyse, and how; without a file, all operators of a store."""

    file: Path | None
    jobs: int | None = None
    limit_seconds: float = _DEFAULT_SECONDS
    fresh: bool = False
    report_form: str | None = None
    engine: str = "local"


def _take_fleet(values: dict[str, Any]) -> FleetOptions | None:
    file, every = values.pop("fleet_file"), values.pop("every")
    given = {field.name: values.pop(field.name) for field in fields(FleetOptions) if field.name != "file"}
    if file is not None and every:
        raise click.UsageError("--fleet and --all exclude each other.")
    if file is None and not every:
        reject_stray_options(given, "--fleet FILE or --all")
        return None
    return FleetOptions(file, **{name: value for name, value in given.items() if value})


fleet_options = option_group(
    "fleet",
    (
        click.option(
            "--fleet",
            "fleet_file",
            type=PATH,
            metavar="FILE",
            callback=select_input,
            help="A fleet file: many operators, a report of each in --out DIR, and one summary.",
        ),
        click.option("--all", "every", is_flag=True, help="With --prometheus: all operators in the store, likewise."),
        click.option(
            "--jobs",
            type=click.IntRange(1, 1024),
            help="Operators to analyse in parallel.  [default: as many as cores]",
        ),
        click.option(
            "--timeout",
            "limit_seconds",
            type=Duration(),
            metavar="DURATION",
            help="Time limit per operator.  [default: 2m]",
        ),
        click.option("--fresh", is_flag=True, help="Start over instead of resuming the run in --out DIR."),
        click.option(
            "--report-form", type=click.Choice(_FORMS), help="Write each report in this format as well as JSON."
        ),
        click.option("--engine", type=click.Choice(ENGINES), help="Where operators are analysed.  [default: local]"),
    ),
    _take_fleet,
)
"""Adds the argument ``fleet``, None without ``--fleet`` and ``--all``."""
