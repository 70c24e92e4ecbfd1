"""A real Prometheus with the project's rules, and a real Alertmanager with its example routes."""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from urllib.parse import urlsplit

import yaml

from fakes.http.webhook_server import Hook
from fakes.prometheus.server import alertmanager, scraping_prometheus
from scripts.rules import ALERT_GROUPS, RECORDING_GROUPS
from scripts.rules.rendering import Settings, example, plain


@contextmanager
def alerting_prometheus(folder: Path, jobs: Mapping[str, str], receiver_url: str, scale: float) -> Iterator[str]:
    """Scrape the URL of each job, send all alerts to one URL, and yield Prometheus's address.

    `scale` divides the rules' durations and the scrape interval of 30 s, down to one second.
    """
    routes = yaml.safe_load(example())
    routes["route"].update(group_wait="0s", group_interval="1s")
    for receiver in routes["receivers"]:
        receiver["webhook_configs"] = [{"url": receiver_url}]
    (folder / "routes.yaml").write_text(yaml.safe_dump(routes))
    (folder / "rules.yaml").write_text(plain((*RECORDING_GROUPS, *ALERT_GROUPS), Settings(scale=scale)))
    with alertmanager(folder, folder / "routes.yaml") as address:
        config = {
            "global": {"scrape_interval": f"{max(1, round(30 / scale))}s"},
            "rule_files": [str(folder / "rules.yaml")],
            "scrape_configs": [
                {
                    "job_name": job,
                    "static_configs": [{"targets": [urlsplit(url).netloc], "labels": {"namespace": "kuberay"}}],
                }
                for job, url in jobs.items()
            ],
            "alerting": {"alertmanagers": [{"static_configs": [{"targets": [urlsplit(address).netloc]}]}]},
        }
        with scraping_prometheus(folder, config) as prometheus:
            yield prometheus


def list_namespace_routes(hook: Hook) -> set[tuple[str, ...]]:
    """Return receiver, namespace, reason and owner of each alert about a namespace that has arrived."""
    return {
        (body["receiver"], *(alert["labels"][name] for name in ("namespace", "reason", "owner")))
        for _, _, body in hook.received
        for alert in body["alerts"]
        if alert["labels"]["alertname"] == "KubeRayNamespaceObjectsBlocked"
    }
