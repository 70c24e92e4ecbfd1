"""Documents as GitHub-flavoured Markdown, in which no text becomes markup, a link, a mention or a reference."""

import html
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import cast
from urllib.parse import quote

from advisor.report import document_model as model
from advisor.report.document_model import Block, Document, Line, Span, View
from advisor.report.rendering import markdown_text as markdown
from advisor.report.rendering.markup import printable

_URL_MARKS = "%/?&=#+:,@"
"""What stays unquoted in an address; a bracket or a bar would end a link or a cell."""


def render_markdown(document: Document) -> str:
    """Render a document as Markdown for a comment: small headings, and details that fold."""
    head, writer = document.headline, _Writer("###")
    if head.badge:
        parts = [f"## {writer.line(head.badge.upper())}: {writer.line(head.text)}"]
    else:
        parts = [document.title and f"## {writer.line(document.title)}", _bold(writer.line(head.text))]
    parts += [_bold(writer.line(head.lead)), *map(writer.line, head.context)]
    parts += writer.blocks(model.select_blocks(document.sections, View.MARKDOWN))
    return "\n\n".join(filter(None, parts)) + "\n"


def render_markdown_page(document: Document, above: Sequence[Block], root: str) -> str:
    """Render a page of the service as a Markdown file without HTML; its links begin with the URL ``root``."""
    head, writer = document.headline, _Writer("##", root)
    parts = [
        *writer.blocks(model.select_blocks(above, View.MARKDOWN)),
        f"# {writer.line((Span(head.badge, 'badge'), ' ', *model.select_spans(head.text, View.HTML)), View.HTML)}",
        *(writer.line(line, View.HTML) for line in (head.lead, *head.context)),
        *writer.blocks(model.select_blocks((*head.blocks, *document.sections), View.MARKDOWN)),
    ]
    return "\n\n".join(filter(None, parts)) + "\n"


@dataclass(frozen=True, slots=True)
class _Writer:
    """Writes blocks; ``mark`` starts a section's title. With a ``root``, it writes a page."""

    mark: str
    root: str = ""

    def blocks(self, blocks: Iterable[Block]) -> Iterator[str]:
        """Yield the paragraphs of blocks."""
        for block in blocks:
            match block:
                case model.Group():
                    yield from self._group(block)
                case model.Heading():
                    yield f"{self.mark}# {self.line(f'{block.text} ({block.note})' if block.note else block.text)}"
                case model.Paragraph():
                    yield self.line(block.text)
                case model.Bullets():
                    yield "\n".join(f"- {self.line(item)}" for item in block.items)
                case model.Code():
                    yield markdown.fence_code(printable(block.shown_text), block.language)
                case _:
                    table = cast("model.Table", block)
                    heads, *rows = (
                        [self._inline(cast("Line", cell), View.MARKDOWN, is_cell=True) for cell in row]
                        for row in (table.heads, *table.rows)
                    )
                    yield markdown.markdown_table(heads, rows)

    def line(self, line: Line, view: View = View.MARKDOWN) -> str:
        """Return the spans of a view as one line."""
        return markdown.escape_line_start(self._inline(line, view))

    def _group(self, group: model.Group) -> Iterator[str]:
        content = self.blocks(group.blocks)
        match group:
            case model.Card():
                yield f"{self.line(group.title)}, {self.line(group.note)}"
            case model.Entry():
                label, first = _bold(self.line(group.title)), next(content)
                yield from (f"{label} {first}",) if isinstance(group.blocks[0], model.Paragraph) else (label, first)
            case model.Fold() if self.root:
                yield f"{self.mark}# {self.line(group.title)}"
            case model.Fold():
                title = " ".join("".join(span.text for span in model.select_spans(group.title, View.MARKDOWN)).split())
                yield f"<details><summary>{markdown.escape_links(html.escape(printable(title)))}</summary>"
                yield from (*content, "</details>")
            case model.Region():
                pass
            case _:
                yield (title := self.line(group.title)) and f"{self.mark} {title}"
        yield from content

    def _inline(self, line: Line, view: View, *, is_cell: bool = False) -> str:
        text = ""
        for span in model.select_spans(line, view):
            if span.style in ("code", "command"):
                code = markdown.code(span.text)
                shown = markdown.bars(code) if is_cell else code
            elif span.style in ("strong", "badge"):
                shown = markdown.keep_spaces(span.text, _bold(markdown.escape_inline(span.text)))
            else:
                shown = markdown.keep_spaces(span.text, markdown.escape_inline(span.text))
            text += f"[{shown}]({self.root}{quote(span.href, _URL_MARKS)})" if span.href and self.root else shown
        return text.strip()


def _bold(text: str) -> str:
    return text and f"**{text}**"
