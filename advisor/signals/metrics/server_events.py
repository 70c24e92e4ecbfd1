"""Groups the rises of the API server's counters of rare events into runs, and finds the levels that reject.

Such a counter covers all clients. Suppose that two priority levels reject 300 and 4 requests while the operator gets
280 answers 429. Only the first can account for those, so only it is named. Without any such answer, neither is.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import groupby, pairwise
from typing import Final, NamedTuple

from advisor.model.server_failures import LevelRejections
from advisor.model.signal import Window
from advisor.signals.metrics.server_parts import ByOperation
from advisor.signals.samples.curves import Curve

MAX_PAUSE_SECONDS: Final = 300.0
"""A run is over after this time without an event. It allows for several API servers that are read in turn."""
_MIN_OWN_REJECTIONS: Final = 5
"""Fewer answers 429 are noise, since the client repeats such a request by itself."""
_MIN_EXPLAINED_SHARE: Final = 0.5
"""A level must have rejected this share of the operator's answers 429. The two are not read at the same instant."""


class Rise(NamedTuple):
    """The events of one webhook or priority level between two reads of one API server."""

    name: str
    span: Window
    number: float
    calls: ByOperation  # of a webhook, also those that were answered


class Run(NamedTuple):
    """Rises of one webhook or priority level at all API servers, without a long pause."""

    name: str
    span: Window
    rises: list[Rise]

    @property
    def number(self) -> float:
        """All its events."""
        return sum(rise.number for rise in self.rises)


class Coverage(NamedTuple):
    """When the API servers were read."""

    spans: Sequence[Window]  # from the first to the last read of each
    can_lack_servers: bool

    @property
    def last_read(self) -> float:
        """When any server was last read."""
        return max((span.end for span in self.spans), default=0.0)

    def is_complete(self, run: Run) -> bool:
        """Whether every server was read both before and after a run, so that none of its events can be missing."""
        is_enclosed = all(span.start <= run.span.start and run.span.end <= span.end for span in self.spans)
        return is_enclosed and not self.can_lack_servers


def list_rises(name: str, curve: Curve) -> Iterator[Rise]:
    """Yield the intervals between samples in which a counter has risen."""
    for (start, end), (before, after) in zip(pairwise(curve.times), pairwise(curve.totals), strict=True):
        if after > before:
            yield Rise(name, Window(start, end), after - before, calls={})


def list_runs(rises: Iterable[Rise]) -> Iterator[Run]:
    """Yield the runs of each name in order of time."""
    ordered = sorted(rises, key=lambda rise: (rise.name, rise.span.start))
    for name, (first, *later) in groupby(ordered, key=lambda rise: rise.name):
        members, end = [first], first.span.end
        for rise in later:
            if rise.span.start - end >= MAX_PAUSE_SECONDS:
                yield Run(name, Window(members[0].span.start, end), members)
                members = []
            members.append(rise)
            end = max(end, rise.span.end)
        yield Run(name, Window(members[0].span.start, end), members)


def find_rejections(
    rises: Iterable[Rise], count_own: Callable[[Window], float], coverage: Coverage
) -> Iterator[LevelRejections]:
    """Yield the runs of rejections that fit the operator's answers 429, which ``count_own`` counts in a window."""
    for run in list_runs(rise for rise in rises if count_own(rise.span)):
        own_count = count_own(run.span)
        if own_count >= _MIN_OWN_REJECTIONS and run.number >= _MIN_EXPLAINED_SHARE * own_count:
            yield LevelRejections(
                level=run.name,
                since=run.span.start,
                until=run.span.end,
                count=round(run.number),
                own_count=round(own_count),
                is_lower_bound=not coverage.is_complete(run),
            )
