"""The chart's default watcher beside the usual installations of KubeRay, with a real API server and operator."""

from collections.abc import Iterator
from typing import Final

import pytest
import yaml

from advisor.analysis.installation.checking import CheckRequest, check_installation
from advisor.cli import main
from advisor.sources.kubernetes.api.client import ClientSettings
from fakes.paths import ROOT
from fakes.processes import wait_until
from lab.binaries import toolbox
from lab.control_plane import OPERATOR_NAMESPACE
from lab.laboratory import laboratory
from lab.manifests import rendered
from lab.watched_operator import INSTALLATIONS, NEEDED, WAIT_SECONDS, Platform, wait_for
from scripts.manual_pages import TASKS, read_task_files

_MISSING: Final = toolbox().missing(NEEDED)
pytestmark = [
    pytest.mark.release,
    pytest.mark.skipif(bool(_MISSING), reason=f"the lab is not built ({', '.join(_MISSING)}); make lab-build"),
    pytest.mark.timeout(600),
]


def wait_for_output(capsys: pytest.CaptureFixture[str], text: str, *words: str) -> str:
    """Return the output of a command once it has a text."""
    outputs = []

    def has_text() -> bool:
        with pytest.raises(SystemExit):
            main(list(words))
        outputs.append(" ".join("".join(capsys.readouterr()).split()))
        return text in outputs[-1]

    wait_until(f"{text!r} from {words[0]}", has_text, WAIT_SECONDS, pause=3.0)
    return outputs[-1]


@pytest.fixture(scope="module")
def platform() -> Iterator[Platform]:
    with laboratory(toolbox(), print) as lab:
        yield Platform(lab)


@pytest.mark.parametrize("installation", INSTALLATIONS)
def test_watcher_finds_the_operator_and_check_prints_its_labels(platform: Platform, installation: str) -> None:
    with platform.show_operator(installation), platform.watch() as watcher:
        wait_for(f"{watcher}/v1/checks", f"metrics are read from {platform.operator.metrics}")
        report = check_installation(CheckRequest(ClientSettings(kubeconfig=platform.lab.plane.kubeconfig)))
    (check,) = (check for check in report.checks if check.link == "watcher" and not check.is_warning)
    assert check.outcome == "ok"
    assert ("operator.selectorLabels" in check.command) == (installation != "chart")
    assert ("operator.metricsPortName=http-metrics" in check.command) == (installation == "bitnami")


def test_hidden_operator_has_a_delay_and_is_reported_as_not_found(platform: Platform, capsys) -> None:
    with platform.watch() as watcher:
        platform.create("team-a", 3)
        wait_for(f"{watcher}/v1/checks", "finds no operator")
        report = wait_for_output(capsys, "of 3 requests were in time", "analyze", "--sidecar", watcher)
        with platform.serve(watcher) as service:
            wait_for(f"{service}/operators/kuberay", "only its delay is measured")
            wait_for(f"{service}/operators/kuberay", "finds no operator")
    assert "finds no operator" in (platform.lab.folder / f"watcher-{OPERATOR_NAMESPACE}.log").read_text()
    assert "cannot be known" in report


def test_raycluster_outside_the_watched_namespaces_is_told_so(platform: Platform, capsys) -> None:
    why = ("why", "--namespace=team-c", f"--kubeconfig={platform.lab.plane.kubeconfig}")
    with platform.show_operator("chart"), platform.watch() as watcher:
        platform.create("team-c", 1)
        wait_for_output(capsys, "watches only team-a, team-b", *why)
        # A report ends with its last scrape, some seconds before the present.
        report = wait_for_output(capsys, "team-c", "analyze", "--sidecar", watcher)
    # Beside a hidden operator, it would count as a request that waits.
    platform.lab.cluster.delete("/apis/ray.io/v1/namespaces/team-c/rayclusters")
    assert "Add team-c to the operator's --watch-namespace" in report
    assert "No operator setting helps" not in report


@pytest.mark.parametrize("page", [page for page in TASKS if "values.yaml" in read_task_files(page)])
def test_api_server_accepts_the_values_of_a_task(platform: Platform, page: str, tmp_path) -> None:
    (tmp_path / "values.yaml").write_text(read_task_files(page)["values.yaml"])
    chart = rendered(toolbox(), "--values", tmp_path / "values.yaml", namespace=OPERATOR_NAMESPACE)
    assert platform.objects.apply(filter(platform.objects.knows, chart), is_trial=True)


def test_api_server_accepts_the_argo_cd_example_with_its_claim_and_policies(platform: Platform, tmp_path) -> None:
    application = yaml.safe_load((ROOT / "helm/gitops/argo-cd/advisor-application.yaml").read_text())
    (tmp_path / "values.yaml").write_text(yaml.safe_dump(application["spec"]["source"]["helm"]["valuesObject"]))
    policy = "--set=networkPolicy.enabled=true,networkPolicy.egress.serveExtra[0].ports[0].port=443"
    chart = rendered(
        toolbox(), "--values", tmp_path / "values.yaml", policy, namespace=OPERATOR_NAMESPACE, release="argo"
    )
    kept = [manifest for manifest in chart if manifest["kind"] != "Pod" and platform.objects.knows(manifest)]
    accepted = {manifest["kind"] for manifest in platform.objects.apply(kept, is_trial=True)}
    assert accepted >= {"PersistentVolumeClaim", "NetworkPolicy"}
