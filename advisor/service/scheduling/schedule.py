"""Decides when each operator is analysed; has no clock, threads or randomness.

Times are seconds of a monotonic clock. Call ``take`` and ``overrun`` again at ``next_deadline``.
"""

import math
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from advisor.service.configuration.settings import ScheduleSettings
from advisor.sources.net.backoff import double_pause

_FIRST_SPREAD_SECONDS: Final = 60.0
_FIRST_SPREAD_RATIO: Final = 0.1
"""First analyses are spread over this part of the interval, but at most `_FIRST_SPREAD_SECONDS`."""
MAX_COLLECTING_SECONDS: Final = 360.0
"""Enough for a Prometheus to find a new target, and to scrape it four times at its default interval of a minute."""
_COLLECTING_PAUSE_SECONDS: Final = 30.0


@dataclass(slots=True)
class TargetState:
    """Schedule state of one operator; times are of the schedule's clock.

    `is_held` is true until all threads of its last analysis have ended. `failures` are consecutive; `retry_seconds`
    limits the pause after them.
    """

    due: float
    limit_seconds: float
    running_since: float | None = None
    is_held: bool = False
    last_duration_seconds: float | None = None
    failures: int = 0
    is_leaving: bool = False
    retry_seconds: float | None = None
    is_hurried: bool = False  # its next analysis starts as soon as the running one has ended
    new_until: float = -math.inf  # until then, its source may only need more time for a first diagnosis


class Schedule:
    """Decides which analyses start; the caller owns clock and threads.

    A started analysis ends with ``ended`` or, at its time limit, with ``overrun``; this frees its slot. The next one of
    the same operator waits for ``released``. ``rules`` may be replaced; ``random`` returns numbers from 0 to 1.
    """

    def __init__(self, rules: ScheduleSettings, random: Callable[[], float]) -> None:
        self.rules = rules
        self._random = random
        self._targets: dict[str, TargetState] = {}

    def add(self, name: str, now: float, limit_seconds: float, retry_seconds: float | None = None) -> None:
        """Schedule an operator, or update the limits of a known one."""
        known = self._targets.get(name)
        if known is not None:
            known.limit_seconds, known.retry_seconds, known.is_leaving = limit_seconds, retry_seconds, False
            return
        spread = min(_FIRST_SPREAD_SECONDS, _FIRST_SPREAD_RATIO * self.rules.interval_seconds)
        if len(self._targets) < self.rules.at_a_time:
            # There is a free slot for each of the first operators, so they start without delay.
            spread = 0.0
        self._targets[name] = TargetState(
            now + spread * self._random(),
            limit_seconds,
            retry_seconds=retry_seconds,
            new_until=now + MAX_COLLECTING_SECONDS,
        )

    def remove(self, name: str) -> None:
        """Remove an operator; its running analysis is forgotten when it ends."""
        target = self._targets.get(name)
        if target is not None:
            target.is_leaving = True
            self._forget(name)

    def hurry(self, name: str, now: float) -> None:
        """Make an operator's next analysis due now."""
        target = self._targets.get(name)
        if target is not None:
            target.due, target.is_hurried = now, target.running_since is not None

    def take(self, now: float) -> tuple[str, ...]:
        """Start the due analyses that have a slot, longest overdue first."""
        free = self.rules.at_a_time - sum(target.running_since is not None for target in self._targets.values())
        waiting = sorted(
            (target.due, name) for name, target in self._targets.items() if _is_ready(target) and target.due <= now
        )
        chosen = tuple(name for _, name in waiting[: max(0, free)])
        for name in chosen:
            target = self._targets[name]
            target.running_since, target.is_held = now, True
        return chosen

    def ended(self, name: str, now: float, *, is_ok: bool, lacks_samples: bool = False) -> bool:
        """Record the end of an analysis; False if its result must be dropped.

        A new operator that ``lacks_samples`` is analysed again soon. These further attempts count as one failure, so
        that they neither lengthen later pauses nor raise an alert.
        """
        target = self._targets.get(name)
        if target is None or target.running_since is None:
            return False
        self._end(target, now, is_ok=is_ok)
        soon = now + _COLLECTING_PAUSE_SECONDS
        has_own_retry = not is_ok and target.retry_seconds is not None
        if is_ok and not lacks_samples:
            target.new_until = -math.inf
        elif lacks_samples and not has_own_retry and now < target.new_until and soon < target.due:
            target.due, target.failures = soon, min(1, target.failures)
        return not target.is_leaving

    def overrun(self, now: float) -> tuple[str, ...]:
        """Fail the analyses over their time limit, and return their operators."""
        late = [
            (name, target)
            for name, target in self._targets.items()
            if target.running_since is not None and now - target.running_since >= target.limit_seconds
        ]
        for _, target in late:
            self._end(target, now, is_ok=False)
        return tuple(name for name, _ in late)

    def released(self, name: str) -> None:
        """Record that an analysis has no running threads any more."""
        target = self._targets.get(name)
        if target is not None:
            target.is_held = False
            self._forget(name)

    def next_deadline(self) -> float | None:
        """Return when to call again at the latest; None if only an event matters."""
        running = [target for target in self._targets.values() if target.running_since is not None]
        deadlines = [(target.running_since or 0.0) + target.limit_seconds for target in running]
        if len(running) < self.rules.at_a_time:
            deadlines += [target.due for target in self._targets.values() if _is_ready(target)]
        return min(deadlines, default=None)

    def state(self, name: str) -> TargetState | None:
        """Return the state of an operator; None if it is not scheduled."""
        target = self._targets.get(name)
        return None if target is None or target.is_leaving else target

    def _end(self, target: TargetState, now: float, *, is_ok: bool) -> None:
        began = now if target.running_since is None else target.running_since
        target.running_since = None
        target.last_duration_seconds = now - began
        target.failures = 0 if is_ok else target.failures + 1
        interval = self.rules.interval_seconds
        pause = double_pause(interval, max(interval, self.rules.longest_pause_seconds), target.failures)
        if target.failures and target.retry_seconds is not None:
            pause = min(interval, target.retry_seconds)
        jitter = self.rules.jitter_ratio * (2.0 * self._random() - 1.0)
        # The interval runs from start to start; after a failure the pause starts at the end.
        due = max(now, (began if is_ok else now) + pause * (1.0 + jitter))
        target.due, target.is_hurried = now if target.is_hurried else due, False

    def _forget(self, name: str) -> None:
        target = self._targets[name]
        if target.is_leaving and target.running_since is None and not target.is_held:
            del self._targets[name]


def _is_ready(target: TargetState) -> bool:
    return target.running_since is None and not target.is_held and not target.is_leaving
