"""What a report learns from the series of kube-state-metrics and cAdvisor in a real Prometheus."""

import pytest

from advisor.analysis import Options
from advisor.model.reason import ReasonKind
from tests.sources.prometheus.stock_stack import BURST, CONTAINER, END, FIELD, MIB, QUIET, Cluster, analyze, serve

pytestmark = pytest.mark.long
RESTARTING = FIELD / "owed/operator-keeps-restarting"
DIGEST = "sha256:" + "19c273ba" * 8


def make_limited(recording, name):
    return Cluster(recording, cluster=name).add_operator().add_kubelet().add_limits()


def make_unlimited(recording, name):
    return Cluster(recording, cluster=name).add_operator().add_kubelet(has_cpu_limit=False).add_state("info", 1)


def make_silent():
    """An operator that has answered one scrape, and is killed before each later one."""
    cluster = Cluster(RESTARTING, cluster="silent").add_limits().add_restarts("OOMKilled")
    target = CONTAINER | {"job": "kuberay-operator"}
    cluster.add("controller_runtime_max_concurrent_reconciles", target | {"controller": "raycluster"}, {END - 7200: 1})
    return cluster.add("up", target, dict.fromkeys(cluster.times, 0))


@pytest.fixture(scope="module")
def address():
    with serve(
        make_unlimited(QUIET, "quiet"),
        make_unlimited(BURST, "burst"),
        make_limited(QUIET, "twice").add_kubelet("old-kubelet").add_limits("replica:8080"),
        make_limited(QUIET, "pinned").add_state(
            "info", 1, image=DIGEST, image_spec=f"kuberay/operator:v1.7.1@{DIGEST}"
        ),
        make_limited(QUIET, "untagged").add_state("info", 1, image=DIGEST),
        make_limited(RESTARTING, "killed").add_restarts("OOMKilled"),
        make_limited(RESTARTING, "crashed").add_restarts("Error"),
        make_silent(),
    ) as url:
        yield url


@pytest.mark.parametrize("cluster", ["quiet", "burst"])
def test_operator_without_a_cpu_limit_gets_workers_and_no_limit(address, cluster):
    report = analyze(address, Options(), cluster=cluster)
    advice = report.preparation or report.advice
    assert advice.concurrency.moves
    assert (advice.cpu_cores.current, advice.cpu_cores.should_change, advice.min_cpu_cores) == (0, False, None)


@pytest.mark.parametrize("last", ["1h", "14d"])
def test_container_counts_once_with_two_exporters(address, last):
    report = analyze(address, cluster="twice", last=last)
    assert report.figures["process.memory_bytes"].value == 300 * MIB
    assert (report.advice.cpu_cores.current, report.advice.memory_bytes.value) == (0.1, 512 * MIB)


def test_release_is_the_tag_in_the_spec_and_never_a_hash(address):
    assert analyze(address, cluster="pinned").settings.version == "1.7.1"
    assert analyze(address, cluster="untagged").settings.version_inferred


@pytest.mark.parametrize(
    ("cluster", "last", "is_killed"),
    [("killed", "1h", True), ("killed", "14d", True), ("silent", "1h", True), ("crashed", "1h", False)],
)
def test_only_restarts_after_a_kill_call_for_memory(address, cluster, last, is_killed):
    report = analyze(address, cluster=cluster, last=last)
    assert any(reason.kind is ReasonKind.OPERATOR_OOM_KILLED for reason in report.reasons) is is_killed
    assert report.advice.memory_bytes.value == (768 if is_killed else 512) * MIB
