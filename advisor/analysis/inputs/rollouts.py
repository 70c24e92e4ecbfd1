"""Limits a repeated analysis to the time since the last rollout of new settings.

What happened under earlier settings says nothing about the present ones, and its advice may have been applied.
"""

from collections.abc import Mapping
from dataclasses import replace
from typing import Final, NamedTuple

import msgspec

from advisor.analysis.inputs.loading import LoadedInput
from advisor.knowledge.versions import is_other_release
from advisor.signals.observations import Observations
from advisor.signals.settings import get_known_values

_MAX_DISTANCE_SECONDS: Final = 900.0
"""How far a process start may lie from the report that shows its settings: users update arguments separately."""


class SettingsHistory(NamedTuple):
    """The known settings of the last report, and the Unix time of the report that showed the last change."""

    values: Mapping[str, float]
    changed_at: float | None = None
    version: str | None = None


NO_HISTORY: Final = SettingsHistory({})


def start_at_last_rollout(loaded: LoadedInput, history: SettingsHistory, min_scrapes: int) -> LoadedInput:
    """Return the input without the time before its last rollout, once `min_scrapes` scrapes have followed it."""
    observed, whole = loaded.observed, loaded.info.window
    assert isinstance(observed, Observations)
    settings = observed.settings(whole)
    now = get_known_values(settings)
    has_changed = any(now.get(name, value) != value for name, value in history.values.items())
    has_changed |= bool(history.version and settings.version and is_other_release(history.version, settings.version))
    seen = whole.end if has_changed else history.changed_at
    rollouts = list(observed.rollouts)
    if seen is not None:
        distances = {start: abs(start - seen) for start in observed.starts}
        near = [start for start, distance in distances.items() if distance <= _MAX_DISTANCE_SECONDS]
        rollouts += sorted(near, key=distances.__getitem__)[:1]
    if not rollouts:
        return loaded
    recent = observed.since_rollout(max(rollouts), min_scrapes)
    info = msgspec.structs.replace(loaded.info, window=recent.whole() or whole)
    return replace(loaded, observed=recent, info=info, timeline=recent.timeline(), starts=recent.slowest_starts())
