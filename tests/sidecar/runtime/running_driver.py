"""Runs a driver for the length of a `with` block."""

from collections.abc import Iterator
from contextlib import contextmanager

from advisor.sidecar.runtime.driver import Driver

LONG = 30.0
"""Timeout in seconds; only a failing test reaches it."""


@contextmanager
def running(driver: Driver) -> Iterator[Driver]:
    driver.start()
    try:
        yield driver
    finally:
        assert driver.stop(LONG)
