"""The true phases of an incident: which faults were active when, and which causes are right then."""

import itertools
import re
from collections import Counter
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final

import msgspec

from lab.shift.plan import RESTART, ROLLOUT, WAKE, Happening
from lab.shift.waits import Request

BACKLOG: Final = "backlog"
"""Stands for the fault in a phase without one."""
_BUSY: Final = "workers-saturated"
_RETRIES: Final = "error-retries"
_STOPPED: Final = "operator-fails"
_INITIAL_LIST: Final = "resync-load"
_SLOW_SERVER: Final = "api-server-slow"
_SLOW_WRITE_SECONDS: Final = 0.1
"""Twice the usual mean. Without a fault, writes take that long if the host lacks CPU."""
_NEAR_SHARE: Final = 0.8
"""The product sees each change a little later, so a phase with nearly the most waiting counts too."""


class TruePhase(msgspec.Struct):
    """A time without a change of the active faults, and without a rollout."""

    since: float
    until: float
    causes: dict[str, tuple[str, ...]]
    """The right codes of each active fault, the oldest first."""
    pattern: str = ""
    """Matches a right headline; if it is given, codes do not count."""

    def find_fault(self, code: str | None, headline: str) -> str | None:
        """Return the newest active fault that a statement names, None if it is false."""
        for name, codes in reversed(self.causes.items()):
            if re.search(self.pattern, headline) if self.pattern else code in codes:
                return name
        return None

    @property
    def is_served(self) -> bool:
        """Whether the operator runs, and nothing fails or waits for its retry."""
        return not any(_RETRIES in codes or _STOPPED in codes for codes in self.causes.values())


def divide_into_phases(
    since: float, until: float, faults: Sequence[Happening], happenings: Sequence[Happening]
) -> list[TruePhase]:
    """Divide an incident by its faults and by the rollouts, restarts and wake-ups among the happenings."""
    # A load, such as a sweep, makes a backlog but is no fault.
    faults = sorted((fault for fault in faults if fault.causes != (_BUSY,)), key=lambda fault: fault.since)
    starts = [happening.since for happening in happenings if happening.name in (ROLLOUT, RESTART)]
    starts += [fault.until for fault in faults if _STOPPED in fault.causes]
    wakes = [happening.since for happening in happenings if happening.name == WAKE]
    changes = {*starts, *wakes, *(time for fault in faults for time in (fault.since, fault.until))}

    def list_backlog_causes(time: float) -> tuple[str, ...]:
        """A new process queues all objects; after failed writes, they wait until something ends their back-off."""
        cleared = max((one for one in (*starts, *wakes) if one <= time), default=0.0)
        has_restarted = any(since <= start <= time for start in starts)
        has_back_offs = any(_RETRIES in fault.causes and cleared < fault.until <= time for fault in faults)
        return (_BUSY, *[_INITIAL_LIST] * has_restarted, *[_RETRIES] * has_back_offs)

    phases: list[TruePhase] = []
    for begin, end in itertools.pairwise([since, *sorted(time for time in changes if since < time < until), until]):
        active = {fault.name: fault.causes for fault in faults if fault.since <= begin < fault.until}
        causes = active or {BACKLOG: list_backlog_causes(begin)}
        if phases and phases[-1].causes == causes and begin not in starts:
            phases[-1].until = end
        else:
            phases.append(TruePhase(begin, end, causes))
    return phases


def add_slow_host(phases: Sequence[TruePhase], measure_write_seconds: Callable[[float, float], float]) -> None:
    """Make a slow API server right for each backlog during which it was slow, although the driver did nothing."""
    for phase in phases:
        if BACKLOG in phase.causes and measure_write_seconds(phase.since, phase.until) >= _SLOW_WRITE_SECONDS:
            phase.causes[BACKLOG] += (_SLOW_SERVER,)


def has_one_cause(phases: Sequence[TruePhase]) -> bool:
    """Whether an incident has only a backlog, or only one fault with the backlog that it leaves."""
    names = [name for phase in phases for name in phase.causes]
    return set(names) <= {*names[:1], BACKLOG}


def list_main_causes(phases: Sequence[TruePhase], late: Sequence[Request]) -> list[str]:
    """Return the right codes of the fault, or of the backlog, under which the late requests waited most."""
    by_fault, most = Counter[str](), 0.0
    for phase in phases:
        turns = (turn for request in late for turn in request.turns)
        seconds = sum(max(0.0, min(turn.until, phase.until) - max(turn.since, phase.since)) for turn in turns)
        by_fault.update(dict.fromkeys(phase.causes, round(seconds)))
        most = max(most, seconds)
    main = (codes for phase in phases for name, codes in phase.causes.items() if by_fault[name] >= _NEAR_SHARE * most)
    return sorted({code for codes in main for code in codes})


def read_stated_phases(folder: Path, start: float) -> list[TruePhase]:
    """Read ``phases.json``, which states what the driver did not plan: from minute, to minute, and a pattern."""
    if not (path := folder / "phases.json").exists():
        return []
    return [
        TruePhase(start + 60.0 * since, start + 60.0 * until, {BACKLOG if BACKLOG in pattern else pattern: ()}, pattern)
        for since, until, pattern in msgspec.json.decode(path.read_bytes(), type=list[tuple[float, float, str]])
    ]
