"""The document model: what a result says, apart from the form in which it is shown.

All text is plain and may be untrusted: the renderers escape it. Empty blocks are left out, so builders need not check.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from enum import Flag
from typing import Literal

from msgspec import Struct
from msgspec.structs import replace

PIPE_WIDTH = 120
"""Width of text that does not go to a terminal."""


class View(Flag):
    """Where a block or span is shown."""

    BRIEF = 1  # a terminal or pipe, without --verbose
    VERBOSE = 2
    MARKDOWN = 4
    HTML = 8
    TEXT = BRIEF | VERBOSE
    ALL = TEXT | MARKDOWN | HTML


class Span(Struct, frozen=True):
    """Styled text within a line. Terminals do not wrap a line with a ``command``; pages do not wrap a ``word``.

    Only pages style a ``name``, which may be long, a ``note`` below a cell's text, and ``stale``, a warning.
    """

    text: str
    style: Literal["", "strong", "code", "command", "badge", "word", "name", "note", "stale"] = ""
    tone: str = ""  # a severity's value, which gives the colour
    anchor: str = ""  # its ID on a page
    link: str = ""  # the anchor that it links to on a page
    views: View = View.ALL
    href: str = ""  # the address of a page of the service that it links to
    instant: str = ""  # RFC 3339, if the text is a time; a browser shows it in the reader's zone


Line = str | Span | tuple[str | Span, ...]


class Block(Struct, frozen=True, kw_only=True):
    """A part of a document. With a ``detail`` title it needs ``--verbose`` in a terminal, and is folded elsewhere."""

    detail: str = ""
    views: View = View.ALL


class Heading(Block, frozen=True):
    """A title within a section."""

    text: str
    note: str = ""


class Paragraph(Block, frozen=True):
    """Running text; a note is less prominent."""

    text: Line
    is_note: bool = False
    style: str = ""  # its class on a page
    role: str = ""  # "alert" or "status", for screen readers


class Bullets(Block, frozen=True):
    """A list; notes are less prominent."""

    items: Sequence[Line]
    is_note: bool = False
    style: str = ""  # its class on a page


class Code(Block, frozen=True):
    """Text to copy, which a terminal does not wrap; or, in the language ``text``, a quoted message."""

    text: str
    language: str = ""
    prompt: str = ""  # precedes it in a terminal

    @property
    def shown_text(self) -> str:
        """The text without final line breaks. A command has none at all, or a part of it could be pasted and run."""
        text = self.text.rstrip("\n")
        return text.replace("\n", "\ufffd") if self.language == "sh" else text


class Chart(Block, frozen=True):
    """A picture, as a block or a table cell. Only pages call ``draw``, which returns markup or ""."""

    draw: Callable[[], str]


class Html(Block, frozen=True):
    """Markup that only a page shows, such as a form; text that is no `Markup` is escaped."""

    markup: str


Row = Sequence[Line | Chart]


class Table(Block, frozen=True):
    """Rows below column heads; ``label`` names it for screen readers."""

    label: str
    heads: Sequence[Line]
    rows: Sequence[Row]
    numbers: Sequence[int] = ()  # columns that a page aligns right
    row_styles: Sequence[str | None] = ()
    optional: Sequence[str] = ()  # heads that a narrow terminal drops, in order; a pipe gets whole rows
    is_listed: bool = False  # too wide for columns in a terminal: each row is running text there
    sorted_by: tuple[int, str] | None = None  # the column, and "ascending" or "descending"
    style: str = ""  # its class on a page


class Group(Block, frozen=True):
    """Blocks below a title."""

    title: Line
    blocks: Sequence[Block]


class Card(Group, frozen=True):
    """One of several things of a kind, such as a finding."""

    note: str = ""
    tone: str = ""


class Entry(Group, frozen=True):
    """A few lines after a short label. A brief text that is too long leaves out entries, the highest rank first."""

    rank: int = 0  # 0 is never left out


class Fold(Group, frozen=True):
    """Blocks that open on demand; a terminal shows them, and does not wrap the title."""

    is_appendix: bool = False  # stays closed in print


class Region(Group, frozen=True):
    """Blocks of a page outside of its sections; only screen readers get the title."""


class Section(Group, frozen=True):
    """A top-level part of a document; ``name`` is its anchor. Without a title it only sets its blocks apart."""

    name: str = "result"
    style: str = ""  # its classes on a page, which say how wide it is


class Headline(Struct, frozen=True):
    """The answer, with what it is about (``context``) and what follows from it (``lead``)."""

    text: Line = ""
    tone: str = ""
    badge: str = ""
    context: Sequence[Line] = ()
    lead: str = ""
    blocks: Sequence[
        Block
    ] = ()  # what a page must show on a phone's first screen; only pages and their exports have them


class Document(Struct, frozen=True):
    """A result for people."""

    headline: Headline
    sections: Sequence[Section]
    title: str = ""
    max_brief_lines: int | None = None  # at the width of a pipe; such a text ends with a hint at --verbose
    skip: str = "Skip to the result"  # text of a page's link past the headline
    style_sheets: Sequence[str] = ()  # in addition to style.css


def select_spans(line: Line, view: View) -> list[Span]:
    """Return the parts of a line that a view shows."""
    if isinstance(line, str):
        return [Span(line)] if line else []
    parts = (Span(part) if isinstance(part, str) else part for part in (line if isinstance(line, tuple) else (line,)))
    return [span for span in parts if view in span.views and span.text]


def select_blocks(blocks: Iterable[Block], view: View) -> Iterator[Block]:
    """Yield the blocks that a view shows: none that is empty, details in a fold, and charts only on pages."""
    for block in blocks:
        if view not in block.views or (block.detail and view is View.BRIEF):
            continue
        match block:
            case Paragraph(text="") | Code(text="") | Bullets(items=[]) | Table(rows=[]):
                continue
            case Chart() | Html() if view is not View.HTML:
                continue
            case Table() if view is not View.HTML:
                shown: Block = _drop_charts(block)
            case Group():
                content = list(select_blocks(block.blocks, view))
                if not content and not isinstance(block, Card):
                    continue
                shown = replace(block, blocks=content)
            case _:
                shown = block
        if block.detail and isinstance(shown, Section):
            folded = [Fold(block.detail, shown.blocks, is_appendix=True)]
            yield shown if view is View.VERBOSE else replace(shown, blocks=folded)
        else:
            yield Fold(block.detail, [shown], is_appendix=True) if block.detail else shown


def _drop_charts(table: Table) -> Table:
    columns = enumerate(zip(*table.rows, strict=True))
    kept = [column for column, cells in columns if not any(isinstance(cell, Chart) for cell in cells)]
    rows = [[row[column] for column in kept] for row in table.rows]
    return replace(table, heads=[table.heads[column] for column in kept], rows=rows)
