"""Advice on settings with its patches and predicted effects, and the standing recommendation."""

import enum
from typing import Final, NamedTuple

import msgspec

from advisor.model.finding import FindingCode
from advisor.model.forecast_range import find_range
from advisor.model.incident import Arrivals, Category, CategoryShare, Delay, LoadDelay, Objective
from advisor.model.inputs.change import ChangedSetting, get_old_values
from advisor.model.readiness import Readiness
from advisor.model.setting_table import SettingName
from advisor.model.setting_values import SettingValues, Sizing
from advisor.model.signal import Window
from advisor.model.signals import KeyLoad, NamespaceLoad
from advisor.model.webhooks import MeasuredWebhook

KEPT_DAYS: Final = 14
"""For how long a load counts. Two weeks hold each weekly run twice."""
DAY_SECONDS: Final = 86_400.0
KEPT_SECONDS: Final = KEPT_DAYS * DAY_SECONDS
CREATIONS_PER_POD: Final = 2.0
"""KubeRay records an Event for each Pod that it has created."""
OUTAGE_RATIO: Final = 0.5
"""Failures for each success if no Pod gets through: a new cluster's Service and two Events still do, for two tries."""


class Direction(enum.StrEnum):
    """Direction of a change; ``no-number`` means that the data allows no advice."""

    RAISE = "raise"
    KEEP = "keep"
    LOWER = "lower"
    NO_NUMBER = "no-number"


class Knob(msgspec.Struct, frozen=True, kw_only=True):
    """What to do with one setting."""

    direction: Direction
    current: float | None
    value: float | None

    @property
    def should_change(self) -> bool:
        """Whether the setting is to be raised or lowered, even if no value can be given."""
        return self.direction in (Direction.RAISE, Direction.LOWER)

    @property
    def moves(self) -> bool:
        """Whether the setting gets another value."""
        return self.should_change and self.value is not None


class KnobAdvice(Knob, frozen=True, kw_only=True):
    """Advice on one setting; ``value`` is the value to set, ``current`` for keep, None if unknown."""

    reason: str


def keep_setting(current: float | None, reason: str) -> KnobAdvice:
    """Return the advice to leave a setting as it is."""
    return KnobAdvice(direction=Direction.KEEP, current=current, value=current, reason=reason)


def raise_setting(current: float | None, value: float | None, reason: str) -> KnobAdvice:
    """Return the advice to raise a setting; ``value`` is None if none can be given."""
    return KnobAdvice(direction=Direction.RAISE, current=current, value=value, reason=reason)


class Prediction(msgspec.Struct, frozen=True, kw_only=True):
    """Predicted effect of a change on one quantity, with an interval.

    ``simulated`` means that the simulator predicted it, with an 80 % interval. Formulas give only a range, and ``then``
    is its far end. ``controller`` is the one whose queue wait is meant. With a ``condition`` it is unproven: the
    settings go beyond what was measured.
    """

    quantity: str
    unit: str
    now: float
    then: float
    low: float
    high: float
    method: str
    simulated: bool = False
    controller: str = ""
    condition: str = ""  # as in "if writes stay at 300 ms"
    is_range: bool = False  # whether ``low`` and ``high`` come from the errors of real runs beyond the measured range

    @property
    def is_best_case(self) -> bool:
        """Whether its interval is of simulated runs, which say nothing about a server that was never tried."""
        return self.simulated and bool(self.condition) and not self.is_range


class DelayForecast(msgspec.Struct, frozen=True, kw_only=True):
    """The mean operator delay of one load with the present and with the advised settings.

    For a load without requests it is the queue wait of a poll. The interval is as in `Prediction`.
    """

    now_seconds: float
    seconds: float
    low_seconds: float
    high_seconds: float
    meets_objective: bool
    is_simulated: bool
    headroom: float | None = None  # the estimated factor by which the load can grow until it misses the objective
    condition: str = ""  # as in `Prediction`

    def scale(self, factor: float) -> "DelayForecast":
        """Return the forecast with the predicted delay and its interval multiplied by a factor."""
        return msgspec.structs.replace(
            self,
            seconds=factor * self.seconds,
            low_seconds=factor * self.low_seconds,
            high_seconds=factor * self.high_seconds,
        )

    def with_range(self) -> "DelayForecast":
        """Return the forecast as it is published. Beyond the measured range, simulated runs differ far too little."""
        if not (self.is_simulated and self.condition):
            return self
        low, high = find_range(self.now_seconds, self.seconds)
        return msgspec.structs.replace(self, low_seconds=low, high_seconds=high)


