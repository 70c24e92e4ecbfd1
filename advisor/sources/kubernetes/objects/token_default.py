"""Finds a head Pod whose Ray requires a token by default, and has been given none.

From Ray 2.61 on, `ray start --head` exits with code 1 unless it has a token or RAY_AUTH_MODE turns tokens off
(ray-project/ray, python/ray/scripts/scripts.py). KubeRay 1.8 sets that variable in every Pod, and earlier releases only
with spec.authOptions (ray-project/kuberay, ray-operator/controllers/ray/common/pod.go). So the Pod shows the fault even
if neither its log nor the operator's release can be read.
"""

import re
from typing import Final

import msgspec

from advisor.model.reason import SpecCheck, Statement, StatementSource
from advisor.sources.kubernetes.kinds import ObservedObject

_FIRST_RELEASE: Final = (2, 61)
_EXIT_CODE: Final = 1
_RAY_IMAGE: Final = re.compile(r"(?:^|/)ray(?:-ml|-llm)?:(\d{1,3})\.(\d{1,3})\.\d")
"""The tag of any other image need not be Ray's version."""
_LATER_VARIABLE: Final = "RAY_PORT"
"""KubeRay sets it in every Pod, after RAY_AUTH_MODE. A paste that lacks it may have lost both."""


class _Variable(msgspec.Struct):
    name: str = ""


class _Container(msgspec.Struct, rename="camel"):
    name: str = ""
    image: str = ""
    command: list[str] | None = None
    args: list[str] | None = None
    env: list[_Variable] | None = None
    env_from: list[object] | None = None


class _Spec(msgspec.Struct):
    containers: list[_Container] | None = None


class HeadPod(msgspec.Struct):
    """What is read of a Pod for this check."""

    spec: _Spec | None = None


def may_lack_token(pod: ObservedObject) -> bool:
    """Whether a Pod's status fits the fault; only then is its spec worth decoding."""
    has_exited = any(statement.exit_code == _EXIT_CODE for statement in pod.statements)
    return pod.node_type == "head" and not pod.ready and has_exited


def check_token(pod: ObservedObject, head: HeadPod) -> tuple[Statement, ...]:
    """Return a statement if Ray's container exits, requires a token, and nothing in its spec can give it one."""
    if head.spec is None or not head.spec.containers:
        return ()
    container = head.spec.containers[0]
    version = _RAY_IMAGE.search(container.image)
    if version is None or (int(version[1]), int(version[2])) < _FIRST_RELEASE:
        return ()
    if not any(stated.about == container.name and stated.exit_code == _EXIT_CODE for stated in pod.statements):
        return ()
    variables = [variable.name for variable in container.env or ()]
    if container.env_from or _LATER_VARIABLE not in variables:
        return ()
    if any("RAY_AUTH_" in text for text in (*variables, *(container.command or ()), *(container.args or ()))):
        return ()
    message = f"its image has Ray {version[1]}.{version[2]}, and its spec sets neither RAY_AUTH_MODE nor a token"
    return (Statement(source=StatementSource.SPEC, reason=SpecCheck.NO_AUTH_MODE.value, message=message),)
