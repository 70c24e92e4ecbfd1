"""Counts the operator delay by interval of time, in a form that can be added up. Charts and shares in time read this.

A page may show two weeks, which hold too many requests to read one by one. So the record stores a summary for each
interval. Percentiles of several intervals cannot be added up, but histograms can. Each interval therefore counts its
requests in logarithmic buckets, eight for each doubling of the delay.

The intervals exist at four resolutions, and each request is counted once at each resolution. A reader takes the finest
resolution that reaches back far enough with 480 intervals, or else the coarsest (`choose_resolution_seconds`).

Suppose that a RayJob waited 40 s, and its wait ended at second 1,000. It is counted in the interval of 15 s that starts
at 990, in that of 2 minutes at 960, in that of 10 minutes at 600, and in that of an hour at 0. Its bucket is number 43,
because 8 * log2(40) is 42.6. A percentile that falls into this bucket is read as 2 ** (43 / 8) = 41.5 s, or as the
interval's longest delay if that is less.
"""

import math
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final, NamedTuple, TypeVar

import msgspec

from advisor.analysis.inputs.recent_delay import DelayRange
from advisor.delay.measure import LateWait
from advisor.model.incident import Category, CategoryShare, Delay, DelayOrigin, Objective, Request
from advisor.model.signal import Window
from advisor.service.record.values import DelayChart, DelayHistory
from advisor.signals.requests.estimate import sum_late_seconds

RESOLUTIONS_SECONDS: Final = (15, 120, 600, 3600)
"""The lengths of the intervals. Each delay is counted once at each length, so that a chart of two weeks can read 336
rows of an hour, and does not have to add up 80,000 rows of 15 s."""
MAX_INTERVALS: Final = 480
"""A chart takes the finest resolution that gives at most this many intervals.

A chart that reaches back more than 80 hours takes intervals of an hour, however many these are. The timeline that is
kept with an incident is made coarser when it has more than this many intervals (`timelines.join_timelines`).

The record also keeps only this many intervals of each resolution except the coarsest. So intervals of 15 s reach back
2 hours, those of 2 minutes 16 hours, and those of 10 minutes 80 hours.
"""
_BUCKETS_PER_DOUBLING: Final = 8
"""With eight buckets for each doubling of the delay, a percentile is within 4.5% of its true value. That does not hold
for delays below a millisecond, which all share one bucket."""
_MIN_BUCKET_SECONDS: Final = 0.001
"""A shorter delay is counted in the bucket of one millisecond, because a delay of zero has no logarithm."""
_MIXED_LIMITS: Final = (0.0, 0.0)
"""The `Interval.limits` of an interval whose requests were judged by different objectives. No objective allows a delay
of 0 s, so such an interval never passes as judged by the present objective."""

_Key = TypeVar("_Key")