class PodForecast(msgspec.Struct, frozen=True, kw_only=True):
    """The Pods that the operator creates while a backlog lasts, with the present and with the advised settings."""

    now_per_minute: float
    per_minute: float  # if writes get no slower
    low_per_minute: float
    high_per_minute: float


class Contribution(msgspec.Struct, frozen=True, kw_only=True):
    """What one setting adds: the advice's goal with all changes, and with all but this one.

    ``setting`` is concurrency, qps (with its burst) or cpu_cores.
    """

    setting: str
    with_seconds: float
    without_seconds: float


class Risk(msgspec.Struct, frozen=True, kw_only=True):
    """What may get worse with the advice, the figure that shows it, and the values to go back to by setting."""

    summary: str
    watch: str  # figures that must not rise, as part of a sentence
    rollback: dict[str, float]
    check: str = ""  # the first sentences of the summary, if they ask for a check before the change
    command: str = ""  # the shell command for that check


class JobRisk(msgspec.Struct, frozen=True, kw_only=True):
    """Says that this operator can fail successful RayJobs, if it is late or restarts when their submitters end."""

    is_release_known: bool  # if false, the risk exists only from KubeRay 1.5 on
    # From the last observed start of the operator's process to the first scrape that showed it serving requests.
    handover_seconds: float | None = None


class Patch(msgspec.Struct, frozen=True, kw_only=True):
    """A change that a user can apply; this program never applies it.

    ``kind`` is helm-values, deployment-args, deployment-resources, kustomize, arguments, configuration, environment, or
    words for settings without a known flag or value.
    """

    kind: str
    title: str
    text: str
    command: str = ""  # applies it in one step, where kubectl can
    caution: str = ""  # what to check before running the command; the text has it as a comment
    is_preferred: bool = False  # the preferred ones set every value, in the form in which the operator is installed


class Upgrade(msgspec.Struct, frozen=True, kw_only=True):
    """An upgrade to ``release`` or later, with the values that the running release cannot set; null for the others."""

    release: str  # major and minor number
    reason: str
    concurrency: float | None = None
    qps: float | None = None
    burst: float | None = None

    @property
    def summary(self) -> str:
        """The advice as the beginning of a sentence."""
        return f"upgrade to KubeRay {self.release} or later ({self.reason})"


class Advice(msgspec.Struct, frozen=True, kw_only=True):
    """Advice on each setting. One flag serves all controllers, so there is one concurrency."""

    concurrency: KnobAdvice
    qps: KnobAdvice
    burst: KnobAdvice
    cpu_cores: KnobAdvice
    memory_bytes: KnobAdvice
    actions: tuple[str, ...] = ()  # steps in addition to or instead of a change of settings
    patches: tuple[Patch, ...] = ()
    goal: str = ""  # the quantity of the prediction that the settings were chosen for
    contributions: tuple[Contribution, ...] = ()  # the largest first; empty unless several settings change
    next_limit: str = ""  # a sentence on what limits the operator once it has these settings
    risk: Risk | None = None
    is_settled: bool = False  # whether keys wait, but other settings would gain little
    upgrade: Upgrade | None = None  # only where the release lacks the setting that would help; predictions include it
    # The value of `cpu_cores` where the present limit is not known: a limit that is higher already can stay.
    min_cpu_cores: float | None = None
    arithmetic: str = ""  # a sentence with the calculation behind the value
    limiting_webhook: str = ""  # the webhook whose timeout holds back workers that the work needs
    # The user's hard limit, such as "policy.max_workers", if it leaves requests late. `next_limit` says what it costs.
    limiting_maximum: str = ""
    beyond_maximum: str = ""  # a sentence if a raised value exceeds a maximum that the user has stated
    timing: str = ""  # during a backlog, a sentence on whether a restart now is quicker than waiting

    @property
    def changes_settings(self) -> bool:
        """Whether any setting gets another value."""
        return any(knob.moves for _, knob in self.knobs())

    @property
    def present_values(self) -> SettingValues:
        """The values that the operator had when the advice was made."""
        return SettingValues({name: knob.current for name, knob in self.knobs() if knob.current is not None})

    @property
    def new_values(self) -> SettingValues:
        """The values to set. Those that need an upgrade are only in the advice that `after_upgrade` returns."""
        return SettingValues({name: knob.value for name, knob in self.knobs() if knob.moves and knob.value is not None})

    @property
    def sizing(self) -> Sizing:
        """The limits on throughput once the `new_values` are set."""
        return self.present_values.with_values(self.new_values).sizing

    def after_upgrade(self) -> "Advice":
        """Return the advice with the values that the upgrade allows."""
        raised: dict[str, KnobAdvice] = {
            name: msgspec.structs.replace(knob, direction=Direction.RAISE, value=value)
            for name, knob in self.knobs()
            if (value := getattr(self.upgrade, name, None)) is not None
        }
        return msgspec.structs.replace(self, **raised)

    def knobs(self) -> tuple[tuple[SettingName, KnobAdvice], ...]:
        """Return names and advice in display order."""
        return tuple((name, getattr(self, name)) for name in SettingName)


