"""One replica of real Gatekeeper, with the webhook configurations of its manifest and the lab's policies."""

import base64
import os
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any, Final

import yaml

from fakes.http.certificates import Authority
from fakes.ports import free_ports
from fakes.processes import LabError, Process, wait_until
from lab.binaries import Toolbox
from lab.cgroup import Container, NoContainer, make_container
from lab.cluster import Cluster
from lab.laboratory import Laboratory
from lab.side_effects import create_trial_pod, sum_series

VALIDATING: Final = "validation.gatekeeper.sh"
WEBHOOKS: Final = (VALIDATING, "mutation.gatekeeper.sh")
"""The webhooks that see each creation and update, and fail open."""
CALLS: Final = "apiserver_admission_webhook_request_total"
_NAMESPACE: Final = "gatekeeper-system"
_POD: Final = "gatekeeper-0"
_START_SECONDS: Final = 180.0
_FLAGS: Final = (
    "--operation=webhook",
    "--operation=mutation-webhook",
    f"--exempt-namespace={_NAMESPACE}",
    "--disable-opa-builtin={http.send}",
    # In the manifest, the audit Pod creates the CRD of each template. The lab runs no audit.
    "--operation=generate",
    "--default-create-vap-for-templates=false",
    "--default-create-vap-binding-for-constraints=false",
    "--disable-cert-rotation",
    "--shutdown-delay=0",
    "--host=127.0.0.1",
)


@contextmanager
def run_gatekeeper(lab: Laboratory, tools: Toolbox, cpu_limit_cores: float | None) -> Iterator[Container]:
    """Yield Gatekeeper's cgroup once the API server calls it. The CPU limit begins after the policies are compiled.

    Raises:
        LabError: it does not start, or cgroups are not writable.
    """
    manifest = tools.path("gatekeeper-manifest") / "deploy-gatekeeper.yaml"
    documents = list(yaml.load_all(manifest.read_bytes(), yaml.CSafeLoader))
    _install(lab.cluster, documents)
    certificates = lab.folder / "gatekeeper-certificates"
    authority = _issue_certificate(certificates)
    port, probes, metrics = free_ports(3)
    ports = (f"--port={port}", f"--health-addr=127.0.0.1:{probes}", f"--prometheus-port={metrics}")
    command = (tools.path("gatekeeper"), *_FLAGS, *ports, f"--cert-dir={certificates}")
    environ = {
        "KUBECONFIG": str(lab.plane.kubeconfig),
        "POD_NAMESPACE": _NAMESPACE,
        "POD_NAME": _POD,
        # Gatekeeper judges this many objects at the same time, which should not depend on the machine.
        "GOMAXPROCS": "2",
    }
    container = make_container(f"kuberay-lab-gatekeeper-{os.getpid()}")
    if isinstance(container, NoContainer):
        raise LabError("Gatekeeper needs a writable cgroup: run the lab as root, with cgroups mounted")
    with ExitStack() as stack:
        stack.callback(container.remove)
        process = Process("gatekeeper", command, lab.folder / "gatekeeper.log", environ, container.entrances())
        stack.callback(lab.plane.processes.start(process).stop)
        _add_policies(lab)
        _register_webhooks(lab.cluster, documents, port, authority)
        container.limit_cpu(cpu_limit_cores)
        yield container


def _install(cluster: Cluster, documents: Sequence[dict[str, Any]]) -> None:
    """Create Gatekeeper's CRDs, and the Pod that owns its status objects."""
    for document in documents:
        if document["kind"] == "CustomResourceDefinition":
            cluster.post("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", document)
    cluster.post("/api/v1/namespaces", {"metadata": {"name": _NAMESPACE}})
    spec = {"nodeName": "system", "containers": [{"name": "manager", "image": "gatekeeper"}]}
    cluster.post(f"/api/v1/namespaces/{_NAMESPACE}/pods", {"metadata": {"name": _POD}, "spec": spec})


def _issue_certificate(folder: Path) -> Authority:
    folder.mkdir()
    authority = Authority(folder, "gatekeeper")
    authority.sign("tls").cert.rename(folder / "tls.crt")
    return authority


def _read_policies() -> Iterator[tuple[str, str]]:
    """Yield the kind and the Rego of each policy."""
    policies = yaml.safe_load(Path(__file__).with_name("policies.yaml").read_bytes())
    rules = {kind: ["some container in containers", *own] for kind, own in policies["for_containers"].items()}
    for kind, pattern in policies["for_texts"].items():
        rules[kind] = ["some [_, text] in texts", f"regex.match(`{pattern}`, text)"]
    for kind, conditions in rules.items():
        head = f'violation contains {{"msg": "violates {kind}"}} if {{'
        yield kind, "\n".join((f"package {kind.lower()}", policies["prelude"], head, *conditions, "}"))


def _add_policies(lab: Laboratory) -> None:
    policies = dict(_read_policies())
    for kind, rego in policies.items():
        code = {"engine": "Rego", "source": {"version": "v1", "rego": rego}}
        target = {"target": "admission.k8s.gatekeeper.sh", "code": [code]}
        template = {"crd": {"spec": {"names": {"kind": kind}}}, "targets": [target]}
        body = {"kind": "ConstraintTemplate", "metadata": {"name": kind.lower()}, "spec": template}
        _create_when_served(lab, "templates.gatekeeper.sh/v1", "constrainttemplates", body)
    constraint = {"enforcementAction": "dryrun", "match": {"kinds": [{"apiGroups": [""], "kinds": ["Pod"]}]}}
    for kind in policies:
        body = {"kind": kind, "metadata": {"name": "pods"}, "spec": constraint}
        _create_when_served(lab, "constraints.gatekeeper.sh/v1beta1", kind.lower(), body)

    def are_enforced() -> bool:
        reports = lab.cluster.items("/apis/status.gatekeeper.sh/v1beta1/constraintpodstatuses")
        enforced = [report for report in reports if report.get("status", {}).get("enforced")]
        return len(enforced) == len(policies)

    wait_until("Gatekeeper's constraints", are_enforced, _START_SECONDS, pause=1.0)


def _create_when_served(lab: Laboratory, api_version: str, plural: str, body: dict[str, Any]) -> None:
    path = f"/apis/{api_version}/{plural}"

    def is_served() -> bool:
        lab.plane.processes.check()
        try:
            lab.cluster.get(path, limit=1)
        except LabError:
            return False
        return True

    wait_until(path, is_served, _START_SECONDS)
    lab.cluster.post(path, {"apiVersion": api_version, **body})


def _register_webhooks(cluster: Cluster, documents: Sequence[dict[str, Any]], port: int, authority: Authority) -> None:
    """Create the manifest's webhook configurations, with a loopback address in place of the Service."""
    bundle = base64.b64encode(authority.cert.read_bytes()).decode()
    for document in documents:
        if document["kind"].endswith("WebhookConfiguration"):
            for webhook in document["webhooks"]:
                path = webhook["clientConfig"]["service"]["path"]
                webhook["clientConfig"] = {"url": f"https://127.0.0.1:{port}{path}", "caBundle": bundle}
            cluster.post(f"/apis/{document['apiVersion']}/{document['kind'].lower()}s", document)

    def have_answered() -> bool:
        create_trial_pod(cluster)
        metrics = cluster.read_metrics()
        return all(sum_series(metrics, CALLS, name=name, code="200") for name in WEBHOOKS)

    wait_until("Gatekeeper's webhooks", have_answered, _START_SECONDS, pause=1.0)
