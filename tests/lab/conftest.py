"""Shared fixtures of the lab's tests."""

from collections.abc import Iterator

import pytest

from lab.api_only import ApiOnly
from lab.binaries import toolbox
from tests.support import skip_unless_linux


@pytest.fixture(autouse=True, scope="module")
def _linux() -> None:
    skip_unless_linux()


@pytest.fixture(scope="module")
def plane(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ApiOnly]:
    """One API server per test module, with only the Ray CRDs."""
    plane = ApiOnly(toolbox(), tmp_path_factory.mktemp("plane"))
    try:
        plane.up()
        yield plane
    finally:
        plane.down()