class LoadKind(enum.StrEnum):
    """What makes a load hard: a burst of new objects of one kind, or something else at the usual arrivals."""

    RAYJOBS = "rayjobs"
    RAYSERVICES = "rayservices"
    RAYCLUSTERS = "rayclusters"
    PODS = "pods"  # scale-ups, or new objects that no series counts
    HELD_WORKERS = "held-workers"  # a few objects occupy the workers
    SLOW_API_SERVER = "slow-api-server"
    STEADY = "steady"


class Writes(msgspec.Struct, frozen=True, kw_only=True):
    """How the API server answered the operator's creations of Pods and other objects."""

    parallel: float  # how many were under way at the same time
    seconds: float  # the usual time of one that succeeded
    count: int  # of those that succeeded
    failed_count: int = 0  # answered with 429 or 5xx, which includes a webhook's timeout; or unchecked
    unchecked_count: int = 0  # of the failed ones, those that were created without a webhook that timed out
    is_distorted: bool = False  # whether that time includes waits for the CPU quota or the client limiter
    has_outage: bool = False  # whether most failures were server errors that came too quickly for any queue
    is_blurred: bool = False  # whether the scrapes were too sparse for the burst, so that ``parallel`` may be too low
    pod_share: float = 0.0  # of the creations, those that were Pods; 0 if the data does not show it
    pod_seconds: float | None = None  # the usual time of a Pod; null unless Pods were clearly slower than the others

    @property
    def per_second(self) -> float:
        """How many succeeded each second, by Little's law."""
        return self.answered_parallel / self.seconds

    @property
    def attempt_count(self) -> int:
        """How many succeeded or failed."""
        return self.count + self.failed_count

    @property
    def failed_share(self) -> float:
        """The share of them that failed."""
        return self.failed_count / self.attempt_count

    @property
    def answered_parallel(self) -> float:
        """How many of those that were under way at the same time succeeded."""
        return self.parallel * self.count / self.attempt_count


class PodSpan(NamedTuple):
    """The Pods between two scrapes."""

    window: Window
    pods: Writes
    has_backlog: bool  # whether objects waited for a worker
    # The part of the span in which the Pods were sent. A short burst fills the workers for only a part of a span.
    sending_seconds: float
    are_only_pods_slow: bool  # whether other requests were far quicker, so that no CPU limit explains the time
    workers: float


def narrow_to_pods(*writes: Writes) -> list[Writes]:
    """Return several writes in a form in which they can be compared: the Pods alone, if each has the time of a Pod.

    Otherwise all of them are returned unchanged, since the time of a Pod cannot be compared with that of any creation.
    """
    narrowed = []
    for each in writes:
        if each.pod_seconds is None:
            return list(writes)
        pod_count = max(1, round(each.pod_share * each.count))
        narrowed.append(msgspec.structs.replace(each, seconds=each.pod_seconds, count=pod_count, pod_share=1.0))
    return narrowed


class RolloutTrial(msgspec.Struct, frozen=True, kw_only=True):
    """A rollout in the middle of a backlog, with the creations of Pods in up to two busy minutes on each side."""

    time: float  # Unix time at which the new process started
    workers_before: float
    workers: float
    before: Writes
    after: Writes
    cpu_cores: float | None = None  # the operator's use after it
    unqueued: Writes | None = None  # only in the reports of earlier releases


