"""A bounded history in which objects that loop cannot displace the others."""

from collections import deque
from collections.abc import Callable, Hashable, Iterator, Mapping
from heapq import merge
from operator import attrgetter
from typing import Final, Generic, Protocol, TypeVar

_LOOP_SHARE: Final = 0.25
"""What all loops together keep of a full history. Their rounds are alike, so the last ones say as much as all."""


class _Timed(Protocol):
    @property
    def time(self) -> float: ...


_Item = TypeVar("_Item", bound=_Timed)


class SharedHistory(Generic[_Item]):
    """Items in order of arrival, of which each key loses its oldest first; not thread-safe."""

    def __init__(self, get_key: Callable[[_Item], Hashable], weigh: Callable[[_Item], int]) -> None:
        self._get_key, self._weigh = get_key, weigh
        self._common: deque[_Item] = deque()
        self._apart: dict[Hashable, deque[_Item]] = {}  # by loop; never empty
        self._loops: Mapping[Hashable, Hashable] = {}
        self._weight = self._apart_weight = 0

    def __iter__(self) -> Iterator[_Item]:
        """Yield all items by time."""
        return iter(merge(*self._apart.values(), self._common, key=attrgetter("time")))

    def set_loops(self, loops: Mapping[Hashable, Hashable]) -> None:
        """Name the loop of each key that has one now."""
        has_new, self._loops = not loops.keys() <= self._loops.keys(), loops
        if has_new:
            items, self._common = self._common, deque()
            for item in items:
                self._place(item)

    def has_items(self, loop: Hashable) -> bool:
        """Whether items of a loop are left."""
        return loop in self._apart

    def append(self, item: _Item) -> None:
        """Add the newest item."""
        self._weight += self._weigh(item)
        self._place(item)

    def _place(self, item: _Item) -> None:
        if self._loops and (loop := self._loops.get(self._get_key(item))) is not None:
            self._apart.setdefault(loop, deque()).append(item)
            self._apart_weight += self._weigh(item)
        else:
            self._common.append(item)

    def shrink(self, limit: int) -> Iterator[tuple[_Item, Hashable | None]]:
        """Drop items down to a total weight; yield each with its loop, if it has one."""
        while self._weight > limit:
            loop = self._choose_loop(limit)
            items = self._common if loop is None else self._apart[loop]
            item = items.popleft()
            weight = self._weigh(item)
            self._weight -= weight
            if loop is not None:
                self._apart_weight -= weight
                if not items:
                    del self._apart[loop]
            yield item, loop

    def _choose_loop(self, limit: int) -> Hashable | None:
        """Return the largest loop if they have more than their share; else one that has the oldest item."""
        apart = self._apart
        if self._apart_weight > _LOOP_SHARE * limit:
            return max(apart, key=lambda loop: len(apart[loop]))
        return next((loop for loop, items in apart.items() if items[0].time <= self._common[0].time), None)
