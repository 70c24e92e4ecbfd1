"""Real limits inside the API server: an admission webhook and a priority level."""

import base64
import contextlib
import json
import tempfile
import threading
import time
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any, Final

from fakes.http.certificates import Authority, Pair, server_context
from fakes.processes import wait_until
from lab.cluster import Cluster
from lab.control_plane import SERVER_SEATS
from lab.scenario import PriorityLevel, Webhook
from lab.side_effects import create_trial_pod, sum_series

_WEBHOOKS: Final = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations"
_LEVELS: Final = "/apis/flowcontrol.apiserver.k8s.io/v1/prioritylevelconfigurations"
_SCHEMAS: Final = "/apis/flowcontrol.apiserver.k8s.io/v1/flowschemas"
_LEVEL: Final = "third-party"
BREAKS: Final = "breaks-policy"
"""The webhook refuses a Pod with this node selector, as Kyverno would for the policy that it names."""
_START_SECONDS: Final = 30.0


@contextlib.contextmanager
def limit_admission(cluster: Cluster, webhook: Webhook | None, level: PriorityLevel | None) -> Iterator[None]:
    """Keep a webhook and a priority level in effect inside the block."""
    with contextlib.ExitStack() as stack:
        if webhook is not None:
            _add_webhook(stack, cluster, webhook)
        if level is not None:
            _add_priority_level(stack, cluster, level)
        yield


class ReviewQueue:
    """Gives a webhook's slots to reviews in order of arrival."""

    def __init__(self, webhook: Webhook) -> None:
        self.review_count = 0
        self._webhook = webhook
        self._free_at = [0.0] * webhook.at_a_time
        self._lock = threading.Lock()

    def reserve(self, now: float) -> float:
        """Return the seconds until a new review is answered.

        One that would time out takes no slot. Otherwise an overloaded webhook would admit nothing for minutes.
        """
        with self._lock:
            self.review_count += 1
            self._free_at.sort()
            seconds = max(0.0, self._free_at[0] - now) + self._webhook.seconds_per_pod
            if seconds < self._webhook.timeout_seconds:
                self._free_at[0] = now + seconds
            return seconds


class _WebhookServer(ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self, webhook: Webhook, certificate: Pair) -> None:
        super().__init__(("127.0.0.1", 0), _ReviewHandler)
        self.queue = ReviewQueue(webhook)
        context = server_context(certificate)
        self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)


class _ReviewHandler(BaseHTTPRequestHandler):
    server: _WebhookServer  # type: ignore[mutable-override]
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self) -> None:
        with contextlib.suppress(OSError):  # the API server hangs up at its timeout
            super().handle()

    def do_POST(self) -> None:
        review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        time.sleep(self.server.queue.reserve(time.monotonic()))
        review["response"] = _judge(review.pop("request"))
        body = json.dumps(review).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: Any) -> None:
        """Log nothing."""


def _judge(request: dict[str, Any]) -> dict[str, Any]:
    if (policy := request["object"]["spec"].get("nodeSelector", {}).get(BREAKS)) is None:
        return {"uid": request["uid"], "allowed": True}
    pod = f"Pod/{request['namespace']}/{request['object']['metadata']['name']}"
    message = f"\n\nresource {pod} was blocked due to the following policies \n\n{policy}:\n  check: validation error\n"
    return {"uid": request["uid"], "allowed": False, "status": {"message": message}}


def _create(stack: contextlib.ExitStack, cluster: Cluster, path: str, name: str, **fields: Any) -> None:
    cluster.post(path, {"metadata": {"name": name}, **fields})
    stack.callback(cluster.delete, f"{path}/{name}")


def _add_webhook(stack: contextlib.ExitStack, cluster: Cluster, webhook: Webhook) -> None:
    authority = Authority(Path(stack.enter_context(tempfile.TemporaryDirectory())), "lab")
    server = stack.enter_context(_WebhookServer(webhook, authority.sign("webhook")))
    threading.Thread(target=server.serve_forever, name="webhook", daemon=True).start()
    stack.callback(server.shutdown)
    configuration = {
        "name": "verify-images.policy.example.com",
        "admissionReviewVersions": ["v1"],
        "sideEffects": "None",
        "timeoutSeconds": webhook.timeout_seconds,
        "failurePolicy": webhook.failure_policy,
        "clientConfig": {
            "url": f"https://127.0.0.1:{server.server_port}/",
            "caBundle": base64.b64encode(authority.cert.read_bytes()).decode(),
        },
        "rules": [{"operations": ["CREATE"], "apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods"]}],
    }
    _create(stack, cluster, _WEBHOOKS, "verify-images", webhooks=[configuration])

    def is_called() -> bool:
        create_trial_pod(cluster)
        return server.queue.review_count > 0

    wait_until("the webhook", is_called, _START_SECONDS)


def _add_priority_level(stack: contextlib.ExitStack, cluster: Cluster, level: PriorityLevel) -> None:
    queue = {"type": "Queue", "queuing": {"queues": 1, "handSize": 1, "queueLengthLimit": level.queue_length}}
    taken = sum(item["spec"].get("limited", {}).get("nominalConcurrencyShares", 0) for item in cluster.items(_LEVELS))
    for name, limits in (
        # An unused level takes so many shares that one share is one seat.
        ("reserve", {"nominalConcurrencyShares": SERVER_SEATS - taken - level.seats, "lendablePercent": 100}),
        (_LEVEL, {"nominalConcurrencyShares": level.seats, "borrowingLimitPercent": 0}),
    ):
        _create(stack, cluster, _LEVELS, name, spec={"type": "Limited", "limited": {**limits, "limitResponse": queue}})
    # Without leases, so that the operator stays the leader.
    resources = {"verbs": ["*"], "apiGroups": ["", "ray.io"], "resources": ["*"], "namespaces": ["*"]}
    rule = {"subjects": [{"kind": "Group", "group": {"name": "system:serviceaccounts"}}], "resourceRules": [resources]}
    schema = {"matchingPrecedence": 5000, "priorityLevelConfiguration": {"name": _LEVEL}, "rules": [rule]}
    _create(stack, cluster, _SCHEMAS, _LEVEL, spec=schema)

    def is_in_effect() -> bool:
        seats = sum_series(cluster.read_metrics(), "apiserver_flowcontrol_current_limit_seats", priority_level=_LEVEL)
        return seats == level.seats and bool(cluster.get(f"{_SCHEMAS}/{_LEVEL}").get("status"))

    wait_until("the priority level", is_in_effect, _START_SECONDS, pause=0.5)
