"""Puts the action of a report into words. The action is the line "Do": the one thing that the reader should do.

`advisor.advice.action` decides the action. This module only chooses the sentences, and joins them in this order:

1. an upgrade that fixes a known bug, if the other sentences are only for the time until then;
2. where to look first, if a fault or a few objects occupy the reconcile workers;
3. the main sentence, which depends on the `Situation`;
4. why a setting is not changed, or that no setting helps;
5. what the recommended settings are for, if applying them is not the main action.

Most actions have only the main sentence, such as "Set --reconcile-concurrency from 1 to 10." An action that only says
why the settings stay has none.

After a fault, new settings are only a relief (`_put_fault_first`): "Look at the head of RayCluster a/b: the operator
gets no answer there. As a relief, set --reconcile-concurrency from 1 to 24."

For a few objects, part 2 has two special cases (`_add_holders`). If the action also changes settings, one sentence
replaces parts 3 to 5: "Find out why the reconciles of RayJob a/b take so long. To protect the others, set
--reconcile-concurrency from 1 to 4." And if the workers are occupied by one large scale-up, there is no part 2. An
action that changes settings then ends with the warning that these do not speed up the scale-up.
"""

import shlex
from collections.abc import Iterable, Mapping
from typing import Final, NamedTuple

from advisor.advice.action import decide_action
from advisor.advice.loads.naming import format_time, name_load
from advisor.model.action import Action, Holding, OtherSettings, Situation
from advisor.model.advice import Advice, Direction, KnobAdvice, Slowdown
from advisor.model.finding import Question, Severity
from advisor.model.formatting import (
    capitalise,
    format_clock,
    format_instant,
    format_setting,
    format_value,
    uncapitalise,
)
from advisor.model.incident import Incident
from advisor.model.inputs.change import ChangedSetting
from advisor.model.reason import KnownBug, ObjectId
from advisor.model.report import Report
from advisor.model.setting_table import FLAG_SETTINGS, LIMITER_SETTINGS, SETTINGS, SettingName
from advisor.model.signal import Unit
from advisor.report.summary.incident_wording import name_holders

_FIXED_TEXTS: Final = {
    Situation.RECOVERING: "Change nothing. The incident ends by itself if requests stay in time.",
    Situation.JUST_ROLLED_OUT: "Change nothing for a minute: the new settings are being measured.",
    Situation.BACKLOG_DRAINS: "Wait as long as the backlog drains. Nothing shows that other settings would be quicker.",
    Situation.TOO_LITTLE_DATA: "Collect more data.",
}
_FIND_OUT_RECONCILES: Final = (
    "Find out whether reconciles have become slower or more frequent: compare "
    "controller_runtime_reconcile_time_seconds with the time before the incident."
)
_FIND_OUT_BY_SETTING: Final[Mapping[str, str]] = {
    SettingName.QPS: "Find out whether the QPS limit is still reached: watch the rate of rest_client_requests_total.",
    SettingName.CPU: "Find out whether the throttling goes on: watch container_cpu_cfs_throttled_periods_total.",
    SettingName.MEMORY: "Find out how much memory the operator needs: watch container_memory_working_set_bytes.",
}
"""The action when the cause of an ongoing incident points to a setting, but no new value can be recommended for it.

This is the last resort (`Situation.NO_KNOWN_FIX`): an instruction of the finding, or a backlog that drains, for
example, gives another action. The reader is told which metric to watch. A cause that points to none of these settings
gets `_FIND_OUT_RECONCILES`.
"""


class ActionText(NamedTuple):
    """An action in words, with the shell command that belongs to it."""

    text: str
    command: str = ""  # "" if the action has no command
    changes_settings: bool = False  # whether the action asks the reader to apply the recommended settings


