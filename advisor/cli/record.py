"""The command ``record``: writes a recording that ``analyze --recording`` reads."""

import shlex
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

import click

from advisor.analysis.loading import Progress
from advisor.cli.input_options import InputOptions, StderrReporter, live_options, override_options
from advisor.cli.output import delayed_progress
from advisor.knowledge.profiles import get_profile
from advisor.model.source_data import ReadNote, Setup
from advisor.signals.series_names import SELECTION
from advisor.sources.profiles import select_profile
from advisor.sources.pseudonyms import Pseudonyms
from advisor.sources.recorder import Recorder, RecordingDetails
from advisor.sources.scraping import Clock, Scraping

if TYPE_CHECKING:
    from advisor.cli.prometheus_request import PrometheusRequest

_FILE = click.Path(exists=True, dir_okay=False, readable=True, path_type=Path)


@click.command()
@live_options
@click.option("--out", type=click.Path(path_type=Path), required=True, metavar="DIR", help="A new or empty folder.")
@click.option("--log", type=_FILE, metavar="FILE", help="The operator's log, copied when the scraping is over.")
@click.option("--objects", type=_FILE, metavar="FILE", help="Object changes as JSON lines, copied likewise.")
@override_options
@click.option("--all-series", is_flag=True, help="Keep every series, not only those that an analysis reads.")
@click.option(
    "--pseudonyms",
    is_flag=True,
    help="Replace names of namespaces, objects, Pods, hosts and addresses, and drop free text of the log.",
)
def record(
    *,
    given: InputOptions,
    out: Path,
    log: Path | None,
    objects: Path | None,
    overrides: Setup,
    all_series: bool,
    pseudonyms: bool,
) -> None:
    """Record one operator into a folder, to analyse it later or elsewhere.

    --kubernetes and --scrape record from now on; Ctrl-C ends it early, and what was recorded is kept. --prometheus
    records what a store already has.
    """
    if sum(map(bool, (given.scrape, given.prometheus, given.kubernetes))) != 1:
        raise click.UsageError("Give --kubernetes, --scrape URL or --prometheus URL.")
    # Only built-in profiles are named: a profile's file may be missing where the recording is read.
    chosen = select_profile(overrides.profile)
    profile = None if chosen is None or get_profile(chosen.profile.name) != chosen.profile else chosen.profile.name
    details = RecordingDetails(log, objects, overrides.version, overrides.args, profile)
    names = Pseudonyms() if pseudonyms else None
    selection = None if all_series else SELECTION
    notes: Sequence[ReadNote]
    with delayed_progress("recording") as progress:
        if given.kubernetes is not None:
            with given.kubernetes.open(overrides, StderrReporter(progress), selection) as live:
                recorder = Recorder(out, details, names)
                notes = recorder.record(live, given.kubernetes.plan, lambda: live.details).notes
        elif given.scrape is not None:
            recorder = Recorder(out, details, names)
            scrape, reporter = given.scrape, StderrReporter(progress)
            scraping = Scraping(
                scrape.endpoints, scrape.access, scrape.plan, selection, reporter=reporter, clock=Clock()
            )
            notes = recorder.record(scraping, scrape.plan).notes
        else:
            assert given.prometheus is not None
            recorder = Recorder(out, details, names)
            try:
                store = given.prometheus.with_profile(overrides.profile)
                notes = _from_store(store, recorder, progress, all_series=all_series)
            except BaseException:  # also Ctrl-C: a store is recorded whole or not at all
                recorder.withdraw()
                raise
    for problem in (*(f"{note.where}: {note.message}" for note in notes), *recorder.problems):
        click.echo(problem, err=True)
    click.echo(f"recorded in {out}; read it with: kuberay-advisor analyze --recording {shlex.quote(str(out))}")


def _from_store(
    prometheus: "PrometheusRequest", recorder: Recorder, progress: Progress, *, all_series: bool
) -> Sequence[ReadNote]:
    """Read the store's samples."""
    if all_series:
        raise click.UsageError("--all-series belongs to --scrape: of a store, what an analysis reads is taken.")
    with prometheus.client() as client:
        source = prometheus.source(client, progress)
        store = source.series(SELECTION)
    recorder.keep(store, source.setup().version, prometheus.span.start, prometheus.span.end)
    return source.notes
