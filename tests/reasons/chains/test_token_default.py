"""A head that lacks the token which Ray 2.61 requires by default is named in `why`, in reports and in pastes."""

import json

import pytest

from fakes.kubernetes.objects import Cluster, ago, container, ended, pod, waiting
from tests.reasons.chains.objects import cluster
from tests.sources.pastes.pasting import read

REMEDY = "Upgrade to KubeRay 1.8"
PORT = {"name": "RAY_PORT", "value": "6379"}


def exiting_head(*, exit_code=1, **changes):
    spec = {"containers": [{"name": "ray-head", "image": "rayproject/ray:2.61.0-py312", "env": [PORT], **changes}]}
    return pod(container(waiting("CrashLoopBackOff", "back-off 40s"), ended(30, exit_code), 5), spec=spec)


def test_spec_of_the_head_names_the_default_without_its_log(namespace):
    cause = namespace.forbid("log").explain(cluster(), exiting_head()).cause
    (reported,) = Cluster(cluster(), exiting_head()).reasons
    (pasted,) = read(json.dumps(exiting_head(), indent=2)).reasons
    for found in (cause, reported, pasted):
        assert REMEDY in found.fix
        assert "its image has Ray 2.61" in found.message


@pytest.mark.parametrize(
    "changes",
    [
        {"env": [{"name": "RAY_AUTH_MODE", "value": "disabled"}, PORT]},
        {"env": [{"name": "RAY_AUTH_TOKEN_PATH", "value": "/token"}, PORT]},
        {"env": []},
        {"envFrom": [{"secretRef": {"name": "ray"}}]},
        {"args": ["export RAY_AUTH_MODE=disabled; ray start --head"]},
        {"image": "rayproject/ray:2.60.1"},
        {"image": "example.com/trainer:3.0.0"},
        {"name": "another-container"},
        {"exit_code": 127},
    ],
    ids=str,
)
def test_default_is_not_blamed_unless_the_pod_shows_it(changes):
    (reason,) = Cluster(cluster(), exiting_head(**changes)).reasons
    assert REMEDY not in reason.fix


@pytest.mark.parametrize(
    ("error", "remedy"),
    [
        ("Error: Token authentication is enabled but no authentication token was found.", REMEDY),
        ("Error: No such option: --blok", "Correct that entry of rayStartParams"),
    ],
)
def test_error_in_the_log_decides(namespace, error, remedy):
    namespace.api.previous_logs["team-a/demo-head-x7k2p"] = [(ago(31), error)]
    assert remedy in namespace.explain(cluster(), exiting_head()).cause.fix
