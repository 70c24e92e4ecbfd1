"""RBAC rules that allow a request, for notes and errors."""

from http import HTTPStatus
from typing import Final

from advisor.sources.kubernetes.api.reader import KubeError
from advisor.sources.kubernetes.kinds import PODS, Kind


def format_rule(kind: Kind, verbs: str = "get, list, watch", subresource: str = "") -> str:
    """Format the rule of a Role that allows verbs on a kind."""
    resource = f"{kind.plural}/{subresource}" if subresource else kind.plural
    return f'{{apiGroups: ["{kind.group}"], resources: ["{resource}"], verbs: [{verbs}]}}'


LOG_RULE: Final = format_rule(PODS, "get", "log")
PROXY_RULE: Final = format_rule(PODS, "get", "proxy")


def is_forbidden(error: KubeError) -> bool:
    """Return whether the user lacks a permission, so that another attempt is pointless."""
    return error.status == HTTPStatus.FORBIDDEN


def describe_failure(error: KubeError, rule: str) -> str:
    """Describe a failed read; if it was forbidden, name the rule that allows it."""
    if is_forbidden(error):
        return f"not read, since your user may not; this rule allows it: {rule}"
    return f"not read: {error.message}"
