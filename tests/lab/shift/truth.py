"""The driver's own record: how long each request waited for the operator, and which periods missed the objective.

It is computed from the raw inputs alone, without any code of the product.
"""

import math
import re
import statistics
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import Any, Final, NamedTuple

import msgspec

from tests.lab.shift.driver import Shift
from tests.lab.shift.faults import HOT_KEY
from tests.lab.shift.inputs import EXISTING, Watched, read_scrapes, read_watches
from tests.lab.shift.plan import ROLLOUT, Happening

_OBJECTIVE_SECONDS: Final = 10.0
_SECONDS_PER_POD: Final = 0.1
_LATE_SHARE: Final = 0.05
_JUDGED_SECONDS: Final = 600.0
"""A share of 5 % says little about a dozen requests, so a shorter period is judged with the time before it."""
_MIN_LATE_REQUESTS: Final = 3
"""More than 5 % of the 50 requests of ten ordinary minutes; it decides where the record is shorter or quieter."""
_PAUSE_SECONDS: Final = 120.0
"""Late requests that are less far apart belong to one period; about ten ordinary requests arrive in that time."""
_HANDOVER_SECONDS: Final = 30.0
"""After a rollout, the new operator waits 15 s for the old one's lease, and then fills its caches."""
_RECONCILES: Final = re.compile(r'^controller_runtime_reconcile_total\{controller="(\w+)".*\} (\S+)$', re.MULTILINE)
_PROCESS_START: Final = re.compile(r"^process_start_time_seconds (\S+)$", re.MULTILINE)
_RAY_KINDS: Final = ("RayJob", "RayService", "RayCluster")


class _Key(NamedTuple):
    kind: str
    namespace: str
    name: str


class Turn(msgspec.Struct):
    """A time in which the next step was the operator's; `until` is infinite while it lasts."""

    since: float
    until: float = math.inf


class Request(msgspec.Struct):
    """A new Ray object, a scale-up or a deletion.

    The first turn lasts until its Pods exist, or until a deleted object is gone. A new object has a second one, from
    when its Pods are ready until its RayCluster says so, and for a RayJob until it is Running.
    """

    kind: str
    subject: str
    pod_count: int
    turns: list[Turn]

    @property
    def delay_seconds(self) -> float:
        return sum(turn.until - turn.since for turn in self.turns)

    @property
    def is_late(self) -> bool:
        return self.delay_seconds > _OBJECTIVE_SECONDS + _SECONDS_PER_POD * self.pod_count

    @property
    def is_waiting(self) -> bool:
        return self.turns[-1].until == math.inf

    def end_turn(self, time: float) -> None:
        if self.is_waiting:
            self.turns[-1].until = time


class TrueIncident(msgspec.Struct):
    """A period that missed the objective; the delay is the median of its late requests."""

    since: float
    until: float
    late_count: int
    delay_seconds: float
    faults: list[str]
    causes: list[str]
    """The right finding codes; none if no fault was injected, so that any cause may be right."""


class Truth(msgspec.Struct):
    """All that a shift is scored against."""

    incidents: list[TrueIncident]
    requests: list[Request]
    reconciles: list[tuple[float, dict[str, int]]]
    """The operator's own counts by controller, since the first scrape and over its restarts."""


def _count_workers(kind: str, obj: dict[str, Any]) -> int:
    spec = obj["spec"] if kind == "RayCluster" else obj["spec"].get("rayClusterSpec") or obj["spec"]["rayClusterConfig"]
    return sum(group["replicas"] for group in spec["workerGroupSpecs"])


class _RequestTracker:
    """Follows requests through the events of Ray objects and Pods."""

    def __init__(self) -> None:
        self.requests: list[Request] = []
        self._starts: dict[_Key, Request] = {}
        self._scale_ups: dict[_Key, list[tuple[Request, int]]] = defaultdict(list)
        self._deletions: dict[_Key, Request] = {}
        self._workers: dict[_Key, int] = {}
        self._owners: dict[_Key, _Key] = {}
        self._pod_readiness: dict[_Key, dict[str, bool]] = defaultdict(dict)

    def add(self, event: Watched) -> None:
        if event.kind == "Pod":
            self._add_pod(event, msgspec.json.decode(event.object))
        elif event.kind in _RAY_KINDS:
            self._add_ray_object(event, msgspec.json.decode(event.object))

    def _open(self, kind: str, key: _Key, pod_count: int, time: float) -> Request:
        self.requests.append(Request(kind, f"{key.kind} {key.namespace}/{key.name}", pod_count, [Turn(time)]))
        return self.requests[-1]

    def _add_ray_object(self, event: Watched, obj: dict[str, Any]) -> None:
        metadata, status = obj["metadata"], obj.get("status", {})
        key = _Key(event.kind, metadata["namespace"], metadata["name"])
        if owners := metadata.get("ownerReferences"):
            self._owners[key] = _Key(owners[0]["kind"], key.namespace, owners[0]["name"])
        elif event.type == "DELETED" or "deletionTimestamp" in metadata:
            self._follow_deletion(event, key)
        else:
            self._follow_size(event, key, _count_workers(event.kind, obj))
        owner = self._owners.get(key, key)
        is_started = status.get("state") == "ready" and owner.kind != "RayJob"
        if is_started or status.get("jobDeploymentStatus") in ("Running", "Complete", "Failed"):
            self._end_start(owner, event.time)

    def _follow_deletion(self, event: Watched, key: _Key) -> None:
        """Only an object with the operator's finalizer waits for it; the API server removes any other at once."""
        self._end_start(key, event.time)
        if key not in self._deletions:
            self._deletions[key] = self._open("deletion", key, 0, event.time)
        if event.type == "DELETED":
            self._deletions.pop(key).end_turn(event.time)

    def _follow_size(self, event: Watched, key: _Key, workers: int) -> None:
        before, self._workers[key] = self._workers.get(key, workers), workers
        if event.type == "ADDED":
            self._starts[key] = self._open(key.kind, key, 1 + workers, event.time)
        elif event.type != EXISTING and workers > before:
            self._scale_ups[key].append((self._open("scale-up", key, workers - before, event.time), workers))
        self._end_scale_ups(key, event.time)

    def _add_pod(self, event: Watched, pod: dict[str, Any]) -> None:
        metadata = pod["metadata"]
        if "ray.io/cluster" not in metadata.get("labels", {}):
            return
        cluster = _Key("RayCluster", metadata["namespace"], metadata["labels"]["ray.io/cluster"])
        pods = self._pod_readiness[cluster]
        if event.type == "DELETED" or "deletionTimestamp" in metadata:
            pods.pop(metadata["name"], None)
        else:
            conditions = {condition["type"]: condition["status"] for condition in pod["status"].get("conditions", ())}
            pods[metadata["name"]] = conditions.get("Ready") == "True"
        self._end_scale_ups(cluster, event.time)
        start = self._starts.get(self._owners.get(cluster, cluster))
        if start is not None and len(start.turns) == 1 and len(pods) >= start.pod_count:
            start.end_turn(event.time)
            if all(pods.values()):
                start.turns.append(Turn(event.time))

    def _end_start(self, key: _Key, time: float) -> None:
        if (start := self._starts.pop(key, None)) is not None:
            start.end_turn(time)

    def _end_scale_ups(self, cluster: _Key, time: float) -> None:
        """A scale-up is served when its workers exist, or all that are still wanted after a scale-down."""
        for request, workers in self._scale_ups.get(cluster, ()):
            if len(self._pod_readiness[cluster]) > min(workers, self._workers[cluster]):
                request.end_turn(time)


