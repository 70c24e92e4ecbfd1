"""Command line of shifts: ``python -m lab.shift``; lab/shift/README.md.

The results of these seeds have been looked at, so they are not unseen:

- shifts: 12162, 13527, 16550, 24191, 37103, 54768, 67852, 68559, 68931 and 94894
- sequences: 16441, 30686, 37970, 47852, 78523 and 85937
- loops: 4635 and 5798
- recurring loads: 3633 and 31944
- backlogs: 905
- the sweep: 29458
- the simulated week (``make week``): 12830
"""

import itertools
import shutil
import signal
from collections import defaultdict
from pathlib import Path

import click
import msgspec

from advisor import RecordingSource
from advisor.analysis import load_source
from advisor.signals.observations import Observations
from fakes.processes import LabError
from lab.binaries import BuildError, KubeRayRelease
from lab.scenario import ScenarioError
from lab.shift.backlog_scores import format_backlog, format_ends, list_ends, read_failures
from lab.shift.backlogs import BACKLOGS, draw_backlog
from lab.shift.baseline import BASELINES, run_baselines
from lab.shift.channels import SOURCES, Said, read_said
from lab.shift.driver import read_shift, run_shift
from lab.shift.exports import write_recording
from lab.shift.faults import FAULTS, draw_plan
from lab.shift.infrastructure import RELEASES
from lab.shift.inputs import read_scrapes, read_watches
from lab.shift.job_ends import list_job_ends
from lab.shift.loops.cases import draw_loops
from lab.shift.loops.scores import format_loop_table, list_false_loops, score_loops
from lab.shift.monitoring import PROGRAMS
from lab.shift.paging import PageScore, format_page_details, format_page_table, replay_pages, score_pages
from lab.shift.plan import LARGE_STOCK, Stock
from lab.shift.pod_counts import Minute, format_pod_counts, list_minutes, read_server_totals
from lab.shift.recurring.rounds import SWEEP, UNCHANGED_ROUNDS, Story, draw_rounds
from lab.shift.recurring.scores import format_scores
from lab.shift.replay import replay
from lab.shift.score import Score, score_source
from lab.shift.sequences import draw_sequence
from lab.shift.stories import STORIES, draw_story
from lab.shift.sweep.active_workers import compare_active_workers, format_active_workers
from lab.shift.sweep.failed_jobs import format_failed_jobs, score_failed_jobs
from lab.shift.sweep.plan import SWEEP_HAPPENING, SWEEP_MINUTES, draw_sweep
from lab.shift.table import format_details, format_table
from lab.shift.timeline import format_timeline
from lab.shift.truth import find_truth

_DEFAULT_MINUTES = 60.0
_FOLDER = click.Path(exists=True, file_okay=False, path_type=Path)
_LIVE = click.option("--live", is_flag=True, help="What was said during the shift, instead of in its last replay.")


@click.group()
def main() -> None:
    """Run, replay and score shifts."""


@main.command()
@click.argument("folder", type=click.Path(path_type=Path, resolve_path=True))
@click.option("--seed", type=int, required=True, help="Decides everything that happens.")
@click.option("--minutes", type=click.FloatRange(1.0), help="By default 60, or those of the backlog or sweep.")
@click.option("--release", type=click.Choice(RELEASES), default=RELEASES[-1], show_default=True)
@click.option("--healthy", is_flag=True, help="Inject no fault.")
@click.option("--large", is_flag=True, help="Begin with 1,500 finished RayJobs and 1,500 Pods.")
@click.option("--usual", is_flag=True, help="Three namespaces and three running jobs, instead of a drawn platform.")
@click.option("--story", "large_story", type=click.Choice(list(STORIES)), help="A large load; it decides the minutes.")
@click.option("--backlog", type=click.Choice(list(BACKLOGS)), help="A lasting load, and an engineer who obeys.")
@click.option("--sweep", type=click.Choice(list(SWEEP_MINUTES)), help="300 jobs at the same time, with these settings.")
@click.option("--fault", "faults", type=click.Choice(list(FAULTS)), multiple=True, help="These, instead of drawn ones.")
@click.option(
    "--recurring",
    "story",
    type=click.Choice(list(UNCHANGED_ROUNDS)),
    help="Rounds of the same sweep instead of faults; they decide the minutes.",
)
@click.option("--unchanged-rounds", type=click.IntRange(1), help="Rounds of --recurring before the settings change.")
@click.option("--sequence", "has_sequence", is_flag=True, help="Begin with one incident that has several faults.")
@click.option("--loops", "has_loops", is_flag=True, help="Loops instead of faults; they decide the minutes.")
@click.option("--inputs-only", is_flag=True, help="Run no monitoring; the shift can still be replayed.")
def run(
    folder: Path,
    *,
    seed: int,
    minutes: float | None,
    release: KubeRayRelease,
    healthy: bool,
    large: bool,
    usual: bool,
    large_story: str | None,
    backlog: str | None,
    sweep: str | None,
    faults: tuple[str, ...],
    story: Story | None,
    unchanged_rounds: int | None,
    has_sequence: bool,
    has_loops: bool,
    inputs_only: bool,
) -> None:
    """Run a shift in real time, into a new FOLDER."""
    if folder.exists():
        raise click.UsageError(f"{folder} exists; remove it, or name another folder")
    if not inputs_only and (missing := [program for program in PROGRAMS if shutil.which(program) is None]):
        raise click.ClickException(f"{', '.join(missing)} is not installed; run: make system-deps")
    if inputs_only and (story == "standing" or large_story or backlog or sweep == "prepared"):
        raise click.UsageError("this story applies what the service recommends; leave out --inputs-only")
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    seconds = 60.0 * (minutes or _DEFAULT_MINUTES)
    if backlog is not None:
        plan = draw_backlog(backlog, seed, release, minutes)
    elif sweep is not None:
        plan = draw_sweep(sweep, seed, release, minutes)
    elif has_loops:
        plan = draw_loops(seed, release)
    elif has_sequence:
        plan = draw_sequence(seed, seconds, release)
    elif large_story is not None:
        plan = draw_story(large_story, seed, release)
    elif story is None:
        stock = LARGE_STOCK if large else Stock() if usual else None
        plan = draw_plan(seed, seconds, release, has_incidents=not healthy, faults=faults, stock=stock)
    else:
        plan = draw_rounds(seed, story, release, unchanged_rounds)
    try:
        run_shift(plan, seed, folder, click.echo, is_monitored=not inputs_only)
    except (BuildError, LabError, ScenarioError) as error:
        raise click.ClickException(str(error)) from error
    _export(folder)


