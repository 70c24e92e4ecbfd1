"""Observes an operator through the API server, and loads what was recorded."""

import shlex
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory

import msgspec

from advisor.analysis.inputs.loading import LoadedInput, load_source
from advisor.errors import NothingToAnalyseError
from advisor.model.inputs.source_data import Selection, Setup
from advisor.signals.samples.series_names import FIRST_LOOK_SELECTION
from advisor.sources.files.profiles import select_profile
from advisor.sources.kubernetes.api.client import ClientSettings, connect
from advisor.sources.kubernetes.operators import InstalledOperator, find_operator
from advisor.sources.metrics.scraping import Reporter, ScrapePlan
from advisor.sources.net.endpoint import ScrapeAccess
from advisor.sources.recordings.live_recording import LiveRecording, PartialRecording
from advisor.sources.recordings.recorder import Recorder, RecordingDetails, ScrapingRun
from advisor.sources.recordings.recording import RecordingSource
from advisor.sources.specs import KubernetesSpec

_DEFAULT_SECONDS = 180.0
_READS = (
    "Deployments, Pods with their logs and metrics, Events, ConfigMaps, Ray objects, Jobs, Kueue's Workloads, "
    "webhook configurations, namespaces, the API server's metrics"
)


def make_plan(spec: KubernetesSpec) -> ScrapePlan:
    """Return duration and interval of the observation; raise ValueError if they do not fit together."""
    return ScrapePlan.from_options(spec.seconds or _DEFAULT_SECONDS, spec.interval or None)


@contextmanager
def open_cluster(
    spec: KubernetesSpec, overrides: Setup, reporter: Reporter, selection: Selection | None = FIRST_LOOK_SELECTION
) -> Iterator[LiveRecording]:
    """Find the operator, and prepare to observe it."""
    kubeconfig = None if spec.kubeconfig is None else Path(spec.kubeconfig)
    client = connect(ClientSettings(kubeconfig=kubeconfig, context=spec.context or ""), threading.Event())
    try:
        chosen = select_profile(overrides.profile)
        reporter.say(f"reading with get, list and watch only: {_READS}")
        operator = find_operator(
            client,
            profile=None if chosen is None else chosen.profile,
            namespace=spec.namespace or "",
            own_namespace=client.namespace,
            name=spec.operator or "",
        )
        reporter.say(
            f"found {operator.profile.title} {operator.setup.version or ''}: {operator.namespace}/{operator.name}"
        )
        with TemporaryDirectory(prefix="kuberay-advisor-") as folder:
            access = _make_metrics_access(spec, operator)
            yield LiveRecording(client, operator, Path(folder), make_plan(spec), selection, reporter, access=access)
    finally:
        client.close()


def _make_metrics_access(spec: KubernetesSpec, operator: InstalledOperator) -> ScrapeAccess | None:
    """Return how to read the operator's metrics over HTTPS; None for plain HTTP."""
    if not (spec.bearer_token_file or spec.ca_file or spec.operator_server_name):
        return None
    return ScrapeAccess(
        token_file=Path(spec.bearer_token_file) if spec.bearer_token_file else None,
        ca_file=Path(spec.ca_file) if spec.ca_file else None,
        server_name=spec.operator_server_name or f"{operator.name}.{operator.namespace}.svc",
    )


def load_cluster(
    spec: KubernetesSpec, overrides: Setup, reporter: Reporter, answer: Callable[[LoadedInput, bool], bool] | None
) -> LoadedInput:
    """Observe the operator, and load what was recorded; ``answer`` may end the observation after its first seconds."""
    early: list[LoadedInput] = []

    def on_snapshot(snapshot: PartialRecording) -> bool:
        assert answer is not None
        try:
            with _record(spec, snapshot, lambda: snapshot.details) as source:
                loaded = _name_cluster(spec, load_source(source, overrides=overrides, selection=FIRST_LOOK_SELECTION))
        except NothingToAnalyseError:
            return False
        if answer(loaded, snapshot.is_complete):
            early.append(loaded)
        return bool(early)

    with open_cluster(spec, overrides, reporter) as live:
        live.on_snapshot = None if answer is None else on_snapshot
        with _record(spec, live, lambda: live.details) as source:
            if early:
                return early[0]
            return _name_cluster(spec, load_source(source, reporter.update, overrides, selection=FIRST_LOOK_SELECTION))


def _name_cluster(spec: KubernetesSpec, loaded: LoadedInput) -> LoadedInput:
    """Add the observed cluster to printed commands, which would otherwise use the current context."""
    options = {"--kubeconfig": spec.kubeconfig, "--context": spec.context}
    kubectl = shlex.join(("kubectl", *(f"{name}={value}" for name, value in options.items() if value)))
    reasons = tuple(
        msgspec.structs.replace(reason, next_step=reason.next_step.replace("kubectl", kubectl, 1))
        for reason in loaded.reasons
    )
    return replace(loaded, reasons=reasons, placement=replace(loaded.placement, kubectl=kubectl))


@contextmanager
def _record(
    spec: KubernetesSpec, run: ScrapingRun, find_details: Callable[[], RecordingDetails]
) -> Iterator[RecordingSource]:
    with TemporaryDirectory(prefix="kuberay-advisor-") as folder:
        outcome = Recorder(Path(folder), RecordingDetails(), None).record(run, make_plan(spec), find_details)
        source = RecordingSource(Path(folder))
        source.kind = spec.kind
        source.notes.extend(outcome.notes)
        yield source
