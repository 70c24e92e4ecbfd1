"""Ways to run code without coverage, whose tracing makes Python before 3.14 two to four times slower."""

import contextlib
import functools
import sys
from collections.abc import Callable, Iterator
from typing import Any, Final

import coverage

PROCESS_COVERAGE: Final = "COVERAGE_PROCESS_CONFIG"
"""The variable through which coverage measures child processes."""


@contextlib.contextmanager
def without_tracing() -> Iterator[None]:
    """Pause coverage in all threads if it uses tracing.

    On newer Pythons it uses monitoring, which costs less than a restart.
    """
    measurement = coverage.Coverage.current()
    if measurement is None or sys.gettrace() is None:
        yield
        return
    measurement.stop()
    try:
        yield
    finally:
        measurement.start()


def untraced(function: Callable[..., Any]) -> Callable[..., Any]:
    """Wrap a function so that its thread is not traced during a call."""

    @functools.wraps(function)
    def call(*args: Any, **keywords: Any) -> Any:
        tracer = sys.gettrace()
        sys.settrace(None)
        try:
            return function(*args, **keywords)
        finally:
            sys.settrace(tracer)

    return call
