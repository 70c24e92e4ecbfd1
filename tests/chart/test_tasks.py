"""The files and commands of docs/tasks work with Helm, Alertmanager, promtool and nginx."""

import json
import os
import re
import sqlite3
import subprocess
import sys
import threading
from collections.abc import Iterator
from contextlib import closing, contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest
import yaml

from advisor.model.incident import Objective
from fakes.paths import ROOT
from fakes.ports import free_port
from fakes.waiting import HANG_SECONDS, until
from lab.manifests import named
from scripts.manual_pages import read_task_files
from tests.chart.containers import configuration, deployments, get_main_container, sidecar_settings
from tests.chart.helm import Helm, Manifest
from tests.served import get
from tests.support import find_tool

pytestmark = pytest.mark.untraced


def render(helm: Helm, task: str, *options: str, release: str = "kuberay-advisor") -> tuple[Manifest, ...]:
    return helm.rendered(yaml.safe_load(read_task_files(task)["values.yaml"]), options, release=release)


def shell(script: str, folder: Path, **variables: str) -> str:
    environ = {**os.environ, "HOME": str(folder), **variables}
    command = ["bash", "-euc", script]
    done = subprocess.run(command, cwd=folder, env=environ, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@contextmanager
def running(port: int, path: str, *command: str) -> Iterator[None]:
    """Run a server, which is ready when it answers for the path."""
    with subprocess.Popen(command) as process:
        try:
            until(lambda: process.poll() is not None or get(port, path)[0] == 200)
            assert process.poll() is None
            yield
        finally:
            process.terminate()
            process.wait(HANG_SECONDS)


@contextmanager
def alertmanager(config: str, folder: Path) -> Iterator[str]:
    program, port = find_tool("prometheus-alertmanager"), free_port()
    (folder / "alertmanager.yaml").write_text(config)
    shell("amtool check-config alertmanager.yaml", folder)
    files = (f"--config.file={folder}/alertmanager.yaml", f"--storage.path={folder}")
    with running(
        port, "/-/ready", program, *files, f"--web.listen-address=127.0.0.1:{port}", "--cluster.listen-address="
    ):
        yield f"http://127.0.0.1:{port}"


@contextmanager
def service(manifests: tuple[Manifest, ...], folder: Path) -> Iterator[int]:
    """Run the rendered service on loopback, with the token "secret" and a closed port for its watcher."""
    (arguments, config), port = configuration(manifests, folder), free_port()
    (folder / "token").write_text("secret")
    listen = f'host = "127.0.0.1"\nport = {port}\nallowed_hosts = {json.dumps(config.listen.allowed_hosts)}'
    text = (folder / "config.toml").read_text().replace('host = "0.0.0.0"\nport = 8095', listen)
    text = re.sub(r"/var/lib/kuberay-advisor|/var/run/secrets/kuberay-advisor/login", str(folder), text)
    (folder / "config.toml").write_text(re.sub(r"http://[\w.-]+\.svc:\d+", f"http://127.0.0.1:{free_port()}", text))
    with running(port, "/healthz", sys.executable, "-c", "from advisor.cli import main; main()", *arguments):
        yield port


@contextmanager
def nginx(location: str, directives: str, upstream: int, folder: Path) -> Iterator[int]:
    port = free_port()
    paths = " ".join(f"{kind}_temp_path {kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    (folder / "nginx.conf").write_text(f"""
        daemon off; master_process off; pid nginx.pid; error_log stderr; events {{}}
        http {{ access_log off; {paths} server {{
            listen 127.0.0.1:{port};
            location = /ready {{ return 200; }}
            location {location} {{ {directives} proxy_set_header Host $host; proxy_pass http://127.0.0.1:{upstream}; }}
        }} }}""")
    with running(port, "/ready", find_tool("nginx"), "-p", str(folder), "-c", "nginx.conf"):
        yield port


def test_slo_reaches_service_and_watcher(helm: Helm, tmp_path: Path) -> None:
    manifests = render(helm, "slo")
    objective = configuration(manifests, tmp_path)[1].analysis.objective
    assert objective == Objective(delay_seconds=30.0, seconds_per_pod=0.2, ratio=0.99)
    assert sidecar_settings(get_main_container(*deployments(manifests, "watcher"))).objective.delay_seconds == 30.0


def test_one_late_request_in_200_uses_half_of_the_error_budget(tmp_path: Path) -> None:
    query = read_task_files("slo")["budget.promql"]
    late, finished = re.findall(r"kuberay_advisor_\w+", query)
    exported = (ROOT / "docs" / "sidecar-metrics.md").read_text(encoding="utf-8")
    assert all(f"`{name}` | category" in exported for name in (late, finished.removesuffix("_count")))
    series = [{"series": late, "values": "0+1x30"}, {"series": finished, "values": "0+200x30"}]
    check = {"expr": f"round(100 * {query})", "eval_time": "30m", "exp_samples": [{"labels": "{}", "value": 50}]}
    test = {"interval": "1m", "input_series": series, "promql_expr_test": [check]}
    (tmp_path / "test.yaml").write_text(yaml.safe_dump({"tests": [test]}))
    shell(f"{find_tool('promtool')} test rules test.yaml", tmp_path)


def test_critical_alert_becomes_a_pagerduty_event_and_a_warning_does_not(tmp_path: Path) -> None:
    files, events = read_task_files("pagerduty"), []

    class Receiver(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            events.append(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
            self.send_response(202)
            self.end_headers()

    (tmp_path / "routing-key").write_text("key")
    config = yaml.safe_load(files["alertmanager.yaml"].replace("/etc/alertmanager/secrets/pagerduty", str(tmp_path)))
    with HTTPServer(("127.0.0.1", 0), Receiver) as receiver:
        threading.Thread(target=receiver.handle_request, daemon=True).start()
        config["global"] = {"pagerduty_url": f"http://127.0.0.1:{receiver.server_port}/"}
        config["route"]["group_wait"] = "0s"
        with alertmanager(yaml.safe_dump(config), tmp_path) as url:
            shell(files["try.sh"], tmp_path, ALERTMANAGER=url)
            until(lambda: events)
    assert (events[0]["routing_key"], events[0]["payload"]["summary"]) == ("key", "Test")
    route = "amtool config routes test --config.file=alertmanager.yaml alertname=KubeRayHotKey severity=warning"
    assert shell(route, tmp_path) == "default\n"


@pytest.mark.long
def test_silence_hides_only_kuberays_alerts_until_it_is_ended(tmp_path: Path) -> None:
    files = read_task_files("maintenance")
    with alertmanager(files["alertmanager.yaml"], tmp_path) as url:
        alert = f"amtool --alertmanager.url={url} alert"
        firing = (f"{alert} add alertname={name}" for name in ("KubeRayOperatorDown", "DiskFull"))
        steps = (*firing, files["begin.sh"], f"{alert} query > during", files["end.sh"], f"{alert} query")
        assert "KubeRayOperatorDown" in shell("\n".join(steps), tmp_path, ALERTMANAGER=url)
    assert re.findall(r"KubeRay\w+|DiskFull", (tmp_path / "during").read_text()) == ["DiskFull"]


def test_backup_has_what_is_only_in_the_write_ahead_log_and_restores_it(helm: Helm, tmp_path: Path) -> None:
    files, volume = read_task_files("backup"), tmp_path / "volume"
    manifests = helm.rendered({"persistence.enabled": True}, release="kuberay-advisor")
    pod = named(manifests, "Deployment", "kuberay-advisor")["spec"]["template"]["spec"]
    helper = yaml.safe_load(files["restore.yaml"])["spec"]
    (mount,) = helper["containers"][0]["volumeMounts"]
    assert mount in pod["containers"][0]["volumeMounts"]
    assert helper["volumes"][0] in pod["volumes"]
    assert helper["securityContext"].items() <= pod["securityContext"].items()

    def run_locally(name: str) -> None:
        only_exec = 'kubectl() { [ "$3" = exec ] || return 0; until [ "$1" = -- ]; do shift; done; shift; "$@"; }'
        python = f'python() {{ "{sys.executable}" "$@"; }}'
        shell("\n".join((only_exec, python, files[name].replace(mount["mountPath"], str(volume)))), tmp_path)

    volume.mkdir()
    with closing(sqlite3.connect(volume / "history.db")) as history:
        history.executescript("PRAGMA journal_mode = WAL; CREATE TABLE kept AS SELECT 1")
        run_locally("backup.sh")
        history.executescript("DROP TABLE kept")
    run_locally("restore.sh")
    assert [path.name for path in volume.iterdir()] == ["history.db"]
    with closing(sqlite3.connect(volume / "history.db")) as history:
        assert history.execute("SELECT * FROM kept").fetchall() == [(1,)]


@pytest.mark.long
def test_single_sign_on_admits_the_proxys_user_and_the_token(helm: Helm, tmp_path: Path) -> None:
    manifests = render(helm, "single-sign-on", "--set=prometheusRule.enabled=true")
    labels = named(manifests, "Deployment", "kuberay-advisor")["spec"]["template"]["metadata"]["labels"]
    assert named(manifests, "Service", "advisor-sso")["spec"]["selector"].items() <= labels.items()
    assert "https://advisor.example.com/alerts/" in str(named(manifests, "PrometheusRule"))
    user = "proxy_set_header X-Forwarded-Email ada@example.com;"
    with service(manifests, tmp_path) as port, nginx("/", user, port, tmp_path) as proxy:
        assert get(proxy, "/data", {"Host": "advisor.example.com"})[0] == 200
        assert get(port, "/data")[0] == 401
        assert get(port, "/metrics", {"Authorization": "Bearer secret"})[0] == 200


@pytest.mark.long
def test_links_work_below_a_path(helm: Helm, tmp_path: Path) -> None:
    manifests = render(helm, "sub-path", "--set=serve.login.proxyTrusted={127.0.0.1},prometheusRule.enabled=true")
    assert "https://tools.example.com/advisor/alerts/" in str(named(manifests, "PrometheusRule"))
    ingress = named(manifests, "Ingress")
    asked = {key.partition("/")[2]: value for key, value in ingress["metadata"]["annotations"].items()}
    (rule,) = ingress["spec"]["rules"]
    path, host = f'"^{rule["http"]["paths"][0]["path"]}"', {"Host": rule["host"]}
    rewrite = f"rewrite {path} {asked['rewrite-target']} break;"
    header = f"proxy_set_header X-Forwarded-Prefix {asked['x-forwarded-prefix']};"
    with service(manifests, tmp_path) as port, nginx(f"~ {path}", rewrite + header, port, tmp_path) as proxy:
        links = set(re.findall(r'(?:href|src)="(/[^"#]*)', get(proxy, "/advisor/about", host)[1]))
        assert len(links) > 5
        assert [link for link in links if not 200 <= get(proxy, link, host)[0] < 400] == []


@pytest.mark.long
def test_route_below_a_path_removes_and_names_the_prefix(helm: Helm) -> None:
    route = {"enabled": True, "parentRefs": [{"name": "web"}], "hostnames": ["tools.example.com"]}
    values = {"serve.httpRoute": route, "serve.pathPrefix": "/advisor"}
    assert "needs serve.login.proxyTrusted" in helm.refused(values)
    (rule,) = named(helm.rendered(values | {"serve.login.proxyTrusted": ["10.0.0.0/8"]}), "HTTPRoute")["spec"]["rules"]
    assert rule["matches"][0]["path"]["value"] == "/advisor"
    assert [step["type"] for step in rule["filters"]] == ["URLRewrite", "RequestHeaderModifier"]


def test_central_service_reads_a_fleet_without_any_role(helm: Helm, tmp_path: Path) -> None:
    manifests = render(helm, "several-clusters", release="fleet")
    (source,) = configuration(manifests, tmp_path)[1].operators
    assert source.fleet is not None
    assert named(manifests, "Service", "fleet-kuberay-advisor")
    assert not any("Role" in manifest["kind"] for manifest in manifests)


@pytest.mark.long
def test_renamed_operator_keeps_the_name_of_its_record(helm: Helm, tmp_path: Path) -> None:
    (before,) = configuration(helm.rendered({}, namespace="kuberay"), tmp_path)[1].operators
    manifests = render(helm, "rename")
    (after,) = configuration(manifests, tmp_path)[1].operators
    assert after.name == before.name
    assert (
        "//ray-operator." in sidecar_settings(get_main_container(*deployments(manifests, "watcher"))).operator_metrics
    )
