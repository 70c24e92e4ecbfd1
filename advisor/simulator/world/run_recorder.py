"""Records a run: client metrics, log lines and object changes in the form of a real operator."""

from collections import Counter, defaultdict
from dataclasses import dataclass
from typing import TYPE_CHECKING

from advisor.knowledge.logs import (
    CONFLICT_TEXT,
    ERROR_MESSAGE,
    EXPECTATION_FIELD,
    GROUP_EXPECTATION_TEXT,
    LEASE_ACQUIRED_MESSAGE,
    POD_CREATED_MESSAGES,
    REQUEUE_MESSAGE,
    STATUS_CONFLICT_MESSAGE,
    THROTTLE_LINE_INTERVAL_SECONDS,
    THROTTLE_LINE_MIN_WAIT_SECONDS,
    THROTTLE_MESSAGES,
)
from advisor.knowledge.metrics.process import CLIENT_BUCKETS_SECONDS
from advisor.knowledge.reconcile_programs import FIXED_WORKERS
from advisor.simulator.queueing.controller_loop import Work
from advisor.simulator.queueing.metrics import DurationHistogram
from advisor.simulator.queueing.outcome import ReconcileOutcome
from advisor.simulator.queueing.types import to_ns
from advisor.simulator.world.recorded_lines import LogLines, ObjectLines, PodView, Stamps

if TYPE_CHECKING:
    from collections.abc import Callable

_BOUNDS_NS = tuple(to_ns(bound) for bound in CLIENT_BUCKETS_SECONDS)
_OK = 200
_CODES_OF_SUCCESS = {"POST": 201}
_CONFLICT = 409
API_SERVER = "10.96.0.1:443"
_MAIN = "raycluster"
# A reconcile without a failed request that took longer than this had a dashboard timeout.
_TIMEOUT_NS = 1_000_000_000
_REASONS = {
    403: "{0} is forbidden: exceeded quota: compute, requested: {0}=1, used: {0}=100, limited: {0}=100",
    429: "the server has received too many requests and has asked us to try again later",
}
_THROTTLE_MESSAGE = THROTTLE_MESSAGES[-1].prefix
_FIRST_MESSAGES = {
    "raycluster": ("Reconciling Ingress", "Reconciling Auth"),
    "rayjob": ("RayJob",),
    "rayservice": ("Reconciling the Serve applications for active cluster",),
}
_LAST_MESSAGES = {"rayjob": "updateRayJobStatus", "rayservice": "checkIfNeedSubmitServeApplications"}
_FAILED_FUNCTION = (
    "github.com/ray-project/kuberay/ray-operator/controllers/ray.(*RayClusterReconciler).reconcilePods-fm"
)
_PATHS = {
    "Pod": "api/v1/namespaces/{}/pods",
    "Service": "api/v1/namespaces/{}/services",
    "RayCluster": "apis/ray.io/v1/namespaces/{}/rayclusters",
    "RayJob": "apis/ray.io/v1/namespaces/{}/rayjobs",
    "RayService": "apis/ray.io/v1/namespaces/{}/rayservices",
    "Job": "apis/batch/v1/namespaces/{}/jobs",
}


def _histogram() -> DurationHistogram:
    return DurationHistogram(_BOUNDS_NS)


class _Progress:
    """One request between its first attempt and its last response."""

    __slots__ = ("attempt", "first_ns", "is_repeated", "requested_ns", "under_way")

    def __init__(self, now_ns: int) -> None:
        self.first_ns = now_ns
        self.requested_ns = now_ns
        self.attempt = 0
        self.is_repeated = False
        self.under_way = 1


