"""Documents as GitHub-flavoured Markdown, in which no text becomes markup, a link, a mention or a reference."""

import html
from collections.abc import Iterable, Iterator
from typing import cast

from advisor.report import document_model as model
from advisor.report.document_model import Block, Document, Line, View
from advisor.report.rendering import markdown_text as markdown
from advisor.report.rendering.markup import printable


def render_markdown(document: Document) -> str:
    """Render a document as Markdown."""
    head = document.headline
    if head.badge:
        parts = [f"## {_line(head.badge.upper())}: {_line(head.text)}"]
    else:
        parts = [document.title and f"## {_line(document.title)}", _bold(_line(head.text))]
    parts += [_bold(_line(head.lead)), *map(_line, head.context)]
    parts += _blocks(model.select_blocks(document.sections, View.MARKDOWN))
    return "\n\n".join(filter(None, parts)) + "\n"


def _blocks(blocks: Iterable[Block]) -> Iterator[str]:
    for block in blocks:
        match block:
            case model.Card():
                yield f"{_line(block.title)}, {_line(block.note)}"
                yield from _blocks(block.blocks)
            case model.Entry():
                first, *others = _blocks(block.blocks)
                label = _bold(_line(block.title))
                yield from (f"{label} {first}",) if isinstance(block.blocks[0], model.Paragraph) else (label, first)
                yield from others
            case model.Fold():
                title = " ".join("".join(span.text for span in model.select_spans(block.title, View.MARKDOWN)).split())
                yield f"<details><summary>{markdown.escape_links(html.escape(printable(title)))}</summary>"
                yield from (*_blocks(block.blocks), "</details>")
            case model.Group():
                yield (title := _line(block.title)) and f"### {title}"
                yield from _blocks(block.blocks)
            case model.Heading():
                yield f"#### {_line(f'{block.text} ({block.note})' if block.note else block.text)}"
            case model.Paragraph():
                yield _line(block.text)
            case model.Bullets():
                yield "\n".join(f"- {_line(item)}" for item in block.items)
            case model.Code():
                yield markdown.fence_code(printable(block.shown_text), block.language)
            case _:
                table = cast("model.Table", block)
                heads, *rows = ([_inline(cell, is_cell=True) for cell in row] for row in (table.heads, *table.rows))
                yield markdown.markdown_table(heads, rows)


def _line(line: Line) -> str:
    return markdown.escape_line_start(_inline(line))


def _inline(line: Line | model.Chart, *, is_cell: bool = False) -> str:
    text = ""
    for span in model.select_spans(cast("Line", line), View.MARKDOWN):
        if span.style in ("code", "command", "mark"):
            code = span.text and markdown.code(span.text) + (" " if span.style == "mark" else "")
            text += markdown.bars(code) if is_cell else code
        elif span.style in ("strong", "badge"):
            text += _bold(markdown.escape_inline(span.text))
        else:
            text += markdown.keep_spaces(span.text, markdown.escape_inline(span.text))
    return text.strip()


def _bold(text: str) -> str:
    return text and f"**{text}**"
