"""Decoding and cleaning of text that people, editors and spreadsheets save."""

import json
import re
from typing import Final

_BLANKS: Final = dict.fromkeys(map(ord, "\u00a0\u2007\u2009\u202f"), " ") | dict.fromkeys(map(ord, "\u200b\ufeff"))
_DOUBLE_QUOTES: Final = dict.fromkeys(map(ord, "\u201c\u201d\u201e\u201f"), '"')
_FULL_WIDTH: Final = {code + 0xFEE0: code for code in range(0x21, 0x7F)}
_CODE_FENCE: Final = re.compile(r"^```.*$", re.MULTILINE)
_CURLY_QUOTED: Final = re.compile(
    "[\u201c\u201d\u201e\u201f\u2018\u2019\u201a\u00ab\u00bb](.*)[\u201c\u201d\u2018\u2019\u00ab\u00bb]"
)


def decode_text(data: bytes) -> str:
    """Decode UTF-8 or UTF-16 with or without a byte order mark, else Windows-1252."""
    for encoding in (json.detect_encoding(data), "cp1252"):
        try:
            return data.decode(encoding).removeprefix("\ufeff")
        except UnicodeDecodeError:
            continue
    return data.decode("latin-1")


def clean_text(data: bytes) -> str:
    """Decode a file that a person wrote, without what editors and chats put into it.

    These are no-break and invisible spaces, other line ends, and the marks of a code block in Markdown. Lines keep
    their numbers.
    """
    text = decode_text(data).translate(_BLANKS).replace("\r\n", "\n").replace("\r", "\n")
    return _CODE_FENCE.sub("", text) if text.lstrip().startswith("```") else text


def narrow_letters(text: str) -> str:
    """Replace the full-width letters and digits of East Asian keyboards."""
    return text.translate(_FULL_WIDTH)


def straighten_quotes(text: str) -> str:
    """Replace curly double quotes."""
    return text.translate(_DOUBLE_QUOTES)


def strip_curly_quotes(text: str) -> str:
    """Remove the curly quotes around a text."""
    match = None if text.isascii() else _CURLY_QUOTED.fullmatch(text)
    return text if match is None else match[1]


def is_printable(text: str) -> bool:
    """Whether a text has no control characters; the joiner within emoji is allowed."""
    return text.replace("\N{ZERO WIDTH JOINER}", "").isprintable()
