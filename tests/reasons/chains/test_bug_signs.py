"""`why` names a known bug of KubeRay from the objects alone."""

import pytest

from advisor.report.documents.chain import make_chain_document
from tests.reasons.chains.objects import cluster, head


@pytest.mark.parametrize(("desired", "fixes"), [(1, ["1.4.0"]), (2, [])])
def test_multi_host_cluster_that_never_gets_ready(namespace, desired, fixes):
    spec = {"workerGroupSpecs": [{"replicas": 1, "numOfHosts": 2}]}
    status = {"desiredWorkerReplicas": desired, "readyWorkerReplicas": 2}
    report = namespace.put(cluster(spec=spec, status=status), head()).read("demo")
    assert [bug.fixed_in for bug in report.known_bugs] == fixes
    assert ("pull/3353" in repr(make_chain_document(report, is_named=True))) is bool(fixes)
