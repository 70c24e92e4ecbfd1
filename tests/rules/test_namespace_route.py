"""A team's broken image, from the service through a real Prometheus and Alertmanager to that team's receiver."""

import time
from pathlib import Path

import pytest
from msgspec.structs import replace

from advisor.model.signal import Window
from tests.rules.alerting import alerting_prometheus, list_namespace_routes
from tests.service.web.test_owners import analyse
from tests.service.web.test_service import run_service, send_request
from tests.service.web.test_webhook import serve_webhook, statuses
from tests.support import until


@pytest.mark.release
def test_blocked_objects_reach_their_owners_receivers(tmp_path: Path) -> None:
    with serve_webhook(statuses(200)) as hook, run_service(tmp_path / "history.db") as advisor:
        for case in ("wrong-image", "dead-webhook"):
            report, now = analyse(case), time.time()
            advisor.sink.report(case, now, replace(report, source=replace(report.source, window=Window(now - 60, now))))
        with alerting_prometheus(tmp_path, {"kuberay-advisor": advisor.address}, hook.url, scale=300.0):
            until(lambda: len(list_namespace_routes(hook)) >= 2)
        assert list_namespace_routes(hook) == {
            ("team-a", "team-a", "image-pull-failed", "workload"),
            ("ticket", "team-a", "webhook-unreachable", "platform"),
        }
        metrics = send_request(advisor, "GET", "/metrics")[2]
        assert 'kuberay_advisor_platform_state{operator="wrong-image",state="ok"} 1.0' in metrics
