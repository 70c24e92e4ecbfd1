"""The one thing to do about a report's first finding."""

import shlex
from collections.abc import Iterable, Mapping
from typing import Final, NamedTuple

from advisor.advice.loads.naming import format_time, name_load
from advisor.advice.values import get_present_values, lowers_workers
from advisor.diagnosis.causes import is_scaling_up
from advisor.diagnosis.engine import is_cause, rule_for
from advisor.knowledge.defaults import FLAGS
from advisor.knowledge.known_bugs import RELEASES
from advisor.model.advice import Direction, HardLoad, KnobAdvice, Occurrence, Status
from advisor.model.finding import Question, Severity
from advisor.model.formatting import capitalise, format_setting, uncapitalise
from advisor.model.inputs.change import ChangedSetting
from advisor.model.phase import PhaseKind
from advisor.model.reason import ReasonKind
from advisor.model.report import Report
from advisor.report.summary.headline import (
    get_leading_incident,
    get_leading_reason,
    get_measured_period,
    has_only_bug,
    has_own_figures,
)
from advisor.report.summary.incident_wording import name_holders

_SETTINGS: Final = {"concurrency": "concurrency", "limiter": "qps", "cpu": "cpu_cores", "memory": "memory_bytes"}
"""The setting of each resource that a rule can be fixed by."""
_NAMES: Final = {
    "concurrency": "reconcile workers",
    "qps": "QPS",
    "burst": "burst",
    "cpu_cores": "the operator's CPU limit",
    "memory_bytes": "the operator's memory limit",
}
_REFERS_TO_ADVICE: Final = " as advised"


class NextStep(NamedTuple):
    """What to do, a command that shows more, and whether it is to change the advised settings."""

    text: str
    command: str = ""
    changes_settings: bool = False


_NOTHING: Final = NextStep("Nothing.")


def make_next_step(report: Report) -> NextStep:
    """Choose the next step; an upgrade that fixes a known bug comes before any setting."""
    step = _put_holders_first(report, _make_own_step(report))
    bugs = [bug for bug in report.known_bugs if not bug.is_only_risk]
    if bugs and not step.changes_settings and _is_bug_the_best_lead(report, step):
        if not bugs[0].fixed_in:
            return NextStep(bugs[0].workaround)
        unless = "" if bugs[0].is_in_release else ", unless you run that already"
        return NextStep(f"Upgrade KubeRay to {bugs[0].fixed_in} or newer{unless}.")
    sure = [bug.fixed_in for bug in bugs if bug.is_in_release and bug.fixed_in]
    if not (sure and step.changes_settings) or report.change is not None:
        return step
    upgrade = f"Upgrade KubeRay to {max(sure, key=RELEASES.index)} or newer, which fixes the known bug."
    return step._replace(text=f"{upgrade} Until then, {uncapitalise(step.text)}")


def _put_holders_first(report: Report, step: NextStep) -> NextStep:
    """Name the few objects that hold up the others, and only then the settings that protect against such objects."""
    incident = get_leading_incident(report)
    if incident is None or not incident.holders or incident.until is not None or report.change is not None:
        return step
    kind, _, key = incident.holders[0].partition(" ")
    namespace, _, name = key.partition("/")
    if any((own.namespace, own.name) == (namespace, name) and is_scaling_up(own) for own in report.keys):
        effect = f"That lets the others pass, but does not speed up {name_holders(incident)}."
        return step._replace(text=f"{step.text} {effect}") if step.changes_settings else step
    command = shlex.join(("kubectl", "describe", f"{kind.lower()}/{name}", f"--namespace={namespace}"))
    first = f"Find out why the reconciles of {name_holders(incident)} take so long."
    then = f"To protect the others, {describe_changes(report)}." if step.changes_settings else step.text
    return NextStep(f"{first} {then}", command, step.changes_settings)


def _is_bug_the_best_lead(report: Report, step: NextStep) -> bool:
    """Whether the report has no fix of its own to offer."""
    reason = get_leading_reason(report)
    if reason is None:
        return has_only_bug(report) or step is _NOTHING
    is_panic = reason.kind is ReasonKind.OPERATOR_PANIC and "panics" in report.known_bugs[0].summary
    return is_panic or reason.is_vague


