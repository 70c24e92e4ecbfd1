"""Documents as text: styled on a terminal, plain in a pipe."""

from collections.abc import Iterable, Iterator, Sequence
from io import StringIO
from itertools import chain, zip_longest
from textwrap import TextWrapper
from typing import cast

from rich.cells import cell_len
from rich.console import Console
from rich.style import Style
from rich.text import Text

from advisor.report import document_model as model
from advisor.report.document_model import PIPE_WIDTH, Block, Document, Line, Span, View
from advisor.report.rendering.markup import printable

_Pieces = list[tuple[str, str | Style]]
"""Texts with their styles; rich's own lines and tables take ten times as long for a thousand rows."""

_COLOURS = {"critical": "red", "warning": "yellow", "info": "green"}
_ROW_STYLES = {"chosen": "bold green", "now": "bold", "guess": "dim"}
_GAP = 2
_GUTTER = 10
"""Columns for the label of an entry."""
_UNLIMITED = 1_000_000
_HINT = "--verbose shows the details"


def render_text(document: Document, *, width: int, verbose: bool = False) -> str:
    """Render a document as plain text."""
    layout = _Layout(Console(file=StringIO(), width=width), View.VERBOSE if verbose else View.BRIEF, is_pipe=True)
    return "".join(f"{_join(line).rstrip()}\n" for line in layout.render(document))


def print_document(document: Document, console: Console, *, verbose: bool = False) -> None:
    """Print a document with styles."""
    lines = _Layout(console, View.VERBOSE if verbose else View.BRIEF, is_pipe=False).render(document)
    console.print(Text("\n").join(Text.assemble(*line) for line in lines), soft_wrap=True)


def _join(pieces: _Pieces) -> str:
    return "".join([text for text, _ in pieces])


