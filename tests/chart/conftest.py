"""Fixtures that run Helm, and ``check`` on what it has rendered."""

import json
import time

import jsonschema
import msgspec
import pytest

from advisor.model.results.checks import CheckReport
from advisor.report.documents.checks import make_check_document
from advisor.report.renderers import render_document
from advisor.report.rendering.json_report import check_schema
from fakes.kubernetes.api_server import ApiServer, served, write_kubeconfig
from tests.chart.checked_cluster import NAMESPACE, STACK, CheckedCluster
from tests.chart.helm import Helm, find_helm
from tests.shell_blocks import copy_commands
from tests.support import run


@pytest.fixture(scope="session")
def helm(tmp_path_factory: pytest.TempPathFactory) -> Helm:
    """Helm with isolated settings and caches; skips if it is not built."""
    return Helm(find_helm(), tmp_path_factory.mktemp("helm"))


@pytest.fixture
def install(helm):
    def render(values=STACK, *more, namespace=NAMESPACE):
        return CheckedCluster(helm.rendered(values, more, namespace=namespace), time.time())

    return render


@pytest.fixture
def check(tmp_path, capsys):
    """Run the command, and return its checks, or its text in another form."""

    def call(cluster, *arguments, code=0, refuse=lambda _: None, unserved=(), form="json"):
        api = ApiServer()
        api.refuse, api.unserved = refuse, unserved
        cluster.fill(api)
        with served(api) as address, pytest.MonkeyPatch.context() as patch:
            patch.setenv("KUBECONFIG", str(write_kubeconfig(tmp_path / "kubeconfig", address)))
            exit_code = run("check", "--output", form, *arguments)
        output = capsys.readouterr()
        assert exit_code == code, output
        assert api.verbs == {"GET"}
        assert not any("secrets" in request.path for request in api.requests)
        if form != "json" or code > 1:
            return output.out + output.err
        report = json.loads(output.out)
        jsonschema.Draft202012Validator(check_schema()).validate(report)
        document = make_check_document(msgspec.convert(report, CheckReport))
        shown = copy_commands(render_document(document, "markdown"), "markdown")
        assert set(shown) == {line for found in report["checks"] for line in found["command"].splitlines()}
        return report["checks"]

    return call
