"""Log lines and object changes of a run, as JSON lines for a recording."""

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import NamedTuple

import msgspec

from advisor.knowledge.deadlines import SUBMITTER_DEADLINE, SUBMITTER_TIMEOUT_SECONDS
from advisor.knowledge.logs import LOGGERS, RECONCILE_ID_FIELD, SOURCE_STARTED_MESSAGE
from advisor.model.reason import Statement, StatementSource
from advisor.simulator.workload import OWNED_SUFFIX

# Characters of generated names in Kubernetes (apimachinery pkg/util/rand).
_LETTERS = "bcdfghjklmnpqrstvwxz2456789"
_LENGTH = 5
_MASK = (1 << 64) - 1
_GROUP = "g0"
# Events that introduce an object. Other events about an unknown object are late, and are ignored.
_FIRST_EVENTS = ("ADDED", "EXISTING")


def suffix(number: int) -> str:
    """Return the suffix of a generated name, unique among fourteen million consecutive numbers."""
    # The factor has no common divisor with the number of names, so each name occurs once before any repeats.
    value = number * 9_999_991 % len(_LETTERS) ** _LENGTH
    letters = []
    for _ in range(_LENGTH):
        value, digit = divmod(value, len(_LETTERS))
        letters.append(_LETTERS[digit])
    return "".join(letters)


def reconcile_id(number: int) -> str:
    """Return the id of a reconcile, in the form of a random UUID."""
    return _uuid(2 * number)


def object_uid(number: int) -> str:
    """Return the uid of an object, in the form of a random UUID."""
    return _uuid(2 * number + 1)


def _uuid(number: int) -> str:
    digits = f"{_mix(2 * number):016x}{_mix(2 * number + 1):016x}"
    return f"{digits[:8]}-{digits[8:12]}-4{digits[13:16]}-a{digits[17:20]}-{digits[20:]}"


def _mix(number: int) -> int:
    """Return 64 pseudo-random bits for a number (the finalizer of splitmix64)."""
    value = number * 0x9E3779B97F4A7C15 & _MASK
    value = (value ^ value >> 30) * 0xBF58476D1CE4E5B9 & _MASK
    value = (value ^ value >> 27) * 0x94D049BB133111EB & _MASK
    return value ^ value >> 31


_ENCODER = msgspec.json.Encoder()
_SPECS = {spec.controller: spec for spec in LOGGERS}


