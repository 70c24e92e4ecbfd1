"""Splitting of range queries into requests that the store accepts.

Evaluation times are multiples of the step since 1970, so that different ranges share them. They are counted in
integers, so that requests neither overlap nor leave gaps.
"""

import math
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from itertools import pairwise
from typing import TypeVar

from advisor.errors import StoreError

_T = TypeVar("_T")


@dataclass(frozen=True, slots=True)
class Chunk:
    """Consecutive evaluation times, as multiples of the step from ``first`` on."""

    step_ms: int
    first: int
    count: int

    @property
    def start(self) -> float:
        """First time in Unix seconds."""
        return self.first * self.step_ms / 1000

    @property
    def end(self) -> float:
        """Last time in Unix seconds."""
        return (self.first + self.count - 1) * self.step_ms / 1000

    @property
    def step(self) -> float:
        """Step in seconds."""
        return self.step_ms / 1000

    def parts(self, number: int) -> "list[Chunk]":
        """Split the times into parts of about equal size."""
        edges = [self.count * part // number for part in range(number + 1)]
        return [Chunk(self.step_ms, self.first + low, high - low) for low, high in pairwise(edges) if high > low]


def aligned(start: float, end: float, step: float) -> Chunk:
    """Return all multiples of the step from start to end, ends included, in seconds rounded to milliseconds.

    Raises:
        ValueError: the step is shorter than a millisecond, the end is before the start, or a value is not finite.
    """
    if not (math.isfinite(start) and math.isfinite(end) and math.isfinite(step)):
        raise ValueError("start, end and step have to be numbers")
    step_ms, start_ms, end_ms = round(step * 1000), round(start * 1000), round(end * 1000)
    if step_ms < 1:
        raise ValueError("the step has to be a millisecond or more")
    if end_ms < start_ms:
        raise ValueError("the end is before the start")
    first = -(-start_ms // step_ms)
    return Chunk(step_ms, first, end_ms // step_ms - first + 1)


def chunks(whole: Chunk, most: int) -> list[Chunk]:
    """Split the times into the fewest chunks of at most ``most`` times."""
    return whole.parts(-(-whole.count // most)) if whole.count > 0 else []


def gather(whole: Chunk, most: int, halvings: int, in_flight: int, ask: Callable[[Chunk], _T]) -> list[_T]:
    """Call ``ask`` for every chunk, and return the results in order.

    A chunk has at most ``most`` times. One that the store rejects as too large is split into halves, ``halvings`` times
    at most, and later chunks are not larger than these.

    Raises:
        StoreError: a request failed; if several did, the error of the earliest chunk.
    """
    planned = chunks(whole, most)
    largest = max((chunk.count for chunk in planned), default=1)
    size = _Size(largest, -(-largest // 2**halvings))
    if len(planned) <= 1 or in_flight == 1:
        return [result for chunk in planned for result in _ask(chunk, size, ask)]
    pool = ThreadPoolExecutor(min(in_flight, len(planned)), thread_name_prefix="prometheus")
    futures = [pool.submit(_ask, chunk, size, ask) for chunk in planned]
    try:
        return [result for future in futures for result in future.result()]
    finally:
        pool.shutdown(wait=False, cancel_futures=True)


class _Size:
    """Largest size of a request, which only shrinks, down to a minimum."""

    def __init__(self, most: int, least: int) -> None:
        self.most = most
        self._least = least
        self._lock = threading.Lock()

    def halve(self, refused: int) -> bool:
        """Halve the size after a rejection; return False at the minimum."""
        half = max(self._least, -(-refused // 2))
        if half >= refused:
            return False
        with self._lock:
            self.most = min(self.most, half)
        return True


def _ask(chunk: Chunk, size: _Size, ask: Callable[[Chunk], _T]) -> list[_T]:
    waiting = [chunk]
    answers = []
    while waiting:
        piece = waiting.pop()
        if piece.count > size.most:
            waiting.extend(reversed(chunks(piece, size.most)))
            continue
        try:
            answers.append(ask(piece))
        except StoreError as error:
            if not error.too_much or not size.halve(piece.count):
                raise
            waiting.append(piece)
    return answers
