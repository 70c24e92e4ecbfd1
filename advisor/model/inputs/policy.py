"""Bounds of the advice: settings with a default and its reason."""

import math
from typing import Annotated, Final, TypeVar

import msgspec

from advisor.model.setting_table import SettingName

Positive = Annotated[float, msgspec.Meta(gt=0.0)]
"""A setting that figures are divided by."""
Factor = Annotated[float, msgspec.Meta(ge=0.001, le=1000.0)]
"""A setting that values are scaled by."""
MIN_FULL_WRITES_PER_SECOND: Final = 20.0
"""An API server that fewer writes slow down is not full, but has a problem of its own: the lab's, on two shared cores,
handles more than 150."""
MAX_PLANNED_BURST: Final = 100_000
MAXIMUM_NAMES: Final = {
    SettingName.CONCURRENCY: "max_workers",
    SettingName.QPS: "max_qps",
    SettingName.CPU: "max_cpu_cores",
}
_UNSTATED: Final = {SettingName.CONCURRENCY: float(32), SettingName.QPS: float(300), SettingName.CPU: float(2)}
"""The default maxima. They also serve as sentinels, since a user's quota may well be 2 cores: an equal number that was
stated is another object. The calls of `float` keep the compiler from sharing them with equal literals."""
_CAUTIOUS_WRITE_SECONDS: Final = 1.0
_BOUNDLESS: Final = 1e12
"""It stands for an infinite setting, and is far above any time, count or rate."""
_Section = TypeVar("_Section", bound=msgspec.Struct)


