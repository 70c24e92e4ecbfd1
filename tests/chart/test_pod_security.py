"""The chart's Pods and the injected watcher pass the Pod Security level "restricted", as docs/operations.md says.

The rules are those of https://kubernetes.io/docs/concepts/security/pod-security-standards/. A security context may have
only fields that are known to be harmless, so a new field fails here until somebody has looked it up.
"""

from collections.abc import Iterator
from typing import Final

import pytest
import yaml

from advisor.manifests.inject.injection import inject
from advisor.manifests.inject.options import Options
from tests.chart.helm import Helm, Manifest
from tests.manifests.inject.manifests import deployment

_VOLUME_KINDS: Final = {"configMap", "emptyDir", "persistentVolumeClaim", "secret"}
_HARMLESS_FIELDS: Final = {"runAsGroup", "fsGroup", "fsGroupChangePolicy", "readOnlyRootFilesystem"}
_REQUIRED: Final = {
    "runAsNonRoot": True,
    "allowPrivilegeEscalation": False,
    "capabilities": {"drop": ["ALL"]},
    "seccompProfile": {"type": "RuntimeDefault"},
}
_WITH_ALL_VOLUMES: Final = {
    "persistence.enabled": True,
    "watcher.login.existingSecret": "advisor-watcher",
    "serve.login.existingSecret": "advisor-token",
    "serve.notify.slack.existingSecret": "advisor-slack",
}


def list_violations(pod: Manifest) -> Iterator[str]:
    """Yield the fields of a Pod or Pod template that "restricted" may refuse."""
    spec = pod["spec"]
    yield from (field for field in ("hostNetwork", "hostPID", "hostIPC") if spec.get(field))
    annotations = pod["metadata"].get("annotations") or {}
    yield from (name for name in annotations if "apparmor" in name or "seccomp" in name)
    for volume in spec.get("volumes", ()):
        yield from volume.keys() - {"name"} - _VOLUME_KINDS
    for container in (*spec.get("initContainers", ()), *spec["containers"]):
        yield from _list_container_violations(container, spec.get("securityContext", {}))


def _list_container_violations(container: Manifest, pod_context: Manifest) -> Iterator[str]:
    context = pod_context | container.get("securityContext", {})
    yield from (field for field, value in _REQUIRED.items() if context.get(field) != value)
    yield from context.keys() - _REQUIRED.keys() - _HARMLESS_FIELDS - {"runAsUser"}
    if context.get("runAsUser") == 0:
        yield "runAsUser"
    yield from ("hostPort" for port in container.get("ports", ()) if port.get("hostPort"))
    handlers = [container.get(f"{kind}Probe", {}) for kind in ("startup", "liveness", "readiness")]
    handlers += container.get("lifecycle", {}).values()
    for handler in handlers:
        yield from ("host" for action in ("httpGet", "tcpSocket") if handler.get(action, {}).get("host"))


def inject_watcher(operator_context: Manifest, options: Options) -> Manifest:
    """Return the Pod template of an operator with this security context, after `inject`."""
    manifest = yaml.safe_dump(deployment(container={"securityContext": operator_context}))
    return yaml.safe_load(inject(manifest, options).text)["spec"]["template"]


@pytest.mark.parametrize(
    "values", [{}, _WITH_ALL_VOLUMES, {"openshift": True}], ids=["default", "volumes", "openshift"]
)
@pytest.mark.long_except("openshift")
def test_service_watcher_and_test_pod_are_restricted(helm: Helm, values: Manifest) -> None:
    manifests = helm.rendered(values)
    pods = [manifest["spec"]["template"] for manifest in manifests if manifest["kind"] == "Deployment"]
    pods += [manifest for manifest in manifests if manifest["kind"] == "Pod"]
    assert [list(list_violations(pod)) for pod in pods] == [[], [], []]


@pytest.mark.parametrize("is_native", [False, True])
def test_restricted_operator_stays_restricted_with_the_injected_watcher(is_native: bool) -> None:
    pod = inject_watcher(dict(_REQUIRED), Options(image="advisor:1", native=is_native, login_secret="advisor-watcher"))
    assert len([*pod["spec"].get("initContainers", ()), *pod["spec"]["containers"]]) == 2
    assert list(list_violations(pod)) == []


def test_watcher_of_an_operator_that_runs_as_root_is_not_restricted() -> None:
    pod = inject_watcher({"runAsUser": 0}, Options(image="advisor:1"))
    watcher = pod["spec"]["containers"][-1]
    assert set(_list_container_violations(watcher, {})) == {"runAsNonRoot", "runAsUser"}
