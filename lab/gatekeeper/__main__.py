"""Follows the advice behind a real Gatekeeper: ``python -m lab.gatekeeper --help``."""

import shutil
import signal
import time
from pathlib import Path
from typing import Final

import click

from advisor.model.readiness import REFERENCE_BURST
from fakes.processes import LabError
from lab.binaries import BuildError
from lab.gatekeeper.driver import TRIAL, Plan, run_trial
from lab.gatekeeper.scores import describe_run, judge_bars, read_run
from lab.scenario import ScenarioError
from lab.shift.channels import SOURCES, read_said
from lab.shift.monitoring import PROGRAMS

_CPU_LIMITS: Final = {"unlimited": None, "quarter-core": 0.25}


@click.group()
def main() -> None:
    """Run and score bursts behind a real Gatekeeper."""


@main.command()
@click.argument("limit", type=click.Choice(list(_CPU_LIMITS)))
@click.argument("folder", type=click.Path(path_type=Path, resolve_path=True))
@click.option("--source", type=click.Choice(SOURCES), default="sidecar", show_default=True, help="Follow its advice.")
@click.option("--workers", type=click.IntRange(1), help="A baseline: these workers and one core, whatever is advised.")
@click.option("--count", type=click.IntRange(1), default=REFERENCE_BURST, show_default=True, help="RayClusters.")
@click.option("--quiet-seconds", type=click.IntRange(15), help="Before the burst: 165, or 15 for a baseline.")
@click.option("--after-seconds", type=click.IntRange(10), help="After the burst: 60, or 10 for a baseline.")
def run(
    limit: str,
    folder: Path,
    *,
    source: str,
    workers: int | None,
    count: int,
    quiet_seconds: int | None,
    after_seconds: int | None,
) -> None:
    """Run one trial with this CPU limit of Gatekeeper into a new FOLDER, and print its scores."""
    if folder.exists():
        raise click.UsageError(f"{folder} exists; remove it, or name another folder")
    if missing := [program for program in PROGRAMS if shutil.which(program) is None]:
        raise click.ClickException(f"{', '.join(missing)} is not installed; run: make system-deps")
    usual_quiet_seconds, usual_after_seconds = (15, 10) if workers else (165, 60)
    plan = Plan(
        gatekeeper_cores=_CPU_LIMITS[limit],
        fixed_workers=workers,
        cluster_count=count,
        quiet_seconds=quiet_seconds or usual_quiet_seconds,
        after_seconds=after_seconds or usual_after_seconds,
        source=source,
    )
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    start = time.monotonic()
    try:
        run_trial(plan, folder, lambda text: click.echo(f"{time.monotonic() - start:3.0f} s: {text}"))
    except (BuildError, LabError, ScenarioError) as error:
        raise click.ClickException(str(error)) from error
    _print_scores(folder, is_replayed=False)


@main.command()
@click.argument("folders", type=click.Path(exists=True, file_okay=False, path_type=Path), nargs=-1, required=True)
@click.option("--replayed", is_flag=True, help="What was said in the last `python -m lab.shift replay`, not live.")
def score(folders: tuple[Path, ...], *, replayed: bool) -> None:
    """Score finished trials; a missed bar gives exit code 1."""
    if sum(_print_scores(folder, is_replayed=replayed) for folder in folders):
        raise SystemExit(1)


def _print_scores(folder: Path, *, is_replayed: bool) -> int:
    """Return the number of missed bars."""
    if not (folder / TRIAL).exists():
        raise click.ClickException(f"{folder} has no finished trial")
    paths = sorted(folder.glob("replay-*.jsonl")) if is_replayed else [folder / "live.jsonl"]
    if not paths:
        raise click.ClickException(f"{folder} has not been replayed; run: python -m lab.shift replay {folder}")
    records = read_run(folder, [said for path in paths for said in read_said(path)])
    bars = list(judge_bars(records))
    click.echo(folder)
    for line in (*describe_run(records, folder), *(bar.describe() for bar in bars)):
        click.echo(f"  {line}")
    return sum(bar.is_met is False for bar in bars)


if __name__ == "__main__":
    main()
