import threading
from itertools import count

import pytest

from advisor.service.state.load_history import TtlCache
from fakes.waiting import HANG_SECONDS


class FakeClock:
    def __init__(self) -> None:
        self.now = 100.0

    def __call__(self) -> float:
        return self.now


def test_value_is_cached_until_it_expires() -> None:
    time, numbers = FakeClock(), count()
    remembered: TtlCache[str, int] = TtlCache(time)

    def get(key: str) -> int:
        return remembered.get(key, lambda: (next(numbers), 10.0))

    assert (get("a"), get("b"), get("a")) == (0, 1, 0)
    time.now += 9.0
    assert get("a") == 0
    time.now += 1.0
    assert get("a") == 2
    time.now -= 50.0
    assert get("a") == 3


def test_least_recently_used_key_is_evicted() -> None:
    remembered: TtlCache[int, int] = TtlCache(FakeClock(), most=2)
    numbers = count()
    got = [remembered.get(key, lambda: (next(numbers), 10.0)) for key in (1, 2, 1, 3, 1, 2)]
    assert got == [0, 1, 0, 2, 0, 3]


def test_error_is_not_cached() -> None:
    remembered: TtlCache[str, int] = TtlCache(FakeClock())
    with pytest.raises(ZeroDivisionError):
        remembered.get("a", lambda: (1 // 0, 10.0))
    assert remembered.get("a", lambda: (7, 10.0)) == 7


def test_concurrent_gets_compute_once() -> None:
    remembered: TtlCache[str, int] = TtlCache(FakeClock())
    begun, going, numbers, got = threading.Event(), threading.Event(), count(), list[int]()

    def make() -> tuple[int, float]:
        begun.set()
        assert going.wait(HANG_SECONDS)
        return next(numbers), 10.0

    threads = [threading.Thread(target=lambda: got.append(remembered.get("slow", make))) for _ in range(5)]
    for thread in threads:
        thread.start()
    assert begun.wait(HANG_SECONDS)
    assert remembered.get("quick", lambda: (9, 10.0)) == 9
    going.set()
    for thread in threads:
        thread.join()
    assert got == [0] * 5
