"""Write generated files, or check that they are up to date."""

from collections.abc import Iterable
from pathlib import Path


def write_files(files: Iterable[tuple[str, str]], folder: Path, *, check: bool) -> list[str]:
    """Write files that are missing or differ, and return their names.

    Args:
        files: the relative path and text of each file.
        folder: folder of the files.
        check: only report the names, without writing.
    """
    stale = []
    for name, text in files:
        path = folder / name
        if path.is_file() and path.read_text(encoding="utf-8") == text:
            continue
        stale.append(name)
        if not check:
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text, encoding="utf-8")
    return stale
