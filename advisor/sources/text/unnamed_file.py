"""A temporary file whose content ends with the process, however that ends."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryFile
from typing import Final

_OPEN_FILES: Final = Path("/proc/self/fd")


@contextmanager
def create_unnamed_file(path: Path) -> Iterator[Path]:
    """Make a path in a temporary folder lead to a file without a name, which only this process can open.

    Readers need a path that they can open several times, and Linux has one for each open file. After ``kill -9`` only
    a link to nothing stays. On other systems the path becomes an ordinary file.
    """
    with TemporaryFile(dir=path.parent) as file:
        target = _OPEN_FILES / str(file.fileno())
        if target.exists():
            path.symlink_to(target)
        try:
            yield path
        finally:
            path.unlink(missing_ok=True)
