"""Asks the advisor about one operator again and again, with the memory that the service has."""

from dataclasses import replace
from pathlib import Path
from typing import Final

import msgspec
import yaml

from advisor.analysis import LoadedInput, Options, load_source
from advisor.analysis.comparing.blame import Installation
from advisor.analysis.comparing.setting_changes import ChangeRules
from advisor.analysis.fleet import summarise_report
from advisor.analysis.inputs.simulated_operator import DEFAULT_START
from advisor.analysis.pipeline import Past, follow_operator
from advisor.analysis.standing.collecting import Standing
from advisor.model.advice import Advice
from advisor.model.report import Report
from advisor.report.rendering.json_report import render_json
from advisor.report.summary import make_summary
from advisor.report.summary.recommendation_wording import describe_status
from advisor.service.state.change_log import ChangeLog, find_last_with_settings
from advisor.service.store.store import Store
from advisor.simulator.parameters import OperatorSettings
from benchmarks.regret.evidence import read_evidence

_OPERATOR: Final = "kuberay"
_NOTHING_HELPS: Final = ("No operator setting helps", "no others do better")


class Question(msgspec.Struct, frozen=True, kw_only=True):
    """One recording, and how much of it the advisor sees."""

    folder: str
    level: str
    settings: OperatorSettings
    calm_until: float  # Unix time at which the load begins


class Forecast(msgspec.Struct, frozen=True, kw_only=True):
    """The printed mean operator delay, for the requests that began between two Unix times."""

    seconds: float
    since: float
    until: float
    is_conditional: bool  # whether it lies beyond the measured range


class Answer(msgspec.Struct, frozen=True, kw_only=True):
    """The parts of a report that are scored."""

    settings: OperatorSettings  # with its patch applied
    finding: str = ""
    status: str = ""
    meets_objective: bool | None = None
    forecast: Forecast | None = None
    says_nothing_helps: bool = False


class Follower:
    """Keeps the loads, the reports and the changes of settings from one question to the next."""

    def __init__(self) -> None:
        self._store = Store.open(None, now=DEFAULT_START)
        self._changes = ChangeLog(self._store, ChangeRules())
        self._standing: Standing | None = None

    def close(self) -> None:
        """Release the history."""
        self._store.close()

    def ask(self, question: Question) -> Answer:
        """Return the advice for the next recording."""
        report = self.make_report(question)
        assert report.recommendation is not None
        words = f"{make_summary(report).next_step} {describe_status(report.recommendation)}"
        return Answer(
            settings=apply_patch(question.settings, report.advice),
            finding=report.findings[0].code.value,
            status=report.recommendation.status.value,
            meets_objective=report.recommendation.meets_objective,
            forecast=_find_forecast(report),
            says_nothing_helps=any(claim in words for claim in _NOTHING_HELPS),
        )

    def make_report(self, question: Question) -> Report:
        """Analyse the next recording; each but the first begins with a rollout."""
        evidence = read_evidence(Path(question.folder), question.level)
        if self._standing is not None:
            # The service sees a change before the next load comes, and only so judges it by that load.
            self._analyse(load_source(evidence.cut_at(question.calm_until)), is_quick=True)
        return self._analyse(load_source(evidence), is_quick=False)

    def _analyse(self, loaded: LoadedInput, *, is_quick: bool) -> Report:
        window, past = loaded.info.window, None
        if self._standing is not None:
            past = Past(loaded, self._standing, self._changes.recall(_OPERATOR, window.end), is_quick)
            profile = loaded.observed.choice.profile
            self._changes.installations[_OPERATOR] = Installation(loaded.args, loaded.placement, profile, window.start)
        report, standing = follow_operator(loaded, Options(), past)
        if not is_quick:
            self._standing = standing
        self._store_report(report, window.end)
        return report

    def _store_report(self, report: Report, now: float) -> None:
        if (last := find_last_with_settings(self._store, _OPERATOR)) is not None:
            self._changes.record(_OPERATOR, now, report, last)
            report = self._changes.add_earlier_loads(_OPERATOR, now, report, last)
        number = self._store.add_report(_OPERATOR, now, summarise_report(report), render_json(report).encode())
        self._changes.measure(_OPERATOR, now, number, report)


def apply_patch(settings: OperatorSettings, advice: Advice) -> OperatorSettings:
    """Return the settings after `helm upgrade` with the advice's values; nothing else of the advice counts."""
    texts = [patch.text for patch in advice.patches if patch.kind == "helm-values" and patch.is_preferred]
    if advice.patches and not texts:
        raise ValueError("the advice has patches, but no values for the chart that do the same")
    values = yaml.safe_load("".join(texts)) or {}
    client, limits = values.get("kubeClient", {}), values.get("resources", {}).get("limits", {})
    cores = int(limits["cpu"].removesuffix("m")) / 1000.0 if "cpu" in limits else settings.cpu_limit_cores
    return replace(
        settings,
        concurrency=values.get("reconcileConcurrency", settings.concurrency),
        qps=client.get("qps", settings.qps),
        burst=client.get("burst", settings.burst),
        cpu_limit_cores=cores,
    )


def _find_forecast(report: Report) -> Forecast | None:
    delay = next((item for item in report.predictions if item.quantity == "delay_seconds_mean"), None)
    if delay is None or report.recommendation is None or not report.recommendation.loads:
        return None
    loads, curve = report.recommendation.loads, report.recommendation.curve
    predicted = (load for load in loads if load.then_seconds == delay.then)
    occurrence = next(predicted, loads[0 if curve is None else curve.load]).worst
    return Forecast(
        seconds=delay.then, since=occurrence.since, until=occurrence.until, is_conditional=bool(delay.condition)
    )
