"""How much of the operator's request time an admission webhook or a priority level can account for.

The API server's series cover all its clients, and do not say whose requests were slow. So a part gets at most its mean
time for each request of the operator, and nothing if the operator's requests were too quick to have passed through it.
"""

from collections.abc import Iterable, Mapping, Sequence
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
_MINOR_SHARE: Final = 0.25
"""Beside a webhook that takes four times as much, one is not worth naming."""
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


def attribute_to_creations(webhook: Calls, creations: Calls) -> float:
    """Return the seconds that the operator's creations can have spent in a webhook's calls for creations."""
    return _attribute(webhook, creations, _MIN_POD_SHARE)


class WebhookCalls(NamedTuple):
    """The calls of all clients to one webhook."""

    name: str
    is_mutating: bool | None
    calls: ByOperation


def select_webhooks(webhooks: Iterable[WebhookCalls], own: ByOperation) -> tuple[float, list[WebhookCalls]]:
    """Return the seconds of the operator's requests that webhooks account for, and those webhooks, the largest first.

    The series do not say which resources a webhook sees, so all that fit are returned. If none does, it is the busiest.
    """
    ranked = sorted(
        ((_attribute_to_webhooks([webhook], own), webhook) for webhook in webhooks),
        key=lambda entry: (entry[0], sum_calls(entry[1].calls.values()), entry[1].name),
        reverse=True,
    )
    if not ranked or not (largest := ranked[0][0]):
        return 0.0, [webhook for _, webhook in ranked[:1]]
    min_seconds = _MINOR_SHARE * largest
    # Minor mutating ones can add up; minor validating ones run in the time of a larger one.
    minor = [(seconds, webhook) for seconds, webhook in ranked if 0.0 < seconds < min_seconds and webhook.is_mutating]
    chosen = [webhook for seconds, webhook in ranked if seconds >= min_seconds]
    if sum(seconds for seconds, _ in minor) >= min_seconds:
        chosen += [webhook for _, webhook in minor]
    return max(largest, _attribute_to_webhooks(chosen, own)), chosen


def _attribute_to_webhooks(webhooks: Sequence[WebhookCalls], own: ByOperation) -> float:
    """Return the seconds that the operator's requests have spent in some webhooks, if they pass through all."""

    def attribute(operation: str, requests: Calls, min_share: float) -> float:
        # Mutating ones are called in turn, and validating ones at the same time (kubernetes/apiserver,
        # pkg/admission/plugin/webhook/{mutating,validating}/dispatcher.go).
        in_turn, together = 0.0, 0.0
        for webhook in webhooks:
            seconds = _attribute(webhook.calls.get(operation, Calls()), requests, min_share)
            if webhook.is_mutating:
                in_turn += seconds
            else:
                together = max(together, seconds)
        return min(requests.seconds, in_turn + together)

    creations, updates = own.get(CREATE, Calls()), own.get(UPDATE, Calls())
    if any("" in webhook.calls for webhook in webhooks):  # earlier releases did not record the operation
        return attribute("", sum_calls((creations, updates)), _MIN_POD_SHARE)
    in_updates = attribute(UPDATE, updates, min_share=1.0)
    in_creations = attribute(CREATE, creations, _MIN_POD_SHARE)
    # What slows updates as much as creations, such as etcd or a queue, is not these webhooks.
    common_seconds = creations.number * Calls(updates.seconds - in_updates, updates.number).mean_seconds
    has_other_callers = any(webhook.calls.get(CREATE, Calls()).number > creations.number for webhook in webhooks)
    slack = 1.0 if has_other_callers else _EXCESS_SLACK
    return in_updates + min(in_creations, slack * max(0.0, creations.seconds - common_seconds))


def _attribute(part: Calls, own: Calls, min_share: float) -> float:
    """Return a part's seconds in the operator's requests, of which at least a share would pass through it."""
    min_seconds = part.mean_seconds * min(part.number, min_share * own.number)
    if min_seconds > _TOLERANCE * own.seconds:
        return 0.0
    return min(own.seconds, part.mean_seconds * min(part.number, own.number))
