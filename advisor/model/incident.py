"""Requests to the operator, the objective for their delay, and incidents in which it is missed."""

import enum
import math
from collections.abc import Mapping, Sequence
from itertools import pairwise, starmap
from typing import Annotated, Final

import msgspec

from advisor.model.finding import FindingCode
from advisor.model.harm import FAILED_JOB, KILLED, HarmCount
from advisor.model.hotspot import Hotspot
from advisor.model.inputs.policy import Positive
from advisor.model.phase import BacklogTrend, IncidentPhase, Outlook, PhaseKind, find_costliest
from advisor.model.signal import Window
from advisor.model.worker_time import WorkerTime

CLEANUP_SECONDS: Final = 120.0
"""Operator delay that a clean-up may always have: no user waits for it, but its Pods keep their nodes and quota."""
JOB_END_KEY_SUFFIX: Final = "-end"
"""Ends the key of a request for which a RayJob's submitter has ended."""
_PHASE_KINDS: Final[Mapping[FindingCode | None, PhaseKind]] = {
    FindingCode.OPERATOR_FAILS: PhaseKind.DOWN,
    FindingCode.NOT_LEADER: PhaseKind.DOWN,
    FindingCode.MEMORY_LIMITED: PhaseKind.DOWN,
    FindingCode.ERROR_RETRIES: PhaseKind.FAILING_WRITES,
}
"""For the incidents of releases without phases."""


class RequestKind(enum.StrEnum):
    """What a request is for. Released readers reject other values, so `Category` and the step say the rest.

    A repair is a ``scale-up``, since it creates Pods of a RayCluster that exists. Every clean-up is a ``deletion``.
    """

    RAYJOB = "rayjob"
    RAYSERVICE = "rayservice"
    RAYCLUSTER = "raycluster"
    SCALE_UP = "scale-up"
    DELETION = "deletion"


class Category(enum.StrEnum):
    """The requests that are judged together, so that many quick ones of one sort cannot hide late ones of another."""

    START = "start"  # a new or resumed object, a retry, an update, a scale-up
    REPAIR = "repair"  # the replacement of lost Pods
    CLEANUP = "clean-up"  # a scale-down, a suspension, a job's end, a deletion, the RayCluster of a finished job


class Blame(enum.StrEnum):
    """Who is responsible for a wait, by the evidence."""

    OPERATOR = "operator"
    PLATFORM = "platform"  # a policy or webhook that lets nothing through
    TEAM = "team"
    UNEXPLAINED = "unexplained"


