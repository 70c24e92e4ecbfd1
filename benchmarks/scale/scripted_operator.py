"""Users and an operator that follow a script, so that the number of late requests is known.

As in KubeRay's ``benchmark/perf-tests``, 100 objects a second arrive in 100 namespaces. The operator serves the first
few immediately. It then stalls for longer than the objective allows, so no wait is close to that limit.
"""

import heapq
import threading
import time
from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, Final, NamedTuple

from benchmarks.scale.stand_in import StandIn, list_submitter_templates, list_templates
from fakes.kubernetes.api_server import raw
from fakes.kubernetes.operator_cluster import POD, format_time, make_container

NAMESPACE: Final = "kuberay"
PROMPT_COUNT: Final = 20
_NAMESPACE_COUNT: Final = 100
_ARRIVALS_PER_SECOND: Final = 100.0
_STALL_SECONDS: Final = 15.0
_POD_START_SECONDS: Final = 5.0
_STEP_SECONDS: Final = 0.2
_TICK_SECONDS: Final = 0.01
_POLL_SECONDS: Final = {"RayCluster": 300.0, "RayJob": 3.0}
_WORKERS: Final = 16
_QUICK_RECONCILE_SECONDS: Final = 0.002


class Load(NamedTuple):
    """So many Ray objects of one kind."""

    kind: str
    size: int
    has_submitters: bool = False


@dataclass(slots=True)
class _Object:
    kind: str
    submitted_at: float
    fields: dict[str, Any]
    has_submitter: bool


class ScriptedOperator:
    """Writes to a stand-in, and has the metrics of an operator whose workers serve so many objects a second."""

    def __init__(self, api: StandIn, served_per_second: float) -> None:
        self._api = api
        self._served_per_second = served_per_second
        self._started_at = time.time() - 3600.0
        self._objects: list[_Object] = []
        self._due: list[tuple[float, int, str]] = []
        self._totals: dict[str, dict[str, float]] = {kind: defaultdict(float) for kind in _POLL_SECONDS}
        self._writes = Counter({"POST": 0, "PUT": 0})
        self._object_lines: list[str] = []
        flags = (f"--reconcile-concurrency={_WORKERS}", "--qps=500", "--burst=1000")
        container = make_container(*flags, image="kuberay/operator:v1.8.0", resources={"limits": {"cpu": "8"}})
        status = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
        pod = raw("Pod", POD, namespace=NAMESPACE, labels={}, creationTimestamp=format_time(self._started_at))
        api.put(pod | {"spec": {"containers": [container]}, "status": status})

    def plan(self, load: Load) -> float:
        """Let a load begin now, and return the Unix time at which its last object is ready."""
        now = ready_at = time.time()
        for place in range(load.size):
            number, submitted_at = len(self._objects), now + place / _ARRIVALS_PER_SECOND
            served_at = now + _STALL_SECONDS + place / self._served_per_second
            served_at = submitted_at + _STEP_SECONDS if place < PROMPT_COUNT else served_at
            started_at = served_at + _POD_START_SECONDS
            ready_at = started_at + _STEP_SECONDS
            times = {"submit": submitted_at, "create": served_at, "start": started_at, "report": ready_at}
            fields: dict[str, Any] = {phase: f"{format_time(at)[:19]}Z" for phase, at in times.items()}
            fields |= {"number": number, "namespace": f"project-{number % _NAMESPACE_COUNT}"}
            self._objects.append(_Object(load.kind, submitted_at, fields, load.has_submitters))
            for phase, at in times.items():
                heapq.heappush(self._due, (at, number, phase))
        return ready_at

    def run(self, stop: threading.Event) -> None:
        """Follow the plans until the event is set."""
        while not stop.wait(_TICK_SECONDS):
            self._act()

    def _act(self) -> None:
        while self._due and self._due[0][0] <= (now := time.time()):
            _, number, phase = heapq.heappop(self._due)
            obj = self._objects[number]
            fields = obj.fields | {"now": f"{format_time(now)[:23]}Z"}
            templates = list_submitter_templates(phase) if obj.has_submitter else list_templates(obj.kind, phase)
            for template in templates:
                self._api.add_copy(template, fields)
                if not template.name:
                    # A real queue serves keys in order, so the counters must show none that passes the backlog.
                    self._totals[template.kind]["reconciles"] += not self._totals[template.kind]["depth"]
                    self._totals[template.kind]["busy"] += _QUICK_RECONCILE_SECONDS
                elif phase == "create" and template.text.startswith('{"type":"ADDED"'):
                    self._writes["POST"] += 1
                elif phase != "submit" and template.kind in self._totals:
                    self._writes["PUT"] += 1
            self._count_wait(obj, phase, now)
            if phase in ("report", "poll"):
                heapq.heappush(self._due, (now + _POLL_SECONDS[obj.kind], number, "poll"))

    def _count_wait(self, obj: _Object, phase: str, now: float) -> None:
        totals = self._totals[obj.kind]
        if phase == "submit":
            totals["depth"] += 1
            labels = 'name="{number}",namespace="{namespace}"'.format_map(obj.fields)
            self._object_lines.append(f"kuberay_{obj.kind[3:].lower()}_info{{{labels}}} 1")
        elif phase == "create":
            totals["depth"] -= 1
            totals["reconciles"] += 1
            totals["wait"] += now - obj.submitted_at
            totals["busy"] += _WORKERS / self._served_per_second

    def format_metrics(self) -> bytes:
        """Return the operator's ``/metrics``."""
        return "\n".join((*self._list_samples(), *self._object_lines, "")).encode()

    def _list_samples(self) -> Iterator[str]:
        for kind, totals in self._totals.items():
            controller, count, depth = f'controller="{kind.lower()}"', totals["reconciles"], totals["depth"]
            queue = f'{controller},name="{kind.lower()}"'
            yield f"controller_runtime_max_concurrent_reconciles{{{controller}}} {_WORKERS}"
            yield f"controller_runtime_active_workers{{{controller}}} {min(_WORKERS, depth)}"
            yield f'controller_runtime_reconcile_total{{{controller},result="requeue_after"}} {count}'
            yield f'workqueue_depth{{{queue},priority="0"}} {depth}'
            yield f"workqueue_adds_total{{{queue}}} {count + depth}"
            yield f"workqueue_unfinished_work_seconds{{{queue}}} 0"
            for name, labels, seconds in (
                ("controller_runtime_reconcile_time_seconds", controller, totals["busy"]),
                ("workqueue_work_duration_seconds", queue, totals["busy"]),
                ("workqueue_queue_duration_seconds", queue, totals["wait"]),
            ):
                yield f"{name}_sum{{{labels}}} {seconds}\n{name}_count{{{labels}}} {count}"
        for method, writes in self._writes.items():
            yield f'rest_client_requests_total{{code="200",method="{method}"}} {writes}'
        yield f"process_cpu_seconds_total {_QUICK_RECONCILE_SECONDS * self._writes.total()}"
        yield f"process_start_time_seconds {self._started_at}"
