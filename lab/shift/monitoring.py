"""Runs sidecar, service, Prometheus and Alertmanager with the chart's defaults, and notes what they say."""

import json
import random
import re
import shlex
import signal
import threading
import time
from collections import Counter, defaultdict
from collections.abc import Sequence
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any, Final
from urllib.parse import urlsplit

import httpx
import yaml

from advisor.signals.samples.series_names import OPERATOR_INFO, OPERATOR_SETTING
from fakes.paths import ROOT
from fakes.ports import free_ports
from fakes.processes import Process
from lab.control_plane import OPERATOR_NAMESPACE
from lab.laboratory import Laboratory
from lab.operator import Operator
from lab.runner import PROGRAM
from lab.scenario import OperatorSettings
from lab.shift.channels import LOOP_GAUGE, SOURCES, STATE_SECONDS, Said, read_channels, read_harms
from lab.shift.infrastructure import OPERATOR_LABEL, list_args
from lab.shift.inputs import JsonLines
from lab.sidecar_run import read_footprint, samples

PROGRAMS: Final = ("prometheus", "prometheus-alertmanager")
PROMETHEUS_SECONDS: Final = 30
OPERATOR_TARGET_LABELS: Final = {
    "namespace": OPERATOR_NAMESPACE,
    "pod": "kuberay-operator-0",
    "container": "kuberay-operator",
}
_ACTIVE_WORKERS: Final = re.compile(r'^kuberay_advisor_active_workers\{.*controller="(\w+)".*\} (\S+)$', re.MULTILINE)
_WORKER_READING_SECONDS: Final = (1.0, 3.0)
"""Uneven, so that the readings do not fall into step with the operator's polls."""


class _Receiver(ThreadingHTTPServer):
    """Receives the service's notices and Alertmanager's pages."""

    def __init__(self, said: JsonLines) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.said = said
        self.url = f"http://127.0.0.1:{self.server_address[1]}"


class _Handler(BaseHTTPRequestHandler):
    server: _Receiver  # type: ignore[mutable-override]

    def do_POST(self) -> None:
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if self.path == "/pages":
            self.server.said.append(Said(time.time(), "alertmanager", "page", body))
        else:
            for notice in body["notices"]:
                self.server.said.append(Said(time.time(), notice["operator"], "notice", notice))
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, format: str, *args: object) -> None:
        pass


