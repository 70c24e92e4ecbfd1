import pytest

from tests.reasons.chains.objects import serve_namespace


@pytest.fixture
def namespace(tmp_path):
    with serve_namespace(tmp_path) as served:
        yield served
