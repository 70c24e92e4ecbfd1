"""The summary of ``analyze --write-patch``: a commit message, which is also Markdown for a pull request."""

from collections.abc import Iterator, Sequence

from advisor.manifests.settings.checkout import SettingEdit
from advisor.model.formatting import format_setting, get_setting_name
from advisor.model.report import Report
from advisor.report import report_wording as wording
from advisor.report.rendering.markdown_text import code, escape_markdown, fence_code, markdown_table
from advisor.report.summary.next_step import make_next_step


def render_patch_summary(report: Report, edits: Sequence[SettingEdit], commands: Sequence[str]) -> str:
    """Render subject and body; the commands check the change. No line begins with ``#``, which Git would drop."""
    return "\n\n".join(_parts(report, edits, commands)) + "\n"


def _parts(report: Report, edits: Sequence[SettingEdit], commands: Sequence[str]) -> Iterator[str]:
    made = [f"{get_setting_name(edit.setting)} to {edit.after}" for edit in edits if edit.after is not None]
    yield f"Set KubeRay operator {', '.join(made)}" if made else "No file was changed"
    yield f"{code(report.findings[0].code.value)}: {escape_markdown(report.verdict)}"
    if edits:
        yield "\n".join(_describe(report, edit) for edit in edits)
    else:
        yield escape_markdown(make_next_step(report).text)
    notes = dict.fromkeys(note for edit in edits for note in edit.note.splitlines())
    yield from (f"Note: {escape_markdown(note)}" for note in notes)
    if report.advice.actions:
        yield f"The report advises: {escape_markdown('; '.join(report.advice.actions))}."
    if not made:
        return
    if report.advice.upgrade is not None:
        yield f"This change alone is not enough: also {escape_markdown(report.advice.upgrade.summary)}."
    if report.predictions:
        yield f"Expected effect of the advice ({wording.prediction_origin(report.predictions)}):"
        yield markdown_table(wording.PREDICTION_HEADS, map(wording.prediction_cells, report.predictions))
    else:
        yield "There is no prediction for this change."
    yield "The change takes effect when the operator restarts. To check it after a similar load:"
    yield fence_code("\n".join(commands), "sh")


def _describe(report: Report, edit: SettingEdit) -> str:
    knob = getattr(report.advice, edit.setting)
    head = f"- {get_setting_name(edit.setting)} in {code(edit.where)}"
    observed = f"observed: {format_setting(edit.setting, knob.current, 'unknown')}"
    if edit.after is None:
        advised = format_setting(edit.setting, knob.value)
        return f"{head} is {code(str(edit.before))} already ({observed}, advised: {advised}). Is the file rolled out?"
    before = "unset" if edit.before is None else code(edit.before)
    return f"{head}: {before} to {code(edit.after)} ({observed}).\n  Why: {escape_markdown(knob.reason)}."