def _make_own_step(report: Report) -> NextStep:
    """Choose the step for the first finding; advised settings count only if they address it."""
    first = report.findings[0]
    if report.change is not None and is_going_back(report, report.change.settings):
        return NextStep(describe_going_back(report, report.change.settings), changes_settings=True)
    if _awaits_rollout(report):
        return NextStep("Change nothing for a minute: the new settings are being measured.")
    if _is_about_overload(report):
        return NextStep(
            make_sentence(f"{describe_changes(report)}: more workers only overload the API server or a webhook"),
            changes_settings=True,
        )
    if (changes := describe_changes(report)) and _is_advice_for_first_finding(report):
        lead = "nothing is urgent; you may " if first.severity is Severity.INFO else ""
        lead = lead if first.until is None else "for the next such load, "
        if (load := _get_other_load(report)) is not None:
            lead = f"before the next load like {name_load(load)} at {format_time(load.worst.since)}, "
        timing = report.advice.timing if first.until is None else ""
        return NextStep(f"{make_sentence(lead + changes)} {timing}".strip(), changes_settings=True)
    if applied := _describe_applied(report):
        return NextStep(f"Nothing more: since then the operator has been given {applied}.")
    if reason := get_leading_reason(report):
        may_help = reason.is_operator or reason.is_vague or reason.may_need_setting
        return NextStep(reason.fix if may_help else f"{reason.fix} No operator setting helps.", reason.next_step)
    if question := get_question(report):
        return _make_question_step(question)
    if first.severity is Severity.INFO and not first.refuses:
        return _NOTHING
    return _make_finding_step(report)


def _make_question_step(question: Question) -> NextStep:
    text = f"Find out {question.text or question.figure} before you change a setting"
    if question.is_scrape:
        return NextStep(f"{text}. Save two scrapes:", question.how)
    return NextStep(f"{text}: {question.how}")


def _make_finding_step(report: Report) -> NextStep:
    """Return the first finding's own step, and why no setting is advised."""
    first = report.findings[0]
    steps = list_steps(first.next_steps)
    if first.until is None and rule_for(first.code).is_about_stuck_objects:
        steps += [reason.next_step for reason in report.reasons if reason.is_ongoing]
    command = next(filter(is_command, steps), "")
    step = next((step for step in steps if not is_command(step)), command and "run this command to see why")
    if step and first.until is not None:
        step = f"it is over. If it happens again, {uncapitalise(step)}"
    # Why a setting stays now is no answer to a finding that is over, whose own step is to raise that setting.
    is_answered = bool(step) and first.until is not None and rule_for(first.code).fixed_by is not None
    parts = (step and make_sentence(step), _explain_unchanged(report) if is_cause(first) and not is_answered else "")
    return NextStep(" ".join(filter(None, parts)) or "Collect more data.", command)


def is_step_back(report: Report) -> bool:
    """Whether the advice is for fewer workers, because a load has met the API server's capacity."""
    standing = report.recommendation
    return lowers_workers(report.advice) and standing is not None and standing.met_capacity is not None


def _awaits_rollout(report: Report) -> bool:
    """Whether an incident goes on after a rollout, with too little data for its cause."""
    return report.ongoing_incident is not None and report.ongoing_incident.leading_phase.is_new_rollout


def _is_about_overload(report: Report) -> bool:
    """Whether the advice steps back, and the report leads with the load which has met the capacity, or no problem."""
    incident = get_leading_incident(report)
    if report.recommendation is None or not is_step_back(report):
        return False
    if incident is not None and incident.leading_phase.kind is PhaseKind.DOWN:  # first it has to run again
        return False
    if report.recommendation.capacity is not None and incident is not None:
        return True
    occurrences = (seen for load in report.recommendation.loads if load.capacity for seen in load.occurrences)
    return report.findings[0].severity is Severity.INFO or _leads_with(report, occurrences)


def _leads_with(report: Report, occurrences: Iterable[Occurrence]) -> bool:
    """Whether an occurrence overlaps the leading incident; without one, a first finding about capacity."""
    if (incident := get_leading_incident(report)) is not None:
        return any(seen.since < incident.last_late and incident.since < seen.until for seen in occurrences)
    period = get_measured_period(report)
    if period is None or not (has_own_figures(report) and rule_for(report.findings[0].code).is_about_capacity):
        return False
    return any(period.episode.window.overlap(seen.since, seen.until) for seen in occurrences)


def _describe_applied(report: Report) -> str:
    """Describe the values that were raised after the load of a first finding that is over, unless it stays late."""
    first, standing = report.findings[0], report.recommendation
    if first.until is None or standing is None or standing.meets_objective is False:
        return ""
    if standing.status not in (Status.SUFFICES, Status.UNKNOWN):
        return ""
    then = next((load.worst.settings for load in standing.loads if load.cause is first.code), {})
    now = get_present_values(report.advice)
    return describe_values(report, {name: value for name, value in now.items() if value > then.get(name, value)})


def get_question(report: Report) -> Question | None:
    """Return the figure to find out; None if the data shows no controller, since one figure would not be enough."""
    has_basis = report.candidates or any(name.startswith("controllers.") for name in report.figures)
    return report.ask[0] if report.ask and has_basis else None


def list_steps(steps: Iterable[str]) -> list[str]:
    """Return the steps that say more than the advice on settings does."""
    return [step for step in steps if _REFERS_TO_ADVICE not in step]


def is_command(step: str) -> bool:
    """Whether a step is a command to run, and not a sentence."""
    return step.startswith("kubectl ")


def make_sentence(text: str) -> str:
    """Give a text its capital letter and full stop."""
    return capitalise(text) + ("" if text.endswith((".", "?")) else ".")


