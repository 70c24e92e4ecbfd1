"""Finds a topic in the manual: in the glossary, in the tables of labels, and in the headings of all pages.

A label is a word that a report, a page or a notice prints, such as the line "Outlook" or the reason `container-config`.
The manual explains each label in a row of a table, so the search shows that row, and names the section that it is in.
"""

import re
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Final, NamedTuple

_GLOSSARY_PAGE, _GLOSSARY_ANCHOR = "concepts", "glossary"
_LABEL_TABLES: Final = (
    ("report", "the-state"),
    ("report", "the-lines"),
    ("report", "phases-of-a-start"),
    ("reasons", "reasons"),
    ("incidents", "the-operator-delay"),
    ("recommendation", "states"),
    ("recommendation", "status"),
    ("service", "states"),
    ("service", "changes-of-settings"),
    ("service", "notifications"),
    ("why", "links"),
    ("why", "a-failed-rayjob"),
)
"""Page and anchor of each section whose first table has a label in its first column."""
_MAX_QUOTED_SECTIONS: Final = 3
"""More sections than these are only listed."""
_TABLE: Final = re.compile(r"(?:^\|.*\|\n)+", re.MULTILINE)
_CODE_BLOCK: Final = re.compile(r"^```.*?^```", re.MULTILINE | re.DOTALL)
_HEADING: Final = re.compile(r"^#+ (.+)", re.MULTILINE)
_LINK: Final = re.compile(r"\[([^\]]*)\]\([^)]*\)")


class _Section(NamedTuple):
    page: str
    anchor: str
    text: str

    @property
    def command(self) -> str:
        return f"`kuberay-advisor docs {self.page} {self.anchor}`"


def to_anchor(title: str) -> str:
    """Return the anchor that links use for a heading."""
    return re.sub(r"[^\w\- ]", "", title.lower()).replace(" ", "-")


def split_sections(text: str) -> dict[str, str]:
    """Return each section of a page, with its subsections, by the anchor that links use."""
    from rich.markdown import Markdown  # slow to import, and --help does not need it

    lines, tokens = text.splitlines(keepends=True), Markdown(text).parsed
    headings = [
        (token.map[0], token.tag, tokens[index + 1].content)
        for index, token in enumerate(tokens)
        if token.type == "heading_open" and token.map
    ]
    sections: dict[str, str] = {}
    for index, (start, level, title) in enumerate(headings):
        end = next((line for line, other, _ in headings[index + 1 :] if other <= level), len(lines))
        sections.setdefault(to_anchor(title), "".join(lines[start:end]))
    return sections


def search_manual(topic: str, pages: Mapping[str, Path]) -> str:
    """Return what the manual has on a topic, as Markdown; "" if it is no term, label or heading."""
    words = _normalise(topic)
    if not words.strip():
        return ""
    definitions, sections = list(_find_definitions(words, pages)), list(_find_sections(words, pages))
    exact = [section for section in sections if _normalise(section.anchor) == words]
    closest = exact or sections
    quoted = [] if definitions or len(closest) > _MAX_QUOTED_SECTIONS else closest
    parts = [*definitions, *_find_labels(words, pages)]
    parts += [f"From {section.command}:\n\n{section.text.rstrip()}" for section in quoted]
    if listed := [f"- {section.command}" for section in sections if section not in quoted]:
        parts += ["Sections on this topic:", "\n".join(listed)]
    return "\n\n".join(parts) + "\n" if parts else ""


def list_topics(pages: Mapping[str, Path]) -> list[str]:
    """Return the terms, labels and headings that `search_manual` finds, each as one word such as "operator-delay"."""
    texts = {name: path.read_text(encoding="utf-8") for name, path in pages.items()}
    topics: list[str] = []
    for page, anchor in ((_GLOSSARY_PAGE, _GLOSSARY_ANCHOR), *_LABEL_TABLES):
        for row in _read_table(texts.get(page, ""), anchor):
            topics += _list_terms(row)
    for text in texts.values():
        # Parsing every page would take seconds. Without its code, a page has no comment that looks like a heading.
        topics += _HEADING.findall(_CODE_BLOCK.sub("", text))
    return [to_anchor(topic.strip()) for topic in topics]


def _normalise(text: str) -> str:
    """Return the words of a text without case, punctuation and a final s, each between two spaces."""
    words = re.findall(r"[^\W_]+", text.lower().replace("'", ""))
    return f" {' '.join(word.removesuffix('s') for word in words)} "


def _find_definitions(words: str, pages: Mapping[str, Path]) -> Iterator[str]:
    """Yield the rows of the glossary that have this term."""
    for row in _find_rows(words, pages.get(_GLOSSARY_PAGE), _GLOSSARY_ANCHOR):
        yield _format_row(row)


def _find_labels(words: str, pages: Mapping[str, Path]) -> Iterator[str]:
    """Yield the rows that explain this label. A word can be in several tables: "worse" is a verdict and a notice."""
    for page, anchor in _LABEL_TABLES:
        for row in _find_rows(words, pages.get(page), anchor):
            yield f"From {_Section(page, anchor, '').command}:\n\n{_format_row(row)}"


def _find_rows(words: str, path: Path | None, anchor: str) -> Iterator[dict[str, str]]:
    """Yield the rows of a section's first table that are about some words."""
    text = "" if path is None else path.read_text(encoding="utf-8")
    if words not in _normalise(text):  # parsing a page is slow
        return
    for row in _read_table(text, anchor):
        if words in map(_normalise, _list_terms(row)):
            yield row


def _read_table(text: str, anchor: str) -> Iterator[dict[str, str]]:
    """Yield the rows of the first table in one section of a page, each with its cells by their column."""
    section = split_sections(text).get(anchor, "")
    table = _TABLE.search(_LINK.sub(r"\1", section))
    if table is None:
        return
    columns, _rule, *rows = map(_split_cells, table[0].splitlines())
    for cells in rows:
        yield dict(zip(columns, cells, strict=False))


def _list_terms(row: Mapping[str, str]) -> list[str]:
    """Return the terms in the first cell of a row, which has commas between them."""
    first_cell, *_ = row.values()
    return first_cell.split(",")


def _split_cells(line: str) -> list[str]:
    return [cell.strip() for cell in line.strip("|").split("|")]


def _format_row(row: Mapping[str, str]) -> str:
    """Return the term with the cell after it, and any further cells as a list."""
    (_, term), (_, meaning), *others = row.items()
    return "\n".join((f"**{term}**: {meaning}", *(f"- {column}: {cell}" for column, cell in others)))


def _find_sections(words: str, pages: Mapping[str, Path]) -> Iterator[_Section]:
    for name, path in pages.items():
        text = path.read_text(encoding="utf-8")
        # Parsing every page would take seconds.
        if any(words in _normalise(to_anchor(line)) for line in text.splitlines() if line.startswith("#")):
            found = split_sections(text).items()
            yield from (_Section(name, anchor, section) for anchor, section in found if words in _normalise(anchor))
