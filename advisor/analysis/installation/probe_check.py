"""Warns if /metrics is nearly too slow for the operator's liveness probe, as a report does (`diagnosis.probes`).

Each scrape costs such an operator much of its CPU time, so the check makes only one.
"""

import dataclasses
from collections.abc import Iterator

from msgspec.structs import replace

from advisor.advice.patches import Target, add_patches
from advisor.advice.slow_probe import choose_cores, raise_cpu
from advisor.advice.values import keep_settings
from advisor.analysis.inputs.loading import make_placement
from advisor.analysis.installation.commands import Commands
from advisor.analysis.installation.installation import read_operator
from advisor.delay.health import SCRAPED_SERIES, Scrape
from advisor.diagnosis.probes import can_cpu_help, describe_risk, is_at_risk, to_slow_probe
from advisor.model.advice import Advice
from advisor.model.inputs.settings import Settings, SettingSource
from advisor.model.instructions import list_instructions
from advisor.model.results.checks import Check, Link, Outcome
from advisor.report.summary.action_wording import describe_setting_changes, make_sentence
from advisor.report.summary.entries import choose_patches
from advisor.signals.operator_signals import ProbeFigures
from advisor.signals.samples.series_names import OBJECT_SERIES, SELECTION
from advisor.signals.settings import get_pod_values
from advisor.sources.kubernetes.installation.reader import InstallationReader
from advisor.sources.kubernetes.operators import InstalledOperator
from advisor.sources.metrics.exposition_parser import Exposition
from advisor.sources.recordings.live.pod_metrics import PodMetrics


def check_probe(reader: InstallationReader, commands: Commands, operator: InstalledOperator) -> Iterator[Check]:
    """Yield the warning. An operator that is busy or cannot be scraped gets none; other checks report the latter."""
    figures = _measure_probe(reader, operator)
    if figures is None or not is_at_risk(figures):
        return
    found = describe_risk(figures)
    steps = list_instructions(found.next_steps)
    check = Check(Link.OPERATOR, Outcome.OK, f"{found.title}. {found.measured} {found.summary}", is_warning=True)
    if can_cpu_help(figures):
        advice = _advise(operator, commands, figures)
        steps.insert(0, describe_setting_changes(advice, is_kuberay=figures.is_kuberay))
        patches = (
            patch.command or f"# {patch.title}\n{patch.text.rstrip()}" for patch in choose_patches(advice.patches)
        )
        check = replace(check, patch="\n".join(patches))
    yield replace(check, fix=" ".join(map(make_sentence, steps)))


def _measure_probe(reader: InstallationReader, operator: InstalledOperator) -> ProbeFigures | None:
    if not operator.setup.metrics_probe_seconds:
        return None
    running = (pod for pod in read_operator(reader, operator).pods if pod.status.phase == "Running")
    if (pod := next(running, None)) is None:
        return None
    metrics = PodMetrics(reader.client, operator, pod.metadata.name, SELECTION)
    time, exposition = metrics.scrape()
    if exposition is None or _has_queue(time, exposition):
        return None
    return ProbeFigures(
        time=time,
        timeout_seconds=operator.setup.metrics_probe_seconds,
        answer_seconds=metrics.last_attempt.seconds,
        limit_cores=operator.limits.get("cpu", 0.0),
        job_count=_count_series(exposition, OBJECT_SERIES["RayJob"]),
        object_count=_count_series(exposition, *OBJECT_SERIES.values()),
        is_kuberay=operator.profile.is_kuberay,
    )


def _has_queue(time: float, exposition: Exposition) -> bool:
    samples = ((name, dict(labels), value) for name, labels, value in exposition.samples if name in SCRAPED_SERIES)
    return any(queue.depth for queue in Scrape.from_samples(time, samples).queues.values())


def _count_series(exposition: Exposition, *names: str) -> int:
    return round(sum(sample.value for sample in exposition.samples if sample.name in names))


def _advise(operator: InstalledOperator, commands: Commands, figures: ProbeFigures) -> Advice:
    """Return the advice that a report gives for the probe alone."""
    values = get_pod_values(operator.setup, operator.limits)
    settings = replace(Settings.from_values(values, SettingSource.ARGUMENT), version=operator.setup.version)
    advice = raise_cpu(keep_settings(settings.values, ""), figures.limit_cores, choose_cores(to_slow_probe(figures)))
    placement = dataclasses.replace(make_placement(operator.setup), kubectl=commands.kubectl_program)
    return add_patches(advice, Target(settings, operator.profile, operator.setup.args, placement))
