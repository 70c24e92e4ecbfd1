"""Changes of settings: detected in reports, measured by later ones.

All state is in the store, so a restart of the service loses nothing.
"""

import logging
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import groupby
from typing import Final, TypeVar

import msgspec

from advisor.analysis.comparing.setting_changes import (
    ChangeRules,
    find_changes,
    get_change_state,
    is_settled,
    make_change_baseline,
    measure_change,
)
from advisor.model.report import Report
from advisor.model.results.comparison import ChangeBasis, ChangeMeasurement, ChangePrediction, ChangeState
from advisor.model.results.fleet import FleetVerdict
from advisor.service.state.service_state import decode_report
from advisor.service.store.errors import StoreReadError
from advisor.service.store.records import ChangeRow, ReportRow
from advisor.service.store.store import Store

_LOG: Final = logging.getLogger("advisor.web.changes")
_MAX_SETTINGS: Final = 5
"""Maximum number of rows of one change: one for each setting."""
_Decoded = TypeVar("_Decoded")
_PREDICTION: Final = msgspec.json.Decoder(ChangePrediction)
_BASIS: Final = msgspec.json.Decoder(ChangeBasis)
_MEASUREMENT: Final = msgspec.json.Decoder(ChangeMeasurement)


@dataclass(frozen=True, slots=True, kw_only=True)
class Change:
    """Settings that changed between two reports; `id` is that of its first row.

    `time` is that of the first report with the new settings, `following` that of the next change.
    """

    id: int
    time: float
    settings: tuple[ChangeRow, ...]
    predicted: ChangePrediction | None
    measured: ChangeMeasurement | None
    state: ChangeState
    following: float | None


class ChangeLog:
    """Records changes of settings and measures their effect; `rules` may be replaced."""

    def __init__(self, store: Store, rules: ChangeRules) -> None:
        self._store = store
        self.rules = rules

    def follow(
        self, operator: str, time: float, number: int, report: Report, before: tuple[ReportRow, FleetVerdict]
    ) -> None:
        """Record a change that a new report shows, or measure the last one.

        `before` is the previous report's row and the new report's verdict. A change that cannot be stored raises
        StoreWriteError.
        """
        last, verdict = before
        changed = list(find_changes(last.verdict, verdict))
        if changed:
            self._store.add_changes(operator, time, changed, self._predict(last, report))
        else:
            self._measure(operator, time, number, report)

    def _predict(self, last: ReportRow, report: Report) -> bytes | None:
        """Return the previous report's prediction for the new settings, None if unreadable."""
        try:
            document = self._store.document(last.id)
            before = None if document is None else decode_report(document)
        except (StoreReadError, msgspec.DecodeError) as error:
            _LOG.warning("%s: the prediction for a change of settings cannot be read: %s", last.operator, error)
            return None
        if before is None:
            return None
        return msgspec.json.encode(make_change_baseline(before, last.id, last.time, report.settings))

    def _measure(self, operator: str, time: float, number: int, report: Report) -> None:
        """Compare a report with the one before the last change, until settled."""
        since = time - self.rules.watch_seconds
        rows = next(_group_by_time(self._store.changes(operator, since=since, limit=_MAX_SETTINGS)), [])
        if not rows:
            return
        change = rows[0]
        stored, baseline = _decode(_MEASUREMENT, change.measured), _decode(_BASIS, change.predicted)
        if baseline is None or (stored is not None and is_settled(stored.comparison)):
            return
        comparison = measure_change(baseline.before, report, change.time, self.rules)
        if comparison is not None and (stored is None or is_settled(comparison)):
            measured = ChangeMeasurement(report=number, time=time, comparison=comparison)
            self._store.set_outcome(change.id, None, msgspec.json.encode(measured))


def _decode(decoder: "msgspec.json.Decoder[_Decoded]", document: bytes | None) -> _Decoded | None:
    """Decode a document; None if it is missing or of another version."""
    try:
        return None if document is None else decoder.decode(document)
    except msgspec.DecodeError:
        return None


def _group_by_time(rows: Sequence[ChangeRow]) -> Iterator[list[ChangeRow]]:
    """Group the rows of one change, which have the same time."""
    for _, group in groupby(rows, key=lambda row: row.time):
        yield list(group)[::-1]


def list_changes(
    store: Store, operator: str, now: float, rules: ChangeRules, *, before_id: int | None = None, limit: int = 50
) -> list[Change]:
    """Return an operator's changes, newest first; `before_id` selects the next page."""
    rows = store.changes(operator, before_id=before_id, limit=_MAX_SETTINGS * limit)
    groups = list(_group_by_time(rows))[:limit]
    following = None
    if before_id is not None:
        later = store.changes(operator, limit=1, before_id=before_id + 1)
        following = later[0].time if later and later[0].id == before_id else None
    times = [following, *(rows[0].time for rows in groups)]
    return [_make_change(rows, later, now, rules) for rows, later in zip(groups, times, strict=False)]


def _make_change(rows: Sequence[ChangeRow], following: float | None, now: float, rules: ChangeRules) -> Change:
    first = rows[0]
    measured = _decode(_MEASUREMENT, first.measured)
    return Change(
        id=first.id,
        time=first.time,
        settings=tuple(rows),
        predicted=_decode(_PREDICTION, first.predicted),
        measured=measured,
        state=get_change_state(None if measured is None else measured.comparison, first.time, following, now, rules),
        following=following,
    )
