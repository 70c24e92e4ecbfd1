"""Hands the hardest loads of each operator from one analysis to the next, also across restarts."""

import logging
from typing import Final

import msgspec

from advisor.analysis.standing.recommending import Standing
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

    def get(self, operator: str) -> Standing:
        """Return what the last analysis left; nothing if there was none, or it cannot be read."""
        if (unwritten := self._unwritten.get(operator)) is not None:
            return unwritten
        try:
            document = self._store.get_standing(operator)
            return Standing() if document is None else _STANDING.decode(document)
        except (StoreReadError, msgspec.MsgspecError, UnicodeDecodeError) as error:
            _LOG.warning("%s: its hardest loads cannot be read, and are collected anew: %s", operator, error)
            return Standing()

    def keep(self, operator: str, standing: Standing) -> None:
        """Replace what stands for an operator."""
        try:
            self._store.set_standing(operator, msgspec.json.encode(standing))
        except StoreWriteError as error:
            _LOG.debug("%s: its hardest loads were not stored: %s", operator, error)
            self._unwritten[operator] = standing
        else:
            self._unwritten.pop(operator, None)
