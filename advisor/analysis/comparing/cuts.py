"""Follows a *cut*: settings that had served a load, and that a rollout has lowered.

Suppose that ten workers serve a nightly sweep, and that an upgrade at noon resets them to one. Nothing is late until
the night, so the cut is only remembered. As soon as the sweep lacks workers, the report names the upgrade, and asks for
all the earlier values. If the sweep is in time instead, one worker is the new baseline, and the cut is forgotten.
"""

from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from advisor.advice.changes import HarmfulChange
from advisor.advice.inputs import AdviceInputs
from advisor.advice.limit_finding import find_limits
from advisor.advice.limits import Purpose
from advisor.advice.loads.rulings import Effect
from advisor.advice.results.upgrade import find_qps_release
from advisor.analysis.comparing.blame import list_own_problems
from advisor.analysis.comparing.change_history import ChangeHistory
from advisor.analysis.comparing.delays import find_busiest, is_similar
from advisor.analysis.comparing.setting_changes import ChangeRules
from advisor.diagnosis.leading import get_leading_incident
from advisor.model.advice import KEPT_SECONDS, Cut, Direction
from advisor.model.finding import FindingCode, Severity
from advisor.model.handover import USUAL_HANDOVER_SECONDS
from advisor.model.incident import LoadDelay
from advisor.model.inputs.change import CausingChange, Rollout, get_new_values, get_old_values, list_changed_values
from advisor.model.phase import PhaseKind
from advisor.model.report import Report
from advisor.model.setting_table import LIMITER_SETTINGS, SettingName
from advisor.model.setting_values import SettingValues

_OWN_FAILURES: Final = (FindingCode.MEMORY_LIMITED, FindingCode.NOT_LEADER)


def follow_cut(report: Report, history: ChangeHistory, rollouts: Sequence[Rollout], inputs: AdviceInputs) -> Cut | None:
    """Return the cut that stands at the end of a report, whose samples show the ``rollouts``."""
    cut = None if history.recommendation is None else history.recommendation.cut
    loads = report.load_delays
    if history.last is not None:
        loads += history.last.load_delays
        rollouts = _list_unadvised(history.last, rollouts, history.rules, inputs)
    for rollout in rollouts:
        cut = _add_rollout(cut, rollout, loads)
    if cut is None or _is_new_baseline(cut, report, history):
        return None
    present = get_new_values(cut.settings).with_values(inputs.present)
    lost = get_old_values(cut.settings).select_above(present)
    unsettable = LIMITER_SETTINGS if find_qps_release(inputs.target.settings) else ()
    settings = tuple(changed for changed in cut.settings if changed.setting in lost.keys() - unsettable)
    if not settings or _ends_futile_step(cut, inputs):
        return None
    if find_limits(inputs).for_values(lost).has_veto(lost, Purpose.RESTORATION):
        return None
    return replace(cut, settings=settings)


def _ends_futile_step(cut: Cut, inputs: AdviceInputs) -> bool:
    """Whether the earlier workers were late too, and got no more Pods through than the present ones can."""
    capacity = inputs.capacity
    if capacity is None or not cut.load.is_late:
        return False
    return capacity.workers <= inputs.present.workers and capacity.tried_workers == get_old_values(cut.settings).workers


def _list_unadvised(
    last: Report, rollouts: Sequence[Rollout], rules: ChangeRules, inputs: AdviceInputs
) -> list[Rollout]:
    """Return the change since the last report, unless that report has called for lower values."""
    if any(finding.code in _OWN_FAILURES for finding in list_own_problems(last)):
        return []
    advised = {name for name, knob in last.advice.knobs() if knob.direction is Direction.LOWER}
    changes = list_changed_values(last.advice.present_values, inputs.present)
    # The last report may be from after the rollout: a new Pod shows its workers late, and QPS is stated by hand.
    recent = (rollout.time for rollout in rollouts if rollout.time >= last.data_until - rules.onset_seconds)
    time = max(recent, default=inputs.findings.window.end)
    return [Rollout(time, tuple(changed for changed in changes if changed.setting not in advised))]


