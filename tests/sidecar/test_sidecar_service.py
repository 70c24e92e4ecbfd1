"""The sidecar as a process, with operator metrics, a log and an API server on loopback."""

import json
import os
import signal
import subprocess
import threading
import time
from pathlib import Path

import pytest

from advisor.analysis import analyse
from advisor.signals.samples.series_names import SELECTION
from advisor.sources.net.endpoint import ScrapeAccess
from advisor.sources.recordings.sidecar import SidecarSource, parse_sidecar_url, read_checks
from advisor.sources.recordings.sidecar import parse_sidecar_url as parsed
from fakes.kubernetes.api_server import ApiServer, owned_by, raw, served, write_kubeconfig
from fakes.kubernetes.operator_cluster import put_pulled_pod
from fakes.ports import free_port
from fakes.reports import UNSIMULATED
from fakes.sidecar.processes import PROGRAM, line, operator, samples, sidecar, value
from fakes.waiting import HANG_SECONDS, until
from tests.served import get


class TestBesideAnOperator:
    @pytest.mark.long
    def test_recording_has_image_pulls_from_events(self, tmp_path: Path) -> None:
        api = ApiServer()
        put_pulled_pod(api, 100.0)
        with operator() as metrics, served(api) as server:
            kubeconfig = write_kubeconfig(tmp_path / "kubeconfig", server)
            with sidecar("--operator-metrics", metrics, "--kubeconfig", str(kubeconfig)) as (address, _):

                def list_sandboxes() -> list[float | None]:
                    with SidecarSource(parsed(address), ScrapeAccess()) as source:
                        source.series(SELECTION)
                        return [change.pod_start.sandbox for change in source.changes()]

                until(lambda: value(address, "kuberay_advisor_sidecar_scrapes_total", outcome="ok") not in (None, 0, 1))
                until(lambda: list_sandboxes() == [102.0])

    @pytest.mark.process_coverage
    @pytest.mark.long
    def test_log_objects_and_scrapes_give_metrics_and_a_recording(self, tmp_path: Path) -> None:
        api, log = ApiServer(), tmp_path / "operator.log"
        log.write_text(line("Reconciling Ingress", "old"))
        api.put(raw("RayCluster", "one", generation=1, creationTimestamp="2026-01-01T00:00:00Z"))
        api.put(raw("Pod", "one-head", ownerReferences=owned_by("RayCluster", "one")))
        # A scrape without busy workers would end the reconcile between its two lines.
        done = threading.Event()
        with operator(lambda: not done.is_set()) as metrics, served(api) as server:
            kubeconfig = write_kubeconfig(tmp_path / "kubeconfig", server)
            options = ("--operator-metrics", metrics, "--log-file", str(log), "--kubeconfig", str(kubeconfig))
            with sidecar(*options) as (address, process):
                until(lambda: value(address, "kuberay_advisor_sidecar_scrapes_total", outcome="ok"))
                looked = {"controller": "advisor-raycluster", "result": "success"}
                until(lambda: value(address, "controller_runtime_reconcile_total", **looked))
                api.put(raw("RayCluster", "one", generation=2, creationTimestamp="2026-01-01T00:00:00Z"))
                depth = ("kuberay_advisor_workqueue_depth", {"controller": "raycluster", "priority": "0"})
                until(lambda: value(address, depth[0], **depth[1]) == 1.0)
                with log.open("a") as file:
                    file.write(line("Reconciling Ingress", "new"))
                    file.flush()
                    time.sleep(0.2)
                    file.write(line("Unconditional requeue after", "new", seconds=300))
                until(lambda: value(address, depth[0], **depth[1]) == 0.0)
                done.set()
                waited = value(address, "kuberay_advisor_workqueue_queue_duration_seconds_sum", priority="0")
                assert waited is not None
                assert waited > 0.5
                ended = {"priority": "0", "result": "requeue_after", "quality": "estimated"}
                until(lambda: value(address, "kuberay_advisor_reconcile_total", **ended) == 1.0)
                key = {"object_namespace": "team-a", "object_name": "one"}
                assert value(address, "kuberay_advisor_key_reconciles_total", **key) == 1.0
                busy = value(address, "kuberay_advisor_key_busy_seconds_total", **key)
                assert busy is not None
                assert 0.1 < busy < HANG_SECONDS
                until(lambda: (value(address, "kuberay_advisor_sidecar_scrapes_total", outcome="ok") or 0) >= 3)
                with SidecarSource(parsed(address), ScrapeAccess()) as source:
                    report = analyse(source, UNSIMULATED)
                    changes = [(change.kind, change.event) for change in source.changes()]
                assert report.findings
                assert source.log_lines >= 2
                assert ("RayCluster", "MODIFIED") in changes
                process.send_signal(signal.SIGTERM)
                assert process.wait(HANG_SECONDS) == 0
        assert api.verbs == {"GET"}

    def test_no_watch_omits_queue_and_api_metrics(self, tmp_path: Path) -> None:
        log = tmp_path / "operator.log"
        with operator() as metrics:
            options = ("--operator-metrics", metrics, "--log-file", str(log), "--no-watch")
            with sidecar(*options) as (address, _):
                until(lambda: value(address, "kuberay_advisor_sidecar_scrapes_total", outcome="ok"))
                log.write_text(line("Reconciling Ingress", "a") + line("Unconditional requeue after", "a", seconds=300))
                ended = {"priority": "", "result": "requeue_after"}
                until(lambda: value(address, "kuberay_advisor_reconcile_total", **ended) == 1.0)
                found = samples(address)
        assert "kuberay_advisor_workqueue_depth" not in found
        assert "kuberay_advisor_workqueue_queue_duration_seconds_sum" not in found
        assert "kuberay_advisor_api_request_seconds_total" not in found

    @pytest.mark.long
    def test_end_of_stdin_log_leaves_the_sidecar_unhealthy_but_alive(self) -> None:
        reading, writing = os.pipe()
        with operator() as metrics:
            options = ("--operator-metrics", metrics, "--log-stdin", "--no-watch")
            with sidecar(*options, stdin=reading) as (address, process):
                os.close(reading)
                text = line("Reconciling Ingress", "a") + line("Unconditional requeue after", "a", seconds=300)
                os.write(writing, text.encode())
                os.close(writing)
                until(lambda: value(address, "kuberay_advisor_sidecar_log_lines_total", outcome="parsed") == 2.0)
                until(lambda: value(address, "kuberay_advisor_sidecar_scrapes_total", outcome="ok"))
                until(lambda: (value(address, "kuberay_advisor_sidecar_log_lag_seconds") or 0.0) > 0.0)
                for path in ("/healthz", "/readyz"):
                    code, text = get(int(address.rpartition(":")[2]), path)
                    assert code == 503
                    assert "the log has ended" in text
                assert process.poll() is None

    @pytest.mark.parametrize("pod", ["team-a/operator-0", "team-a/app.kubernetes.io/name=kuberay-operator"])
    @pytest.mark.process_coverage
    @pytest.mark.long
    def test_pod_log_is_read_by_name_or_labels(self, tmp_path: Path, pod: str) -> None:
        api = ApiServer()
        labels = {"app.kubernetes.io/name": "kuberay-operator"}
        api.put(raw("Pod", "operator-0", labels=labels) | {"status": {"phase": "Running"}})
        with operator() as metrics, served(api) as server:
            kubeconfig = write_kubeconfig(tmp_path / "kubeconfig", server)
            options = ("--operator-metrics", metrics, "--log-pod", pod, "--kubeconfig", str(kubeconfig), "--no-watch")
            with sidecar(*options) as (address, process):
                until(lambda: any(request.path.endswith("/log") for request in api.requests))
                for message in ("Reconciling Ingress", "Unconditional requeue after"):
                    text = line(message, "a", seconds=300).strip()
                    api.say("team-a/operator-0", json.loads(text)["ts"], text)
                until(lambda: value(address, "kuberay_advisor_sidecar_log_lines_total", outcome="parsed") == 2.0)
                process.send_signal(signal.SIGTERM)
                assert process.wait(HANG_SECONDS) == 0

    @pytest.mark.parametrize("options", [(), ("--no-watch", "--log-pod", "team-a/operator-0")])
    @pytest.mark.long
    def test_missing_kubeconfig_exits_with_3(self, tmp_path: Path, options: tuple[str, ...]) -> None:
        command = [*PROGRAM, "--listen", f"127.0.0.1:{free_port()}", *options]
        environment = {**os.environ, "HOME": str(tmp_path), "KUBECONFIG": str(tmp_path / "none")}
        done = subprocess.run(
            command, env=environment, capture_output=True, text=True, timeout=HANG_SECONDS, check=False
        )
        assert done.returncode == 3
        assert "none" in done.stderr
        assert "Traceback" not in done.stderr

    @pytest.mark.long
    def test_unreachable_api_server_does_not_stop_scraping(self, tmp_path: Path) -> None:
        kubeconfig = write_kubeconfig(tmp_path / "kubeconfig", f"http://127.0.0.1:{free_port()}")
        with operator() as metrics:
            options = ("--operator-metrics", metrics, "--kubeconfig", str(kubeconfig))
            with sidecar(*options) as (address, process):
                until(
                    lambda: value(address, "kuberay_advisor_peak_active_workers", controller="raycluster") is not None
                )
                assert process.poll() is None
                process.send_signal(signal.SIGTERM)
                assert process.wait(HANG_SECONDS) == 0