@main.command()
@click.argument("folder", type=_FOLDER)
def export(folder: Path) -> None:
    """Write truth.json and the recording of a shift again, from its inputs."""
    _export(folder)


def _export(folder: Path) -> None:
    shift = read_shift(folder)
    (folder / "truth.json").write_bytes(msgspec.json.encode(find_truth(shift, folder / "inputs")))
    write_recording(shift, folder / "inputs", folder / "recording")


@main.command("replay")
@click.argument("folders", type=_FOLDER, nargs=-1, required=True)
@click.option("--source", "sources", type=click.Choice(SOURCES), multiple=True, default=SOURCES, show_default=True)
@click.option("--no-forecasts", is_flag=True, help="Simulate no other settings, which is much faster.")
def replay_shifts(folders: tuple[Path, ...], sources: tuple[str, ...], *, no_forecasts: bool) -> None:
    """Replay shifts with this version of the product, into replay-SOURCE.jsonl in their FOLDERS."""
    for folder, source in itertools.product(folders, sources):
        said = replay(read_shift(folder), folder / "inputs", source, has_forecasts=not no_forecasts)
        (folder / f"replay-{source}.jsonl").write_bytes(msgspec.json.Encoder().encode_lines(said))


@main.command()
@click.argument("folders", type=_FOLDER, nargs=-1, required=True)
@_LIVE
def score(folders: tuple[Path, ...], *, live: bool) -> None:
    """Score shifts together against the driver's record, beside two baselines."""
    scores: dict[str, list[Score]] = defaultdict(list)
    for folder in folders:
        shift = read_shift(folder)
        truth = find_truth(shift, folder / "inputs")
        said = [*_read_statements(folder, is_live=live), *run_baselines(folder / "inputs")]
        speakers = {statement.source for statement in said}
        click.echo(f"{folder.name}: seed {shift.seed}, KubeRay {shift.settings[0][1].release}")
        if shift.platform:
            click.echo(f"  {shift.platform}")
        for source in (source for source in (*SOURCES, *BASELINES) if source in speakers):
            scores[source].append(score_source(shift, truth, source, said))
        for source in (source for source in SOURCES if source in speakers):
            for line in format_details(shift, source, scores[source][-1]):
                click.echo(f"  {line}")
    click.echo("\n".join(("", *format_table(scores))))


@main.command()
@click.argument("folders", type=_FOLDER, nargs=-1, required=True)
@_LIVE
def rounds(folders: tuple[Path, ...], *, live: bool) -> None:
    """Score the recommendation or the verdicts of shifts with a recurring sweep, beside a baseline."""
    for folder in folders:
        shift = read_shift(folder)
        if not any(happening.name == SWEEP for happening in shift.happenings):
            raise click.ClickException(f"{folder} has no rounds; run a shift with --recurring")
        click.echo(f"{folder.name}: seed {shift.seed}, KubeRay {shift.settings[0][1].release}")
        click.echo("\n".join(format_scores(shift, folder / "inputs", _read_statements(folder, is_live=live))))


