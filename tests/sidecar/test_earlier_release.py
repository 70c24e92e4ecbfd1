"""A running watcher and service work together if either is of the earlier release."""

import os
import subprocess
import threading
from contextlib import ExitStack, suppress

import httpx
import pytest

from benchmarks.regret.earlier_advisor import extract_earlier
from benchmarks.scale.scripted_operator import NAMESPACE, PROMPT_COUNT, Load, ScriptedOperator
from benchmarks.scale.stand_in import StandIn
from fakes.http.servers import answer, serving
from fakes.kubernetes.api_server import served, write_kubeconfig
from fakes.kubernetes.operator_cluster import POD
from fakes.kubernetes.server_scrapes import read_server_scrapes
from fakes.paths import ROOT
from fakes.ports import free_ports
from fakes.processes import wait_until
from fakes.sidecar.processes import value
from fakes.waiting import HANG_SECONDS
from lab.runner import PROGRAM

EARLIER = "41a8d26"
LATE_COUNT = 30


@pytest.mark.release
@pytest.mark.timeout(600)
@pytest.mark.parametrize("earlier", ["sidecar", "serve"])
def test_service_has_the_incident_a_report_and_the_checks(earlier, tmp_path):
    api, stop, (watcher_port, port) = StandIn(), threading.Event(), free_ports(2)
    api.proxied["/metrics"] = lambda: read_server_scrapes("slow-webhook")[-1]
    operator, watcher = ScriptedOperator(api, 10.0), f"http://127.0.0.1:{watcher_port}"
    (tmp_path / "advisor.toml").write_text(f'[[operators]]\nname = "one"\nsidecar.url = "{watcher}"\n')

    def start(command, *options):
        folder = extract_earlier(tmp_path, EARLIER) if command == earlier else ROOT
        process = subprocess.Popen(
            [*PROGRAM, command, *options], cwd=folder, env=os.environ | {"PYTHONPATH": str(folder)}
        )
        stack.callback(stack.enter_context(process).terminate)

    def respond(handler):
        answer(operator.format_metrics())(handler)

    def read(path):
        with suppress(httpx.HTTPError):
            url = f"http://127.0.0.1:{port}{path}"
            return httpx.get(url, trust_env=False, timeout=HANG_SECONDS).raise_for_status().json()
        return {}

    def is_recorded():
        counts = [found["request_count"] for found in read("/api/v1/operators/one/incidents").get("incidents", ())]
        return counts == [LATE_COUNT] and read("/api/v1/operators/one").get("report")

    with serving(respond) as metrics, served(api) as server, ExitStack() as stack:
        stack.callback(stop.set)
        start(
            *("sidecar", f"--listen=127.0.0.1:{watcher_port}", f"--log-pod={NAMESPACE}/{POD}"),
            *(f"--operator-metrics={metrics.url}", f"--kubeconfig={write_kubeconfig(tmp_path / 'config', server)}"),
            *(() if earlier == "sidecar" else ("--api-server-metrics",)),
        )
        wait_until("the watcher", lambda: value(watcher, "kuberay_advisor_waiting_requests") == 0, HANG_SECONDS)
        assert (value(watcher, "kuberay_advisor_sidecar_behind_seconds_total") is None) == (earlier == "sidecar")
        start("serve", f"--config={tmp_path}/advisor.toml", f"--listen-port={port}", f"--store-path={tmp_path}/db")
        operator.plan(Load("RayCluster", PROMPT_COUNT + LATE_COUNT))
        threading.Thread(target=operator.run, args=(stop,), daemon=True).start()
        wait_until("the incident and a report", is_recorded, 180.0, pause=1.0)
        outcomes = {check["link"]: check["outcome"] for check in read("/data?export=json")["data"]["checks"]["one"]}
        assert [outcomes[link] for link in ("metrics", "log", "rbac")] == ["ok"] * 3
