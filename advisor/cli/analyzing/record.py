"""The command ``record``: writes a recording that ``analyze --recording`` reads."""

import shlex
import time
from collections.abc import Sequence
from pathlib import Path

import click

from advisor.analysis.inputs.loading import Progress
from advisor.cli.options.input_options import GIVE_LIVE_INPUT, StderrReporter, live_options
from advisor.cli.options.option_types import EXISTING_FILE, PATH
from advisor.cli.output import delayed_progress
from advisor.knowledge.profiles import get_profile
from advisor.model.inputs.source_data import ReadNote
from advisor.signals.samples.series_names import FIRST_LOOK_SELECTION, SELECTION
from advisor.sources.files.profiles import select_profile
from advisor.sources.fleet_file import make_scrape_access, scrape_plan
from advisor.sources.metrics.scraping import Clock, Scraping
from advisor.sources.recordings.pseudonyms import Pseudonyms
from advisor.sources.recordings.recorder import Recorder, RecordingDetails
from advisor.sources.specs import KubernetesSpec, PrometheusSpec, ScrapeSpec, SourceSpec


@click.command()
@live_options
@click.option("--out", type=PATH, required=True, metavar="DIR", help="A new or empty folder.")
@click.option("--log", type=EXISTING_FILE, metavar="FILE", help="The operator's log, copied when the scraping is over.")
@click.option("--objects", type=EXISTING_FILE, metavar="FILE", help="Object changes as JSON lines, copied likewise.")
@click.option("--all-series", is_flag=True, help="Keep every series, not only those that an analysis reads.")
@click.option(
    "--pseudonyms",
    is_flag=True,
    help="Replace names of namespaces, objects, Pods, hosts and addresses, and drop free text of the log.",
)
def record(
    *,
    given: SourceSpec,
    out: Path,
    log: Path | None,
    objects: Path | None,
    all_series: bool,
    pseudonyms: bool,
) -> None:
    """Record one operator into a folder, to analyse it later or elsewhere.

    --kubernetes and --scrape record from now on; Ctrl-C ends it early, and what was recorded is kept. --prometheus
    records what a store already has.
    """
    spec, overrides = given.live, given.overrides
    if spec is None:
        raise click.UsageError(GIVE_LIVE_INPUT)
    # Only built-in profiles are named: a profile's file may be missing where the recording is read.
    chosen = select_profile(overrides.profile)
    profile = None if chosen is None or get_profile(chosen.profile.name) != chosen.profile else chosen.profile.name
    details = RecordingDetails(log, objects, overrides.version, overrides.args, profile)
    names = Pseudonyms() if pseudonyms else None
    notes: Sequence[ReadNote]
    with delayed_progress("recording") as progress:
        if isinstance(spec, KubernetesSpec):
            from advisor.analysis.inputs.cluster_source import make_plan, open_cluster

            selection = None if all_series else FIRST_LOOK_SELECTION
            with open_cluster(spec, overrides, StderrReporter(progress), selection) as live:
                recorder = Recorder(out, details, names)
                notes = recorder.record(live, make_plan(spec), lambda: live.details).notes
        elif isinstance(spec, ScrapeSpec):
            (endpoints, plan), access = scrape_plan(spec), make_scrape_access(spec)
            recorder = Recorder(out, details, names)
            selection = None if all_series else SELECTION
            scraping = Scraping(endpoints, access, plan, selection, reporter=StderrReporter(progress), clock=Clock())
            notes = recorder.record(scraping, plan).notes
        else:
            assert isinstance(spec, PrometheusSpec)
            recorder = Recorder(out, details, names)
            try:
                notes = _from_store(spec, overrides.profile, recorder, progress, all_series=all_series)
            except BaseException:  # also Ctrl-C: a store is recorded completely or not at all
                recorder.withdraw()
                raise
    for problem in (*(f"{note.where}: {note.message}" for note in notes), *recorder.problems):
        click.echo(problem, err=True)
    click.echo(f"recorded in {out}; read it with: kuberay-advisor analyze --recording {shlex.quote(str(out))}")


def _from_store(
    spec: PrometheusSpec, profile: str | None, recorder: Recorder, progress: Progress, *, all_series: bool
) -> Sequence[ReadNote]:
    """Record the store's samples, and return the notes from reading them."""
    if all_series:
        raise click.UsageError("--all-series belongs to --scrape: of a store, what an analysis reads is taken.")
    from advisor.analysis.inputs.prometheus_source import get_time_range, open_prometheus

    now = time.time()
    with open_prometheus(spec, now, profile, progress) as source:
        store = source.series(SELECTION)
    span = get_time_range(spec, now)
    recorder.keep(store, source.setup().version, span.start, span.end)
    return source.notes
