"""Tells an admission webhook that fails some Pods from one that fails all.

Suppose that a webhook refuses a connection at 10:00:00 and at 10:00:40, and the operator creates a Pod in the same
namespace at 10:00:20. The failure is then intermittent, and "bring its server back" would be the wrong fix. A Pod in
another namespace shows nothing, since webhooks often leave namespaces out.
"""

import re
from bisect import bisect_left, bisect_right, insort
from collections.abc import Container, Iterable, Sequence
from dataclasses import replace
from typing import Final

from advisor.model.reason import ReasonKind
from advisor.reasons.component import Circumstance
from advisor.reasons.holds import INTERMITTENT_SECONDS, RETRY_SECONDS, SKEW_SECONDS, Hold

_FAILED_POD: Final = re.compile(r"Failed(?:To)?Create(?:Head|Worker)?Pod")


class Intermittence:
    """Compares the creations of Ray's Pods with the failed calls of webhooks."""

    def __init__(self) -> None:
        self._created: dict[str, list[float]] = {}  # sorted Unix times, by namespace

    def add_pod(self, namespace: str, time: float) -> None:
        """Note the creation of a Pod."""
        insort(self._created.setdefault(namespace, []), time)

    def find_webhooks(self, holds: Iterable[Hold]) -> set[str]:
        """Return the webhooks between whose latest failures a Pod was created; ``holds`` include those that ended."""
        failures: dict[tuple[str, str], list[Hold]] = {}
        shown_by_events = set()
        for hold in holds:
            webhook = _get_webhook(hold)
            if webhook and hold.circumstance is Circumstance.INTERMITTENT:
                shown_by_events.add(webhook)
            elif webhook and _FAILED_POD.search(hold.statement.text):
                failures.setdefault((webhook, hold.subject.namespace), []).append(hold)
        return shown_by_events | {
            webhook for (webhook, namespace), own in failures.items() if self._has_pod_between(own, namespace)
        }

    def _has_pod_between(self, holds: Sequence[Hold], namespace: str) -> bool:
        last = max(map(_get_last_failure, holds))
        recent_since = last - INTERMITTENT_SECONDS
        first = min(hold.first for hold in holds if _get_last_failure(hold) >= recent_since)
        since = max(first + SKEW_SECONDS, recent_since)
        times = self._created.get(namespace, [])
        return bisect_right(times, since) < bisect_left(times, last - SKEW_SECONDS)

    def forget_before(self, time: float) -> None:
        """Drop the creations from before any failure that can still wait for its retry."""
        oldest = time - RETRY_SECONDS
        self._created = {
            namespace: times[bisect_left(times, oldest) :]
            for namespace, times in self._created.items()
            if times[-1] >= oldest
        }


def mark_intermittent(hold: Hold, webhooks: Container[str]) -> Hold:
    """Return a hold with its circumstance, if it is a failed call of one of these webhooks."""
    return replace(hold, circumstance=Circumstance.INTERMITTENT) if _get_webhook(hold) in webhooks else hold


def _get_webhook(hold: Hold) -> str:
    if hold.match.kind is not ReasonKind.WEBHOOK_UNREACHABLE:
        return ""
    return dict(hold.match.values).get("webhook", "")


def _get_last_failure(hold: Hold) -> float:
    return hold.statement.at or hold.first