def list_requests(events: Iterable[Watched], end: float) -> list[Request]:
    """Return all requests; those that still wait at the end have waited until then."""
    tracker = _RequestTracker()
    for event in events:
        if event.time <= end:
            tracker.add(event)
    for request in tracker.requests:
        request.end_turn(end)
    return tracker.requests


def find_incidents(requests: Sequence[Request], happenings: Sequence[Happening]) -> list[TrueIncident]:
    """Return the periods in which more than 5 % of the requests were late, except a rollout's handover."""
    incidents = []
    for period, late in _group_late_requests(requests):
        judged_since = min(period.since, period.until - _JUDGED_SECONDS)
        judged = sum(judged_since <= request.turns[0].since <= period.until for request in requests)
        if len(late) < _MIN_LATE_REQUESTS or len(late) <= _LATE_SHARE * judged:
            continue
        rollouts = (happening.since for happening in happenings if happening.name == ROLLOUT)
        if any(time <= period.since and period.until <= time + _HANDOVER_SECONDS for time in rollouts):
            continue
        faults = [one for one in happenings if one.causes and one.since <= period.until and period.since <= one.until]
        # Beside another fault, the hot key is not what delays the requests.
        decisive = [fault for fault in faults if fault.name != HOT_KEY] or faults
        causes = sorted({cause for fault in decisive for cause in fault.causes})
        median = statistics.median(_sum_delay_seconds(request, period) for request in late)
        names = [fault.name for fault in faults]
        incidents.append(TrueIncident(period.since, period.until, len(late), median, names, causes))
    return incidents


def _sum_delay_seconds(request: Request, period: Turn) -> float:
    """Return a request's delay without a long turn after the period, which belongs to a later one."""
    later = (turn for turn in request.turns if _is_long(turn) and turn.since > period.until)
    return request.delay_seconds - sum(turn.until - turn.since for turn in later)


def _is_long(turn: Turn) -> bool:
    return turn.until - turn.since > _OBJECTIVE_SECONDS / 2.0


def _group_late_requests(requests: Sequence[Request]) -> Iterator[tuple[Turn, list[Request]]]:
    # Of a late request's two turns, one may have been quick, and minutes before the trouble.
    waits = [(turn, request) for request in requests for turn in request.turns if request.is_late and _is_long(turn)]
    groups: list[tuple[Turn, dict[int, Request]]] = []
    for turn, request in sorted(waits, key=lambda wait: wait[0].since):
        if not groups or turn.since > groups[-1][0].until + _PAUSE_SECONDS:
            groups.append((Turn(turn.since, turn.until), {}))
        period, late = groups[-1]
        period.until = max(period.until, turn.until)
        late[id(request)] = request
    return ((period, list(late.values())) for period, late in groups)


def count_reconciles(folder: Path) -> Iterator[tuple[float, dict[str, int]]]:
    """Yield the operator's own counts at each scrape, by controller and since the first one."""
    total, before, process = Counter[str](), Counter[str](), None
    for scrape in read_scrapes(folder):
        if scrape.target != "operator" or scrape.text is None:
            continue
        counts = Counter[str]()
        for controller, value in _RECONCILES.findall(scrape.text):
            counts[controller] += round(float(value))
        started = round(float(_PROCESS_START.findall(scrape.text)[0]))
        if process is not None:
            total += counts - before if abs(started - process) <= 1 else counts
        before, process = counts, started
        yield scrape.time, dict(total)


def find_truth(shift: Shift, inputs: Path) -> Truth:
    requests = list_requests(read_watches(inputs), shift.end)
    return Truth(find_incidents(requests, shift.happenings), requests, list(count_reconciles(inputs)))