class Interval(msgspec.Struct, omit_defaults=True):
    """The operator delay in one interval of time.

    A request is counted once, in the interval in which its longest wait ended. Delays are counted in logarithmic
    buckets: bucket n has the delays of about 2 ** (n / 8) seconds.
    """

    requests: dict[Category, int] = {}  # the number of requests in each category
    late: dict[Category, int] = {}  # how many of these requests waited longer than the objective allows
    late_end_count: int = 0  # how many of the late clean-ups are ends of jobs
    delays: dict[int, int] = {}  # the number of these requests in each bucket
    waiting: dict[int, int] = {}  # the requests that still waited at the interval's end, by bucket of their delay then
    longest_seconds: float = 0.0  # the longest delay in `delays` and `waiting`
    estimated_seconds: float = 0.0  # the part of the interval for which only metrics show the delay
    late_seconds: float = 0.0  # the part of `estimated_seconds` in which a request would have been late
    low_seconds: float = 0.0  # metrics give the delay as a range; this is the highest lower end in the interval
    high_seconds: float = 0.0  # the highest upper end of that range
    # The `delay_seconds` and `seconds_per_pod` of the objective that decided what is late. They are both 0 if the
    # interval has counts that were judged by different values of these two. A change of the objective alone leaves the
    # stored counts and their limits as they are. None if nothing was judged, or an earlier release has stored it.
    limits: tuple[float, float] | None = None

    def add(self, other: "Interval") -> None:
        """Add another interval, or another part of the same interval, to this one.

        Counts and lengths of time are summed. Of the longest delay and the range from metrics, the larger values stay.
        If the two intervals were judged by different objectives, `limits` becomes (0, 0). An interval whose `limits`
        are None takes those of the other.
        """
        if other.limits is not None:
            has_other_objective = self.limits is not None and self.limits != other.limits
            self.limits = _MIXED_LIMITS if has_other_objective else other.limits
        _add_counts(self.requests, other.requests)
        _add_counts(self.late, other.late)
        self.late_end_count += other.late_end_count
        _add_counts(self.delays, other.delays)
        _add_counts(self.waiting, other.waiting)
        self.estimated_seconds += other.estimated_seconds
        self.late_seconds += other.late_seconds
        self.longest_seconds = max(self.longest_seconds, other.longest_seconds)
        self.low_seconds = max(self.low_seconds, other.low_seconds)
        self.high_seconds = max(self.high_seconds, other.high_seconds)

    def make_delay(self, objective: Objective) -> Delay | None:
        """Return how well the objective was met in this interval.

        If the interval has any request, the result is the share of its requests that were in time, and metrics are
        ignored. Otherwise it is the share of the time in which, by the metrics, a request would have been in time.
        Return None if the interval has neither requests nor metrics.

        Requests that only still waited at the interval's end (`waiting`) do not count as requests here. The counts of
        late requests are taken as they were stored, and are not judged again by ``objective``.
        """
        request_count = sum(self.requests.values())
        if request_count:
            late_count = sum(self.late.values())
            return Delay(
                objective=objective,
                origin=DelayOrigin.REQUESTS,
                met_ratio=(request_count - late_count) / request_count,
                request_count=request_count,
                late_count=late_count,
                median_seconds=_find_percentile(self.delays, 0.5, self.longest_seconds),
                categories=tuple(self._list_category_shares()),
                late_end_count=self.late_end_count,
            )
        if not self.estimated_seconds:
            return None
        met_ratio = max(0.0, 1.0 - self.late_seconds / self.estimated_seconds)
        return Delay(objective=objective, origin=DelayOrigin.METRICS, met_ratio=met_ratio)

    def _list_category_shares(self) -> Iterator[CategoryShare]:
        for category in Category:
            request_count = self.requests.get(category)
            if request_count:
                late_count = self.late.get(category, 0)
                yield CategoryShare(category=category, request_count=request_count, late_count=late_count)


class IntervalRow(NamedTuple):
    """The operator delay in one interval, with the length and the start of that interval."""

    step_seconds: int  # the length, which is one of the resolutions; the name is part of the stored format
    start: int  # a Unix time, and a multiple of the length
    interval: Interval


