"""Signal handling: no signal is missed; the first ends a run early, the second immediately."""

import os
import signal
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from queue import SimpleQueue
from types import FrameType

_SIGNALS = (signal.SIGINT, signal.SIGTERM)
_WAKE_SECONDS = 0.1


@contextmanager
def first_signal(act: Callable[[], None]) -> Iterator[None]:
    """On the first SIGINT or SIGTERM, restore the previous handlers and call ``act``; main thread only.

    ``act`` runs in a thread of its own. A handler runs wherever the main thread is, and would wait for ever for a lock
    that this holds, such as that of an event which it polls.
    """
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    before = {number: signal.getsignal(number) for number in _SIGNALS}
    is_signalled = SimpleQueue[bool]()  # its put is safe in a handler

    def restore() -> None:
        for number, handler in before.items():
            signal.signal(number, handler)

    def handle(_number: int, _frame: FrameType | None) -> None:
        restore()
        is_signalled.put(True)

    def wait() -> None:
        if is_signalled.get():
            act()

    thread = threading.Thread(target=wait, name="first-signal", daemon=True)
    thread.start()
    for number in _SIGNALS:
        signal.signal(number, handle)
    try:
        yield
    finally:
        restore()
        is_signalled.put(False)
        thread.join()


@contextmanager
def wake_on_signal() -> Iterator[None]:
    """Make the main thread handle each signal, whatever it waits for.

    Python runs handlers only when that thread is awake. A signal that reaches another thread, or comes just before a
    wait, does not wake it. So a thread interrupts it with SIGURG, which has no other effect, until it has reacted.
    """
    if threading.current_thread() is not threading.main_thread() or not hasattr(signal, "pthread_kill"):
        yield
        return
    main, handled = threading.get_ident(), SimpleQueue[None]()  # its put is safe in a handler
    reading_end, writing_end = os.pipe()
    os.set_blocking(writing_end, False)

    def wake() -> None:
        with open(reading_end, "rb", buffering=0) as numbers:
            while number := numbers.read(1):
                if number[0] == signal.SIGURG:
                    continue
                while not handled.empty():
                    handled.get()
                while is_watching and handled.empty():
                    signal.pthread_kill(main, signal.SIGURG)
                    time.sleep(_WAKE_SECONDS)

    is_watching = True
    handler = signal.signal(signal.SIGURG, lambda *_: handled.put(None))
    pipe = signal.set_wakeup_fd(writing_end, warn_on_full_buffer=False)
    threading.Thread(target=wake, name="signal-waker", daemon=True).start()
    try:
        yield
    finally:
        is_watching = False
        signal.set_wakeup_fd(pipe)
        signal.signal(signal.SIGURG, handler)
        os.close(writing_end)
