import pytest

from tests.kubernetes.fake_api_server import ApiServer, served, write_kubeconfig
from tests.why.objects import Namespace


@pytest.fixture
def namespace(tmp_path):
    api = ApiServer()
    with served(api) as address:
        yield Namespace(api, write_kubeconfig(tmp_path / "kubeconfig", address, namespace="team-a"))
    assert api.verbs <= {"GET"}
