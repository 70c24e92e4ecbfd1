"""The commands `analyze` and `check` beside an operator whose page /metrics is too slow for its liveness probe."""

import json
import time

import pytest

from advisor.sources.metrics.scraping import DEFAULT_INTERVAL_SECONDS
from fakes.kubernetes.api_server import raw
from fakes.kubernetes.operator_cluster import (
    format_time,
    get_metrics_path,
    install_operator,
    make_container,
    put_deployment,
    put_operator_pod,
    read_idle_metrics,
)
from tests.cli.live_cluster import serve_cluster

SLOW_SECONDS = 0.55
PROBED = {"livenessProbe": {"httpGet": {"path": "/metrics", "port": "http"}}}


@pytest.fixture
def cluster(tmp_path, capsys):
    with serve_cluster(tmp_path, capsys) as served:
        yield served


def probe_with_timeout(seconds):
    return {"livenessProbe": PROBED["livenessProbe"] | {"timeoutSeconds": seconds}}


def serve_page(api, job_count, *, seconds=(SLOW_SECONDS,), used_cores=0.005):
    """Answer /metrics after each of ``seconds`` in turn, and then after the last; return the times of the requests."""
    requests = []
    jobs = "".join(f'kuberay_job_info{{name="job-{number}"}} 1\n' for number in range(job_count))

    def answer():
        requests.append(time.monotonic())
        cpu_seconds = 1.0 + used_cores * (requests[-1] - requests[0])
        time.sleep(seconds[min(len(requests), len(seconds)) - 1])
        return read_idle_metrics() + f"process_cpu_seconds_total {cpu_seconds}\n{jobs}".encode()

    api.proxied[get_metrics_path()] = answer
    return requests


def list_patches(cluster):
    checks = json.loads(cluster.run("check", "--output", "json").stdout)["checks"]
    return [check["patch"] for check in checks if "patch" in check]


def test_check_and_report_warn_with_the_same_patch(cluster):
    install_operator(cluster.api, container=PROBED)
    requests = serve_page(cluster.api, job_count=1500)
    (patch,) = list_patches(cluster)
    assert len(requests) == 2
    assert "500m" in patch

    report = cluster.analyze("--kubernetes", seconds=2)
    assert (report["findings"][0]["code"], report["findings"][0]["severity"]) == ("cpu-limited", "warning")
    (preferred,) = (one for one in report["advice"]["patches"] if one["is_preferred"])
    assert (preferred["command"] or preferred["text"].rstrip()) in patch


@pytest.mark.parametrize(
    ("container", "job_count", "seconds", "request_count"),
    [
        pytest.param(PROBED, 10, SLOW_SECONDS, 1, id="a slow network"),
        pytest.param(probe_with_timeout(4), 3000, 0.0, 1, id="many jobs, but a quick answer"),
        pytest.param(PROBED | {"resources": {}}, 1500, SLOW_SECONDS, 1, id="no limits"),
        pytest.param(probe_with_timeout(600), 1500, SLOW_SECONDS, 1, id="a long timeout"),
        pytest.param({"livenessProbe": {"httpGet": {"path": "/healthz"}}}, 1500, 0.0, 0, id="a probe on another path"),
    ],
)
def test_check_scrapes_a_healthy_operator_at_most_once(cluster, container, job_count, seconds, request_count):
    install_operator(cluster.api, container=container)
    requests = serve_page(cluster.api, job_count, seconds=[seconds])
    assert list_patches(cluster) == []
    assert len(requests) == request_count


@pytest.mark.long_except("one slow scrape")
@pytest.mark.parametrize(
    ("seconds", "is_warned"),
    [
        pytest.param([SLOW_SECONDS, 0.0], False, id="one slow scrape"),
        pytest.param([0.15, SLOW_SECONDS], True, id="one quick scrape"),
    ],
)
def test_third_scrape_decides_between_a_slow_and_a_quick_one(cluster, seconds, is_warned):
    install_operator(cluster.api, container=PROBED)
    requests = serve_page(cluster.api, job_count=1500, seconds=seconds)
    assert bool(list_patches(cluster)) is is_warned
    assert len(requests) == 3


@pytest.mark.long
def test_check_does_not_call_an_operator_quiet_that_uses_all_its_cpu(cluster):
    install_operator(cluster.api, container=PROBED)
    serve_page(cluster.api, job_count=1500, used_cores=0.1)
    assert list_patches(cluster) == []


@pytest.mark.long
def test_check_lets_the_pacer_delay_its_scrape_after_a_costly_one(cluster):
    install_operator(cluster.api, container=PROBED)
    requests = serve_page(cluster.api, job_count=1500, seconds=[1.2, SLOW_SECONDS])
    assert list_patches(cluster)
    first, second = requests
    assert second - first > 1.5 * DEFAULT_INTERVAL_SECONDS


def test_check_takes_the_cpu_limit_of_a_pod_that_was_resized(cluster):
    put_deployment(cluster.api, container=PROBED)
    put_operator_pod(cluster.api, containers=[make_container(resources={"limits": {"cpu": "500m"}})])
    serve_page(cluster.api, job_count=1500)
    assert list_patches(cluster) == []


@pytest.mark.long
def test_check_does_not_take_a_vendors_tag_for_the_release_of_the_chart(cluster):
    container = PROBED | {"image": "vendor/kuberay-operator:2025.03.1"}
    install_operator(cluster.api, container=container, metadata={"labels": {"app.kubernetes.io/managed-by": "Helm"}})
    serve_page(cluster.api, job_count=1500)
    (patch,) = list_patches(cluster)
    report = cluster.analyze("--kubernetes", seconds=2)
    (preferred,) = (one for one in report["advice"]["patches"] if one["is_preferred"])
    assert patch.startswith(f"# {preferred['title']}\n")


@pytest.mark.parametrize(
    "page",
    [
        pytest.param(b"", id="empty"),
        pytest.param(b"go_goroutines 9\n", id="another program"),
        pytest.param(b'leader_election_master_status{name="ray"} 0\n', id="a standby"),
    ],
)
def test_check_goes_on_after_a_page_without_controllers(cluster, page):
    install_operator(cluster.api, container=PROBED)
    cluster.api.proxied[get_metrics_path()] = lambda: page
    checks = json.loads(cluster.run("check", "--output", "json").stdout)["checks"]
    assert checks[-1]["link"] == "release"
    assert not any("patch" in check for check in checks)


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