class Monitoring:
    """The monitoring of one shift; its processes end with the lab."""

    def __init__(
        self,
        lab: Laboratory,
        operator: Operator,
        settings: OperatorSettings,
        said: Path,
        *,
        service_args: Sequence[str] = (),
    ) -> None:
        self._lab = lab
        self._said = JsonLines(said)
        self._stop = threading.Event()
        self._receiver = _Receiver(self._said)
        addresses = (f"127.0.0.1:{port}" for port in free_ports(5))
        self._sidecar, self._service, self._prometheus, self._alertmanager, alerting_prometheus = addresses
        start_sidecar(lab, operator, self._sidecar)
        self._sidecar_pid = lab.plane.processes.pids()["sidecar"]
        self._start_alertmanager()
        self._start_alerting_prometheus(operator, alerting_prometheus)
        self._start_prometheus_alone(operator)
        self._start_service(settings, service_args)
        for task in (self._receiver.serve_forever, self._poll):
            threading.Thread(target=task, daemon=True).start()

    @property
    def service_url(self) -> str:
        return f"http://{self._service}"

    def stop(self) -> None:
        self._stop.set()
        with suppress(httpx.HTTPError):
            self._note("sidecar", "harms", read_harms(f"http://{self._sidecar}"))
        self._receiver.shutdown()
        self._receiver.server_close()

    def start_reading_workers(self) -> None:
        """From now on, note the watcher's active workers every few seconds."""
        threading.Thread(target=self._poll_workers, daemon=True).start()

    def reconfigure(self, settings: OperatorSettings) -> None:
        """Give the service the operator's new flags."""
        self._write_service_config(settings)
        self._lab.plane.processes.get("service").send(signal.SIGHUP)

    def _start(self, name: str, *command: str | Path) -> None:
        self._lab.plane.processes.start(Process(name, command, self._lab.folder / f"{name}.log"))

    def _write(self, name: str, text: str) -> Path:
        path = self._lab.folder / name
        path.write_text(text, encoding="utf-8")
        return path

    def _start_alertmanager(self) -> None:
        routes = yaml.safe_load((ROOT / "rules" / "alertmanager-example.yaml").read_text(encoding="utf-8"))
        for receiver in routes["receivers"]:
            receiver["webhook_configs"] = [{"url": f"{self._receiver.url}/pages"}]
        self._start(
            "alertmanager",
            "prometheus-alertmanager",
            f"--config.file={self._write('alertmanager.yaml', yaml.safe_dump(routes))}",
            f"--storage.path={self._lab.folder / 'alertmanager'}",
            f"--web.listen-address={self._alertmanager}",
            "--cluster.listen-address=",
        )

    def _list_platform_jobs(self, operator: Operator) -> list[dict[str, Any]]:
        """Return the scrape jobs of the operator and its container."""
        return [
            _make_job("kuberay-operator", urlsplit(operator.metrics).netloc, OPERATOR_TARGET_LABELS),
            _make_job("kubelet", urlsplit(self._lab.container_address()).netloc, {}),
        ]

    def _start_alerting_prometheus(self, operator: Operator, address: str) -> None:
        """Start the Prometheus of a platform that has installed the chart, with its rules."""
        own = {"namespace": OPERATOR_NAMESPACE}
        # The operator's target keeps its Pod's name through rollouts here, which would tie it to its first settings.
        no_pod_settings = {
            "source_labels": ["__name__"],
            "regex": f"{OPERATOR_INFO}|{OPERATOR_SETTING}",
            "action": "drop",
        }
        own_jobs = [
            _make_job(name, target, own, metric_relabel_configs=[no_pod_settings])
            for name, target in (("kuberay-advisor-watcher", self._sidecar), ("kuberay-advisor", self._service))
        ]
        self._start_prometheus(
            "prometheus",
            address,
            scrape_configs=[*self._list_platform_jobs(operator), *own_jobs],
            rule_files=[str(ROOT / "rules" / f"{name}.yaml") for name in ("recording", "alerts")],
            alerting={"alertmanagers": [{"static_configs": [{"targets": [self._alertmanager]}]}]},
        )

    def _start_prometheus_alone(self, operator: Operator) -> None:
        """Start the service's second source: the Prometheus of a platform that has nothing of the advisor."""
        api_server = _make_job(
            "apiserver",
            urlsplit(self._lab.plane.api_address).netloc,
            {"namespace": "default", "service": "kubernetes"},
            scheme="https",
            tls_config={"insecure_skip_verify": True},
            authorization={"credentials_file": str(self._lab.plane.token_file.resolve())},
        )
        jobs = [*self._list_platform_jobs(operator), api_server]
        self._start_prometheus("prometheus-alone", self._prometheus, scrape_configs=jobs)

    def _start_prometheus(self, name: str, address: str, **sections: Any) -> None:
        config = {"global": {"scrape_interval": f"{PROMETHEUS_SECONDS}s"}, **sections}
        self._start(
            name,
            "prometheus",
            f"--config.file={self._write(f'{name}.yaml', yaml.safe_dump(config))}",
            f"--storage.tsdb.path={self._lab.folder / name}",
            f"--web.listen-address={address}",
        )

    def _start_service(self, settings: OperatorSettings, args: Sequence[str]) -> None:
        self._write("webhook", f"{self._receiver.url}/notices")
        self._start(
            "service",
            *(*PROGRAM, "serve", "--config", self._write_service_config(settings)),
            *("--listen-port", self._service.partition(":")[2], "--store-path", self._lab.folder / "history.db"),
            *args,
        )

    def _write_service_config(self, settings: OperatorSettings) -> Path:
        addresses = {"sidecar": self._sidecar, "prometheus": self._prometheus}
        operators = (format_operator(source, f"http://{addresses[source]}", settings) for source in SOURCES)
        return self._write("advisor.toml", 'notify.webhook_url_file = "webhook"\n' + "".join(operators))

    def _poll(self) -> None:
        with httpx.Client(base_url=self.service_url, trust_env=False, timeout=10) as client:
            while not self._stop.wait(STATE_SECONDS):
                for source in SOURCES:
                    with suppress(httpx.HTTPError):
                        for channel, body in read_channels(client, source):
                            self._note(source, channel, body)
                self._note_sidecar_metrics()
                with suppress(OSError):  # the lab is ending
                    self._note("sidecar", "footprint", read_footprint(self._sidecar_pid))

    def _poll_workers(self) -> None:
        with httpx.Client(base_url=f"http://{self._sidecar}", trust_env=False, timeout=10) as client:
            while not self._stop.wait(random.uniform(*_WORKER_READING_SECONDS)):
                with suppress(httpx.HTTPError):
                    workers: dict[str, float] = defaultdict(float)
                    for controller, value in _ACTIVE_WORKERS.findall(client.get("/metrics").raise_for_status().text):
                        workers[controller] += float(value)
                    self._note("sidecar", "workers", workers)

    def _note_sidecar_metrics(self) -> None:
        metrics, counts = samples(f"http://{self._sidecar}/metrics"), Counter[str]()
        for labels, value in metrics.get("kuberay_advisor_reconcile_total", ()):
            counts[labels["controller"]] += round(value)
        self._note("sidecar", "reconciles", counts)
        self._note("sidecar", "loops", [labels for labels, _ in metrics.get(LOOP_GAUGE, ())])

    def _note(self, source: str, channel: str, body: Any) -> None:
        self._said.append(Said(time.time(), source, channel, body))


def _make_job(name: str, target: str, labels: dict[str, str], **options: Any) -> dict[str, Any]:
    return {"job_name": name, "static_configs": [{"targets": [target], "labels": labels}], **options}


def start_sidecar(lab: Laboratory, operator: Operator, address: str) -> None:
    """Start the process ``sidecar`` with the chart's limits, and the rights that `check` suggests.

    As in a cluster, it reads the operator's standard output, which drops lines under load. The log file has them all.
    """
    values = yaml.safe_load((ROOT / "helm" / "kuberay-advisor" / "values.yaml").read_text())["watcher"]
    command = (
        *(*PROGRAM, "sidecar", f"--listen={address}", f"--kubeconfig={lab.plane.kubeconfig}"),
        *(f"--operator-metrics={operator.metrics}", f"--log-file={operator.process.log}"),
        *("--api-server-metrics", "--webhook-configurations"),
        *(f"--cpu-budget={values['cpuBudget']}", f"--memory-limit={values['memoryLimit']}"),
        f"--operator-pod={OPERATOR_NAMESPACE}/{'='.join(OPERATOR_LABEL)}",
    )
    lab.plane.processes.start(Process("sidecar", command, lab.folder / "sidecar.log"))


def format_operator(source: str, url: str, settings: OperatorSettings) -> str:
    """Return the entry of the service's configuration that watches the operator through one source.

    The sidecar reads the operator's flags from its Pod; with Prometheus alone, users have to state them.
    """
    args = "" if source == "sidecar" else f'args = "{shlex.join(list_args(settings))}"\n'
    return f'[[operators]]\nname = "{source}"\n{args}{source}.url = "{url}"\n'