def describe_action(report: Report) -> ActionText:
    """Return the line "Do" of a report, such as "Set --reconcile-concurrency from 1 to 10.", and its command.

    The module's docstring has the order of the sentences. If the text asks the reader to look at objects that occupy
    the workers, the command describes the first of them. Otherwise it is the command that saves the scrapes that the
    text asks for, or else the action's own command, which may be "".
    """
    action = decide_action(report)
    sentences = (
        _describe_situation(action, report),
        _explain_unchanged_setting(action.setting, report) if action.explains_setting else "",
        "No operator setting helps." if action.is_beyond_settings else "",
        _describe_limit(action, report),
        _describe_other_settings(action, report),
    )
    worded = ActionText(" ".join(filter(None, sentences)), action.command, action.changes_settings)
    if action.question is not None and action.question.is_scrape:
        worded = worded._replace(command=action.question.how)
    if action.holding is Holding.FAULT:
        worded = _put_fault_first(worded, action, report)
    elif action.holding is not None and report.ongoing_incident is not None:
        worded = _add_holders(worded, action.holding, report.ongoing_incident, report)
    if action.changes_settings and report.advice.beyond_maximum:
        worded = worded._replace(text=f"{worded.text} {report.advice.beyond_maximum}")
    if action.upgrade_to:
        upgrade = f"Upgrade KubeRay to {action.upgrade_to} or newer, which fixes the known bug."
        worded = worded._replace(text=f"{upgrade} Until then, {uncapitalise(worded.text)}")
    return worded


def _describe_situation(action: Action, report: Report) -> str:
    """Return the main sentence of an action, such as "Go back: set --qps to 100".

    `Situation.SETTINGS_STAY` has no main sentence, and gives "". That action consists only of the reason why the
    settings stay, which the caller adds.
    """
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
            text = f"Nothing more: since then, somebody has set {describe_values(report, action.applied)}."
        case Situation.STATED_FAILURE | Situation.JOBS_HAVE_FAILED:
            text = action.instruction
        case Situation.CAUSE_IS_OPEN if action.question is not None:
            text = _describe_question(action.question)
        case Situation.FINDING_HAS_INSTRUCTION:
            text = _describe_instruction(action, report)
        case _:
            text = _FIXED_TEXTS.get(action.situation) or _describe_without_fix(action, report)
    return text


def _describe_without_fix(action: Action, report: Report) -> str:
    """Return the main sentence if nothing needs a fix, or if no fix is known for an ongoing incident.

    In an incident, the reader is to wait, to remove what stands in the way of higher settings, or to watch a metric.
    Return "" if the action is about any other situation. That includes a backlog that drains, whose sentence is in
    `_FIXED_TEXTS`.
    """
    match action.situation:
        case Situation.NO_PROBLEM if burst := _name_stated_burst(report):
            return f"Spread out the planned {burst}: at the same time, the last would be late."
        case Situation.NO_PROBLEM:
            return "Nothing." if report.preparation is None else "Nothing is urgent."
        case Situation.NO_LONGER_LATE if report.ongoing_incident is not None:
            clock = format_clock(format_instant(report.ongoing_incident.last_late), report.data_until)
            return f"Wait for the incident's end: no request has been late since {clock}."
        case Situation.SETTINGS_ON_TRIAL:
            return f"Wait: {report.advice.concurrency.reason}."
        case Situation.SETTINGS_FORBIDDEN:
            reason = getattr(report.advice, action.setting).reason
            return make_sentence(f"first fix what forbids raising {name_setting(report, action.setting)}: {reason}")
        case Situation.SERVER_IS_FULL:
            return make_sentence(report.advice.next_limit)
        case Situation.NO_KNOWN_FIX:
            return _FIND_OUT_BY_SETTING.get(action.setting, _FIND_OUT_RECONCILES)
    return ""


def _describe_new_settings(action: Action, report: Report) -> str:
    """Tell the reader to apply the recommended settings, and how urgent that is.

    The first of these rules that applies decides. If the action names an earlier load that was late, the text begins
    with "Before the next load like", that load and its time. If the first finding is over, it begins with "For the next
    such load". If that finding is mere information, it begins with "Nothing is urgent; you may", unless a burst that
    the user has announced would be late. Otherwise the text is just "Set --qps from 5 to 20."

    During a backlog, a second sentence says whether a restart now is quicker than waiting. That sentence is left out if
    the first finding is over.
    """
    first_finding = report.findings[0]
    incident = report.ongoing_incident
    is_over = first_finding.until is not None or (incident is not None and incident.is_recovering)
    if action.load is not None:
        urgency = f"before the next load like {name_load(action.load)} at {format_time(action.load.worst.since)}, "
    elif is_over:
        urgency = "for the next such load, "
    elif report.preparation is not None and (burst := _name_stated_burst(report)):
        urgency = f"before {burst} come at the same time, "
    elif first_finding.severity is Severity.INFO:
        urgency = "nothing is urgent; you may "
    else:
        urgency = ""
    timing = "" if is_over else report.advice.timing
    return f"{make_sentence(urgency + describe_changes(report))} {timing}".strip()


