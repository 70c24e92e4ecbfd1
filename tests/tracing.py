"""Ways to run code without coverage, whose tracing makes Python two to four times slower."""

import contextlib
import functools
import sys
from collections.abc import Callable, Iterator
from typing import Any, Final

import coverage
import pytest

PROCESS_COVERAGE: Final = "COVERAGE_PROCESS_CONFIG"
"""The variable through which coverage measures child processes."""


@contextlib.contextmanager
def without_coverage() -> Iterator[None]:
    """Pause coverage in all threads and in new processes."""
    measurement = coverage.Coverage.current()
    if measurement is None:
        yield
        return
    measurement.stop()
    try:
        with pytest.MonkeyPatch.context() as patch:
            patch.delenv(PROCESS_COVERAGE, raising=False)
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
