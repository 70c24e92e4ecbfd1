"""Failures in the fields of lines below error level, where an operator logs the status that it writes.

Such a field is a state and not an error: it holds until the same field is logged without the failure. It counts only
if nothing else in a paste states a cause, since an error or an Event is the more direct evidence.
"""

import re
from collections.abc import Iterator
from typing import Any, Final

from msgspec import structs

from advisor.model.inputs.source_data import LogRecord
from advisor.reasons.matching import Match, find_quoted_message
from advisor.sources.logs.operator_log import as_text

_NO_STATE: Final = re.compile(r"(?i:old|previous|last|current|stacktrace$|spec$|entrypoint$|msg$)")
"""The beginnings of the names of fields that have an earlier state, the user's own text, or the message itself."""
_MAX_DEPTH: Final = 5
_WRAPPING: Final = ": "
"""Go and Kubernetes put this between an error and its cause; texts without it are not searched, which is quicker."""


def find_cause(text: str) -> Match | None:
    """Return the pattern of a text that states a known cause, and not only a symptom."""
    match = find_quoted_message(text)
    return None if match is None or match.is_symptom or match.is_vague else match


class LoggedStates:
    """The failure in each field of each object, by the last line that has that field."""

    def __init__(self) -> None:
        self._failures: dict[tuple[str, str, str], dict[str, LogRecord]] = {}
        self._field_names: set[bytes] = set()  # of the fields that have had a failure, as JSON has them

    def may_change(self, line: bytes) -> bool:
        """Whether a line of JSON has to be decoded: it may have a failure, or end one."""
        has_wrapping = b": " in line and line.count(b": ") > line.count(b'": ')
        return has_wrapping or (bool(self._failures) and any(name in line for name in self._field_names))

    def add(self, record: LogRecord, fields: dict[str, Any]) -> bool:
        """Add the fields of a line, whose object and time the record has; return whether one has a failure."""
        known = self._failures.pop(_get_key(record), {})
        failures = {name: text for name, value in fields.items() if (text := _find_failure(name, value))}
        known = {name: earlier for name, earlier in known.items() if name not in fields}
        known |= {name: structs.replace(record, detail=text) for name, text in failures.items()}
        if known:
            self._failures[_get_key(record)] = known
        self._field_names.update(f'"{as_text(name)}":'.encode() for name in failures)
        return bool(failures)

    def forget(self, record: LogRecord) -> None:
        """Drop the state of an object that was deleted."""
        self._failures.pop(_get_key(record), None)

    def list_failures(self) -> list[LogRecord]:
        """Return the latest failure of each object that has one; its text is neither masked nor cut."""
        return [max(own.values(), key=lambda record: record.time) for own in self._failures.values()]


def _get_key(record: LogRecord) -> tuple[str, str, str]:
    return record.controller, record.namespace, record.name


def _find_failure(name: str, value: object) -> str:
    """Return the first text within a field that states a known cause; "" without one."""
    for text in _list_texts({name: value}, _MAX_DEPTH):
        match = find_cause(text) if _WRAPPING in text else None
        # A field may quote what a user's program was refused, which says nothing about the operator.
        if match is not None and not match.stops_operator:
            return text
    return ""


def _list_texts(tree: object, depth: int) -> Iterator[str]:
    if isinstance(tree, str):
        yield as_text(tree)
    elif depth and isinstance(tree, dict):
        yield from _list_texts([value for name, value in tree.items() if not _NO_STATE.match(name)], depth)
    elif depth and isinstance(tree, list):
        for item in tree:
            yield from _list_texts(item, depth - 1)