def _name_stated_burst(report: Report) -> str:
    """Return "500 RayJobs" if the user has announced such a burst, and it would be late; otherwise ""."""
    readiness = None if report.recommendation is None else report.recommendation.readiness
    if readiness is None:
        return ""
    is_late = readiness.is_stated and not readiness.present.meets_objective
    return f"{readiness.burst_count:,} {readiness.costs.kind}s" if is_late else ""


def _describe_bug_fix(bug: KnownBug) -> str:
    """Name the KubeRay release that fixes a bug, or give the workaround if no release fixes the bug yet.

    If the running release is not known to have the bug, the request to upgrade ends with "unless you run that already".
    """
    if not bug.fixed_in:
        return bug.workaround
    unless = "" if bug.is_in_release else ", unless you run that already"
    return f"Upgrade KubeRay to {bug.fixed_in} or newer{unless}."


def _describe_question(question: Question) -> str:
    """Ask the reader for the figure that would decide between the possible causes, and say how to get that figure.

    If the figure comes from scrapes of the operator's metrics, the text ends with "Save two scrapes:". The command that
    saves them is shown separately, as the command of the action.
    """
    text = f"Find out {question.text or question.figure} before you change a setting"
    if question.is_scrape:
        return f"{text}. Save two scrapes:"
    return f"{text}: {question.how}"


def _describe_instruction(action: Action, report: Report) -> str:
    """Return the instruction of the first finding as a sentence.

    A finding that has a command but no instruction gives "Run this command to see why." If the finding is over, the
    text begins with "It is over. If it happens again,".
    """
    instruction = action.instruction or "run this command to see why"
    is_over = report.findings[0].until is not None
    if is_over:
        return make_sentence(f"it is over. If it happens again, {uncapitalise(instruction)}")
    return make_sentence(instruction)


def _explain_unchanged_setting(name: str, report: Report) -> str:
    """Say why a setting gets no new value: "Do not change --qps: REASON", or "No value can be given for --qps: REASON".

    The first form is for a setting that the advice keeps, and the second for any other. A second sentence says what
    limits the operator instead. It is left out if that is not known, or if it contains the reason. A hard limit of
    the user needs no other reason.
    """
    if report.advice.limiting_maximum:
        return report.advice.next_limit
    knob: KnobAdvice = getattr(report.advice, name)
    opening = "Do not change" if knob.direction is Direction.KEEP else "No value can be given for"
    explanation = make_sentence(f"{opening} {name_setting(report, name)}: {knob.reason}")
    would_repeat_reason = knob.reason in report.advice.next_limit
    if would_repeat_reason:
        return explanation
    return f"{explanation} {report.advice.next_limit}".strip()


def _describe_limit(action: Action, report: Report) -> str:
    """Add to a finding's instruction that a webhook or a hard limit holds back the values for the present backlog."""
    has_backlog = report.recommendation is not None and report.recommendation.has_backlog
    is_only_instruction = action.situation is Situation.FINDING_HAS_INSTRUCTION and not action.explains_setting
    if has_backlog and is_only_instruction and (report.advice.limiting_webhook or report.advice.limiting_maximum):
        return report.advice.next_limit
    return ""


def _describe_other_settings(action: Action, report: Report) -> str:
    """Say what the recommended settings are for, during an incident whose main action is something else.

    Suppose that the action is to fix a webhook, while the page also recommends more workers. The reader has to know
    whether these workers help with the present backlog, or were recommended for a load of an earlier time. Return ""
    if the action needs no such remark.
    """
    if action.other_settings is OtherSettings.PRESENT_BACKLOG:
        return f"For the backlog, {describe_changes(report)}."
    if action.other_settings is OtherSettings.EARLIER_TIME:
        return "The recommended settings follow from an earlier time, not from the present cause."
    return ""


