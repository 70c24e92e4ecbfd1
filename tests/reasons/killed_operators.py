"""The Pod of an operator whose container is killed, as the API server gives it. Times are seconds after `CREATED`."""

import json
from collections.abc import Sequence

import msgspec

from advisor.model.formatting import format_instant
from advisor.model.inputs.source_data import ObjectChange
from advisor.model.reason import Statement, StatementSource
from advisor.simulator.queueing.informer import Change, ChangeType
from advisor.sources.kubernetes.kinds import OPERATOR_PODS, as_object_change
from advisor.sources.kubernetes.objects.decoding import ObjectDecoder

CREATED = 1_800_000_000.0
CONTAINER = "kuberay-operator"
TIMEOUT = (
    'Liveness probe failed: Get "http://10.0.0.5:8080/metrics": context deadline exceeded '
    "(Client.Timeout exceeded while awaiting headers)"
)
REFUSED = 'Liveness probe failed: Get "http://10.0.0.5:8081/metrics": dial tcp 10.0.0.5:8081: connection refused'


def make_killing(first: float, last: float, count: int, container: str = CONTAINER) -> Statement:
    message = f"Container {container} failed liveness probe, will be restarted"
    event = make_unhealthy(message, first, last)
    return msgspec.structs.replace(event, reason="Killing", about=container, count=count, is_normal=True)


def make_unhealthy(message: str, first: float, last: float) -> Statement:
    return Statement(
        source=StatementSource.EVENT,
        reason="Unhealthy",
        message=message,
        about=CONTAINER,
        since=CREATED + first,
        at=CREATED + last,
        count=5,
        reporter="kubelet",
    )


def make_pod(
    now: float,
    *,
    started: float | None,
    last_run: tuple[float, float] | None = None,
    restarts: int = 0,
    ending: tuple[str, int] = ("Completed", 0),
    events: Sequence[Statement] = (),
    is_deleted: bool = False,
) -> ObjectChange:
    """Return the Pod at a time. Without ``started`` its container is in back-off."""

    def format_time(seconds: float) -> str:
        return format_instant(CREATED + seconds)

    waiting = {"waiting": {"reason": "CrashLoopBackOff", "message": "back-off 2m40s restarting failed container"}}
    status = {
        "name": CONTAINER,
        "restartCount": restarts,
        "ready": started is not None,
        "state": waiting if started is None else {"running": {"startedAt": format_time(started)}},
    }
    if last_run is not None:
        times = dict(zip(("startedAt", "finishedAt"), map(format_time, last_run), strict=True))
        status["lastState"] = {"terminated": {"reason": ending[0], "exitCode": ending[1], **times}}
    conditions = [
        {"type": "Initialized", "status": "True", "lastTransitionTime": format_time(0.0)},
        {"type": "Ready", "status": str(started is not None), "lastTransitionTime": format_time(started or now)},
    ]
    metadata = {
        "name": "kuberay-operator-a",
        "namespace": "kuberay",
        "creationTimestamp": format_time(0.0),
        "resourceVersion": "1",
    }
    body = {
        "metadata": metadata | ({"deletionTimestamp": format_time(now)} if is_deleted else {}),
        "spec": {"containers": [{"name": CONTAINER}]},
        "status": {"phase": "Running", "conditions": conditions, "containerStatuses": [status]},
    }
    pod = ObjectDecoder(OPERATOR_PODS).object(msgspec.Raw(json.dumps(body).encode()))
    change = as_object_change(CREATED + now, Change(ChangeType.UPDATE, pod, pod), get_events=lambda _: tuple(events))
    assert change is not None
    return change
