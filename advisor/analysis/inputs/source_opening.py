"""Opens and loads the source that a specification names."""

import time
from collections.abc import Callable
from typing import TYPE_CHECKING

from advisor.analysis.inputs.file_loading import add_files, load_files
from advisor.analysis.inputs.loading import LoadedInput, ignore_progress, load_source
from advisor.sources.forms import open_files
from advisor.sources.specs import KubernetesSpec, PrometheusSpec, ScrapeSpec, SidecarSpec, SourceSpec

if TYPE_CHECKING:
    from advisor.sources.metrics.scraping import Reporter

FirstAnswer = Callable[[LoadedInput, bool], bool]
"""Called with the first seconds of an observation and whether all parts were read; True ends the observation."""


def open_source(
    spec: SourceSpec, reporter: "Reporter | None" = None, *, now: float | None = None, answer: FirstAnswer | None = None
) -> LoadedInput:
    """Read everything that a specification names; ``now`` is the Unix time at which ranges end by default.

    Raises:
        InputError: the live source cannot be read, or without one no file can.
        NothingToAnalyseError: it holds nothing to analyse.
        UnknownNameError: several operators match, or there is no profile of that name.
    """
    progress = ignore_progress if reporter is None else reporter.update
    with open_files(spec.files) as contents:
        if spec.live is None:
            return load_files(contents, spec.overrides, progress)
        if reporter is not None:
            for note in contents.list_notes():  # before minutes of observing
                reporter.say(f"{note.where}: {note.message}")
        loaded = _load_live(spec, reporter, time.time() if now is None else now, answer)
        return add_files(loaded, contents, spec.overrides, progress)


def _load_live(spec: SourceSpec, reporter: "Reporter | None", now: float, answer: FirstAnswer | None) -> LoadedInput:
    # Imported on demand: files need none of this, and a live source only its own part.
    from advisor.sources.fleet_file import make_scrape_access, scrape_plan
    from advisor.sources.metrics.scraping import ScrapeSource, SilentReporter

    live, overrides, reporter = spec.live, spec.overrides, reporter or SilentReporter()
    if isinstance(live, KubernetesSpec):
        from advisor.analysis.inputs.cluster_source import load_cluster

        return load_cluster(live, overrides, reporter, answer)
    if isinstance(live, PrometheusSpec):
        from advisor.analysis.inputs.prometheus_source import load_prometheus

        return load_prometheus(live, now, overrides, reporter.update)
    if isinstance(live, SidecarSpec):
        from advisor.sources.recordings.sidecar import SidecarSource, parse_sidecar_url

        with SidecarSource(parse_sidecar_url(live.url), make_scrape_access(live)) as sidecar:
            return load_source(sidecar, reporter.update, overrides)
    assert isinstance(live, ScrapeSpec)
    endpoints, plan = scrape_plan(live)
    scraped = ScrapeSource(endpoints, make_scrape_access(live), plan, reporter=reporter)
    return load_source(scraped, reporter.update, overrides)
