"""Settings for the many short processes that these tests start."""

import pytest

from fakes.waiting import HANG_SECONDS


@pytest.fixture(scope="module", autouse=True)
def _patient_discovery():
    """The SDK's client gives a server only ten seconds to start."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("mcp.client.session.DISCOVER_TIMEOUT_SECONDS", HANG_SECONDS)
        yield
