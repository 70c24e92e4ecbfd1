"""Raw input of all sources: samples, log records and object changes.

The types are the same for every source, so the signals need only one implementation.
"""

import enum
import zlib
from array import array
from bisect import bisect_right
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Final, NamedTuple

import msgspec

from advisor.model.inputs.placement import Installer, Manager
from advisor.model.inputs.ray_state import Scaling
from advisor.model.reason import ObjectId, Statement, StatementSource
from advisor.model.signal import Window
from advisor.model.start import PodStart


@dataclass(frozen=True, slots=True)
class Series:
    """Samples of one series in ascending order of time, which is in Unix seconds."""

    name: str
    labels: dict[str, str]
    times: "array[float]" = field(default_factory=lambda: array("d"))
    values: "array[float]" = field(default_factory=lambda: array("d"))

    def index_at(self, time: float) -> int:
        """Return the index of the last sample at or before ``time``, or -1."""
        return bisect_right(self.times, time) - 1

    def __len__(self) -> int:
        """Number of samples."""
        return len(self.times)


class SeriesStore:
    """Series by name. ``origin`` is their source, for the origin of every signal."""

    __slots__ = ("_by_name", "origin")

    def __init__(self, series: Iterable[Series] = (), *, origin: str = "") -> None:
        self.origin = origin
        self._by_name: dict[str, list[Series]] = {}
        for added in series:
            self._by_name.setdefault(added.name, []).append(added)

    def get(self, name: str) -> tuple[Series, ...]:
        """Return all series of one name, in the order of arrival."""
        return tuple(self._by_name.get(name, ()))

    def names(self) -> frozenset[str]:
        """Names that have at least one series."""
        return frozenset(self._by_name)

    def __iter__(self) -> Iterator[Series]:
        """Every series."""
        for group in self._by_name.values():
            yield from group

    def window(self) -> Window | None:
        """Return the time from the first to the last sample; None without samples."""
        filled = [series.times for series in self if len(series)]
        return Window(min(times[0] for times in filled), max(times[-1] for times in filled)) if filled else None

    def sample_count(self) -> int:
        """Number of samples over all series."""
        return sum(len(series) for series in self)


class SeriesAlias(NamedTuple):
    """The usual name of a series that a program exposes under another one."""

    name: str
    labels: Mapping[str, str]  # the usual name of each label that has another one
    values: Mapping[str, str]  # the usual values of those labels

    def rename_labels(self, labels: Mapping[str, str]) -> dict[str, str]:
        """Return the labels with their usual names and values."""
        kept = {label: value for label, value in labels.items() if label not in self.labels}
        renamed = {self.labels[label]: value for label, value in labels.items() if label in self.labels}
        return {label: self.values.get(value, value) for label, value in renamed.items()} | kept


MAX_LABEL_CHARACTERS: Final = 320
"""A namespace and the longest name of an object in Kubernetes."""
PROGRAM_SERIES: Final = "kuberay_advisor_scraped_program_info"
"""Added to a scrape of another program than KubeRay: its label ``series`` names one of that program's own series."""


@dataclass(frozen=True, slots=True)
class Selection:
    """The samples that a source has to read.

    ``names`` are read unchanged. ``aggregated`` maps names of series that exist for each object to the labels to keep;
    values of the same time are summed over all others, so that ten thousand objects stay one series.
    ``find_alias`` gives the usual name of a series, and ``find_typical_name`` the label of `PROGRAM_SERIES`.
    ``matchers`` has the label values that count in such a sum, by name of the series.
    """

    names: frozenset[str]
    aggregated: dict[str, tuple[str, ...]]
    find_alias: Callable[[str], SeriesAlias | None] | None = None
    find_typical_name: Callable[[frozenset[str]], str | None] | None = None
    matchers: Mapping[str, tuple[tuple[str, tuple[str, ...]], ...]] = field(default_factory=dict)

    def resolve(self, name: str) -> SeriesAlias | None:
        """Return the name and labels under which a series is read; None if it is not selected."""
        if name in self.names or name in self.aggregated or (name == PROGRAM_SERIES and self.find_typical_name):
            return SeriesAlias(name, {}, {})
        alias = None if self.find_alias is None else self.find_alias(name)
        return alias if alias is not None and alias.name in self.names else None

    def matches(self, name: str, labels: Mapping[str, str]) -> bool:
        """Return whether a series counts in its sum; a label that it lacks was summed over before."""
        return all(label not in labels or labels[label] in values for label, values in self.matchers.get(name, ()))