class IntervalCounter:
    """Counts requests, and estimates from metrics, into the intervals of all four resolutions."""

    def __init__(self) -> None:
        self._intervals = defaultdict[tuple[int, int], Interval](Interval)  # by resolution and start

    def list_rows(self) -> list[IntervalRow]:
        """Return a row for each interval in which something was counted."""
        return [IntervalRow(resolution, start, interval) for (resolution, start), interval in self._intervals.items()]

    def add_request(self, request: Request, now: float, objective: Objective) -> None:
        """Count a request with its whole delay, in the interval of each resolution in which its longest wait ended.

        A wait that still goes on is taken to end at ``now``. A wait that ends exactly between two intervals belongs to
        the earlier interval. A request is not counted if it has never waited for the operator, or if it was cancelled
        before it became late.
        """
        if not objective.can_judge(request, now):
            return
        _, wait_end = request.get_longest_turn(now)
        delay_seconds = request.get_delay_seconds(now)
        is_late = objective.is_late(request, now)
        counted = Interval(
            requests={request.category: 1},
            late={request.category: 1} if is_late else {},
            late_end_count=1 if is_late and request.is_job_end else 0,
            delays={_get_bucket(delay_seconds): 1},
            longest_seconds=round(delay_seconds, 3),
            limits=_get_limits(objective),
        )
        for resolution in RESOLUTIONS_SECONDS:
            interval_start = (math.ceil(wait_end / resolution) - 1) * resolution
            self._intervals[resolution, interval_start].add(counted)

    def add_waiting(self, request: Request, window: Window) -> None:
        """Count a request as waiting in each interval that ends within ``window`` while the request waits.

        It is counted with its delay up to that interval's end. A request that waits from second 5 to second 40 is thus
        in the intervals that end at 15 and at 30, with 10 s and 25 s. Otherwise a chart would show no delay during an
        outage, in which no wait ends.

        The delay includes the request's earlier waits. But after its longest wait, the delay counts from 0 again. An
        interval that ends exactly at the end of the wait or of ``window`` is not counted. `_add_waiting_turn` has a
        limit for very long waits.
        """
        turns = request.list_turns(window.end)
        if not turns:
            return
        longest_turn = request.get_longest_turn(window.end)
        earlier_seconds = 0.0
        for start, end in turns:
            self._add_waiting_turn(Window(start, end), window, earlier_seconds)
            if (start, end) == longest_turn:
                # `add_request` shows the request's whole delay where its longest wait ends. If a short wait after that
                # carried the earlier delay along, the chart would show the same peak a second time.
                earlier_seconds = 0.0
            else:
                earlier_seconds = earlier_seconds + end - start

    def _add_waiting_turn(self, turn: Window, window: Window, earlier_seconds: float) -> None:
        """Count one wait of a request at each end of an interval that lies in both that wait and ``window``.

        ``earlier_seconds`` is the delay of the request's earlier waits, which is added. Of a very long wait, only the
        last 480 intervals of each resolution are counted. An interval's end counts if it is exactly at the begin of the
        wait or of ``window``, but not if it is exactly at the end of either.
        """
        for resolution in RESOLUTIONS_SECONDS:
            counted_since = max(turn.start, window.start, turn.end - MAX_INTERVALS * resolution)
            counted_until = min(turn.end, window.end)
            first_interval_end = math.ceil(counted_since / resolution) * resolution
            for interval_end in range(first_interval_end, math.ceil(counted_until), resolution):
                delay_seconds = earlier_seconds + interval_end - turn.start
                interval = self._intervals[resolution, interval_end - resolution]
                _add_counts(interval.waiting, {_get_bucket(delay_seconds): 1})
                interval.longest_seconds = max(interval.longest_seconds, round(delay_seconds, 3))

    def add_estimates(
        self, window: Window, late: Sequence[LateWait], ranges: Iterable[DelayRange], objective: Objective
    ) -> None:
        """Count a window in which only metrics show the delay.

        ``late`` has the times in which a request would have been late. ``ranges`` has the lowest and the highest
        possible delay between each two scrapes. Each interval gets the seconds that were observed, the seconds that
        were late, and the highest delay. Both ends of that delay are at least the time for which a wait in ``late`` had
        lasted by the end of the interval, or by its own end if that is sooner.
        """
        for interval, part in self._split_by_interval(window):
            waits = [wait for wait in late if wait.since < part.end and wait.until > part.start]
            # An operator that is down has no scrapes, and so no ranges. The delay is then the time since the wait
            # began.
            waited_seconds = round(max((min(wait.until, part.end) - wait.since for wait in waits), default=0.0), 3)
            estimate = Interval(
                estimated_seconds=part.seconds,
                late_seconds=sum_late_seconds(waits, part),
                low_seconds=waited_seconds,
                high_seconds=waited_seconds,
                limits=_get_limits(objective),
            )
            interval.add(estimate)
        for between_scrapes, low_seconds, high_seconds in ranges:
            within_window = Window(max(between_scrapes.start, window.start), min(between_scrapes.end, window.end))
            for interval, _ in self._split_by_interval(within_window):
                interval.add(Interval(low_seconds=round(low_seconds, 3), high_seconds=round(high_seconds, 3)))

    def _split_by_interval(self, window: Window) -> Iterator[tuple[Interval, Window]]:
        """Yield each interval that a window touches, at all resolutions, with the part of the window that lies in it.

        Yield nothing for a window without length.
        """
        if window.seconds <= 0.0:
            return
        for resolution in RESOLUTIONS_SECONDS:
            for start in list_starts(window, resolution):
                part = Window(max(start, window.start), min(start + resolution, window.end))
                yield self._intervals[resolution, start], part


def list_starts(window: Window, resolution_seconds: int) -> range:
    """Return the starts of the intervals that a window touches: 30, 45 and 60 for the window 44 to 61, at 15 s."""
    first_start = math.floor(window.start / resolution_seconds) * resolution_seconds
    return range(first_start, math.ceil(window.end), resolution_seconds)


def choose_resolution_seconds(seconds: float) -> int:
    """Return the length of the intervals for a chart that reaches ``seconds`` back.

    That is the finest resolution with at most 480 intervals: 15 s for up to 2 hours, 120 s for up to 16 hours, and
    600 s for up to 80 hours. Any longer time gets 3,600 s.
    """
    for resolution in RESOLUTIONS_SECONDS:
        if seconds <= MAX_INTERVALS * resolution:
            return resolution
    return RESOLUTIONS_SECONDS[-1]


def sum_intervals(intervals: Iterable[Interval]) -> Interval:
    """Return a new interval with the counts of all the given intervals; an empty interval if there are none."""
    total = Interval()
    for interval in intervals:
        total.add(interval)
    return total


