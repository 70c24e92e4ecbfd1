"""Shares the terminal between a progress display and an exec plugin, whose prompt the display would overwrite."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final, Protocol


class Display(Protocol):
    """A line that is redrawn; starting or stopping it twice is harmless."""

    def start(self) -> None:
        """Begin to draw."""

    def stop(self) -> None:
        """End drawing, and erase the line."""


class Terminal:
    """Shows a display only while no plugin runs; thread-safe."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._display: Display | None = None
        self._running_plugins = 0

    def set_display(self, display: Display | None) -> None:
        """Replace the display; None for no display."""
        with self._lock:
            if self._display is not None:
                self._display.stop()
            self._display = display
        self._count_plugins(0)

    @contextmanager
    def pause_display(self) -> Iterator[None]:
        """Keep the display off while the block lasts."""
        self._count_plugins(1)
        try:
            yield
        finally:
            self._count_plugins(-1)

    def _count_plugins(self, change: int) -> None:
        with self._lock:
            self._running_plugins += change
            if self._display is not None:
                (self._display.stop if self._running_plugins else self._display.start)()


TERMINAL: Final = Terminal()
"""Standard error of this process."""
