"""The Ray resources of a RayCluster's groups."""

import msgspec
import pytest

from advisor.sources.logs.ray.cluster_spec import ClusterSpec


def make_group(limits=None, requests=None, **fields):
    template = {"spec": {"containers": [{"resources": {"limits": limits, "requests": requests}}, {"resources": {}}]}}
    spec = {"workerGroupSpecs": [{"groupName": "gpu", "template": template, **fields}]}
    return msgspec.convert(spec, ClusterSpec).make_scaling().groups[1]


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        ({"limits": {"cpu": "1500m", "memory": "1Ki"}, "requests": {"cpu": 1}}, {"CPU": 2, "memory": 1024}),
        ({"requests": {"cpu": 3}}, {"CPU": 3}),
        ({"limits": {"cpu": 4, "nvidia.com/gpu": 0}, "rayStartParams": {"num-cpus": "0"}}, {"CPU": 0}),
        ({"limits": {"nvidia.com/mig-2g.32gb": 1, "google.com/tpu": "4"}}, {"GPU": 1, "TPU": 4}),
        (
            {"rayStartParams": {"resources": r'"{\"a\": 1, \"accelerator_type:L4\": 5}"'}},
            {"a": 1, "accelerator_type:L4": 5},
        ),
        ({"limits": {"cpu": 1}, "resources": {"CPU": "8", "big": "1k"}}, {"CPU": 8, "big": 1000}),
        ({"limits": {"cpu": "lots", "memory": None}}, {}),
    ],
)
def test_resources_follow_the_parameters_then_limits_then_requests(fields, expected):
    assert dict(make_group(**fields).resources) == expected


@pytest.mark.parametrize(
    ("fields", "pods", "max_pods"),
    [
        ({"replicas": 5, "maxReplicas": 2, "numOfHosts": 4}, 8, 8),
        ({"minReplicas": 1, "maxReplicas": 2**31 - 1}, 1, None),
        ({"replicas": 1, "suspend": True}, 0, 0),
    ],
)
def test_pods_are_counted_by_hosts(fields, pods, max_pods):
    group = make_group(**fields)
    assert (group.pods, group.max_pods) == (pods, max_pods)