def make_chart(starts: range, by_start: Mapping[int, Interval], gaps: Iterable[Window]) -> DelayChart:
    """Return the chart of the delay in the intervals that begin at ``starts``.

    The percentiles of an interval include the requests that still waited at its end. An interval that is missing from
    ``by_start`` has None for all its values. ``gaps`` are the times in which the operator was not observed.
    """
    intervals = [by_start.get(start) or Interval() for start in starts]
    histograms = [(_count_served_and_waiting(interval), interval.longest_seconds) for interval in intervals]
    return DelayChart(
        bounds=tuple(float(starts.start + index * starts.step) for index in range(len(starts) + 1)),
        median_seconds=tuple(_find_percentile(counts, 0.5, longest) for counts, longest in histograms),
        p95_seconds=tuple(_find_percentile(counts, 0.95, longest) for counts, longest in histograms),
        longest_seconds=tuple(longest if counts else None for counts, longest in histograms),
        low_seconds=tuple(interval.low_seconds if interval.estimated_seconds else None for interval in intervals),
        high_seconds=tuple(interval.high_seconds if interval.estimated_seconds else None for interval in intervals),
        gaps=tuple(gaps),
    )


def _count_served_and_waiting(interval: Interval) -> Mapping[int, int]:
    """Return one histogram of the requests whose wait ended in an interval, and those that still waited at its end."""
    if not interval.waiting:
        return interval.delays
    return Counter(interval.delays) + Counter(interval.waiting)


def sum_judged(by_start: Mapping[int, Interval], objective: Objective) -> tuple[Interval, int | None]:
    """Add up the intervals since the objective was last changed.

    Find the last interval that another objective has judged, wholly or in part. Return the sum of the intervals after
    it, and its start. If there is no such interval, return the sum of all intervals and None. An objective that differs
    only in its ratio, such as 95%, counts as the same objective.

    The earlier intervals cannot be judged again by the present objective. Whether a request is late depends on its
    number of Pods, and an interval does not keep that number.
    """
    present_limits = _get_limits(objective)
    starts_with_other_objective = [
        start for start, interval in by_start.items() if interval.limits not in (None, present_limits)
    ]
    if not starts_with_other_objective:
        return sum_intervals(by_start.values()), None
    last_other_start = max(starts_with_other_objective)
    later_intervals = (interval for start, interval in by_start.items() if start > last_other_start)
    return sum_intervals(later_intervals), last_other_start


def make_history(chart: DelayChart, by_start: Mapping[int, Interval], objective: Objective) -> DelayHistory:
    """Return a chart of the delay together with its totals: the share of requests in time, and the 95th percentile.

    If the objective was changed within the chart's time, the totals cover only the intervals after that change. The
    chart itself stays whole. A change of only the objective's ratio, such as 95%, does not count (`sum_judged`).
    """
    total, last_other_start = sum_judged(by_start, objective)
    objective_since = None
    if last_other_start is not None:
        objective_since = chart.bounds[chart.bounds.index(last_other_start) + 1]
    p95_seconds = _find_percentile(total.delays, 0.95, total.longest_seconds)
    return DelayHistory(chart, total.make_delay(objective), p95_seconds, objective_since)


def _get_limits(objective: Objective) -> tuple[float, float]:
    """Return the two values of an objective that decide whether a single request is late.

    The objective's ratio, such as 95%, is not among them. It is applied only when the counts are read, so a new ratio
    does not invalidate the stored counts.
    """
    return objective.delay_seconds, objective.seconds_per_pod


def _add_counts(counts: dict[_Key, int], more: Mapping[_Key, int]) -> None:
    for key, count in more.items():
        counts[key] = counts.get(key, 0) + count


def _get_bucket(seconds: float) -> int:
    """Return the number of a delay's bucket: 0 for 1 s, 8 for 2 s, 16 for 4 s, and -8 for 0.5 s."""
    return round(_BUCKETS_PER_DOUBLING * math.log2(max(seconds, _MIN_BUCKET_SECONDS)))


def _find_percentile(counts: Mapping[int, int], share: float, longest_seconds: float) -> float | None:
    """Return the delay in seconds at a percentile of a histogram, such as the median for a ``share`` of 0.5.

    ``counts`` has the number of requests by bucket. The result is the middle of the percentile's bucket, but never more
    than ``longest_seconds``, the longest delay that really occurred. Return None for an empty histogram.

    The percentile's bucket is the first with which more than ``share`` of the requests are reached. So the median of
    two requests is the longer delay, and a ``share`` of 1 gives None.
    """
    remaining_count = share * sum(counts.values())
    for bucket in sorted(counts):
        remaining_count -= counts[bucket]
        if remaining_count < 0.0:
            return min(longest_seconds, round(math.exp2(bucket / _BUCKETS_PER_DOUBLING), 3))
    return None
