"""Our own markup as Markdown, from before the pages were documents."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from html.parser import HTMLParser
from typing import Final

from advisor.report.rendering.markdown_text import bars, code, escape_markdown, fence_code, keep_spaces, markdown_table
from advisor.report.rendering.markup import Markup

_LEFT_OUT: Final = frozenset({"nav", "form", "script", "style", "template", "button"})
_VOID: Final = frozenset({"meta", "link", "input", "br", "img"})
_BLOCKS: Final = frozenset({"p", "h1", "h2", "h3", "h4", "ul", "ol", "table", "pre", "svg", "summary", "figcaption"})
_HEADINGS: Final = {"h1": "# ", "h2": "## ", "h3": "### ", "h4": "#### ", "summary": "#### "}


@dataclass(slots=True)
class _Node:
    """An element with its content."""

    name: str
    attributes: dict[str, str] = field(default_factory=dict)
    children: "list[_Node | str]" = field(default_factory=list)


class _Tree(HTMLParser):
    """Parses our own markup, which is well formed."""

    def __init__(self) -> None:
        super().__init__()
        self.root = _Node("root")
        self._open = [self.root]

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        """Open an element."""
        if tag == "wbr":
            return
        node = _Node(tag, {name: value or "" for name, value in attrs})
        self._open[-1].children.append(node)
        if tag not in _VOID:
            self._open.append(node)

    def handle_endtag(self, tag: str) -> None:
        """Close an element."""
        if len(self._open) > 1 and self._open[-1].name == tag:
            self._open.pop()

    def handle_data(self, data: str) -> None:
        """Add text; the parts of a wrapped name are joined, so that it is escaped as a whole."""
        children = self._open[-1].children
        if children and isinstance(children[-1], str):
            children[-1] += data
        else:
            children.append(data)


def markup_to_markdown(markup: Markup, *, root: str = "", origin: str = "") -> str:
    """Convert our own markup to Markdown.

    Links that begin with "/" start at `root`, such as ``http://localhost:8095``. `origin` is the page's address, added
    at the end.
    """
    tree = _Tree()
    tree.feed(markup)
    tree.close()
    parts = list(_blocks(tree.root, root))
    if origin:
        parts.append(f"From <{origin}>")
    return "\n\n".join(parts) + "\n"


def _blocks(node: _Node, root: str) -> Iterator[str]:
    """Yield the content of an element as blocks; text between blocks becomes a block."""
    line: list[_Node | str] = []
    for child in node.children:
        if isinstance(child, str) or not _is_block(child):
            line.append(child)
            continue
        yield from _line(line, root)
        line = []
        yield from _block(child, root)
    yield from _line(line, root)


def _is_block(node: _Node) -> bool:
    return node.name in _BLOCKS or any(isinstance(child, _Node) and _is_block(child) for child in node.children)


def _line(children: list[_Node | str], root: str) -> Iterator[str]:
    text = _inlines(children, root)
    if text:
        yield text


def _block(node: _Node, root: str) -> Iterator[str]:
    if node.name in _LEFT_OUT:
        return
    if node.name in _HEADINGS:
        yield _HEADINGS[node.name] + _inlines(node.children, root)
    elif node.name in ("ul", "ol"):
        yield "\n".join(f"- {_inlines(item.children, root)}" for item in _elements(node, "li"))
    elif node.name == "table":
        yield _table(node, root)
    elif node.name == "pre":
        yield fence_code(_text(node))
    elif node.name == "svg":
        yield from _picture(node)
    elif node.name in ("p", "figcaption"):
        yield from _line(node.children, root)
    else:
        yield from _blocks(node, root)


def _table(node: _Node, root: str) -> str:
    rows = [[_cell(cell, root) for cell in _elements(row, "th", "td")] for row in _elements(node, "tr")]
    return markdown_table(rows[0], rows[1:])


def _cell(node: _Node, root: str) -> str:
    for element in _elements(node, "code"):
        # Code is not escaped, and a bar in it would end the cell.
        element.children = [bars(_text(element))]
    return _inlines(node.children, root) or " "


def _picture(node: _Node) -> Iterator[str]:
    """Yield the label or the description of a picture."""
    texts = [_text(element) for element in _elements(node, "title", "desc")]
    text = node.attributes.get("aria-label") or " ".join(texts)
    if text:
        yield f"*{escape_markdown(text)}*"


def _inlines(children: list[_Node | str], root: str) -> str:
    return " ".join("".join(_inline(child, root) for child in children).split())


def _inline(child: _Node | str, root: str) -> str:
    if isinstance(child, str):
        return keep_spaces(child, escape_markdown(child))
    if child.name in _LEFT_OUT:
        return ""
    if child.name == "svg":
        return " ".join(_picture(child))
    text = _inlines(child.children, root)
    return _style_text(child, text, root) if text else ""


def _style_text(node: _Node, text: str, root: str) -> str:
    """Style text as its element does."""
    if node.name == "a" and (address := _address(node.attributes.get("href", ""), root)):
        return f"[{text}]({address})"
    if node.name == "code":
        return code(_text(node))
    is_strong = node.name == "strong" or "badge" in node.attributes.get("class", "").split()
    return f"**{text}**" if is_strong else text


def _address(href: str, root: str) -> str:
    """Return an absolute address; "" for a link within the page."""
    if href.startswith("#"):
        return ""
    whole = f"{root}{href}" if href.startswith("/") else href
    return whole.replace("(", "%28").replace(")", "%29").replace(" ", "%20")


def _text(node: _Node) -> str:
    return "".join(child if isinstance(child, str) else _text(child) for child in node.children)


def _elements(node: _Node, *names: str) -> Iterator[_Node]:
    """Yield the outermost elements of the given names."""
    for child in node.children:
        if isinstance(child, str):
            continue
        if child.name in names:
            yield child
        else:
            yield from _elements(child, *names)