def _put_fault_first(worded: ActionText, action: Action, report: Report) -> ActionText:
    """Begin an action with the instruction to look at what has broken. New settings follow as a relief."""
    instruction = make_sentence(action.instruction)
    if action.changes_settings:
        text = f"{instruction} As a relief, {describe_changes(report)}. {report.advice.timing}"
    elif action.situation is Situation.FINDING_HAS_INSTRUCTION:
        text = worded.text  # it already begins with that instruction
    else:
        text = f"{instruction} {worded.text}"
    return worded._replace(text=f"{_describe_slowdown(action.slowdown, report)} {text}".strip(), command=action.command)


def _describe_slowdown(slowdown: Slowdown | None, report: Report) -> str:
    """Ask what has slowed the API server, with the time from which to look for it; "" if nothing has."""
    if slowdown is None:
        return ""
    now, before = (format_value(seconds, Unit.SECONDS) for seconds in (slowdown.seconds, slowdown.quick_seconds))
    clock = format_clock(format_instant(slowdown.quick_until), report.data_until)
    return f"Find out what has slowed the API server since {clock}: a Pod takes {now} instead of {before}."


def _add_holders(worded: ActionText, holding: Holding, incident: Incident, report: Report) -> ActionText:
    """Add the holders to an action. Holders are the few objects that occupy the reconcile workers, so that others wait.

    New settings protect the other objects, but do not remove the cause. So the action first asks the reader to look
    at the holders, and its command becomes a ``kubectl describe`` of the first holder. For repeated scale-ups the
    reader is to find out what scales the holders, and otherwise why their reconciles take so long. If the action
    changes settings, "To protect the others, set ..." follows, and replaces all of the action's text. Any other action
    keeps its text, which follows the sentence about the holders.

    The first holder is scaling up if the operator created more Pods for it than it ran reconciles of it. With ten
    reconciles or more, the scale-ups are repeated, and with fewer it is one large scale-up (`find_holding`).

    One large scale-up is ordinary work, so there is nothing to look at. The action then keeps its text and command. If
    it changes settings, it gains the warning that these do not speed up the scale-up itself.
    """
    holders = name_holders(incident)
    if holding is Holding.LARGE_SCALE_UP:
        if not worded.changes_settings:
            return worded
        return worded._replace(text=f"{worded.text} That lets the others pass, but does not speed up {holders}.")

    if holding is Holding.REPEATED_SCALE_UPS:
        about_holders = f"Find out what scales {holders} again and again, and stop it if that is a loop."
    else:
        about_holders = f"Find out why the reconciles of {holders} take so long."
    rest = f"To protect the others, {describe_changes(report)}." if worded.changes_settings else worded.text
    command = _make_describe_command(incident.holders[0])
    return ActionText(f"{about_holders} {rest}", command, worded.changes_settings)


def _make_describe_command(subject: str) -> str:
    """Turn "RayJob team/a" into "kubectl describe rayjob/a --namespace=team", quoted for a shell."""
    kind, namespace, name = ObjectId.parse(subject)
    return shlex.join(("kubectl", "describe", f"{kind.lower()}/{name}", f"--namespace={namespace}"))


def make_sentence(text: str) -> str:
    """Turn "check the quota" into "Check the quota." A text that already ends with "." or "?" gets no full stop.

    The first word gets a capital only if it consists of letters, apart from a comma or colon at its end. So a text that
    begins with "kube-apiserver" or "--qps" keeps its first character. The rest of the text is never changed.
    """
    if text.endswith((".", "?")):
        return capitalise(text)
    return f"{capitalise(text)}."


def name_setting(report: Report, name: str) -> str:
    """Return the name of a setting for the reader: KubeRay's flag, such as "--reconcile-concurrency".

    The flags of other operators are not known, and CPU and memory limits have no flag. These settings are named in
    words, such as "reconcile workers" or "the operator's CPU limit".
    """
    return _name_setting(name, is_kuberay=report.settings.is_kuberay)


