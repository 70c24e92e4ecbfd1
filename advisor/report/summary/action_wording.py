"""The action of a report in words; `advisor.advice.action` decides it."""

import shlex
from collections.abc import Iterable, Mapping
from typing import Final, NamedTuple

from advisor.advice.action import decide_action
from advisor.advice.loads.naming import format_time, name_load
from advisor.knowledge.defaults import FLAGS
from advisor.model.action import Action, Holding, OtherSettings, Situation
from advisor.model.advice import Direction, KnobAdvice
from advisor.model.finding import Question, Severity
from advisor.model.formatting import capitalise, format_clock, format_instant, format_setting, uncapitalise
from advisor.model.incident import Incident
from advisor.model.inputs.change import ChangedSetting
from advisor.model.reason import KnownBug
from advisor.model.report import Report
from advisor.report.summary.incident_wording import name_holders

_NAMES: Final = {
    "concurrency": "reconcile workers",
    "qps": "QPS",
    "burst": "burst",
    "cpu_cores": "the operator's CPU limit",
    "memory_bytes": "the operator's memory limit",
}
_FIXED_TEXTS: Final = {
    Situation.JUST_ROLLED_OUT: "Change nothing for a minute: the new settings are being measured.",
    Situation.NO_PROBLEM: "Nothing.",
    Situation.BACKLOG_DRAINS: "Wait as long as the backlog drains. Nothing shows that other settings would be quicker.",
    Situation.TOO_LITTLE_DATA: "Collect more data.",
}
_FIND_OUT_RECONCILES: Final = (
    "Find out whether reconciles have become slower or more frequent: compare "
    "controller_runtime_reconcile_time_seconds with the time before the incident."
)
_FIND_OUT: Final = {
    "qps": "Find out whether the QPS limit is still reached: watch the rate of rest_client_requests_total.",
    "cpu_cores": "Find out whether the throttling goes on: watch container_cpu_cfs_throttled_periods_total.",
    "memory_bytes": "Find out how much memory the operator needs: watch container_memory_working_set_bytes.",
}
"""What to look at if the cause points to one of these settings, but the advice has no other value for it."""


class ActionText(NamedTuple):
    """An action in words, a command that shows more, and whether it is to change the advised settings."""

    text: str
    command: str = ""
    changes_settings: bool = False


def describe_action(report: Report) -> ActionText:
    """Put a report's action into words."""
    action = decide_action(report)
    sentences = (
        _describe_situation(action, report),
        _explain_setting(action.setting, report) if action.explains_setting else "",
        "No operator setting helps." if action.is_beyond_settings else "",
        _describe_other_settings(action, report),
    )
    step = ActionText(" ".join(filter(None, sentences)), action.command, action.changes_settings)
    if action.question is not None and action.question.is_scrape:
        step = step._replace(command=action.question.how)
    if action.holding is not None and report.ongoing_incident is not None:
        step = _add_holders(step, action.holding, report.ongoing_incident, report)
    if action.upgrade_to:
        upgrade = f"Upgrade KubeRay to {action.upgrade_to} or newer, which fixes the known bug."
        step = step._replace(text=f"{upgrade} Until then, {uncapitalise(step.text)}")
    return step


def _describe_situation(action: Action, report: Report) -> str:
    """Return the action's main sentence; "" if it only says why the settings stay."""
    match action.situation:
        case Situation.BEGAN_WITH_CHANGE if report.change is not None:
            text = describe_going_back(report, report.change.settings)
        case Situation.OVERLOADS_SERVER:
            text = make_sentence(f"{describe_changes(report)}: more workers only overload the API server or a webhook")
        case Situation.SETTINGS_HELP:
            text = _describe_new_settings(action, report)
        case Situation.HARMFUL_CHANGE_RUNS:
            text = f"Go back: {describe_changes(report)}."
        case Situation.KNOWN_BUG if action.bug is not None:
            text = _describe_bug_fix(action.bug)
        case Situation.ALREADY_APPLIED:
            text = f"Nothing more: since then the operator has been given {describe_values(report, action.applied)}."
        case Situation.STATED_FAILURE:
            text = action.step
        case Situation.CAUSE_IS_OPEN if action.question is not None:
            text = _describe_question(action.question)
        case Situation.FINDING_HAS_STEP:
            text = _describe_own_step(action, report)
        case _:
            text = _FIXED_TEXTS.get(action.situation) or _describe_lasting_incident(action, report)
    return text


