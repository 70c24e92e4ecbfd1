"""The trial's steps. `python -m lab.node probes` starts them in the node's network."""

import sys
from pathlib import Path
from typing import Final

import click

from fakes.paths import ROOT
from fakes.processes import LabError
from lab.node.machine import open_node
from lab.node.probes.killed import try_kills
from lab.node.probes.observed import Run, add_jobs_until_slow, describe_runs, list_faults, observe_new_operators
from lab.node.probes.platform import Platform

_STEPS: Final = ("observed", "killed")


def _observe(platform: Platform, checkout: Path, out: Path) -> list[Run]:
    runs = observe_new_operators(platform, checkout, out)
    for run in runs:
        click.echo(run)
    click.echo(f"{out.name}: {describe_runs(runs)}")
    return runs


@click.command()
@click.argument("steps", nargs=-1, type=click.Choice(_STEPS))
@click.option(
    "--beside",
    type=click.Path(exists=True, file_okay=False, resolve_path=True, path_type=Path),
    help="A checkout of another commit, whose command observes too.",
)
@click.option("--out", type=click.Path(path_type=Path), default=Path("lab-recordings/probes"), show_default=True)
def main(steps: tuple[str, ...], beside: Path | None, out: Path) -> None:
    """Observe an operator that is close to its probe's timeout, and then one that the probe kills."""
    steps = steps or _STEPS
    out.mkdir(parents=True, exist_ok=True)
    platform = Platform(open_node())
    add_jobs_until_slow(platform, click.echo)
    faults = []
    if "observed" in steps:
        faults += list_faults(_observe(platform, ROOT, out / "present"))
    if beside:
        _observe(platform, beside, out / "beside")
    if "killed" in steps:
        faults += try_kills(platform, out, click.echo)
    click.echo(f"{'; '.join(faults) or 'no faults'}; reports are in {out}")
    sys.exit(1 if faults else 0)


if __name__ == "__main__":
    try:
        main()
    except LabError as problem:
        sys.exit(f"lab: {problem}")