def _name_setting(name: str, *, is_kuberay: bool) -> str:
    if is_kuberay and name in FLAG_SETTINGS:
        return SETTINGS[name].flag
    return SETTINGS[name].phrase if name in SETTINGS else name


def describe_changes(report: Report) -> str:
    """Describe the recommended changes as a part of a sentence: "set --qps from 5 to 20 and --burst from 10 to 40".

    If the running KubeRay release lacks a setting that would help, the text begins with the upgrade that adds the
    setting. Return "" if no change is recommended.
    """
    changes = describe_setting_changes(report.advice, is_kuberay=report.settings.is_kuberay)
    upgrade = report.advice.upgrade
    if upgrade is None:
        return changes
    if not changes:
        return upgrade.summary
    return f"{upgrade.summary}, and {changes}"


def describe_setting_changes(advice: Advice, *, is_kuberay: bool) -> str:
    """Describe the settings to change, without a recommended upgrade of KubeRay; "" if there are none.

    The settings with a new value come first: "set --qps from 5 to 20". A setting that has to change, but for which no
    value can be given, follows with its reason: "raise the operator's CPU limit (REASON)".

    The values are those that the recommended upgrade allows, if there is one. QPS and burst are left out with such an
    upgrade, because the newer release has the recommended values by default.
    """
    new_values = []
    changes_without_value = []
    for name, knob in advice.after_upgrade().knobs():
        if advice.upgrade is not None and name in LIMITER_SETTINGS:
            continue  # The newer release has the recommended QPS and burst by default, so nobody has to set them.
        title = _name_setting(name, is_kuberay=is_kuberay)
        if knob.moves:
            new_values.append(f"{title} {_describe_new_value(advice, name, knob)}")
        elif knob.should_change:
            changes_without_value.append(f"{knob.direction.value} {title} ({knob.reason})")
    if not new_values:
        return join_with_and(changes_without_value)

    # A report that an earlier release has stored may have the needed CPU limit only in `min_cpu_cores`, and not as
    # the new value of `cpu_cores`. The loop above has then not mentioned that limit.
    if advice.min_cpu_cores and not advice.cpu_cores.moves:
        limit = format_setting(SettingName.CPU, advice.min_cpu_cores)
        changes_without_value.append(f"make sure that {SETTINGS[SettingName.CPU].phrase} is at least {limit}")
    return join_with_and([f"set {join_with_and(new_values)}", *changes_without_value])


def _describe_new_value(advice: Advice, name: str, knob: KnobAdvice) -> str:
    """Describe the change of one setting: "from 5 to 20", or "to 20" if the present value is unknown.

    An unknown CPU limit may already be higher than needed. The text then says "to at least 2 cores", so that the
    reader does not lower the limit.
    """
    from_present = "" if knob.current is None else f"from {format_setting(name, knob.current)} "
    is_minimum = name == SettingName.CPU and bool(advice.min_cpu_cores)
    at_least = "at least " if is_minimum else ""
    return f"{from_present}to {at_least}{format_setting(name, knob.value)}"


def describe_going_back(report: Report, settings: Iterable[ChangedSetting]) -> str:
    """Say how to undo some changes, as in "Go back: install release 1.4 again and set --qps to 100"."""
    reversals = []
    earlier_values = {}
    for changed in settings:
        if isinstance(changed.before, str):  # The release is a text, and all other settings are numbers.
            reversals.append(f"install release {changed.before} again")
        else:
            earlier_values[changed.setting] = changed.before
    if earlier_values:
        reversals.append(f"set {describe_values(report, earlier_values)}")
    return f"Go back: {join_with_and(reversals)}."


def describe_values(report: Report, values: Mapping[str, float]) -> str:
    """Return the words that follow "set", as in "--qps to 5 and --burst to 10"; "" without any value."""
    described = [f"{name_setting(report, name)} to {format_setting(name, value)}" for name, value in values.items()]
    return join_with_and(described)


def join_with_and(parts: list[str]) -> str:
    """Join the parts as in "a, b and c". A single part is returned as it is, and no parts give ""."""
    if len(parts) <= 1:
        return "".join(parts)
    return f"{', '.join(parts[:-1])} and {parts[-1]}"
