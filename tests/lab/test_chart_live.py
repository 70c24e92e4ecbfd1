"""The Helm installation of docs/install.md in the lab; skipped if the lab is not built."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import pytest

from lab.binaries import toolbox
from lab.installed import NEEDED, NOT_SHOWN, Seen, commands, installed, kubectl

_MISSING: Final = toolbox().missing(NEEDED)
pytestmark = [
    pytest.mark.release,
    pytest.mark.skipif(bool(_MISSING), reason=f"the lab is not built ({', '.join(_MISSING)}); make lab-build"),
    pytest.mark.skipif(bool(kubectl()), reason=kubectl() or "there is one"),
    pytest.mark.timeout(600),
]


@pytest.fixture(scope="module")
def seen(shared: Path) -> Iterator[Seen]:
    with installed(toolbox(), shared, print) as seen:
        yield seen


def test_the_commands_of_the_manual_work(seen: Seen) -> None:
    documented = commands()
    assert [command for command in documented if not command.startswith((*NOT_SHOWN, "namespace="))] == list(seen.ran)
    assert sum(command.startswith(NOT_SHOWN) for command in documented) == len(NOT_SHOWN)
    installation = next(output for command, output in seen.ran.items() if command.startswith("helm install"))
    # The chart's notes print the manual's port-forward command.
    (forwarded,) = [command for command in documented if "port-forward" in command]
    assert forwarded.replace('"$namespace"', "kuberay").removesuffix(" 8095") in installation


def test_service_is_ready_before_its_first_report(seen: Seen) -> None:
    assert [operator for operator in json.loads(seen.first)["operators"] if operator["report"] is not None] == []


def test_the_watcher_follows_the_log_through_the_api_server(seen: Seen) -> None:
    (log_path, *_) = [path for path in seen.requested_paths if "/containerLogs/" in path]
    assert log_path.startswith("/containerLogs/kuberay/kuberay-operator-")
    assert "follow=true" in log_path
    assert "timestamps=true" in log_path
    lines = {labels["outcome"]: value for labels, value in seen.watcher["kuberay_advisor_sidecar_log_lines_total"]}
    assert sum(lines.values()) > 0


@pytest.mark.parametrize("part", ["watcher", "sidecar"])
def test_watcher_and_sidecar_export_waits_by_priority(seen: Seen, part: str) -> None:
    series = getattr(seen, part)
    for name in ("workqueue_queue_duration_seconds_count", "reconcile_total", "workqueue_adds_total"):
        found = {labels["priority"]: value for labels, value in series[f"kuberay_advisor_{name}"] if value > 0}
        assert "0" in found, name
    (scrapes,) = [
        value for labels, value in series["kuberay_advisor_sidecar_scrapes_total"] if labels["outcome"] == "ok"
    ]
    assert scrapes > 0
    busy = {labels["object_name"] for labels, value in series["kuberay_advisor_key_busy_seconds_total"] if value > 0}
    assert busy


@pytest.mark.parametrize("reads", ["watcher", "sidecar"])
def test_the_service_shows_the_operator(seen: Seen, reads: str) -> None:
    page, operators = seen.pages[reads]
    assert "kuberay/kuberay-operator" in page
    (operator,) = json.loads(operators)["operators"]
    assert operator["name"] == "kuberay/kuberay-operator"
    assert operator["report"] is not None


def test_prometheus_scrapes_by_the_service_monitors(seen: Seen) -> None:
    assert {job["job_name"] for job in seen.jobs} == {"kuberay-advisor", "kuberay-advisor-watcher", "kuberay-operator"}
    assert "workqueue_depth" in seen.scraped["kuberay-operator"]
    assert all(job["metrics_path"] == "/metrics" for job in seen.jobs)
    assert "kuberay_advisor_reconcile_total" in seen.scraped["kuberay-advisor-watcher"]
    assert any(name.startswith("kuberay_advisor_") for name in seen.scraped["kuberay-advisor"])


def test_api_server_accepts_the_injected_deployment(seen: Seen) -> None:
    containers = [container["name"] for container in seen.trial["spec"]["template"]["spec"]["containers"]]
    assert containers == seen.injected == ["kuberay-operator", "kuberay-advisor-sidecar"]
    assert seen.restored


def test_uninstalling_leaves_nothing(seen: Seen) -> None:
    assert seen.left == set()