class Policy(msgspec.Struct, frozen=True, kw_only=True):
    """Targets and bounds of the advice."""

    cautious: bool = False
    """Whether to advise a small step for one bottleneck at a time: tighter bounds for the same search."""
    good_wait_seconds: float = 0.25
    """Mean queue wait below which formulas see no further gain: a quarter of what is worth a warning."""
    close_ratio: float = 0.1
    """Fraction by which a lower value of a setting may lengthen the operator delay, and twice that for QPS: equal runs
    differ by almost as much."""
    close_seconds: float = 0.5
    """Time by which less CPU may lengthen it in any case, and three times that for QPS: half of the queue wait that is
    worth a warning."""
    noticed_gain_ratio: float = 0.2
    """Fraction of what users wait for that new settings have to save, or else the wait target."""
    noticed_gain_seconds: float = 1.0
    """Time that new settings have to save at least: a change costs a restart of the operator."""
    first_step_workers: Positive = 10.0
    """Workers of the first step for a late load, before any parallel writes were measured, and the fewest for a backlog
    that needs more than it has: the example in Ray's manual (ray-project/ray#55236). A preparation on a quiet day is no
    such step: it may have up to 16 workers, or more for a larger `planned_burst`."""
    max_write_seconds: Positive | None = None
    """Time that the creation of a Pod may take after a step, if the API server or a webhook turns out to be full
    already. So slow writes make a step smaller, and a step after which Pods queue for longer is taken back. It is unset
    by default, and 1 for a cautious step: Kubernetes' own objective for writes."""
    exempt_webhooks: tuple[str, ...] = ()
    """Names of admission webhooks that Pods may skip, so that their timeouts do not bound the workers. With `--set`,
    separate them by commas."""
    planned_burst: Annotated[int, msgspec.Meta(ge=0, le=MAX_PLANNED_BURST)] | None = None
    """How many of your usual RayJobs or RayClusters may arrive at the same time. Settings for them are then offered,
    and `--write-patch` writes those. Unset, a preparation for 100 is only shown; 0 turns it off."""
    max_workers: float = _UNSTATED[SettingName.CONCURRENCY]
    """Most workers to advise for a burst; with 30 ms for a write, they can send 1,000 requests a second. This limit
    gives way if a load is still late with more than half of these workers."""
    max_qps: float = _UNSTATED[SettingName.QPS]
    """Highest QPS to advise: three times the default of KubeRay. It gives way like `max_workers`."""
    max_cpu_cores: float = _UNSTATED[SettingName.CPU]
    """Highest CPU limit to advise. It gives way like `max_workers`."""
    hard_limits: bool = False
    """Whether no setting is ever raised beyond a `max_workers`, `max_qps` or `max_cpu_cores` that you have stated, even
    if requests stay late. It lowers no present value."""
    wait_target_seconds: Positive = 5.0
    """Alias of `thresholds.wait_target_seconds`."""
    target_utilisation: Factor = 0.7
    """Alias of `thresholds.target_utilisation`."""
    largest_step: Factor = 4.0
    """Largest factor by which a step exceeds the measured parallel writes, or a cautious one the present values: a
    single measurement does not show how contention grows with the workers."""
    smallest_gain_ratio: float = 0.05
    """Fraction of the wait target by which more workers have at least to shorten the operator delay to be worth it."""
    qps_headroom: Factor = 1.3
    """QPS above the largest demand on one kind's bucket, so that bursts do not empty it immediately."""
    bucket_full_ratio: float = 0.85
    """Sustained share of QPS at which a bucket has no room for more workers."""
    refused_ratio: float = 0.01
    """Share of 429 responses at which QPS and Burst are not raised: the server already sheds load and would refuse the
    additional requests as well."""
    burst_of_qps: Factor = 2.0
    """Burst as a multiple of QPS, as in KubeRay's own default."""
    largest_burst_of_qps: float = 10.0
    """Burst never more than this many seconds of QPS: so many requests reach the API server at the same time."""
    cpu_headroom: Factor = 0.8
    """Fraction of a CPU limit to plan for."""
    memory_used_ratio: float = 0.9
    """Alias of `thresholds.memory_used_ratio`."""
    memory_growth: Factor = 1.25
    """Factor by which memory may grow with more workers: each busy one holds copies of its objects."""
    memory_factor: Factor = 1.5
    """By how much to raise a memory limit that is nearly used up."""
    fewest_workers: float = 4.0
    """Concurrency is not lowered below this: it costs nothing and covers one slow key."""
    lower_headroom: Factor = 4.0
    """Workers to keep for each one that was ever busy when concurrency is lowered."""
    most_simulated_pods: float = 10_000.0
    """Largest number of Pods, existing ones included, for which an analysis simulates the advice: ``whatif`` also runs
    more. With 0 every effect is calculated instead."""

    # No setting: the names of the maxima that were left at their defaults. It is filled in when a policy is first made.
    unstated: tuple[str, ...] | None = None

    def __post_init__(self) -> None:
        """Note which maxima were not stated, so that a copy in another process knows it too."""
        if self.unstated is None:
            names = (name for setting, name in MAXIMUM_NAMES.items() if getattr(self, name) is _UNSTATED[setting])
            msgspec.structs.force_setattr(self, "unstated", tuple(names))

    @property
    def stated_maxima(self) -> dict[SettingName, float]:
        """The maxima that the user has stated, by setting."""
        return {
            setting: float(getattr(self, name))
            for setting, name in MAXIMUM_NAMES.items()
            if name not in (self.unstated or ()) or getattr(self, name) != _UNSTATED[setting]
        }

    @property
    def hard_maxima(self) -> dict[SettingName, float]:
        """The maxima that no raised value may exceed, by setting."""
        return self.stated_maxima if self.hard_limits else {}

    def describe_maximum(self, setting: SettingName) -> str:
        """Name the maximum of a setting, as in "policy.max_workers = 8"."""
        name = MAXIMUM_NAMES[setting]
        return f"policy.{name} = {getattr(self, name):g}"

    def mark_stated(self, name: str) -> "Policy":
        """Return a copy in which the named value counts as stated, even if it equals its default."""
        return msgspec.structs.replace(self, unstated=tuple(other for other in self.unstated or () if other != name))

    @property
    def write_limit_seconds(self) -> float:
        """The time that the creation of a Pod may take; infinite if the policy does not limit it."""
        if self.max_write_seconds:
            return self.max_write_seconds
        return _CAUTIOUS_WRITE_SECONDS if self.cautious else math.inf


def with_finite_values(section: _Section) -> _Section:
    """Return a policy or an objective with a huge number for each infinite one, which JSON would turn into null.

    >>> with_finite_values(Policy(max_qps=math.inf)).max_qps
    1000000000000.0
    """
    values = msgspec.structs.asdict(section)
    infinite = {name: value for name, value in values.items() if value in (math.inf, -math.inf)}
    finite = {name: math.copysign(_BOUNDLESS, value) for name, value in infinite.items()}
    return msgspec.structs.replace(section, **finite)
