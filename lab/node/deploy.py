"""What is installed on the node: images, KubeRay from its own manifests, the chart, and the documented role."""

import json
import re
from collections.abc import Mapping
from typing import Any, Final

from fakes.paths import ROOT
from fakes.processes import LabError
from lab.binaries import KUBERAY_RELEASES, Toolbox, find_operator_source
from lab.control_plane import OPERATOR_NAMESPACE
from lab.manifests import CHART, Manifests, read_all
from lab.node.images import Image, buildah
from lab.node.machine import NODE_ADDRESS, REGISTRY, USER, Node

RELEASE: Final = "kuberay-advisor"
RAY_VERSIONS: Final = {"ray": "2.61.0", "old-ray": "2.44.1"}
"""By the name of the image."""
IN_OPERATOR_NAMESPACE: Final = f"--namespace={OPERATOR_NAMESPACE}"
_KUBERAY: Final = KUBERAY_RELEASES[-1]
_KUBERAY_FILES: Final = (
    *("rbac/service_account", "rbac/role", "rbac/role_binding"),
    *("rbac/leader_election_role", "rbac/leader_election_role_binding", "manager/service", "manager/manager"),
)
_VALUES: Final = {
    "operator": {"selectorLabels": {"app.kubernetes.io/component": "kuberay-operator"}},
    "watcher": {"rayLogs": {"enabled": True}},
    # The only change for the lab's sake: by default a case would wait five minutes for its report.
    "serve": {"config": {"schedule": {"interval": "15s"}}},
}


def apply(node: Node, manifests: Manifests, namespace: str = OPERATOR_NAMESPACE) -> None:
    """Create objects, or restore the fields that the manifests have."""
    objects = json.dumps({"apiVersion": "v1", "kind": "List", "items": manifests})
    options = ("--server-side", "--force-conflicts", f"--namespace={namespace}")
    node.run("kubectl", "apply", *options, "--filename=-", stdin=objects)


def push(node: Node, image: Image, tag: str) -> None:
    """Put an image into the node's registry."""
    target = f"docker://{NODE_ADDRESS}/{image.name}:{tag}"
    node.run(*buildah("push", "--quiet", "--tls-verify=false", image.reference(), target))


def install(node: Node, tools: Toolbox, images: Mapping[str, Image]) -> None:
    """Install or update everything; the chart only if its image is given."""
    tags = {"pause": "1", **RAY_VERSIONS, "kuberay-operator": f"v{_KUBERAY}"}
    tags |= {RELEASE: images[RELEASE].tag()} if RELEASE in images else {}
    for name, tag in tags.items():
        if name in images:
            push(node, images[name], tag)
    node.run("kubectl", "apply", "--server-side", f"--filename={tools.path(f'crds-{_KUBERAY}')}")
    apply(node, [create_namespace(OPERATOR_NAMESPACE), *read_documented_role("pods/proxy", USER), *read_kuberay()])
    if RELEASE not in images:
        return
    values = json.dumps(_VALUES | {"image": {"registry": REGISTRY, "tag": tags[RELEASE]}})
    options = (IN_OPERATOR_NAMESPACE, "--wait", "--values=-")
    node.run("helm", "upgrade", "--install", RELEASE, CHART, *options, stdin=values)


def create_namespace(name: str) -> dict[str, Any]:
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}


def read_kuberay(namespace: str = OPERATOR_NAMESPACE) -> Manifests:
    """KubeRay's plain manifests for a namespace, with our image."""
    config = find_operator_source(_KUBERAY) / "config"
    manifests = [item for name in _KUBERAY_FILES for item in read_all((config / f"{name}.yaml").read_text("utf-8"))]
    for manifest in manifests:
        manifest["metadata"].pop("namespace", None)
        for subject in manifest.get("subjects", ()):
            subject["namespace"] = namespace
        if manifest["kind"] == "Deployment":
            manifest["spec"]["template"]["spec"]["containers"][0]["image"] = f"{REGISTRY}/kuberay-operator:v{_KUBERAY}"
    return manifests


def read_documented_role(text: str, user: str) -> Manifests:
    """Return the manual's role that contains ``text``, and a binding for ``user``."""
    pages = "\n".join(path.read_text(encoding="utf-8") for path in sorted((ROOT / "docs").rglob("*.md")))
    blocks = [block for block in re.findall(r"```yaml\n(.*?)```", pages, re.DOTALL) if text in block]
    if not blocks:
        raise LabError(f"the manual has no role with {text}")
    role = read_all(blocks[0])[0]
    binding = {
        "apiVersion": role["apiVersion"],
        "kind": f"{role['kind']}Binding",
        "metadata": role["metadata"],
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": role["kind"], "name": role["metadata"]["name"]},
        "subjects": [{"kind": "User", "name": user}],
    }
    return [role, binding]
