"""The commands `analyze` and `check` beside an operator whose page /metrics is too slow for its liveness probe."""

import json
import time

import pytest

from fakes.kubernetes.api_server import raw
from fakes.kubernetes.operator_cluster import format_time, get_metrics_path, install_operator, read_idle_metrics
from tests.cli.live_cluster import serve_cluster

ANSWER_SECONDS = 0.5
PROBED = {"livenessProbe": {"httpGet": {"path": "/metrics", "port": "http"}}}


@pytest.fixture
def cluster(tmp_path, capsys):
    with serve_cluster(tmp_path, capsys) as served:
        yield served


def serve_slowly(api, job_count):
    """Answer /metrics after `ANSWER_SECONDS`; return a list that gets an entry for each request."""
    requests = []
    jobs = "".join(f'kuberay_job_info{{name="job-{number}"}} 1\n' for number in range(job_count))

    def answer():
        requests.append(time.monotonic())
        time.sleep(ANSWER_SECONDS)
        return read_idle_metrics() + f"process_cpu_seconds_total {0.01 * len(requests)}\n{jobs}".encode()

    api.proxied[get_metrics_path()] = answer
    return requests


def list_patches(cluster):
    checks = json.loads(cluster.run("check", "--output", "json").stdout)["checks"]
    return [check["patch"] for check in checks if "patch" in check]


def test_check_and_report_warn_with_the_same_patch(cluster):
    install_operator(cluster.api, container=PROBED)
    requests = serve_slowly(cluster.api, job_count=1500)
    (patch,) = list_patches(cluster)
    assert len(requests) == 1
    assert "500m" in patch

    report = cluster.analyze("--kubernetes", seconds=2)
    assert (report["findings"][0]["code"], report["findings"][0]["severity"]) == ("cpu-limited", "warning")
    (preferred,) = (one for one in report["advice"]["patches"] if one["is_preferred"])
    assert (preferred["command"] or preferred["text"].rstrip()) in patch


@pytest.mark.parametrize(
    ("container", "job_count", "request_count"),
    [
        pytest.param(PROBED, 10, 1, id="a slow network"),
        pytest.param({"livenessProbe": {"httpGet": {"path": "/healthz"}}}, 1500, 0, id="a probe on another path"),
        pytest.param(
            {"livenessProbe": PROBED["livenessProbe"] | {"timeoutSeconds": 600}}, 1500, 1, id="a long timeout"
        ),
    ],
)
def test_check_does_not_warn(cluster, container, job_count, request_count):
    install_operator(cluster.api, container=container)
    requests = serve_slowly(cluster.api, job_count)
    assert list_patches(cluster) == []
    assert len(requests) == request_count


def test_operator_between_two_kills_is_certain_although_no_scrape_is_answered(cluster):
    api, now = cluster.api, cluster.api.now()
    last_run = {"startedAt": format_time(now - 60), "finishedAt": format_time(now - 15)}
    container = {
        "name": "kuberay-operator",
        "restartCount": 2,
        "state": {"running": {"startedAt": format_time(now - 14)}},
        "lastState": {"terminated": {"reason": "Completed", "exitCode": 0, **last_run}},
    }
    install_operator(api, container=PROBED, status={"phase": "Running", "containerStatuses": [container]})
    for number in range(600):
        api.put(raw("RayJob", f"job-{number}") | {"status": {"jobDeploymentStatus": "Complete"}})
    done = cluster.run("analyze", "--kubernetes", "--output", "json")
    report = json.loads(done.stdout)
    assert "the cause is certain" in done.stderr
    assert (report["findings"][0]["code"], report["findings"][0]["severity"]) == ("cpu-limited", "critical")
    assert report["advice"]["cpu_cores"]["value"] == 0.5
