"""The ways in which the API server's call to an admission webhook fails.

All begin with "failed calling webhook", and the error after that decides the fix. A webhook that refuses connections
may have been uninstalled. One that answers 503 runs, so deleting its configuration would remove a working policy.

With the failure policy Ignore, the request goes on without the webhook. Its client then gets no error, and only the
API server's own log says "failing open".
"""

from collections.abc import Iterator
from typing import Final, NamedTuple

from advisor.model.reason import ReasonKind
from advisor.reasons.component import Circumstance, Pattern, Wording

CALL_FAILS: Final = "the API server's call to an admission webhook fails"
CHECK_WEBHOOK: Final = "Check that the webhook's Pods are ready and keep up, and look for the error in their log."
_FAILED_CALL: Final = (
    r'failed calling (?:admission )?webhook "(?P<webhook>[^"]+)"'
    r"(?:.*?https://(?P<service>[^\s./]+)\.(?P<service_namespace>[^\s./]+)\.svc)?+"
)
_RELIEVE: Final = "give it more replicas or CPU, or send it fewer requests at a time"
_OVERLOADED: Final = f"It is probably overloaded: {_RELIEVE}, as with fewer reconcile workers."
_UNSTEADY: Final = f"Check whether one of its replicas is down or restarts. If that happens under load, {_RELIEVE}."


class _Failure(NamedTuple):
    """One way in which a call fails."""

    error: str  # a regular expression
    meaning: str
    fix: str
    intermittent_fix: str  # if other Pods get through meanwhile
    is_independent_of_load: bool = False


_FAILURES: Final = (
    _Failure(
        r"x509: |tls: (?:failed to verify|bad|expired|unknown) certificate|unable to load root certificates",
        "the call to an admission webhook fails on a TLS certificate",
        "Renew the webhook's certificate if it has expired or lacks its Service's name. Otherwise check that the "
        "caBundle in the webhook's configuration has the CA that signed it.",
        "Check that all of the webhook's replicas have its current certificate, and that the caBundle fits that.",
        is_independent_of_load=True,
    ),
    _Failure(
        r'connection refused|no endpoints|service "[^"]+" not found|no such host',
        CALL_FAILS,
        "Bring the webhook's server back, or delete its configuration if it was uninstalled.",
        _UNSTEADY,
        is_independent_of_load=True,
    ),
    _Failure(
        r"dial tcp|while waiting for connection|No agent available",
        "the API server gets no connection to an admission webhook",
        "Check that the webhook's Pods run, and that firewalls and network policies let the API server reach them.",
        _UNSTEADY,
    ),
    _Failure(
        r"deadline exceeded|Client\.Timeout exceeded|TLS handshake timeout|in the time allotted",
        "an admission webhook does not answer within its timeout",
        f"If it answers at other times, it is overloaded: {_RELIEVE}. If it never does, check the network from the API "
        "server to its Pods.",
        _OVERLOADED,
    ),
    # The API server's client has fixed words for each status (apimachinery, NewGenericServerResponse).
    _Failure(
        r"(?i:too many requests)",
        "an admission webhook answers 429, because it gets too many calls",
        f"It runs, but is overloaded: {_RELIEVE}.",
        _OVERLOADED,
    ),
    _Failure(
        r"currently unable to handle the request|Service Unavailable",
        "an admission webhook, or a proxy before it, answers 503",
        f"If it admits other requests, it is probably overloaded: {_RELIEVE}. If it admits none, read its log, and "
        "check that no proxy catches the API server's calls.",
        _OVERLOADED,
    ),
    _Failure(
        r"\bEOF\b|connection reset|connection lost|broken pipe|GOAWAY",
        "the connection to an admission webhook breaks before its answer",
        _UNSTEADY,
        _UNSTEADY,
    ),
    _Failure("", CALL_FAILS, CHECK_WEBHOOK, CHECK_WEBHOOK),
)
"""The first that matches decides."""


def list_patterns() -> Iterator[Pattern]:
    """Yield two patterns for each failure: for a request that goes on unchecked, and for one that is refused."""
    for failure in _FAILURES:
        text = f"{_FAILED_CALL}.*(?:{failure.error})"
        yield Pattern(
            ReasonKind.WEBHOOK_UNREACHABLE,
            rf"failing open\b.{{0,300}}?{text}",
            detail=6,
            meaning=f"{failure.meaning}; it fails open, so those requests were admitted without its check",
            fix=f"{failure.fix} Ask its owner to audit the objects that were written in that time.",
            is_independent_of_load=failure.is_independent_of_load,
        )
        intermittent = Wording(fix=f"Other Pods get past the webhook between its failures. {failure.intermittent_fix}")
        yield Pattern(
            ReasonKind.WEBHOOK_UNREACHABLE,
            text,
            detail=5,
            meaning=failure.meaning,
            fix=failure.fix,
            places={Circumstance.INTERMITTENT: intermittent},
            is_independent_of_load=failure.is_independent_of_load,
        )
