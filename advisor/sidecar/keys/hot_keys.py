"""Finds who writes to the object of a hot key; `advisor.signals.work.hot_keys` finds the key."""

from advisor.knowledge.logs import LOGGERS
from advisor.model.inputs.work import Key
from advisor.sidecar.keys.top_key_tracker import AgingTop
from advisor.signals.objects.writers import find_main_writer
from advisor.signals.work.hot_keys import PANE_SECONDS, WINDOW_PANES
from advisor.sources.kubernetes.kinds import ObservedObject, list_last_managers

_KIND_OF = {spec.controller: spec.key_field for spec in LOGGERS}
_KINDS = frozenset(_KIND_OF.values())
_WINDOW_SECONDS = WINDOW_PANES * PANE_SECONDS


class HotKeyWriters:
    """Counts the updates of objects by field manager.

    An update is divided among the managers that may have made it.
    """

    _SHARES = 120
    """Parts of one update, which can be divided evenly among managers."""

    def __init__(self) -> None:
        self._by_manager = AgingTop(seconds=_WINDOW_SECONDS, pane_seconds=PANE_SECONDS, capacity=64)

    def add(self, now: float, observed: ObservedObject) -> None:
        """Count an update of an object; ignores kinds that are not reconciled."""
        if observed.kind not in _KINDS:
            return
        name = f"{observed.kind} {observed.key}"
        managers = list_last_managers(observed.writers)
        for manager in managers:
            self._by_manager.add(now, f"{name} {manager}", self._SHARES // len(managers))

    def find(self, key: Key, now: float) -> str:
        """Return the manager that made most updates of an object; "" without one."""
        sums, _ = self._by_manager.sums(self._by_manager.since(now, _WINDOW_SECONDS))
        prefix = f"{_KIND_OF.get(key.controller, '')} {key.namespace}/{key.name} "
        return find_main_writer(
            {text.removeprefix(prefix): parts / self._SHARES for text, parts in sums.items() if text.startswith(prefix)}
        )
