"""Notices as one Slack message: a formatted entry for each, and the same as plain text.

Names and messages from a cluster are untrusted. They stand only in ``plain_text`` and in preformatted text, where
nothing is a mention, link or format. The limits are those of api.slack.com/reference/block-kit/blocks.
"""

from collections.abc import Iterator, Sequence
from typing import Any, Final
from urllib.parse import quote

import msgspec

from advisor.model.instructions import is_command
from advisor.model.reason import Owner
from advisor.report.rendering.markup import printable
from advisor.service.state.notices import Notice, NoticeKind

MAX_NOTICES: Final = 20
_MAX_BLOCKS: Final = 50
_MAX_TEXT_LENGTH: Final = 600
"""Of each text but the summary, which gets the rest of Slack's section."""
_GAP: Final = " ... "
_MAX_HEADER_LENGTH: Final = 150
_MAX_SECTION_LENGTH: Final = 3000

_Block = dict[str, Any]


def make_slack_body(notices: Sequence[Notice]) -> bytes:
    """Return one message for all notices. A patch stands only in the last one that has it."""
    last = {(notice.operator, notice.patch): index for index, notice in enumerate(notices[:MAX_NOTICES])}
    shown = [
        notice if last[notice.operator, notice.patch] == index else msgspec.structs.replace(notice, patch="")
        for index, notice in enumerate(notices[:MAX_NOTICES])
    ]
    lines, blocks = list(map(_make_text, shown)), [block for notice in shown for block in _make_entry(notice)]
    if len(blocks) >= _MAX_BLOCKS:
        blocks = [block for notice in shown for block in _make_short_entry(notice)]
    if len(notices) > MAX_NOTICES:
        lines.append(f"and {len(notices) - MAX_NOTICES} more")
        blocks.append({"type": "context", "elements": [_make_plain(lines[-1])]})
    return msgspec.json.encode({"text": "\n".join(lines), "mrkdwn": False, "blocks": blocks})


def _make_entry(notice: Notice) -> Iterator[_Block]:
    """Yield what happened, one action with its command or patch, and the link."""
    yield {"type": "header", "text": _make_plain(_make_title(notice), _MAX_HEADER_LENGTH)}
    yield {"type": "section", "text": _make_plain(_describe(notice))}
    _, *commands = notice.next_step.splitlines() or [""]
    code = notice.patch or next(filter(is_command, commands), "")
    # A patch that is cut would not be valid, so a long one is left to the link.
    if 0 < len(code) <= _MAX_SECTION_LENGTH:
        text = {"type": "text", "text": "\n".join(map(printable, code.splitlines()))}
        yield {"type": "rich_text", "elements": [{"type": "rich_text_preformatted", "elements": [text]}]}
    yield _make_footer(notice)


def _make_short_entry(notice: Notice) -> Iterator[_Block]:
    yield {"type": "section", "text": _make_plain(_describe(notice, heading=_make_title(notice)))}
    yield _make_footer(notice)


def _make_title(notice: Notice) -> str:
    about = "" if notice.incident_id is None else f", incident {notice.incident_id}"
    # The text below the header of an end already says what has ended.
    title = "" if notice.kind in (NoticeKind.RESOLVED, NoticeKind.PAST) else f": {notice.title}"
    return _shorten(f"{_get_state(notice)} {notice.operator}{about}{title}")


def _describe(notice: Notice, heading: str = "") -> str:
    """Return the text of one section: any heading, the summary, the affected objects and the first action."""
    above = [heading] if heading else []
    below = [f"Affected: {_shorten(notice.affected)}"] if notice.affected else []
    below += [f"Do: {_shorten(step)}" for step in notice.next_step.splitlines()[:1]]
    room = _MAX_SECTION_LENGTH - sum(len(f"{line}\n") for line in (*above, *below))
    return "\n".join((*above, _shorten(_get_summary(notice), room), *below))


def _make_footer(notice: Notice) -> _Block:
    """Return the link and the owner. A button would need an app that answers its clicks."""
    label = "Open the page" if notice.incident_id is None else f"Open incident {notice.incident_id}"
    link = {"type": "mrkdwn", "text": f"<{quote(notice.link, safe=':/%[]?=')}|{label}>", "verbatim": True}
    return {"type": "context", "elements": [*([link] if notice.link else []), _make_plain(_describe_owner(notice))]}


def _make_plain(text: str, limit: int = _MAX_SECTION_LENGTH) -> _Block:
    return {"type": "plain_text", "text": _cut(text, limit) or "-", "emoji": False}


def _make_text(notice: Notice) -> str:
    """Return state and impact, the affected objects, the next step and the link, each on its own lines."""
    lines = [
        f"{_get_state(notice)} {_shorten(notice.operator)}: {_shorten(_get_summary(notice), _MAX_SECTION_LENGTH)}",
        notice.affected and f"Affected: {_shorten(notice.affected)}",
        _describe_owner(notice),
        *(f"Do: {_shorten(step)}" for step in notice.next_step.splitlines()),
        # Neither shortened nor joined, since a patch must stay valid.
        *map(printable, notice.patch.splitlines()),
        _shorten(notice.link),
    ]
    return "\n".join(filter(None, lines)).replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;")


def _get_state(notice: Notice) -> str:
    severity = notice.severity.value.upper()
    states = {NoticeKind.NEW: severity, NoticeKind.WORSE: f"{severity} (worse)", NoticeKind.PAST: "OVER"}
    return states.get(notice.kind, notice.kind.value.upper())


def _get_summary(notice: Notice) -> str:
    """The summary of a resolved finding is about the present, so this adds the title, which says what has ended."""
    is_about_present = notice.kind is NoticeKind.RESOLVED and notice.incident is None
    return f"{notice.summary} {notice.title}." if is_about_present else notice.summary


def _describe_owner(notice: Notice) -> str:
    if notice.owner is Owner.PLATFORM:
        return "Owner: the platform"
    return _shorten(f"Owner: the workload's team{' in ' * bool(notice.namespaces)}{', '.join(notice.namespaces)}")


def _shorten(text: str, limit: int = _MAX_TEXT_LENGTH) -> str:
    """Return a text on one line. A long one loses its middle, because its end has the latest news, such as phases."""
    line = " ".join(printable(text).split())
    if len(line) <= limit:
        return line
    end_length = (limit - len(_GAP)) // 2
    start_length = limit - len(_GAP) - end_length
    return f"{line[:start_length]}{_GAP}{line[-end_length:]}"


def _cut(text: str, limit: int) -> str:
    return text if len(text) <= limit else f"{text[: limit - 3]}..."
