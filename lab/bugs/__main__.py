"""Known bugs on a real operator: ``python -m lab.bugs``."""

import shutil
import signal
import sys
from functools import partial
from pathlib import Path

import click

from fakes.processes import LabError
from lab.binaries import BuildError, toolbox
from lab.bugs.cases import CASES
from lab.bugs.checks import list_faults
from lab.bugs.runner import provoke_bugs
from lab.laboratory import laboratory


@click.command()
@click.argument("names", nargs=-1, type=click.Choice(list(CASES)))
@click.option("--out", type=click.Path(path_type=Path), default=Path("lab-recordings/bugs"), show_default=True)
def main(names: tuple[str, ...], out: Path) -> None:
    """Run some cases, or all, and print their faults."""
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    runs = [(name, release) for name in names or CASES for release in CASES[name].releases]
    for name, release in runs:
        shutil.rmtree(out / f"{name}-{release}", ignore_errors=True)
    with laboratory(toolbox(), partial(click.echo, err=True)) as lab:
        provoke_bugs(lab, toolbox(), names or list(CASES), out)
    faults = {run: list(list_faults(*run, out)) for run in runs}
    for (name, release), found in faults.items():
        click.echo(f"{name} on {release}: {'; '.join(found) or 'right'}")
    sys.exit(1 if any(faults.values()) else 0)


if __name__ == "__main__":
    try:
        main()
    except (BuildError, LabError) as problem:
        sys.exit(f"lab: {problem}")
