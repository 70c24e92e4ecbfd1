"""HTML pages: the document, its sections, tables and style sheets."""

import base64
import hashlib
import html
import re
from collections.abc import Iterable, Mapping, Sequence
from importlib.resources import files
from types import MappingProxyType
from typing import Final, NamedTuple

from advisor.report.rendering.markup import Child, Markup, blocks, element

_CHART_DATA: Final = re.compile(r' data-chart="[^"]*"')
"""The attribute with a chart's data for scripts."""
_TAG: Final = re.compile(r"<[^>]*>")
_NARROW_COLUMNS: Final = 2
"""Text columns that fit a narrow screen; a column of numbers needs half the room."""


class Section(NamedTuple):
    """A section of a page: id, title and content."""

    name: str
    title: str
    content: Markup


_NO_STYLES: Final[Mapping[str, str]] = MappingProxyType({})


def page(
    title: str,
    header: Markup,
    sections: Sequence[Section],
    *,
    skip: str,
    style: str,
    classes: Mapping[str, str] = _NO_STYLES,
) -> str:
    """Render a self-contained file that runs no script; `classes` are those of the sections, by their id."""
    parts = [_skip_link(skip, sections), _section_links(sections), header, *_body(sections, classes)]
    digest = base64.b64encode(hashlib.sha256(style.encode()).digest()).decode()
    # Whatever a name or an error text holds, the browser runs and loads nothing.
    policy = f"default-src 'none'; style-src 'sha256-{digest}'; base-uri 'none'; form-action 'none'"
    head = _head(title, [element("style", Markup(style))], policy)
    # No script runs in a file. Quotation marks in text are escaped, so this matches our own attributes only.
    return _CHART_DATA.sub("", _document(head, parts))


def served_page(
    title: str,
    header: Markup,
    sections: Sequence[Section],
    *,
    skip: str,
    head: Sequence[Markup],
    navigation: Markup,
    below: Markup,
    classes: Mapping[str, str] = _NO_STYLES,
) -> str:
    """Render a page of the service, whose security policy is in the response headers."""
    parts = [_skip_link(skip, sections), navigation, header, *_body(sections, classes, below)]
    return _document(_head(title, head), parts)


def _skip_link(text: str, sections: Sequence[Section]) -> Markup:
    return element("a", text, class_="skip", href=f"#{sections[0].name}")


def _section_links(sections: Sequence[Section]) -> Markup:
    """Link the sections that are not folded; the others are single lines at the end."""
    unfolded = (section for section in sections if not section.content.startswith("<details"))
    links = [element("a", section.title, href=f"#{section.name}") for section in unfolded]
    parts = element("span", "kuberay-advisor", class_="brand"), element("div", blocks(links), class_="tabs")
    return element("nav", blocks(parts), class_="bar", aria_label="Sections")


def _body(
    sections: Sequence[Section], classes: Mapping[str, str], below: Markup | None = None
) -> tuple[Markup, Markup]:
    """Render the sections and the footer."""
    note = element("p", "Times are UTC. Made by kuberay-advisor, which changed nothing.")
    content = blocks(_section(section, classes.get(section.name) or None) for section in sections)
    return element("main", content), element("footer", note if below is None else below)


def _document(head: Markup, parts: Iterable[Child]) -> str:
    return f"<!doctype html>\n{element('html', head, element('body', blocks(parts)), lang='en')}\n"


def style_text(names: Sequence[str]) -> str:
    """Return the text of this package's style sheets, joined."""
    folder = files("advisor.report.rendering")
    return "".join(folder.joinpath(name).read_text(encoding="utf-8") for name in names)


def _head(title: str, end: Iterable[Markup], policy: str = "") -> Markup:
    """Render the head; with a security policy for a file, which has no response headers."""
    return element(
        "head",
        blocks(
            [
                element("meta", charset="utf-8"),
                element("meta", http_equiv="Content-Security-Policy", content=policy) if policy else None,
                element("meta", name="viewport", content="width=device-width, initial-scale=1"),
                element("meta", name="color-scheme", content="light dark"),
                element("meta", name="referrer", content="no-referrer") if policy else None,
                element("title", title),
                *end,
            ]
        ),
    )


def _section(section: Section, style: str | None) -> Markup:
    heading = element("h2", section.title, id=f"{section.name}-title")
    return element(
        "section",
        blocks([heading, section.content]),
        id=section.name,
        class_=style,
        aria_labelledby=f"{section.name}-title",
    )


def _plain(head: str) -> str:
    """Return the text of a table's head, also if it is a link."""
    return html.unescape(_TAG.sub("", head)) if isinstance(head, Markup) else head


def wide_table(
    label: str,
    heads: Sequence[str],
    rows: Iterable[Sequence[Child]],
    *,
    numbers: Iterable[int] = (),
    styles: Sequence[str | None] = (),
    sorts: Mapping[int, str] = MappingProxyType({}),
) -> Markup:
    """Render a table whose first column heads its rows.

    A table that is too wide scrolls by itself, also from the keyboard. On a narrow screen, one with many columns
    turns each row into a card, whose cells name their columns. The columns `numbers` are aligned right; `sorts` maps
    sorted columns to ``ascending`` or ``descending``; `styles` has a class for each of the first rows.
    """
    right = dict.fromkeys(numbers, "number")
    has_cards = len(heads) - len(right) / 2 > _NARROW_COLUMNS
    named = list(map(_plain, heads)) if has_cards else [None] * len(heads)
    head = element(
        "tr",
        *(
            element("th", title, scope="col", class_=right.get(index), aria_sort=sorts.get(index))
            for index, title in enumerate(heads)
        ),
    )
    body = (
        element(
            "tr",
            element("th", row[0], scope="row", class_=right.get(0)),
            *(
                element("td", cell, class_=right.get(index), data_head=named[index])
                for index, cell in enumerate(row[1:], start=1)
            ),
            class_=styles[place] if place < len(styles) else None,
        )
        for place, row in enumerate(rows)
    )
    table = element("table", blocks([element("thead", head), element("tbody", blocks(body))]))
    return element(
        "div", table, class_="wide cards" if has_cards else "wide", role="group", tabindex=0, aria_label=label
    )
