"""Detects keys that currently take most of a controller's worker time.

Only one worker at a time reconciles a key, and an event during its reconcile queues it again. So a key with long
reconciles or constant writes occupies one worker, and more workers do not help. The conditions are those of the finding
hot-key (docs/findings), over the last minute.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from functools import partial

from advisor.diagnosis.thresholds import Thresholds
from advisor.knowledge.logs import LOGGERS
from advisor.sidecar.keys.top_key_tracker import AgingTop
from advisor.sidecar.views import HotKey, Reconcile
from advisor.signals.objects.writers import find_main_writer
from advisor.simulator.queueing.types import NANOSECONDS_PER_SECOND, to_ns
from advisor.sources.kubernetes.kinds import ObservedObject, list_last_managers

_PANE_SECONDS = 2.5
_KIND_OF = {spec.controller: spec.key_field for spec in LOGGERS}
_KINDS = frozenset(_KIND_OF.values())
_LIMITS = Thresholds()
_WINDOW_SECONDS = 60.0
"""Window for the share of worker time."""
_RECENT_SECONDS = (10.0, 20.0)
"""A key must also lead over one of these shorter windows: the second one detects slower keys."""
_MIN_BUSY_WORKERS = 0.05
"""A key that keeps fewer workers busy is not a significant load."""
_MIN_PANES = 4
"""Panes of 2.5 s with reconciles in the last ten seconds; excludes the short burst of a starting cluster."""
_MIN_TURNS = 3
"""Reconciles needed for a comparison while other keys wait."""
_HOLD_SECONDS = 30.0
"""How long a key stays hot after it last met the conditions, so that a scrape each 30 s sees it."""
_make_top = partial(AgingTop, seconds=_WINDOW_SECONDS, pane_seconds=_PANE_SECONDS)


@dataclass(frozen=True, slots=True)
class RunningReconcile:
    """A reconcile in progress.

    Attributes:
        seen: Unix time until which it certainly ran: its last line, or now if the log has exact ends.
    """

    controller: str
    key: str
    began: float
    seen: float


@dataclass(slots=True)
class _Heat:
    """Unix times at which a key became hot, and last met the conditions."""

    since: float
    last: float


@dataclass(slots=True)
class _Controller:
    """Recent reconciles of one controller, and its hot keys."""

    busy: AgingTop = field(default_factory=_make_top)
    runs: AgingTop = field(default_factory=_make_top)
    hot: dict[str, _Heat] = field(default_factory=dict)


@dataclass(slots=True)
class _Work:
    """Worker time of a controller over a window, in nanoseconds."""

    seconds: float
    by_key: dict[str, int]
    whole: int

    def share(self, key: str) -> float:
        return self.by_key.get(key, 0) / self.whole if self.whole > 0 else 0.0

    def workers(self, key: str) -> float:
        return self.by_key.get(key, 0) / NANOSECONDS_PER_SECOND / self.seconds


class HotKeys:
    """Detects hot keys of all controllers in bounded memory; not thread-safe.

    All times are those of the operator's log.
    """

    def __init__(self) -> None:
        self._controllers = defaultdict[str, _Controller](_Controller)
        self._writers = _Writers()

    def add(self, reconcile: Reconcile) -> None:
        """Add an ended reconcile."""
        controller = self._controllers[reconcile.controller]
        controller.busy.add_span(reconcile.began, reconcile.ended, reconcile.key)
        controller.runs.add(reconcile.ended, reconcile.key, 1)

    def observe_update(self, now: float, observed: ObservedObject) -> None:
        """Add an update of an object; ignores kinds that are not reconciled."""
        if observed.kind in _KINDS:
            self._writers.add(now, observed)

    def view(
        self, now: float, running: Iterable[RunningReconcile] = (), waiting: Mapping[str, int] | None = None
    ) -> tuple[HotKey, ...]:
        """Return the hot keys: the current one of each controller, and those that were hot recently.

        Args:
            now: Unix time up to which the log has been read.
            running: reconciles in progress.
            waiting: number of other keys by controller that have been ready for longer than a second, without those
                blocked by their own reconcile. Without a controller's number, a single long reconcile does not make a
                key hot, since others may take as long.
        """
        running_by: dict[str, list[RunningReconcile]] = {}
        for reconcile in running:
            running_by.setdefault(reconcile.controller, []).append(reconcile)
        hot_keys: list[HotKey] = []
        for name in sorted({*self._controllers, *running_by}):
            controller = self._controllers[name]
            in_progress = running_by.get(name, [])
            others_wait = waiting is None or waiting.get(name, 1) > 0
            work = self._work(controller, now, _WINDOW_SECONDS, in_progress)
            hottest = self._hottest(controller, now, work, in_progress, others_wait=others_wait)
            if hottest is not None:
                controller.hot.setdefault(hottest, _Heat(now, now)).last = now
            controller.hot = {
                key: heat for key, heat in controller.hot.items() if 0.0 <= now - heat.last < _HOLD_SECONDS
            }
            hot_keys += [
                HotKey(
                    controller=name,
                    key=key,
                    writer=self._writers.find(_KIND_OF.get(name, ""), key, now),
                    busy_share=work.share(key),
                    since=heat.since,
                )
                for key, heat in controller.hot.items()
            ]
        return tuple(sorted(hot_keys, key=lambda hot_key: (hot_key.since, hot_key.controller, hot_key.key)))

    @staticmethod
    def _work(controller: _Controller, now: float, seconds: float, running: list[RunningReconcile]) -> _Work:
        since = controller.busy.since(now, seconds)
        by_key, whole = controller.busy.sums(since)
        for reconcile in running:
            busy = to_ns(max(0.0, min(reconcile.seen, now) - max(reconcile.began, since)))
            by_key[reconcile.key] = by_key.get(reconcile.key, 0) + busy
            whole += busy
        return _Work(now - since, by_key, whole)

    def _hottest(
        self, controller: _Controller, now: float, work: _Work, running: list[RunningReconcile], *, others_wait: bool
    ) -> str | None:
        """Return the key with most worker time, if it also leads in a recent window."""
        key = max(work.by_key, key=lambda key: work.by_key[key], default=None)
        if key is None or work.share(key) < _LIMITS.hot_key_share:
            return None
        since = controller.busy.since(now, _RECENT_SECONDS[0])
        is_burst = len(controller.runs.get_weight(key, since)[1]) < _MIN_PANES
        for seconds in _RECENT_SECONDS:
            recent = self._work(controller, now, seconds, running)
            runs, _ = controller.runs.get_weight(key, now - recent.seconds)
            turns = runs + sum(reconcile.key == key for reconcile in running)
            if (others_wait and turns < _MIN_TURNS) or recent.share(key) < _LIMITS.hot_key_share:
                continue
            if recent.workers(key) >= _LIMITS.idle_workers or (not is_burst and self._is_frequent(recent, key, runs)):
                return key
        return None

    def _is_frequent(self, work: _Work, key: str, runs: int) -> bool:
        """Return whether a key is reconciled more often than timers or its own writes explain."""
        rate = runs / work.seconds
        if runs < _LIMITS.fewest_reconciles:
            return False
        is_load = work.workers(key) >= _MIN_BUSY_WORKERS
        return rate >= _LIMITS.hot_key_loop_per_second or (is_load and rate >= _LIMITS.hot_key_per_second)


class _Writers:
    """Counts the updates of objects by field manager.

    An update is divided among the managers that may have made it.
    """

    _SHARES = 120
    """Parts of one update, which can be divided evenly among managers."""

    def __init__(self) -> None:
        self._by_manager = _make_top(capacity=64)

    def add(self, now: float, observed: ObservedObject) -> None:
        """Count an update of an object."""
        name = f"{observed.kind} {observed.key}"
        managers = list_last_managers(observed.writers)
        for manager in managers:
            self._by_manager.add(now, f"{name} {manager}", self._SHARES // len(managers))

    def find(self, kind: str, key: str, now: float) -> str:
        """Return the manager that made most updates of an object; "" without one."""
        sums, _ = self._by_manager.sums(self._by_manager.since(now, _WINDOW_SECONDS))
        prefix = f"{kind} {key} "
        return find_main_writer(
            {text.removeprefix(prefix): parts / self._SHARES for text, parts in sums.items() if text.startswith(prefix)}
        )
