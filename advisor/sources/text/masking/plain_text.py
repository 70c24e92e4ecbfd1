"""Masks a text of any syntax, in time that is linear in its length.

Each repetition in a pattern of this package is bounded or possessive, so none backtracks over more than a few hundred
characters. ``python -m benchmarks.masking`` measures it.
"""

import re
from collections.abc import Sequence
from functools import lru_cache
from typing import Final

from advisor.sources.text.masking.named_values import find_named_values
from advisor.sources.text.masking.names import STEMS
from advisor.sources.text.masking.shapes import SIGNS, find_shapes
from advisor.sources.text.masking.values import MASK, Span

_MAX_CACHED_CHARACTERS: Final = 2048
_SIGN: Final = re.compile("|".join((STEMS, *map(re.escape, SIGNS))))
_ESCAPED_LINE_END: Final = re.compile(r"\\{1,8}+n")
_BLANK: Final = re.compile(r"(?:\x1b|\\{1,8}+(?:u001b|x1b))\[[\d;]{0,20}+m|\\{1,8}+(?:t|r(?= *+\r))")
"""Colours, and escaped tabs and carriage returns."""
_ENCODED_QUOTE: Final = re.compile(r"&quot;|\\u0022")
_DOUBLED_OPENING: Final = re.compile(r"""(?<![\w"'\\])(["'])\1(?=[\w-])""")
_DOUBLED_CLOSING: Final = re.compile(r"""(?<=\w)(["'])\1(?=[,:\]}])""")
"""Quotes within a quoted text of YAML or CSV."""


def mask_secrets(text: str) -> str:
    """Replace each secret by ``***``. Names and line ends stay, and masking again changes nothing."""
    return _mask_repeated(text) if len(text) <= _MAX_CACHED_CHARACTERS else _mask(text)


@lru_cache(maxsize=256)
def _mask_repeated(text: str) -> str:
    """Cached, as each change of an object repeats its messages, and each retry its error."""
    return _mask(text) if may_have_secret(text) else text


def _mask(text: str) -> str:
    pieces, position = [], 0
    for start, end in find_secrets(text):
        pieces += [text[position:start], "\n".join(map(_mask_line, text[start:end].split("\n")))]
        position = end
    return "".join((*pieces, text[position:])) if pieces else text


def mask_lines(lines: Sequence[str]) -> list[str]:
    """Mask lines as one text, since a value may stand below its name."""
    return mask_secrets("\n".join(line.replace("\n", " ") for line in lines)).split("\n") if lines else []


def may_have_secret(text: str) -> bool:
    """Whether a text needs a closer look; for a short one, this is faster than `find_secrets`."""
    return _SIGN.search(text.lower()) is not None


def find_secrets(text: str) -> list[Span]:
    """Return the secret parts in order, without overlaps."""
    view = make_view(text)
    lowered = view.encode("ascii", "replace").lower().decode()  # str.lower changes the length of some texts
    merged: list[Span] = []
    for start, end in sorted((*find_named_values(view, lowered), *find_shapes(view, lowered))):
        if merged and start <= merged[-1][1]:
            merged[-1] = merged[-1][0], max(merged[-1][1], end)
        elif start < end:
            merged.append((start, end))
    return merged


def make_view(text: str) -> str:
    """Undo escapes without moving anything, so that one set of rules reads plain text and text within JSON.

    An escaped line end becomes a carriage return: it ends a line of YAML, but not a quoted value.
    """
    if "\\" in text or "\x1b" in text:
        text = _ESCAPED_LINE_END.sub(lambda escape: "\r".rjust(len(escape[0])), text)
        text = _BLANK.sub(lambda blank: " " * len(blank[0]), text)
    if "&quot;" in text or "\\u0022" in text:
        text = _ENCODED_QUOTE.sub(lambda quote: '"'.rjust(len(quote[0]), "\\"), text)
    if "''" in text or '""' in text:
        text = _DOUBLED_CLOSING.sub(r"\1 ", _DOUBLED_OPENING.sub(r" \1", text))
    return text


def _mask_line(line: str) -> str:
    value = line.lstrip()
    return line.removesuffix(value) + MASK if value else line
