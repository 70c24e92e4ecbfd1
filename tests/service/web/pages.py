"""Fetches and parses the service's pages, and lists names that a page must escape."""

import json
import re
from html.parser import HTMLParser
from itertools import dropwhile, takewhile

from flask.testing import FlaskClient

from fakes.service.running_service import World
from tests.shell_blocks import copy_commands

HOSTILE = [
    "<script>alert(1)</script>",
    '"><img src=x onerror=alert(1)>',
    "\u202egnp.exe",
    "n" * 253,
    "\N{CAT FACE} & Söhne",
    "a/b/../c",
    "{{7*7}}{% x %}",
]


def _is_ours(script: dict[str, str | None]) -> bool:
    return (
        script.keys() == {"src", "defer"}
        and re.fullmatch(r"/assets/[0-9a-f]{12}/\w[\w.]*", script["src"] or "") is not None
    )


class ParsedPage(HTMLParser):
    """The elements, text and table rows of a page."""

    def __init__(self, text: str) -> None:
        super().__init__()
        self.elements: list[tuple[str, dict[str, str | None]]] = []
        self.text = ""
        self.rows: list[list[str]] = []
        """The cell texts of all tables."""
        self._in_cell = False
        self.feed(text)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.elements.append((tag, dict(attrs)))
        if tag == "tr":
            self.rows.append([])
        elif tag in ("th", "td"):
            self.rows[-1].append("")
            self._in_cell = True

    def handle_endtag(self, tag: str) -> None:
        self._in_cell = self._in_cell and tag not in ("th", "td")

    def handle_data(self, data: str) -> None:
        self.text += data
        if self._in_cell:
            self.rows[-1][-1] += data

    def tags(self) -> set[str]:
        """Return the tag names, except the service's own script tags."""
        return {tag for tag, found in self.elements if tag != "script" or not _is_ours(found)}

    def hrefs(self) -> list[str]:
        """Return the addresses of the links, without those of the navigation."""
        below = dropwhile(lambda element: element[0] != "header" and element[1].get("role") != "region", self.elements)
        return [str(found["href"]) for tag, found in below if tag == "a"]

    def navigation(self) -> list[str]:
        """Return the addresses in the navigation."""
        above = takewhile(lambda element: element[0] != "header", self.elements)
        return [str(found["href"]) for tag, found in above if tag == "a"]

    def has_row(self, *cells: str) -> bool:
        """Whether some row of a table begins with these cells."""
        return any(tuple(row[: len(cells)]) == cells for row in self.rows)


def page(world: World, path: str, status: int = 200) -> ParsedPage:
    """Fetch and parse a page, asserting its status and content type, and that a shell accepts its commands."""
    answer = world.client().get(path)
    assert answer.status_code == status, answer.text
    assert answer.content_type == "text/html; charset=utf-8"
    copy_commands(answer.text, "html")
    return ParsedPage(answer.text)


def export_page(client: FlaskClient, path: str, form: str) -> str:
    """Download a page in an export format, and return the file's text."""
    separator = "&" if "?" in path else "?"
    answer = client.get(f"{path}{separator}export={form}")
    assert answer.status_code == 200, answer.text
    assert answer.headers["Content-Disposition"].startswith('attachment; filename="')
    return answer.text


def read_charts(seen: ParsedPage) -> list[dict]:
    """Return the data of each chart on a page."""
    return [json.loads(found["data-chart"]) for _, found in seen.elements if "data-chart" in found]
