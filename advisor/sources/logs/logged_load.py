"""The load that a log shows by itself: each controller's facts, and its busiest objects with their names and times.

Rates need a log of a minute or more, since a poll or a burst takes seconds. The exception is a loop, which fills
`kubectl logs --tail=1000` in less: 300 reconciles of one object in 20 s are a load, but 30 are a cluster's start.
"""

from collections import defaultdict
from collections.abc import Sequence
from typing import Final, NamedTuple

from msgspec.structs import replace

from advisor.model.inputs.facts import ControllerFacts
from advisor.model.inputs.work import HotKeyLimits
from advisor.model.signal import Window
from advisor.model.signals import KeyLoad
from advisor.signals.objects.log_signals import LogDigest
from advisor.signals.work.history import KeyTotals

_MIN_SECONDS: Final = 60.0
MIN_LOOP_SECONDS: Final = 10.0
"""The events of many Pods cause reconciles as dense as those of a loop, but only for a few seconds. Assumed."""
_MAX_SECONDS: Final = 24 * 3600.0
"""Means over a longer time say nothing about any load."""
_MIN_RECONCILES: Final = 20
_MAX_KEYS: Final = 20
_LIMITS: Final = HotKeyLimits()


class LoggedLoad(NamedTuple):
    """The reconciles in a log; ``controllers`` is empty if they give no rates."""

    window: Window
    controllers: dict[str, ControllerFacts]
    keys: tuple[KeyLoad, ...] = ()  # the busiest first


def measure_load(digest: LogDigest, window: Window, *, has_every_reconcile: bool) -> LoggedLoad:
    """Return the load in a log that covers ``window``.

    KubeRay logs every reconcile. Another operator may log only those that fail or change something. Its log can prove a
    loop, but gives neither the share of errors nor the workers' busy time.
    """
    totals = digest.totals(window)
    keys = digest.work.list_keys(totals, window, _MAX_KEYS)
    looping = [key for key in keys if _is_looping(key, window)]
    if looping and window.seconds < MIN_LOOP_SECONDS:
        return LoggedLoad(window, {})
    has_rates = has_every_reconcile and _MIN_SECONDS <= window.seconds <= _MAX_SECONDS
    if not has_rates and not looping:
        return LoggedLoad(window, {})

    by_controller = defaultdict[str, list[KeyTotals]](list)
    for key, own in totals.items():
        by_controller[key.controller].append(own)
    controllers = {}
    for name, own_keys in by_controller.items():
        facts = _count_reconciles(own_keys, window)
        if name and (facts.counted_reconciles or 0) >= _MIN_RECONCILES:
            controllers[name] = _add_outcomes(facts, own_keys, window) if has_every_reconcile else facts
    return LoggedLoad(window, controllers, tuple(key for key in keys if key.controller in controllers))


def _is_looping(key: KeyLoad, window: Window) -> bool:
    """Whether an object is reconciled more often than timers and its own new Pods explain."""
    if window.seconds >= _MIN_SECONDS:
        return key.hot_share is not None or key.reconciles >= _LIMITS.hot_key_per_second * window.seconds
    min_reconciles = _LIMITS.hot_key_loop_per_second * max(window.seconds, MIN_LOOP_SECONDS)
    return key.reconciles >= min_reconciles and not key.pods_created


def _count_reconciles(keys: Sequence[KeyTotals], window: Window) -> ControllerFacts:
    count = round(sum(key.reconciles for key in keys))
    return ControllerFacts(
        distinct_keys=len(keys), counted_reconciles=count, reconciles_per_second=count / window.seconds
    )


def _add_outcomes(facts: ControllerFacts, keys: Sequence[KeyTotals], window: Window) -> ControllerFacts:
    """Add the errors and the time of a controller's reconciles."""
    count = facts.counted_reconciles or 1
    facts = replace(facts, error_ratio=min(1.0, sum(key.errors for key in keys) / count))
    busy_seconds = sum(key.busy_seconds for key in keys)
    if busy_seconds <= 0.0:
        return facts
    return replace(
        facts,
        active_workers_mean=busy_seconds / window.seconds,
        reconcile_seconds_mean=busy_seconds / count,
        hottest_key_share=max(key.busy_seconds for key in keys) / busy_seconds,
    )
