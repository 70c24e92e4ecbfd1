"""Pending keys of the priority queue, ordered as ready and waiting keys.

Both orders delete lazily: a moved record leaves a stale entry, which is dropped when it comes first. An order with more
stale entries than live ones is rebuilt, so memory stays proportional to the pending keys. Every operation is O(log n),
amortised; the real queue uses B-trees.
"""

from bisect import insort
from collections import deque
from enum import IntEnum
from heapq import heapify, heappop, heappush

NEVER_NS = 2**63

# Below this many stale entries an order is not rebuilt.
_SLACK = 32


# Place of a pending record. Plain integers, as the innermost loops compare them.
PLACE_WAITING = 0
PLACE_READY = 1
# Ready, but its key is in work: counted as ready, and handed out only after the key is given back.
PLACE_BLOCKED = 2
PLACE_GONE = 3


class DelayReason(IntEnum):
    """Why a key is delayed; controller-runtime has no metric for it."""

    DELAYED_ADD = 0
    BACKOFF = 1
    REQUEUE = 2


class Record:
    """One pending key.

    Attributes:
        sequence: order among equal keys; renewed when a delay ends and when the priority is raised.
        priority: the highest priority of all adds since the last hand-off.
    """

    __slots__ = ("key", "place", "priority", "ready_at_ns", "ready_since_ns", "reason", "sequence")

    # Set only when needed: records are created in the innermost loops.
    ready_at_ns: int
    ready_since_ns: int
    reason: DelayReason

    def __init__(self, key: str, sequence: int, priority: int) -> None:
        self.key = key
        self.sequence = sequence
        self.priority = priority
        self.place = PLACE_GONE


class _Lane:
    """Ready records of one priority, by sequence.

    Almost all have a new sequence and are appended to the line; the few with an old one go to a heap.
    """

    __slots__ = ("early", "last_sequence", "line", "live")

    def __init__(self) -> None:
        self.line: deque[Record] = deque()
        self.early: list[tuple[int, Record]] = []
        self.last_sequence = -1
        self.live = 0


class ReadyOrder:
    """Records by priority, highest first, then by sequence.

    A record has at most one entry at each priority, as its priority only rises. So an entry is valid exactly if the
    record is ready and still has the lane's priority. The last lane is kept when it becomes empty, since the next
    record usually has the same priority.
    """

    __slots__ = ("_lanes", "_negated_priorities", "live")

    def __init__(self) -> None:
        self._lanes: dict[int, _Lane] = {}
        self._negated_priorities: list[int] = []
        self.live = 0

    def insert(self, record: Record) -> None:
        """Add a record; its `place` becomes READY."""
        record.place = PLACE_READY
        lane = self._lanes.get(record.priority)
        if lane is None:
            lane = self._new_lane(record.priority)
        if record.sequence > lane.last_sequence:
            lane.last_sequence = record.sequence
            lane.line.append(record)
        else:
            heappush(lane.early, (record.sequence, record))
        lane.live += 1
        self.live += 1

    def leave(self, priority: int) -> None:
        """Update the counts after a ready record has left a priority."""
        lane = self._lanes[priority]
        lane.live -= 1
        self.live -= 1
        if not lane.live:
            self._drop(priority)
        elif len(lane.line) + len(lane.early) > 2 * lane.live + _SLACK:
            _tidy(lane, priority)

    def pop(self) -> Record:
        """Remove and return the first record."""
        priority = -self._negated_priorities[0]
        lane = self._lanes[priority]
        line, early = lane.line, lane.early
        if early:
            record = _pop_either(lane, priority)
        else:
            # Inlined `_is_in_lane`: saves a call per record.
            record = line.popleft()
            while record.priority != priority or record.place != PLACE_READY:
                record = line.popleft()
        lane.live -= 1
        self.live -= 1
        if not lane.live:
            self._drop(priority)
        elif len(line) + len(early) > 2 * lane.live + _SLACK:
            _tidy(lane, priority)
        return record

    def _new_lane(self, priority: int) -> _Lane:
        if not self.live and self._lanes:
            self._lanes.clear()
            self._negated_priorities.clear()
        lane = self._lanes[priority] = _Lane()
        insort(self._negated_priorities, -priority)
        return lane

    def _drop(self, priority: int) -> None:
        """Remove an empty lane, or reset it if it is the last."""
        if self.live:
            del self._lanes[priority]
            self._negated_priorities.remove(-priority)
        else:
            lane = self._lanes[priority]
            lane.line.clear()
            lane.early.clear()
            lane.last_sequence = -1


def _pop_either(lane: _Lane, priority: int) -> Record:
    """Remove and return the first record of a lane's line and heap."""
    line, early = lane.line, lane.early
    while line and not _is_in_lane(line[0], priority):
        line.popleft()
    while early and not _is_in_lane(early[0][1], priority):
        heappop(early)
    return heappop(early)[1] if early and (not line or early[0][0] < line[0].sequence) else line.popleft()


def _tidy(lane: _Lane, priority: int) -> None:
    lane.line = deque(record for record in lane.line if _is_in_lane(record, priority))
    lane.early = [entry for entry in lane.early if _is_in_lane(entry[1], priority)]
    heapify(lane.early)


def _is_in_lane(record: Record, priority: int) -> bool:
    return record.priority == priority and record.place == PLACE_READY


class WaitingOrder:
    """Records by due time, then priority (highest first), then sequence.

    Attributes:
        first_ns: no record is due earlier; `NEVER_NS` without any. A stale entry can make it too early.
    """

    __slots__ = ("_heap", "first_ns", "live")

    def __init__(self) -> None:
        self._heap: list[tuple[int, int, int, Record]] = []
        self.live = 0
        self.first_ns = NEVER_NS

    def insert(self, record: Record) -> None:
        """Add a record; its `place` becomes WAITING."""
        record.place = PLACE_WAITING
        self.live += 1
        heappush(self._heap, (record.ready_at_ns, -record.priority, record.sequence, record))
        self.first_ns = self._heap[0][0]

    def reorder(self, record: Record) -> None:
        """Add a waiting record again after its due time, priority or sequence changed."""
        heappush(self._heap, (record.ready_at_ns, -record.priority, record.sequence, record))
        self._tidy()

    def leave(self) -> None:
        """Update the counts after a waiting record has left."""
        self.live -= 1
        self._tidy()

    def next_due_ns(self) -> int | None:
        """Return the due time of the first record, None without any."""
        heap = self._heap
        while heap:
            first = heap[0]
            if _is_current(first):
                self.first_ns = first[0]
                return first[0]
            heappop(heap)
        self.first_ns = NEVER_NS
        return None

    def pop_due(self, now_ns: int) -> Record | None:
        """Remove and return the first record if it is due."""
        if self.first_ns > now_ns:
            return None
        due_ns = self.next_due_ns()
        if due_ns is None or due_ns > now_ns:
            return None
        record = heappop(self._heap)[3]
        self.live -= 1
        self._tidy()
        return record

    def _tidy(self) -> None:
        if len(self._heap) > 2 * self.live + _SLACK:
            self._heap = [entry for entry in self._heap if _is_current(entry)]
            heapify(self._heap)
        self.first_ns = self._heap[0][0] if self._heap else NEVER_NS


def _is_current(entry: tuple[int, int, int, Record]) -> bool:
    due_ns, negated_priority, sequence, record = entry
    return (
        record.place == PLACE_WAITING
        and due_ns == record.ready_at_ns
        and sequence == record.sequence
        and negated_priority == -record.priority
    )
