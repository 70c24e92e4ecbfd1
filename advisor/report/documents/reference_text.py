"""Reference texts: the page of a finding, a profile, and a metric."""

import textwrap
from collections.abc import Iterator

from advisor.diagnosis.rule import Rule
from advisor.diagnosis.thresholds import Thresholds
from advisor.knowledge.metrics.metric import Metric
from advisor.knowledge.profile import Default, Knob, Profile
from advisor.model.formatting import format_setting, format_workers, get_setting_name
from advisor.report.document_model import PIPE_WIDTH

_LABEL_WIDTH = 16


def render_profile(profile: Profile) -> str:
    """Render all of a profile, with the source of each value."""
    lines = [f"{profile.name}: {profile.summary}"]
    for label, text in _rows(profile):
        lines += _wrap(label, text)
    return "".join(f"{line}\n" for line in lines)


def profile_row(profile: Profile) -> tuple[str, ...]:
    """Return name, recognition, and how each setting is set and its default."""
    settings = (f"{describe_setting_ways(knob)}; {_plain_defaults(name, knob)}" for name, knob in profile.knobs())
    return (profile.name, "; ".join(_describe_recognition(profile)) or "when none fits", *settings)


def describe_setting_ways(knob: Knob) -> str:
    """Describe all known ways to set a setting."""
    ways = [
        *((f"{knob.flag}",) if knob.flag else ()),
        *(f"{flag} for {controller}" for controller, flag in knob.flags.items()),
        *((f"variable {knob.variable}",) if knob.variable else ()),
        *((f"field {knob.field}",) if knob.field else ()),
        *((f"chart value {knob.helm_value}",) if knob.helm_value else ()),
    ]
    return ", ".join(ways) or "no flag is known"


def describe_defaults(name: str, knob: Knob) -> Iterator[str]:
    """Yield each default with its scope and source."""
    for default in knob.defaults:
        yield f"{_default(name, default)} ({default.source})"


def _plain_defaults(name: str, knob: Knob) -> str:
    defaults = ", ".join(_default(name, default) for default in knob.defaults)
    return f"default {defaults if knob.defaults else 'not known'}"


def _default(name: str, default: Default) -> str:
    scope = f" for {default.controller}" if default.controller else ""
    since = f" since {default.since}" if default.since else ""
    return f"{format_setting(name, default.value)}{scope}{since}"


def _describe_recognition(profile: Profile) -> Iterator[str]:
    by = profile.recognised_by
    if by.operators:
        yield f"called {', '.join(by.operators)}"
    if by.controllers:
        yield f"controllers {', '.join(by.controllers)}"
    if profile.lease is not None:
        yield f"lease {profile.lease}"
    if by.series:
        yield f"series {', '.join(by.series)}"
    yield from (f"{label} {', '.join(values)}" for label, values in by.labels.items())


def _rows(profile: Profile) -> Iterator[tuple[str, str]]:
    yield from (("recognised by", text) for text in _describe_recognition(profile))
    for name, knob in profile.knobs():
        label = get_setting_name(name)
        yield label, describe_setting_ways(knob)
        if knob.words:
            yield "", knob.words
        yield from (("", f"default {text}") for text in describe_defaults(name, knob))
    for controller in profile.controllers:
        workers = controller.workers
        fixed = "" if workers is None else f"always {format_workers(workers)}"
        waits = {True: "waits for others than the API server", False: "calls the API server alone", None: ""}
        about = ", ".join(filter(None, (fixed, waits[controller.external_calls]))) or "nothing else is known"
        yield f"controller {controller.name}", f"{about} ({controller.source})"
    if profile.deployment is not None:
        yield "deployment", f"{profile.deployment}, container {profile.container or 'not known'}"
    yield from (("documentation", text) for text in profile.docs)
    yield from (("note", text) for text in profile.notes)


def _wrap(label: str, text: str) -> list[str]:
    head = f"  {label + ':' if label else '':{_LABEL_WIDTH}} "
    return textwrap.wrap(
        text,
        PIPE_WIDTH,
        initial_indent=head,
        subsequent_indent=" " * (_LABEL_WIDTH + 3),
        break_long_words=False,
        break_on_hyphens=False,
    )


def render_finding_page(rule: Rule) -> str:
    """Render the page of a rule as Markdown, with the defaults of its thresholds."""
    page, defaults = rule.page, Thresholds()
    parts = [
        f"# {rule.code.value}",
        f"**{rule.title}.** {page.meaning}",
        "## What to do",
        page.what_to_do,
        "## What not to do",
        page.what_not_to_do,
        "## When it is found",
        page.condition,
    ]
    if page.thresholds:
        parts.append("\n".join(f"- `thresholds.{name}` = {getattr(defaults, name):g}" for name in page.thresholds))
    parts += [
        "## What would refute it",
        page.refuted_by,
        "## Sources",
        page.rests_on,
    ]
    return "\n\n".join(parts) + "\n"


def render_metric(metric: Metric) -> str:
    """Render what a metric means and does not mean."""
    rows = (
        ("type", metric.kind),
        ("labels", ", ".join(metric.labels) or "none"),
        ("unit", metric.unit),
        ("since", f"KubeRay {metric.since}" if metric.since else "all releases"),
        ("exposed by", metric.exposed_by),
        ("means", metric.meaning),
        ("does not mean", metric.not_meaning),
        ("note", metric.note),
    )
    return "\n".join((metric.name, *(f"  {label + ':':15}{text}" for label, text in rows if text)))
