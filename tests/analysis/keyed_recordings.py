"""The stored recordings that have an expected verdict."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from fakes.paths import shared_recordings
from lab.verdicts import Answer


def recordings_with_verdict(shared: Path) -> Iterator[tuple[Path, Answer]]:
    for folder in shared_recordings(shared).values():
        key: dict[str, Any] = json.loads((folder / "expected.json").read_text(encoding="utf-8"))
        if "primary" in key:
            yield folder, Answer.of(key)
