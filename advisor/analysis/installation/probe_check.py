"""Warns if /metrics is nearly too slow for the operator's liveness probe.

The check observes the operator briefly, and leaves the judgement to the code that makes a report's warning
(`signals.probes`, `diagnosis.probes`). It only decides when to stop, since each scrape costs such an operator much of
its CPU time. One scrape is enough if it is very quick, or if the operator has few objects. A warning takes two, and a
third one decides between a slow and a quick one.
"""

import dataclasses
import time
from collections.abc import Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from advisor.advice.patches import Target, add_patches
from advisor.advice.slow_probe import choose_cores, raise_cpu
from advisor.advice.values import keep_settings
from advisor.analysis.inputs.loading import make_placement
from advisor.analysis.installation.commands import Commands
from advisor.analysis.installation.installation import read_operator
from advisor.diagnosis.probes import can_cpu_help, describe_risk, is_at_risk, to_slow_probe
from advisor.knowledge.probes import SCRAPE_SPREAD
from advisor.knowledge.recognition import ProfileChoice
from advisor.knowledge.versions import is_plausible_tag
from advisor.model.advice import Advice
from advisor.model.inputs.settings import Setting, Settings, SettingSource
from advisor.model.inputs.source_data import SeriesStore
from advisor.model.instructions import list_instructions
from advisor.model.results.checks import Check, Link, Outcome
from advisor.model.signal import Window
from advisor.report.summary.action_wording import describe_setting_changes, make_sentence
from advisor.report.summary.entries import choose_patches
from advisor.signals.metrics.pod_settings import NO_LIMIT
from advisor.signals.objects.log_signals import LogDigest
from advisor.signals.objects.object_timeline import ObjectTimeline
from advisor.signals.observations import Observations
from advisor.signals.operator_signals import ProbeFigures
from advisor.signals.probes import measure_present_probe
from advisor.signals.samples.series_names import SELECTION
from advisor.signals.settings import get_pod_values
from advisor.sources.kubernetes.api.client import KubeClient
from advisor.sources.kubernetes.installation.objects import LivePod
from advisor.sources.kubernetes.installation.reader import InstallationReader
from advisor.sources.kubernetes.operators import InstalledOperator
from advisor.sources.metrics.pacing import PacingRules, ScrapePacer
from advisor.sources.metrics.scraping import DEFAULT_INTERVAL_SECONDS, CollectedSamples
from advisor.sources.recordings.live.pod_metrics import PodMetrics

_MAX_SCRAPES: Final = 3
_MAX_PAUSE_SECONDS: Final = 10.0
"""If the pacer asks for a longer pause, the check gives up. Only a report then observes for long enough."""


def check_probe(reader: InstallationReader, commands: Commands, operator: InstalledOperator) -> Iterator[Check]:
    """Yield the warning. An operator that is busy or cannot be scraped gets none."""
    if not operator.setup.metrics_probe_seconds:
        return
    running = (pod for pod in read_operator(reader, operator).pods if pod.status.phase == "Running")
    if (pod := next(running, None)) is None:
        return
    operator = _apply_pod_limits(operator, pod)
    figures = _find_risk(reader.client, operator, pod.metadata.name)
    if figures is None:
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


def _apply_pod_limits(operator: InstalledOperator, pod: LivePod) -> InstalledOperator:
    """Return the operator with its Pod's limits, which a LimitRange or a resize sets apart from the Deployment's."""
    container = next((container for container in pod.spec.containers if container.name == operator.container), None)
    return operator if container is None else dataclasses.replace(operator, limits=container.parse_limits())


def _find_risk(client: KubeClient, operator: InstalledOperator, pod: str) -> ProbeFigures | None:
    """Scrape a Pod until its figures show the risk, and return them; None if further scrapes are not worth it."""
    profile = ProfileChoice(profile=operator.profile, why="its Deployment says so")
    cpu_limit = Setting(operator.limits.get("cpu", NO_LIMIT), SettingSource.STATED, "the operator's Pod")
    for store in _scrape_paced(client, operator, pod):
        observed = Observations(store, LogDigest(), ObjectTimeline(), operator.setup, chosen=profile)
        observed = observed.with_cpu_limit(cpu_limit)
        if not observed.answered_scrapes:  # the page has none of an operator's series
            return None
        whole = observed.signals(Window(observed.answered_scrapes[0], observed.answered_scrapes[-1]))
        figures = measure_present_probe(observed, whole)
        if is_at_risk(figures):
            return figures
        scrape_seconds = [seconds for series in observed.scrape_durations for seconds in series.values]
        if not _may_be_at_risk(figures, scrape_seconds):
            return None
    return None


def _may_be_at_risk(figures: ProbeFigures, scrape_seconds: Sequence[float]) -> bool:
    """Whether further scrapes may show the risk. A single scrape may have been quick by chance."""
    spread = SCRAPE_SPREAD if len(scrape_seconds) == 1 else 1.0
    return is_at_risk(replace(figures, answer_seconds=spread * max(scrape_seconds)))


def _scrape_paced(client: KubeClient, operator: InstalledOperator, pod: str) -> Iterator[SeriesStore]:
    """After each answered scrape, yield all samples so far. The Pod is scraped again only if the caller goes on."""
    metrics = PodMetrics(client, operator, pod, SELECTION)
    pacer = ScrapePacer(PacingRules.starting_at(DEFAULT_INTERVAL_SECONDS))
    pacer.set_cpu_limit(operator.limits.get("cpu"))
    collected = CollectedSamples()
    while True:
        at, answer = metrics.scrape()
        if answer is None:
            return
        attempt = metrics.last_attempt
        pacer.charge(attempt)
        collected.take(at, answer._replace(samples=[*attempt.list_duration_samples(pod), *answer.samples]))
        yield SeriesStore(collected.series.values())

        pause_seconds = attempt.began + pacer.interval_seconds - time.monotonic()
        if pacer.answer_count == _MAX_SCRAPES or pause_seconds > _MAX_PAUSE_SECONDS:
            return
        time.sleep(max(0.0, pause_seconds))


def _advise(operator: InstalledOperator, commands: Commands, figures: ProbeFigures) -> Advice:
    """Return the advice that a report gives for the probe alone."""
    values = get_pod_values(operator.setup, operator.limits)
    version = operator.setup.version if is_plausible_tag(operator.setup.version) else None
    settings = replace(Settings.from_values(values, SettingSource.ARGUMENT), version=version)
    advice = raise_cpu(keep_settings(settings.values, ""), figures.limit_cores, choose_cores(to_slow_probe(figures)))
    placement = dataclasses.replace(make_placement(operator.setup), kubectl=commands.kubectl_program)
    return add_patches(advice, Target(settings, operator.profile, operator.setup.args, placement))
