"""A recognised failure gets the one setting that applies, and not those of similar failures."""

import pytest

from tests.sources.pastes.pasting import read

TRACEBACK = 'Traceback (most recent call last):\n  File "a.py", line 1\n    raise error\n'
LOG = f"$ kubectl logs a-head-x7k2p -c autoscaler -n team\n{TRACEBACK}"
NO_NAME = "DNS resolution failed for a-head-svc.team.svc.cluster.local:6379"
URL = "for url: https://kubernetes.default:443/apis/ray.io/v1/namespaces/team/rayclusters/a"
TIMEOUT = "ReadTimeout: HTTPSConnectionPool(host='kubernetes.default', port=443): Read timed out. (read timeout=60)"
FAILED_ROUND = "2026-05-05 09:01:00,000\tERROR autoscaler.py:371 -- StandardAutoscaler: Error during autoscaling.\n"


def update(minute, states, details="", number=1, group="gpu"):
    instance = f"Update instance {states} (id={number}, type={group}, cloud_instance_id=a-{number}, ray_id=)"
    return f"2026-05-05 09:{minute:02}:00,000\tINFO instance_manager.py:263 -- {instance}: {details}\n"


def remove(minute, why="idle"):
    removal = f"StandardAutoscaler: Terminating the node with id a-worker-b4c9z and ip 192.0.2.1. ({why})"
    return f"2026-05-05 09:{minute:02}:00,000\tINFO autoscaler.py:589 -- {removal}\n"


def join_fixes(text):
    return " ".join(reason.fix for reason in read(text).reasons)


@pytest.mark.parametrize(
    ("text", "remedy"),
    [
        (f"{LOG}HTTPError: 401 Client Error: Unauthorized {URL}", "new token"),
        (f"{LOG}HTTPError: 403 Client Error: Forbidden {URL}", "patch on rayclusters"),
        (f"{LOG}HTTPError: 403 Client Error: Forbidden {URL}", "patch on pods/resize"),
        (f"{LOG}FileNotFoundError: No such file or directory: '/var/run/serviceaccount/token'", "automount"),
        (f"{LOG}requests.exceptions.{TIMEOUT}", "KUBERAY_REQUEST_TIMEOUT_S"),
        ("$ kubectl logs a-head-x7k2p\n/bin/bash: line 1: ray: command not found", "ENABLE_LOGIN_SHELL"),
        (f"$ kubectl logs a-cpu-worker-x7k2p\n{TRACEBACK}RpcError: {NO_NAME}", "CLUSTER_DOMAIN"),
        (
            "NAME READY STATUS RESTARTS AGE\na-cpu-worker-x7k2p 0/1 Init:OOMKilled 4 9m",
            "ENABLE_INIT_CONTAINER_INJECTION",
        ),
    ],
)
def test_failure_has_its_own_remedy(text, remedy):
    assert remedy in read(text + "\n").reasons[0].fix


@pytest.mark.parametrize("state", ["TERMINATING", "ALLOCATION_TIMEOUT"])
@pytest.mark.parametrize(("joined_group", "is_named"), [("cpu", True), ("gpu", False)])
def test_time_limit_for_joining_is_named_until_a_worker_of_that_group_joins(state, joined_group, is_named):
    removed = update(5, f"ALLOCATED->{state}", "timeout=300s at status ALLOCATED")
    later = update(6, "TERMINATING->TERMINATED") + update(7, "ALLOCATED->RAY_RUNNING", number=2, group=joined_group)
    assert ("ALLOCATE_STATUS_TIMEOUT_S" in join_fixes(removed + later)) == is_named


@pytest.mark.parametrize(
    ("text", "is_named"),
    [
        (FAILED_ROUND + remove(2), True),
        (FAILED_ROUND + remove(3), False),
        (FAILED_ROUND + remove(2, "max_workers"), False),
        (remove(0) + FAILED_ROUND, False),
        (remove(2), False),
    ],
)
def test_removal_as_idle_is_a_fault_only_just_after_a_failed_round(text, is_named):
    assert ("version 2" in join_fixes(text)) == is_named


BY_ADDRESS = TIMEOUT.replace("kubernetes.default", "10.96.0.1")
IN_PROVIDER = TRACEBACK.replace("a.py", "/site-packages/ray/autoscaler/_private/kuberay/node_provider.py")
NO_TOKEN = "Error: Token authentication is enabled but no authentication token was found."


@pytest.mark.parametrize(
    ("start", "is_named"),
    [
        (LOG, True),
        (FAILED_ROUND + TRACEBACK, True),
        (IN_PROVIDER, True),
        (f"$ kubectl logs a-head-x7k2p -c ray-head\n{TRACEBACK}", False),
        (f"{IN_PROVIDER}KeyError: 'a'\n{TRACEBACK}", False),
    ],
)
def test_timeout_at_an_address_is_the_api_servers_only_if_the_autoscaler_logs_it(start, is_named):
    assert ("KUBERAY_REQUEST_TIMEOUT_S" in join_fixes(f"{start}requests.exceptions.{BY_ADDRESS}\n")) == is_named


def test_autoscaler_that_cannot_connect_to_an_address_is_not_told_to_wait_longer():
    error = "ConnectionError: HTTPSConnectionPool(host='fd00::1', port=443): Max retries exceeded with url: /api/v1"
    (reason,) = read(f"{LOG}{error}\n").reasons
    assert "cannot reach the Kubernetes API" in reason.summary


@pytest.mark.parametrize(
    ("text", "remedy"),
    [
        (f"{NO_TOKEN} Run `ray get-auth-token --generate` to create one", "Upgrade to KubeRay 1.8"),
        (f"$ kubectl logs a-head-x7k2p\n{NO_TOKEN}", "Upgrade to KubeRay 1.8"),
        (f"$ kubectl logs a-cpu-worker-x7k2p\n{NO_TOKEN}", "the head's RAY_AUTH_MODE"),
    ],
)
def test_missing_token_names_rays_new_default(text, remedy):
    fixes = join_fixes(text + "\n")
    assert "Ray 2.61" in fixes
    assert remedy in fixes
