"""Requests to observe an operator through the API server; imported only if they are used."""

import shlex
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from tempfile import TemporaryDirectory

import click
import msgspec

from advisor.analysis.loading import LoadedInput, load_source
from advisor.cli.first_answer import format_first_answer
from advisor.errors import NothingToAnalyseError
from advisor.kubernetes.client import ClientSettings, connect
from advisor.kubernetes.live_recording import LiveRecording, Snapshot
from advisor.kubernetes.operators import find_operator
from advisor.model.report import Report
from advisor.model.source_data import Selection, Setup
from advisor.signals.series_names import SELECTION
from advisor.sources.profiles import select_profile
from advisor.sources.recorder import Recorder, RecordingDetails, ScrapingRun
from advisor.sources.recording import RecordingSource
from advisor.sources.scraping import Reporter, ScrapePlan

_DEFAULT_SECONDS = 180.0
_DEFAULT_INTERVAL = 2.0
_READS = "Deployments, Pods with their logs and metrics, Events, ConfigMaps, Ray objects, Kueue's Workloads"


@dataclass(frozen=True, slots=True, kw_only=True)
class KubernetesRequest:
    """Which operator of which cluster, and how long to observe it."""

    client: ClientSettings
    plan: ScrapePlan
    namespace: str = ""
    operator: str = ""
    may_end_early: bool = False

    @contextmanager
    def open(
        self, overrides: Setup, reporter: Reporter, selection: Selection | None = SELECTION
    ) -> Iterator[LiveRecording]:
        """Find the operator, and prepare to observe it."""
        client = connect(self.client, threading.Event())
        try:
            chosen = select_profile(overrides.profile)
            reporter.say(f"reading with get, list and watch only: {_READS}")
            operator = find_operator(
                client,
                profile=None if chosen is None else chosen.profile,
                namespace=self.namespace,
                own_namespace=client.namespace,
                name=self.operator,
            )
            reporter.say(
                f"found {operator.profile.title} {operator.setup.version or ''}: {operator.namespace}/{operator.name}"
            )
            with TemporaryDirectory(prefix="kuberay-advisor-") as folder:
                yield LiveRecording(client, operator, Path(folder), self.plan, selection, reporter)
        finally:
            client.close()

    def load(
        self, overrides: Setup, reporter: Reporter, analyse: Callable[[LoadedInput], Report] | None = None
    ) -> LoadedInput:
        """Observe the operator, and load what was recorded.

        With ``analyse`` the first seconds give a first answer. If that is certain, the observation may end there.
        """
        certain: list[LoadedInput] = []
        has_answered = False

        def answer(snapshot: Snapshot) -> bool:
            nonlocal has_answered
            assert analyse is not None
            try:
                with self._record(snapshot, lambda: snapshot.details) as source:
                    loaded = self._name_cluster(load_source(source, overrides=overrides))
            except NothingToAnalyseError:
                return False
            report = analyse(loaded)
            if report.is_certain and snapshot.is_complete and self.may_end_early:
                reporter.say("the cause is certain, so the observation ends here; --for DURATION observes for longer")
                certain.append(loaded)
            elif not has_answered:
                reporter.say(format_first_answer(report, is_complete=snapshot.is_complete))
            has_answered = True
            return bool(certain)

        with self.open(overrides, reporter) as live:
            live.on_snapshot = None if analyse is None else answer
            with self._record(live, lambda: live.details) as source:
                return certain[0] if certain else self._name_cluster(load_source(source, reporter.update, overrides))

    def _name_cluster(self, loaded: LoadedInput) -> LoadedInput:
        """Let printed commands select the observed cluster; pasted, they would reach the current context."""
        options = {"--kubeconfig": self.client.kubeconfig, "--context": self.client.context}
        kubectl = shlex.join(("kubectl", *(f"{name}={value}" for name, value in options.items() if value)))
        reasons = tuple(
            msgspec.structs.replace(reason, next_step=reason.next_step.replace("kubectl", kubectl, 1))
            for reason in loaded.reasons
        )
        return replace(loaded, reasons=reasons, placement=replace(loaded.placement, kubectl=kubectl))

    @contextmanager
    def _record(self, run: ScrapingRun, find_details: Callable[[], RecordingDetails]) -> Iterator[RecordingSource]:
        with TemporaryDirectory(prefix="kuberay-advisor-") as folder:
            outcome = Recorder(Path(folder), RecordingDetails(), None).record(run, self.plan, find_details)
            source = RecordingSource(Path(folder))
            source.kind = "kubernetes"
            source.notes.extend(outcome.notes)
            yield source


def make_request(
    *,
    kubeconfig: Path | None,
    context: str | None,
    namespace: str | None,
    operator: str | None,
    seconds: float | None,
    interval: float | None,
) -> KubernetesRequest:
    """Build the request from the option values."""
    try:
        plan = ScrapePlan(seconds or _DEFAULT_SECONDS, interval or _DEFAULT_INTERVAL)
    except ValueError as error:
        raise click.UsageError(f"--for and --interval: {error}.") from None
    client = ClientSettings(kubeconfig=kubeconfig, context=context or "")
    return KubernetesRequest(
        client=client, plan=plan, namespace=namespace or "", operator=operator or "", may_end_early=seconds is None
    )
