"""Decoding of JSON that may be invalid: one value, a sequence of documents, or one record per line."""

import json
import re
from abc import ABC, abstractmethod
from collections.abc import Iterable, Iterator
from typing import Any, Final, Generic, TypeVar

import msgspec

JSON_ERRORS: Final = (msgspec.DecodeError, UnicodeError, RecursionError)
"""All that msgspec raises for invalid input."""
_BLANKS: Final = re.compile(r"\s*")
_T = TypeVar("_T")


def decode_json(data: bytes | msgspec.Raw | str, schema: type[_T]) -> _T | None:
    """Decode a value; None if it is invalid or does not fit the schema."""
    try:
        return msgspec.json.decode(data, type=schema)
    except JSON_ERRORS:
        return None


def list_json_documents(text: str) -> Iterator[Any]:
    """Yield documents that follow each other; the first invalid one is a ValueError or a RecursionError."""
    decoder, end = json.JSONDecoder(), 0
    while (blanks := _BLANKS.match(text, end)) and blanks.end() < len(text):
        document, end = decoder.raw_decode(text, blanks.end())
        yield document


class JsonLineParser(ABC, Generic[_T]):
    """Parses one record per line, and counts the lines in ``lines`` and ``unreadable``."""

    reason = "not JSON of the expected form"

    def __init__(self, schema: type[_T]) -> None:
        self.lines = 0
        self.unreadable = 0
        self._decoder = msgspec.json.Decoder(schema)

    def records(self, lines: Iterable[bytes]) -> Iterator[_T]:
        """Yield the records of all valid lines."""
        for line in filter(bytes.strip, lines):
            self.lines += 1
            try:
                record = self._check(self._decoder.decode(line))
            except JSON_ERRORS:
                record = None
            if record is None:
                self.unreadable += 1
            else:
                yield record

    @abstractmethod
    def _check(self, record: _T) -> _T | None:
        """Return the record to yield; None if it is invalid."""
