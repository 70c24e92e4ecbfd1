"""Hands each operator's hardest loads and its API server's table to the next analysis, also across restarts."""

import logging
import threading
from collections.abc import Callable
from typing import Final, TypeVar

import msgspec
from msgspec.structs import replace

from advisor.advice.server.table import ServerTable, add_rows
from advisor.analysis.standing.collecting import Standing
from advisor.analysis.standing.hardest import join_loads
from advisor.model.advice import KEPT_SECONDS, Day
from advisor.model.formatting import format_instant
from advisor.service.state.service_state import read_recommendation
from advisor.service.store.errors import StoreReadError, StoreWriteError
from advisor.service.store.store import Store

_LOG: Final = logging.getLogger(__name__)
_Document = TypeVar("_Document", Standing, ServerTable)


class StandingStore:
    """Reads and writes what stands for each operator; no error of the store fails an analysis."""

    def __init__(self, store: Store) -> None:
        self._store = store
        self._unwritten: dict[str, Standing] = {}
        """On a full disk, memory has to do: otherwise each analysis would search again."""
        self._added: dict[str, Standing] = {}
        """Loads and rows of the past that a running analysis may not have got."""
        self._lock = threading.Lock()

    def get(self, operator: str) -> Standing:
        """Return what the last analysis left; nothing if there was none, or it cannot be read."""
        with self._lock:
            return self._read(operator)

    def keep(self, operator: str, standing: Standing) -> None:
        """Replace what stands for an operator."""
        with self._lock:
            self._write(operator, _join(standing, self._added.pop(operator, Standing())))

    def keep_server(self, operator: str, server: ServerTable) -> None:
        """Replace only the API server's table. A restart of the operator may take the samples behind it along."""
        with self._lock:
            standing = replace(self._read(operator), server=server)
            self._write(operator, _join(standing, self._added.get(operator, Standing())))

    def add_past(self, operator: str, past: Standing) -> None:
        """Add the loads of a time that no analysis has seen; the next one recommends for them too."""
        with self._lock:
            self._added[operator] = _join(self._added.get(operator, Standing()), past)
            self._write(operator, _join(self._read(operator), past))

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
        standing = _decode(self._store.get_standing, operator, Standing, "hardest loads")
        server = _decode(self._store.get_server_rows, operator, ServerTable, "observations of the API server")
        return replace(standing, server=server)

    def _write(self, operator: str, standing: Standing) -> None:
        try:
            self._store.set_server_rows(operator, msgspec.json.encode(standing.server))
            self._store.set_standing(operator, msgspec.json.encode(replace(standing, server=ServerTable())))
        except StoreWriteError as error:
            _LOG.debug("%s: its hardest loads were not stored: %s", operator, error)
            self._unwritten[operator] = standing
        else:
            self._unwritten.pop(operator, None)


def _decode(read: Callable[[str], bytes | None], operator: str, kind: type[_Document], title: str) -> _Document:
    try:
        document = read(operator)
        return kind() if document is None else msgspec.json.decode(document, type=kind)
    except (StoreReadError, msgspec.MsgspecError, UnicodeDecodeError) as error:
        _LOG.warning("%s: its %s cannot be read, and are collected anew: %s", operator, title, error)
        return kind()


def _join(standing: Standing, past: Standing) -> Standing:
    """Return `standing` with the loads and the rows of a past time."""
    if past.loads:
        standing = replace(standing, loads=join_loads(standing.loads, past.loads))
    if rows := past.server.rows:
        standing = replace(standing, server=add_rows(standing.server, rows, rows[-1].until))
    return standing
