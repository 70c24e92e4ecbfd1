"""The product accepts the arguments and configuration that the chart renders."""

import re
import subprocess
import sys
import threading
import tomllib
from pathlib import Path
from typing import Any

import pytest

from advisor.model.incident import Objective
from advisor.service.configuration.operators import OperatorSpec
from advisor.service.scheduling.sidecar_checks import SidecarChecks
from advisor.service.state.service_state import Service
from advisor.sources.specs import SidecarSpec
from fakes.ports import free_port
from fakes.service.running_service import World, make_app, target
from fakes.sidecar.processes import operator, sidecar
from fakes.sidecar.processes import value as get_sample
from fakes.waiting import until
from lab.manifests import named
from tests.chart.containers import (
    POD_IPS,
    configuration,
    deployments,
    expand_environment,
    get_main_container,
    sidecar_settings,
)
from tests.chart.helm import SETS, Helm
from tests.support import run


@pytest.mark.parametrize("name", [name for name in SETS if name != "watcher"])
@pytest.mark.long_except("everything")
def test_service_accepts_its_rendered_configuration(
    helm: Helm, name: str, tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    arguments, config = configuration(helm.manifests(name), tmp_path)
    (deployment,) = deployments(helm.manifests(name), "service")
    for variable, value in expand_environment(get_main_container(deployment)).items():
        monkeypatch.setenv(variable, value)
    assert run(*arguments, "--print-config") == 0
    output = capsys.readouterr().out
    assert re.search(r"listen\.allowed_hosts.*KUBERAY_ADVISOR_LISTEN_ALLOWED_HOSTS", output)
    assert len(config.operators) >= 1
    (port,) = get_main_container(deployment)["ports"]
    assert config.listen.port == port["containerPort"]
    assert config.store.path == Path("/var/lib/kuberay-advisor/history.db")


@pytest.mark.parametrize("name", SETS)
@pytest.mark.long_except("quiet")
def test_files_that_the_configuration_names_are_mounted(helm: Helm, name: str, tmp_path: Path) -> None:
    for deployment in deployments(helm.manifests(name), "service"):
        configuration(helm.manifests(name), tmp_path)
        spec = deployment["spec"]["template"]["spec"]
        volumes = {volume["name"]: volume for volume in spec["volumes"]}
        there = set()
        for mount in get_main_container(deployment)["volumeMounts"]:
            source = volumes[mount["name"]].get("secret") or volumes[mount["name"]].get("configMap") or {}
            there |= {f"{mount['mountPath']}/{item['path']}" for item in source.get("items", [])}
        secret_paths = set(
            re.findall(r'"(/var/run/secrets/[^"]+)"', (tmp_path / "config.toml").read_text(encoding="utf-8"))
        )
        assert secret_paths == there


@pytest.mark.parametrize("name", [name for name in SETS if name not in ("prometheus", "sidecar", "other")])
@pytest.mark.long
def test_watcher_accepts_its_rendered_arguments(helm: Helm, name: str) -> None:
    (deployment,) = deployments(helm.manifests(name), "watcher")
    container = get_main_container(deployment)
    settings = sidecar_settings(container)
    assert settings.port == container["ports"][0]["containerPort"]
    # The program enforces its limit with a delay, the kernel immediately.
    assert 3 * settings.memory_limit_bytes <= 2 * mebibytes(container["resources"]["limits"]["memory"]) << 20


def mebibytes(quantity: str) -> int:
    return int(quantity.removesuffix("Mi"))


def test_values_set_thresholds_and_policy(helm: Helm, tmp_path: Path) -> None:
    tables = {"thresholds": {"slow_write_seconds": 0.25, "fewest_errors": 9}, "policy": {"cautious": True}}
    options = configuration(helm.rendered({"serve": {"config": tables}}), tmp_path)[1].analysis
    assert (options.thresholds.slow_write_seconds, options.thresholds.fewest_errors) == (0.25, 9)
    assert options.policy.cautious


def test_service_and_watcher_get_the_same_objective(helm: Helm, tmp_path: Path) -> None:
    manifests = helm.rendered({"serve": {"config": {"objective": {"delay": "30s", "seconds_per_pod": 0}}}})
    (deployment,) = deployments(manifests, "watcher")
    expected = Objective(delay_seconds=30.0, seconds_per_pod=0.0)
    assert configuration(manifests, tmp_path)[1].objective == expected
    assert {"--objective-delay=30s", "--objective-per-pod=0"} <= set(get_main_container(deployment)["args"])


@pytest.mark.long
def test_watcher_gets_operator_selector_metrics_and_namespaces(helm: Helm) -> None:
    (deployment,) = deployments(helm.manifests("watcher"), "watcher")
    settings = sidecar_settings(get_main_container(deployment))
    assert settings.log_pod is not None
    assert settings.log_pod.namespace == "ray-system"
    assert settings.log_pod.selector == settings.log_pod.name == ""
    assert settings.operator_metrics == "http://kuberay-operator.ray-system.svc:8080/metrics"
    assert settings.namespaces == ("team-a", "team-b")
    assert settings.watch
    several = {"operator.selectorLabels": {"app": "ray", "example.com/role": "operator"}}
    (deployment,) = deployments(helm.rendered(several), "watcher")
    pod = sidecar_settings(get_main_container(deployment)).log_pod
    assert pod is not None
    assert pod.selector == "app=ray,example.com/role=operator"


@pytest.mark.parametrize(
    ("name", "log", "watch"), [("default", True, True), ("narrow", True, False), ("quiet", False, False)]
)
@pytest.mark.long
def test_watcher_reads_only_what_its_roles_allow(helm: Helm, name: str, log: bool, watch: bool) -> None:
    (deployment,) = deployments(helm.manifests(name), "watcher")
    settings = sidecar_settings(get_main_container(deployment))
    assert (settings.log_pod is not None, settings.watch) == (log, watch)


@pytest.mark.long
def test_the_service_reads_the_watcher_or_the_sidecar(helm: Helm, tmp_path: Path) -> None:
    for name, suffix in (("default", "watcher"), ("sidecar", "sidecar")):
        _, config = configuration(helm.manifests(name), tmp_path)
        (operator,) = config.operators
        service = named(helm.manifests(name), "Service", f"advisor-kuberay-advisor-{suffix}")["metadata"]
        port = named(helm.manifests(name), "Service", service["name"])["spec"]["ports"][0]["port"]
        assert operator.sidecar is not None
        assert operator.sidecar.url == f"http://{service['name']}.{service['namespace']}.svc:{port}"


def test_service_gets_operator_name_version_and_arguments(helm: Helm, tmp_path: Path) -> None:
    _, config = configuration(helm.manifests("sidecar"), tmp_path)
    (operator,) = config.operators
    assert operator.name == "ray-system/kuberay-operator"
    assert operator.version == "1.7.0"
    assert operator.args == ("--qps=100", "--burst=200")


@pytest.mark.long
def test_prometheus_values_reach_the_configuration(helm: Helm, tmp_path: Path) -> None:
    _, config = configuration(helm.manifests("prometheus"), tmp_path)
    store, edge = config.operators
    assert store.fleet is not None
    assert store.fleet.tenant == "platform"
    assert list(store.fleet.matchers) == ['env="prod"']
    assert store.fleet.headers == {"X-Team": "ray"}
    assert store.fleet.last == "6h"
    assert (edge.name, edge.version, edge.args) == ("edge", "1.7.0", ("--qps=100", "--burst=200"))
    assert config.schedule.interval_seconds == 120.0
    assert config.schedule.at_a_time == 8
    _, config = configuration(helm.manifests("everything"), tmp_path)
    prometheus = config.operators[1].prometheus
    assert prometheus is not None
    assert (prometheus.user, prometheus.job, prometheus.namespace, prometheus.last) == (
        "reader",
        "kuberay-operator",
        "ray-system",
        "2h",
    )


@pytest.mark.parametrize("name", [name for name in SETS if name != "watcher"])
@pytest.mark.long_except("role")
def test_allowed_hosts_include_service_ingress_route_and_pod_addresses(helm: Helm, name: str, tmp_path: Path) -> None:
    manifests = helm.manifests(name)
    _, config = configuration(manifests, tmp_path)
    (deployment,) = deployments(manifests, "service")
    metadata = deployment["metadata"]
    wanted = {metadata["name"], f"{metadata['name']}.{metadata['namespace']}.svc", *POD_IPS.split(",")}
    for manifest in manifests:
        if manifest["kind"] == "Ingress":
            wanted |= {rule["host"] for rule in manifest["spec"]["rules"]}
        if manifest["kind"] == "HTTPRoute":
            wanted |= set(manifest["spec"]["hostnames"])
    assert wanted <= set(config.listen.allowed_hosts)


def test_special_characters_and_numbers_survive_toml_rendering(helm: Helm, tmp_path: Path) -> None:
    strange = 'a "quoted" \\ text, <b> & 日本\n\ttab'
    config: dict[str, Any] = {
        "schedule": {"at_a_time": 12, "jitter": 0.25},
        "defaults": {"sidecar": {"headers": {"X y": strange}}, "scrape": {"insecure": True}},
        "operators": [{"name": strange.replace("\n\t", " "), "scrape": {"urls": ["http://a:1", "http://b:2"]}}],
    }
    data = named(helm.rendered({"serve.config": config}), "ConfigMap", "advisor-kuberay-advisor")["data"]
    read = tomllib.loads(data["config.toml"])
    assert read["schedule"] == {"at_a_time": 12, "jitter": 0.25}
    assert type(read["schedule"]["at_a_time"]) is int
    assert read["defaults"] == config["defaults"]
    assert read["operators"][1] == config["operators"][0]


def test_helm_test_pod_checks_service_and_watcher(helm: Helm) -> None:
    pod = named(helm.manifests("default"), "Pod")
    command = pod["spec"]["containers"][0]["command"]
    compile(command[2], "test", "exec")
    assert command[:2] == ["python", "-c"]
    assert command[3:] == [
        "http://advisor-kuberay-advisor.ray.svc:8095/healthz",
        "http://advisor-kuberay-advisor-watcher.ray.svc:8090/v1/check",
    ]
    assert pod["metadata"]["annotations"]["helm.sh/hook"] == "test"
    # Helm 3 would delete the Pod of a passing test before it reads --logs.
    assert "hook-succeeded" not in pod["metadata"]["annotations"]["helm.sh/hook-delete-policy"]
    # With this label, no Service selects the test Pod.
    assert pod["metadata"]["labels"]["app.kubernetes.io/component"] == "test"


def run_helm_test(helm, address):
    program = named(helm.manifests("default"), "Pod")["spec"]["containers"][0]["command"][2]
    command = [sys.executable, "-c", program, f"{address}/v1/check"]
    return subprocess.run(command, env={"WAIT_SECONDS": "0"}, capture_output=True, text=True, check=False)


@pytest.mark.long
def test_helm_test_fails_without_operator(helm):
    missing = f"http://127.0.0.1:{free_port()}/metrics"
    with sidecar("--operator-metrics", missing, "--no-watch") as (address, _):
        until(lambda: get_sample(address, "kuberay_advisor_sidecar_scrapes_total", outcome="failed"))
        done = run_helm_test(helm, address)
    assert done.returncode == 1
    assert f"{missing}: Connection refused" in done.stderr


@pytest.mark.long
def test_helm_test_passes_with_operator(helm):
    with operator() as metrics, sidecar("--operator-metrics", metrics, "--no-watch") as (address, _):
        until(lambda: get_sample(address, "kuberay_advisor_sidecar_scrapes_total", outcome="ok"))
        assert run_helm_test(helm, address).returncode == 0


@pytest.mark.long
def test_data_page_shows_the_check_that_fails_helm_test(helm, tmp_path):
    missing = f"http://127.0.0.1:{free_port()}/metrics"
    with sidecar("--operator-metrics", missing, "--no-watch") as (address, _):
        until(lambda: get_sample(address, "kuberay_advisor_sidecar_scrapes_total", outcome="failed"))
        checks, stop = SidecarChecks(), threading.Event()
        checks.start([OperatorSpec(name="kuberay", sidecar=SidecarSpec(url=address))], stop)
        until(lambda: checks.get("kuberay"))
        stop.set()
        printed = run_helm_test(helm, address).stderr
    world = World()
    service = Service(world.store, lambda: [target("kuberay")], lambda: world.now, sidecar_checks=checks.get)
    page = make_app(service, world.access).test_client().get("/data").text
    (failed,) = [check for check in checks.get("kuberay") if check.outcome == "failed"]
    assert f"{failed.text} {failed.fix}" in printed
    assert f"{failed.text} {failed.fix}" in page
