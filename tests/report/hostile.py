"""A report with injection attempts in every untrusted text."""

from typing import Final, TypeVar

import msgspec

from advisor.model.inputs.source_data import ReadNote
from advisor.model.report import Report

TAG: Final = "<script>alert(1)</script><img src=x onerror=alert(1)>\"'><!--"
LINK: Final = "[a](https://evil.example) www.evil.example @octocat #1 `b` **c** | d\n# e"
TEXT: Final = f"{TAG} {LINK}"

Value = TypeVar("Value")


def hostile(report: Report) -> Report:
    """Return the report with `TEXT` in every free-text field."""
    changed = hostile_value(report)
    source = msgspec.structs.replace(changed.source, notes=(ReadNote(where=TEXT, message=TEXT),))
    return msgspec.structs.replace(changed, source=source)


def hostile_value(value: Value) -> Value:
    """Replace all free text; keep enumerations, units, times and numbers."""
    if type(value) is str:
        return TEXT
    if isinstance(value, tuple):
        return tuple(map(hostile_value, value))
    if isinstance(value, dict):
        return {f"{key} {TEXT}" if type(key) is str else key: hostile_value(item) for key, item in value.items()}
    if isinstance(value, msgspec.Struct):
        kept = {"schema", "unit", "quality", "quantity", "since", "until"}
        changes = {
            field: hostile_value(getattr(value, field)) for field in value.__struct_fields__ if field not in kept
        }
        return msgspec.structs.replace(value, **changes)
    return value