class ClientMetrics:
    """Request metrics of one process."""

    def __init__(self) -> None:
        self.requests: Counter[tuple[int, str]] = Counter()  # attempts by status and method
        self.retries: Counter[tuple[int, str]] = Counter()
        # Durations of whole requests by verb, with limiter wait and retries.
        self.durations: dict[str, DurationHistogram] = defaultdict(_histogram)
        # Limiter waits of attempts by verb; empty without a limiter.
        self.limiter_waits: dict[str, DurationHistogram] = defaultdict(_histogram)
        self._open: dict[object, _Progress] = {}

    def on_call_started(self, now_ns: int, call: object) -> None:
        """Handle an attempt that enters the rate limiter."""
        progress = self._open.get(call)
        if progress is None:
            self._open[call] = _Progress(now_ns)
            return
        progress.requested_ns = now_ns
        if progress.is_repeated:
            progress.is_repeated = False
            progress.attempt += 1
        else:
            # Callers that do not wait for responses, such as the lease, may have several requests in progress.
            progress.first_ns = now_ns
            progress.under_way += 1

    def on_limiter_passed(self, now_ns: int, call: object, verb: str, *, is_limited: bool) -> int:
        """Handle an attempt that leaves the rate limiter; return its wait in nanoseconds."""
        progress = self._open.get(call)
        waited_ns = 0 if progress is None else now_ns - progress.requested_ns
        if is_limited:
            self.limiter_waits[verb].observe(waited_ns)
        return waited_ns

    def on_reply(self, now_ns: int, call: object, verb: str, status: int, *, is_final: bool) -> None:
        """Handle a response."""
        code = _CODES_OF_SUCCESS.get(verb, status) if status == _OK else status
        self.requests[code, verb] += 1
        progress = self._open.get(call)
        if progress is None:
            return
        if progress.attempt:
            self.retries[code, verb] += 1
        if not is_final:
            progress.is_repeated = True
            return
        self.durations[verb].observe(now_ns - progress.first_ns)
        progress.attempt = 0
        progress.under_way -= 1
        if not progress.under_way:
            del self._open[call]

    def on_conflict(self, verb: str) -> None:
        """Count the last successful request with a verb as a conflict instead."""
        self.requests[_CODES_OF_SUCCESS.get(verb, _OK), verb] -= 1
        self.requests[_CONFLICT, verb] += 1


@dataclass(slots=True)
class _Reconcile:
    """A reconcile in progress, with what its log lines need."""

    began_ns: int
    controller: str
    key: str
    owner: str
    failure: str = ""
    is_conflict: bool = False
    wrote_status: bool = False


