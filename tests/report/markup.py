"""Parses rendered HTML and Markdown, and lists the markup that a report may contain."""

import re
from html.parser import HTMLParser

from markdown_it import MarkdownIt
from markdown_it.token import Token

VOID = {"meta", "wbr"}
ALLOWED = {
    *VOID,
    *("html", "head", "title", "style", "body", "header", "nav", "main", "section", "article", "footer"),
    *("h1", "h2", "h3", "p", "a", "ul", "li", "div", "span", "strong", "code", "pre", "details", "summary"),
    *("table", "thead", "tbody", "tr", "th", "td", "figure", "figcaption", "time"),
    *("svg", "desc", "rect", "line", "path", "text", "g", "circle"),
}


class Document(HTMLParser):
    """Collects a document's elements, attributes and text; fails on bad nesting."""

    def __init__(self, text: str) -> None:
        super().__init__()
        self.elements: list[tuple[str, dict[str, str]]] = []
        self.text: list[str] = []
        self._open: list[str] = []
        self.feed(text)
        self.close()
        assert self._open == []

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.elements.append((tag, {key: value or "" for key, value in attrs}))
        if tag not in VOID:
            self._open.append(tag)

    def handle_startendtag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.elements.append((tag, {key: value or "" for key, value in attrs}))

    def handle_endtag(self, tag: str) -> None:
        assert self._open.pop() == tag

    def handle_data(self, data: str) -> None:
        self.text.append(data)

    def all(self, tag: str) -> list[dict[str, str]]:
        """The attributes of each element of that name."""
        return [attributes for name, attributes in self.elements if name == tag]


PARSER = MarkdownIt("commonmark", {"html": True}).enable(["table", "strikethrough"])
OWN_HTML = re.compile(r"<!-- -->|<br>|</details>\n?|<details><summary>[^<>]*(<!-- -->[^<>]*)*</summary>\n?")


def tokens(text: str) -> list[Token]:
    """Return all tokens, including inline ones."""
    return [inner for token in PARSER.parse(text) for inner in (token, *(token.children or ()))]
