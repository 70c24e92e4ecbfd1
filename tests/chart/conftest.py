"""The helm fixture."""

import pytest

from tests.chart.helm import Helm, find_helm


@pytest.fixture(scope="session")
def helm(tmp_path_factory: pytest.TempPathFactory) -> Helm:
    """Helm with isolated settings and caches; skips if it is not built."""
    return Helm(find_helm(), tmp_path_factory.mktemp("helm"))
