"""Tests the answer of quiet minutes against real bursts: ``python -m lab.readiness --help``."""

import time
from pathlib import Path

import click

from advisor.model.readiness import REFERENCE_BURST
from fakes.processes import LabError
from lab.binaries import BuildError
from lab.readiness.driver import Plan, run_trial
from lab.readiness.platforms import FIRST_DAY, NAMES, draw_platform
from lab.readiness.scores import score_trial
from lab.scenario import ScenarioError


@click.group()
def main() -> None:
    """Run and score trials of what the operator can take."""


@main.command()
@click.argument("name", type=click.Choice(NAMES))
@click.argument("folder", type=click.Path(path_type=Path, resolve_path=True))
@click.option("--seed", default=0, help="Draws the four platforms.")
@click.option("--prepare", is_flag=True, help="At the end, apply the preparation and repeat the reference burst.")
@click.option("--quiet-seconds", type=click.IntRange(15), default=120, show_default=True, help="Before the answer.")
@click.option("--count", type=click.IntRange(1), default=REFERENCE_BURST, help="Objects of the reference burst.")
def run(name: str, folder: Path, *, seed: int, prepare: bool, quiet_seconds: int, count: int) -> None:
    """Run one platform, and score it."""
    if folder.exists():
        raise click.UsageError(f"{folder} exists already")
    plan = Plan(
        platform=draw_platform(seed, name),
        quiet_seconds=quiet_seconds,
        reference_count=count,
        has_small_bursts=name != FIRST_DAY,
        is_prepared=prepare or name == FIRST_DAY,
    )
    start = time.monotonic()
    try:
        run_trial(plan, folder, lambda text: click.echo(f"{time.monotonic() - start:3.0f} s: {text}"))
    except (BuildError, LabError, ScenarioError) as error:
        raise click.ClickException(str(error)) from error
    _print_scores(folder)


@main.command()
@click.argument("folders", type=click.Path(exists=True, file_okay=False, path_type=Path), nargs=-1, required=True)
def score(folders: tuple[Path, ...]) -> None:
    """Analyse the saved quiet minutes again, and score that forecast."""
    for folder in folders:
        _print_scores(folder)


def _print_scores(folder: Path) -> None:
    click.echo(folder)
    for line in score_trial(folder):
        click.echo(f"  {line}")


if __name__ == "__main__":
    main()