class Request(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """One request, with the times in which it waited for the operator, in Unix seconds.

    ``turns`` has start and end of the waits that are over, and ``waiting_since`` the start of the present one. A wait
    that is not charged to the operator or the platform is in neither; it has ``held_since``.
    """

    kind: RequestKind
    subject: str  # "Kind namespace/name"
    pod_count: int = 0
    turns: tuple[tuple[float, float], ...] = ()
    waiting_since: float | None = None
    category: Category = Category.START
    key: str = ""  # made from the objects alone, so that a restarted watcher finds the same
    step: str = ""  # the present or last step of the operator
    is_lower_bound: bool = False  # no object says when it became due, so it counts from first sight
    blame: Blame = Blame.OPERATOR  # of the present or last wait
    quote: str = ""  # the evidence for that
    held_since: float | None = None
    terminating_pod: str = ""  # if that is what holds it
    is_cancelled: bool = False  # its object was deleted or changed before the operator took the step
    deadline_seconds: float | None = None  # of a job's end: after this delay, KubeRay fails the job

    @property
    def identity(self) -> str:
        """What distinguishes it from all other requests; those of earlier releases have no key."""
        key = self.key or str(self.turns[0][0] if self.turns else self.waiting_since)
        return f"{self.subject} {self.category} {key}"

    @property
    def is_job_end(self) -> bool:
        """Whether it is the end of a job after its submitter's end. Such an end is only reported if it is overdue."""
        return self.category is Category.CLEANUP and self.key.endswith(JOB_END_KEY_SUFFIX)

    def list_turns(self, now: float) -> tuple[tuple[float, float], ...]:
        """Return start and end of the operator's turns; one that lasts ends at ``now``."""
        if self.waiting_since is None:
            return self.turns
        return (*self.turns, (self.waiting_since, max(now, self.waiting_since)))

    def get_longest_turn(self, now: float) -> tuple[float, float]:
        """Return start and end of the turn that stands for it in incidents and loads; it must have one."""
        return max(self.list_turns(now), key=lambda turn: turn[1] - turn[0])

    def get_delay_seconds(self, now: float) -> float:
        """Return its operator delay up to ``now``."""
        return sum(end - start for start, end in self.list_turns(now))


class Objective(msgspec.Struct, frozen=True, kw_only=True):
    """How long requests may wait for the operator."""

    delay_seconds: Positive = 10.0
    """Operator delay that a request may have: less than the start of Ray itself, so that users do not notice it."""
    seconds_per_pod: Annotated[float, msgspec.Meta(ge=0.0)] = 0.1
    """Allowance for each Pod of a request: the operator creates them one after the other, whatever its settings, and
    a creation with admission webhooks takes up to this long."""
    ratio: Annotated[float, msgspec.Meta(gt=0.0, le=1.0)] = 0.95
    """Share of the requests that have to be served within that time."""

    def get_allowed_seconds(self, pod_count: float, category: Category = Category.START) -> float:
        """Return the operator delay that a request for that many Pods may have."""
        seconds = max(CLEANUP_SECONDS, self.delay_seconds) if category is Category.CLEANUP else self.delay_seconds
        return seconds + self.seconds_per_pod * pod_count

    def get_limit_seconds(self, request: Request) -> float:
        """Return the operator delay after which a request is late. No objective extends a deadline of KubeRay's."""
        allowed_seconds = self.get_allowed_seconds(request.pod_count, request.category)
        return min(allowed_seconds, request.deadline_seconds or math.inf)

    def is_late(self, request: Request, now: float) -> bool:
        """Whether a request has waited longer than it may, up to ``now``."""
        return request.get_delay_seconds(now) > self.get_limit_seconds(request)

    def can_judge(self, request: Request, now: float) -> bool:
        """Whether a request counts as in time or as late. One that was cancelled early is neither."""
        return self.is_late(request, now) if request.is_cancelled else bool(request.list_turns(now))


class DelayOrigin(enum.StrEnum):
    """What the operator delay is taken from."""

    REQUESTS = "requests"  # each one, from the changes of Ray objects and Pods
    METRICS = "metrics"  # what a request would wait, from queues, failed creations and failed scrapes


class CategoryShare(msgspec.Struct, frozen=True, kw_only=True):
    """The requests of one category, and how many of them were late."""

    category: Category
    request_count: int
    late_count: int

    @property
    def met_ratio(self) -> float:
        """The share of them that were in time."""
        return (self.request_count - self.late_count) / self.request_count


class Delay(msgspec.Struct, frozen=True, kw_only=True):
    """The operator delay of a whole observation.

    ``met_ratio`` is the share of the requests that were in time; from metrics, the share of the time in which one
    would have been. The counts and the median need requests.
    """

    objective: Objective
    origin: DelayOrigin
    met_ratio: float
    request_count: int | None = None
    late_count: int | None = None
    median_seconds: float | None = None
    categories: tuple[CategoryShare, ...] = ()  # those that had requests
    late_end_count: int = 0  # the late clean-ups that are ends of jobs; punctual ends are in none of the counts

    @property
    def worst(self) -> CategoryShare | None:
        """The category with the smallest share in time; None without requests."""
        return min(self.categories, key=lambda share: share.met_ratio, default=None)

    @property
    def worst_met_ratio(self) -> float:
        """The share in time that the objective judges: that of the worst category, if categories are known."""
        return (self.worst or self).met_ratio

    @property
    def is_met(self) -> bool:
        """Whether the share in time reaches the objective, in each category."""
        return self.worst_met_ratio >= self.objective.ratio

    def without_job_ends(self) -> "Delay":
        """Return the shares that can be shown to people, and no median if that includes ends of jobs.

        Only the late ends of jobs are counted. If 13 of 1,000 ends were late, a share with them would be "0% of 13".
        """
        end_count = self.late_end_count
        if not end_count:
            return self
        shares = []
        for share in self.categories:
            removed_count = end_count if share.category is Category.CLEANUP else 0
            if share.request_count > removed_count:
                request_count, late_count = share.request_count - removed_count, share.late_count - removed_count
                shares.append(
                    CategoryShare(category=share.category, request_count=request_count, late_count=late_count)
                )
        return Delay.from_shares(self.objective, shares)

    @classmethod
    def from_shares(cls, objective: Objective, shares: Sequence[CategoryShare], late_end_count: int = 0) -> "Delay":
        """Return the delay of the requests that were counted in these categories, without a median."""
        request_count = sum(share.request_count for share in shares)
        late_count = sum(share.late_count for share in shares)
        return cls(
            objective=objective,
            origin=DelayOrigin.REQUESTS,
            met_ratio=1.0 - late_count / request_count if request_count else 1.0,
            request_count=request_count,
            late_count=late_count,
            categories=tuple(shares),
            late_end_count=late_end_count,
        )


class RequestCount(msgspec.Struct, frozen=True):
    """The number of requests of one kind."""

    kind: RequestKind
    count: int
    category: Category = Category.START
    has_deadline: bool = False  # they are ends of jobs, which KubeRay fails if the operator is late


class Incident(msgspec.Struct, frozen=True, kw_only=True):
    """A time in which requests missed the objective; times are Unix seconds, and ``since`` identifies it.

    ``delay_seconds`` is the median operator delay of its late requests. From metrics it is the lower end of a range up
    to ``high_seconds``, and nothing is counted or named. The cause and its evidence are those of `leading_phase`.
    """

    since: float
    until: float | None  # null while it lasts
    last_late: float  # when a late request last waited
    delay_seconds: float
    longest_seconds: float
    high_seconds: float | None = None
    request_count: int | None = None  # of its late requests
    total_seconds: float | None = None  # the operator delay of all its late requests: what it cost
    waiting_count: int = 0  # late requests that still wait
    kinds: tuple[RequestCount, ...] = ()  # late requests by kind, the commonest first
    objects: tuple[str, ...] = ()  # the few that waited longest, as "Kind namespace/name"
    cause: FindingCode | None = None  # null if the data leaves it open
    reason: str = ""  # what the stated reason of that cause means
    findings: tuple[FindingCode, ...] = ()  # the other findings of its time, which follow from the cause
    holders: tuple[str, ...] = ()  # the few objects that occupy the workers, if there are such
    quote: str = ""  # the error of the request that waited longest, if most of them had one
    is_lower_bound: bool = False  # the median request already waited when it was first seen
    account: str = ""  # where the time went, in words
    worker_time: WorkerTime | None = None  # of the controller for which the requests queued, if they did
    phases: tuple[IncidentPhase, ...] = ()  # in order of time; none until it has been judged
    outlook: Outlook | None = None  # only while requests wait
    cancelled_count: int = 0  # late requests whose object was deleted or changed before the operator served them
    # It is still open, but the operator works, nothing is late, no write fails or skips a webhook, and no step back is
    # pending.
    is_recovering: bool = False
    harms: tuple[HarmCount, ...] = ()  # the objects that the delay has harmed, such as failed jobs; the worst first

    @property
    def has_late_requests(self) -> bool:
        """Whether requests were late, as observed or estimated. Otherwise it consists only of its `harms`."""
        return bool(self.kinds) or self.high_seconds is not None or not self.harms

    @property
    def window(self) -> Window:
        """The time in which its late requests have waited."""
        return Window(self.since, self.last_late)

    @property
    def has_failed_jobs(self) -> bool:
        """Whether KubeRay was seen to fail jobs in it because the operator was late."""
        return any(harms.kind == FAILED_JOB for harms in self.harms)

    @property
    def has_lasting_kills(self) -> bool:
        """Whether it lasts, and the operator is in a kill loop. It may be running between two kills."""
        loops = (loop for harms in self.harms if harms.kind == KILLED for loop in harms.examples)
        return self.until is None and not self.is_recovering and any(loop.is_ongoing for loop in loops)

    def list_phases(self) -> tuple[IncidentPhase, ...]:
        """Return its phases; one that has none reads as one phase."""
        if self.phases:
            return self.phases
        whole = IncidentPhase(
            since=self.since,
            until=self.last_late,
            kind=_PHASE_KINDS.get(self.cause, PhaseKind.QUEUE),
            waiting_seconds=self.total_seconds or 0.0,
            cause=self.cause,
            reason=self.reason,
            findings=self.findings,
            holders=self.holders,
            account=self.account,
            worker_time=self.worker_time,
        )
        return (whole,)

    def list_phase_windows(self) -> list[Window]:
        """Return the time of each phase; the last one reaches to the last late request."""
        begins = [phase.since for phase in self.list_phases()]
        return list(starmap(Window, pairwise((*begins, max(begins[-1], self.last_late)))))

    @property
    def leading_phase(self) -> IncidentPhase:
        """The present phase while it lasts, and afterwards the one with the most waiting."""
        phases = self.list_phases()
        return phases[-1] if self.until is None else find_costliest(phases)

    @property
    def named_phase(self) -> IncidentPhase:
        """The phase whose cause is named: the leading one, but during a recovery the last one that has a cause."""
        explained = [phase for phase in self.phases if phase.cause is not None]
        return explained[-1] if self.is_recovering and explained else self.leading_phase

    @property
    def hotspot(self) -> Hotspot | None:
        """The RayClusters whose slow heads are the named cause, if a few stand out."""
        finding = self.named_phase.finding
        return None if finding is None else finding.hotspot

    @property
    def has_timeouts(self) -> bool:
        """Whether the named cause is that the calls to Ray's dashboards time out."""
        finding = self.named_phase.finding
        return finding is not None and finding.has_timeouts

    @property
    def has_resumed(self) -> bool:
        """Whether requests are served again, while its present phase is still that of an operator that is down."""
        if self.has_lasting_kills:
            return False
        is_serving = self.outlook is not None and self.outlook.trend is not BacklogTrend.STOPPED
        return (is_serving or self.is_recovering) and self.leading_phase.kind is PhaseKind.DOWN

    @property
    def is_operator_down(self) -> bool:
        """Whether it lasts, and the operator has stopped and does not serve requests again yet."""
        return self.until is None and self.leading_phase.kind is PhaseKind.DOWN and not self.has_resumed

    def with_phases(self, phases: Sequence[IncidentPhase]) -> "Incident":
        """Return it with these phases, and with the cause of the one that leads.

        Once it is over, it loses the phases that rollouts began after its last late request.
        """
        kept = list(phases)
        while self.until is not None and len(kept) > 1 and kept[-1].is_rollout and kept[-1].since >= self.last_late:
            kept[-2:] = [msgspec.structs.replace(kept[-2], until=self.last_late)]
        phased = msgspec.structs.replace(self, phases=tuple(kept))
        leading = phased.leading_phase
        return msgspec.structs.replace(
            phased,
            cause=leading.cause,
            reason=leading.reason,
            findings=leading.findings,
            holders=leading.holders,
            account=leading.account,
            worker_time=leading.worker_time,
            outlook=self.outlook if self.until is None else None,
            is_recovering=self.is_recovering and self.until is None,
        )


SIMILAR_LOAD_FACTOR: Final = 1.5
"""Two loads are similar if they differ by at most this factor, in their size and in the pace of their arrivals."""
SIMULTANEOUS_SECONDS: Final = 30.0
"""Requests within this time count as simultaneous: the usual scrape interval. In the lab, a script takes 5 to 26 s to
submit the same 60 RayJobs."""


class Arrivals(msgspec.Struct, frozen=True, kw_only=True):
    """How many objects of a load arrived, and over how many seconds."""

    count: int
    seconds: float

    @property
    def is_stream(self) -> bool:
        """Whether they came over too long a time to count as simultaneous."""
        return self.seconds > SIMULTANEOUS_SECONDS

    @property
    def per_second(self) -> float:
        """Their pace. It makes no difference how quickly simultaneous ones came."""
        return self.count / max(self.seconds, SIMULTANEOUS_SECONDS)


class LoadDelay(msgspec.Struct, frozen=True, kw_only=True):
    """Similar requests that arrived between two Unix times, and their median operator delay.

    From metrics, ``delay_seconds`` is the lower end of a range up to ``high_seconds``. They show a burst by the number
    of Ray objects; any other load has no ``kind``, and its ``count`` is that of the reconciles.
    """

    origin: DelayOrigin
    kind: RequestKind | None
    since: float
    until: float
    count: int
    pod_count: int | None = None  # of the median request
    delay_seconds: float
    high_seconds: float | None = None
    mean_seconds: float | None = None  # what forecasts predict; not known from metrics
    is_late: bool  # whether it missed the objective
    is_complete: bool  # otherwise its requests still waited when the data or the settings ended: the delay is a minimum
    settings: dict[str, float] = {}  # those that the data shows for its time, without what the user has stated
    is_disturbed: bool = False  # as in `Occurrence`; no change of settings is judged by it

    @property
    def seconds(self) -> float:
        """The time over which its requests arrived."""
        return self.until - self.since

    @property
    def arrivals(self) -> Arrivals:
        """The number and the pace of its requests."""
        return Arrivals(count=self.count, seconds=self.seconds)

    @property
    def typical_seconds(self) -> float:
        """Its delay as one number; of a range the geometric middle, since its ends differ by a factor."""
        if self.high_seconds is None:
            return self.delay_seconds
        return math.sqrt(self.delay_seconds * self.high_seconds)

    def ran_with(self, settings: Mapping[str, float]) -> bool:
        """Whether none of its known settings differs from these."""
        return all(settings.get(name, value) == value for name, value in self.settings.items())