@pytest.mark.long
def test_check_names_unreadable_inputs_until_operator_appears(tmp_path):
    api = ApiServer()
    api.refuse = lambda request: 404 if request.path.endswith("/rayjobs") else None
    with operator() as metrics, served(api) as server:
        kubeconfig = write_kubeconfig(tmp_path / "kubeconfig", server)
        options = ("--operator-metrics", metrics, "--log-pod", "team-a/app=operator", "--kubeconfig", str(kubeconfig))
        with sidecar(*options) as (address, _):
            until(lambda: value(address, "kuberay_advisor_sidecar_scrapes_total", outcome="ok"))
            port = int(address.rpartition(":")[2])
            until(lambda: all(text in get(port, "/v1/check")[1] for text in ("no running Pod", "listed: RayJob.")))
            assert (get(port, "/v1/check")[0], get(port, "/readyz")[0]) == (503, 200)
            outcomes = {check.link: check.outcome for check in read_checks(parse_sidecar_url(address), ScrapeAccess())}
            assert outcomes == {"metrics": "ok", "log": "failed", "rbac": "failed", "watcher": "ok"}
            api.refuse = lambda _: None
            api.put(raw("Pod", "operator-0", labels={"app": "operator"}) | {"status": {"phase": "Running"}})
            until(lambda: get(port, "/v1/check")[0] == 200)
