"""Finds contradictions in rendered pages, reports and notices, as a reader would: from their words alone.

This module imports nothing of the product. A *moment* has the texts of all channels at one time, by the name of the
channel: Markdown for pages and reports, and plain lines for notices and for the answers to agents.
"""

import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Final, NamedTuple

_LINK: Final = re.compile(r"\[([^\]\n]*)\]\([^)\n]*\)")
_MARKUP: Final = re.compile(r"[\\`«»]|\*\*")
_HEADLINE: Final = re.compile(r"^(?:##? |State: |Notice: ).*", re.MULTILINE)
_DO: Final = re.compile(r"^Do:? (.*)|^#+ What to do\n((?s:.*?))(?=^#+ (?!The advice)|^Advisory has|\Z)", re.MULTILINE)
_PAST_LEAD: Final = re.compile(r"^(?:The next change was|(?:#+ )?The advice at that time).*\n", re.MULTILINE)
_RECOMMENDATION: Final = re.compile(r"^(?:#+ Recommendation\n\n|(?:Standing r|R)ecommendation: )(.*)", re.MULTILINE)
_LASTS: Final = re.compile(r"have waited|, ongoing\)|^# ongoing ")
_CAUSES: Final = (
    (r"CPU limit throttle[sd]", r"Do not change the operator's CPU limit", r"CPU is not the limit"),
    (r"\(QPS\) delay(?:s|ed)", r"Do not change --qps", r"API requests do not wait in the client limiter"),
)
"""A cause in a headline, the order that leaves it in place, and the reason that denies it."""
_HOT_SHARE: Final = re.compile(r"at least (\d+)% of (?:its|their) busy time on a hot key")
_MOST_PERCENT: Final = 50
_WEBHOOK: Final = re.compile(r"held up by the admission webhook")
_SETTING_LINE: Final = re.compile(r"^Incident \d+, since .*", re.MULTILINE)
"""The overview's line with the number of the incident and the settings that run."""


class Contradiction(NamedTuple):
    """Two statements that cannot both be followed or believed."""

    kind: str
    channel: str
    one: str
    other: str


class Page(NamedTuple):
    text: str
    headline: str
    do: str
    recommendation: str

    @property
    def has_lasting_incident(self) -> bool:
        return bool(_LASTS.search(self.headline))


def read_page(rendered: str) -> Page:
    text = _MARKUP.sub("", _LINK.sub(r"\1", rendered))
    headline, do, recommendation = (pattern.search(text) for pattern in (_HEADLINE, _DO, _RECOMMENDATION))
    return Page(
        text,
        headline="" if headline is None else headline[0],
        do="" if do is None else _PAST_LEAD.sub("", do[1] or do[2] or "").strip(),
        recommendation="" if recommendation is None else recommendation[1],
    )


def _find(pattern: str, text: str) -> str:
    found = re.search(pattern, text)
    return "" if found is None else found[0]


def _list_pairs(page: Page) -> Iterator[tuple[str, str, str]]:
    """Yield each kind of contradiction with its two statements; "" for one that the page does not make."""
    for cause, order, denial in _CAUSES:
        named = _find(cause, page.headline)
        yield "cause is denied", named, _find(f"{order}|{denial}", page.do)
    end = _find(r"clears in about [^.]+", page.text)
    yield "end and no end", end, _find(r"does not end by itself|nothing shows that this backlog ends", page.text)
    down = _find(r"operator does not (?:run|answer)", page.headline)
    yield "down but serving", down, _find(r"[\d.,]+ a minute are served", page.text)
    if not page.has_lasting_incident:
        return
    refusal = _find(r"^(?:Do not change|No value can be given|No operator setting helps).*", page.do)
    yield "only what not to do", page.headline, refusal
    is_related = re.search(r"\b(?:[Ss]et|[Uu]pgrade|Go back|recommended settings)\b", page.do)
    yield "unrelated recommendation", _find(r"^Set .*", page.recommendation), "" if is_related else page.do
    yield from _list_loop_pairs(page)


def _list_loop_pairs(page: Page) -> Iterator[tuple[str, str, str]]:
    """A large scale-up also makes a hot key, but it ends: its page says how many Pods are left."""
    hot = _HOT_SHARE.search(page.text)
    if (
        hot is None
        or int(hot[1]) <= _MOST_PERCENT
        or not re.search(r"It has created [\d,]+ Pods, one after", page.text)
    ):
        return
    yield "loop is not stopped", hot[0], "" if re.search(r"\b[Ss]top\b|write less", page.do) else page.do
    yield "loop is not blamed", hot[0], _find(r"the API server is slow", page.headline)


def check_moment(moment: Mapping[str, str]) -> Iterator[Contradiction]:
    """Yield the contradictions within each text of a moment, and between its overview and its Advisory."""
    pages = {channel: read_page(text) for channel, text in moment.items()}
    found = [(kind, channel, one, other) for channel, page in pages.items() for kind, one, other in _list_pairs(page)]
    for channel, page in pages.items():
        keep = _find(r"(?:Keep the settings:|objective, but) (?:nothing shows that|no) others do better", page.text)
        found.append(("needed but no better", channel, keep, _find(r"the loads need [^.]+", page.text)))
    if "overview" in pages and "advisory" in pages:
        overview, advisory = pages["overview"], pages["advisory"]
        backlog = _find(r"work off the backlog|the backlog will be gone", advisory.text)
        found.append(("recovering but behind", "advisory", _find(r"Recovering", overview.headline), backlog))
        for cause, _, denial in _CAUSES:
            found.append(("cause is denied", "advisory", _find(cause, overview.headline), _find(denial, advisory.text)))
    yield from (Contradiction(kind, channel, one, other) for kind, channel, one, other in found if one and other)


def check_moments(moments: Iterable[tuple[float, Mapping[str, str]]]) -> Iterator[tuple[float, Contradiction]]:
    """Yield the contradictions of each moment with its time, and those with earlier moments of the same incident."""
    named_under = ""  # the incident and the settings of the overview that last named a webhook
    for time, moment in moments:
        yield from ((time, found) for found in check_moment(moment))
        if "overview" not in moment:
            continue
        overview = read_page(moment["overview"])
        line = _SETTING_LINE.search(overview.text)
        denial = _find(r"neither admission webhooks nor a priority level account for the time", overview.do)
        if line is not None and _WEBHOOK.search(overview.text):
            named_under = line[0]
        elif line is not None and line[0] == named_under and denial:
            yield time, Contradiction("webhook is forgotten", "overview", "a webhook was named", denial)