def _describe_lasting_incident(action: Action, report: Report) -> str:
    """Return the main sentence for an incident that has neither new values nor a step; "" for any other situation."""
    match action.situation:
        case Situation.NO_LONGER_LATE if report.ongoing_incident is not None:
            clock = format_clock(format_instant(report.ongoing_incident.last_late), report.data_until)
            return f"Wait for the incident's end: the last late request was served at {clock}."
        case Situation.SETTINGS_ON_TRIAL:
            return f"Wait: {report.advice.concurrency.reason}."
        case Situation.SETTINGS_FORBIDDEN:
            reason = getattr(report.advice, action.setting).reason
            return make_sentence(f"first fix what forbids raising {name_setting(report, action.setting)}: {reason}")
        case Situation.SERVER_IS_FULL:
            return make_sentence(report.advice.next_limit)
        case Situation.NO_KNOWN_FIX:
            return _FIND_OUT.get(action.setting, _FIND_OUT_RECONCILES)
    return ""


def _describe_new_settings(action: Action, report: Report) -> str:
    first, lead = report.findings[0], ""
    if action.load is not None:
        lead = f"before the next load like {name_load(action.load)} at {format_time(action.load.worst.since)}, "
    elif first.until is not None:
        lead = "for the next such load, "
    elif first.severity is Severity.INFO:
        lead = "nothing is urgent; you may "
    timing = report.advice.timing if first.until is None else ""
    return f"{make_sentence(lead + describe_changes(report))} {timing}".strip()


def _describe_bug_fix(bug: KnownBug) -> str:
    if not bug.fixed_in:
        return bug.workaround
    unless = "" if bug.is_in_release else ", unless you run that already"
    return f"Upgrade KubeRay to {bug.fixed_in} or newer{unless}."


def _describe_question(question: Question) -> str:
    text = f"Find out {question.text or question.figure} before you change a setting"
    return f"{text}. Save two scrapes:" if question.is_scrape else f"{text}: {question.how}"


def _describe_own_step(action: Action, report: Report) -> str:
    step = action.step or "run this command to see why"
    if report.findings[0].until is not None:
        step = f"it is over. If it happens again, {uncapitalise(step)}"
    return make_sentence(step)


def _explain_setting(name: str, report: Report) -> str:
    """Say why a setting gets no other value, and what limits the operator instead."""
    knob: KnobAdvice = getattr(report.advice, name)
    verb = "Do not change" if knob.direction is Direction.KEEP else "No value can be given for"
    explanation = make_sentence(f"{verb} {name_setting(report, name)}: {knob.reason}")
    is_repeated = knob.reason in report.advice.next_limit
    return explanation if is_repeated else f"{explanation} {report.advice.next_limit}".strip()


def _describe_other_settings(action: Action, report: Report) -> str:
    if action.other_settings is OtherSettings.PRESENT_BACKLOG:
        return f"For the backlog, {describe_changes(report)}."
    if action.other_settings is OtherSettings.EARLIER_TIME:
        return "The recommended settings follow from an earlier time, not from the present cause."
    return ""


def _add_holders(step: ActionText, holding: Holding, incident: Incident, report: Report) -> ActionText:
    """Name the few objects that hold up the others, and only then the settings that protect against such objects."""
    holders = name_holders(incident)
    if holding is Holding.LARGE_SCALE_UP:
        effect = f"That lets the others pass, but does not speed up {holders}."
        return step._replace(text=f"{step.text} {effect}") if step.changes_settings else step
    if holding is Holding.REPEATED_SCALE_UPS:
        first = f"Find out what scales {holders} again and again, and stop it if that is a loop."
    else:
        first = f"Find out why the reconciles of {holders} take so long."
    kind, _, key = incident.holders[0].partition(" ")
    namespace, _, name = key.partition("/")
    command = shlex.join(("kubectl", "describe", f"{kind.lower()}/{name}", f"--namespace={namespace}"))
    then = f"To protect the others, {describe_changes(report)}." if step.changes_settings else step.text
    return ActionText(f"{first} {then}", command, step.changes_settings)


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
