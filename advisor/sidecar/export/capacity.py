"""Whether the sidecar keeps up with the platform, and which of its limits to raise if it does not."""

import math
from collections.abc import Iterator
from typing import Final

from advisor.model.formatting import format_age
from advisor.model.results.checks import Check, Link, Outcome
from advisor.sidecar.process import SelfView
from advisor.sidecar.settings import Settings

_BEHIND_SECONDS: Final = 5.0
"""Half of the default objective: a smaller lag cannot make a prompt operator seem late."""
_CAUGHT_UP_SECONDS: Final = 2.0
_REPORTED_SECONDS: Final = 900.0
"""A blind time is reported for as long as the recording has it."""
_LOG_LAG_SECONDS: Final = 60.0
"""Object changes wait this long for the log; after that, the waits by priority are wrong."""
_MEMORY_STEP_MEBIBYTES: Final = 64
_HEADROOM: Final = 1.5
"""From present use to the sidecar's own limit, and from that to its container's."""


class Overload:
    """The times in which the watches are too far behind to measure requests, in Unix seconds.

    Attributes:
        since: when the present lag began; None while the sidecar keeps up.
        total_seconds: the length of all such times.
    """

    def __init__(self) -> None:
        self.since: float | None = None
        self.total_seconds = 0.0
        self._peak_seconds = 0.0
        self._seen_at = -math.inf

    def update(self, now: float, lag_seconds: float) -> None:
        """Note the largest lag of any watch."""
        if lag_seconds < (_BEHIND_SECONDS if self.since is None else _CAUGHT_UP_SECONDS):
            self.since = None
            return
        self.since = min(now - lag_seconds, self.since or math.inf)
        self.total_seconds += max(0.0, now - max(self.since, self._seen_at))
        self._peak_seconds, self._seen_at = max(lag_seconds, self.get_peak_seconds(now)), now

    def get_peak_seconds(self, now: float) -> float:
        """Return the largest lag of a recent overload; 0 without one."""
        return self._peak_seconds if now - self._seen_at <= _REPORTED_SECONDS else 0.0


def check_capacity(own: SelfView, peak_lag_seconds: float, settings: Settings) -> Check:
    """Check lag and memory. Earlier releases read checks too, and would refuse a link that they do not know."""
    if problems := list(_list_problems(own, peak_lag_seconds, settings)):
        texts, fixes = zip(*problems, strict=True)
        return Check(Link.WATCHER, Outcome.FAILED, " ".join(texts), " ".join(fixes))
    return Check(Link.WATCHER, Outcome.OK, f"The {_name(settings)} keeps up, and has enough memory.")


def _name(settings: Settings) -> str:
    return "sidecar" if settings.is_injected else "watcher"


def _list_problems(own: SelfView, peak_lag_seconds: float, settings: Settings) -> Iterator[tuple[str, str]]:
    name = _name(settings)

    def advise(values: str, options: str) -> str:
        return f"Inject it with {options}." if settings.is_injected else f"Set {values}."

    if peak_lag_seconds:
        text = (
            f"The {name} fell up to {format_age(peak_lag_seconds)} behind the changes of objects, "
            "so the operator delay of that time is only estimated from metrics."
        )
        yield text, advise("watcher.resources.requests.cpu=1, and no lower CPU limit", "--cpu=1")
    if own.is_log_behind and (lag_seconds := own.log_lag_seconds or 0.0) >= _LOG_LAG_SECONDS:
        text = f"The {name} is {format_age(lag_seconds)} behind the operator's log, so errors and load by key are late."
        yield (
            text,
            advise("watcher.cpuBudget=1 and watcher.resources.requests.cpu=1", "--cpu=1 --sidecar-arg=--cpu-budget=1"),
        )
    if own.memory_share < 1.0:
        used_mebibytes = max(own.resident_bytes, settings.memory_limit_bytes) >> 20
        limit = _MEMORY_STEP_MEBIBYTES * math.ceil(_HEADROOM * used_mebibytes / _MEMORY_STEP_MEBIBYTES)
        container = f"{_HEADROOM * limit:.0f}Mi"
        text = (
            f"The {name} has reached its memory limit of {settings.memory_limit_bytes >> 20} MiB, and keeps only "
            f"{own.memory_share:.0%} of the usual log lines and object changes. It still measures every request."
        )
        values = f"watcher.memoryLimit={limit} and watcher.resources.limits.memory={container}"
        yield text, advise(values, f"--memory={container}")