class Stamps:
    """Converts virtual time to Unix time."""

    def __init__(self, start_ms: int) -> None:
        self._start_ms = start_ms
        self._second = -1
        self._text = ""

    def unix_seconds(self, now_ns: int) -> float:
        """Return a Unix time in seconds, truncated to milliseconds."""
        return (self._start_ms + now_ns // 1_000_000) / 1000.0

    def whole_unix_seconds(self, now_ns: int) -> float:
        """Return a Unix time as Kubernetes objects have it: in whole seconds."""
        return self.unix_seconds(now_ns) // 1.0

    def text(self, now_ns: int) -> str:
        """Return a time as in the operator's log: ISO 8601 with milliseconds."""
        second, millisecond = divmod(self._start_ms + now_ns // 1_000_000, 1000)
        return f"{self._format_second(second)}.{millisecond:03}Z"

    def second_text(self, now_ns: int) -> str:
        """Return a time as in Kubernetes objects: ISO 8601 with whole seconds."""
        return f"{self._format_second((self._start_ms + now_ns // 1_000_000) // 1000)}Z"

    def _format_second(self, second: int) -> str:
        if second != self._second:
            self._second = second
            self._text = datetime.fromtimestamp(second, tz=UTC).strftime("%Y-%m-%dT%H:%M:%S")
        return self._text


class LogLines:
    """Writes log lines if `is_kept`; those of a reconcile have its key and id."""

    def __init__(self, stamps: Stamps, *, is_kept: bool = True) -> None:
        self.lines: list[str] = []  # lines that the caller has not removed yet, without line ends
        self._is_kept = is_kept
        self._stamps = stamps
        self._reconciles = 0

    def owner(self, controller: str, key: str) -> str:
        """Return the fields that all lines of a new reconcile have in common."""
        self._reconciles += 1
        if not self._is_kept:
            return ""
        namespace, _, name = key.rpartition("/")
        shown = _json({"name": name, "namespace": namespace})
        field = _SPECS[controller].key_field
        return f'"{field}":{shown},"{RECONCILE_ID_FIELD}":"{reconcile_id(self._reconciles)}"'

    def write(
        self, now_ns: int, controller: str, owner: str, message: str, *, level: str = "info", **fields: object
    ) -> None:
        """Write a line of a reconcile. A double underscore in a field's name stands for a space."""
        if not self._is_kept:
            return
        logger = _SPECS[controller].logger
        self._write(now_ns, level, logger, message, f",{owner}" + _tail(fields))

    def write_plain(self, now_ns: int, logger: str, message: str, **fields: object) -> None:
        """Write a line outside a reconcile; an empty logger is omitted."""
        if self._is_kept:
            self._write(now_ns, "info", logger, message, _tail(fields))

    def write_workers_started(self, now_ns: int, controller: str, count: int) -> None:
        """Write the lines of a controller that starts."""
        logger = _SPECS[controller].logger
        self.write_plain(now_ns, logger, SOURCE_STARTED_MESSAGE)
        self.write_plain(now_ns, logger, "Starting Controller")
        self.write_plain(now_ns, logger, "Starting workers", worker__count=count)

    def _write(self, now_ns: int, level: str, logger: str, message: str, tail: str) -> None:
        named = f'"logger":"{logger}",' if logger else ""
        stamp = self._stamps.text(now_ns)
        self.lines.append(f'{{"level":"{level}","ts":"{stamp}",{named}"msg":{_json(message)}{tail}}}')


def _tail(fields: dict[str, object]) -> str:
    return "".join(f",{_json(name.replace('__', ' '))}:{_json(value)}" for name, value in fields.items())


def _json(value: object) -> str:
    return _ENCODER.encode(value).decode()


class ClusterView(NamedTuple):
    """A RayCluster as the API server has it."""

    key: str
    generation: int
    observed: int | None  # generation of the status; None before the first status
    desired: int | None  # desired workers in the status; None before the first status
    ready_workers: int
    was_ready: bool
    owner_kind: str = "None"  # RayJob or RayService; "None" without an owner, as in KubeRay's metrics
    workers: int = 0  # worker Pods that its spec asks for


class PodView(NamedTuple):
    """A Pod as the API server has it."""

    pod: object
    cluster: str
    is_head: bool
    is_running: bool


@dataclass(slots=True)
class KnownCluster:
    """An existing RayCluster."""

    look: ClusterView
    uid: str
    created_ns: int  # time of its creation; negative if it existed before the run
    # Time from its creation until it was first ready; None before that, or if it is older than the run.
    ready_after_ns: int | None = None


@dataclass(slots=True)
class KnownOwner:
    """An existing RayJob or RayService."""

    uid: str
    created_ns: int
    state: str | None = None
    failure: Statement | None = None


def _state_passed_deadline(stamps: Stamps, submitter_end_ns: int, now_ns: int) -> Statement:
    """Return the status with which KubeRay fails a RayJob whose result it has not read in time."""
    ended = stamps.second_text(submitter_end_ns).replace("T", " ").removesuffix("Z")
    message = (
        f"{SUBMITTER_DEADLINE.message_start} {ended} "
        f"but the ray job did not reach terminal state within {SUBMITTER_TIMEOUT_SECONDS:g}s"
    )
    failed_at = stamps.whole_unix_seconds(now_ns)
    return Statement(
        source=StatementSource.STATUS,
        reason="JobDeploymentStatusTransitionGracePeriodExceeded",
        message=message,
        since=failed_at,
        at=failed_at,
    )


@dataclass(slots=True)
class _KnownPod:
    name: str
    created_ns: int


@dataclass(slots=True)
class ObjectLines:
    """Writes a line for each object change, and tracks existing objects.

    With ``has_details`` the lines also have owners and specs, from which requests can be followed.
    """

    stamps: Stamps
    is_kept: bool = True
    lines: list[str] = field(default_factory=list)  # lines that the caller has not removed yet, without line ends
    clusters: dict[str, KnownCluster] = field(default_factory=dict)
    owners: dict[tuple[str, str], KnownOwner] = field(default_factory=dict)
    has_details: bool = False
    _pods: dict[object, _KnownPod] = field(default_factory=dict)
    _pods_of: Counter[str] = field(default_factory=Counter)
    _version: int = 1000
    _objects: int = 0

    @property
    def pods(self) -> int:
        """Number of existing Pods."""
        return len(self._pods)

    def has_pods(self, key: str) -> bool:
        """Return whether a RayCluster has a Pod."""
        return self._pods_of[key] > 0

    def pod_name(self, pod: object) -> str:
        """Return the name of an existing Pod."""
        return self._pods[pod].name

    def write_cluster(self, now_ns: int, event: str, look: ClusterView) -> None:
        """Record a change of a RayCluster."""
        known = self.clusters.get(look.key)
        if known is None:
            if event not in _FIRST_EVENTS:
                return
            born_ns = now_ns if event == "ADDED" else -1
            known = self.clusters[look.key] = KnownCluster(look, self._uid(), born_ns)
        if look.was_ready and known.ready_after_ns is None and known.created_ns >= 0:
            # KubeRay counts from the creation timestamp, which has whole seconds.
            known.ready_after_ns = now_ns - known.created_ns + known.created_ns % 1_000_000_000
        known.look = look
        if event == "DELETED":
            del self.clusters[look.key]
        fields: dict[str, object] = {
            "state": "ready" if look.was_ready else None,
            "desired": look.desired,
            "ready_workers": look.ready_workers or None,
            "generation": look.generation,
            "observed": look.observed,
        }
        if self.has_details:
            owner_name = look.key.rpartition("/")[2].removesuffix(OWNED_SUFFIX)
            fields["owner"] = None if look.owner_kind == "None" else f"{look.owner_kind}/{owner_name}"
            fields["details"] = {"workers": look.workers}
        self._write(now_ns, event, "RayCluster", look.key, fields, known.created_ns)

    def write_pod(self, now_ns: int, event: str, look: PodView) -> None:
        """Record a change of a Pod."""
        namespace, _, cluster = look.cluster.rpartition("/")
        known = self._pods.get(look.pod)
        if known is None:
            if event not in _FIRST_EVENTS:
                return
            self._objects += 1
            role = "head" if look.is_head else f"{_GROUP}-worker"
            known = self._pods[look.pod] = _KnownPod(f"{cluster}-{role}-{suffix(self._objects)}", now_ns)
            self._pods_of[look.cluster] += 1
        if event == "DELETED":
            del self._pods[look.pod]
            self._pods_of[look.cluster] -= 1
        fields = {
            "phase": "Running" if look.is_running else "Pending",
            "ready": look.is_running,
            "cluster": cluster,
            "node_type": "head" if look.is_head else "worker",
        }
        self._write(now_ns, event, "Pod", f"{namespace}/{known.name}", fields, known.created_ns)

    def write_owner(
        self, now_ns: int, event: str, kind: str, key: str, state: str | None, *, missed_end_ns: int | None = None
    ) -> None:
        """Record a change of a RayJob or RayService.

        ``missed_end_ns`` is the end of a RayJob's submitter, if KubeRay has failed that job at its deadline.
        """
        known = self.owners.get((kind, key))
        if known is None:
            if event not in _FIRST_EVENTS:
                return
            known = self.owners[kind, key] = KnownOwner(self._uid(), now_ns)
        if missed_end_ns is not None and known.failure is None:
            known.failure = _state_passed_deadline(self.stamps, missed_end_ns, now_ns)
        known.state = state
        if event == "DELETED":
            del self.owners[kind, key]
        fields: dict[str, object] = {"state": state}
        if self.has_details:
            has_cluster = bool(state) or f"{key}{OWNED_SUFFIX}" in self.clusters or event == "EXISTING"
            details = {"cluster": f"{key.rpartition('/')[2]}{OWNED_SUFFIX}" if has_cluster else ""}
            if known.failure is not None:
                details["passed_deadline"] = SUBMITTER_DEADLINE.name
                fields["statements"] = [known.failure]
            fields["details"] = details
        self._write(now_ns, event, kind, key, fields, known.created_ns)

    def write_submitter_end(self, now_ns: int, key: str) -> None:
        """Record that the Kubernetes Job which has submitted a RayJob is complete."""
        if self.has_details:
            fields = {
                "owner": f"RayJob/{key.rpartition('/')[2]}",
                "submitter_end": {"time": self.stamps.whole_unix_seconds(now_ns)},
            }
            self._write(now_ns, "MODIFIED", "Job", key, fields, self.owners["RayJob", key].created_ns)

    def _uid(self) -> str:
        self._objects += 1
        return object_uid(self._objects)

    def _write(
        self, now_ns: int, event: str, kind: str, key: str, fields: Mapping[str, object], created_ns: int
    ) -> None:
        self._version += 1
        if not self.is_kept:
            return
        namespace, _, name = key.rpartition("/")
        line = {
            "t": self.stamps.unix_seconds(now_ns),
            "event": event,
            "kind": kind,
            "namespace": namespace,
            "name": name,
            "rv": str(self._version),
            **fields,
            "created": self.stamps.second_text(max(0, created_ns)),
        }
        self.lines.append(_json(line))
