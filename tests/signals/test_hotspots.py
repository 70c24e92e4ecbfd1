"""Which RayClusters stand out by the worker time of their RayJobs."""

import pytest

from advisor.model.inputs.source_data import ObjectChange, RayDetails
from advisor.model.inputs.work import Key
from advisor.signals.work.history import KeyTotals
from advisor.signals.work.hotspots import JobClusters, find_hotspot


def find(*clusters, others=None):
    """Each cluster is its name, its number of RayJobs, and the seconds that two reconciles of each RayJob take."""
    job_clusters, totals = JobClusters(), dict(others or {})
    for cluster, job_count, seconds in clusters:
        for name in (f"{cluster}-{number}" for number in range(job_count)):
            details = RayDetails(cluster=cluster)
            job_clusters.add(ObjectChange(t=0, event="ADDED", kind="RayJob", namespace="a", name=name, details=details))
            totals[Key("rayjob", "a", name)] = KeyTotals(reconciles=2, busy_seconds=seconds)
    return find_hotspot(totals, job_clusters)


def test_jobs_of_one_cluster_count_together():
    hotspot = find(("shared", 24, 4.0), ("quick", 8, 0.5))
    assert (hotspot.subject, hotspot.job_count) == ("RayCluster a/shared", 24)
    assert (hotspot.busy_share, hotspot.poll_seconds) == (0.96, 2.0)


def test_two_slow_clusters_are_both_named():
    assert find(("x", 10, 4.0), ("y", 14, 4.0), ("quick", 8, 0.5)).subject == "RayClusters a/y and a/x"


@pytest.mark.parametrize(
    "clusters",
    [
        pytest.param([(name, 6, 4.0) for name in "wxyz"], id="four equal clusters"),
        pytest.param([("large", 11, 4.0), *((name, 3, 4.0) for name in "xyz")], id="not far ahead"),
        pytest.param([("large", 5, 4.0), *((f"own{number}", 1, 4.0) for number in range(5))], id="only half"),
        pytest.param([("x", 1, 40.0), ("y", 1, 40.0), ("quick", 8, 0.5)], id="one job each"),
        pytest.param([("idle", 5, 0.0)], id="no time"),
        pytest.param([], id="no jobs"),
    ],
)
def test_no_cluster_stands_out(clusters):
    assert find(*clusters) is None


def test_other_controllers_do_not_count_but_jobs_without_a_known_cluster_do():
    busy = KeyTotals(reconciles=1, busy_seconds=100.0)
    assert find(("shared", 24, 4.0), others={Key("raycluster", "a", "shared-0"): busy}).busy_share == 1.0
    assert find(("shared", 24, 4.0), others={Key("rayjob", "a", "unseen"): busy}) is None


def test_sum_of_light_jobs_belongs_to_the_only_cluster_of_its_namespace():
    light = {Key("rayjob", "a", ""): KeyTotals(reconciles=100, busy_seconds=200.0)}
    assert find(("shared", 24, 4.0), others=light).busy_share == 1.0
    assert find(("shared", 24, 4.0), ("quick", 1, 0.1), others=light) is None
