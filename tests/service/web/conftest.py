"""Fixtures for the tests of a running service."""

import pytest


@pytest.fixture
def inline_analyses(monkeypatch: pytest.MonkeyPatch) -> None:
    """Run the service's analyses in this process, which saves a worker's imports for each."""
    monkeypatch.setattr("advisor.service.scheduling.targets.run_in_worker", lambda function, task, _: function(task))