def _add_rollout(cut: Cut | None, rollout: Rollout, loads: Sequence[LoadDelay]) -> Cut | None:
    """Return the cut after one more rollout. A setting that is lowered twice keeps its first value."""
    new_values = get_new_values(rollout.settings)
    lowered = get_old_values(rollout.settings).select_above(new_values)
    if not lowered:
        return cut
    if cut is not None:
        before = lowered.with_values(get_old_values(cut.settings))
        after = get_new_values(cut.settings).with_values(new_values)
        return replace(cut, time=rollout.time, settings=list_changed_values(before, after))
    served = find_busiest([load for load in loads if load.since < rollout.time and load.ran_with(lowered)])
    if served is None:
        return None
    return Cut(time=rollout.time, settings=list_changed_values(lowered, new_values), load=served)


def _is_new_baseline(cut: Cut, report: Report, history: ChangeHistory) -> bool:
    """Whether the lower values have served a similar load, or the cut is as old as any load that is kept.

    The first requests of a stream are in time with any settings, so the lower values must have run well for a while.
    """
    age_seconds = report.data_until - cut.time
    later = [load for load in report.load_delays if load.since >= cut.time]
    has_been_late = report.ongoing_incident is not None or any(load.is_late for load in later)
    has_run_well = age_seconds >= history.rules.patience_seconds and not has_been_late
    has_served = any(load.is_complete and is_similar(load, cut.load, history.rules.comparison) for load in later)
    return (has_run_well and has_served) or age_seconds > KEPT_SECONDS


def find_harm_of_cut(cut: Cut, report: Report, last: Report | None, inputs: AdviceInputs) -> HarmfulChange | None:
    """Return a cut as the change to undo, if requests are late for lack of its values."""
    lost = get_old_values(cut.settings)
    if _does_backlog_lack(lost, inputs) or _is_still_blamed(cut, report, last):
        present = get_new_values(cut.settings).with_values(inputs.present)
        return HarmfulChange(cut.time, list_changed_values(lost, present), is_blamed=True)
    return None


def _does_backlog_lack(lost: SettingValues, inputs: AdviceInputs) -> bool:
    """Whether late requests need more of a lost setting. The short queue that any restart leaves does not."""
    backlog = inputs.backlog
    if backlog is None or not backlog.is_late:
        return False
    needed_workers = backlog.find_largest_demand(inputs.policy).count_needed_workers(inputs.policy)
    rulings = backlog.load.rulings
    is_lacking: dict[str, bool] = {
        SettingName.CONCURRENCY: needed_workers > inputs.present.workers,
        SettingName.QPS: rulings.qps.effect is Effect.NEEDED,
        SettingName.BURST: rulings.qps.effect is Effect.NEEDED,
        SettingName.CPU: rulings.cpu_cores.effect is Effect.NEEDED,
    }
    return any(map(is_lacking.get, lost))


def _is_still_blamed(cut: Cut, report: Report, last: Report | None) -> bool:
    """Whether the last report has named the cut, and its queue goes on. Not every analysis can measure a backlog."""
    incident = report.ongoing_incident
    if incident is None or last is None or last.change is None:
        return False
    return last.change.time == cut.time and incident.leading_phase.kind is PhaseKind.QUEUE


def name_cut(report: Report, cut: Cut) -> Report:
    """Return a report whose headline begins with a cut, if the report leads with an ongoing incident."""
    incident = get_leading_incident(report)
    if incident is None or incident.until is not None:
        return report
    was_in_incident = incident.since < cut.time - USUAL_HANDOVER_SECONDS
    severity = Severity.CRITICAL if was_in_incident else Severity.INFO
    return replace(report, change=CausingChange(time=cut.time, settings=cut.settings, severity_before=severity))
