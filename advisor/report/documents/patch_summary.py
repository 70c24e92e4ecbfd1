"""The summary of ``analyze --write-patch``: a commit message, which is also Markdown for a pull request."""

from collections.abc import Iterator, Sequence

from advisor.knowledge.defaults import CHART_CPU_LIMIT_CORES
from advisor.manifests.settings.checkout import SettingEdit
from advisor.model.advice import Direction
from advisor.model.formatting import format_setting, get_setting_name
from advisor.model.instructions import list_instructions
from advisor.model.readiness import REFERENCE_BURST
from advisor.model.report import Report
from advisor.model.setting_table import SettingName
from advisor.report import report_wording as wording
from advisor.report.rendering.markdown_text import code, escape_markdown, fence_code, markdown_table
from advisor.report.summary import readiness_wording
from advisor.report.summary.action_wording import describe_action
from advisor.report.summary.entries import describe_follow_up, describe_gain, describe_risk
from advisor.report.summary.recommendation_wording import describe_assumed, describe_status


def render_patch_summary(
    report: Report,
    edits: Sequence[SettingEdit],
    commands: Sequence[str],
    *,
    hides_cpu_limit: bool = False,
    has_default_cpu_limit: bool = False,
) -> str:
    """Render subject and body; the commands check the change. No line begins with ``#``, which Git would drop."""
    warning = ""
    if hides_cpu_limit:
        warning = _warn_of_cpu_limit(report)
    elif has_default_cpu_limit:
        warning = _warn_of_kept_default(report)
    return "\n\n".join(_parts(report, edits, commands, warning)) + "\n"


def _parts(report: Report, edits: Sequence[SettingEdit], commands: Sequence[str], warning: str) -> Iterator[str]:
    made = [f"{get_setting_name(edit.setting)} to {edit.after}" for edit in edits if edit.after is not None]
    yield f"Set KubeRay operator {', '.join(made)}" if made else "No file was changed"
    yield f"{code(report.findings[0].code.value)}: {escape_markdown(report.verdict)}"
    if edits:
        yield "\n".join(_describe(report, edit) for edit in edits)
    else:
        yield escape_markdown(describe_action(report).text)
        yield from _mention_preparation(report)
    notes = dict.fromkeys(note for edit in edits for note in edit.note.splitlines())
    yield from (f"Note: {escape_markdown(note)}" for note in notes)
    if warning:
        yield f"Warning: {warning}"
    if actions := list_instructions(report.advice.actions):
        yield f"The report advises: {escape_markdown('; '.join(actions))}."
    if not made:
        return
    if report.advice.upgrade is not None:
        yield f"This change alone is not enough: also {escape_markdown(report.advice.upgrade.summary)}."
    if gain := describe_gain(report):
        yield escape_markdown(gain)
    if report.predictions:
        origin, assumed = wording.prediction_origin(report.predictions), describe_assumed(report.recommendation)
        yield f"Expected effect of the advice ({origin}){assumed}:"
        yield markdown_table(wording.PREDICTION_HEADS, map(wording.prediction_cells, report.predictions))
    else:
        yield escape_markdown(_describe_stated_burst(report)) or "There is no prediction for this change."
    yield from map(escape_markdown, _list_caveats(report))
    yield "The change takes effect when the operator restarts. To check it after a similar load:"
    yield fence_code("\n".join(commands), "sh")


def _mention_preparation(report: Report) -> Iterator[str]:
    """Yield a preparation that was not written, since nobody has asked for it."""
    if report.recommendation is not None and report.preparation not in (None, report.advice):
        yield escape_markdown(readiness_wording.describe_preparation(report.recommendation))
        yield f"To write these values, add {code(f'--set policy.planned_burst={REFERENCE_BURST}')}."


def _describe_stated_burst(report: Report) -> str:
    """Say what the values do for a stated burst; "" if they are for real loads."""
    recommendation = report.recommendation
    if recommendation is None or recommendation.preparation is None:
        return ""
    sentences = (
        readiness_wording.describe_burst(recommendation),
        readiness_wording.describe_prepared(recommendation),
        readiness_wording.describe_assumptions(recommendation),
    )
    return " ".join(filter(None, sentences))


def _warn_of_cpu_limit(report: Report) -> str:
    """Warn of KubeRay's default limit if the data shows no other, and the advice needs more; else return ""."""
    knob = report.advice.cpu_cores
    predicted = (prediction.high for prediction in report.predictions if prediction.quantity == "cpu_cores")
    needed_cores = knob.value if knob.moves and knob.value else max(predicted, default=0.0)
    if knob.current is not None or needed_cores <= CHART_CPU_LIMIT_CORES:
        return ""
    return (
        f"KubeRay's chart and manifests set a CPU limit of {1000 * CHART_CPU_LIMIT_CORES:.0f}m by default, but the "
        f"operator may need {format_setting(SettingName.CPU, round(needed_cores, 2))}. Neither these files nor the "
        f"data show its limit, so none was written. Check {code('resources.limits.cpu')}, and raise it if it is lower."
    )


def _warn_of_kept_default(report: Report) -> str:
    """Warn that more workers get only KubeRay's default limit, unless it is predicted to suffice; else return ""."""
    predicted_cores = [prediction.high for prediction in report.predictions if prediction.quantity == "cpu_cores"]
    is_enough = bool(predicted_cores) and max(predicted_cores) <= CHART_CPU_LIMIT_CORES
    if is_enough or report.advice.concurrency.direction is not Direction.RAISE:
        return ""
    return (
        f"With these files the CPU limit is {1000 * CHART_CPU_LIMIT_CORES:.0f}m, which may be too little for more "
        f"workers. Raise {code('resources.limits.cpu')} if the operator uses nearly that much."
    )


def _list_caveats(report: Report) -> Iterator[str]:
    """Yield what the report says against its own advice."""
    recommendation = report.recommendation
    if recommendation is not None and (recommendation.is_provisional or recommendation.meets_objective is False):
        yield describe_status(recommendation)
    if risk := describe_risk(report):
        yield f"Risk: {risk} {describe_follow_up(report)}".rstrip()


def _describe(report: Report, edit: SettingEdit) -> str:
    knob = getattr(report.advice, edit.setting)
    head = f"- {get_setting_name(edit.setting)} in {code(edit.where)}"
    observed = f"observed: {format_setting(edit.setting, knob.current, 'unknown')}"
    if edit.after is None:
        advised = format_setting(edit.setting, knob.value)
        if edit.setting == SettingName.CPU and report.advice.min_cpu_cores:
            return f"{head} stays {code(str(edit.before))}, which is at least the advised {advised}."
        return f"{head} is {code(str(edit.before))} already ({observed}, advised: {advised}). Is the file rolled out?"
    before = "unset" if edit.before is None else code(edit.before)
    return f"{head}: {before} to {code(edit.after)} ({observed}).\n  Why: {escape_markdown(knob.reason)}."
