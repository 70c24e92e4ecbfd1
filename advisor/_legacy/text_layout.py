"""Parts of text as objects of rich, from before the document model."""

from collections.abc import Iterable
from io import StringIO

from rich.console import Console, RenderableType
from rich.padding import Padding
from rich.table import Table
from rich.text import Text


def render_plain(parts: Iterable[RenderableType], *, width: int) -> str:
    """Render parts as plain text, without blanks at the ends of lines."""
    console = Console(file=StringIO(), width=width, color_system=None, highlight=False)
    with console.capture() as capture:
        for part in parts:
            console.print(part, crop=False)
    return "".join(f"{line.rstrip()}\n" for line in capture.get().splitlines())


def title(text: str) -> RenderableType:
    """Return a section's title, with an empty line before it."""
    return Text(f"\n{text}", style="bold")


def indent(renderable: RenderableType, blanks: int = 2) -> RenderableType:
    """Indent content below a title."""
    return Padding(renderable, (0, 0, 0, blanks), expand=False)


def bullet(text: str) -> RenderableType:
    """Return an item of a list."""
    return indent(Text(f"- {text}"))


def table(heads: Iterable[str], rows: Iterable[Iterable[str | Text]]) -> Table:
    """Return a table without lines."""
    grid = Table(box=None, pad_edge=False, padding=(0, 2, 0, 0), header_style="dim", show_edge=False)
    for head in heads:
        grid.add_column(head)
    for row in rows:
        grid.add_row(*(Text(cell) if isinstance(cell, str) else cell for cell in row))  # a str would be markup
    return grid
