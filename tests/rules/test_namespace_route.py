"""A team's broken image, from the service through a real Prometheus and Alertmanager to that team's receiver."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from msgspec.structs import replace

from advisor.model.signal import Window
from advisor.service.configuration.settings import load_config
from advisor.service.server import Advisor
from fakes.http.webhook_server import serve_webhook, statuses
from fakes.service.running_service import NOW, StoppedCalendar
from fakes.waiting import until
from lab.alerting import alerting_prometheus, list_namespace_routes
from tests.service.web.case_reports import analyse
from tests.service.web.listening_service import send_request


@pytest.fixture
def advisor(tmp_path: Path) -> Iterator[Advisor]:
    """A service that serves the reports which it is given. Once it watches, only its own operators count."""
    config = load_config(None, {}, {"listen.port": 0, "store.path": str(tmp_path / "history.db")})
    serving = Advisor(config, StoppedCalendar())
    serving.start_serving()
    yield serving
    serving.stop()


@pytest.mark.release
def test_blocked_objects_reach_their_owners_receivers(advisor: Advisor, tmp_path: Path) -> None:
    with serve_webhook(statuses(200)) as hook:
        for case in ("wrong-image", "dead-webhook"):
            report = analyse(case)
            advisor.sink.report(case, NOW, replace(report, source=replace(report.source, window=Window(NOW - 60, NOW))))
        with alerting_prometheus(tmp_path, {"kuberay-advisor": advisor.address}, hook.url, scale=300.0):
            until(lambda: len(list_namespace_routes(hook)) >= 2)
        assert list_namespace_routes(hook) == {
            ("team-a", "team-a", "image-pull-failed", "workload"),
            ("ticket", "team-a", "webhook-unreachable", "platform"),
        }
        metrics = send_request(advisor, "GET", "/metrics")[2]
        assert 'kuberay_advisor_platform_state{operator="wrong-image",state="ok"} 1.0' in metrics
