"""``analyze --write-patch``: reads and writes the files of a checkout."""

import math
import os
import shlex
from collections.abc import Iterator
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

import click

from advisor.analysis.inputs.loading import LoadedInput
from advisor.analysis.options import Options
from advisor.cli.inject import read_manifest
from advisor.errors import SettingsError
from advisor.knowledge.defaults import CHART_CPU_LIMIT_CORES
from advisor.manifests.settings.checkout import Checkout
from advisor.model.inputs.placement import UNKNOWN_PLACEMENT, Placement
from advisor.model.inputs.settings import Setting, SettingSource
from advisor.model.report import Report
from advisor.model.signals import EpisodeKind
from advisor.report.atomic_write import write_whole
from advisor.report.documents.patch_summary import render_patch_summary
from advisor.sources.specs import KubernetesSpec, PrometheusSpec, SourceSpec

_MAX_USE_TO_LIMIT_RATIO: Final = 1.25
"""A use of CPU that is measured between scrapes can be slightly above the limit."""


def open_checkout(path: Path) -> Checkout:
    """Read the file to change."""
    return Checkout(path.as_posix(), _read_text, _list_folder, Path.cwd().as_posix())


def _read_text(name: str) -> str | None:
    return read_manifest(Path(name))[0] if os.path.isfile(name) else None


def _list_folder(name: str) -> list[str]:
    try:
        return [entry.name for entry in Path(name).iterdir()]
    except (OSError, ValueError):
        return []


def add_cpu_limit(loaded: LoadedInput, path: Path) -> LoadedInput:
    """Return an input with the CPU limit of the file to change, if it shows the use of CPU but no limit."""
    signals = loaded.observed.signals(loaded.info.window)
    used_cores = signals.process.cpu_cores.value
    if signals.settings.cpu_limit_cores.known or used_cores is None:
        return loaded
    if signals.process.cpu_throttled_ratio.value == 0.0:
        return loaded  # no limit has shaped the load, so the file gets the minimum and the forecast of a plain report
    cores = open_checkout(path).read_cpu_limit(signals.settings.version, loaded.args, loaded.placement)
    if not cores or cores == math.inf:
        return loaded
    if max([used_cores, *_list_cores_under_load(loaded)]) > _MAX_USE_TO_LIMIT_RATIO * cores:
        return loaded  # the analysed operator cannot have run with that limit
    return replace(loaded, observed=loaded.observed.with_cpu_limit(Setting(cores, SettingSource.STATED, path.name)))


def _list_cores_under_load(loaded: LoadedInput) -> Iterator[float]:
    """Yield the use of CPU during each load. Quiet time would hide that a load has exceeded a limit."""
    for episode in loaded.observed.episodes(Options().cut_rules):
        if episode.kind is EpisodeKind.LOAD:
            yield loaded.observed.signals(episode.window).process.cpu_cores.or_else(0.0)


def write_patch(
    path: Path,
    report: Report,
    args: tuple[str, ...],
    given: SourceSpec,
    saved: Path | None,
    placement: Placement = UNKNOWN_PLACEMENT,
) -> str:
    """Write the advice into the checkout and return the summary; ``saved`` is the report as JSON, if there is one."""
    if not report.settings.is_kuberay:
        raise SettingsError(
            "only files of KubeRay can be changed, and the input is not recognised as KubeRay's",
            where="--write-patch",
            hint="apply the patches of the report by hand, or give --profile kuberay",
        )
    checkout = open_checkout(path)
    edits = checkout.apply(report.advice, report.settings.version, args, placement)
    for name, text in checkout.changed_texts.items():
        write_whole(Path(name), text)
    commands = [f"kuberay-advisor {check}" for check in _list_checks(report, given, saved)]
    cores = checkout.read_cpu_limit(report.settings.version, args, placement)
    return render_patch_summary(
        report, edits, commands, hides_cpu_limit=cores is None, has_default_cpu_limit=cores == CHART_CPU_LIMIT_CORES
    )


def _list_checks(report: Report, given: SourceSpec, saved: Path | None) -> Iterator[str]:
    """Yield the commands that compare the operator before and after the change."""
    files = [file.path for file in given.files if file.form != "log"]
    before = saved or (files[0] if len(files) == 1 and given.live is None and files[0].exists() else None)
    analyze = " ".join(("analyze", *_list_input_words(report, given), "--output json"))
    if isinstance(given.live, PrometheusSpec):
        # Prometheus still has the samples when a pipeline's files are gone.
        before, until = None, datetime.fromtimestamp(report.source.window.end, UTC)
        yield f"{analyze} --out before.json --until {until:%Y-%m-%dT%H:%M:%SZ}"
    elif before is None:
        yield f"{analyze} --out before.json  # before the rollout"
    yield f"{analyze} --out after.json"
    yield f"compare {shlex.quote(str(before or 'before.json'))} after.json --fail-on-worse"


def _list_input_words(report: Report, given: SourceSpec) -> Iterator[str]:
    """Yield the options that read the same operator again; --kubernetes if the input was files."""
    live = given.live or KubernetesSpec()
    if isinstance(live, PrometheusSpec):
        yield f'--prometheus "$PROMETHEUS_URL" --last {report.source.window.seconds:.0f}s'
    else:
        yield "--kubernetes" if isinstance(live, KubernetesSpec) else f'--{live.kind} "$URL"'
    # The summary is published, so it has no addresses and no credentials.
    context = click.get_current_context()
    for option in context.command.params:
        if option.name in live.selectors and (value := context.params[option.name]):
            yield from (f"{option.opts[0]} {shlex.quote(item)}" for item in (value if option.multiple else [value]))
