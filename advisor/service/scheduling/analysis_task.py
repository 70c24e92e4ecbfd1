"""One analysis of the service. Its process imports this module for each run, so it needs no store and no server."""

from dataclasses import dataclass, field, replace
from typing import NamedTuple

import msgspec

from advisor.analysis import LoadedInput, Options
from advisor.analysis.comparing.blame import Installation
from advisor.analysis.comparing.change_history import ChangeHistory
from advisor.analysis.inputs.rollouts import NO_HISTORY, SettingsHistory, get_last_rollout, start_at_last_rollout
from advisor.analysis.inputs.source_opening import open_source
from advisor.analysis.pipeline import Past, follow_operator
from advisor.analysis.standing.collecting import Standing
from advisor.analysis.whatif.leading_load import find_leading_load
from advisor.analysis.whatif.scenario import encode_snapshot, take_snapshot
from advisor.diagnosis.known_incidents import KnownIncident
from advisor.errors import NothingToAnalyseError
from advisor.model.advice import Day
from advisor.model.report import Report
from advisor.service.configuration.operators import OperatorSpec
from advisor.service.state.object_index import ObjectList
from advisor.signals.observations import Observations


@dataclass(frozen=True, slots=True)
class AnalysisTask:
    """One analysis of the time up to `now`; can be pickled for another process."""

    spec: OperatorSpec
    now: float
    options: Options
    settings: SettingsHistory = NO_HISTORY
    with_snapshot: bool = True
    standing: Standing | None = None  # None if no loads are kept from one analysis to the next
    is_quick: bool = False
    changes: ChangeHistory = field(default_factory=ChangeHistory)
    days: tuple[Day, ...] = ()
    incidents: tuple[KnownIncident, ...] = ()


class AnalysisResult(NamedTuple):
    """A report, a what-if snapshot or the reason why there is none, and what stands after it."""

    report: Report
    objects: ObjectList
    installation: Installation
    snapshot: bytes | None = None
    missing: str = ""
    standing: Standing | None = None


def analyse_task(task: AnalysisTask) -> AnalysisResult:
    """Analyse one operator from its own source."""
    return analyse_loaded(open_source(task.spec.to_source(), now=task.now), task)


def analyse_loaded(whole: LoadedInput, task: AnalysisTask) -> AnalysisResult:
    """Analyse an input that is loaded already."""
    # The configured name is unique; the name in the source often is not.
    spec, whole = task.spec, replace(whole, operator=task.spec.name)
    loaded = start_at_last_rollout(whole, task.settings, task.options.thresholds.fewest_scrapes)
    past = Past(whole, task.standing, task.changes, task.is_quick, task.days, incidents=task.incidents)
    report, standing = follow_operator(loaded, task.options, past)
    if task.standing is None:  # nothing stands, so there is only the advice of this report
        report = msgspec.structs.replace(report, recommendation=None)
    observed = loaded.observed
    assert isinstance(observed, Observations)
    starts = observed.list_starts()
    objects = ObjectList.from_report(report)._replace(chains=loaded.list_all_chains(), starts=starts, is_complete=True)
    installation = Installation(
        loaded.args, loaded.placement, observed.choice.profile, get_last_rollout(loaded), observed.sampled_rollouts
    )
    result = AnalysisResult(report, objects, installation, standing=standing)
    if not task.with_snapshot:
        return result
    leading = find_leading_load(report, standing, task.options)
    try:
        return result._replace(snapshot=encode_snapshot(take_snapshot(spec.name, loaded, report, leading)))
    except NothingToAnalyseError as error:
        return result._replace(missing=error.message)
