"""Makes a report of an observation, the same way for every source and length: measure, diagnose, advise, report."""

import dataclasses
from random import Random
from typing import TYPE_CHECKING

from msgspec.structs import replace

from advisor.advice.decision import Decision, Previous, advise
from advisor.advice.inputs import AdviceInputs
from advisor.advice.loads.findings import read_findings, settle_findings
from advisor.advice.loads.kept import keep_episode
from advisor.advice.patches import Target
from advisor.advice.server.capacity import find_capacity
from advisor.advice.server.slowdown import find_slowdown
from advisor.advice.values import keep_settings, list_needed, select_unapplied
from advisor.advice.webhook_rates import follow_inferred_webhooks, follow_webhook
from advisor.analysis.diagnosing import Diagnosed, chart_delay, diagnose_input, list_operating_points
from advisor.analysis.inputs.loading import LoadedInput, Observation, Progress, Source, ignore_progress, load_source
from advisor.analysis.inputs.settings import apply_settings
from advisor.analysis.options import Options, with_setting
from advisor.analysis.recovery import mark_recovery
from advisor.diagnosis.case import Case
from advisor.diagnosis.failed_jobs import list_unread_results
from advisor.diagnosis.known_incidents import KnownIncident
from advisor.diagnosis.probes import list_slow_probes
from advisor.model.advice import Day
from advisor.model.first_look import FirstLook
from advisor.model.incident import LoadDelay
from advisor.model.inputs.source_data import ReadNote
from advisor.model.plain_names import with_plain_names
from advisor.model.readiness import Costs
from advisor.model.reason import Reason
from advisor.model.report import EpisodeReport, ProfileUsed, Report
from advisor.model.setting_table import SettingName
from advisor.model.webhooks import MeasuredWebhook
from advisor.report.figures import collect_figures
from advisor.report.summary.headline import make_headline
from advisor.report.summary.phase_actions import add_phase_actions
from advisor.signals.facts.facts_signals import FactsObservation
from advisor.signals.objects.bug_signs import find_report_bugs
from advisor.signals.work.account import list_poll_loads

if TYPE_CHECKING:
    from advisor.analysis.comparing.change_history import ChangeHistory
    from advisor.analysis.standing.collecting import Standing
    from advisor.signals.observations import Observations


@dataclasses.dataclass(frozen=True, slots=True)
class Past:
    """What a service knows of an operator besides the time since its last rollout."""

    whole: LoadedInput  # the observation, also from before that rollout
    standing: "Standing | None"  # None if no loads are kept from one analysis to the next
    changes: "ChangeHistory"
    is_quick: bool = False  # keep no new load and simulate nothing, so that nothing slow holds up the report
    days: tuple[Day, ...] = ()  # from its record
    is_last: bool = False  # whether no later analysis will see the end of this observation again
    incidents: tuple[KnownIncident, ...] = ()  # from its record


def analyse(source: Source, options: Options, progress: Progress = ignore_progress) -> Report:
    """Analyse a source of samples.

    Raises:
        InputError: the source cannot be read.
        NothingToAnalyseError: it has fewer than two scrapes of any operator series.
    """
    return make_report(load_source(source, progress), options)


def make_report(loaded: LoadedInput, options: Options) -> Report:
    """Make the report of an observation that stands alone."""
    report, _ = follow_operator(loaded, options, None)
    return with_plain_names(report)