class Capacity(msgspec.Struct, frozen=True, kw_only=True):
    """The limit that a load met at the API server: more parallel writes only made each of them slower."""

    time: float  # Unix time at which the observation ended that showed it
    tried_workers: float  # of that observation
    before: Writes  # with fewer in parallel; if timeouts alone showed the limit, ``after`` without its failures
    after: Writes
    workers: float  # the fewest that reach it; after harm, the most that may be recommended
    is_harmful: bool  # whether writes failed, or queued for longer than a Pod may take
    reached_per_second: float | None = None  # the Pods that got through each second; null beside failures
    has_failures: bool = False  # whether Pods failed or skipped a webhook because there were too many
    may_skip_unseen: bool = False  # whether Pods were slow enough to skip a webhook, which the data would not show

    @property
    def lets_pods_skip(self) -> bool:
        """Whether Pods were admitted unchecked, or may have been."""
        return bool(self.after.unchecked_count) or self.may_skip_unseen

    @property
    def is_compared(self) -> bool:
        """Whether the time of a write without a queue was measured."""
        return self.before.seconds != self.after.seconds

    @property
    def served_writes(self) -> float:
        """How many writes are served at the same time."""
        before, after = narrow_to_pods(self.before, self.after)
        return after.per_second * before.seconds


class Slowdown(msgspec.Struct, frozen=True, kw_only=True):
    """Pods that take longer than a queue of the operator's own Pods explains. Times are Unix seconds."""

    quick_until: float  # the end of the last time in which they were quick
    quick_seconds: float  # the usual time of a Pod then
    time: float  # the end of the newest observation
    seconds: float  # the usual time of a Pod in it


class Occurrence(msgspec.Struct, frozen=True, kw_only=True):
    """One time at which a load came, in Unix seconds, and how the operator served it."""

    since: float
    until: float
    settings: dict[str, float]  # those that it ran under, as far as they are known
    is_late: bool  # whether the share of its requests in time missed the objective
    # The median operator delay, by its requests' Pods. From metrics, the lower end of an incident's range, or null.
    delay_seconds: float | None = None
    slow_seconds: float | None = None  # the delay within which the objective's share of its requests was served
    # Whether it leaves open that its settings suffice: metrics do not prove it late, or an earlier trial disagrees.
    is_doubtful: bool = False
    writes: Writes | None = None  # null if it had too few creations
    is_disturbed: bool = False  # whether an outage or a slow API server may have made it late; it then refutes nothing

    @property
    def values(self) -> SettingValues:
        """Its ``settings``, to compare them with others."""
        return SettingValues(self.settings)


class HardLoad(msgspec.Struct, frozen=True, kw_only=True):
    """One of the loads behind a recommendation.

    ``size`` compares loads of one kind. For a burst it is the number of creations beyond the usual ones, and otherwise
    the mean number of objects that are reconciled or wait for a worker.
    """

    kind: LoadKind
    category: Category = Category.START  # repairs and clean-ups are of the kind ``pods``
    size: float
    object_count: int | None = None  # new objects or Pods of a burst; null if they were not counted
    arrivals: Arrivals | None = None  # of most of its new Ray objects; null if it has none, or that is not known
    cause: FindingCode | None = None  # of its incident
    count: int = 1  # how often it has come
    # The last late and the last timely one under each set of settings, in order of time.
    occurrences: tuple[Occurrence, ...]
    keys: tuple[KeyLoad, ...] = ()  # the objects that kept the workers busiest; they need the operator's log
    namespaces: tuple[NamespaceLoad, ...] = ()
    # The predicted mean operator delay with the present and with the recommended settings; null if there is none.
    now_seconds: float | None = None
    then_seconds: float | None = None
    forecast: DelayForecast | None = None  # those two with their range; null if the settings stay
    meets_objective: bool | None = None  # with the recommended settings; null if only an unproven forecast says so
    capacity: Capacity | None = None
    capacity_rose_at: float | None = None  # Unix time of the last trial that showed more than an earlier capacity

    @property
    def trials(self) -> tuple[Occurrence, ...]:
        """The occurrences that nothing disturbed, which are the evidence on settings."""
        return tuple(occurrence for occurrence in self.occurrences if not occurrence.is_disturbed)

    @property
    def is_burst(self) -> bool:
        """Whether it is work beyond the usual arrivals."""
        return self.kind in (LoadKind.RAYJOBS, LoadKind.RAYSERVICES, LoadKind.RAYCLUSTERS, LoadKind.PODS)

    @property
    def is_stream(self) -> bool:
        """Whether its objects are known to have come one after another, and not at the same time."""
        return self.arrivals is not None and self.arrivals.is_stream

    @property
    def worst(self) -> Occurrence:
        """The trial with the longest delay."""
        return max(self.trials or self.occurrences, key=lambda seen: (seen.is_late, seen.delay_seconds or 0.0))


