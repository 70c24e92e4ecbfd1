"""Remembers the last kill of the operator for a lack of memory, and the last for a lack of CPU to answer its probe.

An operator that was killed during a burst needs little afterwards, and the kill soon leaves the analysed time. But the
next such burst will kill it again, unless its limit has risen.
"""

from collections.abc import Iterable, Iterator
from datetime import datetime, timedelta
from typing import Final, TypeVar

from advisor.model.advice import MemoryKill, SlowProbe
from advisor.model.reason import Reason, ReasonKind
from advisor.model.setting_table import SettingName
from advisor.signals.observations import Observations

_KEPT_SECONDS: Final = timedelta(days=7).total_seconds()
"""A weekly load has come again by then."""
_RISK_KEPT_SECONDS: Final = timedelta(hours=1).total_seconds()
"""A probe that has killed nothing yet is only kept so that the advice does not come and go near its threshold."""
_Kill = TypeVar("_Kill", bound=MemoryKill | SlowProbe)


def follow_memory_kill(
    earlier: MemoryKill | None, reasons: Iterable[Reason], observed: Observations, now: float
) -> MemoryKill | None:
    """Return the latest kill at a known limit; None if there was none within `_KEPT_SECONDS`."""
    kept = [] if earlier is None else [earlier]
    return _find_latest([*kept, *_list_memory_kills(reasons, observed)], now)


def follow_slow_probe(earlier: SlowProbe | None, found: Iterable[SlowProbe], now: float) -> SlowProbe | None:
    """Return the latest kill by a slow probe, or the latest risk of one.

    Nothing could show that an unknown limit has risen, so a probe at such a limit counts only while it is seen.
    """
    kept = [] if earlier is None or earlier.limit_cores is None else [earlier]
    probes = [*kept, *(probe for probe in found if probe.limit_cores is not None or probe.time >= now)]
    latest = _find_latest(probes, now)
    if latest is None:
        return None
    # A risk does not shorten the memory of a kill at the same limit.
    kills = (probe for probe in probes if probe.has_killed and probe.limit_cores == latest.limit_cores)
    if (kill := _find_latest(kills, now)) is not None:
        return kill
    return latest if now - latest.time < _RISK_KEPT_SECONDS else None


def _find_latest(kills: Iterable[_Kill], now: float) -> _Kill | None:
    # Of two records of one kill, the first one stays: the Pod may have been resized since.
    recent = (kill for kill in kills if now - kill.time < _KEPT_SECONDS)
    return max(recent, key=lambda kill: kill.time, default=None)


def _list_memory_kills(reasons: Iterable[Reason], observed: Observations) -> Iterator[MemoryKill]:
    for reason in reasons:
        if reason.kind is not ReasonKind.OPERATOR_OOM_KILLED:
            continue
        time = datetime.fromisoformat(reason.last_seen).timestamp()
        pods = (name.rpartition("/")[2] for name in reason.objects)
        limits = [limit for pod in pods if (limit := observed.find_pod_limit(SettingName.MEMORY, pod, time))]
        if limits:
            yield MemoryKill(time=time, limit_bytes=max(limits))
