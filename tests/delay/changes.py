"""Object changes, log records and metrics for tests of the operator delay."""

from array import array

from advisor.delay.blame import OperatorActivity
from advisor.delay.recorded import RecordedRequests
from advisor.model.inputs.source_data import LogRecord, ObjectChange, RayDetails, Series, SeriesStore, Setup, Subject
from advisor.model.reason import Statement, StatementSource
from advisor.reasons.matching import find_fault

WEBHOOK = 'Internal error occurred: failed calling webhook "policy.example.com": connection refused'


def failure(message):
    return Statement(
        source=StatementSource.CONDITION, about="ReplicaFailure", reason="FailedCreateHeadPod", message=message
    )


def terminating(finalizers=""):
    return (Statement(source=StatementSource.FINALIZER, reason="Terminating", message=finalizers),)


def ray(kind, name, time, event="MODIFIED", **fields):
    details = RayDetails(**{key: fields.pop(key) for key in RayDetails.__struct_fields__ if key in fields})
    return ObjectChange(t=time, event=event, kind=kind, name=name, details=details, **{"namespace": "team"} | fields)


def cluster(time, event="MODIFIED", workers=1, **fields):
    status = {"desired": min(1, workers)} if fields.get("state") else {}
    return ray("RayCluster", "a", time, event, workers=workers, **status | fields)


def job(time, event="MODIFIED", **fields):
    return ray("RayJob", "job", time, event, **fields)


def pod(time, name, event="ADDED", **fields):
    usual = {"namespace": "team", "node_type": "head" if name.startswith("head") else "worker"}
    return ObjectChange(t=time, event=event, kind="Pod", name=name, cluster="a", **usual | fields)


def get_ready(time, *names):
    return [pod(time, name, "MODIFIED", ready=True) for name in names]


RUNNING = [pod(0, "head", "EXISTING", ready=True), pod(0, "w1", "EXISTING", ready=True)]
RUNNING += [cluster(0, "EXISTING", state="ready")]


def reconcile(time, error="", namespace="team", subject=Subject.LINE):
    """The lines of one reconcile of the RayCluster."""
    fields = {"controller": "raycluster", "namespace": namespace, "name": "a", "reconcile_id": str(time)}
    last = LogRecord(time=time + 0.1, subject=Subject.ERROR if error else Subject.END, detail=error, **fields)
    return [LogRecord(time=time, subject=subject, **fields), last]


def metrics(depth=0, failures_per_second=0, keys_per_second=0, priority="0", forbidden=()):
    """Ten minutes of scrapes."""
    times, queue = array("d", range(0, 600, 5)), {"controller": "raycluster"}
    rows = [
        ("workqueue_depth", queue | {"priority": priority}, lambda _: depth),
        ("workqueue_queue_duration_seconds_count", queue, lambda time: 1 + time * keys_per_second),
        *(("rest_client_requests_total", {"code": "403", "method": method}, float) for method in forbidden),
        ("rest_client_requests_total", {"code": "500", "method": "POST"}, lambda time: time * failures_per_second),
    ]
    return [Series(name, labels, times, array("d", map(value, times))) for name, labels, value in rows]


def follow(*changes, until=None, log=(), series=(), setup=None, has_pods=True):
    """The finished requests, then the open ones."""
    activity = OperatorActivity(find_fault)
    for record in log:
        activity.log.add(record)
    requests = RecordedRequests(activity, SeriesStore(series), setup or Setup())
    for change in (*[pod(0, "head", "EXISTING", namespace="other")] * has_pods, *changes):
        requests.add(change)
    finished, unfinished = requests.finish(until or changes[-1].t)
    return finished + unfinished


POLICY = "pods \"a-head\" is forbidden: ValidatingAdmissionPolicy 'owner' with binding 'all' denied request"
