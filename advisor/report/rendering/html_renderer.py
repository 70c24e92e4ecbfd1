"""Documents as HTML: a file of their own, or the header and sections of a page of the service."""

import html
from collections.abc import Iterable, Iterator
from functools import lru_cache
from typing import cast

from advisor.model.formatting import capitalise
from advisor.report import document_model as model
from advisor.report.document_model import Block, Document, Line, Span, View
from advisor.report.rendering.html_document import Section, page, style_text, wide_table
from advisor.report.rendering.markup import Markup, blocks, bullets, element, join, wrap_name

_WORD_CLASSES = {"info": "word trend-better", "critical": "word trend-worse"}
_CACHED_LINKS = 4096


def render_page(document: Document) -> str:
    """Render a document as a self-contained file."""
    style = style_text(("style.css", *document.style_sheets))
    return page(document.title, render_header(document), render_sections(document), skip=document.skip, style=style)


def render_header(document: Document) -> Markup:
    """Render the headline."""
    head = document.headline
    badge = (Span(head.badge, "badge", head.tone), " ") if head.badge else ()
    parts = [
        element("h1", render_line(badge), render_line(head.text)),
        *(element("p", text, class_="source") for text in map(render_line, head.context) if text),
        element("p", head.lead, class_="short") if head.lead else None,
        *_blocks(model.select_blocks(head.blocks, View.HTML)),
    ]
    return element("header", blocks(parts), class_=head.tone or None)


def render_sections(document: Document) -> list[Section]:
    """Render each section that is not empty."""
    shown = cast("Iterable[model.Section]", model.select_blocks(document.sections, View.HTML))
    sections = (Section(part.name, render_line(part.title), blocks(_blocks(part.blocks))) for part in shown)
    return [section for section in sections if section.content]


def render_block(*content: Block) -> Markup:
    """Render blocks outside of a section."""
    return blocks(_blocks(model.select_blocks(content, View.HTML)))


def render_line(line: Line | model.Chart) -> Markup:
    """Render a line or a table cell."""
    if isinstance(line, str | model.Chart):
        return join([line if isinstance(line, str) else line.draw()])
    return join(map(_span, model.select_spans(line, View.HTML)))


def _blocks(content: Iterable[Block]) -> Iterator[Markup]:
    for block in content:
        match block:
            case model.Group():
                yield _group(block)
            case model.Heading():
                yield element("h3", block.text)
                yield element("p", f"{capitalise(block.note)}.", class_="about") if block.note else Markup()
            case model.Paragraph():
                style = "about" if block.is_note else block.style
                yield element("p", render_line(block.text), class_=style or None, role=block.role or None)
            case model.Bullets():
                yield bullets(map(render_line, block.items), "about" if block.is_note else block.style or None)
            case model.Code():
                yield element("pre", element("samp" if block.language == "text" else "code", block.shown_text))
            case model.Table():
                yield _table(block)
            case model.Html():
                yield join([block.markup])
            case _:
                yield render_line(cast("model.Chart", block))


def _group(group: model.Group) -> Markup:
    title, content = render_line(group.title), list(_blocks(group.blocks))
    match group:
        case model.Card():
            parts = element("h3", title), element("p", group.note, class_="about"), *content
            return element("article", blocks(parts), class_=f"finding {group.tone}".strip())
        case model.Entry():
            return element("div", element("strong", title), element("div", blocks(content)), class_="entry")
        case model.Fold():
            style = "appendix" if group.is_appendix else None
            return element("details", element("summary", title), *content, class_=style)
        case _:
            return element("div", *content, role="region", aria_label=html.unescape(title))


def _table(table: model.Table) -> Markup:
    heads, *rows = (list(map(render_line, row)) for row in (table.heads, *table.rows))
    sorts = dict([table.sorted_by] if table.sorted_by else [])
    markup = wide_table(table.label, heads, rows, numbers=table.numbers, styles=table.row_styles, sorts=sorts)
    return element("div", markup, class_=table.style) if table.style else markup


def _span(span: Span) -> str:
    if span.link:
        return element("a", span.text, href=f"#{span.link}")
    return _link(span) if span.href else _style(span)


@lru_cache(_CACHED_LINKS)
def _link(span: Span) -> str:
    if span.style == "name":
        return element("a", wrap_name(span.text), href=span.href, class_="long")
    return element("a", _style(span), href=span.href)


def _style(span: Span) -> str:
    anchor = span.anchor or None
    if span.instant:
        return element("time", span.text, datetime=span.instant)
    if span.style == "name":
        return element("span", wrap_name(span.text), class_="long")
    if span.style in ("code", "command"):
        return element("code", wrap_name(span.text), id=anchor)
    if span.style == "strong":
        return element("strong", span.text, id=anchor)
    style = {"badge": f"badge {span.tone}", "word": _WORD_CLASSES.get(span.tone, "word")}.get(span.style, span.style)
    return element("span", span.text, id=anchor, class_=style or None) if style or anchor else span.text
