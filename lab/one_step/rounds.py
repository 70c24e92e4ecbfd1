"""Follows the advice for one load: run, ask, apply, and run again."""

import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from advisor import Options, RecordingSource
from advisor.analysis import load_source
from advisor.analysis.comparing.blame import Installation
from advisor.analysis.pipeline import Past, follow_operator
from advisor.analysis.standing.collecting import Standing
from advisor.model.report import Report
from advisor.report.rendering.json_report import render_json
from advisor.service.state.history import StoreSink
from advisor.service.state.notices import Notifier, NotifyRules
from advisor.service.store.store import Store
from fakes.processes import LabError
from lab.laboratory import Laboratory
from lab.one_step.evidence import copy_evidence
from lab.one_step.loads import FIRST_STEP, Evidence, Load, add_capacity
from lab.one_step.runs import Run, run_once
from lab.one_step.scores import Round, Trial, list_harms
from lab.one_step.table import format_settings
from lab.scenario import OperatorSettings
from lab.trials import apply_advice

MAX_CHANGES: Final = 3
_START: Final = 1_767_258_000.0
"""The advisor's time before the first round: 2026-01-01 at 09:00 UTC."""
_PAUSE_SECONDS: Final = 300.0
"""Between two rounds, so that the advisor does not take them for one load."""
_OPERATOR: Final = "lab"


class Advisor:
    """Advises on one run after another, with the service's memory; leaves its inputs and reports in ``out``."""

    def __init__(self, store: Store, evidence: Evidence, out: Path) -> None:
        self._sink = StoreSink(store, Notifier(NotifyRules()), lambda _notices: None)
        self._evidence, self._out = evidence, out
        self._standing: Standing | None = Standing()
        self._now, self._count = _START, 0

    def ask(self, run: Run) -> Round:
        """Return the advice after a run."""
        folder, start = self._out / str(self._count), self._now + _PAUSE_SECONDS
        if self._count:
            # A service sees the new settings before the next load, and judges the change by that load.
            self._sink.changes.installations[_OPERATOR] = Installation(rolled_out_at=start)
            idle = copy_evidence(run.folder, self._evidence, folder / "idle", start, has_load=False)
            self._analyse(idle, is_quick=True)
        self._count += 1
        report = self._analyse(copy_evidence(run.folder, self._evidence, folder / "load", start), is_quick=False)
        (folder / "report.json").write_text(render_json(report), encoding="utf-8")
        assert report.recommendation is not None
        return Round(
            run,
            apply_advice(run.settings, report.advice),
            report.recommendation.status,
            report.recommendation.meets_objective is True,
            next((made for made in report.predictions if made.quantity == "delay_seconds_mean"), None),
        )

    def _analyse(self, recording: Path, *, is_quick: bool) -> Report:
        loaded = load_source(RecordingSource(recording))
        self._now = loaded.info.window.end
        changes = self._sink.changes.recall(_OPERATOR, self._now)
        past = Past(loaded, self._standing, changes, is_quick=is_quick, is_last=not is_quick)
        report, standing = follow_operator(loaded, Options(), past)
        if not is_quick:
            self._standing = standing
        self._sink.report(_OPERATOR, self._now, report)
        if self._sink.not_kept:
            raise LabError(f"the report on {recording} was not stored: {self._sink.not_kept[_OPERATOR]}")
        return report


def follow_advice(load: Load, run: Callable[..., Run], ask: Callable[[Run], Round]) -> Trial:
    """Apply the advice until it keeps the settings, at most three times."""
    start = load.scenario.operator
    rounds = [ask(run(start, is_advised=True))]
    while len(rounds) <= MAX_CHANGES and rounds[-1].is_change:
        rounds.append(ask(run(rounds[-1].advised, is_advised=True)))
    last, check = rounds[-1], None
    if last.is_change and list_harms(rounds[-2].run, last.run):
        check = run(last.advised, is_advised=False)
    return Trial(load, tuple(rounds), run(replace(start, concurrency=10), is_advised=False), check)


def run_trials(load: Load, out: Path, get_lab: Callable[[], Laboratory], say: Callable[[str], None]) -> list[Trial]:
    """Follow the advice for a load, reusing the runs in ``out``. After `FIRST_STEP`, its webhook gains capacity."""

    def follow(load: Load, advisor: Advisor) -> Trial:
        def run(settings: OperatorSettings, *, is_advised: bool) -> Run:
            say(f"{load.name}: workers, QPS, cores: {format_settings(settings)}")
            return run_once(load, out / load.name, get_lab, settings, is_advised=is_advised)

        return follow_advice(load, run, advisor.ask)

    shutil.rmtree(out / load.name / "rounds", ignore_errors=True)
    with Store.open(None, now=_START) as store:
        advisor = Advisor(store, load.evidence, out / load.name / "rounds")
        trial = follow(load, advisor)
        return [trial, follow(add_capacity(trial.rounds[-1].advised), advisor)] if load == FIRST_STEP else [trial]
