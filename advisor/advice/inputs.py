"""All that the advice follows from."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from advisor.advice.changes import HarmfulChange, MeasuredChange
from advisor.advice.loads.backlog import Backlog
from advisor.advice.loads.findings import Findings
from advisor.advice.loads.kept import KeptLoad, is_doubtful_with, is_served_with
from advisor.advice.patches import Target
from advisor.advice.search import SETTINGS, Model, Sizing
from advisor.knowledge.profiles import KUBERAY
from advisor.model.advice import Capacity, Day, RolloutTrial, Writes, find_latest
from advisor.model.incident import Objective
from advisor.model.inputs.policy import Policy
from advisor.model.inputs.settings import Setting, Settings, SettingSource
from advisor.signals.settings import get_known_values

if TYPE_CHECKING:
    from advisor.simulator.fitting.calibration import RandomSource


@dataclass(frozen=True, slots=True, kw_only=True)
class AdviceInputs:
    """The inputs of `advise`."""

    target: Target  # the operator, with the settings that run now
    findings: Findings
    objective: Objective
    policy: Policy
    random: "RandomSource | None" = None  # without it nothing is simulated
    loads: Sequence[KeptLoad] = ()  # the hardest first; they may have run with other settings
    planned: Model | None = None  # a load that is described instead of measured
    candidates: Mapping[str, Sequence[float]] = field(default_factory=dict)  # the only values to try, in rising order
    changes: Sequence[MeasuredChange] = ()  # the newest first
    harmful: HarmfulChange | None = None
    days: tuple[Day, ...] = ()
    # The values that the last recommendation needed, by whether the operator has them.
    applied: dict[str, float] = field(default_factory=dict)
    unapplied: dict[str, float] = field(default_factory=dict)
    backlog: Backlog | None = None  # the work that fills the workers now
    trial: RolloutTrial | None = None  # of the last rollout, if that met a backlog
    overload: Writes | None = None  # the creations of Pods in the last minute, if some timed out and others did not
    backlog_capacity: Capacity | None = None  # what `trial.py` has learnt from these three, now or earlier
    is_quick: bool = False  # simulate and search nothing, so that nothing slow holds up the report of an incident

    @classmethod
    def for_planned_load(
        cls,
        load: Model,
        current: Sizing,
        candidates: Mapping[str, Sequence[float]],
        objective: Objective,
        policy: Policy,
    ) -> "AdviceInputs":
        """Return the inputs for a load of KubeRay that was not observed, so that no finding forbids anything."""
        unknown = Setting(None, SettingSource.UNKNOWN)
        values = (current.get(name) for name in SETTINGS)
        workers, qps, cores = (
            Setting(value, SettingSource.STATED) if value < math.inf else unknown for value in values
        )
        settings = Settings(
            version=None, concurrency=workers, qps=qps, burst=unknown, cpu_limit_cores=cores, memory_limit_bytes=unknown
        )
        findings = Findings.for_planned_load(settings)
        return cls(
            target=Target(settings, KUBERAY),
            findings=findings,
            objective=objective,
            policy=policy,
            planned=load,
            candidates=candidates,
        )

    @property
    def present(self) -> dict[str, float]:
        """The known settings that run now."""
        return get_known_values(self.target.settings)

    @property
    def current(self) -> Sizing:
        """Those of them that limit throughput."""
        return Sizing.from_settings(self.target.settings)

    @property
    def capacity(self) -> Capacity | None:
        """The latest capacity of the API server that a backlog or a burst has met."""
        return find_latest((self.backlog_capacity, *(known.load.capacity for known in self.loads)))

    @property
    def is_in_time(self) -> bool:
        """Whether the present settings serve all loads. A doubtful trial mends no load, and withdraws no value."""
        loads, present = [known.load for known in self.loads], self.present
        is_open = any(is_doubtful_with(load, present) for load in loads if load.worst.is_late or self.unapplied)
        return self.backlog is None and not is_open and all(is_served_with(load, present) for load in loads)

    @property
    def valid_changes(self) -> list[MeasuredChange]:
        """The changes that bound the advice if they did worse.

        What did worse before the API server's capacity last rose may do better now. A change that was judged by its
        trial leaves a capacity instead, which is more exact.
        """
        since = max((known.load.capacity_rose_at or 0.0 for known in self.loads), default=0.0)
        return [change for change in self.changes if change.time >= since and change.comparison.trial is None]
