"""The standard errors of Kubernetes' Go libraries, and of the other clients that operators use.

Callers put their own words before such an error, so no pattern depends on a prefix. Each is a fallback: "failed calling
webhook ...: context deadline exceeded" is about the webhook. The errors that prove an outage of the API server are in
`operator`, and those of its admission checks in `api_server`.
"""

from functools import partial
from typing import Final

from advisor.knowledge.logs import LIMITER_ERROR_TEXT
from advisor.model.reason import ReasonKind
from advisor.reasons.component import Pattern

_make_error: Final = partial(
    Pattern, ReasonKind.OTHER, is_fallback=True, is_generic=True, is_symptom=True, usual_seconds=30.0
)
_make_server_error: Final = partial(
    _make_error,
    fix="Check the load and health of the API server, its admission webhooks and etcd.",
    commands=("kubectl get --raw '/readyz?verbose'",),
)
_FIND_SERVER: Final = "Find the server in the message or in the log's lines before it"
LIMITER_DOUBT: Final = "that suggests too low a QPS, but a slow step before the request gives the same error"
CHECK_LIMITER: Final = "compare that client's QPS with its rate of requests (rest_client_requests_total)"
"""The one reading of a request that is canceled or runs out of time in the limiter. Only a refusal there is proof."""

OF_KUBERNETES: Final = {
    "kubernetes/apimachinery pkg/api/errors; kubernetes/apiserver pkg/{server,storage}; etcd-io/etcd api/v3rpc": (
        _make_error(
            r"the server has received too many requests|Too many requests(?:: |, please try again later)",
            meaning="the API server refuses requests with 429, because it gets too many",
            fix="Check the API server's load, and the priority level (API Priority and Fairness) that the client's "
            "FlowSchema selects. More reconcile workers or a higher QPS would not help.",
            commands=("kubectl get --raw /debug/api_priority_and_fairness/dump_priority_levels",),
        ),
        _make_error(
            r"Request entity too large: |etcdserver: request is too large",
            meaning="an object is too large for the API server",
            fix="Move large values, such as scripts or annotations, out of the object.",
        ),
        _make_server_error(
            r"database space exceeded",
            meaning="the API server cannot write, because etcd is full",
            fix="Compact and defragment etcd or raise its quota, and then disarm its alarm.",
        ),
        _make_server_error(
            r"Timeout: (?:request did not complete|Too large resource version)"
            r"|operation against \S+ could not be completed at this time",
            meaning="the API server does not finish a request in time",
        ),
        _make_server_error(
            r"apiserver is shutting down|storage is \(re\)initializing",
            meaning="the API server is stopping or starting",
            fix="That is usual during an upgrade of the control plane. If it lasts, check the API server's health.",
        ),
        _make_server_error(
            r"Internal error occurred: |an error on the server \(|etcdserver: "
            r"|the server responded with the status code \d+ but did not",
            meaning="the API server, or a proxy before it, answers with an error",
        ),
        _make_error(
            r"the server (?:could not find the requested resource|does not allow this method"
            r"|was unable to respond with a content type)|is not supported on resources of kind",
            meaning="the API server does not offer what a request asks for",
            fix="Check that the resource's CRD is installed, and that the client supports this release of Kubernetes.",
            commands=("kubectl api-resources --output wide",),
        ),
        _make_error(
            r"the server rejected our request",
            meaning="the API server finds a request malformed or invalid",
            fix="Check that the CRDs are those of the operator's version. The API server's audit log has the request.",
        ),
        _make_error(
            r"the server reported a conflict|Apply failed with \d+ conflict",
            meaning="a write to the API server conflicts with another one",
            fix="If it repeats, look at the object's managedFields for a second writer.",
        ),
    ),
    "kubernetes/client-go rest/{request,config}.go, tools/clientcmd; kubernetes-sigs/controller-runtime pkg/cache": (
        _make_error(
            f"{LIMITER_ERROR_TEXT}context deadline exceeded",
            meaning="an API request ran out of time before it was sent, and ended in the client's own limiter",
            fix=f"If it repeats, {LIMITER_DOUBT}. To tell which, {CHECK_LIMITER}.",
        ),
        _make_server_error(
            r"(?:stream|[Uu]nexpected) error when reading response body",
            meaning="the connection to the API server breaks during an answer",
            fix="Check the API server's health, and the timeouts of a load balancer before it.",
        ),
        _make_error(
            r"unable to load in-cluster configuration|no configuration has been provided",
            meaning="a client has no address or credentials for the API server",
            fix="In a Pod, mount its service account's token. Elsewhere, set KUBECONFIG.",
        ),
        _make_error(
            r"failed waiting for \S+ Informer to sync",
            meaning="a controller's cache is not filled in time",
            fix="Look for earlier lines about a failed list or watch of that kind. Without any, the objects are too "
            "many, the API server is too slow, or the controller was stopping.",
        ),
        _make_error(
            r"because of unknown namespace for the cache",
            meaning="a controller reads an object in a namespace that it does not watch",
            fix="Add that namespace to those that the controller watches, or move the object.",
        ),
    ),
}
OF_OTHER_SERVERS: Final = {
    "aws/aws-sdk-go-v2 aws/retry/standard.go; googleapis/google-api-go-client googleapi": (
        # AWS also retries LimitExceededException and TransactionInProgressException, which need not be about a rate.
        _make_error(
            r"\b(?:(?:Throttling|RequestThrottled)(?:Exception)?|(?:Request|Bandwidth)LimitExceeded|SlowDown"
            r"|(?:(?:EC2)?Throttled|TooManyRequests|ProvisionedThroughputExceeded)Exception|PriorRequestNotComplete): "
            r"|\bRate exceeded|googleapi: (?:Error|got HTTP response code) 429"
            r"|(?:,|Reason:) (?:userR|r)ateLimitExceeded",
            meaning="a service outside Kubernetes refuses calls, because it gets too many",
            fix="Raise the quota at that service, or make fewer calls, as with fewer reconcile workers or a longer "
            "resync period. The QPS of the Kubernetes client does not limit these calls.",
        ),
    ),
    "golang/go src/net, src/net/http, src/context": (
        _make_error(
            r"429:? Too Many Requests|(?i:status ?code:? 429\b|rate limit exceeded)",
            meaning="a service that is called refuses requests, because it gets too many",
            fix=f"{_FIND_SERVER}. Raise its quota, or call it less often.",
        ),
        _make_error(
            r"(?i:service unavailable|bad gateway|gateway time-?out|500 internal server error|status ?code:? 5\d\d\b)"
            r"|googleapi: (?:Error|got HTTP response code) 5\d\d\b",
            meaning="a server, or a proxy before it, fails to serve a request",
            fix=f"{_FIND_SERVER}, and check its load and health.",
        ),
        _make_error(
            r"context deadline exceeded|Client\.Timeout exceeded|i/o timeout|TLS handshake timeout"
            r"|timeout awaiting response headers",
            meaning="a call gets no answer in time",
            fix=f"{_FIND_SERVER}, and check its load and the network to it.",
        ),
        _make_error(
            r"connect: (?:connection refused|no route to host|network is unreachable)|: no such host"
            r"|: server misbehaving|connect: connection timed out|(?:read|write): connection reset by peer"
            r"|http2: (?:client connection lost|server sent GOAWAY)",
            meaning="a call does not reach its server, or loses the connection",
            fix=f"{_FIND_SERVER}. Check that it runs, and the DNS and network policies on the way.",
        ),
    ),
}
