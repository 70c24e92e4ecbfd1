"""How much of the operator's request time an admission webhook or a priority level can account for.

The API server's series cover all its clients, and do not say whose requests were slow. So a part gets at most its mean
time for each request of the operator, and nothing if the operator's requests were too quick to have passed through it.
"""

from collections.abc import Iterable, Mapping
from typing import Final, NamedTuple

CREATE: Final = "CREATE"
UPDATE: Final = "UPDATE"
OPERATIONS: Final = {"POST": CREATE, "PUT": UPDATE, "PATCH": UPDATE, "APPLY": UPDATE}
"""The operation that a webhook sees for each verb."""
_TOLERANCE: Final = 1.25
"""Operator and API server are not read at the same instant."""
_MIN_POD_SHARE: Final = 0.25
"""Pods among what KubeRay creates: each object has its Event, and a small RayJob has as many other objects as Pods."""
_EXCESS_SLACK: Final = 2.0
"""A Ray object's status takes longer to write than a Pod or an Event, so creations exceed updates by less than the
webhook's time. Where the operator can have made all its calls, the webhook's own total is the better figure."""
_MIN_LEVEL_SHARE: Final = 0.5
"""A level counts each of its requests, also one that did not wait. With fewer, it is not the operator's."""


class Calls(NamedTuple):
    """Total time and number of requests, or of calls to a webhook."""

    seconds: float = 0.0
    number: float = 0.0

    @property
    def mean_seconds(self) -> float:
        """The time of one; 0 without any."""
        return self.seconds / self.number if self.number else 0.0

    def scale(self, factor: float) -> "Calls":
        """Return more or fewer of the same calls."""
        return Calls(factor * self.seconds, factor * self.number)


ByOperation = Mapping[str, Calls]
"""Calls by `CREATE` and `UPDATE`; "" has the others, and those whose operation is not known."""


def sum_calls(parts: Iterable[Calls]) -> Calls:
    """Return the total of several kinds of calls."""
    return Calls(*map(sum, zip(*parts, strict=True)))


def sum_by_operation(parts: Iterable[tuple[str, Calls]]) -> ByOperation:
    """Return the total of each operation."""
    totals: dict[str, Calls] = {}
    for operation, calls in parts:
        totals[operation] = sum_calls((totals.get(operation, Calls()), calls))
    return totals


def attribute_to_level(level: ByOperation, own: ByOperation) -> float:
    """Return the seconds that the operator's requests have waited in a priority level."""
    waits = sum_calls(level.values())
    if waits.number < _MIN_LEVEL_SHARE * own.get(CREATE, Calls()).number:
        return 0.0
    return _attribute(waits, sum_calls(own.values()), min_share=1.0)


def attribute_to_webhook(webhook: ByOperation, own: ByOperation) -> float:
    """Return the seconds that the operator's requests have spent in a webhook."""
    creations, updates = own.get(CREATE, Calls()), own.get(UPDATE, Calls())
    if "" in webhook:  # earlier releases did not record the operation
        return _attribute(webhook[""], sum_calls((creations, updates)), _MIN_POD_SHARE)
    in_updates = _attribute(webhook.get(UPDATE, Calls()), updates, min_share=1.0)
    in_creations = _attribute(webhook.get(CREATE, Calls()), creations, _MIN_POD_SHARE)
    # What slows updates as much as creations, such as etcd or a queue, is not this webhook.
    common_seconds = creations.number * Calls(updates.seconds - in_updates, updates.number).mean_seconds
    has_other_callers = webhook.get(CREATE, Calls()).number > creations.number
    slack = 1.0 if has_other_callers else _EXCESS_SLACK
    return in_updates + min(in_creations, slack * max(0.0, creations.seconds - common_seconds))


def _attribute(part: Calls, own: Calls, min_share: float) -> float:
    """Return a part's seconds in the operator's requests, of which at least a share would pass through it."""
    min_seconds = part.mean_seconds * min(part.number, min_share * own.number)
    if min_seconds > _TOLERANCE * own.seconds:
        return 0.0
    return min(own.seconds, part.mean_seconds * min(part.number, own.number))
