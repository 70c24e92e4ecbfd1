"""The errors of client-go, where another program than the operator reports them: a controller, kubectl or Helm.

Every client has its own limiter and its own connection, so these say nothing about the operator. Each is a fallback,
and so yields to the operator's pattern for the same words unless the reporter rules that out.
"""

from functools import partial
from typing import Final

from advisor.knowledge.logs import LIMITER_REFUSAL_PATTERN
from advisor.model.reason import ReasonKind
from advisor.reasons.component import Component, Pattern, Stage
from advisor.reasons.components import standard_errors
from advisor.reasons.components.operator import SERVER_FAILS, UNREACHABLE

_make_error: Final = partial(Pattern, ReasonKind.OTHER, is_fallback=True, stage=Stage.REQUEST, usual_seconds=30.0)
_PATTERNS: Final = {
    "kubernetes/client-go rest/request.go": (
        _make_error(
            LIMITER_REFUSAL_PATTERN,
            meaning="the client-side rate limit (QPS) of {reporter} refuses a request, which would wait beyond its "
            "deadline",
            fix="Raise the QPS and burst of {reporter}, or its timeout. Each program has its own limiter.",
            commands=("kubectl get events --namespace {namespace} --field-selector type=Warning",),
        ),
        _make_error(
            rf"{SERVER_FAILS}|https://\S+/(?:api/v1|apis|version)\b.*(?:{UNREACHABLE})",
            is_symptom=True,
            meaning="requests of {reporter} to the API server fail",
            fix="Check the API server's load and health, and the network between it and {reporter}.",
            commands=("kubectl get --raw '/readyz?verbose'",),
        ),
        _make_error(
            r"You must be logged in to the server|the server has asked for the client to provide",
            meaning="the API server does not accept the credentials of {reporter}",
            fix="Renew that client's credentials, and check that they are for this cluster.",
            commands=("kubectl auth whoami",),
        ),
    ),
    **standard_errors.OF_KUBERNETES,
}
COMPONENT: Final = Component("other clients of the API server", _PATTERNS)