def follow_operator(loaded: LoadedInput, options: Options, past: Past | None) -> tuple[Report, "Standing | None"]:
    """Make the report of an observation, and return with it what the next analysis needs; facts leave nothing."""
    loaded = apply_settings(loaded, options)
    diagnosed = diagnose_input(loaded, _accept_recommended(options, past), () if past is None else past.incidents)
    inputs = _read_inputs(loaded, diagnosed, options, is_followed=past is not None)
    report = _describe(loaded, diagnosed, inputs.target, options)
    if isinstance(loaded.observed, FactsObservation):
        decision = advise(dataclasses.replace(inputs, loads=keep_episode(inputs.findings.episode)))
        return replace(_conclude(report, decision, loaded, diagnosed), recommendation=None), None

    unchecked, rejections = loaded.observed.list_unchecked_runs(), loaded.observed.list_level_rejections()
    report = replace(report, unchecked_calls=unchecked, level_rejections=rejections)
    if past is None and list_unread_results(report):
        report = replace(report, first_look=FirstLook(long_waits=loaded.observed.count_long_waits()))
    standing, inputs = _add_loads(inputs, loaded, diagnosed, options, past)
    inputs = _add_capacity(inputs, standing)
    inputs = _add_backlog(inputs, loaded.observed, diagnosed, options, past)
    report = _mark_delays(report, inputs, loaded.observed, diagnosed, past)
    inputs = _add_webhooks(inputs, loaded.observed, past)
    inputs = _add_job_risk(inputs, loaded.observed, past)
    inputs = _add_kills(inputs, loaded.reasons, loaded.observed, diagnosed.verdict.case, past)
    inputs = _add_usual_work(inputs, loaded.observed, diagnosed, report)
    report, inputs = _add_changes(report, inputs, loaded, options, past)
    decision = advise(inputs, Previous(None if past is None else past.changes.recommendation, standing.forecast))
    standing = replace(standing, forecast=decision.choice, needed=list_needed(decision.recommendation))
    return _conclude(report, decision, loaded, diagnosed), standing


def _accept_recommended(options: Options, past: Past | None) -> Options:
    """Return the options with which no number of workers that the advice gives is a finding."""
    last = None if past is None else past.changes.recommendation
    workers = max(options.policy.max_workers, 0.0 if last is None else last.needed.get(SettingName.CONCURRENCY, 0.0))
    least = max(options.thresholds.over_provisioned_workers, workers + 1.0)
    return with_setting(options, "thresholds", "over_provisioned_workers", least)


def _read_inputs(loaded: LoadedInput, diagnosed: Diagnosed, options: Options, *, is_followed: bool) -> AdviceInputs:
    """Return the findings and the settings that run now."""
    case, episodes = diagnosed.decisive.case, [diagnosis.case.episode for diagnosis in diagnosed.diagnoses]
    points = list_operating_points(loaded, episodes, case.episode.window)
    findings = read_findings(diagnosed.decisive, diagnosed.present, options.policy, points)
    if diagnosed.measure is not None and diagnosed.measure.is_behind:
        findings = dataclasses.replace(findings, is_behind=any(found.until is None for found in diagnosed.incidents))
    settings = case.whole.settings
    # The episode adds stated limits, and the workers of its controller. A service would take those for a change.
    if not is_followed and settings.values.items() <= case.signals.settings.values.items():
        limit = (
            settings.cpu_limit_cores if settings.cpu_limit_cores.known else findings.episode.settings.cpu_limit_cores
        )
        settings = replace(findings.episode.settings, cpu_limit_cores=limit)
    target = Target(settings, case.signals.profile, loaded.args, loaded.placement)
    return AdviceInputs(
        target=target, findings=findings, objective=options.objective, policy=options.policy, random=Random
    )


def _add_webhooks(inputs: AdviceInputs, observed: "Observations", past: Past | None) -> AdviceInputs:
    """Add the webhooks for Ray's Pods. While their configurations cannot be read, the measured ones stay."""
    from advisor.analysis.server_rows import list_all_spans  # facts load faster without

    last = None if past is None else past.changes.recommendation
    earlier = () if last is None else last.webhooks or ()
    webhooks = observed.list_pod_webhooks()
    spans = list_all_spans(observed) if webhooks else []
    if webhooks is None:
        webhooks = [known.webhook for known in earlier if known.load is not None]
        if not webhooks:
            return _add_inferred_webhooks(inputs, observed, () if last is None else last.inferred_webhooks)
    now = inputs.findings.window.end
    measured = (
        follow_webhook(webhook, observed.list_webhook_loads(webhook, spans), earlier, now) for webhook in webhooks
    )
    return dataclasses.replace(inputs, webhooks=tuple(measured))


def _add_job_risk(inputs: AdviceInputs, observed: "Observations", past: Past | None) -> AdviceInputs:
    from advisor.analysis.job_risk import find_job_risk  # facts load faster without

    if not inputs.target.profile.is_kuberay:
        return inputs
    last = None if past is None else past.changes.recommendation
    version = inputs.target.settings.version_treated_as or inputs.target.settings.version
    risk = find_job_risk(observed, version, None if last is None else last.job_risk)
    return dataclasses.replace(inputs, job_risk=risk)


