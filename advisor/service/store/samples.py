"""Table of samples, which are thinned with age."""

import hashlib
import json
import math
import sqlite3
import zlib
from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Callable, Container, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import pairwise

from advisor.knowledge import find_metric
from advisor.model.inputs.source_data import Series
from advisor.model.signal import Window
from advisor.service.store.compression import Block, decode, decode_scrape, encode
from advisor.service.store.connections import Connections
from advisor.service.store.errors import StoreReadError, UnreadableRows
from advisor.service.store.retention import TIERS
from advisor.signals.samples.series_names import KEY_NAMES

Identity = tuple[str, tuple[tuple[str, str], ...]]
"""Name and labels of a series."""

_PROCESS_START = "process_start_time_seconds"
_COUNTER_ENDINGS = ("_total", "_sum", "_count", "_bucket")


def _is_gauge(name: str) -> bool:
    metric = find_metric(name)
    return not name.endswith(_COUNTER_ENDINGS) if metric is None else metric.kind == "gauge"


@dataclass(frozen=True, slots=True)
class Shape:
    """The series of a scrape in order, with the indices of gauges and process start times."""

    identities: tuple[Identity, ...]
    gauges: frozenset[int] = field(init=False)
    starts: frozenset[int] = field(init=False)

    def __post_init__(self) -> None:
        names = [name for name, _ in self.identities]
        gauges = frozenset(index for index, name in enumerate(names) if _is_gauge(name))
        object.__setattr__(self, "gauges", gauges)
        object.__setattr__(self, "starts", frozenset(index for index in gauges if names[index] == _PROCESS_START))

    def places(self, names: Container[str] | None) -> list[int]:
        """Return the indices of the series with these names; all for None."""
        return [index for index, (name, _) in enumerate(self.identities) if names is None or name in names]


@dataclass(frozen=True, slots=True)
class Row:
    """One scrape; `peaks` are the largest values since the previous row, by index."""

    time: float
    columns_id: int
    values: Sequence[float]
    peaks: Mapping[int, float]


def split_block(columns_id: int, block: Block) -> list[Row]:
    """Split a block into scrapes."""
    peaks = [dict(zip(block.peaks, values, strict=True)) for values in zip(*block.peaks.values(), strict=True)]
    rows = zip(block.times, zip(*block.columns, strict=True), peaks or [{}] * len(block.times), strict=True)
    return [Row(time, columns_id, values, peak) for time, values, peak in rows]


def make_blocks(rows: Sequence[Row]) -> list[tuple[int, Block]]:
    """Join scrapes into blocks with the same series."""
    grouped: dict[int, list[Row]] = {}
    for row in rows:
        grouped.setdefault(row.columns_id, []).append(row)
    return [(columns_id, _block(group)) for columns_id, group in grouped.items()]


def _block(rows: Sequence[Row]) -> Block:
    peaks = {place: [row.peaks[place] for row in rows] for place in rows[0].peaks}
    return Block([row.time for row in rows], list(zip(*(row.values for row in rows), strict=True)), peaks)


def thin_rows(
    rows: Sequence[Row], shapes: Mapping[int, Shape], width_seconds: float, before: Mapping[Identity, float]
) -> list[Row]:
    """Thin scrapes in order of time, keeping the largest values of gauges.

    A bucket includes its end and not its beginning, since a counter's value at a time is that of the last sample up to
    it. `before` has the last values of the samples thinned earlier; a series that is not in it is new.
    """
    kept = _select_rows(rows, shapes, width_seconds, before)
    largest: dict[Identity, float] = {}
    result = []
    for index, row in enumerate(rows):
        shape = shapes[row.columns_id]
        gauges = [(place, shape.identities[place]) for place in sorted(shape.gauges)]
        for place, identity in gauges:
            value = row.peaks.get(place, row.values[place])
            largest[identity] = max(value, largest.get(identity, -math.inf))
        if index in kept:
            peaks = {place: largest.pop(identity) for place, identity in gauges}
            result.append(Row(row.time, row.columns_id, row.values, peaks))
    return result


