"""Where an operator runs, so that patches can name it."""

from dataclasses import dataclass
from typing import Final, Literal

Installer = Literal["helm", "kustomize", "manifests"]
"""What an operator's Deployment is made from."""
Manager = Literal["openshift-ai", "other"]
"""The controller that owns an operator's Deployment, and may undo changes of it."""


@dataclass(frozen=True, slots=True)
class Placement:
    """The names that were found in the cluster; None where the input lacks one."""

    namespace: str | None = None
    deployment: str | None = None
    container: str | None = None
    kubectl: str = "kubectl"  # with the quoted options that select the cluster
    installer: Installer | None = None
    container_index: int = 0  # among the Pod's containers
    command_length: int | None = None  # words of the command line that are in ``command``; the rest is ``args``
    has_sidecar: bool = False  # the advisor's, injected into the operator's Pod
    manager: Manager | None = None


UNKNOWN_PLACEMENT: Final = Placement()
