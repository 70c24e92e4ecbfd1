"""Hands the hardest loads of each operator from one analysis to the next, also across restarts."""

import logging
import threading
from typing import Final

import msgspec

from advisor.advice.loads.kept import KeptLoad
from advisor.analysis.standing.collecting import Standing
from advisor.analysis.standing.hardest import join_loads
from advisor.model.advice import KEPT_SECONDS, Day
from advisor.model.formatting import format_instant
from advisor.service.state.service_state import read_recommendation
from advisor.service.store.errors import StoreReadError, StoreWriteError
from advisor.service.store.store import Store

_LOG: Final = logging.getLogger(__name__)
_STANDING: Final = msgspec.json.Decoder(Standing)


class StandingStore:
    """Reads and writes what stands for each operator; no error of the store fails an analysis."""

    def __init__(self, store: Store) -> None:
        self._store = store
        self._unwritten: dict[str, Standing] = {}
        """On a full disk, memory has to do: otherwise each analysis would search again."""
        self._added: dict[str, tuple[KeptLoad, ...]] = {}
        """Loads of the past that a running analysis may not have got."""
        self._lock = threading.Lock()

    def get(self, operator: str) -> Standing:
        """Return what the last analysis left; nothing if there was none, or it cannot be read."""
        with self._lock:
            return self._read(operator)

    def keep(self, operator: str, standing: Standing) -> None:
        """Replace what stands for an operator."""
        with self._lock:
            self._write(operator, _add_loads(standing, self._added.pop(operator, ())))

    def add_past(self, operator: str, past: Standing) -> None:
        """Add the loads of a time that no analysis has seen; the next one recommends for them too."""
        with self._lock:
            self._added[operator] = join_loads(self._added.get(operator, ()), past.loads)
            self._write(operator, _add_loads(self._read(operator), past.loads))

    def list_days(self, operator: str, now: float) -> tuple[Day, ...]:
        """Return the days of the record, after those that an earlier release has left in its last report."""
        try:
            recorded, last = self._store.record.list_days(operator, now), read_recommendation(self._store, operator)
        except StoreReadError:
            return ()
        oldest = format_instant(now - KEPT_SECONDS).partition("T")[0]
        days = {day.day: day for day in (*(() if last is None else last.days), *recorded) if day.day >= oldest}
        return tuple(days[name] for name in sorted(days))

    def _read(self, operator: str) -> Standing:
        if (unwritten := self._unwritten.get(operator)) is not None:
            return unwritten
        try:
            document = self._store.get_standing(operator)
            return Standing() if document is None else _STANDING.decode(document)
        except (StoreReadError, msgspec.MsgspecError, UnicodeDecodeError) as error:
            _LOG.warning("%s: its hardest loads cannot be read, and are collected anew: %s", operator, error)
            return Standing()

    def _write(self, operator: str, standing: Standing) -> None:
        try:
            self._store.set_standing(operator, msgspec.json.encode(standing))
        except StoreWriteError as error:
            _LOG.debug("%s: its hardest loads were not stored: %s", operator, error)
            self._unwritten[operator] = standing
        else:
            self._unwritten.pop(operator, None)


def _add_loads(standing: Standing, loads: tuple[KeptLoad, ...]) -> Standing:
    return msgspec.structs.replace(standing, loads=join_loads(standing.loads, loads)) if loads else standing