def _add_kills(
    inputs: AdviceInputs, reasons: tuple[Reason, ...], observed: "Observations", case: Case, past: Past | None
) -> AdviceInputs:
    """Add the latest kill for memory and the latest slow probe, of this observation or an earlier one."""
    from advisor.analysis.standing.kills import follow_memory_kill, follow_slow_probe  # facts load faster without

    last = None if past is None else past.changes.recommendation
    earlier_kill, earlier_probe = (None, None) if last is None else (last.memory_kill, last.slow_probe)
    now = inputs.findings.window.end
    kill = follow_memory_kill(earlier_kill, reasons, observed, now)
    probe = follow_slow_probe(earlier_probe, list_slow_probes(case.probes, case.thresholds), now)
    return dataclasses.replace(inputs, memory_kill=kill, slow_probe=probe)


def _add_inferred_webhooks(
    inputs: AdviceInputs, observed: "Observations", earlier: tuple[MeasuredWebhook, ...]
) -> AdviceInputs:
    """Add the webhooks that only the API server's metrics show."""
    from advisor.analysis.server_rows import list_all_spans  # facts load faster without

    webhooks = observed.infer_pod_webhooks([known.webhook.name for known in earlier])
    spans = list_all_spans(observed) if webhooks else []
    loads = {webhook: observed.list_webhook_loads(webhook, spans) for webhook in webhooks}
    inferred = follow_inferred_webhooks(loads, earlier, inputs.findings.window.end)
    return dataclasses.replace(inputs, inferred_webhooks=inferred)


def _add_usual_work(
    inputs: AdviceInputs, observed: "Observations", diagnosed: Diagnosed, report: Report
) -> AdviceInputs:
    """Add the recent delay, and the costs of the usual object. A time with a fault shows no usual costs."""
    from advisor.signals.costs import measure_costs  # facts load faster without
    from advisor.signals.delay_timeline import find_recent_peak

    if report.delay_timeline is not None:
        inputs = dataclasses.replace(inputs, recent_delay_seconds=find_recent_peak(report.delay_timeline))
    if not inputs.target.profile.is_kuberay:
        return inputs
    whole = diagnosed.decisive.case.whole
    has_failures = any(whole.window.overlap(failing.start, failing.end) for failing in whole.failing_writes)
    has_timeouts = any(finding.has_timeouts for diagnosis in diagnosed.diagnoses for finding in diagnosis.findings)
    costs = (
        Costs()
        if has_failures or has_timeouts
        else measure_costs(whole, observed.requests, observed.unfinished_requests)
    )
    return dataclasses.replace(inputs, costs=costs)


def _add_changes(
    report: Report, inputs: AdviceInputs, loaded: LoadedInput, options: Options, past: Past | None
) -> tuple[Report, AdviceInputs]:
    """Add what changes of the settings did; one with which the ongoing problem began leads the report."""
    has_rollout = any(part.episode.is_rollout for part in report.episodes)
    if past is None and not has_rollout and report.ongoing_incident is None:
        return report, inputs
    # Imported here: most reports have no change, and are faster without.
    from advisor.analysis.comparing.change_history import ChangeHistory, find_harm
    from advisor.analysis.comparing.cuts import find_harm_of_cut, follow_cut, name_cut
    from advisor.analysis.inputs.rollouts import (
        get_last_rollout,
        list_rollouts,
        name_change_of_phase,
        name_last_rollout,
    )

    history = ChangeHistory() if past is None else past.changes
    report = name_last_rollout(report, loaded, options.comparison)
    report = name_change_of_phase(report, loaded)
    report, harmful = find_harm(report, history, get_last_rollout(loaded))
    cut = follow_cut(report, history, list_rollouts(loaded), inputs)
    if cut is not None and (harm_of_cut := find_harm_of_cut(cut, report, history.last, inputs)):
        harmful = harm_of_cut
        report = name_cut(report, cut)
    return report, dataclasses.replace(inputs, harmful=harmful, cut=cut, changes=history.measured)


