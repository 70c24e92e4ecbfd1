"""A stand-in for the module `ray`, so that the Ray engine can be tested without installing Ray."""

from collections.abc import Callable, Sequence
from typing import NamedTuple


class Ref(NamedTuple):
    """A requested task with its index."""

    place: int
    value: object


class FakeRay:
    """Runs tasks immediately, and reports the last one as finished first."""

    def __init__(self, *, is_up: bool) -> None:
        self.is_up = is_up
        self.cancelled: list[Ref] = []
        self.started: dict[str, object] | None = None
        self.stopped = False
        self.lost: set[int] = set()
        self.most_waiting = 0

    def is_initialized(self) -> bool:
        return self.is_up

    def init(self, **options: object) -> None:
        self.started = options

    def shutdown(self) -> None:
        self.stopped = True

    def put(self, value: object) -> object:
        return value

    def remote(self, **_: object) -> Callable[[Callable[..., object]], "Remote"]:
        return Remote

    def wait(self, waiting: Sequence[Ref], *, num_returns: int) -> tuple[list[Ref], list[Ref]]:
        self.most_waiting = max(self.most_waiting, len(waiting))
        return list(waiting[-num_returns:]), []

    def get(self, ref: Ref) -> object:
        if ref.place in self.lost:
            raise RuntimeError("the node is gone")
        assert isinstance(ref.value, Held)
        return ref.value.value

    def cancel(self, ref: Ref, *, force: bool) -> None:
        assert force
        self.cancelled.append(ref)


class Remote:
    def __init__(self, function: Callable[..., object]) -> None:
        self.function = function

    def remote(self, shared: object, place: int, seconds: float | None) -> Ref:
        return Ref(place, Held(self.function(shared, place, seconds)))


class Held:
    """Wraps any value to make it hashable."""

    def __init__(self, value: object) -> None:
        self.value = value
