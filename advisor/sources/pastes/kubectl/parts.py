"""Results of the readers of kubectl's output, and a parser of kubectl's ages."""

import re
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any, Final

import msgspec

from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import ObjectId

AGE: Final = r"(?:(?:\d{1,5}[ydhms]){1,3}|<unknown>|<invalid>)"
"""As in kubernetes/apimachinery, pkg/util/duration."""
_UNIT_SECONDS: Final = {"y": 365 * 86400.0, "d": 86400.0, "h": 3600.0, "m": 60.0, "s": 1.0}


@dataclass(frozen=True, slots=True, kw_only=True)
class PastedObject:
    """One view of an object: a row, a description or a document. Its namespace and name may be unknown ("")."""

    change: ObjectChange
    has_ages: bool = False  # its times are negative seconds before it was printed, not Unix times
    is_listed: bool = False  # among others, so it may have nothing to do with Ray
    is_operator: bool = False  # by its labels or containers
    is_scheduled: bool = False
    has_started: bool = False  # whether a container has run
    has_status: bool = True
    latest: float | None = None  # the last Unix time that it names
    memory_limit_bytes: float | None = None
    labels: Mapping[str, str] = field(default_factory=dict)

    @property
    def subject(self) -> ObjectId:
        """Kind, namespace and name."""
        return ObjectId(self.change.kind, self.change.namespace, self.change.name)

    def with_fields(self, **fields: Any) -> "PastedObject":
        """Return the view with some fields of its change replaced."""
        return replace(self, change=msgspec.structs.replace(self.change, **fields))


@dataclass(frozen=True, slots=True, kw_only=True)
class PastedEvent:
    """One Event; times and names are as in `PastedObject`."""

    subject: ObjectId
    is_warning: bool
    reason: str
    message: str
    first: float | None = None
    last: float | None = None
    count: int = 1
    reporter: str = ""
    has_ages: bool = True
    is_listed: bool = False


def make_change(subject: ObjectId, time: float = 0.0, **fields: Any) -> ObjectChange:
    """Return an object as a list from the API server would show it."""
    return ObjectChange(t=time, event="EXISTING", **subject._asdict(), **fields)


def parse_age(age: str | None) -> float | None:
    """Return an age such as ``3d20h`` as negative seconds; None if it is unknown."""
    parts = re.findall(r"(\d+)([ydhms])", age or "")
    return -sum(int(number) * _UNIT_SECONDS[unit] for number, unit in parts) if parts else None
