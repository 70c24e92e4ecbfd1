"""A team's broken image, from the service through a real Prometheus and Alertmanager to that team's receiver."""

import time
from pathlib import Path
from urllib.parse import urlsplit

import pytest
import yaml
from msgspec.structs import replace

from advisor.model.signal import Window
from scripts.rules import ALERT_GROUPS
from scripts.rules.rendering import Settings, plain
from tests.prometheusserver.server import alertmanager, scraping_prometheus
from tests.service.web.test_owners import analyse
from tests.service.web.test_service import run_service, send_request
from tests.service.web.test_webhook import serve_webhook, statuses
from tests.support import ROOT, until


@pytest.mark.release
def test_blocked_objects_reach_their_owners_receivers(tmp_path: Path) -> None:
    routes = yaml.safe_load((ROOT / "rules" / "alertmanager-example.yaml").read_text("utf-8"))
    routes["route"].update(group_wait="0s", group_interval="1s")
    (tmp_path / "rules.yaml").write_text(plain(ALERT_GROUPS, Settings(scale=300.0)))
    with serve_webhook(statuses(200)) as hook, run_service(tmp_path / "history.db") as advisor:
        for receiver in routes["receivers"]:
            receiver["webhook_configs"] = [{"url": hook.url}]
        (tmp_path / "routes.yaml").write_text(yaml.safe_dump(routes))
        for case in ("wrong-image", "unschedulable"):
            report, now = analyse(case), time.time()
            advisor.sink.report(case, now, replace(report, source=replace(report.source, window=Window(now - 60, now))))
        target = {"targets": [urlsplit(advisor.address).netloc], "labels": {"namespace": "monitoring"}}
        with alertmanager(tmp_path, tmp_path / "routes.yaml") as address:
            config = {
                "global": {"scrape_interval": "1s"},
                "rule_files": [str(tmp_path / "rules.yaml")],
                "scrape_configs": [{"job_name": "kuberay-advisor", "static_configs": [target]}],
                "alerting": {"alertmanagers": [{"static_configs": [{"targets": [urlsplit(address).netloc]}]}]},
            }

            def list_routed() -> set[tuple[str, ...]]:
                return {
                    (body["receiver"], *(alert["labels"][name] for name in ("namespace", "reason", "owner")))
                    for _, _, body in hook.received
                    for alert in body["alerts"]
                    if alert["labels"]["alertname"] == "KubeRayNamespaceObjectsBlocked"
                }

            with scraping_prometheus(tmp_path, config):
                until(lambda: len(list_routed()) >= 2)
        assert list_routed() == {
            ("team-a", "team-a", "image-pull-failed", "workload"),
            ("ticket", "team-a", "unschedulable", "platform"),
        }
        metrics = send_request(advisor, "GET", "/metrics")[2]
        assert 'kuberay_advisor_platform_state{operator="wrong-image",state="ok"} 1.0' in metrics
