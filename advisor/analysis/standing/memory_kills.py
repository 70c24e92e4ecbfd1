"""Remembers the last kill of the operator for memory.

An operator that was killed during a burst uses little memory afterwards, and the kill soon leaves the analysed time.
But the next such burst will kill it again, unless its limit has risen.
"""

from collections.abc import Iterable, Iterator
from datetime import datetime, timedelta
from typing import Final

from advisor.model.advice import MemoryKill
from advisor.model.reason import Reason, ReasonKind
from advisor.signals.observations import Observations

_KEPT_SECONDS: Final = timedelta(days=7).total_seconds()
"""A weekly load has come again by then."""


def follow_memory_kill(
    earlier: MemoryKill | None, reasons: Iterable[Reason], observed: Observations, now: float
) -> MemoryKill | None:
    """Return the latest kill at a known limit; None if there was none within `_KEPT_SECONDS`."""
    # Of two records of one kill, the earlier one stays: the Pod may have been resized since.
    kills = [*filter(None, [earlier]), *_list_kills(reasons, observed)]
    recent = (kill for kill in kills if now - kill.time < _KEPT_SECONDS)
    return max(recent, key=lambda kill: kill.time, default=None)


def _list_kills(reasons: Iterable[Reason], observed: Observations) -> Iterator[MemoryKill]:
    for reason in reasons:
        if reason.kind is not ReasonKind.OPERATOR_OOM_KILLED:
            continue
        time = datetime.fromisoformat(reason.last_seen).timestamp()
        pods = (name.rpartition("/")[2] for name in reason.objects)
        limits = [limit for pod in pods if (limit := observed.find_memory_limit(pod, time))]
        if limits:
            yield MemoryKill(time=time, limit_bytes=max(limits))