def _select_rows(
    rows: Sequence[Row], shapes: Mapping[int, Shape], width_seconds: float, before: Mapping[Identity, float]
) -> set[int]:
    """Return the indices of the scrapes to keep."""
    seen: dict[Identity, tuple[int, float]] = {identity: (-1, value) for identity, value in before.items()}
    kept: set[int] = set()
    bucket = math.nan
    for index, row in enumerate(rows):
        if (now := math.ceil(row.time / width_seconds)) != bucket:
            kept.update(last for last, _ in seen.values())
            bucket = now
        shape = shapes[row.columns_id]
        for place, (identity, value) in enumerate(zip(shape.identities, row.values, strict=True)):
            last = seen.get(identity)
            if last is None:
                kept.add(index)
            elif value < last[1] if place not in shape.gauges else place in shape.starts and value != last[1]:
                kept.update((last[0], index))
            seen[identity] = index, value
    kept.update(last for last, _ in seen.values())
    return kept - {-1}


_MAX_CACHED = 1000
_BLOCKS_BEFORE = 8
"""Blocks to search for a series' last value: one for each set of series in the last thinned hour or day."""
_INSERT = "INSERT INTO samples (operator_id, tier, columns_id, begins, ends, data) VALUES (?, ?, ?, ?, ?, ?)"


