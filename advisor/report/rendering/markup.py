"""HTML and SVG elements that always escape their content."""

import html
import re
from collections.abc import Iterable
from functools import cache

_VOID = frozenset({"meta", "link", "input", "line", "rect", "path", "circle"})
"""Elements without content; those of SVG close themselves."""
_HTML_VOID = frozenset({"meta", "link", "input"})

# Control characters, and those that change the direction of text.
_UNPRINTABLE = re.compile(
    "[\x00-\x08\x0b-\x1f\x7f-\x9f\u200e\u200f\u202a-\u202e\u2066-\u2069\ud800-\udfff\ufffe\uffff]"
)


_PLAIN = re.compile(r"[\w .,:;/()%+*=#?!\[\]-]*", re.ASCII)
"""Text that needs no escaping, which is most of it; this check is faster than escaping."""

_AFTER_SEPARATOR = re.compile(r"(?<=[/._])(?=\w)")
_SHORT_NAME_LENGTH = 24
"""A name of this many characters fits a line on a phone."""


class Markup(str):
    """Text that is markup already and is not escaped again."""

    __slots__ = ()


Child = str | None
"""Content of an element: markup as it is, other text escaped, None for nothing."""


def printable(text: str) -> str:
    """Replace characters that hide, reorder or break text."""
    return _UNPRINTABLE.sub("\ufffd", text)


def element(name: str, /, *children: Child, **attributes: str | float | None) -> Markup:
    """Render an element.

    Attributes that are None are left out; ``_`` in a name stands for ``-`` and is dropped at its end, so that
    ``class_`` is ``class``. Numbers are written with at most one decimal.
    """
    written = ""
    for key, value in attributes.items():
        if value is not None:
            written += f' {_attribute(key)}="{_escape(value)}"'
    if name in _VOID:
        return Markup(f"<{name}{written}>" if name in _HTML_VOID else f"<{name}{written}/>")
    return Markup(f"<{name}{written}>{''.join(map(_content, children))}</{name}>")


def blocks(parts: Iterable[Child]) -> Markup:
    """Join elements, each on its own line."""
    return Markup("\n".join(_content(part) for part in parts if part))


def join(parts: Iterable[Child]) -> Markup:
    """Join text and elements within a line."""
    return Markup("".join(map(_content, parts)))


def bullets(items: Iterable[Child], style: str | None = None) -> Markup:
    """Render a list; ``style`` is its class."""
    return element("ul", blocks(element("li", item) for item in items), class_=style)


def wrap_name(name: str) -> Markup:
    """Let a long name wrap after "/", "." and "_"; copied text stays the same."""
    parts = _AFTER_SEPARATOR.split(name) if len(name) > _SHORT_NAME_LENGTH else [name]
    return Markup("<wbr>".join(map(_escape, parts)))


@cache
def _attribute(key: str) -> str:
    """Return the name of an attribute; cached, since there are few."""
    return key.rstrip("_").replace("_", "-")


def _content(child: Child) -> str:
    if child is None:
        return ""
    return child if isinstance(child, Markup) else _escape(child)


def _escape(value: str | float) -> str:
    if isinstance(value, str):
        return value if _PLAIN.fullmatch(value) else html.escape(printable(value))
    return number(value)


def number(value: float) -> str:
    """Format a coordinate with at most one decimal, so that equal pictures are equal text."""
    text = f"{value:.1f}".removesuffix(".0")
    return "0" if text == "-0" else text