class _Layout:
    """Breaks blocks into lines of a console's width."""

    def __init__(self, console: Console, view: View, *, is_pipe: bool) -> None:
        self._console, self._width, self._view, self._is_pipe = console, console.width, view, is_pipe
        self._gutter = _GUTTER

    def render(self, document: Document) -> list[_Pieces]:
        """Return the lines of a document."""
        head = document.headline
        lines = [line for text in head.context for line in self._lines(text, 0, "dim")]
        if head.badge:
            self._gutter = max(_GUTTER, cell_len(head.badge) + _GAP)
            lines += self._label(
                Span(head.badge.upper(), "badge", head.tone), self._lines(head.text, self._gutter, "bold")
            )
        else:
            lines += self._lines(head.text, 0, f"bold {_COLOURS.get(head.tone, '')}")
        lines += self._lines(head.lead, 0, "bold")
        sections = list(model.select_blocks(document.sections, self._view))
        if document.max_brief_lines is not None and self._view is View.BRIEF:
            # A narrow terminal shows as much as a pipe does, in more lines.
            room = document.max_brief_lines * max(self._width, PIPE_WIDTH) // self._width - len(lines)
            blocks = [block for section in sections for block in cast("model.Section", section).blocks]
            return lines + self._fit(blocks, room)
        lines += self._blocks(sections, 0)
        return lines if lines and lines[0] else lines[1:]

    def _fit(self, blocks: Sequence[Block], room: int) -> list[_Pieces]:
        """Return the lines of the blocks that fit, chosen by rank, and a hint that names the omitted entries."""
        parts = [list(self._blocks([block], 0)) for block in blocks]
        optional = [
            (place, block) for place, block in enumerate(blocks) if isinstance(block, model.Entry) and block.rank
        ]
        used_lines = sum(map(len, parts)) - sum(len(parts[place]) for place, _ in optional)
        omitted = []
        for place, entry in sorted(optional, key=lambda pair: (pair[1].rank, pair[0])):
            if used_lines + len(parts[place]) < room:
                used_lines += len(parts[place])
            else:
                parts[place] = []
                omitted.append(f'"{_join(self._style(entry.title))}"')
        return [*chain.from_iterable(parts), *self._fit_hint(list(dict.fromkeys(omitted)), room - used_lines)]

    def _fit_hint(self, omitted: Sequence[str], room: int) -> list[_Pieces]:
        """Return the hint at --verbose, with as many of the first omitted labels as fit into the remaining lines."""
        for count in range(len(omitted), 0, -1):
            others = " and others" if count < len(omitted) else ""
            hint = f"{_HINT}, and more under {', '.join(omitted[:count])}{others}."
            lines = self._lines(hint, self._gutter, "dim")
            if len(lines) <= max(room, 1):
                return lines
        return self._lines(f"{_HINT}.", self._gutter, "dim")

    def _label(self, label: Line, lines: Sequence[_Pieces]) -> list[_Pieces]:
        """Put a label into the indentation of the first line."""
        pieces = self._style(label, "bold")
        padding = " " * max(1, self._gutter - cell_len(_join(pieces)))
        return [[*pieces, (padding, ""), *line[1:]] if place == 0 else line for place, line in enumerate(lines)]

    def _blocks(self, blocks: Iterable[Block], indent: int) -> Iterator[_Pieces]:
        for block in blocks:
            match block:
                case model.Card():
                    title = [*self._style(block.title, "bold"), *self._style(f"  {block.note}", "dim")]
                    yield from self._lines("", indent, before=title)
                    yield from self._blocks(block.blocks, indent + 2)
                case model.Group():
                    yield from self._group(block, indent)
                case model.Heading():
                    yield []
                    yield from self._lines(f"{block.text} ({block.note})" if block.note else block.text, 0, "bold")
                case model.Paragraph():
                    yield from self._lines(block.text, indent, "dim" if block.is_note else "")
                case model.Bullets():
                    style, dash = ("dim", "") if block.is_note else ("", "- ")
                    yield from (line for item in block.items for line in self._lines(item, indent, style, [(dash, "")]))
                case model.Code():
                    texts = (block.prompt + block.shown_text).split("\n")
                    if block.language == "text":  # an address or a name in a message stays whole
                        wrap = TextWrapper(
                            max(1, self._width - indent), break_long_words=False, break_on_hyphens=False
                        ).wrap
                        texts = [part for text in texts for part in wrap(text)]
                    yield from (line for text in texts for line in self._lines(text or " ", indent, wraps=False))
                case _:
                    yield from self._table(cast("model.Table", block), indent)

    def _group(self, group: model.Group, indent: int) -> Iterator[_Pieces]:
        match group:
            case model.Entry():
                yield from self._label(group.title, list(self._blocks(group.blocks, self._gutter)))
            case model.Section(title=Span(views=views)) if self._view not in views:
                yield from self._blocks(group.blocks, 0)  # it continues the headline
            case model.Fold(is_appendix=True):
                yield from self._lines(group.title, indent, "bold")
                yield from self._blocks(group.blocks, indent)
            case _:
                yield []
                yield from self._lines(group.title, 0, "bold", wraps=not isinstance(group, model.Fold))
                yield from self._blocks(group.blocks, 2 if group.title else 0)

    def _style(self, line: Line | model.Chart, base: str = "") -> _Pieces:
        """Return a line's pieces, without control characters; a line break could forge a line of the report."""
        pieces: _Pieces = []
        for span in model.select_spans(cast("Line", line), self._view):
            style = f"{base} {'bold' if span.style in ('strong', 'badge') else ''} {_COLOURS.get(span.tone, '')}"
            text = printable(span.text)
            pieces.append((text.replace("\n", " "), style.strip()))
        return pieces

    def _lines(
        self, line: Line, indent: int, style: str = "", before: _Pieces | None = None, *, wraps: bool = True
    ) -> list[_Pieces]:
        """Return a line, wrapped and indented; none if it is empty."""
        pieces = [*(before or ()), *self._style(line, style)]
        wraps = wraps and all(span.style != "command" for span in model.select_spans(line, self._view))
        wrapped = self._wrap(pieces, self._width - indent if wraps else _UNLIMITED) if pieces else []
        return [[(" " * indent, ""), *part] for part in wrapped]

    def _wrap(self, pieces: _Pieces, width: int) -> list[_Pieces]:
        text = _join(pieces)
        if text.isprintable() and cell_len(text) <= width:
            return [pieces]
        lines = Text.assemble(*pieces).wrap(self._console, max(width, 1), overflow="fold")
        return [[(segment.text, segment.style or "") for segment in line.render(self._console)] for line in lines]

    def _table(self, table: model.Table, indent: int) -> Iterator[_Pieces]:
        styles = ["dim", *(_ROW_STYLES.get(style or "", "") for style in table.row_styles)]
        rows = [
            [self._style(cell, style) for cell in row]
            for row, style in zip_longest((table.heads, *table.rows), styles, fillvalue="")
        ]
        if table.is_listed:
            for name, *cells in rows[1:]:
                text = "; ".join(filter(None, map(_join, cells)))
                yield from self._lines(f": {text}", indent, before=name)
            return
        widths = {column: max(cell_len(_join(row[column])) for row in rows) for column in range(len(table.heads))}
        room = _UNLIMITED if table.optional and self._is_pipe else self._width - indent + _GAP
        dropped = []
        for head in table.optional:
            if sum(widths.values()) + _GAP * len(widths) > room:
                del widths[table.heads.index(head)]
                dropped.append(head)
        while sum(widths.values()) + _GAP * len(widths) > room and max(widths.values()) > 1:
            widest = max(widths, key=widths.__getitem__)
            widths[widest] = min(widths[widest] - 1, room)
        for row in rows:
            cells_by_line = zip_longest(*(self._wrap(row[column], width) for column, width in widths.items()))
            for parts in cells_by_line:
                line: _Pieces = []
                padding = indent
                for part, width in zip(parts, widths.values(), strict=True):
                    line += [(" " * padding, ""), *(part or ())]
                    padding = width + _GAP - cell_len(_join(part or []))
                yield line
        if dropped:
            yield from self._lines(f"A wider terminal shows {', '.join(dropped)} as well.", indent, "dim")