def _add_loads(
    inputs: AdviceInputs, loaded: LoadedInput, diagnosed: Diagnosed, options: Options, past: Past | None
) -> tuple["Standing", AdviceInputs]:
    """Add the hardest loads of this observation and of earlier ones."""
    # Imported here: facts have no loads over time, and their reports are faster without.
    from advisor.advice.server.table import restore_table
    from advisor.analysis.standing.collecting import (
        Standing,
        add_provisional,
        collect_loads,
        follow_changes,
        observe_server,
    )
    from advisor.analysis.standing.days import list_days
    from advisor.analysis.standing.sightings import LoadFinder

    kept, is_quick = (None, False) if past is None else (past.standing, past.is_quick)
    standing = kept or Standing()
    if past is not None and not standing.server.rows:
        standing = replace(standing, server=restore_table(past.changes.recommendation))
    standing = observe_server(standing, loaded, options)
    if past is not None and past.whole.info.window != loaded.info.window and _needs_earlier_loads(inputs, past):
        loaded = apply_settings(past.whole, options)
        diagnosed = diagnose_input(loaded, _accept_recommended(options, past))
    finder = LoadFinder(loaded, diagnosed, options, is_last=past is None or kept is None or past.is_last)
    # Where no loads are kept, passing over those before a change would also drop the advice for them.
    change = None if past is None or kept is None else past.changes.newest
    followed = follow_changes(standing, loaded, options, change)
    if not is_quick:
        standing = collect_loads(followed, finder, loaded, options)
    loads = add_provisional(standing, finder, since=followed.seen.incidents)
    days = () if past is None else past.days
    if not days and diagnosed.measure is not None:
        days = list_days(diagnosed.measure, loaded.info.window.start)
    return standing, dataclasses.replace(inputs, loads=loads, days=days, is_quick=is_quick)


def _needs_earlier_loads(inputs: AdviceInputs, past: Past) -> bool:
    """Whether loads have to be looked for in the time before the last rollout too.

    A quick analysis usually saves that time. But the values for a backlog rest on a load that is not kept yet. If that
    backlog has ended with a rollout of other values, they would be withdrawn until the next full analysis.
    """
    if not past.is_quick:
        return True
    last = past.changes.recommendation
    if last is None or not last.is_provisional or inputs.findings.is_behind:
        return False
    is_from_before_rollout = last.since < inputs.findings.window.start
    return is_from_before_rollout and bool(select_unapplied(list_needed(last), inputs.present))


def _add_capacity(inputs: AdviceInputs, standing: "Standing") -> AdviceInputs:
    """Add what the table of observations shows of the API server."""
    from advisor.analysis.standing.hardest import add_capacity

    capacity = find_capacity(standing.server.rows, inputs.policy.write_limit_seconds)
    loads = [add_capacity(kept, capacity) for kept in inputs.loads]
    return dataclasses.replace(inputs, loads=loads, capacity=capacity, slowdown=find_slowdown(standing.server.rows))


def _add_backlog(
    inputs: AdviceInputs, observed: "Observations", diagnosed: Diagnosed, options: Options, past: Past | None
) -> AdviceInputs:
    """Add the present backlog, and the Pods on both sides of a rollout that met a backlog."""
    # Imported here: facts have no present, and their reports are faster without.
    from advisor.analysis.backlog_finding import find_backlog
    from advisor.analysis.server_rows import RowReader

    last = None if past is None else past.changes.recommendation
    trial = RowReader(observed, options).find_trial(None if last is None else last.trial)
    return dataclasses.replace(inputs, backlog=find_backlog(observed, diagnosed, options), trial=trial)


def _mark_delays(
    report: Report, inputs: AdviceInputs, observed: "Observations", diagnosed: Diagnosed, past: Past | None
) -> Report:
    """Mark the delays that are no trials, so that changes are judged by the same evidence as settings."""
    if not any(delay.is_late for delay in report.load_delays):
        return report
    from advisor.analysis.standing.outages import find_inherited, find_outages, mark_delays

    recorded = () if past is None or past.changes.newest is None else (past.changes.newest.since,)
    inherited = find_inherited(report.incidents, (*observed.all_rollouts, *recorded))
    outages, loads = find_outages(observed, diagnosed), (known.load for known in inputs.loads)
    return replace(report, load_delays=mark_delays(report.load_delays, outages, inherited, loads))


