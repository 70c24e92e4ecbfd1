"""Imports without garbage collection."""

import gc
import sys
from collections.abc import Iterator
from contextlib import contextmanager


@contextmanager
def fast_imports() -> Iterator[None]:
    """Turn garbage collection off for a block of imports, which saves start-up time."""
    module_count = len(sys.modules)
    gc.disable()
    try:
        yield
    finally:
        # Frozen garbage is never freed, so a process that runs many commands must not freeze each time.
        if len(sys.modules) > module_count:
            gc.freeze()
        gc.enable()
