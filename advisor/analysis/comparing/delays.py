"""Judges a change by the operator delay of similar loads before and after it.

1. Of similar loads on one side, the last stands for all. One that met an outage or a slow API server does not count.
2. A load before and a load after form a pair if they are similar. Two that have no such partner also form one if their
   sizes cannot explain the result: the delay fell although the load grew, or rose although it shrank.
3. A pair decides if its load is the busiest that ran before the change, or if its delay moved and misses the objective
   on one side. So ordinary requests do not call a change harmless before the sweep that it was made for has come.
   After a late load, a pair that stayed in time does not show that the change did nothing, however busy it is.
4. Of several that decide, the one with the largest change of total waiting gives the verdict.
"""

from collections.abc import Iterable, Iterator, Sequence
from itertools import product
from typing import NamedTuple

from advisor.analysis.options import ComparisonRules
from advisor.model.incident import DelayOrigin, LoadDelay
from advisor.model.results.comparison import DelayChange, Trend
from advisor.signals.requests.sizes import size_load


class DelayVerdict(NamedTuple):
    """All pairs of loads, the one that decides, and the busiest load before the change."""

    pairs: tuple[DelayChange, ...]
    deciding: DelayChange | None
    awaited: LoadDelay | None

    @property
    def has_risen(self) -> bool:
        """Whether the verdict is that the delay rose."""
        return self.deciding is not None and self.deciding.trend is Trend.WORSE


def judge_delays(before: Sequence[LoadDelay], after: Sequence[LoadDelay], rules: ComparisonRules) -> DelayVerdict:
    """Compare the loads before a change with those after it."""
    origin = choose_origin(before)
    earlier = select_latest((load for load in before if load.origin is origin), rules)
    later = select_latest((load for load in after if load.origin is origin), rules)
    pairs = tuple(_make_pairs(earlier, later, rules))
    awaited = find_busiest(earlier)
    deciding = [pair for pair in pairs if awaited is not None and _can_decide(pair, awaited, rules)]
    if any(load.is_late for load in earlier):
        deciding = [pair for pair in deciding if pair.trend is not Trend.SAME or pair.before.is_late]
    return DelayVerdict(pairs, max(deciding, key=_rank, default=None), awaited)


def has_always_risen(before: Sequence[LoadDelay], after: Sequence[LoadDelay], rules: ComparisonRules) -> bool:
    """Whether the delay rose with a change, and no earlier trial of the same load since then says the opposite."""
    if (deciding := judge_delays(before, after, rules).deciding) is None or deciding.trend is not Trend.WORSE:
        return False
    repeats = (load for load in after if is_similar(load, deciding.after, rules))
    return all(_judge_trend(deciding.before, load, rules) is not Trend.BETTER for load in repeats)


def choose_origin(loads: Iterable[LoadDelay]) -> DelayOrigin:
    """Return the origin by which a side is judged; an estimate from metrics is not comparable with a measurement."""
    has_requests = any(load.origin is DelayOrigin.REQUESTS for load in loads)
    return DelayOrigin.REQUESTS if has_requests else DelayOrigin.METRICS


def find_busiest(loads: Sequence[LoadDelay]) -> LoadDelay | None:
    """Return the load with the most arrivals at a time; a number of reconciles only if no arrivals are known."""
    origin = choose_origin(loads)
    candidates = (load for load in loads if load.origin is origin)
    return max(candidates, key=lambda load: (load.kind is not None, size_load(load), load.count), default=None)


def select_latest(loads: Iterable[LoadDelay], rules: ComparisonRules) -> list[LoadDelay]:
    """Return the last one of similar loads, in order of time.

    A load that was cut off gives way to an earlier complete one, unless it had already waited clearly longer.
    """
    kept: list[LoadDelay] = []
    trials = (load for load in loads if not load.is_disturbed)
    for load in sorted(trials, key=lambda load: (load.until, load.is_complete, load.delay_seconds)):
        similar = [other for other in kept if is_similar(other, load, rules)]
        says_less = not load.is_complete and any(
            other.is_complete and _judge_trend(other, load, rules) is not Trend.WORSE for other in similar
        )
        if not says_less:
            kept = [*(other for other in kept if other not in similar), load]
    return kept


def is_similar(first: LoadDelay, second: LoadDelay, rules: ComparisonRules) -> bool:
    """Whether two loads have the same kind of request, and agree in each measure of their size."""
    return _is_same_kind(first, second) and size_load(first).is_similar(size_load(second), rules.load_factor)


def _is_same_kind(first: LoadDelay, second: LoadDelay) -> bool:
    return first.origin is second.origin and first.kind is second.kind


def _make_pairs(
    earlier: Sequence[LoadDelay], later: Sequence[LoadDelay], rules: ComparisonRules
) -> Iterator[DelayChange]:
    similar = [(old, new) for old, new in product(earlier, later) if is_similar(old, new, rules)]
    paired = [load for pair in similar for load in pair]
    for old, new in similar:
        yield DelayChange(before=old, after=new, trend=_judge_trend(old, new, rules))
    for old, new in product(earlier, later):
        if old in paired or new in paired or not _is_same_kind(old, new):
            continue
        trend = _judge_trend(old, new, rules)
        if trend in (Trend.BETTER, Trend.WORSE):
            yield DelayChange(before=old, after=new, trend=trend)


def _judge_trend(old: LoadDelay, new: LoadDelay, rules: ComparisonRules) -> Trend:
    if _waits_longer(new, old, rules):
        return Trend.WORSE
    if _waits_longer(old, new, rules):
        return Trend.BETTER
    if old.is_complete and new.is_complete and is_similar(old, new, rules):
        return Trend.SAME
    return Trend.UNKNOWN


def _waits_longer(load: LoadDelay, other: LoadDelay, rules: ComparisonRules) -> bool:
    """Whether a load waited longer than another, beyond noise and beyond what more work explains."""
    # The delay of an incomplete load is a minimum, and waiting grows faster than the load does.
    if not other.is_complete or not size_load(other).is_as_large(size_load(load), rules.load_factor):
        return False
    more_work = max(1.0, size_load(load).pods_per_second / size_load(other).pods_per_second)
    expected_seconds = other.typical_seconds * more_work
    noise_seconds = max(rules.delay_tolerance * expected_seconds, rules.least_delay_seconds)
    return load.typical_seconds > expected_seconds + noise_seconds


def _can_decide(pair: DelayChange, busiest: LoadDelay, rules: ComparisonRules) -> bool:
    if pair.trend is Trend.UNKNOWN:
        return False
    has_moved = pair.trend is not Trend.SAME
    misses_objective = pair.before.is_late or pair.after.is_late
    is_same_measure = (pair.before.kind is None) == (busiest.kind is None)
    is_as_busy = size_load(pair.before).peak_per_second * rules.load_factor >= size_load(busiest).peak_per_second
    return (has_moved and misses_objective) or (is_same_measure and is_as_busy)


def _rank(pair: DelayChange) -> tuple[bool, bool, float]:
    """Rank a pair: a change before none, requests before reconciles, and then by the change of total waiting."""
    difference = abs(pair.after.typical_seconds - pair.before.typical_seconds)
    count = min(pair.before.count, pair.after.count)
    return pair.trend is not Trend.SAME, pair.before.kind is not None, difference * count
