"""Where the checkout and its recordings are."""

from pathlib import Path
from typing import Final

ROOT: Final = Path(__file__).resolve().parent.parent


def shared_recordings(shared: Path) -> dict[str, Path]:
    """Return recordings by name, from ``recordings`` and folders such as ``recordings-1.8.0``."""
    return {folder.name: folder for folder in sorted(shared.glob("recordings*/*/"))}
