"""A fixture for tests that run the command `sidecar` only to see which settings it arrives at."""

from typing import Any

import pytest

from advisor.sidecar.settings import Settings


@pytest.fixture
def started_settings(monkeypatch: pytest.MonkeyPatch) -> list[Settings]:
    """Record each sidecar's settings instead of running it."""
    found: list[Settings] = []

    def remember(settings: Settings, *_: Any) -> int:
        found.append(settings)
        return 0

    monkeypatch.setattr("advisor.sidecar.process.run", remember)
    monkeypatch.setattr("advisor.cli.serving.sidecar.log_to_stderr", lambda: None)
    return found