class Samples:
    """The tables of samples."""

    def __init__(self, connections: Connections, unreadable: UnreadableRows) -> None:
        self._connections = connections
        self._unreadable = unreadable
        self._ids: dict[tuple[Identity, ...], int] = {}
        self._shapes: dict[int, Shape] = {}

    def add(self, connection: sqlite3.Connection, operator_id: int, time: float, row: dict[Identity, float]) -> None:
        """Add one scrape in the caller's transaction.

        The series of keys come and go. They get a row of their own, so that the others are thinned into long blocks.
        """
        of_keys = {identity for identity in row if identity[0] in KEY_NAMES}
        for identities in filter(None, (tuple(sorted(row.keys() - of_keys)), tuple(sorted(of_keys)))):
            columns_id = self._columns_id(connection, identities)
            data = encode(Block([time], [[row[identity]] for identity in identities], {}))
            connection.execute(_INSERT, (operator_id, 0, columns_id, time, time, data))

    def series(self, operator_id: int, window: Window, names: Container[str] | None = None) -> list[Series]:
        """Return the samples of a window, ends included."""
        series = _Assembly()
        for shape, block, places in self._blocks(operator_id, window, lambda shape: shape.places(names)):
            for place in places:
                series.add(shape.identities[place], block.times, block.columns[place], window)
        return series.result()

    def get_span(self, operator_id: int) -> Window | None:
        """Return the time from the first scrape to the last."""
        query = "SELECT begins, ends FROM samples WHERE operator_id = ? AND tier = ? ORDER BY ends {} LIMIT 1"
        with self._connections.read() as connection:
            rows = [
                row
                for tier in range(len(TIERS))
                for order in ("ASC", "DESC")
                for row in connection.execute(query.format(order), (operator_id, tier))
            ]
        return Window(min(begins for begins, _ in rows), max(ends for _, ends in rows)) if rows else None

    def peaks(self, operator_id: int, window: Window, names: Container[str] | None = None) -> list[Series]:
        """Return gauges' largest values since the previous sample."""
        series = _Assembly()
        requested = self._blocks(
            operator_id, window, lambda shape: sorted(shape.gauges.intersection(shape.places(names)))
        )
        for shape, block, places in requested:
            for place in places:
                values = block.peaks.get(place, block.columns[place])
                series.add(shape.identities[place], block.times, values, window)
        return series.result()

    def prune(self, operator_id: int, now: float, keep_seconds: float) -> None:
        """Thin old samples, and delete those older than ``keep_seconds``."""
        for number, (source, target) in enumerate(pairwise(TIERS)):
            width = target.block_seconds
            border = math.floor((now - source.keep_seconds) / width) * width
            while (oldest := self._oldest(operator_id, number, border)) is not None:
                end = math.ceil(oldest / width) * width
                self._thin(operator_id, number, end)
        with self._connections.write(durable=False) as connection:
            connection.execute(
                "DELETE FROM samples WHERE operator_id = ? AND tier BETWEEN 0 AND ? AND ends < ?",
                (operator_id, len(TIERS) - 1, now - keep_seconds),
            )

    def drop_unused_columns(self, connection: sqlite3.Connection) -> None:
        """Delete names of series without samples, in the caller's transaction."""
        unused = "SELECT id FROM columns WHERE NOT EXISTS (SELECT 1 FROM samples WHERE columns_id = columns.id)"
        if connection.execute(f"DELETE FROM columns WHERE id IN ({unused})").rowcount:  # noqa: S608 - no input in it
            self._ids.clear()

    def _oldest(self, operator_id: int, tier: int, border: float) -> float | None:
        """Return the end of a tier's oldest block, up to ``border``."""
        with self._connections.read() as connection:
            (oldest,) = connection.execute(
                "SELECT min(ends) FROM samples WHERE operator_id = ? AND tier = ? AND ends <= ?",
                (operator_id, tier, border),
            ).fetchone()
        return None if oldest is None else float(oldest)

    def _thin(self, operator_id: int, tier: int, end: float) -> None:
        """Thin a tier's blocks up to ``end`` into the next tier."""
        stored_blocks, shapes = self._select("operator_id = ? AND tier = ? AND ends <= ?", operator_id, tier, end)
        blocks = [
            (columns_id, self._decoded(row, data)) for row, columns_id, data in stored_blocks if columns_id in shapes
        ]
        rows = [row for columns_id, block in blocks if block is not None for row in split_block(columns_id, block)]
        rows.sort(key=lambda row: row.time)
        before = self._before(operator_id, tier + 1, rows[0].time) if rows else {}
        kept = [
            (columns_id, block, encode(block))
            for columns_id, block in make_blocks(thin_rows(rows, shapes, TIERS[tier + 1].bucket_seconds, before))
        ]
        with self._connections.write(durable=False) as connection:
            for columns_id, block, data in kept:
                stored = (operator_id, tier + 1, columns_id, block.times[0], block.times[-1], data)
                connection.execute(_INSERT, stored)
            # By id: samples added meanwhile for the same time remain until the next pruning.
            connection.executemany("DELETE FROM samples WHERE id = ?", [(row,) for row, _, _ in stored_blocks])
        # Each set of keys has its own shape, which nothing may ask for again.
        self._shapes.clear()

    def _before(self, operator_id: int, tier: int, time: float) -> dict[Identity, float]:
        """Return the last values before ``time`` in a tier."""
        newest = "operator_id = ? AND tier = ? AND ends < ? ORDER BY ends DESC LIMIT ?"
        stored_blocks, shapes = self._select(newest, operator_id, tier, time, _BLOCKS_BEFORE)
        values: dict[Identity, float] = {}
        for row, columns_id, data in stored_blocks:
            block = self._decoded(row, data) if columns_id in shapes else None
            if block is not None:
                for identity, column in zip(shapes[columns_id].identities, block.columns, strict=True):
                    values.setdefault(identity, column[-1])
        return values

    def _blocks(
        self, operator_id: int, window: Window, wanted: Callable[[Shape], Sequence[int]]
    ) -> Iterator[tuple[Shape, Block, Sequence[int]]]:
        """Yield the blocks in a window with shape and wanted indices, in order of their beginning.

        Only the wanted columns are decoded. Single scrapes of one shape come last, as one block.
        """
        within = "operator_id = ? AND tier BETWEEN 0 AND ? AND ends >= ? AND begins <= ? ORDER BY begins, id"
        stored_blocks, shapes = self._select(within, operator_id, len(TIERS) - 1, window.start, window.end)
        places = {columns_id: wanted(shape) for columns_id, shape in shapes.items()}
        requested = {columns_id: frozenset(indices) for columns_id, indices in places.items()}
        single: dict[tuple[int, int], array[float]] = {}  # one scrape after the other, by shape and width
        for row, columns_id, data in stored_blocks:
            if not requested.get(columns_id):
                continue
            if (scrape := decode_scrape(data)) is not None:
                single.setdefault((columns_id, len(scrape)), array("d")).extend(scrape)
            elif (block := self._decoded(row, data, requested[columns_id])) is not None:
                yield shapes[columns_id], block, places[columns_id]
        for (columns_id, width), scrapes in single.items():
            times, *columns = (scrapes[index::width] for index in range(width))
            yield shapes[columns_id], Block(times, columns, {}), places[columns_id]

    def _columns_id(self, connection: sqlite3.Connection, identities: tuple[Identity, ...]) -> int:
        known = self._ids.get(identities)
        if known is not None:
            return known
        text = json.dumps(identities, separators=(",", ":")).encode()
        digest = hashlib.sha256(text).digest()
        row = connection.execute("SELECT id FROM columns WHERE digest = ?", (digest,)).fetchone()
        if row is None:
            # Not cached: the transaction may still be rolled back.
            data = zlib.compress(text, 9)
            cursor = connection.execute("INSERT INTO columns (digest, data) VALUES (?, ?)", (digest, data))
            return int(cursor.lastrowid or 0)
        if len(self._ids) >= _MAX_CACHED:
            self._ids.clear()
        self._ids[identities] = int(row[0])
        return self._ids[identities]

    def _select(self, condition: str, *parameters: float) -> tuple[list[tuple[int, int, bytes]], dict[int, Shape]]:
        """Return id, shape's id and data of blocks, and the readable shapes by id."""
        shapes = {}
        with self._connections.read() as connection:
            query = f"SELECT id, columns_id, data FROM samples WHERE {condition}"  # noqa: S608 - no input in it
            rows = connection.execute(query, parameters).fetchall()
            for columns_id in {columns_id for _, columns_id, _ in rows}:
                try:
                    shapes[columns_id] = self._shape(connection, columns_id)
                except StoreReadError as error:
                    self._unreadable.add("columns", columns_id, error)
        return rows, shapes

    def _decoded(self, sample_id: int, data: bytes, places: Container[int] | None = None) -> Block | None:
        """Decode the block of a row; None where it is damaged."""
        try:
            return decode(data, places)
        except ValueError as error:
            self._unreadable.add("samples", sample_id, error)
            return None

    def _shape(self, connection: sqlite3.Connection, columns_id: int) -> Shape:
        """Return the shape with an id; cached, since ids are never reused."""
        shape = self._shapes.get(columns_id)
        if shape is None:
            row = connection.execute("SELECT data FROM columns WHERE id = ?", (columns_id,)).fetchone()
            shape = _read_shape(None if row is None else row[0])
            if len(self._shapes) >= _MAX_CACHED:
                self._shapes.clear()
            self._shapes[columns_id] = shape
        return shape


