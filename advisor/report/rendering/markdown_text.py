"""Text as GitHub-flavoured Markdown."""

import re
from collections.abc import Iterable, Sequence

from advisor.report.rendering.markup import printable

_SPECIAL = re.compile(r"[\\`*\[\]<~$|]|(?<![A-Za-z0-9])_|_(?![A-Za-z0-9])|&(?=[#A-Za-z])")
_LEADING = re.compile(r"^(?=[-+=>#])")
_NUMBERED = re.compile(r"^(\d+)(?=[.)](?:\s|$))")
# GitHub turns these into links, mentions or references even in plain text; a comment inside prevents it.
_LINKED = re.compile(r"@(?=\w)|#(?=\d)|GH-(?=\d)|:(?=//)|(?i:www(?=\.))")
_EMPTY_COMMENT = "<!-- -->"


def escape_markdown(text: str) -> str:
    """Escape text for any position in a line."""
    return escape_line_start(escape_inline(text))


def escape_line_start(line: str) -> str:
    """Keep a line of Markdown from starting a list, a heading or a quotation."""
    return _NUMBERED.sub(rf"\g<0>{_EMPTY_COMMENT}", _LEADING.sub(r"\\", line))


def escape_inline(text: str) -> str:
    """Escape text for the inside of a line, on one line."""
    return escape_links(_SPECIAL.sub(r"\\\g<0>", " ".join(printable(text).split())))


def escape_links(text: str) -> str:
    """Prevent automatic links, mentions and references."""
    return _LINKED.sub(rf"\g<0>{_EMPTY_COMMENT}", text)


def code(text: str) -> str:
    """Render text as code, whatever backticks it has."""
    line = " ".join(printable(text).split()) or " "
    fence = "`" * (_longest_run(line) + 1)
    return f"{fence} {line} {fence}" if "`" in line else f"{fence}{line}{fence}"


def fence_code(text: str, language: str = "") -> str:
    """Render a code block in a language."""
    fence = "`" * max(3, _longest_run(text) + 1)
    return f"{fence}{language}\n{text.rstrip()}\n{fence}"


def _longest_run(text: str) -> int:
    return max(map(len, re.findall("`+", text)), default=0)


def bars(cell: str) -> str:
    """Escape bars in a cell; move a backslash before one, since it would cancel the escape."""
    return cell.replace("\\|", "\\ |").replace("|", "\\|")


def markdown_table(heads: Sequence[str], rows: Iterable[Iterable[str]]) -> str:
    """Render a table; its cells are Markdown already."""
    return "\n".join(f"| {' | '.join(cells)} |" for cells in (heads, ["---"] * len(heads), *rows))


def keep_spaces(text: str, shown: str) -> str:
    """Return the escaped text ``shown`` with a space at each end where ``text`` has one."""
    if not shown:
        return " " if text else ""
    return f"{' ' if text[:1].isspace() else ''}{shown}{' ' if text[-1:].isspace() else ''}"
