"""Looks for contradictions in replayed shifts and in the closed loop: ``python -m tests.report.verdict``."""

from collections.abc import Iterable, Iterator
from pathlib import Path

import click

from lab.shift.channels import Said, read_said
from lab.shift.driver import read_shift
from lab.shift.truth import find_truth
from tests.report.verdict.contradictions import check_moments
from tests.report.verdict.moments import list_moments, watch_closed_loop
from tests.report.verdict.staleness import GRACE_SECONDS, TrueTimes, check_truth


@click.command()
@click.argument("replays", type=click.Path(exists=True, dir_okay=False, path_type=Path), nargs=-1)
@click.option("--seed", "seeds", type=int, multiple=True, help="Run this story of the closed loop; may be repeated.")
def main(replays: tuple[Path, ...], seeds: tuple[int, ...]) -> None:
    """Check REPLAYS, the files replay-SOURCE.jsonl in shifts' folders, and stories. A fault gives exit code 1."""
    if not (replays or seeds):
        raise click.UsageError("name a replay or a --seed")
    count = 0
    for name, said, replay in _list_runs(replays, seeds):
        moments = list(list_moments(said))
        if not any("overview" in moment for _, moment in moments):
            raise click.ClickException(f"{name} has no pages; replay its shift with this version")
        found = list(check_moments(moments))
        if replay is not None:
            shift, source = read_shift(replay.parent), replay.stem.removeprefix("replay-")
            true = TrueTimes.from_shift(shift, find_truth(shift, replay.parent / "inputs"))
            found += check_truth(moments, true, GRACE_SECONDS[source])
        click.echo(f"{name}: {len(found)} contradictions in {sum(len(moment) for _, moment in moments)} texts")
        for time, (kind, channel, one, other) in found:
            click.echo(f'  minute {(time - moments[0][0]) / 60:.0f}, {channel}, {kind}: "{one}" and "{other}"')
        count += len(found)
    if count:
        raise SystemExit(1)


def _list_runs(replays: Iterable[Path], seeds: Iterable[int]) -> Iterator[tuple[str, Iterable[Said], Path | None]]:
    yield from ((str(path), read_said(path), path) for path in replays)
    yield from ((f"seed {seed}", watch_closed_loop(seed), None) for seed in seeds)


if __name__ == "__main__":
    main()