def _read_shape(data: bytes | None) -> Shape:
    try:
        parsed = json.loads(zlib.decompress(data or b""))
    except (ValueError, zlib.error) as error:
        raise StoreReadError("the names of series are damaged or missing") from error
    return Shape(tuple((name, tuple((key, value) for key, value in labels)) for name, labels in parsed))


class _Assembly:
    """Assembles series from blocks that may overlap."""

    def __init__(self) -> None:
        self._series: dict[Identity, Series] = {}
        self._unordered: set[Identity] = set()

    def add(self, identity: Identity, times: Sequence[float], values: Sequence[float], window: Window) -> None:
        """Add a series' samples in the window, in order of time."""
        low, high = bisect_left(times, window.start), bisect_right(times, window.end)
        if low >= high:
            return
        series = self._series.get(identity)
        if series is None:
            series = self._series[identity] = Series(identity[0], dict(identity[1]))
        elif times[low] <= series.times[-1]:
            self._unordered.add(identity)
        series.times.extend(times[low:high])
        series.values.extend(values[low:high])

    def result(self) -> list[Series]:
        """Return all series in order; of duplicate times the last added sample counts."""
        # Most series of an operator have the same times, so each order is computed once.
        orders: dict[bytes, tuple[array[float], list[int]]] = {}
        for identity in self._unordered:
            series = self._series[identity]
            key = series.times.tobytes()
            if key not in orders:
                last = {time: place for place, time in enumerate(series.times)}
                times = array("d", sorted(last))
                orders[key] = times, [last[time] for time in times]
            times, places = orders[key]
            unordered = series.values.tolist()
            values = array("d", [unordered[place] for place in places])
            self._series[identity] = Series(series.name, series.labels, times[:], values)
        return [self._series[identity] for identity in sorted(self._series)]