class Day(msgspec.Struct, frozen=True, kw_only=True):
    """How well the objective was met on one day in UTC; from metrics ``met_ratio`` is a share of the time."""

    day: str  # as 2026-01-31
    met_ratio: float
    request_count: int | None = None  # null from metrics
    worst: CategoryShare | None = None  # the category with the smallest share in time, which decides
    late_end_count: int = 0  # the ends of jobs that were late; the other figures leave all ends out

    @classmethod
    def from_delay(cls, day: str, delay: Delay) -> "Day":
        """Return the figures of a day that had this delay."""
        shown = delay.without_job_ends()
        return cls(
            day=day,
            met_ratio=round(shown.met_ratio, 5),
            request_count=shown.request_count,
            worst=shown.worst,
            late_end_count=delay.late_end_count,
        )


class CurvePoint(msgspec.Struct, frozen=True, kw_only=True):
    """The predicted mean operator delay with one value of a setting; the interval is as in `Prediction`."""

    value: float
    seconds: float
    low_seconds: float
    high_seconds: float
    meets_objective: bool  # by the share of the requests in time, which the mean does not show
    is_unproven: bool = False  # whether it has more parallel writes than were measured


class MeasuredDelay(msgspec.Struct, frozen=True, kw_only=True):
    """The operator delay that a load had with one value of a setting, and with the other ``settings`` of its time."""

    value: float
    seconds: float  # as `Occurrence.delay_seconds`
    time: float  # Unix time
    is_late: bool
    settings: dict[str, float]


class DelayCurve(msgspec.Struct, frozen=True, kw_only=True):
    """The predicted operator delay of one load along the setting that limits it: concurrency, qps or cpu_cores."""

    setting: str
    load: int  # index in `Recommendation.loads`
    current: float
    recommended: float
    others: dict[str, float]  # the recommended values of the other settings, which all points assume
    # In rising order; they include the present and the recommended value. Only the interval at the recommended value
    # comes from drawn runs; the others are moved with the curve.
    points: tuple[CurvePoint, ...]
    measured: tuple[MeasuredDelay, ...] = ()
    allowed_seconds: float  # what the objective allows the load's median request
    is_simulated: bool


class Cut(msgspec.Struct, frozen=True, kw_only=True):
    """Settings that had served a load, and were then lowered without a recommendation."""

    time: float  # Unix time at which the lower values took effect
    settings: tuple[ChangedSetting, ...]  # those that are still below their earlier value
    load: LoadDelay  # the busiest that the earlier values have served


class RecommendationState(enum.StrEnum):
    """Where a recommendation stands between a late load and the result of a step."""

    STEADY = "steady"  # no load calls for other settings
    OFFERED = "offered"  # other values would save time, although all loads are in time
    FIRST_STEP = "first-step"  # values for the present backlog, which may need a further step
    ADVISED = "advised"  # values are needed, and not all of them are applied
    HELD = "held"  # they are needed, but a finding forbids them for now
    AWAITING = "awaiting"  # they are applied, and the next such load will show their result
    STEPPING_BACK = "stepping-back"  # to the workers that reach the API server's capacity
    GOING_BACK = "going-back"  # to the values before a change that did harm
    AT_CAPACITY = "at-capacity"  # the API server's capacity limits a load
    LATE = "late"  # requests are late, and nothing shows that other settings would help


class Status(enum.StrEnum):
    """What a recommendation asks for."""

    CHANGE = "change"  # apply the advice, or an offer
    SUFFICES = "suffices"  # the present settings meet the objective on all loads, or are expected to
    NEAREST = "nearest"  # they do not, but nothing shows that other settings would come nearer
    PENDING = "pending"  # a setting is too low, and the data lacks what its value follows from
    UNKNOWN = "unknown"  # no load has been seen, or the data leaves open whether one was late, or why


class MemoryKill(msgspec.Struct, frozen=True, kw_only=True):
    """A kill of the operator for exceeding its memory limit, at a Unix time."""

    time: float
    limit_bytes: float


class SlowProbe(msgspec.Struct, frozen=True, kw_only=True):
    """The page /metrics was too slow for the operator's liveness probe, or nearly so, until a Unix time."""

    time: float
    limit_cores: float | None  # null if it is unknown
    object_count: int = 0  # the Ray objects, as far as they are known
    has_killed: bool = False


