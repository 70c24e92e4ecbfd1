"""Masks logs and JSON so that they can still be parsed; everything but the secrets stays as it was written."""

import json
import re
from collections.abc import Iterable, Iterator
from functools import lru_cache
from itertools import groupby, islice
from typing import Final

from advisor.sources.text.masking.plain_text import find_secrets, mask_lines, mask_secrets, may_have_secret
from advisor.sources.text.masking.values import MASK

_MAX_LINES: Final = 10_000
"""Lines of plain text that are masked as one text."""
_MAX_CACHED_BYTES: Final = 1024
_STRING: Final = r'"(?:[^"\\]++|\\.)*+"?'
_SCALAR: Final = re.compile(rf"{_STRING}|[\w.+-]++")
_NAME: Final = re.compile(r'"?[\w.-]*+=?"?')
_QUOTING_FIELD: Final = re.compile(
    rf'("(?:message|error|verdict|title|summary|text|answer|detail|reason|fix|next_step)": ?)({_STRING})'.encode()
)
"""The fields of a result that may quote other programs. Its patches are not among them: they must work as they are."""


def mask_file(lines: Iterable[str]) -> Iterator[str]:
    """Mask the lines of a log: plain text, JSON, or JSON after a time or a message."""
    for has_json, group in groupby(lines, key=lambda line: _find_fields(line) >= 0):
        if has_json:
            for line in group:
                start = _find_fields(line)
                yield mask_secrets(line[:start]) + mask_json(line[start:])
        else:
            while block := list(islice(group, _MAX_LINES)):
                yield from mask_lines(block)


def mask_json(text: str) -> str:
    """Mask another program's JSON: the secrets within each string, and the values that their keys give away."""
    if not may_have_secret(text):
        return text
    # What a string says must not be taken for the structure around it.
    structure = _SCALAR.sub(lambda scalar: _blank_out(scalar[0]), text)
    starts = {start for start, _ in find_secrets(structure)}

    def mask_scalar(scalar: re.Match[str]) -> str:
        is_string = scalar[0].startswith('"')
        if scalar.start() + is_string in starts and not text.startswith(":", scalar.end()):
            return f'"{MASK}"'
        return _mask_string(scalar[0]) if is_string else scalar[0]

    return _SCALAR.sub(mask_scalar, text)


def mask_result(document: bytes) -> bytes:
    """Mask the quotes in a report or another stored result, which an earlier release may have left unmasked."""

    def mask_field(field: re.Match[bytes]) -> bytes:
        key, quote = field.groups()
        mask = _mask_repeated_quote if len(quote) <= _MAX_CACHED_BYTES else _mask_quote
        return key + mask(quote)

    return _QUOTING_FIELD.sub(mask_field, document)


def _mask_quote(literal: bytes) -> bytes:
    return _mask_string(literal.decode(errors="surrogateescape")).encode(errors="surrogateescape")


@lru_cache(maxsize=512)
def _mask_repeated_quote(literal: bytes) -> bytes:
    """Cached, as the service reads a report many times, and the next report repeats most of its sentences."""
    return _mask_quote(literal)


def _find_fields(line: str) -> int:
    """Return where the JSON of a log entry begins, or -1; JSON within a sentence needs the words before it."""
    start = line.find('{"') if line.endswith("}") else -1
    is_entry = start <= 0 or line[start - 1] == "\t" or line.startswith('{"level":', start)
    return start if is_entry else -1


def _blank_out(scalar: str) -> str:
    return scalar if _NAME.fullmatch(scalar) else f'"{"x" * (len(scalar) - 2)}"'


def _mask_string(literal: str) -> str:
    if not may_have_secret(literal):
        return literal
    try:
        text = json.loads(literal, strict=False)
    except ValueError:  # cut off
        return mask_secrets(literal)
    masked = mask_secrets(text)
    return literal if masked == text else json.dumps(masked)