@main.command()
@click.argument("folders", type=_FOLDER, nargs=-1, required=True)
def pages(folders: tuple[Path, ...]) -> None:
    """Evaluate this version's essential alerts over shifts, and score their pages beside a baseline."""
    scores: dict[str, list[PageScore]] = defaultdict(list)
    for folder in folders:
        shift = read_shift(folder)
        incidents = find_truth(shift, folder / "inputs").incidents
        click.echo(f"{folder.name}: seed {shift.seed}, KubeRay {shift.settings[0][1].release}")
        for source, own in replay_pages(shift, folder / "inputs").items():
            scores[source].append(score_pages(shift, incidents, own))
            for line in format_page_details(shift, source, scores[source][-1]):
                click.echo(f"  {line}")
    click.echo("\n".join(("", *format_page_table(scores))))


@main.command()
@click.argument("folders", type=_FOLDER, nargs=-1, required=True)
@_LIVE
def loops(folders: tuple[Path, ...], *, live: bool) -> None:
    """Score how soon the loops of shifts were named, beside a baseline; a miss gives exit code 1."""
    is_met = True
    for folder in folders:
        shift, said = read_shift(folder), _read_statements(folder, is_live=live)
        if not (scores := list(score_loops(shift, folder / "inputs", said))):
            raise click.ClickException(f"{folder} has no loops; run a shift with --loops")
        false_loops = list_false_loops(shift, said)
        click.echo(f"{folder.name}: seed {shift.seed}, KubeRay {shift.settings[0][1].release}")
        click.echo("\n".join(format_loop_table(scores)))
        click.echo(f"Loops that nobody provoked: {', '.join(false_loops or ['none'])}")
        is_met &= not false_loops and all(score.is_met for score in scores)
    if not is_met:
        raise SystemExit(1)


@main.command("sweep")
@click.argument("folder", type=_FOLDER)
@_LIVE
def score_sweep(folder: Path, *, live: bool) -> None:
    """Score a shift's failed jobs, and the live active workers of a sweep; a miss gives exit code 1."""
    shift, inputs, said = read_shift(folder), folder / "inputs", _read_statements(folder, is_live=live)
    jobs = score_failed_jobs(list(list_job_ends(read_watches(inputs))), said, shift.end)
    if jobs is None:
        raise click.ClickException(f"{folder} lacks the watcher's answer; replay it, and score it without --live")
    _, settings = shift.settings[-1]
    click.echo(f"{folder.name}: seed {shift.seed}, {settings.concurrency} workers, {settings.cpu_limit_cores} cores")
    click.echo("\n".join((*shift.problems, *format_failed_jobs(jobs))))
    since = next((one.since for one in shift.happenings if one.name == SWEEP_HAPPENING), shift.end)
    if means := list(compare_active_workers(read_scrapes(inputs), said, since)):
        click.echo("\n".join(format_active_workers(means)))
    if not (jobs.is_met and all(mean.is_met for mean in means)):
        raise SystemExit(1)


@main.command("backlog")
@click.argument("folder", type=_FOLDER)
def show_backlog(folder: Path) -> None:
    """Show from the driver's record until when requests were late, the rollouts, and the failures of admission."""
    shift, inputs = read_shift(folder), folder / "inputs"
    click.echo("\n".join(format_backlog(shift, find_truth(shift, inputs).requests, read_failures(inputs))))


@main.command()
@click.argument("folder", type=_FOLDER)
@_LIVE
def ends(folder: Path, *, live: bool) -> None:
    """Score the estimated ends of a shift's draining backlogs."""
    shift, said = read_shift(folder), _read_statements(folder, is_live=live)
    truth, speakers = find_truth(shift, folder / "inputs"), {statement.source for statement in said}
    for source in (source for source in SOURCES if source in speakers):
        own = [statement for statement in said if statement.source == source]
        click.echo("\n".join(format_ends(shift, source, list_ends(shift, truth.requests, own))))


@main.command()
@click.argument("folders", type=_FOLDER, nargs=-1, required=True)
def pods(folders: tuple[Path, ...]) -> None:
    """Score the Pods that are counted from the operator's metrics, beside a baseline; needs `export` first."""
    minutes: list[Minute] = []
    for folder in folders:
        observed = load_source(RecordingSource(folder / "recording")).observed
        assert isinstance(observed, Observations)
        minutes += list_minutes(list(read_server_totals(folder / "inputs")), observed)
    click.echo("\n".join(format_pod_counts(minutes)))


@main.command()
@click.argument("folder", type=_FOLDER)
@_LIVE
def timeline(folder: Path, *, live: bool) -> None:
    """Show what happened in a shift and what each channel said."""
    shift = read_shift(folder)
    said = _read_statements(folder, is_live=live)
    click.echo("\n".join(format_timeline(shift, find_truth(shift, folder / "inputs"), said)))


def _read_statements(folder: Path, *, is_live: bool) -> list[Said]:
    paths = sorted(folder.glob("live.jsonl" if is_live else "replay-*.jsonl"))
    if not paths:
        reason = "ran without monitoring" if is_live else "has not been replayed"
        raise click.ClickException(f"{folder} {reason}; run: python -m lab.shift replay {folder}")
    return [said for path in paths for said in read_said(path)]


if __name__ == "__main__":
    main()
