"""Background threads that stop together."""

import threading
import time
from collections.abc import Callable


class Tasks:
    """Runs functions in daemon threads; they sleep with `wait`, and end when it returns True."""

    def __init__(self) -> None:
        self._stopped = threading.Event()
        self._threads: list[threading.Thread] = []
        self._errors: list[Exception] = []

    def start(self, function: Callable[[], None]) -> None:
        """Run a function in a new thread."""

        def run() -> None:
            try:
                function()
            except Exception as error:  # noqa: BLE001 - raised again by `check`
                self._errors.append(error)

        thread = threading.Thread(target=run, daemon=True)
        thread.start()
        self._threads.append(thread)

    def wait(self, seconds: float) -> bool:
        """Sleep for ``seconds`` or until `stop`; return True if stopped."""
        return self._stopped.wait(seconds)

    def check(self) -> None:
        """Raise the first unexpected error of a thread."""
        if self._errors:
            raise self._errors[0]

    def stop(self) -> None:
        """End all waits."""
        self._stopped.set()

    def join(self, timeout_seconds: float) -> None:
        """Wait for the threads; one whose request hangs is left behind."""
        deadline = time.monotonic() + timeout_seconds
        for thread in tuple(self._threads):
            thread.join(max(0.0, deadline - time.monotonic()))
