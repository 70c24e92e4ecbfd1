"""Asks a real API server what a user may do."""

from typing import Final

from lab.api_only import ApiOnly

OUR_NAMESPACE: Final = "advisor"
"""The chart's namespace, which is not the operator's."""
Right = tuple[str, str, str, str]
"""Namespace, API group, resource, verb."""


def allowed(plane: ApiOnly, user: str, right: Right) -> bool:
    """Whether a user has this permission, according to a SubjectAccessReview."""
    namespace, group, resource, verb = right
    name, _, part = resource.partition("/")
    attributes = {"namespace": namespace, "group": group, "resource": name, "subresource": part, "verb": verb}
    groups = ["system:serviceaccounts", f"system:serviceaccounts:{OUR_NAMESPACE}", "system:authenticated"]
    spec = {"user": user, "groups": groups, "resourceAttributes": attributes}
    body = {"apiVersion": "authorization.k8s.io/v1", "kind": "SubjectAccessReview", "spec": spec}
    answer = plane.cluster.create("/apis/authorization.k8s.io/v1/subjectaccessreviews", body)
    is_allowed: bool = answer["status"]["allowed"]
    return is_allowed
