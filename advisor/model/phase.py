"""The phases of an incident, and how its backlog develops. Times are Unix seconds."""

import enum
from collections.abc import Sequence
from typing import Final

import msgspec

from advisor.model.finding import Finding, FindingCode
from advisor.model.reason import ReasonKind
from advisor.model.worker_time import WorkerTime

MEASURING_SECONDS: Final = 180.0
"""A new process takes over within a minute, and Prometheus has four scrapes of it two minutes later."""


class PhaseKind(enum.StrEnum):
    """What the requests of a phase wait for."""

    QUEUE = "queue"
    FAILING_WRITES = "failing-writes"
    BACK_OFF = "back-off"  # writes succeed again, but those that failed await their retry
    DOWN = "down"  # the operator does not run, does not lead, or gets too little CPU to answer


class IncidentPhase(msgspec.Struct, frozen=True, kw_only=True):
    """A part of an incident that has one cause and one set of settings."""

    since: float
    until: float  # the begin of the next phase; of the last one, the time up to which it was judged
    kind: PhaseKind = PhaseKind.QUEUE
    is_rollout: bool = False  # it began with new settings
    waiting_seconds: float = 0.0  # how long late requests waited in it, added up
    cause: FindingCode | None = None  # null if the data leaves it open
    reason: str = ""  # what the stated reason of that cause means
    reason_kind: ReasonKind | None = None
    quote: str = ""  # that statement
    finding: Finding | None = None  # of the cause, with its evidence
    findings: tuple[FindingCode, ...] = ()  # the others of its time
    holders: tuple[str, ...] = ()
    slow_part: str = ""  # the admission webhooks or the priority level in which a slow API server took its time
    account: str = ""
    worker_time: WorkerTime | None = None
    next_step: str = ""  # the last that was advised in it
    command: str = ""
    rollout: float | None = None  # the process start with which its settings came; it identifies their change
    is_handover: bool = False  # its requests were late only because that rollout paused the operator
    endangers_jobs: bool = False  # RayJobs got no reconcile for so long that KubeRay fails those whose submitters end

    @property
    def is_new_rollout(self) -> bool:
        """Whether it began with a rollout, too recently to have any other cause."""
        has_other_cause = self.cause is not None and not self.is_handover
        return self.is_rollout and not has_other_cause and self.until - self.since < MEASURING_SECONDS

    @property
    def is_stated(self) -> bool:
        """Whether its cause is a failure that Kubernetes or the operator has stated, or the loss of the lease."""
        return self.reason_kind is not None or self.cause is FindingCode.NOT_LEADER

    def has_cause_of(self, other: "IncidentPhase") -> bool:
        """Whether both call for the same action. A stated reason and its effect on the figures do."""
        kinds = (self.reason_kind, other.reason_kind)
        return self.cause is other.cause and (None in kinds or kinds[0] is kinds[1])


def find_costliest(phases: Sequence[IncidentPhase]) -> IncidentPhase:
    """Return the explained phase with the most waiting; a back-off counts for the failures that it follows."""
    seconds = [phase.waiting_seconds for phase in phases]
    for index in range(1, len(phases)):
        if (phases[index - 1].kind, phases[index].kind) == (PhaseKind.FAILING_WRITES, PhaseKind.BACK_OFF):
            seconds[index - 1] += seconds[index]
    return phases[max(range(len(phases)), key=lambda index: (phases[index].cause is not None, seconds[index]))]


class BacklogTrend(enum.StrEnum):
    """How the backlog of an ongoing incident develops."""

    DRAINS = "drains"
    GROWS = "grows"
    STEADY = "steady"  # the rates differ by no more than chance
    AWAITS_RETRIES = "awaits-retries"
    STOPPED = "stopped"


class Outlook(msgspec.Struct, frozen=True, kw_only=True):
    """How an ongoing incident is going at ``time``.

    It counts requests, each once. Metrics show none, so from them it counts the keys of the longest queue. The rates
    are those of work, in usual requests: one that needs twice as many Pods counts twice.
    """

    time: float
    trend: BacklogTrend
    waiting_count: int
    served_per_minute: float
    arriving_per_minute: float
    clears_at: float | None = None  # only of a backlog that drains
    served_before_per_minute: float | None = None  # only soon after a rollout
    counts_requests: bool = True
    status_count: int = 0  # of the waiting requests, those that have their Pods, and need only a short turn
    starved_count: int = 0  # those that a restart has put behind all new ones, and that get no reconcile
    starved_since: float | None = None  # that restart
    has_free_workers: bool = False  # new requests keep coming, and are late although none has to wait for a worker