class RunRecorder:
    """Observer that records a run. Set it before the run starts: `simulation.engine.observer = recorder`.

    Without log lines and object changes a run takes half the time.
    """

    def __init__(self, start_ms: int, *, keeps_lines: bool = True) -> None:
        self.stamps = Stamps(start_ms)
        self.client = ClientMetrics()
        self.log = LogLines(self.stamps, is_kept=keeps_lines)
        self.objects = ObjectLines(self.stamps, keeps_lines)
        self.process_started_ns = -30_000_000_000  # start of the current process; the first one starts before the run
        self.on_restart: Callable[[], None] = lambda: None
        self._workers: dict[str, int] = {}
        self._running: dict[tuple[str, str], _Reconcile] = {}
        self._calls: dict[object, tuple[_Reconcile, str, str]] = {}
        self._sending: tuple[_Reconcile, str, str] | None = None
        self._throttle_line_ns: int | None = None

    def leads(self, now_ns: int, workers: dict[str, int]) -> None:
        """Write the log lines of a process that takes the lease and starts its controllers."""
        self._workers = workers
        self.log.write_plain(now_ns, "", LEASE_ACQUIRED_MESSAGE, lock="kuberay/ray-operator-leader")
        for controller, count in workers.items():
            self.log.write_workers_started(now_ns, controller, count)

    def set_workers(self, concurrency: int) -> None:
        """Set the workers of the next process, except for controllers with a fixed number."""
        self._workers = {name: FIXED_WORKERS.get(name, concurrency) for name in self._workers}

    def on_reconcile_started(self, now_ns: int, controller: str, work: Work) -> None:
        """Handle the start of a reconcile."""
        owner = self.log.owner(controller, work.key)
        self._running[controller, work.key] = _Reconcile(now_ns, controller, work.key, owner)
        for message in _FIRST_MESSAGES.get(controller, ()):
            self.log.write(now_ns, controller, owner, message)

    def on_reconcile_ended(self, now_ns: int, controller: str, work: Work, outcome: ReconcileOutcome) -> None:
        """Handle the end of a reconcile."""
        reconcile = self._running.pop((controller, work.key))
        if outcome.failure is not None:
            self._write_failure(now_ns, reconcile)
        elif controller in _LAST_MESSAGES:
            self.log.write(now_ns, controller, reconcile.owner, _LAST_MESSAGES[controller])
        elif outcome.requeue_after_ns and not reconcile.wrote_status:
            seconds = round(outcome.requeue_after_ns / 1e9)
            self.log.write(now_ns, controller, reconcile.owner, REQUEUE_MESSAGE, seconds=seconds)

    def on_request_sent(self, now_ns: int, controller: str, work: Work, request: tuple[str, str]) -> None:
        """Handle a request of a reconcile, given by verb and kind."""
        reconcile = self._running[controller, work.key]
        self._sending = (reconcile, *request)
        if request == ("PUT", "RayCluster") and controller == _MAIN:
            reconcile.wrote_status = True
            name = work.key.rpartition("/")[2]
            self.log.write(now_ns, controller, reconcile.owner, "updateRayClusterStatus", name=name)

    def on_request_answered(
        self, now_ns: int, controller: str, work: Work, request: tuple[str, str], status: int
    ) -> None:
        """Handle the response to a request of a reconcile."""
        reconcile = self._running[controller, work.key]
        verb, kind = request
        if status != _OK:
            reconcile.failure = _describe_refusal(
                reconcile, verb, kind, status, has_head=self.objects.has_pods(work.key)
            )
        elif request == ("POST", "Service"):
            name = f"{work.key.rpartition('/')[2]}-head-svc"
            self.log.write(now_ns, controller, reconcile.owner, "Created service for RayCluster", name=name)
        elif request == ("DELETE", "Pod"):
            self.log.write(now_ns, controller, reconcile.owner, "Deleted worker Pod for RayCluster")

    def on_call_started(self, now_ns: int, call: object) -> None:
        """Handle the start of an attempt: the request enters the rate limiter."""
        self.client.on_call_started(now_ns, call)
        if self._sending is not None:
            # A reconcile's request is announced by `on_request_sent` immediately before.
            self._calls[call] = self._sending
            self._sending = None

    def on_limiter_passed(self, now_ns: int, call: object, verb: str, *, is_limited: bool) -> None:
        """Handle a request that leaves the rate limiter."""
        waited_ns = self.client.on_limiter_passed(now_ns, call, verb, is_limited=is_limited)
        if waited_ns > THROTTLE_LINE_MIN_WAIT_SECONDS * 1e9 and call in self._calls:
            self._write_throttling(now_ns, waited_ns, *self._calls[call])

    def on_reply(self, now_ns: int, call: object, verb: str, status: int, *, is_final: bool) -> None:
        """Handle a response of the API server; the client retries unless it is final."""
        self.client.on_reply(now_ns, call, verb, status, is_final=is_final)
        if is_final:
            self._calls.pop(call, None)

    def on_conflict(self, now_ns: int, kind: str, key: str, controller: str | None = None) -> None:
        """Handle a conflict: the last response refused a write, because the object had changed."""
        self.client.on_conflict("PUT")
        controller = controller or kind.lower()
        reconcile = self._running[controller, key]
        name = key.rpartition("/")[2]
        reconcile.failure = f'Operation cannot be fulfilled on {kind.lower()}s.ray.io "{name}": {CONFLICT_TEXT}'
        reconcile.is_conflict = True
        if controller == _MAIN:
            self.log.write(now_ns, _MAIN, reconcile.owner, STATUS_CONFLICT_MESSAGE, name=name, error=reconcile.failure)
        elif kind == "RayJob":
            self.log.write(
                now_ns, controller, reconcile.owner, "Failed to update RayJob status", error=reconcile.failure
            )

    def on_failure(self, now_ns: int, controller: str, key: str, error: str) -> None:
        """Handle an error that no request caused; the reconcile of the key will fail with it."""
        self._running[controller, key].failure = error

    def on_group_held_back(self, now_ns: int, key: str) -> None:
        """Handle a skipped worker group: its last changes are not in the cache yet."""
        text = f"{GROUP_EXPECTATION_TEXT}, reconcile the group later"
        fields = {"worker__group": "g0", EXPECTATION_FIELD: text}
        self.log.write(now_ns, _MAIN, self._running[_MAIN, key].owner, "reconcilePods", **fields)

    def on_pod_changed(self, now_ns: int, event: str, pod: PodView) -> None:
        """Handle a Pod that is EXISTING (at the start), ADDED, MODIFIED or DELETED."""
        self.objects.write_pod(now_ns, event, pod)
        if event == "ADDED" and (reconcile := self._running.get((_MAIN, pod.cluster))) is not None:
            message = POD_CREATED_MESSAGES[0 if pod.is_head else 1]
            self.log.write(now_ns, _MAIN, reconcile.owner, message, name=self.objects.pod_name(pod.pod))

    def on_restarted(self, now_ns: int) -> None:
        """Handle the start of another operator process. Its counters begin at zero."""
        self.client = ClientMetrics()
        self.process_started_ns = now_ns
        self._running.clear()
        self._calls.clear()
        self._sending = None
        self._throttle_line_ns = None
        self.on_restart()
        self.leads(now_ns, self._workers)

    def _write_failure(self, now_ns: int, reconcile: _Reconcile) -> None:
        reconcile.failure = reconcile.failure or _failure_without_request(reconcile, now_ns)
        if not reconcile.is_conflict and reconcile.controller == _MAIN:
            fields = {"function__name": _FAILED_FUNCTION, "error": reconcile.failure}
            self.log.write(now_ns, _MAIN, reconcile.owner, "Error reconcile resources", level="error", **fields)
            self.log.write(now_ns, _MAIN, reconcile.owner, "Reconciliation error", error=reconcile.failure)
        self.log.write(
            now_ns, reconcile.controller, reconcile.owner, ERROR_MESSAGE, level="error", error=reconcile.failure
        )

    def _write_throttling(self, now_ns: int, waited_ns: int, reconcile: _Reconcile, verb: str, kind: str) -> None:
        """Write a line about client-side throttling; client-go limits their rate."""
        last_ns = self._throttle_line_ns
        if last_ns is not None and now_ns - last_ns < THROTTLE_LINE_INTERVAL_SECONDS * 1e9:
            return
        self._throttle_line_ns = now_ns
        path = _PATHS.get(kind, f"apis/namespaces/{{}}/{kind.lower()}s").format(reconcile.key.rpartition("/")[0])
        self.log.write(
            now_ns,
            reconcile.controller,
            reconcile.owner,
            _THROTTLE_MESSAGE,
            delay=waited_ns / 1e9,
            reason="client-side throttling, not priority and fairness",
            verb=verb,
            URL=f"https://{API_SERVER}/{path}",
        )


def _failure_without_request(reconcile: _Reconcile, now_ns: int) -> str:
    """Return the error of a reconcile without a failed request."""
    namespace, _, name = reconcile.key.rpartition("/")
    if now_ns - reconcile.began_ns >= _TIMEOUT_NS:
        return f'Get "http://{name}-head-svc.{namespace}.svc.cluster.local:8265": context deadline exceeded'
    return f"found 0 head. cluster name {name}, namespace {namespace}"


def _describe_refusal(reconcile: _Reconcile, verb: str, kind: str, status: int, *, has_head: bool) -> str:
    """Return the error text of a failed request."""
    why = _REASONS.get(status, "Internal error occurred").format(f"{kind.lower()}s")
    if (verb, kind) == ("POST", "Pod"):
        role = "Worker" if has_head else "Head"
        return f"FailedCreate{role}Pod\n{why}"
    return f"{verb} {kind} of {reconcile.key.rpartition('/')[2]}: {why}"
