"""Documents as HTML: a file of their own, or the header and sections of a page of the service."""

from collections.abc import Iterable, Iterator
from typing import cast

from advisor.report import document_model as model
from advisor.report.document_model import Block, Document, Line, Span, View
from advisor.report.rendering.html_document import Section, page, style_text, wide_table
from advisor.report.rendering.markup import Markup, blocks, bullets, element, join, wrap_name

_WORD_CLASSES = {"info": "word trend-better", "critical": "word trend-worse"}


def render_page(document: Document) -> str:
    """Render a document as a self-contained file."""
    style = style_text(("style.css", *document.style_sheets))
    return page(document.title, render_header(document), render_sections(document), skip=document.skip, style=style)


def render_header(document: Document) -> Markup:
    """Render the headline."""
    head = document.headline
    badge = (Span(head.badge, "badge", head.tone), " ") if head.badge else ()
    parts = [
        *(element("p", text, class_="source") for text in map(render_line, head.context) if text),
        element("h1", render_line(badge), render_line(head.text)),
        element("p", head.lead, class_="short") if head.lead else None,
        *_blocks(model.select_blocks(head.blocks, View.HTML)),
    ]
    return element("header", blocks(parts), class_=head.tone or None)


def render_sections(document: Document) -> list[Section]:
    """Render each section that is not empty."""
    shown = cast("Iterable[model.Section]", model.select_blocks(document.sections, View.HTML))
    sections = (Section(part.name, render_line(part.title), blocks(_blocks(part.blocks))) for part in shown)
    return [section for section in sections if section.content]


def render_block(block: Block) -> Markup:
    """Render a single block, for a page that is not a document."""
    return blocks(_blocks(model.select_blocks([block], View.HTML)))


def render_line(line: Line | model.Chart) -> Markup:
    """Render a line or a table cell."""
    if isinstance(line, model.Chart):
        return join([line.draw()])
    return join(map(_span, model.select_spans(line, View.HTML)))


def _blocks(content: Iterable[Block]) -> Iterator[Markup]:
    for block in content:
        match block:
            case model.Card():
                title = element("h3", render_line(block.title)), element("p", block.note, class_="about")
                style = f"finding {block.tone}".strip()
                yield element("article", blocks([*title, *_blocks(block.blocks)]), class_=style)
            case model.Entry():
                label, body = element("strong", render_line(block.title)), blocks(_blocks(block.blocks))
                yield element("div", label, element("div", body), class_="entry")
            case model.Fold():
                parts = element("summary", render_line(block.title)), *_blocks(block.blocks)
                style = "appendix" if block.is_appendix else ""
                yield element("details", *parts, class_=style or None)
            case model.Heading():
                yield element("h3", block.text)
                yield element("p", f"{block.note.capitalize()}.", class_="about") if block.note else Markup()
            case model.Paragraph():
                yield element("p", render_line(block.text), class_="about" if block.is_note else None)
            case model.Bullets():
                yield bullets(map(render_line, block.items), "about" if block.is_note else None)
            case model.Code():
                yield element("pre", element("samp" if block.language == "text" else "code", block.shown_text))
            case model.Table():
                rows = (list(map(render_line, row)) for row in block.rows)
                yield wide_table(block.label, block.heads, rows, numbers=block.numbers, styles=block.row_styles)
            case _:
                yield render_line(cast("model.Chart", block))


def _span(span: Span) -> str:
    anchor = span.anchor or None
    if span.link:
        return element("a", span.text, href=f"#{span.link}")
    if span.style in ("code", "command"):
        return element("code", wrap_name(span.text), id=anchor)
    if span.style == "strong":
        return element("strong", span.text, id=anchor)
    style = {"badge": f"badge {span.tone}", "word": _WORD_CLASSES.get(span.tone, "word")}.get(span.style, span.style)
    return element("span", span.text, id=anchor, class_=style or None) if style or anchor else span.text