class Recommendation(msgspec.Struct, frozen=True, kw_only=True):
    """What to run the operator with; ``advice`` is also that of the report.

    ``needed`` has the values that the loads were found to need. They stay when they are applied or exceeded, while
    ``advice`` then keeps the present ones. ``revision`` counts the changes of the recommendation, and ``since`` and
    ``why`` belong to the last one.
    """

    state: RecommendationState | None = None  # null in the reports of earlier releases
    status: Status
    advice: Advice
    needed: dict[str, float] = {}
    revision: int = 0
    since: float
    why: str
    objective: Objective
    meets_objective: bool | None = None  # on all loads, with the recommended settings; null without evidence
    headroom: float | None = None  # the factor by which the loads may then grow
    loads: tuple[HardLoad, ...] = ()  # the hardest first
    days: tuple[Day, ...] = ()  # in order of time
    curve: DelayCurve | None = None  # null if no load has a predicted delay
    assumes: tuple[str, ...] = ()  # the unknown settings that the predictions take to be no limit: qps, cpu_cores
    condition: str = ""  # on which the loads are expected to meet the objective, where that is unproven
    is_provisional: bool = False  # whether it is a step for the present backlog, which may need a further one
    webhooks: tuple[MeasuredWebhook, ...] | None = None  # that can see Ray's Pods; null if they were not read
    # If they were not read: those that the API server's metrics show to be slow or to fail open. Their timeouts are
    # assumed, and one that is not known to fail open may still do so.
    inferred_webhooks: tuple[MeasuredWebhook, ...] = ()
    has_backlog: bool = False  # whether late requests wait for full workers now
    awaits_backlog: bool = False  # whether the settings get time to show their effect on a backlog that they inherited
    trial: RolloutTrial | None = None  # of the last rollout, if that met a backlog or has ended failures
    capacity: Capacity | None = None  # of the API server; the bursts in ``loads`` that have met it repeat it
    slowdown: Slowdown | None = None  # null unless the API server has become slower within the last day
    readiness: Readiness | None = None  # null for other operators than KubeRay, or if the workers were never seen
    # Settings for the reference burst, with their patches; null if there is nothing to apply, or other advice goes
    # first. In the state ``offered``, as for a stated burst, it is also the ``advice``.
    preparation: Advice | None = None
    # The values that the observed loads alone would be offered, if that offer has joined the preparation. The reasons
    # and forecasts are then those of the loads, with the values of the preparation.
    joined_offer: dict[str, float] = {}
    cut: Cut | None = None  # until it is undone, or the lower values have served a similar load in time
    memory_kill: MemoryKill | None = None  # the latest of the last seven days; the limit has to be above that of then
    slow_probe: SlowProbe | None = None  # the same for the CPU limit; one that has not killed is kept for an hour
    pod_forecast: PodForecast | None = None  # null unless the advice speeds up a late backlog of Pods
    job_risk: JobRisk | None = None  # null if the release has no such deadline, or the objects show no submitter

    @property
    def raises_cpu_for_probe(self) -> bool:
        """Whether the advice has CPU for a slow liveness probe. That is no offer, although no load needs it."""
        return self.slow_probe is not None and self.advice.cpu_cores.moves

    @property
    def restored_load(self) -> LoadDelay | None:
        """The load that shows what to expect of going back; None unless the advice undoes a whole cut."""
        cut = self.cut
        if cut is None or self.state is not RecommendationState.GOING_BACK:
            return None
        is_undone = get_old_values(cut.settings).items() <= self.advice.new_values.items()
        is_measured = cut.load.is_complete and not cut.load.is_disturbed
        return cut.load if is_undone and is_measured else None

    @property
    def leading_preparation(self) -> Advice | None:
        """The preparation if the reference burst is the reason for the values; None if an observed load is."""
        return None if self.joined_offer else self.preparation

    @property
    def quiet_readiness(self) -> Readiness | None:
        """The readiness if it leads; None if a load that was observed has more to say."""
        if self.leading_preparation is not None:
            return self.readiness
        was_late = any(seen.is_late for load in self.loads for seen in load.occurrences)
        is_steady = self.state is RecommendationState.STEADY and not self.awaits_backlog
        has_answer = self.status is Status.SUFFICES or (self.status is Status.UNKNOWN and not self.loads)
        return self.readiness if is_steady and has_answer and not was_late else None

    @property
    def leading_load(self) -> HardLoad | None:
        """The load for which every command and page gives its forecast."""
        if not self.loads:
            return None
        return self.loads[0 if self.curve is None else self.curve.load]

    @property
    def met_capacity(self) -> Capacity | None:
        """The capacity of the API server. Earlier releases stored that of a burst only with its load."""
        capacities = filter(None, (self.capacity, *(load.capacity for load in self.loads)))
        return max(capacities, key=lambda capacity: capacity.time, default=None)
