"""Finds an object on which an operator works without a pause until its log ends, which suggests a loop.

Eighty reconciles of one object in the last 20 s of a log are such a streak. They are too few to prove a loop, since
the start of many Pods looks the same for a while. Polls make no streak, because they pause for `_PAUSE_SECONDS` or
more. Neither do the retries of an error, whose pauses soon grow beyond that.
"""

import math
from dataclasses import dataclass
from typing import Final

from advisor.model.finding import FindingCode
from advisor.model.formatting import format_age
from advisor.model.hint import Hint
from advisor.model.inputs.source_data import LogRecord, Subject
from advisor.model.inputs.work import HotKeyLimits
from advisor.sources.logs.logged_load import MIN_LOOP_SECONDS
from advisor.sources.logs.ray.log_lines import quote_line

_PAUSE_SECONDS: Final = 2.0
"""KubeRay's shortest timer, that of a RayService."""
_LIMITS: Final = HotKeyLimits()
_MAX_QUOTED_CHARACTERS: Final = 150


@dataclass(slots=True)
class _Streak:
    """The reconciles of one object since its last pause, or the repetitions of one line about it; Unix times."""

    name: str
    first: float
    last: float
    count: int = 0
    reconcile_id: str = ""  # of the latest reconcile; "" for a repeated line
    has_new_pods: bool = False

    @property
    def is_suspicious(self) -> bool:
        """Whether it has the rate of a hot object. A streak of a few seconds needs many more repetitions."""
        seconds = self.last - self.first
        if self.has_new_pods or seconds <= 0.0:
            return False
        if seconds < MIN_LOOP_SECONDS:
            return self.count >= _LIMITS.hot_key_loop_per_second * MIN_LOOP_SECONDS
        return self.count >= max(_LIMITS.fewest_reconciles, _LIMITS.hot_key_per_second * seconds)


class Streaks:
    """The streaks of one log, whose lines are added in order; those that have ended are dropped."""

    def __init__(self) -> None:
        self._streaks: dict[tuple[str, ...], _Streak] = {}
        self._dropped_at = -math.inf

    def add_record(self, record: LogRecord) -> None:
        """Add a line of a reconcile."""
        if not record.name or not record.reconcile_id:
            return
        path = f"{record.namespace}/{record.name}" if record.namespace else record.name
        streak = self._extend((record.controller, path), f"{record.controller} {path}", record.time)
        streak.has_new_pods |= record.subject is Subject.POD_CREATED
        if record.reconcile_id != streak.reconcile_id:
            streak.reconcile_id = record.reconcile_id
            streak.count += 1

    def add_line(self, name: str, content: str, time: float) -> None:
        """Add a line that names an object, but no reconcile; ``content`` is all of it but its time."""
        self._extend((content,), name, time).count += 1

    def find_hint(self, where: str, other_end: float) -> Hint | None:
        """Return the hint of the longest suspicious streak that lasts until the log ends, if there is one.

        ``other_end`` is the Unix time of the last of the log's other lines.
        """
        end = max((other_end, *(streak.last for streak in self._streaks.values())))
        suspicious = (streak for streak in self._select_lasting(end).values() if streak.is_suspicious)
        streak = max(suspicious, key=lambda streak: (bool(streak.reconcile_id), streak.count), default=None)
        if streak is None:
            return None
        name = quote_line(streak.name, _MAX_QUOTED_CHARACTERS)
        often = f"{streak.count:,} times in {format_age(streak.last - streak.first)}"
        if streak.reconcile_id:
            seen = f"the operator reconciles {name} {often}, until the log ends"
            doubt = "an object that is starting or changing can look the same for a while"
            next_step = "give the log of the next few minutes too, which shows whether that goes on"
        else:
            seen = f"the operator logs the same line about {name} {often}, until the log ends"
            doubt = "the lines lack controller-runtime's fields, by which reconciles are counted"
            next_step = (
                "give the operator's metrics, which count its reconciles: `kuberay-advisor analyze --scrape URL`"
            )
        return Hint(FindingCode.HOT_KEY, where, seen, f"that suggests a loop, but {doubt}", next_step)

    def _extend(self, key: tuple[str, ...], name: str, time: float) -> _Streak:
        if abs(time - self._dropped_at) >= _PAUSE_SECONDS:
            self._streaks = self._select_lasting(time)
            self._dropped_at = time
        streak = self._streaks.get(key)
        if streak is None or time - streak.last >= _PAUSE_SECONDS:
            streak = self._streaks[key] = _Streak(name, time, time)
        streak.last = time
        return streak

    def _select_lasting(self, time: float) -> dict[tuple[str, ...], _Streak]:
        return {key: streak for key, streak in self._streaks.items() if abs(time - streak.last) < _PAUSE_SECONDS}
