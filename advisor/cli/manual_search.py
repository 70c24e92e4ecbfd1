"""Finds a topic in the manual: among the terms of the glossary and the headings of all pages."""

import re
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Final, NamedTuple

_GLOSSARY_PAGE, _GLOSSARY_ANCHOR = "concepts", "glossary"
_MAX_QUOTED_SECTIONS: Final = 3
"""More sections than these are only listed."""
_ROW: Final = re.compile(r"^\| *([^|]+?) *\| *(.+?) *\|$", re.MULTILINE)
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
    """Return what the manual has on a topic, as Markdown; "" if it is neither a term nor in a heading."""
    words = _normalise(topic)
    if not words.strip():
        return ""
    definitions, sections = list(_find_definitions(words, pages)), list(_find_sections(words, pages))
    exact = [section for section in sections if _normalise(section.anchor) == words]
    closest = exact or sections
    quoted = [] if definitions or len(closest) > _MAX_QUOTED_SECTIONS else closest
    parts = [*definitions, *(f"From {section.command}:\n\n{section.text.rstrip()}" for section in quoted)]
    if listed := [f"- {section.command}" for section in sections if section not in quoted]:
        parts += ["Sections on this topic:", "\n".join(listed)]
    return "\n\n".join(parts) + "\n" if parts else ""


def _normalise(text: str) -> str:
    """Return the words of a text without case, punctuation and a final s, each between two spaces."""
    words = re.findall(r"[^\W_]+", text.lower().replace("'", ""))
    return f" {' '.join(word.removesuffix('s') for word in words)} "


def _find_definitions(words: str, pages: Mapping[str, Path]) -> Iterator[str]:
    """Yield the rows of the glossary that have this term; a row may have several, with commas between them."""
    if _GLOSSARY_PAGE not in pages:
        return
    glossary = split_sections(pages[_GLOSSARY_PAGE].read_text(encoding="utf-8")).get(_GLOSSARY_ANCHOR, "")
    _head, _rule, rows = _LINK.sub(r"\1", glossary).partition("---")
    for terms, meaning in _ROW.findall(rows):
        if words in map(_normalise, terms.split(",")):
            yield f"**{terms}**: {meaning}"


def _find_sections(words: str, pages: Mapping[str, Path]) -> Iterator[_Section]:
    for name, path in pages.items():
        text = path.read_text(encoding="utf-8")
        # Parsing every page would take seconds.
        if any(words in _normalise(to_anchor(line)) for line in text.splitlines() if line.startswith("#")):
            found = split_sections(text).items()
            yield from (_Section(name, anchor, section) for anchor, section in found if words in _normalise(anchor))
