"""Controllers that own an operator's Deployment, and so may undo a change of it.

OpenShift AI applies its manifests again by force, and keeps only `resources` and `replicas`
(opendatahub-operator 3.2.0, pkg/controller/actions/deploy/action_deploy.go). What other owners keep is not known.
"""

from collections.abc import Mapping, Sequence
from typing import Final

from advisor.model.inputs.placement import Manager

_OPENSHIFT_AI_GROUP: Final = ".opendatahub.io/"
_MANAGED_ANNOTATION: Final = "opendatahub.io/managed"


def find_manager(controller_api_versions: Sequence[str], annotations: Mapping[str, object]) -> Manager | None:
    """Return who manages a Deployment, given the `apiVersion` of its owner references that have `controller: true`."""
    if not controller_api_versions:
        return None
    if not any(_OPENSHIFT_AI_GROUP in api_version for api_version in controller_api_versions):
        return "other"
    return None if annotations.get(_MANAGED_ANNOTATION) == "false" else "openshift-ai"


def describe_precondition(manager: Manager | None, *, changes_flags: bool) -> str:
    """Say what the user has to do so that a change of the Deployment lasts; "" if nothing would undo it."""
    if manager == "other":
        return "A controller owns the Deployment and may undo this change: see its ownerReferences."
    if manager == "openshift-ai" and changes_flags:
        return (
            f"OpenShift AI puts the flags back, unless you annotate the Deployment with {_MANAGED_ANNOTATION}=false.\n"
            "With that annotation, OpenShift AI no longer updates the Deployment at all."
        )
    return ""
