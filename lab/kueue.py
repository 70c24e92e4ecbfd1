"""Real Kueue beside the lab's control plane. It has no admission webhooks, so its jobs are created suspended."""

import subprocess
from pathlib import Path
from typing import Any, Final

import httpx
import yaml

from fakes.ports import free_ports
from fakes.processes import Process, wait_until
from lab.binaries import Toolbox
from lab.control_plane import ControlPlane

API: Final = "/apis/kueue.x-k8s.io/v1beta2"
API_VERSION: Final = "kueue.x-k8s.io/v1beta2"
_NAMESPACE: Final = "kueue-system"
_DEFINITIONS: Final = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
_START_SECONDS: Final = 180.0


def start_kueue(plane: ControlPlane, tools: Toolbox, folder: Path) -> None:
    """Install Kueue's CRDs, start it, and wait until it is ready.

    Raises:
        LabError: it does not start.
    """
    webhook, metrics, probes = free_ports(3)
    for path in sorted(tools.path("kueue-crds").glob("*.yaml")):
        definition = _keep_stored_version(yaml.load(path.read_bytes(), yaml.CSafeLoader), webhook)
        plane.cluster.apply(f"{_DEFINITIONS}/{definition['metadata']['name']}", definition)
    plane.cluster.post("/api/v1/namespaces", {"metadata": {"name": _NAMESPACE}})
    plane.cluster.post(f"/api/v1/namespaces/{_NAMESPACE}/secrets", {"metadata": {"name": "kueue-webhook-server-cert"}})
    # Kueue waits until the kubelet has mounted that Secret.
    certificates = folder / "kueue-certificates"
    certificates.mkdir()
    files = ("-keyout", certificates / "tls.key", "-out", certificates / "tls.crt")
    request = ("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=kueue", *files)
    subprocess.run(request, check=True, capture_output=True)
    configuration = {
        "apiVersion": "config.kueue.x-k8s.io/v1beta2",
        "kind": "Configuration",
        "namespace": _NAMESPACE,
        "health": {"healthProbeBindAddress": f"127.0.0.1:{probes}"},
        "metrics": {"bindAddress": f"127.0.0.1:{metrics}"},
        "webhook": {"host": "127.0.0.1", "port": webhook, "certDir": str(certificates)},
        "leaderElection": {"leaderElect": False},
        "integrations": {"frameworks": ["ray.io/rayjob", "ray.io/raycluster", "ray.io/rayservice"]},
        "featureGates": {"VisibilityOnDemand": False},
    }
    (folder / "kueue.yaml").write_text(yaml.safe_dump(configuration), encoding="utf-8")
    command = (tools.path("kueue"), f"--config={folder / 'kueue.yaml'}")
    process = plane.processes.start(
        Process("kueue", command, folder / "kueue.log", {"KUBECONFIG": str(plane.kubeconfig)})
    )

    def is_ready() -> bool:
        process.check()
        try:
            return httpx.get(f"http://127.0.0.1:{probes}/readyz", trust_env=False).is_success
        except httpx.HTTPError:
            return False

    wait_until("Kueue", is_ready, _START_SECONDS)


def _keep_stored_version(definition: dict[str, Any], port: int) -> dict[str, Any]:
    """Return a CRD that needs no conversion; Kueue still wants a conversion webhook, to write its CA into."""
    spec = definition["spec"]
    spec["versions"] = [version for version in spec["versions"] if version["storage"]]
    client = {"url": f"https://127.0.0.1:{port}/convert"}
    spec["conversion"] = {
        "strategy": "Webhook",
        "webhook": {"conversionReviewVersions": ["v1"], "clientConfig": client},
    }
    return definition
