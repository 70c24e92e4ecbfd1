import pytest

from tests.reasons.chains.objects import Namespace
from tests.sources.kubernetes.fake_api_server import ApiServer, served, write_kubeconfig


@pytest.fixture
def namespace(tmp_path):
    api = ApiServer()
    with served(api) as address:
        yield Namespace(api, write_kubeconfig(tmp_path / "kubeconfig", address, namespace="team-a"))
    assert api.verbs <= {"GET"}
