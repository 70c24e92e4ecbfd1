"""Command line of the trial of turns: ``python -m lab.turns``; lab/turns/README.md.

The results of the seeds 8479 and 16135 have been looked at, so they are not unseen.
"""

import signal
from pathlib import Path
from typing import get_args

import click
import msgspec

from fakes.processes import LabError
from lab.binaries import BuildError, KubeRayRelease
from lab.shift.infrastructure import RELEASES
from lab.shift.inputs import read_lines, read_watches
from lab.turns.changes import ChangeFinder
from lab.turns.driver import Trial, run_trial
from lab.turns.run import BASELINE, LIVE, Answer, Hold, read_run
from lab.turns.samples import read_samples
from lab.turns.score import Verdict, format_misses, format_table, judge_run
from lab.turns.sequences import draw_sequences
from lab.turns.situations import SITUATION_CASES
from lab.turns.watchers import replay_watchers

_FOLDER = click.Path(exists=True, file_okay=False, path_type=Path, resolve_path=True)


@click.group()
def main() -> None:
    """Let the real operator decide which steps it owed, and score the product's watchers."""


@main.command("run")
@click.argument("folder", type=click.Path(path_type=Path, resolve_path=True))
@click.option("--seed", type=int, required=True, help="Decides the sequences of actions.")
@click.option("--release", type=click.Choice(RELEASES), default=RELEASES[-1], show_default=True)
@click.option(
    "--hold",
    "holds",
    type=click.Choice(get_args(Hold)),
    multiple=True,
    default=["stopped"],
    help="How the operator is held up; repeat it for more rounds.",
)
@click.option(
    "--situation",
    "names",
    type=click.Choice([case.namespace for case in SITUATION_CASES]),
    metavar="NAME",
    multiple=True,
    help="Run only these situations.",
)
@click.option("--sequences", "sequence_count", type=click.IntRange(0), default=60, show_default=True)
@click.option("--samples/--no-samples", "has_samples", default=True, help="KubeRay's own samples; they need Go.")
@click.option("--baseline", type=_FOLDER, help="A checkout of an earlier release, whose watcher runs too.")
@click.option("--inputs-only", is_flag=True, help="Run no watcher; the run can still be replayed.")
def run_once(
    folder: Path,
    *,
    seed: int,
    release: KubeRayRelease,
    holds: tuple[Hold, ...],
    names: tuple[str, ...],
    sequence_count: int,
    has_samples: bool,
    baseline: Path | None,
    inputs_only: bool,
) -> None:
    """Run the trial in real time, into a new FOLDER."""
    if folder.exists():
        raise click.UsageError(f"{folder} exists; remove it, or name another folder")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        samples = read_samples(release) if has_samples else ()
        situations = (case for case in SITUATION_CASES if not names or case.namespace in names)
        cases = [*situations, *draw_sequences(seed, sequence_count, len(holds)), *samples]
        run_trial(Trial(seed, release, cases, holds, not inputs_only, baseline), folder, click.echo)
    except (BuildError, LabError) as error:
        raise click.ClickException(str(error)) from error


@main.command()
@click.argument("folders", type=_FOLDER, nargs=-1, required=True)
@click.option("--live", is_flag=True, help="Score what was answered during the runs, instead of replaying them.")
def score(folders: tuple[Path, ...], *, live: bool) -> None:
    """Replay runs with this version of the product, and score them together; a miss gives exit code 1."""
    verdicts: list[Verdict] = []
    for folder in folders:
        run, answers = read_run(folder), _read_live_answers(folder)
        if not live:
            baseline = [answer for answer in answers if answer.watcher == BASELINE]
            answers = [*replay_watchers(run, folder / "inputs"), *baseline]
        elif not answers:
            raise click.ClickException(f"{folder} ran without watchers; leave out --live")
        own = list(judge_run(run, ChangeFinder().find(read_watches(folder / "inputs")), answers))
        click.echo(f"{folder.name}: seed {run.seed}, KubeRay {run.release}")
        for problem in run.problems:
            click.echo(f"  driver: {problem.strip()}")
        for line in format_misses(run, (verdict for verdict in own if verdict.watcher != BASELINE)):
            click.echo(f"  {line}")
        verdicts += own
    click.echo("\n".join(("", *format_table(verdicts))))
    if not all(verdict.is_right or verdict.watcher == BASELINE for verdict in verdicts):
        raise SystemExit(1)


def _read_live_answers(folder: Path) -> list[Answer]:
    lines = read_lines(folder / LIVE) if (folder / LIVE).exists() else ()
    return [msgspec.json.decode(line, type=Answer) for line in lines]


if __name__ == "__main__":
    main()