class Subject(enum.StrEnum):
    """What a log line reports, as far as a signal needs it."""

    LINE = "line"
    START = "start"
    END = "end"
    ERROR = "error"
    CONFLICT = "conflict"
    POD_CREATED = "pod_created"
    POD_DELETED = "pod_deleted"  # or an old RayCluster; the detail is Kind/name where the deletion may repeat
    THROTTLED = "throttled"
    EXPECTATION = "expectation"
    LAST_LINE = "last_line"
    SOURCE_STARTED = "source_started"
    WORKERS_STARTED = "workers_started"
    LEADER_ACQUIRED = "leader_acquired"
    LEADER_LOST = "leader_lost"
    FAILURE = "failure"  # an error outside of any reconcile


class LogRecord(msgspec.Struct, frozen=True, kw_only=True):
    """One parsed line of the operator's log.

    ``controller`` is the label of the metrics, "" for lines of no controller. ``delay_seconds`` is a throttling wait or
    a requeue delay, by subject. ``detail`` is the error text, the URL, the worker group or the number of workers; for
    an end without a delay, whether the key is requeued with backoff.
    """

    time: float
    subject: Subject
    controller: str = ""
    namespace: str = ""
    name: str = ""
    reconcile_id: str = ""
    delay_seconds: float | None = None
    detail: str = ""
    exact: bool = False  # whether the line is one of the verbose exact start and end markers
    count: int | msgspec.UnsetType = msgspec.UNSET  # deletions of its reconcile, if it stands for all of them


class DeletionPolicy(enum.StrEnum):
    """What KubeRay deletes of a RayJob that has finished."""

    WORKERS = "DeleteWorkers"
    CLUSTER = "DeleteCluster"
    SELF = "DeleteSelf"
    SHUTDOWN = "Shutdown"  # spec.shutdownAfterJobFinishes: one of the last two, by the operator's environment