def _describe(loaded: LoadedInput, diagnosed: Diagnosed, target: Target, options: Options) -> Report:
    """Return the report of what was observed, with the present settings in the place of the advice."""
    verdict, present, measure = diagnosed.verdict, diagnosed.present, diagnosed.measure
    signals, choice = verdict.case.signals, loaded.observed.choice
    figures, absent = collect_figures(signals, options.policy)
    if verdict.case.scrapes is None:  # nobody counted the reconciles of the nominal hour
        figures = {name: figure for name, figure in figures.items() if not name.endswith(".reconciles")}
    is_open = present.findings[0].code is verdict.primary.code and present.reason is None and not present.is_all_clear
    hinted_causes = tuple(hint.cause for hint in loaded.hints) if present.is_all_clear else ()
    return Report(
        operator=loaded.operator,
        verdict="",
        source=replace(loaded.info, notes=(*_note_hints(loaded, diagnosed), *loaded.info.notes)),
        findings=present.findings,
        advice=keep_settings(target.settings.values, ""),
        predictions=(),
        figures=figures,
        missing=absent,
        episodes=tuple(
            EpisodeReport(
                episode=diagnosis.case.episode,
                findings=findings,
                lost_seconds=diagnosis.case.lost_seconds,
                is_verdict=diagnosis is verdict,
            )
            for diagnosis, findings in zip(diagnosed.diagnoses, present.by_episode, strict=True)
        ),
        settings=signals.settings,
        keys=tuple(key for key in signals.keys if key.name),  # keys from facts have neither a name nor counts
        namespaces=signals.namespaces,
        starts=loaded.starts,
        handovers=signals.handovers,
        unready=verdict.case.whole.demand.unready,
        timeline=loaded.timeline,
        delay_timeline=chart_delay(loaded, measure),
        profile=ProfileUsed(
            name=choice.profile.name, title=choice.profile.title, why=choice.why, is_assumed=choice.is_assumed
        ),
        candidates=verdict.candidates if is_open else hinted_causes,
        ask=verdict.questions if is_open else (),
        reasons=present.reasons,
        chains=loaded.chains,
        state=present.state,
        delay=None if measure is None else measure.delay,
        incidents=diagnosed.incidents,
        poll_loads=list_poll_loads(diagnosed.diagnoses[-1].case.signals),
        load_delays=_list_load_delays(loaded.observed, diagnosed, options),
    )


def _note_hints(loaded: LoadedInput, diagnosed: Diagnosed) -> list[ReadNote]:
    """Return a note for each hint that neither leads the report nor is proven by one of its findings."""
    proven = {finding.code for finding in diagnosed.present.findings}
    hints = loaded.hints[1:] if diagnosed.present.is_all_clear else loaded.hints
    return [
        ReadNote(where=hint.where, message=f"{hint.seen}; {hint.suggestion}; {hint.next_step}")
        for hint in hints
        if hint.code not in proven
    ]


def _conclude(report: Report, decision: Decision, loaded: LoadedInput, diagnosed: Diagnosed) -> Report:
    """Put the decision into a report, and give that its headline."""
    is_missed = report.delay is not None and not report.delay.is_met
    report = replace(
        report,
        findings=report.findings if is_missed else settle_findings(report.findings, decision.advice),
        advice=decision.advice,
        predictions=decision.predictions,
        calibration=decision.calibration,
        recommendation=decision.recommendation,
    )
    report = replace(report, known_bugs=find_report_bugs(report, loaded.signs, loaded.args))
    if not isinstance(loaded.observed, FactsObservation):
        do_calls_time_out = loaded.observed.do_calls_still_time_out()
        report = mark_recovery(
            report, diagnosed.measure, loaded.observed.unwatched, do_calls_time_out=do_calls_time_out
        )
    return add_phase_actions(replace(report, verdict=make_headline(report)))


def _list_load_delays(observed: Observation, diagnosed: Diagnosed, options: Options) -> tuple[LoadDelay, ...]:
    if isinstance(observed, FactsObservation):
        return ()
    from advisor.signals.observed_delay import list_load_delays  # facts load faster without

    return list_load_delays(observed, options.objective, diagnosed.verdict.case.episode.window, diagnosed.measure)