def name_setting(report: Report, name: str) -> str:
    """Return a setting's flag, or its name in words where that is not known."""
    return FLAGS[name] if report.settings.is_kuberay and name in FLAGS else _NAMES.get(name, name)


def describe_changes(report: Report) -> str:
    """Describe the advised changes, as in ``set --qps from 5 to 20``; "" without any."""
    values, directions = [], []
    upgrade = report.advice.upgrade
    for name, knob in report.advice.after_upgrade().knobs():
        if upgrade is not None and name in ("qps", "burst"):
            continue  # the newer release starts with these values
        if knob.moves:
            now = "" if knob.current is None else f" from {format_setting(name, knob.current)}"
            least = "at least " if name == "cpu_cores" and report.advice.min_cpu_cores else ""
            values.append(f"{name_setting(report, name)}{now} to {least}{format_setting(name, knob.value)}")
        elif knob.should_change:
            directions.append(f"{knob.direction.value} {name_setting(report, name)} ({knob.reason})")
    if values and (cores := report.advice.min_cpu_cores) and not report.advice.cpu_cores.moves:  # a stored report
        directions.append(f"make sure that {_NAMES['cpu_cores']} is at least {format_setting('cpu_cores', cores)}")
    changes = _join([f"set {_join(values)}", *directions] if values else directions)
    return changes if upgrade is None else ", and ".join(filter(None, (upgrade.summary, changes)))


def is_going_back(report: Report, settings: Iterable[ChangedSetting]) -> bool:
    """Whether the advice is to undo a change. A recommendation that stood before it may ask for other values."""
    knobs = dict(report.advice.knobs())
    undone = (knobs[changed.setting].value == changed.before for changed in settings if changed.setting in knobs)
    return report.recommendation is None or all(undone)


def describe_going_back(report: Report, settings: Iterable[ChangedSetting]) -> str:
    """Say how to undo a change."""
    releases, values = [], []
    for changed in settings:
        if isinstance(changed.before, str):
            releases.append(f"install release {changed.before} again")
        else:
            values.append(
                f"{name_setting(report, changed.setting)} to {format_setting(changed.setting, changed.before)}"
            )
    return f"Go back: {_join([*releases, f'set {_join(values)}'] if values else releases)}."


def describe_values(report: Report, values: Mapping[str, float]) -> str:
    """Describe values of settings, as in ``--qps 5 and --burst 10``."""
    return _join([f"{name_setting(report, name)} {format_setting(name, value)}" for name, value in values.items()])


def _join(parts: list[str]) -> str:
    return " and ".join(filter(None, (", ".join(parts[:-1]), *parts[-1:])))


def _get_other_load(report: Report) -> HardLoad | None:
    """Return the load that a recommendation is for, if the report's first finding is no problem."""
    if report.recommendation is None or report.findings[0].severity is not Severity.INFO:
        return None
    return next((load for load in report.recommendation.loads if load.worst.is_late), None)


def _is_advice_for_first_finding(report: Report) -> bool:
    first, period = report.findings[0], get_measured_period(report)
    rule = rule_for(first.code)
    if rule.fixed_by is not None and getattr(report.advice.after_upgrade(), _SETTINGS[rule.fixed_by]).should_change:
        return True
    if first.is_stated or rule.is_about_stuck_objects:
        return False
    if report.recommendation is not None and report.recommendation.is_provisional:
        return True
    if report.recommendation is not None and report.recommendation.needed:
        is_no_problem = first.severity is Severity.INFO or not is_cause(first)
        incident = get_leading_incident(report)
        codes = (first.code, *(() if incident is None else incident.findings))
        loads = report.recommendation.loads
        late = (seen for load in loads for seen in load.trials if seen.is_late)
        is_of_load = any(load.cause in codes for load in loads) or (incident is None and _leads_with(report, late))
        return is_no_problem or rule.is_bottleneck or is_of_load
    has_other_cause = any(
        is_cause(finding) and rule_for(finding.code).is_bottleneck
        for episode in report.episodes
        for finding in episode.findings
    )
    is_measured = period is not None and period.findings[0].code is first.code
    return not has_other_cause or (is_measured and not rule.yields_to_bottleneck)


def _explain_unchanged(report: Report) -> str:
    """Say why no setting is advised for a cause."""
    rule, standing = rule_for(report.findings[0].code), report.recommendation
    if (resource := rule.fixed_by) is None:
        # Only a step shows whether more workers help behind a slow API server.
        is_untried = rule.is_about_capacity and standing is not None and standing.met_capacity is None
        is_needed = standing is not None and bool(standing.needed) and report.advice.changes_settings
        return "" if rule.has_own_setting or is_untried or is_needed else "No operator setting helps."
    name = _SETTINGS[resource]
    knob: KnobAdvice = getattr(report.advice, name)
    verb = "Do not change" if knob.direction is Direction.KEEP else "No value can be given for"
    limit = "" if knob.reason in report.advice.next_limit else report.advice.next_limit
    return f"{make_sentence(f'{verb} {name_setting(report, name)}: {knob.reason}')} {limit}".strip()
