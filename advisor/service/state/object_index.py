"""The Ray objects of all operators, as their last analyses saw them.

The lists are in memory: with 10,000 objects, each would be a hundred times the size of its report. Until an operator's
first analysis after a restart, its last report stands in, which has only the oldest objects that are not ready.
"""

import threading
from bisect import bisect_left
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from operator import attrgetter
from typing import Final, NamedTuple

from advisor.model.chain import Chain, ChainState
from advisor.model.report import Report
from advisor.model.start import ClusterStart
from advisor.service.store.records import OperatorStatus, ReportRow

NO_REASON: Final = "none"
"""Stands for the reason of an object about which nothing is stated."""
FILTERS: Final = ("namespace", "kind", "reason", "state", "operator")
_RANKS: Final = {state: rank for rank, state in enumerate(ChainState)}
_SEARCHED_MESSAGE_LENGTH: Final = 400


class ObjectList(NamedTuple):
    """One operator's objects at a Unix time, with the starts of their RayClusters."""

    time: float
    chains: Sequence[Chain]
    starts: Sequence[ClusterStart]
    has_source: bool  # whether the source has objects at all, and not only metrics
    is_complete: bool = True

    @classmethod
    def from_report(cls, report: Report) -> "ObjectList":
        """Return the few objects that a report has."""
        has_source = bool(report.source.object_changes or report.chains)
        return cls(report.source.window.end, report.chains, report.starts, has_source, is_complete=not has_source)


class ListedObject(NamedTuple):
    """One object, with what it is searched, filtered and sorted by."""

    operator: str
    time: float
    chain: Chain
    start: ClusterStart | None
    keys: tuple[str, ...]  # ``namespace/kind/name`` of itself, then of its RayClusters
    text: str
    order: tuple[int, str, str, str]
    namespace: str
    kind: str
    reason: str
    state: str


def _list_objects(operator: str, objects: ObjectList) -> Iterator[ListedObject]:
    starts = {(start.namespace, start.name): start for start in objects.starts}
    for chain in objects.chains:
        namespace, kind, cause = chain.namespace, chain.kind.lower(), chain.cause
        parts = [(chain.kind, chain.name), *(link.object.partition("/")[::2] for link in chain.links)]
        clusters = dict.fromkeys(name for part, name in parts if part == "RayCluster")
        keys = (f"{namespace}/{kind}/{chain.name}", *(f"{namespace}/raycluster/{name}" for name in clusters))
        start = next((starts[namespace, name] for name in clusters if (namespace, name) in starts), None)
        reason = NO_REASON if cause is None or cause.reason is None else cause.reason.value
        stated = () if cause is None else (cause.reason or "", cause.summary, cause.message[:_SEARCHED_MESSAGE_LENGTH])
        text = " ".join((keys[0], f"{namespace}/{chain.name}", *(link.object for link in chain.links), *stated))
        order = (_RANKS[chain.state], chain.created or "", keys[0], operator)
        filtered = (namespace, kind, reason, chain.state.value)
        yield ListedObject(operator, objects.time, chain, start, keys, text.casefold(), order, *filtered)


class _Part(NamedTuple):
    """An operator's list, prepared; `report_id` is None unless it comes from a report."""

    objects: ObjectList
    rows: Sequence[ListedObject]
    report_id: int | None = None


@dataclass(frozen=True, slots=True)
class AllObjects:
    """The objects of all operators, the most urgent and then the oldest first.

    Those `pending` are neither ready nor finished; `counts` has their number for each value of the `FILTERS`.
    """

    lists: Mapping[str, ObjectList]
    rows: Sequence[ListedObject]
    pending: Sequence[ListedObject]
    counts: Mapping[str, Counter[str]]

    def search(self, text: str, filters: Mapping[str, str]) -> Sequence[ListedObject]:
        """Return the objects with all words of a text and all values of the filters; those of that name first.

        Ready and finished objects are found only by a text or by their state.
        """
        words = text.casefold().split()
        rows = self.rows if words or "state" in filters else self.pending
        for name, value in filters.items():
            get_value = attrgetter(name)
            rows = [row for row in rows if get_value(row) == value]
        for word in dict.fromkeys(words):
            rows = [row for row in rows if word in row.text]
        names = {word.rpartition("/")[2] for word in words}
        return sorted(rows, key=lambda row: row.chain.name not in names) if words else rows

    def find(self, key: str, operator: str = "") -> list[ListedObject]:
        """Return the objects of one or all operators that have this key, or whose RayCluster has it."""
        return [row for row in self.rows if key in row.keys and operator in ("", row.operator)]


class ObjectIndex:
    """Keeps each operator's last list, and merges them. Thread-safe."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._parts: dict[str, _Part] = {}
        self._shown: set[str] = set()
        self._merged: AllObjects | None = None

    def keep(self, operator: str, objects: ObjectList) -> None:
        """Replace an operator's list."""
        part = _make_part(operator, objects)
        with self._lock:
            self._parts[operator], self._merged = part, None

    def get_all(self, statuses: Iterable[OperatorStatus], load: Callable[[ReportRow], Report | None]) -> AllObjects:
        """Return the objects of the operators with a report; `load` reads those that have no list yet."""
        reports = {status.operator: status.report for status in statuses if status.report is not None}
        with self._lock:
            for operator, row in reports.items():
                part = self._parts.get(operator)
                if part is None or part.report_id not in (None, row.id):
                    report = load(row)
                    unread = ObjectList(row.time, (), (), has_source=True, is_complete=False)
                    objects = unread if report is None else ObjectList.from_report(report)
                    self._parts[operator], self._merged = _make_part(operator, objects, row.id), None
            if self._merged is None or self._shown != reports.keys():
                # A first list arrives just before its report, so only one that was shown is of a forgotten operator.
                for operator in self._shown - reports.keys():
                    del self._parts[operator]
                self._shown = set(reports)
                self._merged = _merge({operator: self._parts[operator] for operator in reports})
            return self._merged


_ORDER: Final = attrgetter("order")


def _make_part(operator: str, objects: ObjectList, report_id: int | None = None) -> _Part:
    return _Part(objects, sorted(_list_objects(operator, objects), key=_ORDER), report_id)


def _merge(parts: Mapping[str, _Part]) -> AllObjects:
    rows = sorted((row for part in parts.values() for row in part.rows), key=_ORDER)
    pending = rows[: bisect_left(rows, (_RANKS[ChainState.READY],), key=_ORDER)]
    counts = {name: Counter(map(attrgetter(name), pending)) for name in FILTERS}
    return AllObjects({operator: part.objects for operator, part in parts.items()}, rows, pending, counts)
