"""Scores the standing recommendation: how often it changes, whether the sources agree, and what it achieves."""

import itertools
from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from lab.shift.channels import Said
from lab.shift.recurring.record import Interval, Round, size_by_demand
from lab.shift.recurring.rounds import ROUND_SECONDS, get_values
from lab.shift.table import Result

Values = Mapping[str, float]
History = list[tuple[float, Values]]
"""Each recommendation with the Unix time from which it stood."""
_MAX_CHANGES: Final = 1
_MAX_FACTOR: Final = 2.0
_CLOSE_SHARE: Final = 0.25
_CLOSE_SECONDS: Final = 2.0


def read_history(rounds: Sequence[Round], source: str, statements: Iterable[Said]) -> History:
    """Return what a source found the loads to need; a setting that it does not name keeps its first value."""
    first = get_values(rounds[0].settings)
    own = (said for said in statements if said.source == source and said.channel == "recommendation")
    return _drop_repeats(
        (said.time, {name: said.body["needed"].get(name, first[name]) for name in first}) for said in own
    )


def run_baseline(intervals: Sequence[Interval]) -> History:
    return _drop_repeats((one.time, {"concurrency": size_by_demand(one.time, intervals)}) for one in intervals)


def _drop_repeats(history: Iterable[tuple[float, Values]]) -> History:
    return [next(group) for _, group in itertools.groupby(history, key=lambda entry: entry[1])]


def judge_stability(rounds: Sequence[Round], history: History) -> Result:
    """Count the changes from the second sweep to the end of the shift."""
    if not history:
        return Result("no recommendation", False)
    count = sum(time > rounds[0].time + ROUND_SECONDS for time, _ in history)
    return Result(str(count), count <= _MAX_CHANGES)


def judge_agreement(rounds: Sequence[Round], first: History, second: History) -> Result:
    """Find the largest factor between two sources' values, when the round of the applied recommendation begins."""
    standing = [[values for time, values in history if time <= rounds[-2].time] for history in (first, second)]
    if not all(standing):
        return Result("no recommendation", False)
    one, other = (values[-1] for values in standing)
    factor, name = max((max(one[name] / other[name], other[name] / one[name]), name) for name in one)
    return Result(f"{factor:.3g} ({name})" if factor > 1.0 else "1", factor <= _MAX_FACTOR)


def judge_delay(tried: Round, generous: Round) -> Result:
    allowed_seconds = generous.delay_seconds + max(_CLOSE_SHARE * generous.delay_seconds, _CLOSE_SECONDS)
    text = f"{tried.delay_seconds:.1f} s against {generous.delay_seconds:.1f} s"
    return Result(text, tried.delay_seconds <= allowed_seconds)