class JobPlan(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """What a RayJob's spec asks of KubeRay in its present state; times are Unix seconds."""

    deadline_at: float | None = None
    has_job_id: bool = False  # its user has submitted the job for which it waits
    deletions: tuple[tuple[DeletionPolicy, float], ...] = ()


class SubmitterEnd(msgspec.Struct, frozen=True, omit_defaults=True, gc=False):
    """When and how the submitter of a RayJob has ended."""

    time: float  # Unix time
    has_failed: bool = False
    pod: str = ""  # the head Pod, if the submitter is a sidecar in it


class RayDetails(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """What a Ray object or a Workload says about the steps of its start; times are Unix seconds.

    ``cluster`` is the RayCluster that a RayJob's or RayService's status names; during an upgrade, the new one.
    ``work_state`` is Ray's status of a RayJob's job, or of a RayService's first application that does not run.
    ``reached_at`` is when a Workload was admitted, a RayCluster was first ready, a RayJob's job began to run, or a
    RayService last became ready.
    """

    cluster: str = ""
    is_cluster_selected: bool = False  # by spec.clusterSelector, so that the operator does not create it
    is_upgrading: bool = False
    is_suspended: bool = False  # by its spec; the status lags behind
    queue: str = ""
    other_manager: str = ""  # spec.managedBy, unless that is KubeRay
    submission_mode: str = ""
    workers: int | None = None  # worker Pods that a RayCluster's spec asks for
    work_state: str = ""
    work_message: str = ""
    written_at: float | None = None
    written_by: str = ""  # the field manager of that last write; "" if several wrote in that second
    reached_at: float | None = None
    cluster_ready_at: float | None = None  # from a RayJob's copy of its RayCluster's status, which outlives that
    ended_at: float | None = None  # of a RayJob's job
    scaling: Scaling | None = None  # of a RayCluster
    is_idle: bool = False  # suspended by the autoscaler
    is_head_final: bool = False  # KubeRay does not replace the head once the RayCluster was ready
    is_rolling_back: bool = False
    is_status_check_failing: bool = False  # KubeRay's last request for a job's status failed; known from 1.7 on
    traffic_percent: int | None = None  # that the new RayCluster has in an incremental upgrade
    traffic_due_at: float | None = None  # when the next share of the traffic may move
    unknown: tuple[str, ...] = ()  # spec fields, conditions and states that this program does not know
    spec_written_at: float | None = None  # the last write that may have changed the spec
    spec_written_by: str = ""  # as ``written_by``
    status_written_at: float | None = None
    plan: JobPlan | None = None  # of a RayJob; older recordings lack it
    is_suspend_removed: bool = False  # a RayCluster is suspended by its status, and its spec lacks the field
    template_digests: tuple[str, ...] = ()  # of a RayCluster's Pod templates, in the order of its groups
    passed_deadline: str = ""  # for which KubeRay has failed a RayJob's present attempt without asking Ray
    has_own_submitter: bool = False  # a RayJob's submitter runs a command of the user's, not KubeRay's `ray job`


class ObjectChange(msgspec.Struct, frozen=True, kw_only=True):
    """One observed change of one object; ``event`` is ADDED, MODIFIED, DELETED or EXISTING."""

    t: float  # Unix time at which the change was seen
    event: str  # EXISTING is for an object that was there when the recording began
    kind: str  # RayCluster, RayJob, RayService, Pod, Job, Workload, or Operator for a Pod of the operator
    namespace: str
    name: str
    state: str | None = None  # of a Ray object or a Workload, from its status
    desired: int | None = None  # worker Pods that a RayCluster's status asks for
    ready_workers: int | None = None
    generation: int | None = None
    observed: int | None = None  # status.observedGeneration
    phase: str | None = None  # of a Pod
    ready: bool | None = None  # of a Pod
    cluster: str | None = None  # the RayCluster of a Pod
    node_type: str | None = None  # of a Pod: head or worker
    pod_start: PodStart | None = None
    created_at: float | None = None
    """Unix time at which the object was created."""
    owner: str | None = None
    """``Kind/name`` of the Ray object that owns a RayCluster or a Workload."""
    statements: tuple[Statement, ...] = ()
    """Everything that is stated about the object at this time, its Warning Events included."""
    details: RayDetails | msgspec.UnsetType = msgspec.UNSET
    group: str | msgspec.UnsetType = msgspec.UNSET
    """The group of a RayCluster's Pod."""
    ended_at: float | msgspec.UnsetType = msgspec.UNSET
    """Unix time at which Ray's container in a Pod has ended for good."""
    submitter_end: SubmitterEnd | msgspec.UnsetType = msgspec.UNSET
    """Of a RayJob's submitter Job, or of a head Pod that has the submitter as a sidecar."""
    unready_containers: tuple[str, ...] | msgspec.UnsetType = msgspec.UNSET
    """Of a Pod that is not ready although one of its containers is: those that are neither ready nor completed."""

    @property
    def id(self) -> ObjectId:
        """Its kind, namespace and name."""
        return ObjectId(self.kind, self.namespace, self.name)

    @property
    def deletion(self) -> Statement | None:
        """The statement that it is being deleted, whose message names its finalizers."""
        for statement in self.statements:
            if statement.source is StatementSource.FINALIZER:
                return statement
        return None


class Setup(msgspec.Struct, frozen=True, kw_only=True):
    """Stated version, arguments and time range of an operator.

    ``profile`` is a profile's name or file. ``configuration`` has the numbers of its configuration file by field, None
    if that was not read. ``namespace``, ``deployment`` and ``container`` say where it runs. ``has_live_log``: the log
    was read from the operator with the samples, and belongs to them even if its last line is older.
    """

    version: str | None = None
    args: tuple[str, ...] = ()
    start: float | None = None  # Unix time
    end: float | None = None  # Unix time
    profile: str | None = None
    configuration: dict[str, float] | None = None
    namespace: str | None = None
    deployment: str | None = None
    container: str | None = None
    installer: Installer | None = None
    manager: Manager | None = None  # the controller that owns its Deployment, and may undo changes of it
    has_live_log: bool = False
    container_index: int | None = None  # position of the operator's container in its Pod
    command_length: int | None = None  # words of ``args`` that are the container's ``command``
    has_sidecar: bool | None = None  # True if an injected watcher was seen in its Pod
    switches: dict[str, bool] | None = None  # the environment variables that decide a step, as far as they are known
    metrics_probe_seconds: float | None = None  # timeout of its liveness probe; 0 unless that reads /metrics
    unwatched: tuple[tuple[float, float], ...] = ()  # start and end of the times for which a watcher has no requests
    listed_kinds: tuple[str, ...] | None = None  # the Ray kinds that were listed in all of the operator's namespaces

    @property
    def is_stated(self) -> bool:
        """Whether a version or arguments are stated."""
        return self.version is not None or bool(self.args)


class ReadNote(msgspec.Struct, frozen=True, kw_only=True):
    """A part of the input that was skipped or looked wrong."""

    where: str
    message: str


def cut_label(text: str) -> str:
    """Return a label of limited length; a checksum keeps different long ones apart."""
    if len(text) <= MAX_LABEL_CHARACTERS:
        return text
    ending = f"...{zlib.crc32(text.encode(errors='replace')):08x}"
    return text[: MAX_LABEL_CHARACTERS - len(ending)] + ending
