"""Calls that an admission webhook did not answer and that passed all the same, and the operator's part in them.

With ``failurePolicy: Ignore`` the API server admits an object when its call to the webhook fails. The client gets 201
and no message, so only the server's counter shows it. That counter covers all clients and operations
(kubernetes/apiserver, pkg/admission/metrics/metrics.go).

Suppose that 30 of a webhook's 100 calls fail open between two reads, and the calls take 250 s together. That is enough
time for 30 timeouts. If the operator's creations took 200 s meanwhile, four fifths of the calls can have been its own,
and so can 24 of those that failed. If its creations took 2 s, they have not waited for this webhook.
"""

import math
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from advisor.knowledge.defaults import MIN_WEBHOOK_TIMEOUT_SECONDS
from advisor.model.server_failures import UncheckedCalls
from advisor.model.signal import Window
from advisor.signals.metrics.server_events import MAX_PAUSE_SECONDS, Coverage, Rise, Run, list_runs
from advisor.signals.metrics.server_parts import CREATE, Calls, attribute_to_creations, sum_calls

_MIN_TIMED_OUT_SECONDS: Final = 0.8 * MIN_WEBHOOK_TIMEOUT_SECONDS
"""Below the shortest timeout, since one read can have a call's failure and only the next one its time."""


class OwnCreations(NamedTuple):
    """The operator's scrapes, with its creations and workers in each interval between them."""

    times: Sequence[float]
    calls: Sequence[Calls]
    slow_counts: Sequence[float]  # the creations that can have lasted as long as the shortest timeout
    workers: Sequence[float]

    def select(self, span: Window) -> dict[int, Calls]:
        """Return the creations of a span by the index of their interval; one at its edge counts in part."""
        first = max(0, bisect_right(self.times, span.start) - 1)
        last = min(len(self.calls), bisect_left(self.times, span.end))
        selected = {}
        for index in range(first, last):
            start, end = self.times[index], self.times[index + 1]
            if self.calls[index].number and self.calls[index].seconds:
                common_seconds = min(end, span.end) - max(start, span.start)
                selected[index] = self.calls[index].scale(common_seconds / (end - start))
        return selected


def count_own_timeouts(failures: Iterable[Rise], own: OwnCreations) -> dict[float, float]:
    """Return the operator's creations that can have timed out and failed open, by the scrape that has counted them.

    One creation can skip several webhooks, so the webhook with most such calls counts.
    """
    by_interval: dict[int, dict[str, float]] = {}
    for failure in failures:
        for index, number in _spread(failure, own).items():
            by_webhook = by_interval.setdefault(index, {})
            by_webhook[failure.name] = by_webhook.get(failure.name, 0.0) + number
    return {
        own.times[index + 1]: min(max(by_webhook.values()), own.slow_counts[index])
        for index, by_webhook in by_interval.items()
    }


def find_unchecked_calls(failures: Iterable[Rise], own: OwnCreations, coverage: Coverage) -> Iterator[UncheckedCalls]:
    """Yield each webhook's runs of calls that failed open."""
    for run in list_runs(failures):
        immediate_count = sum(failure.number for failure in run.rises if _is_immediate(failure))
        yield UncheckedCalls(
            webhook=run.name,
            since=run.span.start,
            until=run.span.end,
            count=math.ceil(run.number),
            is_over=coverage.last_read - run.span.end >= MAX_PAUSE_SECONDS,
            is_immediate=immediate_count > run.number / 2.0,
            own_count=_count_own(run, own),
            is_lower_bound=not coverage.is_complete(run),
        )


def _count_own(run: Run, own: OwnCreations) -> int | None:
    """Return the operator's creations among the timeouts of a run; None if none is shown, but some are possible."""
    if own_count := round(sum(count_own_timeouts(run.rises, own).values())):
        return own_count
    was_observed = bool(own.calls) and own.times[0] < run.span.end and own.times[-1] > run.span.start
    if not was_observed:
        return None
    for failure in run.rises:
        leaves_no_trace = _is_immediate(failure) or not failure.calls
        if _spread(failure, own) or (leaves_no_trace and own.select(failure.span)):
            return None
    return 0


def _is_immediate(failure: Rise) -> bool:
    """Whether the calls were timed, and too quick for timeouts. A webhook without a ready Pod fails immediately."""
    calls = sum_calls(failure.calls.values())
    return calls.seconds < _MIN_TIMED_OUT_SECONDS * min(failure.number, calls.number)


def _spread(failure: Rise, own: OwnCreations) -> dict[int, float]:
    """Divide the operator's share of some timeouts among its intervals, by the time that their creations took.

    If a rollout lies between the two reads, the side with more workers gets them. Otherwise a step back would be
    charged with the timeouts that it has ended.
    """
    creations = own.select(failure.span)
    own_seconds = attribute_to_creations(failure.calls.get(CREATE, Calls()), sum_calls(creations.values()))
    slow = {index: calls for index, calls in creations.items() if own.slow_counts[index]}
    if _is_immediate(failure) or not slow or own_seconds < _MIN_TIMED_OUT_SECONDS:
        return {}
    own_number = failure.number * own_seconds / sum_calls(failure.calls.values()).seconds
    most_workers = max(own.workers[index] for index in slow)
    weights = {index: calls.seconds for index, calls in slow.items() if own.workers[index] == most_workers}
    total_weight = sum(weights.values())
    return {index: own_number * weight / total_weight for index, weight in weights.items()}
